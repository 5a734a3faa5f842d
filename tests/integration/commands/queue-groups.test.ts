// Tests how the commands and the console show groups, calls and last errors, and how `queue` searches the queues below a path.

import { CREATOR_ALL_ACL, connect } from '@tskeeper/client'
import { FifoQueue, jobIdOf } from '@tskeeper/recipes'
import type { RecipeReply, RecipeSearchReply, RestorationReply } from '@tskeeper/server/internal/admin/console/api'
import { expect, test, vi } from 'vitest'
import { runCommand } from '../../../packages/cli/src/run-command.ts'
import { ConsoleVisitor } from '../../support/console-visitor.ts'
import { FakeEnvironment } from '../../support/fake-environment.ts'
import { ADMIN } from '../admin-properties.ts'
import { ServerFixture } from '../server-fixture.ts'

const GROUP = 'a/=\u001b[2J'
const ERROR = 'no stock\n\u202e'

/** Only `zk` is signed in. */
async function start() {
  const server = await ServerFixture.start(ADMIN)
  const address = `127.0.0.1:${server.port}`
  const zk = await connect(address, { auth: [{ scheme: 'digest', auth: 'app:secret' }] })
  const visitor = await new ConsoleVisitor(server.consoleUrl).signIn()
  const run = async (line: string) => {
    const environment = new FakeEnvironment({ TSKEEPER_SERVER: address })
    const code = await runCommand(line.split(' '), environment)
    return { code, out: environment.stdout, error: environment.stderr }
  }
  return {
    zk,
    visitor,
    port: server.port,
    run,
    orders: new FifoQueue(zk, '/app/orders'),
    json: async (line: string) => JSON.parse((await run(`${line} --json`)).out),
    page: async (query: Record<string, string>) =>
      (await visitor.read<RecipeReply>('recipe', { path: '/app/orders', ...query })).jobs?.page,
    async [Symbol.asyncDispose]() {
      await zk.close()
      await server[Symbol.asyncDispose]()
    },
  }
}

/** Puts a job that waits for its retry, and one that it holds back. */
async function holdBack(queue: FifoQueue) {
  const head = jobIdOf(await queue.put('a1', { group: GROUP }))
  const held = jobIdOf(await queue.put('a2', { group: GROUP }))
  await (await queue.take()).retry({ delayMs: 3_600_000, reason: ERROR })
  return { head, held }
}

async function fail(queue: FifoQueue, group: string): Promise<void> {
  await queue.put(`of ${group}`, { group })
  await (await queue.take()).fail({ reason: 'broken' })
}

test('the command and the console say why a job waits, and control characters stay text', async () => {
  await using stage = await start()
  const { head, held } = await holdBack(stage.orders)
  const { out } = await stage.run(`queue /app/orders --job ${held}`)
  expect(out).toContain(`\n  group   a/=\\u001b[2J\n  waits   for ${head}, the first job of its group\n`)
  expect(out).toContain(`\nIt waits for the first job of its group:\n${head}  due at `)
  expect(out).toContain('\n  error   no stock\\n\\u202e\n')
  const jobs = [
    { id: head, state: 'delayed', group: GROUP, lastError: ERROR },
    { id: held, state: 'waiting', group: GROUP },
  ]
  expect((await stage.json(`queue /app/orders --group ${GROUP}`)).jobs).toMatchObject([
    { ...jobs[0], heldBackBy: null },
    { ...jobs[1], heldBackBy: head, lastError: null },
  ])
  const page = await stage.page({ jobs: 'all', group: GROUP })
  expect(page?.jobs).toMatchObject(jobs)
  expect(page?.jobs.map(({ heldBackBy }) => heldBackBy)).toEqual([undefined, { id: head, path: page?.jobs[0]?.path }])
  expect((await stage.page({ jobs: 'waiting' }))?.jobs).toMatchObject([{ heldBackBy: { id: head } }])
})

test('a job that may not be read shows no error, even if the error itself may be read', async () => {
  await using stage = await start()
  const { head } = await holdBack(stage.orders)
  await stage.zk.setAcl((await stage.orders.job(head))?.path ?? '', CREATOR_ALL_ACL)
  const shown = [await stage.run('queue /app/orders --delayed'), await stage.json('queue /app/orders --delayed')]
  for (const each of [...shown, await stage.page({ jobs: 'delayed' })]) {
    expect(JSON.stringify(each)).toContain(head)
    expect(JSON.stringify(each)).not.toContain('no stock')
  }
})

test("one group's jobs are listed in its order, in pages, and by state", async () => {
  await using stage = await start()
  const { orders } = stage
  for (const group of ['b', 'a', 'b']) await fail(orders, group)
  await orders.put('a1', { group: 'a' })
  await orders.put('b1', { group: 'b' })
  await orders.put('a2', { group: 'a', delayMs: 3_600_000 })
  await orders.put('a3', { group: 'a' })
  await orders.take()
  const first = await stage.json('queue /app/orders --group a --limit 2')
  expect(first).toMatchObject({ group: 'a', jobs: [{ data: 'a1', state: 'running' }, { data: 'a2' }] })
  expect(await stage.json(`queue /app/orders --group a --after ${first.next}`)).toMatchObject({
    jobs: [{ data: 'a3' }],
    next: null,
  })
  expect((await stage.json('queue /app/orders --group b --waiting')).jobs).toMatchObject([{ data: 'b1' }])
  expect((await stage.json('queue /app/orders --group a --failed')).failures).toMatchObject([{ data: 'of a', group: 'a' }])
  expect((await stage.run('queue /app/orders --group c')).out).toBe('No unfinished jobs in the group c\n')
  expect((await stage.run('queue /app/orders')).out).toMatch(/RUNNING JOB +GROUP +SESSION +SINCE\n\S+ {2}a +0x/)
  const states = (await stage.page({ jobs: 'all', group: 'a' }))?.jobs.map(({ state }) => state)
  expect(states).toEqual(['running', 'delayed', 'waiting'])
  expect(await stage.page({ jobs: 'failed', group: 'b' })).toMatchObject({ jobs: [{ group: 'b' }, { group: 'b' }], next: null })
})

