// Decides from the members' own reports which of them are in sync. The commands and the simulator share these rules.

import { counterOf, epochOf, isEpochStart } from '@tskeeper/protocol/basics'

/** The report of a member that leads or follows. Null stands for a value that its release does not report. */
export interface SyncReport {
  readonly id: number | null
  readonly role: string | null
  readonly zxid: number | null
  /** The epoch in which the member leads or follows. Until that epoch's first write, `zxid` may belong to an earlier one. */
  readonly epoch: number | null
  readonly leaderId: number | null
  /** The leader or observer master that this member syncs from. */
  readonly masterId: number | null
  /** The learners that this member has synchronised and is in contact with. */
  readonly learnerIds: readonly number[] | null
  /** The number of synchronised followers, from a leader that does not name them. */
  readonly followerCount: number | null
}

export class SyncJudge {
  /** The leader with the highest zxid. Several members may report that role, if one has not yet noticed that it was deposed. */
  readonly leader: SyncReport | null
  private readonly reports: readonly SyncReport[]

  constructor(reports: readonly SyncReport[]) {
    this.reports = reports
    const leaders = reports.filter(({ role }) => role === 'leader')
    this.leader = leaders.toSorted((one, other) => (other.zxid ?? 0) - (one.zxid ?? 0))[0] ?? null
  }

  /** Why the member is out of contact with the present leader; null if no report says so. */
  whyDetached(member: SyncReport): string | null {
    const { leader } = this
    if (leader === null) return null
    const present = Math.max(...this.reports.map(leastEpochOf))
    const epoch = member.role === 'leader' && member.zxid !== null ? leastEpochOf(member) : member.epoch
    if (epoch !== null && epoch < present) return `It is still in epoch ${epoch}, but epoch ${present} has begun.`
    if (member === leader) return null
    if (member.leaderId !== null && leader.id !== null && member.leaderId !== leader.id)
      return `It follows server ${member.leaderId}, but server ${leader.id} leads.`
    if (leader.learnerIds !== null && member.id !== null)
      return this.isHeard(member.id, member) ? null : 'The leader is not in contact with it.'
    const count = this.reports.filter(({ role }) => role === 'follower').length
    if (member.role !== 'follower' || leader.followerCount === null || leader.followerCount >= count) return null
    return `The leader is in contact with only ${leader.followerCount} of ${count} followers, and does not name them.`
  }

  /** The number of transactions by which the member is behind the leader, at least. Null if that is unknown. */
  lagOf(member: SyncReport): number | null {
    const { zxid } = member
    const leaderZxid = this.leader?.zxid ?? null
    if (zxid === null || leaderZxid === null || this.whyDetached(member) !== null) return null
    if (epochOf(zxid) === epochOf(leaderZxid)) return Math.max(leaderZxid - zxid, 0)
    if (zxid > leaderZxid) return null
    if (!isEpochStart(leaderZxid) || this.hasJoined(member)) return counterOf(leaderZxid)
    // At the start of an epoch, the leader's zxid does not identify its last transaction. Compare with the other followers instead.
    const isPassed = this.reports.some(
      (other) => other.zxid !== null && other.zxid > zxid && !isEpochStart(other.zxid) && this.whyDetached(other) === null,
    )
    return isPassed ? 1 : 0
  }

  /** Whether the member's data at `zxid` is proven to contain all that the leader had committed when it reported. */
  isComplete(member: SyncReport, zxid: number): boolean {
    const leaderZxid = this.leader?.zxid ?? null
    return leaderZxid !== null && (zxid >= leaderZxid || (isEpochStart(leaderZxid) && this.hasJoined(member)))
  }

  /** Whether the member serves in the leader's epoch, and so has all transactions of earlier epochs. */
  private hasJoined(member: SyncReport): boolean {
    const { leader } = this
    if (leader === null) return false
    if (leastEpochOf(member) === leastEpochOf(leader)) return true
    return member.epoch === null && member.id !== null && leader.learnerIds?.includes(member.id) === true
  }

  /** Whether the member is in contact with the leader, directly or, for an observer, through a follower. */
  private isHeard(id: number, { role, masterId }: SyncReport): boolean {
    if (this.leader?.learnerIds?.includes(id) === true) return true
    if (role === 'follower') return false
    // Trust the observer masters' learner lists over the observer's `masterId`: on a shared host, an observer may reach a different master
    // than it dialled.
    const mayFeed = (master: SyncReport): boolean =>
      master.learnerIds?.includes(id) ?? (masterId === null || masterId === master.id)
    return this.reports.some((master) => master.role === 'follower' && mayFeed(master) && this.whyDetached(master) === null)
  }
}

function leastEpochOf({ epoch, zxid }: SyncReport): number {
  return epoch ?? epochOf(zxid ?? 0)
}

/**
 * A hash that replaces a digest in unauthenticated reports. The difference between two raw digests would reveal the checksum of a changed
 * node.
 */
export function fingerprintOf(digest: bigint | number): number {
  return process
    .getBuiltinModule('node:crypto')
    .createHash('sha256')
    .update(String(Number(digest)))
    .digest()
    .readUIntBE(0, 3)
}
