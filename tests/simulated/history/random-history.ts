// Plays a random history on three members in virtual time. The simulator's model records what was committed, and this class
// records which part of that each member must have on its disk.

import { ZooKeeper } from '@tskeeper/client'
import type { SeededRandom } from '@tskeeper/core'
import { OPEN_ACL, Perm } from '@tskeeper/protocol'
import { epochOf } from '@tskeeper/protocol/basics'
import { silentLogger } from '@tskeeper/server'
import { generateDigest, purge } from '@tskeeper/server/internal/tools'
import { readHeartbeat } from '@tskeeper/storage/directory/heartbeat-file'
import { Invariants } from '../../../packages/simulator/src/invariants/invariants.ts'
import type { Transaction } from '../../../packages/simulator/src/invariants/transaction.ts'
import { parentOf, type TreeModel } from '../../../packages/simulator/src/invariants/tree-model.ts'
import type { RestoredBackupState } from '../../../packages/simulator/src/probe/probe.ts'
import { attachProbe } from '../../../packages/simulator/src/probe/state-observer.ts'
import { BackupOperator } from '../../../packages/simulator/src/run/backup-operator.ts'
import { scenarioWithFeatures } from '../../../packages/simulator/src/scenario/generator.ts'
import { machineClientRuntime } from '../../../packages/simulator/src/world/machine-client-runtime.ts'
import { CLIENT_PORT, DATA_DIRECTORY, type ServerNode } from '../../../packages/simulator/src/world/server-node.ts'
import { World } from '../../../packages/simulator/src/world/world.ts'
import { createVirtualServers, type VirtualServers } from '../virtual-servers.ts'

export const SUPER_USER = 'super:secret'
export const FILES = `${DATA_DIRECTORY}/version-2`
export const SET_ASIDE = `${DATA_DIRECTORY}/set-aside`
/** Their children are sequential. */
export const QUEUES = ['/app/queue', '/kafka/app/queue']
/** `/app` exists outside of the chroot `/kafka` and inside of it. */
const PATHS = ['/app', '/app/a', '/app/a/x', '/app/b', '/kafka/app', '/kafka/app/a', '/kafka/app/b', ...QUEUES]
const ACLS = [OPEN_ACL, [...OPEN_ACL, { scheme: 'ip', id: '10.0.1.1', perms: Perm.read }]]
const WAIT_TIMEOUT_MS = 60_000
const HEARTBEAT_AGE_MS = 1500
const HOUR_MS = 3_600_000

export interface Committed extends Transaction {
  readonly isClockRight: boolean
  /** The virtual time of the commit. */
  readonly committedMs: number
}

class CommitProbe extends Invariants {
  /** Ignored, because the commands also replay logs in this process, which the probe would mistake for a server's work. */
  override applied(): void {}

  /** Does not compare the backup with the model, whose `cversion` does not follow the jump of a sequence counter. */
  override restored(server: string, before: number, backup: RestoredBackupState): void {
    this.history.restored(server, before, backup)
  }
}

export class RandomHistory {
  readonly world: World
  readonly random: SeededRandom
  readonly servers: VirtualServers
  readonly model: TreeModel
  /** The committed transactions in zxid order. A restore counts as one. */
  readonly committed: Committed[] = []
  /** The transactions whose tree each member must be able to build. */
  readonly held = new Map<ServerNode, Set<number>>()
  /** Sessions that ended by their time-out, and the server that each was last connected to. */
  readonly expired = new Map<bigint, number>()
  /** The events so far, for failure messages. */
  readonly transcript: string[] = []
  /** The last command and its output, for failure messages. */
  lastCommand = ''
  /** A member has logged a proposal that was never committed. */
  hasLostProposal = false
  /** The members that have purged files which were newer than some in `set-aside`. */
  readonly purgedPastQuarantine = new Set<ServerNode>()
  /** The transactions in `held` that the stopped member does not know to be committed. */
  private unconfirmed: number[] = []
  private readonly backups: BackupOperator
  private restoreBackup: ((to: ServerNode) => void) | null = null
  private writer: ZooKeeper | null = null
  private valueCount = 0
  /** Whether the member that went down last lost its unsynced data. */
  private isPowerLost = false

