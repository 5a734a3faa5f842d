// Deletes containers that have lost their last child, and expired TTL nodes. Each pass searches the tree, and then deletes the
// nodes that are still due. The pipeline checks again that each node has no children.
//
// The deletes go out in batches, each when the one before is applied. A batch is small, because clients' writes wait behind it. It
// grows with the number of such nodes that clients have created meanwhile, so that they cannot outrun the reaper.
//
// Commits do not wait for the slowest member, so a burst of deletes could make it lag until its clients lose their leases. Minimum-size
// batches are therefore limited to the highest rate at which clients have created such nodes. While clients keep creating them, larger
// batches reach about three times that rate. For comparison, using a lock also takes three writes.

import { type Database, type DataTree, NodeField, NodeSet } from '@tskeeper/core'
import type { Logger } from '@tskeeper/protocol/basics'
import { ownerTtlMs, utf8Bytes } from '@tskeeper/protocol/server'
import type { ServerConfig } from '../config/server-config.ts'
import { type EventLoop, Scheduler, type Task, TaskPriority, type TaskSteps } from '../runtime/scheduler.ts'
import type { ServerMetrics } from '../telemetry/metrics/server-metrics.ts'

/** The part of the write pipeline that the reaper uses. */
export interface ContainerDeleteSubmitter {
  /** Deletes the node only if its last change still has the zxid `mzxid`. */
  submitDeleteContainer(path: Uint8Array, mzxid: number, timeMs: number, arrivedMs: number): void
  whenApplied(done: () => void): void
}

export interface ContainerReaperDeps {
  readonly database: Database
  readonly writes: ContainerDeleteSubmitter
  readonly runtime: EventLoop
  readonly logger: Logger
  readonly metrics: Pick<ServerMetrics, 'containerBacklog'>
  readonly config: Pick<ServerConfig, 'containerCheckIntervalMs' | 'containerMaxPerMinute' | 'containerMaxNeverUsedIntervalMs'>
}

type Work<Result> = Generator<number | undefined, Result, boolean>

/** Deletes that are submitted, and not known to be applied. */
interface Batch {
  readonly countMax: number
  /** The number of containers and TTL nodes when the batch began. */
  readonly population: number
  readonly beganMs: number
  count: number
  bytes: number
}

const MINUTE_MS = 60_000
/** The number of nodes to examine in one step, which takes about a millisecond. */
const NODES_PER_STEP = 5000
/** A batch is submitted in about this many steps whatever its size, because a busy server gives the reaper one step per turn. */
const STEPS_PER_BATCH = 4
/** The deletes per batch while clients create no containers or TTL nodes. */
const BATCH_MIN = 128
/** Extra deletes per millisecond (about 2 Mbit/s) beyond the clients' creation rate, to clear a backlog that predates the reaper. */
const SPARE_PER_MS = 2
const BATCH_MAX = 16_384
/** Limits the paths of a batch, because thousands of long ones could fill the heap. */
const BATCH_BYTES_MAX = 4 * 1024 * 1024
/** The shortest sleep between deletes, since timers are coarse. With a high `maxPerMinute`, several deletes share one sleep. */
const SLEEP_MS_MIN = 5
/** The shortest time between two counts of the backlog during a pass. */
const RECOUNT_MS_MIN = 1_000
/**
 * How long a container with a new value waits for its writer's pin. It exceeds the usual session timeouts, for the writer may have to
 * reconnect.
 */
const PIN_WAIT_MS = 60_000

export class ContainerReaper {
  private readonly deps: ContainerReaperDeps
  private task: Task | null = null
  /** The highest rate of new containers and TTL nodes from one pass to the next. */
  private createdPerMs = 0

  constructor(deps: ContainerReaperDeps) {
    this.deps = deps
  }

  start(): void {
    this.task = Scheduler.of(this.deps.runtime).run(this.reap(), TaskPriority.NORMAL)
  }

  stop(): void {
    this.task?.cancel()
    this.deps.metrics.containerBacklog = 0
  }

  private *reap(): TaskSteps {
    const { config, database, logger, metrics, runtime } = this.deps
    let leftCount = populationOf(database.tree)
    let countedMs = runtime.clock.monotonicMs()
    yield config.containerCheckIntervalMs
    for (;;) {
      const beganMs = runtime.clock.monotonicMs()
      const population = populationOf(database.tree)
      this.createdPerMs = Math.max(this.createdPerMs, (population - leftCount) / Math.max(beganMs - countedMs, 1))
      const count = yield* this.pass(beganMs)
      leftCount = population - count
      countedMs = beganMs
      const tookMs = runtime.clock.monotonicMs() - beganMs
      metrics.containerBacklog = 0
      if (count > 0)
        logger.info(`Submitted the deletion of empty containers and expired TTL nodes: ${count} in ${Math.round(tookMs)} ms`)
      yield Math.max(config.containerCheckIntervalMs - tookMs, 1)
    }
  }

