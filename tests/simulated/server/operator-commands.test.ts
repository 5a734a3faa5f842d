// Leader transfers and reconfigurations that meet a hung disk or a crash, with default timeouts.

import { ZooKeeper } from '@tskeeper/client'
import type { FastHeartbeats } from '@tskeeper/core'
import { ErrorCode, Xid } from '@tskeeper/protocol/server'
import { type Runtime, silentLogger } from '@tskeeper/server'
import { ClientFrontend, LeaderRole } from '@tskeeper/server/internals'
import { expect, onTestFinished, test } from 'vitest'
import { TappedFrameSplitter } from '../../../packages/simulator/src/invariants/client-traffic-checker.ts'
import { patchMethod } from '../../../packages/simulator/src/probe/patch-method.ts'
import { memberLine } from '../../../packages/simulator/src/workload/reconfig-client.ts'
import { machineClientRuntime } from '../../../packages/simulator/src/world/machine-client-runtime.ts'
import {
  CLIENT_PORT,
  CONFIG_DIRECTORY,
  DATA_DIRECTORY,
  type ServerNode,
  serverAddress,
} from '../../../packages/simulator/src/world/server-node.ts'
import { NO_OP_TAP } from '../../../packages/simulator/src/world/virtual-network.ts'
import { World } from '../../../packages/simulator/src/world/world.ts'
import { create, exists, RawClient, removeMember } from '../raw-client.ts'
import { createVirtualServers } from '../virtual-servers.ts'

/** So long that no call, which takes a random part of it, returns during a test. */
const HANG_MS = 1e12
const SETTINGS = { tickTime: '2000', reconfigEnabled: 'true', standaloneEnabled: 'false', skipACL: 'yes' }

/** Tests name the servers by rank: 0 is the first leader, and the followers come in the order of their ids. */
async function ensemble(size: number, properties: Record<string, string> = {}) {
  const world = new World(1)
  const lines: string[] = []
  const loggerOf = (id: number) => {
    const info = (line: string) => void lines.push(`${Math.round(world.nowMs)} server ${id}: ${line}`)
    return { ...silentLogger, info, warn: info, error: info }
  }
  const placed = createVirtualServers(world, size, { properties: { ...SETTINGS, ...properties }, hasConfigFile: true, loggerOf })
  const pass = (durationMs: number, isDone?: () => boolean) => world.runUntil(world.nowMs + durationMs, isDone)
  const connect = ({ id }: ServerNode) => new RawClient(placed.network, placed.clientMachine, id, 0n, [], 40_000)
  for (const node of placed.nodes) world.after(0, () => node.start())
  await pass(3000)
  const nodes = ['leader', 'follower'].flatMap((mode) => placed.nodes.filter(({ server }) => server?.mode === mode))
  const operators = nodes.map(connect)
  const users = nodes.map(connect)
  await pass(500)
  lines.length = 0
  const at = (rank: number) => nodes.at(rank) as ServerNode
  let xid = 0
  return {
    world,
    nodes,
    at,
    pass,
    connect,
    /** A real client with a session of 10 s, and the traffic of its first connection. */
    async observedClient(rank: number) {
      const { network, clientMachine } = placed
      const requests = new TappedFrameSplitter()
      const replies = new TappedFrameSplitter()
      const wire = { pingCount: 0, replies: [] as { xid: number; zxid: number; atMs: number }[], closedMs: Infinity }
      network.tap = () => ({
        ...NO_OP_TAP,
        clientSent: (bytes) => (wire.pingCount += requests.add(bytes).filter((frame) => frame.readInt() === Xid.ping).length),
        serverSent: (bytes) => {
          for (const frame of replies.add(bytes))
            wire.replies.push({ xid: frame.readInt(), zxid: Number(frame.readLong()), atMs: world.nowMs })
        },
        clientClosed: () => (wire.closedMs = Math.min(wire.closedMs, world.nowMs)),
      })
      const runtime = machineClientRuntime(clientMachine, network)
      const client = new ZooKeeper(`${serverAddress(at(rank).id)}:${CLIENT_PORT}`, { runtime, sessionTimeoutMs: 10_000 })
      void client.exists('/')
      await pass(500)
      network.tap = () => null
      const remove = (leaving: number) => void client.reconfig({ leaving: [at(leaving).id] }).catch(() => {})
      return { client, wire, remove }
    },
    log: () => lines.join('\n'),
    remove(asked: number, ranks: readonly number[]) {
      const operator = operators.at(asked) as RawClient
      operator.send(removeMember(++xid, ...ranks.map((rank) => at(rank).id)))
      return operator
    },
    /** The longest time for which a busy client of this server gets no reply. */
    async longestGapMs(rank: number, durationMs: number, request = create) {
      const user = users.at(rank) as RawClient
      let longestMs = 0
      for (const endMs = world.nowMs + durationMs; world.nowMs < endMs; await pass(200)) {
        const sentMs = world.nowMs
        user.send(request(++xid, `/n${xid}`))
        await pass(durationMs, () => user.replies.length > 0)
        user.replies.pop()
        longestMs = Math.max(longestMs, world.nowMs - sentMs)
      }
      return longestMs
    },
  }
}

