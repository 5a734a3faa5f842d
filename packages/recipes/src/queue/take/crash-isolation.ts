// Limits the attempts that a job which crashes its process costs other jobs. Only queues with `attemptsMax` need this. Jobs that were
// never interrupted may run concurrently with a last attempt, so several crashing jobs can still use up the attempts of a healthy one.
//
// A job is *interrupted* if an attempt had no result. Usually its worker was killed for another reason, so it runs like any other
// job, except concurrently with a last attempt of the same worker. It becomes a *suspect* with its second interruption, or on its own
// last attempt. A client runs one suspect at a time, and other jobs fill the remaining slots. Each suspect that succeeds makes a guilty job
// less likely than a deploy or an outage, and so admits one more at a time, until the session ends. The rules for last attempts never
// relax.
//
// Jobs often wait for jobs of other queues. So between two workers, only interrupted jobs keep each other waiting.
//
// All this is decided before the claim, because a claim counts as an attempt even while its job only waits for its turn. The worker
// reserves room for a kind of job, its `Risk`, and says in its terms which kinds it accepts or defers.

import type { ZooKeeper } from '@tskeeper/client'
import * as queues from '@tskeeper/protocol/queues'

/** Without `timeoutMs`, a job that has run this long no longer keeps others waiting, because it may never end. */
const BLOCKING_MS_MAX = 300_000

const { interrupted: INTERRUPTED, last: LAST, suspect: SUSPECT } = queues.Risk
const RISKS = [LAST, INTERRUPTED, INTERRUPTED + SUSPECT, INTERRUPTED + SUSPECT + LAST]

interface Job {
  readonly risk: number
  /** The monotonic time after which this job no longer blocks conflicting jobs. */
  untilMs: number
}

/** What all workers of a client share. */
export class RiskyJobs {
  /** The interrupted jobs that the client claims or runs. */
  readonly interrupted: Set<Job> = new Set()
  /** The wake-up calls of the workers that have deferred a job, the longest waiting first. */
  readonly waiting: Map<CrashIsolation, () => void> = new Map()
  /** How many suspects have succeeded, and in which session. */
  cleared: { readonly sessionId: bigint; readonly count: number } = { sessionId: 0n, count: 0 }
}

function has(risk: number, part: number): boolean {
  return (risk & part) !== 0
}

function conflict(one: number, other: number): boolean {
  return (has(one, INTERRUPTED) && has(other, LAST)) || (has(one, LAST) && has(other, INTERRUPTED))
}

/** Decides which jobs one call of `process` may start. */
export class CrashIsolation {
  readonly #zk: ZooKeeper
  readonly #attemptsMax: number
  readonly #blockingMsMax: number
  readonly #client: RiskyJobs
  #reserved: Job[] = []
  /** The running jobs that have a risk. */
  readonly #running = new Map<object, Job>()
  /** Whether an interrupted job waits for its turn. */
  #hasDeferred = false

  constructor(zk: ZooKeeper, client: RiskyJobs, attemptsMax: number, hasTimeLimit: boolean) {
    this.#zk = zk
    this.#attemptsMax = attemptsMax
    this.#blockingMsMax = hasTimeLimit ? Number.POSITIVE_INFINITY : BLOCKING_MS_MAX
    this.#client = client
  }

  /** The risks that conflict with a job of this client. Such jobs wait, and later ones overtake them. */
  get terms(): Pick<queues.WorkerTerms, 'attemptsMax' | 'deferred'> {
    return { attemptsMax: this.#attemptsMax, deferred: RISKS.filter((risk) => this.#defers(risk)) }
  }

  /** Records the risks of the jobs that the last choice has left out. */
  noteDeferred(risks: readonly number[]): void {
    this.#hasDeferred = risks.some((risk) => has(risk, INTERRUPTED))
  }

  /** Returns whether a job with this risk may be claimed now, and then keeps its room until `start` or `withdraw`. */
  reserve(risk: number): boolean {
    if (this.#defers(risk)) {
      this.#hasDeferred ||= has(risk, INTERRUPTED)
      return false
    }
    this.#reserved.push(this.#newJob(risk))
    return true
  }

  /** Records that a claimed job runs. */
  start(entry: { readonly risk: number }): void {
    const { risk } = entry
    if (risk === 0) return
    const index = this.#reserved.findIndex((job) => job.risk === risk)
    const job = (index < 0 ? undefined : this.#reserved.splice(index, 1)[0]) ?? this.#newJob(risk)
    job.untilMs = this.#zk.runtime.clock.monotonicMs() + this.#blockingMsMax
    this.#running.set(entry, job)
  }

  /** Records the end of a job that `start` was called with. Idempotent. */
  end(entry: object, hasSucceeded: boolean): void {
    const job = this.#running.get(entry)
    this.#running.delete(entry)
    if (job === undefined || !this.#client.interrupted.delete(job)) return
    const isCleared = hasSucceeded && has(job.risk, SUSPECT)
    if (isCleared) this.#client.cleared = { sessionId: this.#zk.sessionId, count: this.#clearedCount + 1 }
    // Wake only as many workers as may start a job. Waking all at each end would take quadratic time.
    let wakeCount = isCleared ? 2 : 1
    for (const [other, wake] of this.#client.waiting) {
      if (wakeCount-- === 0) break
      other.stopWaiting()
      wake()
    }
  }

  /** Resolves when the end of another worker's job may have made room for a deferred one. */
  untilTurn(): Promise<void> {
    return new Promise((resolve) => this.#client.waiting.set(this, resolve))
  }

  /** Gives up the place that `untilTurn` has taken. */
  stopWaiting(): void {
    this.#client.waiting.delete(this)
  }

  /** Cancels the reservations of the jobs that have not started. */
  withdraw(): void {
    for (const job of this.#reserved) this.#client.interrupted.delete(job)
    this.#reserved = []
  }

  #newJob(risk: number): Job {
    const job = { risk, untilMs: Number.POSITIVE_INFINITY }
    if (has(risk, INTERRUPTED)) this.#client.interrupted.add(job)
    return job
  }

  #defers(risk: number): boolean {
    if (this.#hasConflict(risk)) return true
    // While any job is deferred, run jobs on their final attempt one at a time. Overlapping ones could starve the deferred job.
    return risk === LAST && this.#hasDeferred && this.#count(this.#running.values(), (job) => has(job.risk, LAST)) > 0
  }

  get #clearedCount(): number {
    const { sessionId, count } = this.#client.cleared
    return sessionId === this.#zk.sessionId ? count : 0
  }

  #hasConflict(risk: number): boolean {
    const { interrupted } = this.#client
    if (has(risk, SUSPECT) && this.#count(interrupted, (job) => has(job.risk, SUSPECT)) > this.#clearedCount) return true
    const neighbours = [this.#running.values(), this.#reserved, has(risk, INTERRUPTED) ? interrupted : []]
    return neighbours.some((jobs) => this.#count(jobs, (job) => conflict(job.risk, risk)) > 0)
  }

  /** Counts the jobs that pass a test and still block others. */
  #count(jobs: Iterable<Job>, passes: (job: Job) => boolean): number {
    let count = 0
    for (const job of jobs) if (passes(job) && job.untilMs > this.#zk.runtime.clock.monotonicMs()) count += 1
    return count
  }
}
