import { ControlSession } from '../load/control-session.ts'
import { FailoverLoad, type FailoverOutcome } from '../load/failover-load.ts'
import { SocketTransport } from '../load/socket-transport.ts'
import { measureAlternately, type PairedResults, pickMetric } from './alternating-runs.ts'
import { warmUp } from './load-comparison.ts'
import type { MeasuredEnsemble } from './measured-ensemble.ts'
import { type MeasuredServer, stopAndDeleteData } from './measured-server.ts'
import { LOOPBACK_HOST, probeWithRequest, sleep } from './server-probes.ts'
import { BENCH_NODE_DATA_BYTES, createNodes, GC_SETTLE_MS, type LifeCycleRow } from './startup-and-memory.ts'

/** The parameters of the measurement. */
export interface FailoverAndMemoryPlan {
  readonly lifeRepeats: number
  readonly idleKills: number
  readonly loadedKills: number
  readonly primeS: number
  readonly nodes: number
  readonly only: RegExp | null
  readonly log: (line: string) => void
}

/** The wait before a kill. It lets idle members settle, and lets the JIT compilers of loaded members finish. */
const QUIET_MS = 1000
const LOADED_MS = 3000
const AFTER_KILL_MS = 4000
const PROBE_INTERVAL_MS = 4
const PROBE_LIMIT_MS = 180000
const PROBE_PATH = '/probe'
const SESSION_TIMEOUT_MS = 10000
const PROBE_TIMEOUTS = { sessionTimeoutMs: SESSION_TIMEOUT_MS, timeoutMs: 2000 }
const FAILOVER_LOAD = { connections: 16, window: 4, payloadBytes: 1024 } as const

type Pair = readonly [MeasuredEnsemble, MeasuredEnsemble]

function rowNames(nodes: number) {
  return {
    leader: 'leader killed: time to the first write',
    loadedLeader: 'leader killed under load: longest time without a write',
    loadedFollower: 'follower killed under load: longest time without a write',
    idle: 'resident memory of all servers, idle',
    idleOnce: 'the same, shared pages counted once',
    loaded: `resident memory of all servers, ${nodes} znodes of ${BENCH_NODE_DATA_BYTES} bytes`,
  }
}

/** The names that `--only` accepts. */
export function failoverAndMemoryRowNames(nodes: number): string[] {
  return Object.values(rowNames(nodes))
}

/** Kills members of ensembles and measures their memory. Both ensembles are stopped before and afterwards. */
export async function compareFailoverAndMemory(ensembles: Pair, plan: FailoverAndMemoryPlan): Promise<LifeCycleRow[]> {
  const names = rowNames(plan.nodes)
  const isWanted = (...wanted: readonly string[]): boolean => wanted.some((name) => plan.only === null || plan.only.test(name))
  const rows: LifeCycleRow[] = []
  try {
    if (isWanted(names.idle, names.idleOnce, names.loaded)) {
      const memory = await measureAlternately(ensembles, plan.lifeRepeats, (ensemble) => measureMemory(ensemble, plan))
      rows.push({ name: names.idle, unit: 'MB', ...pickMetric(memory, 'idleMb'), goal: { kind: 'ratio', most: 0.6 } })
      rows.push({ name: names.idleOnce, unit: 'MB', ...pickMetric(memory, 'idleOnceMb'), goal: null })
      rows.push({ name: names.loaded, unit: 'MB', ...pickMetric(memory, 'loadedMb'), goal: { kind: 'ratio', most: 0.6 } })
    }
    if (isWanted(names.leader, names.loadedLeader, names.loadedFollower)) {
      for (const ensemble of ensembles) {
        await ensemble.startEmpty()
        await warmUp(ensemble, plan)
      }
      const leaderMs = await measureAlternately(ensembles, isWanted(names.leader) ? plan.idleKills : 0, (ensemble) =>
        killIdleLeader(ensemble, plan),
      )
      rows.push({ name: names.leader, unit: 'ms', ...leaderMs, goal: { kind: 'ratio', most: 0.5 } })
      const under = (name: string, role: 'leader' | 'follower'): Promise<PairedResults<number | null>> =>
        measureAlternately(ensembles, isWanted(name) ? plan.loadedKills : 0, (ensemble) => killUnderLoad(ensemble, role, plan))
      const loadedLeaderMs = await under(names.loadedLeader, 'leader')
      rows.push({ name: names.loadedLeader, unit: 'ms', ...loadedLeaderMs, goal: { kind: 'ratio', most: 0.5 } })
      const loadedFollowerMs = await under(names.loadedFollower, 'follower')
      rows.push({ name: names.loadedFollower, unit: 'ms', ...loadedFollowerMs, goal: { kind: 'absolute', most: 50 } })
    }
  } finally {
    await stopAndDeleteData(ensembles)
  }
  return rows.filter((row) => isWanted(row.name))
}

/** Megabytes of all members together. */
interface MemoryFigures {
  readonly idleMb: number
  readonly idleOnceMb: number | null
  readonly loadedMb: number
}

