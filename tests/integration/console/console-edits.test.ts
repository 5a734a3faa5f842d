// Tests edits in the web console over HTTP: who may make them, and that they take the same path as a client's writes.

import { join } from 'node:path'
import { Perm } from '@tskeeper/protocol'
import type { CreateNodeReply, DeletionReply, NodeReply, VisitReply } from '@tskeeper/server/internal/admin/console/api'
import { expect, test } from 'vitest'
import { runCommand } from '../../../packages/cli/src/run-command.ts'
import { ConsoleVisitor } from '../../support/console-visitor.ts'
import { FakeEnvironment } from '../../support/fake-environment.ts'
import { RawCreateMode } from '../../support/raw-records.ts'
import { ADMIN } from '../admin-properties.ts'
import { finalAuditText } from '../audit-file.ts'
import { EnsembleFixture } from '../ensemble-fixture.ts'
import { ServerFixture } from '../server-fixture.ts'

const ALL = 31
const OPS = { user: 'ops', password: 'secret' }

const base64 = (text: string): string => Buffer.from(text).toString('base64')

/** Signs in as a user in the ACL of `/ops`. */
async function signInAsOps(url: string | null): Promise<ConsoleVisitor> {
  const visitor = await new ConsoleVisitor(url).signIn()
  expect(JSON.parse((await visitor.post('identity', OPS)).text)).toMatchObject({ editing: 'on' })
  return visitor
}

async function startWithOps(properties: Readonly<Record<string, string | boolean>> = {}): Promise<ServerFixture> {
  const server = await ServerFixture.start({ ...ADMIN, ...properties })
  const client = await server.connect()
  await client.auth('digest', 'ops:secret')
  await client.create('/ops', 'old', RawCreateMode.persistent, [{ perms: ALL, scheme: 'auth', id: '' }])
  return server
}

async function outcome(visitor: ConsoleVisitor, name: string, body: object): Promise<[number, string?]> {
  const { status, text } = await visitor.post(name, body)
  const { message } = JSON.parse(text) as { message?: string }
  return message === undefined ? [status] : [status, message]
}

test('operators create, change and delete nodes, and the audit log names them', async () => {
  await using server = await startWithOps({ 'audit.enable': true })
  const visitor = await signInAsOps(server.consoleUrl)
  const created = await visitor.post('create', { path: '/ops/a', data: base64('one'), isSequential: false })
  expect(JSON.parse(created.text) as CreateNodeReply).toEqual({ path: '/ops/a' })
  expect(await outcome(visitor, 'set-data', { path: '/ops/a', data: base64('two'), version: 0 })).toEqual([200])
  const node = await visitor.read<NodeReply>('node', { path: '/ops/a' })
  expect([Buffer.from(node.data ?? '', 'base64').toString(), node.stat.version]).toEqual(['two', 1])
  // It has the ACL of its parent.
  expect(node.acl).toEqual([{ scheme: 'digest', id: expect.stringMatching(/^ops:.{28}$/), permissions: 'cdrwa' }])
  expect(await visitor.read<DeletionReply>('deletion', { path: '/ops' })).toEqual({ count: 2, ephemeralCount: 0 })
  expect(await outcome(visitor, 'delete', { path: '/ops', count: 2, version: 0 })).toEqual([200])
  expect(await visitor.read('node', { path: '/ops' })).toMatchObject({ error: 'no such node' })

  const { logger, directory } = server
  expect(logger.text('info')).toContain('Console: ops at 127.0.0.1 deleted /ops with all that is below it, 2 nodes')
  expect(logger.text('info')).not.toContain('secret')
  await server.stop()
  const file = /written to (\S+)/.exec(logger.text('info'))?.[1] ?? join(directory, 'zookeeper_audit.log')
  const lines = (await finalAuditText(file)).split('\n')
  const deeds = lines.flatMap(
    (line) => /user=ops\tip=127\.0\.0\.1\toperation=(\w+)\tznode=(\S+)/.exec(line)?.slice(1).join(' ') ?? [],
  )
  expect(deeds).toEqual(['create /ops/a', 'setData /ops/a', 'delete /ops/a', 'delete /ops'])
})

