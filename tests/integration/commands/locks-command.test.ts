// Tests `tskeeper locks`, and the console's call that shows the same. The real Curator, kazoo and go-zookeeper are in tests/compat.

import { CREATOR_ALL_ACL, connect, silentLogger, type ZooKeeper } from '@tskeeper/client'
import { hexText, SeededRandom } from '@tskeeper/protocol/basics'
import { LineStateReader } from '@tskeeper/protocol/recipe-state'
import { DelayQueue, FifoQueue, LeaderLatch, Lock, Partitioner, ReadWriteLock, ScheduledJob, Semaphore } from '@tskeeper/recipes'
import type { Gathered, RecipeReply, SessionAddresses } from '@tskeeper/server/internal/admin/console/api'
import { expect, onTestFinished, test, vi } from 'vitest'
import { type DisplayedLock, lockOverviewText, waitQueueText } from '../../../packages/cli/src/recipes/locks-text.ts'
import { runCommand } from '../../../packages/cli/src/run-command.ts'
import { ConsoleVisitor } from '../../support/console-visitor.ts'
import { FakeEnvironment } from '../../support/fake-environment.ts'
import { withQueueFallback } from '../../support/queue-fallback.ts'
import { TcpProxy } from '../../support/tcp-proxy.ts'
import { ADMIN } from '../admin-properties.ts'
import { EnsembleFixture } from '../ensemble-fixture.ts'
import { ServerFixture } from '../server-fixture.ts'

const PATIENT = { timeout: 30_000 }
const PREFIX = '_c_00000000-0000-0000-0000-000000000000-'

async function locks(port: number, line: string, variables = {}) {
  const progress: string[] = []
  const environment = new FakeEnvironment({ TSKEEPER_SERVER: `127.0.0.1:${port}`, ...variables })
  const code = await runCommand(
    ['locks', ...line.split(' ').filter(Boolean)],
    Object.assign(environment, { progress: (text: string) => progress.push(text) }),
  )
  return { code, out: environment.stdout, error: environment.stderr, progress }
}

async function found(port: number, line: string, variables = {}): Promise<DisplayedLock[]> {
  return JSON.parse((await locks(port, `${line} --json`, variables)).out).locks
}

const brief = ({ path, kind, holderCount, waitingCount }: DisplayedLock): string =>
  `${path} ${kind} ${holderCount} ${waitingCount}`

/** Starts a request that will wait, and resolves when its node exists. */
async function lineUp(zk: ZooKeeper, directory: string, acquire: () => Promise<unknown>): Promise<void> {
  const count = (await zk.exists(directory))?.numChildren ?? 0
  acquire().catch(() => undefined)
  await vi.waitFor(async () => expect((await zk.exists(directory))?.numChildren).toBe(count + 1), { ...PATIENT, interval: 2 })
}

