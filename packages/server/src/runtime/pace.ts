import { setImmediate } from 'node:timers'
import { Ring } from '@tskeeper/protocol/basics'

/**
 * Lets only so many of some costly thing happen in one turn of the event loop. When a network breaks or a deployment ends, tens of thousands of
 * connections close together, and each takes several system calls.
 */
export class Pace {
  private readonly countMax: number
  private readonly waiting = new Ring<() => void>()
  /** In this turn. */
  private count = 0
  private readonly nextTurn = (): void => {
    this.count = 0
    while (this.waiting.size > 0 && this.count < this.countMax) {
      this.note()
      this.waiting.shift()?.()
    }
  }

  constructor(countMax: number) {
    this.countMax = countMax
  }

  /** `run` would not call its action at once. */
  get isBehind(): boolean {
    return this.count >= this.countMax || this.waiting.size > 0
  }

  /** Calls `action` at once or in a later turn, in the order of the calls. */
  run(action: () => void): void {
    if (this.isBehind) {
      this.waiting.push(action)
      return
    }
    this.note()
    action()
  }

  private note(): void {
    if (this.count++ === 0) setImmediate(this.nextTurn)
  }
}
