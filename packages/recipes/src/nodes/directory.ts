import {
  type Acl,
  type CreatedNode,
  isZooKeeperError,
  type NodeValue,
  retries,
  type ZooKeeper,
  ZooKeeperError,
} from '@tskeeper/client'
import { expectingErrors } from '@tskeeper/client/internal/caller-stack'
import { untilPinned } from '@tskeeper/client/internal/calls/pin-refusals'
import { hooksOf } from '@tskeeper/client/internal/recipe-hooks'
import { loggerOf, warnOfIncident } from '@tskeeper/client/internal/warning-logger'
import { PIN_NAME } from '@tskeeper/protocol'
import { retryAcrossSessions } from '../session/retry.ts'

/** Joins a node's path and a child's name. */
export function childPath(directory: string, name: string): string {
  return directory === '/' ? `/${name}` : `${directory}/${name}`
}

/** The last component of a path. */
export function nodeNameOf(path: string): string {
  return path.slice(path.lastIndexOf('/') + 1)
}

/** The parent's path, or an empty string for a child of the root. */
export function parentPathOf(path: string): string {
  return path.slice(0, path.lastIndexOf('/'))
}

/** Returns the client that owns the session: `zk` itself, or the one from which `at()` derived it. */
export function rootClientOf(zk: ZooKeeper): ZooKeeper {
  return zk.parent?.sessionId === zk.sessionId ? rootClientOf(zk.parent) : zk
}

/** Validates a recipe's path, so that the error surfaces in its constructor. */
export function validateRecipePath(path: string): string {
  if (/^(?:\/[^/]+)+$/.test(path)) return path
  throw new ZooKeeperError('BAD_ARGUMENTS', `"${path}" is not the path of a node below the root`, { path })
}

/**
 * Creates a node and its missing ancestors with `acl`. They are containers, which servers delete some time after their last
 * child, so a recipe leaves nothing behind. On servers without containers they are persistent. Existing nodes are not changed. An
 * empty path means the client's root.
 */
export async function ensureDirectory(
  zk: ZooKeeper,
  path: string,
  acl: readonly Acl[],
  signal: AbortSignal | null,
): Promise<void> {
  if (path === '') return ensureRoot(zk, acl, signal)
  await createInDirectory(zk, parentPathOf(path), acl, signal, () =>
    retryAcrossSessions(zk, signal, () => createDirectory(zk, path, acl)),
  )
}

/** Runs `create`, which creates a child of the directory. If that rejects with `NO_NODE`, creates the directory and runs it again. */
export async function createInDirectory<T>(
  zk: ZooKeeper,
  directory: string,
  acl: readonly Acl[],
  signal: AbortSignal | null,
  create: () => Promise<T>,
): Promise<T> {
  for (let isNew = false; ; isNew = true) {
    try {
      if (isNew) await ensureDirectory(zk, directory, acl, signal)
      try {
        const created = await create()
        if (isNew && directory !== '') void pinIfWritten(zk, directory, acl)
        return created
      } catch (error) {
        if (!isZooKeeperError(error, 'NO_NODE')) throw error
      }
    } catch (error) {
      if (isNew && directory !== '' && signal?.aborted === true) void makeContainerCollectable(zk, directory, acl)
      throw error
    }
  }
}

/**
 * Creates and deletes a child in a container that a cancelled call left empty, because servers never delete a container that has had no
 * child. Deleting the path directly could remove a persistent node that another client has created.
 */
export async function makeContainerCollectable(zk: ZooKeeper, path: string, acl: readonly Acl[]): Promise<void> {
  const child = childPath(path, PIN_NAME)
  try {
    // The version check fails the transaction if data was written to the container, which must then stay.
    await expectingErrors(() =>
      zk.transaction().check(path, 0).create(child, '', { acl }).delete(child).commit({ retry: retries.none }),
    )
  } catch (error) {
    loggerOf(zk).debug('could not mark the directory of a cancelled call as used', { path, error })
  }
}

/** The directory that each client has last created in `createInWaitQueueDirectory`. */
const newestDirectories = new WeakMap<ZooKeeper, string>()

