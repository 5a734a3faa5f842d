// Makes a leader resign if its disk hangs. It could keep committing through its followers, but the ensemble would have lost a
// replica, and the backlog of the leader's log would soon stop all writes. After resigning it joins no election until its log is
// synced.
//
// The check measures how long the followers are ahead, not how long a sync takes. So a leader stays if the quorum needs its disk, if all
// disks are equally slow, or if its disk is slow but still answers. A slow leader transfers leadership only if its log backlog keeps
// stalling writes.

import type { Leader } from '@tskeeper/core'
import { DISK_HANG_THRESHOLD_MS } from '@tskeeper/storage/disk/disk'
import type { TxnLog } from '@tskeeper/storage/log/txn-log'
import type { TimerHandle, Timers } from '../../runtime/runtime.ts'
import type { QuorumLink } from '../link/quorum-link.ts'

/** Time is measured by counting timer intervals, so that a process pause is not mistaken for a hanging disk. */
const INTERVAL_MS = 500
/** The `stallScore` at which the leader transfers leadership. */
const STALLS_MAX = 3

export class LeaderDiskCheck {
  private readonly leader: Leader<QuorumLink>
  private readonly log: TxnLog
  private readonly timers: Timers
  private readonly resign: (reason: string) => void
  private readonly transferLeadership: (reason: string) => void
  private timer: TimerHandle | null = null
  private syncedZxid = 0
  /** The last proposal at the previous check. */
  private proposedZxid = 0
  private diskAnswerCount = 0
  /** The number of intervals in which the followers were ahead of this server's log. Reset whenever the disk responds. */
  private behindCount = 0
  /**
   * Rises by 1 for each check at which writes wait only for this server's disk, and otherwise falls by 0.5, so it grows if over a third of
   * the checks stall. Reset to a negative value when the quorum is slow, too.
   */
  private stallScore = 0

  constructor(
    leader: Leader<QuorumLink>,
    log: TxnLog,
    timers: Timers,
    resign: (reason: string) => void,
    transferLeadership: (reason: string) => void,
  ) {
    this.transferLeadership = transferLeadership
    this.leader = leader
    this.log = log
    this.timers = timers
    this.resign = resign
  }

  /** Call when the leader's own log is durable up to `zxid`. */
  synced(zxid: number): void {
    this.syncedZxid = zxid
    this.behindCount = 0
  }

  start(): void {
    this.timer = this.timers.after(INTERVAL_MS, () => {
      this.start()
      this.check()
    })
  }

  stop(): void {
    this.timer?.cancel()
  }

  private check(): void {
    if (this.log.diskResponseCount !== this.diskAnswerCount) {
      this.behindCount = 0
      this.leader.diskResponded(this.syncedZxid, this.log.lastSyncMs)
    }
    this.diskAnswerCount = this.log.diskResponseCount
    const isBehind = this.leader.lastProposed > this.syncedZxid && this.canOthersGoOn()
    this.checkBacklog(isBehind)
    this.proposedZxid = this.leader.lastProposed
    if (isBehind && ++this.behindCount > DISK_HANG_THRESHOLD_MS / INTERVAL_MS)
      this.resign(
        `its disk has not finished a sync for ${DISK_HANG_THRESHOLD_MS} ms or more, although a quorum's disks have. Another server takes over`,
      )
  }

  private checkBacklog(isBehind: boolean): void {
    const { lastCommitted, lastProposed } = this.leader
    const isStalled = isBehind && lastCommitted === lastProposed && this.log.isBacklogged(lastCommitted)
    if (lastCommitted < this.proposedZxid) this.stallScore = -DISK_HANG_THRESHOLD_MS / INTERVAL_MS
    else if (isStalled || this.stallScore < 0) this.stallScore++
    else this.stallScore = Math.max(0, this.stallScore - 0.5)
    if (this.stallScore >= STALLS_MAX)
      this.transferLeadership("its disk cannot keep up with the writes, although a quorum's disks can")
  }

  /**
   * True if the followers have committed transactions that this server has not synced, keep up with new proposals, and form a
   * quorum without this server.
   */
  private canOthersGoOn(): boolean {
    const { leader } = this
    if (leader.lastCommitted <= this.syncedZxid || leader.lastCommitted < this.proposedZxid) return false
    const heard = leader.forwarding.filter((link) => leader.isHeard(link))
    return leader.committed.containsQuorum(new Set(heard.flatMap((link) => leader.sidOf(link) ?? [])))
  }
}
