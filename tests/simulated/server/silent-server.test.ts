// What the clients of a partitioned or dead member see, with default timeouts. The feature `silent-server` checks the same at random.

import { ZooKeeper } from '@tskeeper/client'
import { expect, test } from 'vitest'
import { Machine } from '../../../packages/simulator/src/world/machine.ts'
import { machineClientRuntime } from '../../../packages/simulator/src/world/machine-client-runtime.ts'
import { CLIENT_PORT, serverAddress } from '../../../packages/simulator/src/world/server-node.ts'
import { RawClient } from '../raw-client.ts'
import { ThreeVoterEnsemble } from '../three-voter-ensemble.ts'

const OBSERVER = 4

async function stage(overrides = {}) {
  const ensemble = await ThreeVoterEnsemble.start({ tickTime: '2000' }, 1, 0, overrides)
  const { network, machine, world, nodes, leaderId, followerIds } = ensemble
  await ensemble.pass(2000)
  const timeOf = async (call: () => Promise<unknown>): Promise<number> => {
    const startMs = world.nowMs
    let isDone = false
    machine.after(
      0,
      () =>
        void call().then(
          () => (isDone = true),
          (error) => world.fail(error),
        ),
    )
    await ensemble.until(() => isDone)
    return world.nowMs - startMs
  }
  const clientAt = async (id: number): Promise<ZooKeeper> => {
    const hosts = nodes.map(({ id }) => `${serverAddress(id)}:${CLIENT_PORT}`).join()
    const zk = new ZooKeeper(hosts, { runtime: machineClientRuntime(machine, network) })
    await timeOf(() => zk.set('/', 'x'))
    return zk.server === `${serverAddress(id)}:${CLIENT_PORT}` ? zk : clientAt(id)
  }
  const partition = (...ids: number[]): void => {
    for (const id of ids)
      for (const other of nodes.filter((node) => !ids.includes(node.id))) {
        network.cut(serverAddress(id), serverAddress(other.id))
        network.cut(serverAddress(other.id), serverAddress(id))
      }
  }
  return {
    ensemble,
    network,
    timeOf,
    clientAt,
    partition,
    ids: { leader: leaderId, follower: followerIds[0], observer: OBSERVER },
  }
}

test.each(['leader', 'follower', 'observer'] as const)(
  'a partitioned %s releases only its waiting writer, and refuses newcomers until it is repaired',
  async (role) => {
    const { ensemble, network, timeOf, clientAt, partition, ids } = await stage()
    const id = ids[role]
    const writer = await clientAt(id)
    const idle = await clientAt(id)
    const operator = await clientAt(id)
    const { server } = idle
    partition(id)
    operator.reconfig({ leaving: [OBSERVER] }).catch(() => {})
    expect(await timeOf(() => writer.set('/', 'y'))).toBeLessThan(2500)
    const newcomer = ensemble.connect(id, 0n)
    await ensemble.pass(100)
    expect([newcomer.isClosed, idle.server, operator.server]).toEqual([true, server, server])
    network.mendAll()
    await ensemble.pass(2000)
    expect((await ensemble.openSession(id)).sessionId).not.toBe(0n)
    expect(idle.server).toBe(server)
  },
)

test('a learner that is partitioned with its leader releases its writers, too', async () => {
  const { timeOf, clientAt, partition, ids } = await stage()
  const zk = await clientAt(OBSERVER)
  partition(ids.leader, OBSERVER)
  expect(await timeOf(() => zk.set('/', 'y'))).toBeLessThan(2500)
})

test('a partition that resets the link to the leader releases writers as soon', async () => {
  const { network, timeOf, clientAt, partition, ids } = await stage()
  const zk = await clientAt(ids.follower)
  network.reset(serverAddress(ids.follower), serverAddress(ids.leader))
  partition(ids.follower)
  expect(await timeOf(() => zk.set('/', 'y'))).toBeLessThan(2500)
})

test('an observer keeps its connections when the leader loses power', async () => {
  const { ensemble, network, ids } = await stage()
  const { old } = await ensemble.openSession(OBSERVER, 30_000)
  network.unplug(serverAddress(ids.leader))
  await ensemble.pass(17_000)
  expect(old.isClosed).toBe(false)
})

