// The faults of servers, links and clients, and the steps of operators.

import type { PortBlockMode } from '../world/virtual-network.ts'
import { TICK_MS } from './base-settings.ts'
import { CORRUPTION_KINDS, type Fault, type FileCorruption } from './scenario.ts'
import type { FaultTiming, ScenarioDraft, ScenarioFeature, ScenarioFeatures } from './scenario-draft.ts'
import { enableSlowSnapshots } from './setting-features.ts'

/** Long enough for a leader to resign, enter read-only mode, and finish a slow snapshot. */
const STRANDED_MS = 6000
/** A fault duration that exceeds the five seconds within which a healthy quorum must serve. */
const OBSTACLE_MS = 5500
/** The size of a connect response plus one reply without a body. */
const FIRST_REPLY_END = 41 + 20

type ServerFaultTiming = FaultTiming & { readonly server: number }

/** A feature that adds one to three faults. They are added one at a time, so that each can be timed relative to the earlier ones. */
function fault(rate: number, make: (draft: ScenarioDraft, when: FaultTiming) => Fault | Fault[]): ScenarioFeature {
  return [rate, (d) => d.some(1, 3, () => d.add(...[make(d, d.when())].flat()))]
}

function atServer(rate: number, make: (draft: ScenarioDraft, where: ServerFaultTiming) => Fault | Fault[]): ScenarioFeature {
  return fault(rate, (d, when) => make(d, { ...when, server: d.server() }))
}

/**
 * Adds a fault that only matters in an election, and usually another fault that triggers an election. Prefers the highest server id, which
 * wins if the logs are equal.
 */
function electionFault(rate: number, make: (draft: ScenarioDraft, where: ServerFaultTiming) => Fault): ScenarioFeature {
  const add = (d: ScenarioDraft): void => {
    const atMs = d.moment()
    const durationMs = d.pick([d.duration(), OBSTACLE_MS])
    d.add(make(d, { atMs, durationMs, server: d.pick([d.scenario.voterCount, d.scenario.voterCount, d.server()]) }))
    if (d.chance(0.8)) d.add(election(d, atMs + 10, durationMs))
  }
  return [rate, add]
}

function election(d: ScenarioDraft, atMs: number, durationMs: number): Fault {
  if (d.chance(0.4)) return { kind: 'blackout', atMs, durationMs: 20 + d.below(200) }
  return { kind: 'depose', atMs, durationMs, way: d.pick(['kill', 'stop']) }
}

/** Makes the server unavailable in one of several ways. */
function loss(d: ScenarioDraft, { server, ...when }: ServerFaultTiming): Fault {
  if (d.chance(0.35)) return { ...when, kind: 'partition', servers: [server], isOneWay: d.chance(0.3) }
  return { ...when, kind: d.pick(['crash', 'crash', 'kill', 'pause']), server }
}

/**
 * Picks how a port is blocked. Avoids `mute` with short ticks because of a documented limit: if `initLimit` ends before twice
 * `leader.silenceLimitMs`, the voters never exclude a silent election winner.
 */
function portBlock(d: ScenarioDraft): PortBlockMode {
  return d.pick(['refused', 'dropped', d.traits.tickMs > TICK_MS ? 'mute' : 'dropped'])
}

function link(d: ScenarioDraft): { from: number; to: number } {
  const from = d.server()
  return { from, to: d.server(from) }
}

function move(d: ScenarioDraft, when: FaultTiming): Fault {
  // Some requests name an observer, or a server that does not exist.
  return { ...when, kind: 'move-leader', durationMs: 0, server: d.server(), to: d.below(d.scenario.voterCount + 2) }
}

/** Faults so mild or regular that the run can check stricter guarantees. */
export const MILD_FAULTS: ScenarioFeatures = {
  'smooth-changes': [0.05, smoothChanges],
  stalls: [0.025, stalls],
}

