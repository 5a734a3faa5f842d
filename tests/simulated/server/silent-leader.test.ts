// Tests a leader or election winner that falls silent without dying: how long the ensemble has no leader, and what clients see
// meanwhile.

import { ErrorCode } from '@tskeeper/protocol/server'
import { MemoryDisk } from '@tskeeper/server/internal/memory-disk'
import { QuorumLink } from '@tskeeper/server/internals'
import { expect, onTestFinished, test, vi } from 'vitest'
import type { Machine } from '../../../packages/simulator/src/world/machine.ts'
import { type ServerNode, serverAddress } from '../../../packages/simulator/src/world/server-node.ts'
import type { VirtualNetwork } from '../../../packages/simulator/src/world/virtual-network.ts'
import { World } from '../../../packages/simulator/src/world/world.ts'
import { create, exists, RawClient, sync } from '../raw-client.ts'
import { createVirtualServers } from '../virtual-servers.ts'

const TICK_MS = 2000
/** The shortest session, which `RawClient` gets. */
const SESSION_MS = 2 * TICK_MS

class Scene {
  readonly world: World
  readonly network: VirtualNetwork
  readonly nodes: readonly ServerNode[]
  /** Elections that have begun. */
  searchCount = 0
  /** When a leader has expired each session. */
  readonly expiredAtMs = new Map<bigint, number>()
  private readonly machine: Machine
  private createdCount = 0

  constructor(seed: number, serverCount: number, properties: Readonly<Record<string, string>> = {}, observerCount = 0) {
    this.world = new World(seed)
    const recordEvent = (message: string): void => {
      if (message === 'LOOKING') this.searchCount++
      const expired = /^Expiring session (0x\w+)/.exec(message)?.[1]
      if (expired !== undefined) this.expiredAtMs.set(BigInt(expired), this.world.nowMs)
    }
    const placed = createVirtualServers(this.world, serverCount, {
      observerCount,
      properties: { tickTime: String(TICK_MS), initLimit: '10', syncLimit: '5', maxClientCnxns: '0', ...properties },
      loggerOf: () => ({ trace: recordEvent, debug: recordEvent, info: recordEvent, warn: recordEvent, error: recordEvent }),
    })
    this.network = placed.network
    this.nodes = placed.nodes
    this.machine = placed.clientMachine
    Object.assign(this.network.weather, { splitRate: 0 })
  }

  async begin(): Promise<void> {
    for (const node of this.nodes) this.world.after(0, () => node.start())
    await this.world.runUntil(20_000, () => this.followers.length + this.observers.length === this.nodes.length - 1)
    await this.pass(3000)
    this.searchCount = 0
  }

  get leader(): ServerNode {
    const found = this.nodes.find(({ server }) => server?.mode === 'leader')
    if (found === undefined) throw new Error('there is no leader')
    return found
  }

  get followers(): readonly ServerNode[] {
    return this.nodes.filter(({ server }) => server?.mode === 'follower')
  }

  get observers(): readonly ServerNode[] {
    return this.nodes.filter(({ server }) => server?.mode === 'observer')
  }

  async pass(durationMs: number): Promise<void> {
    await this.world.runUntil(this.world.nowMs + durationMs)
  }

  /** Virtual milliseconds until a write is acknowledged by one of these servers. */
  async writeThrough(nodes: readonly ServerNode[]): Promise<number> {
    const beganMs = this.world.nowMs
    while (this.world.nowMs < beganMs + 30_000) {
      for (const { id } of nodes) {
        const client = new RawClient(this.network, this.machine, id, 0n, [create(1, `/n${this.createdCount++}`)])
        await this.world.runUntil(this.world.nowMs + 20, () => client.replies.length > 0 || client.isClosed)
        if (client.replies[0]?.err === ErrorCode.OK) return this.world.nowMs - beganMs
      }
    }
    throw new Error('no write was acknowledged for 30 s')
  }

  cutOff(...side: readonly ServerNode[]): void {
    for (const { id } of this.nodes.filter((node) => !side.includes(node))) {
      for (const lost of side) {
        this.network.cut(serverAddress(id), serverAddress(lost.id))
        this.network.cut(serverAddress(lost.id), serverAddress(id))
      }
    }
  }

  async connect({ id }: ServerNode, sessionId = 0n, timeoutMs = SESSION_MS): Promise<RawClient> {
    const client = new RawClient(this.network, this.machine, id, sessionId, [], timeoutMs)
    await this.pass(200)
    return client
  }

