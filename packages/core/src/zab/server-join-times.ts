// A leader's record of when each server began to report its sessions. A server without a leader answers while its leases last, and
// those answers may never be reported. They all precede its join, so one timeout after the last join no client trusts any of them.
// That is often sooner than the extra third (the rule `all-joined` of models/sessions.pml):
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

  /** A server can follow and serve without being a member. `tracedIds` names all servers of which the caller has any trace. */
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
   * The time of the last join among the servers that may have answered a session of `ownerId`, or Infinity if one is missing. Null
   * stands for an unknown owner.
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
        // The rule `await-observers`: any server without a vote may have had the owner as its observer master.
        const isAwaited = ownerId === null || id === ownerId || !voters.has(id)
        if (isAwaited && id !== this.localId) lastMs = Math.max(lastMs, this.joinMs(id))
        if (lastMs === NEVER) return NEVER
      }
    }
    return lastMs
  }

  /**
   * The timeout to log for a session that moves to this server. The rule `third-in-log`: the next leader may have no trace of a server
   * that is not a member, so the record includes the extra third.
   */
  timeoutToLog(serverId: number, timeoutMs: number): number {
    if (this.isReconfigured || this.leader.lastSeen.member(serverId) !== null) return timeoutMs
    return Math.min(timeoutMs + Math.ceil(timeoutMs / 3), LOGGED_TIMEOUT_MS_MAX)
  }

  /**
   * Whether a reconfig created the configuration (its zxid is the version). Rule `await-removed`: nothing records which server it removed,
   * and that server may still run.
   */
  private get isReconfigured(): boolean {
    return counterOf(this.leader.lastSeen.version) !== 0
  }

  /**
   * The join time, or Infinity if the server no longer reports. Rule `still-reporting`: a server keeps its leases when it joins, and may
   * have been partitioned right afterwards.
   */
  private joinMs(serverId: number): number {
    const join = this.joins.get(serverId)
    return join !== undefined && this.leader.isReporting(join.link) ? join.atMs : NEVER
  }
}
