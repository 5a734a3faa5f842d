// Scenario features that enable the availability and session oracles, or add two lasting failures with default timeouts.

import type { Fault, Operation, SessionHolderPlan } from './scenario.ts'
import type { ScenarioDraft, ScenarioFeatures } from './scenario-draft.ts'

/** The time by which a client has written through each member. */
export const CLIENT_WARM_UP_MS = 3000
/** The supervisor's restart delay, as in the systemd unit file. */
const RESTART_MS = 5000
const LARGE_BYTES = 20_000
export const LASTING_FAULT_TIMING = { durationMs: 0, isLasting: true } as const

export const SESSION_HOLDER_PLANS: readonly SessionHolderPlan[] = [6000, 15_000, 30_000].flatMap((timeoutMs) =>
  [false, true].map((isBusy) => ({ timeoutMs, isBusy })),
)

/** Enables the availability and session checks in only some runs: their constant requests would hide bugs that need an idle ensemble. */
export const ORACLE_FEATURES: ScenarioFeatures = {
  service: [0.15, (d) => (d.scenario.judgedMs ??= 10_000)],
  sessions: [0.08, (d) => Object.assign(d.scenario, { judgedMs: d.scenario.judgedMs ?? 20_000, holders: SESSION_HOLDER_PLANS })],
}

export const OUTAGE_FEATURES: ScenarioFeatures = {
  'outgrown-disk': [0.01, outgrownDisk],
  'hung-command': [0.015, hungCommand],
  shrink: [0.015, shrink],
  'slow-readers': [0.005, slowReaders],
  'slow-reconnects': [0.015, slowReconnects],
  'silent-server': [0.015, silentServer],
}

/** Sets default timeouts and automatic restarts, and runs the availability and session oracles for a minute. */
export function enableOutageOracles(d: ScenarioDraft): void {
  Object.assign(d.traits, { tickMs: 2000, sessionTimeoutMs: 15_000 })
  d.settings.restartMs = RESTART_MS
  Object.assign(d.scenario, { judgedMs: 60_000, holders: SESSION_HOLDER_PLANS })
}

/** The tree outgrows the disk of a stopped follower, which then cannot finish synchronising. Another member gets an empty disk. */
function outgrownDisk(d: ScenarioDraft): void {
  enableOutageOracles(d)
  d.scenario.isSnapshotForced ||= d.chance(0.5)
  const write: Operation = { kind: 'create-large', waitMs: CLIENT_WARM_UP_MS + 1500, bytes: LARGE_BYTES }
  d.clients.push(d.some(15, 20, () => write))
  const when = { atMs: CLIENT_WARM_UP_MS + 3000 + d.below(d.pick([1, 1500, 25_000])), durationMs: d.pick([20, 4000]) }
  d.add(
    { kind: 'stop', atMs: CLIENT_WARM_UP_MS, durationMs: 3000, server: 1, target: 'follower' },
    {
      ...LASTING_FAULT_TIMING,
      kind: 'full-disk',
      atMs: CLIENT_WARM_UP_MS + 500,
      server: 1,
      target: 'same',
      spareBytes: 5 * LARGE_BYTES,
    },
    { ...when, kind: 'empty-disk', server: 2, target: 'other-follower' },
  )
}

/** A disk hangs shortly before, during or after an operator's command. */
function hungCommand(d: ScenarioDraft): void {
  enableOutageOracles(d)
  const atMs = CLIENT_WARM_UP_MS + d.pick([1500, d.below(6000), -d.below(30)])
  const target = d.pick(['leader', 'leader', 'follower'])
  const command = d.pick<Fault>([
    { kind: 'move-leader', atMs, durationMs: 0, server: d.server(), to: d.pick([0, d.pick(d.voters)]) },
    { ...LASTING_FAULT_TIMING, kind: 'reconfigure', atMs, server: d.pick(d.voters), becomesObserver: d.chance(0.5) },
  ])
  d.scenario.isReconfigEnabled = command.kind === 'reconfigure'
  d.add(
    { ...LASTING_FAULT_TIMING, kind: 'hung-disk', atMs: CLIENT_WARM_UP_MS, server: 1, target, calls: d.pick(['syncs', 'all']) },
    command,
  )
}

