import { decodeJson, encodeJson, type NodeValue, type ZooKeeper } from '@tskeeper/client'
import * as checks from '@tskeeper/client/internal/argument-checks'
import { withJson } from '@tskeeper/client/internal/to-json'
import {
  ACL_OPTIONS_RULE,
  CLEANUP_METHOD_SIGNATURE,
  checkRecipeArguments,
  childNameRule,
  rules,
  stringLikeRule,
  WAIT_METHOD_SIGNATURE,
} from '../argument-rules.ts'
import { ChildrenCache } from '../cache/children-cache.ts'
import { CACHE_ITERATOR_SIGNATURE, type FollowOptions } from '../cache/watched-cache.ts'
import { MaintainedNode, type NodeUpdateWaiter, startMaintainedNodeUpdate } from '../group/maintained-node.ts'
import type { AccessOptions } from '../nodes/acl-options.ts'
import { childPath, validateRecipePath } from '../nodes/directory.ts'
import type { CleanupOptions, WaitOptions } from '../session/cancellation.ts'

/** The progress of a piece of work. */
export interface Progress {
  /** The number of completed units. */
  readonly done: number
  /** The total number of units, or null if unknown. */
  readonly total: number | null
  /** A human-readable status. */
  readonly message: string
}

/** The progress of a worker, as other clients see it. */
export interface WorkerProgress extends Progress {
  /** When it was reported, milliseconds since 1970 by the server's clock. */
  readonly reportedMs: number
}

/** Validated here, because `ProgressBoard` ignores a report whose `done` is not a number. */
const PROGRESS = rules.options<Progress>(
  {
    done: rules.numeric(rules.rule('a finite number', Number.isFinite)),
    total: rules.numeric(rules.rule('a number or null', (value) => typeof value === 'number')),
    message: rules.lenient('message', stringLikeRule),
  },
  { hints: { acl: 'the options of the reporter come after the progress' } },
)

/**
 * Reports the progress of a worker. The same node shows that the worker is alive.
 *
 * **Guarantees.** Reports that come faster than they can be written are skipped, but never the last one. A report disappears with
 * its worker's session. For totals that must outlive workers, use an `AtomicCounter`.
 *
 * **Failure modes**: those of `MaintainedNode`.
 *
 * **Layout**: `<path>/<worker>`, ephemeral, with JSON: `{"done":3,"total":10,"message":"..."}`.
 *
 * ```ts
 * await using reporter = new ProgressReporter(zk, '/import', 'host-7')
 * for (const [index, file] of files.entries()) {
 *   await load(file)
 *   reporter.report({ done: index + 1, total: files.length, message: file.name })
 * }
 * await reporter.flush()
 * ```
 */
export class ProgressReporter implements AsyncDisposable {
  readonly node: MaintainedNode
  readonly #zk: ZooKeeper
  #last: NodeUpdateWaiter | null = null

  static {
    checks.checkMethods(
      ProgressReporter.prototype,
      'ProgressReporter.',
      { report: { throws: { progress: PROGRESS } }, flush: WAIT_METHOD_SIGNATURE, close: CLEANUP_METHOD_SIGNATURE },
      (self) => self.#zk,
    )
  }

  constructor(zk: ZooKeeper, path: string, worker: string, progress: Partial<Progress> = {}, options: AccessOptions = {}) {
    ;[worker, progress = {}, options = {}] = checkRecipeArguments(
      'ProgressReporter',
      { worker: childNameRule, progress: PROGRESS, options: ACL_OPTIONS_RULE },
      [zk, path, worker, progress, options],
    )
    this.node = new MaintainedNode(zk, childPath(validateRecipePath(path), worker), encode(progress), options)
    this.#zk = zk
  }

  /** Reports the progress without waiting. `flush` rejects after a failure. */
  report(progress: Partial<Progress>): void {
    this.#last = startMaintainedNodeUpdate(this.node, encode(progress))
  }

  /** Waits until the last report is written. */
  async flush(options?: WaitOptions): Promise<void> {
    const last = this.#last
    await this.node.ready(options)
    await last?.(options)
  }

  /** Deletes the report. */
  close(options?: CleanupOptions): Promise<void> {
    return this.node.close(options)
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}

/**
 * The progress of all living workers.
 *
 * **Guarantees and failure modes** are those of `ChildrenCache`. Nodes that are not reports are left out.
 *
 * **Layout**: reads that of `ProgressReporter`.
 *
 * ```ts
 * await using board = new ProgressBoard(zk, '/import')
 * for await (const workers of board.changes()) draw(workers)
 * ```
 */
export class ProgressBoard implements AsyncDisposable {
  readonly #zk: ZooKeeper
  readonly #cache: ChildrenCache

  static {
    checks.checkMethods(
      ProgressBoard.prototype,
      'ProgressBoard.',
      { ready: WAIT_METHOD_SIGNATURE, changes: CACHE_ITERATOR_SIGNATURE, close: CLEANUP_METHOD_SIGNATURE },
      (self) => self.#zk,
    )
  }

  constructor(zk: ZooKeeper, path: string)
  constructor(zk: ZooKeeper, path: string, ...surplus: unknown[]) {
    checkRecipeArguments('ProgressBoard', {}, [zk, path, ...surplus])
    this.#zk = zk
    this.#cache = new ChildrenCache(zk, path)
  }

  /** Every living worker's last report, by the worker's name. */
  get workers(): ReadonlyMap<string, WorkerProgress> {
    return decodeAll(this.#cache.children)
  }

  /** The error that keeps this view from following the servers, or null. The view then keeps its last value. */
  get failure(): unknown {
    return this.#cache.failure
  }

  /** Waits until all reports have been read once. */
  async ready(options?: WaitOptions): Promise<ReadonlyMap<string, WorkerProgress>> {
    const { children } = await this.#cache.ready(options)
    return decodeAll(children)
  }

  /** Yields the current reports, and again after each change. */
  async *changes(options?: AbortSignal | FollowOptions): AsyncGenerator<ReadonlyMap<string, WorkerProgress>, void, undefined> {
    for await (const { children } of this.#cache.changes(options)) yield decodeAll(children)
  }

  close(options?: CleanupOptions): Promise<void> {
    return this.#cache.close(options)
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}

function encode({ done = 0, total = null, message = '' }: Partial<Progress> = {}): Uint8Array {
  return encodeJson({ done, total, message })
}

/** A node keeps its value until it changes, so a new view decodes only the new reports. */
const decoded = new WeakMap<NodeValue, WorkerProgress | null>()

function decodeAll(children: ReadonlyMap<string, NodeValue>): ReadonlyMap<string, WorkerProgress> {
  const workers = withJson(new Map<string, WorkerProgress>())
  for (const [name, value] of children) {
    const progress = decoded.get(value) ?? decode(value)
    decoded.set(value, progress)
    if (progress !== null) workers.set(name, progress)
  }
  return workers
}

function decode({ data, stat }: NodeValue): WorkerProgress | null {
  try {
    const value = decodeJson(data)
    if (typeof value !== 'object' || value === null) return null
    const { done, total, message } = value as Readonly<Partial<Record<keyof Progress, unknown>>>
    if (typeof done !== 'number' || (total !== null && typeof total !== 'number')) return null
    return { done, total, message: typeof message === 'string' ? message : '', reportedMs: stat.mtime }
  } catch {
    // Not JSON, so not a report.
    return null
  }
}
