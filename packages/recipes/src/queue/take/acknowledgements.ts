// Lets the acknowledgements of jobs that end at the same moment share a transaction, which costs the client and the servers less.
//
// No acknowledgement waits for a job: the transaction is sent after the microtasks that are already queued, and before the client's next
// request. None depends on another claim: if the servers refuse the transaction, or the client closes before their reply, each is sent alone.
// That repeat checks its claim first: the claim may be what the servers have missed, and another consumer may have taken its place since.

import {
  isZooKeeperError,
  type OperationOptions,
  retries,
  type TransactionOperation,
  type ZooKeeper,
  ZooKeeperError,
} from '@tskeeper/client'
import { checks, expectingErrors } from '../../client-internals.ts'

/** The most characters in the paths of one transaction, far below the servers' request size limit. */
const PATH_LENGTH_MAX = 16 * 1024

type Hooks = ReturnType<typeof checks.hooksOf>

/** Sends the operations in a transaction of their own, if a read shows that the claim is still the caller's. */
type Repeat = () => Promise<unknown>

interface Acknowledgement {
  readonly operations: readonly TransactionOperation[]
  /** The options for a transaction of its own. */
  readonly options: OperationOptions
  readonly repeat: Repeat
  readonly resolve: (outcome: unknown) => void
  readonly reject: (error: unknown) => void
}

export class Acknowledgements {
  readonly #zk: ZooKeeper
  #pending: Acknowledgement[] = []
  #pathLength = 0
  #withdraw: () => void = () => {}

  constructor(zk: ZooKeeper) {
    this.#zk = zk
  }

  /** Like `multi`, for the first attempt to delete a claim and its entry. */
  commit(operations: readonly TransactionOperation[], options: OperationOptions, repeat: Repeat): Promise<unknown> {
    const hooks = checks.hooksOf(this.#zk)
    if (this.#zk.state !== 'connected') return this.#multi(operations, options)
    const length = operations.reduce((sum, { path }) => sum + this.#zk.chroot.length + path.length, 0)
    if (this.#pathLength + length > PATH_LENGTH_MAX) this.#send(hooks)
    this.#pathLength += length
    if (this.#pending.length === 0) {
      const send = (): void => this.#send(hooks)
      this.#withdraw = hooks.defer(send)
      void Promise.resolve().then(send)
    }
    return new Promise((resolve, reject) => this.#pending.push({ operations, options, repeat, resolve, reject }))
  }

  #multi(operations: readonly TransactionOperation[], options: OperationOptions): Promise<unknown> {
    return expectingErrors(() => this.#zk.multi(operations, options))
  }

  #send(hooks: Hooks): void {
    const all = this.#pending
    this.#pending = []
    this.#pathLength = 0
    this.#withdraw()
    const repeatEach = (): Promise<unknown>[] => all.map(({ repeat }) => repeat())
    const settleWith = (outcomes: readonly Promise<unknown>[]): void => {
      for (const [index, { resolve, reject }] of all.entries()) outcomes[index]?.then(resolve, reject)
    }
    if (all.length < 2) return settleWith(all.map(({ operations, options }) => this.#multi(operations, options)))
    const operations = all.flatMap((each) => each.operations)
    const path = operations[0]?.path ?? ''
    // A guard checks only one node. So after a reconnect, each acknowledgement is repeated by its caller, under its own guard.
    const refusal = (): ZooKeeperError =>
      new ZooKeeperError('CONNECTION_LOSS', 'the connection was lost during an acknowledgement', { mayHaveBeenApplied: true })
    const committing = this.#multi(operations, { retry: retries.none, ...hooks.guard({ path, isTrusted: true, refusal }) })
    let repeated: Promise<unknown>[] | null = null
    // If the shared transaction succeeds, these find no claims and change nothing.
    const onClose = (): void => void Promise.allSettled((repeated = repeatEach()))
    const stopListening = hooks.onDeletion(path, { onDelete: () => () => undefined, onClose })
    committing.then(
      () => {
        stopListening()
        for (const { resolve } of all) resolve(undefined)
      },
      (error: unknown) => {
        stopListening()
        if (isZooKeeperError(error) && !error.mayHaveBeenApplied) settleWith(repeated ?? repeatEach())
        else for (const { reject } of all) reject(error)
      },
    )
  }
}
