// `acl.inherit` on real servers: members that differ, the commands that copy or recreate nodes, `doctor`, and the recipes.

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { ZooKeeper } from '@tskeeper/client'
import { type Acl, formatAcl, OPEN_ACL, PIN_NAME, parseAcl } from '@tskeeper/protocol'
import { AtomicCounter, FifoQueue } from '@tskeeper/recipes'
import { generateDigest } from '@tskeeper/server/internal/tools'
import type { Properties } from '@tskeeper/testing'
import { expect, test } from 'vitest'
import { runCommand } from '../../../packages/cli/src/run-command.ts'
import { readLiveSubtree } from '../../../packages/cli/src/subtree/node-record.ts'
import { TemporaryAclGrants } from '../../../packages/cli/src/subtree/temporary-acl-grants.ts'
import { ConsoleVisitor } from '../../support/console-visitor.ts'
import { FakeEnvironment } from '../../support/fake-environment.ts'
import { RECIPE_TABLE } from '../../support/recipe-table/recipe-table.ts'
import { ADMIN } from '../admin-properties.ts'
import { EnsembleFixture } from '../ensemble-fixture.ts'
import { ServerFixture } from '../server-fixture.ts'
import { ShellStage } from '../shell-stage.ts'

const digest = (user: string, perms: string): string => `digest:${generateDigest(`${user}:secret`, 'SHA1')}:${perms}`
const aclOf = (text: string): Acl[] => text.split(',').flatMap((entry) => parseAcl(entry) ?? [])
const OPEN = 'world:anyone:cdrwa'
/** The user `app` lacks the permission admin. */
const APP = `${digest('owner', 'cdrwa')},${digest('app', 'cdrw')}`
const ON = {
  ...ADMIN,
  'acl.inherit': '/app',
  'DigestAuthenticationProvider.superDigest': generateDigest('super:secret', 'SHA1'),
}

async function connect(port: number, user: string): Promise<ZooKeeper> {
  return new ZooKeeper(`127.0.0.1:${port}`, { auth: [{ scheme: 'digest', auth: `${user}:secret` }] }).connect()
}

async function run(user: string | null, ...args: string[]) {
  const environment = new FakeEnvironment(user === null ? {} : { TSKEEPER_AUTH: `digest ${user}:secret` })
  const exitCode = await runCommand(args, environment)
  return { exitCode, out: environment.stdout, err: environment.stderr }
}

function revert(server: ServerFixture, user: string, path: string, zxid: bigint) {
  const place = ['--server', `127.0.0.1:${server.port}`, '--data', join(server.directory, 'data')]
  return run(user, 'revert', path, '--to', `0x${zxid.toString(16)}`, ...place, '--yes')
}

async function start(user: string, more: Properties = {}) {
  const server = await ServerFixture.start({ ...ON, ...more })
  const root = await connect(server.port, 'super')
  await root.create('/app', '', { acl: aclOf(APP) })
  const shell = await ShellStage.connect(`127.0.0.1:${server.port}`, { workingDirectory: server.directory })
  await shell.ask(`addauth digest ${user}:secret`)
  return {
    server,
    root,
    shell,
    /** Creates nodes with exactly these ACLs. */
    async make(nodes: Record<string, string>): Promise<void> {
      for (const [path, acl] of Object.entries(nodes)) {
        await root.create(path, 'data')
        await root.setAcl(path, aclOf(acl))
      }
    },
    async acls(top: string): Promise<Record<string, string>> {
      const nodes = [...(await readLiveSubtree(root, top, {}))]
      return Object.fromEntries(nodes.map(([path, { acl }]) => [path.slice(top.length), acl.map(formatAcl).join()]))
    },
    async [Symbol.asyncDispose]() {
      await shell[Symbol.asyncDispose]()
      await root.close()
      await server.close()
    },
  }
}

const below = (top: string, nodes: Record<string, string>): Record<string, string> =>
  Object.fromEntries(Object.entries(nodes).map(([path, acl]) => [top + path, acl]))

/** Open nodes below a parent that grants everything, and below one that grants nothing but reading. */
const MIXED = {
  '': OPEN,
  '/leaf': OPEN,
  '/readable': 'world:anyone:r',
  '/readable/open': OPEN,
  '/readable/open/deep': OPEN,
}
const WITHOUT_ADMIN = {
  ...MIXED,
  '': APP,
  '/leaf': APP,
  '/readable/open': 'world:anyone:r',
  '/readable/open/deep': 'world:anyone:r',
}
const WARNING =
  /^These nodes were open, but stay closed: \/app\/to, \/app\/to\/leaf(, \S+open, \S+deep)?\. .*acl\.inherit.*admin.*\n$/

