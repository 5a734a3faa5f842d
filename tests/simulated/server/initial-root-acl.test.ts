// Ensembles in which only some members start with the data folder of `tskeeper init`.

import { ErrorCode } from '@tskeeper/protocol/server'
import { silentLogger } from '@tskeeper/server'
import { expect, test } from 'vitest'
import { FIRST_SNAPSHOT_NAME, firstSnapshot } from '../../../packages/cli/src/init/first-snapshot.ts'
import { DATA_DIRECTORY, type ServerNode } from '../../../packages/simulator/src/world/server-node.ts'
import { World } from '../../../packages/simulator/src/world/world.ts'
import { create, RawClient } from '../raw-client.ts'
import { createVirtualServers } from '../virtual-servers.ts'

test.each([
  { initialised: [1], code: ErrorCode.NO_AUTH, warned: [] },
  { initialised: [3], code: ErrorCode.NO_AUTH, warned: [] },
  { initialised: [2, 4], code: ErrorCode.OK, warned: [2, 3, 4] },
  { initialised: [2, 4], code: ErrorCode.OK, warned: [2, 3, 4], hasEarlyWrite: true },
  { initialised: [1], code: ErrorCode.NO_AUTH, warned: [], hasEarlyWrite: true },
  { initialised: [], code: ErrorCode.OK, warned: [] },
])(
  'if servers 1 and 3 begin, each later leader gives the same access: %j',
  async ({ initialised, code, warned, hasEarlyWrite }) => {
    const world = new World(1)
    const warnings = new Set<number>()
    const { nodes, network, clientMachine } = createVirtualServers(world, 4, {
      observerCount: 1,
      loggerOf: (id) => ({ ...silentLogger, warn: (text) => text.includes('The root is open') && warnings.add(id) }),
    })
    network.weather.splitRate = 0
    const node = (id: number): ServerNode => nodes.at(id - 1) as ServerNode
    const until = async (isDone: () => boolean): Promise<void> => {
      expect(await world.runUntil(world.nowMs + 20_000, isDone)).toBe(true)
    }
    const serving = (ids: number[]): Promise<void> => until(() => ids.every((id) => typeof node(id).server?.mode === 'string'))
    const start = (...ids: number[]): Promise<void> => {
      for (const id of ids) world.after(0, () => node(id).start())
      return serving(ids)
    }
    const expectCode = async (id: number, path: string): Promise<void> => {
      const client = new RawClient(network, clientMachine, id, 0n, [create(1, path)])
      await until(() => client.replies.length === 1)
      expect(client.replies[0]?.err).toBe(code)
    }
    for (const { disk } of initialised.map((id) => node(id).disk)) {
      disk.makeDirectory(`${DATA_DIRECTORY}/version-2`)
      disk.writeFile(`${DATA_DIRECTORY}/version-2/${FIRST_SNAPSHOT_NAME}`, firstSnapshot())
    }

    await start(1, 3)
    if (hasEarlyWrite) await expectCode(1, '/early')
    await start(2, 4)
    expect([...warnings].sort()).toEqual(warned)

    for (const each of nodes) each.killProcess()
    await start(1, 2, 3)
    for (const id of [1, 2, 3]) {
      await world.runUntil(world.nowMs + 500)
      node(id).moveLeader(id, () => {})
      await until(() => node(id).server?.mode === 'leader')
      await expectCode(id, `/under-${id}`)
    }
  },
)
