// Permissions that are revoked while a caller is disconnected or has an open stream, and logins forwarded between members.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { digestMd5, ZooKeeper } from '@tskeeper/client'
import { hexText } from '@tskeeper/protocol/basics'
import type { ChangesEvent, Gathered, SessionReply } from '@tskeeper/server/internal/admin/console/api'
import { expect, onTestFinished, test, vi } from 'vitest'
import { Replica } from '../../../packages/server/src/persistence/replica.ts'
import { ConsoleVisitor } from '../../support/console-visitor.ts'
import { inlineHistory } from '../../support/inline-history.ts'
import { RawCreateMode } from '../../support/raw-records.ts'
import { freePort } from '../../support/server-process.ts'
import { until } from '../../support/waiting.ts'
import { ADMIN } from '../admin-properties.ts'
import { EnsembleFixture } from '../ensemble-fixture.ts'
import { ServerFixture } from '../server-fixture.ts'

const OWN = [{ perms: 31, scheme: 'auth', id: '' }]

test('setWatches sends the missed events of readable nodes only, and every deletion', async () => {
  await using server = await ServerFixture.start()
  const owner = await server.connect()
  await owner.auth('digest', 'ops:secret')
  await owner.create('/open')
  await owner.create('/closed', '', RawCreateMode.persistent, OWN)
  const paths = ['/open', '/closed']
  const eventsOf = async (login: string): Promise<string[]> => {
    const client = await server.connect()
    await client.auth('digest', login)
    await client.setWatches({ relativeZxid: 0, data: [...paths, '/closed/gone'], exist: paths, child: paths })
    return client.events.map(({ path }) => path)
  }
  expect(await eventsOf('guest:secret')).toEqual(['/open', '/closed/gone', '/open', '/open'])
  expect(await eventsOf('ops:secret')).toEqual([...paths, '/closed/gone', ...paths, ...paths])
})

test('the live view shows no node below an unreadable one', async () => {
  await using server = await ServerFixture.start(ADMIN)
  const owner = await server.connect()
  await owner.auth('digest', 'ops:secret')
  await owner.create('/closed', '', RawCreateMode.persistent, OWN)
  const visitor = await new ConsoleVisitor(server.consoleUrl).signIn()
  const feed = visitor.events<ChangesEvent>('api/changes?path=/')
  await feed.next()
  await owner.create('/closed/child')
  await owner.create('/open')
  await owner.create('/open/child')
  await owner.multi(['/closed/child', '/closed', '/open/child', '/open'].map((path) => ({ op: 'delete', path, version: -1 })))
  const deleted: string[] = []
  for await (const { changes } of feed) {
    expect(JSON.stringify(changes)).not.toContain('/closed')
    deleted.push(...changes.filter(({ kind }) => kind === 'deleted').map(({ path }) => path))
    if (deleted.includes('/open')) break
  }
  expect(deleted).toEqual(['/open/child', '/open'])
})

test.each([
  ['sign-out', 'api/changes?path=/'],
  ['sign-out', 'api/live'],
  ['forget-identities', 'api/changes?path=/'],
])('%s ends the open stream %s', async (call, path) => {
  await using server = await ServerFixture.start(ADMIN)
  const owner = await server.connect()
  await owner.auth('digest', 'ops:secret')
  const visitor = await new ConsoleVisitor(server.consoleUrl).signIn()
  await visitor.post('identity', { user: 'ops', password: 'secret' })
  const feed = visitor.events(path)
  await feed.next()
  await visitor.post(call)
  await owner.create('/closed', '', RawCreateMode.persistent, OWN)
  const rest: unknown[] = []
  for await (const event of feed) rest.push(event)
  expect(JSON.stringify(rest)).not.toContain('/closed')
})

test('server events are shown without a login only while every node is world-readable', async () => {
  await using server = await ServerFixture.start({ ...ADMIN, ioThreads: 0 }, { runtime: { threads: inlineHistory } })
  const journal = async (): Promise<string> => {
    const question = encodeURIComponent('{"ask":"journal","sessions":[]}')
    return (await fetch(`${server.adminUrl}/history?question=${question}`, { headers: { authorization: 'ip' } })).text()
  }
  await until(async () => (await journal()).includes('"event":"start"'), 'the start in the journal')
  const owner = await server.connect()
  await owner.auth('digest', 'ops:secret')
  await owner.create('/closed', '', RawCreateMode.persistent, OWN)
  expect(await journal()).toBe('{"item":"journal","entries":[]}\n')
})

