// A client pauses a queue for ten seconds, and dies. All clocks are wrong, and in the pause the leader fails or the servers' clocks step.

import type { ZooKeeper } from '@tskeeper/client'
import { TIMED_PAUSE_NODE } from '@tskeeper/protocol/layouts'
import { FifoQueue, textCodec } from '@tskeeper/recipes'
import { expect, test } from 'vitest'
import { ServedQueue } from '../../../packages/server/src/queues/served-queue.ts'
import { WorkerWaitQueue } from '../../../packages/server/src/queues/worker-wait-queue.ts'
import { patchMethod } from '../../../packages/simulator/src/probe/patch-method.ts'
import { CommittedLog } from './committed-log.ts'
import { JobCluster, ROUTES, type Route } from './job-cluster.ts'
import { sleep } from './worker-fleet.ts'

const SEED = Number(process.env['TSKEEPER_SEED'] ?? 1)
const PAUSE_MS = 10_000
const EVENT_MS = 3_000
const DAY_MS = 86_400_000
/** The workers look again every 8 s, so one that misses the end of the pause is late. */
const SESSION_MS = 24_000
const LATE_MS = 500
/** A worker on the fallback may have checked the pause just before it began. */
const IN_FLIGHT_MS = 100
const JOB_COUNT = 60
const WORKER_COUNT = 6
/** After a few refused claims, a worker waits at least this long before each. */
const QUICK_CLAIMS = 8
const BACKOFF_MS = 125

interface Case {
  readonly route: Route
  /** Whether the workers are busy when the pause begins. Otherwise the jobs arrive during it. */
  readonly isBusy: boolean
  /** How far one member's clock is ahead of the leader's, and the other's behind. */
  readonly skewMs: number
  readonly failsOver?: boolean
  readonly stepMs?: number
}

function queueOf(zk: ZooKeeper): FifoQueue<string> {
  return new FifoQueue(zk, '/jobs', { codec: textCodec })
}

async function runPause({ route, isBusy, skewMs, failsOver = false, stepMs = 0 }: Case): Promise<void> {
  const site = new JobCluster(SEED, { route, sessionMs: SESSION_MS })
  const { world } = site
  const log = new CommittedLog(site)
  const starts: { readonly atMs: number; readonly zxid: number; readonly isOnFallback: boolean }[] = []
  const addWorker = (offsetMs: number): void => {
    const machine = site.addMachine(offsetMs)
    site.boot(machine, (zk) =>
      queueOf(zk).process((_, { fencingToken }) => {
        starts.push({ atMs: world.nowMs, zxid: Number(fencingToken), isOnFallback: site.onFallback.has(machine) })
        return sleep(machine, 200)
      }),
    )
  }
  /** Runs a client, which then dies. */
  const visit = async (program: (queue: FifoQueue<string>) => Promise<unknown>): Promise<void> => {
    let isDone = false
    const machine = site.addMachine(-DAY_MS / 2)
    site.boot(machine, (zk) => program(queueOf(zk)).then(() => (isDone = true)))
    await world.runUntil(world.nowMs + 10_000, () => isDone)
    site.kill(machine)
  }
  const putJobs = () => visit((queue) => Promise.all(Array.from({ length: JOB_COUNT }, () => queue.put('job'))))
  /** The clients' requests that were logged, also those that changed nothing. */
  const writesDuring = async (durationMs: number): Promise<number> => {
    const count = (): number => log.transactions().filter(({ cxid }) => cxid > 0).length
    const before = count()
    await site.pass(durationMs)
    return count() - before
  }

  await world.runUntil(10_000, () => site.leaders.length > 0)
  for (const [index, { machine }] of site.nodes.filter((node) => node !== site.leaders[0]).entries())
    machine.wallOffsetMs = index === 0 ? skewMs : -skewMs
  for (const offsetMs of [-DAY_MS, -4_000, 0, 4_000, DAY_MS]) addWorker(offsetMs)
  await site.pass(1_000)
  if (isBusy) await putJobs().then(() => site.pass(300))
  await visit((queue) => queue.pause({ durationMs: PAUSE_MS }))
  const beganMs = world.nowMs
  const until = (timeMs: number): number => beganMs + timeMs - world.nowMs
  if (!isBusy) await putJobs()
  await site.pass(until(1_500))
  const earlyCount = await writesDuring(until(EVENT_MS))

  const firstLeader = site.leaders.at(-1)
  if (failsOver) await site.disturb(firstLeader?.machine ?? expect.fail(), 3, 1_000, () => {})
  for (const { machine } of site.nodes) machine.wallOffsetMs += stepMs
  addWorker(4_000)
  await site.pass(until(EVENT_MS + 2_500))
  expect(site.leaders.at(-1) !== firstLeader).toBe(failsOver)
  const pause =
    log.transactions().find(({ changes }) => changes.some(({ path }) => path.endsWith(TIMED_PAUSE_NODE))) ?? expect.fail()
  const restMs = pause.timeMs + PAUSE_MS - (site.leaders.at(-1)?.machine.wallMs() ?? 0)
  // A clock that is set back by more than the duration ends the pause.
  const leaderEndMs = restMs > 2 * PAUSE_MS ? EVENT_MS : world.nowMs - beganMs + restMs
  const endsMs = [PAUSE_MS, leaderEndMs]
  const quietCount = await writesDuring(Math.max(0, until(Math.min(...endsMs) - 2 * skewMs - 100)))
  // A member that takes the pause for over offers jobs, which the leader refuses.
  const disputedMs = Math.max(0, until(leaderEndMs - 100))
  const refusedCount = route === 'leader' ? await writesDuring(disputedMs) : 0
  await world.runUntil(world.nowMs + 60_000, () => starts.length === JOB_COUNT)

  const timeOfZxid = new Map(log.transactions().map(({ zxid, timeMs }) => [zxid, timeMs]))
  const later = starts.filter(
    ({ zxid, atMs, isOnFallback }) => zxid > pause.zxid && !(isOnFallback && atMs < beganMs + IN_FLIGHT_MS),
  )
  for (const { zxid, atMs, isOnFallback } of later) {
    const clockMs = (timeOfZxid.get(zxid) ?? 0) - pause.timeMs
    // The fallback reads the leader's clock once, and then counts by its own.
    const isOver =
      Math.abs(clockMs) >= PAUSE_MS || (isOnFallback && (failsOver || stepMs < 0) && atMs - beganMs >= PAUSE_MS - IN_FLIGHT_MS)
    if (!isOver) throw new Error(`a job is claimed ${clockMs} ms after the pause began`)
  }
  const lateMs = (later[0]?.atMs ?? Number.POSITIVE_INFINITY) - beganMs - Math.max(...endsMs)
  if (lateMs > LATE_MS) throw new Error(`work resumes ${lateMs} ms after the pause`)
  expect(starts.length).toBe(JOB_COUNT)
  expect(later.length).toBeGreaterThan(JOB_COUNT / 2)
  if (route === 'fallback' || skewMs < PAUSE_MS) expect(earlyCount + quietCount, 'writes during the pause').toBe(0)
  expect(refusedCount / WORKER_COUNT, 'refused claims').toBeLessThanOrEqual(QUICK_CLAIMS + disputedMs / BACKOFF_MS)
  await site.pass(2_000)
  expect(await writesDuring(SESSION_MS / 2), 'writes of idle workers').toBe(0)
}