test('a container gets its first value together with a pin, or not at all', async () => {
  await using server = await startWithOps()
  const visitor = await signInAsOps(server.consoleUrl)
  const client = await server.connect()
  const set = (path: string, text: string) => outcome(visitor, 'set-data', { path, data: base64(text), version: -1 })
  for (const path of ['/valued', '/empty', '/closed']) await client.createContainer(path)
  await client.setAcl('/closed', [{ perms: 3, scheme: 'world', id: 'anyone' }])
  expect([await set('/valued', 'a'), await set('/valued', 'b'), await set('/empty', '')]).toEqual([[200], [200], [200]])
  expect(await set('/closed', 'a')).toEqual([403, expect.stringMatching(/^Nothing is changed: \/closed is a container/)])
  expect(await Promise.all(['/valued/_tskeeper_pin', '/empty', '/closed'].map((path) => client.exists(path)))).toMatchObject([
    { ephemeralOwner: 0n },
    { version: 1, numChildren: 0 },
    { version: 0, numChildren: 0 },
  ])
})

test('a container is pinned before it gets a restricting ACL, and a refused pin is a warning', async () => {
  await using server = await startWithOps()
  const visitor = await signInAsOps(server.consoleUrl)
  const client = await server.connect()
  const setAcl = async (path: string, permissions: string, version = -1): Promise<[number, unknown]> => {
    const acl = [{ scheme: 'world', id: 'anyone', permissions, password: null }]
    const { status, text } = await visitor.post('set-acl', { path, acl, version })
    return [status, JSON.parse(text).warning]
  }
  const paths = ['/closed', '/open', '/stale', '/foreign', '/full']
  for (const path of paths) await client.createContainer(path)
  await client.setAcl('/foreign', [{ perms: Perm.read | Perm.create, scheme: 'world', id: 'anyone' }])
  await client.setAcl('/full', [{ perms: Perm.read | Perm.admin, scheme: 'world', id: 'anyone' }])
  expect(await setAcl('/closed', 'r')).toEqual([200, undefined])
  expect(await setAcl('/open', 'cdrwa')).toEqual([200, undefined])
  expect(await setAcl('/stale', 'r', 7)).toEqual([409, undefined])
  expect(await setAcl('/foreign', 'r')).toEqual([403, undefined])
  expect(await setAcl('/full', 'r')).toEqual([
    200,
    expect.stringContaining('/full is a container, and the servers refuse its pin'),
  ])
  const stats = await Promise.all(paths.map((path) => client.exists(path)))
  expect(stats.map((stat) => stat?.numChildren)).toEqual([1, 0, 0, 0, 0])
  expect(stats.map((stat) => stat?.aversion)).toEqual([1, 1, 0, 1, 2])
})

test('a node that another client has changed meanwhile is not overwritten or deleted', async () => {
  await using server = await startWithOps()
  const visitor = await signInAsOps(server.consoleUrl)
  const client = await server.connect()
  await client.auth('digest', 'ops:secret')
  await client.setData('/ops', 'new')
  await client.create('/ops/late')
  expect(await outcome(visitor, 'set-data', { path: '/ops', data: '', version: 0 })).toEqual([
    409,
    'Somebody has changed /ops meanwhile.',
  ])
  expect(await outcome(visitor, 'delete', { path: '/ops', count: 1, version: 1 })).toEqual([
    409,
    'The subtree now has 2 nodes, not 1. Check it again before you delete it.',
  ])
  expect(await outcome(visitor, 'delete', { path: '/ops', count: 2, version: 0 })).toEqual([
    409,
    'Nothing is deleted. Somebody has changed /ops meanwhile.',
  ])
  expect(await client.exists('/ops/late')).not.toBeNull()
})

