// Limits the attempts that a job which crashes its process costs other jobs. Only queues with `attemptsMax` need this. Jobs that were
// never interrupted may run concurrently with a last attempt, so several crashing jobs can still use up the attempts of a healthy one.
//
// A job is *interrupted* if an attempt had no result. Usually its worker was killed for another reason, so it runs like any other
// job, except concurrently with a last attempt of the same consumer. It becomes a *suspect* with its second interruption, or on its own
// last attempt. A client runs one suspect at a time. Other jobs fill the remaining slots.
//
// Jobs often wait for jobs of other queues. So between two consumers, only interrupted jobs keep each other waiting.
//
// All this is decided before the claim, because a claim counts as an attempt even while its job only waits for its turn.

import type { Acl, ZooKeeper } from '@tskeeper/client'
import { nodeNameOf, rootClientOf } from '../nodes/directory.ts'
import type { EntryName } from './entry-name.ts'

/** Without `timeoutMs`, a job that has run this long no longer keeps others waiting, because it may never end. */
const BLOCKING_MS_MAX = 300_000

export interface QueueSettings {
  readonly path: string
  readonly acl: readonly Acl[]
  readonly attemptsMax: number
}

interface Risk {
  readonly name: string
  readonly isInterrupted: boolean
  readonly isLast: boolean
  readonly isSuspect: boolean
}

interface Job extends Risk {
  /** The monotonic time after which this job no longer blocks conflicting jobs. */
  untilMs: number
}

/** The interrupted jobs that each client claims or runs, in all its queues. */
const interruptedOfClient = new WeakMap<ZooKeeper, Set<Job>>()

function conflict(one: Risk, other: Risk): boolean {
  return (one.isInterrupted && other.isLast) || (one.isLast && other.isInterrupted) || (one.isSuspect && other.isSuspect)
}

/** Decides which jobs one call of `process` may start. */
export class CrashIsolation {
  readonly #clock: ZooKeeper['runtime']['clock']
  readonly #attemptsMax: number
  readonly #blockingMsMax: number
  readonly #interrupted: Set<Job>
  readonly #admitted = new Map<string, Job>()
  readonly #running = new Set<Job>()
  /** The interrupted jobs that were deferred. They are remembered because an entry's name does not show interruptions. */
  readonly #deferred = new Map<string, Risk>()

  constructor(zk: ZooKeeper, { attemptsMax }: QueueSettings, hasTimeLimit: boolean) {
    this.#clock = zk.runtime.clock
    this.#attemptsMax = attemptsMax
    this.#blockingMsMax = hasTimeLimit ? Number.POSITIVE_INFINITY : BLOCKING_MS_MAX
    this.#interrupted = interruptedOfClient.get(rootClientOf(zk)) ?? new Set()
    interruptedOfClient.set(rootClientOf(zk), this.#interrupted)
  }

  /** Whether an entry is known to conflict with another job of this client, and must wait. Later entries may overtake it. */
  defers(entry: EntryName): boolean {
    const risk = this.#deferred.get(entry.name) ?? this.#riskOf(entry, 0)
    if (risk.isInterrupted) return this.#hasConflict(risk)
    // While any job is deferred, run jobs on their final attempt one at a time. Overlapping ones could starve the deferred job.
    return risk.isLast && (this.#hasConflict(risk) || (this.#deferred.size > 0 && this.#some(this.#running, (job) => job.isLast)))
  }

  /** Forgets the deferred jobs that other consumers have taken. */
  keepDeferred(isWaiting: (name: string) => boolean): void {
    for (const name of this.#deferred.keys()) if (!isWaiting(name)) this.#deferred.delete(name)
  }

  /** Returns the entries that may be claimed now, and reserves them until `start` or `withdraw`. */
  admit(entries: readonly EntryName[], interruptions: readonly number[]): EntryName[] {
    const admitted: EntryName[] = []
    for (const [index, entry] of entries.entries()) {
      const job = { ...this.#riskOf(entry, interruptions[index] ?? 0), untilMs: Number.POSITIVE_INFINITY }
      if (job.isInterrupted) this.#deferred.set(entry.name, job)
      if (this.defers(entry)) continue
      this.#deferred.delete(entry.name)
      if (job.isInterrupted) this.#interrupted.add(job)
      this.#admitted.set(entry.name, job)
      admitted.push(entry)
    }
    return admitted
  }

  /** Records that an admitted entry runs, and returns the function that records its end. */
  start(path: string): () => void {
    const job = this.#admitted.get(nodeNameOf(path)) as Job
    job.untilMs = this.#clock.monotonicMs() + this.#blockingMsMax
    this.#admitted.delete(job.name)
    this.#running.add(job)
    return () => {
      this.#running.delete(job)
      this.#interrupted.delete(job)
    }
  }

  /** Cancels the reservations that `admit` made for entries that have not started. */
  withdraw(): void {
    for (const job of this.#admitted.values()) this.#interrupted.delete(job)
    this.#admitted.clear()
  }

  #riskOf({ name, attempts }: EntryName, interruptions: number): Risk {
    const attempt = attempts + interruptions + 1
    // An entry without attempts left is no risk, because it moves to `failed` without running.
    const isInterrupted = interruptions > 0 && attempt <= this.#attemptsMax
    const isLast = attempt === this.#attemptsMax
    return { name, isInterrupted, isLast, isSuspect: isInterrupted && (isLast || interruptions > 1) }
  }

  #hasConflict(risk: Risk): boolean {
    const neighbours = [this.#running, this.#admitted.values(), risk.isInterrupted ? this.#interrupted : []]
    return neighbours.some((jobs) => this.#some(jobs, (job) => conflict(job, risk)))
  }

  #some(jobs: Iterable<Job>, passes: (job: Job) => boolean): boolean {
    for (const job of jobs) if (passes(job) && job.untilMs > this.#clock.monotonicMs()) return true
    return false
  }
}
