/** The goals of a row, as ratios of our server to the other one in the same run. */
export interface PerformanceGoals {
  /** The minimum throughput ratio. */
  readonly throughput: number | null
  /** The maximum ratio of p99 latencies. */
  readonly p99: number
  /** The maximum ratio of the two servers' times to deliver a watch event to all watchers. */
  readonly allTold: number | null
  /** The minimum throughput as a share of the echo server's. */
  readonly echoShare: number | null
  /** The maximum p50 latency, as a multiple of an echo round trip plus a disk sync. */
  readonly floorRatio: number | null
}

/** One line of the comparison: a load and its goals. */
export interface LoadScenario {
  readonly name: string
  readonly argv: readonly string[]
  /** The load ends after a number of operations instead of an interval. */
  readonly isCounted: boolean
  readonly payloadBytes: number
  /** Also run this workload against echo servers, to measure the limit of Node's sockets. */
  readonly hasEcho: boolean
  /** Also measure the raw disk latency of a quorum write, with one log file per member. */
  readonly hasQuorumFloor: boolean
  /** The batch size for the raw disk measurement, equal to the number of writes in flight; 0 skips that measurement. */
  readonly batchWrites: number
  readonly goals: PerformanceGoals
}

/** Matches the scenarios that matter to a typical application: one outstanding request per client, and idle memory use. */
export const TYPICAL_SCENARIO_PATTERN: RegExp = /^[gs]et (1|128)x1$|, idle$/

const NO_GOALS: PerformanceGoals = { throughput: null, p99: 1, allTold: null, echoShare: null, floorRatio: null }
const P99_PIPELINED = 0.5
const P99_ENSEMBLE = 0.5
const WATCHERS = 10000
const WATCHERS_QUICK = 1000
const WATCH_ROUNDS = 5

function row(
  name: string,
  workload: string,
  shape: { connections: number; window?: number; payload?: number },
  goals: Partial<PerformanceGoals>,
): LoadScenario {
  const window = shape.window ?? 1
  const payloadBytes = shape.payload ?? 1024
  const argv = ['--workload', ...workload.split(' '), '--connections', `${shape.connections}`, '--window', `${window}`]
  const p99 = window > 1 ? P99_PIPELINED : NO_GOALS.p99
  return {
    name,
    argv: [...argv, '--payload', `${payloadBytes}`],
    isCounted: false,
    payloadBytes,
    hasEcho: goals.echoShare !== undefined || goals.floorRatio !== undefined,
    hasQuorumFloor: false,
    batchWrites: 0,
    goals: { ...NO_GOALS, p99, ...goals },
  }
}

/** A setData workload that is also compared with an echo server, and with a disk that fsyncs all writes in flight as one batch. */
function batchedSets(connections: number, window: number, throughput: number): LoadScenario {
  const sets = row(`set ${connections}x${window}`, 'set', { connections, window }, { throughput })
  return { ...sets, hasEcho: true, batchWrites: connections * window }
}

/** The row without goals, and so without the measurements of the echo server and the disk. */
export function withoutPerformanceGoals(row: LoadScenario): LoadScenario {
  return { ...row, hasEcho: false, hasQuorumFloor: false, batchWrites: 0, goals: NO_GOALS }
}

/** The workloads for ensembles. Sessions are spread over all members. */
export function ensembleScenarios(): LoadScenario[] {
  const rows = [
    batchedSets(64, 32, 3.5),
    batchedSets(128, 1, 2.5),
    { ...row('set 1x1', 'set', { connections: 1 }, { throughput: 1.3 }), hasEcho: true, hasQuorumFloor: true },
    row('create+delete 100 B 16x4', 'create-delete', { connections: 16, window: 4, payload: 100 }, { throughput: 2 }),
    row('multi of 10 100 B 16x4', 'multi --multi-size 10', { connections: 16, window: 4, payload: 100 }, { throughput: 2 }),
    { ...row('get 64x32', 'get', { connections: 64, window: 32 }, { throughput: 4 }), hasEcho: true },
    row('get 128x1', 'get', { connections: 128 }, { throughput: 2, echoShare: 0.85 }),
    { ...row('mix 90/10 64x16', 'mix --read-share 0.9', { connections: 64, window: 16 }, { throughput: 3 }), hasEcho: true },
    row('mix 70/30 64x16', 'mix --read-share 0.7', { connections: 64, window: 16 }, { throughput: 3 }),
    row('mix 50/50 64x16', 'mix --read-share 0.5', { connections: 64, window: 16 }, { throughput: 3 }),
  ]
  return rows.map((plain) => ({ ...plain, goals: { ...plain.goals, p99: P99_ENSEMBLE } }))
}

/**
 * The loads for single servers. Names end with connections x outstanding operations on each connection; data is 1 KiB unless the
 * name says otherwise.
 */
export function standaloneScenarios(isQuick: boolean): LoadScenario[] {
  const watchers = isQuick ? WATCHERS_QUICK : WATCHERS
  return [
    row('get 1x1', 'get', { connections: 1 }, { throughput: 1.3 }),
    row('get 128x1', 'get', { connections: 128 }, { throughput: 1.2, echoShare: 0.85 }),
    row('get 2000x1', 'get', { connections: 2000 }, { throughput: 2 }),
    row('get 64x32', 'get', { connections: 64, window: 32 }, { throughput: 5, echoShare: 0.45 }),
    row('get 100 B 64x16', 'get', { connections: 64, window: 16, payload: 100 }, { throughput: 4, echoShare: 0.45 }),
    row('exists 100 B 64x16', 'exists', { connections: 64, window: 16, payload: 100 }, { throughput: 4, echoShare: 0.45 }),
    row('set 1x1', 'set', { connections: 1 }, { throughput: 1.4, floorRatio: 1.3 }),
    batchedSets(128, 1, 2),
    batchedSets(64, 32, 3.5),
    row('set 100 B 64x16', 'set', { connections: 64, window: 16, payload: 100 }, { throughput: 2.5 }),
    { ...row('mix 90/10 64x16', 'mix --read-share 0.9', { connections: 64, window: 16 }, { throughput: 3 }), hasEcho: true },
    row('mix 70/30 64x16', 'mix --read-share 0.7', { connections: 64, window: 16 }, { throughput: 3 }),
    row('mix 50/50 64x16', 'mix --read-share 0.5', { connections: 64, window: 16 }, { throughput: 3 }),
    row('mix 2000x1', 'mix --read-share 0.9', { connections: 2000 }, { throughput: 2 }),
    row('create+delete 100 B 16x4', 'create-delete', { connections: 16, window: 4, payload: 100 }, { throughput: 2 }),
    row('ephemeral create 100 B 16x4', 'ephemeral', { connections: 16, window: 4, payload: 100 }, { throughput: 2 }),
    row('multi of 10 100 B 16x4', 'multi --multi-size 10', { connections: 16, window: 4, payload: 100 }, { throughput: 1.5 }),
    row('getChildren of 1000 16x1', 'children --children 1000', { connections: 16, payload: 0 }, { throughput: 1.3 }),
    row('sync+get 100 B 16x4', 'sync-get', { connections: 16, window: 4, payload: 100 }, { throughput: 2 }),
    row('open+close session 16x1', 'connect', { connections: 16 }, { throughput: 1.2 }),
    {
      ...row(
        `watch of ${watchers} sessions`,
        `watch --operations ${WATCH_ROUNDS}`,
        { connections: watchers, payload: 100 },
        { allTold: 0.5 },
      ),
      isCounted: true,
    },
  ]
}
