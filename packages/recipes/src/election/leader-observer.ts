import { type Acl, decodeText, isZooKeeperError, type NodeValue, type ZooKeeper } from '@tskeeper/client'
import * as checks from '@tskeeper/client/internal/argument-checks'
import { withJson } from '@tskeeper/client/internal/to-json'
import * as layouts from '@tskeeper/protocol/layouts'
import { ACL_OPTIONS_RULE, checkRecipeArguments, WAIT_METHOD_SIGNATURE } from '../argument-rules.ts'
import { CACHE_ITERATOR_SIGNATURE, type FollowOptions, isUnreadable, pausesIterators } from '../cache/watched-cache.ts'
import { type AccessOptions, aclFromOptions } from '../nodes/acl-options.ts'
import {
  childPath,
  ensureDirectory,
  listDirectory,
  makeContainerCollectable,
  readNode,
  validateRecipePath,
} from '../nodes/directory.ts'
import { logLoopFailure, sleepUntilRecheck } from '../session/background-loop.ts'
import { raceWithSignal, type WaitOptions, withRecipeTimeout } from '../session/cancellation.ts'
import { combineAbortSignals } from '../session/lease-loss-signal.ts'
import { isSessionExpiredError, untilConnected } from '../session/retry.ts'
import { type WatchedValue, watchChildren, watchExistence, watchValue } from '../session/shared-watch.ts'
import { sortWaitQueue } from '../wait-queue/contender-node.ts'
import { WAIT_QUEUE_MARKERS } from '../wait-queue/node-name-layout.ts'
import type { SequentialName } from '../wait-queue/sequence.ts'
import type { LeaderInfo } from './leadership.ts'

/**
 * Follows the current leader, without being a candidate.
 *
 * **Guarantees.** The observer reports the leader as its server knew it at that moment. The iterator yields every lasting change,
 * but may skip a short-lived leader. It watches only the leader's node, or the list of candidates while there is no leader, so
 * other candidates that join or leave cause no events.
 *
 * **Failure modes.** The answer may be outdated when you get it: to act on it safely, pass the `fencingToken` along. While the
 * connection is lost, the observer keeps the last known leader. It continues in a new session; if the client has none, the
 * iterator throws. It needs only the permission to read, checks that three times in each session timeout, and throws without it
 * unless you pass `waitForPermission`.
 *
 * **Layout**: reads those of `LeaderLatch` and `LeaderSelector`.
 *
 * ```ts
 * for await (const leader of new LeaderObserver(zk, '/service/leader').changes()) console.log(leader?.id ?? 'nobody')
 * ```
 */
export class LeaderObserver {
  readonly path: string
  readonly #zk: ZooKeeper
  readonly #acl: readonly Acl[] | null
  #hasMadeDirectory = false

  static {
    checks.checkMethods(
      LeaderObserver.prototype,
      'LeaderObserver.',
      { leader: WAIT_METHOD_SIGNATURE, changes: CACHE_ITERATOR_SIGNATURE },
      (self) => self.#zk,
    )
  }

  /** With `acl`, `changes` creates a missing directory of the candidates, if the servers allow that. */
  constructor(zk: ZooKeeper, path: string, options: AccessOptions = {}) {
    ;[options = {}] = checkRecipeArguments('LeaderObserver', { options: ACL_OPTIONS_RULE }, [zk, path, options])
    this.path = validateRecipePath(path)
    this.#zk = zk
    this.#acl = options.acl === undefined ? null : aclFromOptions(options)
  }

