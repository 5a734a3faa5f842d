import type { ZooKeeper } from '@tskeeper/client'
import { cancellationOf, unlessAborted, type WaitOptions, withDefaultDeadline } from '../session/cancellation.ts'
import { isSessionExpiredError, untilConnected } from '../session/retry.ts'
import {
  type BlockingRule,
  deleteContender,
  deleteContenderLater,
  findBlockingNode,
  isContenderLost,
  joinWaitQueue,
  summarizeWaitQueue,
  type WaitQueueOptions,
  waitUntilUnblocked,
} from '../wait-queue/contender-node.ts'
import { NodeLease } from './lease.ts'

/**
 * Joins the wait queue and waits until the lease is granted. If the node is lost through session expiry or deletion, joins again at the
 * end, as long as the client has a session. A failed call leaves no node behind.
 */
export async function acquireLease(
  zk: ZooKeeper,
  options: WaitQueueOptions,
  blocker: BlockingRule,
  wait: WaitOptions | undefined,
): Promise<NodeLease> {
  using cancellation = cancellationOf(zk, `waiting for ${options.directory}`, wait)
  const signal = cancellation?.signal ?? null
  for (;;) {
    await untilConnected(zk, signal)
    const contender = await joinWaitQueue(zk, options, signal)
    if (cancellation?.isTimed)
      contender.onListed = (names) => (cancellation.lastSeenWaitQueue = summarizeWaitQueue(options, names))
    try {
      await waitUntilUnblocked(contender, blocker, signal)
      const lease = NodeLease.hold(contender)
      if (!lease.isOver) return lease
      await unlessAborted(signal, lease.release())
    } catch (error) {
      deleteContenderLater(contender)
      if (!isContenderLost(error)) throw error
    }
  }
}

/** As `acquireLease`, but gives null instead of waiting for others. */
export async function tryAcquireLease(
  zk: ZooKeeper,
  options: WaitQueueOptions,
  blocker: BlockingRule,
  wait: WaitOptions | undefined,
): Promise<NodeLease | null> {
  using cancellation = cancellationOf(zk, `asking for ${options.directory}`, withDefaultDeadline(zk, wait))
  const signal = cancellation?.signal ?? null
  for (;;) {
    await untilConnected(zk, signal)
    const contender = await joinWaitQueue(zk, options, signal)
    try {
      const obstacle = await findBlockingNode(contender, blocker, signal)
      if (obstacle !== null) {
        await unlessAborted(signal, deleteContender(contender))
        return null
      }
      const lease = NodeLease.hold(contender)
      if (!lease.isOver) return lease
      await unlessAborted(signal, lease.release())
    } catch (error) {
      deleteContenderLater(contender)
      if (isContenderLost(error) && !isSessionExpiredError(error)) return null
      throw error
    }
  }
}
