// Keeps ensembles apart where addresses are reused. A server at a member's address, or with a member's id, may belong to a neighbour.
//
// A member that was given another cluster's disk sees the same as a member among neighbours: servers with another cluster ID. So a member
// with transactions stays out of that cluster, however many of its voters' addresses the cluster has, and an operator decides (rule
// `other-id-stays-out`). A disk without transactions has nothing to keep, and gives up its ID instead.

import { type ClusterIdentity, type ElectionNotification, PeerState, RELATED_IDS_MAX } from '@tskeeper/protocol/server'
import { VoteZxidSentinel } from './disk-status.ts'
import type { Electorate } from './electorate.ts'
import type { Vote } from './vote.ts'

/**
 * - `same`: the peer has this server's cluster ID, or a transaction in common with it. An empty server goes by its voters' IDs;
 * - `unknown`: one of the two has no cluster ID, or the peer sends none;
 * - `foreign`: the peer belongs to another cluster.
 */
export type ClusterRelation = 'same' | 'unknown' | 'foreign'

/** Answers further apart than this form no quorum, because the addresses may have changed hands in between. */
const ANSWER_LIFETIME_MS = 3000
/** How long an empty server waits for further voters, before it takes the list of those that have answered. */
const OTHER_ANSWERS_MS = 1000

/** The present state of the guarded server. */
export interface GuardedServer {
  readonly serverId: number
  clusterId(): number
  hasTransactions(): boolean
  election(): { readonly electorate: Electorate; readonly selfVote: Vote; partner(): number | null }
}

/** Where a notification comes from. */
export interface NotificationOrigin {
  /** The id that the link stands for. */
  readonly serverId: number
  /** This server has opened the connection, to an address that its list has for that id. */
  readonly isDialled: boolean
}

/** A voter's last word that it serves. */
interface ServiceReport {
  readonly leader: number
  readonly epoch: number
  readonly atMs: number
  /** Its member list has no address in common with this server's. */
  readonly isListDisjoint: boolean
}

/** What is known of other cluster IDs. It holds only while this server's disk has `storedId`. */
interface Findings {
  readonly storedId: number
  /** The ID that this server goes by: `storedId`, or 0 from when it gives that up until it serves. */
  clusterId: number
  relatedIds: readonly number[]
}

export class NeighbourGuard {
  private readonly server: GuardedServer
  private readonly reports = new Map<number, ServiceReport>()
  /** The cluster ID that last answered at each voter's address. */
  private readonly dialledIds = new Map<number, number>()
  /** 0 while this server does not serve. */
  private servingEpoch = 0
  /** The voters that have shown this server's cluster ID since its last role. */
  private readonly identifiedIds = new Set<number>()
  /** The last notification of each voter that has answered since this server last served, unless the voter was foreign. */
  private readonly lastWords = new Map<number, ElectionNotification>()
  private hasServed = false
  private firstAnswerMs = Number.POSITIVE_INFINITY
  private lastFindings: Findings | null = null

  constructor(server: GuardedServer) {
    this.server = server
  }

  private get findings(): Findings {
    const storedId = this.server.clusterId()
    if (this.lastFindings?.storedId !== storedId) this.lastFindings = { storedId, clusterId: storedId, relatedIds: [] }
    return this.lastFindings
  }

  private get isEmpty(): boolean {
    return this.findings.clusterId === 0 && !this.server.hasTransactions()
  }

  get identity(): ClusterIdentity {
    const { clusterId, relatedIds } = this.findings
    const { serverId } = this.server
    const { servingEpoch, isEmpty } = this
    return { clusterId, serverId, recipientId: -1, servingEpoch, isEmpty, relatedIds, marks: [] }
  }

  relationTo(peer: ClusterIdentity | undefined): ClusterRelation {
    const { clusterId, relatedIds } = this.findings
    if (peer === undefined || peer.clusterId === 0) return 'unknown'
    if (clusterId === 0) return this.isEmpty && this.hasQuorumOfAddresses(peer.clusterId) ? 'same' : 'unknown'
    // Only the server with the longer log may be able to find the common transaction, so the word of either counts.
    const isRelated = relatedIds.includes(peer.clusterId) || peer.relatedIds.includes(clusterId)
    return peer.clusterId === clusterId || isRelated ? 'same' : 'foreign'
  }

  private hasQuorumOfAddresses(clusterId: number): boolean {
    const voters = [...this.dialledIds].flatMap(([id, answer]) => (answer === clusterId ? id : []))
    return this.server.election().electorate.committed.containsQuorum(new Set(voters))
  }

