// Turns claims into the jobs that a caller gets, however they were made. A claim is an ephemeral node with its job's name.
//
// A batch of claims is one transaction, so it is won or lost as a whole. After that each claim stands alone: it has its own lease, and ends
// whatever becomes of the others.

import { decodeText, isZooKeeperError, type NodeValue, retries, type ZooKeeper } from '@tskeeper/client'
import { expectingErrors } from '@tskeeper/client/internal/caller-stack'
import type { HeldJob } from '@tskeeper/client/internal/recipe-hooks'
import { loggerOf } from '@tskeeper/client/internal/warning-logger'
import * as layouts from '@tskeeper/protocol/layouts'
import { nodeNameOf, readNode } from '../../nodes/directory.ts'
import { deleteOwnEphemeral } from '../../nodes/protected-create.ts'
import { handlerBackoffMs } from '../../session/background-loop.ts'
import { Cancellation, unlessAborted, untilDoneOrAborted } from '../../session/cancellation.ts'
import { isQuotaOrMemoryError, isSessionExpiredError } from '../../session/retry.ts'
import { untilDoneOrSessionMayHaveExpired } from '../../session/session-monitor.ts'
import { type WatchedValue, watchValue } from '../../session/shared-watch.ts'
import type { ContenderNode } from '../../wait-queue/contender-node.ts'
import { failureReasonPath, readFailure } from '../failure-reasons.ts'
import { countJobAttempt } from './attempts.ts'
import { Claim, type Origin } from './claim.ts'
import type { SourceQueue } from './source-queue.ts'
import { logFieldsOf, TakenEntry } from './taken-entry.ts'

/** How long a cancelled call waits for its claim to be released. The limit covers a hung server. */
const GIVE_BACK_MS_MAX = 1_000

const ONCE = { retry: retries.none }

/** One job that a call tries to claim. */
export interface Candidate {
  readonly name: layouts.JobName
  readonly path: string
  readonly claimPath: string
  /** The node that its claim creates for its group, or null. */
  readonly groupPath: string | null
  /** `spent`: the job was claimed, but had no attempts left. */
  outcome: 'unclaimed' | 'spent' | TakenEntry | { readonly error: unknown }
}

/** The claims of one transaction. */
export interface Batch {
  readonly candidates: readonly [Candidate, ...Candidate[]]
  /** A unique id in the claims' data, which tells them from all others, even this client's. Empty at a quota or memory limit. */
  readonly mark: string
}

/** The jobs that a client has got. `wonCount` also includes those that are not returned because they exceeded `attemptsMax`. */
export interface Claimed {
  readonly jobs: TakenEntry[]
  readonly wonCount: number
}

/** The reads that follow a batch's transaction. */
interface BatchReads {
  readonly firstClaim: Promise<OwnClaim>
  readonly jobs: Promise<JobRead[]>
}

/** A claim's node, if it is the batch's own. */
type OwnClaim = WatchedValue<NodeValue> | null
type JobRead = PromiseSettledResult<Pick<NodeValue, 'data' | 'stat'> | null>

export class JobClaims {
  readonly #zk: ZooKeeper
  readonly #queue: SourceQueue
  readonly #nodeOptions: ContenderNode['options']

  constructor(queue: SourceQueue) {
    this.#zk = queue.home.zk
    this.#queue = queue
    this.#nodeOptions = { kind: 'taken', kinds: ['taken'], data: '', directory: queue.home.paths.claims, acl: queue.acl }
  }

  candidateOf(name: layouts.JobName): Candidate {
    const { paths } = this.#queue.home
    return {
      name,
      path: paths.job(name.name),
      claimPath: paths.claim(name.name),
      groupPath: paths.groupOf(name),
      outcome: 'unclaimed',
    }
  }

  /** Waits until `claiming` has given the candidates their outcomes. Gives the jobs back if the caller cancels. Rejects only with none. */
  async collect(candidates: readonly Candidate[], claiming: Promise<void>, signal: AbortSignal): Promise<Claimed> {
    try {
      await unlessAborted(signal, claiming)
    } catch (error) {
      if (signal.aborted) await this.#abandonAll(candidates, claiming)
      throw error
    }
    const jobs: TakenEntry[] = []
    const errors: unknown[] = []
    let spentCount = 0
    for (const candidate of candidates) {
      const { outcome } = candidate
      if (outcome === 'unclaimed') continue
      this.#queue.terms.recordClaim(candidate.name)
      if (outcome instanceof TakenEntry) jobs.push(outcome)
      else if (outcome === 'spent') spentCount += 1
      else {
        errors.push(outcome.error)
        void this.#abandon(candidate)
      }
    }
    if (jobs.length === 0 && errors.length > 0) throw errors[0]
    // Requests are sent at the end of this turn anyway, and a job that has ended by then needs no lease.
    if (jobs.length > 0) this.#zk.runtime.timers.soon(() => jobs.forEach((job) => job.claim.watch()))
    return { jobs, wonCount: jobs.length + spentCount }
  }

