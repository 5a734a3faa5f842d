// Decides which leaders an archive may follow. An archive is an observer that serves no clients, and keeps the history for a restore.
//
// An archive may have the last copy of the data, so unlike other learners it verifies a leader's history. It joins only a leader that
// already serves, so the archive holds only committed transactions. Every leader of the same cluster must have all of them.

import { counterOf, epochOf } from '@tskeeper/protocol/basics'
import type { Database } from '../database/database.ts'
import { CTIME, CZXID, FIRST_CHILD, NEXT_SIBLING } from '../nodes/node-fields.ts'

/**
 * - `follow`: the leader has the archive's history, or the archive has none yet;
 * - `compare`: there are no cluster IDs to compare, so the archive requests a snapshot and compares that with its own tree;
 * - `wait`: the leader does not serve yet;
 * - `refuse`: the leader's log has diverged, or belongs to another cluster.
 */
export type ArchiveLeaderVerdict = 'follow' | 'compare' | 'wait' | 'refuse'

/** Decides whether an archive may follow a leader. `leadersId` is the cluster ID in LEADERINFO: see `Extension`. */
export function judgeLeaderForArchive(
  local: { readonly id: number; readonly lastZxid: number },
  leadersId: number | undefined,
): ArchiveLeaderVerdict {
  if (leadersId === 0) return 'wait'
  if (local.lastZxid <= 0) return 'follow'
  if (leadersId === undefined || local.id === 0) return 'compare'
  return leadersId === local.id ? 'follow' : 'refuse'
}

/** The properties of a tree that are compared to decide whether a later tree descends from it. */
export interface TreeHistoryMarkers {
  readonly lastZxid: number
  readonly restoredAt: number
  /** The czxid and ctime of each child of the root that a client has created. */
  readonly rootChildren: ReadonlySet<string>
}

export function treeHistoryMarkersOf({ tree, lastZxid, restoredAt }: Database): TreeHistoryMarkers {
  const { nodes } = tree
  const rootChildren = new Set<string>()
  for (let node = nodes.getInt(tree.root, FIRST_CHILD); node !== 0; node = nodes.getInt(node, NEXT_SIBLING))
    if (nodes.getNumber(node, CZXID) > 0) rootChildren.add(`${nodes.getNumber(node, CZXID)} ${nodes.getNumber(node, CTIME)}`)
  return { lastZxid, restoredAt, rootChildren }
}

/** Classifies a leader's snapshot. `restored` requires equal cluster IDs, because a new ensemble may have loaded the same backup. */
export function judgeSnapshotForArchive(
  local: TreeHistoryMarkers,
  next: TreeHistoryMarkers,
  verdict: ArchiveLeaderVerdict,
): 'continued' | 'restored' | 'foreign' {
  if (local.lastZxid <= 0) return 'continued'
  if (verdict === 'follow' && next.restoredAt > local.lastZxid) return 'restored'
  if (next.lastZxid < local.lastZxid || next.restoredAt !== local.restoredAt) return 'foreign'
  if (verdict === 'follow' || local.rootChildren.size === 0) return 'continued'
  return [...local.rootChildren].some((child) => next.rootChildren.has(child)) ? 'continued' : 'foreign'
}

/** A leader's measure of how far an archive is behind. Times are in monotonic milliseconds. */
export class ArchiveLag {
  /** The last transaction that the archive has synced; null until it has reported to this leader. */
  private zxid: number | null = null
  /** The archive has every transaction committed up to this time. Not guaranteed before its first progress report. */
  private completeAtMs: number
  /** The leader's last zxid at an earlier progress report. Lag is measured against it, as under load the archive always trails. */
  private goal: { readonly zxid: number; readonly atMs: number } | null = null

  constructor(nowMs: number) {
    this.completeAtMs = nowMs
  }

  reported(zxid: number, leadersZxid: number, nowMs: number): void {
    this.zxid = zxid
    if (zxid >= leadersZxid) this.completeAtMs = nowMs
    else if (this.goal !== null && zxid < this.goal.zxid) return
    else if (this.goal !== null) this.completeAtMs = this.goal.atMs
    this.goal = { zxid: leadersZxid, atMs: nowMs }
  }

  /** The archive's lag in time: if all voters were lost, the writes of this period would be lost too. */
  durationMs(nowMs: number): number {
    return nowMs - this.completeAtMs
  }

  /** A lower bound for the number of transactions that the archive lacks. */
  count(leadersZxid: number): number | null {
    const { zxid } = this
    if (zxid === null) return null
    if (zxid >= leadersZxid) return 0
    return epochOf(zxid) === epochOf(leadersZxid) ? leadersZxid - zxid : counterOf(leadersZxid)
  }
}
