// Finds the *verdict* on a lease: did it last until its holder ended it?
//
// The lease's signal cannot tell. It aborts on a mere suspicion, and misses a deletion that no watch has reported. But a lock never reuses
// a node's name, so the outcome of the holder's own delete is evidence, and costs no further request. `judge` has the rules.

import { isZooKeeperError, type ZooKeeper, ZooKeeperError } from '@tskeeper/client'
import { type DeletionListener, hooksOf } from '@tskeeper/client/internal/recipe-hooks'
import { isSessionExpiredError, retryInSession } from '../session/retry.ts'
import type { Loss } from './lease.ts'

/** How long a connected client waits for evidence. After a process pause, that includes the time to replace its stale connection. */
const EVIDENCE_WAIT_MS = 2_000

export type Evidence =
  /** A delete of this client has succeeded. */
  | 'deleted'
  /** A request has found the node missing. */
  | 'missing'
  | 'expired'
  /** The session ends for another reason, so no reply will come. */
  | 'closed'
  /** No reply has come so far. */
  | 'silence'

export interface Circumstances {
  /** Whether the session was certainly alive when the holder ended the lease. */
  wasAliveAtEnd: boolean
  /** Whether a delete of this client has got no reply. */
  mayHaveDeleted: boolean
}

export function judge(evidence: Evidence, { wasAliveAtEnd, mayHaveDeleted }: Circumstances): 'kept' | 'lost' | 'open' {
  switch (evidence) {
    case 'deleted':
      return 'kept'
    case 'missing':
      return mayHaveDeleted ? 'kept' : 'lost'
    case 'expired':
      // An expiry that precedes any suspicion was forced, and may have happened while the task ran.
      return 'lost'
    case 'closed':
      return wasAliveAtEnd ? 'kept' : 'lost'
    case 'silence':
      return wasAliveAtEnd ? 'kept' : 'open'
  }
}

interface Collecting extends Circumstances {
  readonly name: 'collecting'
  readonly stopListening: () => void
  /** The callers that wait for the verdict. */
  readonly waiters: ((loss: Loss) => void)[]
}

/** An audit passes through these states in this order. It stays off for a lease whose holder needs no verdict. */
type State = { readonly name: 'off' } | Collecting | { readonly name: 'decided'; readonly verdict: Loss }

const OFF: State = { name: 'off' }
const KEPT: State = { name: 'decided', verdict: null }

export class LeaseAudit implements DeletionListener {
  readonly #zk: ZooKeeper
  readonly #path: string
  readonly #onDecided: (verdict: Loss) => void
  #state: State = OFF

  constructor(zk: ZooKeeper, path: string, onDecided: (verdict: Loss) => void) {
    this.#zk = zk
    this.#path = path
    this.#onDecided = onDecided
  }

  get state(): State['name'] {
    return this.#state.name
  }

  /** Begins to collect evidence, unless it has already. */
  start(): void {
    if (this.#state.name !== 'off') return
    const stopListening = hooksOf(this.#zk).onDeletion(this.#path, this)
    this.#state = { name: 'collecting', stopListening, waiters: [], wasAliveAtEnd: false, mayHaveDeleted: false }
  }

  /** The holder ends the lease, and is about to delete the node. */
  noteEnd(): void {
    if (this.#state.name === 'collecting') this.#state.wasAliveAtEnd ||= !this.#zk.isSuspect
  }

  noteSession(status: 'suspect' | 'ended', reason: ZooKeeperError): void {
    if (status === 'suspect') this.#weigh('silence', reason)
    else this.#weigh(isSessionExpiredError(reason) ? 'expired' : 'closed', reason)
  }

  onDelete(): (error: ZooKeeperError | null) => void {
    return (error) => {
      if (error === null) this.#weigh('deleted', null)
      else if (isSessionExpiredError(error)) this.#weigh('expired', error)
      else if (error.mayHaveBeenApplied && this.#state.name === 'collecting') this.#state.mayHaveDeleted = true
    }
  }

  onMissing(): void {
    if (this.#state.name === 'collecting') this.#weigh('missing', nodeGoneError(this.#path))
  }

  onClose(): void {
    this.noteEnd()
    this.#weigh('closed', unconfirmedError(this.#path))
  }

  /** Call after the release. Without evidence, a connected client waits briefly for some. */
  verdict(): Promise<Loss> | Loss {
    this.#weigh('silence', null)
    return this.#state.name === 'decided' ? this.#state.verdict : this.#awaitEvidence(null)
  }

  /** The verdict so far, for a lease in doubt whose node other acquisitions still need. Only the leader knows if it exists. */
  confirm(): Promise<Loss> | Loss {
    if (this.#state.name === 'decided') return this.#state.verdict
    const zk = this.#zk
    return this.#awaitEvidence(retryInSession(zk, null, () => zk.transaction().check(this.#path, -1).commit()))
  }

  #awaitEvidence(check: Promise<unknown> | null): Promise<Loss> {
    const zk = this.#zk
    const path = this.#path
    return new Promise((resolve) => {
      const timer = zk.runtime.timers.after(zk.state === 'connected' ? EVIDENCE_WAIT_MS : 0, () =>
        resolve(unconfirmedError(path)),
      )
      const finish = (loss: Loss): void => {
        timer.cancel()
        resolve(loss)
      }
      if (this.#state.name === 'collecting') this.#state.waiters.push(finish)
      check?.then(
        () => finish(null),
        (error: unknown) => (isZooKeeperError(error, 'NO_NODE') ? this.onMissing() : finish(unconfirmedError(path, error))),
      )
    })
  }

  /** `loss` becomes the verdict if the evidence shows a loss. Only the first verdict counts. */
  #weigh(evidence: Evidence, loss: Loss): void {
    const state = this.#state
    if (state.name !== 'collecting') return
    const finding = judge(evidence, state)
    if (finding === 'open') return
    const verdict = finding === 'kept' ? null : loss
    state.stopListening()
    this.#state = verdict === null ? KEPT : { name: 'decided', verdict }
    this.#onDecided(verdict)
    for (const waiter of state.waiters) waiter(verdict)
  }
}

export function nodeGoneError(path: string): ZooKeeperError {
  return new ZooKeeperError('NO_NODE', `another client deleted ${path}`, { path })
}

function unconfirmedError(path: string, cause?: unknown): ZooKeeperError {
  const message = `the session may have expired, and no server has confirmed that ${path} still existed`
  return new ZooKeeperError('CONNECTION_LOSS', message, { path, cause })
}
