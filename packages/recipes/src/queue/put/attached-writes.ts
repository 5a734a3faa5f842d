// The puts and operations that commit with a job's acknowledgement. They follow the job's own deletes in a transaction of their own:
//
//   delete claim | delete job | puts and operations, in the order of their calls | for each target with keys: its fence | markers
//
// So the index of a failed operation tells a lost claim from a refused write, and a job may put its own key again.

import { isZooKeeperError, TransactionError, type TransactionOperation, type ZooKeeper, ZooKeeperError } from '@tskeeper/client'
import { hooksOf } from '@tskeeper/client/internal/recipe-hooks'
import { rules } from '@tskeeper/protocol/basics'
import * as queues from '@tskeeper/protocol/queues'
import { ensureDirectory, rootClientOf } from '../../nodes/directory.ts'
import { isQuotaOrMemoryError, isSessionExpiredError, isTransientError } from '../../session/retry.ts'
import { QueueExtension } from '../queue-extension.ts'
import { ClientState, QueueHome } from '../queue-home.ts'
import { QueuePaths } from '../queue-paths.ts'
import { admitAttachedPuts } from '../quota-reserve.ts'
import { LOSSES_MAX, SMALL_DATA_BYTES } from './batch-write.ts'
import { LOOKUP_BY_LEADER } from './job-keys.ts'
import { JobWriter } from './job-writer.ts'
import { creationOf, keysOf, type NewJob } from './new-job.ts'

/** A job for a queue, as its `put` would add it. */
export interface AttachedPut {
  readonly queue: string
  readonly entry: NewJob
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
  const prepared: { zk: ZooKeeper; entry: NewJob } | undefined = Object(queue)[PREPARE_PUT]?.(...put)
  if (prepared === undefined)
    throw new ZooKeeperError(
      'BAD_ARGUMENTS',
      `attachPut: the first argument ${rules.mustBe('a queue, such as new FifoQueue(zk, path)', queue).message}`,
    )
  if (rootClientOf(prepared.zk) === rootClientOf(zk) && prepared.zk.chroot === zk.chroot)
    return { queue: queue.path, entry: prepared.entry }
  const message = `attachPut: ${queue.path} has another client or root than the job's queue, and one transaction has only one: construct both with the same client`
  throw new ZooKeeperError('BAD_ARGUMENTS', message, { path: queue.path })
}

type Write = AttachedPut | TransactionOperation

/** The operations of one try. */
interface Plan {
  /** The program's, each with the put that it stands for. */
  readonly writes: ReadonlyMap<TransactionOperation, AttachedPut | null>
  /** The operations that guard a queue's keys, each with that queue. */
  readonly guards: ReadonlyMap<TransactionOperation, string>
}

/** Caps the backoff after a lost race, because a client that waits longer keeps losing. */
const RACES_COUNTED_MAX = 3
/** How often a target's directory or receipt is made again for one acknowledgement. */
const MISSES_MAX = 10
/** The operations that guard a queue's keys: the check of the receipt, the fence and the marker. */
const GUARDS_PER_QUEUE = 3

export class AttachedWrites {
  /** Why the last commit has failed, if it was not for the job's own nodes or for the connection. */
  refusal: 'full' | 'other' | null = null
  readonly #zk: ZooKeeper
  readonly #source: string
  readonly #writes: Write[] = []
  #lossCount = 0
  /** How often each node was found missing. */
  readonly #missCounts = new Map<string, number>()

  /** `source` is the path of the job's queue. */
  constructor(zk: ZooKeeper, source: string) {
    this.#zk = zk
    this.#source = source
  }

  add(writes: readonly Write[]): void {
    for (const write of writes) this.#writes.push(write)
  }