  /** The client reads every `everyMs` while it is connected. Returns when it got its last answer, and when it was disconnected. */
  async read(client: RawClient, durationMs: number, everyMs = 100): Promise<{ answeredMs: number; closedMs: number }> {
    const endMs = this.world.nowMs + durationMs
    let answeredMs = 0
    let closedMs = Number.POSITIVE_INFINITY
    for (let step = 0; this.world.nowMs < endMs; step++) {
      const replyCount = client.replies.length
      if (!client.isClosed && step % (everyMs / 50) === 0) client.send(exists(step + 1, '/'))
      await this.pass(50)
      if (client.replies.length > replyCount) answeredMs = this.world.nowMs
      if (client.isClosed) closedMs = Math.min(closedMs, this.world.nowMs)
    }
    return { answeredMs, closedMs }
  }
}

for (const [serverCount, seed] of [
  [3, 1],
  [3, 2],
  [5, 3],
] as const) {
  test(`${serverCount} servers replace a paused leader within 1.5 s, and it follows when it resumes (seed ${seed})`, async () => {
    const scene = new Scene(seed, serverCount)
    await scene.begin()
    const { leader, followers } = scene
    leader.machine.pause()
    expect(await scene.writeThrough(followers)).toBeLessThan(1500)
    await scene.pass(4000)
    leader.machine.resume()
    await scene.pass(4000)
    expect(leader.server?.mode).toBe('follower')
    expect(scene.followers).toHaveLength(serverCount - 1)
  })

  test(`${serverCount} servers replace a cut-off leader within 1.5 s, and it follows when the network is repaired (seed ${seed})`, async () => {
    const scene = new Scene(seed, serverCount)
    await scene.begin()
    const { leader, followers } = scene
    scene.cutOff(leader)
    expect(await scene.writeThrough(followers)).toBeLessThan(1500)
    scene.network.mendAll()
    await scene.pass(12_000)
    expect(leader.server?.mode).toBe('follower')
    expect(scene.followers).toHaveLength(serverCount - 1)
  })

  test(`${serverCount} servers replace a leader that can send but not receive within 1.5 s (seed ${seed})`, async () => {
    const scene = new Scene(seed, serverCount)
    await scene.begin()
    const { leader, followers } = scene
    for (const { id } of followers) scene.network.cut(serverAddress(id), serverAddress(leader.id))
    expect(await scene.writeThrough(followers)).toBeLessThan(1500)
  })
}

test('a leader without a quorum disconnects its last follower, so that the follower can help to elect a new leader', async () => {
  const scene = new Scene(20, 5, { tickTime: '10000' })
  await scene.begin()
  const { leader, followers } = scene
  const [dead, last, ...lost] = followers as ServerNode[]
  dead?.killProcess()
  for (const { id } of lost) scene.network.cut(serverAddress(leader.id), serverAddress(id))
  await scene.pass(4500)
  expect([last, ...lost].filter((node) => node?.server?.mode === 'leader')).toHaveLength(1)
})

test.for([3, 5])(
  'with %i servers, a healthy quorum replaces a leader that cannot commit because of a cut and a hung disk',
  async (count) => {
    const scene = new Scene(21, count)
    await scene.begin()
    const { leader, followers } = scene
    const hung = count === 3 ? leader : followers[3]
    if (hung === undefined) throw new Error('there is no fourth follower')
    Object.assign(hung.disk.pace, { syncMinMs: 3_600_000, syncMaxMs: 3_600_000 })
    for (const { id } of followers.slice(0, (count - 1) / 2)) {
      scene.network.cut(serverAddress(leader.id), serverAddress(id))
      scene.network.cut(serverAddress(id), serverAddress(leader.id))
    }
    expect(await scene.writeThrough(followers.filter((node) => node !== hung))).toBeLessThan(4000)
  },
)

test('the leader stays if all disks are slow', async () => {
  const scene = new Scene(22, 5)
  await scene.begin()
  for (const { id, disk } of scene.nodes)
    Object.assign(disk.pace, { syncMinMs: id === 1 ? 1 : 4000, syncMaxMs: id === 1 ? 1 : 4000 })
  const client = await scene.connect(scene.leader, 0n, 30_000)
  await scene.pass(9000)
  expect([client.sessionId === null, scene.searchCount]).toEqual([false, 0])
})

