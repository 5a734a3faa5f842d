// `tskeeper queue` with more jobs than one page. On our servers, it must not list them, because a real backlog may fit into no reply.

import { Readable } from 'node:stream'
import { connect, type TransactionOperation, ZooKeeper } from '@tskeeper/client'
import { baseName, Perm } from '@tskeeper/protocol'
import { FifoQueue, jobIdOf } from '@tskeeper/recipes'
import type { RecipeReply } from '@tskeeper/server/internal/admin/console/api'
import { QueueIndexes } from '@tskeeper/server/internals'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { runCommand } from '../../../packages/cli/src/run-command.ts'
import { ConsoleVisitor } from '../../support/console-visitor.ts'
import { FakeEnvironment } from '../../support/fake-environment.ts'
import { withQueueFallback } from '../../support/queue-fallback.ts'
import { UnreliableProxy } from '../../support/unreliable-proxy.ts'
import { ADMIN } from '../admin-properties.ts'
import { ServerFixture } from '../server-fixture.ts'

const JOBS = 1500
const MULTI = 14
const QUEUE = '/app/mails'

async function start(properties = {}) {
  const server = await ServerFixture.start({ forceSync: 'no', ...properties })
  const zk = await connect(`127.0.0.1:${server.port}`)
  onTestFinished(async () => {
    vi.restoreAllMocks()
    await zk.close()
    await server[Symbol.asyncDispose]()
  })
  const queue = new FifoQueue(zk, QUEUE)
  const run = async (line: string, port = server.port) => {
    const environment = new FakeEnvironment({ TSKEEPER_SERVER: `127.0.0.1:${port}` })
    return { code: await runCommand(['queue', ...line.split(' ')], environment), out: environment.stdout }
  }
  const put = (count: number) => Promise.all(Array.from({ length: count }, () => queue.put('job')))
  return { server, zk, queue, run, put }
}

/** Writes failed jobs as workers leave them, and returns their ids. Every `reasonStep`th has a reason. */
async function addFailedJobs(zk: ZooKeeper, reasonStep = 1): Promise<string[]> {
  for (const name of ['entries', 'reasons']) await zk.create(`${QUEUE}/failed/${name}`, '', { withParents: true })
  const rank = `entry-${'0'.repeat(15)}-`
  const names = Array.from({ length: JOBS }, (_, index) => `_c_${crypto.randomUUID()}-${rank}${String(index).padStart(10, '0')}`)
  const operationsOf = (name: string, index: number): TransactionOperation[] => [
    { type: 'create', path: `${QUEUE}/failed/entries/${name}-${rank}`, data: 'job', mode: 'persistent-sequential' },
    ...(index % reasonStep === 0 ? [{ type: 'create', path: `${QUEUE}/failed/reasons/${name}`, data: 'no' } as const] : []),
  ]
  await zk.multi(names.flatMap(operationsOf))
  return names.map((name) => jobIdOf(`/${name}`))
}

/** Returns a function that gives the directories of jobs and reasons that any client has listed since. */
function spyOnListings(): () => string[] {
  const spies = [vi.spyOn(ZooKeeper.prototype, 'children'), vi.spyOn(ZooKeeper.prototype, 'childrenWithStat')]
  return () => spies.flatMap(({ mock }) => mock.calls.map(([path]) => path)).filter((path) => /\/(entries|reasons)$/.test(path))
}

/** Calls `action` with the next command's client, which syncs before it reads a queue. */
function onNextClient(action: (client: ZooKeeper) => unknown): void {
  vi.spyOn(ZooKeeper.prototype, 'sync').mockImplementationOnce(function (this: ZooKeeper, path) {
    action(this)
    return this.sync(path)
  })
}

/** Answers the next question with yes, after `action`. */
function duringQuestion(action: () => Promise<unknown>): void {
  const answer = async function* (): AsyncGenerator<string> {
    await action()
    yield 'y\n'
  }
  vi.spyOn(process, 'stdin', 'get').mockReturnValue(Readable.from(answer()) as typeof process.stdin)
}

