// Writes that must not reach a successor: a node that was created at the same path while this client had no connection. The
// client reads the node before it sends such a write (see its `write-guards.ts`), and this file checks the result.

import { type OperationOptions, retries, type ZooKeeper, ZooKeeperError } from '@tskeeper/client'
import { checks } from '../argument-rules.ts'
import { retryAcrossSessions } from '../session/retry.ts'

/** Sends one write. It must pass `options` to its request, because they carry the guard. */
type Write<T> = (options: OperationOptions) => Promise<T>

/** Identifies one ephemeral node among all that ever have its path. */
export interface EphemeralNodeIdentity {
  readonly path: string
  /** The owner: a session of this client. */
  readonly sessionId: bigint
  /** The node's creation zxid. Needed if the same session may create the path again. */
  readonly czxid?: bigint | undefined
}

/** A retryable write to an ephemeral node of this client. It avoids writing to a newer node at the same path. */
export class GuardedEphemeralWrite {
  readonly #zk: ZooKeeper
  readonly #node: EphemeralNodeIdentity
  #isFirst = true

  constructor(zk: ZooKeeper, node: EphemeralNodeIdentity) {
    this.#zk = zk
    this.#node = node
  }

  /** Makes one attempt, for example within `retryInSession`. Returns false without writing if the node turns out to be gone or replaced. */
  async attempt(write: Write<unknown>): Promise<boolean> {
    const zk = this.#zk
    const { path, sessionId } = this.#node
    // Checking the session here is enough, because a request is applied in the session that sent it or not at all.
    if (sessionId !== zk.sessionId) return false
    const isTrusted = this.#isFirst && zk.state === 'connected'
    this.#isFirst = false
    let isSame = true
    const refusal = (found: checks.FoundNode): ZooKeeperError | null => {
      isSame = this.#matches(found)
      return isSame ? null : deleted(path)
    }
    await write(guarded(zk, { path, isTrusted, refusal })).catch((error: unknown) => {
      if (isSame) throw error
    })
    return isSame
  }

  #matches(found: checks.FoundNode): boolean {
    const { sessionId, czxid } = this.#node
    if (typeof found === 'string') return found === 'own'
    return czxid === undefined ? found?.ephemeralOwner === sessionId : found?.czxid === czxid
  }
}

/**
 * Writes to the node at `path`, and retries after lost connections as long as it is still the same node. A retry rejects with `NO_NODE` if
 * the node is gone, and with `BAD_VERSION` if it was replaced. An unreadable node is written without that check. Passing `knownCzxid`
 * avoids the read before the first attempt.
 */
export function writeUnlessNodeReplaced<T>(
  zk: ZooKeeper,
  path: string,
  signal: AbortSignal,
  write: Write<T>,
  knownCzxid?: bigint,
): Promise<T> {
  /** Undefined until the node has been read, and null if it was missing. */
  let czxid: bigint | null | undefined = knownCzxid
  const refusal = (found: checks.FoundNode): ZooKeeperError | null => {
    if (typeof found === 'string') return null
    if (czxid === undefined) czxid = found?.czxid ?? null
    else if (found === null) return deleted(path)
    else if (found.czxid !== czxid)
      return new ZooKeeperError('BAD_VERSION', `${path} was replaced by another node, so the write is not repeated`, { path })
    return null
  }
  let isTrusted = knownCzxid !== undefined
  return retryAcrossSessions(zk, signal, () => {
    const options = guarded(zk, { path, isTrusted, refusal })
    isTrusted = false
    // Pass the signal, so that an abort cancels a write that is still waiting for the guard's read.
    return write({ ...options, signal })
  })
}

function guarded(zk: ZooKeeper, guard: checks.WriteGuard): OperationOptions {
  return { retry: retries.none, ...checks.hooksOf(zk)?.guard(guard) }
}

function deleted(path: string): ZooKeeperError {
  return new ZooKeeperError('NO_NODE', `${path} was deleted`, { path })
}
