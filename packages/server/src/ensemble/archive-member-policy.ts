// The state of a member that is an archive: which leader it may follow, and why it has refused one. It outlives the roles.
// `core/zab/archive-observer.ts` has the rules.

import {
  type ArchiveLeaderVerdict,
  type Database,
  judgeLeaderForArchive,
  judgeSnapshotForArchive,
  type TreeHistoryMarkers,
  treeHistoryMarkersOf,
} from '@tskeeper/core'
import { asError, COUNTER_EXHAUSTED, counterOf, hexText, isEpochStart } from '@tskeeper/protocol/basics'
import type { ByteWriter } from '@tskeeper/protocol/server'
import { findHistoryContinuation } from '@tskeeper/storage/directory/quarantine/earlier-history'
import { writeArchiveReport } from './link/archive-packets.ts'
import type { LocalHistory } from './local-history.ts'
import type { MemberDeps } from './member-deps.ts'

/** The backoff after a refusal grows long, because each attempt may cost the leader a snapshot. */
const FIRST_PAUSE_MS = 500
const LONGEST_PAUSE_MS = 30_000

/** The hooks in which an archive differs from other members. */
export type MemberPolicy = Readonly<Pick<ArchiveMemberPolicy, keyof ArchiveMemberPolicy>>

export const DEFAULT_MEMBER_POLICY: MemberPolicy = {
  servesClients: true,
  waitingFor: null,
  pauseMs: 0,
  needsSnapshot: false,
  introduce: (zxid, version) => ({ zxid, version }),
  leaderGreeted: () => null,
  truncationRequested: () => null,
  snapshotBegins() {},
  snapshotLoaded: () => null,
  synchronised() {},
  synced() {},
  writeReport() {},
}

export class ArchiveMemberPolicy {
  readonly servesClients: boolean = false
  /** Why this archive has refused the last leader, worded to follow "waits for" in a message; null once it follows one. */
  waitingFor: string | null = null
  pauseMs = 0
  /** The last transaction on this server's disk, while it follows a leader. */
  private syncedZxid = 0
  private readonly deps: Omit<MemberDeps, 'endpoints'>
  private readonly localHistory: LocalHistory
  private verdict: ArchiveLeaderVerdict = 'wait'
  /** The cluster ID from LEADERINFO; undefined if the leader does not support archives. */
  private leaderClusterId: number | undefined
  /** The history markers of the tree that a snapshot will replace. Saved because the tree may be unloaded before the snapshot arrives. */
  private origin: TreeHistoryMarkers | null = null

  constructor(deps: Omit<MemberDeps, 'endpoints'>, localHistory: LocalHistory) {
    this.deps = deps
    this.localHistory = localHistory
  }

  get needsSnapshot(): boolean {
    return this.verdict === 'compare'
  }

  /**
   * Reports 0 to the leader as both zxid and config version. Otherwise a new, empty ensemble would continue from the archive's epoch, and
   * serve the clients of the lost ensemble.
   */
  introduce(_zxid: number, _version: number): { readonly zxid: number; readonly version: number } {
    return { zxid: 0, version: 0 }
  }

  synced(zxid: number): void {
    this.syncedZxid = zxid
  }

  /** Call with the cluster ID in LEADERINFO. Like the next two methods, it returns the reason to leave the leader, or null. */
  leaderGreeted(leadersId: number | undefined): string | null {
    const { replica, membership, serverId } = this.deps
    if (membership.committed.voters.has(serverId))
      return this.refuse('the list of members gives it a vote', `Make the line server.${serverId} that of an archive again`)
    const lastZxid = replica.integrityMonitor.loss?.missingZxid ?? replica.lastTransactionZxid
    this.verdict = judgeLeaderForArchive({ id: this.localHistory.id, lastZxid }, leadersId)
    this.leaderClusterId = leadersId
    if (this.verdict === 'wait') return 'the leader does not serve yet'
    return this.verdict === 'refuse' ? this.refuse('the leader has another history') : null
  }

  truncationRequested(zxid: number): string | null {
    return this.refuse(`the leader lacks the transactions after ${hexText(zxid)}`)
  }

  snapshotBegins(): void {
    const { database, lastTransactionZxid } = this.deps.replica
    this.origin = { ...treeHistoryMarkersOf(database), lastZxid: lastTransactionZxid }
  }

  snapshotLoaded(database: Database): string | null {
    const refusal = this.judge(database)
    try {
      // Adopt the cluster ID now. The leader may give up before UPTODATE, and each retry without the ID would need a new snapshot.
      if (refusal === null) this.localHistory.adoptClusterId(this.leaderClusterId ?? this.localHistory.id)
    } catch (error) {
      this.deps.onFailure(asError(error))
    }
    return refusal
  }

  private judge(database: Database): string | null {
    const { runtime, replica, logger } = this.deps
    const localOrigin = this.origin ?? treeHistoryMarkersOf(replica.database)
    const outcome = judgeSnapshotForArchive(localOrigin, treeHistoryMarkersOf(database), this.verdict)
    if (outcome === 'restored' || localOrigin.lastZxid <= 0) return null
    // Also compare the local logs with the leader's tree: the cluster ID still matches if all voters were rolled back to older disks.
    const isComparable =
      this.verdict === 'follow' && !isEpochStart(localOrigin.lastZxid) && counterOf(localOrigin.lastZxid) !== COUNTER_EXHAUSTED
    if (
      outcome === 'foreign' ||
      (isComparable && findHistoryContinuation(runtime.disk, replica.directories, localOrigin.lastZxid, database) === null)
    )
      return this.refuse("the leader's snapshot does not continue its history")
    if (database.lastZxid > localOrigin.lastZxid)
      logger.warn(
        `The archive has a gap: it got a snapshot instead of the transactions after ${hexText(localOrigin.lastZxid)}, up to ${hexText(database.lastZxid)}`,
      )
    return null
  }

  private refuse(problem: string, remedy = `Restore the ensemble from it if it has the right data. ${this.startOver}`): string {
    this.waitingFor = `an operator: it is an archive, and ${problem}. Nothing was changed. ${remedy}`
    this.pauseMs = Math.min(Math.max(2 * this.pauseMs, FIRST_PAUSE_MS), LONGEST_PAUSE_MS)
    return `this server waits for ${this.waitingFor}`
  }

  private get startOver(): string {
    return `To archive the present ensemble, stop this server, move ${this.deps.replica.directories.snapshotDirectory} away and start it`
  }

  synchronised(): void {
    this.waitingFor = null
    this.pauseMs = 0
  }

  writeReport(out: ByteWriter): void {
    // Read the history's range even if the leader accepts no reports: reading records its start before files can be lost.
    const history = this.deps.replica.history.read() ?? { gaps: [] }
    if (this.leaderClusterId !== undefined) writeArchiveReport(out, this.syncedZxid, history)
  }
}
