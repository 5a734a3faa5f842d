// A member is far behind, and its link needs several times `initLimit` for all that it lacks. Each seed draws the voters, how many of
// them are down, the kind of synchronisation, and a load that the link can carry. The member must never start over.

import { SeededRandom } from '@tskeeper/core'
import { type ByteWriter, Op } from '@tskeeper/protocol/server'
import { silentLogger } from '@tskeeper/server'
import { expect, test } from 'vitest'
import { LatencyCheckedSession } from '../../../packages/simulator/src/workload/burst-workload.ts'
import { NO_SESSION, RawConnection } from '../../../packages/simulator/src/workload/raw-connection.ts'
import { type ServerNode, serverAddress } from '../../../packages/simulator/src/world/server-node.ts'
import { World } from '../../../packages/simulator/src/world/world.ts'
import { create, RawClient } from '../raw-client.ts'
import { createVirtualServers } from '../virtual-servers.ts'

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
    const recordEvent = (line: string): void => void log.push(line)
    const { network, nodes, clientMachine } = createVirtualServers(world, voterCount, {
      properties: { initLimit: '15', syncLimit: '10', maxSessionTimeout: '60000' },
      loggerOf: () => ({ ...silentLogger, info: recordEvent, warn: recordEvent }),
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
    const deps = { network, machine: clientMachine, sessionTimeoutMs: 60_000, onViolation }
    const address = serverAddress(leader.id)
    const writer = new RawConnection(deps, { address, session: NO_SESSION, lastZxidSeen: 0, onResponse: done, onLost: () => {} })
    const creator = new LatencyCheckedSession(deps, leader.id, done)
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
      void writer.sendRequest(Op.setData, record, () => {})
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

/** Three members with default timeouts. One follower restarts, and `onTransfer` is called as its synchronisation begins. */
async function rejoin(seed: number, onTransfer: () => void) {
  const world = new World(seed)
  let isRestarted = false
  const { network, nodes, clientMachine } = createVirtualServers(world, 3, {
    properties: { tickTime: '2000' },
    loggerOf: () => ({ ...silentLogger, info: (line) => isRestarted && line.startsWith('Sending server') && onTransfer() }),
  })
  for (const node of nodes) world.after(0, () => node.start())
  await world.runUntil(3000)
  const leader = nodes.find(isLeading) as ServerNode
  const [late, other] = nodes.filter((node) => node !== leader) as [ServerNode, ServerNode]
  const client = new RawClient(network, clientMachine, leader.id, 0n, [], 40_000)
  await world.runUntil(4000)
  const write = (intervalMs: number, count: number): void => {
    if (!client.isClosed) client.send(create(count, `/${count}`))
    if (count > 1) world.after(intervalMs, () => write(intervalMs, count - 1))
  }
  late.killProcess()
  isRestarted = true
  world.after(1000, () => late.start())
  return { world, network, leader, late, other, write }
}

const isLeading = ({ server }: ServerNode) => server?.mode === 'leader'

test.each([20, 500, 60_000])(
  'a leader that goes deaf during a join is replaced, with a write every %i ms',
  async (intervalMs) => {
    const { world, network, leader, late, other, write } = await rejoin(intervalMs, () => {
      for (const { machine } of [late, other]) network.cut(machine.address, leader.machine.address)
    })
    write(intervalMs, 1000)

    expect(await world.runUntil(10_000, () => [late, other].some(isLeading))).toBe(true)
  },
)

test('a member that waits behind a backlog of commits does not help to replace its leader', async () => {
  const { world, network, leader, late, other, write } = await rejoin(1, () => {
    network.narrow(leader.machine.address, late.machine.address, 10)
    network.delay(late.machine.address, leader.machine.address, 600)
    write(1, 500)
  })
  await world.runUntil(7500)
  network.cut(leader.machine.address, other.machine.address)
  world.after(1300, () => network.mend(leader.machine.address, other.machine.address))

  expect(await world.runUntil(20_000, () => !isLeading(leader))).toBe(false)
  expect(late.server?.mode).toBe('follower')
})