test('only users named in an ACL can edit, and only as the ACLs permit', async () => {
  await using server = await startWithOps()
  const client = await server.connect()
  await client.auth('digest', 'admin:x')
  await client.create('/admin', '', RawCreateMode.persistent, [{ perms: ALL, scheme: 'auth', id: '' }])
  const visitor = await new ConsoleVisitor(server.consoleUrl).signIn()
  const create = { path: '/open', data: '', isSequential: false }
  expect(await visitor.read<VisitReply>('visit')).toMatchObject({ editing: 'unknown' })
  const unknown = [403, 'To change nodes, sign in as a user whom an ACL names, or as the super user.']
  expect(await outcome(visitor, 'create', create)).toEqual(unknown)
  await visitor.post('identity', { ...OPS, password: 'wrong' })
  expect(await outcome(visitor, 'create', create)).toEqual(unknown)

  await visitor.post('identity', OPS)
  expect(await outcome(visitor, 'create', create)).toEqual([200])
  expect(await outcome(visitor, 'create', create)).toEqual([409, 'There is a node /open already.'])
  const others = [403, 'The ACLs do not let you do this with /admin.']
  expect(await outcome(visitor, 'set-data', { path: '/admin', data: '', version: -1 })).toEqual(others)
  expect(
    await outcome(visitor, 'set-acl', {
      path: '/admin',
      version: -1,
      acl: [{ scheme: 'world', id: 'anyone', permissions: 'r' }],
    }),
  ).toEqual(others)
  // A foreign page can make a browser send a form, but not JSON.
  expect((await visitor.post('delete', { path: '/open', count: 1, version: 0 }, { 'Content-Type': 'text/plain' })).status).toBe(
    400,
  )
  expect(
    (await visitor.post('delete', { path: '/open', count: 1, version: 0 }, { Origin: 'http://other.example.org' })).status,
  ).toBe(403)
  expect(await client.exists('/open')).not.toBeNull()
})

test('a quota holds for operators, too', async () => {
  await using server = await startWithOps({ enforceQuota: true })
  const client = await server.connect()
  for (const path of ['/zookeeper/quota/ops', '/zookeeper/quota/ops/zookeeper_limits', '/zookeeper/quota/ops/zookeeper_stats'])
    await client.create(
      path,
      path.endsWith('limits') ? 'count=-1,bytes=-1=;byteHardLimit=10;countHardLimit=-1' : 'count=0,bytes=0',
    )
  const visitor = await signInAsOps(server.consoleUrl)
  const data = base64('more than ten bytes')
  expect(await outcome(visitor, 'set-data', { path: '/ops', data, version: 0 })).toEqual([
    409,
    'The server refused this for /ops: it would exceed a quota.',
  ])
})

test("an ACL edit accepts a new user's password and stores its hash", async () => {
  await using server = await startWithOps()
  const visitor = await signInAsOps(server.consoleUrl)
  const acl = [
    { scheme: 'world', id: 'anyone', permissions: 'r' },
    { scheme: 'digest', id: 'bob', permissions: 'rw', password: 'builder' },
  ]
  expect(await outcome(visitor, 'set-acl', { path: '/ops', version: 0, acl: [] })).toEqual([400, 'An ACL needs an entry.'])
  expect(await outcome(visitor, 'set-acl', { path: '/ops', version: 0, acl })).toEqual([200])
  const bob = await server.connect()
  await bob.auth('digest', 'bob:builder')
  expect((await bob.setData('/ops', 'by bob')).version).toBe(1)
})

