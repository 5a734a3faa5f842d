// Claims jobs of a queue, by their names or as the leader chooses them. A claim is an ephemeral node with the job's name in `<path>/taken`.
//
// A batch of claims is one transaction, so it is won or lost as a whole. After that each claim stands alone: it has its own lease, and ends
// whatever becomes of the others.

import {
  decodeText,
  encodeText,
  isZooKeeperError,
  makeUuid,
  type NodeValue,
  retries,
  TransactionError,
  type TransactionOperation,
  type ZooKeeper,
} from '@tskeeper/client'
import { expectingErrors } from '@tskeeper/client/internal/caller-stack'
import { type Grant, type HeldJob, hooksOf } from '@tskeeper/client/internal/recipe-hooks'
import { loggerOf } from '@tskeeper/client/internal/warning-logger'
import * as layouts from '@tskeeper/protocol/layouts'
import * as queues from '@tskeeper/protocol/queues'
import { NodeLease } from '../../lock/node-lease.ts'
import { ensureDirectory, nodeNameOf, parentPathOf, readNode, rootClientOf } from '../../nodes/directory.ts'
import { handlerBackoffMs } from '../../session/background-loop.ts'
import { Cancellation, EventLoopTurn, unlessAborted, untilDoneOrAborted } from '../../session/cancellation.ts'
import {
  backOffUntilConnected,
  isQuotaOrMemoryError,
  isSessionExpiredError,
  isTransientError,
  retryInSession,
} from '../../session/retry.ts'
import { untilDoneOrSessionMayHaveExpired } from '../../session/session-monitor.ts'
import { type WatchedValue, watchValue } from '../../session/shared-watch.ts'
import type { ContenderNode } from '../../wait-queue/contender-node.ts'
import { failureReasonPath, readFailure } from '../failure-reasons.ts'
import type { Waiter } from '../fallback/client-wait-queue.ts'
import { nodeQuotaAboveReserve, QUOTA_RECHECK_MS, remainingNodeQuota, withFreedQuota } from '../quota-reserve.ts'
import { countJobAttempt } from './attempts.ts'
import { logFieldsOf, type SourceQueue, TakenEntry } from './taken-entry.ts'

/** How long a cancelled call waits for its claim to be released. The limit covers a hung server. */
const GIVE_BACK_MS_MAX = 1_000
/**
 * After this many successful batches in a row, the follow-up reads are sent without waiting for the claims' reply. If the claims then fail,
 * the reads are wasted and cause one extra watch event.
 */
const PIPELINED_FROM = 2
/** The size limit of one transaction, far below the servers' request size limit. */
const TRANSACTION_BYTES_MAX = 32 * 1024
/** A claim's bytes in a transaction, apart from its paths, its ACL and the client's name. */
const CLAIM_BYTES = 200
/** A transaction can exceed a count quota. So it uses only a share of the rest, and those of this many workers fit at once. */
const WORKERS_MAX = 16

const ONCE = { retry: retries.none }
const NO_TERMS: ClaimTerms = { fence: null, waiter: null }
const NO_DATA = new Uint8Array(0)

/**
 * The in-flight claims with empty data (no `mark`), by session and path. Such a claim uses no byte quota. Only its ephemeral owner
 * identifies it, so a session makes only one at a time for each job.
 */
const unmarkedClaims = new WeakMap<ZooKeeper, Set<string>>()

/** What a batch's transaction does besides claiming. */
export interface ClaimTerms {
  /** The versioned write of a queue with limits. If it fails, another worker was faster. It admits only one transaction. */
  readonly fence: ((claimCount: number) => TransactionOperation) | null
  /** The worker's place in the wait queue, which it gives up with the claims, and keeps if it loses the race. */
  readonly waiter: Waiter | null
}

/** One job of a batch. */
interface Slot {
  readonly name: layouts.JobName
  /** The job's path. */
  readonly path: string
  readonly claimPath: string
  /** `spent`: the job was claimed, but had no attempts left. */
  state: 'unclaimed' | 'spent' | TakenEntry | { readonly error: unknown }
}

/** The jobs that a client has got. `wonCount` also includes those that are not returned because they exceeded `attemptsMax`. */
interface Claimed {
  readonly entries: TakenEntry[]
  readonly wonCount: number
}