/**
 * Like `createInDirectory`, optimized for programs that use a new lock path for each order or request. After one directory was missing, the
 * client assumes that its siblings are missing too, and pipelines the creates of directory and child. That saves two round trips. A wrong
 * guess costs one request, and turns the optimization off.
 */
export function createInWaitQueueDirectory(
  zk: ZooKeeper,
  directory: string,
  acl: readonly Acl[],
  create: () => Promise<CreatedNode>,
): Promise<CreatedNode> {
  const newest = newestDirectories.get(zk) ?? directory
  const isExpectedMissing =
    newest !== directory && parentPathOf(newest) === parentPathOf(directory) && !clientsWithoutContainers.has(zk)
  const guess = isExpectedMissing ? guessDirectory(zk, directory, acl) : null
  let attempts = 0
  const creating = createInDirectory(zk, directory, acl, null, () => {
    if (++attempts > 1) newestDirectories.set(zk, directory)
    return create()
  })
  // The caller handles a failure. Consecutive zxids prove that no other client wrote to the directory while it was empty.
  if (guess !== null)
    Promise.all([guess, creating]).then(
      ([czxid, { stat }]) =>
        czxid !== null && attempts === 1 && czxid + 1n !== stat.czxid ? pinIfWritten(zk, directory, acl) : undefined,
      () => undefined,
    )
  return creating
}

/** Makes one attempt to create a container. Returns its zxid, -1 if the outcome is unknown, or null after a failure. */
async function guessDirectory(zk: ZooKeeper, path: string, acl: readonly Acl[]): Promise<bigint | null> {
  try {
    // Never retry: that could recreate the container after its last child is gone, and servers never delete an unused container.
    const { stat } = await hooksOf(zk).createContainer(path, acl)
    newestDirectories.set(zk, path)
    return stat.czxid
  } catch (error) {
    newestDirectories.delete(zk)
    return isZooKeeperError(error) && error.mayHaveBeenApplied ? -1n : null
  }
}

/** Whether a node is a container; null if the server cannot tell, or the client may not ask. Rejects with `NO_NODE`. */
export async function isContainer(zk: ZooKeeper, path: string, signal: AbortSignal | null): Promise<boolean | null> {
  try {
    return await retryAcrossSessions(zk, signal, () => zk.isContainer(path))
  } catch (error) {
    if (isZooKeeperError(error, 'NO_AUTH')) return null
    throw error
  }
}

/**
 * Pins a new directory if another client has already written data to it. If the server cannot report node types, that
 * client has mistaken the childless container for a persistent node and has not pinned it.
 */
async function pinIfWritten(zk: ZooKeeper, path: string, acl: readonly Acl[]): Promise<void> {
  try {
    const stat = await retryAcrossSessions(zk, null, () => zk.exists(path))
    if (stat === null || stat.version === 0) return
    const answer = await isContainer(zk, path, null)
    // An empty write may only count, as in a queue's receipts. A recipe that stores an empty value pins the node itself.
    if (answer === null || (answer && stat.dataLength > 0)) await pinOrWarn(zk, path, acl)
  } catch (error) {
    loggerOf(zk).debug('could not check whether a new directory holds a value', { path, error })
  }
}

/**
 * Adds a persistent child to a container, so that servers do not delete it. Not cancellable, because the node's value
 * may already be written. Rejects with `NO_NODE` if the node is gone, and with the servers' error if they refuse the pin.
 */
export async function pinContainer(
  zk: ZooKeeper,
  path: string,
  acl: readonly Acl[],
  create = (pin: string): Promise<unknown> => retryAcrossSessions(zk, null, () => createPersistentDirectory(zk, pin, acl)),
): Promise<void> {
  const pin = childPath(path, PIN_NAME)
  await untilPinned(create(pin), () => retryAcrossSessions(zk, null, () => zk.exists(pin)))
}

/**
 * Like `pinContainer`, for a node that may need no pin. A missing permission is only a warning: a recipe's containers allow creating
 * children, so a node that forbids it is probably not a container.
 */
