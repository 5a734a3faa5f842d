// Tests the programs of examples/master-worker while the test kills them and cuts a worker's connection. Every task must be done,
// and no result may be accepted twice. The test also creates some of the nodes by hand, as a user of the shell would.

import { connect, decodeText, type ZooKeeper } from '@tskeeper/client'
import { startServer, type TestServer } from '@tskeeper/testing'
import { expect, test, vi } from 'vitest'
import { RawOp } from '../../support/raw-records.ts'
import { fourLetterWord } from '../../support/server-process.ts'
import { TcpProxy } from '../../support/tcp-proxy.ts'
import { UnreliableProxy } from '../../support/unreliable-proxy.ts'
import { until } from '../../support/waiting.ts'
import { Program } from './program.ts'

// On a busy machine programs start slowly and sessions expire. No wait below has a limit of its own; this one only ends tests
// that hang.
vi.setConfig({ testTimeout: 240_000 })

// These sessions survive the pauses of a busy machine, unless the test kills or disconnects their owners.
const SESSION_MS = '4000'
const LONG_SESSION_MS = '60000'
/** A worker with this time for a task never finishes one. */
const FOREVER_MS = '3600000'

const OPTIONS = { properties: { tickTime: 200, maxSessionTimeout: LONG_SESSION_MS, extendedTypesEnabled: 'true' } }
const connectTo = (server: TestServer): Promise<ZooKeeper> =>
  connect(`127.0.0.1:${server.port}`, { deadlineMs: 60_000, sessionTimeoutMs: Number(LONG_SESSION_MS) })

const commandsOf = (batch: string, count: number): string[] => Array.from({ length: count }, (_, index) => `${batch} ${index}`)

const master = (server: TestServer, name: string): Program =>
  new Program(server.port, { file: 'master-worker/master.mjs', SESSION_MS }, name)
const worker = (port: number, name: string, WORK_MS = '20'): Program =>
  new Program(port, { file: 'master-worker/worker.mjs', SESSION_MS, WORK_MS }, name)
const client = (server: TestServer, commands: readonly string[]): Program =>
  new Program(server.port, { file: 'master-worker/client.mjs', SESSION_MS: LONG_SESSION_MS }, ...commands)

/** The sequence of each task's statuses. Versions that were replaced before the test could read them are missing. */
class StatusHistory {
  readonly byTask: Map<string, string[]> = new Map()
  readonly #zk: ZooKeeper
  readonly #reads: Promise<void>[] = []

  constructor(zk: ZooKeeper) {
    this.#zk = zk
  }

  async follow(): Promise<void> {
    await this.#zk.addWatch('/tasks', 'persistent-recursive', ({ type, path }) => {
      if (path.endsWith('/status') && (type === 'created' || type === 'changed')) this.#reads.push(this.#read(path))
    })
  }

  async #read(path: string): Promise<void> {
    const { data, stat } = await this.#zk.get(path)
    const history = this.byTask.get(path) ?? []
    history[stat.version] = decodeText(data)
    this.byTask.set(path, history)
  }

  /** Resolves when all changes before the call are known. */
  async catchUp(): Promise<void> {
    await this.#zk.sync()
    await Promise.all(this.#reads)
  }

  /** The tasks with this current status. */
  async having(status: string): Promise<string[]> {
    await this.catchUp()
    return [...this.byTask].flatMap(([path, history]) => (history.at(-1) === status ? [path] : []))
  }
}

/** Waits until a worker appears or disappears. */
async function untilThere(zk: ZooKeeper, name: string, isThere: boolean): Promise<void> {
  for await (const { value } of zk.observe(`/workers/${name}`)) if ((value !== null) === isThere) break
}

