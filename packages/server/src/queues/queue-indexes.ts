// The queues of one database that are in use: builds their indexes, keeps them current, and drops them. It listens to the tree only
// while it has one, so a server without queues pays nothing.

import { type Database, NodeField, type TreeChangeListener } from '@tskeeper/core'
import type { Logger, TimerHandle } from '@tskeeper/protocol/basics'
import { ENTRIES_DIRECTORY } from '@tskeeper/protocol/layouts'
import { utf8Bytes } from '@tskeeper/protocol/server'
import type { ClientConnection } from '../connections/listener/client-connection.ts'
import { namingNodes } from '../runtime/log-node-paths.ts'
import { type EventLoop, Scheduler, TaskPriority } from '../runtime/scheduler.ts'
import type { MemoryGuard } from '../writes/memory-guard.ts'
import { type Directory, SCAN_MAX, ServedQueue } from './served-queue.ts'
import { WorkerWaitQueue } from './worker-wait-queue.ts'

/** The approximate bytes of an empty index besides eight copies of its path, and of a name besides twice its length. */
const QUEUE_BYTES = 8192
const NAME_BYTES = 270
/** An index is dropped after it has been unused this long. A large one stays longer, because its next user would wait for the build. */
const UNUSED_MS = 120_000
const UNUSED_MS_PER_ENTRY = 10
/** After memory has refused an index, no other is built for as long as clients use their fallback anyway. */
const REFUSED_MS = 60_000
/** A queue with a longer path gets no index, because a request hashes the path again for each job that it visits. */
const PATH_LENGTH_MAX = 4096

export interface QueueIndexesDeps {
  readonly database: Database
  readonly runtime: EventLoop
  readonly logger: Logger
  readonly memory: Pick<MemoryGuard, 'takeIndex'>
}

interface Use {
  readonly queue: ServedQueue
  /** For workers that read ranks as priorities, and as times. */
  readonly lines: (WorkerWaitQueue | undefined)[]
  usedMs: number
  /** The bytes that it counts as. 0 once it is dropped. */
  bytes: number
}

