// Lets the acknowledgements of jobs that end at the same moment share a transaction, which costs the client and the servers less.
//
// No acknowledgement waits for a job: the transaction is sent after the microtasks that are already queued, and before the client's next
// request. None depends on another claim: if the transaction fails, or the client closes before the reply, each is repeated alone.

import { type ZooKeeper, ZooKeeperError } from '@tskeeper/client'
import { hooksOf } from '@tskeeper/client/internal/recipe-hooks'

/** The most characters in the paths of one transaction, far below the servers' request size limit. */
const PATH_LENGTH_MAX = 16 * 1024

interface Batch extends PromiseWithResolvers<void> {
  readonly paths: string[]
  readonly repeats: (() => unknown)[]
  pathLength: number
  readonly withdraw: () => void
}

export class Acknowledgements {
  readonly #zk: ZooKeeper
  #open: Batch | null = null

  constructor(zk: ZooKeeper) {
    this.#zk = zk
  }

  /**
   * Makes the first attempt to delete a claim and its job, for a client that is connected. If the result rejects, the caller repeats its
   * own deletes. `repeat` does that early, before the client closes.
   */
  commit(claim: string, entry: string, repeat: () => unknown): Promise<void> {
    const length = 2 * this.#zk.chroot.length + claim.length + entry.length
    if (this.#open !== null && this.#open.pathLength + length > PATH_LENGTH_MAX) this.#send()
    if (this.#open === null) {
      const send = (): void => this.#send()
      this.#open = {
        ...Promise.withResolvers(),
        paths: [],
        repeats: [],
        pathLength: 0,
        withdraw: hooksOf(this.#zk).defer(send),
      }
      void Promise.resolve().then(send)
    }
    const batch = this.#open
    batch.paths.push(claim, entry)
    batch.repeats.push(repeat)
    batch.pathLength += length
    return batch.promise
  }

  #send(): void {
    if (this.#open === null) return
    const hooks = hooksOf(this.#zk)
    const { paths, repeats, withdraw, resolve, reject } = this.#open
    const path = paths[0] ?? ''
    this.#open = null
    withdraw()
    // A guard checks only one node. So after a reconnect, each acknowledgement is repeated by its caller, under its own guard.
    const refusal = (): ZooKeeperError =>
      new ZooKeeperError('CONNECTION_LOSS', 'the connection was lost during an acknowledgement', { mayHaveBeenApplied: true })
    const committing = hooks.deleteAll(paths, { path, isTrusted: true, refusal })
    committing.then(resolve, reject)
    if (repeats.length < 2) return
    // If the shared transaction succeeds, these find no claims and change nothing.
    const onClose = (): void => void Promise.allSettled(repeats.map((repeat) => repeat()))
    const stopListening = hooks.onDeletion(path, { onDelete: () => () => undefined, onClose })
    committing.then(stopListening, stopListening)
  }
}
