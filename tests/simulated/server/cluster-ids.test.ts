// Servers whose disks have different cluster IDs, or none.

import { ErrorCode } from '@tskeeper/protocol/server'
import { silentLogger } from '@tskeeper/server'
import { expect, test } from 'vitest'
import { ServerNode, serverAddress } from '../../../packages/simulator/src/world/server-node.ts'
import { World } from '../../../packages/simulator/src/world/world.ts'
import { readClusterId, writeClusterId } from '../../../packages/storage/src/directory/cluster-id.ts'
import { create, exists, RawClient, type Request } from '../raw-client.ts'
import { ThreeVoterEnsemble } from '../three-voter-ensemble.ts'
import { createVirtualServers } from '../virtual-servers.ts'

const DATA = '/data/version-2'

const serves = (trio: ThreeVoterEnsemble, id: number) => typeof trio.node(id).server?.mode === 'string'
const clusterIdOf = (trio: ThreeVoterEnsemble, id: number) =>
  Buffer.from(trio.node(id).disk.disk.readFile(`${DATA}/historyId`)).toString()

async function write(trio: ThreeVoterEnsemble, path: string, count = 1) {
  const { old } = await trio.openSession(3, 40_000)
  for (let xid = 1; xid <= count; xid++) old.send(create(xid, `${path}${xid}`))
  await trio.until(() => old.replies.length === count)
}

async function has(trio: ThreeVoterEnsemble, id: number, path: string) {
  const reader = trio.connect(id, 0n, exists(1, path))
  await trio.until(() => reader.replies.length === 1)
  return reader.replies[0]?.err === ErrorCode.OK
}

function removeData(node: ServerNode) {
  node.killProcess()
  const disk = node.disk.disk.clone()
  for (const name of disk.list(DATA)) disk.remove(`${DATA}/${name}`)
  node.replaceDisk(disk)
}

function withOtherId(trio: Pick<ThreeVoterEnsemble, 'node'>, id: number) {
  trio.node(id).killProcess()
  const disk = trio.node(id).disk.disk.clone()
  disk.remove(`${DATA}/diskRecord`)
  writeClusterId(disk, DATA, 12345)
  return disk
}

test.each([0, 2000])('two members with a common transaction elect and agree on one ID, %i writes apart', async (count) => {
  const trio = await ThreeVoterEnsemble.start({ tickTime: '2000', snapCount: '300' })
  await write(trio, '/common')
  await trio.pass(100)
  trio.node(1).replaceDisk(withOtherId(trio, 1))
  await write(trio, '/later', count + 1)
  for (const id of [2, 3]) trio.node(id).killProcess()
  const beganMs = trio.world.nowMs
  for (const id of [1, 2]) trio.node(id).start()
  await trio.until(() => serves(trio, 1) && serves(trio, 2))
  expect(trio.world.nowMs - beganMs).toBeLessThan(3000)
  expect(trio.log.join('\n')).toContain('but the same history')
  expect(clusterIdOf(trio, 1)).toBe(clusterIdOf(trio, 2))
  expect(await has(trio, 1, `/later${count + 1}`)).toBe(true)
})

test.each([1, 2, 3, 4])("server %i keeps another cluster's disk until an operator moves it away", async (id) => {
  const other = await ThreeVoterEnsemble.start({ tickTime: '2000' }, 1)
  await other.pass(777)
  await write(other, '/theirs')
  await other.pass(100)
  const trio = await ThreeVoterEnsemble.start({ tickTime: '2000' }, 1)
  await write(trio, '/ours')
  await trio.pass(100)
  const absent = [1, 2, 3].filter((voter) => voter !== id).slice(1)
  for (const stopped of [id, ...absent]) trio.node(stopped).killProcess()
  await trio.pass(15_000)
  trio.node(id).replaceDisk(withOtherId(other, id))
  trio.node(id).start()
  await trio.pass(10_000)
  expect([serves(trio, id), clusterIdOf(trio, id)]).toEqual([false, '12345'])
  expect(trio.warnings.join('\n')).toMatch(/answers at [\d.]+, the address of server \d\. This server keeps its data/)
  const lineCount = trio.warnings.length + trio.log.length
  await trio.pass(10_000)
  expect(trio.warnings.length + trio.log.length).toBe(lineCount)
  // The members that are left may have the right data.
  expect(trio.warnings.join('\n')).not.toContain('mv ')

  for (const stopped of absent) trio.node(stopped).start()
  await trio.pass(30_000)
  expect([1, 2, 3, 4].filter((each) => !serves(trio, each))).toEqual([id])
  expect(clusterIdOf(trio, id)).toBe('12345')
  expect(trio.node(id).view?.ensemble?.waitingFor).toContain(`mv ${DATA} ${DATA}.cluster-12345\`, start it again`)
  // These servers have no admin server, which a restore needs.
  expect(trio.node(id).view?.ensemble?.waitingFor).toMatch(/use neither.*instead, set admin.enableServer=true/)
  expect(trio.node(id).view?.ensemble?.waitingFor).not.toContain('tskeeper restore')

  removeData(trio.node(id))
  trio.node(id).start()
  await trio.until(() => serves(trio, id))
  expect([await has(trio, id, '/ours1'), await has(trio, id, '/theirs1')]).toEqual([true, false])
})