function syncsTake({ disk }: ServerNode, syncMs: number): void {
  Object.assign(disk.pace, { syncMinMs: syncMs, syncMaxMs: syncMs, callMaxMs: syncMs / 20, blocks: true })
}

function hangConfigDirectory({ disk: { disk } }: ServerNode): void {
  const sync = disk.syncDirectoryLater.bind(disk)
  disk.syncDirectoryLater = (path, done) => path === CONFIG_DIRECTORY || sync(path, done)
}

function refuseWrites(node: ServerNode, pathPart: string): void {
  for (let i = 0; i < 20; i++) node.disk.disk.failNext({ operation: 'write', code: 'ENOSPC', pathPart })
}

// --- hung disks --------------------------------------------------------------------------------

/** Without `leaving`, the command moves the leader to rank 1. The disk hangs `afterMs` after the command. */
interface Hang {
  readonly size: number
  readonly hung: number
  readonly asked: number
  readonly leaving?: readonly number[]
  readonly afterMs: number
}

async function withHang({ size, hung, asked, leaving, afterMs }: Hang) {
  const scene = await ensemble(size)
  for (const node of scene.nodes) syncsTake(node, 10)
  scene.world.after(2000 + afterMs, () => syncsTake(scene.at(hung), HANG_MS))
  scene.world.after(2000, () => (leaving ? scene.remove(asked, leaving) : scene.at(asked).moveLeader(scene.at(1).id, () => {})))
  return { gapMs: await scene.longestGapMs(hung === 1 ? 2 : 1, 16_000), log: scene.log() }
}

const HANGS = [
  ...[0, 1, 2].map((hung) => ({ size: 3, hung })),
  ...[0, 2].map((hung) => ({ size: 3, hung, leaving: [hung] })),
  ...[0, 2].map((hung) => ({ size: 5, hung, leaving: [3, 4] })),
  ...[0, 1, 2].map((hung) => ({ size: 5, hung, leaving: [0, 4] })),
].flatMap((row) => [-1500, -1, 20, 45, 70].flatMap((afterMs) => [0, 2].map((asked) => ({ ...row, afterMs, asked }))))

test.each(HANGS)('a healthy quorum keeps serving: %j', async (hang) => {
  const { gapMs, log } = await withHang(hang)
  expect(gapMs, log).toBeLessThan(4000)
})

test('planted bug: a move forbids failover, and blocks on the disk', async () => {
  const restore = patchMethod(
    LeaderRole,
    'moveLeader',
    (original) =>
      function (this: { fastHeartbeats: FastHeartbeats<object>; deps: { runtime: Runtime } }, ...call: unknown[]) {
        this.fastHeartbeats.forbidFailover()
        this.deps.runtime.disk.syncDirectory(DATA_DIRECTORY)
        original.apply(this, call)
      },
  )
  onTestFinished(restore)
  expect((await withHang({ size: 3, hung: 0, asked: 0, afterMs: -1500 })).gapMs).toBeGreaterThan(10_000)
})

