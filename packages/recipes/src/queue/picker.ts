// Picks the entries that a consumer claims next.
//
// They come in the queue's order, with one exception. Jobs that keep failing return to their old places again and again, and could
// take all of a consumer's time. So after such a failure the other entries go first, for as long as the failed attempt has taken.

import type { ZooKeeper } from '@tskeeper/client'
import type { Backlog } from './backlog.ts'
import { compareEntries, type EntryName } from './entry-name.ts'
import type { Isolation } from './isolation.ts'

/** How soon a consumer asks again for an entry that isolation has deferred. */
const DEFERRED_MS = 250

/** The entries of a queue, and the names of the claimed ones. Those are null if their directory is missing. */
export type Look = readonly [backlog: Backlog, claims: readonly string[] | null]

export class Picker {
  readonly #zk: ZooKeeper
  readonly #isRankTime: boolean
  /** The names of the entries that had no room to move, each with the time until which this object does not take it. */
  readonly #passedOver = new Map<string, number>()
  /** Repeaters yield until the first claim after this time. Null if they do not, and undefined before any claim. */
  #yieldUntilMs: number | null | undefined

  /** With `isRankTime`, the rank of an entry is the time from which it may be taken. */
  constructor(zk: ZooKeeper, isRankTime: boolean) {
    this.#zk = zk
    this.#isRankTime = isRankTime
  }

  /** The time from which consumers may take an entry. */
  dueMs(entry: EntryName): number {
    return Math.max(entry.retryAtMs, this.#isRankTime ? entry.rank : 0)
  }

  /** Up to `count` entries that are due and unclaimed. If there is none, `nextMs` tells when the next is due, or is infinite. */
  pick([backlog, claims]: Look, count: number, isolation: Isolation | null): { names: EntryName[]; nextMs: number } {
    const [nowMs, claimed] = [this.#zk.runtime.clock.nowMs(), new Set(claims)]
    let nextMs = Number.POSITIVE_INFINITY
    const firstDue = (entries: Iterable<EntryName>, endsAtFutureRank: boolean): EntryName[] => {
      const due: EntryName[] = []
      for (const entry of entries) {
        if (claimed.has(entry.name)) continue
        let dueMs = Math.max(this.dueMs(entry), this.#passedOver.get(entry.name) ?? 0)
        if (dueMs <= nowMs && isolation?.defers(entry)) dueMs = nowMs + DEFERRED_MS
        if (dueMs <= nowMs) due.push(entry)
        else nextMs = Math.min(nextMs, dueMs)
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
    return { names, nextMs: Math.min(nextMs, backlog.nextRetryMs) }
  }

  noteClaim(): void {
    if ((this.#yieldUntilMs ?? 0) <= this.#zk.runtime.clock.monotonicMs()) this.#yieldUntilMs = null
  }

  /** Records that an attempt has left a repeater behind. */
  noteRepeat(durationMs: number): void {
    this.#yieldUntilMs = Math.max(this.#yieldUntilMs ?? 0, this.#zk.runtime.clock.monotonicMs() + durationMs)
  }

  /** Picks only other entries for a while. */
  passOver(name: string, delayMs: number): void {
    const nowMs = this.#zk.runtime.clock.nowMs()
    for (const [other, untilMs] of this.#passedOver) if (untilMs <= nowMs) this.#passedOver.delete(other)
    this.#passedOver.set(name, nowMs + delayMs)
  }

  #precedes(repeater: EntryName | undefined, other: EntryName | undefined): boolean {
    if (repeater === undefined || other === undefined) return other === undefined
    // A program may use a new object or process for each job, so chance decides at first.
    if (this.#yieldUntilMs === undefined) this.#yieldUntilMs = this.#zk.runtime.random.next() < 0.5 ? 0 : null
    const yields = this.#yieldUntilMs !== null && (this.#isRankTime || repeater.rank === other.rank)
    return !yields && compareEntries(repeater, other) < 0
  }
}
