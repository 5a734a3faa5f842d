// A client that executes its plan and checks every answer. It starts each operation on schedule, without waiting for earlier
// ones.

import { type CreateOptions, isZooKeeperError, type NodeValue, type Stat, type WatchEvent, ZooKeeper } from '@tskeeper/client'
import { type ClientStateAtSend, SessionView } from '../invariants/client-guarantees.ts'
import type { NodeSeenByClient } from '../invariants/node-history.ts'
import { Violation } from '../invariants/violation.ts'
import { type Operation, type RoamingSessionOperation, SHARED_KEY_COUNT } from '../scenario/scenario.ts'
import { machineClientRuntime } from '../world/machine-client-runtime.ts'
import { accessAclProtectedNode, setRandomAcl } from './acl-workload.ts'
import { runNodeChurn } from './churn-workload.ts'
import type { WorkloadClientDeps } from './client-deps.ts'
import { CounterWorkload } from './counter-workload.ts'
import { KeeperWorkload } from './keeper-workload.ts'
import { endLargeSession } from './large-session-workload.ts'
import { holdLease } from './lease-workload.ts'
import { MixedWorkload } from './mixed-workload.ts'
import { PipelineWorkload } from './pipeline-workload.ts'
import { RecipeFactory } from './recipe-factory.ts'
import { RoamingWorkload } from './roaming-workload.ts'
import { TreeWatchClient } from './tree-watch-client.ts'
import { TreeWorkload } from './tree-workload.ts'

/** The time after which a client gives up an operation, so that it does not hang forever. */
const DEADLINE_MS = 20_000
/** Matches `sharedPath`. Nobody deletes these nodes. */
const SHARED_PATH = /^\/r\d+-*$/
const LOCK_PATH = '/lock'
/** With this request limit and path length, only one watch fits into a setWatches. */
const SPLIT_REQUEST_BYTES = 300
const SPLIT_PATH_LENGTH = 60
/** The leader expands the scheme `auth` to the request's authenticated users, and rejects the request if it has none. */
const OWNER_ACL = [
  { perms: 1, scheme: 'world', id: 'anyone' },
  { perms: 31, scheme: 'auth', id: '' },
]

interface WorkloadReadOptions {
  readonly isWatched?: boolean
  readonly isLinearizable?: boolean
  /** The newest write that had been acknowledged to any client when the sync before this read began. */
  readonly sinceSync?: number
}

/** A session and its client. */
interface Session {
  readonly zk: ZooKeeper
  readonly view: SessionView
}

export class WorkloadClient {
  readonly name: string
  /** The number of operations without an answer. */
  pendingCount = 0
  /** Whether all operations of the plan have started. */
  isDone = false
  acknowledgedCount = 0
  private readonly deps: WorkloadClientDeps
  private readonly plan: readonly Operation[]
  private session: Session
  private sessionCount = 0
  private valueCount = 0
  /** Nodes that only this client uses and that exist, as far as it knows. */
  private readonly created: string[] = []
  private readonly guest: MixedWorkload
  private readonly tree: TreeWorkload
  private readonly counting: CounterWorkload
  private readonly keeper: KeeperWorkload
  private readonly rawSessions: RoamingWorkload[] = []
  private pipeline: PipelineWorkload | null = null

  constructor(deps: WorkloadClientDeps, plan: readonly Operation[]) {
    this.deps = deps
    this.plan = plan
    this.name = deps.machine.name
    deps.machine.boot()
    this.session = this.newSession()
    this.tree = new TreeWorkload(deps.nodes, () => this.newValue())
    this.counting = new CounterWorkload(deps, () => this.newValue())
    this.keeper = new KeeperWorkload(deps, () => this.newValue())
    this.guest = new MixedWorkload(deps, {
      newValue: () => this.newValue(),
      createNode: (path, data, options) => this.createNode(path, data, options),
      setNode: (path) => this.set(this.session, path, -1),
      deleteNode: (path) => this.deleteNode(this.session, path),
      getNode: (path) => this.get(this.session, path),
    })
  }

  /** The number of reads that a server without a quorum answered. */
  get readsWithoutQuorum(): number {
    return this.guest.readsWithoutQuorum
  }

  get zk(): ZooKeeper {
    return this.session.zk
  }

  get view(): SessionView {
    return this.session.view
  }

  /** The number of sessions that this client has had. */
  get sessionsBegun(): number {
    return this.sessionCount
  }