  constructor(seed: number) {
    const world = new World(seed)
    this.world = world
    this.random = world.forkRandom()
    const properties = {
      snapCount: `${this.pick([8, 20, 1000])}`,
      // A member that has missed more transactions gets a snapshot.
      commitLogCount: '5',
      snapshotSizeFactor: '-1',
      preAllocSize: '4',
      ioThreads: '0',
      'history.retain': '7d',
      'admin.enableServer': 'true',
      'DigestAuthenticationProvider.superDigest': generateDigest(SUPER_USER),
    }
    this.servers = createVirtualServers(world, 3, { properties })
    const { nodes } = this.servers
    const voters = nodes.map(({ machine }) => machine.name)
    const onViolation = (error: unknown): void => world.fail(error)
    const probe = new CommitProbe({
      ...{ world, scenario: scenarioWithFeatures(1) },
      ...{ voters, onViolation, random: world.forkRandom(), hierarchy: null, areMembersChanged: false },
      requestBytesMax: new Map(),
      diskOf: (name) => (nodes.at(voters.indexOf(name)) as ServerNode).disk.disk,
      nowMs: () => world.nowMs,
      recordEvent: () => {},
    })
    this.model = probe.nodes.model
    const { history } = probe
    const addToModel = history.onCommitted
    history.onCommitted = (transaction) => {
      addToModel(transaction)
      const nowMs = this.servers.clientMachine.wallMs()
      const timeMs = transaction.restored === null ? transaction.timeMs : nowMs
      this.committed.push({ ...transaction, timeMs, committedMs: world.nowMs, isClockRight: Math.abs(timeMs - nowMs) < 100 })
      for (const node of this.serving) this.held.get(node)?.add(transaction.zxid)
    }
    for (const node of nodes) this.held.set(node, new Set())
    this.backups = new BackupOperator({ history, recordEvent: (_, what) => this.recordEvent(what), onError: onViolation })
    attachProbe(world, probe, voters)
  }

  get lastZxid(): number {
    return this.committed.at(-1)?.zxid ?? 0
  }

  get serving(): ServerNode[] {
    return this.servers.nodes.filter(({ server }) => server !== null && server.mode !== null)
  }

  pick<Item>(items: readonly Item[]): Item {
    return items.at(this.random.below(items.length)) as Item
  }

  recordEvent(text: string): void {
    this.transcript.push(`after 0x${this.lastZxid.toString(16)}: ${text}`)
  }

  async begin(): Promise<void> {
    for (const node of this.servers.nodes) node.start()
    await this.settle()
    await this.finish((await this.client()).create('/kafka'))
    await this.write(12)
  }

  /** Plays one incident, and some writes after it. At most one member is down afterwards. */
  async play(): Promise<void> {
    const [down] = this.servers.nodes.filter(({ machine }) => !machine.isUp)
    const memberIncidents =
      down === undefined
        ? [() => this.takeDown(), () => this.takeDown(), () => this.loseProposal(), () => this.restartAll()]
        : [() => this.bringBack(down), () => this.bringBack(down), () => this.bringBack(down)]
    const others = [() => this.purge(), () => this.backUpOrRestore(), () => this.stepClock(), () => this.visit()]
    await this.pick([...memberIncidents, ...others])()
    await this.write(this.pick([1, 3, 12]))
  }

  /** Lets time pass until the promise has settled. */
  async finish<Value>(promise: Promise<Value>): Promise<Value> {
    let isDone = false
    const done = (): void => {
      isDone = true
    }
    promise.then(done, done)
    await this.until(() => isDone)
    return promise
  }

  /** Waits until each running member serves, and has all transactions on its disk. */
  async settle(): Promise<void> {
    await this.until(() => this.serving.length === this.servers.nodes.filter(({ machine }) => machine.isUp).length)
    await this.pass(30)
  }

  /** Returns a connected client for writes. */
  async client(): Promise<ZooKeeper> {
    await this.until(() => this.writer?.state !== 'suspended' && this.writer?.state !== 'connecting')
    // A restore ends the sessions that the backup lacks.
    if (this.writer?.state !== 'connected') this.writer = await this.connect(this.servers.nodes, 2000)
    return this.writer
  }

  private async write(count: number): Promise<void> {
    for (let i = 0; i < count; i++) {
      await this.finish(this.change(await this.client()))
      await this.pass(this.pick([0, 5, 40]))
    }
    await this.settle()
  }

