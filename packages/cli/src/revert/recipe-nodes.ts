// Recognises the nodes of queues, schedules and counters in a subtree, by their names and data.

import { decodeText } from '@tskeeper/client'
import type { PastNode } from '@tskeeper/history/past-tree'
import { baseName, childPath, PIN_NAME, parentPath } from '@tskeeper/protocol'
import * as layouts from '@tskeeper/protocol/layouts'
import { isQueuePartName } from '@tskeeper/protocol/recipe-state'
import type { LiveNode } from '../subtree/read-nodes.ts'

/** The reverted subtree at the target moment and now. */
export interface RevertedTrees {
  readonly past: ReadonlyMap<string, PastNode>
  readonly now: ReadonlyMap<string, LiveNode>
  /** False for a path of which the two maps say nothing. */
  includes(path: string): boolean
}

export interface Recipe {
  readonly kind: 'queue' | 'schedule' | 'counter'
  readonly path: string
}

export interface JobNode {
  readonly queue: string
  /** The same in all nodes that a job has in its life. */
  readonly identity: string
  readonly isFailed: boolean
  readonly name: layouts.JobName
}

const { CLAIMS_DIRECTORY, DEAD_LETTER_DIRECTORY, ENTRIES_DIRECTORY, LIMITS_NODE, PAUSE_NODE, TIMED_PAUSE_NODE } = layouts
export const QUEUE_DIRECTORIES: readonly string[] = [ENTRIES_DIRECTORY, CLAIMS_DIRECTORY, layouts.RECEIPTS_DIRECTORY]
/** The directories of a queue that hold only ephemeral nodes, with the names of those. */
export const EPHEMERAL_DIRECTORIES: ReadonlyMap<string, RegExp> = new Map([
  [layouts.GROUPS_DIRECTORY, /^group=[^=]+=$/],
  [layouts.REPLIES_DIRECTORY, /^[\da-f-]{36}$/],
])
/** The ephemeral child that an `AtomicCounter` has while a client that has written to it is connected. */
export const WRITER_MARKER: RegExp = /^_u_[\da-f-]{36}$/
/** Longer data is neither a schedule's record nor a counter. */
const STATE_BYTES_MAX = 200

/**
 * Maps each node that holds a recipe's state to that recipe. Other nodes in a recipe's directory, and data in the directory itself,
 * are settings. `containers` are live containers. `marked` are further nodes that had a `WRITER_MARKER`.
 */
export function findRecipeNodes(
  trees: RevertedTrees,
  containers: ReadonlySet<string>,
  marked: ReadonlySet<string>,
): Map<string, Recipe> {
  const { past, now } = trees
  // Sorted, so that parents precede their children.
  const paths = [...new Set([...past.keys(), ...now.keys()])].sort()
  const isContainer = (path: string): boolean => containers.has(path) || past.get(path)?.kind === 'container'
  const hasPartName = (path: string): boolean => isQueuePartName(baseName(path))
  const ephemeralDirectories = findEphemeralDirectories(paths, trees, isContainer)
  const isInQueue = (path: string): boolean => hasPartName(path) || ephemeralDirectories.has(path)
  const holders = new Set(paths.filter(hasPartName).map(parentPath))
  const shared = new Set(paths.filter((path) => !isInQueue(path)).map(parentPath))
  const queues = new Set<string>()
  const schedules = new Set<string>()
  const counters = new Set(marked)
  // The present data decides, so that a record or a counter that was overwritten by mistake is reverted.
  const hasNumber = (path: string, kind: Recipe['kind']): boolean =>
    stateNumberOf(kind, (now.get(path) ?? past.get(path))?.data ?? null) !== null
  for (const path of paths) {
    const name = baseName(path)
    const parent = parentPath(path)
    const job = jobNodeAt(path, trees)
    // A whole queue may be called `receipts`, too.
    const isDirectory = QUEUE_DIRECTORIES.includes(name) && isContainer(path) && !holders.has(path)
    if (job !== null) queues.add(job.queue)
    else if ([PAUSE_NODE, TIMED_PAUSE_NODE, LIMITS_NODE].includes(name) || (isDirectory && !shared.has(parent)))
      queues.add(parent)
    else if (name === layouts.SCHEDULE_RECORD_NODE && hasNumber(path, 'schedule')) schedules.add(parent)
    else if (WRITER_MARKER.test(name)) counters.add(parent)
  }
  const nodes = new Map<string, Recipe>()
  /** The nodes whose whole subtree belongs to a queue. */
  const parts = new Set<string>()
  for (const path of paths) {
    const parent = parentPath(path)
    const isBare = !shared.has(path) && !past.get(path)?.data?.length && !now.get(path)?.data?.length
    if (parts.has(parent) || (queues.has(parent) && isInQueue(path))) {
      parts.add(path)
      nodes.set(path, { kind: 'queue', path: parts.has(parent) ? (nodes.get(parent)?.path ?? parent) : parent })
    } else if (queues.has(path) && isBare) nodes.set(path, { kind: 'queue', path })
    else if (schedules.has(parent) && baseName(path) === layouts.SCHEDULE_RECORD_NODE)
      nodes.set(path, { kind: 'schedule', path: parent })
    else if (counters.has(path) && hasNumber(path, 'counter')) nodes.set(path, { kind: 'counter', path })
  }
  return nodes
}