/** Servers on the machines 1, 2 and so on. Each list names the machines of the servers 1, 2 and so on, and 0 for the wildcard. */
function placeServers(...servers: { id: number; list: number[] }[]) {
  const world = new World(1)
  const { network, clientMachine } = createVirtualServers(world, 0)
  const nodes = servers.map(({ id, list }, index) => {
    const properties = new Map(
      Object.entries({ tickTime: '2000', initLimit: '10', syncLimit: '5', 'admin.enableServer': 'false' }),
    )
    properties.set('preAllocSize', '16')
    for (const [at, machine] of list.entries())
      properties.set(`server.${at + 1}`, `${machine === 0 ? '0.0.0.0' : serverAddress(machine)}:2888:3888`)
    const options = { systemProperties: new Map(), hasConfigFile: false, hasId: true, logger: silentLogger }
    return { id, node: new ServerNode(world, network, { ...options, properties, id: index + 1 }) }
  })
  const node = (machine: number) => nodes[machine - 1]?.node ?? expect.unreachable()
  const writeMyid = (machine: number) => {
    node(machine).disk.disk.remove('/data/myid')
    node(machine).putFile('/data', '/data/myid', `${nodes[machine - 1]?.id}\n`)
  }
  for (const index of nodes.keys()) writeMyid(index + 1)
  const start = (...machines: number[]) => {
    for (const machine of machines) node(machine).start()
  }
  const serveWithin = (limitMs: number, ...machines: number[]) =>
    world.runUntil(world.nowMs + limitMs, () => machines.every((machine) => typeof node(machine).server?.mode === 'string'))
  const ask = async (machine: number, request: Request) => {
    const client = new RawClient(network, clientMachine, machine, 0n, [request])
    await world.runUntil(world.nowMs + 200)
    return client.replies[0]?.err
  }
  /** Starts the servers, lets them commit a write, and kills them. */
  const runOnce = async (...machines: number[]) => {
    start(...machines)
    expect(await serveWithin(10_000, ...machines)).toBe(true)
    expect(await ask(machines[0] ?? 0, create(1, `/at-${Math.round(world.nowMs)}`))).toBe(ErrorCode.OK)
    for (const machine of machines) node(machine).killProcess()
  }
  const dropId = (machine: number) => {
    const disk = node(machine).disk.disk.clone()
    for (const file of ['diskRecord', 'historyId']) disk.remove(`${DATA}/${file}`)
    node(machine).replaceDisk(disk)
    writeMyid(machine)
  }
  const epochOf = (machine: number) => Number(Buffer.from(node(machine).disk.disk.readFile(`${DATA}/acceptedEpoch`)))
  /** Runs the server standalone, with a client only if `path` is given. */
  const runAlone = async (machine: number, path?: string) => {
    node(machine).isAlone = true
    start(machine)
    expect(await serveWithin(1000, machine)).toBe(true)
    if (path !== undefined) expect(await ask(machine, create(1, path))).toBe(ErrorCode.OK)
    // The disk record lags behind the log.
    await world.runUntil(world.nowMs + 5000)
    node(machine).killProcess()
    node(machine).isAlone = false
  }
  const copyDisk = (from: number, to: number) => {
    node(to).replaceDisk(node(from).disk.disk.clone())
    writeMyid(to)
  }
  return { network, node, start, serveWithin, runOnce, runAlone, ask, copyDisk, dropId, epochOf }
}

