// Limits the running jobs and the rate of a queue, for all workers together. It uses two children of the queue:
//
//   _tskeeper_limits      the limits as JSON. It changes rarely, so workers watch it (see `queue-setting.ts`)
//   _tskeeper_admissions  the recent claims (see the protocol's `rate-log.ts`). Its version fences every transaction that claims jobs
//
// A worker reads the admissions, then counts the claims, and works out how many more are allowed. It makes those claims in one transaction
// with a versioned write of the admissions. So the transaction fails if any worker has claimed since the reads. Otherwise claims can
// only have ended meanwhile, and time can only have passed, so the limits still hold when it commits.
//
// Our leader does the same for the claims that it makes. Here, the only clock that counts is the admissions' mtime. While the rate is used
// up, no claim advances it. A worker then sleeps until it expects room, and rewrites the node without a claim. A wrong guess costs a
// request or some time, and never exceeds the rate.

import {
  type Acl,
  decodeText,
  isZooKeeperError,
  type NodeValue,
  OPEN_ACL,
  Perm,
  READ_ACL,
  retries,
  type TransactionOperation,
  type ZooKeeper,
  ZooKeeperError,
} from '@tskeeper/client'
import { expectingErrors } from '@tskeeper/client/internal/caller-stack'
import { warnOfIncident } from '@tskeeper/client/internal/warning-logger'
import * as layouts from '@tskeeper/protocol/layouts'
import * as queues from '@tskeeper/protocol/queues'
import { ensureDirectory, readNode } from '../nodes/directory.ts'
import { nearestAcl } from '../nodes/existing-acl.ts'
import { LostWrite, writeAtMostOnce } from '../nodes/lost-write.ts'
import { unlessAborted } from '../session/cancellation.ts'
import { backOffUntilConnected, isSessionExpiredError, isTransientError, retryAcrossSessions } from '../session/retry.ts'
import { watchChildren } from '../session/shared-watch.ts'
import { WriteOutcomeTracker } from '../session/write-outcome-tracker.ts'
import type { QueueHome } from './queue-home.ts'
import { missingQueueError, type SettingWatch, settingAcl, watchSetting } from './queue-setting.ts'
import { withFreedQuota } from './quota-reserve.ts'

/** The limits of a queue, for all its workers together. Null means no limit. */
export interface QueueLimits {
  /** The most jobs that run at a time. */
  readonly runningMax: number | null
  /** At most `count` jobs start within any `windowMs` milliseconds. Each attempt counts. */
  readonly rate: { readonly count: number; readonly windowMs: number } | null
}

/** The permission to claim jobs in one transaction. */
export interface Admission {
  /** The most jobs to claim. May be 0. */
  readonly count: number
  /**
   * Gives the operation that the transaction must include. It fails with `BAD_VERSION` or `NO_NODE` if the admission is outdated. Null
   * while the limits are invalid.
   */
  readonly fence: ((claimCount: number) => TransactionOperation) | null
  /** If `count` is 0: when the rate is expected to allow a claim. Infinity if a running job must end first. */
  readonly waitMs: number
  /** If `count` is 0: resolves when a job may have ended, or the limits may have changed. Never rejects. */
  readonly changed: Promise<void>
}

/** Guesses the servers' time. It spares a worker that waits for the rate a write that could only tell it to go on waiting. */
interface ServerClock {
  serverTimeMs(): Promise<number>
}

/** Null if the node is missing. */
type StoredLimits = QueueLimits | 'invalid' | null

const REMEDY = 'set both limits again, as in setLimits({ runningMax: 5, rate: null }), or with tskeeper queue'
const SHOWN_LENGTH_MAX = 200

/** A retry could reorder two reads, or repeat a write. */
const ONCE = { retry: retries.none }

export class QueueLimiter {
  readonly #zk: ZooKeeper
  readonly #home: QueueHome
  readonly #queue: string
  readonly #limits: string
  readonly #admissions: string
  readonly #claims: string
  readonly #acl: readonly Acl[]
  /** Whether the limits were valid, or missing, when this object last learnt of them. */
  #wereValid = true