test.each([true, false])('no command lists waiting or failed jobs (a worker has run: %s)', async (hasClaims) => {
  const { zk, queue, run, put } = await start()
  const ids = (await put(JOBS)).map((path) => jobIdOf(path))
  const failed = await addFailedJobs(zk)
  await (hasClaims ? zk.create(`${QUEUE}/taken`) : zk.delete(`${QUEUE}/receipts`, { recursive: true }))
  const listings = spyOnListings()
  const json = async (line: string) => JSON.parse((await run(`${line} --json`)).out)
  expect(await json(QUEUE)).toMatchObject({ waiting: JOBS, failed: JOBS, failures: { length: 10 } })
  expect(await json('/')).toMatchObject({ queues: [{ path: QUEUE, waiting: JOBS, failed: JOBS }], isIncomplete: false })
  expect(await json(`${QUEUE} --waiting --limit 600`)).toMatchObject({ jobs: ids.slice(0, 600).map((id) => ({ id })) })
  expect((await json(`${QUEUE} --failed`)).failures).toHaveLength(JOBS)
  expect(await json(`${QUEUE} --job ${failed.at(-1)}`)).toMatchObject({ state: 'failed' })
  expect((await run(`${QUEUE}/entries --pause`)).code).toBe(1)
  expect(await json(`${QUEUE} --pause`)).toMatchObject({ isPaused: true })
  expect(await json(`${QUEUE} --cancel ${ids.at(-1)}`)).toMatchObject({ cancelled: ids.slice(-1) })
  expect(await json(`${QUEUE} --discard ${failed.at(-1)}`)).toMatchObject({ discarded: failed.slice(-1) })
  expect(await json(`${QUEUE} --requeue ${failed[0]}`)).toMatchObject({ requeued: failed.slice(0, 1) })
  expect((await run(`${QUEUE} --requeue all`)).out).toBe(`${JOBS - 2} jobs requeued\n`)
  const transactions = vi.spyOn(ZooKeeper.prototype, 'multi')
  expect((await json(`${QUEUE} --empty --yes`)).cancelled.sort()).toEqual([...ids.slice(0, -1), ...failed.slice(0, -1)].sort())
  expect(transactions.mock.calls.length).toBeLessThan(JOBS / 20)
  expect([listings(), await queue.size(), await queue.failed.size()]).toEqual([[], 0, 0])
})

test('a queue that has only failed jobs is found and counted without a listing', async () => {
  const { zk, run } = await start()
  await addFailedJobs(zk)
  const listings = spyOnListings()
  expect(JSON.parse((await run('/app --json')).out).queues).toMatchObject([{ path: QUEUE, waiting: 0, failed: JOBS }])
  expect([(await run(`${QUEUE} --discard all --yes`)).out, listings()]).toEqual([`${JOBS} jobs discarded\n`, []])
})

