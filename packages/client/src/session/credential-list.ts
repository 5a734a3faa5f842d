import { Op, Xid } from '@tskeeper/protocol'
import { encodeText } from '../data-encoding.ts'
import { ZooKeeperError } from '../errors.ts'
import type { AuthCredentials } from '../options.ts'
import type { Connection } from './connection.ts'

/** A credential, and the calls that wait until a server has accepted it. */
interface Entry {
  readonly scheme: string
  readonly auth: Uint8Array
  readonly waiters: { readonly resolve: () => void; readonly reject: (error: Error) => void }[]
}

/**
 * A client's credentials. Servers forget them when a connection closes, so each new connection sends them all again, in order and
 * before any request.
 */
export class CredentialList {
  readonly #entries: Entry[] = []
  /** Sent on the current connection and awaiting a reply. Replies arrive in order. */
  #unanswered: Entry[] = []
  /** How many credentials sent by `present` await a reply. `accepted` waits only for these, so it runs before any request completes. */
  #presentedCount = 0
  /** The entries that `presentNames` has sent on the current connection. */
  #sentNames: readonly Entry[] = []
  #accepted: (() => void) | null = null

  constructor(credentials: readonly AuthCredentials[]) {
    for (const each of credentials) this.#entries.push(entryOf(each))
  }

  get credentials(): readonly AuthCredentials[] {
    return this.#entries
  }

  /** The credentials that name the ensemble which the client expects. */
  get ensembleNames(): readonly AuthCredentials[] {
    return this.#entries.filter(isEnsembleName)
  }

  /** Sends the ensemble's names, if any, on a new connection. A server of another ensemble disconnects without a reply. */
  presentNames(connection: Connection, accepted: () => void): void {
    this.#sentNames = this.#entries.filter(isEnsembleName)
    this.#present(connection, this.#sentNames, accepted)
  }

  /** Sends the other credentials, after the names were accepted. Calls `accepted` once the server has accepted all of them. */
  present(connection: Connection, accepted: () => void): void {
    const others = this.#entries.filter((entry) => !this.#sentNames.includes(entry))
    this.#present(connection, others, accepted)
  }

  #present(connection: Connection, entries: readonly Entry[], accepted: () => void): void {
    this.#unanswered = []
    this.#presentedCount = entries.length
    this.#accepted = accepted
    for (const entry of entries) this.#send(connection, entry)
    this.#notifyIfAccepted()
  }

  /** Adds a credential and settles with the server's reply. It is sent when `inTurn` calls `send`, or on the next connection. */
  add(credentials: AuthCredentials, inTurn: (send: (connection: Connection) => void) => void): Promise<void> {
    return new Promise((resolve, reject) => {
      const entry = entryOf(credentials)
      entry.waiters.push({ resolve, reject })
      this.#entries.push(entry)
      inTurn((connection) => this.#send(connection, entry))
    })
  }

  /** Handles the reply to the oldest unanswered credential. Returns false if the server refused it. */
  onReply(wireCode: number): boolean {
    const entry = this.#unanswered.shift()
    if (wireCode !== 0) return false
    if (this.#presentedCount > 0) this.#presentedCount--
    for (const waiter of entry?.waiters.splice(0) ?? []) waiter.resolve()
    this.#notifyIfAccepted()
    return true
  }

  /** Rejects all waiting calls because the session has ended. */
  failAll(error: ZooKeeperError): void {
    for (const entry of this.#entries) for (const waiter of entry.waiters.splice(0)) waiter.reject(error)
  }

  #notifyIfAccepted(): void {
    const accepted = this.#accepted
    if (accepted === null || this.#presentedCount > 0) return
    this.#accepted = null
    accepted()
  }

  #send(connection: Connection, entry: Entry): void {
    this.#unanswered.push(entry)
    connection.sendSpecial(Xid.auth, Op.auth, (out) => {
      out.writeInt(0)
      out.writeString(entry.scheme)
      out.writeBuffer(entry.auth)
    })
  }
}

function isEnsembleName({ scheme }: Entry): boolean {
  return scheme === 'ensemble'
}

function entryOf({ scheme, auth }: AuthCredentials): Entry {
  // Copy the bytes, because the caller may reuse the array before the next connection.
  return { scheme, auth: typeof auth === 'string' ? encodeText(auth) : Uint8Array.from(auth), waiters: [] }
}
