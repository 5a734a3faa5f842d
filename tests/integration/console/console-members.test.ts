// One member's console shows all members, and explains why if it cannot.

import { fileURLToPath } from 'node:url'
import { hexText } from '@tskeeper/protocol/basics'
import { nodeRuntime } from '@tskeeper/server'
import type { Gathered, PassReply, SessionReply, WatchesView } from '@tskeeper/server/internal/admin/console/api'
import { expect, test } from 'vitest'
import { ConsoleVisitor } from '../../support/console-visitor.ts'
import { RawCreateMode } from '../../support/raw-records.ts'
import { ADMIN } from '../admin-properties.ts'
import { EnsembleFixture } from '../ensemble-fixture.ts'

const PASSWORD = 'stripes'
const OPTIONS = { properties: { ...ADMIN, 'console.password': PASSWORD }, tellsClientPorts: true, hasAdminPorts: true }

const keyFile = (name: string): string => fileURLToPath(new URL(`../../support/golden/tls/${name}`, import.meta.url))

/** On a busy machine a member can time out, especially while it loads its console. The page retries in that case, too. */
async function gather<Reply>(
  visitor: ConsoleVisitor,
  name: string,
  query: Record<string, string> = {},
): Promise<Gathered<Reply>> {
  for (;;) {
    const gathered = await visitor.read<Gathered<Reply>>(`members/${name}`, query)
    if (gathered.absent.every(({ state }) => state !== 'hanging')) return gathered
  }
}

test('another member reports the watches that the visitor may see, also over HTTPS', async () => {
  const keys = {
    'ssl.quorum.keyStore.location': keyFile('server.pem'),
    'ssl.quorum.trustStore.location': keyFile('authority.pem'),
  }
  await using ensemble = await EnsembleFixture.start(2, {
    ...OPTIONS,
    properties: { ...OPTIONS.properties, ...keys, 'admin.forceHttps': true },
  })
  const client = await ensemble.connect(2)
  await client.auth('digest', 'ops:secret')
  await client.create('/vault', '', RawCreateMode.persistent, [{ perms: 31, scheme: 'auth', id: '' }])
  for (const path of ['/vault', '/vault/gold']) await client.exists(path, true)
  const visitor = await new ConsoleVisitor(ensemble.consoleUrl(1), keyFile('authority.pem')).signIn(PASSWORD)
  const seen = async (): Promise<unknown[]> => {
    const session = await gather<SessionReply>(visitor, 'session', { id: hexText(client.sessionId) })
    const watches = await gather<WatchesView>(visitor, 'watches', { path: '/vault' })
    expect(session.absent).toEqual([])
    return [session.answers[1]?.reply.watches.paths, watches.answers.at(-1)?.reply.total]
  }
  expect(await seen()).toEqual([['/vault'], undefined])
  await visitor.post('identity', { user: 'ops', password: 'secret' })
  expect(await seen()).toEqual([['/vault', '/vault/gold'], 1])
  await visitor.post('forget-identities')
  expect(await seen()).toEqual([['/vault'], undefined])
})

test('unreachable members are listed with the reason', async () => {
  await using ensemble = await EnsembleFixture.prepare(5, OPTIONS)
  const differences = [{}, { 'console.password': 'spots' }, { 'console.enabled': false }, { 'console.password': '' }]
  await Promise.all(differences.map((more, index) => ensemble.startServer(index + 1, more)))
  const visitor = await new ConsoleVisitor(ensemble.consoleUrl(1)).signIn(PASSWORD)
  expect(await gather(visitor, 'log')).toMatchObject({
    answers: [{ server: 1 }],
    absent: [
      { server: 2, state: 'closed', problem: expect.stringContaining('its console.password differs') },
      { server: 3, state: 'closed', problem: expect.stringContaining('it has no console:') },
      { server: 4, state: 'closed', problem: expect.stringContaining('it has no console.password') },
      { server: 5, state: 'down' },
    ],
  })
  expect((await visitor.post('member', { sealed: 'log' })).status).toBe(403)
  const withToken = await new ConsoleVisitor(ensemble.consoleUrl(4)).signIn()
  expect((await gather<unknown>(withToken, 'log')).absent[0]?.problem).toBe('set the same console.password on all members')
})

const OUTDATED = "The link has expired, or the members' clocks differ by more than a minute. Enter the password."

test.each([1, -1])("a member's clock may differ by a minute for links, and by five for queries (direction %i)", async (sign) => {
  const real = nodeRuntime().clock
  let skewMs = 0
  const clock = { nowMs: () => real.nowMs() + sign * skewMs, monotonicMs: () => real.monotonicMs() }
  await using ensemble = await EnsembleFixture.start(2, { ...OPTIONS, runtimeOf: (id) => (id === 2 ? { clock } : {}) })
  const visitor = await new ConsoleVisitor(ensemble.consoleUrl(1)).signIn(PASSWORD)
  const linked = new ConsoleVisitor(ensemble.consoleUrl(2))
  const followLink = async (): Promise<unknown> => {
    const { pass } = await visitor.read<PassReply>('pass', { host: linked.host })
    return JSON.parse((await linked.post('sign-in', { password: pass })).text)
  }
  skewMs = 20_000
  expect(await followLink()).toMatchObject({ serverId: 2 })

  skewMs = 600_000
  expect((await gather(visitor, 'log')).absent).toEqual([
    { server: 2, state: 'refusing', problem: expect.stringMatching(/^Its clock differs by \d+ s; the limit is 300 s\.$/) },
  ])

  skewMs = 180_000
  expect(await followLink()).toEqual({ error: 'wrong password', message: OUTDATED })
  expect(await gather(visitor, 'log')).toMatchObject({ answers: [{ server: 1 }, { server: 2 }], absent: [] })
  expect(JSON.parse((await visitor.post('sign-out')).text)).toEqual({ absent: [] })
  expect((await linked.ask('api/visit')).status).toBe(401)
})
