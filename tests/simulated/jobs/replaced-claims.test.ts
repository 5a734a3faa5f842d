// An operator deletes a claim that is too young to be watched, and the job is claimed again at the same path. However the first worker
// then ends its attempt, the second one must keep the job.

import { isZooKeeperError, type ZooKeeper, ZooKeeperError } from '@tskeeper/client'
import { hooksOf } from '@tskeeper/client/internal/recipe-hooks'
import { EXPECTED_STAT } from '@tskeeper/protocol'
import { FifoQueue, type TakenEntry, textCodec } from '@tskeeper/recipes'
import { expect, test, vi } from 'vitest'
import { UNWATCHED_MS } from '../../../packages/recipes/src/lock/node-lease.ts'
import { Claim } from '../../../packages/recipes/src/queue/take/claim.ts'
import { patchMethod } from '../../../packages/simulator/src/probe/patch-method.ts'
import type { Machine } from '../../../packages/simulator/src/world/machine.ts'
import { JobCluster, type Route } from './job-cluster.ts'
import { sleep } from './worker-fleet.ts'

const QUEUE = '/jobs'
const NEXT = '/next'

interface Scene {
  readonly zk: ZooKeeper
  readonly other: ZooKeeper
  readonly machine: Machine
}

/** Runs a program with two clients to its end. */
async function play(program: (scene: Scene) => Promise<void>, route: Route = 'leader'): Promise<void> {
  const site = new JobCluster(1, { route, serverCount: 1, sessionMs: 30_000 })
  const machine = site.addMachine()
  const other = Promise.withResolvers<ZooKeeper>()
  let outcome = null as Promise<void> | null
  site.slowDisks(1)
  site.boot(site.addMachine(), async (zk) => other.resolve(zk))
  site.boot(machine, async (zk) => {
    const running = program({ zk, other: await other.promise, machine })
    await Promise.allSettled([running])
    outcome = running
  })
  await site.world.runUntil(60_000, () => outcome !== null)
  await (outcome ?? Promise.reject(new Error('the program hangs')))
}

function queueOf(zk: ZooKeeper, path = QUEUE): FifoQueue<string> {
  return new FifoQueue(zk, path, { codec: textCodec })
}

function claimPathOf(job: { readonly path: string }): string {
  return job.path.replace('/entries/', '/taken/')
}

/** `neighbor` is another job of the same worker, whose claim is intact. */
type Ending = (job: TakenEntry, neighbor: TakenEntry, zk: ZooKeeper) => Promise<unknown>

const ENDINGS = {
  acknowledge: (job) => job.acknowledge(),
  'acknowledge with another job': (job, neighbor) => Promise.all([job.acknowledge(), neighbor.acknowledge()]),
  'acknowledge with a put': (job, _, zk) => {
    job.attachPut(queueOf(zk, NEXT), 'result')
    return job.acknowledge()
  },
  'acknowledge with an operation': (job) => {
    job.attach({ type: 'check', path: NEXT, version: -1 })
    return job.acknowledge()
  },
  retry: (job) => job.retry({ delayMs: 10 }),
  fail: (job) => job.fail(),
  requeue: (job) => job.requeue(),
  postpone: (job) => job.postpone(10),
  excuse: async (job) => await job.excuse(),
  release: (job) => job.release(),
  'give back': (job) => job.giveBackUnseen(),
} satisfies Record<string, Ending>

/** These cannot have the leader's check, and read the claim instead. */
const READING_ENDINGS = {
  'acknowledge with a keyed put': (job, _, zk) => {
    job.attachPut(queueOf(zk, NEXT), 'result', { deduplicationKey: 'key' })
    return job.acknowledge()
  },
  'acknowledge under a leader without the check': (job, _, zk) => {
    refuseChecks(zk)
    return job.acknowledge()
  },
  'release under a leader without the check': (job, _, zk) => {
    refuseChecks(zk)
    return job.release()
  },
} satisfies Record<string, Ending>

const ALL_ENDINGS: Readonly<Record<string, Ending>> = { ...ENDINGS, ...READING_ENDINGS }

/** Answers the client's checks of a czxid as Apache's leader does. */
function refuseChecks(zk: ZooKeeper): void {
  const multi = zk.multi.bind(zk)
  const refuse = () => Promise.reject(new ZooKeeperError('MARSHALLING_ERROR', 'an unknown operation'))
  vi.spyOn(hooksOf(zk), 'endJobs').mockImplementation(refuse)
  vi.spyOn(zk, 'multi').mockImplementation((operations, options) =>
    operations.some((operation) => EXPECTED_STAT in operation) ? refuse() : multi(operations, options),
  )
}

