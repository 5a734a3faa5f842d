// Tests two servers with an oracle, which is a file on the disk of each. In turn they are killed, lose their power, and lose
// their connection.

import { ErrorCode } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import type { Machine } from '../../../packages/simulator/src/world/machine.ts'
import { type ServerNode, serverAddress } from '../../../packages/simulator/src/world/server-node.ts'
import type { VirtualNetwork } from '../../../packages/simulator/src/world/virtual-network.ts'
import { World } from '../../../packages/simulator/src/world/world.ts'
import { create, exists, RawClient, type Reply, type Request } from '../raw-client.ts'
import { createVirtualServers } from '../virtual-servers.ts'

const ORACLE_PATH = '/data/oracle'
const SERVER_IDS = [1, 2]
const WAIT_TIMEOUT_MS = 20_000
/** After this time a server without permission to continue alone has stopped. */
const GIVING_UP_MS = 2000

class Pair {
  readonly world: World
  readonly random: () => number
  /** The nodes whose creation was acknowledged. */
  readonly acknowledged: string[] = []
  readonly created: string[] = []
  private readonly network: VirtualNetwork
  private readonly nodes: readonly ServerNode[]
  private readonly machine: Machine

  constructor(seed: number) {
    this.world = new World(seed)
    const random = this.world.forkRandom()
    this.random = () => random.next()
    // Each request has a connection of its own.
    const properties = { maxClientCnxns: '0', oraclePath: ORACLE_PATH }
    const placed = createVirtualServers(this.world, SERVER_IDS.length, { properties })
    this.network = placed.network
    this.nodes = placed.nodes
    this.machine = placed.clientMachine
    // The client reads only complete frames.
    Object.assign(this.network.weather, { splitRate: 0 })
    this.allow(null)
  }

  node(id: number): ServerNode {
    const node = this.nodes.find((each) => each.id === id)
    if (node === undefined) throw new Error(`there is no server ${id}`)
    return node
  }

  start(id: number): void {
    this.world.after(0, () => this.node(id).start())
  }

  /** From now on this server may continue alone, and the other one may not. */
  allow(allowedId: number | null): void {
    this.world.active = null
    for (const { id, disk } of this.nodes) {
      disk.disk.writeFile(ORACLE_PATH, new TextEncoder().encode(id === allowedId ? '1\n' : '0\n'))
      const file = disk.disk.open(ORACLE_PATH, 'update')
      file.datasyncNow()
      file.close()
      disk.disk.syncDirectory('/data')
    }
  }

  cut(): void {
    const one = serverAddress(1)
    const other = serverAddress(2)
    this.network.cut(one, other)
    this.network.cut(other, one)
  }

  /** Makes one server unreachable for the other; returns a function that undoes this. */
  part(lostId: number): () => void {
    const lost = this.node(lostId)
    const kind = Math.floor(this.random() * 3)
    if (kind === 0) {
      this.cut()
      return () => this.network.mendAll()
    }
    if (kind === 1) lost.crash()
    else lost.killProcess()
    return () => this.start(lostId)
  }

  async pass(durationMs: number): Promise<void> {
    await this.world.runUntil(this.world.nowMs + durationMs)
  }

  /** The answers of a server; fewer if some do not come. */
  async ask(id: number, requests: readonly Request[]): Promise<readonly Reply[]> {
    if (this.node(id).server === null) return []
    const client = new RawClient(this.network, this.machine, id, 0n, requests)
    await this.world.runUntil(this.world.nowMs + 1000, () => client.isClosed || client.replies.length === requests.length)
    return client.replies
  }

  /** Creates one more node through this server; returns true if the server acknowledges it. */
  async write(id: number): Promise<boolean> {
    const path = `/n${this.created.length}`
    this.created.push(path)
    const [reply] = await this.ask(id, [create(1, path)])
    if (reply?.err !== ErrorCode.OK) return false
    this.acknowledged.push(path)
    return true
  }

  /** Writes until the server acknowledges a write. */
  async writeAtLast(id: number): Promise<void> {
    const endMs = this.world.nowMs + WAIT_TIMEOUT_MS
    while (!(await this.write(id))) {
      if (this.world.nowMs > endMs) throw new Error(`server ${id} does not serve`)
      await this.pass(50)
    }
  }

  /** The requested nodes that this server has. */
  async paths(id: number): Promise<string[]> {
    const replies = await this.ask(
      id,
      this.created.map((path, index) => exists(index + 1, path)),
    )
    return this.created.filter((_, index) => replies[index]?.err === ErrorCode.OK)
  }
}

/** Waits until both servers serve and have the same nodes. */
async function meet(pair: Pair): Promise<void> {
  for (const id of SERVER_IDS) await pair.writeAtLast(id)
  // The follower may not have the last acknowledged write yet.
  await pair.pass(100)
}

for (let seed = 1; seed <= 4; seed++) {
  test(`with a correct oracle no acknowledged write is lost (seed ${seed})`, async () => {
    const pair = new Pair(seed)
    for (const id of SERVER_IDS) pair.start(id)
    await meet(pair)
    for (let turn = 0; turn < 6; turn++) {
      const lostId = pair.random() < 0.5 ? 1 : 2
      const bringBack = pair.part(lostId)
      await pair.pass(pair.random() * GIVING_UP_MS)
      pair.allow(3 - lostId)
      await pair.writeAtLast(3 - lostId)
      // The server may be alive on the other side of a cut.
      expect(await pair.write(lostId)).toBe(false)
      if (pair.random() < 0.5) pair.allow(null)
      bringBack()
      await meet(pair)
      pair.allow(null)
    }
    for (const id of SERVER_IDS) {
      const held = await pair.paths(id)
      expect(pair.acknowledged.filter((path) => !held.includes(path))).toEqual([])
    }
  })

  test(`both servers converge after the oracle let one continue without the other's writes (seed ${seed})`, async () => {
    const pair = new Pair(seed)
    for (const id of SERVER_IDS) pair.start(id)
    await meet(pair)
    for (let turn = 0; turn < 3; turn++) {
      for (const id of SERVER_IDS) pair.node(id).killProcess()
      for (const id of pair.random() < 0.5 ? [1, 2] : [2, 1]) {
        pair.allow(id)
        pair.start(id)
        for (let count = pair.random() * 3; count > 0; count--) await pair.writeAtLast(id)
        pair.node(id).killProcess()
      }
      pair.allow(null)
      for (const id of SERVER_IDS) pair.start(id)
      await meet(pair)
      expect(await pair.paths(1)).toEqual(await pair.paths(2))
    }
  })
}

test('when the oracle switches to the other side of a partition, the first server stops serving before the second starts', async () => {
  for (let seed = 1; seed <= 4; seed++) {
    const pair = new Pair(seed)
    for (const id of SERVER_IDS) pair.start(id)
    await meet(pair)
    pair.cut()
    for (const id of [1, 2, 1]) {
      pair.allow(id)
      while (!(await pair.write(id))) await pair.pass(10)
      expect(await pair.write(3 - id)).toBe(false)
    }
  }
})

test('when both servers start together, an old permission from the oracle does not let one ignore the other', async () => {
  const pair = new Pair(1)
  for (const id of SERVER_IDS) pair.start(id)
  await meet(pair)
  pair.node(1).killProcess()
  pair.allow(2)
  await pair.writeAtLast(2)
  pair.node(2).killProcess()
  pair.allow(1)
  pair.start(1)
  await pair.pass(800)
  pair.start(2)
  await meet(pair)
  for (const id of SERVER_IDS) expect(await pair.paths(id)).toEqual(pair.acknowledged)
})
