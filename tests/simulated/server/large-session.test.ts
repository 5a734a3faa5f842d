// A large session ends while clients of all members watch and read its nodes. Slices are short and take time here, so that many requests
// come between them.

import { ZooKeeper } from '@tskeeper/client'
import { Database, LongTransaction } from '@tskeeper/core'
import { DEFAULT_SCHEDULER_LIMITS, QuorumLink } from '@tskeeper/server/internals'
import { afterEach, expect, test, vi } from 'vitest'
import { machineClientRuntime } from '../../../packages/simulator/src/world/machine-client-runtime.ts'
import { CLIENT_PORT, serverAddress } from '../../../packages/simulator/src/world/server-node.ts'
import { World } from '../../../packages/simulator/src/world/world.ts'
import { createVirtualServers } from '../virtual-servers.ts'

const COUNT = 40
const SEEDS = Number(process.env['TSKEEPER_SCHEDULES'] ?? 2)

afterEach(() => vi.restoreAllMocks())

/** Runs the scenario and returns the violations that the clients saw. Long node names make an I/O thread confirm its output. */
async function play(seed: number, threadCount: number, nameLength = 2): Promise<string[]> {
  const world = new World(seed)
  world.limits = { ...DEFAULT_SCHEDULER_LIMITS, stepsPerTurn: 4, sliceNodes: 8, sliceDelaysMs: [1, 0.5, 0.5] }
  const random = world.forkRandom()
  const { network, nodes, clientMachine } = createVirtualServers(world, 3, {
    properties: { tickTime: '2000', ioThreads: String(threadCount) },
  })
  Object.assign(network.weather, { latencyMinMs: 0.1, latencyMaxMs: 1, bytesPerMs: 1e7 })
  for (const node of nodes) world.after(0, () => node.start())
  const paths = Array.from({ length: COUNT }, (_, index) => `/p/${String(index).padStart(nameLength, '0')}`)
  const connect = (id: number): Promise<ZooKeeper> =>
    new ZooKeeper(`${serverAddress(id)}:${CLIENT_PORT}`, { runtime: machineClientRuntime(clientMachine, network) }).connect()
  const wrong: string[] = []

  const watch = async (id: number): Promise<() => Promise<void>> => {
    const zk = await connect(id)
    let heard = 0
    await zk.sync()
    await Promise.all(paths.map((path) => zk.exists(path, { watch: () => void heard++ })))
    return async () => {
      for (let left = COUNT; left > 0;) {
        await new Promise<void>((resolve) => clientMachine.after(random.below(30), resolve))
        left = (await zk.exists('/p'))?.numChildren ?? 0
        if (left % COUNT !== 0) wrong.push('a part of the end')
      }
      if (heard !== COUNT) wrong.push('data before its event')
    }
  }
  const list = async (id: number): Promise<() => Promise<void>> => {
    const zk = await connect(id)
    await zk.sync()
    return async () => {
      for (let left = COUNT; left > 0;) {
        const [{ children, stat }, first] = await Promise.all([zk.childrenWithStat('/p'), zk.exists(paths[0] ?? '')])
        left = children.length
        if (left !== stat.numChildren || left % COUNT !== 0 || (left === 0 && first !== null)) wrong.push('a part of the end')
      }
    }
  }
  const run = async (): Promise<void> => {
    const owner = await connect(1 + (seed % 3))
    await owner.create('/p')
    await Promise.all(paths.map((path) => owner.create(path, '', { mode: 'ephemeral' })))
    const readers = await Promise.all([1, 2, 3].flatMap((id) => [watch(id), watch(id), list(id)]))
    await Promise.all([...readers.map((read) => read()), owner.close()])
  }
  let isDone = false
  clientMachine.after(2000, () => {
    run().then(
      () => {
        isDone = true
      },
      (error: unknown) => world.fail(error),
    )
  })
  expect(await world.runUntil(30_000, () => isDone)).toBe(true)
  return wrong
}

