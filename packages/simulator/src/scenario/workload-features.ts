// The scenario features that add client workloads, each with its own clients. Here `waitMs` counts from the start of the run.

import type { BaseSettings } from './base-settings.ts'
import { partitionWithLinkReset } from './fault-features.ts'
import { burstScenario } from './large-data-scenarios.ts'
import { COUNTER_WRITE_KINDS, type Fault, LOCK_MODES, type Operation, SHARED_KEY_COUNT, TREE_READ_KINDS } from './scenario.ts'
import type { ScenarioDraft, ScenarioFeature, ScenarioFeatures } from './scenario-draft.ts'
import { SMALLEST_REQUEST_LIMIT_BYTES } from './setting-features.ts'

const OPERATIONS_MIN = 8
const OPERATIONS_MAX = 30
const LEASE_KEYS = [0, 1, 2]

type Maker = (draft: ScenarioDraft, waitMs: number, client: number) => Operation | Operation[]

/** Defines a workload with `clientCount` or `clientCount + 1` clients. `traits` are the settings that the workload needs. */
function load(rate: number, clientCount: number, make: Maker, traits: Partial<BaseSettings> = {}): ScenarioFeature {
  const add = (d: ScenarioDraft): void => {
    Object.assign(d.traits, traits)
    addClients(d, clientCount, make)
  }
  return [rate, add]
}

function addClients(d: ScenarioDraft, clientCount: number, make: Maker): void {
  const times = (): number[] => d.workTimes(OPERATIONS_MIN + d.below(OPERATIONS_MAX - OPERATIONS_MIN))
  d.clients.push(...d.some(clientCount, clientCount + 1, (client) => times().flatMap((waitMs) => make(d, waitMs, client))))
}

export const WORKLOAD_FEATURES: ScenarioFeatures = {
  watches: load(0.1, 2, (d, waitMs, client) => ({ waitMs, kind: client === 1 ? 'set' : 'get-watched', key: key(d) })),
  mixed: load(0.35, 2, mixed),
  reads: [0.12, reads],
  ephemerals: load(0.18, 2, (d, waitMs) => ({ waitMs, kind: d.chance(0.1) ? 'close' : 'create-ephemeral' })),
  large: load(0.05, 1, (d, waitMs) => ({ waitMs, kind: 'create-large', bytes: d.below(7 * SMALLEST_REQUEST_LIMIT_BYTES) })),
  counting: load(0.1, 1, (d, waitMs) => d.some(1, 3, () => count(d, waitMs)), { areWritesRetried: true }),
  tree: load(0.07, 1, tree),
  acls: load(0.06, 2, (d, waitMs) => ({
    waitMs,
    kind: d.pick(['guard', 'guarded-get', 'guarded-set']),
    choice: d.below(2 ** 30),
  })),
  reaped: load(0.05, 1, reaped, { isReaperQuick: true }),
  'read-only-reads': load(0.03, 1, (d, waitMs) => ({ waitMs, kind: d.chance(0.6) ? 'read-only-get' : 'set', key: key(d) }), {
    isReadOnlyServed: true,
  }),
  locks: load(0.06, 2, (d, waitMs) => seldom(d, { waitMs, kind: 'lock', holdMs: holdTime(d) })),
  leases: load(0.06, 2, (d, waitMs) => seldom(d, lease(d, waitMs), { waitMs, kind: 'get', key: 0 })),
  elections: load(0.03, 2, (d, waitMs) => seldom(d, { waitMs, kind: d.pick(['lead', 'select']), holdMs: holdTime(d) })),
  queue: load(0.03, 2, (d, waitMs) => (d.chance(0.5) ? { waitMs, kind: 'put' } : { waitMs, kind: 'take', workMs: d.below(150) })),
  configuration: load(0.02, 1, (d, waitMs) => ({ waitMs, kind: d.chance(0.3) ? 'publish' : 'lock-below', key: d.below(8) }), {
    isReaperQuick: true,
  }),
  idlers: [0.2, (d) => d.clients.push(...d.some(2, 4, (): Operation[] => [{ waitMs: 300, kind: 'create-ephemeral' }]))],
  churn: [0.1, churn],
  pipelines: [0.1, pipelines],
  board: [0.1, board],
  keeper: [0.04, keeper],
  roaming: [0.06, roaming],
  mortals: [0.15, mortals],
  'stale-member': [0.15, staleMember],
  'torn-writes': [0.015, tornWrites],
  'large-session': [0.03, largeSession],
  steady: [0.15, steady],
  burst: [0.001, (d) => Object.assign(d.scenario, burstScenario(d.scenario.seed))],
}