test('locks finds each kind of recipe, leaves out queues and look-alikes, and changes nothing', async () => {
  await using server = await ServerFixture.start(ADMIN)
  await using zk = await connect(`127.0.0.1:${server.port}`, { name: 'billing' })
  await using latch = new LeaderLatch(zk, '/app/leader')
  await latch.whenLeading()
  const order = new Lock(zk, '/app/orders/17', { data: '' })
  await order.acquire()
  await lineUp(zk, order.path, () => order.acquire())
  for (const layout of ['curator', 'kazoo'] as const) {
    const semaphore = new Semaphore(zk, `/app/${layout}`, { permitsMax: 2, layout })
    await semaphore.acquire({ permits: 2 })
    const requests = layout === 'kazoo' ? '/app/kazoo-__lock__' : '/app/curator/locks'
    for (const _ of 'ab') await lineUp(zk, requests, () => semaphore.acquire())
    // A waiter deletes its tentative permit once it is in the wait queue.
    const leases = layout === 'kazoo' ? '/app/kazoo' : '/app/curator/leases'
    await vi.waitFor(async () => expect(await zk.children(leases)).toHaveLength(2), PATIENT)
  }
  const stop = new AbortController()
  const work = vi.fn()
  const running = new Partitioner(zk, '/app/inboxes', ['a'], { id: 'one' }).run(work, { signal: stop.signal })
  await vi.waitFor(() => expect(work).toHaveBeenCalled(), PATIENT)
  // Workers have nodes like a lock's only with servers that lack the extension for queues.
  await using worker = withQueueFallback(await connect(`127.0.0.1:${server.port}`))
  await zk.create('/app/mails/entries', '', { withParents: true })
  await lineUp(zk, '/app/mails/waiting', () => new FifoQueue(worker, '/app/mails').take())
  await vi.waitFor(async () => expect(await zk.children('/app/mails')).toHaveLength(2), PATIENT)
  await new Lock(zk, '/app/waiting').acquire()
  await zk.create('/app/disk/block-', '', { mode: 'persistent-sequential', withParents: true })
  for (const name of ['block-', 'clock-', 'data_block-'])
    await zk.create(`/app/block_numbers/all/${name}`, '', { mode: 'ephemeral-sequential', withParents: true })
  const before = (await zk.create('/mark').then(() => zk.exists('/mark')))?.czxid ?? 0n
  expect((await found(server.port, '')).map(brief)).toEqual([
    '/app/curator semaphore 2 2',
    '/app/inboxes/shards/a shard 1 0',
    '/app/kazoo semaphore 2 2',
    '/app/leader election 1 0',
    '/app/orders/17 lock 1 1',
    '/app/waiting lock 1 0',
  ])
  // The command's session has begun and ended.
  expect((await zk.createWithStat('/mark-2', '')).stat.czxid).toBe(before + 3n)
  const { code, out, error } = await locks(server.port, '/app')
  expect([code, error]).toEqual([0, ''])
  expect(out).toMatch(/^PATH +KIND +HOLDER +WAITING {2}LONGEST WAIT\n/)
  expect(out).toMatch(/^\/app\/leader +election +billing \(127\.0\.0\.1:\d+\) +0 {2}-$/m)
  expect(out).toMatch(/^\/app\/orders\/17 +lock +127\.0\.0\.1:\d+ +1 {2}[\d.]+ m?s$/m)
  for (const part of ['/app/curator/locks', '/app/curator/leases'])
    expect((await found(server.port, part)).map(brief)).toEqual(['/app/curator semaphore 2 2'])
  expect((await locks(server.port, '/app/mails/waiting')).out).toMatch(/^No client holds/)
  const chrooted = await found(server.port, '/', { TSKEEPER_SERVER: `127.0.0.1:${server.port}/app/orders` })
  expect(chrooted).toMatchObject([{ path: '/17', holders: [{ isConnected: true }] }])

  const visitor = await new ConsoleVisitor(server.consoleUrl).signIn()
  const recipeAt = async (path: string) => (await visitor.read<RecipeReply>('recipe', { path })).recipe
  for (const { path, kind, holderCount, waitingCount } of await found(server.port, ''))
    expect(await recipeAt(path)).toMatchObject({ path, kind, holderCount, waitingCount })
  expect(await recipeAt('/app/inboxes')).toMatchObject({ memberCount: 1, shards: [{ holders: [{ name: 'billing: one' }] }] })
  for (const path of ['/', '/app', '/app/disk', '/app/mails/waiting']) expect([path, await recipeAt(path)]).toEqual([path, null])
  stop.abort()
  await running
})

test.each([1, 2, 3])('the holders are those whose acquire has returned, in random lines (seed %i)', async (seed) => {
  await using server = await ServerFixture.start()
  await using zk = await connect(`127.0.0.1:${server.port}`, { logger: silentLogger })
  const random = new SeededRandom(seed)
  const held = new Map<string, { release(): Promise<void> }>()
  const asked: string[] = []
  const isSemaphore = seed === 3
  for (let step = 0; step < 30; step++) {
    const data = `client ${step}`
    const options = { data, layout: random.below(2) === 0 ? 'curator' : 'kazoo' } as const
    const sides = [new ReadWriteLock(zk, '/line', options).read, new Lock(zk, '/line', options)]
    const lock = isSemaphore ? new Semaphore(zk, '/line', { data, permitsMax: 3 }) : sides[random.below(3) % 2]
    asked.push(data)
    lock?.acquire().then(
      (lease) => held.set(data, lease),
      () => undefined,
    )
    for (const [name, lease] of [...held].filter(() => random.below(3) === 0)) {
      held.delete(name)
      asked.splice(asked.indexOf(name), 1)
      await lease.release()
    }
    await vi.waitFor(async () => {
      const [line] = await found(server.port, '/line')
      expect(line?.holders.map(({ name }) => name).sort()).toEqual([...held.keys()].sort())
      expect(line?.waitingCount).toBe(asked.length - held.size)
      if (!isSemaphore) expect(line?.waiters.map(({ name }) => name)).toEqual(asked.slice(held.size))
    }, PATIENT)
  }
})

