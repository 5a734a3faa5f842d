// A member is far behind, and its link needs several times `initLimit` for all that it lacks. Each seed draws the voters, how many of
// them are down, the kind of synchronisation, and a load that the link can carry. The member must never start over.

import { SeededRandom } from '@tskeeper/core'
import { type ByteWriter, Op } from '@tskeeper/protocol/server'
import { silentLogger } from '@tskeeper/server'
import { expect, test } from 'vitest'
import { SteadySession } from '../src/workload/burst-work.ts'
import { NO_SESSION, RawConnection } from '../src/workload/raw-connection.ts'
import { type ServerNode, serverAddress } from '../src/world/server-node.ts'
import { World } from '../src/world/world.ts'
import { create, RawClient } from './raw-client.ts'
import { placeServers } from './virtual-servers.ts'

const LINK_BYTES_PER_MS = 1000
const WRITE_BYTES = 50_000
const MISSED_COUNT = 80
/** More transactions than a leader keeps in memory. */
const MANY = 501
const SEED_COUNT = Number(process.env['TSKEEPER_SCENARIOS'] ?? 3)

function drawJoin(seed: number) {
  const random = new SeededRandom(seed)
  const voterCount = random.pick([3, 4, 5])
  const spareCount = Math.floor((voterCount - 1) / 2)
  return {
    seed,
    voterCount,
    isSnapshot: random.isLikely(0.5),
    // With all spare voters down, there is no quorum without the late member.
    downCount: random.pick([0, spareCount]),
    loadShare: random.pick([0.5, 0.7]),
  }
}

test.each(Array.from({ length: SEED_COUNT }, (_, index) => drawJoin(index + 1)))(
  'a member on a slow link joins with one transfer: %j',
  async ({ seed, voterCount, isSnapshot, downCount, loadShare }) => {
    const world = new World(seed)
    const log: string[] = []
    const note = (line: string): void => void log.push(line)
    const { network, nodes, clientMachine } = placeServers(world, voterCount, {
      properties: { initLimit: '15', syncLimit: '10', maxSessionTimeout: '60000' },
      loggerOf: () => ({ ...silentLogger, info: note, warn: note }),
    })
    network.weather.splitRate = 0
    const until = async (isDone: () => boolean) => expect(await world.runUntil(world.nowMs + 30_000, isDone)).toBe(true)
    const isServing = ({ server }: ServerNode): boolean => typeof server?.mode === 'string'
    for (const node of nodes) world.after(0, () => node.start())
    await until(() => nodes.every(isServing))
    const leader = nodes.find(({ server }) => server?.mode === 'leader') as ServerNode
    const [late, ...others] = nodes.filter((node) => node !== leader) as [ServerNode, ...ServerNode[]]

    let doneCount = 0
    const done = () => void doneCount++
    // A leader without a quorum closes its connections.
    const onViolation = (error: unknown) => others.every(({ machine }) => machine.isUp) && world.fail(error)
    const parts = { network, machine: clientMachine, sessionTimeoutMs: 60_000, onViolation }
    const address = serverAddress(leader.id)
    const writer = new RawConnection(parts, { address, session: NO_SESSION, lastZxidSeen: 0, onResponse: done, onLost: () => {} })
    const creator = new SteadySession(parts, leader.id, done)
    await until(() => doneCount === 2)
    await world.runUntil(world.nowMs + 100)
    late.killProcess()
    const count = MISSED_COUNT + (isSnapshot ? MANY : 0)
    for (let index = 0; index < count; index++) creator.create(`/${index}`, index < MISSED_COUNT ? WRITE_BYTES : 0, done)
    await until(() => doneCount === 2 + count)

    const record = (out: ByteWriter): void => {
      out.writeString('/0')
      out.writeBuffer(new Uint8Array(WRITE_BYTES))
      out.writeInt(-1)
    }
    const keepWriting = (): void => {
      void writer.ask(Op.setData, record, () => {})
      world.after(WRITE_BYTES / LINK_BYTES_PER_MS / loadShare, keepWriting)
    }
    if (downCount === 0) keepWriting()
    for (const node of others.slice(0, downCount)) node.killProcess()
    for (const { machine } of [leader, ...others]) network.narrow(machine.address, late.machine.address, LINK_BYTES_PER_MS)
    await world.runUntil(world.nowMs + 1000)
    log.length = 0
    world.after(0, () => late.start())
    const transfers = () => log.filter((line) => line.startsWith(`Sending server ${late.id},`))
    await until(() => isServing(late) || transfers().length > 1)
    expect(transfers()).toEqual([expect.stringContaining(isSnapshot ? 'a snapshot' : 'the missing transactions')])
    // A voter that has waited for the transfer may have left, which costs one more election.
    await world.runUntil(world.nowMs + 2000)

    expect(nodes.filter(isServing)).toHaveLength(voterCount - downCount)
    if (downCount === 0) expect(transfers()).toHaveLength(1)
  },
)

test.each([20, 500, 60_000])(
  'a leader that goes deaf during a join is replaced, with a write every %i ms',
  async (intervalMs) => {
    const world = new World(intervalMs)
    let onTransfer = () => {}
    const { network, nodes, clientMachine } = placeServers(world, 3, {
      properties: { tickTime: '2000' },
      loggerOf: () => ({ ...silentLogger, info: (line) => line.startsWith('Sending server') && onTransfer() }),
    })
    const isLeading = ({ server }: ServerNode) => server?.mode === 'leader'
    for (const node of nodes) world.after(0, () => node.start())
    await world.runUntil(3000)
    const leader = nodes.find(isLeading) as ServerNode
    const others = nodes.filter((node) => node !== leader) as [ServerNode, ServerNode]
    const client = new RawClient(network, clientMachine, leader.id, 0n, [], 40_000)
    await world.runUntil(4000)
    const keepWriting = (xid: number): void => {
      if (!client.isClosed) client.send(create(xid, `/${xid}`))
      world.after(intervalMs, () => keepWriting(xid + 1))
    }
    others[0].killProcess()
    keepWriting(1)
    onTransfer = () => {
      for (const { machine } of others) network.cut(machine.address, leader.machine.address)
    }
    world.after(1000, () => others[0].start())

    expect(await world.runUntil(10_000, () => others.some(isLeading))).toBe(true)
  },
)