function key(d: ScenarioDraft): number {
  return d.below(SHARED_KEY_COUNT)
}

/** Returns `operation` only sometimes, because a recipe's operation takes many requests. */
function seldom(d: ScenarioDraft, operation: Operation, ...otherwise: Operation[]): Operation[] {
  return d.chance(0.4) ? [operation] : otherwise
}

/** How long a client holds a lock. Some hold it for longer than the session timeout. */
function holdTime(d: ScenarioDraft): number {
  return d.chance(0.06) ? Math.min(6000, 4 * d.traits.sessionTimeoutMs) : d.below(150)
}

function mixed(d: ScenarioDraft, waitMs: number): Operation {
  const dice = d.below(100)
  const first = key(d)
  if (dice < 32) return { waitMs, kind: d.pick(['create', 'create', 'create-ephemeral', 'delete', 'get-created']) }
  if (dice < 58) return { waitMs, kind: d.pick(['set', 'set', 'set-version']), key: first }
  if (dice < 86) return { waitMs, kind: d.pick(['get', 'get-watched', 'sync-get', 'linearizable-get']), key: first }
  if (dice < 98) return { waitMs, kind: 'multi', keys: [first, (first + 1) % SHARED_KEY_COUNT], fails: d.chance(0.25) }
  return { waitMs, kind: 'close' }
}

function reads(d: ScenarioDraft): void {
  // Only client 0 writes, because a write to a partitioned member would block its client's later reads.
  addClients(d, 3, (_, waitMs, client) => {
    return { waitMs, kind: client === 0 ? 'set' : d.pick(['get', 'sync-get', 'linearizable-get']), key: 0 }
  })
  const lags = d.servers.length > 1 ? d.faults.filter((fault) => fault.kind === 'lag') : []
  if (lags.length > 0) d.clients.push(lags.flatMap((lag, index) => readBehindLag(d, lag, 2 * index)))
}

/**
 * One session syncs and reads at a lagging member, just after another has written elsewhere. Only such a read shows whether a sync waits
 * for the leader, and clients that choose their own servers and times rarely make one.
 */
function readBehindLag(d: ScenarioDraft, { server, atMs, durationMs }: Fault & { kind: 'lag' }, session: number): Operation[] {
  const writer = { session }
  const reader = { session: session + 1 }
  const pair = (waitMs: number): Operation[] => [
    { ...writer, kind: 'roam-set', key: 0, waitMs },
    { ...reader, kind: 'roam-sync-get', key: 0, waitMs: waitMs + 10 + d.below(20) },
  ]
  const waitMs = Math.max(0, atMs - 100)
  return [
    { ...writer, kind: 'roam-connect', server: d.server(server), waitMs },
    { ...reader, kind: 'roam-connect', server, waitMs },
    ...d.some(2, 4, () => pair(atMs + d.below(durationMs))).flat(),
  ]
}

function count(d: ScenarioDraft, waitMs: number): Operation {
  const write = d.chance(0.5) ? d.pick(['set', 'create']) : d.pick(COUNTER_WRITE_KINDS)
  return { waitMs, kind: 'count', write, deadlineMs: d.chance(0.03) ? 1 + d.below(100) : null }
}

