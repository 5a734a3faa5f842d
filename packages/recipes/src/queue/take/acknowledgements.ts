// Lets the acknowledgements of jobs that end in one turn of the event loop share a transaction, which costs everybody less.
//
// No acknowledgement waits for a job: the transaction is sent at the end of the turn, or before the client's next request. None depends on
// another job: if the transaction fails, or the client closes before the reply, each is repeated alone.

import { type TransactionOperation, type ZooKeeper, ZooKeeperError } from '@tskeeper/client'
import { hooksOf } from '@tskeeper/client/internal/recipe-hooks'
import { sendAtEndOfTurn } from '../end-of-turn.ts'

/** The most characters in the paths and data of one transaction, far below the servers' request size limit. */
const LENGTH_MAX = 24 * 1024

interface Batch {
  readonly outcome: PromiseWithResolvers<void>
  readonly operations: TransactionOperation[]
  readonly repeats: (() => unknown)[]
  length: number
  readonly sendNow: () => void
}

export class Acknowledgements {
  readonly #zk: ZooKeeper
  #open: Batch | null = null

  constructor(zk: ZooKeeper) {
    this.#zk = zk
  }

  /**
   * Makes the first attempt at one job's operations, for a client that is connected. If the result rejects, the caller repeats them
   * alone. `repeat` does that early, before the client closes.
   */
  commit(operations: readonly TransactionOperation[], repeat: () => unknown): Promise<void> {
    const length = this.#lengthOf(operations)
    if (this.#open !== null && this.#open.length + length > LENGTH_MAX) this.#open.sendNow()
    const batch = (this.#open ??= this.#newBatch())
    batch.operations.push(...operations)
    batch.repeats.push(repeat)
    batch.length += length
    return batch.outcome.promise
  }

  #lengthOf(operations: readonly TransactionOperation[]): number {
    let length = operations.length * this.#zk.chroot.length
    for (const operation of operations) {
      length += operation.path.length
      if (operation.type === 'create' || operation.type === 'set') length += operation.data?.length ?? 0
    }
    return length
  }

  #newBatch(): Batch {
    const sendNow = sendAtEndOfTurn(this.#zk, () => this.#send(batch))
    const batch: Batch = { outcome: Promise.withResolvers(), operations: [], repeats: [], length: 0, sendNow }
    return batch
  }

  #send({ outcome, operations, repeats }: Batch): void {
    const hooks = hooksOf(this.#zk)
    const path = operations[0]?.path ?? ''
    this.#open = null
    // A guard checks only one node. So after a reconnect, each acknowledgement is repeated by its caller, under its own guard.
    const refusal = (): ZooKeeperError =>
      new ZooKeeperError('CONNECTION_LOSS', 'the connection was lost during an acknowledgement', { mayHaveBeenApplied: true })
    const committing = hooks.endJobs(operations, { path, isTrusted: true, refusal })
    committing.then(outcome.resolve, outcome.reject)
    if (repeats.length < 2) return
    // If the shared transaction succeeds, these find no claims and change nothing.
    const onClose = (): void => void Promise.allSettled(repeats.map((repeat) => repeat()))
    const stopListening = hooks.onDeletion(path, { onDelete: () => () => undefined, onClose })
    committing.then(stopListening, stopListening)
  }
}