test('a failover on slow disks moves no writer', async () => {
  const { ensemble, network, timeOf, clientAt, ids } = await stage()
  const clients = [await clientAt(ids.follower), await clientAt(ensemble.followerIds[1])]
  const states: string[] = []
  for (const zk of clients) zk.on('state', ({ state }) => states.push(state))
  ensemble.slowDown(800)
  network.unplug(serverAddress(ids.leader))
  expect(await timeOf(() => Promise.all(clients.map((zk) => zk.set('/', 'y'))))).toBeGreaterThan(4000)
  expect(states).toEqual([])
})

test('a client that was idle since it reconnected leaves a dead server as soon', async () => {
  const { ensemble, network, timeOf, clientAt, ids } = await stage()
  const zk = await clientAt(ids.follower)
  network.reset(ensemble.machine.address, serverAddress(ids.follower))
  await ensemble.pass(1000)
  network.unplug(zk.server?.split(':')[0] ?? expect.unreachable())
  expect(await timeOf(() => zk.set('/', 'y'))).toBeLessThan(4000)
})

test.each(['before', 'after'])('a close %s its client is released ends the session once a short stall is over', async (when) => {
  const { ensemble, network, timeOf, clientAt, partition, ids } = await stage()
  const zk = await clientAt(ids.follower)
  const witness = await clientAt(ids.leader)
  await timeOf(() => zk.create('/lock', '', { mode: 'ephemeral' }))
  for (const id of [1, 2, 3]) partition(id)
  let isWritten = false
  ensemble.machine.after(
    0,
    () =>
      void zk.set('/', 'y').then(
        () => (isWritten = true),
        () => {},
      ),
  )
  ensemble.world.after(4500, () => network.mendAll())
  await ensemble.pass(when === 'before' ? 1000 : 3000)
  expect(zk.state).toBe(when === 'before' ? 'connected' : 'suspended')
  await timeOf(() => zk.close())
  await timeOf(async () => expect(await witness.exists('/lock', { linearizable: true })).toBeNull())
  expect(isWritten).toBe(true)
})

test.each([200, 1500])('a paused server ends the session of a close behind a write, with deadlineMs %s', async (deadlineMs) => {
  const { ensemble, timeOf, clientAt, ids } = await stage()
  const zk = await clientAt(ids.follower)
  const witness = await clientAt(ids.leader)
  await timeOf(() => zk.create('/lock', '', { mode: 'ephemeral' }))
  const { machine } = ensemble.node(ids.follower)
  machine.pause()
  await timeOf(() => Promise.allSettled([zk.set('/', 'y'), zk.close({ deadlineMs })]))
  machine.resume()
  await ensemble.pass(500)
  await timeOf(async () => expect(await witness.exists('/lock', { linearizable: true })).toBeNull())
})

test('a close that waits behind a write gives up if the stall goes on', async () => {
  const { timeOf, clientAt, partition, ids } = await stage()
  const zk = await clientAt(ids.follower)
  await timeOf(() => zk.set('/', 'x'))
  for (const id of [1, 2, 3]) partition(id)
  const lost = { code: 'CONNECTION_LOSS', mayHaveBeenApplied: true }
  expect(await timeOf(() => Promise.all([expect(zk.set('/', 'y')).rejects.toMatchObject(lost), zk.close()]))).toBeLessThan(12_000)
})

test.each([
  ['goes on', 8000],
  ['turns out to be a stop of all servers', 1000],
])('a close of a released client gives up if the stall %s', async (how, limitMs) => {
  const { ensemble, timeOf, clientAt, partition, ids } = await stage()
  const zk = await clientAt(ids.follower)
  for (const id of [1, 2, 3]) partition(id)
  ensemble.machine.after(0, () => void zk.set('/', 'y').catch(() => {}))
  await ensemble.until(() => zk.state === 'suspended')
  if (how !== 'goes on') for (const node of ensemble.nodes) node.killProcess()
  expect(await timeOf(() => zk.close())).toBeLessThanOrEqual(limitMs + 100)
})

const NO_OUTCOMES = { 'history.resumeSizeInKb': '0' }
const ONLY_FIRST_HAS_OUTCOMES = { 2: NO_OUTCOMES, 3: NO_OUTCOMES, 4: NO_OUTCOMES }

