// Access control for history. Reading a node's past requires READ permission both then and now. For a deleted node, "now" means
// its last ACL and its nearest existing ancestor. A descendant of the queried path also requires READ on each node in between. An
// unknown ACL denies access.

import { maskAcl } from '@tskeeper/core'
import { type Acl, parentPath } from '@tskeeper/protocol/server'
import { historySegments } from './history-segments.ts'
import { HistoryError, type HistorySource } from './history-source.ts'
import { logGapsInRange } from './log-gaps.ts'
import type { Change } from './node-change.ts'
import { NodeHistory } from './node-history.ts'
import { PastTree } from './past-tree.ts'
import { type NodeOrigin, snapshotsWithEndZxid } from './snapshot-node-lookup.ts'

/** An ACL and the zxid at which it took effect. */
export interface ListInForce {
  readonly zxid: number
  readonly acl: readonly Acl[]
}

/** The reader's access to a path in the server's current tree. */
export interface Present {
  /** The reader may see the node, or its nearest existing ancestor. */
  readonly isVisible: boolean
  /** The reader may see the node's parent, or its nearest existing ancestor. */
  readonly isParentVisible: boolean
  /** The node's ACL if it is unchanged since creation; otherwise null. It saves a search back to the creation. */
  readonly firstList: ListInForce | null
}

const VISIBLE: Present = { isVisible: true, isParentVisible: true, firstList: null }

/** A caller with restricted access. */
export interface Reader {
  readonly mayRead: (acl: readonly Acl[]) => Promise<boolean>
  readonly mayAdminister: (acl: readonly Acl[]) => Promise<boolean>
  /** Returns the reader's access to `path` in the current tree. `top` is the path of the query. */
  readonly present: (path: string, top: string) => Promise<Present>
  /** True if the reader may read every node of the current tree. */
  readonly readsAll: boolean
  /**
   * Which journal entries are visible. `changes`: the sessions of readable changes. `servers`: also server events. `all`:
   * everything.
   */
  readonly journal: 'all' | 'servers' | 'changes'
}

/** Filters changes by a reader's permissions. The caller must call `close`. */
export class ChangeAccessFilter {
  private readonly source: HistorySource
  private readonly top: string
  private readonly reader: Reader | null
  private readonly isRecursive: boolean
  private readonly history: NodeHistory
  /** The changes not read yet. They are consumed lazily, only as far back as needed. */
  private readonly unread: Generator<Change, void, undefined>
  /** The zxid of the last change taken from `unread`; -1 once `unread` is exhausted. */
  private readZxid = Number.POSITIVE_INFINITY
  /** The ACLs of each path, newest first. `isReplacing`: the same transaction also changed the node under its previous ACL. */
  private readonly lists = new Map<string, (ListInForce & { isReplacing: boolean })[]>()
  /** The deletions of each path, newest first. */
  private readonly deletions = new Map<string, { readonly zxid: number }[]>()
  private earliest: { readonly afterZxid: number; readonly tree: Promise<PastTree | null> } | null = null

  /** A null `reader` is unrestricted. */
  constructor(source: HistorySource, path: string, isRecursive: boolean, reader: Reader | null) {
    this.source = source
    this.top = path
    this.reader = reader
    this.isRecursive = isRecursive
    this.history = new NodeHistory({ source, path, isRecursive })
    this.unread = this.history.changes()
  }

  /** Returns the change, or null if the reader may not see it. Password hashes are masked for a restricted reader. */
  async visible(change: Change): Promise<Change | null> {
    const { path, zxid, deed } = change
    if (this.reader === null) return change
    const acls = 'acl' in deed ? [deed.acl] : await this.listsAt(path, zxid, this.reader)
    if (!(await this.mayRead(path, zxid, acls, deed.type === 'deleted'))) return null
    for (const above of this.ancestorsOf(path))
      if (!(await this.mayRead(above, zxid, await this.listsAt(above, zxid, this.reader)))) return null
    return 'acl' in deed ? { ...change, deed: { ...deed, acl: maskAcl(deed.acl) } } : change
  }

