// Virtual time. The world is a queue of events. An event starts when the previous one and all its promise callbacks are done. The
// clock jumps from one event to the next.

import { SeededRandom } from '@tskeeper/core'
import { DEFAULT_SCHEDULER_LIMITS, type SchedulerLimits } from '@tskeeper/server/internals'
import { EventQueue, type ScheduledEvent } from './event-queue.ts'

/** The wall clock at the start of every world, in milliseconds since 1970. */
export const WORLD_START_MS = 1_750_000_000_000

/** One run of a process, from its start to its end. */
export interface ProcessIncarnation {
  isAlive: boolean
  /** The machine of the process. */
  readonly name: string
}

/** The number of events scheduled per iteration of the real event loop. */
const TURNS_AHEAD = 32

export class World {
  readonly seed: number
  /** Virtual milliseconds since the start. */
  nowMs = 0
  /** The number of past events. */
  eventCount = 0
  /** The process that acts in the current event; null for an event of the world. At most one process acts in an event. */
  active: ProcessIncarnation | null = null
  /** Called after each event, when its promises have settled, to check conditions that must always hold. */
  afterEvent: () => void = () => {}
  /**
   * Called between two events with the time of the next one. If it returns a promise, `runUntil` waits for it and then asks again. So a
   * viewer can suspend a run without changing it.
   */
  hold: ((nextMs: number) => Promise<void> | null) | null = null
  /** Called with each error passed to `fail`. If it returns true, the error is ignored and the run continues. */
  intercept: (error: unknown) => boolean = () => false
  /** True during `interrupt`, while the I/O threads are suspended. */
  isInterrupted = false
  /** The limits of the servers that start from now on. */
  limits: SchedulerLimits = DEFAULT_SCHEDULER_LIMITS
  private readonly queue = new EventQueue()
  private readonly random: SeededRandom
  /** The exception of an event; it ends the run. */
  private failure: { readonly error: unknown } | null = null

  constructor(seed: number) {
    this.seed = seed
    this.random = new SeededRandom(seed)
  }

  /** Creates an independent generator, so that the draws of one part do not change those of another. */
  forkRandom(): SeededRandom {
    return new SeededRandom(this.random.next32() * 2097152 + (this.random.next32() >>> 11))
  }

  /** Schedules an action in `delayMs`. */
  after(delayMs: number, action: () => void): ScheduledEvent {
    return this.queue.add(this.nowMs + Math.max(delayMs, 0), action)
  }

  /** Ends the run: `runUntil` throws this error. */
  fail(error: unknown): void {
    if (!this.intercept(error)) this.failure ??= { error }
  }

  /**
   * Lets time pass until `isDone`, which it calls after each event, or until `untilMs`. Returns whether `isDone` was true.
   * Rejects with the exception of an event.
   */
  runUntil(untilMs: number, isDone: () => boolean = () => false): Promise<boolean> {
    return new Promise((resolve, reject) => {
      let isOver = false
      const turn = (): void => {
        if (isOver) return
        try {
          const held = this.hold?.(Math.min(this.queue.peek()?.dueMs ?? untilMs, untilMs)) ?? null
          if (held !== null) {
            isOver = true
            resolve(held.then(() => this.runUntil(untilMs, isDone)))
            return
          }
          const outcome = this.turn(untilMs, isDone)
          if (outcome === null) return
          isOver = true
          resolve(outcome)
        } catch (error) {
          isOver = true
          reject(error)
        }
      }
      // Run each event in its own `setImmediate` callback, so that promise callbacks run between events.
      const schedule = (): void => {
        if (isOver) return
        for (let i = 0; i < TURNS_AHEAD; i++) setImmediate(turn)
        setImmediate(schedule)
      }
      schedule()
    })
  }

  /** Runs one event. Returns the result of `runUntil` if the run is over, otherwise null. */
  private turn(untilMs: number, isDone: () => boolean): boolean | null {
    if (this.eventCount > 0) this.afterEvent()
    if (this.failure !== null) throw this.failure.error
    if (isDone()) return true
    return this.step(untilMs) ? null : false
  }

  /**
   * Lets time pass in the middle of an event, as if its thread were preempted. Promise callbacks wait for the end of that event.
   */
  interrupt(durationMs: number): void {
    const { active } = this
    const untilMs = this.nowMs + durationMs
    this.isInterrupted = true
    try {
      while (this.step(untilMs));
    } catch (error) {
      // Fail the run instead of rethrowing, because the interrupted code must not catch another event's exception.
      this.fail(error)
    }
    this.isInterrupted = false
    this.active = active
  }

  /** Runs the next event. Returns false if none is due by `untilMs`. */
  step(untilMs: number): boolean {
    const event = this.queue.peek()
    if (event === null || event.dueMs > untilMs) {
      this.nowMs = Math.max(this.nowMs, untilMs)
      return false
    }
    this.queue.take()
    this.nowMs = event.dueMs
    this.eventCount++
    this.active = null
    this.happen(event)
    return true
  }

  private happen(event: ScheduledEvent): void {
    try {
      event.action?.()
    } catch (error) {
      // Ignore exceptions from a process that died in this event. Any other exception is a bug, even after a disk error: the
      // server must then shut down without throwing into the program that embeds it.
      if (this.active?.isAlive !== false) throw error
    }
  }
}