test('a schedule shows its next period instead of a wait, and is still a lock for scripts', async () => {
  await using server = await ServerFixture.start()
  await using zk = await connect(`127.0.0.1:${server.port}`, { logger: silentLogger })
  const nextMs = Date.now() + 9_000_000
  const job = new ScheduledJob(zk, '/reports', { schedule: () => nextMs })
  for (const _ of 'ab') await lineUp(zk, '/reports/lock', () => job.run(() => {}))
  await vi.waitFor(() => zk.get('/reports/record'), PATIENT)
  expect(await found(server.port, '')).toMatchObject([{ kind: 'lock', longestWaitMs: expect.any(Number), schedule: { nextMs } }])
  expect((await locks(server.port, '')).out).toMatch(/^\/reports\/lock +schedule .* 1 {2}- \(next period in 2 h \d+ min\)$/m)
  for (const [record, summary] of [
    ['{"timeMs":1,"nextMs":2}', /: schedule, 1 holding, 1 waiting to take over, a period was due \d+ d.* ago\n/],
    ['{"timeMs":1,"nextMs":null}', /: schedule, .*, no further period\n/],
    ['of another program', /: lock, 1 holding, 1 waiting\n/],
  ] as const) {
    await zk.set('/reports/record', record)
    expect((await locks(server.port, '/reports/lock')).out).toMatch(summary)
  }
})

test('equal numbers are ordered by creation, and a writer that also reads holds twice', async () => {
  await using server = await ServerFixture.start()
  await using zk = await connect(`127.0.0.1:${server.port}`)
  const add = (path: string, data: string) => zk.create(path, data, { mode: 'ephemeral', withParents: true })
  for (const name of ['z', 'a', 'm']) await add(`/full/${name}-lock-2147483647`, name)
  await add(`/both/${PREFIX}__WRIT__0000000001`, 'writer')
  await add(`/both/${PREFIX}__WRIT__0000000002`, 'next')
  await add(`/both/${PREFIX}__READ__0000000001`, 'reader')
  expect(await found(server.port, '')).toMatchObject([
    { holders: [{ name: 'writer' }, { name: 'reader' }], waiters: [{ name: 'next' }] },
    { holders: [{ name: 'z' }], waiters: [{ name: 'a' }, { name: 'm' }] },
  ])
})

test.each([3, 1000])('a lock that moves faster than the reads keeps its counts (%i clients)', async (count) => {
  const names = Array.from({ length: count }, (_, index) => `${PREFIX}lock-${String(index).padStart(10, '0')}`)
  const node = vi.fn(async () => null)
  const state = await new LineStateReader({ list: async () => [], node, pause: async () => {} }, 3).line('/busy', names)
  expect(state).toMatchObject({ holderCount: 1, waitingCount: count - 1, holders: [], waiters: [] })
  expect(node.mock.calls.length).toBeLessThan(30)
  const shown = { ...state, longestWaitMs: null } as DisplayedLock
  expect(lockOverviewText([shown])).toMatch(new RegExp(`^/busy +lock +\\(moved on\\) +${count - 1} `, 'm'))
  expect(waitQueueText(shown)).toBe(`/busy: lock, 1 holding, ${count - 1} waiting\n\n(moved on)\n`)
})

