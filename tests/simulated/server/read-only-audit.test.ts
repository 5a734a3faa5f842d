// Read-only mode applies the end of the log, which may never be committed.

import { expect, test, vi } from 'vitest'
import { DATA_DIRECTORY, type ServerNode } from '../../../packages/simulator/src/world/server-node.ts'
import { World } from '../../../packages/simulator/src/world/world.ts'
import { create, RawClient } from '../raw-client.ts'
import { createVirtualServers } from '../virtual-servers.ts'

test('read-only mode audits none of the uncommitted writes that it applies', async () => {
  const world = new World(1)
  const properties = { 'readonlymode.enabled': 'true', 'audit.enable': 'true', 'log.dir': '/audit' }
  const { nodes, network, clientMachine } = createVirtualServers(world, 3, { properties })
  const until = async (isDone: () => boolean): Promise<void> => {
    expect(await world.runUntil(world.nowMs + 20_000, isDone)).toBe(true)
  }
  const inMode = (mode: string): ServerNode[] => nodes.filter(({ server }) => server?.mode === mode)
  for (const node of nodes) node.start()
  // The audit log's module is loaded in real time, so virtual time must stand still until then.
  await vi.waitUntil(() => nodes.every(({ disk }) => disk.disk.exists(`${DATA_DIRECTORY}/version-2`)), { timeout: 15_000 })
  await until(() => inMode('follower').length === 2 && inMode('leader').length === 1)
  const leader = inMode('leader').at(0) as ServerNode
  const followers = inMode('follower')
  const client = new RawClient(network, clientMachine, leader.id, 0n, [create(1, '/committed')])
  await until(() => client.replies.length === 1)
  for (const { disk } of followers) Object.assign(disk.pace, { syncMinMs: 1000, syncMaxMs: 1000 })
  client.send(create(2, '/uncommitted'))
  await world.runUntil(world.nowMs + 100)
  for (const follower of followers) follower.killProcess()
  await until(() => inMode('read-only').length === 1)
  await world.runUntil(world.nowMs + 1000)

  const audit = new TextDecoder().decode(leader.disk.disk.readFile('/audit/zookeeper_audit.log'))
  expect(audit.match(/znode=\S+/g)).toEqual(['znode=/committed'])
})
