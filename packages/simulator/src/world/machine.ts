// A machine with its clock and its process. After a crash, the process never gets a callback again. A pause (SIGSTOP, garbage
// collection, VM migration) delays all events until it ends.

import type { SeededRandom } from '@tskeeper/core'
import { type ProcessIncarnation, WORLD_START_MS, type World } from './world.ts'

export type { ProcessIncarnation } from './world.ts'

export interface VirtualTimerHandle {
  cancel(): void
}

export class Machine {
  readonly world: World
  /** The name of the machine in messages, and its permanent address. It may also lease one from the `AddressPool`. */
  readonly name: string
  readonly address: string
  readonly random: SeededRandom
  /** The speed of this machine's clock: its milliseconds for each millisecond of the world. */
  clockRate = 1
  /** The error of the wall clock, in milliseconds. */
  wallOffsetMs = 0
  incarnation: ProcessIncarnation
  /** The world's time at which the main thread returns from its blocking calls. Nothing that it sends leaves earlier. */
  blockedUntilMs = 0
  /** Whether a fault has paused the process, as opposed to a blocking call of its own. */
  isFrozen = false
  /** How long a CPU limit stops the process at a time; 0 without a limit. */
  stallMs = 0
  private isStalled = false
  private paused: 'process' | 'main-thread' | null = null
  private held: { readonly incarnation: ProcessIncarnation; readonly action: () => void }[] = []

  constructor(world: World, name: string, address: string) {
    this.world = world
    this.name = name
    this.address = address
    this.random = world.forkRandom()
    this.incarnation = { isAlive: false, name }
  }

  get isUp(): boolean {
    return this.incarnation.isAlive
  }

  get isHeldUp(): boolean {
    return this.paused !== null || this.isStalled
  }

  /** A view of this machine for its I/O threads, which keep running while only the main thread is paused. */
  forThreads(): Machine {
    return Object.create(this, { isHeldUp: { get: () => this.paused === 'process' || this.isStalled } })
  }

  /** Starts a new process, which is the active one for the rest of this event. */
  boot(): ProcessIncarnation {
    this.incarnation = { isAlive: true, name: this.name }
    this.world.active = this.incarnation
    return this.incarnation
  }

  /** Ends the process: it gets no more callbacks. */
  kill(): void {
    this.incarnation.isAlive = false
    this.paused = null
    this.isFrozen = false
    this.blockedUntilMs = 0
    this.held = []
  }

  pause(what: 'process' | 'main-thread' = 'process'): void {
    if (this.isUp) this.paused = what
    this.isFrozen = this.isUp
  }

  /** Simulates a blocking call on the main thread. The rest of the turn runs at once, but takes effect after `durationMs`. */
  block(durationMs: number): void {
    const { world } = this
    const untilMs = Math.max(this.blockedUntilMs, world.nowMs) + durationMs
    this.blockedUntilMs = untilMs
    if (this.isUp) this.paused = 'main-thread'
    world.after(untilMs - world.nowMs, () => {
      if (this.blockedUntilMs === untilMs) this.resume()
    })
  }

  /** Delivers all delayed events in their order. */
  resume(): void {
    if (this.paused === null) return
    this.paused = null
    this.isFrozen = false
    this.release()
  }

  /** Simulates a CPU limit (the fault `throttle`), which persists across restarts. Returns a function that lifts the limit. */
  throttle(runMs: number, stallMs: number): () => void {
    this.stallMs = stallMs
    const toggle = (): void => {
      this.isStalled = !this.isStalled && this.stallMs > 0
      if (!this.isHeldUp) this.release()
      if (this.stallMs > 0) this.world.after(this.isStalled ? stallMs : runMs, toggle)
    }
    toggle()
    return () => (this.stallMs = 0)
  }

  private release(): void {
    const held = this.held
    this.held = []
    // Each event gets a turn of its own, so that its promises settle before the next one, as in a process that was never paused.
    for (const { incarnation, action } of held) this.world.after(0, () => this.deliver(incarnation, action))
  }

  /** Runs an action in a process, now or after its pause. Does nothing if the process is dead. */
  deliver(incarnation: ProcessIncarnation, action: () => void): void {
    if (!incarnation.isAlive) return
    if (this.isHeldUp) {
      this.held.push({ incarnation, action })
      return
    }
    this.world.active = incarnation
    action()
  }

  monotonicMs(): number {
    return this.world.nowMs * this.clockRate
  }

  wallMs(): number {
    return Math.floor(WORLD_START_MS + this.wallOffsetMs + this.world.nowMs * this.clockRate)
  }

  /** Calls back in the current process, after `delayMs` on the machine's own clock. */
  after(delayMs: number, callback: () => void): VirtualTimerHandle {
    const { incarnation } = this
    let isCancelled = false
    const fire = (): void => {
      if (!isCancelled) callback()
    }
    const event = this.world.after(delayMs / this.clockRate, () => this.deliver(incarnation, fire))
    return {
      cancel: () => {
        isCancelled = true
        event.action = null
      },
    }
  }
}