export class QueueIndexes implements TreeChangeListener {
  readonly database: Database
  private readonly deps: QueueIndexesDeps
  private readonly byPath = new Map<string, Use>()
  /** Directories are found by the hashes of their paths, because empty ones are deleted and created again. */
  private readonly byHash = new Map<number, readonly { readonly use: Use; readonly directory: Directory }[]>()
  private readonly refusedUntilMs = new Map<string, number>()
  private readonly linesOf = new WeakMap<ClientConnection, Set<WorkerWaitQueue>>()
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
    const { clock } = this.deps.runtime
    const use = this.byPath.get(entries) ?? this.begin(entries)
    if (use === null || use.bytes === 0) return 'refused'
    use.usedMs = clock.monotonicMs()
    use.queue.index.advance(clock.nowMs(), use.queue.isReady ? SCAN_MAX : 0)
    return use.queue.isReady ? use.queue : 'building'
  }

  /** The line of a queue that `open` has just returned, which the connection joins or leaves. */
  lineOf(queue: ServedQueue, isRankTime: boolean, connection: ClientConnection): WorkerWaitQueue {
    const { lines } = this.byPath.get(queue.paths.entries) as Use
    const line = (lines[Number(isRankTime)] ??= new WorkerWaitQueue(queue, isRankTime, this.database.watches, this.deps.runtime))
    const own = this.linesOf.get(connection) ?? new Set()
    this.linesOf.set(connection, own)
    line.noteUser(connection, own)
    return line
  }

  connectionClosed(connection: ClientConnection): void {
    if (this.byPath.size > 0) for (const line of this.linesOf.get(connection) ?? []) line.forget(connection)
  }

  /** Drops all indexes. */
  clear(): void {
    for (const use of this.byPath.values()) this.drop(use)
    this.sweeping?.cancel()
    this.sweeping = null
  }

  nodeAdded(node: number): void {
    for (const { use, directory } of this.usesOfParent(node)) {
      if (directory !== 'queue') this.add(use, directory, node)
      this.announce(use)
    }
  }

  nodeRemoved(node: number): void {
    for (const { use, directory } of this.usesOfParent(node)) {
      this.announce(use)
      const { index } = use.queue
      const name = use.queue.nameOf(directory, node)
      // No quota counts the index of a deleted queue.
      if (directory === 'queue' && name === ENTRIES_DIRECTORY && !hasWaiters(use)) this.drop(use)
      if (directory === 'queue') continue
      if (!(directory === 'entries' ? index.delete(name) : index.setClaim(name, false))) continue
      use.bytes -= bytesOf(name)
      this.bytes -= bytesOf(name)
    }
  }

  nodeChanging(node: number): void {
    for (const { use, directory } of this.usesOfParent(node)) if (directory === 'queue') this.announce(use)
  }

  private usesOfParent(node: number): readonly { readonly use: Use; readonly directory: Directory }[] {
    const { nodes } = this.database.tree
    const parent = nodes.getInt(node, NodeField.PARENT)
    const candidates = parent === 0 ? undefined : this.byHash.get(nodes.getInt(parent, NodeField.PATH_HASH))
    return (
      candidates?.filter(({ use, directory }) => {
        const { view, bytes } = use.queue.prefixes[directory]
        return nodes.hasPath(parent, view, 0, bytes.length - 1)
      }) ?? NO_USES
    )
  }

  private announce({ lines }: Use): void {
    for (const line of lines) line?.noteChange()
  }

  private begin(entries: string): Use | null {
    const { tree } = this.database
    const { runtime } = this.deps
    const nowMs = runtime.clock.monotonicMs()
    if (entries.length > PATH_LENGTH_MAX || nowMs < (this.refusedUntilMs.get(entries) ?? 0)) return null
    const bytes = QUEUE_BYTES + 8 * utf8Bytes(entries).length
    if (!this.deps.memory.takeIndex(bytes, this.bytes)) return null
    const use: Use = { queue: new ServedQueue(tree, entries), lines: [], usedMs: nowMs, bytes }
    this.bytes += bytes
    this.byPath.set(entries, use)
    for (const [hash, directory] of this.hashesOf(use))
      this.byHash.set(hash, [...(this.byHash.get(hash) ?? []), { use, directory }])
    tree.addCursor(this)
    this.sweeping ??= runtime.timers.after(UNUSED_MS, () => this.sweep())
    const steps = use.queue.build((directory, node) => this.add(use, directory, node))
    // A short queue is ready after the first step.
    if (steps.next().done !== true) Scheduler.of(runtime).run(steps, TaskPriority.NORMAL)
    return use
  }

  /** Returns false if the index is dropped. */
  private add(use: Use, directory: Directory, node: number): boolean {
    const { queue } = use
    if (use.bytes === 0) return false
    const name = queue.nameOf(directory, node)
    if (!(directory === 'entries' ? queue.index.add(name) : queue.index.setClaim(name, true))) return true
    if (!queue.isReady) queue.index.advance(this.deps.runtime.clock.nowMs(), 1)
    use.bytes += bytesOf(name)
    this.bytes += bytesOf(name)
    if (!this.deps.memory.takeIndex(bytesOf(name), this.bytes)) this.refuse(use)
    return use.bytes > 0
  }

  private refuse(use: Use): void {
    const { paths } = use.queue
    this.refusedUntilMs.set(paths.entries, this.deps.runtime.clock.monotonicMs() + REFUSED_MS)
    this.deps.logger.warn(
      `The server has no memory for the index of the queue ${paths.queue}, so its clients list it, which is slower. Give the server more memory, or raise ZK_SERVER_HEAP`,
      namingNodes([paths.queue]),
    )
    this.drop(use)
  }

  private sweep(): void {
    const { clock, timers } = this.deps.runtime
    const nowMs = clock.monotonicMs()
    for (const [entries, untilMs] of this.refusedUntilMs) if (untilMs <= nowMs) this.refusedUntilMs.delete(entries)
    for (const use of this.byPath.values()) {
      const isUnused = nowMs - use.usedMs >= Math.max(UNUSED_MS, UNUSED_MS_PER_ENTRY * use.queue.index.size)
      if (isUnused && !hasWaiters(use)) this.drop(use)
    }
    this.sweeping = this.byPath.size === 0 ? null : timers.after(UNUSED_MS, () => this.sweep())
  }

  private drop(use: Use): void {
    this.bytes -= use.bytes
    use.bytes = 0
    this.byPath.delete(use.queue.paths.entries)
    for (const [hash] of this.hashesOf(use)) {
      const others = this.byHash.get(hash)?.filter((each) => each.use !== use) ?? []
      if (others.length === 0) this.byHash.delete(hash)
      else this.byHash.set(hash, others)
    }
    if (this.byPath.size === 0) this.database.tree.removeCursor(this)
    for (const line of use.lines) line?.close()
  }

  private hashesOf({ queue }: Use): [hash: number, directory: Directory][] {
    return (['queue', 'entries', 'claims'] as const).map((directory) => {
      const { view, bytes } = queue.prefixes[directory]
      return [this.database.tree.hashOf(view, 0, bytes.length - 1), directory]
    })
  }
}

const NO_USES: readonly never[] = []

function hasWaiters({ lines }: Use): boolean {
  return lines.some((line) => line?.hasWaiters())
}

function bytesOf(name: string): number {
  return NAME_BYTES + 2 * name.length
}