test('the only permit is held, even if its client is named like those of Curator', async () => {
  await using server = await ServerFixture.start()
  await using zk = await connect(`127.0.0.1:${server.port}`, { name: '10.0.0.7', logger: silentLogger })
  const turn = await new Lock(zk, '/one/locks').acquire()
  const semaphore = new Semaphore(zk, '/one', { permitsMax: 1 })
  for (const _ of 'abc') await lineUp(zk, '/one/locks', () => semaphore.acquire())
  await turn.release()
  await vi.waitFor(async () => expect(await zk.children('/one/locks')).toHaveLength(2), PATIENT)
  expect((await found(server.port, '/one')).map(brief)).toEqual(['/one semaphore 1 2'])
})

test('a node of a wait queue stands for its lock, and a small limit does not cut the queue', async () => {
  await using server = await ServerFixture.start()
  await using zk = await connect(`127.0.0.1:${server.port}`, { logger: silentLogger })
  const lock = new Lock(zk, '/line')
  const lease = await lock.acquire()
  for (const _ of 'abcd') await lineUp(zk, '/line', () => lock.acquire())
  for (const line of [lease.path, '/line --limit 2'])
    expect(await found(server.port, line)).toMatchObject([{ path: '/line', waiters: { length: 4 } }])
})

test('a line shows sessions and members, and marks a holder without a connection only if all members have answered', async () => {
  const properties = { ...ADMIN, 'console.password': 'stripes', maxSessionTimeout: 120_000 }
  await using ensemble = await EnsembleFixture.start(3, { properties, tellsClientPorts: true, hasAdminPorts: true })
  const port = ensemble.server(1).port
  const proxy = await TcpProxy.start(ensemble.server(2).port)
  onTestFinished(() => proxy.close())
  await using holder = await connect(`127.0.0.1:${proxy.port}`, { name: 'holder', sessionTimeoutMs: 120_000 })
  await using waiter = await connect(`127.0.0.1:${port}`)
  await new Lock(holder, '/lock').acquire()
  await waiter.sync('/')
  await lineUp(waiter, '/lock', () => new Lock(waiter, '/lock').acquire())
  const first = hexText(holder.sessionId)
  const second = hexText(waiter.sessionId)
  const shows = (pattern: RegExp) => vi.waitFor(async () => expect((await locks(port, '/lock')).out).toMatch(pattern), PATIENT)
  await shows(new RegExp(`^holds +holder +${first} +127.0.0.1:\\d+ +2 +20.*ago.*\nwaits +- +${second} +127.0.0.1:\\d+ +1 `, 'm'))
  proxy.block()
  await shows(/^holds +holder +0x\w+ +- +not connected /m)
  expect((await locks(port, '/')).out).toContain(`holder (session ${first}) [not connected]`)
  const visitor = await new ConsoleVisitor(ensemble.consoleUrl(1)).signIn('stripes')
  const { answers } = await visitor.read<Gathered<SessionAddresses>>('members/addresses', { ids: `${first} ${second} 0x1` })
  expect(answers[0]?.reply).toEqual({ [first]: null, [second]: expect.stringMatching(/^127\.0\.0\.1:\d+$/) })
  await ensemble.stopServer(3)
  await ensemble.whenServing()
  const { code, out, error } = await locks(port, '/lock')
  expect([code, out.includes('not connected')]).toEqual([0, false])
  expect(error).toContain('Connections may be missing. Server 3 is unreachable.')
})

