// A contender in a wait queue: an ephemeral sequential node whose number gives its position.
//
// Locks, elections and semaphores are built on such wait queues. Each client watches only the nearest node that blocks it, so that a
// release wakes one client and not all.

import { type Acl, type CreatedNode, type DataInput, ZooKeeper } from '@tskeeper/client'
import { LinkedList } from '@tskeeper/client/internal/linked-list'
import { hooksOf } from '@tskeeper/client/internal/recipe-hooks'
import { warn } from '@tskeeper/client/internal/warning-logger'
import * as layouts from '@tskeeper/protocol/layouts'
import { childPath, nodeNameOf } from '../nodes/directory.ts'
import { childrenOrEmpty, createProtected, deleteOwnEphemeralWithinSessionTimeout } from '../nodes/protected-create.ts'
import { raceWithSignal, unlessAborted, type WaitQueueSummary } from '../session/cancellation.ts'
import { isSessionExpiredError, retryInSession } from '../session/retry.ts'
import { watchNode } from '../session/shared-watch.ts'
import { lockRefusal } from './mixed-recipes.ts'
import { WAIT_QUEUE_MARKERS } from './node-name-layout.ts'
import { compareSequence, parseSequentialName, type SequentialName } from './sequence.ts'

const { SEQUENCE_DIGITS, SEQUENCE_MAX } = layouts

/** The directory of a wait queue, and the node to create in it. */
export interface WaitQueueOptions {
  readonly directory: string
  /** The marker in the name of this client's node that identifies the kind of contender. */
  readonly kind: string
  /** A node belongs to the wait queue if its name has one of these markers. */
  readonly kinds: readonly string[]
  readonly data: DataInput
  readonly acl: readonly Acl[]
  /** The recipe's class, if recipes of other classes share the wait queue. */
  readonly recipe?: string
  readonly neighbours?: OwnNeighbours
}

/** Lets a contender wait in memory if its predecessor belongs to the same client. */
export interface OwnNeighbours {
  /** The contender has a new node. Any earlier one is gone. */
  noteJoined(nodeName: string): void
  /** Null if that node must be watched. Otherwise resolves to true if the contender may proceed, and to false if it must look again. */
  waitBehind(nodeName: string, signal: AbortSignal | null): Promise<boolean> | null
}

/** The data of a client's node in a lock, a semaphore or an election: the given data, even if empty, or else the client's name. */
export function contenderData(zk: ZooKeeper, data: DataInput | undefined): DataInput {
  return data === undefined ? hooksOf(zk).name : data
}

/** Whether a contender must wait for a node ahead of it that has this marker. */
export type BlockingRule = (kind: string) => boolean

/** One node in a wait queue. */
export interface ContenderNode {
  readonly zk: ZooKeeper
  readonly path: string
  readonly name: string
  readonly options: WaitQueueOptions
  /** The session that the node lives in. */
  readonly sessionId: bigint
  /** The zxid of the node's creation. It is greater than those of all earlier nodes. */
  readonly czxid: bigint
  /** When the node was granted, by the monotonic clock, if its lease is created later. The lease's age counts from then. */
  readonly grantedAtMs?: number
  /** The child list that `joinWaitQueue` got with the create, until `findBlockingNode` uses it. Empty after a failure. */
  listing?: readonly string[] | null
  /** Called with each listing of the wait queue that has this node. */
  onListed?: (names: readonly string[]) => void
  /** For `forgetContender`. */
  readonly forget?: (() => void) | null
}

/** The client's node is gone, because its session ended or another client deleted it. The caller should rejoin the wait queue. */
export class PlaceLostError extends Error {
  override readonly name: string = 'PlaceLostError'
}

/** Whether the waiting caller may rejoin the wait queue in the client's present session. */
export function isContenderLost(error: unknown): boolean {
  return error instanceof PlaceLostError || isSessionExpiredError(error)
}

/** Joins the end of the wait queue. If the signal is aborted, any node that the server still creates is deleted. */
export async function createContender(
  zk: ZooKeeper,
  options: WaitQueueOptions,
  signal: AbortSignal | null,
  onSent?: () => void,
): Promise<ContenderNode> {
  signal?.throwIfAborted()
  const creating = createNode(zk, options, onSent).then((node) => contenderOf(zk, options, node))
  try {
    return await unlessAborted(signal, creating)
  } catch (error) {
    deleteContenderLater(creating)
    throw error
  }
}

/**
 * Joins the end of the wait queue, and lists it in the same round trip. A caller that stops waiting passes the promise to
 * `deleteContenderLater`.
 */
export async function joinWaitQueue(zk: ZooKeeper, options: WaitQueueOptions): Promise<ContenderNode> {
  let listing: Promise<readonly string[]> = NO_LISTING
  const list = (): void => {
    listing = hooksOf(zk).listChildren(options.directory).catch(noNames)
  }
  const contender = contenderOf(zk, options, await createNode(zk, options, list))
  contender.listing = await listing
  return contender
}

const noNames = (): readonly string[] => []
const NO_LISTING: Promise<readonly string[]> = Promise.resolve([])