  /** False if this server may have been started with a wrong disk, although an oracle names it: its partner has another cluster ID. */
  get mayLeadAlone(): boolean {
    const { clusterId, relatedIds } = this.findings
    const partnersId = this.dialledIds.get(this.server.election().partner() ?? -1) ?? 0
    return this.hasServed || clusterId === 0 || [0, clusterId, ...relatedIds].includes(partnersId)
  }

  /** A server with `clusterId` has a transaction in common with this one. Two leaders have then each invented an ID for one cluster. */
  relate(clusterId: number): void {
    const { findings } = this
    if (!findings.relatedIds.includes(clusterId))
      findings.relatedIds = [...findings.relatedIds, clusterId].slice(-RELATED_IDS_MAX)
  }

  /** This server begins to serve. */
  synchronised(epoch: number): void {
    const { findings } = this
    this.servingEpoch = epoch
    this.hasServed = true
    this.lastWords.clear()
    findings.clusterId = findings.storedId
  }

  roleEnded(): void {
    this.identifiedIds.clear()
    this.servingEpoch = 0
  }

  /** Judges a notification. It is `misdirected` if either end is not the server that the other expects, as when members swap addresses. */
  heard(origin: NotificationOrigin, notification: ElectionNotification, nowMs: number): ClusterRelation | 'misdirected' {
    const { identity } = notification
    const isMisdirected = identity !== undefined && this.isMisdirected(origin, identity)
    if (!isMisdirected && this.server.election().electorate.voters.has(origin.serverId)) this.record(origin, notification, nowMs)
    const relation = this.isUninvited(notification) ? 'foreign' : this.relationTo(identity)
    return isMisdirected && relation !== 'foreign' ? 'misdirected' : relation
  }

  private isMisdirected(origin: NotificationOrigin, { serverId, recipientId }: ClusterIdentity): boolean {
    return serverId !== origin.serverId || (recipientId >= 0 && recipientId !== this.server.serverId)
  }

  /**
   * Whether this server has no cluster ID, and a cluster with entirely other addresses calls it. Its votes would make a new ensemble wait
   * for data, and could elect a restored or migrated member. Members may spell their addresses differently, so that cluster is accepted
   * once this server has reached it by its own list.
   */
  private isUninvited({ identity, config }: ElectionNotification): boolean {
    const { server, findings } = this
    if (identity === undefined || identity.clusterId === 0 || findings.clusterId !== 0) return false
    return ![...this.dialledIds.values()].includes(identity.clusterId) && server.election().electorate.isDisjointFrom(config)
  }

  private record({ serverId, isDialled }: NotificationOrigin, notification: ElectionNotification, nowMs: number): void {
    const { reports } = this
    if (isDialled && this.relationTo(notification.identity) === 'foreign' && this.mayGiveUpIdFor(notification))
      this.findings.clusterId = 0
    const relation = this.relationTo(notification.identity)
    const clusterId = notification.identity?.clusterId ?? 0
    if (isDialled && clusterId !== 0) this.firstAnswerMs = Math.min(this.firstAnswerMs, nowMs)
    if (isDialled) this.dialledIds.set(serverId, clusterId)
    else if (relation === 'foreign') return
    if (relation === 'same') this.identifiedIds.add(serverId)
    if (relation === 'foreign' || this.servingEpoch !== 0) this.lastWords.delete(serverId)
    else this.lastWords.set(serverId, notification)
    reports.delete(serverId)
    const epoch = servingEpochIn(notification)
    if (epoch <= 0 || relation === 'foreign') return
    const isListDisjoint = this.server.election().electorate.isDisjointFrom(notification.config)
    reports.set(serverId, { leader: notification.leader, epoch, atMs: nowMs, isListDisjoint })
  }

  /**
   * Whether this disk has nothing to lose to the cluster of this vote, like one that has stored the ID of a first leader which then
   * failed. A server that serves, or has a later epoch, keeps its ID even without transactions: it would otherwise lead the other
   * server and replace its data, as when two new servers have started before a standalone one.
   */
  private mayGiveUpIdFor({ peerEpoch }: Vote): boolean {
    const { selfVote } = this.server.election()
    const hasData = this.server.hasTransactions() || selfVote.zxid === VoteZxidSentinel.incomplete
    return !hasData && this.servingEpoch === 0 && selfVote.peerEpoch <= peerEpoch
  }

