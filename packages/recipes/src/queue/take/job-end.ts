// The transaction that ends an attempt. It deletes the claim and the job. An acknowledgement adds its attached writes. A retry, a failure
// or a requeue *moves* the job: it also creates a successor with the job's data and ACL.
//
//   check of the claim | delete claim | delete job | successor and reasons, or attached writes
//
// `claim.ts` says when there is a check. The two deletes must be the first ones, because the leader knows a job's end by them.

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
import { isOpenAcl } from '@tskeeper/protocol'
import { ensureDirectory, parentPathOf } from '../../nodes/directory.ts'
import { hasHiddenPasswords, lastingAcl, nearestAcl } from '../../nodes/existing-acl.ts'
import { GuardedEphemeralWrite } from '../../nodes/guarded-write.ts'
import { backOffUntilConnected, isSessionExpiredError, isTransientError, retryInSession } from '../../session/retry.ts'
import { WriteOutcomeTracker } from '../../session/write-outcome-tracker.ts'
import { maybeSweepFailureReasons } from '../failure-reasons.ts'
import type { AttachedWrites } from '../put/attached-writes.ts'
import { hasQuotaForFailureReason, withFreedQuota } from '../quota-reserve.ts'
import { type Claim, isCheckFailed, isCheckRefused, type Proof } from './claim.ts'
import type { SourceQueue } from './source-queue.ts'

/** The node that replaces a job after `retry`, `fail` or `requeue`. */
export interface Successor {
  readonly path: string
  readonly mode: 'persistent' | 'persistent-sequential'
  /** The node that stores why the job failed. */
  readonly reason?: { readonly path: string; readonly text: string }
}

export interface EndingJob {
  readonly path: string
  readonly claim: Claim
  /** For a job of the queue `failed`, the node with its reason. Null if it has none. */
  readonly reasonPath: string | null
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
  const { claim, successor, reasonPath, attached } = job
  if (successor !== null || reasonPath !== null || claim.proof === 'read') return null
  if (claim.node.zk.state !== 'connected' || claim.isOver) return null
  if (attached === null) return ownOperationsOf(job, claim.proof)
  const puts = attached.sharedOperations()
  return puts && [...ownOperationsOf(job, claim.proof), ...puts]
}

/** The operations with which every end begins, shared or alone. */
function ownOperationsOf({ claim, path }: EndingJob, proof: Proof): TransactionOperation[] {
  const operations = claim.deletion(proof)
  operations.push({ type: 'delete', path })
  return operations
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
  /** Whether the transaction creates or deletes the nodes of reasons. They are given up before anything else is. */
  #includesReasons = false

  constructor(queue: SourceQueue, job: EndingJob, shared: SharedAttempt, changes: WriteOutcomeTracker) {
    this.#zk = queue.home.zk
    this.#queue = queue
    this.#job = job
    this.#changes = changes
    this.#hasTried = shared !== 'none'
    this.#isInDoubt = shared === 'in doubt'
  }

  async run(): Promise<void> {
    const { paths } = this.#queue.home
    const { claim, successor, reasonPath } = this.#job
    const hasNewReason = successor?.reason !== undefined
    this.#includesReasons = (hasNewReason && (await hasQuotaForFailureReason(this.#zk, paths.queue))) || reasonPath !== null
    await this.#commitWithRetries()
    claim.noteEnded()
    if (hasNewReason) void maybeSweepFailureReasons(this.#zk, paths.failed.queue)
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
        if (this.#includesReasons && successor?.reason) return await commit()
        return await withFreedQuota(this.#zk, this.#queue.home.paths.queue, 'move an entry', { ownClaims: 1 }, commit)
      } catch (error) {
        if (attached?.refusal) throw error
        const isMissing = isZooKeeperError(error, 'NO_NODE')
        const isClaimMissing = isMissing && error.path === claim.node.path
        if (isClaimMissing) claim.noteMissing()
        orphan = isMissing ? [successor?.path, successor?.reason?.path].find((each) => each === error.path) : undefined
        if (orphan !== undefined) continue
        // A missing job does not prove that the attached writes were made: the job may have been cancelled.
        if (this.#isInDoubt && isMissing && attached === null && (await this.#isJobGone())) return
        this.#isInDoubt ||= isZooKeeperError(error) && error.mayHaveBeenApplied
        if (isTransientError(error)) await backOffUntilConnected(this.#zk, null, failures)
        // An ACL, a quota or the size limit may have rejected only the operations on reasons.
        else if (this.#includesReasons && !isClaimMissing) this.#includesReasons = false
        else throw isLoss(error) ? lostClaimError(path, this.#isInDoubt, error) : error
      }
    }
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
    const { path, claim, successor, reasonPath, attached } = this.#job
    claim.throwIfGone()
    const operations = ownOperationsOf(this.#job, proof)
    if (successor !== null) operations.push(...(await this.#creationsOf(successor)))
    const staysInQueue = successor !== null && parentPathOf(successor.path) === parentPathOf(path)
    if (this.#includesReasons && reasonPath !== null && !staysInQueue) operations.push({ type: 'delete', path: reasonPath })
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
  async #creationsOf({ path, mode, reason: wanted }: Successor): Promise<TransactionOperation[]> {
    const reason = this.#includesReasons ? wanted : undefined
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