export async function pinOrWarn(...[zk, path, ...rest]: Parameters<typeof pinContainer>): Promise<void> {
  try {
    await pinContainer(zk, path, ...rest)
  } catch (error) {
    if (!isZooKeeperError(error, 'NO_AUTH')) throw error
    const risk = `the servers refuse to pin ${path} (NO_AUTH), so they delete it with its value if it is a container without children`
    warnOfIncident(zk, 'refused pin', `${risk}: allow this client to create children there`, { path })
  }
}

/**
 * Creates the root of a client returned by `at`, as a persistent node. A connect string's chroot is not created, because it may
 * be a typo.
 */
async function ensureRoot(zk: ZooKeeper, acl: readonly Acl[], signal: AbortSignal | null): Promise<void> {
  if ((await retryAcrossSessions(zk, signal, () => zk.exists('/'))) !== null) return
  const { parent } = zk
  if (parent === null) throw missingRootError(zk)
  const path = zk.chroot.slice(parent.chroot.length)
  if (path === '') return ensureRoot(parent, acl, signal)
  await createInDirectory(parent, parentPathOf(path), acl, signal, () =>
    retryAcrossSessions(zk, signal, () => createPersistentDirectory(parent, path, acl)),
  )
}

/** Rejects if the connect string's chroot is missing. It may be a typo, and no recipe creates it, so waiting for a node would never end. */
export async function checkRootExists(zk: ZooKeeper, signal: AbortSignal): Promise<void> {
  if (zk.parent !== null) return await checkRootExists(zk.parent, signal)
  if (zk.chroot === '') return
  const stat = await retryAcrossSessions(zk, signal, () => zk.exists('/')).catch((error: unknown) =>
    isZooKeeperError(error, 'NO_AUTH') ? 'unreadable' : Promise.reject(error),
  )
  if (stat === null) throw missingRootError(zk)
}

function missingRootError(zk: ZooKeeper): ZooKeeperError {
  const advice = "correct the connect string, or create the node with zk.create('/', '', { withParents: true })"
  return new ZooKeeperError('NO_NODE', `the client's root ${zk.chroot} does not exist: ${advice}`, { path: '/' })
}

/**
 * Clients whose servers do not support containers. They never try to create a container again, because ZooKeeper 3.4 closes the
 * connection on each attempt.
 */
const clientsWithoutContainers = new WeakSet<ZooKeeper>()

async function createDirectory(zk: ZooKeeper, path: string, acl: readonly Acl[]): Promise<void> {
  if (clientsWithoutContainers.has(zk)) return createPersistentDirectory(zk, path, acl)
  try {
    await expectingErrors(() => zk.create(path, '', { mode: 'container', acl }))
  } catch (error) {
    if (isZooKeeperError(error, 'NODE_EXISTS')) return
    if (!isZooKeeperError(error, 'UNIMPLEMENTED')) throw error
    clientsWithoutContainers.add(zk)
    await createPersistentDirectory(zk, path, acl)
  }
}

async function createPersistentDirectory(zk: ZooKeeper, path: string, acl: readonly Acl[]): Promise<void> {
  try {
    await expectingErrors(() => zk.create(path, '', { acl }))
  } catch (error) {
    if (!isZooKeeperError(error, 'NODE_EXISTS')) throw error
  }
}

/** The children of a directory; none if it does not exist. */
export async function listDirectory(zk: ZooKeeper, path: string, signal: AbortSignal | null): Promise<string[]> {
  try {
    return await retryAcrossSessions(zk, signal, () => zk.children(path))
  } catch (error) {
    if (isZooKeeperError(error, 'NO_NODE')) return []
    throw error
  }
}

/** A node's value; null if it does not exist. */
export async function readNode(zk: ZooKeeper, path: string, signal: AbortSignal | null): Promise<NodeValue | null> {
  try {
    return await retryAcrossSessions(zk, signal, () => zk.get(path))
  } catch (error) {
    if (isZooKeeperError(error, 'NO_NODE')) return null
    throw error
  }
}