function createNode(zk: ZooKeeper, options: WaitQueueOptions, onSent: (() => void) | undefined): Promise<CreatedNode> {
  const { directory, kind, data, acl } = options
  return createProtected(zk, { directory, kind, data, acl, mode: 'ephemeral-sequential', onSent })
}

function contenderOf(zk: ZooKeeper, options: WaitQueueOptions, { path, stat }: CreatedNode): ContenderNode {
  const name = nodeNameOf(path)
  options.neighbours?.noteJoined(name)
  const forget = options.recipe === undefined ? null : ownNames(zk, options.recipe).add(name)
  return { zk, path, name, options, sessionId: stat.ephemeralOwner, czxid: stat.czxid, listing: null, forget }
}

/** Whether the listing of `joinWaitQueue` has only the contender's own node. */
export function isAlone({ listing, name }: ContenderNode): boolean {
  return listing?.length === 1 && listing[0] === name
}

/** Removes a node that is deleted, or about to be, from the client's set of its own contender nodes. */
export function forgetContender(contender: ContenderNode): void {
  contender.forget?.()
}

/** Deletes the node. Resolves when it is deleted or its session may have expired. */
export function deleteContender(contender: ContenderNode): Promise<void> {
  forgetContender(contender)
  return deleteOwnEphemeralWithinSessionTimeout(contender.zk, contender)
}

/**
 * Deletes the node in the background, once it has been created. If the delete fails for lack of permission, the node disappears
 * with its session.
 */
export function deleteContenderLater(contender: ContenderNode | Promise<ContenderNode>): void {
  Promise.resolve(contender)
    .then(deleteContender)
    .catch(() => undefined)
}

/** Resolves when no other node blocks the contender. If its node is gone, rejects with an error that satisfies `isContenderLost`. */
export async function waitUntilUnblocked(
  contender: ContenderNode,
  blocker: BlockingRule,
  signal: AbortSignal | null,
): Promise<void> {
  for (;;) {
    const obstacle = await findBlockingNode(contender, blocker, signal)
    if (obstacle === null) return
    const following = contender.options.neighbours?.waitBehind(obstacle.name, signal)
    if (following) {
      if (await following) return
      continue
    }
    const watched = await watchNode(contender.zk, childPath(contender.options.directory, obstacle.name), signal)
    // If the session was renewed meanwhile, the contender is gone. The watch would not report that, because it may belong to the new
    // session.
    if (contender.zk.sessionId !== contender.sessionId)
      throw new PlaceLostError(`${contender.path} was deleted when its session ended`)
    // Unlike a plain `await`, `raceWithSignal` registers a waiter, so the shared watch is not removed as unused.
    if (watched !== null) await raceWithSignal(signal, [watched.changed])
  }
}

/**
 * The node that the contender must wait for now; null if there is none.
 *
 * Each call needs a new list. A waiter cannot tell whether its predecessor held the lock or gave up, and a writer that becomes a
 * reader adds a node ahead of it, under a name that Curator chooses at random.
 */
export async function findBlockingNode(
  contender: ContenderNode,
  blocker: BlockingRule,
  signal: AbortSignal | null,
): Promise<SequentialName | null> {
  const { zk, options, listing } = contender
  contender.listing = null
  // Use the pipelined listing if it has our node, and so all nodes ahead. Otherwise list again: the create may have been resent.
  const early = listing ? scanWaitQueue(contender, blocker, listing) : null
  const survey =
    early ?? scanWaitQueue(contender, blocker, await retryInSession(zk, signal, () => childrenOrEmpty(zk, options.directory)))
  if (survey === null) throw new PlaceLostError(`${contender.path} was deleted`)
  const { names, nearest, isDecided, foreignNames } = survey
  contender.onListed?.(names)
  const obstacle = isDecided ? nearest : await sortedObstacle(contender, blocker, names, signal)
  if (obstacle !== null) warnOfOwnNode(contender, names, obstacle)
  else if (options.kinds === WAIT_QUEUE_MARKERS && foreignNames.length > 0) {
    const refusal = await lockRefusal(zk, options.directory, foreignNames, signal)
    if (refusal !== null) {
      await unlessAborted(signal, deleteContender(contender))
      throw refusal
    }
  }
  return obstacle
}

interface Survey {
  readonly names: readonly string[]
  /** The nearest blocking node with a lower number. */
  readonly nearest: SequentialName | null
  /** False if the sequence numbers alone do not determine the order: see `sortWaitQueue`. */
  readonly isDecided: boolean
  /** The children that are not contenders, except those with a higher sequence number. Complete only if no node blocks the contender. */
  readonly foreignNames: readonly string[]
}

/**
 * Finds the nearest node that blocks the contender; null if the contender is not among the names. Takes one pass, because sorting a
 * long wait queue would cost more than the rest of a lock handoff.
 */