async function firstWrong(seeds: number, threadCount: number, nameLength?: number): Promise<string | null> {
  for (let seed = 1; seed <= seeds; seed++) {
    const [wrong] = await play(seed, threadCount, nameLength)
    if (wrong !== undefined) return wrong
  }
  return null
}

test.each([
  [0, 2],
  [2, 2],
  [2, 8000],
])(
  'with %i threads and names of %i bytes all nodes disappear atomically, after their events',
  async (threadCount, nameLength) => {
    expect(await firstWrong(SEEDS, threadCount, nameLength)).toBeNull()
  },
)

test('the check finds a server that answers reads of the nodes during their deletion', async () => {
  vi.spyOn(LongTransaction.prototype, 'touches').mockReturnValue(false)
  expect(await firstWrong(20, 0)).not.toBeNull()
})

test('the check finds an I/O thread that reads between two steps of the deletion', async () => {
  vi.spyOn(Database.prototype, 'isSettled', 'get').mockReturnValue(true)
  expect(await firstWrong(20, 2)).not.toBeNull()
})

/**
 * Ends a large session so slowly that leases would end, and the leader would resign, if followers were silent meanwhile. Returns the
 * longest read of another node, on any member.
 */
async function longestOtherReadMs(threadCount: number): Promise<number> {
  const world = new World(1)
  world.limits = { ...DEFAULT_SCHEDULER_LIMITS, stepsPerTurn: 1, sliceNodes: 8, sliceDelaysMs: [100, 0.5, 0.5] }
  const { network, nodes, clientMachine } = createVirtualServers(world, 3, {
    properties: { tickTime: '2000', ioThreads: String(threadCount) },
  })
  Object.assign(network.weather, { latencyMinMs: 0.1, latencyMaxMs: 1, bytesPerMs: 1e7 })
  for (const node of nodes) world.after(0, () => node.start())
  const runtime = machineClientRuntime(clientMachine, network)
  const connect = (id: number, sessionTimeoutMs: number): Promise<ZooKeeper> =>
    new ZooKeeper(`${serverAddress(id)}:${CLIENT_PORT}`, { runtime, sessionTimeoutMs }).connect()
  let longestMs = 0
  let isDone = false
  const keepReading = async (zk: ZooKeeper): Promise<void> => {
    while (!isDone) {
      const startMs = world.nowMs
      await zk.exists('/zookeeper').catch(() => null)
      longestMs = Math.max(longestMs, world.nowMs - startMs)
      await new Promise<void>((resolve) => clientMachine.after(50, resolve))
    }
  }
  const run = async (): Promise<void> => {
    const [owner, ...readers] = await Promise.all([connect(1, 40_000), ...[1, 2, 3].map((id) => connect(id, 4000))])
    await owner.create('/p')
    await Promise.all(Array.from({ length: COUNT }, (_, index) => owner.create(`/p/${index}`, '', { mode: 'ephemeral' })))
    for (const reader of readers) void keepReading(reader)
    const startMs = world.nowMs
    await owner.close()
    await new Promise<void>((resolve) => clientMachine.after(500, resolve))
    expect(world.nowMs - startMs).toBeGreaterThan(8000)
    isDone = true
  }
  clientMachine.after(2000, () => void run().catch((error: unknown) => world.fail(error)))
  expect(await world.runUntil(60_000, () => isDone)).toBe(true)
  return longestMs
}

test.each([0, 2])(
  'with %i threads the members renew leases during the deletion, so reads of other nodes go on',
  async (count) => {
    expect(await longestOtherReadMs(count)).toBeLessThan(100)
  },
)

test('the check finds a follower that ignores the leader during the deletion', async () => {
  vi.spyOn(QuorumLink.prototype, 'holdAtFirstExcept').mockImplementation(function (this: QuorumLink) {
    this.hold()
  })
  expect(await longestOtherReadMs(0)).toBeGreaterThan(100)
})