test.each([
  ['disk', (node: ServerNode) => syncsTake(node, HANG_MS)],
  ['configuration directory', hangConfigDirectory],
])('a leader whose %s hangs refuses a list that would need it', async (_what, hang) => {
  const scene = await ensemble(3)
  hang(scene.at(0))
  const operator = scene.remove(1, [2])

  expect(await scene.longestGapMs(1, 16_000), scene.log()).toBeLessThan(4000)
  expect(operator.replies).toMatchObject([{ err: ErrorCode.NEW_CONFIG_NO_QUORUM }])
})

test.each([1, 2000])('a leader with a full disk and syncs of %i ms refuses both commands, and stays', async (syncMs) => {
  const scene = await ensemble(3)
  const leader = scene.at(0)
  const outcomes: unknown[] = []
  syncsTake(leader, syncMs)
  refuseWrites(leader, '.tmp')
  leader.moveLeader(null, (outcome) => outcomes.push(outcome))
  const operator = scene.remove(1, [2])
  await scene.pass(5000)
  leader.disk.disk.clearFaults()
  scene.remove(1, [2])
  await scene.pass(20_000)

  expect(outcomes).toMatchObject([{ message: 'the leader cannot write to its dataDir (ENOSPC)' }])
  expect(operator.replies).toMatchObject([{ err: ErrorCode.SYSTEM_ERROR }, { err: ErrorCode.OK }])
  expect(scene.log()).not.toContain('is over')
})

// --- a crash after a shrink --------------------------------------------------------------------

interface Shrink {
  readonly size: number
  readonly leaving: readonly number[]
  readonly asked: number
  readonly syncMs: number
  readonly end: 'crash' | 'killProcess'
  readonly isConfigUnwritable?: boolean
  /** A remaining member that does not start again. */
  readonly lost?: number
}

/** All servers end at the reply, and only the remaining members start again. */
async function servesAfter({ size, leaving, asked, syncMs, end, isConfigUnwritable, lost }: Shrink): Promise<boolean> {
  const scene = await ensemble(size)
  const staying = scene.nodes.filter((_, rank) => !leaving.includes(rank) && rank !== lost)
  for (const node of staying) syncsTake(node, syncMs)
  if (isConfigUnwritable) for (const node of staying) refuseWrites(node, CONFIG_DIRECTORY)
  const operator = scene.remove(asked, leaving)
  await scene.pass(30_000, () => operator.replies.length > 0)
  expect(operator.replies, scene.log()).toMatchObject([{ err: ErrorCode.OK }])
  for (const node of scene.nodes) node[end]()
  for (const node of staying) {
    Object.assign(node.disk.pace, { syncMinMs: 1, syncMaxMs: 1, callMaxMs: 0, blocks: false })
    scene.world.after(100, () => node.start())
  }
  await scene.pass(5000)
  const clients = staying.map(scene.connect)
  await scene.pass(1000)
  return clients.every(({ sessionId }) => Boolean(sessionId))
}

const SHRINKS = [
  { size: 3, leaving: [1, 2], askers: [0, 1] },
  { size: 3, leaving: [0, 2], askers: [1] },
  { size: 3, leaving: [2], askers: [0, 1, 2] },
  { size: 3, leaving: [0], askers: [0, 1] },
  { size: 4, leaving: [3], lost: 2, askers: [0, 1] },
  { size: 5, leaving: [4], lost: 3, askers: [0, 1, 4] },
  { size: 5, leaving: [0], lost: 3, askers: [0, 1] },
  { size: 5, leaving: [3, 4], askers: [1, 4] },
  { size: 5, leaving: [0, 4], askers: [0, 1] },
  { size: 5, leaving: [2, 3, 4], askers: [0, 1, 4] },
  { size: 5, leaving: [0, 3, 4], askers: [1, 2] },
].flatMap(({ askers, ...row }) =>
  askers.flatMap((asked): Shrink[] => [
    { ...row, asked, syncMs: 5, end: 'crash' },
    { ...row, asked, syncMs: 100, end: 'crash', isConfigUnwritable: true },
    { ...row, asked, syncMs: 1500, end: 'killProcess' },
  ]),
)

