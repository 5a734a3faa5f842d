import { CREATOR_ALL_ACL, connect, Perm } from '@tskeeper/client'
import { hexText } from '@tskeeper/protocol/basics'
import { DelayQueue, FifoQueue, PriorityQueue } from '@tskeeper/recipes'
import type { QueueState, RecipeReply } from '@tskeeper/server/internal/admin/console/api'
import { expect, test, vi } from 'vitest'
import { runCommand } from '../../packages/cli/src/run-command.ts'
import { FakeEnvironment } from '../../packages/cli/test/fake-environment.ts'
import { UnreliableProxy } from '../../packages/recipes/test/support/unreliable-proxy.ts'
import { ADMIN } from './admin-properties.ts'
import { ConsoleVisitor } from './console-visitor.ts'
import { ServerFixture } from './server-fixture.ts'

const LOGIN = 'app:secret'

async function queueCommand(server: { readonly port: number }, line: string, variables = {}) {
  const environment = new FakeEnvironment({ TSKEEPER_SERVER: `127.0.0.1:${server.port}`, ...variables })
  const code = await runCommand(['queue', ...line.split(' ')], environment)
  return { code, out: environment.stdout, error: environment.stderr }
}

async function inConsole(server: ServerFixture, path: string): Promise<QueueState> {
  const visitor = await new ConsoleVisitor(server.consoleUrl).signIn()
  return (await visitor.read<RecipeReply>('recipe', { path })).recipe as QueueState
}

async function failJobs(queue: FifoQueue, count: number): Promise<void> {
  for (let index = 0; index < count; index++) {
    await queue.put(`job ${index}`)
    await (await queue.take()).fail({ reason: `reason ${index}\n\u001b[2J` })
  }
}

test('queue shows the counts and the oldest failed jobs, as text and as JSON', async () => {
  await using server = await ServerFixture.start()
  await using zk = await connect(`127.0.0.1:${server.port}`)
  const queue = new FifoQueue(zk, '/mails')
  await failJobs(queue, 12)
  for (const job of 'abc') await queue.put(job)
  await queue.take()
  await new DelayQueue(zk, '/mails').put('later', { delayMs: 3_600_000 })
  const { code, out } = await queueCommand(server, '/mails')
  expect([code, out.match(/^ {2}reason/gm)?.length]).toEqual([0, 10])
  expect(out).toMatch(/^waiting {2}2, the oldest for [\d.]+ m?s\nrunning {2}1\ndelayed {2}1\nfailed {3}12\n/)
  expect(out).toContain('  reason  reason 0\\n\\u001b[2J\n  data    job 0\n')
  expect(out).toContain('--failed also lists the other 2')
  const json = JSON.parse((await queueCommand(server, '/mails --failed --json')).out)
  expect(json).toMatchObject({ path: '/mails', waiting: 2, running: 1, delayed: 1, failed: 12, failures: { length: 12 } })
  expect(json.failures[11]).toMatchObject({ data: 'job 11', reason: 'reason 11\n\u001b[2J' })
})

test('queue and the console list the jobs that have been running longest, whatever their priority', async () => {
  await using server = await ServerFixture.start(ADMIN)
  await using zk = await connect(`127.0.0.1:${server.port}`)
  const queue = new PriorityQueue(zk, '/mails')
  await queue.put('stuck', { priority: 9 })
  const { path } = await queue.take()
  const startedAtMs = (await zk.get(path.replace('entries', 'taken'))).stat.ctime
  await vi.waitUntil(async () => (await zk.set('/mails', '')).mtime > startedAtMs)
  await Promise.all(Array.from({ length: 52 }, () => queue.put('quick', { priority: 1 }).then(() => queue.take())))
  const { runningJobs } = JSON.parse((await queueCommand(server, '/mails --json')).out)
  const [id, session] = [/_c_(.{36})/.exec(path)?.[1], hexText(zk.sessionId)]
  expect([runningJobs.length, runningJobs[0]]).toEqual([50, { id, path, session, startedAtMs }])
  expect((await inConsole(server, '/mails')).runningJobs).toEqual(runningJobs)
  const table = new RegExp(`\n\nRUNNING JOB +SESSION +SINCE\n${id}  ${session}  (20.* ago\\)\n)(.*\n){49}and 3 more\n$`)
  expect(await queueCommand(server, '/mails')).toEqual({ code: 0, out: expect.stringMatching(table), error: '' })
  expect((await queueCommand(server, '/mails --failed')).out).not.toContain(id)
  await zk.delete(path)
  expect((await queueCommand(server, '/mails')).out).not.toContain(id)
})