  /** Starts the plan. */
  start(): void {
    // All clients try to create these nodes; the first one succeeds.
    for (let key = 0; key < SHARED_KEY_COUNT; key++) this.zk.create(this.sharedPath(key)).catch(() => {})
    this.next(0)
  }

  /** Tries one write and one synced read. Returns false if either fails. */
  async proveService(): Promise<boolean> {
    const { session } = this
    this.pendingCount++
    try {
      await this.create(session, false)
      await this.syncGet(session, this.sharedPath(0))
      return true
    } catch (error) {
      if (!isZooKeeperError(error)) this.deps.onViolation(error)
      return false
    } finally {
      this.pendingCount--
    }
  }

  /** Closes the session, and begins another. */
  renew(): Promise<string> {
    return this.close(this.session)
  }

  private next(index: number): void {
    const operation = this.plan[index]
    if (operation === undefined) {
      this.isDone = true
      return
    }
    this.deps.machine.after(operation.waitMs, () => {
      this.run(operation)
      this.next(index + 1)
    })
  }

  private newSession(): Session {
    const { deps } = this
    const who = `${this.name}.${++this.sessionCount}`
    const zk = new ZooKeeper(deps.connectString, {
      runtime: machineClientRuntime(deps.machine, deps.network),
      sessionTimeoutMs: deps.sessionTimeoutMs,
      requestTimeoutMs: DEADLINE_MS,
      retryWrites: deps.areWritesRetried,
      auth: deps.hasLogins ? [{ scheme: 'digest', auth: `${this.name}:secret` }] : [],
      ...(deps.areWatchesSplit ? { maxPacketBytes: SPLIT_REQUEST_BYTES } : {}),
    })
    const session = { zk, view: new SessionView(who) }
    zk.on('state', (change) => {
      deps.recordEvent(who, `${change.state}${change.server === null ? '' : ` to ${change.server}`}`)
      if (change.state === 'suspended') deps.calls.connectionLost(session.view)
      if (change.state === 'expired') this.guard(() => this.expired(session))
    })
    zk.connect().catch(() => {})
    if (deps.isFollowing) new TreeWatchClient(who, deps.nodes).start(zk, (action) => this.guard(action))
    return session
  }

  private expired(session: Session): void {
    if (this.session === session) this.session = this.newSession()
    this.deps.promises.expired(session.view, session.zk.sessionId)
  }

  private guard(action: () => void): void {
    try {
      action()
    } catch (error) {
      this.deps.onViolation(error)
    }
  }

  // --- operations ------------------------------------------------------------------------------

  private run(operation: Operation): void {
    const { session } = this
    this.pendingCount++
    this.carryOut(session, operation)
      .then(
        (outcome) => this.deps.recordEvent(session.view.who, `${operation.kind} ${outcome}`),
        (error: unknown) => {
          this.deps.recordEvent(
            session.view.who,
            `${operation.kind} failed: ${isZooKeeperError(error) ? error.code : String(error)}`,
          )
          if (!isZooKeeperError(error)) this.deps.onViolation(error)
        },
      )
      .finally(() => {
        this.pendingCount--
      })
  }