test('ACLs hide data, sessions and names in the command and the console, and text stays text', async () => {
  await using server = await ServerFixture.start(ADMIN)
  await using zk = await connect(`127.0.0.1:${server.port}`, { name: 'secret', auth: [{ scheme: 'digest', auth: 'app:pw' }] })
  await zk.create('/open')
  await new Lock(zk, '/open', { acl: CREATOR_ALL_ACL }).acquire()
  await zk.create('/parts/shards', '', { withParents: true })
  await zk.create('/parts/members')
  await new Lock(zk, '/parts/shards/secret', { data: 'secret' }).acquire()
  await zk.setAcl('/parts/shards', CREATOR_ALL_ACL)
  await new Lock(zk, '/text\u202e', { data: `a\n\u001b[2J${'x'.repeat(300)}` }).acquire()
  const text = await locks(server.port, '')
  const json = await locks(server.port, '--json')
  expect(text.out).toMatch(/^\/open +lock +\(no permission\).*\n\/text\\u202e +lock +a\\u000a\\u001b\[2Jx{194}… /m)
  expect(text.error).toBe('Left out: /parts/shards, for lack of permission.\n')
  const visitor = await new ConsoleVisitor(server.consoleUrl).signIn()
  const replies = await Promise.all(['/open', '/parts', '/parts/shards'].map((path) => visitor.read('recipe', { path })))
  expect(replies).toMatchObject([{ recipe: { holders: [{ session: null }] } }, { recipe: null }, { error: 'not allowed' }])
  expect(JSON.stringify([text, json, replies])).not.toContain('secret')
  expect(json.out).not.toContain('\u202e')
  expect(await locks(server.port, '/parts/shards')).toMatchObject({ code: 1, error: expect.stringContaining('No permission') })
  expect((await locks(server.port, '', { TSKEEPER_AUTH: 'digest app:pw' })).out.match(/ secret \(/g)).toHaveLength(2)
})

test('the search stops at its limit, takes large directories last, and says what it left out', async () => {
  await using server = await ServerFixture.start()
  await using zk = await connect(`127.0.0.1:${server.port}`)
  for (const path of ['/a', '/line']) await zk.create(path)
  const filling = zk.transaction()
  for (let index = 0; index < 1500; index++) filling.create(`/a/${index}`)
  for (let index = 0; index < 1100; index++) filling.create(`/line/${PREFIX}lock-`, `${index}`, { mode: 'ephemeral-sequential' })
  await filling.commit()
  await new Lock(zk, '/z/deep/down').acquire()
  const { code, out, error, progress } = await locks(server.port, '--limit 1200')
  expect([code, progress[0], progress.at(-1)]).toEqual([0, 'Searched 1 nodes, found 0', ''])
  expect(out).toMatch(/^\/line +lock +0 \(session 0x\w+\) +1099 .*\n\/z\/deep\/down /m)
  expect(error).toContain('Left out: 1500 children of /a, beyond the limit.\nName a deeper path, or raise --limit above 1200.')
  expect(error).toContain('Connections may be missing.')
  const small = JSON.parse((await locks(server.port, '--limit 3 --json')).out)
  expect([small.searchedCount, small.leftOut[0]]).toEqual([3, { path: '/', reason: 'limit', children: 2 }])
  const [line] = await found(server.port, '/line')
  expect(line?.waiters.map(({ name }) => Number(name))).toEqual(Array.from({ length: 1099 }, (_, index) => index + 1))
})

test('the console counts the jobs of a queue as the queue does', async () => {
  await using server = await ServerFixture.start(ADMIN)
  await using zk = await connect(`127.0.0.1:${server.port}`)
  const queue = new DelayQueue(zk, '/mails')
  for (const delayMs of [0, 0, 0, 0, 0, 0, 3_600_000]) await queue.put('job', { delayMs })
  await (await queue.take()).fail()
  for (const _ of 'ab') await queue.take()
  const { oldestWaitingMs: _, oldestAgeMs: _age, ...counts } = await queue.jobCounts()
  expect(counts).toEqual({ waiting: 3, running: 2, delayed: 1, failed: 1 })
  const visitor = await new ConsoleVisitor(server.consoleUrl).signIn()
  expect((await visitor.read<RecipeReply>('recipe', { path: '/mails' })).recipe).toMatchObject({ ...counts, total: 6 })
})

test('a missing path is no error, because a free lock has no node, but wrong arguments are', async () => {
  await using server = await ServerFixture.start()
  expect(await locks(server.port, '/none')).toMatchObject({ code: 0, error: expect.stringContaining('/none does not exist') })
  const wrong = await Promise.all(['app', '/a /b', '--limit 0'].map((line) => locks(server.port, line)))
  expect(wrong.map(({ code, error }) => `${code} ${error}`)).toEqual([
    expect.stringMatching(/^1 app is no path such as \/app/),
    expect.stringMatching(/^1 Expected at most one path/),
    expect.stringMatching(/^1 --limit must be .*, not 0/),
  ])
})
