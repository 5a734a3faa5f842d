// A clock, timers and randomness that the test controls.

import type { Clock, Random, TimerHandle, Timers } from '../../packages/protocol/src/basics/index.ts'

export class ManualClock implements Clock {
  wallMs = 1_700_000_000_000
  steadyMs = 0

  nowMs(): number {
    return this.wallMs
  }

  monotonicMs(): number {
    return this.steadyMs
  }

  advance(durationMs: number): void {
    this.wallMs += durationMs
    this.steadyMs += durationMs
  }
}

export class ManualTimers implements Timers {
  private readonly waiting: (() => void)[] = []

  after(_delayMs: number, callback: () => void): TimerHandle {
    this.waiting.push(callback)
    return {
      cancel: () => {
        const index = this.waiting.indexOf(callback)
        if (index >= 0) this.waiting.splice(index, 1)
      },
    }
  }

  soon(callback: () => void): void {
    this.waiting.push(callback)
  }

  /** Runs one turn of the event loop, and returns the number of callbacks that it ran. */
  turn(): number {
    const callbacks = this.waiting.splice(0)
    for (const callback of callbacks) callback()
    return callbacks.length
  }

  /** Runs turns until no callback is left. */
  run(): void {
    for (let callback = this.waiting.shift(); callback !== undefined; callback = this.waiting.shift()) callback()
  }
}

/** Always gives the same fraction. */
export class FixedRandom implements Random {
  readonly fraction: number

  constructor(fraction = 0) {
    this.fraction = fraction
  }

  next(): number {
    return this.fraction
  }

  below(limit: number): number {
    return Math.floor(this.fraction * limit)
  }

  secretBytes(count: number): Uint8Array {
    return new Uint8Array(count).fill(this.below(256))
  }
}
