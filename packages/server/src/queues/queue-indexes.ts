// The queues of one database that are in use: builds their indexes, keeps them current, and drops them. It listens to the tree only
// while it has one, so a server without queues pays nothing.
//
// All indexes share one budget of memory. An index is only a copy of what the tree knows, so when the budget is used up, those that are
// cheapest to lose give way: the short and the unused.

import { assert, type Database, NodeField, type Steps, type TreeChangeListener } from '@tskeeper/core'
import type { Logger, TimerHandle } from '@tskeeper/protocol/basics'
import { ENTRIES_DIRECTORY } from '@tskeeper/protocol/layouts'
import type { ClientConnection } from '../connections/listener/client-connection.ts'
import { namingNodes } from '../runtime/log-node-paths.ts'
import { type EventLoop, Scheduler, TaskPriority } from '../runtime/scheduler.ts'
import type { ServerMetrics } from '../telemetry/metrics/server-metrics.ts'
import type { MemoryGuard } from '../writes/memory-guard.ts'
import { IndexUse } from './index-use.ts'
import { type Directory, ServedQueue } from './served-queue.ts'
import { WorkerWaitQueue } from './worker-wait-queue.ts'

/** An index is dropped after it has been unused this long, or for its `keepMs` if that is longer. */
const UNUSED_MS = 120_000
/** After memory has refused an index, it is not built again for as long as clients use their fallback anyway. */
const REFUSED_MS = 60_000
/** The most refusals that are remembered and logged in that time, because clients choose the paths. */
const REFUSALS_MAX = 100
/** A queue with a longer path gets no index, because a request hashes the path again for each job that it visits. */
const PATH_LENGTH_MAX = 4096
/** Choosing the indexes that give way sorts them all. So they free this share of the budget beyond the need, and that is rare. */
const SPARE_SHARE = 1 / 16
/**
 * The workers of an index that gives way are woken after this time. Their looks build it again, and push out another. Without the pause,
 * more idle queues than fit into the budget would keep the server busy.
 */
const GIVEN_WAY_MS = 1_000

export interface QueueIndexesDeps {
  readonly database: Database
  readonly runtime: EventLoop
  readonly logger: Logger
  readonly metrics: Pick<ServerMetrics, 'requests'>
  readonly memory: Pick<MemoryGuard, 'takeIndex' | 'fitsIndexes'>
}

interface UsedDirectory {
  readonly use: IndexUse
  readonly directory: Directory
}

export class QueueIndexes implements TreeChangeListener {
  readonly database: Database
  private readonly deps: QueueIndexesDeps
  /** The indexes that are building or ready, by their directories of jobs. */
  private readonly byPath = new Map<string, IndexUse>()
  /** Directories are found by the hashes of their paths, because empty ones are deleted and created again. */
  private readonly byHash = new Map<number, readonly UsedDirectory[]>()
  /** The oldest first. */
  private readonly refusedUntilMs = new Map<string, number>()
  private readonly waitQueuesOf = new WeakMap<ClientConnection, Set<WorkerWaitQueue>>()
  /** The sum of the indexes' `bytes`. */
  private bytes = 0
  private sweeping: TimerHandle | null = null

  constructor(deps: QueueIndexesDeps) {
    this.deps = deps
    this.database = deps.database
  }

  /** The number of indexes. */
  get size(): number {
    return this.byPath.size
  }

  /** The queue with this directory of jobs, which exists and which the caller may read. Starts to build its index if there is none. */
  open(entries: string): ServedQueue | 'building' | 'refused' {
    const use = this.byPath.get(entries) ?? this.begin(entries)
    if (use === null || use.state === 'dropped') return 'refused'
    use.usedMs = this.deps.runtime.clock.monotonicMs()
    return use.state === 'ready' ? use.queue : 'building'
  }

  /** The wait queue of a queue that `open` has just returned, which the connection joins or leaves. */
  waitQueueOf(queue: ServedQueue, isRankTime: boolean, connection: ClientConnection): WorkerWaitQueue {
    const use = this.byPath.get(queue.paths.entries)
    assert(use?.state === 'ready', 'workers wait only at an index that is ready')
    const newWaitQueue = (): WorkerWaitQueue => new WorkerWaitQueue(queue, isRankTime, this.database.watches, this.deps.runtime)
    const waitQueue = use.waitQueues.getOrInsertComputed(isRankTime, newWaitQueue)
    const own = this.waitQueuesOf.getOrInsertComputed(connection, () => new Set())
    waitQueue.noteUser(connection, own)
    return waitQueue
  }

