// Scenarios for the planted bugs that the generator's seeds show too rarely.

import type { BaseSettings } from '../scenario/base-settings.ts'
import { scenarioWithFeatures } from '../scenario/generator.ts'
import { burstScenario, catchUpScenario, fullDiskScenario } from '../scenario/large-data-scenarios.ts'
import { type Fault, faultEndMs, type Operation, type Scenario } from '../scenario/scenario.ts'

const VOTERS = [1, 2, 3]
/** Timeouts so long that only the fast failover rules can elect a leader within five seconds. */
const SLOW_TICKS = { tickMs: 2000, sessionTimeoutMs: 15_000 }
const OBSTACLE = { atMs: 1500, durationMs: 6500 }

export const TARGETED_SCENARIOS: Readonly<Record<string, (seed: number) => Scenario>> = {
  'budget-ignores-bytes': burstScenario,
  'failed-snapshot-ends': fullDiskScenario,
  'failed-snapshot-counts': fullDiskScenario,
  'diff-at-once': catchUpScenario,
  'holds-whole-diff': catchUpScenario,
  'window-ignores-limit': catchUpScenario,
  'successor-not-passed-over': blockedSuccessor,
  'waits-for-lost-supporters': lostSupporter,
  'deaf-leader-stays': deafLeader,
  'elected-without-port': aheadWithoutPort,
  'restore-holds-no-writes': busyRestore,
  'ping-confirms-later-ping': holderOnFailingLink,
  'reply-confirms-later-ping': holderOnFailingLink,
  'gives-up-own-name': lateNames,
  'new-disk-never-forgets': foreignBesideNewDisk,
  'later-epoch-wins': laterDiskWithoutId,
  'truncates-by-name': strandedWriter,
  'old-connection-stays': lateHandshakes,
  'sync-without-quorum': replacedLeader,
  'sync-without-leader': leaderlessFollower,
}

/** A scenario with three voters, of which server 3 leads at first. */
function threeVoterScenario(seed: number, faults: readonly Fault[], traits: Partial<BaseSettings> = {}): Scenario {
  const plain = scenarioWithFeatures(seed)
  return { ...plain, traits: { ...plain.traits, ...traits }, faults, calmMs: Math.max(...faults.map(faultEndMs)) }
}

function repeated(length: number, operation: Operation): Operation[] {
  return Array.from({ length }, () => operation)
}

/**
 * Server 1 becomes leader, stops, and names server 3, whose port is blocked, as its successor. If server 3 failed to lead twice, the
 * failover would take longer than members keep their client connections.
 */
function blockedSuccessor(seed: number): Scenario {
  const faults: Fault[] = [
    { kind: 'move-leader', atMs: 800, durationMs: 100, server: 1, to: 1 },
    { ...OBSTACLE, kind: 'blocked-port', server: 3, way: seed % 2 === 0 ? 'mute' : 'dropped' },
    { ...OBSTACLE, kind: 'depose', way: 'stop' },
  ]
  return { ...threeVoterScenario(seed, faults, SLOW_TICKS), mustKeepConnections: true }
}

/** The majority restarts and elects a leader, whose supporter dies before it can connect. Then the minority returns. */
function lostSupporter(seed: number): Scenario {
  const { atMs } = OBSTACLE
  const faults: Fault[] = [
    { kind: 'partition', atMs, durationMs: 1000, servers: [1], isOneWay: false },
    ...[2, 3].map((server): Fault => ({ kind: 'kill', atMs, durationMs: 100, server })),
    { kind: 'blocked-port', atMs, durationMs: 1000, server: 3, way: 'dropped' },
    { ...OBSTACLE, kind: 'kill', atMs: atMs + 900, server: 2 },
  ]
  return threeVoterScenario(seed, faults, SLOW_TICKS)
}

function deafLeader(seed: number): Scenario {
  return threeVoterScenario(seed, [{ ...OBSTACLE, kind: 'partition', servers: [1, 2], isOneWay: true }], {
    ...SLOW_TICKS,
    tickMs: 5000,
  })
}

/** Server 3 cannot listen on its quorum port. It has the longest log, so there is no equal candidate for it to yield to. */
function aheadWithoutPort(seed: number): Scenario {
  const faults: Fault[] = [
    { kind: 'partition', atMs: 1000, durationMs: 300, servers: [3], isOneWay: true },
    { kind: 'taken-port', atMs: 1000, durationMs: 0, server: 3, isLasting: true },
    { kind: 'blackout', atMs: 1200, durationMs: 100 },
  ]
  return { ...threeVoterScenario(seed, faults), clients: [repeated(25, { kind: 'set', key: 0, waitMs: 50 })] }
}

/** While a backup is being restored, sessions older than the backup create their first ephemeral nodes, one after the other. */
function busyRestore(seed: number): Scenario {
  const clients = Array.from({ length: 12 }, (_, index): Operation[] => [{ kind: 'create-ephemeral', waitMs: 1500 + 25 * index }])
  const restore: Fault = { kind: 'restore', atMs: 1000, durationMs: 500, server: 3, to: 3 }
  return { ...threeVoterScenario(seed, [restore]), clients, settings: { hasSmallLimits: true } }
}

