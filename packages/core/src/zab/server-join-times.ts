// A leader's record of when each server began to report its sessions. A leaderless server answers clients while its session leases last,
// and may never report that activity. All such replies precede the server's join, so one session timeout after the last join no client
// relies on them. That is often sooner than the end of the grace period, an extra third of the timeout (the rule `all-joined` of
// models/sessions.pml):
//
//     election    last join                    timeout     join + timeout    timeout + a third
//     |-----------|----------------------------|-----------|-----------------|
//
// The caller passes in all times, in monotonic milliseconds.

import { counterOf } from '@tskeeper/protocol/basics'
import type { QuorumVerifier } from '../membership/quorum-verifier.ts'
import { isArchive } from '../membership/server-line.ts'

/** The part of `Leader` that `ServerJoinTimes` needs. */
interface JoinedLeader<Link> {
  readonly lastSeen: QuorumVerifier
  isReporting(link: Link): boolean
}

const NEVER = Number.POSITIVE_INFINITY
const LOGGED_TIMEOUT_MS_MAX = 2 ** 31 - 1

export class ServerJoinTimes<Link extends object> {
  private readonly localId: number
  private readonly leader: JoinedLeader<Link>
  private readonly tracedIds: () => Iterable<number>
  /** The latest link of each server and its join time, by server id. */
  private readonly joins = new Map<number, { readonly link: Link; readonly atMs: number }>()

  /** `tracedIds` returns every server id that the caller knows of, because a non-member can also follow and serve clients. */
  constructor(localId: number, leader: JoinedLeader<Link>, tracedIds: () => Iterable<number>) {
    this.localId = localId
    this.leader = leader
    this.tracedIds = tracedIds
  }

  /** The server has shown that it reports all further session activity over this link. Only the first call for a link counts. */
  joined(serverId: number, link: Link, nowMs: number): void {
    if (this.joins.get(serverId)?.link !== link) this.joins.set(serverId, { link, atMs: nowMs })
  }

  /**
   * The latest join time among the servers that may have served a session owned by server `ownerId`, or Infinity if one of them has not
   * joined. `ownerId` is null if the owner is unknown.
   */
  lastJoinMs(ownerId: number | null): number {
    if (this.isReconfigured) return NEVER
    const { lastSeen } = this.leader
    const { voters } = lastSeen
    // Skip archive observers, because they serve no clients.
    const observers = [...lastSeen.observers].filter((id) => !isArchive(lastSeen.member(id)))
    let lastMs = Number.NEGATIVE_INFINITY
    for (const ids of [voters, observers, this.joins.keys(), [ownerId ?? this.localId], this.tracedIds()]) {
      for (const id of ids) {
        // Also wait for every non-voter, because the owner may have been its observer master (rule `await-observers`).
        const isAwaited = ownerId === null || id === ownerId || !voters.has(id)
        if (isAwaited && id !== this.localId) lastMs = Math.max(lastMs, this.joinMs(id))
        if (lastMs === NEVER) return NEVER
      }
    }
    return lastMs
  }

  /**
   * The timeout to log for a session that moves to `serverId`. For a non-member it is a third longer, because the next leader may not know
   * of that server (rule `third-in-log`).
   */
  timeoutToLog(serverId: number, timeoutMs: number): number {
    if (this.isReconfigured || this.leader.lastSeen.member(serverId) !== null) return timeoutMs
    return Math.min(timeoutMs + Math.ceil(timeoutMs / 3), LOGGED_TIMEOUT_MS_MAX)
  }

  /**
   * Whether a reconfig created the configuration; the version is then the reconfig's zxid. A removed server may still be running, and
   * nothing records its id (rule `await-removed`).
   */
  private get isReconfigured(): boolean {
    return counterOf(this.leader.lastSeen.version) !== 0
  }

  /**
   * The join time, or Infinity if the server no longer reports session activity. A server keeps its session leases when it joins, and may
   * have been partitioned right afterwards (rule `still-reporting`).
   */
  private joinMs(serverId: number): number {
    const join = this.joins.get(serverId)
    return join !== undefined && this.leader.isReporting(join.link) ? join.atMs : NEVER
  }
}