test('history stays closed while the server has freed its tree to load another one', async () => {
  const hidden = Replica.prototype as unknown as { watchMetrics(): void; hasMemoryForTwoTrees(): boolean }
  const watched = vi.spyOn(hidden, 'watchMetrics')
  vi.spyOn(hidden, 'hasMemoryForTwoTrees').mockReturnValue(false)
  onTestFinished(() => void vi.restoreAllMocks())
  const options = { properties: { ...ADMIN, ioThreads: 0 }, runtime: { threads: inlineHistory }, hasAdminPorts: true }
  await using ensemble = await EnsembleFixture.start(2, options)
  const server = ensemble.server(1)
  const owner = await server.connect()
  await owner.auth('digest', 'ops:secret')
  await owner.create('/closed', '', RawCreateMode.persistent, OWN)
  await owner.create('/closed/key', 'secret')
  await owner.multi([{ op: 'delete', path: '/closed/key', version: -1 }])
  await ensemble.server(2).stop()
  await until(async () => (await fetch(`${server.adminUrl}/health/ready`)).status === 503, 'the loss of the leader')
  const question = encodeURIComponent('{"ask":"changes","path":"/closed/key"}')
  const replica = (watched.mock.contexts as Replica[]).find(({ directories }) => directories.dataDir.endsWith('server-1'))
  replica?.freeMemoryForTree()
  expect(replica?.isUnloaded).toBe(true)
  const reply = await fetch(`${server.adminUrl}/history?question=${question}`, { headers: { authorization: 'ip' } })
  expect([reply.status, await reply.text()]).toEqual([503, expect.stringContaining('ACLs may be outdated')])
})

test('the SASL login of a console visitor is also required by other members', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'tskeeper-access-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const loginFile = join(directory, 'jaas.conf')
  writeFileSync(loginFile, 'Server { org.apache.zookeeper.server.auth.DigestLoginModule required user_bob="secret"; };')
  const properties = {
    ...ADMIN,
    'console.password': 'stripes',
    'java.security.auth.login.config': loginFile,
    'authProvider.1': 'org.apache.zookeeper.server.auth.SASLAuthenticationProvider',
    sessionRequireClientSASLAuth: true,
  }
  await using ensemble = await EnsembleFixture.start(2, { properties, tellsClientPorts: true, hasAdminPorts: true })
  await ensemble.whenServing()
  const client = new ZooKeeper(`127.0.0.1:${ensemble.clientPort(2)}`, { sasl: digestMd5('bob', 'secret') })
  onTestFinished(() => client.close({ deadlineMs: 100 }))
  await client.addWatch('/watched', 'persistent', () => {})
  const visitor = await new ConsoleVisitor(ensemble.consoleUrl(1)).signIn('stripes')
  const watches = async (): Promise<unknown> => {
    // A busy member can time out. The page retries in that case, so the test does, too.
    for (;;) {
      const { answers, absent } = await visitor.read<Gathered<SessionReply>>('members/session', {
        id: hexText(client.sessionId ?? 0n),
      })
      if (absent.every(({ state }) => state !== 'hanging')) return answers[1]?.reply.watches
    }
  }
  expect(await watches()).toMatchObject({ paths: [], hiddenCount: 1 })
  expect((await visitor.post('identity', { user: 'bob', password: 'guess' })).status).toBe(403)
  await visitor.post('identity', { user: 'bob', password: 'secret' })
  expect(await watches()).toMatchObject({ paths: ['/watched'], hiddenCount: 0 })
})

test('a plain client port on loopback opens the consoles of all members to local visitors only', async () => {
  const keyFile = (name: string): string => fileURLToPath(new URL(`../../support/golden/tls/${name}`, import.meta.url))
  const properties = {
    ...ADMIN,
    'console.password': 'stripes',
    'IPAuthenticationProvider.usexforwardedfor': true,
    secureClientPortAddress: '127.0.0.1',
    'ssl.keyStore.location': keyFile('server.pem'),
    'ssl.trustStore.location': keyFile('authority.pem'),
  }
  await using ensemble = await EnsembleFixture.prepare(2, { properties, tellsClientPorts: true, hasAdminPorts: true })
  await Promise.all(ensemble.ids.map(async (id) => ensemble.startServer(id, { secureClientPort: await freePort() })))
  await ensemble.whenServing()
  const client = new ZooKeeper(`127.0.0.1:${ensemble.clientPort(2)}`)
  onTestFinished(() => client.close({ deadlineMs: 100 }))
  await client.addWatch('/watched', 'persistent', () => {})
  const visitor = await new ConsoleVisitor(ensemble.consoleUrl(1)).signIn('stripes')
  const seenFrom = async (address: string): Promise<unknown[]> => {
    const headers = { 'X-Forwarded-For': address }
    const { status } = await visitor.ask('api/export?path=/', { headers })
    for (;;) {
      const { text } = await visitor.ask(`api/members/session?id=${hexText(client.sessionId ?? 0n)}`, { headers })
      const { answers, absent } = JSON.parse(text) as Gathered<SessionReply>
      if (absent.every(({ state }) => state !== 'hanging')) return [status, answers[1]?.reply.watches.paths]
    }
  }
  expect(await seenFrom('127.0.0.1')).toEqual([200, ['/watched']])
  expect(await seenFrom('10.0.0.7')).toEqual([403, []])
})
