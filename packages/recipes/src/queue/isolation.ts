// Keeps a job that crashes its process from using up the attempts of other jobs. Only queues with `attemptsMax` need this.
//
// A job is *interrupted* if an attempt had no result. Usually its worker was killed for another reason, so it runs like any other
// job, except that it shares no client with another job's last attempt. It becomes a *suspect* with its second interruption, or
// on its own last attempt. A client runs one suspect at a time, and that suspect's consumer starts nothing else meanwhile.
//
// All this is decided before the claim, because a claim counts as an attempt even while its job only waits for its turn.

import type { ZooKeeper } from '@tskeeper/client'
import { nameOf, rootOf } from '../line/directory.ts'
import type { EntryName } from './entry-name.ts'

/** Without `timeoutMs`, a job that has run this long no longer keeps others waiting, because it may never end. */
const ALONE_MS_MAX = 300_000
/** How long a deferred job stays next after its consumer has last asked for it. Another client may have taken it. */
const NEXT_MS = 1_000

interface Risk {
  readonly name: string
  readonly isInterrupted: boolean
  readonly isLast: boolean
  readonly isSuspect: boolean
}

interface Job extends Risk {
  /** When the job stops keeping others waiting. */
  untilMs: number
}

interface Neighbours {
  /** The interrupted jobs and last attempts that a client claims or runs, in all its queues. */
  readonly risky: Set<Job>
  /** The job that was deferred first. Jobs that would defer it again wait, so that it does not starve. */
  next: Job | null
}

const neighboursOfClient = new WeakMap<ZooKeeper, Neighbours>()

function conflict(one: Risk, other: Risk): boolean {
  return (one.isInterrupted && other.isLast) || (one.isLast && other.isInterrupted) || (one.isSuspect && other.isSuspect)
}

/** Decides which jobs one call of `process` may start. */
export class Isolation {
  readonly #clock: ZooKeeper['runtime']['clock']
  readonly #attemptsMax: number
  readonly #aloneMsMax: number
  readonly #neighbours: Neighbours
  readonly #admitted = new Map<string, Job>()
  readonly #running = new Set<Job>()
  /** The interruptions of deferred jobs, which saves reading them at each look. */
  readonly #interruptions = new Map<string, number>()

  constructor(zk: ZooKeeper, attemptsMax: number, hasTimeLimit: boolean) {
    this.#clock = zk.runtime.clock
    this.#attemptsMax = attemptsMax
    this.#aloneMsMax = hasTimeLimit ? Number.POSITIVE_INFINITY : ALONE_MS_MAX
    this.#neighbours = neighboursOfClient.get(rootOf(zk)) ?? { risky: new Set(), next: null }
    neighboursOfClient.set(rootOf(zk), this.#neighbours)
  }

  /** Whether the consumer must start nothing, because it runs a suspect. */
  get runsSuspect(): boolean {
    return this.#some(this.#neighbours.risky, (job) => job.isSuspect && this.#running.has(job))
  }

  /** Whether an entry must wait for another job of this client, as far as is known. The entries behind it need not. */
  defers(entry: EntryName): boolean {
    const risk = this.#riskOf(entry, this.#interruptions.get(entry.name) ?? 0)
    if (!risk.isInterrupted && !risk.isLast) return false
    const [neighbours, nowMs] = [this.#neighbours, this.#clock.monotonicMs()]
    const next = neighbours.next !== null && neighbours.next.untilMs > nowMs ? neighbours.next : null
    const isDeferred = this.#some(neighbours.risky, (job) => conflict(job, risk))
    if (next !== null && next.name !== entry.name) return isDeferred || conflict(next, risk)
    if (isDeferred || next !== null) neighbours.next = { ...risk, untilMs: nowMs + NEXT_MS }
    return isDeferred
  }

  /**
   * Returns the entries that may be claimed now, and reserves them until `start` or `withdraw`. Returns null if the first is a
   * suspect on its last attempt, which waits for the consumer's running jobs.
   */
  admit(entries: readonly EntryName[], interruptions: readonly number[]): EntryName[] | null {
    const admitted: EntryName[] = []
    for (const [index, entry] of entries.entries()) {
      const count = interruptions[index] ?? 0
      this.#interruptions.set(entry.name, count)
      if (this.defers(entry)) continue
      this.#interruptions.delete(entry.name)
      const job = { ...this.#riskOf(entry, count), untilMs: Number.POSITIVE_INFINITY }
      if (job.isSuspect && admitted.length > 0) break
      if (job.isSuspect && job.isLast && this.#some(this.#running, () => true)) return null
      if (this.#neighbours.next?.name === entry.name) this.#neighbours.next = null
      if (job.isInterrupted || job.isLast) this.#neighbours.risky.add(job)
      this.#admitted.set(entry.name, job)
      admitted.push(entry)
      if (job.isSuspect) break
    }
    return admitted
  }

  /** Records that an admitted entry runs, and returns the function that records its end. */
  start(path: string): () => void {
    const job = this.#admitted.get(nameOf(path)) as Job
    job.untilMs = this.#clock.monotonicMs() + this.#aloneMsMax
    this.#admitted.delete(job.name)
    this.#running.add(job)
    return () => {
      this.#running.delete(job)
      this.#neighbours.risky.delete(job)
      // Other clients may have finished the deferred jobs.
      if (this.#neighbours.risky.size === 0) this.#interruptions.clear()
    }
  }

  /** Ends the reservations of the admitted entries that have not started. */
  withdraw(): void {
    for (const job of this.#admitted.values()) this.#neighbours.risky.delete(job)
    this.#admitted.clear()
  }

  #riskOf({ name, attempts }: EntryName, interruptions: number): Risk {
    const attempt = attempts + interruptions + 1
    // An entry without an attempt left only moves to `failed`.
    const isInterrupted = interruptions > 0 && attempt <= this.#attemptsMax
    const isLast = attempt === this.#attemptsMax
    return { name, isInterrupted, isLast, isSuspect: isInterrupted && (isLast || interruptions > 1) }
  }

  #some(jobs: Iterable<Job>, passes: (job: Job) => boolean): boolean {
    for (const job of jobs) if (passes(job) && job.untilMs > this.#clock.monotonicMs()) return true
    return false
  }
}