/**
 * Limits the selected ends of links to 50 kB/s, delivered in small pieces. The virtual network alone would deliver each write as
 * a whole.
 */
function trickle({ world }: Scene, isSlow: (link: QuorumLink) => boolean): void {
  const { onData } = Object.getOwnPropertyDescriptors(QuorumLink.prototype)
  const busyUntilMs = new Map<QuorumLink, number>()
  const spy = vi.spyOn(QuorumLink.prototype, 'onData').mockImplementation(function (this: QuorumLink, bytes, _view, length) {
    for (let at = 0; at < length; at += 2000) {
      const chunk = Uint8Array.from(bytes.subarray(at, Math.min(at + 2000, length)))
      const dueMs = Math.max(busyUntilMs.get(this) ?? 0, world.nowMs) + chunk.length / (isSlow(this) ? 50 : 100_000)
      busyUntilMs.set(this, dueMs)
      world.after(dueMs - world.nowMs, () => onData.value?.call(this, chunk, new DataView(chunk.buffer), chunk.length))
    }
  })
  onTestFinished(() => spy.mockRestore())
}

test.for(['to', 'from'])('the leader stays during long writes over slow links %s it', async (way) => {
  const scene = new Scene(23, 3)
  await scene.begin()
  const clients = []
  for (const node of scene.followers) clients.push(await scene.connect(node, 0n, 30_000))
  trickle(scene, ({ connection }) => (connection.remotePort === 2888) === (way === 'from'))
  for (const [index, client] of clients.entries()) {
    for (const xid of [1, 2]) client.send({ ...create(xid, `/${index}-${xid}`), data: new Uint8Array(100_000) })
    await scene.pass(1000)
  }
  await scene.pass(8000)
  expect(clients.flatMap(({ replies }) => replies.map(({ err }) => err))).toEqual(Array(4).fill(ErrorCode.OK))
  expect(scene.searchCount).toBe(0)
})

test.for(['refused', 'dropped', 'mute'] as const)(
  'an election winner whose port is %s is replaced without waiting for initLimit, and becomes a follower',
  async (way) => {
    const scene = new Scene(16, 3, { initLimit: '300' })
    scene.network.block(serverAddress(3), 2888, way)
    for (const node of scene.nodes) scene.world.after(0, () => node.start())
    expect(await scene.writeThrough(scene.nodes.slice(0, 2))).toBeLessThan(2600)
    await scene.pass(1000)
    expect(scene.nodes.map(({ server }) => server?.mode)).toEqual(['follower', 'leader', 'follower'])
  },
)

test.for(['refused', 'dropped'] as const)(
  'members with empty disks do not replace a winner that has the only data and whose port is %s',
  async (way) => {
    const scene = new Scene(17, 3)
    await scene.begin()
    await scene.writeThrough(scene.nodes)
    const { leader, followers } = scene
    for (const node of scene.nodes) node.killProcess()
    for (const node of followers) node.replaceDisk(new MemoryDisk())
    const open = scene.network.block(serverAddress(leader.id), 2888, way)
    for (const node of scene.nodes) scene.world.after(0, () => node.start())
    await scene.pass(1500)
    leader.machine.pause()
    await scene.pass(8000)
    expect(followers.map(({ server }) => server?.mode)).toEqual([null, null])

    open()
    leader.machine.resume()
    await scene.pass(5000)
    for (const node of followers) {
      const client = await scene.connect(node)
      client.send(exists(1, '/n0'))
      await scene.pass(100)
      expect(client.replies[0]?.err).toBe(ErrorCode.OK)
    }
  },
)

test.for(['refused', 'dropped', 'mute'] as const)(
  'a winner whose port is %s follows the only other voter, which has the same history',
  async (way) => {
    const scene = new Scene(24, 3, { initLimit: '300' })
    await scene.begin()
    const { leader, followers } = scene
    scene.network.block(serverAddress(Math.max(...followers.map(({ id }) => id))), 2888, way)
    leader.killProcess()
    expect(await scene.writeThrough(followers)).toBeLessThan(4000)
  },
)

test('members serve soon after a long outage of all quorum ports is repaired', async () => {
  const scene = new Scene(25, 3, { initLimit: '300' })
  await scene.begin()
  const { leader, followers } = scene
  const repairs = followers.map(({ id }) => scene.network.block(serverAddress(id), 2888, 'dropped'))
  leader.killProcess()
  await scene.pass(76_000)
  for (const repair of repairs) repair()
  expect(await scene.writeThrough(followers)).toBeLessThan(4000)
})

