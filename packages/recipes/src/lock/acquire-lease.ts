import type { ZooKeeper } from '@tskeeper/client'
import { isLibraryCall } from '@tskeeper/client/internal/caller-stack'
import { cancellationOf, unlessAborted, type WaitOptions, withDefaultDeadline } from '../session/cancellation.ts'
import { isSessionExpiredError, untilConnected } from '../session/retry.ts'
import {
  type BlockingRule,
  type ContenderNode,
  deleteContender,
  deleteContenderLater,
  findBlockingNode,
  isAlone,
  isContenderLost,
  joinWaitQueue,
  summarizeWaitQueue,
  type WaitQueueOptions,
  waitUntilUnblocked,
} from '../wait-queue/contender-node.ts'
import { HeldLease } from './held-lease.ts'
import { NodeLease } from './node-lease.ts'

/**
 * Joins the wait queue and waits until the lease is granted. If the node is lost through session expiry or deletion, joins again at the
 * end, as long as the client has a session. A failed call leaves no node behind.
 */
export function acquireLease(
  zk: ZooKeeper,
  options: WaitQueueOptions,
  blocker: BlockingRule,
  wait: WaitOptions | undefined,
): Promise<NodeLease> {
  return contend(zk, options, blocker, wait, true, asItIs) as Promise<NodeLease>
}

/** As `acquireLease`, but gives null instead of waiting for others. */
export function tryAcquireLease(
  zk: ZooKeeper,
  options: WaitQueueOptions,
  blocker: BlockingRule,
  wait: WaitOptions | undefined,
): Promise<NodeLease | null> {
  return contend(zk, options, blocker, withDefaultDeadline(zk, wait), false, asItIs)
}

/** As `acquireLease`, for a lease that goes to the program. A recipe that calls `Lock.acquire` takes care of a loss itself. */
export function acquireForProgram(...[zk, options, blocker, wait]: Parameters<typeof acquireLease>): Promise<HeldLease> {
  return contend(zk, options, blocker, wait, true, isLibraryCall() ? forRecipe : forProgram) as Promise<HeldLease>
}

/** As `tryAcquireLease`, for a lease that goes to the program. */
export function tryAcquireForProgram(
  ...[zk, options, blocker, wait]: Parameters<typeof acquireLease>
): Promise<HeldLease | null> {
  return contend(zk, options, blocker, withDefaultDeadline(zk, wait), false, forProgram)
}

const asItIs = (_: ZooKeeper, lease: NodeLease): NodeLease => lease
const forRecipe = (_: ZooKeeper, lease: NodeLease): HeldLease => HeldLease.lent(lease)
const forProgram = (zk: ZooKeeper, lease: NodeLease): HeldLease => HeldLease.acquired(zk, lease)

/** A free lock never reads `cancellation.signal`, whose creation would cost more than a request. */
async function contend<Granted>(
  zk: ZooKeeper,
  options: WaitQueueOptions,
  blocker: BlockingRule,
  wait: WaitOptions | undefined,
  waitsForOthers: boolean,
  wrap: (zk: ZooKeeper, lease: NodeLease) => Granted,
): Promise<Granted | null> {
  using cancellation = cancellationOf(zk, `${waitsForOthers ? 'waiting' : 'asking'} for ${options.directory}`, wait)
  for (;;) {
    // Always yield once, so that the create follows the delete of an earlier `close`, and a call that is aborted at once sends nothing.
    await (zk.state === 'connected' ? Promise.resolve() : untilConnected(zk, cancellation?.signal ?? null))
    cancellation?.throwIfAborted()
    const joining = joinWaitQueue(zk, options)
    let contender: ContenderNode | null = null
    try {
      contender = await (cancellation?.race(joining) ?? joining)
      if (!isAlone(contender)) {
        const signal = cancellation?.signal ?? null
        if (waitsForOthers && cancellation?.isTimed)
          contender.onListed = (names) => (cancellation.lastSeenWaitQueue = summarizeWaitQueue(options, names))
        if (waitsForOthers) await waitUntilUnblocked(contender, blocker, signal)
        else if ((await findBlockingNode(contender, blocker, signal)) !== null) {
          await unlessAborted(signal, deleteContender(contender))
          return null
        }
      }
      const lease = new NodeLease(contender)
      if (!lease.isOver) return wrap(zk, lease)
      await unlessAborted(cancellation?.signal ?? null, lease.release())
    } catch (error) {
      deleteContenderLater(contender ?? joining)
      if (contender === null || !isContenderLost(error)) throw error
      if (waitsForOthers) continue
      if (isSessionExpiredError(error)) throw error
      return null
    }
  }
}
