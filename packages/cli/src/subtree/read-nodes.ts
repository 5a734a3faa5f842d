// Reads the nodes of a subtree with their data, ACLs and TTLs. Most nodes are leaves, and a leaf among leaves costs two requests.

import { type AclValue, type OperationOptions, type Stat, ZooKeeper } from '@tskeeper/client'
import { hooksOf } from '@tskeeper/client/internal/recipe-hooks'
import { type Acl, childPath } from '@tskeeper/protocol'
import type { ReadOnlyTreeClient } from './read-only-tree-client.ts'
import { type WalkedNode, walkTreeWithFetcher } from './tree-walk.ts'

/** A node as the servers have it. */
export interface LiveNode {
  /** Null if the node has no data. */
  readonly data: Uint8Array | null
  readonly acl: readonly Acl[]
  readonly stat: Stat
}

export interface ReadNode extends LiveNode, WalkedNode {
  readonly ttlMs: number | null
}

export interface ReadNodesOptions {
  readonly operation: OperationOptions
  readonly hasAcl: boolean
  readonly hasTtls?: boolean
}

interface Description extends AclValue {
  /** Absent, null or 0 for a node without a TTL. */
  readonly ttlMs?: number | null
}

/** Yields the subtree at `root` in the order of `walkTree`, without the subtrees for which `isOmitted` is true. */
export function readNodes(
  client: ReadOnlyTreeClient,
  root: string,
  options: ReadNodesOptions,
  isOmitted: (path: string) => boolean,
): AsyncGenerator<ReadNode> {
  const { operation, hasAcl } = options
  const listing = { ...operation, withPin: true }
  const describe = describerOf(client, options)
  // Listing a leaf wastes a request, and listing a parent late wastes a round trip. So guess from the other nodes at the same depth.
  const hasOnlyLeaves = new Map<number, boolean>()
  const read = async (path: string, isRepeated = false): Promise<ReadNode> => {
    const depth = path === '/' ? 0 : slashCountOf(path)
    const listsAtOnce = isRepeated || hasOnlyLeaves.get(depth) !== true
    const [{ data, isNull, stat }, listed, description] = await Promise.all([
      client.get(path, operation),
      listsAtOnce ? client.children(path, listing) : null,
      describe(path),
    ])
    if (hasOnlyLeaves.get(depth) !== false) hasOnlyLeaves.set(depth, stat.numChildren === 0)
    // Read again if the node or its ACL was replaced between the requests, so that the data is never paired with the wrong ACL.
    if (description !== null && (description.stat.czxid !== stat.czxid || description.stat.aversion !== stat.aversion))
      return await read(path, true)
    let names = listed ?? []
    if (listed === null && stat.numChildren > 0) {
      const late = await client.childrenWithStat(path, listing)
      // The Stat gives the sequence counter, which must not be older than the names.
      if (late.stat.czxid !== stat.czxid || late.stat.cversion !== stat.cversion) return await read(path, true)
      names = late.children
    }
    const children = names.sort().map((name) => childPath(path, name))
    return {
      path,
      data: isNull ? null : data,
      acl: hasAcl && description !== null ? description.acl : [],
      stat,
      ttlMs: description?.ttlMs || null,
      children: children.filter((each) => !isOmitted(each)),
    }
  }
  return walkTreeWithFetcher(root, read)
}

function slashCountOf(path: string): number {
  let count = 0
  for (let at = path.indexOf('/'); at >= 0; at = path.indexOf('/', at + 1)) count++
  return count
}

/** Returns the function that reads what the options ask for besides data and children. */
function describerOf(
  client: ReadOnlyTreeClient,
  { operation, hasAcl, hasTtls = false }: ReadNodesOptions,
): (path: string) => Promise<Description> | null {
  if (!hasTtls) return (path) => (hasAcl ? client.getAcl(path, operation) : null)
  if (client instanceof ZooKeeper) {
    const hooks = hooksOf(client)
    return (path) => hooks.describe(path, operation)
  }
  return async (path) => ({ ...(await client.getAcl(path, operation)), ttlMs: await client.getTtlMs(path, operation) })
}
