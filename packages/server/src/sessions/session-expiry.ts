import { type Session, type SessionTracker, type Steps, YIELD_TO_EVENT_LOOP } from '@tskeeper/core'
import type { ClientConnection } from '../connections/listener/client-connection.ts'
import type { IoThreads } from '../connections/threads/io-threads.ts'
import type { TimerHandle } from '../runtime/runtime.ts'
import { type EventLoop, Scheduler, type Task, TaskPriority } from '../runtime/scheduler.ts'
import type { SessionJournal } from './session-journal.ts'

/**
 * The maximum number of sessions that expire per turn. Thousands can be due together, and the scheduler's time budget cannot
 * limit them because most of their work happens later.
 */
const ENDED_PER_TURN = 50

export interface SessionExpiryDeps {
  readonly tracker: SessionTracker<ClientConnection>
  readonly runtime: EventLoop
  /** Each expiry waits for the I/O threads' activity reports, which may be late after a process pause. Null without I/O threads. */
  readonly threads: Pick<IoThreads, 'afterReports'> | null
  readonly journal: SessionJournal | null
  /** Returns how many more sessions may expire now. The owner must call `reschedule` when the number grows. */
  readonly available: () => number
  readonly onExpired: (session: Session<ClientConnection>, nowMs: number) => void
}

/** Expires the sessions of a tracker. It uses a single timer, set for the session that is due first. */
export class SessionExpiry {
  /** True between `start` and `stop`. */
  isRunning = false
  private readonly deps: SessionExpiryDeps
  private expiresFromMs: () => number = () => 0
  private task: Task | null = null
  private timer: TimerHandle | null = null
  /** The monotonic time for which the timer is set; Infinity if there is no timer. */
  private timerDueMs = Number.POSITIVE_INFINITY

  constructor(deps: SessionExpiryDeps) {
    this.deps = deps
  }

  /** `expiresFromMs` returns the monotonic time before which no session may expire. */
  start(expiresFromMs: () => number = () => 0): void {
    this.expiresFromMs = expiresFromMs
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
    this.schedule(this.deps.tracker.expiryMs(session))
  }

  /** Sets the timer to an earlier time if any session is due before it fires. */
  reschedule(): void {
    this.schedule(this.deps.tracker.nextExpiryMs())
  }

  /** Ensures that `expire` runs no later than `dueMs`. */
  private schedule(dueMs: number): void {
    if (!this.isRunning || dueMs >= this.timerDueMs) return
    const { runtime, threads, journal } = this.deps
    const { clock, timers } = runtime
    this.timer?.cancel()
    this.timerDueMs = dueMs
    const setForMs = Math.max(dueMs, clock.monotonicMs() + 1)
    this.timer = timers.after(setForMs - clock.monotonicMs(), () => {
      journal?.recordDelay(clock.monotonicMs() - setForMs)
      this.timer = null
      this.timerDueMs = Number.POSITIVE_INFINITY
      const firedMs = clock.monotonicMs()
      // The task starts after the event loop has read the sockets, so pings that have already arrived still count.
      const run = (): void => {
        if (!this.task?.isActive) this.task = Scheduler.of(runtime).run(this.expire(firedMs), TaskPriority.HIGH)
      }
      if (threads === null) run()
      else threads.afterReports(run)
    })
  }

  /** Expires only the sessions that were due at `firedMs`, because later client activity may be unreported after a process pause. */
  private *expire(firedMs: number): Steps {
    const { tracker, runtime, available, onExpired } = this.deps
    while (this.isRunning && available() > 0) {
      const nowMs = runtime.clock.monotonicMs()
      const fromMs = this.expiresFromMs()
      if (nowMs < fromMs) return this.schedule(fromMs)
      // Mark a session as closing only when submitting its closeSession, because a handshake for that session waits only for that write.
      for (const session of tracker.expired(firedMs, Math.min(ENDED_PER_TURN, available())))
        if (this.isRunning) onExpired(session, nowMs)
      if (tracker.nextExpiryMs() > firedMs) return this.reschedule()
      yield YIELD_TO_EVENT_LOOP
    }
  }
}
