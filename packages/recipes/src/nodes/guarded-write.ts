// Writes that must not reach a successor: a node that was created at the same path while this client had no connection. The
// client reads the node before it sends such a write (see its `write-guards.ts`), and this file checks the result.

import { isZooKeeperError, retries, type ZooKeeper, ZooKeeperError } from '@tskeeper/client'
import { type FoundNode, hooksOf, type WriteGuard } from '@tskeeper/client/internal/recipe-hooks'
import { backOffUntilConnected } from '../session/retry.ts'
import { LostWrite, type Write, writeAtMostOnce } from './lost-write.ts'

/** Identifies one ephemeral node among all that ever have its path. */
export interface EphemeralNodeIdentity {
  readonly path: string
  /** The owner: a session of this client. */
  readonly sessionId: bigint
  /** The node's creation zxid. Needed if the same session may create the path again. */
  readonly czxid?: bigint | undefined
  /** Whether the node may have been replaced unnoticed, so that even a first attempt must read it. */
  readonly mayBeReplaced?: boolean
}

/** A retryable write to an ephemeral node of this client. It avoids writing to a newer node at the same path. */
export class GuardedEphemeralWrite {
  readonly #zk: ZooKeeper
  readonly #node: EphemeralNodeIdentity
  #isFirst: boolean

  /** Only a first attempt may skip the read of the node. */
  constructor(zk: ZooKeeper, node: EphemeralNodeIdentity, isFirst = true) {
    this.#isFirst = isFirst && node.mayBeReplaced !== true
    this.#zk = zk
    this.#node = node
  }

  /** Makes one attempt, for example within `retryInSession`. Returns false without writing if the node turns out to be gone or replaced. */
  async attempt(write: Write<unknown>): Promise<boolean> {
    const guard = this.#nextGuard()
    if (guard === null) return false
    try {
      await write({ retry: retries.none, ...hooksOf(this.#zk).guard(guard) })
    } catch (error) {
      if (guard.isSame) throw error
    }
    return guard.isSame
  }

  /** Like `attempt`, for the node's delete. It succeeds if the node is gone or replaced. */
  async attemptDelete(): Promise<void> {
    const guard = this.#nextGuard()
    try {
      if (guard !== null) await hooksOf(this.#zk).deleteEphemeral(guard)
    } catch (error) {
      if (!isZooKeeperError(error, 'NO_NODE')) throw error
    }
  }

  /** Null if the node's session is over. That check is enough, because a request is applied in the session that sent it or not at all. */
  #nextGuard(): (WriteGuard & { isSame: boolean }) | null {
    const { path, sessionId } = this.#node
    if (sessionId !== this.#zk.sessionId) return null
    const guard = {
      path,
      isTrusted: this.#isFirst && this.#zk.state === 'connected',
      isSame: true,
      refusal: (found: FoundNode): ZooKeeperError | null => {
        guard.isSame = this.#matches(found)
        return guard.isSame ? null : deleted(path)
      },
    }
    this.#isFirst = false
    return guard
  }

  #matches(found: FoundNode): boolean {
    const { sessionId, czxid } = this.#node
    if (typeof found === 'string') return found === 'own'
    return czxid === undefined ? found?.ephemeralOwner === sessionId : found?.czxid === czxid
  }
}

/**
 * Deletes the node at `path` or makes a versioned write to it, and retries after lost connections as long as it is still the same node. A
 * retry rejects with `NO_NODE` if the node is gone, and with `BAD_VERSION` if it was replaced. If the node is unreadable, a write whose
 * outcome is unknown is repeated only if the directory is unchanged. Passing `knownCzxid` avoids the read before the first attempt.
 */
export async function writeUnlessNodeReplaced<T>(
  zk: ZooKeeper,
  path: string,
  signal: AbortSignal,
  write: Write<T>,
  knownCzxid?: bigint,
): Promise<T> {
  /** Undefined until the node has been read, and null if it was missing. */
  let czxid: bigint | null | undefined = knownCzxid
  const refusal = (found: FoundNode): ZooKeeperError | null => {
    if (typeof found === 'string') return null
    if (czxid === undefined) czxid = found?.czxid ?? null
    else if (found === null) return deleted(path)
    else if (found.czxid !== czxid)
      return new ZooKeeperError('BAD_VERSION', `${path} was replaced by another node, so the write is not repeated`, { path })
    return null
  }
  let attempts = 0
  const guard = () => ({ isTrusted: attempts++ === 0 && knownCzxid !== undefined, refusal })
  for (let failures = 1; ; failures += 1) {
    const outcome = await writeAtMostOnce(zk, path, signal, write, guard)
    if (!(outcome instanceof LostWrite)) return outcome
    await backOffUntilConnected(zk, signal, failures)
    if (await outcome.isDirectoryUnchanged(signal)) continue
    const found = await outcome.find(signal)
    if (found === null) throw deleted(path)
    if (found === 'unreadable' || czxid === undefined) throw outcome.error()
  }
}

function deleted(path: string): ZooKeeperError {
  return new ZooKeeperError('NO_NODE', `${path} was deleted`, { path })
}
