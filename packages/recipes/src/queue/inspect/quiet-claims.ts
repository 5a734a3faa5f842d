// Deletes many jobs with one operation each, while no worker starts or ends a job. `removeUnclaimed` needs three.
//
// It lists the claims, and our leaders then check that their directory still has the Stat of that listing. So a job that the listing
// does not show is unclaimed when it is deleted. Apache's leaders have no such check.

import { isZooKeeperError, retries, type TransactionOperation } from '@tskeeper/client'
import { expectingErrors } from '@tskeeper/client/internal/caller-stack'
import { counterChildName, EXPECTED_STAT } from '@tskeeper/protocol'
import { retryAcrossSessions } from '../../session/retry.ts'
import type { WriteOutcomeTracker } from '../../session/write-outcome-tracker.ts'
import type { JobLocation, Removal } from './cancel-jobs.ts'

/** After this many refusals in a row, the queue is busy, or the servers or the ACLs do not allow such a transaction. */
const REFUSALS_MAX = 3

/** The directory of claims at one moment. */
interface Claims {
  readonly names: ReadonlySet<string>
  readonly czxid: bigint
  readonly cversion: number
}

export class QuietClaims {
  readonly #queue: JobLocation
  /** As the last transaction has left them. Null if they must be listed. */
  #claims: Claims | null = null
  #refusalCount = 0
  #lastCall: Promise<unknown> = Promise.resolve()

  constructor(queue: JobLocation) {
    this.#queue = queue
  }

  get isUsable(): boolean {
    return this.#refusalCount < REFUSALS_MAX && this.#queue.hasClaimsDirectory && this.#queue.extension.isUsable === true
  }

  /**
   * Deletes the unclaimed ones among the jobs in one transaction, and returns them. Returns none if that is refused.
   *
   * Calls take turns. If a transaction were sent behind one that fails, workers could bring the directory to just the Stat that it expects.
   */
  remove(removals: readonly Removal[], changes: WriteOutcomeTracker, signal: AbortSignal): Promise<readonly Removal[]> {
    const call = this.#lastCall.then(() => this.#tryToRemove(removals, changes, signal))
    this.#lastCall = call.catch(() => undefined)
    return call
  }

  async #tryToRemove(
    removals: readonly Removal[],
    changes: WriteOutcomeTracker,
    signal: AbortSignal,
  ): Promise<readonly Removal[]> {
    if (!this.isUsable) return []
    try {
      const claims = this.#claims ?? (await this.#list(signal))
      this.#claims = null
      // To the check, -1 means any `cversion`.
      if (claims === null || claims.cversion === -1) return []
      const unclaimed = removals.filter(({ name }) => !claims.names.has(name))
      if (unclaimed.length === 0) return []
      this.#claims = await this.#commit(claims, unclaimed, changes, signal)
      this.#refusalCount = 0
      return unclaimed
    } catch (error) {
      if (!isZooKeeperError(error) || error.mayHaveBeenApplied || signal.aborted) throw error
      this.#refusalCount += 1
      return []
    }
  }

  async #list(signal: AbortSignal): Promise<Claims | null> {
    const { zk, paths } = this.#queue
    try {
      const list = () => expectingErrors(() => zk.childrenWithStat(paths.claims, { withPin: true }))
      const { children, stat } = await retryAcrossSessions(zk, signal, list)
      return { names: new Set(children), czxid: stat.czxid, cversion: stat.cversion }
    } catch (error) {
      if (!isZooKeeperError(error, 'NO_NODE')) throw error
      this.#queue.hasClaimsDirectory = false
      return null
    }
  }

  /** Returns the claims after the transaction. */
  async #commit(
    before: Claims,
    removals: readonly Removal[],
    changes: WriteOutcomeTracker,
    signal: AbortSignal,
  ): Promise<Claims> {
    const { zk, paths, acl } = this.#queue
    // Idle workers of the fallback compare the `cversion` of the two directories: see `JobProbe`. So raise this one as far as the claims
    // of `removeUnclaimed` would. A child with a counter's name does that at once, and also tells `revert` that the jobs were cancelled.
    const claimCount = removals.length + 1
    const counter = (before.cversion + before.names.size) >>> 1
    const child = paths.claim(counterChildName(counter + claimCount))
    const after = { ...before, cversion: (before.cversion + 2 * claimCount) | 0 }
    const operations: TransactionOperation[] = [
      statCheck(paths.claims, before),
      ...removals.map(({ name, version = -1 }) => ({ type: 'delete', path: paths.job(name), version }) as const),
      { type: 'create', path: child, acl },
      { type: 'delete', path: child },
      // The counter does not jump for a client without the permission admin.
      statCheck(paths.claims, after),
      ...removals.flatMap(({ more }) => more),
    ]
    const commit = (): Promise<unknown> =>
      changes.track(expectingErrors(() => zk.multi(operations, { retry: retries.none, signal })))
    await retryAcrossSessions(zk, signal, commit)
    return after
  }
}

function statCheck(path: string, { czxid, cversion }: Claims): TransactionOperation {
  const check = { type: 'check', path, version: -1, [EXPECTED_STAT]: { czxid, cversion } } as const
  return check
}
