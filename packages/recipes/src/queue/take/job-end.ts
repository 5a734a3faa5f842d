// The transaction that ends an attempt. It deletes the claim and the job. An acknowledgement adds its attached writes. A retry, a failure
// or a requeue *moves* the job: it also creates a successor with the job's data and ACL.
//
//   check of the claim | delete claim | delete job | delete group's node | successor and reasons | reply | attached writes
//
// `claim.ts` says when there is a check. The two deletes must be the first ones, because the leader knows a job's end by them.
// The reasons and the reply are `OptionalWrites`.

import {
  type Acl,
  isZooKeeperError,
  OPEN_ACL,
  type OperationOptions,
  type TransactionOperation,
  type ZooKeeper,
  ZooKeeperError,
} from '@tskeeper/client'
import { expectingErrors } from '@tskeeper/client/internal/caller-stack'
import { hooksOf } from '@tskeeper/client/internal/recipe-hooks'
import { isOpenAcl } from '@tskeeper/protocol'
import { ensureDirectory, parentPathOf } from '../../nodes/directory.ts'
import { hasHiddenPasswords, lastingAcl, nearestAcl } from '../../nodes/existing-acl.ts'
import { GuardedEphemeralWrite } from '../../nodes/guarded-write.ts'
import { backOffUntilConnected, isSessionExpiredError, isTransientError, retryInSession } from '../../session/retry.ts'
import { WriteOutcomeTracker } from '../../session/write-outcome-tracker.ts'
import type { ReplyWrite } from '../calls/reply.ts'
import { maybeSweepFailureReasons } from '../failure-reasons.ts'
import type { AttachedWrites } from '../put/attached-writes.ts'
import { LOSSES_MAX, SMALL_DATA_BYTES } from '../put/batch-write.ts'
import { hasQuotaForFailureReason, withFreedQuota } from '../quota-reserve.ts'
import type { AttemptReport } from './attempt-end.ts'
import { type Claim, isCheckFailed, isCheckRefused, type Proof } from './claim.ts'
import { OptionalWrites, type Reason } from './optional-writes.ts'
import type { SourceQueue } from './source-queue.ts'

/** The node that replaces a job after `retry`, `fail` or `requeue`. */
export interface Successor {
  readonly path: string
  readonly mode: 'persistent' | 'persistent-sequential'
  readonly reason?: Reason | undefined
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
  readonly report: AttemptReport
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
  if (claim.group?.isLeft === false) operations.push({ type: 'delete', path: claim.group.path })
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
  readonly #optional: OptionalWrites
  /** A path in the transaction whose parent directory is missing. */
  #orphan: string | undefined

  constructor(queue: SourceQueue, job: EndingJob, shared: SharedAttempt, changes: WriteOutcomeTracker) {
    this.#zk = queue.home.zk
    this.#queue = queue
    this.#job = job
    this.#changes = changes
    this.#hasTried = shared !== 'none'
    this.#isInDoubt = shared === 'in doubt'
    this.#optional = new OptionalWrites(job.successor?.reason ?? null, job.errorPaths, job.reply)
  }

  async run(): Promise<void> {
    const { paths } = this.#queue.home
    const { claim, successor } = this.#job
    const hasReason = successor?.reason !== undefined
    if (hasReason && !(await hasQuotaForFailureReason(this.#zk, paths.queue))) this.#optional.leaveOutReason()
    await this.#commitWithRetries()
    claim.noteEnded()
    if (hasReason) void maybeSweepFailureReasons(this.#zk, paths.failed.queue)
  }

  async #commitWithRetries(): Promise<void> {
    const commit = async (): Promise<void> => {
      if (this.#orphan !== undefined) await this.#createDirectoryOf(this.#orphan)
      await this.#commit()
    }
    for (let failures = 1; ; failures += 1) {
      try {
        if (this.#optional.reason !== null) return await commit()
        return await withFreedQuota(this.#zk, this.#queue.home.paths.queue, 'move an entry', { ownClaims: 1 }, commit)
      } catch (error) {
        this.#orphan = undefined
        this.#isInDoubt ||= isZooKeeperError(error) && error.mayHaveBeenApplied
        if (this.#changeTransaction(error, failures)) continue
        if (this.#job.attached?.refusal) throw error
        if (isLoss(error)) return await this.#endAfterLoss(error)
        if (isTransientError(error)) await backOffUntilConnected(this.#zk, null, failures)
        // An ACL may have refused only the reason.
        else if (!this.#optional.leaveOutReason()) throw error
      }
    }
  }

  /** Returns whether the next try can avoid the error. */
  #changeTransaction(error: unknown, failures: number): boolean {
    const { claim, successor } = this.#job
    // A server that reports no request limit drops the connection at a longer one.
    const isDropped = isTransientError(error) && failures >= LOSSES_MAX && !hooksOf(this.#zk).knowsRequestLimit()
    if (this.#optional.leaveOutCause(error, isDropped)) return true
    if (!isZooKeeperError(error, 'NO_NODE')) return false
    if (error.path === claim.group?.path) {
      claim.group.noteGone()
      return true
    }
    this.#orphan = [successor?.path, successor?.reason?.path].find((path) => path === error.path)
    if (this.#orphan !== undefined) return true
    // A sweep may have deleted the reason that the new one was to replace, or its directory.
    return error.path !== claim.node.path && error.path !== this.#job.path && this.#optional.leaveOutReason()
  }

  /** The claim or the job is gone. Rejects, unless an earlier try may have caused that. */
  async #endAfterLoss(error: unknown): Promise<void> {
    const { path, claim, attached, report } = this.#job
    const isMissing = isZooKeeperError(error, 'NO_NODE')
    if (isMissing && error.path === claim.node.path) claim.noteMissing()
    // The job may also have been cancelled. So its absence proves neither that the attached writes were made, nor that the group is free.
    if (this.#isInDoubt && isMissing && attached === null && (await this.#isJobGone())) {
      await claim.group?.leave()
      return report.publish('unknown')
    }
    // A caller of `take` may never release a job that it has lost.
    if (claim.group !== null) void claim.release().catch(() => undefined)
    throw lostClaimError(path, this.#isInDoubt, error)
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
    operations.push(...this.#optional.operations)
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
    const { reason } = this.#optional
    const [{ data, isNull }, acl, leftover] = await Promise.all([
      this.#zk.get(this.#job.path),
      this.#copyAcl(this.#job.path, reason === null ? [path] : [path, reason.path]),
      reason && this.#zk.exists(reason.path),
    ])
    const operations: TransactionOperation[] = [{ type: 'create', path, data: isNull ? null : data, mode, acl }]
    if (reason === null) return operations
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
