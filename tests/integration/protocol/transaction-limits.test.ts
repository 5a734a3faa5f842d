// Tests transactions that are longer than the servers can read (jute.maxbuffer). Whatever a client writes, the servers must
// continue, and the members must stay equal.

import { expect, test } from 'vitest'
import type { RawClient } from '../../support/raw-client.ts'
import { EnsembleFixture } from '../ensemble-fixture.ts'
import { ServerFixture } from '../server-fixture.ts'

const MARSHALLING_ERROR = -5
/** A server with this setting reads up to 40,000 bytes at a time. */
const SMALL = { 'jute.maxbuffer': 20_000 }
const FITTING = 'f'.repeat(30_000)
const TOO_LONG = 'l'.repeat(50_000)

async function expectRefused(client: RawClient, path: string): Promise<void> {
  await expect(client.create(path, TOO_LONG)).rejects.toMatchObject({ code: MARSHALLING_ERROR })
}

async function expectSameTrees(ensemble: EnsembleFixture): Promise<void> {
  const [first, ...others] = await Promise.all(ensemble.runningIds.map((id) => ensemble.tree(id)))
  for (const other of others) expect(other).toEqual(first)
}

test.each([1, 3])('no transaction is proposed that is too long for server %i, even while it is down', async (small) => {
  await using ensemble = await EnsembleFixture.prepare(3)
  await Promise.all(ensemble.ids.map((id) => ensemble.startServer(id, id === small ? SMALL : {})))
  const leader = await ensemble.whenServing()
  const client = await ensemble.connect(2)
  await client.create('/fitting', FITTING)
  await expectRefused(client, '/a')
  await client.create('/after', 'x')
  expect(await ensemble.whenServing()).toBe(leader)
  expect(ensemble.logger(leader).text('warn')).toContain('jute.maxbuffer')
  expect(ensemble.logger(leader).text('warn')).not.toContain('is gone')
  await expectSameTrees(ensemble)

  await ensemble.stopServer(small)
  await ensemble.whenServing()
  if (leader !== small) await expectRefused(await ensemble.connect(2), '/b')
  await ensemble.startServer(small)
  await ensemble.whenServing()
  const next = await ensemble.connect(2)
  await next.create('/long', TOO_LONG)
  await expectSameTrees(ensemble)
})

test('a member that lacks a transaction which is too long for it is brought up to date by a snapshot', async () => {
  await using ensemble = await EnsembleFixture.start(3)
  const client = await ensemble.connect(3)
  await client.create('/before', '')
  await ensemble.stopServer(1)
  const leader = await ensemble.whenServing()
  const writer = await ensemble.connect(leader)
  await writer.create('/long', TOO_LONG)
  await ensemble.startServer(1, SMALL)
  await ensemble.whenServing()
  expect(ensemble.logger(leader).text('warn')).toContain('too long for server 1')
  expect(await ensemble.metric(leader, 'snap_count')).toBe(1)
  await expectSameTrees(ensemble)
  await expectRefused(writer, '/longer')
})

test('an ensemble whose limits were lowered still reads the longer transactions in its logs', async () => {
  await using ensemble = await EnsembleFixture.start(3)
  const client = await ensemble.connect(1)
  await client.create('/long', TOO_LONG)
  await Promise.all(ensemble.ids.map((id) => ensemble.stopServer(id)))
  await Promise.all(ensemble.ids.map((id) => ensemble.startServer(id, SMALL)))
  await ensemble.whenServing()
  const next = await ensemble.connect(1)
  await next.create('/after', '')
  await expectSameTrees(ensemble)
  expect(await next.getText('/long')).toBe(TOO_LONG)
})

test('a multi that grows beyond the limit is answered part by part, and the server can read its log again', async () => {
  await using server = await ServerFixture.start(SMALL)
  const client = await server.connect()
  await client.auth('digest', `${'u'.repeat(1000)}:p`)
  const acl = [{ perms: 31, scheme: 'auth', id: '' }]
  const creates = Array.from({ length: 100 }, (_, i) => ({ op: 'create', path: `/n${i}`, acl }) as const)
  const codes = (await client.multi(creates)).map(({ err }) => err)
  const failedPart = codes.indexOf(MARSHALLING_ERROR)
  expect(codes).toEqual(creates.map((_, i) => (i < failedPart ? 0 : i === failedPart ? MARSHALLING_ERROR : -2)))
  expect(await client.getChildren('/')).toEqual(['zookeeper'])
  await client.multi(creates.slice(0, failedPart))
  await server.restart()
  expect(await (await server.connect()).getChildren('/')).toHaveLength(failedPart + 1)
})
