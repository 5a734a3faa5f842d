// Combines the waiting adds of one `AtomicCounter` into one write, so that they share its round trips and its sync.
//
// The adds of a write succeed together, and each gets the sum up to its own. They do not fail together: a cancelled add leaves the
// others running, and after a refusal each tries alone. Only an unknown outcome is shared.

import { whenAborted, type ZooKeeper } from '@tskeeper/client'
import { Cancellation, cancellationOf, type WaitOptions, withDefaultDeadline } from '../session/cancellation.ts'
import { markMaybeApplied, WriteOutcomeTracker } from '../session/write-outcome-tracker.ts'
import { AtomicValue, type TrackedUpdate } from './atomic-value.ts'

interface Add {
  readonly difference: bigint
  readonly outcome: PromiseWithResolvers<bigint>
  isCancelled: boolean
  /** The attempt that includes this add. Null while the add waits. */
  attempt: Attempt | null
}

/** One update of the value for several adds. */
interface Attempt {
  readonly changes: WriteOutcomeTracker
  /** The adds that still want their result, in call order. */
  readonly adds: Set<Add>
  /** The result of each add in the latest sum. Empty until the value has been read. */
  readonly results: Map<Add, bigint>
  readonly stop: AbortController
}

export class CombinedAdds {
  readonly #zk: ZooKeeper
  readonly #value: AtomicValue<bigint>
  readonly #what: string
  /** The adds for the next write. */
  #waiting = new Set<Add>()

  constructor(zk: ZooKeeper, value: AtomicValue<bigint>) {
    this.#zk = zk
    this.#value = value
    this.#what = `changing ${value.path}`
  }

  async add(difference: bigint, options: WaitOptions | undefined): Promise<bigint> {
    using cancellation = cancellationOf(this.#zk, this.#what, withDefaultDeadline(this.#zk, options))
    cancellation?.throwIfAborted()
    const add: Add = { difference, outcome: Promise.withResolvers(), isCancelled: false, attempt: null }
    whenAborted(cancellation?.signal, () => this.#cancel(add, cancellation?.signal.reason))
    if (this.#waiting.size === 0) this.#scheduleWrite()
    this.#waiting.add(add)
    return await add.outcome.promise
  }

  #scheduleWrite(): void {
    const adds = new Set<Add>()
    this.#waiting = adds
    AtomicValue.inTurn(this.#value, (update) => {
      if (this.#waiting === adds) this.#waiting = new Set()
      return this.#write([...adds], update)
    })
  }

  #cancel(add: Add, reason: unknown): void {
    const { attempt } = add
    add.isCancelled = true
    this.#waiting.delete(add)
    attempt?.adds.delete(add)
    const isSent = attempt !== null && attempt.changes.count > 0
    add.outcome.reject(isSent ? markMaybeApplied(reason, this.#value.path) : reason)
    // An unsent write that contains this add is made again without it. Starting again for every add would never get past the read while
    // a backlog of them times out.
    const isInUnsentWrite = !isSent && attempt?.results.has(add) === true
    if (isInUnsentWrite || attempt?.adds.size === 0) attempt?.stop.abort()
  }

  /** Settles the adds. Never rejects. */
  async #write(adds: readonly Add[], update: TrackedUpdate<bigint>): Promise<void> {
    for (;;) {
      const wanted = new Set(adds.filter(({ isCancelled }) => !isCancelled))
      if (wanted.size === 0) return
      const attempt: Attempt = {
        changes: new WriteOutcomeTracker(),
        adds: wanted,
        results: new Map(),
        stop: new AbortController(),
      }
      try {
        return await this.#commit(attempt, update)
      } catch (error) {
        if (!attempt.stop.signal.aborted) return await this.#fail(attempt, error, update)
      }
    }
  }

  async #commit(attempt: Attempt, update: TrackedUpdate<bigint>): Promise<void> {
    // The adds have their own deadlines. The signal of a `Cancellation` keeps the nested calls from getting the default one.
    using cancellation = new Cancellation(this.#zk, this.#what, { signal: attempt.stop.signal })
    const { results } = attempt
    const addAll = (before: bigint): bigint => {
      let sum = before
      results.clear()
      for (const add of attempt.adds) {
        sum += add.difference
        results.set(add, sum)
      }
      return sum
    }
    const adds = [...attempt.adds]
    for (const add of adds) add.attempt = attempt
    try {
      await update(addAll, cancellation.signal, attempt.changes)
    } finally {
      // After a failure that sent nothing, the adds wait for another attempt.
      if (attempt.changes.count === 0) for (const add of adds) add.attempt = null
    }
    for (const [add, result] of results) add.outcome.resolve(result)
  }

  async #fail({ adds, changes }: Attempt, error: unknown, update: TrackedUpdate<bigint>): Promise<void> {
    if (changes.count > 0) for (const add of adds) add.outcome.reject(markMaybeApplied(error, this.#value.path))
    else if (adds.size === 1) for (const add of adds) add.outcome.reject(error)
    // One add may be the cause, such as one whose digits exceed a quota.
    else for (const add of adds) await this.#write([add], update)
  }
}
