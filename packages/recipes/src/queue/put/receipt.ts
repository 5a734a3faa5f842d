// A client's receipt in one queue: the ephemeral node that tells whether a put was applied.
//
// After a lost reply, looking for the job is not enough: a worker may already have finished it, and it would be added twice. So the
// transaction of a `put` begins with a versioned write to the receipt. After a lost reply the client repeats the same transaction. It
// succeeds if the first one was not applied, and fails with BAD_VERSION if it was.

import { type Acl, makeUuid, retries, TransactionError, type TransactionOperation, type ZooKeeper } from '@tskeeper/client'
import { createEphemeral } from '../../nodes/create-ephemeral.ts'
import { childPath } from '../../nodes/directory.ts'
import { deleteOwnEphemeralWithinSessionTimeout } from '../../nodes/protected-create.ts'
import { retryAcrossSessions } from '../../session/retry.ts'

export interface Receipt {
  readonly path: string
  readonly sessionId: bigint
  /** The node's version after the last transaction whose outcome is known. */
  version: number
}

export class ReceiptKeeper {
  readonly #zk: ZooKeeper
  readonly #directory: string
  #receipt: Receipt | null = null
  #making: Promise<Receipt> | null = null

  constructor(zk: ZooKeeper, directory: string) {
    this.#zk = zk
    this.#directory = directory
  }

  /** The last receipt that was made, unless it is known to be gone. */
  get current(): Receipt | null {
    return this.#receipt
  }

  get isMaking(): boolean {
    return this.#making !== null
  }

  /** Makes a new receipt. Concurrent calls get the same one. */
  make(acl: readonly Acl[]): Promise<Receipt> {
    this.#making ??= this.#create(acl).finally(() => {
      this.#making = null
    })
    return this.#making
  }

  /** The path of a receipt of the present session, for a transaction that does not write to it. */
  async pathInSession(acl: readonly Acl[]): Promise<string> {
    if (this.#receipt?.sessionId !== this.#zk.sessionId) this.#receipt = null
    const receipt = this.#receipt ?? (await this.make(acl))
    return receipt.path
  }

  /** A transaction has found this receipt missing. */
  forget(path: string): void {
    if (this.#receipt?.path === path) this.#receipt = null
  }

  /** Deletes the receipt now, instead of at the end of the session. */
  retire(): void {
    const receipt = this.#receipt
    this.#receipt = null
    if (receipt !== null) deleteOwnEphemeralWithinSessionTimeout(this.#zk, receipt).catch(() => undefined)
  }

  /**
   * Ensures that a lost transaction is never applied, and returns null. Returns the receipt's refusal if the transaction was applied, or
   * the receipt is gone. The version rises by two, which tells this write from the lost one if its own reply is lost, too.
   */
  async revoke(receipt: Receipt): Promise<TransactionError | null> {
    const { path, version } = receipt
    const raised = (version + 2) | 0
    const raise = { type: 'set', path, data: '' } as const
    let refusal = await this.#refusalOf([{ ...raise, version }, raise])
    if (refusal !== null) refusal = await this.#refusalOf([{ type: 'check', path, version: raised }])
    if (refusal === null) receipt.version = raised
    return refusal
  }

  async #refusalOf(operations: readonly TransactionOperation[]): Promise<TransactionError | null> {
    try {
      await retryAcrossSessions(this.#zk, null, () => this.#zk.multi(operations, { retry: retries.none }))
      return null
    } catch (error) {
      if (isRefusedByReceipt(error)) return error
      throw error
    }
  }

  async #create(acl: readonly Acl[]): Promise<Receipt> {
    for (;;) {
      const create = { path: childPath(this.#directory, makeUuid(this.#zk.runtime.random)), data: '', acl }
      const stat = await retryAcrossSessions(this.#zk, null, () => createEphemeral(this.#zk, create, null))
      if (stat === null) continue
      this.#receipt = { path: create.path, sessionId: stat.ephemeralOwner, version: stat.version }
      return this.#receipt
    }
  }
}

/** Whether a transaction failed because its receipt has another version by now, or is gone. */
export function isRefusedByReceipt(error: unknown): error is TransactionError {
  if (!(error instanceof TransactionError) || error.failedIndex !== 0) return false
  return error.code === 'BAD_VERSION' || error.code === 'NO_NODE'
}
