// Tests a follower that receives the leader's tree while clients write.

import { connect, type ZooKeeper } from '@tskeeper/client'
import { Database } from '@tskeeper/core'
import type { Logger, RunningServer } from '@tskeeper/server'
import { QuorumLink } from '@tskeeper/server/internals'
import { afterEach, expect, test, vi } from 'vitest'
import { patchMethod } from '../../../packages/simulator/src/probe/patch-method.ts'
import { backupCommandsOf } from '../../../packages/simulator/src/run/backup-operator.ts'
import type { Machine } from '../../../packages/simulator/src/world/machine.ts'
import { machineClientRuntime } from '../../../packages/simulator/src/world/machine-client-runtime.ts'
import { CLIENT_PORT, type ServerNode, serverAddress } from '../../../packages/simulator/src/world/server-node.ts'
import type { VirtualNetwork } from '../../../packages/simulator/src/world/virtual-network.ts'
import { World } from '../../../packages/simulator/src/world/world.ts'
import { ThreeVoterEnsemble } from '../three-voter-ensemble.ts'
import { createVirtualServers } from '../virtual-servers.ts'

const SERVER_COUNT = 3
const NODE_COUNT = 60
const NODE_BYTES = 8 * 1024

let restoreLinks = (): void => {}

afterEach(() => {
  vi.restoreAllMocks()
  restoreLinks()
})

/** Three servers that always send snapshots, a client of the leader, and a follower that stops and returns. */
class Scene {
  readonly world = new World(1)
  readonly network: VirtualNetwork
  /** The logs of the servers. */
  readonly lines: string[] = []
  private readonly servers: readonly ServerNode[]
  private readonly machine: Machine
  private readonly applying = vi.spyOn(Database.prototype, 'apply')
  private failure: unknown = null

  constructor() {
    const recordEvent = (message: string): void => {
      this.lines.push(message)
    }
    const logger: Logger = { trace: recordEvent, debug: recordEvent, info: recordEvent, warn: recordEvent, error: recordEvent }
    const placed = createVirtualServers(this.world, SERVER_COUNT, {
      properties: { tickTime: '200', initLimit: '50', syncLimit: '20', '4lw.commands.whitelist': '*' },
      systemProperties: new Map([['zookeeper.forceSnapshotSync', 'true']]),
      loggerOf: () => logger,
    })
    this.network = placed.network
    this.servers = placed.nodes
    this.machine = placed.clientMachine
  }

  /** Starts the servers and a client, which creates the nodes of a tree and then does its work. */
  async begin(work: (zk: ZooKeeper) => Promise<void>): Promise<void> {
    for (const server of this.servers) server.start()
    await this.world.runUntil(5000, () => this.servers.filter(({ server }) => server?.mode === 'follower').length === 2)
    const begin = async (): Promise<void> => {
      const zk = await connect(`${serverAddress(this.leader.id)}:${CLIENT_PORT}`, {
        runtime: machineClientRuntime(this.machine, this.network),
        sessionTimeoutMs: 4000,
      })
      for (let i = 0; i < NODE_COUNT; i++) await zk.create(`/n${i}`, new Uint8Array(NODE_BYTES))
      await work(zk)
    }
    begin().catch((error: unknown) => {
      this.failure = error
    })
  }

  get leader(): ServerNode {
    return this.one('leader')
  }

  get follower(): ServerNode {
    return this.one('follower')
  }

  private one(mode: string): ServerNode {
    const found = this.servers.find(({ server }) => server?.mode === mode)
    if (found === undefined) throw new Error(`no server is a ${mode}`)
    return found
  }

  async pass(durationMs: number, isEnough: () => boolean = () => false): Promise<void> {
    await this.world.runUntil(this.world.nowMs + durationMs, () => isEnough() || this.failure !== null)
  }

  /** Checks that there was no error and that all servers have the same tree. */
  checkTrees(): void {
    expect(this.failure).toBeNull()
    const databases = [...new Set(this.applying.mock.contexts)] as Database[]
    expect(databases.map(({ digestMismatchCount }) => digestMismatchCount)).toEqual(databases.map(() => 0))
    const lastZxid = Math.max(...databases.map((database) => database.lastZxid))
    const upToDate = databases.filter((database) => database.lastZxid === lastZxid)
    expect(upToDate).toHaveLength(SERVER_COUNT)
    expect(new Set(upToDate.map(({ tree }) => tree.digest.toBigInt())).size).toBe(1)
  }
}