test('a master stays the master although it loses the replies to its election and to a check of its role', async () => {
  await using server = await startServer(OPTIONS)
  await using proxy = await new UnreliableProxy(server.port).listen()
  await using zk = await connectTo(server)
  const proxyPort = proxy.port
  // The process becomes the master, but loses that reply. With `retryWrites` it learns the result without a read.
  const lostAtFirst = proxy.loseReplyTo(RawOp.multi)
  using active = new Program(proxyPort, { file: 'master-worker/master.mjs', SESSION_MS: LONG_SESSION_MS }, 'master')
  await active.says('master is the master of epoch 1')
  await lostAtFirst
  // Another master starts a new epoch, so an assignment is refused, and the answer with the current epoch gets lost.
  await zk.set('/epoch', 'somebody')
  const lostAtLast = proxy.loseReplyTo(RawOp.getData)
  using busy = worker(server.port, 'worker')
  using asking = client(server, ['the task'])
  await active.says('master is the master of epoch 2')
  await lostAtLast
  expect(await asking.end()).toEqual(['the task: done by worker'])
  expect(active.lines.filter((line) => line.endsWith('is a backup'))).toEqual([])
  expect(busy.lines).toContain('worker is there')
})

test('a client that loses its session with the reply to a new task submits that task once, and continues', async () => {
  await using server = await startServer(OPTIONS)
  await using proxy = await new UnreliableProxy(server.port).listen()
  await using zk = await connectTo(server)
  const sessionCount = async (): Promise<number> =>
    Number(/global_sessions\s+(\d+)/.exec(await fourLetterWord(server.port, 'mntr'))?.[1])
  // The client checks the four directories before it creates its task.
  const lost = proxy.loseReplyTo(RawOp.create2, 4)
  using asking = new Program(proxy.port, { file: 'master-worker/client.mjs', SESSION_MS }, 'first task')
  await lost
  proxy.block()
  expect(await zk.children('/tasks')).toHaveLength(1)
  await until(async () => (await sessionCount()) === 1)
  proxy.unblock()
  using active = master(server, 'master1.example.com:2223')
  using busy = worker(server.port, 'worker1.example.com')
  expect(await asking.end()).toEqual(['first task: done by worker1.example.com'])
  expect(await zk.children('/tasks')).toHaveLength(1)
  expect([active.errors, busy.errors]).toEqual(['', ''])
})

test('master, worker and connection die while tasks flow; every task is done, none accepted twice', async () => {
  const batches = [commandsOf('held', 6), commandsOf('flowing', 54), commandsOf('cut off', 12)] as const
  await using server = await startServer(OPTIONS)
  await using proxy = await TcpProxy.start(server.port)
  await using zk = await connectTo(server)
  using active = master(server, 'master1.example.com:2223')
  await active.says(/is the master of epoch/)
  using backup = master(server, 'master2.example.com:2223')
  await backup.says('master2.example.com:2223 is a backup')
  const statuses = new StatusHistory(zk)
  await statuses.follow()

  // The first worker is alone when it gets its tasks, and still has them when the test kills it: it never finishes one.
  using first = worker(server.port, 'worker1.example.com', FOREVER_MS)
  await first.says(/is there$/)
  using holding = client(server, batches[0])
  const ofFirst = 'assigned to worker1.example.com'
  await until(async () => (await statuses.having(ofFirst)).length === batches[0].length)
  using second = worker(proxy.port, 'worker2.example.com')
  using third = worker(server.port, 'worker3.example.com')
  const others = [second, third]
  await Promise.all(others.map((each) => each.says(/is there$/)))
  const accepted = (): string[] => others.flatMap(({ lines }) => lines.filter((line) => line.startsWith('accepted ')))

  using flowing = client(server, batches[1])
  await until(() => accepted().length >= 3)
  active.kill()
  await until(() => accepted().length >= 8)
  proxy.cut()
  await until(() => accepted().length >= 12)
  first.kill()
  await backup.says(/^master2\.example\.com:2223 is the master of epoch \d+$/)
  await until(async () => (await statuses.having(ofFirst)).length === 0)
  // A worker that is disconnected until its session ends returns, finds that others have its tasks, and continues.
  proxy.isClosed = true
  proxy.cut()
  using cutOff = client(server, batches[2])
  await untilThere(zk, 'worker2.example.com', false)
  proxy.isClosed = false
  await untilThere(zk, 'worker2.example.com', true)

  const done = (await Promise.all([holding.end(), flowing.end(), cutOff.end()])).flat()
  expect(done.map((line) => line.replace(/: done by worker[23]\.example\.com$/, '')).toSorted()).toEqual(
    batches.flat().toSorted(),
  )
  const commands = accepted().map((line) => line.replace(/^accepted .*: /, ''))
  expect(new Set(commands).size).toBe(commands.length)
  // The status of a finished task never changes again.
  await statuses.catchUp()
  expect(statuses.byTask.size).toBe(batches.flat().length)
  for (const history of statuses.byTask.values()) {
    expect(history.filter((status) => status.startsWith('done'))).toHaveLength(1)
    expect(history.at(-1)).toMatch(/^done by worker[23]\.example\.com$/)
  }
  expect([first.lines, backup.errors, second.errors, third.errors]).toEqual([['worker1.example.com is there'], '', '', ''])
})

