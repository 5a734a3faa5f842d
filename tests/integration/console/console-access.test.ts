// Tests who gets into the web console and for how long: across members and restarts, over HTTPS, behind a proxy, and with SASL.

import { once } from 'node:events'
import { mkdirSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs'
import { request } from 'node:http'
import { createServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { nodeRuntime } from '@tskeeper/server'
import type { LogReply, PassReply } from '@tskeeper/server/internal/admin/console/api'
import { expect, test } from 'vitest'
import { generateDigest } from '../../../packages/server/src/security/auth/digest-provider.ts'
import { ConsoleVisitor } from '../../support/console-visitor.ts'
import { RawCreateMode } from '../../support/raw-records.ts'
import { ADMIN } from '../admin-properties.ts'
import { EnsembleFixture } from '../ensemble-fixture.ts'
import { ServerFixture } from '../server-fixture.ts'

const PASSWORD = 'stripes'
const PROPERTIES = { ...ADMIN, 'console.password': PASSWORD }
const ENSEMBLE = { properties: PROPERTIES, tellsClientPorts: true, hasAdminPorts: true }
const HOUR_MS = 3_600_000
const OWNER_ONLY = [{ perms: 31, scheme: 'auth', id: '' }]

const keyFile = (name: string): string => fileURLToPath(new URL(`../../support/golden/tls/${name}`, import.meta.url))

const statusOf = async (visitor: ConsoleVisitor): Promise<number> => (await visitor.ask('api/visit')).status

async function passFor(visitor: ConsoleVisitor, url: string | null): Promise<string> {
  return (await visitor.read<PassReply>('pass', { host: new ConsoleVisitor(url).host })).pass ?? ''
}

/** Follows the link to another member. */
async function follow(visitor: ConsoleVisitor, url: string | null): Promise<ConsoleVisitor> {
  return new ConsoleVisitor(url).signIn(await passFor(visitor, url))
}

// Unlike a browser, a visitor keeps its cookie after a sign-out, as a thief would.
test("a sign-out ends the cookies and passes of all members, also after their restart, and nobody else's", async () => {
  await using ensemble = await EnsembleFixture.start(2, ENSEMBLE)
  const first = await new ConsoleVisitor(ensemble.consoleUrl(1)).signIn(PASSWORD)
  const colleague = await new ConsoleVisitor(ensemble.consoleUrl(1)).signIn(PASSWORD)
  const second = await follow(first, ensemble.consoleUrl(2))
  const pass = await passFor(second, ensemble.consoleUrl(1))
  expect(JSON.parse((await second.post('sign-out')).text)).toEqual({ absent: [] })
  const statuses = (): Promise<number[]> => Promise.all([first, second, colleague].map(statusOf))
  expect(await statuses()).toEqual([401, 401, 200])
  expect((await first.post('sign-in', { password: pass })).status).toBe(403)
  await Promise.all(ensemble.ids.map((id) => ensemble.stopServer(id)))
  await Promise.all(ensemble.ids.map((id) => ensemble.startServer(id)))
  expect(await statuses()).toEqual([401, 401, 200])
})

test('a member that is down during a sign-out is named, and learns of it from the others', async () => {
  await using ensemble = await EnsembleFixture.start(3, ENSEMBLE)
  const first = await new ConsoleVisitor(ensemble.consoleUrl(1)).signIn(PASSWORD)
  const third = await follow(first, ensemble.consoleUrl(3))
  await ensemble.stopServer(3)
  expect(JSON.parse((await first.post('sign-out')).text)).toMatchObject({ absent: [{ server: 3, state: 'down' }] })
  await ensemble.startServer(3)
  await ensemble.whenServing()
  expect(await statusOf(third)).toBe(401)
})

test('a sign-out that cannot be recorded takes effect, and says that a restart would undo it', async () => {
  await using server = await ServerFixture.start(PROPERTIES)
  const visitor = await new ConsoleVisitor(server.consoleUrl).signIn(PASSWORD)
  mkdirSync(join(server.directory, 'data', 'console-sign-outs.json.tmp'))
  expect(JSON.parse((await visitor.post('sign-out')).text)).toMatchObject({
    absent: [{ server: null, problem: expect.stringContaining('forget the sign-out when it restarts') }],
  })
  expect(await statusOf(visitor)).toBe(401)
})

test('a sign-in expires after twelve idle hours and a pass after a minute, and a restart revives neither', async () => {
  const real = nodeRuntime().clock
  let aheadMs = 0
  const clock = { nowMs: () => real.nowMs() + aheadMs, monotonicMs: () => real.monotonicMs() + aheadMs }
  await using server = await ServerFixture.start(PROPERTIES, { runtime: { clock } })
  const busy = await new ConsoleVisitor(server.consoleUrl).signIn(PASSWORD)
  const idle = await new ConsoleVisitor(server.consoleUrl).signIn(PASSWORD)
  const pass = await passFor(busy, server.consoleUrl)
  aheadMs += 61_000
  expect((await busy.post('sign-in', { password: pass })).status).toBe(403)
  aheadMs += 11 * HOUR_MS
  expect(await statusOf(busy)).toBe(200)
  aheadMs += 2 * HOUR_MS
  expect([await statusOf(busy), await statusOf(idle)]).toEqual([200, 401])
  await server.restart()
  idle.follow(server.consoleUrl)
  expect(await statusOf(idle)).toBe(401)
})

test.each(['password', 'pass'])(
  'a sign-in by %s moves the users to a new cookie, and ends the old one for good',
  async (kind) => {
    await using server = await ServerFixture.start(PROPERTIES)
    const visitor = await new ConsoleVisitor(server.consoleUrl).signIn(PASSWORD)
    const copy = visitor.copy()
    await visitor.post('identity', { user: 'app', password: 'secret' })
    await visitor.signIn(kind === 'pass' ? await passFor(visitor, server.consoleUrl) : PASSWORD)
    expect(await visitor.read('visit')).toMatchObject({ identities: [{ user: 'app' }] })
    expect(await statusOf(copy)).toBe(401)
    await server.restart()
    for (const each of [visitor, copy]) each.follow(server.consoleUrl)
    expect([await statusOf(visitor), await statusOf(copy)]).toEqual([200, 401])
  },
)

test("the pass of another sign-in ends the browser's session, and gets none of its users", async () => {
  await using server = await ServerFixture.start(PROPERTIES)
  const visitor = await new ConsoleVisitor(server.consoleUrl).signIn(PASSWORD)
  const colleague = await new ConsoleVisitor(server.consoleUrl).signIn(PASSWORD)
  await visitor.post('identity', { user: 'app', password: 'secret' })
  const copy = visitor.copy()
  await visitor.signIn(await passFor(colleague, server.consoleUrl))
  expect(await visitor.read('visit')).toMatchObject({ identities: [] })
  expect(await statusOf(copy)).toBe(401)
})

test.each(['http', 'https'])('use renews a cookie from %s, so that an old sign-in survives a restart', async (scheme) => {
  const real = nodeRuntime().clock
  let aheadMs = 0
  const clock = { nowMs: () => real.nowMs() + aheadMs, monotonicMs: () => real.monotonicMs() + aheadMs }
  await using server = await ServerFixture.start(PROPERTIES, { runtime: { clock } })
  const visitor = new ConsoleVisitor(server.consoleUrl)
  await visitor.post('sign-in', { password: PASSWORD }, { Origin: `${scheme}://${visitor.host}` })
  for (let round = 0; round < 3; round++) {
    aheadMs += 11 * HOUR_MS
    const { status, headers } = await visitor.ask('api/visit')
    expect([status, headers['set-cookie']?.[0]?.endsWith('; Secure')]).toEqual([200, scheme === 'https'])
    if (round === 0) continue
    await server.restart()
    visitor.follow(server.consoleUrl)
  }
  expect(await statusOf(visitor)).toBe(200)
})

test('over HTTPS the cookie is marked as secure, and a sign-out reaches the other member', async () => {
  const authority = keyFile('authority.pem')
  const tls = { 'ssl.quorum.keyStore.location': keyFile('server.pem'), 'ssl.quorum.trustStore.location': authority }
  await using ensemble = await EnsembleFixture.start(2, {
    ...ENSEMBLE,
    properties: { ...PROPERTIES, ...tls, 'admin.forceHttps': true },
  })
  const first = await new ConsoleVisitor(ensemble.consoleUrl(1), authority).signIn(PASSWORD)
  const { headers } = await first.post('sign-in', { password: PASSWORD }, { Origin: `https://${first.host}` })
  expect(headers['set-cookie']?.[0]).toMatch(/; Secure$/)
  const second = await new ConsoleVisitor(ensemble.consoleUrl(2), authority).signIn(await passFor(first, ensemble.consoleUrl(2)))
  expect(JSON.parse((await first.post('sign-out')).text)).toEqual({ absent: [] })
  expect(await statusOf(second)).toBe(401)
})

test('a reverse proxy that ends TLS serves the console, under a name in console.hosts only', async () => {
  await using server = await ServerFixture.start({ ...PROPERTIES, 'console.hosts': 'keeper.example.org' })
  const pem = readFileSync(keyFile('server.pem'))
  let host = 'keeper.example.org'
  await using proxy = createServer({ key: pem, cert: pem }, (incoming, outgoing) => {
    const options = { method: incoming.method, headers: { ...incoming.headers, host, origin: `https://${host}` } }
    const forwarded = request(`${server.adminUrl}${incoming.url}`, options, (reply) =>
      reply.pipe(outgoing.writeHead(reply.statusCode ?? 502, reply.headers)),
    )
    incoming.pipe(forwarded)
  })
  await once(proxy.listen(0, '127.0.0.1'), 'listening')
  const url = `https://127.0.0.1:${(proxy.address() as AddressInfo).port}/console/`
  const visitor = await new ConsoleVisitor(url, keyFile('authority.pem')).signIn(PASSWORD)
  expect((await visitor.post('sign-in', { password: PASSWORD })).headers['set-cookie']?.[0]).toMatch(/; Secure$/)
  expect((await visitor.ask('/console')).headers.location).toBe('/console/')
  expect(await visitor.read('node', { path: '/zookeeper' })).toMatchObject({ path: '/zookeeper' })
  host = 'other.example.org'
  expect(await visitor.ask('api/visit')).toMatchObject({ status: 403, text: expect.stringContaining('console.hosts') })
  host = 'keeper.example.org'
  expect((await visitor.post('sign-out')).status).toBe(200)
  expect(await statusOf(visitor)).toBe(401)
})

test('a SASL user reads and edits the nodes whose ACL names it, but only with its password', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'tskeeper-console-sasl-'))
  writeFileSync(
    join(directory, 'jaas.conf'),
    'Server { org.apache.zookeeper.server.auth.DigestLoginModule required user_bob="builder"; };',
  )
  const sasl = {
    'authProvider.1': 'org.apache.zookeeper.server.auth.SASLAuthenticationProvider',
    'java.security.auth.login.config': 'jaas.conf',
  }
  await using server = await ServerFixture.start({ ...ADMIN, ...sasl }, { directory })
  await (await server.connect()).create('/bob', 'old', RawCreateMode.persistent, [{ perms: 31, scheme: 'sasl', id: 'bob' }])
  const visitor = await new ConsoleVisitor(server.consoleUrl).signIn()
  const edit = async (): Promise<number> =>
    (await visitor.post('set-data', { path: '/bob', data: btoa('new'), version: 0 })).status
  await visitor.post('identity', { user: 'bob', password: 'guess' })
  expect(await edit()).toBe(403)
  await visitor.post('identity', { user: 'bob', password: 'builder' })
  expect(await edit()).toBe(200)
  expect(await visitor.read('node', { path: '/bob' })).toMatchObject({ data: btoa('new') })
})

