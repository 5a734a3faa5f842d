import { CREATOR_ALL_ACL, connect, Perm } from '@tskeeper/client'
import { DelayQueue, FifoQueue } from '@tskeeper/recipes'
import { expect, test } from 'vitest'
import { runCommand } from '../../packages/cli/src/run-command.ts'
import { FakeEnvironment } from '../../packages/cli/test/fake-environment.ts'
import { UnreliableProxy } from '../../packages/recipes/test/support/unreliable-proxy.ts'
import { ServerFixture } from './server-fixture.ts'

const LOGIN = 'app:secret'

async function queueCommand(server: { readonly port: number }, line: string, variables = {}) {
  const environment = new FakeEnvironment({ TSKEEPER_SERVER: `127.0.0.1:${server.port}`, ...variables })
  const code = await runCommand(['queue', ...line.split(' ')], environment)
  return { code, out: environment.stdout, error: environment.stderr }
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
