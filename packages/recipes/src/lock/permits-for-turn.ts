// Exchanges a request's *turn*, its node at the head of a semaphore's wait queue, for permits.
//
// One transaction deletes the turn and creates the permits. So a turn that was lost grants nothing, even if no watch has reported the loss.
// The transaction can succeed only once, and may therefore be repeated after a lost reply. If the turn is missing then, the permits' unique
// prefix shows whether an earlier attempt has created them.

import { makeUuid, retries, TransactionError, type ZooKeeper } from '@tskeeper/client'
import { childPath, createInDirectory, nodeNameOf } from '../nodes/directory.ts'
import { childrenOrEmpty, deleteOwnEphemeral } from '../nodes/protected-create.ts'
import { unlessAborted } from '../session/cancellation.ts'
import { isSessionExpiredError, retryInSession } from '../session/retry.ts'
import { type ContenderNode, deleteContenderLater, PlaceLostError, type WaitQueueOptions } from '../wait-queue/contender-node.ts'
import type { NodeLease } from './node-lease.ts'
import { createPermits } from './permit-shortcut.ts'

/** Keeps the transaction far below the servers' request limit. Permits that do not fit are created before it. */
const TRANSACTION_BYTES_MAX = 64 * 1024
/** A generous estimate of a create's size without its directory, data and ACL, and of the size of an ACL entry. */
const PART_BYTES = 200

/** Creates `count` permits and ends the turn. If that fails, no permit remains. Rejects with `PlaceLostError` if the turn was lost. */
export async function exchangeTurnForPermits(
  zk: ZooKeeper,
  options: WaitQueueOptions,
  turn: NodeLease,
  count: number,
  signal: AbortSignal,
): Promise<ContenderNode[]> {
  const fittingCount = Math.min(count, permitsPerTransaction(options))
  const surplus = await createPermits(zk, options, count - fittingCount, signal)
  const exchanging = commit(zk, options, turn, fittingCount, signal).then((paths) => readPermits(zk, options, paths))
  try {
    return [...surplus, ...(await unlessAborted(signal, exchanging))]
  } catch (error) {
    for (const node of surplus) deleteContenderLater(node)
    exchanging.then((nodes) => nodes.forEach(deleteContenderLater)).catch(() => undefined)
    throw isSessionExpiredError(error) ? turnLostError(turn, error) : error
  }
}

export function turnLostError(turn: NodeLease, cause?: unknown): PlaceLostError {
  return new PlaceLostError(`the semaphore's internal lock ${turn.path} was lost`, { cause })
}

function permitsPerTransaction({ directory, data, acl }: WaitQueueOptions): number {
  // A character takes up to three bytes.
  const bytes = 3 * (directory.length + (data?.length ?? 0)) + PART_BYTES * (1 + acl.length)
  return Math.max(1, Math.floor(TRANSACTION_BYTES_MAX / bytes))
}

/** Returns the permits' paths. Once it has sent a transaction, it learns the outcome despite the signal, so that the caller can clean up. */
async function commit(
  zk: ZooKeeper,
  options: WaitQueueOptions,
  turn: NodeLease,
  count: number,
  signal: AbortSignal,
): Promise<string[]> {
  const { directory, kind, data, acl } = options
  const prefix = `_c_${makeUuid(zk.runtime.random)}-${kind}`
  const attempt = async (): Promise<string[]> => {
    const transaction = zk.transaction().delete(turn.path)
    for (let index = 0; index < count; index++)
      transaction.create(childPath(directory, prefix), data, { mode: 'ephemeral-sequential', acl })
    try {
      const results = await turn.deletedBy(transaction.commit({ retry: retries.none }))
      return results.flatMap((result) => (result.type === 'create' ? [result.path] : []))
    } catch (error) {
      const isTurnMissing = error instanceof TransactionError && error.failedIndex === 0 && error.code === 'NO_NODE'
      if (!isTurnMissing) throw error
      const names = await childrenOrEmpty(zk, directory)
      return names.filter((name) => name.startsWith(prefix)).map((name) => childPath(directory, name))
    }
  }
  signal.throwIfAborted()
  const paths = await createInDirectory(zk, directory, acl, signal, () => retryInSession(zk, null, attempt))
  turn.noteDeleted()
  await turn.release()
  if (paths.length === count) return paths
  discard(zk, paths)
  throw turnLostError(turn)
}

/** The reply to a transaction lacks the zxid that a fencing token needs. All permits have the same, so one read is enough. */
async function readPermits(zk: ZooKeeper, options: WaitQueueOptions, paths: readonly string[]): Promise<ContenderNode[]> {
  try {
    const stat = await retryInSession(zk, null, () => zk.exists(paths[0] ?? ''))
    if (stat === null) throw new PlaceLostError(`${paths[0]} was deleted`)
    return paths.map((path) => ({ zk, path, name: nodeNameOf(path), options, sessionId: stat.ephemeralOwner, czxid: stat.czxid }))
  } catch (error) {
    discard(zk, paths)
    throw error
  }
}

/** A failed delete is logged and retried. */
function discard(zk: ZooKeeper, paths: readonly string[]): void {
  for (const path of paths) deleteOwnEphemeral(zk, { path, sessionId: zk.sessionId }).catch(() => undefined)
}
