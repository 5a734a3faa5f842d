// Reads one complete version of a node, to compare or restore it.

import { type Acl, baseName, counterAfterName, parentPath } from '@tskeeper/protocol/server'
import { ChangeAccessFilter, earliestTreeAfterGap, type Reader } from './change-access-filter.ts'
import { type ChangePlace, changesBackwardsFrom, lastWriteBeforeOldestLog } from './change-page.ts'
import type { HistorySource } from './history-source.ts'
import { logGapsInRange } from './log-gaps.ts'
import type { CreatedKind } from './node-change.ts'
import { NodeHistory } from './node-history.ts'

export interface NodeVersionRequest extends ChangePlace {
  readonly path: string
  /** Also return the node's type and ACL, which requires a search back to its creation. */
  readonly needsShape: boolean
}

export interface NodeVersion {
  readonly data: Uint8Array | null
  /** The node's type and ACL. Null if not requested or no longer known. */
  readonly shape: NodeShape | null
}

export interface NodeShape {
  readonly kind: CreatedKind
  /** Includes password hashes, which a restore needs. Mask them before showing the ACL to a reader. */
  readonly acl: readonly Acl[]
  /** The path's most recent ACL, if it was set after this version; null if a gap in the logs may hide that ACL. */
  readonly lastAcl?: readonly Acl[] | null
  /** True if this data was overwritten before the users that `lastAcl` admits could read it. Present only with `lastAcl`. */
  readonly isOverwritten?: boolean
  /** A sequence counter above that of every sequential child in the logs. Omitted if there are none. */
  readonly counter?: number
}

/** Returns the node version that the requested change wrote. Null if it wrote no data that the reader may see. */
export async function findNodeVersion(
  source: HistorySource,
  request: NodeVersionRequest,
  reader: Reader | null,
): Promise<NodeVersion | null> {
  const { path, zxid, part, needsShape } = request
  const [logged] = changesBackwardsFrom(new NodeHistory({ source, path, isRecursive: false, until: { zxid } }), { zxid, part })
  const readable = new ChangeAccessFilter(source, path, false, reader)
  try {
    const change = await (logged === undefined ? lastWriteBeforeOldestLog(source, path, reader) : readable.visible(logged[0]))
    if (change?.zxid !== zxid || !('data' in change.deed)) return null
    const shape = needsShape ? await findShape(source, request) : null
    if (shape === null) return { data: change.deed.data, shape }
    const counter = findCounter(source, path)
    return { data: change.deed.data, shape: { ...shape, ...findLastAcl(source, request), ...(counter > 0 && { counter }) } }
  } finally {
    readable.close()
  }
}

/** Returns the node's type and ACL at the change. Null if that ACL is unknown, because another one could expose the restored data. */
async function findShape(source: HistorySource, { path, zxid, part }: NodeVersionRequest): Promise<NodeShape | null> {
  const history = new NodeHistory({ source, path, isRecursive: false, until: { zxid } })
  let acl: readonly Acl[] | null = null
  for (const [change] of changesBackwardsFrom(history, { zxid, part })) {
    const { deed } = change
    if (logGapsInRange(history.gaps, change.zxid, zxid).length > 0) break
    if ('acl' in deed) acl ??= deed.acl
    if (deed.type === 'created') return { kind: deed.kind, acl: acl ?? deed.acl }
  }
  const tree = await earliestTreeAfterGap(source, history.gaps.find(({ afterZxid }) => afterZxid < zxid)?.afterZxid ?? -1)
  const node = tree?.node(path) ?? null
  if (tree === null || node === null || node.stat.czxid > zxid) return null
  if (acl === null && mayChangeAcl(source, path, zxid, tree.isExact ? tree.zxid : Number.POSITIVE_INFINITY)) return null
  return { kind: node.kind, acl: acl ?? node.acl }
}

function findLastAcl(
  source: HistorySource,
  { path, zxid, part }: NodeVersionRequest,
): Pick<NodeShape, 'lastAcl' | 'isOverwritten'> {
  const history = new NodeHistory({ source, path, isRecursive: false, since: { zxid } })
  let last: { readonly acl: readonly Acl[]; readonly zxid: number } | null = null
  let endZxid: number | null = null
  let isOverwritten = false
  for (const [change, changePart] of changesBackwardsFrom(history, { zxid })) {
    const { deed } = change
    if (change.zxid < zxid || (change.zxid === zxid && changePart >= part)) break
    endZxid ??= deed.type === 'deleted' ? change.zxid : Number.POSITIVE_INFINITY
    if ('acl' in deed) last ??= { acl: deed.acl, zxid: change.zxid }
    isOverwritten ||= last !== null && 'data' in deed
  }
  const hasGap = (fromZxid: number): boolean =>
    logGapsInRange(history.gaps, fromZxid, endZxid ?? Number.POSITIVE_INFINITY).length > 0
  if (hasGap(last?.zxid ?? zxid)) return { lastAcl: null }
  return last === null ? {} : { lastAcl: last.acl, isOverwritten: isOverwritten || hasGap(zxid) }
}

/** Whether the logs have a new ACL for the path, or a gap, between `fromZxid` and `toZxid`. */
function mayChangeAcl(source: HistorySource, path: string, fromZxid: number, toZxid: number): boolean {
  if (toZxid < fromZxid) return false
  const history = new NodeHistory({ source, path, isRecursive: false, since: { zxid: fromZxid }, until: { zxid: toZxid } })
  for (const { deed } of history.changes()) if ('acl' in deed) return true
  return logGapsInRange(history.gaps, fromZxid, toZxid).length > 0
}

function findCounter(source: HistorySource, path: string): number {
  const history = new NodeHistory({ source, path, isRecursive: true })
  let counter = 0
  for (const change of history.changes())
    if (parentPath(change.path) === path) counter = Math.max(counter, counterAfterName(baseName(change.path)))
  return counter
}
