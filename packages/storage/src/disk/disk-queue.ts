// Node's thread pool has four threads by default, and each call to a hung disk blocks one. So a directory's background jobs share a queue,
// which makes one call at a time and leaves the other threads for writing the log and the epoch files.

import { Ring } from '@tskeeper/protocol/basics'
import type { Done } from './disk.ts'
import { type DiskCall, type DiskJob, performDiskCall, runBlocking, runNonBlocking } from './disk-job.ts'

export class DiskQueue {
  /** The queued disk calls, at most one per job. To bound the queue, start a periodic job only when its previous run has ended. */
  private readonly waiting = new Ring<() => void>()
  private isBusy = false

  get size(): number {
    return this.waiting.size
  }

  /** Once `isCancelled`, the job is dropped: it makes no further call, its `finally` blocks do not run, and `done` is not called. */
  run<T>(job: DiskJob<T>, done: Done<T> = () => {}, isCancelled: () => boolean = () => false): void {
    runNonBlocking(job, done, (call, onResult) => {
      this.waiting.push(() => {
        if (!isCancelled()) this.begin(call, (...outcome) => isCancelled() || onResult(...outcome))
      })
      this.advance()
    })
  }

  promise<T>(job: DiskJob<T>): Promise<T> {
    return new Promise((resolve, reject) =>
      this.run(job, (error, result) => (error === null ? resolve(result as T) : reject(error))),
    )
  }

  private begin(call: DiskCall, onResult: Done): void {
    this.isBusy = true
    runNonBlocking(performDiskCall(call), (...outcome) => {
      this.isBusy = false
      onResult(...outcome)
      this.advance()
    })
  }

  private advance(): void {
    while (!this.isBusy && this.waiting.size > 0) this.waiting.shift()?.()
  }
}

/** Makes a job count as one call, so that a queue neither interrupts nor cancels it once it has begun. */
export function uninterruptible<T>(job: DiskJob<T>): DiskJob<T> {
  return performDiskCall({ now: () => runBlocking(job), later: (done) => runNonBlocking(job, done) })
}