test.each(
  ['cp -r -a -c /from /app/to', 'mv -a /from /app/to', 'import -a nodes.jsonl /app/to'].flatMap((line) => [
    [line, 'owner', MIXED, /^$/] as const,
    [line, 'app', WITHOUT_ADMIN, WARNING] as const,
  ]),
)('%s by the user %s opens the nodes that it may, and warns of the others', async (line, user, expected, warning) => {
  await using stage = await start(user)
  // `mv` must be able to delete the source. That ACL also lets every user open the nodes below it.
  const readable = line.startsWith('mv')
    ? { '/readable': 'world:anyone:ra', '/readable/open': OPEN, '/readable/open/deep': OPEN }
    : {}
  await stage.make(below('/from', { ...MIXED, ...readable }))
  await stage.shell.ask('export -a /from nodes.jsonl')
  expect(await stage.shell.enter(line)).toMatchObject({ exitCode: 0, err: expect.stringMatching(warning) })
  expect(await stage.acls('/app/to')).toEqual({ ...expected, ...readable })
  expect((await stage.root.exists('/from')) === null).toBe(line.startsWith('mv'))
})

test('without admin, cp -a names the nodes that stay closed below a new parent, and opens them outside acl.inherit', async () => {
  await using stage = await start('app')
  await stage.make({ '/other': APP, '/from': 'world:anyone:r', '/from/open': OPEN })
  expect((await stage.shell.enter('cp -r -a /from /app/to')).err).toContain('stay closed: /app/to/open. ')
  expect(await stage.shell.enter('cp -r -a /from /other/to')).toMatchObject({ exitCode: 0, err: '' })
  expect(await stage.acls('/other/to')).toEqual({ '': 'world:anyone:r', '/open': OPEN })
})

test('cp -a opens a large node', async () => {
  await using stage = await start('owner')
  await stage.root.create('/from', new Uint8Array(500_000))
  await stage.root.create('/from/child')
  await stage.shell.ask('cp -r -a /from /app/to')
  expect(await stage.acls('/app/to')).toEqual({ '': OPEN, '/child': OPEN })
})

test('cp and revert split a transaction that inherited ACLs make too long', async () => {
  await using stage = await start('app')
  const acl = [digest('app', 'cdrw'), ...Array.from({ length: 200 }, (_, index) => digest(`user${index}`, 'r'))].join()
  const names = ['', ...Array.from({ length: 300 }, (_, index) => `/${index}`)]
  await stage.root.setAcl('/app', aclOf(acl))
  await stage.make({ '/app/from': OPEN })
  await stage.root.multi(names.slice(1).map((name) => ({ type: 'create', path: `/app/from${name}` }) as const))
  await stage.shell.ask('cp -r -noacl /app/from /app/to')
  const expected = Object.fromEntries(names.map((name) => [name, acl]))
  expect(await stage.acls('/app/to')).toEqual(expected)

  const { czxid } = (await stage.root.createWithStat('/mark')).stat
  await stage.root.delete('/app/from', { recursive: true })
  expect(await revert(stage.server, 'app', '/app/from', czxid)).toMatchObject({
    exitCode: 0,
    err: expect.stringContaining('and 291 more'),
  })
  expect(await stage.acls('/app/from')).toEqual(expected)
})

test('a copy without ACLs inherits, and is refused if the inherited ACL forbids raising a counter', async () => {
  await using stage = await start('app')
  const acl = digest('app', 'crw')
  await stage.root.setAcl('/app', aclOf(acl))
  await stage.make({ '/from': OPEN, '/from/a': OPEN, '/from/gone': OPEN })
  await stage.root.delete('/from/gone')
  const { exitCode, err } = await stage.shell.enter('cp -r /from /app/to')
  expect([exitCode, err]).toEqual([1, expect.stringContaining('the sequence counter of /app/to would stay lower')])
  await stage.shell.ask('cp -r -noacl -counters none /from /app/to')
  expect(await stage.acls('/app/to')).toEqual({ '': acl, '/a': acl })
})

