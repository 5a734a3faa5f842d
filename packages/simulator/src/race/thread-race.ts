// A race between the threads of one server: one client keeps changing a few nodes while others read them. Ordinary runs have too
// few reads for this, and never interrupt a read.

import { createHash } from 'node:crypto'
import type { SeededRandom } from '@tskeeper/core'
import {
  AddWatchMode,
  type ByteWriter,
  ErrorCode,
  OPEN_ACL,
  Op,
  Perm,
  writeAcl,
  writeMultiHeader,
} from '@tskeeper/protocol/server'
import { silentLogger } from '@tskeeper/server'
import { Violation } from '../invariants/violation.ts'
import { seedUsesSmallSlabChunks, shrinkSchedulerLimits, shrinkSlabChunks } from '../run/small-limits.ts'
import { NO_SESSION, RawConnection } from '../workload/raw-connection.ts'
import { Machine } from '../world/machine.ts'
import { ServerNode, serverAddress } from '../world/server-node.ts'
import { VirtualNetwork } from '../world/virtual-network.ts'
import { World } from '../world/world.ts'
import { checkRaceReads, type RaceRead, type RaceWrite } from './race-checker.ts'
import { ThreadPreemption } from './thread-preemption.ts'

const DURATION_MS = 2000
const SLICE_INTERVAL_MS = 0.5
/** The delay between two slices of a child list. It is long enough for a write to happen in between. */
const REPLY_INTERVAL_MS = 4
const WAIT_TIMEOUT_MS = 20_000
const SESSION_TIMEOUT_MS = 40_000
/**
 * The parent of the watched nodes. Its path is long, so that events quickly fill the buffers, and so that the freed records of
 * its children are large enough for any other node to reuse.
 */
const WATCHED = '/watched'.padEnd(2000, '-')
/** The parent of the nodes with ACLs. They are not watched, because an ACL would also hide their events. */
const GUARDED = '/guarded'
const PARENTS = [WATCHED, GUARDED]
const PATHS = PARENTS.flatMap((parent) => ['a', 'bb', 'ccc', 'dddd'].map((name) => `${parent}/${name}`))
const USERS = [null, 'first', 'second']
const DATA_LENGTHS = [8, 8, 8, 8, 30, 30, 30, 30, 700, 700, 700, 70_000]

export interface RaceOutcome {
  readonly failure: Error | null
  /** The number of reads that I/O threads have answered. */
  readonly threadReadCount: number
}

/**
 * Runs one race. The seed decides whether the server is standalone, a follower or a leader. With every fifth seed, multis and
 * events are sliced, and with every third, compaction moves nodes.
 */
export async function runThreadRace(seed: number): Promise<RaceOutcome> {
  const world = new World(seed)
  const interruptions = new ThreadPreemption(world)
  const restoreLimits = seed % 5 === 0 ? shrinkSchedulerLimits(world, SLICE_INTERVAL_MS, REPLY_INTERVAL_MS) : null
  const restoreChunks = seedUsesSmallSlabChunks(seed) ? shrinkSlabChunks() : null
  const failure = await new Race(world).run().then(
    () => null,
    (error: Error) => error,
  )
  restoreChunks?.()
  restoreLimits?.()
  interruptions.remove()
  return { failure, threadReadCount: interruptions.answeredCount }
}

/**
 * Whether this is a sliced race whose clients send one request at a time. In other sliced races, most reads queue behind a child
 * list and are answered by the main thread.
 */
export function isUnpipelinedRace(seed: number): boolean {
  return seed % 10 === 5
}

class Race {
  private readonly world: World
  private readonly random: SeededRandom
  private readonly network: VirtualNetwork
  private readonly machine: Machine
  private readonly writes: RaceWrite[] = []
  private readonly reads: RaceRead[] = []
  private readonly isCalm: boolean
  private valueCount = 0
  private isOver = false

