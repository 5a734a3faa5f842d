// Counts the calls that have told the program that its session is lost, or may be. A lock need not report that loss a second time.

import { makeRethrow, type Rethrow } from '../caller-stack.ts'
import type { ZooKeeperError } from '../errors.ts'

export class SessionErrors {
  count = 0
  /** The rejection handler for the public methods of this session's clients and recipes. */
  readonly rethrow: Rethrow = makeRethrow((error) => this.note(error))
  readonly #session: { readonly isSuspect: boolean }

  constructor(session: { readonly isSuspect: boolean }) {
    this.#session = session
  }

  /** A call of the program rejects with this error. */
  note({ code }: ZooKeeperError): void {
    if (code === 'SESSION_EXPIRED' || (code === 'CONNECTION_LOSS' && this.#session.isSuspect)) this.count += 1
  }
}