test.each(SHRINKS)('the remaining members serve without the removed ones: %j', async (shrink) => {
  expect(await servesAfter(shrink)).toBe(true)
})

test('planted bug: a member answers a reconfig at its commit', async () => {
  onTestFinished(patchMethod(ClientFrontend, 'holdReply', () => () => {}))
  expect(await servesAfter({ size: 3, leaving: [1, 2], asked: 0, syncMs: 100, end: 'crash' })).toBe(false)
})

const HARMLESS_CHANGES = [
  { size: 3, joining: [memberLine(4, 'observer')] },
  { size: 3, joining: [memberLine(4, 'participant')] },
  { size: 3, leaving: [1] },
  { size: 5, leaving: [1] },
].flatMap((row) => [0, -1].map((asked) => ({ ...row, asked })))

test('a member that was away while all others were replaced votes in their next election', async () => {
  const scene = await ensemble(5)
  const { at, pass } = scene
  scene.remove(0, [3, 4])
  await pass(2000)
  at(2).killProcess()
  const { client } = await scene.observedClient(0)
  await Promise.all([client.reconfig({ joining: [3, 4].map((rank) => memberLine(at(rank).id, 'participant')) }), pass(5000)])
  client.reconfig({ leaving: [at(0).id, at(1).id] }).catch(() => {})
  await pass(5000)
  for (const rank of [0, 1, 3]) at(rank).killProcess()
  at(2).start()
  const modes = () => [2, 4].map((rank) => at(rank).server?.mode)
  await pass(10_000)
  expect(modes()).toEqual(['follower', 'leader'])
})

/** Runs until the reply. Returns its delay, and whether the member that was asked has stored the list. */
async function reconfigure({ size, asked, ...change }: (typeof HARMLESS_CHANGES)[number], syncMs: number) {
  const scene = await ensemble(size)
  const { client } = await scene.observedClient(asked)
  for (const node of scene.nodes) syncsTake(node, syncMs)
  const sentMs = scene.world.nowMs
  let isAnswered = false
  void client.reconfig(change).then(() => (isAnswered = true))
  await scene.pass(30_000, () => isAnswered)
  const node = scene.at(asked)
  const stored = node.readConfig(node.disk.disk.lookAfterCrash()).membership
  return { delayMs: scene.world.nowMs - sentMs, isStored: stored?.members.size !== size }
}

test.each(HARMLESS_CHANGES)('if no quorum needs a removed voter, the reply waits only for a fast disk: %j', async (change) => {
  // The C client gives up after two thirds of its session timeout.
  expect((await reconfigure(change, 800)).delayMs).toBeLessThan((2 * 10_000) / 3)
  expect((await reconfigure(change, 20)).isStored).toBe(true)
})

test.each([0, 1])('rank %i serves reads while its disk turns slow between a proposal and its activation', async (rank) => {
  const scene = await ensemble(4)
  const node = scene.at(rank)
  node.changeListeners.add((_operation, path) => /dynamic\.\d/.test(path) && syncsTake(node, 1000))
  const operator = scene.remove(rank, [2])

  expect(await scene.longestGapMs(rank, 3000, exists)).toBeLessThan(100)
  expect(operator.replies).toEqual([])
  await scene.pass(5000)
  expect(operator.replies).toMatchObject([{ err: ErrorCode.OK }])
  expect(scene.log()).not.toContain('is over')
})

test.each([0, 1, 2])('with keepConnections=false, rank %i answers before a new leader ends the connection', async (asked) => {
  const scene = await ensemble(3, { keepConnections: 'false' })
  for (const node of scene.nodes) syncsTake(node, 20)
  const operator = scene.remove(asked, [0])
  await scene.pass(3000)

  expect(operator).toMatchObject({ replies: [{ err: ErrorCode.OK }], isClosed: true })
})

