// A pin is a persistent child that the client or a recipe adds to a container that holds a value or an ACL, so that servers do not delete
// it with the container's last child. The program did not create the pin, so the client leaves it out of lists and deletes it together with
// its parent. That takes a second attempt, which must not undo a write that the program has sent to the same node meanwhile.

import { childPath, ErrorCode, Op, PIN_NAME } from '@tskeeper/protocol'
import { errorFromWire, isZooKeeperError, TransactionError } from '../errors.ts'
import { type MultiOp, multi, transactionError } from '../operations/multi-operations.ts'
import { exists } from '../operations/read-operations.ts'
import { deleteNode } from '../operations/write-operations.ts'
import type { OperationOptions } from '../options.ts'
import type { TransactionResult } from '../results.ts'
import type { Session } from '../session/session.ts'
import { isPresent } from './pin-refusals.ts'
import { pinningMulti } from './pinning-writes.ts'
import { CallLimits, type RetryContext } from './retry-loop.ts'

type Deletion = MultiOp & { readonly op: typeof Op.delete; readonly version: number }

/** Deletes a node that has no children, or only a pin. */
export async function deleteIncludingPinChild(
  session: Session,
  context: RetryContext,
  node: Omit<Deletion, 'op'>,
  options: OperationOptions,
): Promise<void> {
  const { path, serverPath, version } = node
  const first = (): Promise<unknown> => session.request(deleteNode, path, serverPath, version, null, options)
  try {
    await withPins(session, [{ path, serverPath, op: Op.delete, version }], new CallLimits(context, options), first)
  } catch (error) {
    throw error instanceof TransactionError && error.wireCode !== null ? errorFromWire(error.wireCode, 'delete', path) : error
  }
}

/** Commits a transaction whose deleted nodes may have pins, and whose new values may need one. Results and errors refer to `ops` only. */
export function commitDeletingPinChildren(
  session: Session,
  context: RetryContext,
  ops: readonly MultiOp[],
  options: OperationOptions,
): Promise<TransactionResult[]> {
  const limits = new CallLimits(context, options)
  const first = (): Promise<TransactionResult[]> => send(session, ops, limits, options)
  return ops.some(({ op }) => op === Op.delete) ? withPins(session, ops, limits, first) : first()
}

function send(
  session: Session,
  ops: readonly MultiOp[],
  limits: CallLimits,
  options: OperationOptions,
): Promise<TransactionResult[]> {
  const operation = ops.some(({ op }) => op === Op.setData) ? pinningMulti({ session, limits }) : multi
  return session.request(operation, null, '', ops, null, options)
}

/** Calls `first`, which sends `ops`, and repeats them if only pins blocked a deletion. */
async function withPins<T>(
  session: Session,
  ops: readonly MultiOp[],
  limits: CallLimits,
  first: () => Promise<T>,
): Promise<T | TransactionResult[]> {
  const request = first()
  const writes = session.pathWrites.track(ops.map(({ serverPath }) => serverPath))
  let ownCount = writes.writeCount()
  try {
    return await request
  } catch (refusal) {
    if (!isZooKeeperError(refusal, 'NOT_EMPTY')) throw refusal
    const commit = (body: readonly MultiOp[]): Promise<TransactionResult[]> | null => {
      if (writes.writeCount() !== ownCount) return null
      const repeated = send(session, body, limits, limits.remaining())
      ownCount = writes.writeCount()
      return repeated
    }
    const failedIndex = refusal instanceof TransactionError ? refusal.failedIndex : 0
    const results = await retryWithPins(session, ops, failedIndex, limits, commit)
    if (results === null) throw refusal
    return results
  } finally {
    writes.stop()
  }
}

/**
 * Repeats a transaction that failed with `NOT_EMPTY`, and deletes each pin directly before its parent. Returns null if the node of
 * the failed operation has no pin, or if `commit` returns null.
 */
async function retryWithPins(
  session: Session,
  ops: readonly MultiOp[],
  failedIndex: number,
  limits: CallLimits,
  commit: (body: readonly MultiOp[]) => Promise<TransactionResult[]> | null,
): Promise<TransactionResult[] | null> {
  const pins = pinDeletions(ops)
  const isThere = async (pin: Deletion | null | undefined): Promise<boolean> => {
    if (pin === null || pin === undefined) return false
    return await isPresent(session.request(exists, pin.path, pin.serverPath, undefined, null, limits.remaining()))
  }
  if (!(await isThere(pins[failedIndex]))) return null
  // Look for pins only from the failed operation on, because the earlier operations succeeded without deleting one.
  const found = await Promise.all(pins.map(async (pin, index) => index === failedIndex || (index > failedIndex && isThere(pin))))
  const steps = ops.flatMap((multiOp, index) => {
    const pin = found[index] === true ? pins[index] : null
    return [...(pin ? [{ part: pin, index, isPin: true }] : []), { part: multiOp, index, isPin: false }]
  })
  for (;;) {
    try {
      const results = await commit(steps.map(({ part: multiOp }) => multiOp))
      return results?.filter((_, index) => steps[index]?.isPin === false) ?? null
    } catch (error) {
      if (!(error instanceof TransactionError) || error.wireCode === null) throw error
      const failed = steps[error.failedIndex]
      if (failed === undefined) throw error
      if (!failed.isPin) throw failureAt(ops, failed.index, error.wireCode)
      if (error.code !== 'NO_NODE') throw failureAt(ops, failed.index, ErrorCode.NOT_EMPTY)
      // Another client has deleted this pin meanwhile.
      steps.splice(error.failedIndex, 1)
    }
  }
}

/** For each operation that deletes a node, the deletion of its pin. Null if an earlier operation has deleted the node or the pin. */
function pinDeletions(ops: readonly MultiOp[]): (Deletion | null)[] {
  const deleted = new Set<string>()
  return ops.map(({ op, path, serverPath }) => {
    if (op !== Op.delete) return null
    const pin = { op, path: childPath(path, PIN_NAME), serverPath: childPath(serverPath, PIN_NAME), version: -1 }
    const isGone = deleted.has(serverPath) || deleted.has(pin.serverPath)
    deleted.add(serverPath)
    return isGone ? null : pin
  })
}

function failureAt(ops: readonly MultiOp[], failedIndex: number, wireCode: number): TransactionError {
  const after = ErrorCode.RUNTIME_INCONSISTENCY
  const wireCodes = ops.map((_, index) => (index < failedIndex ? ErrorCode.OK : index === failedIndex ? wireCode : after))
  return transactionError(wireCodes, ops)
}