/** Shrinks the ensemble. The removed servers fail permanently at the reconfig reply or soon after, and the others may restart. */
function shrink(d: ScenarioDraft): void {
  enableOutageOracles(d)
  d.scenario.isReconfigEnabled = true
  const survivor = d.pick(d.voters)
  const servers = d.voters.filter((id) => id !== survivor).slice(d.pick([0, 0, d.below(d.voters.length - 1)]))
  for (const server of d.pick([[], d.voters, d.voters]))
    d.add({ ...LASTING_FAULT_TIMING, kind: 'slow-disk', atMs: CLIENT_WARM_UP_MS - 500, server, syncMs: 100, isSteady: true })
  d.add({ ...LASTING_FAULT_TIMING, kind: 'shrink', atMs: CLIENT_WARM_UP_MS, servers })
  const aim = { event: 'reply', withinMs: 4000, delayMs: d.pick([0, 0, d.below(2000)]) } as const
  const kind = d.pick(['kill', 'crash', 'power-off'])
  for (const server of d.pick([servers, d.voters, d.voters]))
    d.add({ kind, atMs: CLIENT_WARM_UP_MS, durationMs: 500, aim, server, isLasting: servers.includes(server) })
}

/** A session holder requests more data than its link can carry in several session timeouts. */
function slowReaders(d: ScenarioDraft): void {
  enableOutageOracles(d)
  const holder = d.below(4)
  d.add(
    { ...LASTING_FAULT_TIMING, kind: 'narrow-downlink', atMs: CLIENT_WARM_UP_MS, holder, bytesPerMs: d.pick([20, 30, 100]) },
    { kind: 'read-burst', atMs: CLIENT_WARM_UP_MS + d.below(3000), durationMs: 0, holder, count: d.pick([200, 800]) },
  )
}

/** A member fails, and each session-holding client gets its own fault. Most delays are near the longest that a session must survive. */
function slowReconnects(d: ScenarioDraft): void {
  enableOutageOracles(d)
  const atMs = CLIENT_WARM_UP_MS + d.below(10_000)
  const kind = d.pick(['stop', 'kill', 'kill', 'power-off', 'pause'])
  d.add({ kind, atMs, durationMs: 1000, server: d.server(), isLasting: d.chance(0.5) })
  for (const [holder, { timeoutMs }] of SESSION_HOLDER_PLANS.entries()) {
    const extraMs = Math.floor(timeoutMs * d.pick([0.1, 0.2, 0.3, 0.3, 0.5]))
    const slow = { ...LASTING_FAULT_TIMING, atMs: CLIENT_WARM_UP_MS, holder, extraMs }
    const near = { atMs: atMs - 1000 + d.below(2000), durationMs: extraMs, holder }
    d.add(
      d.chance(0.7)
        ? { ...slow, kind: d.pick(['slow-lookups', 'slow-handshakes']) }
        : { ...near, kind: d.pick(['pause-holder', 'kill-holder']) },
    )
  }
}

/** Each member has a writer with `retryWrites` and one without. One fault silences a server, or only looks like that to a client. */
function silentServer(d: ScenarioDraft): void {
  enableOutageOracles(d)
  const holders = d.servers.flatMap((server) =>
    [true, false].map((retries) => ({ timeoutMs: 30_000, isBusy: false, writer: { server, retries } })),
  )
  Object.assign(d.scenario, { holders, judgedMs: 25_000 })
  const server = d.server()
  const brief = { atMs: 2 * CLIENT_WARM_UP_MS + d.below(2000), durationMs: 500 + d.below(4000) }
  const lasting = { ...brief, ...LASTING_FAULT_TIMING }
  const when = d.pick([brief, lasting, lasting])
  const minority = d.servers.length > 3 ? [d.server(d.servers.length), d.servers.length] : [server]
  d.add(
    ...d.pick<Fault[]>([
      [{ ...lasting, kind: 'power-off', server }],
      [{ ...when, kind: 'unplug', server }],
      [{ ...when, kind: 'partition', servers: minority, isOneWay: false }],
      [{ ...when, kind: 'isolate', roles: [d.pick(['leader', 'follower'])], way: 'both' }],
      [{ ...when, kind: 'cut', from: server, to: d.server(server), isOneWay: false }],
      [{ ...brief, kind: d.pick(['pause', 'hang']), server }],
      d.servers.map((id) => ({ ...brief, kind: 'hung-disk', server: id, calls: 'syncs' })),
      holders.map((_, holder) => ({ ...brief, durationMs: 500 + d.below(d.pick([1000, 5000])), kind: 'unplug-holder', holder })),
    ]),
  )
}
