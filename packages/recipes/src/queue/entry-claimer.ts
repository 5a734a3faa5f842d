// Claims given entries of a queue. A claim is an ephemeral node with the entry's name in `<path>/taken`.

import {
  decodeText,
  isZooKeeperError,
  makeUuid,
  retries,
  TransactionError,
  type TransactionOperation,
  type ZooKeeper,
} from '@tskeeper/client'
import { checks, expectingErrors, layouts, loggerOf } from '../argument-rules.ts'
import { NodeLease, untilDoneOrAborted } from '../lock/lease.ts'
import { childPath, ensureDirectory, nodeNameOf, readNode, rootClientOf } from '../nodes/directory.ts'
import { handlerBackoffMs } from '../session/background-loop.ts'
import { Cancellation, EventLoopTurn, unlessAborted } from '../session/cancellation.ts'
import {
  backOffUntilConnected,
  isQuotaOrMemoryError,
  isSessionExpiredError,
  isTransientError,
  retryAcrossSessions,
} from '../session/retry.ts'
import { untilDoneOrSessionMayHaveExpired } from '../session/session-monitor.ts'
import { watchNode } from '../session/shared-watch.ts'
import { ATTEMPT_NODE_NAME, claimCountOf, countJobAttempt } from './attempts.ts'
import type { EntryName } from './entry-name.ts'
import { failureReasonPath, readFailure } from './failure-reasons.ts'
import { reclaimQuota, withQuotaAdvice } from './quota-reserve.ts'
import { type SourceQueue, TakenEntry } from './taken-entry.ts'

/** How long a cancelled call waits for its claim to be released. The limit covers a hung server. */
const GIVE_BACK_MS_MAX = 1_000
/** After this many refused claims, the consumer frees quota itself. Before that, another consumer may be doing so. */
const LAST_RESORT_FROM = 3
const REFUSALS_MAX = 6
/**
 * After this many successful claims in a row, the follow-up reads are sent without waiting for the claim's reply. If the claim then fails,
 * the reads are wasted and cause one extra watch event.
 */
const PIPELINED_FROM = 2

/**
 * The in-flight claims with empty data (no `mark`), by session and path. Such a claim uses no byte quota. Only its ephemeral owner
 * identifies it, so a session makes only one at a time for each entry.
 */
const unmarkedClaims = new WeakMap<ZooKeeper, Set<string>>()

export class EntryClaimer {
  readonly #zk: ZooKeeper
  readonly #queue: SourceQueue
  readonly #entries: string
  readonly #claims: string
  readonly #turn: EventLoopTurn
  #hasWarned = false
  /** The number of consecutive successful claims. */
  #winCount = 0

  constructor(zk: ZooKeeper, queue: SourceQueue) {
    this.#zk = zk
    this.#queue = queue
    this.#turn = new EventLoopTurn(zk)
    this.#entries = `${queue.path}/${layouts.ENTRIES_DIRECTORY}`
    this.#claims = `${queue.path}/${layouts.CLAIMS_DIRECTORY}`
  }

