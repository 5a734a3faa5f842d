// The puts and operations that commit with a job's acknowledgement. They follow the job's own operations:
//
//   the job's own | directories | puts and operations, in the order of their calls | fences of targets with keys | markers
//
// So the index of a failed operation tells a lost claim from a refused write, and a job may put its own key again. Only a few small puts
// may first try a transaction with other jobs.
//
// A target's directories are normally created beforehand. If the servers have no room for that, the transaction creates them, because our
// leader admits the containers of a job's end at a full quota. Other servers refuse that, too, and the job is postponed.

import {
  type Acl,
  isZooKeeperError,
  TransactionError,
  type TransactionOperation,
  type ZooKeeper,
  ZooKeeperError,
} from '@tskeeper/client'
import { hooksOf } from '@tskeeper/client/internal/recipe-hooks'
import { assert, rules } from '@tskeeper/protocol/basics'
import * as queues from '@tskeeper/protocol/queues'
import { ensureDirectory, parentPathOf, rootClientOf } from '../../nodes/directory.ts'
import { isQuotaOrMemoryError } from '../../session/retry.ts'
import { ClientState } from '../queue-home.ts'
import { QueuePaths } from '../queue-paths.ts'
import { admitAttachedPuts, isKnownToHaveNoQuota } from '../quota-reserve.ts'
import { LOSSES_MAX, SMALL_DATA_BYTES } from './batch-write.ts'
import { LOOKUP_BY_LEADER } from './job-keys.ts'
import { JobWriter } from './job-writer.ts'
import { creationOf, type JobDraft, keysOf, markerFor } from './new-job.ts'
import { type Failure, type Refusal, refusalOf } from './refusal.ts'

/** A job for a queue, as its `put` would add it. */
export interface AttachedPut {
  readonly queue: string
  readonly job: JobDraft
}

/** Any of the three queues. */
export interface QueueWithPut {
  readonly path: string
  put(job: never, options: never): Promise<string | null>
}

/**
 * The method by which a queue checks and encodes the arguments of `put`. Registered, because a program may load two copies of this package.
 */
export const PREPARE_PUT: unique symbol = Symbol.for('tskeeper.recipes.preparePut')

/** Throws `BAD_ARGUMENTS` unless `zk` can make this put. */
export function attachedPutOf(zk: ZooKeeper, queue: QueueWithPut, put: readonly unknown[]): AttachedPut {
  const prepared: { zk: ZooKeeper; job: JobDraft } | undefined = Object(queue)[PREPARE_PUT]?.(...put)
  if (prepared === undefined)
    throw new ZooKeeperError(
      'BAD_ARGUMENTS',
      `attachPut: the first argument ${rules.mustBe('a queue, such as new FifoQueue(zk, path)', queue).message}`,
    )
  const isSameClient = rootClientOf(prepared.zk) === rootClientOf(zk) && prepared.zk.chroot === zk.chroot
  if (isSameClient) return { queue: queue.path, job: prepared.job }
  const message = `attachPut: ${queue.path} has another client or root than the job's queue, and one transaction has only one: construct both with the same client`
  throw new ZooKeeperError('BAD_ARGUMENTS', message, { path: queue.path })
}

type Write = AttachedPut | TransactionOperation

/** Commits the operations in one transaction. */
type Send = (operations: TransactionOperation[]) => Promise<void>

/** The operations of one try. */
interface Plan {
  /** The operations on the directories of full targets, each with that target. */
  readonly directories: Map<TransactionOperation, string>
  /** The program's, each with the put that it stands for. */
  readonly writes: Map<TransactionOperation, AttachedPut | null>
  /** The operations that guard a queue's keys, each with that queue. */
  readonly guards: Map<TransactionOperation, string>
}

/** The result of one try. */
type Outcome = 'committed' | 'again' | Failure

/** Writes are added while it is `open`. A commit that has failed may be followed by another. */
type State =
  { readonly kind: 'open' | 'committing' | 'committed' } | { readonly kind: 'failed'; readonly refusal: Refusal | null }

/** The most puts of a job that share a transaction with other jobs. */
const SHARED_PUTS_MAX = 16
/** Caps the backoff after a lost race, because a client that waits longer keeps losing. */
const RACES_COUNTED_MAX = 3
/** How often a target's directory or receipt is made again for one acknowledgement. */
const MISSES_MAX = 10
/** The operations that guard a queue's keys: the check of the receipt, the fence and the marker. */
const GUARDS_PER_QUEUE = 3

