// The life of one queue's index on a member.
//
//   state      the index                                    requests                    next
//   building   follows the tree, but may still lack jobs    are told to come again      ready, dropped
//   ready      has exactly the applied tree's jobs          are answered from it        dropped
//   dropped    is stale, and must not be read               build a new one if they can

import { assert } from '@tskeeper/core'
import type { ServedQueue } from './served-queue.ts'
import type { WorkerWaitQueue } from './worker-wait-queue.ts'

/** The approximate bytes of an empty index besides ten copies of its path, and of a job. */
const QUEUE_BYTES = 8192
const JOB_BYTES = 128
/** How long an unused index is worth keeping for each of its jobs. */
const KEEP_MS_PER_JOB = 10

export type IndexState = 'building' | 'ready' | 'dropped'

export class IndexUse {
  readonly queue: ServedQueue
  /** By whether their workers read ranks as times. Empty unless the index is ready. */
  readonly waitQueues: Map<boolean, WorkerWaitQueue> = new Map()
  /** When a request last asked for the index, on the monotonic clock. */
  usedMs: number
  /** What the budget is charged for it. 0 once it is dropped. */
  bytes = 0
  private current: IndexState = 'building'
  /** The directory's children when the build began. They count at once, so that a build for which there is no room never starts. */
  private readonly childCount: number

  constructor(queue: ServedQueue, childCount: number, nowMs: number) {
    this.queue = queue
    this.childCount = childCount
    this.usedMs = nowMs
  }

  get state(): IndexState {
    return this.current
  }

  get neededBytes(): number {
    return QUEUE_BYTES + 10 * this.queue.prefixes.entries.bytes.length + JOB_BYTES * this.jobCount
  }

  /** A long queue keeps its index longer, because its next user would wait for the build. */
  get keepMs(): number {
    return KEEP_MS_PER_JOB * this.jobCount
  }

  /** The index with the least worth gives way first. */
  get worth(): number {
    return this.usedMs + this.keepMs
  }

  private get jobCount(): number {
    assert(this.current !== 'dropped', 'a dropped index has no size')
    const { size } = this.queue.index
    return this.current === 'building' ? Math.max(size, this.childCount) : size
  }

  becomeReady(): void {
    assert(this.current === 'building', 'only an index that is building becomes ready')
    this.current = 'ready'
  }

  /** Its waiting workers are woken after `wakeDelayMs`, so that they look again. */
  becomeDropped(wakeDelayMs: number): void {
    assert(this.current !== 'dropped', 'an index is dropped once')
    this.current = 'dropped'
    this.bytes = 0
    for (const waitQueue of this.waitQueues.values()) waitQueue.close(wakeDelayMs)
    this.waitQueues.clear()
  }

  noteChange(): void {
    for (const waitQueue of this.waitQueues.values()) waitQueue.noteChange()
  }

  hasWaiters(): boolean {
    return this.waitQueues.values().some((waitQueue) => waitQueue.hasWaiters())
  }
}