test('digests are compared again only after all transactions that overlap the snapshot are applied', async () => {
  const scene = new Scene()
  let writes = 0
  let isWriting = true
  await scene.begin(async (zk) => {
    // From the last node to the first, so that the client changes nodes before the snapshot reaches them.
    for (; isWriting; writes++)
      await zk.set(`/n${NODE_COUNT - 1 - (writes % NODE_COUNT)}`, new Uint8Array(NODE_BYTES).fill(writes))
  })
  await scene.pass(20_000, () => writes > 5)
  const lost = scene.follower
  lost.crash()
  await scene.pass(300)
  // Sending the tree takes almost two seconds, and the client continues to write meanwhile.
  scene.network.weather.bytesPerMs = 300
  lost.start()
  const writesBefore = writes
  await scene.pass(8000, () => lost.server?.mode === 'follower')
  await scene.pass(200)
  isWriting = false
  await scene.pass(300)
  expect(writes - writesBefore).toBeGreaterThan(20)
  scene.checkTrees()
})

test('a follower that reads a snapshot more slowly than clients write needs only one snapshot, and catches up when the load drops', async () => {
  // A link may hold 128 MiB for a slow reader. Here the limit is small, so that a small tree is enough.
  restoreLinks = patchMethod(
    QuorumLink,
    'stream',
    (original) =>
      function (this: object, ...call: never[]): void {
        Object.assign(this, { waitingBytesMax: 512 * 1024 })
        original.apply(this, call)
      },
  )
  const scene = new Scene()
  let writes = 0
  let isHurried = true
  let isWriting = true
  await scene.begin(async (zk) => {
    while (isWriting) {
      const count = isHurried ? 20 : 1
      await Promise.all(Array.from({ length: count }, () => zk.set('/n0', new Uint8Array(500).fill(writes++))))
    }
  })
  await scene.pass(20_000, () => writes > 5)
  const lost = scene.follower
  lost.crash()
  await scene.pass(300)
  scene.network.narrow(serverAddress(scene.leader.id), lost.machine.address, 500)
  lost.start()
  const writesBefore = writes
  await scene.pass(3000)
  expect(lost.server?.mode).not.toBe('follower')
  expect(writes - writesBefore).toBeGreaterThan(5000)
  isHurried = false
  await scene.pass(60_000, () => lost.server?.mode === 'follower')
  expect(lost.server?.mode).toBe('follower')
  isWriting = false
  await scene.pass(2000)
  scene.checkTrees()
  expect(scene.lines.filter((line) => line.includes(`Sending server ${lost.id},`))).toHaveLength(2)
})

/** Runs the work of a new client of the leader to its end. */
async function withClient<T>(
  trio: ThreeVoterEnsemble,
  work: (zk: ZooKeeper) => Promise<T>,
  serverId = trio.leaderId,
): Promise<T> {
  const runtime = machineClientRuntime(trio.machine, trio.network)
  return settled(trio, connect(`${serverAddress(serverId)}:${CLIENT_PORT}`, { runtime }).then(work))
}

async function settled<T>(trio: ThreeVoterEnsemble, work: Promise<T>): Promise<T> {
  let isSettled = false
  const end = (): void => {
    isSettled = true
  }
  work.then(end, end)
  await trio.until(() => isSettled)
  return work
}

async function download(stream: AsyncIterable<Uint8Array>): Promise<Uint8Array[]> {
  const chunks: Uint8Array[] = []
  for await (const chunk of stream) chunks.push(chunk)
  return chunks
}

async function* upload(chunks: readonly Uint8Array[]): AsyncGenerator<Uint8Array> {
  yield* chunks
}

test('after the restore of a backup from a later epoch, a slow follower gets the nodes whose ACL changes during its snapshot', async () => {
  const dataOf = (trio: ThreeVoterEnsemble) => backupCommandsOf(trio.node(trio.leaderId).server as RunningServer)
  const source = await ThreeVoterEnsemble.start()
  const firstLeaderId = source.leaderId
  source.node(firstLeaderId).crash()
  await source.until(() => source.leaderId !== firstLeaderId)
  await withClient(source, async (zk) => {
    // A snapshot reaches the oldest node last.
    for (const path of ['/app', '/app/child']) await zk.create(path, '')
    for (let i = 0; i < NODE_COUNT; i++) await zk.create(`/n${i}`, new Uint8Array(4 * NODE_BYTES))
  })
  const backup = await settled(source, dataOf(source).takeSnapshot())
  const chunks = await settled(source, download(backup.read()))

  const trio = await ThreeVoterEnsemble.start()
  const [slowId] = trio.followerIds
  const slow = trio.node(slowId)
  trio.network.narrow(serverAddress(trio.leaderId), slow.machine.address, 500)
  await settled(trio, dataOf(trio).restore(upload(chunks), { isAnew: true, ending: 'changed' }))
  await withClient(trio, (zk) => zk.setAcl('/app', [{ perms: 3, scheme: 'world', id: 'anyone' }]))
  expect(slow.server?.mode).toBeNull()
  await trio.until(() => slow.server?.mode === 'follower')

  expect(await withClient(trio, (zk) => zk.children('/app'), slowId)).toEqual(['child'])
})