function tree(d: ScenarioDraft, waitMs: number): Operation {
  const dice = d.below(100)
  const choice = d.below(65_536)
  // Servers cache child lists of 16 or more names.
  if (dice < 12)
    return { waitMs, kind: 'tree-cycle', width: d.pick([3, 16, 16]), isEphemeral: d.chance(0.4), isLastKept: d.chance(0.6) }
  if (dice < 16) return { waitMs, kind: 'tree-quota', countMax: 20 + d.below(100) }
  if (dice < 18) return { waitMs, kind: 'close' }
  if (dice < 34) return { waitMs, kind: d.pick(['tree-set', 'tree-acl']), choice }
  return { waitMs, kind: 'tree-read', choice, read: d.pick(TREE_READ_KINDS), isWatched: d.chance(0.5) }
}

function reaped(d: ScenarioDraft, waitMs: number): Operation {
  if (d.chance(0.3)) return { waitMs, kind: 'make-reaped', ttlMs: d.pick([0, 100 + d.below(900)]) }
  return { waitMs, kind: d.pick(['fill-reaped', 'empty-reaped', 'touch-reaped', 'replace-reaped', 'get-reaped']) }
}

function lease(d: ScenarioDraft, waitMs: number): Operation {
  const way = d.pick(LOCK_MODES)
  const omitted = d.below(LEASE_KEYS.length + 1)
  const keys = way === 'multi' ? LEASE_KEYS.filter((one) => one !== omitted) : [d.below(2)]
  return { waitMs, kind: 'lease', way, keys, holdMs: holdTime(d) }
}

/** Back-to-back snapshots, each overlapping many changes of the same nodes. Some servers restart from one, or receive the leader's. */
function churn(d: ScenarioDraft): void {
  const { scenario, settings } = d
  scenario.snapCount = Math.min(scenario.snapCount, d.pick([6, 20]))
  settings.snapshotPauseMs ??= d.pick([3, 8, 20])
  settings.keepsSlowSlices = true
  const times = d.some(2, 2, () => d.moment())
  const series = (waitMs: number): Operation => ({ waitMs, kind: 'churn', choice: d.below(2 ** 30), count: 20 + d.below(25) })
  d.clients.push(...d.some(1, 2, () => times.map(series)))
  for (const atMs of times.slice(d.below(3)))
    d.add({ kind: d.pick(['kill', 'crash']), atMs: atMs + d.below(300), durationMs: 20 + d.below(100), server: d.server() })
}

/** Uses a small `jute.maxbuffer`, so that a few ephemeral paths no longer fit into their session's closeSession transaction. */
function largeSession(d: ScenarioDraft): void {
  const { scenario, settings, traits } = d
  traits.requestBytesMax ??= d.servers.map(() => SMALLEST_REQUEST_LIMIT_BYTES)
  scenario.snapCount = Math.min(scenario.snapCount, 30)
  settings.snapshotPauseMs ??= d.pick([8, 20])
  settings.keepsSlowSlices = true
  const pathBytes = SMALLEST_REQUEST_LIMIT_BYTES / 2
  const nodeCount = (2 * Math.min(...traits.requestBytesMax)) / pathBytes + 1
  const waitMs = Math.max(0, d.moment() - d.below(600))
  d.clients.push([{ waitMs, kind: 'large-session', nodeCount, pathBytes, writeCount: 10 + d.below(30) }])
}

/** A client pipelines many calls. Its connection often breaks meanwhile, and sometimes stays down until the calls fail. */
function pipelines(d: ScenarioDraft): void {
  const client = d.clients.length
  const times = d.workTimes(15)
  d.clients.push(times.map((waitMs) => ({ waitMs, kind: 'pipeline', choice: d.below(2 ** 30) })))
  d.add(...d.some(1, 4, (): Fault => ({ kind: 'reset-client', client, atMs: d.pick(times) + d.below(6), durationMs: 0 })))
  const { sessionTimeoutMs } = d.traits
  if (d.chance(0.4) && sessionTimeoutMs <= 3000)
    d.add({ kind: 'mute-client', client, atMs: d.pick(times), durationMs: 1.5 * sessionTimeoutMs })
}

/** One client posts protected nodes, and another one deletes them at once, perhaps with their parent. */
function board(d: ScenarioDraft): void {
  d.clients.push(
    d.workTimes(12).map((waitMs) => ({ waitMs, kind: 'post' })),
    [{ waitMs: 0, kind: 'clear-board', holdMs: d.endMs, parent: d.pick(['kept', 'deleted', 'replaced', 'replaced']) }],
  )
}