export const SERVER_FAULTS: ScenarioFeatures = {
  reconfigure: [0.16, reconfigurations],
  'failing-config': [0.09, failingConfig],
  depose: fault(0.15, (d, when) => ({ ...when, kind: 'depose', way: d.pick(['kill', 'stop']) })),
  handovers: fault(0.08, (d, when) => d.some(1, 3, () => move(d, { ...when, atMs: when.atMs + d.below(d.pick([16, 200])) }))),
  blackout: fault(0.06, (_, when) => ({ ...when, kind: 'blackout' })),
  'rolling-restart': fault(0.03, (_, when) => ({ ...when, kind: 'rolling-restart' })),
  stranded: [0.03, stranded],
  'blocked-port': electionFault(0.06, (d, where) => ({ ...where, kind: 'blocked-port', way: portBlock(d) })),
  'taken-port': electionFault(0.03, (_, where) => ({ ...where, kind: 'taken-port' })),
  'unknown-name': electionFault(0.03, (_, where) => ({ ...where, kind: 'unknown-name' })),
  'forgotten-links': electionFault(0.04, (_, { atMs }) => ({ atMs, durationMs: 0, kind: 'forgotten-links' })),
  'no-name-server': electionFault(0.03, (d, { server: _, ...when }) => ({
    ...when,
    kind: 'no-name-server',
    isHanging: d.chance(0.5),
  })),
  restore: atServer(0.06, (d, where) => ({ ...where, kind: 'restore', durationMs: 100 + d.below(1500), to: d.server() })),
  'forgotten-logs': atServer(0.02, (d, where) => withLogsApart(d, { ...where, kind: 'forgotten-logs' })),
  'outdated-logs': atServer(0.03, (d, where) => withLogsApart(d, { ...where, kind: 'outdated-logs' })),
  crash: atServer(0.14, (_, where) => ({ ...where, kind: 'crash' })),
  'power-off': atServer(0.03, (_, where) => ({ ...where, kind: 'power-off' })),
  kill: atServer(0.1, (d, where) => ({ ...where, kind: d.pick(['kill', 'stop']) })),
  'crash-in-write': atServer(0.1, (d, where) => ({ ...where, kind: 'crash-in-write', change: d.below(d.pick([6, 30])) })),
  pause: atServer(0.16, (d, where) => ({ ...where, kind: d.pick(['pause', 'hang']) })),
  partition: fault(0.12, (d, when) => ({
    ...when,
    kind: 'partition',
    servers: d.some(1, 2, () => d.server()),
    isOneWay: d.chance(0.3),
  })),
  isolate: fault(0.14, (d, when) => ({
    ...when,
    kind: 'isolate',
    roles: [d.pick(['leader', 'leader', 'follower']), ...(d.chance(0.3) ? [d.pick(['follower', 'observer'])] : [])],
    way: d.pick(['both', 'both', 'outgoing', 'incoming']),
  })),
  sever: fault(0.08, (d, { atMs, durationMs }) => partitionWithLinkReset(d, d.server(), atMs, durationMs)),
  cut: fault(0.08, (d, when) => ({ ...when, ...link(d), kind: 'cut', isOneWay: d.chance(0.5) })),
  reset: fault(0.1, (d, when) => ({ ...when, ...link(d), kind: 'reset', durationMs: 0 })),
  'slow-link': fault(0.05, (d, when) => ({ ...when, ...link(d), kind: 'slow-link', extraMs: 1 + d.below(300) })),
  lag: atServer(0.08, (d, where) => ({ ...where, kind: 'lag', durationMs: 500 + where.durationMs, extraMs: 30 + d.below(220) })),
  congestion: [0.03, congestion],
  'clock-jump': atServer(0.04, (d, where) => ({ ...where, kind: 'clock-jump', durationMs: 0, jumpMs: d.below(2e7) - 1e7 })),
  'slow-disk': fault(0.1, (d, when) => {
    const syncMs = 10 + d.below(d.pick([100, 700]))
    return oneOrAll(d).map((server) => ({ ...when, kind: 'slow-disk', server, syncMs }))
  }),
  'slow-calls': fault(0.1, (d, when) => {
    const callMs = 1 + d.below(d.pick([5, 40]))
    const syncMs = callMs + d.below(100)
    return oneOrAll(d).map((server) => ({ ...when, kind: 'slow-disk', server, syncMs, callMs }))
  }),
  'hung-disk': atServer(0.03, (d, where) => ({ ...where, kind: 'hung-disk', calls: d.pick(['syncs', 'all']) })),
  'failing-disk': atServer(0.06, (d, where) => ({
    ...where,
    kind: 'failing-disk',
    operation: d.pick(['write', 'sync', 'rename']),
  })),
  'full-disk': fault(0.05, (d, when) =>
    oneOrAll(d).map((server) => ({ ...when, kind: 'full-disk', server, spareBytes: d.below(8000) })),
  ),
  memory: atServer(0.05, (d, where) => {
    d.settings.freeMemoryBytes = d.pick([300, 3000])
    return { ...where, kind: 'full-memory' }
  }),
}