  private change(client: ZooKeeper): Promise<unknown> {
    const exists = (path: string): boolean => path === '/' || this.model.at(path) !== null
    const path = this.pick([...PATHS, ...QUEUES].filter((each) => exists(parentOf(each))))
    const value = `v${++this.valueCount}`
    if (!exists(path)) return client.create(path, value)
    const below = this.model.descendants(path, this.lastZxid)
    const draw = this.random.below(10)
    if (draw === 0) return client.multi([...below.reverse(), path].map((each) => ({ type: 'delete', path: each })))
    if (draw === 1) return client.setAcl(path, this.pick(ACLS))
    if (draw <= 3 && below.length > 0) return client.delete(below.at(-1) as string)
    if (QUEUES.includes(path)) return client.create(`${path}/job-`, value, { mode: 'persistent-sequential' })
    // A request that fails has a zxid, too.
    if (draw === 4)
      return client
        .multi([
          { type: 'set', path, data: value },
          { type: 'delete', path: '/none' },
        ])
        .catch(() => {})
    return client.set(path, value)
  }

  private async takeDown(): Promise<void> {
    const node = this.pick(this.servers.nodes)
    const how = this.pick(['stop', 'killProcess', 'crash'] as const)
    this.recordEvent(`${node.machine.name}: ${how}`)
    // A file system commits new names within seconds by itself. The content of files may still be lost.
    this.world.active = null
    node.disk.disk.syncDirectory(FILES)
    node[how]()
    this.isPowerLost = how === 'crash'
    await this.until(() => !node.machine.isUp)
    this.dropUnconfirmed(node)
    await this.recover()
  }

  /** Each member begins a new log with the new epoch. */
  private async restartAll(): Promise<void> {
    const { nodes } = this.servers
    this.recordEvent('all members restart')
    for (const node of nodes) node.stop()
    await this.until(() => nodes.every(({ machine }) => !machine.isUp))
    for (const node of nodes) node.start()
    await this.recover()
  }

  private dropUnconfirmed(node: ServerNode): void {
    const held = this.held.get(node) as Set<number>
    const signed = readHeartbeat({ disk: node.disk.disk, logDirectory: FILES })?.committedZxid ?? 0
    const lastLog = Math.max(0, ...namesIn(node, FILES).flatMap((name) => (name.startsWith('log.') ? [zxidInName(name)] : [])))
    this.unconfirmed = [...held].filter((zxid) => zxid > signed && epochOf(zxid) >= epochOf(lastLog))
    for (const zxid of this.unconfirmed) held.delete(zxid)
  }

  private async bringBack(node: ServerNode): Promise<void> {
    const held = this.held.get(node) as Set<number>
    for (const zxid of this.unconfirmed) held.add(zxid)
    const folders = namesIn(node, SET_ASIDE)
    const missed = this.committed.filter(({ zxid }) => zxid > Math.max(...held))
    node.start()
    await this.settle()
    const [folder] = namesIn(node, SET_ASIDE).filter((name) => !folders.includes(name))
    this.recordEvent(`${node.machine.name} is back${folder === undefined ? '' : `, and has set aside ${folder}`}`)
    if (folder === undefined && held.size > 0) for (const { zxid } of missed) held.add(zxid)
    if (missed.some(({ restored }) => restored !== null)) held.clear()
    const last = this.committed.findLast(({ zxid }) => held.has(zxid) && zxid < (missed[0]?.zxid ?? 0))
    if (folder === undefined || last === undefined || epochOf(last.zxid) === epochOf(this.lastZxid)) return
    // After an election, the member cannot know whether the transactions after its last heartbeat were committed.
    const signedMs = this.isPowerLost ? 0 : last.committedMs - HEARTBEAT_AGE_MS
    for (const { zxid, committedMs } of this.committed)
      if (epochOf(zxid) === epochOf(last.zxid) && committedMs > signedMs) held.delete(zxid)
  }

  /** The leader logs writes that no other member gets. The others go on without it. */
  private async loseProposal(): Promise<void> {
    const leader = this.leader()
    const { network, nodes } = this.servers
    const client = await this.connect([leader], 2000)
    await this.settle()
    this.recordEvent(`${leader.machine.name} logs proposals alone, and is killed`)
    for (const { machine } of nodes) if (machine !== leader.machine) network.cut(leader.machine.address, machine.address)
    for (const path of PATHS) client.set(path, 'never committed').catch(() => {})
    await this.pass(20)
    leader.killProcess()
    this.isPowerLost = false
    this.dropUnconfirmed(leader)
    client.close().catch(() => {})
    for (const { machine } of nodes) network.reset(leader.machine.address, machine.address)
    network.mendAll()
    this.hasLostProposal = true
    await this.recover()
  }