  private carryOut(session: Session, operation: Operation): Promise<string> {
    switch (operation.kind) {
      case 'create':
      case 'create-ephemeral':
        return this.create(session, operation.kind === 'create-ephemeral')
      case 'create-large':
        return this.create(session, false, operation.bytes)
      case 'delete':
        return this.delete(session)
      case 'set':
        return this.set(session, this.sharedPath(operation.key), -1)
      case 'set-version':
        return this.setVersion(session, this.sharedPath(operation.key))
      case 'get':
        return this.get(session, this.sharedPath(operation.key))
      case 'get-watched':
        return this.get(session, this.sharedPath(operation.key), { isWatched: true })
      case 'get-created':
        return this.get(session, this.created.at(-1) ?? '/none')
      case 'sync-get':
        return this.syncGet(session, this.sharedPath(operation.key))
      case 'linearizable-get':
        return this.get(session, this.sharedPath(operation.key), { isLinearizable: true })
      case 'multi':
        return this.multi(
          session,
          operation.keys.map((key) => this.sharedPath(key)),
          operation.fails,
        )
      case 'lock':
        return this.lock(session, operation.holdMs)
      case 'lease':
        return holdLease(this.deps, session.zk, session.view.who, operation)
      case 'close':
        return this.close(session)
      case 'count':
        return this.counting.carryOut(session.zk, session.view, operation.write, operation.deadlineMs)
      case 'churn':
        return runNodeChurn(this, this.deps.nodes.model, operation.choice, operation.count)
      case 'large-session':
        return endLargeSession(this, this.deps.machine, `/large-${this.newValue().slice(1)}`, operation)
      case 'pipeline':
        if (this.pipeline?.isClosed !== false)
          this.pipeline = new PipelineWorkload(this.deps, this.newValue().slice(1), operation.choice % 2 === 0)
        return this.pipeline.send(operation.choice)
      case 'keeper-burst':
        return this.keeper.burst(operation.choice)
      case 'keeper-plain':
        return this.keeper.plainWrite(session.zk, operation.choice)
      case 'roam-connect':
        return this.roaming(operation).connect(operation.server, operation.timeoutMs)
      case 'roam-die':
        return this.roaming(operation).die()
      case 'roam-garble':
        return this.roaming(operation).garble()
      case 'roam-own':
        return this.roaming(operation).createEphemeral()
      case 'roam-set':
        return this.roaming(operation).set(this.sharedPath(operation.key))
      case 'roam-late-set':
        return this.roaming(operation).setLate(this.sharedPath(operation.key))
      case 'roam-get':
      case 'roam-sync-get':
        return this.roaming(operation).get(this.sharedPath(operation.key), operation.kind === 'roam-sync-get')
      case 'guard':
        return setRandomAcl(this.deps, session.zk, operation.choice)
      case 'guarded-get':
        return accessAclProtectedNode(this.deps, session.zk, null)
      case 'guarded-set':
        return accessAclProtectedNode(this.deps, session.zk, this.newValue())
      case 'tree-cycle':
      case 'tree-quota':
      case 'tree-set':
      case 'tree-acl':
      case 'tree-read':
        return this.tree.carryOut(session.zk, operation)
      default:
        return this.guest.carryOut({ ...session, deadlineMs: DEADLINE_MS }, operation)
    }
  }

  private roaming({ session = 0 }: RoamingSessionOperation): RoamingWorkload {
    this.rawSessions[session] ??= new RoamingWorkload(this.deps, () => this.newValue())
    return this.rawSessions[session]
  }

  private newValue(): string {
    return `#${this.name}-${++this.valueCount}`
  }

  private async create({ zk, view }: Session, isEphemeral: boolean, length = 0): Promise<string> {
    const value = this.newValue()
    const data = value.padEnd(length, '.')
    const path = `${isEphemeral ? '/e' : '/k'}-${value.slice(1)}`
    const baseline = this.deps.promises.beginRequest(view, true)
    const options = { mode: isEphemeral ? 'ephemeral' : 'persistent' } as const
    const { stat } = await (this.deps.hasLogins
      ? this.createOwned(zk, path, data, options)
      : zk.createWithStat(path, data, options))
    this.wrote(baseline, data, stat.czxid, isEphemeral ? [] : [path])
    if (!isEphemeral) this.created.push(path)
    return path
  }

  private async createOwned(zk: ZooKeeper, path: string, data: string, options: CreateOptions): Promise<{ readonly stat: Stat }> {
    const lost = (): Violation => new Violation('logins are kept', `${this.name} creates ${path} without its user`)
    const created = await zk.createWithStat(path, data, { ...options, acl: OWNER_ACL }).catch((error: unknown) => {
      throw isZooKeeperError(error, 'INVALID_ACL') ? lost() : error
    })
    if (this.deps.nodes.model.at(path, Number(created.stat.czxid))?.acl.includes(`digest:${this.name}:`) === false) throw lost()
    return created
  }

  private async set({ zk, view }: Session, path: string, version: number): Promise<string> {
    const data = this.newValue()
    const baseline = this.deps.promises.beginRequest(view, true)
    const stat = await zk.set(path, data, { version })
    this.wrote(baseline, data, stat.mzxid, SHARED_PATH.test(path) ? [path] : [])
    return `${path} ${data}`
  }

  private async setVersion(session: Session, path: string): Promise<string> {
    const value = await this.read(session, path, {})
    return this.set(session, path, value?.stat.version ?? 0)
  }

  private async createNode(path: string, data: string, options: CreateOptions): Promise<string> {
    const { zk, view } = this.session
    const baseline = this.deps.promises.beginRequest(view, options.protected !== true)
    const created = await zk.createWithStat(path, data, options)
    this.wrote(baseline, data, created.stat.czxid)
    return created.path
  }

  private async delete(session: Session): Promise<string> {
    const path = this.created.shift()
    if (path === undefined) return 'nothing'
    this.deps.promises.lasting.delete(path)
    await this.deleteNode(session, path)
    this.deps.promises.mustLast({ path, data: null, zxid: Number(session.zk.lastZxid) })
    return path
  }

