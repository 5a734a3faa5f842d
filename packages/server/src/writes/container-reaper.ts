// Deletes containers that have lost their last child, and expired TTL nodes. It searches the tree periodically and submits the
// deletes at a limited rate. The pipeline checks again that each node has no children.

import { type Database, type DataTree, NodeField } from '@tskeeper/core'
import type { Logger } from '@tskeeper/protocol/basics'
import { ownerTtlMs, utf8Bytes } from '@tskeeper/protocol/server'
import type { ServerConfig } from '../config/server-config.ts'
import { type EventLoop, Priority, Scheduler, type Task, type TaskSteps } from '../runtime/scheduler.ts'

/** The part of the write pipeline that the reaper uses. */
export interface ContainerDeletions {
  /** Deletes the node only if its last change still has the zxid `mzxid`. */
  submitDeleteContainer(path: Uint8Array, mzxid: number, timeMs: number, arrivedMs: number): void
}

export interface ContainerReaperParts {
  readonly database: Database
  readonly writes: ContainerDeletions
  readonly runtime: EventLoop
  readonly logger: Logger
  readonly config: Pick<ServerConfig, 'containerCheckIntervalMs' | 'containerMaxPerMinute' | 'containerMaxNeverUsedIntervalMs'>
}

/** A node that was due for deletion at the time of the search. It has no path, because thousands of long ones could fill the heap. */
interface Candidate {
  readonly node: number
  readonly mzxid: number
}

const MINUTE_MS = 60_000
/** The number of nodes to examine in one step, which takes about a millisecond. */
const NODES_PER_STEP = 5000
/** A search may always collect this many candidates, however low the deletion rate is. */
const DUE_MIN = 10_000

export class ContainerReaper {
  private readonly parts: ContainerReaperParts
  private task: Task | null = null

  constructor(parts: ContainerReaperParts) {
    this.parts = parts
  }

  start(): void {
    this.task = Scheduler.of(this.parts.runtime).run(this.reap(), Priority.NORMAL)
  }

  stop(): void {
    this.task?.cancel()
  }

  private *reap(): TaskSteps {
    const { config, database, logger, runtime, writes } = this.parts
    const { clock } = runtime
    yield config.containerCheckIntervalMs
    for (;;) {
      const beganMs = clock.monotonicMs()
      for (const candidate of yield* this.search()) {
        if (!this.isStillDue(candidate)) continue
        const path = database.tree.path(candidate.node)
        logger.info(`Attempting to delete candidate container: ${path}`)
        writes.submitDeleteContainer(utf8Bytes(path), candidate.mzxid, clock.nowMs(), clock.monotonicMs())
        yield MINUTE_MS / Math.max(config.containerMaxPerMinute, 1)
      }
      yield Math.max(beganMs + config.containerCheckIntervalMs - clock.monotonicMs(), 1)
    }
  }

  /**
   * Searches in steps, because there may be millions of nodes. Stops when it has found as many as can be deleted before the next
   * search.
   */
  private *search(): Generator<undefined, Candidate[], boolean> {
    const { config, database, runtime } = this.parts
    const { tree } = database
    const dueMax = Math.max(DUE_MIN, (config.containerMaxPerMinute * config.containerCheckIntervalMs) / MINUTE_MS)
    const due: Candidate[] = []
    const nowMs = runtime.clock.nowMs()
    let count = 0
    for (const node of reapableNodes(tree)) {
      if (this.isDue(node, nowMs)) due.push({ node, mzxid: tree.nodes.getNumber(node, NodeField.MZXID) })
      if (due.length >= dueMax) break
      if (++count % NODES_PER_STEP === 0) yield
    }
    return due
  }

  /** Clients may have used, changed or deleted the node since the search. */
  private isStillDue({ node, mzxid }: Candidate): boolean {
    const { tree } = this.parts.database
    const isKnown = tree.containers.has(node) || tree.ttlNodes.has(node)
    return isKnown && tree.nodes.getNumber(node, NodeField.MZXID) === mzxid && this.isDue(node, this.parts.runtime.clock.nowMs())
  }

  private isDue(node: number, nowMs: number): boolean {
    const { tree } = this.parts.database
    if (tree.nodes.getInt(node, NodeField.CHILD_COUNT) !== 0) return false
    if (tree.containers.has(node)) return this.isContainerDue(node, nowMs)
    const ageMs = nowMs - tree.nodes.getNumber(node, NodeField.MTIME)
    return ageMs > ownerTtlMs(tree.nodes.getLong(node, NodeField.STORED_OWNER))
  }

  private isContainerDue(node: number, nowMs: number): boolean {
    const { nodes } = this.parts.database.tree
    if (nodes.getInt(node, NodeField.PERSISTED_CVERSION) > 0) return true
    const neverUsedIntervalMs = this.parts.config.containerMaxNeverUsedIntervalMs
    return neverUsedIntervalMs !== 0 && nowMs - nodes.getNumber(node, NodeField.MTIME) > neverUsedIntervalMs
  }
}

/** Yields the containers, then the TTL nodes. Clients may create and delete nodes during the iteration. */
function* reapableNodes({ containers, ttlNodes }: DataTree): Generator<number> {
  yield* containers
  yield* ttlNodes
}
