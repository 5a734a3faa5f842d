// What a worker has learned from its own jobs, and tells whoever chooses its next ones (see the protocol's `job-choice.ts`).
//
// A job that could not be moved keeps its position, where it could take all of the worker's time, or use up a rate. So it is skipped for
// its delay, and then waits as if it were at the queue's end.

import type { ZooKeeper } from '@tskeeper/client'
import type { JobName } from '@tskeeper/protocol/layouts'
import * as queues from '@tskeeper/protocol/queues'
import type { CrashIsolation } from './crash-isolation.ts'

const NO_RISKS = { attemptsMax: 0, deferred: [] }

/** A job that could not be moved. */
interface PassedOver {
  /** Until when it is skipped. */
  readonly untilMs: number
  /** After that, it yields to all other jobs until `#claimCount` has this value. */
  readonly untilClaimCount: number
}

export class WorkerTerms {
  /** Whether a job's `rank` is its due time instead of its priority. */
  readonly isRankTime: boolean
  /** The number of jobs when the worker last looked. */
  backlogSize = 0
  readonly #zk: ZooKeeper
  readonly #passedOver = new Map<string, PassedOver>()
  /** The number of claims of jobs that were not passed over. */
  #claimCount = 0
  #lastTermsMs = 0

  constructor(zk: ZooKeeper, isRankTime: boolean) {
    this.#zk = zk
    this.isRankTime = isRankTime
  }

  /** Whether the terms are short enough for a request. If not, the worker chooses its jobs itself. */
  get fitRequest(): boolean {
    const names = this.#passedOver
    if (names.size === 0) return true
    return (
      names.size <= queues.TERMS_LIST_MAX && names.keys().reduce((sum, name) => sum + name.length, 0) < queues.QUEUE_BYTES_MAX / 4
    )
  }

  /** When the next job that the last terms have skipped may be taken again, or Infinity. That time may have passed since. */
  get nextMs(): number {
    const later = this.#passedOver.values().filter(({ untilMs }) => untilMs > this.#lastTermsMs)
    return later.reduce((least, { untilMs }) => Math.min(least, untilMs), Number.POSITIVE_INFINITY)
  }

  /** The present terms for `count` jobs. */
  of(count: number, isolation: CrashIsolation | null, accepted: readonly number[] | null = null): queues.WorkerTerms {
    const nowMs = this.#zk.runtime.clock.nowMs()
    this.#lastTermsMs = nowMs
    const skipped: string[] = []
    const demoted: string[] = []
    for (const [name, { untilMs, untilClaimCount }] of this.#passedOver) {
      if (untilMs > nowMs) skipped.push(name)
      else if (this.#claimCount < untilClaimCount) demoted.push(name)
      else this.#passedOver.delete(name)
    }
    return {
      count,
      nowMs,
      isRankTime: this.isRankTime,
      skipped,
      demoted,
      yielding: null,
      knowsGroups: true,
      ...(isolation?.terms ?? NO_RISKS),
      accepted,
    }
  }

  /** Forgets the jobs that are gone. */
  keepPassedOver(exists: (name: string) => boolean): void {
    for (const name of this.#passedOver.keys()) if (!exists(name)) this.#passedOver.delete(name)
  }

  recordClaim({ name }: JobName): void {
    if (this.#passedOver.size === 0 || !this.#passedOver.has(name)) this.#claimCount += 1
  }

  /** Skips a job for `delayMs`. It keeps its place. */
  waitFor(name: string, delayMs: number): void {
    this.#passedOver.set(name, { untilMs: this.#zk.runtime.clock.nowMs() + delayMs, untilClaimCount: 0 })
  }

  /** Skips a job for `delayMs`, and then lets as many other jobs go first as the queue has now. */
  skip(name: string, delayMs: number): void {
    const untilMs = this.#zk.runtime.clock.nowMs() + delayMs
    this.#passedOver.set(name, { untilMs, untilClaimCount: this.#claimCount + this.backlogSize })
  }
}