/** The claims of one transaction. */
interface Batch extends ClaimTerms {
  readonly slots: readonly [Slot, ...Slot[]]
  /** A unique id stored in the claim nodes, to tell this attempt from all others, even this client's. Empty at a quota or memory limit. */
  readonly mark: string
}

/** A claim node, if it is the batch's own. */
type OwnNode = WatchedValue<NodeValue> | null

/** The reads that follow a transaction: its first claim, and all its jobs. */
type Reads = readonly [first: Promise<OwnNode>, entries: Promise<PromiseSettledResult<NodeValue | null>[]>]

export class JobClaims {
  readonly #zk: ZooKeeper
  readonly #queue: SourceQueue
  readonly #entries: string
  readonly #claims: string
  readonly #turn: EventLoopTurn
  readonly #nodeOptions: ContenderNode['options']
  #hasWarned = false
  /** The number of consecutive successful transactions. */
  #winCount = 0
  /** When the queue was last found to have no quota. Null if it has one, or may have. */
  #unlimitedAtMs: number | null = null

  constructor(zk: ZooKeeper, queue: SourceQueue) {
    this.#zk = zk
    this.#queue = queue
    this.#turn = new EventLoopTurn(zk)
    this.#entries = `${queue.path}/${layouts.ENTRIES_DIRECTORY}`
    this.#claims = `${queue.path}/${layouts.CLAIMS_DIRECTORY}`
    this.#nodeOptions = { kind: 'taken', kinds: ['taken'], data: '', directory: this.#claims, acl: queue.acl }
  }

  /** Claims the jobs in one round trip. Rejects only if it got none. */
  async claimAll(names: readonly layouts.JobName[], signal: AbortSignal, terms: ClaimTerms = NO_TERMS): Promise<Claimed> {
    const slots = names.map((name) => this.#slotOf(name))
    const size = slots.length === 1 ? 1 : this.#transactionSize(slots, await unlessAborted(signal, this.remainingQuota()))
    return await this.#collect(slots, this.#claimInParts(slots, size, terms, slots[0]), signal)
  }

  /** Lets the leader choose and claim jobs. `look` sends the read that follows in the same round trip, and returns them. */
  claimFromLeader(
    terms: queues.WorkerTerms,
    look: (mark: string) => Promise<readonly HeldJob[]>,
    signal: AbortSignal,
  ): Promise<Claimed> {
    const slots: Slot[] = []
    return this.#collect(slots, this.#askLeader(terms, look, slots), signal)
  }

  #slotOf(name: layouts.JobName): Slot {
    return { name, path: `${this.#entries}/${name.name}`, claimPath: `${this.#claims}/${name.name}`, state: 'unclaimed' }
  }

  /** Adds a slot for each claim that the leader has made. Rejects only if it has made none. */
  async #askLeader(terms: queues.WorkerTerms, look: (mark: string) => Promise<readonly HeldJob[]>, slots: Slot[]): Promise<void> {
    const zk = this.#zk
    const hooks = hooksOf(zk)
    const mark = makeUuid(zk.runtime.random)
    const { sessionId } = zk
    const [claiming, looking] = await Promise.allSettled([
      hooks.claimJobs(this.#entries, { terms, text: layouts.claimText(mark, hooks.name) }, this.#queue.acl),
      look(mark),
    ])
    const granted = claiming.status === 'fulfilled' ? claiming.value : await this.#findLostClaims(claiming.reason, mark)
    const held = looking.status === 'fulfilled' && zk.sessionId === sessionId ? looking.value : []
    const pending: Promise<void>[] = []
    // The look returns only claims with this mark, so as many as were granted are the same ones.
    const names = held.length === granted.areCounted.length ? held.map(({ name }) => name) : granted.names()
    for (const [index, name] of names.entries()) {
      const slot = this.#slotOf(layouts.parseJobName(name) as layouts.JobName)
      const job = held[index]
      const isCounted = granted.areCounted[index] === true
      slots.push(slot)
      const filling =
        job?.name === name
          ? this.#fill(slot, this.#nodeOf(slot, sessionId, job.czxid, null), { status: 'fulfilled', value: job }, isCounted)
          : this.#holdAlone(slot, mark, isCounted)
      if (filling !== null) pending.push(filling.catch((error: unknown) => void (slot.state = { error })))
    }
    if (pending.length > 0) await Promise.all(pending)
  }