  constructor(home: QueueHome, acl: readonly Acl[]) {
    this.#zk = home.zk
    this.#home = home
    this.#queue = home.paths.queue
    this.#limits = home.paths.limits
    this.#admissions = home.paths.admissions
    this.#claims = home.paths.claims
    this.#acl = acl
  }

  /** Whether the queue has a limit. Usually needs no request. */
  async areSet(signal: AbortSignal): Promise<boolean> {
    const limits = await unlessAborted(signal, this.#watch().value)
    this.noteValidity(limits !== 'invalid')
    return limits !== null
  }

  async untilMaximumIsSet(signal: AbortSignal): Promise<void> {
    for (;;) {
      const { value, ended } = this.#watch()
      const limits = await unlessAborted(signal, value)
      if (limits !== 'invalid' && limits?.runningMax) return
      await unlessAborted(signal, ended)
    }
  }

  /**
   * Finds out how many jobs may be claimed now. Returns null, usually without a request, if the queue has no limits. `onCounting` is
   * called whenever the request that counts the running jobs has been sent, so that the caller can add reads to its round trip.
   */
  async admit(signal: AbortSignal, clock: ServerClock | null, onCounting?: () => void): Promise<Admission | null> {
    let failures = 0
    for (;;) {
      const { value, ended } = this.#watch()
      const limits = await unlessAborted(signal, value)
      if (limits === null) return null
      if (limits === 'invalid') return { count: 0, fence: null, waitMs: Number.POSITIVE_INFINITY, changed: ended }
      try {
        const admission = await unlessAborted(signal, this.#tryAdmit(limits, ended, clock, signal, onCounting))
        if (admission !== null) return admission
      } catch (error) {
        if (isTransientError(error) || isSessionExpiredError(error)) await backOffUntilConnected(this.#zk, signal, ++failures)
        else if (!isLostRace(error)) throw error
      }
    }
  }

  /** Logs the cause each time that the limits have become invalid. */
  noteValidity(areValid: boolean): void {
    if (this.#wereValid && !areValid)
      warnOfIncident(this.#zk, 'invalid limits', `${this.#limits} holds invalid limits, so no job starts: ${REMEDY}`)
    this.#wereValid = areValid
  }

  /** Asks the servers. */
  async read(signal: AbortSignal): Promise<QueueLimits> {
    const node = await retryAcrossSessions(this.#zk, signal, () => this.#zk.getOrNull(this.#limits, { linearizable: true }))
    const limits = limitsIn(node) ?? layouts.NO_LIMITS
    if (limits === 'invalid') throw this.#invalidLimitsError(node, 'no job starts')
    return limits
  }

  /** Sets the given limits, and keeps the others. */
  change(change: Partial<QueueLimits>, signal: AbortSignal): Promise<void> {
    return WriteOutcomeTracker.reported(this.#limits, (changes) =>
      withFreedQuota(this.#zk, this.#queue, 'store its limits', { signal }, () => this.#store(change, changes, signal)),
    )
  }

  #invalidLimitsError(node: NodeValue | null, effect: string): ZooKeeperError {
    const text = JSON.stringify(decodeText(node?.data ?? new Uint8Array(0)).slice(0, SHOWN_LENGTH_MAX))
    const message = `${this.#limits} holds the invalid limits ${text}, so ${effect}: ${REMEDY}`
    return new ZooKeeperError('BAD_ARGUMENTS', message, { path: this.#limits })
  }

  #watch(): SettingWatch<StoredLimits> {
    const read = async (): Promise<StoredLimits> => limitsIn(await readNode(this.#zk, this.#limits, null))
    return watchSetting(this.#home, this.#limits, read, (cause) => {
      const message = `this client may not read ${this.#limits}, so it cannot obey the limits: give it the permission read (NO_AUTH)`
      throw new ZooKeeperError('NO_AUTH', message, { path: this.#limits, cause })
    })
  }

  /** Returns null if it must be called again. */
  async #tryAdmit(
    limits: QueueLimits,
    ended: Promise<void>,
    clock: ServerClock | null,
    signal: AbortSignal,
    onCounting?: () => void,
  ): Promise<Admission | null> {
    const zk = this.#zk
    const { runningMax, rate } = limits
    // The order matters: the count must include all claims that were made before the admissions got this version.
    const reading = Promise.all([
      zk.getOrNull(this.#admissions, ONCE),
      runningMax === null ? null : zk.exists(this.#claims, ONCE),
    ])
    if (runningMax !== null) onCounting?.()
    const [found, claims] = await reading
    if (found === null) return await this.#createAdmissions(signal)
    const claimCount = claims?.numChildren ?? 0
    let node: NodeValue = found
    for (;;) {
      const { data, stat } = node
      const log = { data, mtimeMs: stat.mtime }
      const { count, waitMs, recent } = queues.roomOf({ isPaused: false, limits, claimCount, log, nowMs: stat.mtime })
      const fence = (newCount: number): TransactionOperation => {
        const written = queues.encodeRateLog(recent, rate === null ? 0 : newCount)
        return { type: 'set', path: this.#admissions, data: written, version: stat.version }
      }
      const hasRewritten = node !== found
      if (count > 0 || hasRewritten) return { count, fence, waitMs, changed: ended }
      if (!Number.isFinite(waitMs)) {
        const watched = await watchChildren(zk, this.#claims, signal)
        if (watched === null || watched.value.length < (runningMax ?? 0)) return null
        return { count, fence, waitMs, changed: Promise.race([ended, watched.changed]) }
      }
      // A guess that lies before the last write is wrong, as after a step of the servers' clock.
      const ageMs = ((await clock?.serverTimeMs()) ?? Number.POSITIVE_INFINITY) - stat.mtime
      if (ageMs >= 0 && ageMs < waitMs) return { count, fence, waitMs: waitMs - ageMs, changed: ended }
      node = await this.#rewrite(node, queues.encodeRateLog(recent, 0))
    }
  }

  /** Advances the admissions' mtime to the servers' present time. */
  async #rewrite({ stat: { version } }: NodeValue, data: Uint8Array): Promise<NodeValue> {
    const stat = await expectingErrors(() => this.#zk.set(this.#admissions, data, { ...ONCE, version }))
    return { data, stat, isNull: false }
  }

  /** Creates the admissions if `change` could not, or they were deleted. The check leaves no node behind if the limits are gone, too. */
  async #createAdmissions(signal: AbortSignal): Promise<null> {
    // If the queue's ACL is hidden, they get the same as the claims: the open ACL, which inherits the queue's under `acl.inherit`.
    const acl = (await settingAcl(this.#zk, this.#queue, this.#acl, signal)) ?? OPEN_ACL
    const operations = [{ type: 'check', path: this.#limits, version: -1 } as const, this.#admissionsCreation(acl)]
    const create = (): Promise<unknown> => expectingErrors(() => this.#zk.multi(operations, ONCE))
    await withFreedQuota(this.#zk, this.#queue, 'count claims toward its limits', { ownClaims: 0 }, create)
    return null
  }

  #admissionsCreation(acl: readonly Acl[]): TransactionOperation {
    return { type: 'create', path: this.#admissions, data: queues.encodeRateLog([], 0), acl }
  }

  /** Throws if limits would stop a worker. `acl` is null if it is hidden; its permissions are visible all the same. */
  async #checkConsumersMayWrite(acl: readonly Acl[] | null, signal: AbortSignal): Promise<void> {
    const entries = acl ?? (await retryAcrossSessions(this.#zk, signal, () => nearestAcl(this.#zk, this.#queue)))
    const taking = Perm.create | Perm.delete
    const stopped = entries.filter(({ perms }) => (perms & (taking | Perm.write)) === taking)
    if (stopped.length === 0) return
    // A digest's hash must not reach a log.
    const users = stopped.map(({ scheme, id }) => `${scheme}:${scheme === 'digest' ? id.split(':')[0] : id}`).join(', ')
    const remedy = `add the permission write to ${this.#acl === OPEN_ACL ? "the queue's ACL with setAcl -R" : 'the option acl'}`
    const message = `limits would stop ${users}, who may take jobs but could not write ${this.#admissions}: ${remedy}`
    throw new ZooKeeperError('NO_AUTH', message, { path: this.#queue })
  }

  async #store(change: Partial<QueueLimits>, changes: WriteOutcomeTracker, signal: AbortSignal): Promise<void> {
    const zk = this.#zk
    const acl = await settingAcl(zk, this.#queue, this.#acl, signal)
    if (change.runningMax || change.rate) await this.#checkConsumersMayWrite(acl, signal)
    /** The write whose reply was lost, and the limits that it was meant to replace. */
    let lost: { write: LostWrite; mzxid: bigint | undefined } | null = null
    let mayWrite = true
    for (;;) {
      const [, node, hasAdmissions] = await retryAcrossSessions(zk, signal, () =>
        Promise.all([zk.sync(this.#limits), zk.getOrNull(this.#limits), this.#hasAdmissions()]),
      )
      const old = node === null ? layouts.NO_LIMITS : layouts.parseEachLimit(decodeText(node.data))
      const { runningMax = old.runningMax, rate = old.rate } = change
      if (runningMax === undefined || rate === undefined) throw this.#invalidLimitsError(node, 'the other limit cannot be kept')
      const text = layouts.limitsText({ runningMax, rate })
      if (text === (node && decodeText(node.data)) && (text !== null || !hasAdmissions)) return
      // After a lost reply, another client may have changed or removed these limits. Writing them again would undo that.
      if (lost && (lost.mzxid !== node?.stat.mzxid || (node === null && !(await lost.write.isDirectoryUnchanged(signal)))))
        throw lost.write.error()
      const operations = this.#replacement(node, text, mayWrite, acl)
      if (text === null && hasAdmissions) operations.push({ type: 'delete', path: this.#admissions })
      // Create the admissions at once, because workers may find no quota left for them. With a hidden ACL, the first worker
      // creates them, because it may have the option `acl`.
      if (text !== null && !hasAdmissions && acl !== null) operations.push(this.#admissionsCreation(acl))
      try {
        const outcome = await writeAtMostOnce(zk, this.#limits, signal, (once) =>
          changes.track(expectingErrors(() => zk.multi(operations, once))),
        )
        if (!(outcome instanceof LostWrite)) return
        lost = { write: outcome, mzxid: node?.stat.mzxid }
      } catch (error) {
        if (isZooKeeperError(error, 'NO_AUTH') && operations[0]?.type === 'set') mayWrite = false
        else if (!isLostRace(error)) throw error
        else if (isZooKeeperError(error, 'NO_NODE') && node === null) {
          if (acl === null) throw missingQueueError(this.#queue)
          await ensureDirectory(zk, this.#queue, acl, signal)
        }
      }
    }
  }

  /** A read-only node is deleted and created again, so that the ACL of the queue's node decides who may change the limits. */
  #replacement(
    node: NodeValue | null,
    text: string | null,
    mayWrite: boolean,
    acl: readonly Acl[] | null,
  ): TransactionOperation[] {
    const path = this.#limits
    const version = node?.stat.version ?? -1
    if (node !== null && text !== null && mayWrite) return [{ type: 'set', path, data: text, version }]
    return [
      ...(node === null ? [] : [{ type: 'delete', path, version } as const]),
      ...(text === null ? [] : [{ type: 'create', path, data: text, acl: acl ?? READ_ACL } as const]),
    ]
  }

  #hasAdmissions(): Promise<boolean> {
    return this.#zk.exists(this.#admissions).then(
      (stat) => stat !== null,
      (error: unknown) => isZooKeeperError(error, 'NO_AUTH') || Promise.reject(error),
    )
  }
}

function limitsIn(node: NodeValue | null): StoredLimits {
  return node && (layouts.parseLimits(decodeText(node.data)) ?? 'invalid')
}

/** Whether another client has changed a node between our read and our write. */
function isLostRace(error: unknown): boolean {
  return isZooKeeperError(error) && ['BAD_VERSION', 'NO_NODE', 'NODE_EXISTS'].includes(error.code)
}