function scanWaitQueue(contender: ContenderNode, blocker: BlockingRule, names: readonly string[]): Survey | null {
  const { kinds } = contender.options
  const ownName = parseSequentialName(contender.name, kinds)?.sequence ?? SEQUENCE_MAX
  const foreignNames: string[] = []
  let nearest: SequentialName | null = null
  let nearestDistance = Number.POSITIVE_INFINITY
  let isThere = false
  let isDecided = ownName >= 0 && ownName < SEQUENCE_MAX
  const ownDigits = contender.name.slice(-SEQUENCE_DIGITS)
  for (const name of names) {
    // Skip later nodes without parsing them; at a lock handoff that is nearly all nodes. Sequence numbers with a leading zero are
    // positive and compare as text.
    const digits = name.slice(-SEQUENCE_DIGITS)
    if (isDecided && digits > ownDigits && digits[0] === '0') continue
    const entry = parseSequentialName(name, kinds)
    if (entry === null) {
      foreignNames.push(name)
      continue
    }
    const distance = compareSequence(ownName, entry.sequence)
    if (distance === 0 && name === contender.name) isThere = true
    else if (distance === 0) isDecided = false
    else if (distance > 0 && distance < nearestDistance && blocker(entry.kind)) [nearest, nearestDistance] = [entry, distance]
    // Stop at the direct predecessor. tskeeper lists the newest children first, so the scan for a new contender ends almost at once.
    if (isThere && isDecided && nearestDistance === 1) break
  }
  return isThere ? { names, nearest, isDecided, foreignNames } : null
}

async function sortedObstacle(
  contender: ContenderNode,
  blocker: BlockingRule,
  names: readonly string[],
  signal: AbortSignal | null,
): Promise<SequentialName | null> {
  const waitQueue = await sortWaitQueue(contender.zk, contender.options, names, signal)
  const index = waitQueue.findIndex((entry) => entry.name === contender.name)
  if (index < 0) throw new PlaceLostError(`${contender.path} was deleted`)
  return waitQueue.slice(0, index).findLast(({ kind }) => blocker(kind)) ?? null
}

/** The names of a client's nodes in shared wait queues, by recipe. */
const namesByClient = new WeakMap<ZooKeeper, Map<string, LinkedList<string>>>()

function ownRecipes(zk: ZooKeeper): Map<string, LinkedList<string>> {
  if (zk.parent instanceof ZooKeeper) return ownRecipes(zk.parent)
  return namesByClient.getOrInsertComputed(zk, () => new Map())
}

function ownNames(zk: ZooKeeper, recipe: string): LinkedList<string> {
  return ownRecipes(zk).getOrInsertComputed(recipe, () => new LinkedList())
}

/** Warns if the client is blocked by its own node from another recipe. A leader that locks its election's path waits forever. */
function warnOfOwnNode({ zk, options }: ContenderNode, names: readonly string[], obstacle: SequentialName): void {
  if (options.recipe === undefined) return
  const isAhead = (name: string): boolean => {
    const entry = parseSequentialName(name, options.kinds)
    return entry !== null && compareSequence(entry.sequence, obstacle.sequence) <= 0
  }
  // The names contain a UUID, so they are unique across paths.
  const blocks = (own: readonly string[]): boolean => {
    const ahead = new Set(own.length === 0 ? [] : names.filter(isAhead))
    return own.some((name) => ahead.has(name))
  }
  const other = [...ownRecipes(zk)].find(([recipe, own]) => recipe !== options.recipe && blocks(own.values()))?.[0]
  if (other === undefined) return
  const message = `the ${options.recipe} at ${options.directory} waits for this client's own node of a ${other}: locks and elections on one path exclude each other, so give each a path of its own`
  warn(message, zk)
}

/** Returns the names that belong to the wait queue, oldest first. */
export function sortWaitQueue(
  zk: ZooKeeper,
  options: Pick<WaitQueueOptions, 'directory' | 'kinds'>,
  names: readonly string[],
  signal: AbortSignal | null,
): Promise<SequentialName[]> {
  return layouts.breakTies(layouts.parseWaitQueue(names, options.kinds), async (name) => {
    const stat = await retryInSession(zk, signal, () => zk.exists(childPath(options.directory, name)))
    return stat?.czxid ?? null
  })
}

/** Summarizes a list of the wait queue in one pass. Keeping the list instead would need quadratic memory in a process with many waiters. */
export function summarizeWaitQueue({ directory, kinds }: WaitQueueOptions, names: readonly string[]): WaitQueueSummary | null {
  const waitQueue = names.flatMap((name) => parseSequentialName(name, kinds) ?? [])
  const first = (part: readonly SequentialName[]): SequentialName | undefined =>
    part.reduce((best, entry) => (best && compareSequence(best.sequence, entry.sequence) <= 0 ? best : entry), part[0])
  const head = first(waitQueue)
  const writer = first(waitQueue.filter(({ kind }) => !layouts.isReader(kind)))
  if (head === undefined) return null
  const behind = writer === undefined ? [] : waitQueue.filter(({ sequence }) => compareSequence(sequence, writer.sequence) >= 0)
  return { head: childPath(directory, head.name), waiterCount: behind.length - (writer === head ? 1 : 0) }
}

/** The blocking rule of an exclusive wait queue: each node waits for its predecessor. */
export const blockedByPredecessor: BlockingRule = () => true
