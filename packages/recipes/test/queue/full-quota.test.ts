// Jobs create new queues below a full quota, and the leader's exempt nodes let all of them drain.

import { silentLogger, type ZooKeeper } from '@tskeeper/client'
import { expect } from 'vitest'
import { FifoQueue, textCodec } from '../../src/index.ts'
import { leaderTest } from '../support/queue-routes.ts'
import { until, World } from '../support/test-world.ts'

const JOBS = Array.from({ length: 10 }, (_, number) => String(number))

const queueOf = (zk: ZooKeeper, name: string): FifoQueue<string> => new FifoQueue(zk, `/app/${name}`, { codec: textCodec })

/** Puts the jobs into the queue, and limits /app to the nodes that it then has. */
async function fill(zk: ZooKeeper, name: string): Promise<void> {
  for (const job of JOBS) await queueOf(zk, name).put(job)
  const count = 1 + (await zk.getAllChildrenNumber('/app'))
  await zk.create('/zookeeper/quota/app/zookeeper_limits', `countHardLimit=${count}`, { withParents: true })
  await zk.create('/zookeeper/quota/app/zookeeper_stats', 'count=0,bytes=0')
}

leaderTest('a fan-out to ten new queues drains below one full quota, although their workers start late', async () => {
  await using world = await World.start({ enforceQuota: true })
  const zk = await world.client({ logger: silentLogger })
  await fill(zk, 'source')
  const source = queueOf(zk, 'source')
  const stop = new AbortController()
  const { signal } = stop
  const sourceWorker = source.process((job, { attachPut }) => attachPut(queueOf(zk, `targets/${job}`), job), { signal })
  await until(async () => (await source.size()) === 0)
  const done: string[] = []
  const workers = JOBS.map((name) => queueOf(zk, `targets/${name}`).process((job) => done.push(job), { signal }))
  await Promise.all([sourceWorker, ...workers, until(() => done.length >= JOBS.length).then(() => stop.abort())])
  expect(done.toSorted()).toEqual(JOBS)
})

leaderTest('a pipeline of ten new stages drains below one full quota', async () => {
  await using world = await World.start({ enforceQuota: true })
  const zk = await world.client({ logger: silentLogger })
  await fill(zk, '0')
  const stages = Array.from({ length: 10 }, (_, number) => queueOf(zk, String(number)))
  const stop = new AbortController()
  const done: string[] = []
  const workers = stages.map((stage, number) => {
    const next = stages[number + 1]
    return stage.process((job, { attachPut }) => (next === undefined ? done.push(job) : attachPut(next, job)), {
      signal: stop.signal,
    })
  })
  await Promise.all([...workers, until(() => done.length >= JOBS.length).then(() => stop.abort())])
  expect(done.toSorted()).toEqual(JOBS)
})
