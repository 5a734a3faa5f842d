import { Ring } from '@tskeeper/core'

interface AppliedWaiter {
  readonly mark: number
  readonly done: () => void
}

/** Callbacks that wait until all earlier writes are applied. Usually empty. */
export class AppliedWriteWaiters {
  private readonly waiters = new Ring<AppliedWaiter>()

  get isEmpty(): boolean {
    return this.waiters.size === 0
  }

  /** `mark` is the sequence number of the last submitted write. It must not decrease from one call to the next. */
  add(mark: number, done: () => void): void {
    this.waiters.push({ mark, done })
  }

  /** Runs the callbacks that waited for writes up to `mark`. */
  reached(mark: number): void {
    for (let next = this.waiters.peek(); next !== null && next.mark <= mark; next = this.waiters.peek()) {
      this.waiters.shift()
      next.done()
    }
  }

  /** Drops all callbacks without running them. */
  clear(): void {
    this.waiters.clear()
  }
}
