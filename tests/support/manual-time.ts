import type { Clock, TimerHandle, Timers } from '../../packages/protocol/src/basics/index.ts'

interface DueTimer {
  readonly dueMs: number
  readonly callback: () => void
}

/** 2023-11-14; any other time would do. */
const START_MS = 1_700_000_000_000

/** A clock and timers for the tests of all packages: time passes only when the test says so. */
export class ManualTime implements Clock, Timers {
  /** Milliseconds since the start. A test that changes them makes the clock jump: no timer fires. */
  passedMs = 0
  /** In the order in which they were set. */
  readonly #timers = new Set<DueTimer>()
  #soon: (() => void)[] = []

  nowMs(): number {
    return START_MS + this.passedMs
  }

  monotonicMs(): number {
    return this.passedMs
  }

  /** The number of timers that are set. */
  get timerCount(): number {
    return this.#timers.size
  }

  after(delayMs: number, callback: () => void): TimerHandle {
    const timer = { dueMs: this.passedMs + delayMs, callback }
    this.#timers.add(timer)
    return { cancel: () => this.#timers.delete(timer) }
  }

  soon(callback: () => void): void {
    this.#soon.push(callback)
  }

  /** Calls the callbacks that `soon` has collected, but not those that they add; false if there were none. */
  runSoon(): boolean {
    const callbacks = this.#soon
    this.#soon = []
    for (const callback of callbacks) callback()
    return callbacks.length > 0
  }

  /** Advances to the first timer due by `endMs` and fires it. If there is none, advances to `endMs` and returns false. */
  step(endMs: number): boolean {
    const timer = this.#firstDue(endMs)
    this.passedMs = Math.max(this.passedMs, timer?.dueMs ?? endMs)
    if (timer === null) return false
    this.#timers.delete(timer)
    timer.callback()
    return true
  }

  /** Calls the callbacks that `soon` has collected, and those that they add. */
  settle(): void {
    for (let round = 0; this.runSoon(); round++) if (round > 10_000) throw new Error('callbacks add others without an end')
  }

  /** Lets time pass and fires the timers that are due in it, each at its time. */
  advance(durationMs: number): void {
    const endMs = this.passedMs + durationMs
    do this.settle()
    while (this.step(endMs))
  }

  #firstDue(endMs: number): DueTimer | null {
    let first: DueTimer | null = null
    for (const timer of this.#timers) if (timer.dueMs <= endMs && (first === null || timer.dueMs < first.dueMs)) first = timer
    return first
  }
}