/** Takes two jobs. For `requeue`, they are failed ones. */
async function takeTwo(zk: ZooKeeper, ending: string): Promise<{ job: TakenEntry; neighbor: TakenEntry; path: string }> {
  const queue = queueOf(zk)
  const next = queueOf(zk, NEXT)
  await Promise.all(['first', 'second', 'third'].map((job) => queue.put(job)))
  // This put shows the client that the next queue has no quota, so that later ones may share a transaction.
  const first = await queue.take()
  first.attachPut(next, 'earlier')
  await first.acknowledge()
  // A try that misses this directory would be followed by one that reads the claim.
  await zk.create(`${queue.failed.path}/entries`, '', { withParents: true })
  const path = ending === 'requeue' ? queue.failed.path : QUEUE
  if (ending === 'requeue') for (const _ of [1, 2]) await (await queue.take()).fail()
  const source = queueOf(zk, path)
  return { neighbor: await source.take(), job: await source.take(), path }
}

function endReplacedClaim(ending: string, taker: 'zk' | 'other', route: Route = 'leader'): Promise<void> {
  return play(async (scene) => {
    const { zk, other } = scene
    const { job, neighbor, path } = await takeTwo(zk, ending)
    await other.delete(claimPathOf(job))
    const successor = await queueOf(scene[taker], path).take()
    expect([successor.path, job.signal.aborted]).toEqual([job.path, route === 'fallback'])
    const outcome = await ALL_ENDINGS[ending]?.(job, neighbor, zk).then(
      () => 'resolved',
      (error: unknown) => (isZooKeeperError(error) ? error.code : error),
    )
    const claim = await other.exists(claimPathOf(job))
    if (claim?.czxid !== successor.fencingToken) throw new Error("the successor's claim was deleted")
    expect(outcome).toBe(/release|give back/.test(ending) ? 'resolved' : 'SESSION_EXPIRED')
    await successor.acknowledge()
    await neighbor.acknowledge()
    expect([await queueOf(other, path).size(), await queueOf(other, NEXT).size()]).toEqual([0, 1])
  }, route)
}

test.each(Object.keys(ALL_ENDINGS).flatMap((ending) => (['zk', 'other'] as const).map((taker) => [ending, taker] as const)))(
  '%s spares the claim that the client %s has made since',
  (ending, taker) => endReplacedClaim(ending, taker),
)

test('a claim that was made by name is watched at once', () => endReplacedClaim('acknowledge', 'other', 'fallback'))

test.each(Object.keys(READING_ENDINGS))('%s ends an intact claim', (ending) =>
  play(async ({ zk }) => {
    const { job, neighbor } = await takeTwo(zk, ending)
    await ALL_ENDINGS[ending]?.(job, neighbor, zk)
    expect(await zk.exists(claimPathOf(job))).toBeNull()
  }),
)

test('a deletion aborts the signal when the claim is 100 ms old, and the worker goes on after a shorter job', () =>
  play(async ({ zk, other, machine }) => {
    const queue = queueOf(zk)
    const stop = new AbortController()
    const seen: [job: string, isAborted: boolean][] = []
    await Promise.all(['short', 'long'].map((job) => queue.put(job)))
    await queue.process(
      async (job, { path, attempt, signal }) => {
        if (attempt === 1) await other.delete(claimPathOf({ path }))
        if (job === 'long') await sleep(machine, UNWATCHED_MS + 10)
        if (seen.push([job, signal.aborted]) === 4) stop.abort()
      },
      { signal: stop.signal },
    )
    expect(seen).toEqual([
      ['short', false],
      ['short', false],
      ['long', true],
      ['long', false],
    ])
    expect(await queue.size()).toBe(0)
  }))

test('the puts of one turn share a transaction, and so do small attached ones', () =>
  play(async ({ zk }) => {
    const { job, neighbor } = await takeTwo(zk, 'acknowledge')
    const next = queueOf(zk, NEXT)
    for (const each of [job, neighbor]) each.attachPut(next, 'attached')
    await Promise.all([job.acknowledge(), neighbor.acknowledge()])
    await Promise.all(Array.from({ length: 32 }, () => next.put('plain')))
    const names = await zk.children(`${NEXT}/entries`)
    const stats = await Promise.all(names.map((name) => zk.exists(`${NEXT}/entries/${name}`)))
    const counts = [...Map.groupBy(stats, (stat) => stat?.czxid).values()].map(({ length }) => length)
    expect(counts.toSorted((left, right) => left - right)).toEqual([1, 2, 32])
  }))

test.each(Object.keys(ENDINGS))("the trial finds a planted bug: %s checks only the claim's path", async (ending) => {
  const restore = patchMethod(Claim, 'deletion', (original) => {
    return function (this: Claim, ...args: unknown[]): unknown {
      const operations = original.apply(this, args) as object[]
      return operations.map((operation) => ({ ...operation, [EXPECTED_STAT]: undefined }))
    }
  })
  await expect(endReplacedClaim(ending, 'other').finally(restore)).rejects.toThrow("the successor's claim was deleted")
})
