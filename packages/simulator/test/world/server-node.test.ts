import { expect, test } from 'vitest'
import { create, RawClient } from '../../../../tests/simulated/raw-client.ts'
import { createVirtualServers } from '../../../../tests/simulated/virtual-servers.ts'
import { ServerNode } from '../../src/world/server-node.ts'
import { VirtualNetwork } from '../../src/world/virtual-network.ts'
import { World } from '../../src/world/world.ts'

test('restoring a configuration fails on a failing disk, and succeeds once the disk works again', () => {
  const world = new World(1)
  const ignore = (): void => {}
  const node = new ServerNode(world, new VirtualNetwork(world), {
    id: 1,
    properties: new Map([['tickTime', '100']]),
    systemProperties: new Map(),
    hasConfigFile: true,
    hasId: true,
    logger: { trace: ignore, debug: ignore, info: ignore, warn: ignore, error: ignore },
  })
  const { disk } = node.disk
  disk.writeFile('/conf/zoo.cfg.dynamic.next', new Uint8Array(3))
  disk.failNext({ operation: 'write', code: 'EIO' })
  expect(node.restoreConfigFile()).toBe(false)
  disk.clearFaults()
  expect(node.restoreConfigFile()).toBe(true)
  expect(disk.list('/conf')).toEqual(['zoo.cfg'])
  expect(new TextDecoder().decode(disk.readFile('/conf/zoo.cfg'))).toContain('tickTime=100')
})

// The server exits in async functions, so the power failure rejects a promise that nobody awaits. Vitest would report that as an error.
test.each([0, 1, 2, 3, 4, 5])(
  'a power failure at change %i of a server that exits for a failed log ends only that server',
  async (count) => {
    const world = new World(1)
    const { nodes, network, clientMachine } = createVirtualServers(world, 1)
    const node = nodes[0] ?? expect.unreachable()
    world.after(0, () => node.start())
    await world.runUntil(500)
    const client = new RawClient(network, clientMachine, 1, 0n, [])
    await world.runUntil(550)
    client.send(create(1, '/a'))
    await world.runUntil(600)

    let hasCrashed = false
    node.onCrashInWrite = () => (hasCrashed = true)
    // Without its log, the server saves its tree before it exits.
    for (const name of node.disk.disk.list('/data/version-2'))
      if (name.startsWith('log.')) node.disk.disk.remove(`/data/version-2/${name}`)
    node.disk.disk.failNext({ operation: 'write', code: 'EIO' })
    node.crashInWrite(count)
    client.send(create(2, '/b'))
    await world.runUntil(700)

    expect([hasCrashed, node.machine.isUp, client.replies.length]).toEqual([true, false, 1])
  },
)