const EVENTS = [
  { isBusy: true, skewMs: 0 },
  { isBusy: false, skewMs: 700 },
  { isBusy: false, skewMs: DAY_MS },
  { isBusy: true, skewMs: 700, failsOver: true },
  { isBusy: false, skewMs: 0, failsOver: true },
  { isBusy: true, skewMs: 0, stepMs: 2_000 },
  { isBusy: false, skewMs: 0, stepMs: -2_000 },
  { isBusy: false, skewMs: 0, stepMs: DAY_MS },
  { isBusy: true, skewMs: 0, stepMs: -DAY_MS },
]
const CASES: Case[] = [
  ...ROUTES.flatMap((route) => EVENTS.map((event) => ({ route, ...event }))),
  ...(['mixed', 'changing leaders'] as const).map((route) => ({ route, isBusy: true, skewMs: 700, failsOver: true })),
]

test.each(CASES)('nothing is claimed or written during a timed pause, and work resumes by itself: %j', runPause)

const BUGS: readonly (readonly [bug: string, violation: RegExp, plant: () => () => void])[] = [
  [
    "the leader relies on the members' clocks",
    /is claimed/,
    () =>
      patchMethod(ServedQueue, 'settings', (original) => {
        return function (this: ServedQueue, finder: unknown, nowMs: number): unknown {
          return { ...Object(original.call(this, finder, nowMs)), ...(finder !== this && { timedPause: undefined }) }
        }
      }),
  ],
  ['no member wakes its workers at the end', /resumes/, () => patchMethod(WorkerWaitQueue, 'setAlarm', () => () => {})],
  [
    'members offer jobs during the pause',
    /writes during the pause/,
    () => patchMethod(WorkerWaitQueue, 'room', () => () => ({ count: 1, waitMs: 0, recent: [] })),
  ],
]

test.each(BUGS)('the trial finds a planted bug: %s', async (_, violation, plant) => {
  const restore = plant()
  await expect(runPause({ route: 'leader', isBusy: false, skewMs: 700 }).finally(restore)).rejects.toThrow(violation)
})