  /** Whether a quorum of the other voters has said that it serves under this leader, at about the time at which the leader said so. */
  private isConfirmed({ leader, peerEpoch }: Vote): boolean {
    const sinceMs = (this.reports.get(leader)?.atMs ?? 0) - ANSWER_LIFETIME_MS
    const voters = new Set<number>()
    for (const [id, report] of this.reports)
      if (id !== this.server.serverId && report.leader === leader && report.epoch === peerEpoch && report.atMs >= sinceMs)
        voters.add(id)
    return this.server.election().electorate.committed.containsQuorum(voters)
  }

  /**
   * Whether a newer list in this peer's vote may be stored. An empty server cannot tell its cluster from a neighbour with the same host
   * names, so it believes most of its voters. It may be wrong all the same, so members with data do not believe it.
   */
  trustsListOf(peer: ClusterIdentity | undefined, nowMs: number): boolean {
    if (!this.isEmpty) return peer?.isEmpty !== true || !this.server.hasTransactions()
    if (peer === undefined || peer.clusterId === 0) return true
    const others = [...this.server.election().electorate.voters].filter((id) => id !== this.server.serverId)
    const answers = others.flatMap((id) => this.dialledIds.get(id) || [])
    const count = answers.filter((clusterId) => clusterId === peer.clusterId).length
    return 2 * count > (nowMs - this.firstAnswerMs < OTHER_ANSWERS_MS ? others.length : answers.length)
  }

  /** The voters with which this server cannot agree on a list, because only the empty one of the two has the newer version. */
  get listDisputes(): number[] {
    const { electorate } = this.server.election()
    const isDisputed = ({ identity, config }: ElectionNotification): boolean =>
      this.isEmpty
        ? identity?.isEmpty === false && electorate.isOlder(config)
        : identity?.isEmpty === true && this.server.hasTransactions() && electorate.newerIn(config) !== null
    return [...this.lastWords].flatMap(([id, word]) => (isDisputed(word) ? id : [])).toSorted((one, other) => one - other)
  }

  /** Why a leader or an observer master must close the link of this learner before it changes anything, or null. */
  whyLearnerRefused(learner: ClusterIdentity | undefined): string | null {
    if (this.relationTo(learner) !== 'foreign') return null
    return `it belongs to another ensemble, with the cluster ID ${learner?.clusterId}`
  }

  /**
   * Why a learner must leave the leader that has sent this LEADERINFO, or null. `elected` is the outcome of its election, if any.
   * Apache's leaders send no identity. The first leader of a new ensemble has not stored its ID yet, so only its `historyId` has it.
   */
  whyLeaderRefused(
    leader: { readonly identity?: ClusterIdentity; readonly historyId?: number } | null,
    epoch: number,
    elected: Vote | null,
  ): string | null {
    const { server } = this
    const relation = this.relationTo(leader?.identity)
    if (relation === 'same') return null
    if (relation === 'foreign') return foreignLeaderText(leader?.identity?.clusterId)
    if (!server.hasTransactions()) return null
    const announcedId = leader?.historyId ?? 0
    if (announcedId !== 0 && server.clusterId() !== 0)
      return announcedId === server.clusterId() ? null : foreignLeaderText(announcedId)
    // A stale name can lead elsewhere than the link that the winner has opened. An observer's master is another server anyway.
    if (server.election().electorate.role === 'participant' && this.identifiedIds.has(elected?.leader ?? -1))
      return `the quorum port of server ${elected?.leader} does not have the cluster ID of its votes, so it may belong to another ensemble`
    // Rule `quorum-before-join`: a quorum of the other voters must confirm a leader that already serves with entirely other addresses.
    // A missing ID alone is no sign of a neighbour: during a migration, this server may have to complete the quorum.
    if (elected === null || epoch > elected.peerEpoch || elected.leader === server.election().partner()) return null
    if (this.reports.get(elected.leader)?.isListDisjoint === false) return null
    if (this.isConfirmed(elected)) return null
    return `no quorum of the other voters serves under server ${elected.leader}, so it may belong to another ensemble`
  }
}

function foreignLeaderText(clusterId: number | undefined): string {
  return `the leader belongs to another ensemble, with the cluster ID ${clusterId}`
}

/**
 * A vote does not show that its sender serves: the sender may just have decided for a stranger (rule `votes-prove-nothing`). But a server
 * that sends no identity tells nothing more.
 */
function servingEpochIn({ identity, state, peerEpoch }: ElectionNotification): number {
  return identity?.servingEpoch ?? (state === PeerState.following || state === PeerState.leading ? peerEpoch : 0)
}