/** Adds clients of ClickHouse Keeper's extensions. They act at the same moments, so that their writes are pending together. */
function keeper(d: ScenarioDraft): void {
  const times = d.workTimes(20)
  const step = (atMs: number): Operation => {
    return {
      waitMs: atMs + d.below(12),
      kind: d.pick(['keeper-burst', 'keeper-burst', 'keeper-plain']),
      choice: d.below(2 ** 30),
    }
  }
  d.clients.push(...d.some(2, 3, () => times.map(step)))
}

/**
 * A session leaves a member that has lost touch with its leader. Its client numbers its requests from 1 on each connection, and late
 * writes of the abandoned connection reach that member while another client syncs and reads there.
 */
function roaming(d: ScenarioDraft): void {
  const mover: Operation[] = []
  const reader: Operation[] = []
  for (const atMs of d.some(2, 4, (index) => d.firstMs + 300 + index * 900 + d.below(300))) {
    const from = d.server()
    const shared = key(d)
    const steps = (kind: 'roam-set' | 'roam-late-set' | 'roam-sync-get', fromMs: number, spreadMs: number): Operation[] =>
      d.some(1, 3, () => ({ kind, key: shared, waitMs: atMs + fromMs + d.below(spreadMs) }))
    const arrival: Operation = { kind: 'roam-connect', server: from, waitMs: atMs - 80 }
    mover.push(arrival, ...d.pick([[], steps('roam-set', -30, 32)]))
    mover.push({ kind: 'roam-connect', server: d.chance(0.15) ? from : d.server(from), waitMs: atMs + 5 })
    mover.push(...steps('roam-set', 30, 30), ...steps('roam-late-set', 10, 240))
    reader.push(arrival, ...steps('roam-sync-get', 40, 120))
    d.add(...partitionWithLinkReset(d, from, atMs, 150 + d.below(200)).slice(0, d.chance(0.8) ? undefined : 1))
  }
  if (d.chance(0.5)) mover.push(...writeLateAfterFailover(d, Math.max(...mover.map(({ waitMs }) => waitMs)) + 400))
  d.clients.push(mover, reader)
}

/** A session moves, the leader dies, and the abandoned connection writes. The next leader does not know which member has the session. */
function writeLateAfterFailover(d: ScenarioDraft, atMs: number): Operation[] {
  const from = d.server()
  d.add({ kind: 'depose', way: 'kill', atMs: atMs + 40, durationMs: 100 + d.below(200) })
  return [
    { kind: 'roam-connect', server: from, waitMs: atMs - 80 },
    { kind: 'roam-connect', server: d.server(from), waitMs: atMs },
    ...d.some(1, 3, (): Operation => ({ kind: 'roam-late-set', key: key(d), waitMs: atMs + 40 + d.below(100) })),
  ]
}

/** Sessions that send no pings. Each takes a few steps, at once or near the end of its lease or timeout, and then expires. */
function mortals(d: ScenarioDraft): void {
  const { tickMs } = d.traits
  const firstTimeoutMs = Math.max(750, 2 * tickMs)
  const life = (fromMs: number, session: number): Operation[] => {
    let waitMs = Math.max(300, fromMs - d.below(200))
    let server = d.server()
    let timeoutMs = firstTimeoutMs
    const connect = (): Operation => ({ kind: 'roam-connect', waitMs, session, server, timeoutMs })
    const step = (): Operation[] => {
      waitMs += d.chance(0.12) ? d.around(d.pick([1 / 3, 1]) * firstTimeoutMs) : 10 + d.below(d.pick([10, firstTimeoutMs / 3]))
      const request: Operation = { kind: d.pick(['roam-get', 'roam-get', 'roam-set', 'roam-own']), waitMs, session, key: 0 }
      if (d.chance(0.45)) return [request]
      waitMs += 3
      const end: Operation = { kind: d.pick(['roam-die', 'roam-garble']), waitMs, session }
      if (d.chance(0.3)) return [request, end]
      waitMs += 3
      server = d.pick([server, d.server()])
      if (d.mayTimeoutsGrow) timeoutMs = 2.5 * firstTimeoutMs
      return [request, end, connect()]
    }
    const steps = [connect(), ...d.some(1, d.pick([1, 4]), step).flat()]
    d.scenario.calmMs = Math.max(d.scenario.calmMs, waitMs + firstTimeoutMs + tickMs)
    return steps
  }
  d.clients.push(d.workTimes(8).flatMap(life))
}