  /** Has `send` commit the operations `own`, and all writes behind them. */
  async commit(own: readonly TransactionOperation[], send: (operations: TransactionOperation[]) => Promise<void>): Promise<void> {
    const puts = this.#writes.filter(isPut)
    const targets = Map.groupBy(puts, ({ queue }) => queue)
    const keyed = new Set(puts.flatMap(({ queue, entry }) => (entry.key === null ? [] : queue)))
    this.refusal = 'full'
    try {
      using admissions = new DisposableStack()
      for (const [queue, all] of targets) {
        const writer = JobWriter.of(this.#zk, queue)
        admissions.use(writer.hold())
        const acl = all[0]?.entry.acl ?? []
        admissions.use(
          await admitAttachedPuts(this.#zk, this.#source, queue, all.length, acl, () => writer.receipt.pathInSession(acl)),
        )
      }
      for (let failures = 1; !(await this.#try(own, keyed, send, failures)); failures++);
      this.refusal = null
    } catch (error) {
      const isOwn = error instanceof TransactionError ? error.failedIndex < own.length : this.refusal === null
      if (isOwn || isSessionExpiredError(error) || isZooKeeperError(error, 'CLOSED')) this.refusal = null
      else if (isTransientError(error)) this.refusal = this.#mayBeTooLarge() ? 'other' : null
      else if (this.refusal !== 'full' || !isQuotaOrMemoryError(error)) this.refusal = 'other'
      throw error
    }
  }

  /** Returns false if it must be called again. */
  async #try(
    own: readonly TransactionOperation[],
    keyed: ReadonlySet<string>,
    send: (operations: TransactionOperation[]) => Promise<void>,
    failures: number,
  ): Promise<boolean> {
    const zk = this.#zk
    const byLeader = new Set<string>()
    const opCount = own.length + this.#writes.length + GUARDS_PER_QUEUE * keyed.size
    if (keyed.size <= queues.MARKERS_MAX && opCount <= queues.MARKED_OPS_MAX)
      for (const queue of keyed) if (await JobWriter.of(zk, queue).keys.areKnownToLeader()) byLeader.add(queue)
    const attempt = async (): Promise<boolean> => {
      const { writes, guards } = await this.#plan(own, keyed, byLeader)
      const operations = [...own, ...writes.keys(), ...guards.keys()]
      try {
        await send(operations)
        return true
      } catch (error) {
        const failed = error instanceof TransactionError ? operations[error.failedIndex] : undefined
        const put = failed && writes.get(failed)
        const guarded = failed && guards.get(failed)
        // The claim's guard and the connection report their errors without an operation, and so does a request that is too large.
        if (failed === undefined && (isZooKeeperError(error, 'NO_NODE') || isZooKeeperError(error, 'ABORTED')))
          this.refusal = null
        else if (!put) this.refusal = 'other'
        if (isZooKeeperError(error, 'NO_NODE') && this.#keepsMissing(put ? entriesOf(put.queue) : guarded)) throw error
        if (put && isZooKeeperError(error, 'NO_NODE')) await this.#createDirectories(put, writes.values())
        else if (guarded !== undefined && failed !== undefined) await this.#afterGuard(guarded, failed, error, failures)
        else throw error
        this.refusal = 'full'
        return false
      }
    }
    if (byLeader.size === keyed.size) return await attempt()
    const client = ClientState.of(zk)
    const turn = Promise.allSettled([client.keyedAcknowledgement]).then(attempt)
    client.keyedAcknowledgement = turn
    return await turn
  }

  async #plan(own: readonly TransactionOperation[], keyed: ReadonlySet<string>, byLeader: ReadonlySet<string>): Promise<Plan> {
    const guards = new Map<TransactionOperation, string>()
    const taken = new Set<string>()
    const deleted = own.map(({ path }) => path)
    const targets = Map.groupBy(this.#writes.filter(isPut), ({ queue }) => queue)
    const prepare = async (queue: string): Promise<void> => {
      const entries = targets.get(queue)?.map(({ entry }) => entry) ?? []
      const writer = JobWriter.of(this.#zk, queue)
      const receipt = await writer.receipt.pathInSession(entries[0]?.acl ?? [])
      const { keysVersion, present } = byLeader.has(queue) ? LOOKUP_BY_LEADER : await writer.keys.lookUp(keysOf(entries), deleted)
      guards.set({ type: 'check', path: receipt, version: -1 }, queue)
      guards.set({ type: 'set', path: new QueuePaths(queue).receipts, data: '', version: keysVersion }, queue)
      for (const key of present.keys()) taken.add(`${queue} ${key}`)
    }
    await Promise.all([...keyed].map(prepare))
    for (const queue of byLeader) guards.set({ type: 'check', path: entriesOf(queue), version: queues.QUEUE_MARKER }, queue)
    const writes = new Map<TransactionOperation, AttachedPut | null>()
    for (const write of this.#writes) {
      if (!isPut(write)) writes.set(write, null)
      else if (write.entry.key === null || taken.size < taken.add(`${write.queue} ${write.entry.key}`).size)
        writes.set(creationOf(entriesOf(write.queue), write.entry), write)
    }
    return { writes, guards }
  }

  /** A refusal names only the first missing directory, and one try for each would cost the square of their number. */
  async #createDirectories(failed: AttachedPut, puts: Iterable<AttachedPut | null>): Promise<void> {
    const zk = this.#zk
    const byQueue = new Map(Iterator.from(puts).flatMap((put) => (put === null ? [] : [[put.queue, put] as const])))
    const create = async ({ queue, entry }: AttachedPut): Promise<void> => {
      if (queue === failed.queue || (await zk.exists(entriesOf(queue)).catch(() => 'unknown')) === null)
        await ensureDirectory(zk, entriesOf(queue), entry.acl, null)
    }
    await Promise.all(byQueue.values().map(create))
  }

  /** Prepares the next try after a queue's guard has failed, or throws if none can succeed. */
  async #afterGuard(queue: string, failed: TransactionOperation, error: unknown, failures: number): Promise<void> {
    const extension = new QueueExtension(new QueueHome(this.#zk, queue))
    const isMarker = failed.path === entriesOf(queue)
    if (isZooKeeperError(error, 'NO_NODE')) JobWriter.of(this.#zk, queue).receipt.forget(failed.path)
    else if (isMarker && isZooKeeperError(error, 'BAD_VERSION')) extension.noteRefusal()
    // A rival has added a key, or the leader's index is not ready.
    else if (isZooKeeperError(error, isMarker ? 'BAD_ARGUMENTS' : 'BAD_VERSION'))
      await extension.untilReady(isMarker ? failures : Math.min(failures, RACES_COUNTED_MAX), null)
    else throw error
  }

  /** Counts a miss. An attached operation may itself delete what a later one needs, and then no try succeeds. */
  #keepsMissing(path: string | undefined): boolean {
    if (path === undefined) return false
    const count = (this.#missCounts.get(path) ?? 0) + 1
    this.#missCounts.set(path, count)
    return count > MISSES_MAX
  }

  /** A server that reports no request limit drops the connection at a longer write, each time. */
  #mayBeTooLarge(): boolean {
    const sizeOf = (write: Write): number => Object(isPut(write) ? write.entry : write).data?.length ?? 0
    const isLarge = this.#writes.reduce((sum, write) => sum + sizeOf(write), 0) > SMALL_DATA_BYTES
    return isLarge && !hooksOf(this.#zk).knowsRequestLimit() && ++this.#lossCount >= LOSSES_MAX
  }
}

function isPut(write: Write): write is AttachedPut {
  return 'entry' in write
}

function entriesOf(queue: string): string {
  return new QueuePaths(queue).entries
}
