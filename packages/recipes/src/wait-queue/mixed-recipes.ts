// Finds recipes that share a path but do not exclude each other: a lock and a semaphore of one permit, or semaphores of two layouts.
// Each looks after it has created its own node, so at least one of them sees the other.

import { isZooKeeperError, type ZooKeeper, ZooKeeperError } from '@tskeeper/client'
import * as layouts from '@tskeeper/protocol/layouts'
import { childPath, listDirectory } from '../nodes/directory.ts'
import { retryInSession } from '../session/retry.ts'

const OWN_PATH = 'give the semaphore a path of its own'

/** The error for a lock or election whose directory has these `names` beside its wait queue, or null if it may proceed. */
export async function lockRefusal(
  zk: ZooKeeper,
  path: string,
  names: readonly string[],
  signal: AbortSignal | null,
): Promise<ZooKeeperError | null> {
  const kinds = [layouts.SINGLE_LEASE_MARKER]
  const rival = (await findRival(zk, path, names, kinds, signal)) ?? (await findCuratorPermit(zk, path, names, kinds, signal))
  return rival === null
    ? null
    : refusal(path, `a Semaphore (${rival}), which a lock or an election does not exclude: ${OWN_PATH}`)
}

/**
 * The error for a semaphore whose limit another recipe on its path would break, or null if it may proceed. `listed` saves a request: the
 * children of `path`, read after the permits were created.
 */
export async function semaphoreRefusal(
  zk: ZooKeeper,
  path: string,
  { isKazoo, isSingle }: { readonly isKazoo: boolean; readonly isSingle: boolean },
  signal: AbortSignal,
  listed?: readonly string[],
): Promise<ZooKeeperError | null> {
  const names = listed ?? (await childrenIfReadable(zk, path, signal))
  const lock = isSingle ? await findRival(zk, path, names, layouts.WAIT_QUEUE_MARKERS, signal) : null
  if (lock !== null) return refusal(path, `a lock or an election (${lock}), which a Semaphore does not exclude: ${OWN_PATH}`)
  const permit = await (isKazoo ? findCuratorPermit : findRival)(zk, path, names, [layouts.LEASE_MARKER], signal)
  if (permit === null) return null
  const layout = isKazoo ? 'curator' : 'kazoo'
  return refusal(
    path,
    `a Semaphore of another layout (${permit}), whose permits would not count: write { layout: '${layout}' } in all clients`,
  )
}

function refusal(path: string, user: string): ZooKeeperError {
  return new ZooKeeperError('BAD_ARGUMENTS', `${path} is in use by ${user}`, { path })
}

/** Like `findRival`, in the subdirectory where Curator's layout keeps permits. */
async function findCuratorPermit(
  zk: ZooKeeper,
  path: string,
  names: readonly string[],
  kinds: readonly string[],
  signal: AbortSignal | null,
): Promise<string | null> {
  if (!names.includes(layouts.LEASES_DIRECTORY)) return null
  const directory = childPath(path, layouts.LEASES_DIRECTORY)
  return findRival(zk, directory, await childrenIfReadable(zk, directory, signal), kinds, signal)
}

/** The path of an ephemeral node with one of these markers. A name alone proves nothing: `release-2024010112` has `lease-`. */
async function findRival(
  zk: ZooKeeper,
  directory: string,
  names: readonly string[],
  kinds: readonly string[],
  signal: AbortSignal | null,
): Promise<string | null> {
  for (const name of names) {
    if (layouts.parseSequentialName(name, kinds) === null) continue
    const path = childPath(directory, name)
    try {
      const stat = await retryInSession(zk, signal, () => zk.exists(path))
      if (stat !== null && stat.ephemeralOwner !== 0n) return path
    } catch (error) {
      if (!isZooKeeperError(error, 'NO_AUTH')) throw error
      // The node exists, but its owner is hidden. Only the prefix of a protected create remains as evidence.
      if (name.startsWith('_c_')) return path
    }
  }
  return null
}

/** Lists a directory, or returns no names on `NO_AUTH`, because the recipes themselves do not need to read it. */
async function childrenIfReadable(zk: ZooKeeper, path: string, signal: AbortSignal | null): Promise<string[]> {
  try {
    return await listDirectory(zk, path, signal)
  } catch (error) {
    if (isZooKeeperError(error, 'NO_AUTH')) return []
    throw error
  }
}