/**
 * A member is partitioned, congested or stalled for about one session timeout, but keeps its role. One of its clients reads continuously,
 * and the others send one request per lease period.
 */
function staleMember(d: ScenarioDraft): void {
  const { tickMs } = d.traits
  const timeoutMs = Math.min(6000, d.pick([8, 12]) * tickMs)
  const server = d.server()
  const atMs = d.moment() + Math.ceil(timeoutMs / 3)
  const when = { atMs, durationMs: d.around(d.pick([1, 1.4, 1.8]) * timeoutMs) }
  const congestion: Fault = { kind: 'congestion', atMs, durationMs: 2 * timeoutMs, server, growth: 4 + d.below(4) }
  const cut: Fault = { ...when, kind: 'partition', servers: [server], isOneWay: d.chance(0.5) }
  d.add(d.pick([congestion, cut, { ...when, kind: d.pick(['pause', 'hang', 'hang']), server }]))
  // Make session reports frequent. Otherwise a congested link would look like a partition.
  if (d.faults.includes(congestion)) d.settings.minSessionTimeoutMs = tickMs * 0.4
  d.settings.syncLimit = Math.ceil((2.5 * timeoutMs) / tickMs)
  const requests = (session: number): Operation[] => {
    const fromMs = atMs - (session === 0 ? 20 : d.below(timeoutMs / 3))
    const stepMs = Math.floor(session === 0 ? tickMs / 25 : timeoutMs * 0.3)
    const kind = session < 5 ? 'roam-get' : d.pick(['roam-own', 'roam-own', 'roam-set', 'roam-sync-get'])
    const steps: Operation[] = [{ kind: 'roam-connect', waitMs: Math.max(0, fromMs - 30), session, server, timeoutMs }]
    for (let waitMs = fromMs; waitMs < atMs + (session === 0 ? timeoutMs / 3 : when.durationMs); waitMs += stepMs)
      steps.push({ kind, waitMs, session, key: 0 })
    return steps
  }
  d.clients.push(d.some(8, 8, requests).flat())
}

/** The power fails again and again during writes of several sectors. Between the outages, `diskRecord` advances past the torn log tails. */
function tornWrites(d: ScenarioDraft): void {
  const times = d.some(2, 3, (index) => d.firstMs + 300 + index * 2000 + d.below(400))
  for (const atMs of times) {
    for (const server of d.servers) d.add({ kind: 'slow-disk', atMs: atMs - 20, durationMs: 20, server, syncMs: 100 })
    d.add({ kind: 'blackout', atMs, durationMs: 20 })
  }
  d.clients.push(
    times.map((atMs) => ({ waitMs: atMs - 5 - d.below(10), kind: 'create-large', bytes: SMALLEST_REQUEST_LIMIT_BYTES })),
  )
}

/** Adds hundreds of writes with fast syncs, after which a standalone server switches to blocking syncs. Ensemble members never do. */
function steady(d: ScenarioDraft): void {
  if (d.servers.length > 1) return
  const loneCount = 600
  const loneMs = 3000
  const set = (waitMs: number): Operation => ({ waitMs, kind: 'set', key: key(d) })
  const together = (): Operation[] => d.some(100, 200, () => set(loneMs + d.below(d.spanMs)))
  // Postpone all faults, because a restart would reset the server's count of fast syncs.
  for (const [index, fault] of d.faults.entries()) d.faults[index] = { ...fault, atMs: fault.atMs + loneMs }
  d.scenario.snapCount = 100_000
  d.clients.push([...d.some(loneCount, loneCount, (index) => set(4 * index)), ...together()], together())
}
