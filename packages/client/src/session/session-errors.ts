// Records whether a call has told the program that a session is lost, or may be. A lock need not report that loss a second time.

import { makeRethrow, type Rethrow } from '../caller-stack.ts'
import type { ZooKeeperError } from '../errors.ts'

/** What the program knows about one session. */
export interface SessionReport {
  /** Whether a call of the program has rejected because this session has expired, or for an outage that has not ended. */
  isLossReported: boolean
}

interface ErrorObserver {
  note(error: ZooKeeperError): void
}

export class SessionErrors {
  /** The rejection handler for the public methods of this session's clients and recipes. */
  readonly rethrow: Rethrow = makeRethrow((error) => this.#noteCallError(error))
  /** Observes the requests whose errors go to the library. A reply can show an expiry before the session's state does. */
  readonly ofLibrary: ErrorObserver = { note: (error) => this.#noteRequestError(error) }
  /** Observes the requests whose errors go straight to the program. */
  readonly ofProgram: ErrorObserver = {
    note: (error) => {
      this.#noteRequestError(error)
      this.#noteCallError(error)
    },
  }
  readonly #session: { readonly isSuspect: boolean }
  #current: SessionReport = { isLossReported: false }
  /** The latest session that is known to have expired. A call that failed in it may reject only when the next one has begun. */
  #expired: SessionReport | null = null

  constructor(session: { readonly isSuspect: boolean }) {
    this.#session = session
  }

  get current(): SessionReport {
    return this.#current
  }

  /** The session has outlived an outage, so the errors of that outage have reported no loss. */
  noteSurvival(): void {
    if (this.#current !== this.#expired) this.#current.isLossReported = false
  }

  noteExpiry(): void {
    this.#expired = this.#current
  }

  /** Call when the expired session's requests have failed, and the client starts a new session. */
  noteRenewal(): void {
    this.#current = { isLossReported: false }
  }

  #noteRequestError({ code }: ZooKeeperError): void {
    if (code === 'SESSION_EXPIRED') this.noteExpiry()
  }

  #noteCallError({ code }: ZooKeeperError): void {
    if (code === 'SESSION_EXPIRED' && this.#expired !== null) this.#expired.isLossReported = true
    if (code === 'CONNECTION_LOSS' && this.#session.isSuspect) this.#current.isLossReported = true
  }
}