/** The replies to a lock's holder come later and later, until its link fails. Another client waits for the lock. */
function holderOnFailingLink(seed: number): Scenario {
  const lateMs = 750 + ((seed * 370) % 1500)
  const faults: Fault[] = [
    { kind: 'late-replies', client: 0, atMs: 700, durationMs: 749, extraMs: 350 },
    { kind: 'late-replies', client: 0, atMs: 1450, durationMs: lateMs, extraMs: 700 },
    { kind: 'mute-client', client: 0, atMs: 1450 + lateMs, durationMs: 2500 },
  ]
  const hold: Operation = { kind: 'lock', holdMs: 6000, waitMs: 500 }
  const reads = repeated(seed % 2 === 0 ? 5 : 0, { kind: 'get', key: 0, waitMs: 700 })
  return { ...threeVoterScenario(seed, faults), clients: [[hold, ...reads], [{ ...hold, holdMs: 10, waitMs: 650 }]] }
}

/** A leader that is partitioned still has its role and its leases when its successor commits a write. */
function replacedLeader(seed: number): Scenario {
  const cut: Fault = { kind: 'partition', atMs: 1000, durationMs: 1500, servers: [3], isOneWay: false }
  const at = (server: number, kind: 'roam-set' | 'roam-sync-get'): Operation[] => [
    { kind: 'roam-connect', server, waitMs: 900 },
    ...repeated(70, { kind, key: 0, waitMs: 20 }),
  ]
  return { ...threeVoterScenario(seed, [cut], SLOW_TICKS), clients: [at(1, 'roam-set'), at(3, 'roam-sync-get')] }
}

/** All servers start before their names resolve, and no operator starts them again. */
function lateNames(seed: number): Scenario {
  const names = VOTERS.map((server): Fault => ({ kind: 'unknown-name', atMs: 1000, durationMs: 4000, server }))
  return {
    ...threeVoterScenario(seed, [...names, { kind: 'blackout', atMs: 1010, durationMs: 100 }], SLOW_TICKS),
    calmMs: 11_000,
  }
}

/**
 * Every quorum needs server 2, whose disk is new. Server 1 has another cluster's data, and server 2 hears of that data before the operator
 * empties server 1's disk.
 */
function foreignBesideNewDisk(seed: number): Scenario {
  const faults: Fault[] = [
    { kind: 'empty-disk', server: 2, atMs: 1000, durationMs: 600 },
    { kind: 'foreign-disk', server: 1, epochsAhead: 3, atMs: 1400, durationMs: 150 },
  ]
  return threeVoterScenario(seed, faults, { hierarchy: { groups: [[2], [1, 3]], weights: [1, 1, 2] } })
}

/** A disk with another cluster ID never reaches the leader, so only one without an ID shows what the leader makes of its later epoch. */
function laterDiskWithoutId(seed: number): Scenario {
  const fault: Fault = { kind: 'foreign-disk', server: 1, epochsAhead: 3, hasNoId: true, atMs: 1400, durationMs: 150 }
  return { ...threeVoterScenario(seed, [fault]), calmMs: 4000 }
}

/** Isolates a leader with uncommitted writes. It gets TRUNC, not a snapshot, only if the next leader logs nothing, not even an expiry. */
function strandedWriter(seed: number): Scenario {
  const cut: Fault = { kind: 'isolate', atMs: 1000, durationMs: 6000, roles: ['leader'], way: 'both' }
  const write = { kind: 'roam-set', key: 0, waitMs: 2 } as const
  return {
    ...threeVoterScenario(seed, [cut], { isReadOnlyServed: true, sessionTimeoutMs: 7000 }),
    ...{ snapCount: seed % 2 === 0 ? 20 : 6, settings: { snapshotPauseMs: 900 }, calmMs: 7300 },
    clients: [[{ kind: 'roam-connect', server: 3, waitMs: 900 }, { ...write, waitMs: 100 }, ...repeated(8, write)]],
  }
}

/** The bytes of an old connection arrive together with a late handshake at each server. */
function lateHandshakes(seed: number): Scenario {
  const faults = Array.from({ length: 8 }, (_, index): Fault => {
    return { kind: 'late-bytes', atMs: 500 + index * 450, durationMs: 700, client: index % 2, silentMs: 250, handshakeCount: 3 }
  })
  const counter = repeated(80, { kind: 'count', write: 'set', deadlineMs: null, waitMs: 50 })
  // This leader does not log session resumptions, because those transactions would close the old connection first.
  return {
    ...threeVoterScenario(seed, faults, { areWritesRetried: true }),
    clients: [counter, counter],
    settings: { closingServer: 3 },
  }
}

/** Server 1 loses its links at once, and stays partitioned for longer than a session, while clients write, read and sync. */
function leaderlessFollower(seed: number): Scenario {
  const when = { atMs: 1000, durationMs: 3500 }
  const resets = [2, 3].map((to): Fault => ({ ...when, kind: 'reset', from: 1, to }))
  const clients = (['set', 'sync-get', 'sync-get', 'get', 'get'] as const).map((kind) =>
    repeated(100, { kind, key: 0, waitMs: 20 }),
  )
  return { ...threeVoterScenario(seed, [{ ...when, kind: 'partition', servers: [1], isOneWay: false }, ...resets]), clients }
}