/**
 * The nodes that look like a queue's `groups` or `replies`. A program may use these names for its own queues or data, so the content
 * decides: such a directory has no data, and no children besides the ephemeral ones of groups or calls.
 */
function findEphemeralDirectories(
  paths: readonly string[],
  { past, now }: RevertedTrees,
  isContainer: (path: string) => boolean,
): Set<string> {
  const found = new Set<string>()
  const others = new Set<string>()
  for (const path of paths) {
    const then = past.get(path)
    const live = now.get(path)
    if (EPHEMERAL_DIRECTORIES.has(baseName(path))) {
      if (then?.data?.length || live?.data?.length) others.add(path)
      else if (isContainer(path)) found.add(path)
    }
    const directory = parentPath(path)
    const childName = EPHEMERAL_DIRECTORIES.get(baseName(directory))
    if (childName === undefined || baseName(path) === PIN_NAME) continue
    const isLasting = (then !== undefined && then.kind !== 'ephemeral') || live?.stat.ephemeralOwner === 0n
    if (isLasting || !childName.test(baseName(path))) others.add(directory)
    else found.add(directory)
  }
  return found.difference(others)
}

export function jobNodeAt(path: string, { past, now }: RevertedTrees): JobNode | null {
  const directory = parentPath(path)
  const name = baseName(directory) === ENTRIES_DIRECTORY ? layouts.parseJobName(baseName(path)) : null
  if (name === null) return null
  const holder = parentPath(directory)
  const formerName = layouts.nameBeforeFailure(name)
  const exists = (sibling: string): boolean => [past, now].some((nodes) => nodes.has(childPath(parentPath(holder), sibling)))
  // An ordinary queue may be called `failed`, too.
  const isFailed = baseName(holder) === DEAD_LETTER_DIRECTORY && (formerName !== null || QUEUE_DIRECTORIES.some(exists))
  const queue = isFailed ? parentPath(holder) : holder
  return { queue, identity: identityOf(queue, formerName ?? name.firstName), isFailed, name }
}

/** `runNow` can change a job's rank, and a requeue gives a job of a group a new sequence number. */
function identityOf(queue: string, firstName: string): string {
  const name = layouts.withRank(firstName, 0)
  const hasGroup = name.includes('=job-') && layouts.parseJobName(name)?.group != null
  return childPath(queue, hasGroup ? name.replace(/-+\d+$/, '') : name)
}

/** The identity of the job whose last error or reason of failure this node holds. Null for other nodes. */
export function jobOfReason(path: string): string | null {
  const directory = parentPath(path)
  if (!directory.endsWith(`/${DEAD_LETTER_DIRECTORY}/reasons`)) return null
  const queue = parentPath(parentPath(directory))
  return identityOf(queue, baseName(path))
}

/** What a job shares with one that stands for it: its id, which a copy or a move keeps, and its deduplication key. */
export function aliasesOf({ queue, name: { name } }: JobNode): string[] {
  const id = layouts.jobIdOf(name)
  const key = layouts.keyPrefixOf(name)
  const aliases: string[] = []
  // The names of kazoo's jobs repeat in every queue.
  if (id !== name) aliases.push(id)
  if (key !== null) aliases.push(childPath(queue, key))
  return aliases
}

/** The node that a worker has while it runs the job at `path`. */
export function claimOf(path: string): string {
  return childPath(parentPath(parentPath(path)), `${CLAIMS_DIRECTORY}/${baseName(path)}`)
}

/** A counter's value, or the time in a schedule's record. Null for other data. */
export function stateNumberOf(kind: Recipe['kind'], data: Uint8Array | null): bigint | null {
  if (data === null || data.length > STATE_BYTES_MAX) return null
  const text = decodeText(data)
  const number = kind === 'schedule' ? layouts.recogniseScheduleRecord(text)?.timeMs : /^-?\d+$/.exec(text)?.[0]
  return number === undefined ? null : BigInt(number)
}
