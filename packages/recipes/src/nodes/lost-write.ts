// Writes whose outcome the client could not learn: on Apache's servers, with `retryWrites: false`, or if the servers have forgotten it.
//
// Sending such a write again could undo what another client has written since. So a recipe repeats it only if the tree proves that it
// was not applied. An applied write has a higher zxid than any that the client had seen before, and leaves that zxid or a later one in the
// node's `mzxid`, or in the `pzxid` of its parent. Without that proof, the call succeeds if it finds its result, and otherwise rejects.

import {
  isZooKeeperError,
  type NodeValue,
  type OperationOptions,
  retries,
  type Stat,
  type ZooKeeper,
  ZooKeeperError,
} from '@tskeeper/client'
import { type FoundNode, hooksOf, type WriteGuard } from '@tskeeper/client/internal/recipe-hooks'
import { backOffUntilConnected, isSessionExpiredError, isTransientError, retryAcrossSessions } from '../session/retry.ts'
import { parentPathOf, rootClientOf } from './directory.ts'

/** Sends one write. It must pass `options` to its request, because they carry the guard. */
export type Write<T> = (options: OperationOptions) => Promise<T>

/** A write that may or may not have been applied. */
export class LostWrite {
  /** If the write was applied, it has a higher zxid than this. */
  readonly afterZxid: bigint
  readonly #zk: ZooKeeper
  readonly #path: string
  readonly #cause: ZooKeeperError

  constructor(zk: ZooKeeper, path: string, afterZxid: bigint, cause: ZooKeeperError) {
    this.afterZxid = afterZxid
    this.#zk = zk
    this.#path = path
    this.#cause = cause
  }

  /** The error of a call that can neither confirm nor repeat the write. */
  error(): ZooKeeperError {
    const path = this.#path
    const message = `the reply to a write of ${path} was lost, and repeating it could undo a later write: read the node, and call again if needed`
    return new ZooKeeperError(this.#cause.code, message, { path, mayHaveBeenApplied: true, cause: this.#cause })
  }

  /** The node's current value, or null if it is missing. Rejects with `error()` if the client may not read it. */
  async read(signal: AbortSignal): Promise<NodeValue | null> {
    try {
      return await this.#afterSync(signal, () => this.#zk.getOrNull(this.#path))
    } catch (error) {
      throw isZooKeeperError(error, 'NO_AUTH') ? this.error() : error
    }
  }

  /** The node's current Stat, or null if it is missing. */
  async find(signal: AbortSignal): Promise<Stat | 'unreadable' | null> {
    try {
      return await this.#afterSync(signal, () => this.#zk.exists(this.#path))
    } catch (error) {
      if (isZooKeeperError(error, 'NO_AUTH')) return 'unreadable'
      throw error
    }
  }

  /** Whether the node was certainly neither created nor deleted since the write was sent. A change of its siblings hides that. */
  async isDirectoryUnchanged(signal: AbortSignal): Promise<boolean> {
    // The root of a view may be missing, too.
    const root = rootClientOf(this.#zk)
    const path = this.#zk.chroot.slice(root.chroot.length) + this.#path
    try {
      for (let directory = parentPathOf(path); ; directory = parentPathOf(directory)) {
        const stat = await this.#afterSync(signal, () => root.exists(directory || '/'))
        if (stat !== null) return stat.pzxid <= this.afterZxid
        if (directory === '') return false
      }
    } catch (error) {
      if (isZooKeeperError(error, 'NO_AUTH')) return false
      throw error
    }
  }

  /** Syncs first, because the client's new server may lag. */
  #afterSync<T>(signal: AbortSignal, read: () => Promise<T>): Promise<T> {
    return retryAcrossSessions(this.#zk, signal, async () => (await Promise.all([this.#zk.sync(this.#path), read()]))[1])
  }
}

/**
 * Sends a write, and retries as long as it was certainly not applied. Returns a `LostWrite` once that is unknown.
 *
 * With `guard`, the client reads the node before each attempt (see `guarded-write.ts`). That costs a round trip, and brings `afterZxid` up
 * to date, so that changes from before the call do not count against a repeat.
 */
export async function writeAtMostOnce<T>(
  zk: ZooKeeper,
  path: string,
  signal: AbortSignal,
  write: Write<T>,
  guard?: () => Omit<WriteGuard, 'path'>,
): Promise<T | LostWrite> {
  return await retryAcrossSessions(zk, signal, async () => {
    let afterZxid = zk.lastZxid
    const check = guard?.()
    const refusal = (found: FoundNode): ZooKeeperError | null => {
      afterZxid = zk.lastZxid
      return check?.refusal(found) ?? null
    }
    // Pass the signal, so that an abort cancels a write that is still waiting for the guard's read.
    const guarded = check && { ...hooksOf(zk).guard({ path, isTrusted: check.isTrusted, refusal }), signal }
    try {
      return await write({ retry: retries.none, ...guarded })
    } catch (error) {
      if (!isZooKeeperError(error) || !error.mayHaveBeenApplied || !(isTransientError(error) || isSessionExpiredError(error)))
        throw error
      return new LostWrite(zk, path, afterZxid, error)
    }
  })
}

/**
 * Creates a node without restoring one that another client has deleted since a lost reply. Returns true if it created the node, false if
 * the node existed, and the `LostWrite` if the node exists and may be its own. `readsFirst` is for callers that have not just read the
 * node.
 */
export async function createAtMostOnce(
  zk: ZooKeeper,
  path: string,
  signal: AbortSignal,
  create: Write<unknown>,
  readsFirst = false,
): Promise<boolean | LostWrite> {
  const guard = readsFirst ? () => ({ isTrusted: false, refusal: () => null }) : undefined
  for (let failures = 1, lost: LostWrite | null = null; ; failures += 1) {
    try {
      const outcome = await writeAtMostOnce(zk, path, signal, create, guard)
      if (!(outcome instanceof LostWrite)) return true
      lost ??= outcome
    } catch (error) {
      if (isZooKeeperError(error, 'NODE_EXISTS')) return lost ?? false
      throw error
    }
    await backOffUntilConnected(zk, signal, failures)
    if (await lost.isDirectoryUnchanged(signal)) continue
    if ((await lost.find(signal)) !== null) return lost
    throw lost.error()
  }
}
