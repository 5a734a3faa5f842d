import { childPath, ErrorCode, Op } from '@tskeeper/protocol'
import { badArgumentsError } from '../argument-values.ts'
import { afterChange, errorFromWire, isZooKeeperError, TransactionError } from '../errors.ts'
import { checkOnlyMulti } from '../operations/multi-operations.ts'
import { getChildrenWithPin } from '../operations/read-operations.ts'
import { deleteNode } from '../operations/write-operations.ts'
import type { OperationOptions } from '../options.ts'
import type { Session } from '../session/session.ts'
import { CallLimits, type RetryContext, withRetries, writeMayHaveApplied } from './retry-loop.ts'

/** The most requests that a recursive delete has in flight. */
const BATCH = 500

/** The top node of the subtree. */
interface Top {
  readonly path: string
  readonly serverPath: string
  readonly version: number
}

/** The deletions that have taken effect, or may have. */
interface Deleted {
  count: number
}

/** Deletes a node and its descendants, with retries according to `options`. Rejects with `NO_NODE` if the node does not exist. */
export async function deleteSubtree(
  session: Session,
  context: RetryContext,
  path: string,
  serverPath: string,
  version: number,
  options: OperationOptions,
): Promise<void> {
  if (path === '/') throw badArgumentsError(path, 'the root cannot be deleted')
  const deleted = { count: 0 }
  try {
    // Retrying is safe, because each attempt lists the remaining nodes first.
    await withRetries(context, true, options, (limits) => {
      const rest = new CallLimits(context, limits)
      return deleteTree(session, { path, serverPath, version }, deleted, () => rest.remaining())
    })
  } catch (error) {
    // The node existed, and is gone as the caller wished: the servers delete a container as soon as this call has emptied it.
    if (deleted.count > 0 && isZooKeeperError(error, 'NO_NODE')) return
    throw deleted.count === 0
      ? error
      : afterChange(error, `the call has deleted up to ${deleted.count} of the nodes below ${path}`)
  }
}

/**
 * Deletes a node and its descendants, bottom up. Repeats if other clients create nodes meanwhile, and ignores nodes that they
 * delete.
 */
async function deleteTree(session: Session, top: Top, deleted: Deleted, options: () => OperationOptions): Promise<void> {
  const { path, serverPath, version } = top
  for (;;) {
    const below = await listBelow(session, serverPath, options)
    if (below === null) throw errorFromWire(ErrorCode.NO_NODE, 'delete', path)
    if (below.length > 0 && version !== -1) await checkTop(session, top, options())
    await deleteAll(session, below, deleted, options)
    try {
      return await session.request(deleteNode, path, serverPath, version, null, options())
    } catch (error) {
      if (!isZooKeeperError(error, 'NOT_EMPTY')) throw error
    }
  }
}

/** Rejects if the top node's version differs. Uses a transaction, which the leader checks, because a read could be stale. */
async function checkTop(session: Session, top: Top, options: OperationOptions): Promise<void> {
  try {
    await session.request(checkOnlyMulti, top.path, top.serverPath, [{ ...top, op: Op.check }], null, options)
  } catch (error) {
    throw error instanceof TransactionError && error.wireCode !== null ? errorFromWire(error.wireCode, 'delete', top.path) : error
  }
}

/** Lists all descendants, parents before children. Returns null if the top node does not exist. */
async function listBelow(session: Session, top: string, options: () => OperationOptions): Promise<string[] | null> {
  /** Breadth-first queue. The children of the entries from index `asked` on have not been listed yet. */
  const paths: string[] = [top]
  for (let asked = 0; asked < paths.length;) {
    const parents = paths.slice(asked, asked + BATCH)
    const lists = await Promise.all(parents.map((parent) => childrenOrNull(session, parent, options())))
    if (asked === 0 && lists[0] === null) return null
    lists.forEach((names, index) => {
      for (const name of names ?? []) paths.push(childPath(parents[index] as string, name))
    })
    asked += parents.length
  }
  return paths.slice(1)
}

async function childrenOrNull(session: Session, path: string, options: OperationOptions): Promise<string[] | null> {
  try {
    return await session.request(getChildrenWithPin, path, path, undefined, null, options)
  } catch (error) {
    if (isZooKeeperError(error, 'NO_NODE')) return null
    throw error
  }
}

/** Deletes in reverse order, so that children go before their parents. Servers apply a session's writes in order. */
async function deleteAll(
  session: Session,
  paths: readonly string[],
  deleted: Deleted,
  options: () => OperationOptions,
): Promise<void> {
  for (let end = paths.length; end > 0; end -= BATCH) {
    const batch = paths.slice(Math.max(0, end - BATCH), end).reverse()
    const outcomes = await Promise.allSettled(batch.map((path) => session.request(deleteNode, path, path, -1, null, options())))
    deleted.count += outcomes.filter(writeMayHaveApplied).length
    for (const outcome of outcomes) {
      if (outcome.status === 'fulfilled') continue
      const { reason } = outcome
      if (!isZooKeeperError(reason, 'NO_NODE') && !isZooKeeperError(reason, 'NOT_EMPTY')) throw reason
    }
  }
}
