// Finds the sequential nodes outside our queues that a revert spares. They may be jobs, as from `create -s`, kazoo's `Queue` or Curator's
// queues: a new one has been accepted, and one that is gone may have run. So a revert deletes none, and brings back only those whose
// directory was deleted. Such a node has no id, and its name repeats in every directory, so a moved one cannot be told from a new one.
// `moved-jobs.ts` stops a revert that may be wrong for that reason.

import { isSameNodeData } from '@tskeeper/history/tree-difference'
import { baseName, parentPath } from '@tskeeper/protocol'
import { sequenceCounterAfterChild, sequenceCounterOf } from '../subtree/sequence-counters.ts'
import { isSameAcl } from '../subtree/subtree-diff.ts'
import type { RecipeHistory } from './recipe-history.ts'
import type { RevertedTrees } from './recipe-nodes.ts'
import { withAncestors } from './revert-scope.ts'

export interface SequentialDirectory {
  readonly kind: 'sequential'
  readonly path: string
  /** The nodes that stay, although they were created after the target moment. */
  readonly newCount: number
  /** The nodes that do not return. */
  readonly goneCount: number
}

export interface SparedSequentialNodes {
  /** The nodes that stay as they are, or stay absent, and all nodes below them. */
  readonly nodes: ReadonlySet<string>
  /** Sorted by path. */
  readonly directories: readonly SequentialDirectory[]
  /** The nodes that were deleted with their directory, and whose names a new directory has issued again. */
  readonly displaced: readonly string[]
}

/** `isDecided` selects the nodes for which another rule holds. */
export function findSparedSequentialNodes(
  trees: RevertedTrees,
  history: RecipeHistory,
  isDecided: (path: string) => boolean,
): SparedSequentialNodes {
  const nodes = new Set<string>()
  const counts = new Map<string, { newCount: number; goneCount: number }>()
  const displaced: string[] = []
  // Sorted, so that parents precede their children.
  const paths = [...new Set([...trees.past.keys(), ...trees.now.keys()])].sort()
  const changed = findChangedSubtrees(paths, trees)
  for (const path of paths) {
    const directory = parentPath(path)
    if (nodes.has(directory)) nodes.add(path)
    const fate = nodes.has(path) || isDecided(path) ? null : fateOf(path, trees, history, changed)
    if (fate === null) continue
    nodes.add(path)
    if (fate === 'displaced') displaced.push(path)
    const count = counts.getOrInsert(directory, { newCount: 0, goneCount: 0 })
    if (fate === 'gone') count.goneCount += 1
    else count.newCount += 1
  }
  const directories = Array.from(counts, ([path, count]) => ({ kind: 'sequential', path, ...count }) as const)
  return { nodes, directories: directories.sort((left, right) => (left.path < right.path ? -1 : 1)), displaced }
}

/** The nodes at or below which a lasting node was added, deleted, or given other data or another ACL. */
function findChangedSubtrees(paths: readonly string[], { past, now }: RevertedTrees): Set<string> {
  const isChanged = (path: string): boolean => {
    const then = past.get(path)
    const live = now.get(path)
    const wasLasting = then !== undefined && then.kind !== 'ephemeral'
    const isLasting = live !== undefined && live.stat.ephemeralOwner === 0n
    if (!wasLasting || !isLasting) return wasLasting !== isLasting
    return !isSameNodeData(then.data, live.data) || !isSameAcl(then.acl, live.acl)
  }
  return withAncestors(paths.filter(isChanged))
}

/** Null if the node is reverted like any other. */
function fateOf(
  path: string,
  { past, now }: RevertedTrees,
  { returns, drained }: RecipeHistory,
  changed: ReadonlySet<string>,
): 'new' | 'gone' | 'displaced' | null {
  const directory = parentPath(path)
  const then = past.get(path)
  const live = now.get(path)
  const directoryThen = past.get(directory)
  const directoryNow = now.get(directory)
  // A name with a number that its directory has not reached, such as acct-0004711000, was chosen by a client.
  const wasIssued = (parent: typeof directoryNow): boolean =>
    parent !== undefined && sequenceCounterAfterChild(baseName(path), sequenceCounterOf(parent.stat)) > 0
  const isSameDirectory = directoryThen?.stat.czxid === directoryNow?.stat.czxid
  const wasLasting = then !== undefined && then.kind !== 'ephemeral'
  if (live !== undefined) {
    if (live.stat.ephemeralOwner !== 0n || !wasIssued(directoryNow)) return null
    if (!wasLasting) return 'new'
    // A new directory issues the old names again, and an old one may issue a name that a client had chosen. So any difference may
    // belong to a new job.
    const isSameNode = isSameDirectory && (then.stat.czxid === live.stat.czxid || wasIssued(directoryThen))
    if (isSameNode || !changed.has(path)) return null
    return drained.has(directory) ? 'new' : 'displaced'
  }
  if (!wasLasting || !wasIssued(directoryThen)) return null
  // The servers remove a container whenever its work is done, so that is no deletion.
  if (isSameDirectory || drained.has(directory)) return 'gone'
  // An earlier revert has brought the node back with its directory, and a worker has taken it since.
  return directoryNow !== undefined && (returns.get(path) ?? 0) >= directoryNow.stat.czxid ? 'gone' : null
}
