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
 * A client's credentials. Servers forget them when a connection closes, so each new connection sends them all again, in order. A
 * credential follows the unanswered calls that were made before its `addAuth`, so that it cannot change their permissions or ACLs.
 */
export class CredentialList {
  readonly #entries: Entry[] = []
  /** Sent on the current connection and awaiting a reply. Replies arrive in order. */
  #unanswered: Entry[] = []
  /** How many credentials sent by `present` await a reply. `accepted` waits only for these, so it runs before any request completes. */
  #presentedCount = 0
  /** The entries that `presentNames` has sent on the current connection. */
  #sentNames: readonly Entry[] = []
  /** How many of the entries the current connection has sent, from the first on. */
  #sentCount = 0
  #accepted: (() => void) | null = null

  constructor(credentials: readonly AuthCredentials[]) {
    for (const each of credentials) this.#entries.push(entryOf(each))
  }

  get credentials(): readonly AuthCredentials[] {
    return this.#entries
  }

  get count(): number {
    return this.#entries.length
  }

  get sentCount(): number {
    return this.#sentCount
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

  /** Sends the first `count` credentials, after the names were accepted. Calls `accepted` once the server has accepted all of them. */
  present(connection: Connection, count: number, accepted: () => void): void {
    this.#sentCount = 0
    this.#present(connection, this.#takeUpTo(count), accepted)
  }

  /** Sends those of the first `count` credentials that `present` has left out, or that were added since. */
  sendUpTo(connection: Connection, count: number): void {
    for (const entry of this.#takeUpTo(count)) this.#send(connection, entry)
  }

  #takeUpTo(count: number): Entry[] {
    const entries = this.#entries.slice(this.#sentCount, count)
    this.#sentCount += entries.length
    return entries.filter((entry) => !this.#sentNames.includes(entry))
  }

  #present(connection: Connection, entries: readonly Entry[], accepted: () => void): void {
    this.#unanswered = []
    this.#presentedCount = entries.length
    this.#accepted = accepted
    for (const entry of entries) this.#send(connection, entry)
    this.#notifyIfAccepted()
  }

  /** Adds a credential without sending it, and settles with the server's reply. */
  add(credentials: AuthCredentials): Promise<void> {
    return new Promise((resolve, reject) => {
      const entry = entryOf(credentials)
      entry.waiters.push({ resolve, reject })
      this.#entries.push(entry)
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
  failAll(newError: () => ZooKeeperError): void {
    for (const entry of this.#entries) for (const waiter of entry.waiters.splice(0)) waiter.reject(newError())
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
