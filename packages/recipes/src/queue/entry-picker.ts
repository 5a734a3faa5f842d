// Picks the entries that a consumer claims next.
//
// They come in the queue's order, with two exceptions. Jobs that keep failing return to their old positions again and again, and could
// take all of a consumer's time. So after such a failure the other entries go first, for as long as the failed attempt has taken.
// And a job that could not be moved also keeps its position, where it could use up a rate. So it waits as if it were at the queue's end.

import type { ZooKeeper } from '@tskeeper/client'
import { layouts } from '../client-internals.ts'
import type { QueueBacklog } from './backlog.ts'
import type { CrashIsolation } from './crash-isolation.ts'
import { compareEntries, type EntryName } from './entry-name.ts'

/** The maximum number of priorities in `#turns`, because a program may give each job a different priority. */
const TURNS_MAX = 1_000

/** A queue's entries, and the names of its claims. `claims` is null if the claims' directory is missing. */
export type QueueListing = readonly [backlog: QueueBacklog, claims: readonly string[] | null]

export interface PickedEntries {
  readonly names: readonly EntryName[]
  /** If `names` is empty: the time when the next entry is due, or Infinity. */
  readonly nextMs: number
  /** Whether `CrashIsolation` has held back an entry that is due. */
  readonly hasDeferred: boolean
}

/** An entry that could not be moved. */
interface PassedOver {
  /** Until when `pick` skips it. */
  readonly untilMs: number
  /** After that, it yields to all other entries until `#claimCount` has this value. */
  readonly untilClaimCount: number
}

export class EntryPicker {
  readonly #zk: ZooKeeper
  readonly #isRankTime: boolean
  readonly #passedOver = new Map<string, PassedOver>()
  /** For each priority, when repeatedly failing jobs stop yielding to other jobs: at the first claim of that priority after this time. */
  readonly #turns = new Map<number, number>()
  #hasClaimed = false
  /** The number of claims of entries that were not passed over. */
  #claimCount = 0
  /** The number of entries at the last `pick`. */
  #backlogSize = 0

  /** With `isRankTime`, an entry's `rank` is its due time instead of its priority. */
  constructor(zk: ZooKeeper, isRankTime: boolean) {
    this.#zk = zk
    this.#isRankTime = isRankTime
  }

  /** The time from which consumers may take an entry. */
  dueMs(entry: EntryName): number {
    return layouts.dueMs(entry, this.#isRankTime)
  }

  /** Up to `count` entries that are due and unclaimed. */
  pick([backlog, claims]: QueueListing, count: number, isolation: CrashIsolation | null): PickedEntries {
    const [nowMs, claimed] = [this.#zk.runtime.clock.nowMs(), new Set(claims)]
    let nextMs = Number.POSITIVE_INFINITY
    let hasDeferred = false
    isolation?.keepDeferred((name) => backlog.has(name) && !claimed.has(name))
    this.#backlogSize = backlog.size
    for (const [name, { untilMs }] of this.#passedOver) if (untilMs <= nowMs && !backlog.has(name)) this.#passedOver.delete(name)
    const yielding: EntryName[] = []
    const firstDue = (entries: Iterable<EntryName>, endsAtFutureRank: boolean): EntryName[] => {
      const due: EntryName[] = []
      for (const entry of entries) {
        if (claimed.has(entry.name)) continue
        const passedOver = this.#passedOver.get(entry.name)
        const dueMs = Math.max(this.dueMs(entry), passedOver?.untilMs ?? 0)
        if (dueMs > nowMs) nextMs = Math.min(nextMs, dueMs)
        else if (isolation?.defers(entry)) hasDeferred = true
        else if (passedOver !== undefined && this.#claimCount < passedOver.untilClaimCount) yielding.push(entry)
        else due.push(entry)
        if (due.length === count || (endsAtFutureRank && entry.rank > nowMs)) break
      }
      return due
    }
    const lanes = backlog.inOrder(nowMs, this.#isRankTime)
    const [others, repeaters] = [firstDue(lanes.others, this.#isRankTime), firstDue(lanes.repeaters, false)]
    const names = Array.from(
      { length: Math.min(count, others.length + repeaters.length) },
      () => (this.#precedes(repeaters[0], others[0]) ? repeaters : others).shift() as EntryName,
    )
    names.push(...yielding.slice(0, count - names.length))
    return { names, hasDeferred, nextMs: Math.min(nextMs, backlog.nextRetryMs) }
  }

  recordClaims(entries: readonly EntryName[]): void {
    this.#hasClaimed = true
    for (const entry of entries) {
      if (!this.#passedOver.has(entry.name)) this.#claimCount += 1
      const untilMs = this.#turns.get(this.#priorityOf(entry))
      if (untilMs !== undefined && untilMs <= this.#zk.runtime.clock.monotonicMs()) this.#turns.delete(this.#priorityOf(entry))
    }
  }

  /** Records that a job has failed again, so that other entries go first for a while. */
  recordRepeat(entry: EntryName, durationMs: number): void {
    if (this.#turns.size >= TURNS_MAX) this.#turns.clear()
    const [priority, untilMs] = [this.#priorityOf(entry), this.#zk.runtime.clock.monotonicMs() + durationMs]
    this.#turns.set(priority, Math.max(this.#turns.get(priority) ?? 0, untilMs))
  }

  /** Excludes an entry from `pick` for `delayMs`, and lets as many other entries go first as the queue has now. */
  skip(name: string, delayMs: number): void {
    const untilMs = this.#zk.runtime.clock.nowMs() + delayMs
    this.#passedOver.set(name, { untilMs, untilClaimCount: this.#claimCount + this.#backlogSize })
  }

  #precedes(repeater: EntryName | undefined, other: EntryName | undefined): boolean {
    if (repeater === undefined || other === undefined) return other === undefined
    const priority = this.#priorityOf(repeater)
    // Before the first claim, a failing job yields at random, because a program may use a new queue object or process for each job.
    const yields = this.#hasClaimed ? this.#turns.has(priority) : this.#zk.runtime.random.next() < 0.5
    return !(yields && priority === this.#priorityOf(other)) && compareEntries(repeater, other) < 0
  }

  #priorityOf({ rank }: EntryName): number {
    return this.#isRankTime ? 0 : rank
  }
}