  private async purge(): Promise<void> {
    const node = this.pick(this.servers.nodes)
    this.world.active = null
    const directories = { snapshotDirectory: FILES, logDirectory: FILES }
    const { removed } = purge({ ...directories, disk: node.disk.disk, retainCount: 3, logger: silentLogger })
    this.recordEvent(`${node.machine.name} purges ${removed.length} files`)
    if (removed.length === 0) return
    if (node.disk.disk.exists(SET_ASIDE)) this.purgedPastQuarantine.add(node)
    const snapshots = namesIn(node, FILES).filter((name) => name.startsWith('snapshot.'))
    // The oldest snapshot may contain changes up to the start of the next one.
    const [, second = 0] = snapshots.map(zxidInName).sort((left, right) => left - right)
    const held = this.held.get(node) as Set<number>
    for (const zxid of held) if (zxid < second) held.delete(zxid)
    if (!node.machine.isUp) this.unconfirmed = this.unconfirmed.filter((zxid) => zxid >= second)
  }

  private async backUpOrRestore(): Promise<void> {
    if (this.restoreBackup === null) {
      this.restoreBackup = this.backups.begin(this.pick(this.serving))
      await this.pass(100)
      await this.write(6)
      if (this.random.below(2) === 0) return
    }
    const before = this.lastZxid
    this.restoreBackup(this.pick(this.serving))
    await this.until(() => this.committed.some(({ zxid, restored }) => zxid > before && restored !== null))
    await this.recover()
    for (const node of this.serving) this.held.get(node)?.clear()
  }

  private async stepClock(): Promise<void> {
    const { machine } = this.leader()
    const stepMs = this.pick([-HOUR_MS, -300, 300, HOUR_MS])
    this.recordEvent(`the clock of ${machine.name} steps by ${stepMs} ms`)
    machine.wallOffsetMs += stepMs
    await this.write(this.pick([1, 1, 4]))
    // Leave some small clock errors uncorrected.
    if (Math.abs(stepMs) < HOUR_MS && this.random.below(2) === 0) return
    this.recordEvent('the clock steps back')
    machine.wallOffsetMs -= stepMs
  }

  /** A client creates an ephemeral node. Then it closes its session, or moves to another member and falls silent. */
  private async visit(): Promise<void> {
    if (this.model.at('/app') === null) return
    const first = await this.connect([this.pick(this.serving)], 600)
    const path = await this.finish(first.create('/app/guest-', 'here', { mode: 'ephemeral-sequential' }))
    await this.pass(20)
    if (this.random.below(2) === 0) return this.finish(first.close())
    const { id, machine } = this.pick(this.serving)
    const { clientMachine, network } = this.servers
    first.updateServers(`${machine.address}:${CLIENT_PORT}`)
    await this.until(() => first.state === 'connected' && first.server?.startsWith(machine.address) === true)
    await this.pass(100)
    this.recordEvent(`the owner of ${path} falls silent at ${machine.name}`)
    this.expired.set(first.sessionId, id)
    network.cut(clientMachine.address, machine.address)
    await this.until(() => this.model.at(path) === null)
    network.mendAll()
    await this.recover()
  }

  /** Waits until the members have noticed a fault, and serve again. */
  private async recover(): Promise<void> {
    await this.pass(600)
    await this.settle()
    // An epoch may begin with a write or with a session.
    if (this.random.below(3) > 0) await this.finish((await this.connect(this.serving, 2000)).close())
  }

  private leader(): ServerNode {
    return this.serving.find(({ server }) => server?.mode === 'leader') as ServerNode
  }

  private connect(nodes: readonly ServerNode[], sessionTimeoutMs: number): Promise<ZooKeeper> {
    const { clientMachine, network } = this.servers
    const addresses = nodes.map(({ machine }) => `${machine.address}:${CLIENT_PORT}`).join()
    return this.finish(
      new ZooKeeper(addresses, { sessionTimeoutMs, runtime: machineClientRuntime(clientMachine, network) }).connect(),
    )
  }

  async pass(durationMs: number): Promise<void> {
    await this.world.runUntil(this.world.nowMs + durationMs)
  }

  private async until(isDone: () => boolean): Promise<void> {
    if (!(await this.world.runUntil(this.world.nowMs + WAIT_TIMEOUT_MS, isDone))) throw new Error(`never true: ${String(isDone)}`)
  }
}

export function zxidInName(name: string): number {
  return Number.parseInt(name.slice(name.indexOf('.') + 1), 16)
}

function namesIn({ disk: { disk } }: ServerNode, directory: string): string[] {
  return disk.exists(directory) ? disk.list(directory) : []
}