  connectionClosed(connection: ClientConnection): void {
    if (this.byPath.size > 0) for (const waitQueue of this.waitQueuesOf.get(connection) ?? []) waitQueue.forget(connection)
  }

  /** Drops all indexes. */
  clear(): void {
    for (const use of this.byPath.values()) this.drop(use)
    this.sweeping?.cancel()
    this.sweeping = null
  }

  // --- following the tree ----------------------------------------------------------------------

  nodeAdded(node: number): void {
    for (const { use, directory } of this.usesOfParent(node)) {
      // It may have given way to the one before.
      if (use.state === 'dropped') continue
      use.queue.childAdded(directory, node)
      use.noteChange()
      this.account(use)
    }
  }

  nodeRemoved(node: number): void {
    for (const { use, directory } of this.usesOfParent(node)) {
      if (use.state === 'dropped') continue
      use.queue.childRemoved(directory, node)
      use.noteChange()
      // Servers delete the empty directory of an idle queue, and its workers keep their places.
      const isDeleted = directory === 'queue' && use.queue.nameOf(directory, node) === ENTRIES_DIRECTORY
      if (isDeleted && !use.hasWaiters()) this.drop(use)
      else this.account(use)
    }
  }

  /** A job's first claim causes this, too. */
  nodeRenumbered(node: number, successor: number): void {
    for (const { use, directory } of this.usesOfParent(successor))
      if (directory === 'entries') use.queue.index.renumber(node, successor)
  }

  nodeChanging(node: number): void {
    for (const { use, directory } of this.usesOfParent(node)) if (directory === 'queue') use.noteChange()
  }

  private usesOfParent(node: number): readonly UsedDirectory[] {
    const { nodes } = this.database.tree
    const parent = nodes.getInt(node, NodeField.PARENT)
    const candidates = parent === 0 ? undefined : this.byHash.get(nodes.getInt(parent, NodeField.PATH_HASH))
    if (candidates === undefined) return NO_USES
    const isParent = ({ use, directory }: UsedDirectory): boolean => {
      const { view, bytes } = use.queue.prefixes[directory]
      return nodes.hasPath(parent, view, 0, bytes.length - 1)
    }
    // Equal hashes are rare, and this runs a dozen times for each job, so it avoids a new array.
    return candidates.every(isParent) ? candidates : candidates.filter(isParent)
  }

  // --- building and dropping -------------------------------------------------------------------

  private begin(entries: string): IndexUse | null {
    const { tree } = this.database
    const { runtime } = this.deps
    const nowMs = runtime.clock.monotonicMs()
    if (entries.length > PATH_LENGTH_MAX || nowMs < (this.refusedUntilMs.get(entries) ?? 0)) {
      this.noteRefusal(entries)
      return null
    }
    const directory = tree.findPath(entries)
    const childCount = directory === 0 ? 0 : tree.nodes.getInt(directory, NodeField.CHILD_COUNT)
    const queue = new ServedQueue(tree, entries, () => runtime.clock.nowMs())
    const use = new IndexUse(queue, childCount, nowMs)
    this.byPath.set(entries, use)
    for (const [hash, directory] of this.hashesOf(use))
      this.byHash.set(hash, [...(this.byHash.get(hash) ?? []), { use, directory }])
    tree.addCursor(this)
    this.account(use)
    if (use.state === 'dropped') return null
    this.sweeping ??= runtime.timers.after(UNUSED_MS, () => this.sweep())
    const steps = this.build(use)
    // A short queue is ready after the first step.
    if (steps.next().done !== true) Scheduler.of(runtime).run(steps, TaskPriority.NORMAL)
    return use
  }

  private *build(use: IndexUse): Steps {
    for (const _ of use.queue.build()) {
      yield
      // A dropped index no longer follows the tree, so it must not read its nodes.
      if (use.state === 'dropped') return
    }
    use.becomeReady()
    this.account(use)
  }