test('a neighbour does not elect a member that has data but no ID yet, as after a migration', async () => {
  const neighbours = [1, 2].map((id) => ({ id, list: [1, 2, 3] }))
  const members = [3, 1, 2].map((id) => ({ id, list: [4, 5, id === 3 ? 0 : 3] }))
  const { start, serveWithin, runOnce, dropId, epochOf } = placeServers(...neighbours, ...members)
  await runOnce(1, 2)
  for (let epoch = 1; epoch <= 3; epoch++) await runOnce(3, 4, 5)
  for (const machine of [3, 4, 5]) dropId(machine)
  start(3, 1, 2)
  expect(await serveWithin(5000, 1, 2)).toBe(true)
  start(4)
  expect(await serveWithin(5000, 3, 4)).toBe(true)
  expect([1, 2, 3, 4].map(epochOf)).toEqual([2, 2, 4, 4])
})

test.each([1, 2])('server %i of two has no ID, and joins its partner although their lists share no address', async (id) => {
  const { start, serveWithin, runOnce, dropId } = placeServers({ id: 1, list: [0, 2] }, { id: 2, list: [1, 0] })
  await runOnce(1, 2)
  dropId(id)
  start(1, 2)
  expect(await serveWithin(3000, 1, 2)).toBe(true)
})

test.each([
  ['reaches only the leader', [1, 2, 3], true],
  ['already lists two more voters', [1, 2, 3, 4, 5], false],
])('a migrated member that %s joins it', async (_, list, isCutOff) => {
  const others = [2, 3].map((id) => ({ id, list: [1, 2, 3] }))
  const { network, node, start, serveWithin, runOnce, dropId } = placeServers({ id: 1, list }, ...others)
  await runOnce(1, 2, 3)
  dropId(1)
  start(2, 3)
  expect(await serveWithin(3000, 2, 3)).toBe(true)
  const follower = serverAddress(node(2).server?.mode === 'leader' ? 3 : 2)
  if (isCutOff) {
    network.cut(serverAddress(1), follower)
    network.cut(follower, serverAddress(1))
  }
  start(1)
  expect(await serveWithin(5000, 1)).toBe(true)
})

const TRIO = [1, 2, 3].map((id) => ({ id, list: [1, 2, 3] }))

test('a winner that has run standalone, and its follower, say why they wait and how to go on', async () => {
  const { node, start, serveWithin, runOnce, runAlone } = placeServers(...TRIO)
  await runOnce(1, 2, 3)
  await runAlone(3, '/alone')
  start(3, 2)
  expect(await serveWithin(1500, 3)).toBe(false)
  const [follower, winner] = [2, 3].map((machine) => node(machine).view?.ensemble?.waitingFor)
  expect(follower).toContain('its leader, server 3, which has run standalone')
  expect(winner).toMatch(/^server 1, since this server has run standalone.*quorum port.*create the file \S+initialize$/)
  start(1)
  expect(await serveWithin(10_000, 1, 2, 3)).toBe(true)
})

test("a member keeps its tree although a neighbour serves at a quorum of its voters' addresses", async () => {
  const { node, start, serveWithin, runOnce, ask } = placeServers(...TRIO)
  await runOnce(1, 2, 3)
  start(1, 2, 3)
  await serveWithin(5000, 1, 2, 3)
  expect(await ask(1, create(1, '/ours'))).toBe(ErrorCode.OK)
  for (const machine of [1, 2, 3]) node(machine).killProcess()
  const own = node(2).disk.disk.clone()
  for (const machine of [2, 3]) removeData(node(machine))
  for (let epoch = 1; epoch <= 3; epoch++) await runOnce(2, 3)
  start(2, 3)
  expect(await serveWithin(5000, 2, 3)).toBe(true)
  start(1)
  expect(await serveWithin(60_000, 1)).toBe(false)

  for (const machine of [2, 3]) node(machine).killProcess()
  node(2).replaceDisk(own)
  start(2)
  expect(await serveWithin(10_000, 1, 2)).toBe(true)
  expect(await ask(1, exists(1, '/ours'))).toBe(ErrorCode.OK)
})