test('the console lists the oldest failed jobs as the command does, with whole reasons', async () => {
  await using server = await ServerFixture.start(ADMIN)
  await using zk = await connect(`127.0.0.1:${server.port}`)
  const queue = new FifoQueue(zk, '/mails')
  await queue.put('job')
  await (await queue.take()).fail({ reason: '€'.repeat(1000) })
  await failJobs(queue, 2)
  await Promise.all(Array.from({ length: 1100 }, () => queue.failed.put('without a reason')))
  const { failed, failures } = await inConsole(server, '/mails')
  expect([failed, failures.length, failures[0]?.reason?.length]).toEqual([1103, 50, 1000])
  expect(JSON.parse((await queueCommand(server, '/mails --failed --json')).out).failures.slice(0, 50)).toMatchObject(failures)
})

test('the lists of jobs hide protected claims and reasons, and text stays text', async () => {
  await using server = await ServerFixture.start(ADMIN)
  await using zk = await connect(`127.0.0.1:${server.port}`, { auth: [{ scheme: 'digest', auth: LOGIN }] })
  const queue = new FifoQueue(zk, '/mails')
  await failJobs(queue, 1)
  await zk.create('/mails/entries/\u202eentry-100-0000000009')
  await zk.create('/mails/taken/\u202eentry-100-0000000009', '', { mode: 'ephemeral', acl: CREATOR_ALL_ACL })
  expect((await queueCommand(server, '/mails')).out).toMatch(/^\\u202eentry-100-0000000009 +\(no permission\) +-$/m)
  expect((await queueCommand(server, '/mails --json')).out).not.toContain('\u202e')
  expect((await inConsole(server, '/mails')).runningJobs).toMatchObject([{ session: null, startedAtMs: null }])
  for (const directory of ['/mails/failed/entries', '/mails/failed/reasons']) {
    const path = `${directory}/${(await zk.children(directory))[0]}`
    const { acl } = await zk.getAcl(path)
    await zk.setAcl(path, CREATOR_ALL_ACL)
    expect((await inConsole(server, '/mails')).failures).toMatchObject([{ reason: null }])
    await zk.setAcl(path, acl)
  }
  for (const directory of ['/mails/taken', '/mails/failed']) await zk.setAcl(directory, CREATOR_ALL_ACL)
  expect(await inConsole(server, '/mails')).toMatchObject({ runningJobs: [], failures: [] })
})

test('at a path that is no queue, queue still prints zeros, and names the queues below it on stderr', async () => {
  await using server = await ServerFixture.start()
  await using zk = await connect(`127.0.0.1:${server.port}`, { auth: [{ scheme: 'digest', auth: LOGIN }] })
  await failJobs(new FifoQueue(zk, '/app/mails'), 1)
  await new FifoQueue(zk, '/app/eu/\u202e').put('job')
  await zk.delete((await new FifoQueue(zk, '/app/done').put('job')) ?? '')
  await zk.create('/app/blog/entries/first', '', { withParents: true })
  const error = '/app is no queue, or an unused one. Queues below it:\n  /app/done\n  /app/eu/\\u202e\n  /app/mails\n'
  expect(await queueCommand(server, '/app')).toEqual({ code: 0, out: 'waiting  0\nrunning  0\ndelayed  0\nfailed   0\n', error })
  expect(JSON.parse((await queueCommand(server, '/app --json')).out)).toMatchObject({ waiting: 0, failures: [] })
  expect(await queueCommand(server, '/')).toMatchObject({ code: 1, error: expect.stringContaining('  /app/mails\n') })
  expect((await queueCommand(server, '/app/done')).error).toBe('')
  expect((await queueCommand(server, '/app/blog')).error).toContain('No queue was found below it')
  await zk.setAcl('/app/eu', CREATOR_ALL_ACL)
  await Promise.all(Array.from({ length: 50 }, (_, index) => new FifoQueue(zk, `/app/z/${index}`).put('job')))
  expect((await queueCommand(server, '/app')).error).toMatch(/done\n {2}\/app\/mails\n(.*\n){48}and 2 more\nThe search left out/)
})

