// Uses the servers, recipes and shell of a release (0.5.0 or later) to write the files for tests/integration/data-formats.test.ts:
//
//   npx tsx scripts/generate-data-fixtures.ts BUILT_CHECKOUT VERSION

import { execFileSync, spawn } from 'node:child_process'
import { cpSync, mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join, resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import type { ZooKeeper } from '@tskeeper/client'
import { ProcessEnsemble, SUPER_IDENTITY } from '../tests/support/process-ensemble.ts'
import { RawClient, RawCreateMode } from '../tests/support/raw-client.ts'
import { keeperOps, RawKeeper } from '../tests/support/raw-keeper.ts'
import { createServerDirectory, freePort, removeServerDirectory, startServer } from '../tests/support/server-process.ts'
import { type ProxyLink, TcpProxy } from '../tests/support/tcp-proxy.ts'
import { until } from '../tests/support/waiting.ts'

const [path, version] = process.argv.slice(2)
if (path === undefined || version === undefined) throw new Error('usage: generate-data-fixtures.ts BUILT_CHECKOUT VERSION')
const checkout = resolve(path)
const program = join(checkout, 'packages/cli/dist/bundle/main.js')
const load = createRequire(join(checkout, 'package.json'))
const { CREATOR_ALL_ACL, connect } = load('tskeeper/client') as typeof import('@tskeeper/client')
const { AtomicCounter, Barrier, Configuration, FifoQueue, ScheduledJob, textCodec } = load(
  'tskeeper/recipes',
) as typeof import('@tskeeper/recipes')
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
/** Servers update `tskeeper.alive` once a second. */
const HEARTBEATS_MS = 2500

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
  const [failed, retried, released] = [await queue.take(), await queue.take(), await queue.take()]
  await failed.fail()
  await retried.retry({ delayMs: 0 })
  await released.release()

  const orders = new FifoQueue(zk, '/orders')
  for (const text of ['refused', 'waiting']) await orders.put(text, { deduplicationKey: `order ${text}` })
  await (await orders.take()).fail({ reason: 'out of stock' })

  const shutdown = new AbortController()
  await new ScheduledJob(zk, '/reports', { schedule: 1000, missed: 'make-up' }).run(() => shutdown.abort(), {
    signal: shutdown.signal,
  })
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

/** Passes on requests up to the first one with a temporary ACL entry. */
class StoppingProxy extends TcpProxy {
  protected override relay({ client, server }: ProxyLink): void {
    server.pipe(client)
    client.on('data', (chunk: Buffer) => {
      server.write(chunk)
      if (chunk.includes('0001001e', 0, 'hex')) client.pause()
    })
  }
}

/** Kills a `create -p` while the new parent still has its temporary ACL entry. */
async function interruptShell(port: number): Promise<void> {
  await using proxy = await new StoppingProxy(port).listen()
  const words = ['shell', '-server', proxy.address, 'create', '-p', '/unfinished/child', 'text', 'world:anyone:r']
  const shell = spawn(process.execPath, [program, ...words], { stdio: 'inherit' })
  await withClient(port, (zk) => until(async () => (await zk.exists('/unfinished')) !== null))
  shell.kill('SIGKILL')
}

/** Under a full quota on bytes, a claim has no data. It lasts as long as the returned client. */
async function claimAtQuota(port: number): Promise<ZooKeeper> {
  const zk = await connect(`127.0.0.1:${port}`, { sessionTimeoutMs: 40_000 })
  const queue = new FifoQueue(zk, '/full')
  for (const text of ['claimed', 'free']) await queue.put(text)
  execFileSync(process.execPath, [program, 'shell', '-server', `127.0.0.1:${port}`, 'setquota', '-B', '20', '/full'])
  await queue.take()
  return zk
}

/** The second server has lost the data of the first, so its backup marks the first backup to be kept. */
async function backUpAcrossLoss(): Promise<void> {
  mkdirSync(join(target, 'backups'))
  for (const work of [fill, async () => {}]) {
    const port = await freePort()
    const admin = { 'admin.enableServer': 'true', 'admin.serverAddress': '127.0.0.1', 'admin.serverPort': port }
    const server = await startServer({ target: 'ours', checkout, config: { ...config, ...admin } })
    await withClient(server.port, work)
    const words = ['backup', 'backups', '--keep', '1', '--admin', `127.0.0.1:${port}`, '--auth', 'digest user:secret']
    execFileSync(process.execPath, [program, ...words], { cwd: target })
    await server.stop()
    removeServerDirectory(server.directory)
  }
}

/** Member 1 starts without its logs and without a leader, and so records that its disk belongs to no member. */
async function loseLogs(ensemble: ProcessEnsemble): Promise<void> {
  const data = join(ensemble.serverDirectory(1), 'data')
  for (const name of readdirSync(join(data, 'version-2'))) if (name.startsWith('log.')) rmSync(join(data, 'version-2', name))
  const member = await ensemble.launch(1)
  await until(() => member.log().includes('the logs were deleted'), 'a snapshot has the last write, so run the script again')
  await ensemble.stop(1)
  cpSync(data, join(target, 'disowned-1'), { recursive: true })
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
  cpSync(join(ensemble.serverDirectory(1), 'data'), join(target, 'shrunk-1'), { recursive: true })
}

rmSync(target, { recursive: true, force: true })
mkdirSync(target)
const server = await startServer({ target: 'ours', checkout, config })
await withClient(server.port, fill)
await useKeeper(server.port)
const shell = [program, 'shell', '-server', `127.0.0.1:${server.port}`]
writeFileSync(join(target, 'numbered.jsonl'), execFileSync(process.execPath, [...shell, 'export', '/numbered']))
execFileSync(process.execPath, [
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
cpSync(join(server.directory, 'data'), join(target, 'alone'), { recursive: true })
removeServerDirectory(server.directory)

const ensemble = await ProcessEnsemble.start(MEMBERS, { config, checkout: () => checkout })
const first = await ensemble.whenServing()
await withClient(ensemble.portsOf(first).client, fill)
await ensemble.stop(first)
await withClient(ensemble.portsOf(await ensemble.whenServing()).client, (zk) => zk.create('/second-epoch', ''))
// The old leader gets a snapshot, so it sets its own files aside.
await ensemble.launch(first)
await useKeeper(ensemble.portsOf(await ensemble.whenServing()).client)
await moveSession(ensemble.portsOf(1).client, ensemble.portsOf(2).client)
await sleep(HEARTBEATS_MS)
await Promise.all(ensemble.ids.map((id) => ensemble.stop(id)))
for (const id of ensemble.ids)
  cpSync(join(ensemble.serverDirectory(id), 'data'), join(target, `member-${id}`), { recursive: true })
await loseLogs(ensemble)
await ensemble[Symbol.asyncDispose]()

await shrinkWithoutConfiguration()
await backUpAcrossLoss()

const site = createServerDirectory('init')
const members = [1, 2, 3].map((id) => `127.0.0.${id}`).join()
execFileSync(process.execPath, [program, 'init', site, '--members', members])
cpSync(join(site, 'server-1/data/version-2'), join(target, 'init/version-2'), { recursive: true })
removeServerDirectory(site)
