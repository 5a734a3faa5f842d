import type { TestTime } from '@tskeeper/testing'
import { ManualTime } from './manual-time.ts'

/** Manually advanced time for a server on real sockets, so that tests do not depend on the machine's speed. */
export class SteppedTime implements TestTime {
  readonly clock: ManualTime = new ManualTime()
  readonly timers: TestTime['timers'] = {
    after: (delayMs, callback) => this.clock.after(delayMs, callback),
    soon: (callback) => {
      setImmediate(callback)
    },
  }

  /** Lets time pass and fires the timers that are due in it, each at its time. */
  async pass(durationMs: number): Promise<void> {
    const endMs = this.clock.passedMs + durationMs
    while (this.clock.step(endMs)) await turn()
  }
}

/** Resolves when the server has done the work that a timer postponed to the end of the turn. */
async function turn(): Promise<void> {
  for (let i = 0; i < 2; i++) await new Promise((resolve) => setImmediate(resolve))
}
