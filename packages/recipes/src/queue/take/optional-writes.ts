// The writes of a job's end that must never keep it from ending: its new reason, the deletes of its old ones, and the reply to its caller.
// After a refusal, the next try goes without the write that may have caused it.

import { isZooKeeperError, TransactionError, type TransactionOperation } from '@tskeeper/client'
import { isQuotaOrMemoryError } from '../../session/retry.ts'
import { emptied, type ReplyWrite } from '../calls/reply.ts'

/** The node that stores why an attempt has failed. */
export interface Reason {
  readonly path: string
  readonly text: string
}

export class OptionalWrites {
  #reason: Reason | null
  #errorPaths: readonly string[]
  #reply: ReplyWrite | null

  constructor(reason: Reason | null, errorPaths: readonly string[], reply: ReplyWrite | null) {
    this.#reason = reason
    this.#errorPaths = errorPaths
    this.#reply = reply
  }

  /** Its node needs the job's ACL, so it is created with the job's successor, and is not among the `operations`. */
  get reason(): Reason | null {
    return this.#reason
  }

  get operations(): TransactionOperation[] {
    const deletions = this.#deletedPaths.map((path) => ({ type: 'delete', path }) as const)
    return this.#reply === null ? deletions : [...deletions, this.#reply]
  }

  /** Returns whether the error had a possible cause among these writes. `isDropped` says that the transaction may be too large. */
  leaveOutCause(error: unknown, isDropped: boolean): boolean {
    if (isDropped || isQuotaOrMemoryError(error) || isZooKeeperError(error, 'REQUEST_TOO_LARGE')) {
      if (this.leaveOutReason() || this.#emptyReply()) return true
    }
    return error instanceof TransactionError && this.#leaveOutAt(error.path)
  }

  /** Returns whether there was one. */
  leaveOutReason(): boolean {
    if (this.#reason === null) return false
    this.#reason = null
    return true
  }

  #emptyReply(): boolean {
    const empty = this.#reply && emptied(this.#reply)
    if (empty === null) return false
    this.#reply = empty
    return true
  }

  #leaveOutAt(failedPath: string | null): boolean {
    if (failedPath === this.#reply?.path) {
      this.#reply = null
      return true
    }
    if (!this.#deletedPaths.some((path) => path === failedPath)) return false
    this.#errorPaths = this.#errorPaths.filter((path) => path !== failedPath)
    return true
  }

  /** A new reason replaces the node at its own path. */
  get #deletedPaths(): readonly string[] {
    return this.#errorPaths.filter((path) => path !== this.#reason?.path)
  }
}