export const DISK_TAMPERING_FAULTS: ScenarioFeatures = {
  'empty-disk': diskChange(0.14, (_, where) => ({ ...where, kind: 'empty-disk' })),
  'older-disk': diskChange(0.03, (_, where) => ({ ...where, kind: 'older-disk' })),
  'copied-disk': diskChange(0.05, (d, where) => ({
    ...where,
    kind: 'copied-disk',
    source: d.server(where.server),
    isSwapped: d.chance(0.3),
  })),
  'foreign-disk': diskChange(0.03, (d, where) => ({ ...where, kind: 'foreign-disk', epochsAhead: d.below(8) - 3 })),
  'strayed-disk': diskChange(0.02, (_, where) => ({
    ...where,
    kind: 'strayed-disk',
    durationMs: Math.min(1200, where.durationMs),
  })),
  'lost-logs': diskChange(0.02, (d, where) => withLogsApart(d, { ...where, kind: 'lost-logs' })),
  damage: [0.16, addCorruptions],
  'late-repair': [0.015, lateRepair],
}

export const CLIENT_FAULTS: ScenarioFeatures = {
  'reset-client': atClient(0.15, (_, when) => ({ ...when, kind: 'reset-client', durationMs: 0 })),
  'cut-client': atClient(0.07, (d, when) => oneOrAll(d).map((server) => ({ ...when, kind: 'cut-client', server })), 2),
  // The next connection breaks in its handshake, between the requests that set its watches again, or in later replies.
  'flaky-client': atClient(0.12, (d, when) => {
    const bytes = d.pick([1 + d.below(400), FIRST_REPLY_END + d.below(60)])
    return { ...when, kind: 'flaky-client', durationMs: d.pick([100, 500]), extraMs: d.below(d.pick([10, 100])), bytes }
  }),
  abandoned: atClient(0.3, (d, { atMs, client }) => {
    const silentMs = 20 + d.below(200)
    const when = { atMs: Math.max(0, atMs - d.pick([4, d.below(silentMs)])), durationMs: silentMs + 1 + d.below(1000) }
    return { ...when, kind: 'late-bytes', client, silentMs, handshakeCount: d.pick([0, 0, 1, d.servers.length]) }
  }),
  'late-replies': atClient(0.08, (d, when) => ({ ...when, kind: 'late-replies', durationMs: d.spanMs, extraMs: d.below(40) }), 2),
  'failing-link': atClient(0.06, failingLink, 1),
}

/** The kinds of faults that can stay in effect indefinitely. */
const LASTING =
  /^(crash|power-off|kill|stop|depose|pause|hang|partition|isolate|cut|lag|reconfigure|unknown-name|relocate.*|slow-.*|.*-port|(full|hung)-disk)$/

export const LASTING_FAULT_FEATURES: ScenarioFeatures = {
  lasting: [
    0.35,
    (d) => {
      const mayLast = ({ kind }: Fault): boolean =>
        // With a quorum oracle, port faults and stale names cannot be permanent: the affected server still votes, so the other may not
        // lead alone. Nor may one that starts and finds a stranger at its partner's address.
        !((kind.endsWith('-port') || kind === 'relocate') && d.settings.favouredServer !== undefined)
      for (const [index, one] of d.faults.entries())
        if (LASTING.test(one.kind) && d.chance(0.7) && mayLast(one)) d.faults[index] = { ...one, isLasting: true }
      d.scenario.calmMs = d.endMs + d.duration()
    },
  ],
}

function oneOrAll(d: ScenarioDraft): number[] {
  return d.chance(0.35) ? d.servers : [d.server()]
}

function withLogsApart(d: ScenarioDraft, step: Fault): Fault {
  d.traits.areLogsApart = true
  return step
}

