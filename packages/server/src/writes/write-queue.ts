// The FIFO queue of writes that wait to be prepared. It is usually empty. Writes wait in four cases:
//
// - The writes in process are already as much work as one turn of the event loop can apply.
// - A long write is waiting or in process. It is prepared and applied in steps, with no other write in process.
// - A leader is about to restore a backup, or tests its disk for a reconfiguration.
// - A leader's log is too far behind those of its followers.

import { assert, Ring, type Steps, type TransactionPreparer } from '@tskeeper/core'
import { type Scheduler, type Task, TaskPriority } from '../runtime/scheduler.ts'
import type { OutstandingRequestView } from '../status/server-view.ts'

/** The total apply cost (`writeApplyCostOf`) of the short writes that one scheduler step prepares. */
const LOAD_PER_STEP = 128

export interface WaitingWrite {
  readonly sessionId: bigint
  readonly op: number
  readonly xid: number
  readonly arrivedMs: number
  /** The request's size if it counts as large, or else 0. */
  readonly largeBytes: number
  /** Prepares the write at once. It takes exactly one zxid. */
  readonly prepare: () => void
  /** Null if the write is always short. */
  readonly long: IncrementalPreparation | null
}

/** The alternative to `WaitingWrite.prepare` for a write that may be long. */
export interface IncrementalPreparation {
  /**
   * Whether the write is long. Called only when the write reaches the head of the queue, because earlier writes can still add
   * ephemeral nodes to a closing session.
   */
  readonly isNeeded: () => boolean
  readonly steps: () => Steps
}

export class WriteQueue {
  /** The total work of the writes that are prepared but not applied: see `writeApplyCostOf`. */
  load = 0
  readonly loadMax: number
  largeBytes = 0
  private readonly preparer: TransactionPreparer
  private readonly scheduler: Scheduler
  private task: Task | null = null
  private readonly waiting = new Ring<WaitingWrite>()
  /** The zxid that the last queued write will get. */
  private lastWaitingZxid = 0
  private isStopped = false
  private isHeld = false
  private isThrottled = false

  constructor(preparer: TransactionPreparer, scheduler: Scheduler, loadMax: number) {
    this.loadMax = loadMax
    this.preparer = preparer
    this.scheduler = scheduler
  }

  get size(): number {
    return this.waiting.size
  }

  /** True if a short write (one that needs no incremental preparation) may be prepared at once, without queueing. */
  get isOpen(): boolean {
    return this.waiting.size === 0 && this.load < this.loadMax && !this.isHeld && !this.isThrottled
  }

  /** The zxid that the last write has, or will have. */
  get lastZxid(): number {
    return this.waiting.size === 0 ? this.preparer.lastZxid : this.lastWaitingZxid
  }

  /** `largeBytes` of the write at the head of the queue, or 0 if the queue is empty. */
  get firstLargeBytes(): number {
    return this.waiting.size === 0 ? 0 : this.waiting.at(0).largeBytes
  }

  add(write: WaitingWrite): void {
    this.lastWaitingZxid = this.lastZxid + 1
    this.largeBytes += write.largeBytes
    this.waiting.push(write)
    this.wake()
  }

  /** Releases the budget of applied writes, and resumes preparing. */
  applied(load: number): void {
    this.load -= load
    assert(this.load >= 0, 'the applied load must not exceed the prepared load')
    this.wake()
  }

  /** Blocks or unblocks the preparation of further writes. Returns whether all earlier writes are applied. */
  hold(isHeld: boolean): boolean {
    this.isHeld = isHeld
    this.wake()
    return this.load === 0 && this.task?.isActive !== true
  }

  throttle(isThrottled: boolean): void {
    this.isThrottled = isThrottled
    this.wake()
  }

  private wake(): void {
    if (!this.task?.isActive && this.next() !== null) this.task = this.scheduler.run(this.prepareAll(), TaskPriority.HIGH)
  }

  /** Returns the first write if it may be prepared now, or else null. */
  private next(): WaitingWrite | null {
    const first = this.waiting.peek()
    if (first === null || this.isStopped || this.isHeld || this.isThrottled) return null
    const hasCapacity = first.long?.isNeeded() === true ? this.load === 0 : this.load < this.loadMax
    return hasCapacity ? first : null
  }

  private *prepareAll(): Steps {
    let loadBefore = this.load
    for (let write = this.next(); write !== null; write = this.next()) {
      const zxid = this.preparer.lastZxid + 1
      if (write.long?.isNeeded() === true) yield* write.long.steps()
      else write.prepare()
      assert(this.preparer.lastZxid === zxid, 'each write must take exactly one zxid')
      this.waiting.shift()
      this.largeBytes -= write.largeBytes
      if (this.load - loadBefore < LOAD_PER_STEP) continue
      yield
      loadBefore = this.load
    }
  }

  /** Drops the queued writes. A half-prepared write is completed first, so that the pending view can discard it. */
  stop(): void {
    this.isStopped = true
    this.task?.finish()
    this.waiting.clear()
    this.largeBytes = 0
  }

  *outstanding(nowMs: number): Generator<OutstandingRequestView> {
    for (let i = 0; i < this.waiting.size; i++) {
      const { sessionId, op, xid, arrivedMs } = this.waiting.at(i)
      yield { sessionId, opcode: op, cxid: xid, zxid: 0, path: null, ageMs: nowMs - arrivedMs }
    }
  }
}
