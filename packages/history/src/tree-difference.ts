// Compares a subtree at two moments. Only nodes named by a transaction in between can differ, so the rest is skipped. If a
// leader's snapshot left a gap in between, all nodes of the subtree are compared.

import { type Acl, childPath, parentPath } from '@tskeeper/protocol/server'
import { EncodedPathMatcher } from './encoded-path-matcher.ts'
import { historySegments } from './history-segments.ts'
import type { HistorySource } from './history-source.ts'
import { NodeHistory } from './node-history.ts'
import { type PastNode, PastTree, zxidAtMoment } from './past-tree.ts'
import type { Moment } from './point-in-time.ts'

/** A node that differs between two moments. */
export interface NodeDifference {
  readonly path: string
  /** Null if the node did not exist at that moment. */
  readonly before: PastNode | null
  readonly after: PastNode | null
}

export interface TreeDifference {
  /** Sorted by path. */
  readonly nodes: readonly NodeDifference[]
  /** The last transaction of the second tree. */
  readonly zxid: number
  /** See `PastTree.isExact`. */
  readonly isExact: boolean
  /**
   * The two moments, with the ACLs of the nodes' ancestors within the subtree. The ACL is null for an ancestor that did not exist
   * then.
   */
  readonly moments: readonly [MomentAcls, MomentAcls]
}

interface MomentAcls {
  readonly zxid: number
  readonly ancestors: ReadonlyMap<string, readonly Acl[] | null>
}

/** Compares the subtree at `path`. A null `to` means the present. Throws the errors of `PastTree.open`. */
export async function compareMoments(
  source: HistorySource,
  path: string,
  from: Moment,
  to: Moment | null,
): Promise<TreeDifference> {
  let tree = await PastTree.open(source, from)
  const until = to && { zxid: zxidAtMoment(source, to) }
  const untilZxid = until?.zxid ?? Number.POSITIVE_INFINITY
  const isAcrossGap = historySegments(source).some(({ lastZxid }) => tree.zxid <= lastZxid && lastZxid < untilZxid)
  const paths = isAcrossGap ? pathsBelow(tree, path) : touchedPaths(source, path, tree, until)
  const before = new Map([...paths].map((each) => [each, tree.node(each)]))
  const first = isAcrossGap
    ? { zxid: tree.zxid, ancestors: new Map([...before].map(([each, node]) => [each, node?.acl ?? null])) }
    : ancestorAcls(tree, paths, path)
  const { isExact } = tree
  if (isAcrossGap) {
    tree = await PastTree.open(source, until)
    for (const each of pathsBelow(tree, path)) paths.add(each)
  } else tree.advance(until)
  const nodes: NodeDifference[] = []
  for (const each of [...paths].sort()) {
    const old = before.get(each) ?? null
    const after = tree.node(each)
    if (!isSameNode(old, after)) nodes.push({ path: each, before: old, after })
  }
  return { nodes, zxid: tree.zxid, isExact: isExact && tree.isExact, moments: [first, ancestorAcls(tree, paths, path)] }
}

function pathsBelow(tree: PastTree, top: string): Set<string> {
  const paths = new Set([top])
  for (const path of paths) for (const name of tree.node(path)?.children ?? []) paths.add(childPath(path, name))
  return paths
}

function ancestorAcls(tree: PastTree, paths: Iterable<string>, top: string): MomentAcls {
  const ancestors = new Map<string, readonly Acl[] | null>()
  for (let above of paths) {
    while (above !== top) {
      above = parentPath(above)
      if (ancestors.has(above)) break
      ancestors.set(above, tree.acl(above))
    }
  }
  return { zxid: tree.zxid, ancestors }
}

function touchedPaths(source: HistorySource, path: string, tree: PastTree, until: Moment | null): Set<string> {
  const options = { source, path, isRecursive: true, since: { zxid: tree.zxid + 1 }, until }
  const touched = new Set<string>()
  for (const change of new NodeHistory(options).changes()) touched.add(change.path)
  // Older closeSession transactions do not list their nodes, so compare all ephemeral nodes, too.
  const wanted = new EncodedPathMatcher(path, true)
  const { ephemerals } = tree.database.tree
  for (const [, nodes] of ephemerals) {
    for (const node of nodes) {
      const owned = tree.database.tree.path(node)
      if (wanted.includes(owned)) touched.add(owned)
    }
  }
  return touched
}

function isSameNode(left: PastNode | null, right: PastNode | null): boolean {
  if (left === null || right === null) return left === right
  return differingFields(left, right).length === 0
}

/** Which of `data`, `owner` and `acl` differ. */
export function differingFields(left: PastNode, right: PastNode): string[] {
  const fields: string[] = []
  if (!isSameNodeData(left.data, right.data)) fields.push('data')
  if (left.stat.ephemeralOwner !== right.stat.ephemeralOwner) fields.push('owner')
  if (JSON.stringify(left.acl) !== JSON.stringify(right.acl)) fields.push('acl')
  return fields
}

export function isSameNodeData(left: Uint8Array | null, right: Uint8Array | null): boolean {
  return left === null || right === null ? left === right : Buffer.compare(left, right) === 0
}
