import { CREATOR_ALL_ACL, connect, decodeText, Perm, ZooKeeper } from '@tskeeper/client'
import { PIN_NAME } from '@tskeeper/protocol'
import { hexText } from '@tskeeper/protocol/basics'
import { DelayQueue, FifoQueue, jobIdOf, PriorityQueue, ServiceRegistry, type TakenEntry } from '@tskeeper/recipes'
import type {
  ChildrenReply,
  JobView,
  QueueState,
  RecipeReply,
  RecipeSearchReply,
  RestorationReply,
} from '@tskeeper/server/internal/admin/console/api'
import { expect, test, vi } from 'vitest'
import { runCommand } from '../../../packages/cli/src/run-command.ts'
import { ConsoleVisitor } from '../../support/console-visitor.ts'
import { FakeEnvironment } from '../../support/fake-environment.ts'
import { UnreliableProxy } from '../../support/unreliable-proxy.ts'
import { ADMIN } from '../admin-properties.ts'
import { ServerFixture } from '../server-fixture.ts'

const LOGIN = 'app:secret'
const MULTI = 14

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

test.each(['requeue', 'discard'])('--%s loses no job whose id another one shares', async (action) => {
  await using server = await ServerFixture.start()
  await using zk = await connect(`127.0.0.1:${server.port}`)
  const queue = new FifoQueue(zk, '/mails')
  const uuid = '01234567-89ab-cdef-0123-456789abcdef'
  // kazoo's numbers start again in a new directory. Jobs that were copied have the same UUID.
  const names = { first: '', second: '', original: `_c_${uuid}-`, copy: `_c_${uuid}-` }
  for (const [job, prefix] of Object.entries(names)) {
    await zk.create(`/mails/entries/${prefix}entry-100-0000000000`, job, { withParents: true })
    await (await queue.take()).fail()
  }
  const failures = async (): Promise<{ id: string; path: string; data: string }[]> =>
    JSON.parse((await queueCommand(server, '/mails --failed --json')).out).failures
  const run = async (...jobs: (string | undefined)[]) => ({
    ...(await queueCommand(server, `/mails ${jobs.map((job) => `--${action} ${job}`).join(' ')}`)),
    left: (await failures()).map(({ data }) => data).join(' '),
  })
  const [first, second, original, copy] = await failures()
  expect([first?.id, second?.id].map((id) => `/mails/failed/entries/${id}`)).toEqual([first?.path, second?.path])
  expect(await run(second?.id)).toMatchObject({ code: 0, left: 'first original copy' })
  if (action === 'requeue') return expect(await run(uuid)).toMatchObject({ code: 0, left: 'first copy' })
  const refusal = await run(uuid, first?.id)
  expect(refusal).toMatchObject({ code: 1, left: 'first original copy' })
  expect(refusal.error).toContain(`by its path: ${original?.path}, ${copy?.path}\n`)
  expect(await run(copy?.path)).toMatchObject({ code: 0, left: 'first original' })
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
  const id = /_c_(.{36})/.exec(path)?.[1]
  const session = hexText(zk.sessionId)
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

test.each(['waiting', 'delayed', 'running'])('queue and the console list the same %s jobs, in pages', async (state) => {
  await using server = await ServerFixture.start(ADMIN)
  await using zk = await connect(`127.0.0.1:${server.port}`, { name: 'mailer 1' })
  const queue = new DelayQueue(zk, '/mails')
  const numbers = Array.from({ length: 52 }, (_, index) => index)
  await Promise.all(numbers.map((index) => queue.put(`running ${index}`, { delayMs: 0 })))
  for (const _ of numbers) await queue.take()
  await Promise.all(numbers.map((index) => queue.put(`waiting ${index}`, { delayMs: 0 })))
  await Promise.all(numbers.toReversed().map((index) => queue.put(`delayed ${index}`, { delayMs: 3_600_000 * (index + 1) })))
  const first = JSON.parse((await queueCommand(server, `/mails --${state} --json`)).out)
  expect((await queueCommand(server, `/mails --${state}`)).out).toContain(`\nFor the next page: --after ${first.next}\n`)
  const visitor = await new ConsoleVisitor(server.consoleUrl).signIn()
  const pageAfter = async (after: string) =>
    (await visitor.read<RecipeReply>('recipe', { path: '/mails', jobs: state, after })).jobs?.page
  const top = await pageAfter('')
  // A page continues even if the previous page's last job has ended.
  await zk.delete(first.next)
  const second = JSON.parse((await queueCommand(server, `/mails --${state} --json --limit 2 --after ${first.next}`)).out)
  const rest = await pageAfter(top?.next ?? '')
  const jobs: { id: string; data: string; worker: { name: string } | null }[] = [...first.jobs, ...second.jobs]
  expect([jobs.map(({ data }) => data), second.next, rest?.next]).toEqual([
    numbers.map((index) => `${state} ${index}`),
    null,
    null,
  ])
  const factsOf = ({ id, payload, workerName }: JobView) => [id, atob(payload?.start ?? ''), workerName]
  expect([...(top?.jobs ?? []), ...(rest?.jobs ?? [])].map(factsOf)).toEqual(
    jobs.map(({ id, data, worker }) => [id, data, worker?.name]),
  )
  expect(jobs[0]?.worker?.name).toBe(state === 'running' ? 'mailer 1' : undefined)
})

test('payloads and names stay text, long ones are cut, and ACLs hide them', async () => {
  await using server = await ServerFixture.start(ADMIN)
  await using zk = await connect(`127.0.0.1:${server.port}`, { name: 'a\u202eb', auth: [{ scheme: 'digest', auth: LOGIN }] })
  const queue = new FifoQueue(zk, '/mails')
  expect(JSON.parse((await queueCommand(server, '/mails --waiting --json')).out)).toMatchObject({ jobs: [], next: null })
  for (const data of ['\u001b[2J\nx', 'é'.repeat(5000), new Uint8Array([255])]) await queue.put(data)
  await zk.setAcl((await queue.put('secret')) ?? '', CREATOR_ALL_ACL)
  const { path } = await queue.take()
  const running = (await queueCommand(server, '/mails --running')).out.replace(/ at .*/, '').split('\n')
  expect(running).toEqual([
    `${jobIdOf(path)}  started`,
    `  worker  a\\u202eb (session ${hexText(zk.sessionId)})`,
    '  attempt 1',
    expect.stringMatching(/^ {2}age {5}[\d.]+ m?s, first due at 20.*Z$/),
    '  data    \\u001b[2J\\nx',
    '',
  ])
  expect((await queueCommand(server, '/mails')).out).toMatch(/SINCE +WORKER\n.*ago\) +a\\u202eb\n$/)
  expect((await queueCommand(server, '/mails --waiting')).out.match(/(?<=^ {2}data {4}).*/gm)).toEqual([
    `${'é'.repeat(200)}... (10000 bytes)`,
    '... (1 bytes)',
    '(no permission)',
  ])
  const { jobs } = JSON.parse((await queueCommand(server, '/mails --waiting --json')).out)
  expect(jobs).toMatchObject([{ data: 'é'.repeat(5000) }, { data: '/w==', encoding: 'base64' }, { data: null }])
  const visitor = await new ConsoleVisitor(server.consoleUrl).signIn()
  const pageOf = async () => (await visitor.read<RecipeReply>('recipe', { path: '/mails', jobs: 'waiting' })).jobs?.page
  expect((await pageOf())?.jobs.map(({ payload }) => payload && [atob(payload.start).length, payload.length])).toEqual([
    [800, 10_000],
    [1, 1],
    null,
  ])
  await zk.setAcl('/mails/entries', CREATOR_ALL_ACL)
  expect(await pageOf()).toBeNull()
  expect(await queueCommand(server, '/mails --waiting --json')).toMatchObject({ code: 1, out: '' })
  for (const query of ['jobs=finished', 'jobs=waiting&after=x'])
    expect((await visitor.ask(`api/recipe?path=/mails&${query}`)).status).toBe(400)
})

test('queue pauses and resumes, shows the pause, and does not pretend to pause a parent of queues', async () => {
  await using server = await ServerFixture.start(ADMIN)
  await using zk = await connect(`127.0.0.1:${server.port}`)
  const queue = new FifoQueue(zk, '/app/mails')
  await queue.put('job')
  expect(await queueCommand(server, '/app --pause')).toMatchObject({ code: 1, error: expect.stringContaining('  /app/mails\n') })
  expect(await queueCommand(server, '/app/mails --pause')).toMatchObject({
    code: 0,
    out: expect.stringContaining('is paused'),
    error: '',
  })
  expect((await queueCommand(server, '/app/mails --pause')).out).toBe('/app/mails was already paused\n')
  expect([await zk.children('/app'), await queue.poll()]).toEqual([['mails'], null])
  expect((await queueCommand(server, '/app/mails')).out).toMatch(/\nfailed {3}0\npaused {3}since 20/)
  const pause = { isPaused: true, pausedAtMs: (await zk.exists('/app/mails/_tskeeper_paused'))?.ctime }
  expect([
    JSON.parse((await queueCommand(server, '/app/mails --json')).out),
    await inConsole(server, '/app/mails'),
  ]).toMatchObject([pause, pause])
  expect(JSON.parse((await queueCommand(server, '/app/mails --resume --json')).out)).toEqual({
    path: '/app/mails',
    isPaused: false,
    pausedUntilMs: null,
  })
  expect(await queueCommand(server, '/app/mails --resume')).toEqual({ code: 0, out: '/app/mails was not paused\n', error: '' })
  expect(await queue.poll()).not.toBeNull()
  expect(await queueCommand(server, '/app/new --pause')).toMatchObject({ code: 0, error: expect.stringContaining('Check that') })
  expect(await queueCommand(server, '/app/new')).toMatchObject({ out: expect.stringContaining('paused'), error: '' })
})

test('--for pauses for a time, whose end the command and the console show, and shortens no other pause', async () => {
  await using server = await ServerFixture.start(ADMIN)
  await using zk = await connect(`127.0.0.1:${server.port}`)
  const queue = new FifoQueue(zk, '/app/mails')
  await queue.put('job')
  const json = async (line: string) => JSON.parse((await queueCommand(server, `${line} --json`)).out)
  const states = async () => [await json('/app/mails'), (await json('/app')).queues[0], await inConsole(server, '/app/mails')]
  expect((await queueCommand(server, '--pause --for 2h /app/mails')).out).toMatch(/^\/app\/mails is paused until 20/)
  const { ctime } = (await zk.get('/app/mails/_tskeeper_paused_for')).stat
  const timed = { isPaused: true, pausedUntilMs: ctime + 7_200_000 }
  expect([await json('/app/mails --pause --for 1s'), ...(await states())]).toMatchObject([timed, timed, timed, timed])
  expect((await queueCommand(server, '/app/mails')).out).toMatch(/\npaused {3}since 20.* until 20/)
  expect([(await queueCommand(server, '/app')).out, await queue.poll()]).toEqual([expect.stringContaining('  until 20'), null])

  expect((await queueCommand(server, '--pause /app/mails')).out).toContain('is paused. ')
  expect((await queueCommand(server, '/app/mails --pause --for 1s')).out).toContain('stays so until --resume')
  expect(await states()).toMatchObject(Array(3).fill({ isPaused: true, pausedUntilMs: null }))
  expect((await queueCommand(server, '/app/mails --resume')).out).toBe('/app/mails is resumed\n')
  expect((await zk.children('/app/mails')).filter((name) => name.includes('paused'))).toEqual([])

  await queue.pause({ durationMs: 1 })
  await vi.waitUntil(async () => !(await queue.isPaused()))
  expect(await states()).toMatchObject(Array(3).fill({ isPaused: false, pausedAtMs: null, pausedUntilMs: null }))
  expect((await queueCommand(server, '/app/mails --resume')).out).toBe('/app/mails was not paused\n')
})

test('a queue that has only a timed pause is found, and --resume removes one from a parent of queues', async () => {
  await using server = await ServerFixture.start()
  await using zk = await connect(`127.0.0.1:${server.port}`)
  await new FifoQueue(zk, '/app/idle').pause({ durationMs: 3_600_000 })
  expect(JSON.parse((await queueCommand(server, '/app --json')).out).queues).toMatchObject([
    { path: '/app/idle', isPaused: true },
  ])
  await zk.create('/app/_tskeeper_paused_for', '3600000')
  expect([(await queueCommand(server, '/app --resume')).code, await zk.children('/app')]).toEqual([0, ['idle']])
})

test.each([
  ['/top/a', null, false],
  ['/top/a/b', null, false],
  ['/top/entries', null, false],
  ['/top/waiting', null, false],
  ['/top/a', 'taken', false],
  ['/top/a', 'receipts', false],
  ['/top/a', 'failed/reasons', false],
  ['/top/a', 'entries/first-post', false],
  ['/top/a', 'entries', true],
  ['/top/a', `entries/${PIN_NAME}`, true],
  ['/top/a', 'entries/entry-100-0000000000', true],
  ['/top/a', `failed/entries/entry-100-0000000000-entry-${'0'.repeat(15)}-0000000000`, true],
  ['/top/a', '_tskeeper_paused', true],
  ['/top/a', '_tskeeper_paused_for', true],
  ['/top/a', '_tskeeper_limits', true],
] as const)('the command and the console agree about /top above %s, with the node %s', async (path, node, isQueue) => {
  await using server = await ServerFixture.start(ADMIN)
  await using zk = await connect(`127.0.0.1:${server.port}`)
  await new FifoQueue(zk, path).put('job')
  if (node !== null) await zk.create(`/top/${node}`, '', { withParents: true })
  const visitor = await new ConsoleVisitor(server.consoleUrl).signIn()
  const queues = [...(isQueue ? ['/top'] : []), path].map((each) => ({ path: each }))
  expect(await visitor.read<RecipeSearchReply>('recipes', { path: '/' })).toMatchObject({ queues })
  expect(JSON.parse((await queueCommand(server, '/ --json')).out)).toMatchObject({ queues })
  expect((await inConsole(server, '/top')) !== null).toBe(isQueue)
  const shown = await queueCommand(server, '/top')
  expect(isQueue ? shown.error : shown.out).toContain(path)
  for (const action of ['--pause --for 1h', '--running-max 1 --rate none'])
    expect(await queueCommand(server, `/top ${action}`)).toMatchObject({
      code: isQueue ? 0 : 1,
      error: expect.stringContaining(`Queues below it:\n  ${path}\n`),
    })
})

test('an idle queue can be paused while the empty directory of its failed jobs remains', async () => {
  await using server = await ServerFixture.start()
  await using zk = await connect(`127.0.0.1:${server.port}`)
  await zk.create('/mails/failed/entries', '', { withParents: true })
  expect([(await queueCommand(server, '/mails --pause')).code, await new FifoQueue(zk, '/mails').isPaused()]).toEqual([0, true])
})

test.each([
  ['entries', { waiting: null, running: 1, total: null }, null],
  ['taken', { waiting: null, running: null, total: 2 }, null],
  ['failed/entries', { waiting: 1, running: 1, failed: null }, { jobs: [{}] }],
])('an index shows the viewer nothing of a protected %s', async (directory, counts, page) => {
  await using server = await ServerFixture.start(ADMIN)
  await using zk = await connect(`127.0.0.1:${server.port}`, { auth: [{ scheme: 'digest', auth: LOGIN }] })
  const queue = new FifoQueue(zk, '/mails')
  await failJobs(queue, 1)
  for (const job of 'ab') await queue.put(job)
  await queue.take()
  await zk.setAcl(`/mails/${directory}`, CREATOR_ALL_ACL)
  const visitor = await new ConsoleVisitor(server.consoleUrl).signIn()
  const reply = await visitor.read<RecipeReply>('recipe', { path: '/mails', jobs: 'waiting' })
  expect(reply).toMatchObject({ recipe: counts, jobs: { page }, isPartlyHidden: true })
})

test('the command and the console show the age of a job that was put back, also behind many newer jobs', async () => {
  await using server = await ServerFixture.start(ADMIN)
  await using zk = await connect(`127.0.0.1:${server.port}`)
  await Promise.all(Array.from({ length: 40 }, () => new FifoQueue(zk, '/app/mails').put('new')))
  const firstDueMs = Date.now() - 3 * 86_400_000
  const time = firstDueMs.toString(16).padStart(12, '0')
  const id = `${time.slice(0, 8)}-${time.slice(8)}-7000-8000-000000000000`
  await zk.create(`/app/mails/entries/retry-01-${Date.now() + 3_600_000}-_c_${id}-entry-000000000000000-0000000099`, 'old')
  const json = async (line: string) => JSON.parse((await queueCommand(server, `${line} --json`)).out)
  const states = [await json('/app/mails'), (await json('/app')).queues[0], await inConsole(server, '/app/mails')]
  expect(states.map(({ oldestAgeMs }) => Math.round(oldestAgeMs / 86_400_000))).toEqual([3, 3, 3])
  for (const [line, text] of Object.entries({
    '/app/mails': '\nage      3 d',
    '/app': '  3 d',
    '/app/mails --delayed': '\n  age     3 d',
  }))
    expect((await queueCommand(server, line)).out).toContain(text)
  const visitor = await new ConsoleVisitor(server.consoleUrl).signIn()
  const page = (await visitor.read<RecipeReply>('recipe', { path: '/app/mails', jobs: 'delayed' })).jobs?.page
  expect([page, await json('/app/mails --delayed')]).toMatchObject(Array(2).fill({ jobs: [{ id, firstDueMs }] }))
})

test('a key names a job, and --force ends a running one', async () => {
  await using server = await ServerFixture.start()
  await using zk = await connect(`127.0.0.1:${server.port}`)
  const queue = new FifoQueue(zk, '/mails')
  const key = 'order/é=17'
  const put = async (delayMs = 0) => jobIdOf(await queue.put('job', { deduplicationKey: key, delayMs }))
  const run = (action: string, more = '--json') => queueCommand(server, `/mails --${action} key=${key} ${more}`)
  expect(await run('job')).toMatchObject({ code: 1, error: expect.stringContaining(`has no job key=${key}`) })
  const failed = await put()
  await (await queue.take()).fail()
  expect(JSON.parse((await run('job')).out)).toMatchObject({ id: failed, state: 'failed' })
  expect(await run('cancel', '--force')).toMatchObject({ code: 1, error: expect.stringContaining('--discard deletes it') })
  const delayed = await put(3_600_000)
  expect(JSON.parse((await run('job')).out)).toMatchObject({ id: delayed, state: 'delayed' })
  expect(JSON.parse((await run('run-now')).out).due).toEqual([delayed])
  const entry = await queue.take()
  expect(await run('cancel')).toMatchObject({ code: 1, error: expect.stringContaining('--force') })
  expect(await run('cancel', '--force')).toEqual({ code: 0, out: '1 job cancelled\n', error: '' })
  await vi.waitUntil(() => entry.signal.aborted, { timeout: 60_000 })
  await put()
  await queueCommand(server, '/mails --requeue all')
  expect([await queue.size(), (await run('cancel')).code, await queue.size()]).toEqual([2, 0, 0])
})

test.each(['id', 'ID', 'first path', 'failed path', 'key'] as const)('every action accepts the %s of a job', async (form) => {
  await using server = await ServerFixture.start()
  await using zk = await connect(`127.0.0.1:${server.port}`)
  const queue = new FifoQueue(zk, '/mails')
  const putFailed = async (): Promise<{ id: string; word: string }> => {
    const path = (await queue.put('job', { deduplicationKey: 'Order-17' })) ?? ''
    await (await queue.take()).fail()
    const id = jobIdOf(path)
    const words = {
      id,
      ID: id.toUpperCase(),
      'first path': path,
      'failed path': (await queue.job(id))?.path,
      key: 'key=Order-17',
    }
    return { id, word: words[form] ?? '' }
  }
  const run = async (action: string, word: string) =>
    JSON.parse((await queueCommand(server, `/mails --${action} ${word} --json`)).out)
  const older = await putFailed()
  const { id, word } = await putFailed()
  expect(await run('job', word)).toMatchObject({ id, state: 'failed' })
  expect((await run('requeue', word)).requeued).toEqual([id])
  await (await queue.take()).retry({ delayMs: 3_600_000 })
  expect((await run('run-now', word)).due).toEqual([id])
  expect((await run('cancel', word)).cancelled).toEqual([id])
  expect((await run('discard', older.word)).discarded).toEqual([older.id])
  expect([await queue.size(), await queue.failed.size()]).toEqual([0, 0])
})

test.each([
  ['--pause', '/mails', 'create'],
  ['--pause --for 1h', '/mails', 'create'],
  ['--running-max 1', '/mails', 'create'],
  ['--cancel key=k', '/mails/entries', 'delete'],
  ['--job key=k', '/mails/entries', 'read'],
  ['--waiting', '/mails/entries', 'read'],
] as const)('%s names the node %s and its missing permission %s', async (action, path, permission) => {
  await using server = await ServerFixture.start()
  await using zk = await connect(`127.0.0.1:${server.port}`)
  await new FifoQueue(zk, '/mails').put('job', { deduplicationKey: 'k' })
  await zk.setAcl(path, [{ perms: Perm.all & ~Perm[permission], scheme: 'world', id: 'anyone' }])
  const { code, error } = await queueCommand(server, `/mails ${action}`)
  expect([code, error]).toEqual([1, expect.stringContaining(`the permission ${permission} on ${path} `)])
})

test('the console restores no timed pause', async () => {
  await using server = await ServerFixture.start(ADMIN)
  await using zk = await connect(`127.0.0.1:${server.port}`, { auth: [{ scheme: 'digest', auth: LOGIN }] })
  const queue = new FifoQueue(zk, '/mails', { acl: CREATOR_ALL_ACL })
  const path = '/mails/_tskeeper_paused_for'
  await queue.pause({ durationMs: 3_600_000 })
  const { czxid } = (await zk.get(path)).stat
  await queue.resume()
  const visitor = await new ConsoleVisitor(server.consoleUrl).signIn()
  await visitor.post('identity', { user: 'app', password: 'secret' })
  expect((await visitor.ask(`api/restoration?path=${path}&zxid=${czxid}&part=0`)).status).toBe(409)
  expect((await visitor.post('restore', { path, zxid: Number(czxid), part: 0, mzxid: null })).status).toBe(409)
  expect(await zk.exists(path)).toBeNull()
})

test.each(['--pause', '--rate 1/s'])('%s refuses a node whose children are jobs', async (action) => {
  await using server = await ServerFixture.start()
  await using zk = await connect(`127.0.0.1:${server.port}`)
  await new FifoQueue(zk, '/mails').put('job')
  await zk.create('/kazoo/entry-100-0000000000', 'job', { withParents: true })
  for (const path of ['/kazoo', '/mails/entries']) {
    expect(await queueCommand(server, `${path} ${action}`)).toMatchObject({ code: 1, error: expect.stringContaining('are jobs') })
    expect(await zk.children(path)).toHaveLength(1)
  }
})

test('--discard works in a paused queue at its quota', async () => {
  await using server = await ServerFixture.start({ enforceQuota: true })
  await using zk = await connect(`127.0.0.1:${server.port}`)
  await zk.create('/mails')
  await zk.create('/zookeeper/quota/mails/zookeeper_limits', 'count=-1,bytes=-1=;countHardLimit=30', { withParents: true })
  await zk.create('/zookeeper/quota/mails/zookeeper_stats', 'count=1,bytes=0')
  const queue = new FifoQueue(zk, '/mails')
  await queue.put('bad')
  await (await queue.take()).fail({ reason: 'bad' })
  const fill = async (): Promise<unknown> => queue.put('job').then(fill)
  await expect(fill()).rejects.toMatchObject({ code: 'QUOTA_EXCEEDED' })
  await queue.pause()
  expect(await queueCommand(server, '/mails --discard all --yes')).toMatchObject({ code: 0, out: '1 job discarded\n' })
})

test.each([
  { perms: Perm.all, isBusy: false, isPaused: false },
  { perms: Perm.all, isBusy: true, isPaused: true },
  { perms: Perm.all, isBusy: false, isPaused: true },
  { perms: Perm.all & ~Perm.admin, isBusy: false, isPaused: true },
])('--cancel and --empty work in a limited queue at its quota: %o', async ({ perms, isBusy, isPaused }) => {
  await using server = await ServerFixture.start({ enforceQuota: true, 'acl.inherit': '/' })
  await using zk = await connect(`127.0.0.1:${server.port}`, { auth: [{ scheme: 'digest', auth: LOGIN }] })
  await zk.create('/mails', '', { acl: [{ perms, scheme: 'auth', id: '' }] })
  await zk.create('/zookeeper/quota/mails/zookeeper_limits', 'count=-1,bytes=-1=;countHardLimit=60', { withParents: true })
  await zk.create('/zookeeper/quota/mails/zookeeper_stats', 'count=1,bytes=0')
  const queue = new FifoQueue(zk, '/mails')
  const paths = [] as (string | null)[]
  const login = { TSKEEPER_AUTH: `digest ${LOGIN}` }
  await queue.put('first')
  await using _ = isBusy ? await queue.take() : null
  const fill = async (): Promise<unknown> => paths.push(await queue.put('job')) && fill()
  await expect(fill()).rejects.toMatchObject({ code: 'QUOTA_EXCEEDED' })
  await queue.setLimits({ runningMax: 1 })
  if (isPaused) await queue.pause()
  expect(await queueCommand(server, `/mails --cancel ${paths.at(-1)}`, login)).toMatchObject({ code: 0, error: '' })
  expect([(await queueCommand(server, '/mails --empty --yes', login)).code, await queue.size()]).toEqual([0, Number(isBusy)])
})

test.each([false, true])('--run-now needs the permission admin to copy password hashes, as it says: %s', async (isAdmin) => {
  await using server = await ServerFixture.start({ 'acl.inherit': '/' })
  await using zk = await connect(`127.0.0.1:${server.port}`, { auth: [{ scheme: 'digest', auth: LOGIN }] })
  await zk.create('/mails', '', { acl: [{ perms: isAdmin ? Perm.all : Perm.all & ~Perm.admin, scheme: 'auth', id: '' }] })
  const path = await new FifoQueue(zk, '/mails').put('job', { delayMs: 3_600_000 })
  const { code, error } = await queueCommand(server, `/mails --run-now ${path}`, { TSKEEPER_AUTH: `digest ${LOGIN}` })
  expect([code, error.includes('needs the permission admin')]).toEqual(isAdmin ? [0, false] : [1, true])
})

test.each(['failed', 'entries', 'taken', 'waiting'])('a tenant named %s is a queue like the others', async (name) => {
  await using server = await ServerFixture.start()
  await using zk = await connect(`127.0.0.1:${server.port}`)
  const paths = ['/hooks/acme', `/hooks/${name}`]
  for (const path of paths) {
    await failJobs(new FifoQueue(zk, path), 1)
    await new FifoQueue(zk, path).put('job')
  }
  const { queues } = JSON.parse((await queueCommand(server, '/hooks --json')).out)
  expect(queues).toMatchObject(paths.map((path) => ({ path, waiting: 1, failed: 1 })))
})

test.each([Perm.all, Perm.all & ~Perm.admin])(
  'strangers cannot change the pause of a queue with the permissions %i',
  async (perms) => {
    await using server = await ServerFixture.start()
    await using zk = await connect(`127.0.0.1:${server.port}`, { auth: [{ scheme: 'digest', auth: LOGIN }] })
    await using stranger = await connect(`127.0.0.1:${server.port}`)
    await new FifoQueue(zk, '/mails', { acl: [{ perms, scheme: 'auth', id: '' }] }).put('job')
    const refusal = { code: 1, error: expect.stringContaining('No permission for /mails') }
    expect(await queueCommand(server, '/mails --pause')).toMatchObject(refusal)
    expect((await queueCommand(server, '/mails --pause', { TSKEEPER_AUTH: `digest ${LOGIN}` })).code).toBe(0)
    expect(await queueCommand(server, '/mails --resume')).toMatchObject(refusal)
    await expect(stranger.create('/mails/_tskeeper_paused/child')).rejects.toMatchObject({ code: 'NO_AUTH' })
    await expect(stranger.setAcl('/mails/_tskeeper_paused', [{ perms: 0, scheme: 'world', id: 'anyone' }])).rejects.toMatchObject(
      {
        code: 'NO_AUTH',
      },
    )
    expect((await queueCommand(server, '/mails --resume', { TSKEEPER_AUTH: `digest ${LOGIN}` })).out).toBe('/mails is resumed\n')
  },
)

test('the console lists the queues below a path that the viewer may read, with their counts and pauses', async () => {
  await using server = await ServerFixture.start(ADMIN)
  await using zk = await connect(`127.0.0.1:${server.port}`, { auth: [{ scheme: 'digest', auth: LOGIN }] })
  await failJobs(new FifoQueue(zk, '/app/mails'), 1)
  for (const path of ['/app/mails/eu', '/app/secret/queue']) await new FifoQueue(zk, path).put('job')
  await new FifoQueue(zk, '/app/empty').pause()
  await zk.create('/app/blog/entries/first', '', { withParents: true })
  await zk.create('/app/flags/paused', 'true', { withParents: true })
  await zk.setAcl('/app/secret', CREATOR_ALL_ACL)
  const visitor = await new ConsoleVisitor(server.consoleUrl).signIn()
  expect(await visitor.read<RecipeSearchReply>('recipes', { path: '/app' })).toMatchObject({
    queues: [
      { path: '/app/empty', waiting: 0, isPaused: true },
      { path: '/app/mails', failed: 1, isPaused: false },
      { path: '/app/mails/eu', waiting: 1 },
    ],
    isIncomplete: true,
  })
})

test('the console says that restoring the node of a finished job runs it again', async () => {
  await using server = await ServerFixture.start(ADMIN)
  await using zk = await connect(`127.0.0.1:${server.port}`)
  await new FifoQueue(zk, '/mails').put('first')
  const { path } = await new FifoQueue(zk, '/mails').take()
  const again = path.replace(/\d$/, '7')
  const { stat } = await zk.createWithStat(again, 'job')
  await zk.delete(again)
  const visitor = await new ConsoleVisitor(server.consoleUrl).signIn()
  const { effect } = await visitor.read<RestorationReply>('restoration', { path: again, zxid: String(stat.czxid), part: '0' })
  expect(effect).toContain('brings back a job of the queue /mails')
})

test("the console shows the addresses of a service's instances, however large their payloads are", async () => {
  await using server = await ServerFixture.start(ADMIN)
  await using zk = await connect(`127.0.0.1:${server.port}`)
  const registry = new ServiceRegistry(zk, '/services')
  await using large = await registry.register('a"b', { address: '10.0.0.7', port: 80, payload: 'x'.repeat(100_000) })
  await using _named = await registry.register('a"b', { address: '::1', port: 81, payload: null, id: 'named' })
  await large.update({ isEnabled: false })
  const visitor = await new ConsoleVisitor(server.consoleUrl).signIn()
  const { service } = await visitor.read<RecipeReply>('recipe', { path: '/services/a"b' })
  expect(service?.instances).toMatchObject([
    { address: '[::1]:81', isEnabled: true },
    { address: '10.0.0.7:80', isEnabled: false },
  ])
  const { children } = await visitor.read<ChildrenReply>('children', { path: '/services/a"b' })
  expect(children.map(({ facts }) => facts?.address)).toEqual(['10.0.0.7:80', undefined])
})

test('at a parent, queue lists the queues below with their counts, pauses and limits, and refuses to change them', async () => {
  await using server = await ServerFixture.start(ADMIN)
  await using zk = await connect(`127.0.0.1:${server.port}`, { auth: [{ scheme: 'digest', auth: LOGIN }] })
  await failJobs(new FifoQueue(zk, '/app/mails'), 2)
  await new FifoQueue(zk, '/app/mails/eu').put('job', { delayMs: 3_600_000 })
  await new FifoQueue(zk, '/app/eu/\u202e').put('job')
  await zk.delete((await new FifoQueue(zk, '/app/done').put('job')) ?? '')
  await new FifoQueue(zk, '/app/done').pause()
  const limits = { runningMax: 5, rate: { count: 100, windowMs: 90_000 } }
  await new FifoQueue(zk, '/app/new').setLimits(limits)
  await zk.create('/app/blog/entries/first', '', { withParents: true })
  const table = [
    'QUEUE           WAITING  RUNNING  DELAYED  FAILED  PAUSED  LIMITS                   AGE',
    '/app/done       0        0        0        0       yes     -                        -',
    '/app/eu/\\u202e  1        0        0        0       -       -                        TIME',
    '/app/mails      0        0        0        2       -       -                        -',
    '/app/mails/eu   0        0        1        0       -       -                        -',
    '/app/new        0        0        0        0       -       5 running, 100 per 90 s  -',
    'total           1        0        1        2',
  ]
  for (const path of ['/app', '/']) {
    const { code, out, error } = await queueCommand(server, path)
    expect([code, out.replace(/[\d.]+ m?s$/m, 'TIME'), error]).toEqual([0, `${table.join('\n')}\n`, ''])
  }
  const json = JSON.parse((await queueCommand(server, '/app --json')).out)
  expect(json).toMatchObject({
    waiting: 1,
    failed: 2,
    isIncomplete: false,
    queues: [{ isPaused: true }, {}, { failed: 2 }, {}, { limits }],
  })
  json.queues[1].oldestAgeMs = expect.any(Number)
  const visitor = await new ConsoleVisitor(server.consoleUrl).signIn()
  expect((await visitor.read<RecipeSearchReply>('recipes', { path: '/app' })).queues).toMatchObject(json.queues)
  for (const action of ['--requeue all', '--discard all -y', '--empty -y', '--group a', '--waiting', '--rate 1/s', '--resume'])
    expect(await queueCommand(server, `/app ${action}`)).toEqual({
      code: 1,
      out: '',
      error: expect.stringContaining('  /app/mails\n'),
    })
  expect((await queueCommand(server, '/app/done')).error).toBe('')
  expect((await queueCommand(server, '/app/blog')).error).toContain('No queue was found below it')
  await zk.setAcl('/app/eu', CREATOR_ALL_ACL)
  await Promise.all(Array.from({ length: 50 }, (_, index) => new FifoQueue(zk, `/app/z/${index}`).put('job')))
  expect((await queueCommand(server, '/app --pause')).error).toMatch(/done\n(.*\n){49}and 4 more\nThe search left out/)
  expect(JSON.parse((await queueCommand(server, '/app --json')).out)).toMatchObject({
    isIncomplete: true,
    queues: { length: 54 },
  })
})

test('queue sets and removes each limit, and shows them as the console does', async () => {
  await using server = await ServerFixture.start(ADMIN)
  await using zk = await connect(`127.0.0.1:${server.port}`)
  const queue = new FifoQueue(zk, '/mails')
  expect((await queueCommand(server, '/mails --rate 5/s')).error).toContain('Check that')
  await queue.put('job')
  const out = '/mails is limited to 3 running, 5 per 1 s\n'
  expect(await queueCommand(server, '/mails --running-max 3')).toEqual({ code: 0, out, error: '' })
  const limits = { runningMax: 3, rate: { count: 100, windowMs: 60_000 } }
  expect([
    JSON.parse((await queueCommand(server, '/mails --rate 100/1m --json')).out),
    JSON.parse((await queueCommand(server, '/mails --json')).out),
    await inConsole(server, '/mails'),
    { limits: await queue.limits() },
  ]).toMatchObject([{ limits }, { limits }, { limits }, { limits }])
  expect((await queueCommand(server, '/mails')).out).toContain('\nlimits   3 running, 100 per 1 min\n')
  expect((await queueCommand(server, '/mails --rate none --running-max none')).out).toBe('/mails has no limits\n')
  expect((await zk.children('/mails')).sort()).toEqual(['entries', 'receipts'])
})

test('the command and the console show invalid limits, and the command corrects them', async () => {
  await using server = await ServerFixture.start(ADMIN)
  await using zk = await connect(`127.0.0.1:${server.port}`)
  await new FifoQueue(zk, '/mails').put('job')
  const invalidText = '{"runningMax":"2"}'
  await zk.create('/mails/_tskeeper_limits', invalidText)

  const { out } = await queueCommand(server, '/mails')
  expect(out).toContain(`limits   invalid, so no job starts\n         _tskeeper_limits holds '${invalidText}'`)
  expect((await queueCommand(server, '/')).out).toContain('invalid, so no job starts')
  expect(JSON.parse((await queueCommand(server, '/mails --json')).out)).toMatchObject({ limits: { invalidText } })
  expect(await inConsole(server, '/mails')).toMatchObject({ limits: { invalidText } })
  expect(await queueCommand(server, '/mails --rate 5/s')).toMatchObject({ code: 1, error: expect.stringContaining('Set both') })
  expect((await queueCommand(server, '/mails --running-max 2')).out).toBe('/mails is limited to 2 running\n')
})

test('queue shows, cancels and runs single jobs, and says why it cannot', async () => {
  await using server = await ServerFixture.start()
  await using zk = await connect(`127.0.0.1:${server.port}`)
  const queue = new DelayQueue(zk, '/mails')
  const put = (data: string, delayMs: number) => queue.put(data, { delayMs }).then((path) => jobIdOf(path) ?? '')
  const failed = await put('a', 0)
  const running = await put('b', 0)
  const waiting = await put('c', 0)
  const delayed = await put('d', 3_600_000)
  await (await queue.take()).fail({ reason: 'gone' })
  await queue.take()
  for (const [state, id] of Object.entries({ failed, running, waiting, delayed })) {
    expect(JSON.parse((await queueCommand(server, `/mails --job ${id} --json`)).out)).toMatchObject({ id, state })
    expect((await queueCommand(server, `/mails --job ${id}`)).out).toMatch(new RegExp(`^${id}  .*\n  state   ${state}\n`, 's'))
  }
  expect(await queueCommand(server, `/mails --cancel ${waiting} --cancel ${running} --cancel ${failed}`)).toEqual({
    code: 1,
    out: '1 job cancelled\n',
    error: `The job ${running} is running: --force also ends it\nThe job ${failed} has failed: --discard deletes it\n`,
  })
  for (const action of ['job', 'cancel', 'run-now'])
    expect(await queueCommand(server, `/mails --${action} ${waiting}`)).toMatchObject({
      code: 1,
      error: expect.stringContaining('has no job'),
    })
  const taking = queue.take()
  expect(await queueCommand(server, `/mails --run-now ${delayed}`)).toEqual({ code: 0, out: '1 job due\n', error: '' })
  expect(jobIdOf((await taking).path)).toBe(delayed)
})

test('--empty asks first, and leaves running and failed jobs', async () => {
  await using server = await ServerFixture.start()
  await using zk = await connect(`127.0.0.1:${server.port}`)
  const queue = new FifoQueue(zk, '/mails')
  await failJobs(queue, 1)
  await Promise.all(Array.from({ length: 70 }, (_, index) => queue.put('job', { delayMs: (index % 2) * 3_600_000 })))
  const running = await queue.take()
  expect(await queueCommand(server, '/mails --empty --json')).toMatchObject({ code: 1, error: expect.stringContaining('--yes') })
  expect(await queue.size()).toBe(70)
  const error = 'The queue still has 1 job: running, or added meanwhile\n'
  expect(await queueCommand(server, '/mails --empty --yes')).toEqual({ code: 0, out: '69 jobs cancelled\n', error })
  expect(await queue.jobCounts()).toMatchObject({ waiting: 0, delayed: 0, running: 1, failed: 1 })
  await running.acknowledge()
})

test.each(['--cancel', '--run-now'])('%s adds no open node to a protected queue', async (action) => {
  await using server = await ServerFixture.start()
  await using zk = await connect(`127.0.0.1:${server.port}`, { auth: [{ scheme: 'digest', auth: LOGIN }] })
  const path = await new FifoQueue(zk, '/mails', { acl: CREATOR_ALL_ACL }).put('job', { delayMs: 3_600_000 })
  expect(await queueCommand(server, `/mails ${action} ${path}`)).toMatchObject({
    code: 1,
    error: expect.stringContaining('No permission'),
  })
  expect((await queueCommand(server, `/mails ${action} ${path}`, { TSKEEPER_AUTH: `digest ${LOGIN}` })).code).toBe(0)
  const { acl } = await zk.getAcl('/mails')
  expect(await zk.exists('/mails/taken')).toBeNull()
  for (const name of await zk.children('/mails/entries')) expect((await zk.getAcl(`/mails/entries/${name}`)).acl).toEqual(acl)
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

test.each(['none', 'loseReplyTo', 'loseRequest'] as const)(
  '--requeue all returns each job once, with its data and in its order (loss: %s)',
  async (loss) => {
    await using server = await ServerFixture.start({ forceSync: 'no' })
    await using proxy = await new UnreliableProxy(server.port).listen()
    await using zk = await connect(`127.0.0.1:${server.port}`)
    const queue = new FifoQueue(zk, '/mails')
    const jobs = Array.from({ length: 150 }, (_, index) => `${index}`.padEnd(index % 50 < 3 ? 500_000 : 5))
    for (const [index, job] of jobs.entries()) {
      await queue.put(job)
      await (await queue.take()).fail(index % 2 === 0 ? { reason: 'no' } : {})
    }
    const lost = loss === 'none' ? null : proxy[loss](MULTI)
    expect(await queueCommand(proxy, '/mails --requeue all')).toEqual({ code: 0, out: '150 jobs requeued\n', error: '' })
    await lost
    expect([await queue.size(), await queue.failed.size(), await zk.children('/mails/failed/reasons')]).toEqual([150, 0, []])
    for (const job of jobs) {
      const { attempt, data } = await queue.take()
      expect([attempt, decodeText(data)]).toEqual([1, job])
    }
  },
)

test.each(['requeue', 'discard'])('--%s all leaves a job that a consumer of the failed jobs holds', async (action) => {
  await using server = await ServerFixture.start()
  await using zk = await connect(`127.0.0.1:${server.port}`)
  const queue = new FifoQueue(zk, '/mails')
  await failJobs(queue, 3)
  // The consumer comes after the command has looked for claims.
  let held: Promise<TakenEntry> | undefined
  const multi = vi.spyOn(ZooKeeper.prototype, 'multi').mockImplementationOnce(async function (this: ZooKeeper, operations) {
    await (held = queue.failed.take())
    return await this.multi(operations)
  })
  const { code, out, error } = await queueCommand(server, `/mails --${action} all --yes`).finally(() => multi.mockRestore())
  expect([code, out.slice(0, 6), error]).toEqual([1, '2 jobs', `Another client has taken the job ${(await held)?.id}\n`])
  await (await held)?.acknowledge()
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
  const queue = new FifoQueue(zk, '/mails', { acl: CREATOR_ALL_ACL })
  await failJobs(queue, 1)
  for (const line of ['/mails', '/mails --requeue all', '/mails --discard all --yes'])
    expect(await queueCommand(server, line)).toMatchObject({
      code: 1,
      error: expect.stringContaining('No permission for /mails'),
    })
  const requeue = async (job: string | undefined): Promise<void> => {
    await zk.delete('/mails/entries')
    const { code, out } = await queueCommand(server, `/mails --requeue ${job}`, { TSKEEPER_AUTH: `digest ${LOGIN}` })
    expect([code, out]).toEqual([0, '1 job requeued\n'])
    const entry = await queue.take()
    for (const path of ['/mails/entries', entry.path])
      expect((await zk.getAcl(path)).acl).toEqual((await zk.getAcl('/mails')).acl)
    await entry.fail()
  }
  await requeue('all')
  expect(await zk.exists('/mails/failed/taken')).toBeNull()
  await requeue((await queue.failures())[0]?.id)
  expect((await zk.getAcl('/mails/failed/taken')).acl).toEqual((await zk.getAcl('/mails')).acl)
})

test.each([
  ['/a /b', 1, 'Expected one path'],
  ['mails', 1, '"mails" is not the path'],
  ['/mails --failed --requeue all', 1, 'only one of'],
  ['/mails --pause --resume', 1, 'only one of --pause and --resume'],
  ['/mails --limit 5', 1, 'need one of --waiting'],
  ['/mails --waiting --limit 0', 1, '--limit is "0"'],
  ['/mails --waiting --after 17', 1, '--after is "17"'],
  ['/mails --rate 100', 1, '--rate is "100"'],
  ['/mails --rate 100/60', 1, '--rate is "100/60"'],
  ['/mails --running-max 0', 1, '--pause stops all jobs'],
  ['/mails --rate 1/s --pause', 1, 'only one of --pause and --rate'],
  ['/mails --cancel all', 1, '--empty cancels all jobs'],
  ['/mails --requeue order-17', 1, 'Give key=KEY'],
  ['/mails --job 17', 1, '--job is "17"'],
  ['/mails --job key=', 1, 'a key of 1 to 200 characters'],
  [`/mails --cancel key=${'k'.repeat(201)}`, 1, 'a key of 1 to 200 characters'],
  ['/mails --cancel order-17', 1, 'Give key=KEY'],
  ['/mails --empty --force', 1, '--force needs --cancel'],
  ['/mails --pause 10s', 1, 'give --pause --for 10s'],
  ['--pause 10 /mails', 1, 'give --pause --for 10s'],
  ['/mails --pause=10s', 1, 'give --pause --for 10s'],
  ['/mails --resume --for 10s', 1, '--for needs --pause'],
  ['/mails --pause --for 10', 1, '--for is "10"'],
  ['/mails --pause --for 0s', 1, '--for is "0s"'],
  ['/mails --pause --for 400d', 1, '--for is "400d"'],
  ['/missing', 0, '/missing does not exist'],
])('queue %s says what is wrong', async (line, code, message) => {
  await using server = await ServerFixture.start()
  expect(await queueCommand(server, line)).toMatchObject({ code, error: expect.stringContaining(message) })
})

test.each(['--requeue all', '--discard JOB'])('queue %s opens nothing for a user without admin', async (action) => {
  await using server = await ServerFixture.start()
  await using zk = await connect(`127.0.0.1:${server.port}`, { auth: [{ scheme: 'digest', auth: LOGIN }] })
  const acl = [{ perms: Perm.all & ~Perm.admin, scheme: 'auth', id: '' }]
  const queue = new FifoQueue(zk, '/mails', { acl })
  const login = { TSKEEPER_AUTH: `digest ${LOGIN}` }
  await failJobs(queue, 1)
  const { code, error } = await queueCommand(
    server,
    `/mails ${action.replace('JOB', (await queue.failures())[0]?.id ?? '')}`,
    login,
  )
  expect([code, error]).toEqual([1, expect.stringContaining('needs the permission admin')])
  expect((await queueCommand(server, '/mails --discard all --yes', login)).out).toBe('1 job discarded\n')
  expect((await zk.children('/mails/failed')).sort()).toEqual(['entries', 'reasons'])
})