describe.each(['an index', 'the fallback'])('with %s', (route) => {
  const useRoute = (): void => void (route === 'the fallback' && onNextClient(withQueueFallback))

  test('the queues below a path have their counts', async () => {
    const { zk, queue, run, put } = await start()
    await Promise.all([put(JOBS), addFailedJobs(zk), queue.put('later', { delayMs: 3_600_000 }), queue.take()])
    useRoute()
    expect(JSON.parse((await run('/app --json')).out)).toMatchObject({ waiting: JOBS - 1, running: 1, delayed: 1, failed: JOBS })
  })

  test('--empty leaves the jobs that were running, have started or were put since it asked', async () => {
    const { zk, queue, run, put } = await start()
    const paths = await put(JOBS)
    const released = await queue.take()
    const started = [paths[1], paths[1200]].map((path) => path ?? '')
    const kept = [released.path, ...started]
    useRoute()
    duringQuestion(async () => {
      await released.release()
      for (const path of started) await zk.create(path.replace('entries', 'taken'), '', { mode: 'ephemeral' })
      kept.push(...(await put(5)).map((path) => path ?? ''))
    })
    expect((await run(`${QUEUE} --empty`)).out).toMatch(
      new RegExp(`^Delete the ${JOBS - 1} waiting.* ${JOBS - 3} jobs cancelled\n$`),
    )
    expect((await zk.children(`${QUEUE}/entries`)).map((name) => `${QUEUE}/entries/${name}`).sort()).toEqual(kept.sort())
  })

  test.each([1, 3, JOBS])('--discard all deletes the reasons if one job in %i has one', async (reasonStep) => {
    const { zk, queue, run } = await start()
    await addFailedJobs(zk, reasonStep)
    useRoute()
    expect(await run(`${QUEUE} --discard all --yes`)).toEqual({ code: 0, out: `${JOBS} jobs discarded\n` })
    expect([await queue.failed.size(), await zk.children(`${QUEUE}/failed/reasons`)]).toEqual([0, []])
  })

  test.each([1, 3])('--empty on failed deletes the reasons if one job in %i has one', async (reasonStep) => {
    const { zk, queue, run } = await start()
    await addFailedJobs(zk, reasonStep)
    useRoute()
    expect(await run(`${QUEUE}/failed --empty --yes`)).toEqual({ code: 0, out: `${JOBS} jobs cancelled\n` })
    expect([await queue.failed.size(), await zk.children(`${QUEUE}/failed/reasons`)]).toEqual([0, []])
  })

  test('--empty works at a full quota', async () => {
    const { zk, queue, run, put } = await start({ enforceQuota: true })
    await put(JOBS)
    const count = (await zk.getAllChildrenNumber(QUEUE)) + 1
    await zk.create(`/zookeeper/quota${QUEUE}/zookeeper_limits`, `count=-1,bytes=-1=;countHardLimit=${count}`, {
      withParents: true,
    })
    await zk.create(`/zookeeper/quota${QUEUE}/zookeeper_stats`, `count=${count},bytes=0`)
    await expect(zk.create(`${QUEUE}/more`)).rejects.toMatchObject({ code: 'QUOTA_EXCEEDED' })
    useRoute()
    expect([await run(`${QUEUE} --empty --yes`), await queue.size()]).toEqual([{ code: 0, out: `${JOBS} jobs cancelled\n` }, 0])
  })
})

test.each(['loseReplyTo', 'loseRequest'] as const)('--empty counts each job once (%s)', async (loss) => {
  const { server, queue, run, put } = await start()
  await using proxy = await new UnreliableProxy(server.port).listen()
  await put(JOBS)
  await queue.take()
  const lost = proxy[loss](MULTI, 2)
  expect(await run(`${QUEUE} --empty --yes`, proxy.port)).toEqual({ code: 0, out: `${JOBS - 1} jobs cancelled\n` })
  await lost
  expect(await queue.size()).toBe(1)
})

describe('--empty while no job starts or ends', () => {
  /** Returns a function that counts the operations of all later transactions. */
  function spyOnOperations(): () => number {
    const { mock } = vi.spyOn(ZooKeeper.prototype, 'multi')
    return () => mock.calls.flatMap(([operations]) => operations).length
  }

  test('needs one operation a job, and raises the cversion of the claims by more than that of the jobs', async () => {
    const { zk, queue, run, put } = await start()
    await put(JOBS)
    const job = await queue.take()
    const cversionOf = async (name: string): Promise<number> => (await zk.exists(`${QUEUE}/${name}`))?.cversion ?? Number.NaN
    const balance = async (): Promise<number> => (await cversionOf('entries')) - (await cversionOf('taken'))
    const before = await balance()
    const operationCount = spyOnOperations()
    expect((await run(`${QUEUE} --empty --yes`)).out).toBe(`${JOBS - 1} jobs cancelled\n`)
    expect(operationCount()).toBeLessThan(JOBS * 1.05)
    expect(await zk.children(`${QUEUE}/taken`)).toEqual([baseName(job.path)])
    // An idle worker of the fallback would miss the new jobs if they restored the balance.
    await put(JOBS - 1)
    expect(await balance()).toBeLessThan(before)
  })

  test.each([1, 2, 3])('leaves a job that is claimed just before transaction %i', async (number) => {
    const { zk, queue, run, put } = await start()
    await put(JOBS)
    await zk.create(`${QUEUE}/taken`)
    const multi = Reflect.get(ZooKeeper.prototype, 'multi')
    let count = 0
    let claimed = ''
    vi.spyOn(ZooKeeper.prototype, 'multi').mockImplementation(async function (this: ZooKeeper, operations, options) {
      if (++count === number) {
        claimed = operations[10]?.path ?? ''
        await zk.create(claimed.replace('entries', 'taken'), '', { mode: 'ephemeral' })
      }
      return await multi.call(this, operations, options)
    })
    expect((await run(`${QUEUE} --empty --yes`)).out).toBe(`${JOBS - 1} jobs cancelled\n`)
    expect([await zk.children(`${QUEUE}/entries`), await queue.size()]).toEqual([[baseName(claimed)], 1])
  })

  test('works for a client that may not raise the counter of the claims', async () => {
    const { zk, queue, run, put } = await start()
    await put(JOBS)
    await zk.create(`${QUEUE}/taken`, '', { acl: [{ scheme: 'world', id: 'anyone', perms: Perm.all & ~Perm.admin }] })
    expect([(await run(`${QUEUE} --empty --yes`)).out, await queue.size()]).toEqual([`${JOBS} jobs cancelled\n`, 0])
    expect((await zk.exists(`${QUEUE}/taken`))?.cversion).toBeGreaterThan(2 * JOBS)
  })
})