  /** Reads a claim and its job in the ordinary way. */
  #holdAlone(slot: Slot, mark: string, isCounted: boolean): Promise<void> {
    const batch: Batch = { ...NO_TERMS, slots: [slot], mark }
    return this.#hold(batch, isCounted, this.#read(batch))
  }

  /** The claims of a request that has failed. Asking the leader again would make others, and leave these until the session ends. */
  async #findLostClaims(error: unknown, mark: string): Promise<Grant> {
    const zk = this.#zk
    if (!isZooKeeperError(error) || !(error.mayHaveBeenApplied || isTransientError(error))) throw error
    if (!error.mayHaveBeenApplied) return { areCounted: [], names: () => [] }
    const paths = await retryInSession(zk, null, () => zk.sync(this.#claims).then(() => zk.getEphemerals(this.#claims)))
    const claims = paths.filter((path) => parentPathOf(path) === this.#claims)
    const nodes = await Promise.all(claims.map((path) => readNode(zk, path, null)))
    const own = claims.filter((_, at) => nodes[at] && layouts.parseClaimText(decodeText(nodes[at].data)).mark === mark)
    return { areCounted: own.map(() => true), names: () => own.map(nodeNameOf) }
  }

  /** Waits for the claims of these slots, and gives them back if the caller does not. */
  async #collect(slots: readonly Slot[], claiming: Promise<void>, signal: AbortSignal): Promise<Claimed> {
    try {
      await unlessAborted(signal, claiming)
    } catch (error) {
      if (!signal.aborted) throw error
      const givingBack = Promise.allSettled([claiming]).then(() => Promise.all(slots.map((slot) => this.#abandon(slot))))
      // Wait briefly until the claims are released. If the caller closed the client before that, these undelivered claims would
      // count toward their jobs' `attemptsMax`.
      using timeout = new Cancellation(this.#zk, 'giving a claim back', { deadlineMs: GIVE_BACK_MS_MAX })
      if (this.#zk.state === 'connected') await untilDoneOrAborted(timeout.signal, givingBack)
      throw error
    }
    const entries: TakenEntry[] = []
    const errors: unknown[] = []
    let spentCount = 0
    for (const slot of slots) {
      const { state } = slot
      if (state !== 'unclaimed') this.#queue.terms.recordClaim(slot.name)
      if (state instanceof TakenEntry) entries.push(state)
      else if (state === 'spent') spentCount += 1
      else if (state !== 'unclaimed') {
        errors.push(state.error)
        void this.#abandon(slot)
      }
    }
    if (entries.length === 0 && errors.length > 0) throw errors[0]
    // Requests are sent at the end of this turn anyway, and a job that has ended by then needs no watch.
    if (entries.length > 0) this.#zk.runtime.timers.soon(() => entries.forEach((entry) => entry.guard()))
    return { entries, wonCount: entries.length + spentCount }
  }

  /** Like `remainingNodeQuota`. A queue that had no quota is checked in the background, so that its claims wait for no further read. */
  async remainingQuota(): Promise<number | null> {
    const checkedMs = this.#unlimitedAtMs
    const nowMs = this.#zk.runtime.clock.monotonicMs()
    if (checkedMs !== null && nowMs - checkedMs < QUOTA_RECHECK_MS) return Number.POSITIVE_INFINITY
    const reading = remainingNodeQuota(this.#zk, this.#queue.path).then((capacity) => {
      this.#unlimitedAtMs = capacity === Number.POSITIVE_INFINITY ? nowMs : null
      return capacity
    })
    if (checkedMs === null) return await reading
    this.#unlimitedAtMs = nowMs
    return Number.POSITIVE_INFINITY
  }

  /** Filters out the jobs whose claims are lost. Those claims do not count as attempts, because no caller received the jobs. */
  async stillHeld(entries: readonly TakenEntry[], signal: AbortSignal): Promise<readonly TakenEntry[]> {
    const lost = entries.filter((entry) => entry.isOver)
    if (lost.length === 0) return entries
    const givingBack = Promise.all(lost.map((entry) => this.giveBack(entry)))
    await untilDoneOrAborted(signal, untilDoneOrSessionMayHaveExpired(this.#zk, this.#zk.sessionId, givingBack))
    const others = entries.filter((entry) => !lost.includes(entry))
    return await this.stillHeld(others, signal)
  }

  /** Releases a job, and skips it for `delayMs`. Unless `isCounted`, it keeps its attempt. */
  skip(entry: TakenEntry, delayMs: number, isCounted = true): Promise<void> {
    this.#queue.terms.skip(nodeNameOf(entry.path), delayMs)
    return isCounted ? entry.release() : this.giveBack(entry)
  }

  /** Releases a claim, and subtracts it from the job's attempt count. Never rejects. */
  giveBack(entry: TakenEntry): Promise<void> {
    return entry.giveBackUnseen().catch((error: unknown) => this.#warnOfCountedAttempt(entry.path, error))
  }

  /** Undoes the claim of a job that no caller will receive. Never rejects. */
  async #abandon({ state, path }: Slot): Promise<void> {
    if (state instanceof TakenEntry) await this.giveBack(state)
    else if (typeof state === 'object' && isZooKeeperError(state.error, 'CLOSED')) this.#warnOfCountedAttempt(path, state.error)
  }

  #warnOfCountedAttempt(path: string, error: unknown): void {
    if (!Number.isFinite(this.#queue.attemptsMax)) return
    const advice = 'before close(), cancel take() and await it'
    const message = `an attempt may have been counted for an entry that was never delivered; ${advice}`
    loggerOf(this.#zk).warn(message, logFieldsOf(path, error))
  }

  /** How many of the claims fit into one transaction. */
  #transactionSize(slots: readonly Slot[], capacity: number | null): number {
    const pathLength = this.#zk.chroot.length + Math.max(...slots.map(({ path }) => path.length))
    const ownBytes = JSON.stringify(this.#queue.acl).length + hooksOf(this.#zk).name.length
    const bySize = TRANSACTION_BYTES_MAX / (CLAIM_BYTES + ownBytes + 3 * pathLength)
    return Math.max(1, Math.floor(Math.min(bySize, nodeQuotaAboveReserve(capacity) / WORKERS_MAX)))
  }

  /** Claims with transactions of up to `size` jobs. At a quota or memory limit, only `head` is tried again. Never rejects. */
  async #claimInParts(all: readonly Slot[], size: number, { fence, waiter }: ClaimTerms, head: Slot | undefined): Promise<void> {
    const parts: Promise<void>[] = []
    for (let start = 0; start < (fence === null ? all.length : 1); start += size) {
      const slots = all.slice(start, start + size) as [Slot, ...Slot[]]
      const batch = { slots, mark: makeUuid(this.#zk.runtime.random), fence, waiter: start === 0 ? waiter : null }
      parts.push(this.#claimOrSplit(batch, head))
    }
    await Promise.all(parts)
  }

  async #claimOrSplit(batch: Batch, head: Slot | undefined): Promise<void> {
    const { slots } = batch
    try {
      await this.#claim(batch).catch((error: unknown) => {
        // The waiter's node uses quota, too.
        if (isQuotaOrMemoryError(error)) batch.waiter?.leave()
        // The refusal may concern only some of the jobs.
        if (slots.length > 1 && error instanceof TransactionError) return this.#claimInParts(slots, 1, batch, head)
        if (!isQuotaOrMemoryError(error)) throw error
        return slots[0] === head ? this.#claimAtLimit({ ...batch, slots: [head], mark: '' }) : undefined
      })
    } catch (error) {
      for (const slot of slots) if (slot.state === 'unclaimed') slot.state = { error }
    }
  }

  /** Retries a single claim that a hard quota or the server's memory limit has rejected. */
  async #claimAtLimit(batch: Batch): Promise<void> {
    const [{ claimPath }] = batch.slots
    const running = unmarkedClaims.get(rootClientOf(this.#zk)) ?? new Set<string>()
    unmarkedClaims.set(rootClientOf(this.#zk), running)
    const key = this.#zk.chroot + claimPath
    if (running.has(key)) return
    running.add(key)
    try {
      if ((await readNode(this.#zk, claimPath, null)) !== null) return
      await withFreedQuota(this.#zk, this.#queue.path, 'claim an entry', { ownClaims: 0 }, () => this.#claim(batch))
    } finally {
      running.delete(key)
    }
  }

  /** Creates the claim nodes, provided that all jobs still exist. Leaves the slots unclaimed if another client was faster. */
  async #claim(batch: Batch): Promise<void> {
    for (let failures = 0, isAmbiguous = false, isCounted = true; ;) {
      const departure = batch.waiter?.departure ?? null
      const operations = this.#operationsOf(batch, isCounted, departure)
      const committing = expectingErrors(() => this.#zk.multi(operations, ONCE))
      // The reads are sent one event loop turn later, so that the servers work while they are encoded.
      const reading = this.#winCount < PIPELINED_FROM ? undefined : this.#turn.next.then(() => this.#read(batch))
      try {
        await committing
      } catch (error) {
        this.#winCount = 0
        const failed = error instanceof TransactionError ? operations[error.failedIndex] : undefined
        const isMissing = isZooKeeperError(error, 'NO_NODE')
        const isAtEntry = failed?.path.startsWith(`${this.#entries}/`) === true
        const isAtClaim = failed?.path.startsWith(`${this.#claims}/`) === true
        const isLost = isMissing || isZooKeeperError(error, isAtClaim ? 'NODE_EXISTS' : 'BAD_VERSION')
        if (isTransientError(error)) {
          isAmbiguous ||= isZooKeeperError(error) && error.mayHaveBeenApplied
          await backOffUntilConnected(this.#zk, null, ++failures)
        } else if (failed === departure) batch.waiter?.leave()
        else if (isAtEntry && !isMissing && isCounted && batch.slots.length === 1) {
          // An ACL or a quota rejects the temporary child that counts attempts, so claim the job without counting this attempt.
          isCounted = false
          this.#warnUncounted(batch.slots[0].path, error)
        } else if (!isLost) throw error
        else if (isAmbiguous) return await this.#hold(batch, isCounted, this.#read(batch))
        else if (isAtClaim && isMissing) await ensureDirectory(this.#zk, this.#claims, this.#queue.acl, null)
        else return
        continue
      }
      this.#winCount += 1
      if (departure !== null) batch.waiter?.noteDeparted()
      return await this.#hold(batch, isCounted, (await reading) ?? this.#read(batch))
    }
  }

  #operationsOf(
    { slots, mark, fence }: Batch,
    isCounted: boolean,
    departure: TransactionOperation | null,
  ): TransactionOperation[] {
    const data = encodeText(layouts.claimText(mark, hooksOf(this.#zk).name))
    const operations = fence === null ? [] : [fence(slots.length)]
    for (const { path, claimPath } of slots) {
      operations.push({ type: 'create', path: claimPath, data, mode: 'ephemeral', acl: this.#queue.acl })
      const child = `${path}/${layouts.ATTEMPT_NODE}`
      if (isCounted) operations.push({ type: 'create', path: child, data: NO_DATA }, { type: 'delete', path: child })
      else operations.push({ type: 'check', path, version: -1 })
    }
    // It comes last, so that a transaction that is repeated after a lost reply fails at its own claims.
    if (departure !== null) operations.push(departure)
    return operations
  }

  #warnUncounted(path: string, error: unknown): void {
    if (this.#hasWarned || !Number.isFinite(this.#queue.attemptsMax)) return
    this.#hasWarned = true
    const message = 'the servers refuse to count attempts, so this client counts its own attempts in memory'
    loggerOf(this.#zk).warn(message, logFieldsOf(path, error))
  }

  #read({ slots, mark }: Batch): Reads {
    const zk = this.#zk
    const first = this.#watchIfOwn(slots[0], mark)
    first.catch(() => undefined)
    // Only a failed read pays for the promises of a retry loop.
    const readEntry = ({ path }: Slot) => zk.get(path, ONCE).catch(() => readNode(zk, path, null))
    return [first, Promise.allSettled(expectingErrors(() => slots.map(readEntry)))]
  }

  async #watchIfOwn({ claimPath }: Slot, mark: string): Promise<OwnNode> {
    const watched = await watchValue(this.#zk, claimPath, null).catch((error: unknown) =>
      isSessionExpiredError(error) ? null : Promise.reject(error),
    )
    if (watched === null || watched.value.stat.ephemeralOwner !== this.#zk.sessionId) return null
    return layouts.parseClaimText(decodeText(watched.value.data)).mark === mark ? watched : null
  }

  /** Gives each slot its job, unless its claim is not the batch's own or the job is gone. */
  async #hold({ slots, mark }: Batch, isCounted: boolean, [watching, reading]: Reads): Promise<void> {
    // One claim proves the transaction, and has the zxid of all. If it is missing, an operator may have deleted only that one.
    const first = await watching
    const others = first === null ? await Promise.all(slots.slice(1).map((slot) => this.#watchIfOwn(slot, mark))) : []
    const nodes = await reading
    const pending: Promise<void>[] = []
    for (const [index, slot] of slots.entries()) {
      const own = first ?? others[index - 1] ?? null
      if (own === null) continue
      const { ephemeralOwner: sessionId, czxid } = own.value.stat
      const changed = own === first && index > 0 ? null : own.changed
      const claim = this.#nodeOf(slot, sessionId, czxid, changed)
      const filling = this.#fill(slot, claim, nodes[index] as PromiseSettledResult<NodeValue | null>, isCounted)
      if (filling !== null) pending.push(filling.catch((error: unknown) => void (slot.state = { error })))
    }
    if (pending.length > 0) await Promise.all(pending)
  }

  #nodeOf({ claimPath, name }: Slot, sessionId: bigint, czxid: bigint, changed: Promise<void> | null): ContenderNode {
    return { zk: this.#zk, path: claimPath, name: name.name, options: this.#nodeOptions, sessionId, czxid, changed }
  }

  /** Puts a claimed job into its slot. Returns a promise only if that needs further requests. */
  #fill(
    slot: Slot,
    claim: ContenderNode,
    read: PromiseSettledResult<Pick<NodeValue, 'data' | 'stat'> | null>,
    isCounted: boolean,
  ): Promise<void> | null {
    if (read.status === 'rejected') slot.state = { error: read.reason }
    if (read.status === 'rejected' || read.value === null) return new NodeLease(claim).release()
    const { name, path } = slot
    const { data, stat } = read.value
    const { count, undo } = countJobAttempt(this.#zk, path, stat, isCounted)
    const attempt = name.attempts + count
    const deliver = (failure: TakenEntry['failure']): Promise<void> | null => {
      const entry = new TakenEntry(
        this.#zk,
        this.#queue,
        { name, path, data, attempt, failure, undo, ctimeMs: stat.ctime },
        claim,
      )
      slot.state = attempt <= this.#queue.attemptsMax ? entry : 'spent'
      return slot.state === entry ? null : this.#failExhausted(entry)
    }
    const reasonPath = failureReasonPath(this.#queue.path, name)
    if (reasonPath === null) return deliver(null)
    return readFailure(this.#zk, reasonPath, stat).then((failure) => deliver(failure) ?? undefined)
  }

  /** Moves a job to `failed` whose last allowed attempt ended with `release` or with an expired session. */
  async #failExhausted(entry: TakenEntry): Promise<void> {
    const { path } = entry
    const logger = loggerOf(this.#zk)
    const reason = `attempt ${entry.attempt - 1} had no result: its consumer released the job or lost its session`
    try {
      await entry.fail({ reason })
      logger.error(`the job ${path} has moved to ${this.#queue.path}/failed, because ${reason}`, logFieldsOf(path))
    } catch (error) {
      if (entry.signal.aborted) return await entry.release()
      logger.error(`the job ${path} keeps failing but could not be moved, and is skipped`, logFieldsOf(path, error))
      // Only a quota or memory error passes by itself. Retries after the others would use up the queue's rate.
      await this.skip(entry, isQuotaOrMemoryError(error) ? handlerBackoffMs(this.#zk, entry.attempt) : Number.POSITIVE_INFINITY)
    }
  }
}
