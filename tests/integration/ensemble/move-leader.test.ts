// Tests the three ways to move the leader: the admin command, `tskeeper move-leader` and the console's API.

import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { connect } from '@tskeeper/client'
import { Perm } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import { runCommand } from '../../../packages/cli/src/run-command.ts'
import { generateDigest } from '../../../packages/server/src/security/auth/digest-provider.ts'
import { ConsoleVisitor } from '../../support/console-visitor.ts'
import { FakeEnvironment } from '../../support/fake-environment.ts'
import { ADMIN } from '../admin-properties.ts'
import { EnsembleFixture } from '../ensemble-fixture.ts'
import { ServerFixture } from '../server-fixture.ts'

const ROOT = 'digest root:secret'
const WRITER = 'digest writer:secret'

/** Only `root` has all permissions on `/`. */
async function startEnsemble(observers = 0): Promise<EnsembleFixture> {
  const ensemble = await EnsembleFixture.start(3, { properties: ADMIN, observers })
  await using client = await connect(`127.0.0.1:${ensemble.clientPort(1)}`)
  await client.create('/open')
  await client.setAcl('/', [
    { scheme: 'digest', id: generateDigest('root:secret'), perms: Perm.all },
    { scheme: 'digest', id: generateDigest('writer:secret'), perms: Perm.all & ~Perm.admin },
  ])
  for (const id of ensemble.ids) await (await ensemble.connect(id)).sync('/')
  return ensemble
}

async function rolesOf(ensemble: EnsembleFixture): Promise<[leader: number, follower: number, follower: number]> {
  const leader = await ensemble.whenServing()
  const [one = 0, two = 0] = ensemble.ids.filter((id) => id !== leader)
  return [leader, one, two]
}

async function post(adminUrl: string, query: string, more: RequestInit = {}): Promise<[status: number, fields: unknown]> {
  const response = await fetch(`${adminUrl}/commands/move_leader${query}`, {
    method: 'POST',
    headers: { authorization: ROOT },
    ...more,
  })
  return [response.status, await response.json().catch(() => null)]
}

function failure(status: number, text: string): unknown[] {
  return [status, { command: 'move_leader', error: expect.stringContaining(text) }]
}

async function run(...args: (string | number)[]): Promise<[exitCode: number, stdout: string, stderr: string]> {
  const environment = new FakeEnvironment({ TSKEEPER_AUTH: ROOT })
  const exitCode = await runCommand(['move-leader', ...args.map(String)], environment)
  return [exitCode, environment.stdout, environment.stderr]
}

test('every member accepts the admin command, and clients that write keep their connections', async () => {
  await using ensemble = await startEnsemble(1)
  const [leader, one, two] = await rolesOf(ensemble)
  const clients = await Promise.all(ensemble.ids.map((id) => ensemble.connect(id)))
  const moved = new AbortController()
  // A raw client never reconnects, so a lost connection fails its write.
  const writing = clients.map(async (client, index) => {
    let count = 0
    while (!moved.signal.aborted) await client.create(`/open/${index}-${count++}`)
    await client.create(`/open/${index}-last`)
    return count + 1
  })
  const moves = [
    { asked: leader, from: leader, to: one },
    { asked: leader, from: one, to: two },
    { asked: one, from: two, to: one },
    { asked: 4, from: one, to: leader },
  ]
  for (const { asked, from, to } of moves) {
    const fields = { previous_leader_id: from, leader_id: to, command: 'move_leader', error: null }
    expect(await post(ensemble.adminUrl(asked), `?id=${to}`)).toEqual([200, fields])
    expect(await ensemble.whenServing()).toBe(to)
  }
  moved.abort()
  const written = (await Promise.all(writing)).reduce((sum, count) => sum + count)
  expect(await (await ensemble.connect(leader)).getChildren('/open')).toHaveLength(written)
})

test('the admin command needs POST, all permissions on the root, and a request from its own origin', async () => {
  await using ensemble = await startEnsemble()
  const [leader, follower] = await rolesOf(ensemble)
  const url = ensemble.adminUrl(follower)
  expect((await post(url, '', { method: 'GET' }))[0]).toBe(405)
  expect(await post(url, '', { headers: {} })).toEqual(failure(401, 'Auth info is missing'))
  for (const authorization of ['ip', WRITER, 'digest root:guess'])
    expect(await post(url, '', { headers: { authorization } })).toEqual(failure(403, 'Not authorized'))
  expect((await post(url, '', { headers: { authorization: ROOT, origin: 'http://other.example' } }))[0]).toBe(403)
  expect(await ensemble.whenServing()).toBe(leader)
})

test('the admin command explains each refusal', async () => {
  await using ensemble = await startEnsemble(1)
  const [leader, one, two] = await rolesOf(ensemble)
  const url = ensemble.adminUrl(one)
  for (const id of ['two', '', '-1', '1.5', '99999999999999999999'])
    expect(await post(url, `?id=${id}`)).toEqual(failure(400, `as in move_leader?id=2, not "${id}"`))
  expect(await post(url, '?id=1&id=2')).toEqual(failure(400, 'not "1,2"'))
  expect(await post(url, '?server=1')).toEqual(failure(400, 'there is no parameter "server"'))
  expect(await post(url, '', { body: '{"id":1}' })).toEqual(failure(400, 'must have no body'))
  for (const id of [4, 9])
    expect(await post(url, `?id=${id}`)).toEqual(failure(409, `server ${id} is not a voter; the voters are 1, 2, 3`))
  await ensemble.stopServer(two)
  expect(await post(url, `?id=${two}`)).toEqual(failure(409, `server ${two} is not connected`))
  expect(await ensemble.whenServing()).toBe(leader)
  await ensemble.stopServer(leader)
  await expect.poll(() => post(url, ''), { timeout: 30_000 }).toEqual(failure(503, 'not currently serving'))
})

