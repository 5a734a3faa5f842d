// A due job may wait beside an idle worker only for a pause, a limit or crash isolation. Here it lies behind more jobs that the worker
// cannot take than a request may look at, and the servers' clocks are wrong. All times are virtual.

import type { ZooKeeper } from '@tskeeper/client'
import { entryPrefix } from '@tskeeper/protocol/layouts'
import { FifoQueue, textCodec } from '@tskeeper/recipes'
import { expect, test } from 'vitest'
import { SCAN_MAX } from '../../../packages/server/src/queues/served-queue.ts'
import { JobCluster, type Route } from './job-cluster.ts'
import { KINDS, type Kind, LONG_SESSION_MS } from './worker-fleet.ts'

const SEED = Number(process.env['TSKEEPER_SEED'] ?? 1)
const PATH = '/jobs'
const HOUR_MS = 3_600_000
const ATTEMPTS_MAX = 3
const WAIT_MS_MAX = 2_000
/** Jobs are created in transactions of this size. */
const BATCH = 600

/** The prefixes of the names of jobs that the worker cannot take. Half an hour is less than the servers' clocks are wrong by. */
const OBSTACLES = {
  delayed: (nowMs: number) => [`retry-0-${nowMs + HOUR_MS / 2}-`],
  'retried later': (nowMs: number) => [`retry-1-${nowMs + HOUR_MS / 2}-`, `retry-00-${nowMs + HOUR_MS / 2}-`],
  'deferred last attempts': (nowMs: number) => ['retry-2-1-', `retry-2-${nowMs - 1_000}-`],
  'delayed and deferred in turns': (nowMs: number) => [`retry-0-${nowMs + HOUR_MS / 2}-`, 'retry-2-1-'],
}

const TRIALS: readonly { obstacle: keyof typeof OBSTACLES; kind: Kind; route: Route; serverOffsetMs: number }[] = [
  { obstacle: 'delayed', kind: 'FifoQueue', route: 'leader', serverOffsetMs: HOUR_MS },
  { obstacle: 'retried later', kind: 'PriorityQueue', route: 'leader', serverOffsetMs: HOUR_MS },
  { obstacle: 'deferred last attempts', kind: 'DelayQueue', route: 'leader', serverOffsetMs: -HOUR_MS },
  { obstacle: 'delayed and deferred in turns', kind: 'FifoQueue', route: 'leader', serverOffsetMs: 0 },
  { obstacle: 'delayed and deferred in turns', kind: 'FifoQueue', route: 'fallback', serverOffsetMs: HOUR_MS },
]

async function createJobs(zk: ZooKeeper, prefixes: readonly string[]): Promise<void> {
  const create = (count: number) => {
    const path = `${PATH}/entries/${prefixes[count % prefixes.length]}${entryPrefix(0)}`
    return { type: 'create', path, data: 'obstacle', mode: 'persistent-sequential' } as const
  }
  for (let count = 0; count <= SCAN_MAX + BATCH; count += BATCH)
    await zk.multi(Array.from({ length: BATCH }, (_, at) => create(at)))
}

test.each(TRIALS)('no number of other jobs hides a due one from an idle worker: %o', { timeout: 120_000 }, async (trial) => {
  const site = new JobCluster(SEED, { route: trial.route, serverCount: 1, sessionMs: LONG_SESSION_MS })
  for (const { machine } of site.nodes) machine.wallOffsetMs += trial.serverOffsetMs
  const queueOf = (zk: ZooKeeper) => new KINDS[trial.kind](zk, PATH, { codec: textCodec, attemptsMax: ATTEMPTS_MAX })
  const producers: ZooKeeper[] = []
  const producer = site.addMachine()
  site.boot(producer, async (zk) => {
    // An interrupted job that keeps running makes its worker defer all last attempts.
    const queue = new FifoQueue(zk, PATH, { codec: textCodec, attemptsMax: ATTEMPTS_MAX })
    await queue.put('interrupted')
    await (await queue.take()).release()
    await createJobs(zk, OBSTACLES[trial.obstacle](Math.floor(producer.wallMs())))
    producers.push(zk)
  })
  await site.world.runUntil(60_000, () => producers.length > 0)
  const started: string[] = []
  const work = async (job: string): Promise<void> => {
    started.push(job)
    if (job === 'interrupted') await new Promise(() => {})
  }
  site.boot(site.addMachine(), (zk) => queueOf(zk).process(work, { concurrency: 4 }))
  await site.world.runUntil(site.world.nowMs + 60_000, () => started.length > 0)
  await site.pass(500)
  for (const delayMs of [0, 1_000]) {
    void queueOf(producers[0] as ZooKeeper).put(`new ${delayMs}`, {
      delayMs,
      ...(trial.kind === 'PriorityQueue' && { priority: 5 }),
    } as never)
    await site.world.runUntil(site.world.nowMs + delayMs + WAIT_MS_MAX, () => started.includes(`new ${delayMs}`))
  }
  expect(started).toEqual(['interrupted', 'new 0', 'new 1000'])
})