  constructor(world: World) {
    this.world = world
    this.isCalm = isUnpipelinedRace(world.seed)
    this.random = world.forkRandom()
    this.network = new VirtualNetwork(world)
    this.machine = new Machine(world, 'clients', '10.0.1.1')
    this.network.addMachine(this.machine)
  }

  async run(): Promise<void> {
    const { world, machine } = this
    const address = await this.startServers(world.seed % 2 === 1 ? [1] : [1, 2, 3])
    machine.boot()
    const deps = {
      machine,
      network: this.network,
      sessionTimeoutMs: SESSION_TIMEOUT_MS,
      onViolation: (error: unknown) => world.fail(error),
    }
    const onLost = (): void =>
      world.fail(new Violation('sessions live with their clients', 'a server without faults has closed a connection'))
    const connect = (): RawConnection =>
      new RawConnection(deps, { address, session: NO_SESSION, lastZxidSeen: 0, isPassive: true, onLost })
    const writer = connect()
    const readers = [true, false].flatMap((isWatching) => USERS.map((user) => ({ client: connect(), user, isWatching })))
    const clients = [writer, ...readers.map(({ client }) => client)]
    const settle = (): Promise<void> =>
      this.until('all requests are answered', () => clients.every((client) => client.isOpen && client.pendingCount === 0))
    await settle()
    for (const parent of PARENTS) this.write(writer, Op.create, parent, null)
    writer.flush()
    await settle()
    for (const reader of readers) prepare(reader)
    await settle()
    this.repeat(writer, 16, () => this.writeAny(writer))
    for (const reader of readers) this.repeat(reader.client, 2, () => this.readAny(reader))
    await world.runUntil(world.nowMs + DURATION_MS)
    this.isOver = true
    await settle()
    checkRaceReads(this.writes, this.reads, `${WATCHED}/`)
  }

  /** Starts the servers and returns the address of one of them. */
  private async startServers(ids: readonly number[]): Promise<string> {
    const hasId = ids.length > 1
    const properties = new Map(
      Object.entries({ tickTime: '2000', initLimit: '10', syncLimit: '5', preAllocSize: '64', ioThreads: '2' }),
    )
    properties.set('admin.enableServer', 'false')
    if (hasId) for (const id of ids) properties.set(`server.${id}`, `${serverAddress(id)}:2888:3888`)
    const options = { properties, systemProperties: new Map<string, string>(), hasConfigFile: false, hasId, logger: silentLogger }
    const nodes = ids.map((id) => new ServerNode(this.world, this.network, { ...options, id }))
    for (const node of nodes) node.start()
    await this.until('the servers serve', () =>
      nodes.every(({ server }) => /standalone|leader|follower/.test(server?.mode ?? '')),
    )
    return serverAddress(this.pick(ids))
  }

  private async until(what: string, isDone: () => boolean): Promise<void> {
    if (!(await this.world.runUntil(this.world.nowMs + WAIT_TIMEOUT_MS, isDone)))
      throw new Violation('recovery', `timed out waiting until ${what}`)
  }

  /** Calls `ask` several times every few milliseconds, while the client has fewer than `pendingMax` unanswered requests. */
  private repeat(client: RawConnection, pendingMax: number, ask: () => void): void {
    if (this.isOver) return
    if (client.pendingCount < (this.isCalm ? 1 : pendingMax)) {
      for (let count = this.isCalm ? 1 : 1 + this.random.below(4); count > 0; count--) ask()
      client.flush()
    }
    this.machine.after(this.random.next() * 8, () => this.repeat(client, pendingMax, ask))
  }

  private writeAny(client: RawConnection): void {
    if (this.random.below(6) === 0) {
      this.writeMulti(client)
      return
    }
    const path = this.pick(PATHS)
    const isGuarded = path.startsWith(GUARDED)
    const op = this.pick([Op.create, Op.create, Op.delete, Op.setData, isGuarded ? Op.setACL : Op.setData])
    this.write(client, op, path, isGuarded ? this.pick(USERS) : null)
  }