  /**
   * Claims the entries in one round trip, and returns those that this client got. Rejects only if it got none. `wonCount` also includes
   * claimed entries that are not returned because they exceeded `attemptsMax`.
   */
  async claimAll(names: readonly EntryName[], signal: AbortSignal): Promise<{ entries: TakenEntry[]; wonCount: number }> {
    const claims = names.map((name) => this.#newClaim(name))
    const takings = claims.map((claim, index) => this.#take(claim, index === 0))
    const giveBack = (index: number): Promise<void> => this.giveBack((claims[index] as Claim).path, takings[index] ?? null)
    const outcomes = await unlessAborted(signal, Promise.allSettled(takings)).catch(async (error: unknown) => {
      const givingBack = Promise.all([...names.keys()].map(giveBack))
      // Wait briefly until the claims are released. If the caller closed the client before that, these undelivered claims would
      // count toward their entries' `attemptsMax`.
      using timeout = new Cancellation(this.#zk, 'giving a claim back', { deadlineMs: GIVE_BACK_MS_MAX })
      if (this.#zk.state === 'connected') await untilDoneOrAborted(timeout.signal, givingBack)
      throw error
    })
    const entries: TakenEntry[] = []
    const errors: unknown[] = []
    for (const [index, outcome] of outcomes.entries()) {
      if (outcome.status === 'rejected') {
        errors.push(outcome.reason)
        void giveBack(index)
      } else if (outcome.value !== null) entries.push(outcome.value)
    }
    if (entries.length === 0 && errors.length > 0) throw errors[0]
    return { entries, wonCount: claims.filter(({ isWon }) => isWon).length }
  }

  /** Filters out the entries whose claims are lost. Those claims do not count as attempts, because no caller received the entries. */
  async stillHeld(entries: readonly TakenEntry[], signal: AbortSignal): Promise<TakenEntry[]> {
    const lost = entries.filter((entry) => entry.isOver)
    if (lost.length === 0) return [...entries]
    const givingBack = Promise.all(lost.map((entry) => this.giveBack(entry.path, entry)))
    await untilDoneOrAborted(signal, untilDoneOrSessionMayHaveExpired(this.#zk, this.#zk.sessionId, givingBack))
    const others = entries.filter((entry) => !lost.includes(entry))
    return await this.stillHeld(others, signal)
  }

  /** The number of attempts to process the entry that ended without a result, for example because the job crashed its process. */
  async interruptionsOf({ name }: EntryName, signal: AbortSignal): Promise<number> {
    // Ignore NO_AUTH here, because the claim that follows will report it.
    const statOf = (directory: string) =>
      retryAcrossSessions(this.#zk, signal, () => this.#zk.exists(childPath(directory, name))).catch((error: unknown) =>
        isZooKeeperError(error, 'NO_AUTH') ? null : Promise.reject(error),
      )
    const stat = await statOf(this.#entries)
    if (stat === null || claimCountOf(stat) <= 0) return 0
    // Check for a live claim: the counted attempt may be another consumer's running one, not an interruption.
    const [claim, entry] = await Promise.all([statOf(this.#claims), statOf(this.#entries)])
    return claim === null && entry !== null ? claimCountOf(entry) : 0
  }

  /** Releases an entry, and skips it for `delayMs`. */
  skip(entry: TakenEntry, delayMs: number): Promise<void> {
    this.#queue.picker.skip(nodeNameOf(entry.path), delayMs)
    return entry.release()
  }

  /** Releases a claim that was never delivered to a caller, and subtracts it from the entry's attempt count. Never rejects. */
  async giveBack(path: string, taking: TakenEntry | null | Promise<TakenEntry | null>): Promise<void> {
    let entry: TakenEntry | null = null
    try {
      entry = await taking
      await entry?.giveBackUnseen()
    } catch (error) {
      if (!Number.isFinite(this.#queue.attemptsMax) || (entry === null && !isZooKeeperError(error, 'CLOSED'))) return
      const advice = 'before close(), cancel take() and await it'
      loggerOf(this.#zk).warn(`an attempt may have been counted for an entry that was never delivered; ${advice}`, {
        path,
        error,
      })
    }
  }

  #newClaim(name: EntryName): Claim {
    return {
      name,
      path: childPath(this.#entries, name.name),
      claimPath: childPath(this.#claims, name.name),
      mark: makeUuid(this.#zk.runtime.random),
      isCounted: true,
      isWon: false,
    }
  }

  /**
   * Returns the claimed entry, or null if another client was faster or the entry has no attempts left. At a quota or memory limit, only
   * the first entry of a batch is retried.
   */
  async #take(claim: Claim, isFirst: boolean): Promise<TakenEntry | null> {
    let entry: TakenEntry | null = null
    try {
      entry = await this.#claim(claim)
    } catch (error) {
      if (!isQuotaOrMemoryError(error)) throw error
      if (isFirst) entry = await this.#claimAtLimit({ ...claim, mark: '' })
    }
    claim.isWon = entry !== null
    if (entry === null || entry.attempt <= this.#queue.attemptsMax) return entry
    await this.#failExhausted(entry)
    return null
  }

  /** Moves an entry to `failed` whose last allowed attempt ended with `release` or with an expired session. */
  async #failExhausted(entry: TakenEntry): Promise<void> {
    const { path } = entry
    const reason = `attempt ${entry.attempt - 1} had no result: its consumer released the job or lost its session`
    try {
      await entry.fail({ reason })
      loggerOf(this.#zk).error(`the job ${path} has moved to ${this.#queue.path}/failed, because ${reason}`, { path })
    } catch (error) {
      if (entry.signal.aborted) await entry.release()
      else loggerOf(this.#zk).error(`the job ${path} keeps failing but could not be moved, and is skipped`, { path, error })
      // Retry later after a quota or memory error. Otherwise keep the claim until the session ends, so the entry blocks no others.
      if (isQuotaOrMemoryError(error)) await this.skip(entry, handlerBackoffMs(this.#zk, entry.attempt))
    }
  }

  /** Retries a claim that a hard quota or the server's memory limit has rejected. */
  async #claimAtLimit(claim: Claim): Promise<TakenEntry | null> {
    const running = unmarkedClaims.get(rootClientOf(this.#zk)) ?? new Set<string>()
    unmarkedClaims.set(rootClientOf(this.#zk), running)
    const key = this.#zk.chroot + claim.claimPath
    if (running.has(key)) return null
    running.add(key)
    try {
      if ((await readNode(this.#zk, claim.claimPath, null)) !== null) return null
      for (let refusals = 1; ; refusals += 1) {
        try {
          return await this.#claim(claim)
        } catch (error) {
          if (!isQuotaOrMemoryError(error)) throw error
          const isWorthRetrying = refusals < LAST_RESORT_FROM || (await reclaimQuota(this.#zk, this.#queue.path, 0))
          if (!isWorthRetrying || refusals === REFUSALS_MAX) throw withQuotaAdvice(error, this.#queue.path, 'claim an entry')
        }
      }
    } finally {
      running.delete(key)
    }
  }

  /** Creates the claim node, provided that the entry still exists. Returns null if another client was faster. */
  async #claim(claim: Claim): Promise<TakenEntry | null> {
    for (let failures = 0, isAmbiguous = false; ; ) {
      try {
        const committing = this.#commit(claim)
        // The reads are sent one event loop turn later. So all claims of a batch share one fsync, and the servers work while the reads are
        // encoded.
        const reading = this.#winCount < PIPELINED_FROM ? undefined : this.#turn.next.then(() => this.#read(claim))
        await committing
        this.#winCount += 1
        return await this.#hold(claim, await reading)
      } catch (error) {
        this.#winCount = 0
        const [isTaken, isMissing] = [isZooKeeperError(error, 'NODE_EXISTS'), isZooKeeperError(error, 'NO_NODE')]
        const isAtEntry = error instanceof TransactionError && error.failedIndex > 0
        if (isAtEntry && !isMissing && claim.isCounted) {
          // An ACL or a quota rejects the temporary child that counts attempts, so claim the entry without counting this attempt.
          claim.isCounted = false
          this.#warnUncounted(claim.path, error)
        } else if (isTransientError(error)) {
          isAmbiguous ||= isZooKeeperError(error) && error.mayHaveBeenApplied
          await backOffUntilConnected(this.#zk, null, ++failures)
        } else if (!isTaken && !isMissing) throw error
        else if (isAmbiguous) return await this.#hold(claim)
        else if (isTaken || isAtEntry) return null
        else await ensureDirectory(this.#zk, this.#claims, this.#queue.acl, null)
      }
    }
  }

  #commit({ path, claimPath, mark, isCounted }: Claim): Promise<unknown> {
    const data = layouts.claimText(mark, checks.hooksOf(this.#zk)?.name ?? '')
    const operations: TransactionOperation[] = [
      { type: 'create', path: claimPath, data, mode: 'ephemeral', acl: this.#queue.acl },
    ]
    const child = childPath(path, ATTEMPT_NODE_NAME)
    if (isCounted) operations.push({ type: 'create', path: child }, { type: 'delete', path: child })
    else operations.push({ type: 'check', path, version: -1 })
    return expectingErrors(() => this.#zk.multi(operations, { retry: retries.none }))
  }

  #warnUncounted(path: string, error: TransactionError): void {
    if (this.#hasWarned || !Number.isFinite(this.#queue.attemptsMax)) return
    this.#hasWarned = true
    loggerOf(this.#zk).warn('the servers refuse to count attempts, so this client counts its own attempts in memory', {
      path,
      error,
    })
  }

  #read({ path, claimPath }: Claim): Reads {
    const reads = [watchNode(this.#zk, claimPath, null), readNode(this.#zk, path, null)] as const
    for (const read of reads) read.catch(() => undefined)
    return reads
  }

  /** Returns the claimed entry, or null if the claim is not this attempt's or the entry is gone. */
  async #hold(claim: Claim, [watching, reading]: Reads = this.#read(claim)): Promise<TakenEntry | null> {
    const { name, isCounted, path, claimPath, mark } = claim
    const watched = await watching.catch((error: unknown) => (isSessionExpiredError(error) ? null : Promise.reject(error)))
    if (watched === null) return null
    const { data, stat } = watched.value
    if (layouts.parseClaimText(decodeText(data)).mark !== mark || stat.ephemeralOwner !== this.#zk.sessionId) return null
    const options = { kind: 'taken', kinds: ['taken'], data: '', directory: this.#claims, acl: this.#queue.acl }
    const contender = {
      zk: this.#zk,
      path: claimPath,
      name: name.name,
      options,
      sessionId: stat.ephemeralOwner,
      czxid: stat.czxid,
    }
    const lease = NodeLease.hold(contender, contender.czxid, watched.changed)
    const entry = await reading.catch(async (error: unknown) => {
      await lease.release()
      throw error
    })
    if (entry !== null) {
      const { count, undo } = countJobAttempt(this.#zk, path, entry.stat, isCounted)
      const reasonPath = failureReasonPath(this.#queue.path, name)
      const failure = reasonPath === null ? null : await readFailure(this.#zk, reasonPath, entry.stat)
      const attempt = name.attempts + count
      return new TakenEntry(this.#zk, this.#queue, { name, path, data: entry.data, attempt, failure, undo }, lease)
    }
    await lease.release()
    return null
  }
}

type Reads = readonly [claim: ReturnType<typeof watchNode>, entry: ReturnType<typeof readNode>]

/** The state of one entry in a batch. */
interface Claim {
  readonly name: EntryName
  /** Whether the claim's transaction also increments the entry's attempt count. */
  isCounted: boolean
  /** Whether this client got the entry, even if it had no attempts left. */
  isWon: boolean
  /** The entry's path. */
  readonly path: string
  readonly claimPath: string
  /** A unique id stored in the claim node, to tell this attempt from all others, even this client's. Empty at a quota or memory limit. */
  readonly mark: string
}