test('a former master cannot assign tasks, even if it believes that it is the master', async () => {
  await using server = await startServer(OPTIONS)
  await using former = await connectTo(server)
  for (const path of ['/epoch', '/assign', '/assign/worker1.example.com', '/tasks']) await former.create(path)
  const epochOf = async (zk: ZooKeeper, name: string): Promise<number> => {
    const [, epoch] = await zk.transaction().create('/master', name, { mode: 'ephemeral' }).set('/epoch', name).commit()
    return epoch?.type === 'set' ? epoch.stat.version : -1
  }
  const old = await epochOf(former, 'master1.example.com:2223')
  await former.delete('/master')
  await using next = await connectTo(server)
  expect(await epochOf(next, 'master2.example.com:2223')).toBe(old + 1)
  const assignment = former.transaction().check('/epoch', old).create('/assign/worker1.example.com/task-0000000000', '0')
  await expect(assignment.commit()).rejects.toMatchObject({ code: 'BAD_VERSION', failedIndex: 0 })
  expect(await next.children('/assign/worker1.example.com')).toEqual([])
})

test('the nodes of the system notify their watchers of each step', async () => {
  await using server = await startServer(OPTIONS)
  await using zk = await connectTo(server)
  const events: string[] = []
  const note = ({ type, path }: { type: string; path: string }): void => void events.push(`${type} ${path}`)
  expect(await zk.create('/master', 'master2.example.com:223', { mode: 'ephemeral' })).toBe('/master')
  for (const path of ['/workers', '/tasks', '/assign']) expect(await zk.create(path, '')).toBe(path)
  expect(await zk.children('/workers', { watch: note })).toEqual([])
  expect(await zk.children('/tasks', { watch: note })).toEqual([])
  const worker = 'worker1.example.com'
  await zk.create(`/workers/${worker}`, `${worker}:2224`, { mode: 'ephemeral' })
  expect(await zk.create(`/assign/${worker}`, '')).toBe(`/assign/${worker}`)
  expect(await zk.children(`/assign/${worker}`, { watch: note })).toEqual([])
  expect(await zk.create('/tasks/task-', 'cmd', { mode: 'persistent-sequential' })).toBe('/tasks/task-0000000000')
  await zk.create(`/assign/${worker}/task-0000000000`, '')
  await zk.sync()
  expect(events).toEqual(['children /workers', 'children /tasks', `children /assign/${worker}`])
})

test('a status must be created before it is set, and gives the client the result of its task', async () => {
  await using server = await startServer(OPTIONS)
  await using zk = await connectTo(server)
  await zk.create('/tasks/task-', 'cmd', { mode: 'persistent-sequential', withParents: true })
  const status = '/tasks/task-0000000000/status'
  await expect(zk.set(status, 'done')).rejects.toMatchObject({ code: 'NO_NODE', path: status })
  await zk.create(status, '')
  await zk.set(status, 'done')
  expect(decodeText((await zk.get('/tasks/task-0000000000')).data)).toBe('cmd')
  expect(decodeText((await zk.get(status)).data)).toBe('done')
})
