// What a queue's pause and its limits share. Each is a persistent child of the queue, which also keeps the queue's container alive.
//
// A client reads such a node before its first claim, and watches it. It checks the result after it has listed the queue. Servers send
// events before later replies, so the result is as new as that listing, without a request for each job.

import { type Acl, isZooKeeperError, OPEN_ACL, type Stat, type ZooKeeper, ZooKeeperError } from '@tskeeper/client'
import { hooksOf } from '@tskeeper/client/internal/recipe-hooks'
import { nodeNameOf } from '../nodes/directory.ts'
import { hasHiddenPasswords, nearestAcl } from '../nodes/existing-acl.ts'
import { recheckIntervalMs, sleepWhileOpen } from '../session/background-loop.ts'
import { retryAcrossSessions } from '../session/retry.ts'

/** What a client knows about one setting of one queue. */
export interface SettingWatch<T> {
  /** Null if the node is missing. */
  readonly value: Promise<T | null>
  /** Resolves when `value` may be outdated. Never rejects. */
  readonly ended: Promise<void>
}

/** The parts of a `QueueHome` that the watches need. */
interface WatchedQueue {
  readonly zk: ZooKeeper
  readonly shared: { readonly settings: Map<string, SettingWatch<unknown>> }
}

/**
 * Returns the client's watch, or sets one. A watch ends with its event or its session, and at the latest after `recheckIntervalMs`. That
 * frees the watches of queues that are no longer used, and covers the events that servers drop because of an ACL.
 *
 * `read` gives the value of an existing node, and `ifUnreadable` that of a node whose ACL hides it.
 */
export function watchSetting<T>(
  { zk, shared }: WatchedQueue,
  path: string,
  read: (stat: Stat) => T | Promise<T>,
  ifUnreadable: (error: ZooKeeperError) => T,
): SettingWatch<T> {
  const watches = shared.settings
  const key = nodeNameOf(path)
  const known = watches.get(key)
  if (known !== undefined) return known as SettingWatch<T>
  const fired = new AbortController()
  const forget = (): void => {
    if (watches.get(key) === made) watches.delete(key)
  }
  const watch = (): void => {
    forget()
    fired.abort()
  }
  const value = retryAcrossSessions(zk, null, () => zk.exists(path, { watch }))
    .then((stat) => stat && read(stat))
    .catch((error: unknown) => {
      if (!isZooKeeperError(error, 'NO_AUTH')) throw error
      return ifUnreadable(error)
    })
  const expire = async (): Promise<void> => {
    await sleepWhileOpen(zk, recheckIntervalMs(zk), fired.signal)
    forget()
    if (!fired.signal.aborted) hooksOf(zk).forgetWatch(path, watch)
  }
  const made: SettingWatch<T> = { value, ended: value.then(expire, forget) }
  watches.set(key, made)
  return made
}

/**
 * The ACL for a setting's node: the queue's option `acl`, or else the ACL of the queue's node, or of its nearest ancestor if the servers
 * have deleted the empty queue. With an open ACL, any client could hide the setting from workers, or block its removal with a child.
 *
 * Null if that ACL is hidden. The node then gets `READ_ACL`, and the ACL of the queue's node still decides who may delete it.
 */
export async function settingAcl(
  zk: ZooKeeper,
  queue: string,
  option: readonly Acl[],
  signal: AbortSignal,
): Promise<readonly Acl[] | null> {
  if (option !== OPEN_ACL) return option
  try {
    const acl = await retryAcrossSessions(zk, signal, () => nearestAcl(zk, queue))
    return hasHiddenPasswords(acl) ? null : acl
  } catch (error) {
    if (isZooKeeperError(error, 'NO_AUTH')) return null
    // The client's root is missing.
    if (isZooKeeperError(error, 'NO_NODE')) return OPEN_ACL
    throw error
  }
}

/** The error for a queue that does not exist, if `settingAcl` has given no ACL with which to create it. */
export function missingQueueError(queue: string): ZooKeeperError {
  const message = `${queue} does not exist, and copying its parent's ACL needs the permission admin: give the queue the option acl`
  return new ZooKeeperError('NO_AUTH', message, { path: queue })
}