async function measureMemory(ensemble: MeasuredEnsemble, plan: FailoverAndMemoryPlan): Promise<MemoryFigures> {
  await ensemble.startEmpty()
  await sleep(GC_SETTLE_MS)
  const idleMb = ensemble.residentMb()
  const idleOnceMb = ensemble.proportionalMb()
  await createNodes(ensemble, plan.nodes)
  await sleep(GC_SETTLE_MS)
  const loadedMb = ensemble.residentMb()
  await ensemble.stop()
  plan.log(`  memory: ${ensemble.name} ${idleMb.toFixed(0)} MB idle, ${loadedMb.toFixed(0)} MB with ${plan.nodes} znodes`)
  return { idleMb, idleOnceMb, loadedMb }
}

async function killIdleLeader(ensemble: MeasuredEnsemble, plan: FailoverAndMemoryPlan): Promise<number> {
  const victim = await ensemble.leader()
  const { writtenMs: elapsedMs } = await measureFirstWriteAfterKill(ensemble, victim)
  plan.log(`  leader killed: ${ensemble.name}, first write after ${elapsedMs.toFixed(0)} ms`)
  await ensemble.revive(victim)
  return elapsedMs
}

/**
 * Kills a member. Returns the milliseconds until a survivor acknowledges a write of a new session, and until the process is gone.
 * The kernel closes a killed process's sockets only after freeing its memory.
 */
export async function measureFirstWriteAfterKill(
  ensemble: MeasuredEnsemble,
  victim: MeasuredServer,
): Promise<Record<'writtenMs' | 'goneMs', number>> {
  const survivors = ensemble.members.filter((member) => member !== victim)
  await withControlSession(survivors[0] as MeasuredServer, async (control) => {
    const names = await control.children('/')
    if (!names.includes(PROBE_PATH.slice(1))) await control.create(PROBE_PATH, Buffer.alloc(0))
  })
  await sleep(QUIET_MS)
  const killedMs = performance.now()
  await victim.kill()
  const goneMs = performance.now() - killedMs
  const race = { isOver: false }
  const writtenMs = await Promise.race(survivors.map((member) => firstWriteMs(member, killedMs + PROBE_LIMIT_MS, race)))
  race.isOver = true
  return { writtenMs: writtenMs - killedMs, goneMs }
}

/** Retries opening a session and writing until it succeeds. Returns the time of the acknowledgement. */
async function firstWriteMs(member: MeasuredServer, deadlineMs: number, race: { isOver: boolean }): Promise<number> {
  while (performance.now() < deadlineMs && !race.isOver) {
    const writtenMs = await probeWithRequest(member.port, PROBE_TIMEOUTS, (control) => control.set(PROBE_PATH, Buffer.alloc(0)))
    if (writtenMs !== null) return writtenMs
    await sleep(PROBE_INTERVAL_MS)
  }
  throw new Error(`no write succeeded on ${member.name} for ${PROBE_LIMIT_MS} ms`)
}

/**
 * Returns the longest gap between writes when a member is killed. The follower that is killed has no clients, so its death should
 * cause no gap.
 */
async function killUnderLoad(
  ensemble: MeasuredEnsemble,
  role: 'leader' | 'follower',
  plan: FailoverAndMemoryPlan,
): Promise<number> {
  const leader = await ensemble.leader()
  const victim = role === 'leader' ? leader : (ensemble.members.find((member) => member !== leader) as MeasuredServer)
  const survivors = ensemble.members.filter((member) => member !== victim)
  const servers = role === 'leader' ? [...survivors, victim] : survivors
  const load = new FailoverLoad(new SocketTransport(servers.map((server) => ({ host: LOOPBACK_HOST, port: server.port }))), {
    ...FAILOVER_LOAD,
    resumesSessions: role === 'leader',
    root: `/failover-${Date.now().toString(36)}`,
  })
  try {
    await load.start()
    await sleep(LOADED_MS)
    load.observe()
    await victim.kill()
    await sleep(AFTER_KILL_MS)
    const outcome = await load.finish(survivors.map((_, index) => index))
    plan.log(`  ${role} killed under load: ${ensemble.name}, ${outcomeText(outcome)}`)
    await ensemble.revive(victim)
    return outcome.longestGapMs
  } finally {
    load.destroy()
  }
}

function outcomeText(outcome: FailoverOutcome): string {
  return (
    `longest gap ${outcome.longestGapMs.toFixed(0)} ms, ${outcome.acknowledgedWrites} writes, ` +
    `${outcome.unknownWrites} unanswered, ${outcome.lostConnections} connections lost`
  )
}

export function withControlSession(member: MeasuredServer, task: (control: ControlSession) => Promise<void>): Promise<void> {
  const transport = new SocketTransport([{ host: LOOPBACK_HOST, port: member.port }])
  return ControlSession.use(transport, { sessionTimeoutMs: SESSION_TIMEOUT_MS }, task)
}