  /** The current leader; null if there is none. */
  leader(options?: WaitOptions): Promise<LeaderInfo | null> {
    return withRecipeTimeout(this.#zk, `reading the leader of ${this.path}`, options, (signal) => this.#leader(signal))
  }

  async #leader(signal: AbortSignal): Promise<LeaderInfo | null> {
    for (;;) {
      const names = await listDirectory(this.#zk, this.path, signal)
      const first = await this.#first(names, signal)
      // There is no leader while a `ReadWriteLock` reader is first in the wait queue, because the candidates behind it must wait.
      if (first === null || layouts.isReader(first.kind)) return null
      const path = childPath(this.path, first.name)
      const value = await readNode(this.#zk, path, signal)
      if (value !== null) return leaderOf(path, value)
    }
  }

  /**
   * Yields the current leader and each later one, or null while there is none. Ends when the signal is aborted or the client is
   * closed.
   */
  async *changes(options: FollowOptions = {}): AsyncGenerator<LeaderInfo | null, void, undefined> {
    // Aborted when the loop ends, so that the client drops the loop's watches.
    const ended = new AbortController()
    using ending = combineAbortSignals(options.signal ?? ended.signal, ended.signal)
    const { signal } = ending
    const { waitForPermission = false } = options
    let last: LeaderInfo | null | undefined
    const waitsAfter = (error: unknown): boolean =>
      waitForPermission ? isUnreadable(error) : pausesIterators(error, last !== undefined)
    try {
      for (;;) {
        const { value: leader, changed } = await this.#watchAcrossSessions(signal, waitsAfter)
        if (last === undefined || !isSame(leader, last)) yield leader
        last = leader
        const checking = new AbortController()
        try {
          await raceWithSignal(signal, [changed, this.#untilOutdated(leader, checking.signal)])
        } catch (error) {
          if (!waitsAfter(error)) throw error
        } finally {
          checking.abort()
        }
      }
    } catch (error) {
      if (signal.aborted || isZooKeeperError(error, 'CLOSED')) return
      logLoopFailure(this.#zk, `following the leader of ${this.path}`, error)
      throw error
    } finally {
      ended.abort()
      if (this.#acl !== null && this.#hasMadeDirectory) void makeContainerCollectable(this.#zk, this.path, this.#acl)
      this.#hasMadeDirectory = false
    }
  }

  async #untilOutdated(leader: LeaderInfo | null, signal: AbortSignal): Promise<void> {
    do await sleepUntilRecheck(this.#zk, signal)
    while (isSame(await this.#leader(signal), leader))
  }

  async #watchAcrossSessions(
    signal: AbortSignal,
    waitsAfter: (error: unknown) => boolean,
  ): Promise<WatchedValue<LeaderInfo | null>> {
    for (let refusals = 0; ;) {
      await untilConnected(this.#zk, signal)
      try {
        const watched = await this.#watch(signal)
        if (watched !== null) return watched
      } catch (error) {
        if (isSessionExpiredError(error)) continue
        if (!waitsAfter(error)) throw error
        if (++refusals === 1) logLoopFailure(this.#zk, `following the leader of ${this.path}`, error)
        await sleepUntilRecheck(this.#zk, signal)
      }
    }
  }

  /**
   * Reads and watches the leader, or the list of candidates if there is no leader. Returns null if they changed during the reads.
   */
  async #watch(signal: AbortSignal | null): Promise<WatchedValue<LeaderInfo | null> | null> {
    const names = await listDirectory(this.#zk, this.path, signal)
    const first = await this.#first(names, signal)
    if (first === null) return this.#watchList(signal)
    const path = childPath(this.path, first.name)
    const watched = await watchValue(this.#zk, path, signal)
    if (watched === null) return null
    if (layouts.isReader(first.kind)) return { value: null, changed: watched.changed }
    return { value: leaderOf(path, watched.value), changed: watched.changed }
  }

  async #watchList(signal: AbortSignal | null): Promise<WatchedValue<null> | null> {
    const watched = await watchChildren(this.#zk, this.path, signal)
    if (watched === null) return this.#watchMissingDirectory(signal)
    const first = await this.#first(watched.value, signal)
    return first === null ? { value: null, changed: watched.changed } : null
  }

  async #watchMissingDirectory(signal: AbortSignal | null): Promise<WatchedValue<null> | null> {
    this.#hasMadeDirectory = this.#acl !== null
    try {
      if (this.#acl !== null) await ensureDirectory(this.#zk, this.path, this.#acl, signal)
    } catch (error) {
      if (!isZooKeeperError(error) || error.category !== 'server') throw error
    }
    const { value, changed } = await watchExistence(this.#zk, this.path, signal)
    return value === null ? { value, changed } : null
  }

  async #first(names: readonly string[], signal: AbortSignal | null): Promise<SequentialName | null> {
    const waitQueue = await sortWaitQueue(this.#zk, { directory: this.path, kinds: WAIT_QUEUE_MARKERS }, names, signal)
    return waitQueue[0] ?? null
  }
}

/** Compares leaders by path and fencing token. A path alone can repeat, because sequence numbers restart in a recreated directory. */
function isSame(one: LeaderInfo | null, other: LeaderInfo | null): boolean {
  return one?.path === other?.path && one?.fencingToken === other?.fencingToken
}

function leaderOf(path: string, { data, stat }: NodeValue): LeaderInfo {
  return withJson({ id: decodeText(data), path, fencingToken: stat.czxid })
}