test('an election winner is not replaced while it sends a slow snapshot', async () => {
  const scene = new Scene(18, 3, { forceSnapshotSync: 'true' })
  await scene.begin()
  const { leader, followers } = scene
  const client = await scene.connect(leader)
  for (let xid = 1; xid <= 300; xid++) client.send(create(xid, `/${xid}${'n'.repeat(4000)}`))
  await scene.pass(500)
  expect(client.replies.map(({ err }) => err)).toEqual(Array(300).fill(ErrorCode.OK))
  for (const node of scene.nodes) node.killProcess()
  for (const node of followers) {
    node.replaceDisk(new MemoryDisk())
    scene.network.narrow(serverAddress(leader.id), serverAddress(node.id), 200)
  }
  scene.searchCount = 0
  const beganMs = scene.world.nowMs
  for (const node of scene.nodes) scene.world.after(0, () => node.start())

  await scene.world.runUntil(beganMs + 20_000, () => scene.followers.length === 2)

  expect(scene.world.nowMs - beganMs).toBeGreaterThan(4000)
  expect([scene.followers.length, scene.searchCount]).toEqual([2, 3])
})

test('members that are all too slow for the election timeouts still get a leader', async () => {
  const scene = new Scene(19, 3)
  Object.assign(scene.network.weather, { latencyMinMs: 700, latencyMaxMs: 700 })
  for (const node of scene.nodes) scene.world.after(0, () => node.start())
  expect(await scene.world.runUntil(60_000, () => scene.followers.length > 0)).toBe(true)
})

test('observers leave a silent leader as soon as there is another one', async () => {
  const scene = new Scene(8, 5, {}, 2)
  await scene.begin()
  const { leader, observers } = scene
  leader.machine.pause()
  for (const observer of observers) expect(await scene.writeThrough([observer])).toBeLessThan(1700)
})

test('the leader stays during pauses of any server of up to half a second', async () => {
  const scene = new Scene(4, 3)
  await scene.begin()
  const random = scene.world.forkRandom()
  for (let count = 0; count < 200; count++) {
    const node = scene.nodes[random.below(3)]
    node?.machine.pause()
    await scene.pass(random.next() * 500)
    node?.machine.resume()
    await scene.pass(random.next() * 300)
  }
  expect(scene.searchCount).toBe(0)
})

test('a single follower that hears nothing from the leader waits until the end of syncLimit', async () => {
  const scene = new Scene(5, 3)
  await scene.begin()
  const { leader, followers } = scene
  const [lost] = followers
  if (lost === undefined) throw new Error('there is no follower')
  scene.network.cut(serverAddress(leader.id), serverAddress(lost.id))
  await scene.pass(4 * TICK_MS)
  expect(scene.searchCount).toBe(0)
  scene.network.mendAll()
  await scene.pass(TICK_MS)
  expect(scene.searchCount).toBe(0)
})

test('a follower and a starting server together form a quorum that can replace a silent leader', async () => {
  const scene = new Scene(6, 3)
  await scene.begin()
  const { leader, followers } = scene
  const [follower, starting] = followers
  if (follower === undefined || starting === undefined) throw new Error('there are fewer than two followers')
  starting.killProcess()
  await scene.pass(1000)
  leader.machine.pause()
  starting.start()
  expect(await scene.writeThrough([follower])).toBeLessThan(1500)
})

test('with leader.silenceLimitMs=0 a silent leader stays until the end of syncLimit', async () => {
  const scene = new Scene(7, 3, { 'leader.silenceLimitMs': '0' })
  await scene.begin()
  const { leader, followers } = scene
  leader.machine.pause()
  expect(await scene.writeThrough(followers)).toBeGreaterThan(4 * TICK_MS)
})

type Side = (scene: Scene) => readonly (ServerNode | undefined)[]