test.each([50, 200, 380, 480, 700].flatMap((afterMs) => [1, 4].map((asked) => ({ afterMs, asked }))))(
  'a reconfig that outlives its leader succeeds, and is stored at the reply: %j',
  async ({ afterMs, asked }) => {
    const scene = await ensemble(5)
    for (const node of scene.nodes) syncsTake(node, 100)
    scene.world.after(afterMs, () => scene.at(0).killProcess())
    const operator = scene.remove(asked, [3, 4])
    await scene.pass(8000, () => operator.replies.length > 0)

    expect(operator.replies, scene.log()).toMatchObject([{ err: ErrorCode.OK }])
    const stored = [1, 2].map(scene.at).map((node) => node.readConfig(node.disk.disk.lookAfterCrash()).membership?.members.size)
    expect(stored).toContain(3)
  },
)

// --- pings while the reply to a reconfig is held -----------------------------------------------

function atActivation(node: ServerNode, act: () => void): void {
  node.changeListeners.add((_operation, path) => /dynamic\.\d/.test(path) && act())
}

test.each(
  ['0', '1'].flatMap((ioThreads) =>
    [0, 1].flatMap((rank) => [false, true].map((isPipelined) => ({ ioThreads, rank, isPipelined }))),
  ),
)('each ping is answered once, and reveals no zxid ahead of the held output: %j', async ({ ioThreads, rank, isPipelined }) => {
  const scene = await ensemble(4, { ioThreads })
  const { client, wire, remove } = await scene.observedClient(rank)
  const [before] = wire.replies.splice(0).slice(-1)
  for (const node of scene.nodes) syncsTake(node, 1000)
  remove(2)
  if (isPipelined) void client.create('/behind', '')
  await scene.pass(5000)
  if (isPipelined) void client.exists('/')
  await scene.pass(20_000)

  const early = wire.replies.slice(
    0,
    wire.replies.findIndex(({ xid }) => xid > 0),
  )
  expect(wire.closedMs).toBe(Infinity)
  expect(early).toMatchObject([1, 2].map(() => ({ xid: Xid.ping, zxid: before?.zxid })))
  expect(wire.replies.length).toBe(wire.pingCount + (isPipelined ? 3 : 1))
})

test('no ping is answered after the lease', async () => {
  const scene = await ensemble(4)
  const { wire, remove } = await scene.observedClient(1)
  atActivation(scene.at(1), () => hangConfigDirectory(scene.at(1)))
  remove(2)
  await scene.pass(2500)
  for (const rank of [0, 2, 3]) scene.at(rank).crash()
  const leaseEndMs = scene.world.nowMs + 10_000 / 3
  await scene.pass(10_000)

  expect(wire.replies.at(-1)?.xid).toBe(Xid.ping)
  expect(wire.replies.at(-1)?.atMs).toBeLessThan(leaseEndMs)
})

test.each([0, 1])('rank %i with a hung disk closes the connection of the caller with all others', async (rank) => {
  const scene = await ensemble(5)
  const bystander = scene.connect(scene.at(rank))
  await scene.pass(500)
  syncsTake(scene.at(rank), HANG_MS)
  const operator = scene.remove(rank, [3, 4])
  await scene.pass(30_000, () => bystander.isClosed)
  await scene.pass(100)

  expect([bystander.isClosed, operator.isClosed, operator.replies]).toEqual([true, true, []])
})

test('pings do not keep the caller on a member whose configuration directory hangs', async () => {
  const scene = await ensemble(4)
  const { wire, remove } = await scene.observedClient(1)
  atActivation(scene.at(1), () => hangConfigDirectory(scene.at(1)))
  remove(2)
  await scene.pass(30_000)

  expect(wire.closedMs).toBeLessThan(scene.world.nowMs)
})

test.each([0, 4000])('a slow disk that hangs %i ms into the activation ends the wait for a new leader', async (afterMs) => {
  const scene = await ensemble(4)
  const node = scene.at(1)
  const bystander = scene.connect(node)
  await scene.pass(500)
  for (const each of scene.nodes) syncsTake(each, 1500)
  atActivation(node, () => scene.world.after(afterMs, () => syncsTake(node, HANG_MS)))
  const operator = scene.remove(1, [0])
  await scene.pass(30_000, () => bystander.isClosed)
  await scene.pass(afterMs === 0 ? 100 : 2600)

  expect([bystander.isClosed, operator.isClosed, operator.replies]).toEqual([true, true, []])
})