/** Partitions a member, and breaks its links at the start or the end, so that it must rejoin its leader. */
export function partitionWithLinkReset(d: ScenarioDraft, from: number, atMs: number, durationMs: number): Fault[] {
  const when = { atMs: atMs + d.pick([0, durationMs, durationMs]), durationMs: 0 }
  const resets = d.servers.filter((to) => to !== from).map((to): Fault => ({ ...when, kind: 'reset', from, to }))
  return [{ kind: 'partition', atMs, durationMs, servers: [from], isOneWay: false }, ...resets]
}

function congestion(d: ScenarioDraft): void {
  const durationMs = Math.min(8000, 2 * d.traits.sessionTimeoutMs)
  d.add({ kind: 'congestion', atMs: d.moment(), durationMs, server: d.server(), growth: d.pick([0.5, 3, 4, 6]) })
}

/** Removes and re-adds voters one at a time. Often adds a server failure near each step, and a leader failure between the steps. */
function reconfigurations(d: ScenarioDraft): void {
  d.scenario.isReconfigEnabled = true
  let atMs = d.firstMs
  for (let left = d.changeCount ?? 1 + d.below(2); left > 0; left--) {
    atMs += d.below(500)
    const durationMs = d.below(1500)
    d.add({ kind: 'reconfigure', atMs, durationMs, server: d.pick(d.voters), becomesObserver: d.chance(0.6) })
    if (d.chance(0.3)) d.add(election(d, atMs + d.below(durationMs), 20 + d.below(100)))
    for (const stepMs of [atMs, atMs + durationMs]) {
      const where = { atMs: Math.max(1, stepMs - 60 + d.below(120)), durationMs: d.duration(), server: d.pick(d.voters) }
      // Strike just after the proposal, when some members have logged it and few know of its commit.
      const aim = { ...d.aim(['proposal']), delayMs: d.pick([0.5, 1, 2]) }
      if (d.chance(d.aimedShare)) d.add({ kind: 'depose', way: 'kill', atMs: stepMs, durationMs: 20 + d.below(200), aim })
      else if (d.changeCount !== null || d.chance(0.3)) d.add(loss(d, where))
    }
    atMs += durationMs
  }
}

/** Servers cannot write their configuration files at their first start, or around a step of a reconfiguration. Some restart soon after. */
function failingConfig(d: ScenarioDraft): void {
  if (!d.faults.some(({ kind }) => kind === 'reconfigure')) reconfigurations(d)
  const steps = d.faults.filter(({ kind }) => kind === 'reconfigure').flatMap(({ atMs, durationMs }) => [atMs, atMs + durationMs])
  for (const server of d.servers) {
    d.some(0, 2, () => {
      const atMs = d.pick([0, d.pick(steps) - 1, d.pick(steps) + d.below(5)])
      const endMs = d.pick(steps.filter((ms) => ms > atMs).concat(atMs + d.duration())) + d.pick([-1, d.below(6), 100])
      const file = d.pick(['', 'zoo.cfg.tmp', 'zoo.cfg.tmp', '.dynamic.', '.next', '.bak'])
      const step = d.pick(['create', 'write', 'datasync', 'rename', 'remove', 'syncDirectory', 'syncDirectory'])
      d.add({ kind: 'failing-config', atMs, durationMs: endMs - atMs, server, file, step })
      const when = { atMs: Math.max(d.firstMs, endMs - 50 + d.below(200)), durationMs: 20 }
      if (d.chance(0.25)) d.add({ ...when, kind: d.pick(['kill', 'crash']), server })
    })
  }
}

/** A leader is partitioned, and applies its uncommitted writes in read-only mode while it writes a snapshot. */
function stranded(d: ScenarioDraft): void {
  enableSlowSnapshots(d)
  d.traits.isReadOnlyServed = true
  d.add({ kind: 'isolate', atMs: d.moment(), durationMs: STRANDED_MS, roles: ['leader'], way: 'both' })
}