test('no node inherits a temporary entry, whether the command or another client creates it', async () => {
  await using stage = await start('app')
  const lines = [{ path: '/', acl: ['world:anyone:cr'] }, { path: '/plain' }]
  writeFileSync(join(stage.server.directory, 'nodes.jsonl'), lines.map((line) => JSON.stringify(line)).join('\n'))
  await stage.shell.ask('import nodes.jsonl /app/to')
  expect(await stage.acls('/app/to')).toEqual({ '': 'world:anyone:cr', '/plain': 'world:anyone:cr' })

  const access = await TemporaryAclGrants.prepare(stage.root, {})
  await access.openExisting('/app', aclOf(APP))
  expect((await stage.root.getAcl('/app')).acl).toHaveLength(3)
  await stage.shell.enter('create /app/meanwhile')
  await access.end()
  expect(await stage.acls('/app/meanwhile')).toEqual({ '': APP })
})

test.each([
  ['owner', MIXED, /^$/],
  ['app', WITHOUT_ADMIN, WARNING],
])('revert by the user %s opens the nodes that it may, and warns of the others', async (user, expected, warning) => {
  await using stage = await start(user)
  await stage.make(below('/app/to', MIXED))
  const { czxid } = (await stage.root.createWithStat('/mark')).stat
  await stage.root.delete('/app/to', { recursive: true })
  const result = await revert(stage.server, user, '/app/to', czxid)
  expect(result).toMatchObject({ exitCode: 0, err: expect.stringMatching(warning) })
  expect(await stage.acls('/app/to')).toEqual(expected)
})

test.each([
  ['owner', OPEN, undefined],
  ['app', APP, expect.stringContaining('stays closed')],
])("the console's restore by the user %s opens the node, or warns", async (user, expected, warning) => {
  await using stage = await start(user)
  await stage.make({ '/app/open': OPEN })
  const { mzxid } = await stage.root.set('/app/open', 'last')
  await stage.root.delete('/app/open')
  const visitor = await new ConsoleVisitor(stage.server.consoleUrl).signIn()
  await visitor.post('identity', { user, password: 'secret' })
  const preview = await visitor.ask(`api/restoration?path=/app/open&zxid=${mzxid}&part=0`)
  const reply = await visitor.post('restore', { path: '/app/open', zxid: Number(mzxid), part: 0, mzxid: null })
  expect([reply.status, JSON.parse(preview.text).warning, JSON.parse(reply.text).warning]).toEqual([200, warning, warning])
  expect(await stage.acls('/app/open')).toEqual({ '': expected })
})

async function findings(user: string | null, check: string, ...args: string[]) {
  const { out } = await run(user, 'doctor', '--json', ...args)
  return (JSON.parse(out).findings as { check: string }[]).filter((finding) => finding.check === check)
}

test('doctor --security names the open nodes below a protected one, but only to a user who may list them', async () => {
  await using stage = await start('app', { 'acl.inherit': '/app,/public' })
  const search = (user: string | null) => findings(user, 'security: open nodes', '--security', `127.0.0.1:${stage.server.port}`)
  await stage.root.setAcl('/', aclOf('world:anyone:r'))
  await stage.root.setAcl('/zookeeper', aclOf('world:anyone:r'))
  await stage.make({ '/app/closed': APP, '/free': OPEN, '/free/open': OPEN })
  expect(await search('super')).toEqual([])

  await stage.make({ '/app/closed/a': OPEN, '/app/closed/a/b': OPEN, '/free/db': APP, '/free/db/key': OPEN })
  expect(await search('super')).toMatchObject([
    {
      severity: 'warning',
      problem: '3 nodes are open below a protected node:\n/app/closed/a\n/app/closed/a/b\n/free/db/key',
      remedy: expect.stringMatching(/list \/free\/db in acl\.inherit.*setAcl -R \/app /),
    },
  ])
  await stage.make({ '/public': OPEN })
  expect(await search(null)).toMatchObject([
    { problem: '/public is listed in acl.inherit, but is open itself.' },
    { problem: expect.stringMatching(/^3 nodes are open below a protected node:\n3 that you may not list: set TSKEEPER_AUTH/) },
  ])
})

test('the search for open nodes counts more nodes than it names, over several slices', async () => {
  await using stage = await start('app', { 'acl.inherit': '' })
  await stage.root.multi(Array.from({ length: 9000 }, (_, index) => ({ type: 'create', path: `/app/${index}` }) as const))
  expect(await findings('app', 'security: open nodes', '--security', `127.0.0.1:${stage.server.port}`)).toMatchObject([
    { problem: expect.stringMatching(/^9000 nodes are open below a protected node:(\n\/app\/\d+){20}\nand 8980 more$/) },
  ])
})

