// Disks that hang or are slow, in virtual time: when a leader hands over, and when it must stay.

import { ErrorCode } from '@tskeeper/protocol/server'
import { LeaderDiskCheck } from '@tskeeper/server/internals'
import { expect, onTestFinished, test } from 'vitest'
import { patchMethod } from '../../../packages/simulator/src/probe/patch-method.ts'
import { type ServerNode, serverAddress } from '../../../packages/simulator/src/world/server-node.ts'
import { World } from '../../../packages/simulator/src/world/world.ts'
import { create, exists, RawClient, sync } from '../raw-client.ts'
import { createVirtualServers } from '../virtual-servers.ts'

const HANG_MS = 40_000

async function ensemble(seed: number, size = 3, clockRates: readonly number[] = []) {
  const world = new World(seed)
  const lines: string[] = []
  const recordEvent = (message: string) => void lines.push(message)
  const { network, nodes, clientMachine } = createVirtualServers(world, size, {
    properties: { tickTime: '2000', initLimit: '30', syncLimit: '30', maxClientCnxns: '0', standaloneEnabled: 'false' },
    loggerOf: () => ({ trace: recordEvent, debug: recordEvent, info: recordEvent, warn: recordEvent, error: recordEvent }),
  })
  Object.assign(network.weather, { splitRate: 0 })
  for (const { id, machine } of nodes) machine.clockRate = clockRates[id - 1] ?? 1
  const serving = () => nodes.filter(({ server }) => server?.mode != null)
  const leader = () => nodes.find(({ server }) => server?.mode === 'leader')
  for (const node of nodes) world.after(0, () => node.start())
  await world.runUntil(20_000, () => serving().length === size)
  const first = leader() as ServerNode
  const others = nodes.filter((node) => node !== first)
  const writes: { path: string; client: RawClient }[] = []
  const pass = (durationMs: number) => world.runUntil(world.nowMs + durationMs)
  return {
    network,
    first,
    others,
    leader,
    serving,
    pass,
    transferCount: () => lines.filter((line) => line.startsWith('LEADING is over: its disk')).length,
    acknowledged: () => writes.filter(({ client }) => client.replies[0]?.err === ErrorCode.OK).map(({ path }) => path),
    async write(durationMs: number) {
      for (let ms = 0; ms < durationMs; ms += 500) {
        const path = `/n${writes.length}`
        writes.push({ path, client: new RawClient(network, clientMachine, (others[0] ?? first).id, 0n, [create(1, path)]) })
        await pass(500)
      }
    },
    async missingAt({ id }: ServerNode, paths: readonly string[]) {
      const requests = [sync(1), ...paths.map((path, index) => exists(index + 2, path))]
      const client = new RawClient(network, clientMachine, id, 0n, requests)
      await pass(1000)
      return paths.filter((_, index) => client.replies[index + 1]?.err !== ErrorCode.OK)
    },
  }
}

function syncsTake({ disk }: ServerNode, syncMinMs: number, syncMaxMs = syncMinMs) {
  Object.assign(disk.pace, { syncMinMs, syncMaxMs })
}

async function leaderAfterHang(seed: number, size = 3) {
  const scene = await ensemble(seed, size)
  await scene.write(1000)
  syncsTake(scene.first, HANG_MS)
  await scene.write(8000)
  return scene
}

async function transfersWithSlowDisks(seed: number) {
  const scene = await ensemble(seed)
  for (const node of [scene.first, ...scene.others]) syncsTake(node, 7000, 9000)
  await scene.write(30_000)
  return scene.transferCount()
}

test.each([
  [1, 3],
  [3, 5],
])(
  'a leader whose disk hangs hands over, and follows with all writes when the disk recovers (seed %i, %i voters)',
  async (seed, size) => {
    const scene = await leaderAfterHang(seed, size)
    expect(scene.others).toContain(scene.leader())
    const before = scene.acknowledged().length
    await scene.write(2000)
    expect(scene.acknowledged()).toHaveLength(before + 4)
    expect(scene.serving()).not.toContain(scene.first)

    syncsTake(scene.first, 1)
    await scene.pass(HANG_MS)
    expect(scene.first.server?.mode).toBe('follower')
    for (const node of [scene.first, ...scene.others]) expect(await scene.missingAt(node, scene.acknowledged())).toEqual([])
    expect(scene.transferCount()).toBe(1)
  },
)

// The former leader cannot vote, but confirms that the winner is silent. So the other voter may give up before the winner's own wait ends.
test.each(
  (['refused', 'dropped', 'mute'] as const).flatMap((way) => [0.95, 0.99, 1, 1.01].map((clockRate) => ({ way, clockRate }))),
)('a successor whose port is $way follows the only other voter, if its clock runs at $clockRate', async ({ way, clockRate }) => {
  const scene = await ensemble(1, 3, [1, clockRate, 1])
  const [voter, winner] = scene.others as [ServerNode, ServerNode]
  scene.network.block(serverAddress(winner.id), 2888, way)
  syncsTake(scene.first, HANG_MS)
  await scene.write(15_000)
  expect([voter.server?.mode, winner.server?.mode]).toEqual(['leader', 'follower'])
})

test('a leader stays while its disk is slow but finishes its syncs', async () => {
  const scene = await ensemble(1)
  syncsTake(scene.first, 2000, 4500)
  await scene.write(30_000)
  expect(scene.transferCount()).toBe(0)
  expect(scene.acknowledged()).toHaveLength(60)
})

test('a leader stays when all disks are equally slow', async () => {
  expect(await transfersWithSlowDisks(1)).toBe(0)
})

test.each([1, 2])('a leader stays when the others do not form a quorum (%i voters)', async (size) => {
  const scene = await leaderAfterHang(1, size)
  expect(scene.leader()).toBe(scene.first)
})

test('a leader keeps leading if the follower that a successor would need is down', async () => {
  const scene = await ensemble(1)
  syncsTake(scene.first, HANG_MS)
  await scene.write(1000)
  scene.others[1]?.machine.pause()
  await scene.pass(15_000)
  expect(scene.transferCount()).toBe(0)
})

test('planted bug: the test fails if a leader ignores its own hung disk', async () => {
  onTestFinished(patchMethod(LeaderDiskCheck, 'check', () => () => {}))
  const scene = await leaderAfterHang(1)
  expect(scene.leader()).toBe(scene.first)
})

test("planted bug: the test fails if a leader ignores the state of its followers' disks", async () => {
  onTestFinished(patchMethod(LeaderDiskCheck, 'canOthersGoOn', () => () => true))
  expect(await transfersWithSlowDisks(1)).toBeGreaterThan(0)
})
