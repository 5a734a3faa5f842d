// Walks whole trees for verification: collects their statistics, and finds the nodes in which two trees differ.

import { type Database, NodeField, TreeWalk } from '@tskeeper/core'
import { ByteWriter } from '@tskeeper/protocol/server'
import { isSameNodeData } from './tree-difference.ts'

/** The top 24 bits of the owner of a TTL node that Apache's 3.5.3 has made. */
const OLD_TTL_BITS = -0x800000n

export interface TreeStatistics {
  /** The highest mzxid or pzxid of any node. */
  readonly newestZxid: number
  readonly longestDataBytes: number
  readonly ttlCount: number
  readonly oldTtlCount: number
}

export function collectTreeStatistics(database: Database): TreeStatistics {
  const { nodes } = database.tree
  const survey = { newestZxid: 0, longestDataBytes: 0, ttlCount: 0, oldTtlCount: 0 }
  forEachNode(database, (node) => {
    survey.newestZxid = Math.max(survey.newestZxid, changedZxidOf(database, node))
    survey.longestDataBytes = Math.max(survey.longestDataBytes, nodes.getInt(node, NodeField.DATA_LENGTH))
    if (nodes.kind(node) === NodeField.KIND_TTL) survey.ttlCount++
  })
  for (const [owner, owned] of database.tree.ephemerals)
    if (owner >> 40n === OLD_TTL_BITS && !database.sessions.has(owner)) survey.oldTtlCount += owned.size
  return survey
}

/**
 * Calls `take` for each path whose data or Stat differs between the trees. `changedZxid` is the node's latest change in either tree, or its
 * czxid if the node exists only in `other`.
 */
export function compareTrees(one: Database, other: Database, take: (path: string, changedZxid: number) => void): void {
  const stats = new ByteWriter()
  forEachNode(one, (node) => {
    const path = one.tree.path(node)
    const twin = other.find(path)
    if (twin === 0) return take(path, changedZxidOf(one, node))
    stats.reset()
    one.tree.nodes.writeStat(node, stats)
    const half = stats.position
    other.tree.nodes.writeStat(twin, stats)
    const isSameStat = isSameNodeData(stats.bytes.subarray(0, half), stats.bytes.subarray(half, 2 * half))
    if (!isSameStat || !isSameNodeData(one.tree.data(node), other.tree.data(twin)))
      take(path, Math.max(changedZxidOf(one, node), changedZxidOf(other, twin)))
  })
  forEachNode(other, (node) => {
    const path = other.tree.path(node)
    if (one.find(path) === 0) take(path, other.tree.nodes.getNumber(node, NodeField.CZXID))
  })
}

/** Whether the node differs between the trees although the same transaction wrote it last. This check is valid for fuzzy snapshots, too. */
export function nodeDiffersAtSameMzxid(one: Database, other: Database, path: string): boolean {
  const [left, right] = [one, other].map(({ tree }) => {
    const node = tree.findPath(path)
    if (node === 0 || path.startsWith('/zookeeper/')) return null
    const { nodes } = tree
    const stamp = `${nodes.getInt(node, NodeField.VERSION)} ${nodes.getNumber(node, NodeField.MTIME)}`
    return { zxid: nodes.getNumber(node, NodeField.MZXID), stamp, data: tree.data(node) }
  })
  if (!left || !right || left.zxid !== right.zxid) return false
  return left.stamp !== right.stamp || !isSameNodeData(left.data, right.data)
}

function changedZxidOf({ tree: { nodes } }: Database, node: number): number {
  return Math.max(nodes.getNumber(node, NodeField.MZXID), nodes.getNumber(node, NodeField.PZXID))
}

/** Visits every node except the `/zookeeper` subtree, which servers change without transactions. */
function forEachNode({ tree }: Database, visit: (node: number) => void): void {
  const reserved = tree.findPath('/zookeeper')
  const walk = new TreeWalk(tree, tree.root)
  while (walk.next !== 0) {
    if (walk.next === reserved) walk.skipSubtree()
    else {
      visit(walk.next)
      walk.advance()
    }
  }
  walk.close()
}