test("the leader's setting decides, and both doctor and the member that differs report an error", async () => {
  await using ensemble = await EnsembleFixture.start(3, { properties: ON, tellsClientPorts: true })
  const leader = await ensemble.whenServing()
  const errors = (id: number): string[] => ensemble.logger(id).lines.filter((line) => /^error .*acl\.inherit/.test(line))
  const examine = () => findings(null, 'inherited ACLs', `127.0.0.1:${ensemble.clientPort(leader)}`)
  expect([await examine(), ensemble.ids.flatMap(errors)]).toEqual([[], []])

  const other = (leader % 3) + 1
  await ensemble.stopServer(other)
  await ensemble.startServer(other, { 'acl.inherit': '' })
  expect(await ensemble.whenServing()).toBe(leader)
  expect(errors(other)).toEqual([expect.stringContaining('acl.inherit is not set on this server, but /app on its leader')])
  expect(await examine()).toMatchObject([{ severity: 'error', problem: expect.stringContaining(`server ${other}: not set`) }])
  await using client = await connect(ensemble.clientPort(other), 'owner')
  await client.create('/app', '', { acl: aclOf(APP) })
  await client.create('/app/a', '', { acl: OPEN_ACL })
  expect((await client.getAcl('/app/a')).acl).toEqual(aclOf(APP))
})

test('the recipes and pins work without the permission admin and leave no open node', async () => {
  await using stage = await start('app')
  await using zk = await connect(stage.server.port, 'app')
  const rows = Object.entries(RECIPE_TABLE)
  await Promise.all(rows.map(([name, { use }]) => use(zk.at(`/app/${name}`))))
  await zk.create('/app/box', '', { mode: 'container' })
  await new AtomicCounter(zk, '/app/box').increment()
  const acls = await stage.acls('/app')
  expect(acls).toHaveProperty([`/box/${PIN_NAME}`])
  expect(Object.entries(acls).filter(([, acl]) => acl !== APP)).toEqual([])
})

/** A queue whose producer and worker have these permissions on all its nodes. */
async function startQueue(producerPerms: string, workerPerms: string) {
  const stage = await start('app', { 'acl.inherit': '/' })
  await stage.root.create('/mails', '', { acl: aclOf(`${digest('web', producerPerms)},${digest('worker', workerPerms)}`) })
  const [web, worker] = await Promise.all([connect(stage.server.port, 'web'), connect(stage.server.port, 'worker')])
  return {
    stage,
    web,
    worker,
    producer: new FifoQueue(web, '/mails'),
    consumer: new FifoQueue(worker, '/mails'),
    async [Symbol.asyncDispose]() {
      await Promise.all([web.close(), worker.close()])
      await stage[Symbol.asyncDispose]()
    },
  }
}

test("the manual's permissions suffice for a queue's producer and worker, and keep the producer from removing jobs", async () => {
  await using queue = await startQueue('crw', 'cdr')
  const { producer, consumer, web, stage } = queue
  await Promise.all(['a', 'b', 'c'].map((text) => producer.put(text)))
  for (const _ of [1, 2]) await producer.put('d', { deduplicationKey: 'once' })
  const [name] = await web.children('/mails/entries')
  await expect(web.delete(`/mails/entries/${name}`)).rejects.toMatchObject({ code: 'NO_AUTH' })
  await (await consumer.take()).fail({ reason: 'a reason' })
  await (await consumer.take()).retry({ delayMs: 0 })
  let count = 0
  for (let job = await consumer.poll(); job !== null; job = await consumer.poll(), count++) await job.acknowledge()
  expect(count).toBe(3)
  const waiting = consumer.take()
  await producer.put('late')
  await (await waiting).acknowledge()
  expect(new Set(Object.values(await stage.acls('/mails')))).toEqual(
    new Set([`${digest('web', 'crw')},${digest('worker', 'cdr')}`]),
  )
})

test.each([
  ['rw', 'cdr'],
  ['cr', 'cdr'],
  ['cw', 'cdr'],
  ['crw', 'dr'],
  ['crw', 'cr'],
  ['crw', 'cd'],
])('a producer with %s and a worker with %s lack a permission', async (producerPerms, workerPerms) => {
  await using queue = await startQueue(producerPerms, workerPerms)
  const work = async (): Promise<void> => {
    await queue.producer.put('a', { deduplicationKey: 'once' })
    await (await queue.consumer.take()).retry({ delayMs: 0 })
    await (await queue.consumer.take()).fail({ reason: 'a reason' })
  }
  await expect(work()).rejects.toMatchObject({ code: 'NO_AUTH' })
})