  /** Filters out the jobs whose claims are lost. Those claims do not count as attempts, because no caller received the jobs. */
  async stillHeld(jobs: readonly TakenEntry[], signal: AbortSignal): Promise<readonly TakenEntry[]> {
    const lost = jobs.filter((job) => job.claim.isOver)
    if (lost.length === 0) return jobs
    const givingBack = Promise.all(lost.map((job) => this.giveBack(job)))
    await untilDoneOrAborted(signal, untilDoneOrSessionMayHaveExpired(this.#zk, this.#zk.sessionId, givingBack))
    const others = jobs.filter((job) => !lost.includes(job))
    return await this.stillHeld(others, signal)
  }

  /** Releases a job, and skips it for `delayMs`. Unless `isCounted`, it keeps its attempt. */
  skip(job: TakenEntry, delayMs: number, isCounted = true): Promise<void> {
    this.#queue.terms.skip(nodeNameOf(job.path), delayMs)
    return isCounted ? job.release() : this.giveBack(job)
  }

  /** Releases a claim, and subtracts it from the job's attempts. Never rejects. */
  giveBack(job: TakenEntry): Promise<void> {
    return job.giveBackUnseen().catch((error: unknown) => this.#warnOfCountedAttempt(job.path, error))
  }

  /** Sends the reads of a batch's first claim and of all its jobs. */
  read({ candidates, mark }: Batch): BatchReads {
    const zk = this.#zk
    const firstClaim = this.#watchIfOwn(candidates[0], mark)
    firstClaim.catch(() => undefined)
    // Only a failed read pays for the promises of a retry loop.
    const readJob = ({ path }: Candidate) => zk.get(path, ONCE).catch(() => readNode(zk, path, null))
    return { firstClaim, jobs: Promise.allSettled(expectingErrors(() => candidates.map(readJob))) }
  }

  /** Gives each candidate its job, unless its claim is not the batch's own or the job is gone. */
  async hold(batch: Batch, isCounted: boolean, reads: BatchReads = this.read(batch)): Promise<void> {
    const { candidates, mark } = batch
    // One claim proves the transaction, and has the zxid of all. If it is missing, an operator may have deleted only that one.
    const first = await reads.firstClaim
    const others = first === null ? await Promise.all(candidates.slice(1).map((other) => this.#watchIfOwn(other, mark))) : []
    const jobs = await reads.jobs
    const pending: Promise<void>[] = []
    for (const [index, candidate] of candidates.entries()) {
      const own = first ?? others[index - 1] ?? null
      if (own === null && candidate.groupPath !== null) pending.push(this.leaveGroup(candidate.groupPath, mark))
      if (own === null) continue
      const { ephemeralOwner, czxid } = own.value.stat
      const isWatched = own !== first || index === 0
      const claim = this.#claimOf(candidate, ephemeralOwner, czxid, { proof: 'watch', changed: isWatched ? own.changed : null })
      const filling = this.#fill(candidate, claim, jobs[index] as JobRead, isCounted)
      if (filling !== null) pending.push(filling)
    }
    if (pending.length > 0) await Promise.all(pending)
  }

  /** Like `hold`, for a job that the member has sent along. Returns a promise only if that needs further requests. It never rejects. */
  holdSent(candidate: Candidate, job: HeldJob, sessionId: bigint, isCounted: boolean): Promise<void> | null {
    const claim = this.#claimOf(candidate, sessionId, job.czxid, { proof: 'check', extension: this.#queue.extension })
    return this.#fill(candidate, claim, { status: 'fulfilled', value: job }, isCounted)
  }

  /** Deletes a group's node if it has this mark, for a claim that was deleted before this client could read it. Never rejects. */
  async leaveGroup(path: string, mark: string): Promise<void> {
    const node = await readNode(this.#zk, path, null).catch(() => null)
    if (node === null || layouts.parseClaimText(decodeText(node.data)).mark !== mark) return
    const { ephemeralOwner: sessionId, czxid } = node.stat
    await deleteOwnEphemeral(this.#zk, { path, sessionId, czxid }).catch(() => undefined)
  }

  async #abandonAll(candidates: readonly Candidate[], claiming: Promise<void>): Promise<void> {
    const givingBack = Promise.allSettled([claiming]).then(() => Promise.all(candidates.map((each) => this.#abandon(each))))
    // Wait briefly until the claims are released. If the caller closed the client before that, these undelivered claims would
    // count toward their jobs' `attemptsMax`.
    using timeout = new Cancellation(this.#zk, 'giving a claim back', { deadlineMs: GIVE_BACK_MS_MAX })
    if (this.#zk.state === 'connected') await untilDoneOrAborted(timeout.signal, givingBack)
  }

  /** Undoes the claim of a job that no caller will receive. Never rejects. */
  async #abandon({ outcome, path }: Candidate): Promise<void> {
    if (outcome instanceof TakenEntry) await this.giveBack(outcome)
    else if (typeof outcome === 'object' && isZooKeeperError(outcome.error, 'CLOSED'))
      this.#warnOfCountedAttempt(path, outcome.error)
  }

  #warnOfCountedAttempt(path: string, error: unknown): void {
    if (!Number.isFinite(this.#queue.attemptsMax)) return
    const advice = 'before close(), cancel take() and await it'
    const message = `an attempt may have been counted for an entry that was never delivered; ${advice}`
    loggerOf(this.#zk).warn(message, logFieldsOf(path, error))
  }

  async #watchIfOwn({ claimPath }: Candidate, mark: string): Promise<OwnClaim> {
    const watched = await watchValue(this.#zk, claimPath, null).catch((error: unknown) =>
      isSessionExpiredError(error) ? null : Promise.reject(error),
    )
    if (watched === null || watched.value.stat.ephemeralOwner !== this.#zk.sessionId) return null
    return layouts.parseClaimText(decodeText(watched.value.data)).mark === mark ? watched : null
  }

  #claimOf({ claimPath, groupPath, name }: Candidate, sessionId: bigint, czxid: bigint, origin: Origin): Claim {
    const zk = this.#zk
    const grantedAtMs = zk.runtime.clock.monotonicMs()
    return new Claim(
      { zk, path: claimPath, name: name.name, options: this.#nodeOptions, sessionId, czxid, grantedAtMs },
      origin,
      groupPath,
    )
  }

  /** Gives a claimed candidate its outcome. Returns a promise only if that needs further requests. It never rejects. */
  #fill(candidate: Candidate, claim: Claim, read: JobRead, isCounted: boolean): Promise<void> | null {
    const filling = this.#tryFill(candidate, claim, read, isCounted)
    return filling && filling.catch((error: unknown) => void (candidate.outcome = { error }))
  }

  #tryFill(candidate: Candidate, claim: Claim, read: JobRead, isCounted: boolean): Promise<void> | null {
    if (read.status === 'rejected') candidate.outcome = { error: read.reason }
    if (read.status === 'rejected' || read.value === null) return claim.release()
    const { name, path } = candidate
    const { data, stat } = read.value
    const { count, undo } = countJobAttempt(this.#queue.home, path, stat, isCounted)
    const attempt = name.attempts + count
    const deliver = (failure: TakenEntry['failure']): Promise<void> | null => {
      const job = new TakenEntry(this.#queue, { name, path, data, attempt, failure, undo, ctimeMs: stat.ctime }, claim)
      const isSpent = attempt > this.#queue.attemptsMax
      candidate.outcome = isSpent ? 'spent' : job
      return isSpent ? this.#failSpent(job) : null
    }
    const reasonPath = failureReasonPath(this.#queue.home.paths.queue, name)
    if (reasonPath === null) return deliver(null)
    return readFailure(this.#zk, reasonPath, stat).then((failure) => deliver(failure) ?? undefined)
  }

  /** Moves a job to `failed` whose last allowed attempt ended with `release` or with an expired session. */
  async #failSpent(job: TakenEntry): Promise<void> {
    const { path } = job
    const logger = loggerOf(this.#zk)
    const reason = `attempt ${job.attempt - 1} had no result: its consumer released the job or lost its session`
    try {
      await job.fail({ reason })
      logger.error(`the job ${path} has moved to ${this.#queue.home.paths.failed.queue}, because ${reason}`, logFieldsOf(path))
    } catch (error) {
      if (job.signal.aborted || isSessionExpiredError(error)) return await job.release()
      logger.error(`the job ${path} keeps failing but could not be moved, and is skipped`, logFieldsOf(path, error))
      // Only a quota or memory error passes by itself. Retries after the others would use up the queue's rate.
      await this.skip(job, isQuotaOrMemoryError(error) ? handlerBackoffMs(this.#zk, job.attempt) : Number.POSITIVE_INFINITY)
    }
  }
}