  private write(client: RawConnection, op: number, path: string, reader: string | null): void {
    const change = this.change(op, path, reader)
    client.queue(
      op,
      (out) => writeChange(out, change),
      ({ zxid, code }) => {
        if (code === ErrorCode.OK) this.writes.push({ ...change, zxid })
      },
    )
  }

  /** Each operation is valid for the last known state of its node, so about half of the multis succeed. */
  private writeMulti(client: RawConnection): void {
    const paths = new Set(Array.from({ length: 3 }, () => this.pick(PATHS)))
    const changes = [...paths].map((path) => {
      const isThere = (this.writes.findLast((write) => write.path === path)?.op ?? Op.delete) !== Op.delete
      return this.change(isThere ? this.pick([Op.setData, Op.delete]) : Op.create, path, null)
    })
    const request = (out: ByteWriter): void => {
      for (const change of changes) {
        writeMultiHeader(out, { type: change.op, done: false, err: -1 })
        writeChange(out, change)
      }
      writeMultiHeader(out, { type: -1, done: true, err: -1 })
    }
    client.queue(Op.multi, request, ({ zxid, body }) => {
      if (body.readInt() !== Op.error) for (const change of changes) this.writes.push({ ...change, zxid })
    })
  }

  private change(op: number, path: string, reader: string | null): Change {
    return { op, path, reader, data: ''.padEnd(this.pick(DATA_LENGTHS), `${++this.valueCount}.`) }
  }

  private readAny(reader: Reader): void {
    const { client, user, isWatching } = reader
    const op = this.pick([Op.getData, Op.getData, Op.exists, Op.getChildren])
    const path = this.pick(op === Op.getChildren ? PARENTS : PATHS)
    const zxidMin = this.writes.at(-1)?.zxid ?? 0
    const request = (out: ByteWriter): void => {
      out.writeString(path)
      out.writeBoolean(false)
    }
    client.queue(op, request, (reply) => {
      this.reads.push({ op, path, user, zxidMin, reply, eventCount: isWatching ? client.eventCount : null })
      // Events may be queued behind a sliced child list, and the next read must not overtake them.
      if (op !== Op.getChildren || client.pendingCount > 0 || this.isOver) return
      this.readAny(reader)
      client.flush()
    })
  }

  private pick<Item>(items: readonly Item[]): Item {
    return items[this.random.below(items.length)] as Item
  }
}

type Change = Omit<RaceWrite, 'zxid'>

function writeChange(out: ByteWriter, { op, path, data, reader }: Change): void {
  out.writeString(path)
  if (op === Op.create || op === Op.setData) out.writeString(data)
  if (op === Op.create || op === Op.setACL) writeAclFor(out, reader)
  // The flags of a persistent node, or the version -1.
  out.writeInt(op === Op.create ? 0 : -1)
}

interface Reader {
  readonly client: RawConnection
  readonly user: string | null
  readonly isWatching: boolean
}

function prepare({ client, user, isWatching }: Reader): void {
  if (user !== null) {
    client.queue(Op.auth, (out) => {
      out.writeInt(0)
      out.writeString('digest')
      out.writeString(`${user}:secret`)
    })
  }
  if (isWatching) {
    client.queue(Op.addWatch, (out) => {
      out.writeString(WATCHED)
      out.writeInt(AddWatchMode.persistentRecursive)
    })
  }
  client.flush()
}

function writeAclFor(out: ByteWriter, reader: string | null): void {
  const guarded = [
    { perms: Perm.all & ~Perm.read, scheme: 'world', id: 'anyone' },
    { perms: Perm.read, scheme: 'digest', id: `${reader}:${createHash('sha1').update(`${reader}:secret`).digest('base64')}` },
  ]
  const list = reader === null ? OPEN_ACL : guarded
  out.writeInt(list.length)
  for (const acl of list) writeAcl(out, acl)
}