test('queue requeues and discards one job or all, and names a job that it cannot find', async () => {
  await using server = await ServerFixture.start()
  await using zk = await connect(`127.0.0.1:${server.port}`)
  const queue = new FifoQueue(zk, '/mails')
  await failJobs(queue, 36)
  const [first, second] = JSON.parse((await queueCommand(server, '/mails --json')).out).failures
  expect(await queueCommand(server, `/mails --discard ${first.id}`)).toEqual({ code: 0, out: '1 job discarded\n', error: '' })
  const partly = await queueCommand(server, `/mails --requeue ${first.id} --requeue ${second.path} --json`)
  expect([partly.code, JSON.parse(partly.out)]).toEqual([1, { path: '/mails', requeued: [second.id] }])
  expect(partly.error).toContain(`has no failed job ${first.id}`)
  expect((await queueCommand(server, '/mails --discard all --json')).error).toContain('--yes')
  expect([(await queueCommand(server, '/mails --requeue all')).out, await queue.size()]).toEqual(['34 jobs requeued\n', 35])
  await (await queue.take()).fail()
  expect((await queueCommand(server, '/mails --discard all --yes')).out).toBe('1 job discarded\n')
  expect([await queue.size(), await queue.failed.size()]).toEqual([34, 0])
})

test('queue requeues a job on a server that knows only the operations of ZooKeeper 3.4', async () => {
  await using server = await ServerFixture.start()
  await using proxy = await new UnreliableProxy(server.port).listen()
  proxy.isUnknown = (opcode) => opcode > 14 && (opcode < 100 || opcode > 102)
  await using zk = await connect(`127.0.0.1:${server.port}`)
  await failJobs(new FifoQueue(zk, '/mails'), 1)
  expect(await queueCommand(proxy, '/mails --requeue all')).toEqual({ code: 0, out: '1 job requeued\n', error: '' })
})

test('queue obeys ACLs, and adds no open node to a protected queue', async () => {
  await using server = await ServerFixture.start()
  await using zk = await connect(`127.0.0.1:${server.port}`, { auth: [{ scheme: 'digest', auth: LOGIN }] })
  await failJobs(new FifoQueue(zk, '/mails', { acl: CREATOR_ALL_ACL }), 1)
  for (const line of ['/mails', '/mails --requeue all', '/mails --discard all --yes'])
    expect(await queueCommand(server, line)).toMatchObject({
      code: 1,
      error: expect.stringContaining('No permission for /mails'),
    })
  const requeuing = await queueCommand(server, '/mails --requeue all', { TSKEEPER_AUTH: `digest ${LOGIN}` })
  expect([requeuing.code, requeuing.out]).toEqual([0, '1 job requeued\n'])
  expect((await zk.getAcl('/mails/failed/taken')).acl).toEqual((await zk.getAcl('/mails')).acl)
})

test.each([
  ['/a /b', 1, 'Expected one path'],
  ['mails', 1, '"mails" is not the path'],
  ['/mails --failed --requeue all', 1, 'only one of'],
  ['/missing', 0, '/missing does not exist'],
])('queue %s says what is wrong', async (line, code, message) => {
  await using server = await ServerFixture.start()
  expect(await queueCommand(server, line)).toMatchObject({ code, error: expect.stringContaining(message) })
})

test.each(['--requeue all', '--discard all --yes'])('queue %s opens nothing for a user without admin', async (action) => {
  await using server = await ServerFixture.start()
  await using zk = await connect(`127.0.0.1:${server.port}`, { auth: [{ scheme: 'digest', auth: LOGIN }] })
  const acl = [{ perms: Perm.all & ~Perm.admin, scheme: 'auth', id: '' }]
  await failJobs(new FifoQueue(zk, '/mails', { acl }), 1)
  const { code, error } = await queueCommand(server, `/mails ${action}`, { TSKEEPER_AUTH: `digest ${LOGIN}` })
  expect([code, error]).toEqual([1, expect.stringContaining('needs the permission admin')])
  expect((await zk.children('/mails/failed')).sort()).toEqual(['entries', 'reasons'])
})
