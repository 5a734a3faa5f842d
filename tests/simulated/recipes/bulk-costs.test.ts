// What one call costs when a program makes many at once. Each use runs at two sizes, and the backlog grows with the size.

import { createRequire } from 'node:module'
import { compileFunction } from 'node:vm'
import { type Acl, OPEN_ACL, READ_ACL, type ZooKeeper } from '@tskeeper/client'
import type * as Recipes from '@tskeeper/recipes'
import { build } from 'rolldown'
import { expect, test } from 'vitest'
import { parseAst } from 'vitest/node'
import { TOP } from '../../support/recipe-table/roles.ts'
import { QUEUE_ROUTES, type QueueRoute, RecipeFixture } from './recipe-fixture.ts'

const SMALL = 30
const LARGE = 120
/** A cost that grows with the size would be four times as high. The margin is for binary searches. */
const GROWTH_MAX = 1.25
const PATH = `${TOP}/bulk`
const LATER = { delayMs: 3_600_000 }

/** The calls of arrow functions and the iterations of loops in the recipes. */
let steps = 0
const recipes = await loadCounted()

/** A copy of the recipes that counts `steps`. V8's coverage could count them, but would slow the server and all later tests. */
async function loadCounted(): Promise<typeof Recipes> {
  const require = createRequire(import.meta.url)
  const module = { exports: {} }
  const input = require.resolve('@tskeeper/recipes')
  const { output } = await build({ input, external: /^@tskeeper\//, tsconfig: false, write: false, output: { format: 'cjs' } })
  const source = output[0].code
  const characters = source.split('')
  const visit = (node: unknown): void => {
    if (typeof node !== 'object' || node === null) return
    Object.values(node).forEach(visit)
    const { type, body } = node as { type?: string; body: { type: string; start: number; end: number } }
    if (!/^(Arrow|For(Of|In)?Statement|While|DoWhile)/.test(type ?? '')) return
    const isStatement = body.type.endsWith('Statement')
    characters[body.start] = (isStatement ? '{countStep();' : '(countStep(),') + characters[body.start]
    characters[body.end - 1] += isStatement ? '}' : ')'
  }
  visit(parseAst(source))
  compileFunction(characters.join(''), ['require', 'module', 'exports', 'countStep'])(
    require,
    module,
    module.exports,
    () => steps++,
  )
  return module.exports as typeof Recipes
}

interface Bulk {
  readonly zk: ZooKeeper
  readonly queue: Recipes.FifoQueue
  readonly size: number
  /** Makes `size` calls at once. */
  readonly all: <T>(call: (index: number) => T) => Promise<Awaited<T>[]>
}

type Call = (index: number) => unknown
/** `prepare` is not counted, and returns the call that is. */
type Use = readonly [name: string, transactionsMax: number, prepare: (bulk: Bulk) => Call | Promise<Call>]

const key = (index: number) => ({ deduplicationKey: String(index) })

/** Puts four times `size` jobs, the first `size` with keys, and lets the client download the queue. */
async function fill({ queue, all, size }: Bulk, options = {}): Promise<(string | null)[]> {
  const paths = await all((index) => queue.put('job', { ...key(index), ...options }))
  await Promise.all(Array.from({ length: 3 * size }, () => queue.put('job', options)))
  for (const _ of [1, 2]) await queue.size()
  return paths
}

const onEmpty = (call: (bulk: Bulk, index: number) => unknown) => (bulk: Bulk) => (index: number) => call(bulk, index)

const onBacklog = (call: (bulk: Bulk, index: number) => unknown) => async (bulk: Bulk) => {
  await fill(bulk)
  return onEmpty(call)(bulk)
}

const onTaken = (call: (entry: Recipes.TakenEntry) => unknown) => async (bulk: Bulk) => {
  await fill(bulk)
  // The first failure creates the directories.
  await (await bulk.queue.take()).fail({ reason: 'no' })
  const entries = await bulk.all(() => bulk.queue.take())
  return (index: number) => call(entries.at(index) ?? expect.unreachable())
}

const onFailed = (method: 'requeue' | 'discard') => async (bulk: Bulk) => {
  await bulk.all(await onTaken((entry) => entry.fail({ reason: 'no' }))(bulk))
  const jobs = await bulk.queue.failures()
  return async (index: number) => expect(await jobs[index]?.[method]()).toBe(true)
}

const cancelAfter = (result: boolean, end: (entry: Recipes.TakenEntry) => unknown) => async (bulk: Bulk) => {
  const paths = await fill(bulk)
  await bulk.all(async () => end(await bulk.queue.take()))
  return async (index: number) => expect(await bulk.queue.cancel(paths[index] ?? null)).toBe(result)
}

const putWithAcl = (aclOf: (index: number) => Acl[]) =>
  onEmpty(({ zk }, index) => new recipes.FifoQueue(zk, PATH, { acl: aclOf(index) }).put('job'))

const processWith = (options: Recipes.QueueOptions) => async (bulk: Bulk) => {
  await fill(bulk)
  const queue = new recipes.FifoQueue(bulk.zk, PATH, options)
  const stop = new AbortController()
  let count = 0
  const handler = () => ++count === bulk.size && stop.abort()
  return (index: number) => index === 0 && queue.process(handler, { concurrency: 8, signal: stop.signal })
}

function onOne<R>(make: (zk: ZooKeeper) => R, call: (recipe: R, index: number) => unknown): Use[2] {
  return ({ zk }) => {
    const recipe = make(zk)
    return (index) => call(recipe, index)
  }
}

/** Follows `size` children with a view. Each call replaces one, and waits until the view has seen that. */
const onView =
  (open: (zk: ZooKeeper) => AsyncIterable<unknown>) =>
  async ({ zk, all }: Bulk) => {
    const instance = (id: string): string => JSON.stringify({ name: 'bulk', id, address: 'host', port: 1 })
    await all((index) => zk.create(`${PATH}/${index}`, instance(`${index}`), { withParents: true }))
    const views = open(zk)[Symbol.asyncIterator]()
    let last: Promise<unknown> = Promise.resolve(await views.next())
    return (index: number) =>
      (last = last.then(() => Promise.all([zk.set(`${PATH}/${index}`, instance(`new-${index}`)), views.next()])))
  }

async function* choices(zk: ZooKeeper): AsyncGenerator {
  const provider = new recipes.ServiceRegistry(zk, TOP).provider('bulk', { payload: () => null })
  for await (const _ of provider.changes()) yield await provider.use(() => provider.choose())
}

const QUEUE_USES: readonly Use[] = [
  ['put', 0.1, onEmpty(({ queue }) => queue.put('job'))],
  ['put with new and known keys', 0.1, onBacklog(({ queue }, index) => queue.put('job', key(4 * index)))],
  ['put with one key', 0.1, onEmpty(({ queue }) => queue.put('job', key(0)))],
  // A client indexes its new jobs at its next read, so `size` makes it do that for the last batch, too.
  [
    'put with mixed options',
    0.1,
    onBacklog(({ queue }, index) => queue.put('job', [{}, key(-index), LATER][index % 3]).then(() => queue.size())),
  ],
  [
    'put with priorities',
    0.1,
    onEmpty(({ zk }, index) => new recipes.PriorityQueue(zk, PATH).put('job', { priority: index % 7 })),
  ],
  ['put with equal ACLs', 0.1, putWithAcl(() => [...OPEN_ACL, ...READ_ACL])],
  ['put with alternating ACLs', 0.1, putWithAcl((index) => [...OPEN_ACL, ...(index % 2 ? READ_ACL : [])])],
  ['put into many queues', 13, onEmpty(({ zk }, index) => new recipes.FifoQueue(zk, `${PATH}-${index}`).put('job'))],
  [
    'put, aborted from the last to the first',
    0.1,
    async ({ queue, all, size }) => {
      const stops = await all(() => new AbortController())
      return (index) => {
        queueMicrotask(() => stops[size - 1 - index]?.abort())
        return queue.put('job', { signal: stops.at(index)?.signal ?? expect.unreachable() }).catch(() => null)
      }
    },
  ],
  [
    'put and cancel by key',
    3.1,
    onBacklog(({ queue }, index) => Promise.all([queue.put('job', key(-index)), queue.cancel(key(-index))])),
  ],
  ['cancel of waiting jobs', 1, cancelAfter(true, (entry) => entry.release())],
  ['cancel of running jobs', 1, cancelAfter(false, () => {})],
  ['cancel of finished jobs', 1, cancelAfter(false, (entry) => entry.acknowledge())],
  ['cancel of retried jobs', 2, cancelAfter(true, (entry) => entry.retry(LATER))],
  ['cancel of missing keys', 0, onBacklog(({ queue }, index) => queue.cancel(key(-1 - index)))],
  ['cancel of one key', 3, onBacklog(({ queue }) => queue.cancel(key(0)))],
  ['size', 0, onBacklog(({ queue }) => queue.size())],
  ['jobCounts', 0, onBacklog(({ queue }) => queue.jobCounts())],
  ['jobCounts with an object each', 0, onBacklog(({ zk, queue }) => new recipes.FifoQueue(zk, queue.path).jobCounts())],
  ['poll with an object each', 2, onBacklog(({ zk, queue }) => new recipes.FifoQueue(zk, queue.path).poll())],
  ['take', 2, onBacklog(({ queue }) => queue.take())],
  [
    'poll for more jobs than there are',
    // The leader logs a claim that comes too late, too. One more transaction creates the directory of claims.
    1.01,
    async ({ queue, all }) => {
      await all((index) => index % 2 && queue.put('job'))
      return () => queue.poll()
    },
  ],
  ['poll of delayed jobs', 0, (bulk) => fill(bulk, LATER).then(() => () => bulk.queue.poll())],
  ['acknowledge', 1, onTaken((entry) => entry.acknowledge())],
  ['retry', 1, onTaken((entry) => entry.retry(LATER))],
  ['fail', 1, onTaken((entry) => entry.fail({ reason: 'no' }))],
  ['requeue', 4, onFailed('requeue')],
  ['discard', 4, onFailed('discard')],
  ['process', 2.2, processWith({})],
  ['process with attemptsMax', 2.2, processWith({ attemptsMax: 3 })],
]

const OTHER_USES: readonly Use[] = [
  ['many locks', 4, onEmpty(({ zk }, index) => new recipes.Lock(zk, `${PATH}-${index}`).withLock(() => {}))],
  [
    'increment',
    1.1,
    onOne(
      (zk) => new recipes.AtomicCounter(zk, PATH),
      (counter) => counter.increment(),
    ),
  ],
  [
    'nextNumber',
    3,
    onOne(
      (zk) => new recipes.UniqueIds(zk, PATH),
      (ids) => ids.nextNumber(),
    ),
  ],
  [
    'nextName',
    1.1,
    onOne(
      (zk) => new recipes.UniqueIds(zk, PATH),
      (ids) => ids.nextName('id-'),
    ),
  ],
  ['join and leave', 4, onEmpty(async ({ zk }, index) => (await new recipes.Group(zk, PATH).join(`m${index}`)).close())],
  ['a change below a ChildrenCache', 1, onView((zk) => new recipes.ChildrenCache(zk, PATH).changes())],
  ['a change of a group', 1, onView((zk) => new recipes.Group(zk, PATH).changes())],
  ['a change of a service, and a call', 1, onView(choices)],
  ['resolve of missing names', 0, onEmpty(({ zk }, index) => new recipes.NameRegistry(zk, PATH).resolve(`n${index}`))],
  [
    'report and flush',
    0.1,
    onOne(
      (zk) => new recipes.ProgressReporter(zk, PATH, 'worker'),
      (reporter, done) => {
        reporter.report({ done })
        return reporter.flush()
      },
    ),
  ],
]

function costsOf(prepare: Use[2], size: number, route: QueueRoute) {
  const lab = new RecipeFixture(1, route)
  return lab.run(async () => {
    const { zk, link } = await lab.start({ sessionTimeoutMs: 60_000 })
    const all: Bulk['all'] = (call) => Promise.all(Array.from({ length: size }, (_, index) => call(index)))
    const call = await prepare({ zk, size, all, queue: new recipes.FifoQueue(zk, PATH) })
    await zk.exists(TOP)
    const zxid = zk.lastZxid
    const byteCount = link.byteCount
    let requests = 0
    link.onRequest = () => requests++
    steps = 0
    await all(call)
    // A held job starts to watch its claim only after a while. Without this wait, only the longer run would count that request.
    await lab.pass(2000)
    return { requests, bytes: link.byteCount - byteCount, transactions: Number(zk.lastZxid - zxid), steps }
  })
}

const USES = [
  ...QUEUE_ROUTES.flatMap((route) => QUEUE_USES.map(([name, ...rest]) => [`${name}, ${route}`, ...rest, route] as const)),
  ...OTHER_USES.map((use) => [...use, 'fallback'] as const),
]

test.each(USES)('%s: a call costs no more among many', async (_, transactionsMax, prepare, route) => {
  const small = await costsOf(prepare, SMALL, route)
  const large = await costsOf(prepare, LARGE, route)
  expect(small.steps).toBeGreaterThan(SMALL)
  expect.soft(large.transactions / LARGE, 'transactions of a call').toBeLessThanOrEqual(transactionsMax)
  for (const cost of ['steps', 'requests', 'bytes', 'transactions'] as const)
    expect.soft(large[cost] / LARGE, cost).toBeLessThanOrEqual((GROWTH_MAX * small[cost]) / SMALL)
})

test.each([
  ['leader', 1],
  ['fallback', 2],
] as const)('with the route %s, a job of a backlog takes %i round trips', async (route, count) => {
  const lab = new RecipeFixture(1, route)
  const stop = new AbortController()
  const roundTripMs = 1_000
  const starts = [] as number[]
  await lab.run(async () => {
    const { zk, link } = await lab.start({ sessionTimeoutMs: 60_000 })
    const queue = new recipes.FifoQueue(zk, PATH)
    for (const job of 'abcd') await queue.put(job)
    link.replyDelayMs = roundTripMs
    await queue.process(() => starts.push(lab.world.nowMs) === 4 && stop.abort(), { signal: stop.signal })
  })
  expect(Math.round(((starts[3] ?? 0) - (starts[2] ?? 0)) / roundTripMs)).toBe(count)
})

test.each(QUEUE_ROUTES.flatMap((route) => [key(1), LATER, {}].map((options) => [options, route] as const)))(
  'a put takes no longer if one with %o follows it: %s',
  async (options, route) => {
    const lab = new RecipeFixture(1, route)
    const roundTripMs = 1_000
    await lab.run(async () => {
      const { zk, link } = await lab.start({ sessionTimeoutMs: 60_000 })
      const queue = new recipes.FifoQueue(zk, PATH)
      await queue.put('creates the queue')
      link.replyDelayMs = roundTripMs
      const roundTripsOfPut = async () => {
        const startMs = lab.world.nowMs
        // The first is sent at once, so only the second can share a batch.
        await Promise.all([queue.put('first'), queue.put('second')])
        return Math.round((lab.world.nowMs - startMs) / roundTripMs)
      }
      const alone = await roundTripsOfPut()
      const [followed] = await Promise.all([roundTripsOfPut(), queue.put('third', options)])
      expect(followed).toBe(alone)
    })
  },
)
