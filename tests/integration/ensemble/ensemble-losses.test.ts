// Kills servers at the worst moment and checks the remaining data.

import { connect, retries } from '@tskeeper/client'
import { startEnsemble, type TestServer } from '@tskeeper/testing'
import { expect, test, vi } from 'vitest'

const PATIENCE = { timeout: 120_000 }

test('what three of five servers have acknowledged survives the loss of two of the three', PATIENCE, async () => {
  await using ensemble = await startEnsemble(5)
  const leader = await ensemble.whenReady()
  const [one, two, ...unaware] = ensemble.followers() as [TestServer, TestServer, TestServer, TestServer]
  // The write reaches the leader and two other servers, which is just a majority.
  ensemble.partition([leader, one, two], unaware)
  // Until these servers give up their leader, they would get its messages as soon as the cut heals.
  await vi.waitFor(() => expect(unaware.map(({ mode }) => mode)).toEqual([null, null]), 30_000)
  await using client = await connect(leader.connectString)
  await client.create('/z', 'acknowledged')

  leader.kill()
  one.kill()
  ensemble.heal()

  // Only one of the three remaining servers knows the write, so it must become the leader.
  expect(await ensemble.whenReady([two, ...unaware])).toBe(two)
  for (const server of [two, ...unaware]) {
    await using reader = await connect(server.connectString)
    await reader.sync()
    expect(Buffer.from((await reader.get('/z')).data ?? []).toString()).toBe('acknowledged')
  }
})

test(
  'when its server is killed a session goes on at another one, with its ephemeral nodes and its watches',
  PATIENCE,
  async () => {
    await using ensemble = await startEnsemble(3)
    await using client = await connect(ensemble.connectString, { retry: retries.forever })
    const used = ensemble.servers.find((server) => server.connectString === client.server)
    if (used === undefined) throw new Error(`${client.server} is none of ${ensemble.connectString}`)
    const session = client.sessionId
    await client.create('/mine', '', { mode: 'ephemeral' })
    await client.create('/watched')
    const told = new Promise<string>((resolve) => {
      client.get('/watched', { watch: ({ type, path }) => resolve(`${type} ${path}`) }).catch(() => undefined)
    })
    await client.sync()

    used.kill()
    const leader = await ensemble.whenReady()

    expect((await client.exists('/mine'))?.ephemeralOwner).toBe(session)
    expect([client.sessionId, client.server === used.connectString]).toEqual([session, false])
    await using other = await connect(leader.connectString)
    await other.set('/watched', 'changed')
    expect(await told).toBe('changed /watched')
  },
)
