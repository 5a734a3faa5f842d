// A bounded buffer of the latest changes, from which reconnecting clients get the events that they missed. The transaction log
// cannot serve this, because it has neither the Stat nor the ACL of a node at the time of a change. Every server fills the
// buffer, also during log replay, so a client can resume on another member or after a restart.
//
// Recording adds a tenth to the cost of a small write. A standalone server knows all watches, so it records nothing while no
// session has a persistent watch.
//
// This class also knows from which zxid on `WriteOutcomes` is complete, because the same events make gaps in both.

import { EventType } from '@tskeeper/protocol/server'
import { type AclList, OPEN_ACL_ID } from '../acl/acl-table.ts'
import { type ByteArea, copyBytes } from '../lib/byte-area.ts'
import { ACL_ID, DATA_LENGTH, PARENT, STAT_BYTES } from '../nodes/node-fields.ts'
import type { DataTree } from '../tree/data-tree.ts'
import { CHANGE_PAGE_BYTES, ChangeRecordOffset, PageRing, type RecentChangesPage } from './recent-changes-page.ts'

/** Longer data is not recorded, because a few such writes would evict everything else. */
const DATA_BYTES_MAX = 16 * 1024
/** If a session ends with more ephemeral nodes than this, their deletion is not recorded. Clients that missed it see a gap. */
const OWNED_COUNT_MAX = 5_000

export class RecentChanges {
  /** The pages of records, oldest first. */
  readonly pages: readonly RecentChangesPage[]
  readonly pageCountMax: number
  /** The result of every tracked write after this zxid is kept. Infinity while `completeAfter` is Infinity. */
  outcomesAfter = 0
  /** The zxid of each open session's last outcome that was dropped for lack of space. */
  readonly droppedOutcomes: Map<bigint, number> = new Map()
  /** Up to this zxid, the outcomes of any session may be missing. */
  private forgottenUpTo = 0
  /** If not null, `record` collects here the ACL of each created node's parent, except for the open ACL. */
  parentAcls: Map<number, AclList> | null = null
  /** The pages contain every change after this zxid. Infinity while the tree may be ahead of its zxid by an unknown amount. */
  private completeAfter = 0
  /** The zxids at which the open sessions began, except for those from a snapshot. */
  private readonly sessionStarts = new Map<bigint, number>()
  /** The sessions that may have persistent watches, or null if this server cannot know them. */
  private requesters: Set<bigint> | null = null
  private isRecording: boolean
  private readonly tree: DataTree
  private readonly ring: PageRing

  constructor(tree: DataTree, bytesMax: number) {
    this.tree = tree
    this.pageCountMax = Math.ceil(bytesMax / CHANGE_PAGE_BYTES)
    this.ring = new PageRing(this.pageCountMax, (page) => this.forgetChangesUpTo(page.lastZxid))
    this.pages = this.ring.pages
    this.isRecording = this.pageCountMax > 0
  }

  /** Records changes only while one of these sessions, or one passed to `keepFor`, is open. */
  keepOnlyFor(sessionIds: Iterable<bigint>): void {
    this.requesters = new Set(sessionIds)
    this.requestersChanged()
  }

  /** Records changes while this session is open. Call it when the session sets a persistent watch. */
  keepFor(sessionId: bigint): void {
    this.requesters?.add(sessionId)
    this.requestersChanged()
  }

  private requestersChanged(): void {
    this.isRecording = this.pageCountMax > 0 && this.requesters?.size !== 0
  }

  /**
   * Whether all changes after `zxid` are recorded. A session gets no changes from before its start, because it could not have
   * watched them.
   */
  covers(zxid: number, sessionId: bigint): boolean {
    return this.pageCountMax > 0 && zxid >= this.completeAfter && zxid >= (this.sessionStarts.get(sessionId) ?? 0)
  }

  /** Like `outcomesAfter`, but ignores the dropped outcomes of other sessions. */
  outcomesOfSessionAfter(sessionId: bigint): number {
    // Before its start the session may have been local, and `droppedOutcomes` omits those.
    const whileLocal = Math.min(this.outcomesAfter, this.sessionStarts.get(sessionId) ?? 0)
    return Math.max(this.forgottenUpTo, whileLocal, this.droppedOutcomes.get(sessionId) ?? 0)
  }

