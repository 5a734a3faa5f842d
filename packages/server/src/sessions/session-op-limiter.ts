import type { WritePath } from '../writes/write-path.ts'

/**
 * Limits the connect requests or session expiries in progress. Thousands can arrive at once, and write backpressure does not cover them.
 * Each one counts until the leader has processed it, even if its client has given up.
 */
export class SessionOpLimiter {
  private readonly writes: Pick<WritePath, 'whenApplied'>
  private readonly size: () => number
  private readonly onCapacity: () => void
  private inProcess = { count: 0 }
  /** The number of operations that have finished so far. */
  doneCount = 0

  constructor(writes: Pick<WritePath, 'whenApplied'>, size: () => number, onCapacity: () => void) {
    this.writes = writes
    this.size = size
    this.onCapacity = onCapacity
  }

  get count(): number {
    return this.inProcess.count
  }

  get available(): number {
    return Math.ceil(this.size()) - this.inProcess.count
  }

  /** Counts one operation until it is applied. Call right after submitting it. */
  add(): void {
    const { inProcess } = this
    inProcess.count++
    this.writes.whenApplied(() => {
      inProcess.count--
      this.doneCount++
      this.onCapacity()
    })
  }

  /** Forgets the work that a lost leader may never finish. */
  clear(): void {
    this.inProcess = { count: 0 }
  }
}
