import { type Session, type SessionTracker, type Steps, YIELD_TO_EVENT_LOOP } from '@tskeeper/core'
import type { ClientConnection } from '../connections/listener/client-connection.ts'
import type { Clock, TimerHandle, Timers } from '../runtime/runtime.ts'
import { Scheduler, type Task, TaskPriority } from '../runtime/scheduler.ts'
import type { SessionJournal } from './session-journal.ts'

/**
 * The maximum number of sessions that expire per turn. Thousands can be due together, and the scheduler's time budget cannot
 * limit them because most of their work happens later.
 */
const ENDED_PER_TURN = 50

/** Expires the sessions of a tracker. It uses a single timer, set for the session that is due first. */
export class SessionExpiry {
  /** Returns the monotonic time before which no session may expire. */
  expiresFromMs: () => number = () => 0
  /** Calls `done` when the tracker knows of all activity so far. */
  afterReports: (done: () => void) => void = (done) => done()
  /** Returns how many more sessions may expire now. The code that sets this callback must call `reschedule` when the number grows. */
  available: () => number = () => Number.POSITIVE_INFINITY
  /** True between `start` and `stop`. */
  isRunning = false
  private readonly tracker: SessionTracker<ClientConnection>
  private readonly clock: Clock
  private readonly timers: Timers
  private readonly onExpired: (session: Session<ClientConnection>, nowMs: number) => void
  private readonly journal: SessionJournal | null
  private task: Task | null = null
  private timer: TimerHandle | null = null
  /** The monotonic time for which the timer is set; Infinity if there is no timer. */
  private timerDueMs = Number.POSITIVE_INFINITY

  constructor(
    tracker: SessionTracker<ClientConnection>,
    clock: Clock,
    timers: Timers,
    onExpired: (session: Session<ClientConnection>, nowMs: number) => void,
    journal: SessionJournal | null = null,
  ) {
    this.tracker = tracker
    this.clock = clock
    this.timers = timers
    this.onExpired = onExpired
    this.journal = journal
  }

  start(): void {
    this.isRunning = true
    this.reschedule()
  }

  stop(): void {
    this.isRunning = false
    this.timer?.cancel()
    this.timerDueMs = Number.POSITIVE_INFINITY
  }

  /** Sets the timer to an earlier time if this session is due before it fires. */
  watch(session: Session<ClientConnection>): void {
    this.schedule(this.tracker.expiryMs(session))
  }

  /** Sets the timer to an earlier time if any session is due before it fires. */
  reschedule(): void {
    this.schedule(this.tracker.nextExpiryMs())
  }

  /** Ensures that `expire` runs no later than `dueMs`. */
  private schedule(dueMs: number): void {
    if (!this.isRunning || dueMs >= this.timerDueMs) return
    const { clock, timers } = this
    this.timer?.cancel()
    this.timerDueMs = dueMs
    const setForMs = Math.max(dueMs, clock.monotonicMs() + 1)
    this.timer = timers.after(setForMs - clock.monotonicMs(), () => {
      this.journal?.recordDelay(clock.monotonicMs() - setForMs)
      this.timer = null
      this.timerDueMs = Number.POSITIVE_INFINITY
      const firedMs = clock.monotonicMs()
      // The task starts after the event loop has read the sockets, so pings that have already arrived still count.
      this.afterReports(() => {
        if (!this.task?.isActive) this.task = Scheduler.of({ clock, timers }).run(this.expire(firedMs), TaskPriority.HIGH)
      })
    })
  }

  /** Expires only the sessions that were due at `firedMs`, because later client activity may be unreported after a process pause. */
  private *expire(firedMs: number): Steps {
    while (this.isRunning && this.available() > 0) {
      const nowMs = this.clock.monotonicMs()
      const fromMs = this.expiresFromMs()
      if (nowMs < fromMs) return this.schedule(fromMs)
      // Mark a session as closing only when submitting its closeSession, because a handshake for that session waits only for that write.
      for (const session of this.tracker.expired(firedMs, Math.min(ENDED_PER_TURN, this.available())))
        if (this.isRunning) this.onExpired(session, nowMs)
      if (this.tracker.nextExpiryMs() > firedMs) return this.reschedule()
      yield YIELD_TO_EVENT_LOOP
    }
  }
}
