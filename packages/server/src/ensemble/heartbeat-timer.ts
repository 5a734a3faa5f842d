import type { Runtime, TimerHandle } from '../runtime/runtime.ts'

/**
 * A gap between heartbeats of more than this many intervals (1.5 ticks) counts as a process pause. Shorter gaps are harmless: by
 * default a session lasts at least two ticks, so the learners can still report their sessions in time.
 */
const LATE_BEATS = 3

interface HeartbeatDeps {
  readonly runtime: Pick<Runtime, 'clock' | 'timers'>
  readonly journal: { recordDelay(delayMs: number): void } | null
}

/** The timer that drives a role's state machine. It detects from late heartbeats that the process was paused. */
export class HeartbeatTimer {
  private readonly deps: HeartbeatDeps
  private readonly intervalMs: number
  private readonly beat: () => void
  private timer: TimerHandle | null = null
  /** The monotonic time of the last heartbeat. */
  private beatMs = 0
  private delayedMs = Number.NEGATIVE_INFINITY

  constructor(deps: HeartbeatDeps, intervalMs: number, beat: () => void) {
    this.deps = deps
    this.intervalMs = intervalMs
    this.beat = beat
  }

  start(): void {
    const { clock, timers } = this.deps.runtime
    this.beatMs = clock.monotonicMs()
    this.timer = timers.after(this.intervalMs, () => {
      this.recordDelay()
      this.delayedMs = this.lastDelayMs()
      this.start()
      this.beat()
    })
  }

  stop(): void {
    // After a pause, a closed link can end the role before the overdue timer fires.
    if (this.timer !== null) this.recordDelay()
    this.timer?.cancel()
    this.timer = null
  }

  /** Returns the monotonic time at which the last pause ended, or the current time if a heartbeat is overdue. */
  lastDelayMs(): number {
    const nowMs = this.deps.runtime.clock.monotonicMs()
    return nowMs - this.beatMs > this.intervalMs * LATE_BEATS ? nowMs : this.delayedMs
  }

  private recordDelay(): void {
    this.deps.journal?.recordDelay(this.deps.runtime.clock.monotonicMs() - this.beatMs - this.intervalMs)
  }
}