test.each([
  ['serve', [2, 3], []],
  ['have served, and start after it', [], [2, 3]],
  ['have served, and one starts after it', [], [2]],
])('a standalone server keeps its tree if two new servers without transactions %s', async (_, before, after) => {
  const { node, start, serveWithin, runAlone, ask } = placeServers(...TRIO)
  await runAlone(1, '/data')
  start(2, 3)
  expect(await serveWithin(5000, 2, 3)).toBe(true)
  if (before.length === 0) for (const machine of [2, 3]) node(machine).killProcess()
  start(1, ...after)
  expect(await serveWithin(60_000, 1)).toBe(false)
  expect(node(1).view?.ensemble?.waitingFor).toContain('This server keeps its data')
  node(1).killProcess()
  node(1).isAlone = true
  start(1)
  await serveWithin(1000, 1)
  expect(await ask(1, exists(1, '/data'))).toBe(ErrorCode.OK)
})

test('a disk without transactions joins a cluster with another ID, but completes no quorum for it', async () => {
  const { node, start, serveWithin, runOnce } = placeServers(...TRIO)
  start(1, 2, 3)
  expect(await serveWithin(5000, 1, 2, 3)).toBe(true)
  for (const machine of [1, 2]) node(machine).killProcess()
  node(3).replaceDisk(withOtherId({ node }, 3))
  await runOnce(1, 2)
  const clusterIdOn = (machine: number) => readClusterId(node(machine).disk.disk, DATA)
  expect(clusterIdOn(3)).not.toBe(clusterIdOn(1))
  start(1, 3)
  expect(await serveWithin(5000, 1)).toBe(false)
  start(2)
  expect(await serveWithin(5000, 1, 2, 3)).toBe(true)
  expect(clusterIdOn(3)).toBe(clusterIdOn(1))
})

/** `idle` has run standalone without any client. `image` is a copy of the previous machine's disk. */
const NEW_DISKS = [['idle'], ['empty', 'idle'], ['idle', 'empty'], ['idle', 'idle'], ['idle', 'image']] as const

test.each(NEW_DISKS.flatMap((disks) => [true, false].map((hasData) => ({ disks, hasData }))))(
  'a standalone server becomes an ensemble with the disks $disks (data: $hasData)',
  async ({ disks, hasData }) => {
    const list = [1, 2, 3].slice(0, 1 + disks.length)
    const { start, serveWithin, runAlone, ask, copyDisk } = placeServers(...list.map((id) => ({ id, list })))
    await runAlone(1, hasData ? '/data' : undefined)
    for (const [index, disk] of disks.entries()) {
      if (disk === 'idle') await runAlone(index + 2)
      if (disk === 'image') copyDisk(index + 1, index + 2)
    }
    for (const machine of list) {
      start(machine)
      await serveWithin(500, machine)
    }
    expect(await serveWithin(5000, ...list)).toBe(true)
    for (const machine of list) expect(await ask(machine, exists(1, '/data'))).toBe(hasData ? ErrorCode.OK : ErrorCode.NO_NODE)
  },
)

test.each(['has data', 'has lost its log', 'has been a member'])('a server that %s keeps its ID as a member', async (past) => {
  const { node, start, serveWithin, runAlone } = placeServers(...[1, 2].map((id) => ({ id, list: [1, 2] })))
  if (past === 'has been a member') {
    start(1, 2)
    expect(await serveWithin(3000, 1, 2)).toBe(true)
    for (const machine of [1, 2]) node(machine).killProcess()
  } else await runAlone(1, '/data')
  const disk = node(1).disk.disk.clone()
  if (past === 'has lost its log') for (const name of disk.list(DATA)) if (name.startsWith('log.')) disk.remove(`${DATA}/${name}`)
  const clusterId = readClusterId(disk, DATA)
  node(1).replaceDisk(disk)
  start(1)
  await serveWithin(1000, 1)
  expect(node(1).server).not.toBeNull()
  expect([clusterId > 0, readClusterId(disk, DATA)]).toEqual([true, clusterId])
})
