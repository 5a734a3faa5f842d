// Creates nodes exactly once and deletes them reliably, even if replies are lost.
//
// The server chooses a sequential node's name, so a client that loses the reply does not know whether the node exists or what it
// is called. A protected create finds the node by a unique prefix, as Curator does: `_c_<uuid>-lock-0000000012`.
//
// This works only if no other client deletes the node before its creator has found it, so queue entries cannot use it.

import { type Acl, type CreatedNode, type DataInput, isZooKeeperError, type ZooKeeper } from '@tskeeper/client'
import { expectingErrors } from '@tskeeper/client/internal/caller-stack'
import { hooksOf } from '@tskeeper/client/internal/recipe-hooks'
import { loggerOf } from '@tskeeper/client/internal/warning-logger'
import { pause } from '../session/cancellation.ts'
import {
  backOffUntilConnected,
  exponentialDelayMs,
  isSessionExpiredError,
  isTransientError,
  retryAcrossSessions,
  retryInSession,
  untilConnected,
} from '../session/retry.ts'
import { monitorSession, untilDoneOrSessionMayHaveExpired } from '../session/session-monitor.ts'
import type { WriteOutcomeTracker } from '../session/write-outcome-tracker.ts'
import { childPath, createInDirectory, createInWaitQueueDirectory } from './directory.ts'
import { type EphemeralNodeIdentity, GuardedEphemeralWrite } from './guarded-write.ts'

/** The modes that `createProtected` supports. */
export type ProtectedCreateMode = 'ephemeral-sequential' | 'persistent-sequential'

/** A node to create. */
export interface ProtectedNodeSpec {
  readonly directory: string
  /** The text between the unique prefix and the number, for example `lock-`. */
  readonly kind: string
  readonly data: DataInput
  readonly acl: readonly Acl[]
  readonly mode: ProtectedCreateMode
  /** Tracks the create's outcome, for callers whose errors must say whether a write may have been applied. */
  readonly changes?: WriteOutcomeTracker
  /** Called right after each create request is sent, so that the caller can pipeline a request of its own in the same round trip. */
  readonly onSent?: (() => void) | undefined
}

/** The delay after a refused delete. It doubles up to the maximum. */
const REFUSED_MS = 50
const REFUSED_MS_MAX = 30_000

/**
 * Creates the node, and its directory if needed. Retries after lost connections, and in the next session if the client renews its
 * session. It cannot be cancelled, because the caller needs the result in order to clean up.
 */
export async function createProtected(zk: ZooKeeper, create: ProtectedNodeSpec): Promise<CreatedNode> {
  const { directory, kind, data, acl, mode, changes, onSent } = create
  const attempt = (): Promise<CreatedNode> => {
    const creating = hooksOf(zk).createProtected(childPath(directory, kind), data, acl, mode)
    onSent?.()
    return changes?.track(creating) ?? creating
  }
  for (let failures = 1; ; failures += 1) {
    try {
      return await (onSent === undefined
        ? createInDirectory(zk, directory, acl, null, attempt)
        : createInWaitQueueDirectory(zk, directory, acl, attempt))
    } catch (error) {
      if (isSessionExpiredError(error)) await untilConnected(zk, null)
      else if (isTransientError(error)) await backOffUntilConnected(zk, null, failures)
      else throw error
    }
  }
}

/** Returns a node's children, or none if it does not exist. Does not retry. */
export async function childrenOrEmpty(zk: ZooKeeper, directory: string): Promise<string[]> {
  try {
    return await expectingErrors(() => zk.children(directory))
  } catch (error) {
    if (isZooKeeperError(error, 'NO_NODE')) return []
    throw error
  }
}

/** Deletes a node whose path is never reused, if it exists. Retries after lost connections and in the next session. */
export async function deleteGuaranteed(zk: ZooKeeper, path: string, signal: AbortSignal | null = null): Promise<void> {
  await retryAcrossSessions(zk, signal, () => zk.delete(path, { missingOk: true }))
}

/**
 * Like `deleteOwnEphemeral`, but also resolves when the session may have expired. The deletion then continues in the background.
 */
export function deleteOwnEphemeralWithinSessionTimeout(zk: ZooKeeper, node: EphemeralNodeIdentity): Promise<void> {
  return untilDoneOrSessionMayHaveExpired(zk, node.sessionId, deleteOwnEphemeral(zk, node))
}

/**
 * Deletes an ephemeral node of this client, but not a successor at its path. If the servers refuse, it rejects and keeps trying in the
 * background, because the node may block other clients. It stops if `isAdopted` says that this client uses the node again.
 */
export async function deleteOwnEphemeral(zk: ZooKeeper, node: EphemeralNodeIdentity, isAdopted?: () => boolean): Promise<void> {
  const { path, sessionId } = node
  const write = new GuardedEphemeralWrite(zk, node)
  const remove = (): Promise<void> => retryInSession(zk, null, () => write.attemptDelete())
  try {
    await remove()
  } catch (error) {
    // The session has ended, which deletes the node anyway.
    if (isZooKeeperError(error) && error.category === 'session') return
    loggerOf(zk).warn(`could not delete ${path}; the client keeps trying until its session ends`, { path, error })
    void repeatInSession(zk, sessionId, async () => isAdopted?.() === true || remove())
    throw error
  }
}

/** Repeats `attempt` until it succeeds or the session ends. Never rejects. */
async function repeatInSession(zk: ZooKeeper, sessionId: bigint, attempt: () => Promise<unknown>): Promise<void> {
  const end = new AbortController()
  const session = monitorSession(zk, sessionId, { onDoubt: () => undefined, onEnd: () => end.abort() })
  for (let failures = 1; !end.signal.aborted; failures += 1) {
    const delayMs = exponentialDelayMs(REFUSED_MS, REFUSED_MS_MAX, failures)
    const [{ status }] = await Promise.allSettled([pause(zk, delayMs, end.signal).then(attempt)])
    if (status === 'fulfilled') break
  }
  session.stop()
}
