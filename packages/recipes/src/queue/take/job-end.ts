// The transaction that ends an attempt. It deletes the claim and the job. An acknowledgement adds its attached writes. A retry, a failure
// or a requeue *moves* the job: it also creates a successor with the job's data and ACL.
//
//   check of the claim | delete claim | delete job | delete group's node | successor and reasons | reply | attached writes
//
// `claim.ts` says when there is a check. The two deletes must be the first ones, because the leader knows a job's end by them. Reasons
// and the reply never keep a job from ending: if the servers refuse them, the transaction is repeated with less.

import {
  type Acl,
  isZooKeeperError,
  OPEN_ACL,
  type OperationOptions,
  TransactionError,
  type TransactionOperation,
  type ZooKeeper,
  ZooKeeperError,
} from '@tskeeper/client'
import { expectingErrors } from '@tskeeper/client/internal/caller-stack'
import { isOpenAcl } from '@tskeeper/protocol'
import { ensureDirectory, parentPathOf } from '../../nodes/directory.ts'
import { hasHiddenPasswords, lastingAcl, nearestAcl } from '../../nodes/existing-acl.ts'
import { GuardedEphemeralWrite } from '../../nodes/guarded-write.ts'
import {
  backOffUntilConnected,
  isQuotaOrMemoryError,
  isSessionExpiredError,
  isTransientError,
  retryInSession,
} from '../../session/retry.ts'
import { WriteOutcomeTracker } from '../../session/write-outcome-tracker.ts'
import { emptied, type ReplyWrite } from '../calls/reply.ts'
import { maybeSweepFailureReasons } from '../failure-reasons.ts'
import type { AttachedWrites } from '../put/attached-writes.ts'
import { LOSSES_MAX, SMALL_DATA_BYTES } from '../put/batch-write.ts'
import { hasQuotaForFailureReason, withFreedQuota } from '../quota-reserve.ts'
import { type Claim, isCheckFailed, isCheckRefused, type Proof } from './claim.ts'
import type { SourceQueue } from './source-queue.ts'

/** The node that replaces a job after `retry`, `fail` or `requeue`. */
export interface Successor {
  readonly path: string
  readonly mode: 'persistent' | 'persistent-sequential'
  /** The node that stores why the attempt has failed. */
  readonly reason?: { readonly path: string; readonly text: string } | undefined
}

export interface EndingJob {
  readonly path: string
  readonly claim: Claim
  /** The nodes with the job's reason or last error that end with it. They need not exist. */
  readonly errorPaths: readonly string[]
  /** Null unless the job is a call that ends for good. */
  readonly reply: ReplyWrite | null
  /** Null for an acknowledgement. */
  readonly successor: Successor | null
  /** Null unless it is an acknowledgement with attached writes. */
  readonly attached: AttachedWrites | null
}

/** The fate of an earlier transaction that this job shared with others. After one, its claim may be gone, and may have a successor. */
export type SharedAttempt = 'none' | 'refused' | 'in doubt'

/** Rejects with `SESSION_EXPIRED` if the claim was lost. */
export function endJob(queue: SourceQueue, job: EndingJob, shared: SharedAttempt): Promise<void> {
  return WriteOutcomeTracker.reported(job.path, (changes) => new JobEnd(queue, job, shared, changes).run())
}

/** The operations of a job's end if they may share a transaction with those of other jobs. Otherwise null. */
export function sharedEndOf(job: EndingJob): TransactionOperation[] | null {
  const { claim, successor, errorPaths, reply, attached } = job
  if (successor !== null || errorPaths.length > 0 || claim.proof === 'read') return null
  if (claim.node.zk.state !== 'connected' || claim.isOver || isLarge(reply)) return null
  const puts = attached === null ? [] : attached.sharedOperations()
  if (puts === null) return null
  const operations = ownOperationsOf(job, claim.proof)
  if (reply !== null) operations.push(reply)
  operations.push(...puts)
  return operations
}

/** The operations with which every end begins, shared or alone. */
function ownOperationsOf({ claim, path }: EndingJob, proof: Proof): TransactionOperation[] {
  const operations = claim.deletion(proof)
  operations.push({ type: 'delete', path })
  if (claim.groupPath !== null) operations.push({ type: 'delete', path: claim.groupPath })
  return operations
}

function isLarge(reply: ReplyWrite | null): boolean {
  return reply !== null && reply.data.length > SMALL_DATA_BYTES
}

class JobEnd {
  readonly #zk: ZooKeeper
  readonly #queue: SourceQueue
  readonly #job: EndingJob
  readonly #changes: WriteOutcomeTracker
  /** Whether a try has been sent, shared or alone. Every later one reads the claim first. */
  #hasTried: boolean
  /** Whether a transaction whose reply was lost may have ended the job. */
  #isInDoubt: boolean
  // What the next try includes of the parts that the job can end without.
  #newReason: Successor['reason']
  #errorPaths: readonly string[]
  #reply: ReplyWrite | null