export class AttachedWrites {
  readonly #zk: ZooKeeper
  readonly #source: string
  readonly #writes: Write[] = []
  /** The puts among the writes, by queue. */
  readonly #targets = new Map<string, JobDraft[]>()
  /** The targets that get a job with a key. */
  readonly #keyed = new Set<string>()
  /** The targets that had no room for a directory or a receipt, each with that refusal. */
  readonly #fullTargets = new Map<string, unknown>()
  #state: State = { kind: 'open' }
  #lossCount = 0
  /** How often each node was found missing. */
  readonly #missCounts = new Map<string, number>()

  /** `source` is the path of the job's queue. */
  constructor(zk: ZooKeeper, source: string) {
    this.#zk = zk
    this.#source = source
  }

  /** Why the last commit has failed, if it was not for the job's own nodes or for the connection. */
  get refusal(): Refusal | null {
    return this.#state.kind === 'failed' ? this.#state.refusal : null
  }

  get hasKeys(): boolean {
    return this.#keyed.size > 0
  }

  /** The operations, if all writes are small puts that need no lookup of a key or of a quota. Otherwise null. */
  sharedOperations(): TransactionOperation[] | null {
    const puts = this.#writes
    if (this.hasKeys || puts.length > SHARED_PUTS_MAX || !puts.every(isPut) || this.#dataSize > SMALL_DATA_BYTES) return null
    if (!puts.every(({ queue }) => isKnownToHaveNoQuota(this.#zk, queue))) return null
    if (puts.some(({ job }) => job.group !== null) && !ClientState.of(this.#zk).support.allowsGroups) return null
    return puts.map(({ queue, job }) => creationOf(entriesOf(queue), job.stamp()))
  }

  add(writes: readonly Write[]): void {
    assert(this.#state.kind === 'open', 'writes must be attached before the first commit')
    for (const write of writes) {
      this.#writes.push(write)
      if (!isPut(write)) continue
      this.#targets.getOrInsert(write.queue, []).push(write.job)
      if (write.job.key !== null) this.#keyed.add(write.queue)
    }
  }

  /** Has `send` commit the operations `own`, and all writes behind them. */
  async commit(own: readonly TransactionOperation[], send: Send): Promise<void> {
    assert(this.#state.kind === 'open' || this.#state.kind === 'failed', 'attached writes must commit only once')
    this.#state = { kind: 'committing' }
    const outcome = await this.#admitAndTry(own, send).catch((error: unknown): Failure => ({ error, part: 'attached' }))
    if (outcome === 'committed') {
      this.#state = { kind: 'committed' }
      return
    }
    this.#state = { kind: 'failed', refusal: refusalOf(outcome, () => this.#mayBeTooLarge()) }
    throw outcome.error
  }

  async #admitAndTry(own: readonly TransactionOperation[], send: Send): Promise<'committed' | Failure> {
    using admissions = new DisposableStack()
    for (const [queue, jobs] of this.#targets) {
      const writer = JobWriter.of(this.#zk, queue)
      const acl = this.#aclOf(queue)
      const makeReceipt = (): Promise<string> => writer.receipt.pathInSession(acl)
      admissions.use(writer.hold())
      if (jobs.some(({ group }) => group !== null)) await writer.extension.requireGroups()
      admissions.use(await admitAttachedPuts(this.#zk, this.#source, queue, jobs.length, acl, makeReceipt))
    }
    for (let failures = 1; ; failures += 1) {
      const byLeader = await this.#queuesForLeader(own)
      const attempt = (): Promise<Outcome> => this.#try(own, byLeader, send, failures)
      const outcome = await (byLeader.size === this.#keyed.size ? attempt() : this.#inTurn(attempt))
      if (outcome !== 'again') return outcome
    }
  }

  /** The targets whose keys the leader can look up in this transaction. */
  async #queuesForLeader(own: readonly TransactionOperation[]): Promise<ReadonlySet<string>> {
    const byLeader = new Set<string>()
    const opCount = own.length + this.#writes.length + GUARDS_PER_QUEUE * this.#keyed.size
    if (this.#keyed.size > queues.MARKERS_MAX || opCount > queues.MARKED_OPS_MAX) return byLeader
    for (const queue of this.#keyed) {
      const { keys } = JobWriter.of(this.#zk, queue)
      if (await keys.areKnownToLeader()) byLeader.add(queue)
    }
    return byLeader
  }

  #inTurn(attempt: () => Promise<Outcome>): Promise<Outcome> {
    const client = ClientState.of(this.#zk)
    const turn = Promise.allSettled([client.keyedAcknowledgement]).then(attempt)
    client.keyedAcknowledgement = turn
    return turn
  }

  async #try(
    own: readonly TransactionOperation[],
    byLeader: ReadonlySet<string>,
    send: Send,
    failures: number,
  ): Promise<Outcome> {
    const plan = await this.#plan(own, byLeader)
    const operations = [...own, ...plan.directories.keys(), ...plan.writes.keys(), ...plan.guards.keys()]
    try {
      await send(operations)
      return 'committed'
    } catch (error) {
      if (!(error instanceof TransactionError)) {
        // The claim's guard and the connection report their errors without an operation, and so does a request that is too large.
        const isClaimLost = isZooKeeperError(error, 'NO_NODE') || isZooKeeperError(error, 'ABORTED')
        return { error, part: isClaimLost ? 'job' : 'attached' }
      }
      if (error.failedIndex < own.length) return { error, part: 'job' }
      const failed = operations[error.failedIndex] as TransactionOperation
      const put = plan.writes.get(failed) ?? null
      if (put !== null) return await this.#afterPut(put.queue, error)
      const guarded = plan.guards.get(failed)
      if (guarded !== undefined) return await this.#afterGuard(guarded, failed, error, failures)
      const full = plan.directories.get(failed)
      if (full !== undefined) return this.#afterDirectory(full, error)
      return { error, part: 'attached' }
    }
  }

  async #plan(own: readonly TransactionOperation[], byLeader: ReadonlySet<string>): Promise<Plan> {
    const plan: Plan = { directories: new Map(), writes: new Map(), guards: new Map() }
    const takenKeys = new Map<string, Set<string | null>>()
    const unfenced = new Set<string>()
    const deleted = own.map(({ path }) => path)
    const guardKeys = async (queue: string): Promise<void> => {
      const writer = JobWriter.of(this.#zk, queue)
      const receipt = await this.#receiptOf(queue, byLeader.has(queue))
      const keys = keysOf(this.#targets.get(queue) ?? [])
      const { keysVersion, present } = byLeader.has(queue) ? LOOKUP_BY_LEADER : await writer.keys.lookUp(keys, deleted)
      if (receipt !== null) plan.guards.set({ type: 'check', path: receipt, version: -1 }, queue)
      if (receipt === null && (await this.#isMissing(writer.receipts))) unfenced.add(queue)
      else plan.guards.set({ type: 'set', path: writer.receipts, data: '', version: keysVersion }, queue)
      takenKeys.set(queue, new Set(present.keys()))
    }
    await Promise.all(this.#keyed.values().map(guardKeys))
    if (this.#fullTargets.size > 0) await this.#planDirectories(plan, unfenced)
    for (const queue of byLeader) {
      const version = markerFor(this.#targets.get(queue) ?? [])
      plan.guards.set({ type: 'check', path: entriesOf(queue), version }, queue)
    }
    for (const write of this.#writes) {
      if (!isPut(write)) {
        plan.writes.set(write, null)
        continue
      }
      const { queue, job } = write
      if (takenKeys.get(queue)?.has(job.key)) continue
      if (job.key !== null) takenKeys.get(queue)?.add(job.key)
      plan.writes.set(creationOf(entriesOf(queue), job.stamp()), write)
    }
    return plan
  }

  /** Null if there is no room for one. Only a client that looks the keys up itself cannot do without. */
  async #receiptOf(queue: string, isByLeader: boolean): Promise<string | null> {
    if (isByLeader && this.#fullTargets.has(queue)) return null
    try {
      return await JobWriter.of(this.#zk, queue).receipt.pathInSession(this.#aclOf(queue))
    } catch (error) {
      if (!isByLeader) throw error
      this.#noteFull(queue, error)
      return null
    }
  }

  /** Adds the missing directories of the full targets. Those in `unfenced` have no directory of receipts, whose version could be raised. */
  async #planDirectories({ directories }: Plan, unfenced: ReadonlySet<string>): Promise<void> {
    const planned = new Set<string>()
    for (const queue of this.#fullTargets.keys()) {
      const creation = { type: 'create', data: '', mode: 'container', acl: this.#aclOf(queue) } as const
      for (const path of await this.#missingDownTo(entriesOf(queue))) {
        if (!planned.has(path)) directories.set({ ...creation, path }, queue)
        planned.add(path)
      }
      if (!unfenced.has(queue)) continue
      // This proves that the directory is still missing. Then no client has a receipt, so none can rely on its own lookup of keys.
      const { receipts } = JobWriter.of(this.#zk, queue)
      directories.set({ ...creation, path: receipts }, queue)
      directories.set({ type: 'delete', path: receipts }, queue)
    }
  }

  /** The path and its ancestors, as far as they are missing, parents first. */
  async #missingDownTo(path: string): Promise<string[]> {
    if (path === '' || !(await this.#isMissing(path))) return []
    return [...(await this.#missingDownTo(parentPathOf(path))), path]
  }

  /** Throws `error` unless it is a lack of room. */
  #noteFull(queue: string, error: unknown): void {
    if (!isQuotaOrMemoryError(error)) throw error
    this.#fullTargets.set(queue, error)
  }

  /** Another client may have created or deleted a directory since the plan. Otherwise the lack of room stands. */
  #afterDirectory(queue: string, error: TransactionError): Outcome {
    const isOutdated = error.code === 'NODE_EXISTS' || error.code === 'NO_NODE'
    if (isOutdated && !this.#keepsMissing(queue)) return 'again'
    return { error: this.#fullTargets.get(queue), part: 'attached' }
  }

  /** Prepares the next try after a put into `queue` has failed, if one can succeed. */
  async #afterPut(queue: string, error: TransactionError): Promise<Outcome> {
    if (error.code !== 'NO_NODE' || this.#keepsMissing(entriesOf(queue))) return { error, part: 'attached' }
    // A refusal names only the first missing directory, and one try for each would cost the square of their number.
    const create = async (target: string): Promise<void> => {
      const isMissing = target === queue || (await this.#isMissing(entriesOf(target)))
      if (!isMissing) return
      await ensureDirectory(this.#zk, entriesOf(target), this.#aclOf(target), null).catch((cause: unknown) =>
        this.#noteFull(target, cause),
      )
    }
    await Promise.all(this.#targets.keys().map(create))
    return 'again'
  }

  /** Prepares the next try after a guard of `queue` has failed, if one can succeed. */
  async #afterGuard(queue: string, failed: TransactionOperation, error: TransactionError, failures: number): Promise<Outcome> {
    const { extension, receipt } = JobWriter.of(this.#zk, queue)
    const isMarker = failed.path === entriesOf(queue)
    const isIndexUnready = isMarker && error.code === 'BAD_ARGUMENTS'
    const isOvertaken = !isMarker && error.code === 'BAD_VERSION'
    if (error.code === 'NO_NODE' && !this.#keepsMissing(queue)) receipt.forget(failed.path)
    else if (isMarker && error.code === 'BAD_VERSION') extension.noteRefusal()
    else if (isIndexUnready) await extension.untilReady(failures, null)
    else if (isOvertaken) await extension.untilReady(Math.min(failures, RACES_COUNTED_MAX), null)
    else return { error, part: 'attached' }
    return 'again'
  }

  /** The ACL for a target's directories and receipt: that of its first put. */
  #aclOf(queue: string): readonly Acl[] {
    return this.#targets.get(queue)?.[0]?.acl ?? []
  }

  /** False if it cannot be read. */
  #isMissing(path: string): Promise<boolean> {
    return this.#zk.exists(path).then(
      (stat) => stat === null,
      () => false,
    )
  }

  /** Counts a miss. An attached operation may itself delete what a later one needs, and then no try succeeds. */
  #keepsMissing(path: string): boolean {
    const count = (this.#missCounts.get(path) ?? 0) + 1
    this.#missCounts.set(path, count)
    return count > MISSES_MAX
  }

  get #dataSize(): number {
    let size = 0
    for (const write of this.#writes) size += Object(isPut(write) ? write.job : write).data?.length ?? 0
    return size
  }

  /** Counts a lost connection. A server that reports no request limit drops the connection at a longer write, each time. */
  #mayBeTooLarge(): boolean {
    if (this.#dataSize <= SMALL_DATA_BYTES || hooksOf(this.#zk).knowsRequestLimit()) return false
    this.#lossCount += 1
    return this.#lossCount >= LOSSES_MAX
  }
}

function isPut(write: Write): write is AttachedPut {
  return 'queue' in write && 'job' in write
}

function entriesOf(queue: string): string {
  return new QueuePaths(queue).entries
}