  /** Marks the changes and outcomes up to `zxid` as missing or unreliable. */
  forgetUpTo(zxid: number): void {
    this.forgetChangesUpTo(zxid)
    if (zxid > this.outcomesAfter) this.outcomesAfter = zxid
    if (zxid > this.forgottenUpTo) this.forgottenUpTo = zxid
  }

  /** Marks only the changes up to `zxid` as missing. */
  forgetChangesUpTo(zxid: number): void {
    if (zxid > this.completeAfter) this.completeAfter = zxid
  }

  /** Reports that the tree is exactly at `zxid`, with no parts of later transactions. */
  settle(zxid: number): void {
    if (this.completeAfter === Number.POSITIVE_INFINITY) this.completeAfter = zxid
    if (this.outcomesAfter === Number.POSITIVE_INFINITY) this.outcomesAfter = zxid
    if (this.forgottenUpTo === Number.POSITIVE_INFINITY) this.forgottenUpTo = zxid
  }

  sessionBegan(sessionId: bigint, zxid: number): void {
    if (this.pageCountMax > 0) this.sessionStarts.set(sessionId, zxid)
  }

  /** Call it before the nodes of the session are deleted. */
  sessionEnds(sessionId: bigint, zxid: number): void {
    const { ephemerals, belowEphemeralCount } = this.tree
    const ownedCount = ephemerals.get(sessionId)?.size ?? 0
    // Mark the changes as missing if the session owns too many nodes, or if ephemeral nodes have children. Such children exist only during
    // replay over a fuzzy snapshot, and their removal is not recorded.
    if (ownedCount > OWNED_COUNT_MAX || (ownedCount > 0 && belowEphemeralCount > 0)) this.forgetChangesUpTo(zxid)
    this.sessionStarts.delete(sessionId)
    if (this.requesters?.delete(sessionId) === true) this.requestersChanged()
  }

  /** Records a change. Call it after a node was created or changed, or before the node is deleted. */
  record(type: number, node: number, path: ByteArea, start: number, length: number, zxid: number): void {
    if (this.isRecording) this.append(type, node, path, start, length, zxid)
    else this.forgetChangesUpTo(zxid)
    if (this.parentAcls === null || type !== EventType.nodeCreated) return
    const { nodes, acls } = this.tree
    const id = nodes.getInt(nodes.getInt(node, PARENT), ACL_ID)
    if (id !== OPEN_ACL_ID) this.parentAcls.set(id, acls.list(id))
  }

  /** Whether to record this transaction's changes. False if the changes up to `zxid` are already marked as missing. */
  wants(zxid: number): boolean {
    return zxid > this.completeAfter
  }

  private append(type: number, node: number, path: ByteArea, start: number, length: number, zxid: number): void {
    const { nodes, acls } = this.tree
    const dataLength = nodes.getInt(node, DATA_LENGTH)
    const hasValue = type !== EventType.nodeDeleted && dataLength <= DATA_BYTES_MAX
    const size = ChangeRecordOffset.PATH + length + (hasValue ? 4 + dataLength + STAT_BYTES : 0)
    const page = this.ring.pageWithSpace(size)
    const aclId = nodes.getInt(node, ACL_ID)
    const parentAclId = type === EventType.nodeDataChanged ? OPEN_ACL_ID : nodes.getInt(nodes.getInt(node, PARENT), ACL_ID)
    if (aclId !== OPEN_ACL_ID) page.keepAcl(aclId, acls.list(aclId))
    if (parentAclId !== OPEN_ACL_ID) page.keepAcl(parentAclId, acls.list(parentAclId))
    const out = page.records
    const { view, position: at } = out
    view.setInt32(at + ChangeRecordOffset.LENGTH, size)
    view.setInt32(at + ChangeRecordOffset.TYPE, type)
    view.setFloat64(at + ChangeRecordOffset.ZXID, zxid)
    view.setInt32(at + ChangeRecordOffset.ACL_ID, aclId)
    view.setInt32(at + ChangeRecordOffset.PARENT_ACL_ID, parentAclId)
    view.setInt32(at + ChangeRecordOffset.PATH_LENGTH, length)
    copyBytes(path, start, out, at + ChangeRecordOffset.PATH, length)
    out.position = at + ChangeRecordOffset.PATH + length
    if (zxid > page.lastZxid) page.lastZxid = zxid
    if (!hasValue) return
    nodes.writeData(node, out)
    nodes.writeStat(node, out)
  }
}
