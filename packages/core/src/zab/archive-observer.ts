// The decisions about an archive: an observer that serves no clients, and keeps the history for a restore.
//
// An archive may have the last copy of the data, so unlike other learners it does not take a leader's history on trust. It joins only
// a leader that already serves, and therefore holds only committed transactions. No leader of its own history can lack one of them.

import { counterOf, epochOf } from '@tskeeper/protocol/basics'
import type { Database } from '../database/database.ts'
import { CTIME, CZXID, FIRST_CHILD, NEXT_SIBLING } from '../nodes/node-fields.ts'

/**
 * - `follow`: the leader has the archive's history, or the archive has none yet;
 * - `compare`: there are no ids to compare, so the archive asks for a snapshot and judges that;
 * - `wait`: the leader does not serve yet;
 * - `refuse`: the leader has another history.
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

/** The facts about a tree that show whether a later tree continues it. */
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

/** Judges a leader's snapshot. A restore counts only with equal cluster IDs, because a new ensemble may have got the same backup. */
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
  /** The archive has all that was committed by this time, unless it has not reported yet. */
  private completeAtMs: number
  /** The leader's last zxid at an earlier report. Reports are compared with it, because under load each lags the current zxid. */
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