/** Adds a disk fault: at a random time, on a newly elected leader, or with peer failures (see `addDiskFaultWithPeerFailures`). */
function diskChange(rate: number, make: (draft: ScenarioDraft, where: ServerFaultTiming) => Fault): ScenarioFeature {
  const add = (d: ScenarioDraft): void => {
    const atMs = d.pick([d.moment(), d.endMs]) + 500 + d.below(d.pick([100, 1000]))
    const where = { atMs, durationMs: d.pick([20, 20, d.duration()]), server: d.server() }
    const dice = d.below(10)
    if (dice < 1) d.add(make(d, where))
    else if (dice < 4) {
      const when = { atMs: atMs - 100 - d.below(400), durationMs: 20 }
      d.add(d.pick([election(d, when.atMs, 20), { ...when, kind: 'move-leader', server: 1, to: 0 }]))
      d.add(make(d, { ...where, target: 'leader' }))
    } else {
      const server = d.server(d.scenario.voterCount)
      addDiskFaultWithPeerFailures(d, make(d, { ...where, server }), server)
    }
  }
  return [rate, (d) => d.some(1, 2, () => add(d))]
}

function corruption(d: ScenarioDraft): FileCorruption {
  const files = d.pick(['logs', 'logs', 'logs', 'logs', 'snapshots', 'snapshots', 'records', 'epochs', 'markers'])
  return { files, areAll: d.chance(0.3), way: d.pick(CORRUPTION_KINDS), choice: d.below(2 ** 30) }
}

function addCorruptions(d: ScenarioDraft): void {
  if (d.chance(0.25)) return corruptPast(d)
  const [, add] = diskChange(0, (_, where) => {
    const state = d.pick(['running', 'running', 'stop', 'kill', 'crash'])
    // The server may go down before it has noticed the corruption, or during the repair.
    const atMs = where.atMs + where.durationMs + d.below(d.pick([100, 2500]))
    if (state === 'running' && d.chance(0.6)) d.add({ ...where, atMs, kind: d.pick(['stop', 'kill', 'crash']) })
    return { ...where, kind: 'damage', state, harms: d.some(1, d.pick([1, 3]), () => corruption(d)) }
  })
  add(d)
}

/** Corrupts a running server's logs, which it notices within a second, and makes its disk briefly unwritable to delay the repair. */
function lateRepair(d: ScenarioDraft): void {
  const where = { atMs: d.moment() + 500, server: d.server() }
  const harms: FileCorruption[] = [{ ...corruption(d), files: 'logs', way: d.pick(['deleted', d.pick(CORRUPTION_KINDS)]) }]
  d.add({ ...where, kind: 'damage', durationMs: 0, state: 'running', harms })
  d.add({ ...where, kind: 'unwritable', durationMs: 500 + d.below(2000) })
}

/** A member misses the end of an epoch. Just before it returns, the leader's logs of that time are corrupted. */
function corruptPast(d: ScenarioDraft): void {
  const atMs = d.firstMs + d.below(d.spanMs / 4)
  const durationMs = d.spanMs + 500
  const away = d.server()
  d.settings.windowLength ??= 1
  d.settings.isLogPreferred = true
  // A restart begins a new log.
  for (const server of d.servers)
    d.add({ kind: 'kill', server, ...(server === away ? { atMs, durationMs } : { atMs: atMs + d.spanMs / 2, durationMs: 20 }) })
  const harms: FileCorruption[] = [
    { ...corruption(d), files: 'logs', areAll: false, way: d.pick(['cut', ...CORRUPTION_KINDS, 'cut']) },
  ]
  d.add({ kind: 'damage', atMs: atMs + durationMs - 20, durationMs: 0, server: 1, target: 'leader', state: 'running', harms })
}

/**
 * Adds a disk fault for `server`. A second member misses the last writes, and a third, which has them, fails at the disk change or while
 * `server` rejoins.
 */
function addDiskFaultWithPeerFailures(d: ScenarioDraft, step: Fault, server: number): void {
  const backMs = step.atMs + step.durationMs
  const behind = d.server(server, d.scenario.voterCount)
  const third = Math.max(...d.voters.filter((id) => id !== server && id !== behind))
  const awayMs = d.below(400)
  const away = { atMs: step.atMs - awayMs, durationMs: awayMs + step.durationMs + d.below(300) }
  d.add(step, d.pick([loss(d, { ...away, server: behind }), { ...away, kind: 'cut', from: third, to: behind, isOneWay: true }]))
  const aim = { ...d.aim(['promise', 'newleader', 'newleader', 'snapshot']), server }
  const when = d.aimedShare > 0 ? ({ atMs: backMs, aim, target: 'leader' } as const) : { atMs: backMs - d.below(20) }
  d.add(loss(d, { ...when, durationMs: 500 + d.below(1500), server: third }))
}

