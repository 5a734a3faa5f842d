// A member that waits for a leader's data has no snapshot. The file `initialize` can let it lead all the same.

import { ErrorCode } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import { World } from '../../../packages/simulator/src/world/world.ts'
import { create, exists, RawClient } from '../raw-client.ts'
import { createVirtualServers } from '../virtual-servers.ts'

test('a member without data that an operator lets lead starts again with its writes', async () => {
  const world = new World(1)
  const { nodes, network, clientMachine } = createVirtualServers(world, 3, { properties: { 'db.autocreate': 'false' } })
  const until = (isDone: () => boolean) => world.runUntil(world.nowMs + 10_000, isDone)
  const modes = () => nodes.map(({ server, exitError }) => exitError?.message ?? server?.mode ?? null).sort()
  const allServe = () => modes().join() === 'follower,follower,leader'
  for (const node of nodes) world.after(0, () => node.start())
  await world.runUntil(world.nowMs + 2000)
  expect(modes()).toEqual([null, null, null])

  world.active = null
  for (const { disk } of nodes) disk.disk.writeFile('/data/initialize', new Uint8Array(0))
  expect(await until(allServe)).toBe(true)
  const writer = new RawClient(network, clientMachine, 1, 0n, [create(1, '/kept')])
  await until(() => writer.replies.length === 1)
  for (const node of nodes) node.killProcess()
  for (const node of nodes) node.start()
  await until(allServe)

  expect(modes()).toEqual(['follower', 'follower', 'leader'])
  const reader = new RawClient(network, clientMachine, 3, 0n, [exists(1, '/kept')])
  await until(() => reader.replies.length === 1)
  expect(reader.replies[0]?.err).toBe(ErrorCode.OK)
})