  private async deleteNode({ zk, view }: Session, path: string): Promise<void> {
    const baseline = this.deps.promises.beginRequest(view, true)
    await zk.delete(path)
    this.acknowledgedCount++
    this.deps.promises.deleted(baseline, path, Number(zk.lastZxid))
  }

  private async multi({ zk, view }: Session, paths: readonly string[], fails: boolean): Promise<string> {
    const data = this.newValue()
    const baseline = this.deps.promises.beginRequest(view, true)
    let transaction = zk.transaction()
    for (const path of paths) transaction = transaction.set(path, data)
    if (fails) transaction = transaction.check(paths[0] as string, 1_000_000)
    const results = await transaction.commit()
    const zxids = new Set(results.map((result) => (result.type === 'set' ? result.stat.mzxid : -1n)))
    if (zxids.size !== 1)
      throw new Violation('transactions are one', `${view.who} set ${paths.join(' and ')} with different zxids`)
    for (const zxid of zxids) this.wrote(baseline, data, zxid, paths)
    return `${paths.join(' ')} ${data}`
  }

  private async get(session: Session, path: string, options: WorkloadReadOptions = {}): Promise<string> {
    const value = await this.read(session, path, options)
    return value === null ? `${path} is not there` : `${path} ${text(value)}`
  }

  private async syncGet(session: Session, path: string): Promise<string> {
    const { newestAcknowledged } = this.deps.promises.beginRequest(session.view, false)
    await session.zk.sync(path)
    // A sync applies only to the connection that it was sent on, and the read may be sent on a later connection.
    return this.get(session, path, { sinceSync: newestAcknowledged })
  }

  private async read({ zk, view }: Session, path: string, options: WorkloadReadOptions): Promise<NodeValue | null> {
    const { isWatched = false, isLinearizable = false } = options
    const { promises } = this.deps
    const baseline = promises.beginRequest(view, false)
    const sinceSync = isLinearizable ? baseline.newestAcknowledged : (options.sinceSync ?? 0)
    const watch = { path, mzxid: -1, hasFired: false }
    const listener = (event: WatchEvent): void => {
      watch.hasFired = true
      this.deps.recordEvent(view.who, `watch of ${path}: ${event.type}`)
    }
    const value = await orNull(zk.get(path, { linearizable: isLinearizable, ...(isWatched ? { watch: listener } : {}) }))
    promises.read(baseline, path, value === null ? null : seenNode(value), Number(zk.lastZxid), sinceSync)
    if (isWatched && value !== null) view.watches.push(Object.assign(watch, { mzxid: Number(value.stat.mzxid) }))
    return value
  }

  private async lock({ zk, view }: Session, holdMs: number): Promise<string> {
    const { locks, machine } = this.deps
    const lease = await new RecipeFactory().lock(zk, LOCK_PATH).acquire({ deadlineMs: DEADLINE_MS })
    locks.granted(view.who, LOCK_PATH, lease)
    await new Promise<void>((resolve) => {
      machine.after(holdMs, resolve)
    })
    await lease.release()
    return `token ${lease.fencingToken.toString(16)}`
  }

  private async close(session: Session): Promise<string> {
    if (this.session === session) this.session = this.newSession()
    await session.zk.close({ deadlineMs: DEADLINE_MS })
    return ''
  }

  private wrote(baseline: ClientStateAtSend, data: string, zxid: bigint, lastingPaths: readonly string[] = []): void {
    this.acknowledgedCount++
    this.deps.promises.wrote(baseline, data, Number(zxid))
    for (const path of lastingPaths) this.deps.promises.mustLast({ path, data, zxid: Number(zxid) })
  }

  private sharedPath(key: number): string {
    return `/r${key}`.padEnd(this.deps.areWatchesSplit ? SPLIT_PATH_LENGTH : 0, '-')
  }
}

async function orNull(reading: Promise<NodeValue>): Promise<NodeValue | null> {
  try {
    return await reading
  } catch (error) {
    if (isZooKeeperError(error, 'NO_NODE')) return null
    throw error
  }
}

function seenNode({ data, stat }: { readonly data: Uint8Array; readonly stat: Stat }): NodeSeenByClient {
  return { data: Buffer.from(data).toString('latin1'), version: stat.version, mzxid: Number(stat.mzxid) }
}

function text({ data }: NodeValue): string {
  return Buffer.from(data).toString('latin1')
}