/** Adds up to `countMax` faults per client, each just after the client has begun an operation. */
function atClient(
  rate: number,
  make: (draft: ScenarioDraft, when: FaultTiming & { client: number }) => Fault | Fault[],
  countMax = 5,
): ScenarioFeature {
  const add = (d: ScenarioDraft): void => {
    for (const [client, plan] of d.clients.entries()) {
      const atMs = (): number => (plan.length === 0 ? d.moment() : d.pick(plan).waitMs + d.below(4))
      d.add(...d.some(0, countMax, () => make(d, { atMs: atMs(), durationMs: d.duration(), client })).flat())
    }
  }
  return [rate, add]
}

/** Delays a client's replies, then cuts its link. The delay grows in two steps, because a long silence makes the client disconnect. */
function failingLink(d: ScenarioDraft, { atMs, client }: FaultTiming & { client: number }): Fault[] {
  const timeoutMs = Math.min(4000, d.traits.sessionTimeoutMs)
  const extraMs = Math.floor((0.2 + 0.55 * d.random.next()) * timeoutMs)
  const stepMs = timeoutMs / 2
  const lateMs = stepMs + d.below(timeoutMs)
  return [
    { kind: 'late-replies', client, atMs, durationMs: stepMs - 1, extraMs: extraMs / 2 },
    { kind: 'late-replies', client, atMs: atMs + stepMs, durationMs: lateMs, extraMs },
    { kind: 'mute-client', client, atMs: atMs + stepMs + lateMs, durationMs: 1.5 * timeoutMs },
  ]
}

/** Adds failovers that must be invisible to the clients of running members. Each begins with a healthy ensemble. */
function smoothChanges(d: ScenarioDraft): void {
  Object.assign(d.traits, { tickMs: 500, sessionTimeoutMs: 10_000 })
  d.scenario.mustKeepConnections = true
  for (const atMs of d.some(2, 3, (index) => 1000 + index * 2500)) {
    // Slow disks keep proposals uncommitted.
    for (const server of d.pick([[], d.voters]))
      d.add({ kind: 'slow-disk', atMs: atMs - 100, durationMs: 200, server, syncMs: 60 })
    d.add(
      d.pick<Fault>([
        { kind: 'depose', atMs, durationMs: 600, way: d.pick(['kill', 'stop']) },
        { kind: 'isolate', atMs, durationMs: 800 + d.below(900), roles: ['leader'], way: d.pick(['pause', 'both']) },
        { kind: 'reset', atMs, durationMs: 0, from: d.server(), to: d.scenario.voterCount },
        move(d, { atMs, durationMs: 0 }),
      ]),
    )
  }
}

/** Replaces the leader more often than the session timeout. No member restarts, so dead sessions must still expire. */
function stalls(d: ScenarioDraft): void {
  const sessionTimeoutMs = 2400
  const intervalMs = 2200
  const count = 7
  Object.assign(d.traits, { tickMs: 250, sessionTimeoutMs })
  // Allow 4.5 timeouts for expiry: the ensemble serves about a third of the time, and a resumed session may last a third longer.
  Object.assign(d.scenario, { silenceMsMax: 4.5 * sessionTimeoutMs, calmMs: (count + 1) * intervalMs })
  for (let atMs = intervalMs; atMs <= count * intervalMs; atMs += intervalMs) {
    if (d.chance(0.3)) d.add({ kind: 'move-leader', atMs, durationMs: 0, server: 1, to: 0 })
    else d.add({ kind: 'isolate', atMs, durationMs: 1100, roles: ['leader'], way: d.pick(['pause', 'pause', 'hang']) })
  }
  for (const lifeMs of [1000, 3000, 10_000]) {
    const visits = d.some(1, 2, (index) => ({ kind: 'roam-connect', waitMs: 700 + 200 * index, server: d.server() }) as const)
    const waitMs = 1100 + d.below(lifeMs)
    d.clients.push([...visits, { kind: 'roam-set', waitMs, key: 0 }, { kind: 'roam-die', waitMs: waitMs + d.below(100) }])
  }
}
