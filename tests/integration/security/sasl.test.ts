// Tests clients that log in by SASL, with names and passwords from the login sections.

import { mkdtempSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type ClientOptions, digestMd5, ZooKeeper } from '@tskeeper/client'
import type { Properties } from '@tskeeper/testing'
import { expect, test } from 'vitest'
import { RawOp, requestPayload } from '../../support/raw-client.ts'
import { logIn } from '../../support/sasl-exchange.ts'
import { errorName, framesBeforeClose, nextReply } from '../raw-session.ts'
import { ServerFixture } from '../server-fixture.ts'

const DIGEST = 'org.apache.zookeeper.server.auth.DigestLoginModule'
const PROVIDER = { 'authProvider.1': 'org.apache.zookeeper.server.auth.SASLAuthenticationProvider' }
const USERS = `Server {
  ${DIGEST} required
  user_bob="secret" user_eve="other" user_boss="x" user_svc/h@R="y";
};`

async function startServer(properties: Properties = {}, loginFile = USERS): Promise<ServerFixture> {
  const directory = mkdtempSync(join(tmpdir(), 'tskeeper-sasl-'))
  writeFileSync(join(directory, 'jaas.conf'), loginFile)
  return ServerFixture.start({ 'java.security.auth.login.config': 'jaas.conf', ...PROVIDER, ...properties }, { directory })
}

class Guest implements AsyncDisposable {
  readonly client: ZooKeeper

  constructor(server: ServerFixture, options: ClientOptions) {
    this.client = new ZooKeeper(`127.0.0.1:${server.port}`, options)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.client.close()
  }
}

function guest(server: ServerFixture, username: string, password: string): Guest {
  return new Guest(server, { sasl: digestMd5(username, password) })
}

test('clients that share one mechanism can log in at the same time', async () => {
  await using server = await startServer()
  const options = { sasl: digestMd5('bob', 'secret') }
  await using one = new Guest(server, options)
  await using other = new Guest(server, options)
  const identities = await Promise.all([one.client.whoAmI(), other.client.whoAmI()])
  for (const own of identities) expect(JSON.stringify(own)).toContain('bob')
})

test("a client authenticates as a user with that user's password, and ACLs match the user", async () => {
  await using server = await startServer()
  await using bob = guest(server, 'bob', 'secret')
  await bob.client.create('/mine', 'x', { acl: [{ perms: 31, scheme: 'sasl', id: 'bob' }] })
  await bob.client.create('/ours', 'x', { acl: [{ perms: 31, scheme: 'auth', id: '' }] })
  expect(await bob.client.getAcl('/ours')).toMatchObject({ acl: [{ scheme: 'sasl', id: 'bob' }] })
  expect(await bob.client.whoAmI()).toContainEqual({ scheme: 'sasl', id: 'bob' })
  await using eve = guest(server, 'eve', 'other')
  await expect(eve.client.get('/mine')).rejects.toMatchObject({ code: 'NO_AUTH' })
  await using nobody = new Guest(server, {})
  await expect(nobody.client.get('/mine')).rejects.toMatchObject({ code: 'NO_AUTH' })
})

test('super users pass every ACL', async () => {
  await using server = await startServer({ superUser: 'nobody', 'superUser.1': 'boss' })
  await using bob = guest(server, 'bob', 'secret')
  await bob.client.create('/mine', 'x', { acl: [{ perms: 31, scheme: 'sasl', id: 'bob' }] })
  await using boss = guest(server, 'boss', 'x')
  expect((await boss.client.get('/mine')).data).toHaveLength(1)
  expect((await boss.client.whoAmI()).map(({ scheme }) => scheme)).toEqual(['ip', 'sasl', 'super'])
})

test.each([
  ['bob', 'wrong'],
  ['mallory', 'secret'],
])('%s with the password %j is refused, and the client gives up', async (username, password) => {
  await using server = await startServer()
  await using stranger = guest(server, username, password)
  await expect(stranger.client.connect()).rejects.toMatchObject({ code: 'AUTH_FAILED' })
  expect(stranger.client.state).toBe('auth-failed')
})

test('a client does not trust a server that has no login section', async () => {
  await using server = await ServerFixture.start()
  await using bob = guest(server, 'bob', 'secret')
  await expect(bob.client.connect()).rejects.toMatchObject({ code: 'AUTH_FAILED' })
})

test('a client that failed to authenticate may continue anonymously if the configuration allows it', async () => {
  await using server = await startServer({ allowSaslFailedClients: true })
  const connection = await server.open()
  expect((await logIn(connection, 'bob', 'wrong')).at(-1)).toEqual({ result: 'OK', token: 'none' })
  connection.sendFrame(
    requestPayload(3, RawOp.exists, (out) => {
      out.writeString('/')
      out.writeBoolean(false)
    }),
  )
  expect(errorName((await nextReply(connection)).err)).toBe('OK')
})

test('if SASL is required, clients that fail it or skip it are disconnected with a specific error', async () => {
  await using server = await startServer({ sessionRequireClientSASLAuth: true, allowSaslFailedClients: true })
  const connection = await server.open()
  expect((await logIn(connection, 'bob', 'wrong')).at(-1)).toEqual({ result: 'SESSIONCLOSEDREQUIRESASLAUTH', token: 'none' })
  expect(await framesBeforeClose(connection)).toBe(0)
  await using nobody = new Guest(server, {})
  await expect(nobody.client.exists('/')).rejects.toMatchObject({ code: 'SESSION_CLOSED_REQUIRE_SASL_AUTH' })
  await using bob = guest(server, 'bob', 'secret')
  expect(await bob.client.exists('/')).not.toBeNull()
})

test('host and realm of a name can be left out', async () => {
  await using server = await startServer({ 'kerberos.removeHostFromPrincipal': true, 'kerberos.removeRealmFromPrincipal': true })
  await using service = guest(server, 'svc/h@R', 'y')
  expect(await service.client.whoAmI()).toContainEqual({ scheme: 'sasl', id: 'svc' })
})

test('a login section that cannot be used stops the start, with the file and the line', async () => {
  const start = (loginFile: string, more: Properties = {}): Promise<ServerFixture> => startServer(more, loginFile)
  await expect(start('Server {\n  com.example.Login required;\n};')).rejects.toMatchObject({
    exitCode: 2,
    cause: {
      message: expect.stringMatching(/[\\/]jaas\.conf:2: the section Server names the login module .* unknown/) as unknown,
    },
  })
  await expect(start('', { 'sasl.serverconfig': 'Mine' })).rejects.toMatchObject({
    cause: { message: expect.stringMatching(/jaas\.conf: there is no section Mine/) as unknown },
  })
  await expect(start('', { 'java.security.auth.login.config': 'none.conf' })).rejects.toMatchObject({
    cause: { message: expect.stringMatching(/none\.conf: there is no such file/) as unknown },
  })
})

test('a login file that has only quorum sections does not affect clients', async () => {
  await using server = await startServer({}, 'Client {};')
  await using client = new Guest(server, {})
  expect(await client.client.exists('/')).not.toBeNull()
})