test('the log shows protected names to the super user only, also after their nodes are deleted', async () => {
  await using server = await ServerFixture.start({
    ...ADMIN,
    'DigestAuthenticationProvider.superDigest': generateDigest('super:root'),
  })
  const client = await server.connect()
  await client.auth('digest', 'ops:secret')
  for (const path of ['/vault', '/vault/gold']) await client.create(path, '', RawCreateMode.persistent, OWNER_ONLY)
  for (const path of ['/zookeeper/quota/vault', '/zookeeper/quota/vault/gold']) await client.create(path)
  await client.create('/zookeeper/quota/vault/gold/zookeeper_limits', 'count=1,bytes=-1')
  await client.create('/zookeeper/quota/vault/gold/zookeeper_stats', 'count=0,bytes=0')
  const visitor = await new ConsoleVisitor(server.consoleUrl).signIn()
  await visitor.post('identity', { user: 'ops', password: 'secret' })
  for (const path of ['/open', '/vault/gold/bar']) await visitor.post('create', { path, data: '' })
  await visitor.post('set-data', { path: '/vault/gold', data: '', version: 0 })
  await visitor.post('delete', { path: '/vault', count: 3, version: 0 })
  await visitor.post('forget-identities')
  const log = async (): Promise<string> => (await visitor.read<LogReply>('log')).lines.map(({ text }) => text).join('\n')
  const shown = await log()
  for (const text of ['created /open', 'created (hidden)', 'Quota exceeded: (hidden)', 'deleted /vault '])
    expect(shown).toContain(text)
  expect(shown + (await visitor.ask('api/members/log')).text).not.toContain('gold')
  await visitor.post('identity', { user: 'super', password: 'root' })
  expect(await log()).toContain('created /vault/gold/bar')
})
