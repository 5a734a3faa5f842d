// Lets workers with few slots claim side by side, in a queue without limits.
//
// Such a worker writes its *share*, the number of jobs that it is about to claim, into the name of its node in the wait queue. It then
// does not wait for its turn. It adds up the shares ahead of it, and claims the jobs behind those. So the waiters `wants-2`, `wants-1` and
// `wants-3` claim the jobs 0 to 1, 2, and 3 to 5, all in the same round trip. Positions count in the order that `chooseJobs` yields.
//
// A position is only a guess, because the queue changes between the workers' listings. A waiter that loses a race keeps its place and
// guesses again. If it left, its jobs would be in nobody's share, and all later guesses would be wrong, too.
//
// Two rules keep a job from being left to others for long: the share of a stalled waiter stops counting, and any worker takes a first job
// that has outlasted a turn.

import type { ZooKeeper } from '@tskeeper/client'
import * as layouts from '@tskeeper/protocol/layouts'
import type { SequentialName } from '../../wait-queue/sequence.ts'

/** Workers with more slots take turns. One job that another worker gets first fails a whole batch, so large shares collide too often. */
export const SHARING_CONCURRENCY_MAX = 10
/** A waiter with a share leaves within a few round trips. One that stays this long is frozen, or has found no job at its position. */
const STALLED_MS = 200

const SHARE_PATTERN = /-wants-(\d{1,2})-lock-/

/** The marker in the name of a waiter's node. Clients that know no shares see an ordinary waiter. */
export function markerOf(share: number): string {
  return `wants-${share}-${layouts.LOCK_MARKER}`
}

/** Null for a waiter that takes turns. */
function shareOf({ name }: SequentialName): number | null {
  const match = SHARE_PATTERN.exec(name)
  return match === null ? null : Number(match[1])
}

/** The waiters up to the last one without a share. Nobody can tell which jobs that one will claim, so those behind must wait for it. */
export function blockersAmong(ahead: readonly SequentialName[]): readonly SequentialName[] {
  const lastIndex = ahead.findLastIndex((waiter) => shareOf(waiter) === null)
  return ahead.slice(0, lastIndex + 1)
}

/** What a worker remembers from one turn to the next, in order to find its position. */
export class JobShares {
  readonly #zk: ZooKeeper
  /** When the worker first left jobs to each waiter that was ahead in its last turn. */
  #seenMs: ReadonlyMap<string, number> = new Map()
  /** The queue's first job in the worker's last turn, and when the worker first saw it there. */
  #first: { readonly name: string | null; readonly sinceMs: number } = { name: null, sinceMs: 0 }

  constructor(zk: ZooKeeper) {
    this.#zk = zk
  }

  /** The number of jobs to leave to the waiters ahead. `turnMs` is how long a healthy one may need on a slow network. */
  positionBehind(ahead: readonly SequentialName[], turnMs: number): number {
    const nowMs = this.#zk.runtime.clock.monotonicMs()
    const seenMs = new Map<string, number>()
    let position = 0
    for (const waiter of ahead) {
      const sinceMs = this.#seenMs.get(waiter.name) ?? nowMs
      seenMs.set(waiter.name, sinceMs)
      if (nowMs - sinceMs < Math.max(STALLED_MS, turnMs)) position += shareOf(waiter) ?? 0
    }
    this.#seenMs = seenMs
    return position
  }

  /**
   * Notes the queue's first job, and returns whether it has outlasted the turn of the waiter that it was left to. For example, an urgent
   * job may have come after the listings of all waiters ahead. `turnMs` counts twice, because that waiter may need a second try.
   */
  isLeftOut(firstJob: string | null, turnMs: number): boolean {
    const nowMs = this.#zk.runtime.clock.monotonicMs()
    if (firstJob !== this.#first.name) this.#first = { name: firstJob, sinceMs: nowMs }
    return firstJob !== null && nowMs - this.#first.sinceMs >= 2 * turnMs
  }
}