  /** Returns the number of submitted deletes. */
  private *pass(beganMs: number): Work<number> {
    const { config, database, runtime } = this.deps
    const { clock } = runtime
    const due = yield* this.search(beganMs)
    const searchedZxid = database.lastZxid
    let recountMs = this.recountTime(beganMs)
    let batch: Batch = { countMax: BATCH_MIN, population: populationOf(database.tree), beganMs, count: 0, bytes: 0 }
    let count = 0
    let sleepMs = 0
    let examined = 0
    for (const node of due) {
      if (++examined > batch.countMax / STEPS_PER_BATCH) {
        examined = 1
        yield
      }
      if (!this.isStillDue(node, searchedZxid)) continue
      this.submit(node, batch)
      count++
      sleepMs += MINUTE_MS / Math.max(config.containerMaxPerMinute, 1)
      if (sleepMs >= SLEEP_MS_MIN) {
        yield Math.ceil(sleepMs)
        sleepMs = 0
      }
      if (batch.count >= batch.countMax || batch.bytes >= BATCH_BYTES_MAX) batch = yield* this.batchAfter(batch)
      const nowMs = clock.monotonicMs()
      if (nowMs < recountMs) continue
      // Search again only to update the backlog count. Restarting the pass with the result might never reach the last nodes.
      yield* this.search(beganMs)
      recountMs = this.recountTime(nowMs)
    }
    // Wait until the deletes are applied, so that the next search does not find the same nodes.
    if (batch.count > 0) yield* this.untilApplied()
    return count
  }

  /** When to count the backlog again, after a search from `searchMs` until now. Counting gets a tenth of the time at most. */
  private recountTime(searchMs: number): number {
    const nowMs = this.deps.runtime.clock.monotonicMs()
    return nowMs + Math.max(this.deps.config.containerCheckIntervalMs, RECOUNT_MS_MIN, 10 * (nowMs - searchMs))
  }

  private submit(node: number, batch: Batch): void {
    const { database, runtime, writes } = this.deps
    const path = utf8Bytes(database.tree.path(node))
    const mzxid = database.tree.nodes.getNumber(node, NodeField.MZXID)
    writes.submitDeleteContainer(path, mzxid, runtime.clock.nowMs(), runtime.clock.monotonicMs())
    batch.count++
    batch.bytes += path.length
  }

  private *batchAfter(batch: Batch): Work<Batch> {
    const { config, runtime } = this.deps
    yield* this.untilApplied()
    const restMs = batch.beganMs + BATCH_MIN / (SPARE_PER_MS + this.createdPerMs) - runtime.clock.monotonicMs()
    if (restMs >= 1 && !Number.isFinite(config.containerMaxPerMinute)) yield Math.floor(restMs)
    const population = populationOf(this.deps.database.tree)
    const createdCount = Math.max(0, population - batch.population + batch.count)
    return {
      countMax: Math.min(BATCH_MIN + 2 * createdCount, BATCH_MAX),
      population,
      beganMs: runtime.clock.monotonicMs(),
      count: 0,
      bytes: 0,
    }
  }

  private *untilApplied(): Work<void> {
    let isApplied = false
    this.deps.writes.whenApplied(() => (isApplied = true))
    while (!isApplied) yield 1
  }

  /**
   * Searches in steps, because there may be millions of nodes. The due nodes are a backlog if the pass that began at `beganMs` cannot
   * delete them within its interval, or within a minute if that is longer.
   */
  private *search(beganMs: number): Work<NodeSet> {
    const { config, database, metrics, runtime } = this.deps
    const due = new NodeSet()
    const nowMs = runtime.clock.nowMs()
    let count = 0
    for (const node of reapableNodes(database.tree)) {
      if (this.isDue(node, nowMs)) due.add(node)
      if (++count % NODES_PER_STEP === 0) yield
    }
    const passMs = runtime.clock.monotonicMs() - beganMs + (due.size * MINUTE_MS) / config.containerMaxPerMinute
    metrics.containerBacklog = passMs > Math.max(config.containerCheckIntervalMs, MINUTE_MS) ? due.size : 0
    return due
  }

  /** Rechecks a node: clients may have used, changed or deleted it since the search, and its record may have been reused. */
  private isStillDue(node: number, searchedZxid: number): boolean {
    const { tree } = this.deps.database
    const isKnown = tree.containers.has(node) || tree.ttlNodes.has(node)
    return (
      isKnown && tree.nodes.getNumber(node, NodeField.MZXID) <= searchedZxid && this.isDue(node, this.deps.runtime.clock.nowMs())
    )
  }

  private isDue(node: number, nowMs: number): boolean {
    const { tree } = this.deps.database
    if (tree.nodes.getInt(node, NodeField.CHILD_COUNT) !== 0) return false
    if (tree.containers.has(node)) return this.isContainerDue(node, nowMs)
    const ageMs = nowMs - tree.nodes.getNumber(node, NodeField.MTIME)
    return ageMs > ownerTtlMs(tree.nodes.getLong(node, NodeField.STORED_OWNER))
  }

  private isContainerDue(node: number, nowMs: number): boolean {
    const { nodes } = this.deps.database.tree
    const isPinAwaited = nodes.hasFlag(node, NodeField.FLAG_PIN_REQUESTED) && nodes.getInt(node, NodeField.DATA_LENGTH) > 0
    if (isPinAwaited && nowMs - nodes.getNumber(node, NodeField.MTIME) < PIN_WAIT_MS) return false
    if (nodes.getInt(node, NodeField.PERSISTED_CVERSION) > 0) return true
    const neverUsedIntervalMs = this.deps.config.containerMaxNeverUsedIntervalMs
    return neverUsedIntervalMs !== 0 && nowMs - nodes.getNumber(node, NodeField.MTIME) > neverUsedIntervalMs
  }
}

function populationOf({ containers, ttlNodes }: DataTree): number {
  return containers.size + ttlNodes.size
}

/** Yields the containers, then the TTL nodes. Clients may create and delete nodes during the iteration. */
function* reapableNodes({ containers, ttlNodes }: DataTree): Generator<number> {
  yield* containers
  yield* ttlNodes
}