test('--empty leaves later jobs if its client moves to a member without an index', async () => {
  const { queue, run, put } = await start()
  await put(JOBS)
  onNextClient((client) => duringQuestion(() => put(5).then(() => withQueueFallback(client))))
  expect((await run(`${QUEUE} --empty`)).out).toContain(` ${JOBS} jobs cancelled\n`)
  expect(await queue.size()).toBe(5)
})

test('a reason without a job does not make the overview list many failed jobs', async () => {
  const { zk, run } = await start()
  await addFailedJobs(zk)
  await zk.create(`${QUEUE}/failed/reasons/entry-100-0000000000`)
  const listings = spyOnListings()
  expect([(await run(QUEUE)).code, listings()]).toEqual([0, []])
})

test('the console counts and pages more jobs than it would list', async () => {
  const { server, zk } = await start(ADMIN)
  const path = `${QUEUE}/failed/entries/entry-100-0000000000-entry-${'0'.repeat(15)}-`
  await zk.create(path, '', { mode: 'persistent-sequential', withParents: true })
  const creates = Array.from({ length: 2000 }, () => ({ type: 'create', path, mode: 'persistent-sequential' }) as const)
  for (let count = 0; count < 50; count++) await zk.multi(creates)
  const visitor = await new ConsoleVisitor(server.consoleUrl).signIn()
  expect(await visitor.read<RecipeReply>('recipe', { path: QUEUE })).toMatchObject({
    recipe: { kind: 'queue', waiting: 0, failed: 100_001, failures: { length: 50 } },
    exceededChildren: null,
  })
  const after = `${baseName(path)}0000099999`
  const { jobs } = await visitor.read<RecipeReply>('recipe', { path: QUEUE, jobs: 'failed', after })
  expect(jobs?.page).toMatchObject({ jobs: [{ path: `${path}0000100000` }], next: null })
})

test.each(['an index', 'a refused index'])('with %s, the console finds a waiting job behind many delayed ones', async (route) => {
  const { server, zk, queue } = await start(ADMIN)
  await queue.put('running')
  await queue.take()
  const path = `${QUEUE}/entries/retry-1-${Date.now() + 3_600_000}-entry-${'0'.repeat(15)}-`
  await zk.multi(Array.from({ length: 5000 }, () => ({ type: 'create', path, mode: 'persistent-sequential' }) as const))
  const waiting = await queue.put('waiting')
  if (route === 'a refused index') vi.spyOn(QueueIndexes.prototype, 'open').mockReturnValue('refused')
  const visitor = await new ConsoleVisitor(server.consoleUrl).signIn()
  expect(await visitor.read<RecipeReply>('recipe', { path: QUEUE, jobs: 'waiting' })).toMatchObject({
    recipe: { waiting: 1, running: 1, delayed: 5000, total: 5002 },
    jobs: { page: { jobs: [{ path: waiting }], next: null } },
  })
})