  private sweep(): void {
    const { clock, timers } = this.deps.runtime
    const nowMs = clock.monotonicMs()
    // Workers that wait look again several times in a session timeout, which counts as a use.
    for (const use of this.byPath.values()) if (nowMs - use.usedMs >= Math.max(UNUSED_MS, use.keepMs)) this.drop(use)
    this.sweeping = this.byPath.size === 0 ? null : timers.after(UNUSED_MS, () => this.sweep())
  }

  private drop(use: IndexUse, wakeDelayMs = 0): void {
    this.bytes -= use.bytes
    use.becomeDropped(wakeDelayMs)
    this.byPath.delete(use.queue.paths.entries)
    for (const [hash] of this.hashesOf(use)) {
      const others = this.byHash.get(hash)?.filter((each) => each.use !== use) ?? []
      if (others.length === 0) this.byHash.delete(hash)
      else this.byHash.set(hash, others)
    }
    if (this.byPath.size === 0) this.database.tree.removeCursor(this)
  }

  private hashesOf({ queue }: IndexUse): [hash: number, directory: Directory][] {
    return (['queue', 'entries', 'claims', 'groups'] as const).map((directory) => {
      const { view, bytes } = queue.prefixes[directory]
      return [this.database.tree.hashOf(view, 0, bytes.length - 1), directory]
    })
  }

  // --- the budget ------------------------------------------------------------------------------

  /** Charges the budget with the index's present size, or else drops the index. */
  private account(use: IndexUse): void {
    const addedBytes = use.neededBytes - use.bytes
    if (addedBytes <= 0 || this.deps.memory.takeIndex(addedBytes, this.bytes) || this.makeRoom(use, addedBytes)) {
      use.bytes += addedBytes
      this.bytes += addedBytes
    } else {
      this.drop(use)
      this.noteRefusal(use.queue.paths.entries)
    }
  }

  /** Drops indexes that are worth less than this one. Returns false, and drops none, if even all of them would not make room. */
  private makeRoom(use: IndexUse, addedBytes: number): boolean {
    const { memory } = this.deps
    const { worth } = use
    const lesser = [...this.byPath.values()].filter((other) => other !== use && other.worth <= worth)
    const lesserBytes = lesser.reduce((sum, { bytes }) => sum + bytes, 0)
    if (lesser.length === 0 || !memory.fitsIndexes(this.bytes - lesserBytes + addedBytes)) return false
    const targetBytes = (1 - SPARE_SHARE) * this.bytes - addedBytes
    for (const other of lesser.sort((left, right) => left.worth - right.worth)) {
      if (this.bytes <= targetBytes && memory.fitsIndexes(this.bytes + addedBytes)) break
      this.drop(other, GIVEN_WAY_MS)
    }
    return memory.takeIndex(addedBytes, this.bytes)
  }

  /** Counts each refusal, and logs it once in `REFUSED_MS` for each queue. */
  private noteRefusal(entries: string): void {
    const { runtime, logger, metrics } = this.deps
    const nowMs = runtime.clock.monotonicMs()
    metrics.requests.queueIndexesRefused += 1
    for (const [path, untilMs] of this.refusedUntilMs) if (untilMs <= nowMs) this.refusedUntilMs.delete(path)
    // All paths that are too long share one entry, which keeps none of them in memory.
    const isTooLong = entries.length > PATH_LENGTH_MAX
    const key = isTooLong ? '' : entries
    if (this.refusedUntilMs.has(key) || this.refusedUntilMs.size >= REFUSALS_MAX) return
    this.refusedUntilMs.set(key, nowMs + REFUSED_MS)
    if (isTooLong) {
      logger.warn(`A queue gets no index, since its path has ${entries.length} characters. Its clients list it, which is slower`)
      return
    }
    const queue = entries.slice(0, -ENTRIES_DIRECTORY.length - 1)
    logger.warn(
      `The server has no memory for the index of the queue ${queue}, so its clients list it, which is slower. Give the server more memory, or raise ZK_SERVER_HEAP`,
      namingNodes([queue]),
    )
  }
}

const NO_USES: readonly never[] = []