test.each([
  ['--group a --empty -y', '--group only filters lists, so it does not work with --empty'],
  ['--group a --requeue all', 'does not work with --requeue'],
  ['--group=', 'Give the name of a group'],
  ['--retry all', '--requeue all'],
  ['--retry=all', '--requeue all'],
  ['--drain', '--empty'],
])('queue %s is refused with advice', async (options, advice) => {
  const environment = new FakeEnvironment({})
  expect(await runCommand(['queue', '/orders', ...options.split(' ')], environment)).toBe(1)
  expect(environment.stderr).toContain(advice)
})

test('--job and --failed search all queues below a parent, and go on past a protected one', async () => {
  await using stage = await start()
  const paths = ['/app/eu/mails', '/app/orders', '/app/secret']
  const jobs: (string | null)[] = []
  for (const path of paths) {
    const queue = new FifoQueue(stage.zk, path)
    await fail(queue, path)
    jobs.push(await queue.put('job', { deduplicationKey: 'k' }))
  }
  const hits = paths.map((queue) => ({ queue }))
  expect(await stage.json('queue /app --job key=k')).toMatchObject({ jobs: hits, isIncomplete: false })
  expect(await stage.json('queue / --failed')).toMatchObject({ failures: hits, isIncomplete: false })
  expect((await stage.json('queue /app --failed --group /app/orders')).failures).toMatchObject([hits[1]])
  for (const word of [jobs[1], jobIdOf(jobs[1] ?? null)])
    expect((await stage.run(`queue /app --job ${word}`)).out.match(/^ {2}queue .*/gm)).toEqual(['  queue   /app/orders'])
  expect(await stage.run('queue /app --job key=x')).toEqual({
    code: 1,
    out: '',
    error: 'No queue below /app has the job key=x\n',
  })
  for (const node of ['entries', 'failed/entries']) await stage.zk.setAcl(`/app/secret/${node}`, CREATOR_ALL_ACL)
  expect(await stage.json('queue /app --job key=k')).toMatchObject({ jobs: hits.slice(0, 2), isIncomplete: true })
  const { code, out, error } = await stage.run('queue /app --failed')
  expect([code, out.match(/(?<=^ {2}queue {3}).*/gm)]).toEqual([0, paths.slice(0, 2)])
  expect(error).toContain('left out jobs of /app/secret')
})

test("groups, replies and last errors are no queues or locks, and a program's queues with such names are found", async () => {
  await using stage = await start()
  const { zk, orders } = stage
  await holdBack(orders)
  await orders.put('job', { group: 'lock-0000000001' })
  await (await orders.take()).retry({ delayMs: 0, reason: 'again' })
  await orders.take()
  orders.call('call').catch(() => undefined)
  await vi.waitUntil(async () => (await orders.size()) === 4)
  const others = ['/app/groups', '/app/mails', '/app/mails/groups', '/app/mails/replies']
  for (const path of others) await new FifoQueue(zk, path).put('job')
  const queues = [...others, orders.path].map((path) => ({ path }))
  expect((await stage.json('queue /app')).queues).toMatchObject(queues)
  expect(await stage.visitor.read<RecipeSearchReply>('recipes', { path: '/app' })).toMatchObject({ queues, locks: [] })
  expect(await stage.run('queue /app/orders')).toMatchObject({ out: expect.stringContaining('failed   0'), error: '' })
  expect((await stage.json('locks /app')).locks).toEqual([])
  for (const node of ['groups', 'replies', 'failed', 'failed/reasons'])
    expect((await stage.visitor.read<RecipeReply>('recipe', { path: `/app/orders/${node}` })).recipe).toBeNull()
})

test('mv keeps the order of a group and its last error', async () => {
  await using stage = await start()
  await using producer = await connect(`127.0.0.1:${stage.port}`)
  const { head, held } = await holdBack(new FifoQueue(producer, '/app/orders'))
  await producer.close()
  expect(await stage.run('shell mv /app/orders /app/moved')).toMatchObject({ code: 0 })
  const later = jobIdOf(await new FifoQueue(stage.zk, '/app/moved').put('a3', { group: GROUP }))
  const { jobs } = await stage.json(`queue /app/moved --group ${GROUP}`)
  expect(jobs).toMatchObject([{ id: head, lastError: ERROR }, { id: held }, { id: later, heldBackBy: head }])
})

test("the console warns that a restored job holds its group back, and restores no group's node", async () => {
  await using stage = await start()
  const path = (await stage.orders.put('a1', { group: 'a' })) ?? ''
  const taken = await stage.orders.take()
  const queryOf = async (node: string) => ({ path: node, zxid: String((await stage.zk.exists(node))?.czxid) })
  const job = await queryOf(path)
  const group = await queryOf('/app/orders/groups/group=a=')
  await taken.acknowledge()
  // A version is named by its operation's place in the transaction, which is the recipe's affair.
  const parts = ['0', '1', '2', '3', '4', '5']
  const previews = async (query: typeof job) => {
    const previewOf = (part: string) => stage.visitor.read<RestorationReply>('restoration', { ...query, part })
    return JSON.stringify(await Promise.all(parts.map(previewOf)))
  }
  expect(await previews(job)).toContain('later jobs of the group wait for it')
  expect(await previews(group)).toContain('was ephemeral')
})
