// Limits the attempts that a job which crashes its process costs other jobs. Only queues with `attemptsMax` need this. Jobs that were
// never interrupted may run concurrently with a last attempt, so several crashing jobs can still use up the attempts of a healthy one.
//
// A job is *interrupted* if an attempt had no result. Usually its worker was killed for another reason, so it runs like any other
// job, except concurrently with a last attempt of the same consumer. It becomes a *suspect* with its second interruption, or on its own
// last attempt. A client runs one suspect at a time, and other jobs fill the remaining slots. Each suspect that succeeds makes a guilty job
// less likely than a deploy or an outage, and so admits one more at a time, until the session ends. The rules for last attempts never relax.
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

/** What all consumers of a client share. */
interface ClientJobs {
  /** The interrupted jobs that the client claims or runs. */
  readonly interrupted: Set<Job>
  /** The wake-up calls of the consumers that have deferred a job, the longest waiting first. */
  readonly waiting: Map<CrashIsolation, () => void>
  /** How many suspects have succeeded, and in which session. */
  cleared: { readonly sessionId: bigint; readonly count: number }
}

const jobsOfClient = new WeakMap<ZooKeeper, ClientJobs>()

function conflict(one: Risk, other: Risk): boolean {
  return (one.isInterrupted && other.isLast) || (one.isLast && other.isInterrupted)
}

/** Decides which jobs one call of `process` may start. */
export class CrashIsolation {
  readonly #zk: ZooKeeper
  readonly #attemptsMax: number
  readonly #blockingMsMax: number
  readonly #client: ClientJobs
  readonly #admitted = new Map<string, Job>()
  readonly #running = new Map<object, Job>()
  /** The interrupted jobs that were deferred. They are remembered because an entry's name does not show interruptions. */
  readonly #deferred = new Map<string, Risk>()

  constructor(zk: ZooKeeper, { attemptsMax }: QueueSettings, hasTimeLimit: boolean) {
    this.#zk = zk
    this.#attemptsMax = attemptsMax
    this.#blockingMsMax = hasTimeLimit ? Number.POSITIVE_INFINITY : BLOCKING_MS_MAX
    const cleared = { sessionId: 0n, count: 0 }
    this.#client = jobsOfClient.get(rootClientOf(zk)) ?? { interrupted: new Set(), waiting: new Map(), cleared }
    jobsOfClient.set(rootClientOf(zk), this.#client)
  }

  /** Whether an entry is known to conflict with another job of this client, and must wait. Later entries may overtake it. */
  defers(entry: EntryName): boolean {
    const risk = this.#deferred.get(entry.name) ?? this.#riskOf(entry, 0)
    if (risk.isInterrupted) return this.#hasConflict(risk)
    // While any job is deferred, run jobs on their final attempt one at a time. Overlapping ones could starve the deferred job.
    if (!risk.isLast) return false
    return this.#hasConflict(risk) || (this.#deferred.size > 0 && this.#count(this.#running.values(), (job) => job.isLast) > 0)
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
      if (job.isInterrupted) this.#client.interrupted.add(job)
      this.#admitted.set(entry.name, job)
      admitted.push(entry)
    }
    return admitted
  }

  /** Records that an admitted entry runs. */
  start(entry: { readonly path: string }): void {
    const job = this.#admitted.get(nodeNameOf(entry.path)) as Job
    job.untilMs = this.#zk.runtime.clock.monotonicMs() + this.#blockingMsMax
    this.#admitted.delete(job.name)
    this.#running.set(entry, job)
  }

  /** Records the end of a job that `start` was called with. Idempotent. */
  end(entry: object, hasSucceeded: boolean): void {
    const job = this.#running.get(entry)
    this.#running.delete(entry)
    if (job === undefined || !this.#client.interrupted.delete(job)) return
    const isCleared = hasSucceeded && job.isSuspect
    if (isCleared) this.#client.cleared = { sessionId: this.#zk.sessionId, count: this.#clearedCount + 1 }
    // Wake only as many consumers as may start a job. Waking all at each end would take quadratic time.
    let wakeCount = isCleared ? 2 : 1
    for (const [other, wake] of this.#client.waiting) {
      if (wakeCount-- === 0) break
      other.stopWaiting()
      wake()
    }
  }

  /** Resolves when the end of another consumer's job may have made room for a deferred one. */
  untilTurn(): Promise<void> {
    return new Promise((resolve) => this.#client.waiting.set(this, resolve))
  }

  /** Gives up the place that `untilTurn` has taken. */
  stopWaiting(): void {
    this.#client.waiting.delete(this)
  }

  /** Cancels the reservations that `admit` made for entries that have not started. */
  withdraw(): void {
    for (const job of this.#admitted.values()) this.#client.interrupted.delete(job)
    this.#admitted.clear()
  }

  #riskOf({ name, attempts }: EntryName, interruptions: number): Risk {
    const attempt = attempts + interruptions + 1
    // An entry without attempts left is no risk, because it moves to `failed` without running.
    const isInterrupted = interruptions > 0 && attempt <= this.#attemptsMax
    const isLast = attempt === this.#attemptsMax
    return { name, isInterrupted, isLast, isSuspect: isInterrupted && (isLast || interruptions > 1) }
  }

  get #clearedCount(): number {
    const { sessionId, count } = this.#client.cleared
    return sessionId === this.#zk.sessionId ? count : 0
  }

  #hasConflict(risk: Risk): boolean {
    const { interrupted } = this.#client
    if (risk.isSuspect && this.#count(interrupted, (job) => job.isSuspect) > this.#clearedCount) return true
    const neighbours = [this.#running.values(), this.#admitted.values(), risk.isInterrupted ? interrupted : []]
    return neighbours.some((jobs) => this.#count(jobs, (job) => conflict(job, risk)) > 0)
  }

  /** Counts the jobs that pass a test and still block others. */
  #count(jobs: Iterable<Job>, passes: (job: Job) => boolean): number {
    let count = 0
    for (const job of jobs) if (passes(job) && job.untilMs > this.#zk.runtime.clock.monotonicMs()) count += 1
    return count
  }
}