// The client is connected to the last server of the side.
test.for<[string, number, Record<string, string>, Side]>([
  ['the leader', 3, {}, ({ leader }) => [leader]],
  ['a follower', 3, {}, ({ followers }) => [followers[0]]],
  ["a follower on the leader's side", 5, {}, ({ leader, followers }) => [leader, followers[0]]],
  ["an observer on the leader's side", 4, {}, ({ leader, observers }) => [leader, observers[0]]],
  ['an observer behind a follower', 4, { observerMasterPort: '2191' }, ({ observers }) => [observers[0]]],
])('when %s is cut off, its client is disconnected before the session expires', async ([, serverCount, properties, sideOf]) => {
  for (const everyMs of [100, 1300]) {
    const scene = new Scene(9, serverCount, properties, serverCount === 4 ? 1 : 0)
    await scene.begin()
    const side = sideOf(scene) as ServerNode[]
    const client = await scene.connect(side.at(-1) as ServerNode)
    expect((await scene.read(client, 3 * SESSION_MS, everyMs)).closedMs).toBe(Number.POSITIVE_INFINITY)

    scene.cutOff(...side)
    const { answeredMs, closedMs } = await scene.read(client, 12_000, everyMs)

    const expiredMs = scene.expiredAtMs.get(client.sessionId ?? 0n) ?? Number.NaN
    expect(closedMs).toBeLessThan(expiredMs)
    // A client trusts its locks for one timeout after the last reply. An observer behind an observer master gets a smaller
    // margin, because the leader cannot tell that it is cut off.
    const trustedMs = 'observerMasterPort' in properties ? (2 * SESSION_MS) / 3 : SESSION_MS
    expect(answeredMs + trustedMs).toBeLessThan(expiredMs)
  }
})

test('a leader that resumes after a pause does not answer a read that waited in its socket', async () => {
  const scene = new Scene(10, 3)
  await scene.begin()
  const { leader } = scene
  const client = await scene.connect(leader)
  leader.machine.pause()
  scene.cutOff(leader)
  await scene.pass(2 * SESSION_MS)
  client.send(exists(1, '/'))
  await scene.pass(100)

  leader.machine.resume()
  await scene.pass(2 * SESSION_MS)

  expect(client.replies).toEqual([])
  expect(client.isClosed).toBe(true)
})

test('a leader that is cut off answers no sync, and lets no client resume its session', async () => {
  const scene = new Scene(11, 3)
  await scene.begin()
  const { leader } = scene
  const syncing = await scene.connect(leader)
  const moving = await scene.connect(leader)
  syncing.send(sync(1))
  await scene.pass(100)

  scene.cutOff(leader)
  syncing.send(sync(2))
  const resuming = await scene.connect(leader, moving.sessionId ?? 0n)
  await scene.pass(SESSION_MS)

  expect(syncing.replies.map(({ xid }) => xid)).toEqual([1])
  expect([resuming.sessionId, resuming.isClosed]).toEqual([null, true])
})

test('a leader resigns when a quorum may have replaced it, before the next one can expire a session', async () => {
  const scene = new Scene(12, 3)
  await scene.begin()
  const { leader } = scene

  scene.cutOff(leader)
  await scene.pass(SESSION_MS)

  expect(leader.server?.mode).toBeNull()
})

test('a client that was idle for most of its timeout is still answered', async () => {
  const scene = new Scene(13, 3)
  await scene.begin()
  for (const node of scene.nodes) {
    const client = await scene.connect(node)
    await scene.read(client, 5 * SESSION_MS, 0.85 * SESSION_MS)
    expect([client.replies.length, client.isClosed]).toEqual([6, false])
  }
})

test('a session that was resumed with a longer timeout keeps it under the next leader', async () => {
  const scene = new Scene(14, 3)
  await scene.begin()
  const sessionIds = []
  for (const node of scene.nodes) {
    const { sessionId } = await scene.connect(node)
    sessionIds.push((await scene.connect(node, sessionId ?? 0n, 30_000)).sessionId)
  }

  scene.leader.killProcess()
  await scene.pass(30_000)
  expect([...scene.expiredAtMs.keys()]).toEqual([])
  await scene.pass(15_000)

  expect(new Set(scene.expiredAtMs.keys())).toEqual(new Set(sessionIds))
})

test('after a leader dies, a client of a cut-off follower stops trusting its session before the session expires', async () => {
  const scene = new Scene(15, 5)
  await scene.begin()
  const [follower] = scene.followers
  if (follower === undefined) throw new Error('there is no follower')
  const client = await scene.connect(follower, 0n, 24_000)

  scene.cutOff(follower)
  scene.leader.killProcess()
  const { answeredMs } = await scene.read(client, 40_000)

  expect(answeredMs + 24_000).toBeLessThan(scene.expiredAtMs.get(client.sessionId ?? 0n) ?? Number.NaN)
})