  constructor(queue: SourceQueue, job: EndingJob, shared: SharedAttempt, changes: WriteOutcomeTracker) {
    this.#zk = queue.home.zk
    this.#queue = queue
    this.#job = job
    this.#changes = changes
    this.#hasTried = shared !== 'none'
    this.#isInDoubt = shared === 'in doubt'
    this.#errorPaths = job.errorPaths
    this.#reply = job.reply
  }

  async run(): Promise<void> {
    const { paths } = this.#queue.home
    const { claim, successor } = this.#job
    const reason = successor?.reason
    if (reason !== undefined && (await hasQuotaForFailureReason(this.#zk, paths.queue))) this.#newReason = reason
    await this.#commitWithRetries()
    claim.noteEnded()
    if (reason !== undefined) void maybeSweepFailureReasons(this.#zk, paths.failed.queue)
  }

  async #commitWithRetries(): Promise<void> {
    const { path, claim, successor, attached } = this.#job
    /** A path in the transaction whose parent directory is missing. */
    let orphan: string | undefined
    const commit = async (): Promise<void> => {
      if (orphan !== undefined) await this.#createDirectoryOf(orphan)
      await this.#commit()
    }
    for (let failures = 1; ; failures += 1) {
      try {
        if (this.#newReason !== undefined) return await commit()
        return await withFreedQuota(this.#zk, this.#queue.home.paths.queue, 'move an entry', { ownClaims: 1 }, commit)
      } catch (error) {
        this.#isInDoubt ||= isZooKeeperError(error) && error.mayHaveBeenApplied
        if (this.#leaveOutCause(error, failures)) continue
        if (attached?.refusal) throw error
        const isMissing = isZooKeeperError(error, 'NO_NODE')
        const isClaimMissing = isMissing && error.path === claim.node.path
        if (isClaimMissing) claim.noteMissing()
        orphan = isMissing ? [successor?.path, successor?.reason?.path].find((each) => each === error.path) : undefined
        if (orphan !== undefined) continue
        // A missing job does not prove that the attached writes were made: the job may have been cancelled.
        if (this.#isInDoubt && isMissing && attached === null && (await this.#isJobGone())) return
        if (isTransientError(error)) await backOffUntilConnected(this.#zk, null, failures)
        else if (isLoss(error) && (isClaimMissing || this.#newReason === undefined)) {
          // A caller of `take` may never release a job that it has lost.
          if (claim.groupPath !== null) void claim.release().catch(() => undefined)
          throw lostClaimError(path, this.#isInDoubt, error)
        }
        // An ACL, a quota or the size limit may have rejected only the reason.
        else if (this.#newReason !== undefined) this.#newReason = undefined
        else throw error
      }
    }
  }

  /** Leaves out or shrinks an optional operation that may have caused the error. Returns whether there was one. */
  #leaveOutCause(error: unknown, failures: number): boolean {
    const { claim } = this.#job
    const reply = this.#reply
    // Apache's servers drop the connection at a request above their limit.
    const isDropped = isTransientError(error) && failures >= LOSSES_MAX && isLarge(reply)
    const isTooLarge = isDropped || isQuotaOrMemoryError(error) || isZooKeeperError(error, 'REQUEST_TOO_LARGE')
    const failedPath = error instanceof TransactionError ? error.path : undefined
    if (reply !== null && reply.data.length > 0 && isTooLarge && this.#newReason === undefined) this.#reply = emptied(reply)
    else if (reply !== null && failedPath === reply.path) this.#reply = isTooLarge ? emptied(reply) : null
    else if (failedPath === claim.groupPath && isZooKeeperError(error, 'NO_NODE')) claim.groupPath = null
    else if (this.#deletedErrorPaths.some((path) => path === failedPath))
      this.#errorPaths = this.#errorPaths.filter((path) => path !== failedPath)
    else return false
    return true
  }

  /** A new reason replaces the node at its own path. */
  get #deletedErrorPaths(): readonly string[] {
    return this.#errorPaths.filter((path) => path !== this.#newReason?.path)
  }

  async #commit(): Promise<void> {
    const { claim, attached } = this.#job
    // The leader looks keys up only in a transaction of ordinary operations, which the check is not.
    if (attached?.hasKeys) claim.giveUpCheck()
    const { proof } = claim
    try {
      await this.#commitWith(proof)
    } catch (error) {
      if (proof !== 'check' || !isCheckRefused(error)) throw error
      claim.giveUpCheck()
      await this.#commitWith(claim.proof)
    }
  }

  async #commitWith(proof: Proof): Promise<void> {
    const { claim, successor, attached } = this.#job
    claim.throwIfGone()
    const operations = ownOperationsOf(this.#job, proof)
    if (successor !== null) operations.push(...(await this.#creationsOf(successor)))
    for (const path of this.#deletedErrorPaths) operations.push({ type: 'delete', path })
    if (this.#reply !== null) operations.push(this.#reply)
    if (attached === null) await this.#send(operations, proof)
    else await attached.commit(operations, (all) => this.#send(all, proof))
  }

  async #send(operations: readonly TransactionOperation[], proof: Proof): Promise<void> {
    const { claim } = this.#job
    const send = (once: OperationOptions): Promise<unknown> => {
      const transaction = expectingErrors(() => this.#zk.multi(operations, once))
      return this.#changes.track(claim.endWith(transaction))
    }
    claim.throwIfGone()
    const guard = new GuardedEphemeralWrite(this.#zk, claim.node, !this.#hasTried && proof !== 'read')
    this.#hasTried = true
    try {
      if (await guard.attempt(send)) return
    } catch (error) {
      if (proof !== 'check' || !isCheckFailed(error)) throw error
    }
    claim.throwIfGone()
    throw new ZooKeeperError('NO_NODE', `${claim.node.path} was deleted`, { path: claim.node.path })
  }

  /** Reads the job's data and ACL from the server: the program may have modified `data`, and the producer's ACL may differ from ours. */
  async #creationsOf({ path, mode }: Successor): Promise<TransactionOperation[]> {
    const reason = this.#newReason
    const [{ data, isNull }, acl, leftover] = await Promise.all([
      this.#zk.get(this.#job.path),
      this.#copyAcl(this.#job.path, reason === undefined ? [path] : [path, reason.path]),
      reason && this.#zk.exists(reason.path),
    ])
    const operations: TransactionOperation[] = [{ type: 'create', path, data: isNull ? null : data, mode, acl }]
    if (reason === undefined) return operations
    if (leftover !== null) operations.push({ type: 'delete', path: reason.path })
    // The reason may quote the job's data, so its node gets the job's ACL.
    operations.push({ type: 'create', path: reason.path, data: reason.text, acl })
    return operations
  }

  /** Without the option `acl`, the directory gets the ACL of the jobs' directory, so that the same clients may delete jobs. */
  async #createDirectoryOf(path: string): Promise<void> {
    const { home, acl } = this.#queue
    const copied = acl === OPEN_ACL ? await this.#copyAcl(home.paths.entries, [path]) : acl
    await ensureDirectory(this.#zk, parentPathOf(path), copied, null)
  }

  /** Returns the ACL to pass when creating `targets`, so that they end up with the ACL of `path`. */
  async #copyAcl(path: string, targets: readonly string[]): Promise<readonly Acl[]> {
    const acl = await lastingAcl(this.#zk, path)
    if (!hasHiddenPasswords(acl)) return acl
    if (this.#queue.acl !== OPEN_ACL) return this.#queue.acl
    const inherited = await Promise.all(targets.map((target) => nearestAcl(this.#zk, parentPathOf(target))))
    if (inherited.every((other) => isSameAcl(other, acl)) && (await this.#hasClaimInherited())) return OPEN_ACL
    const message = `the ACL of ${path} cannot be copied without the permission admin: give the queue the option acl`
    throw new ZooKeeperError('NO_AUTH', message, { path })
  }

  /** Shows that the servers have `acl.inherit`: we created the claim with the open ACL, but it has the closed one of its directory. */
  async #hasClaimInherited(): Promise<boolean> {
    const { path } = this.#job.claim.node
    const [claim, directoryAcl] = await Promise.all([this.#zk.getAcl(path), lastingAcl(this.#zk, parentPathOf(path))])
    return claim.stat.aversion === 0 && !isOpenAcl(claim.acl) && isSameAcl(claim.acl, directoryAcl)
  }

  async #isJobGone(): Promise<boolean> {
    const stat = await retryInSession(this.#zk, null, () => this.#zk.exists(this.#job.path))
    // A node created after our claim is the same job, recreated by `requeue`. The original is then gone.
    return stat === null || stat.czxid > this.#job.claim.node.czxid
  }
}

function isSameAcl(left: readonly Acl[], right: readonly Acl[]): boolean {
  return JSON.stringify(left) === JSON.stringify(right)
}

function isLoss(error: unknown): boolean {
  return isZooKeeperError(error, 'NO_NODE') || isZooKeeperError(error, 'ABORTED') || isSessionExpiredError(error)
}

function lostClaimError(path: string, mayHaveBeenApplied: boolean, cause: unknown): ZooKeeperError {
  const message = `the claim of ${path} was lost: another consumer may take the entry, unless it was cancelled`
  return new ZooKeeperError('SESSION_EXPIRED', message, { path, mayHaveBeenApplied, cause })
}