test('console.edit.enabled=false makes the console read-only', async () => {
  await using server = await startWithOps({ 'console.edit.enabled': false })
  const visitor = await new ConsoleVisitor(server.consoleUrl).signIn()
  await visitor.post('identity', OPS)
  expect(await visitor.read<VisitReply>('visit')).toMatchObject({ editing: 'off' })
  const [status, message] = await outcome(visitor, 'delete', { path: '/ops', count: 1, version: 0 })
  expect([status, message]).toEqual([403, expect.stringContaining('console.edit.enabled')])
  expect(await visitor.read('node', { path: '/ops' })).toMatchObject({ path: '/ops' })
})

test('a subtree of thousands of nodes is deleted in several transactions, also through a follower', async () => {
  await using ensemble = await EnsembleFixture.start(3, { properties: ADMIN })
  const leader = await ensemble.whenServing()
  const follower = ensemble.ids.find((id) => id !== leader) ?? 0
  const client = await ensemble.connect(follower)
  await client.auth('digest', 'ops:secret')
  await client.create('/ops', '', RawCreateMode.persistent, [{ perms: ALL, scheme: 'auth', id: '' }])
  await Promise.all(Array.from({ length: 2500 }, (_, index) => client.create(`/ops/n${index}`)))
  const visitor = await signInAsOps(ensemble.consoleUrl(follower))
  expect(await outcome(visitor, 'delete', { path: '/ops', count: 2501, version: 0 })).toEqual([200])
  expect(await client.exists('/ops')).toBeNull()
})

test('the console, the command and a past tree give the same export, with TTLs', async () => {
  await using server = await ServerFixture.start({ ...ADMIN, extendedTypesEnabled: true })
  const run = async (...words: string[]): Promise<string> => {
    const environment = new FakeEnvironment({ TSKEEPER_SERVER: `127.0.0.1:${server.port}` })
    expect(await runCommand(words, environment), environment.stderr).toBe(0)
    return environment.stdout
  }
  await run('create', '/app', 'text')
  await run('create', '-t', '1h', '/app/brief', 'text')
  const { stat } = JSON.parse(await run('get', '/app/brief', '--json'))
  const { text } = await (await new ConsoleVisitor(server.consoleUrl).signIn()).ask('api/export?path=/app')
  expect(text).toContain('"ttlMs":3600000')
  expect([await run('export', '/app'), await run('export', '/app', '--at', stat.czxid)]).toEqual([text, text])
})

test("a subtree is exported in the shell's import format with its ACLs, unless a node is unreadable", async () => {
  await using server = await startWithOps()
  const client = await server.connect()
  await client.create('/app', 'text')
  await client.create('/app/bytes', Uint8Array.of(0xff, 0))
  const visitor = await new ConsoleVisitor(server.consoleUrl).signIn()
  const reply = await visitor.ask('api/export?path=/app')
  expect(reply.headers['content-disposition']).toBe('attachment; filename="app.jsonl"')
  expect(
    reply.text
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line) as unknown),
  ).toEqual([
    { path: '/', data: 'text', encoding: 'utf8', acl: ['world:anyone:cdrwa'] },
    { path: '/bytes', data: '/wA=', encoding: 'base64', acl: ['world:anyone:cdrwa'] },
  ])
  for (const query of ['path=/', 'path=/&check=1'])
    expect(await visitor.ask(`api/export?${query}`)).toMatchObject({ status: 403, text: expect.stringContaining('ACL of /ops') })
  expect((await visitor.ask('api/export?path=/ops')).status).toBe(403)
})

test('data that are too long for a request are refused with the limit', async () => {
  await using server = await startWithOps({ 'jute.maxbuffer': '100000' })
  const visitor = await signInAsOps(server.consoleUrl)
  const set = (length: number): Promise<[number, string?]> =>
    outcome(visitor, 'set-data', { path: '/ops', data: base64('x'.repeat(length)), version: -1 })
  expect(await set(99_976)).toEqual([200])
  expect(await set(99_977)).toEqual([413, expect.stringContaining('has 100001 bytes, and the limit (jute.maxbuffer) is 100000')])
  expect(await set(200_000)).toEqual([413, expect.stringContaining('jute.maxbuffer')])
})
