import { expect, onTestFinished, test, vi } from 'vitest'
import { IoThreads } from '../../../packages/server/src/connections/threads/io-threads.ts'
import { NO_SESSION, RawConnection } from '../../../packages/simulator/src/workload/raw-connection.ts'
import { serverAddress } from '../../../packages/simulator/src/world/server-node.ts'
import { World } from '../../../packages/simulator/src/world/world.ts'
import { createVirtualServers } from '../virtual-servers.ts'

test('a local session expires only after the I/O threads have reported the pings that they have answered', async () => {
  const world = new World(1)
  const properties = { tickTime: '2000', ioThreads: '2', localSessionsEnabled: 'true' }
  const { network, nodes, clientMachine } = createVirtualServers(world, 3, { properties })
  for (const node of nodes) world.after(0, () => node.start())
  await world.runUntil(4000)
  const client = new RawConnection(
    { network, machine: clientMachine, sessionTimeoutMs: 4000, onViolation: (error) => world.fail(error) },
    { address: serverAddress(1), session: NO_SESSION, lastZxidSeen: 0, onResponse: () => {}, onLost: () => {} },
  )
  await world.runUntil(4500)
  expect(client.sessionId).not.toBe(0n)
  clientMachine.pause()
  const reports = vi.spyOn(IoThreads.prototype, 'afterReports').mockImplementation(() => {})
  onTestFinished(() => reports.mockRestore())
  const expiredCount = () => nodes[0]?.view?.metrics.sessions.expired

  await world.runUntil(20_000)
  expect(expiredCount()).toBe(0)

  for (const [done] of reports.mock.calls) world.after(0, done)
  await world.runUntil(21_000)
  expect(expiredCount()).toBe(1)
})
