import type { ClientRuntime, TimerHandle } from '../runtime/runtime.ts'

/**
 * Estimates by the client's own clock whether the session is still alive.
 *
 * A server counts the session timeout from the last message that it received, which is no older than the last answered request.
 * Once a full timeout has passed since that request was sent, the session may have expired and is called *suspect*.
 */
export class SessionLiveness {
  readonly #runtime: ClientRuntime
  readonly #notify: (isSuspect: boolean) => void
  #timer: TimerHandle | null = null
  #confirmedMs = 0
  #timeoutMs = 0
  /** Whether there is a session. */
  #isActive = false
  /** Whether the listeners know that the session is suspect. */
  #isNotified = false
  /** Whether the client has asked a server to end the session. */
  #isClosing = false

  constructor(runtime: ClientRuntime, notify: (isSuspect: boolean) => void) {
    this.#runtime = runtime
    this.#notify = notify
  }

  /** Each call reads the clock, so the answer is right even if timers are late because the program was busy. */
  get isSuspect(): boolean {
    return this.#isActive && (this.#isClosing || this.#remainingMs() <= 0)
  }

  /** The time until the session becomes suspect; Infinity if there is no session to lose. */
  get leaseLeftMs(): number {
    return this.#isActive && !this.isSuspect ? this.#remainingMs() : Number.POSITIVE_INFINITY
  }

  /** Called when a server has granted the session with this timeout. */
  begin(timeoutMs: number): void {
    // Cancel the running timer if this server granted a shorter timeout, because the timer would fire too late.
    if (timeoutMs < this.#timeoutMs) this.end()
    this.#timeoutMs = timeoutMs
    this.#isActive = true
    if (!this.isSuspect) this.#clear()
    this.#scheduleCheck()
  }

  /** Records that a server received a message from the client at this time or later. */
  confirm(monotonicMs: number): void {
    if (monotonicMs <= this.#confirmedMs) return
    this.#confirmedMs = monotonicMs
    if (this.#isNotified && !this.isSuspect) this.#clear()
  }

  /**
   * Marks the session as suspect when the client asks to close it, because the server ends the session before the client gets the
   * reply.
   */
  beginClose(): void {
    this.#isClosing = true
    if (!this.#isActive || this.#isNotified) return
    this.#isNotified = true
    this.#notify(true)
  }

  /** The session is over. */
  end(): void {
    this.#isActive = false
    this.#timer?.cancel()
    this.#timer = null
  }

  #remainingMs(): number {
    return this.#confirmedMs + this.#timeoutMs - this.#runtime.clock.monotonicMs()
  }

  #clear(): void {
    if (!this.#isNotified) return
    this.#isNotified = false
    this.#notify(false)
    this.#scheduleCheck()
  }

  /**
   * Sets the timer that detects a suspect session. A confirmation does not reset the timer. Instead, the timer checks the clock
   * when it fires, and is set again for the remaining time.
   */
  #scheduleCheck(): void {
    if (this.#timer !== null || this.#isNotified) return
    const { timers } = this.#runtime
    // `soon` lets the client first read the answers that arrived while the program was busy.
    const timer = timers.after(Math.max(1, this.#remainingMs()), () => timers.soon(() => this.#check(timer)))
    this.#timer = timer
  }

  #check(timer: TimerHandle): void {
    if (this.#timer !== timer) return
    this.#timer = null
    if (this.#isNotified) return
    if (!this.isSuspect) return this.#scheduleCheck()
    this.#isNotified = true
    this.#notify(true)
  }
}
