// Connects a learner to its leader. It tries all addresses of the leader at the same time, each of them several times, because a server
// that has just won an election may not listen yet. The first pauses are short: usually the leader needs only milliseconds, and the
// ensemble cannot serve meanwhile. The first connection wins.

import type { MemberAddress } from '@tskeeper/core'
import { type ConnectionAttempt, type NetworkConnection, noopConnectionHandler } from '../../runtime/network.ts'
import type { Runtime, TimerHandle } from '../../runtime/runtime.ts'

/** The pauses between the attempts on one address. */
export interface ConnectRetryDelays {
  readonly longestMs: number
  /** Number of pauses; 0: only one attempt. */
  readonly count: number
}

const FIRST_PAUSE_MS = 5
/**
 * TCP retransmits an unanswered SYN at growing intervals, so it would notice a repaired network late. A new attempt therefore
 * starts at this interval. The first attempt continues, because a slow network may need longer.
 */
const FRESH_ATTEMPT_MS = 2000

export class LeaderConnector {
  private readonly runtime: Runtime
  private readonly deadlineMs: number
  private readonly pauses: ConnectRetryDelays
  private readonly done: (error: Error | null, connection: NetworkConnection | null) => void
  private readonly attempts = new Set<ConnectionAttempt>()
  private readonly waiting = new Set<TimerHandle>()
  private addressesLeft: number
  private isOver = false

  /** Stops after `limitMs`. Calls `done` once: with the connection, which still needs a handler, or with the last error. */
  constructor(
    runtime: Runtime,
    addresses: readonly MemberAddress[],
    limitMs: number,
    pauses: ConnectRetryDelays,
    done: (error: Error | null, connection: NetworkConnection | null) => void,
  ) {
    this.runtime = runtime
    this.deadlineMs = runtime.clock.monotonicMs() + limitMs
    this.pauses = pauses
    this.done = done
    this.addressesLeft = addresses.length
    for (const address of addresses) this.attempt(address, 1)
    this.repeatAttempts(addresses)
  }

  private attempt(address: MemberAddress, number: number): void {
    const timeoutMs = Math.max(this.deadlineMs - this.runtime.clock.monotonicMs(), 1)
    this.connect(address, timeoutMs, (error) => this.failed(address, number, error))
  }

  private repeatAttempts(addresses: readonly MemberAddress[]): void {
    this.after(FRESH_ATTEMPT_MS, () => {
      this.repeatAttempts(addresses)
      for (const address of addresses) this.connect(address, FRESH_ATTEMPT_MS, () => {})
    })
  }

  private connect({ host, quorumPort }: MemberAddress, timeoutMs: number, failed: (error: Error) => void): void {
    const options = { host, port: quorumPort, timeoutMs, noDelay: true, keepAlive: false }
    const attempt = this.runtime.network.connect(options, noopConnectionHandler, (error, connection) => {
      this.attempts.delete(attempt)
      if (connection !== null) this.take(connection)
      else failed(error ?? new Error('no connection'))
    })
    this.attempts.add(attempt)
  }

  private take(connection: NetworkConnection): void {
    if (this.isOver) {
      connection.destroy()
      return
    }
    this.cancel()
    this.done(null, connection)
  }

  private failed(address: MemberAddress, number: number, error: Error): void {
    if (this.isOver) return
    const pauseMs = Math.min(FIRST_PAUSE_MS * 2 ** (number - 1), this.pauses.longestMs)
    const isLate = this.runtime.clock.monotonicMs() + pauseMs >= this.deadlineMs
    if (number > this.pauses.count || isLate) {
      this.addressesLeft--
      if (this.addressesLeft > 0) return
      this.cancel()
      this.done(error, null)
      return
    }
    this.after(pauseMs, () => this.attempt(address, number + 1))
  }

  private after(pauseMs: number, action: () => void): void {
    const pause = this.runtime.timers.after(pauseMs, () => {
      this.waiting.delete(pause)
      action()
    })
    this.waiting.add(pause)
  }

  /** Stops without calling `done`. */
  cancel(): void {
    this.isOver = true
    for (const attempt of this.attempts) attempt.cancel()
    for (const pause of this.waiting) pause.cancel()
  }
}
