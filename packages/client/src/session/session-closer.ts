// Carries out `close`. The request `closeSession` follows all other requests, and the client ends with its reply, or at the earliest
// deadline of all `close` calls.
//
// Without a connection the client ends at once, and its session expires. After an early move from a server that may be alive, it
// first waits for another server: giving up after a short stall would keep the session's locks for its whole timeout.

import { whenAborted } from '../abort-listeners.ts'
import type { Connection } from '../connection/connection.ts'
import { type AnyRequest, internalRequest } from '../connection/request.ts'
import { closeSession } from '../operations/session-operations.ts'
import { afterDeadline } from '../runtime/deadline.ts'
import type { ClientRuntime, TimerHandle } from '../runtime/runtime.ts'
import { type ClientState, isFinalState } from '../state.ts'
import type { SessionLiveness } from './session-liveness.ts'

/** The time that `close` has left once its signal is aborted. A shutdown often passes the signal that started it. */
const ABORTED_CLOSE_MS = 250

/**
 * How long after an early move `close` waits for a server. A client that stayed with its partitioned member would be disconnected this
 * much later, and could until then have ended its session once the partition healed.
 */
const EARLY_MOVE_CLOSE_MS = 8_000

/** How long `close` waits for a reply that may ask for a pin, before it sends `closeSession` all the same. */
const CLOSE_SILENCE_MS = 1_000

/** The part of the session that the closer uses. */
export interface SessionCloserOwner {
  readonly state: ClientState
  readonly lastZxid: bigint
  /** The current connection once it accepts requests, else null. */
  readonly readyConnection: Connection | null
  /** Sends the request, unless it or any earlier one must wait. Returns whether it did. */
  trySendLast(request: AnyRequest): boolean
  close(deadlineMs: number): Promise<void>
  /** Ends the client in the state `closed`. */
  finishClose(): void
}

export class SessionCloser {
  readonly #owner: SessionCloserOwner
  readonly #runtime: ClientRuntime
  readonly #liveness: SessionLiveness
  readonly #limits: TimerHandle[] = []
  #resolveEnded: () => void = () => undefined
  readonly #ended = new Promise<void>((resolve) => {
    this.#resolveEnded = resolve
  })
  #isClosing = false
  /** `closeSession`, until it is sent. */
  #request: AnyRequest | null = null
  #holdCount = 0
  /** Whether the server has been silent for too long to wait for its replies. */
  #isOverdue = false
  /** When the client left a server that may be alive, or null if it did not. */
  #movedEarlyMs: number | null = null

  constructor(owner: SessionCloserOwner, runtime: ClientRuntime, liveness: SessionLiveness) {
    this.#owner = owner
    this.#runtime = runtime
    this.#liveness = liveness
  }

  get isClosing(): boolean {
    return this.#isClosing
  }

  /** Whether `closeSession` waits to be sent. */
  get isUnsent(): boolean {
    return this.#request !== null
  }

  get #isOver(): boolean {
    return isFinalState(this.#owner.state)
  }

  /** Called for the first `close`. Its request follows the first `credentialCount` credentials. */
  begin(credentialCount: number): void {
    this.#isClosing = true
    const end = (): void => this.#owner.finishClose()
    const waitMs = this.#owner.readyConnection === null ? this.#serverWaitMs() : null
    if (this.#isOver || waitMs === 0) return end()
    this.#endUnlessConnectedAfter(waitMs)
    this.#request = internalRequest(closeSession, undefined, end, end)
    this.#request.credentialCount = credentialCount
    this.trySend()
    // The server may release our locks before the reply to `close` arrives.
    this.#liveness.beginClose()
  }

  /** Adds the limits of one `close` call, and resolves when the client has ended. */
  wait(deadlineMs: number | null, signal: AbortSignal | undefined): Promise<void> {
    const limit = this.#isOver ? null : afterDeadline(this.#runtime, deadlineMs, () => this.#owner.finishClose())
    if (limit !== null) this.#limits.push(limit)
    if (this.isUnsent && !this.#isOver)
      this.#sendIfSilentFor(Math.min(CLOSE_SILENCE_MS, (deadlineMs ?? Number.POSITIVE_INFINITY) / 2))
    const hurry = (): void => void this.#owner.close(ABORTED_CLOSE_MS)
    if (signal?.aborted === true) hurry()
    else if (!this.#isOver) this.#limits.push({ cancel: whenAborted(signal, hurry) })
    return this.#ended
  }

  /** Holds back `closeSession` until the returned function is called. */
  hold(): () => void {
    this.#holdCount++
    return () => {
      this.#holdCount--
      this.trySend()
    }
  }

  /** Sends `closeSession` if it is due, and no call needs the session any more. */
  trySend(): void {
    const request = this.#request
    const connection = this.#owner.readyConnection
    if (request === null || connection === null || this.#isOver) return
    connection.isLast = true
    if (this.#holdCount > 0 || (connection.mayNeedPin && !this.#isOverdue)) return
    if (this.#owner.trySendLast(request)) this.#request = null
  }

  /** Called when a connection has ended in what may have been an early move from a live server. */
  noteEarlyMove(): void {
    this.#movedEarlyMs = this.#runtime.clock.monotonicMs()
  }

  /** Called when a connection has ended otherwise, or a host refuses to connect: its server has stopped. */
  forgetEarlyMove(): void {
    this.#movedEarlyMs = null
  }

  /** Called when a connection has closed during `close`, in the given phase. Returns whether the client tries another server. */
  continuesAfter(phase: 'dialling' | 'naming' | 'adopted' | 'ready'): boolean {
    if (this.#movedEarlyMs === null) return false
    if (phase === 'dialling' || phase === 'naming') return true
    // Losing a server that had the session ends the client, unless `closeSession` still waited behind a write: a partitioned member
    // releases such a client, so that another server can close the session.
    if (phase === 'adopted' || !this.isUnsent) return false
    this.#endUnlessConnectedAfter(EARLY_MOVE_CLOSE_MS)
    return true
  }

  /** Called when the client has ended, for any reason. */
  end(): void {
    for (const limit of this.#limits.splice(0)) limit.cancel()
    this.#resolveEnded()
  }

  /** Few writes need a pin, so a silent server gets `closeSession` without their replies. It then releases the locks when it wakes. */
  #sendIfSilentFor(silenceMs: number): void {
    const { lastZxid } = this.#owner
    const timer = this.#runtime.timers.after(silenceMs, () => {
      if (!this.isUnsent) return
      if (this.#owner.lastZxid !== lastZxid) return this.#sendIfSilentFor(silenceMs)
      this.#isOverdue = true
      this.trySend()
    })
    this.#limits.push(timer)
  }

  #endUnlessConnectedAfter(waitMs: number | null): void {
    const wait = afterDeadline(this.#runtime, waitMs, () => this.#owner.readyConnection === null && this.#owner.finishClose())
    if (wait !== null) this.#limits.push(wait)
  }

  /** How long `close` may wait without a connection. */
  #serverWaitMs(): number {
    if (this.#movedEarlyMs === null || this.#owner.state !== 'suspended' || this.#liveness.isSuspect) return 0
    const leftMs = this.#movedEarlyMs + EARLY_MOVE_CLOSE_MS - this.#runtime.clock.monotonicMs()
    return Math.max(0, Math.min(leftMs, this.#liveness.leaseLeftMs))
  }
}