test.each(['unreachable', 'partitioned'])('a write outlasts 5 s in which the only member with outcomes is %s', async (fault) => {
  const { ensemble, network, timeOf, clientAt, partition } = await stage(ONLY_FIRST_HAS_OUTCOMES)
  const zk = await clientAt(1)
  if (fault === 'partitioned') partition(1)
  else network.cut(ensemble.machine.address, serverAddress(1))
  ensemble.world.after(5000, () => network.mendAll())
  expect(await timeOf(() => zk.set('/', 'y'))).toBeGreaterThan(5000)
})

test.each(['drops packets', 'is gone'])('a write fails soon if that member has stopped, and its address %s', async (fault) => {
  const { ensemble, network, timeOf, clientAt } = await stage(ONLY_FIRST_HAS_OUTCOMES)
  const zk = await clientAt(1)
  ensemble.node(1).machine.pause()
  ensemble.world.after(100, () => ensemble.node(1).killProcess())
  ensemble.world.after(102, () =>
    fault === 'is gone' ? network.setUnknown(serverAddress(1), true) : network.unplug(serverAddress(1)),
  )
  expect(await timeOf(() => expect(zk.set('/', 'y')).rejects.toMatchObject({ code: 'CONNECTION_LOSS' }))).toBeLessThan(2500)
})

test('open probes leave the places of maxClientCnxns to clients, but only for a second', async () => {
  const ensemble = await ThreeVoterEnsemble.start({ maxClientCnxns: '1' })
  const { transport } = machineClientRuntime(ensemble.machine, ensemble.network)
  const target = { address: serverAddress(1), host: '', port: CLIENT_PORT, tls: null }
  let closedCount = 0
  for (let i = 0; i < 5; i++) transport.connect(target, { onOpen() {}, onData() {}, onDrain() {}, onClose: () => closedCount++ })
  await ensemble.pass(500)
  const { old } = await ensemble.openSession(1)
  expect(closedCount).toBe(0)
  await ensemble.pass(1000)
  expect([closedCount, old.isClosed]).toEqual([5, false])
})

test('a server at its limit of connections tolerates a probe from each client at once', async () => {
  const ensemble = await ThreeVoterEnsemble.start({ maxClientCnxns: '300' })
  const { transport } = machineClientRuntime(ensemble.machine, ensemble.network)
  const target = { address: serverAddress(1), host: '', port: CLIENT_PORT, tls: null }
  const clients = Array.from({ length: 300 }, () => ensemble.connect(1, 0n))
  await ensemble.until(() => clients.every(({ sessionId }) => sessionId !== null))
  ensemble.warnings.length = 0
  for (const _ of clients) transport.connect(target, { onOpen() {}, onData() {}, onDrain() {}, onClose() {} })
  await ensemble.pass(500)
  expect(ensemble.warnings).toEqual([])
})

test('silent connections from one address leave file descriptors for the clients of others', async () => {
  const ensemble = await ThreeVoterEnsemble.start({ tickTime: '2000' })
  const { world, network } = ensemble
  ensemble.node(1).killProcess()
  ensemble.node(1).runtimeExtras = { openFiles: () => ({ count: 30, limit: 1024 }) }
  ensemble.node(1).start()
  await ensemble.pass(2000)
  const clientsOn = (host: number, length: number) => {
    const machine = new Machine(world, `client ${host}`, `10.0.2.${host}`)
    machine.boot()
    network.addMachine(machine)
    return Array.from({ length }, () => new RawClient(network, machine, 1, 0n, [], 40_000))
  }
  const clients = [1, 2, 3, 4, 5, 6, 7, 8].flatMap((host) => clientsOn(host, 50))
  await ensemble.until(() => clients.every(({ sessionId }) => sessionId !== null))
  const { transport } = machineClientRuntime(ensemble.machine, network)
  const target = { address: serverAddress(1), host: '', port: CLIENT_PORT, tls: null }
  for (let i = 0; i < 500; i++) transport.connect(target, { onOpen() {}, onData() {}, onDrain() {}, onClose() {} })
  await ensemble.pass(100)
  const newcomers = clientsOn(9, 40)
  await ensemble.pass(200)
  expect(newcomers.filter(({ sessionId }) => sessionId !== null)).toHaveLength(40)
})