  /** Like `visible`, for the `NodeOrigin` of a queried node that predates the logs. */
  async visibleOrigin(origin: NodeOrigin | null): Promise<NodeOrigin | null> {
    if (origin === null || this.reader === null) return origin
    return (await this.mayRead(this.top, origin.aclZxid ?? origin.created.zxid, [origin.acl]))
      ? { ...origin, acl: maskAcl(origin.acl) }
      : null
  }

  /**
   * Whether the reader may see the node that was at `path` after the transaction `zxid`, or that this transaction deleted. `acls`
   * are the ACLs in effect then; null stands for an unknown one. The caller checks the ancestors.
   */
  async mayRead(path: string, zxid: number, acls: readonly (readonly Acl[] | null)[], isDeletion = false): Promise<boolean> {
    const { reader } = this
    if (reader === null) return true
    for (const acl of acls) if (acl === null || !(await reader.mayRead(acl))) return false
    // Use the logs if they are complete: they have the current ACL of an existing node, and asking the server about each node is slow.
    const isLogged =
      this.isRecursive &&
      !this.hasGap(zxid, Number.POSITIVE_INFINITY) &&
      (reader.readsAll || (!isDeletion && this.deletionAfter(path, zxid) === null))
    const { isVisible, isParentVisible, firstList } = isLogged ? VISIBLE : await reader.present(path, this.top)
    if (!isVisible) return false
    if (isDeletion) return isParentVisible
    if (firstList !== null && firstList.zxid <= zxid) return true
    // A node created later at the same path must not grant access to this one.
    const end = this.deletionAfter(path, zxid)
    if ((end !== null && !isParentVisible) || this.hasGap(zxid, end ?? Number.POSITIVE_INFINITY)) return false
    const last = this.lastListAfter(path, zxid)
    return last === null || reader.mayRead(last)
  }

  /** The ACL of a node that `mayRead` has admitted. Its password hashes require the admin permission both then and now. */
  async visibleAcl(path: string, zxid: number, acl: readonly Acl[]): Promise<readonly Acl[]> {
    const { reader } = this
    if (reader === null || !acl.some(({ scheme }) => scheme === 'digest')) return acl
    const isAdmin = (await reader.mayAdminister(acl)) && (await reader.mayAdminister(this.lastListAfter(path, zxid) ?? acl))
    return isAdmin ? acl : maskAcl(acl)
  }

  /** Whether a log gap after `zxid` leaves ACLs unknown, which may hide readable nodes. The result depends only on the files. */
  isUncertainAfter(zxid: number): boolean {
    return this.reader !== null && this.hasGap(zxid, Number.POSITIVE_INFINITY)
  }

  /** Yields the ancestors of `path`, from its parent up to the queried path. */
  *ancestorsOf(path: string): Generator<string> {
    for (let above = path; above.length > this.top.length;) {
      above = parentPath(above)
      yield above
    }
  }

  close(): void {
    this.unread.return()
  }

  /**
   * The ACLs in effect during a transaction. There can be several, because a multi can delete and recreate a node. Null stands
   * for an unknown one.
   */
  private async listsAt(path: string, zxid: number, reader: Reader): Promise<(readonly Acl[] | null)[]> {
    const { firstList } = await reader.present(path, this.top)
    if (firstList !== null && firstList.zxid < zxid) return [firstList.acl]
    while (this.readZxid >= zxid) this.readOne()
    const acls: (readonly Acl[])[] = []
    for (let index = firstUpTo(this.lists.get(path) ?? [], zxid); ; index++) {
      while (this.readZxid >= 0 && this.lists.get(path)?.[index] === undefined) this.readOne()
      const list = this.lists.get(path)?.[index]
      if (list === undefined || this.hasGap(list.zxid, zxid)) return [...acls, await this.listBeforeLogs(path, zxid)]
      acls.push(list.acl)
      if (list.zxid < zxid || !list.isReplacing) return acls
    }
  }

  /** The last ACL of the node that was at `path` after this transaction; null if the logs have no later one. */
  private lastListAfter(path: string, zxid: number): readonly Acl[] | null {
    const end = this.deletionAfter(path, zxid)
    const lists = this.lists.get(path) ?? []
    const last = lists[end === null ? 0 : firstUpTo(lists, end - 1)]
    return last === undefined || last.zxid <= zxid ? null : last.acl
  }