test('tskeeper move-leader prints the old and the new leader, or the reason for a refusal', async () => {
  await using ensemble = await startEnsemble()
  const [leader, one, two] = await rolesOf(ensemble)
  const clients = await Promise.all(ensemble.ids.map((id) => ensemble.connect(id)))
  const admin = ['--admin', ensemble.adminUrl(one)]
  expect(await run(...admin, '--auth', WRITER)).toEqual([
    1,
    '',
    expect.stringContaining('requires all permissions on the node /'),
  ])
  expect(await run(9, ...admin)).toEqual([1, '', 'The leader was not moved: server 9 is not a voter; the voters are 1, 2, 3\n'])
  expect(await run(leader, ...admin)).toEqual([0, `Server ${leader} is already the leader.\n`, ''])
  expect(await run(two, ...admin)).toEqual([0, `Moved the leader from server ${leader} to server ${two}.\n`, ''])
  await ensemble.whenServing()
  const outcome = await run(...admin)
  expect(outcome).toEqual([0, `Moved the leader from server ${two} to server ${await ensemble.whenServing()}.\n`, ''])
  for (const client of clients) await client.sync('/')
})

test('tskeeper move-leader skips a member that is down', async () => {
  await using ensemble = await startEnsemble()
  const [leader, one, two] = await rolesOf(ensemble)
  const admin = [one, two].map((id) => ensemble.adminUrl(id)).join(',')
  await ensemble.stopServer(one)
  expect(await run('--admin', admin)).toEqual([
    0,
    `Moved the leader from server ${leader} to server ${two}.\n`,
    expect.stringContaining('There is no admin server at'),
  ])
})

test('admin.restore.enabled=false turns the admin command and the move in the console off', async () => {
  await using ensemble = await EnsembleFixture.start(3, { properties: { ...ADMIN, 'admin.restore.enabled': 'false' } })
  const leader = await ensemble.whenServing()
  expect(await post(ensemble.adminUrl(leader), '')).toEqual(failure(503, 'admin.restore.enabled=false'))
  await using client = await connect(`127.0.0.1:${ensemble.clientPort(leader)}`)
  await client.addAuth('digest', 'root:secret')
  await client.create('/own', '', { acl: [{ perms: 31, scheme: 'auth', id: '' }] })
  const visitor = await new ConsoleVisitor(ensemble.consoleUrl(leader)).signIn()
  await visitor.post('identity', { user: 'root', password: 'secret' })
  const { status, text } = await visitor.post('move-leader', { id: (leader % 3) + 1 })
  expect([status, text]).toEqual([403, expect.stringContaining('admin.restore.enabled is false')])
})

test('a standalone server and an invalid id are explained', async () => {
  await using server = await ServerFixture.start(ADMIN)
  const admin = ['--admin', server.adminUrl]
  expect(await post(server.adminUrl, '')).toEqual(failure(409, 'this server is standalone'))
  expect(await run(...admin)).toEqual([1, '', expect.stringContaining('this server is standalone')])
  expect(await run('zk2', ...admin)).toEqual([1, '', expect.stringContaining('as in tskeeper move-leader 2, not "zk2"')])
  expect(await run(1, 2, ...admin)).toEqual([1, '', expect.stringContaining('not "1 2"')])
})

test.each([
  [405, 'Method Not Allowed'],
  [200, '{"command":"move_leader","error":"Unknown command: move_leader"}'],
  [200, '<html>Another program</html>'],
])('tskeeper move-leader explains a server without the command, which answers %i %s', async (status, body) => {
  await using server = createServer((_, response) => response.writeHead(status).end(body)).listen(0, '127.0.0.1')
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  expect(await run('--admin', `127.0.0.1:${port}`)).toEqual([1, '', expect.stringContaining('has no command move_leader')])
})

test('the console moves the leader only for a user with all permissions on the root', async () => {
  await using ensemble = await startEnsemble()
  const [leader, one, two] = await rolesOf(ensemble)
  const visitor = await new ConsoleVisitor(ensemble.consoleUrl(one)).signIn()
  const move = async (id: unknown): Promise<[number, string]> => {
    const { status, text } = await visitor.post('move-leader', { id })
    return [status, text]
  }
  expect((await move(two))[0]).toBe(403)
  await visitor.post('identity', { user: 'writer', password: 'secret' })
  expect(await move(two)).toEqual([403, expect.stringContaining('all permissions on /')])
  await visitor.post('identity', { user: 'root', password: 'secret' })
  for (const id of [-1, 1e30, 'two']) expect((await move(id))[0]).toBe(400)
  expect(await move(9)).toEqual([409, expect.stringContaining('server 9 is not a voter')])
  expect(await ensemble.whenServing()).toBe(leader)
  expect((await move(two))[0]).toBe(200)
  expect(await ensemble.whenServing()).toBe(two)
})
