// Uses the servers, recipes and shell of the previous release to write the files for tests/integration/protocol/data-formats.test.ts:
//
//   node scripts/generate-data-fixtures.ts BUILT_CHECKOUT VERSION

import { execFileSync, spawn } from 'node:child_process'
import {
  appendFileSync,
  cpSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import { createRequire } from 'node:module'
import { basename, join, resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { parseEnv } from 'node:util'
import type { ZooKeeper } from '@tskeeper/client'
import { programOf } from '@tskeeper/harness/server-setup'
import { ConsoleVisitor } from '../tests/support/console-visitor.ts'
import { ProcessEnsemble, SUPER_IDENTITY } from '../tests/support/process-ensemble.ts'
import { withQueueFallback } from '../tests/support/queue-fallback.ts'
import { RawClient, RawCreateMode } from '../tests/support/raw-client.ts'
import { keeperOps, RawKeeper } from '../tests/support/raw-keeper.ts'
import {
  createServerDirectory,
  freePort,
  launchServer,
  removeServerDirectory,
  type ServerProcess,
  startServer,
} from '../tests/support/server-process.ts'
import { type ProxyLink, TcpProxy } from '../tests/support/tcp-proxy.ts'
import { until } from '../tests/support/waiting.ts'

const [path, version] = process.argv.slice(2)
if (path === undefined || version === undefined) throw new Error('usage: generate-data-fixtures.ts BUILT_CHECKOUT VERSION')
const checkout = resolve(path)
const program = programOf(checkout)
const load = createRequire(join(checkout, 'package.json'))
const { CREATOR_ALL_ACL, connect } = load('tskeeper/client') as typeof import('@tskeeper/client')
const {
  AtomicCounter,
  Barrier,
  Configuration,
  FifoQueue,
  GiveBackError,
  LeaderLatch,
  Lock,
  Partitioner,
  PriorityQueue,
  ScheduledJob,
  textCodec,
} = load('tskeeper/recipes') as typeof import('@tskeeper/recipes')
const target = fileURLToPath(new URL(`../packages/storage/test/golden/${version}`, import.meta.url))
/** Several small logs and snapshots. */
const config = {
  snapCount: 10,
  preAllocSize: 8,
  extendedTypesEnabled: 'true',
  forceSnapshotSync: 'true',
  'keeper.extensions': 'true',
  maxSessionTimeout: 40_000,
  enforceQuota: 'true',
}
const MEMBERS = [{ target: 'ours' }, { target: 'ours' }, { target: 'ours' }] as const
/** The longest that the protocol allows: 34 years. */
const TTL_MS = 2 ** 40 - 1
const HOUR_MS = 3_600_000
/** Servers update `tskeeper.alive` once a second. */
const HEARTBEATS_MS = 2500
/** For sessions that must still be open while a test reads their nodes. */
const LASTING = { sessionTimeoutMs: 40_000 }
/** `tskeeper lock` stores the host's name, which must not get into the repository. */
const NEUTRAL_HOST =
  "data:text/javascript,import os from 'node:os'; import m from 'node:module'; os.hostname = () => 'example'; m.syncBuiltinESMExports()"

/** Copies a data directory to the fixtures. Its notes name the temporary path, which says something about this machine. */
function keep(data: string, name: string): void {
  const copy = join(target, name)
  cpSync(data, copy, { recursive: true })
  for (const file of readdirSync(copy, { recursive: true, encoding: 'utf8' }).map((each) => join(copy, each)))
    if (/(README\.txt|journal\.\d+)$/.test(file))
      writeFileSync(file, readFileSync(file, 'utf8').replaceAll(data, '/var/lib/tskeeper'))
}

async function withClient(port: number, work: (zk: ZooKeeper) => Promise<unknown>): Promise<void> {
  const zk = await connect(`127.0.0.1:${port}`, { auth: [{ scheme: 'digest', auth: 'user:secret' }] })
  await work(zk)
  await zk.close()
}

async function fill(zk: ZooKeeper): Promise<void> {
  await zk.create('/plain', 'one')
  await zk.create('/plain/child', 'two')
  for (let i = 0; i < 2; i++) await zk.create('/plain/queue-', '', { mode: 'persistent-sequential' })
  await zk.set('/plain', 'three')
  await zk.create('/lasting', 'ttl', { mode: 'ttl', ttlMs: TTL_MS })
  await zk.create('/closed', 'private', { acl: CREATOR_ALL_ACL })
  await zk.create('/zookeeper/quota/plain', '')
  await zk.create('/zookeeper/quota/plain/zookeeper_limits', 'count=100,bytes=-1')
  await zk.create('/zookeeper/quota/plain/zookeeper_stats', 'count=0,bytes=0')
  await zk.transaction().set('/plain', 'four').create('/more', '0').commit()
  for (const value of ['1', '2', '3']) await zk.set('/more', value)
  await zk.create('/numbered', '')
  await zk.create('/numbered/job-', 'open', { mode: 'persistent-sequential' })
  for (let i = 0; i < 2; i++) await zk.delete(await zk.create('/numbered/job-', '', { mode: 'persistent-sequential' }))
  // The client pins a container when it gives it its first value.
  await zk.create('/pinned', '', { mode: 'container' })
  await zk.create('/pinned/child', '')
  await zk.set('/pinned', 'kept')
  await zk.delete('/pinned/child')
  await useRecipes(zk)
  await zk.create('/gone', '', { mode: 'ephemeral' })
}

async function useRecipes(zk: ZooKeeper): Promise<void> {
  // A recipe pins a container when it writes to it.
  for (const name of ['/limits', '/visits', '/gate']) await zk.create(name, '', { mode: 'container' })
  await new Configuration(zk, '/limits', textCodec).publish('ten')
  await new AtomicCounter(zk, '/visits').add(7n)
  await new Barrier(zk, '/gate').shut()

  const queue = new FifoQueue(zk, '/mails')
  for (const text of ['failed', 'retried', 'released', 'new']) await queue.put(text)
  const failed = await queue.take()
  const retried = await queue.take()
  const released = await queue.take()
  await failed.fail()
  await retried.retry({ delayMs: 0 })
  await released.release()

  const orders = new FifoQueue(zk, '/orders')
  for (const text of ['refused', 'waiting']) await orders.put(text, { deduplicationKey: `order ${text}` })
  await (await orders.take()).fail({ reason: 'out of stock' })

  const reminders = new FifoQueue(zk, '/reminders')
  await reminders.put('distant', { delayMs: TTL_MS, deduplicationKey: 'distant' })
  await reminders.put('due', { delayMs: 1000 })
  const alarms = new PriorityQueue(zk, '/alarms')
  await alarms.put('distant', { priority: 1, delayMs: TTL_MS, deduplicationKey: 'distant' })
  await alarms.put('plain', { priority: 9 })
  await alarms.put('due', { priority: 5, delayMs: 1000 })

  const invoices = new FifoQueue(zk, '/invoices')
  await invoices.put('held')
  await invoices.pause()

  // The admissions store the latest claim in another way than the earlier ones, so there are two.
  const hooks = new FifoQueue(zk, '/hooks')
  await hooks.setLimits({ runningMax: 5, rate: { count: 3, windowMs: HOUR_MS } })
  for (const text of ['first', 'second', 'third', 'fourth']) await hooks.put(text)
  for (let i = 0; i < 2; i++) await (await hooks.take()).acknowledge()
  await giveJobBack(zk)
  await pauseForHour(zk)
  await storeAgedJobs(zk)

  const shutdown = new AbortController()
  await new ScheduledJob(zk, '/reports', { schedule: 1000, missed: 'make-up' }).run(() => shutdown.abort(), {
    signal: shutdown.signal,
  })
}

async function giveJobBack(zk: ZooKeeper): Promise<void> {
  const queue = new FifoQueue(zk, '/callbacks')
  await queue.put('postponed')
  const shutdown = new AbortController()
  const postpone = (): never => {
    throw new GiveBackError({ delayMs: TTL_MS })
  }
  const worker = queue.process(postpone, { signal: shutdown.signal })
  await until(async () => (await queue.jobCounts()).delayed === 1)
  shutdown.abort()
  await worker
}

async function pauseForHour(zk: ZooKeeper): Promise<void> {
  const queue = new FifoQueue(zk, '/throttled')
  await queue.put('held')
  await queue.pause({ durationMs: HOUR_MS })
}

/** Jobs with keys, whose ids tell when they were first due. `/aged-times` has those times, as the release itself reported them. */
async function storeAgedJobs(zk: ZooKeeper): Promise<void> {
  const queue = new FifoQueue(zk, '/aged')
  await queue.put('retried', { deduplicationKey: 'retried' })
  const retried = await queue.take()
  await retried.retry({ delayMs: HOUR_MS })
  await queue.put('delayed', { deduplicationKey: 'delayed', delayMs: HOUR_MS })

  const source = new FifoQueue(zk, '/first-stage')
  await source.put('finished')
  const stage = await source.take()
  stage.attachPut(queue, 'attached', { deduplicationKey: 'attached' })
  await stage.acknowledge()

  const dueTimes: Record<string, number | null> = {}
  for (const deduplicationKey of ['retried', 'delayed', 'attached']) {
    const job = await queue.job({ deduplicationKey })
    if (job === null || job.state === 'failed') throw new Error(`the job with the key ${deduplicationKey} is not in /aged`)
    dueTimes[deduplicationKey] = job.firstDueMs
  }
  await zk.create('/aged-times', JSON.stringify(dueTimes))
}

/** Writes that change nothing are logged as checks, alone and in a multi. */
async function useKeeper(port: number): Promise<void> {
  const keeper = new RawKeeper(await RawClient.connect('127.0.0.1', port))
  if ((await keeper.flags()) === null) throw new Error("the server does not offer Keeper's extensions")
  await keeper.client.create('/table', 'first')
  const idle = [keeperOps.createIfNotExists('/table', 'ignored'), keeperOps.tryRemove('/absent')]
  for (const part of idle) await keeper.ask(part)
  await keeper.multi(...idle, keeperOps.checkNotExists('/absent'), keeperOps.set('/table', 'second'))
  await keeper.client.close()
}

/** Leaves an open session whose resumption, with a longer timeout, is in the log. */
async function moveSession(fromPort: number, toPort: number): Promise<void> {
  const old = await RawClient.connect('127.0.0.1', fromPort)
  // The node holds the password, with which a test resumes the session.
  await old.create('/held', old.password, RawCreateMode.ephemeral)
  old.destroy()
  const moved = await RawClient.connect('127.0.0.1', toPort, {
    sessionId: old.sessionId,
    password: old.password,
    timeoutMs: 40_000,
  })
  moved.destroy()
}

/** Passes on requests up to the first one that contains `mark`. */
class StoppingProxy extends TcpProxy {
  private readonly mark: Buffer

  constructor(port: number, mark: Buffer) {
    super(port)
    this.mark = mark
  }

  protected override relay({ client, server }: ProxyLink): void {
    server.pipe(client)
    client.on('data', (chunk: Buffer) => {
      server.write(chunk)
      if (chunk.includes(this.mark)) client.pause()
    })
  }
}

/** Kills a `create -p` while the new parent still has its temporary ACL entry. */
async function interruptShell(port: number): Promise<void> {
  await using proxy = await new StoppingProxy(port, Buffer.from('0001001e', 'hex')).listen()
  const words = ['shell', '-server', proxy.address, 'create', '-p', '/unfinished/child', 'text', 'world:anyone:r']
  const shell = spawn(process.execPath, [program, ...words], { stdio: 'inherit' })
  await withClient(port, (zk) => until(async () => (await zk.exists('/unfinished')) !== null))
  shell.kill('SIGKILL')
}

/** Under a full quota on bytes, a claim has no data. It lasts as long as the returned client. */
async function claimAtQuota(port: number): Promise<ZooKeeper> {
  const zk = await connect(`127.0.0.1:${port}`, LASTING)
  const queue = new FifoQueue(zk, '/full')
  for (const text of ['claimed', 'free']) await queue.put(text)
  execFileSync(process.execPath, [program, 'shell', '-server', `127.0.0.1:${port}`, 'setquota', '-B', '20', '/full'])
  await queue.take()
  return zk
}

/** In the fallback, a producer loses the race for its key, and lines up. A proxy then stalls it, so its place stays. */
async function lineUpProducer(zk: ZooKeeper, port: number): Promise<void> {
  const put = (client: ZooKeeper, deduplicationKey: string) => new FifoQueue(client, '/keyed').put('job', { deduplicationKey })
  class OvertakingProxy extends TcpProxy {
    protected override relay({ client, server }: ProxyLink): void {
      server.pipe(client)
      client.on('data', (chunk: Buffer) => {
        if (chunk.includes('key=stalled=')) void put(zk, 'second').then(() => server.write(chunk))
        else server.write(chunk)
      })
    }
  }
  await put(zk, 'first')
  const stopping = await new StoppingProxy(port, Buffer.from('-lock-')).listen()
  const { address } = await new OvertakingProxy(stopping.port).listen()
  put(withQueueFallback(await connect(address, LASTING)), 'stalled').catch(() => undefined)
  await until(async () => (await zk.children('/keyed/receipts')).some((name) => name.includes('-lock-')))
}

/** The ephemeral nodes of programs that still run when their server stops. */
async function stopAmidWork(): Promise<void> {
  const server = await startServer({ target: 'ours', checkout, config: { ...config, snapCount: 1000 } })
  const zk = await connect(`127.0.0.1:${server.port}`, { ...LASTING, name: 'billing-7f9c' })
  await new Lock(zk, '/named/lock').acquire()
  await new LeaderLatch(zk, '/named/leader').whenLeading()
  const renders = new FifoQueue(zk, '/renders')
  for (const text of ['claimed', 'free']) await renders.put(text)
  await renders.take()
  new Partitioner(zk, '/inboxes', ['a', 'b'], { id: 'old' }).run(() => undefined).catch(() => undefined)
  await until(async () => (await zk.children('/inboxes/shards').catch(() => [])).length === 2)
  await lineUpProducer(zk, server.port)
  const encodings = new FifoQueue(zk, '/encodings')
  await encodings.setLimits({ runningMax: 2 })
  for (const text of ['claimed', 'second', 'third']) await encodings.put(text)
  await encodings.take()
  // A worker waits in a node only in the fallback.
  const idle = new FifoQueue(withQueueFallback(zk), '/idle')
  idle.process(() => undefined, { concurrency: 2 }).catch(() => undefined)
  await until(async () => (await zk.children('/idle/waiting').catch(() => [])).length === 1)
  await server.stop()
  keep(join(server.directory, 'data'), 'busy')
  removeServerDirectory(server.directory)
}

/** The returned function runs a command against the admin port. */
async function startWithAdmin(isMember = false): Promise<[ServerProcess, (...words: string[]) => void]> {
  const port = await freePort()
  const admin = { 'admin.enableServer': 'true', 'admin.serverAddress': '127.0.0.1', 'admin.serverPort': port }
  const directory = createServerDirectory()
  const member = {
    initLimit: 20,
    syncLimit: 6,
    standaloneEnabled: 'false',
    'server.1': `127.0.0.1:${await freePort()}:${await freePort()}`,
  }
  if (isMember) {
    mkdirSync(join(directory, 'data'))
    writeFileSync(join(directory, 'data/myid'), '1\n')
  }
  const server = await startServer({
    target: 'ours',
    checkout,
    directory,
    config: { ...config, ...admin, ...(isMember ? member : {}) },
  })
  const flags = ['--admin', `127.0.0.1:${port}`, '--auth', 'digest user:secret']
  return [server, (...words) => void execFileSync(process.execPath, [program, ...words, ...flags], { cwd: target })]
}

/** The files outside `version-2`: the record of a sign-out from the console, and that of a relative `dataDir`. */
async function writeRecords(): Promise<void> {
  const port = await freePort()
  const admin = { 'admin.enableServer': 'true', 'admin.serverAddress': '127.0.0.1', 'admin.serverPort': port }
  const server = await startServer({
    target: 'ours',
    checkout,
    config: { ...admin, 'console.password': 'secret', dataDir: 'data' },
  })
  const visitor = await new ConsoleVisitor(`http://127.0.0.1:${port}/console/`).signIn('secret')
  await visitor.post('sign-out')
  await server.stop()
  cpSync(join(server.directory, 'data/console-sign-outs.json'), join(target, 'records/console-sign-outs.json'))
  const location = readFileSync(join(server.directory, 'zoo.cfg.location'), 'utf8')
  writeFileSync(join(target, 'records/zoo.cfg.location'), location.replaceAll(server.directory, '/var/lib/tskeeper'))
  removeServerDirectory(server.directory)
}

/** The second server has lost the data of the first, so its backup marks the first backup to be kept. */
async function backUpAcrossLoss(): Promise<void> {
  mkdirSync(join(target, 'backups'))
  for (const work of [fill, async () => {}]) {
    const [server, run] = await startWithAdmin()
    await withClient(server.port, work)
    run('backup', 'backups', '--keep', '1')
    await server.stop()
    removeServerDirectory(server.directory)
  }
}

/** Restores a backup with an open session into a new ensemble of one, which skips epochs. The session's node holds its password. */
async function restoreIntoNewEnsemble(): Promise<void> {
  const [lost, runOnLost] = await startWithAdmin()
  const [next, runOnNext] = await startWithAdmin(true)
  const client = await RawClient.connect('127.0.0.1', lost.port, { timeoutMs: 40_000 })
  await client.create('/held', client.password, RawCreateMode.ephemeral)
  client.destroy()
  const backup = join(lost.directory, 'backup.snap')
  runOnLost('backup', backup)
  runOnNext('restore', backup, '--yes')
  await Promise.all([lost.stop(), next.stop()])
  keep(join(next.directory, 'data'), 'restored-1')
  for (const { directory } of [lost, next]) removeServerDirectory(directory)
}

/** An ensemble from `init --from` elects a leader, and stops before its restore. */
async function awaitRestore(): Promise<void> {
  const site = createServerDirectory('awaiting')
  const ports = await Promise.all(Array.from({ length: 12 }, freePort))
  const ids = [1, 2, 3]
  const members = ids.map((id) => `127.0.0.1:${ports.slice(4 * id - 4, 4 * id).join(':')}`).join()
  const env = { ...process.env }
  const run = (line: string): void => void execFileSync(process.execPath, [program, ...line.split(' ')], { cwd: site, env })
  run(`init lost --members ${members}`)
  appendFileSync(join(site, 'lost/server-1/zoo.cfg'), 'preAllocSize=8\n')
  run(`init new --members ${members} --from lost/server-1/zoo.cfg`)
  Object.assign(env, parseEnv(readFileSync(join(site, 'new/admin.env'), 'utf8')))
  const folderOf = (id: number): string => join(site, `new/server-${id}`)
  const voters = await Promise.all(
    ids.map((id) =>
      launchServer({ target: 'ours', checkout, directory: folderOf(id), port: ports[4 * id - 4] ?? 0, keepsConfig: true }),
    ),
  )
  run('status --wait')
  await sleep(HEARTBEATS_MS)
  await Promise.all(voters.map((voter) => voter.stop()))
  for (const id of ids) keep(join(folderOf(id), 'data'), `awaiting/server-${id}`)
  removeServerDirectory(site)
}

/** Puts the files of `alone` under a running server. A standalone server saves its own tree, and a member sets those files aside. */
async function swapFiles(kind: 'saved' | 'swapped'): Promise<void> {
  const [server] = await startWithAdmin(kind === 'swapped')
  await withClient(server.port, (zk) => zk.create('/plain', 'own'))
  const data = join(server.directory, 'data')
  cpSync(join(target, 'alone/version-2'), join(server.directory, 'copy'), { recursive: true })
  renameSync(join(data, 'version-2'), join(server.directory, 'former'))
  renameSync(join(server.directory, 'copy'), join(data, 'version-2'))
  await until(() => server.log().includes(`-${kind}`))
  await server.stop()
  keep(data, kind)
  removeServerDirectory(server.directory)
}

/** Empties the newest log of a running member, which repairs its files and sets that log aside as `damaged`. */
async function damageLog(member: ServerProcess): Promise<void> {
  const folder = join(member.directory, 'data/version-2')
  const zxids = readdirSync(folder).flatMap((name) => (name.startsWith('log.') ? Number.parseInt(name.slice(4), 16) : []))
  truncateSync(join(folder, `log.${Math.max(...zxids).toString(16)}`), 20)
  await until(() => member.log().includes('The disk has all data again'))
}

/** Member 1 starts without its epochs and without a leader, and so records that its disk belongs to no member. */
async function loseEpochs(ensemble: ProcessEnsemble): Promise<void> {
  const data = join(ensemble.serverDirectory(1), 'data')
  for (const name of ['diskRecord', 'acceptedEpoch']) writeFileSync(join(data, 'version-2', name), '')
  await ensemble.launch(1)
  await until(() => readFileSync(join(data, 'version-2/memberId'), 'utf8') === '-1\n')
  await ensemble.stop(1)
  keep(data, 'disowned-1')
  rmSync(join(target, 'disowned-1/set-aside'), { recursive: true, force: true })
}

/** Adds the archive 4 to an ensemble, and replaces member 3. `server-3` is the disk of the old machine. */
async function changeMembers(): Promise<void> {
  const site = createServerDirectory('members')
  const env = { ...process.env }
  const run = (line: string): void => void execFileSync(process.execPath, [program, ...line.split(' ')], { cwd: site, env })
  const ports = await Promise.all(Array.from({ length: 20 }, freePort))
  const address = (slot: number): string => `127.0.0.1:${ports.slice(4 * slot - 4, 4 * slot).join(':')}`
  const launch = (folder: string, slot: number): Promise<ServerProcess> =>
    launchServer({ target: 'ours', checkout, directory: join(site, folder), port: ports[4 * slot - 4] ?? 0, keepsConfig: true })
  const admit = async (line: string, folder: string, slot: number): Promise<ServerProcess> => {
    run(`${line} --config server-1/zoo.cfg --no-wait`)
    const member = await launch(folder, slot)
    run(`${line} --config server-1/zoo.cfg`)
    return member
  }
  run(`init . --members ${[1, 2, 3].map(address).join()}`)
  Object.assign(env, parseEnv(readFileSync(join(site, 'admin.env'), 'utf8')))
  for (const id of [1, 2, 3]) appendFileSync(join(site, `server-${id}/zoo.cfg`), 'preAllocSize=8\n')
  const voters = await Promise.all([1, 2, 3].map((id) => launch(`server-${id}`, id)))
  run('status --wait')
  const archive = await admit(`member add 4 ${address(4)} --archive`, 'member-4', 4)
  await voters[2]?.stop()
  const successor = await admit(`member replace 3 ${address(5)}`, 'member-3', 5)
  await sleep(HEARTBEATS_MS)
  await Promise.all([...voters, archive, successor].map((member) => member.stop()))
  for (const folder of ['server-1', 'server-2', 'server-3', 'member-4']) {
    keep(join(site, folder, 'data'), `replaced/${folder.replace('member', 'server')}`)
  }
  const list = /^dynamicConfigFile=(.*)/m.exec(readFileSync(join(site, 'server-1/zoo.cfg'), 'utf8'))?.[1] ?? ''
  cpSync(list, join(target, 'replaced', basename(list)))
  removeServerDirectory(site)
}

/** Member 1 becomes the only member, while a directory is in the way of its new configuration file. */
async function shrinkWithoutConfiguration(): Promise<void> {
  await using ensemble = await ProcessEnsemble.plan(MEMBERS, {
    config: { ...config, reconfigEnabled: 'true', standaloneEnabled: 'false' },
    checkout: () => checkout,
  })
  mkdirSync(join(ensemble.serverDirectory(1), 'zoo.cfg.tmp/obstacle'), { recursive: true })
  await Promise.all(ensemble.ids.map((id) => ensemble.launch(id)))
  await ensemble.whenServing()
  await withClient(ensemble.portsOf(1).client, async (zk) => {
    await zk.addAuth('digest', SUPER_IDENTITY)
    await zk.reconfig({ leaving: [2, 3] })
  })
  await until(async () => (await ensemble.mode(1)) === 'leader')
  await ensemble.stop(1)
  keep(join(ensemble.serverDirectory(1), 'data'), 'shrunk-1')
}

rmSync(target, { recursive: true, force: true })
mkdirSync(target)
const server = await startServer({ target: 'ours', checkout, config })
await withClient(server.port, fill)
await useKeeper(server.port)
const shell = [program, 'shell', '-server', `127.0.0.1:${server.port}`]
writeFileSync(join(target, 'numbered.jsonl'), execFileSync(process.execPath, [...shell, 'export', '/numbered']))
execFileSync(process.execPath, [
  `--import=${NEUTRAL_HOST}`,
  program,
  'lock',
  '/hourly',
  '--server',
  `127.0.0.1:${server.port}`,
  '--once-per',
  '1h',
  '--',
  'true',
])
await interruptShell(server.port)
const consumer = await claimAtQuota(server.port)
await sleep(HEARTBEATS_MS)
await server.stop()
await consumer.close()
keep(join(server.directory, 'data'), 'alone')
removeServerDirectory(server.directory)

const ensemble = await ProcessEnsemble.start(MEMBERS, { config, checkout: () => checkout })
const first = await ensemble.whenServing()
await withClient(ensemble.portsOf(first).client, fill)
await ensemble.stop(first)
await withClient(ensemble.portsOf(await ensemble.whenServing()).client, (zk) => zk.create('/second-epoch', ''))
// The old leader gets a snapshot, so it sets its own files aside.
await ensemble.launch(first)
await useKeeper(ensemble.portsOf(await ensemble.whenServing()).client)
await damageLog(ensemble.process(first))
await moveSession(ensemble.portsOf(1).client, ensemble.portsOf(2).client)
await sleep(HEARTBEATS_MS)
await Promise.all(ensemble.ids.map((id) => ensemble.stop(id)))
for (const id of ensemble.ids) keep(join(ensemble.serverDirectory(id), 'data'), `member-${id}`)
await loseEpochs(ensemble)
await ensemble[Symbol.asyncDispose]()

await shrinkWithoutConfiguration()
await backUpAcrossLoss()
await restoreIntoNewEnsemble()
await awaitRestore()
await swapFiles('saved')
await swapFiles('swapped')
await stopAmidWork()
await changeMembers()
await writeRecords()

const site = createServerDirectory('init')
const members = [1, 2, 3].map((id) => `127.0.0.${id}`).join()
execFileSync(process.execPath, [program, 'init', site, '--members', members])
cpSync(join(site, 'server-1/data/version-2'), join(target, 'init/version-2'), { recursive: true })
removeServerDirectory(site)
// The programs of `stopAmidWork` still wait for their server.
process.exit(0)