  /** The zxid of the first deletion of the path after this transaction; null if there is none. */
  private deletionAfter(path: string, zxid: number): number | null {
    while (this.readZxid > zxid) this.readOne()
    const deletions = this.deletions.get(path) ?? []
    return deletions[firstUpTo(deletions, zxid) - 1]?.zxid ?? null
  }

  /** Whether the logs lack transactions between these two, any of which may have changed an ACL. */
  private hasGap(fromZxid: number, toZxid: number): boolean {
    while (this.readZxid > fromZxid) this.readOne()
    return logGapsInRange(this.history.gaps, fromZxid, toZxid).length > 0
  }

  private readOne(): void {
    const next = this.unread.next()
    this.readZxid = next.done === true ? -1 : next.value.zxid
    if (next.done === true) return
    const { path, zxid, deed } = next.value
    const newer = this.lists.get(path)?.at(-1)
    if (newer?.zxid === zxid) newer.isReplacing = true
    if (deed.type === 'deleted') append(this.deletions, path, { zxid })
    if ('acl' in deed) append(this.lists, path, { zxid, acl: deed.acl, isReplacing: false })
  }

  /**
   * Reads the ACL from the oldest tree available after the last log gap before `zxid`. Null if the ACL may have changed between `zxid` and
   * that tree.
   */
  private async listBeforeLogs(path: string, zxid: number): Promise<readonly Acl[] | null> {
    const afterZxid = this.history.gaps.find((gap) => gap.afterZxid < zxid)?.afterZxid ?? -1
    if (this.earliest?.afterZxid !== afterZxid) this.earliest = { afterZxid, tree: earliestTreeAfterGap(this.source, afterZxid) }
    const tree = await this.earliest.tree
    const lists = this.lists.get(path) ?? []
    const oldest = lists[firstUpTo(lists, afterZxid) - 1]
    if (tree === null || (oldest !== undefined && (oldest.zxid <= tree.zxid || !tree.isExact))) return null
    return this.hasGap(Math.min(tree.zxid, zxid), Math.max(tree.zxid, zxid)) ? null : tree.acl(path)
  }
}

/** Opens the oldest available tree after the log gap that follows `afterZxid`. For -1, opens the oldest tree of the whole history. */
export async function earliestTreeAfterGap(source: HistorySource, afterZxid: number): Promise<PastTree | null> {
  if (afterZxid < 0 && historySegments(source).length === 1) return PastTree.earliest(source)
  const zxid = firstTreeAfter(source, afterZxid)
  try {
    return await PastTree.open(source, Number.isFinite(zxid) ? { zxid } : null)
  } catch (error) {
    if (error instanceof HistoryError) return null
    throw error
  }
}

function firstTreeAfter(source: HistorySource, afterZxid: number): number {
  return snapshotsWithEndZxid(source).find(({ zxid }) => zxid > afterZxid)?.endZxid ?? Number.POSITIVE_INFINITY
}

/**
 * The last zxid for which ACLs may be unknown, so that a restricted reader may miss changes; null if the search did not go back
 * that far. The result must depend only on the files. If it depended on hidden changes, it would reveal unreadable nodes.
 */
export function lastZxidWithUnknownAcls(source: HistorySource, { gaps, reach }: NodeHistory, sinceZxid: number): number | null {
  const zxid = firstTreeAfter(source, gaps[0]?.afterZxid ?? -1)
  return reach === null || zxid < Math.max(reach.zxid, sinceZxid) ? null : Math.min(zxid, Number.MAX_SAFE_INTEGER)
}

function append<Item>(lists: Map<string, Item[]>, path: string, item: Item): void {
  const known = lists.get(path)
  if (known === undefined) lists.set(path, [item])
  else known.push(item)
}

/** Binary search for the newest item up to `zxid`. The list can be long: a lock node may be recreated a million times. */
function firstUpTo(items: readonly { readonly zxid: number }[], zxid: number): number {
  let low = 0
  let high = items.length
  while (low < high) {
    const middle = (low + high) >>> 1
    if ((items[middle]?.zxid ?? 0) > zxid) low = middle + 1
    else high = middle
  }
  return low
}
