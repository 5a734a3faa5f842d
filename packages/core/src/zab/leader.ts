import { assert, bareHexText, counterOf, EPOCH_MAX, epochOf, epochStart, hexText, isEpochStart } from '@tskeeper/protocol/basics'
import {
  type ByteReader,
  DecodeError,
  EPOCH_ALREADY_ACKED,
  QuorumPacketType,
  quorumPacketName,
  readLearnerInfoData,
} from '@tskeeper/protocol/server'
import { AckEpochZxidSentinel } from '../election/disk-status.ts'
import { FINALIZE_WAIT_MAX_MS } from '../election/fast-leader-election.ts'
import { replacedDiskRejection } from '../membership/member-replacements.ts'
import { QuorumTracker } from '../membership/quorum-tracker.ts'
import { makeQuorumVerifier, type QuorumVerifier } from '../membership/quorum-verifier.ts'
import { IMPORTED_EPOCH_MAX } from '../membership/reconfig.ts'
import { serverNames } from '../membership/server-names.ts'
import { mayBeginEpochAlone } from '../membership/two-voter-oracle.ts'
import { Broadcast } from './broadcast.ts'
import { designateLeader } from './designated-leader.ts'
import { EpochAckDiskTracker } from './epoch-ack-disk-tracker.ts'
import { type AckEpochHistory, type LearnerHistory, readLearnerHistory } from './history-comparison.ts'
import type { LeaderConfigs, LeaderEffects, LeaderOptions } from './leader-effects.ts'
import { LearnerLinks } from './learner-links.ts'
import type { LearnerPhase, LearnerState } from './learner-state.ts'
import type { LearnerSyncKind } from './learner-sync.ts'
import { createNoOpEffects } from './no-op-effects.ts'
import { isRollCall, packetReaderOf, rollCallAt, timeOfRollCall } from './packet-data.ts'
import { ReachableVoters } from './reachable-voters.ts'
import { ReplacedDiskFence } from './replaced-disk-fence.ts'
import { unskippedEpochForForeignDisk } from './restore-epoch-rules.ts'

/**
 * The phases of a leader. It waits three times for a quorum: to report its epochs, to accept the new epoch, and to acknowledge
 * NEWLEADER. Then it leads until its role is over.
 */
export type LeaderPhase = 'epoch' | 'promises' | 'newLeader' | 'leading' | 'over'

/** A moment in the leader's epoch: a confirmation round, and the last proposal. */
export interface BroadcastCheckpoint {
  readonly round: number
  readonly zxid: number
}

/** A serving leader reports a replaced disk's wait after this many heartbeats. A normal wait is much shorter. */
const FENCE_REPORT_BEATS = 3
/** The minimum wait for a follower's ACKEPOCH. The follower must fsync first, however short `tickTime` is. */
const ACK_EPOCH_WAIT_MIN_MS = 2000

/**
 * The leader of one epoch, from the end of the election until it loses its quorum. It makes the decisions; the server does the I/O.
 *
 * The class is long because it is one state machine: nearly every input has another meaning in each phase, and each phase begins with the
 * results of the last one. Parts that do not depend on the phase have their own files: the transactions of a leader (`broadcast.ts`), and
 * the learners with their states (`learner-links.ts`, `learner-state.ts`).
 *
 * `Link` is the server's type for a connection with a learner; the leader only distinguishes links. It counts time in heartbeats of half a
 * tick, so it does not take a pause of its own process for silence of its learners.
 */
export class Leader<Link extends object> {
  /**
   * The cluster ID of a learner whose log may match this leader's, or 0. This leader has no cluster ID if its previous leader failed before
   * UPTODATE. If it generated a new one, it would treat the absent members as belonging to another cluster.
   */
  learnersClusterId = 0
  private readonly options: LeaderOptions
  private effects: LeaderEffects<Link>
  private readonly learners: LearnerLinks<Link>
  private readonly voters: ReachableVoters<Link>
  private readonly configs: LeaderConfigs
  private readonly disks: EpochAckDiskTracker
  private readonly fence: ReplacedDiskFence
  private state: LeaderPhase = 'epoch'
  /** Until the epoch is decided: the largest epoch that a voter has reported, plus one. Afterwards: the decided epoch. */
  private proposedEpoch = -1
  /**
   * The voters that have completed the current phase. Depending on the phase, they have reported their epochs, accepted the new epoch,
   * or acknowledged NEWLEADER.
   */
  private quorum: QuorumTracker
  /** Heartbeats since the leader began to wait for the current quorum, or since a synchronisation last made progress. */
  private phaseBeats = 0
  /** Null until a quorum has acknowledged NEWLEADER. */
  private broadcast: Broadcast<Link> | null = null
  /** The confirmation round of the last heartbeat or `pingAll`, which observers answer too. */
  private commonRound = 0
  private anonymousSid = 0
  private greetingCount = 0
  /** The voters with empty disks that should connect before the leader decides its epoch. */
  private expected: readonly number[] = []
  /** The committed configuration as of the last heartbeat, and how many more heartbeats members get to write it to disk. */
  private storing: { readonly config: QuorumVerifier; beats: number }

  constructor(options: LeaderOptions, effects: LeaderEffects<Link>) {
    this.options = options
    this.effects = effects
    this.configs = { committed: options.committed, lastSeen: options.lastSeen }
    this.storing = { config: options.committed, beats: 0 }
    this.learners = new LearnerLinks(options, effects)
    this.voters = new ReachableVoters(options.sid, this.configs, this.learners)
    this.quorum = this.newQuorum()
    this.disks = new EpochAckDiskTracker(options)
    this.fence = new ReplacedDiskFence(options.sid)
  }

  // State that the server's leader role reads.

  get phase(): LeaderPhase {
    return this.state
  }

  /** The epoch after it is decided, -1 before. */
  get epoch(): number {
    return this.state === 'epoch' ? -1 : this.proposedEpoch
  }

  /** Voters and other followers, which get PROPOSAL and COMMIT. */
  get forwarding(): readonly Link[] {
    return this.learners.forwarding
  }

  /** Observers, which get INFORM. */
  get observing(): readonly Link[] {
    return this.learners.observing
  }

  get committed(): QuorumVerifier {
    return this.configs.committed
  }

  get lastSeen(): QuorumVerifier {
    return this.configs.lastSeen
  }

  get lastCommitted(): number {
    return this.broadcast?.lastCommitted ?? -1
  }

  get lastProposed(): number {
    return this.broadcast?.lastProposed ?? -1
  }

  /** The number of the latest confirmation round, which PINGs carry. */
  get round(): number {
    return this.broadcast?.round ?? 0
  }

  /** Syncs that wait for commits or for a confirmation. */
  get pendingSyncCount(): number {
    return this.broadcast?.pendingSyncCount ?? 0
  }

  /** A description for operators of what this leader is waiting for, or null if it serves. */
  get waitReason(): string | null {
    if (this.state === 'leading' || this.state === 'over') return null
    if (this.disks.with('diverged').size > 0) {
      return `a majority for one of two histories: that of this server contradicts that of ${serverNames(this.disks.with('diverged'))}`
    }
    const fenced = this.sidsIn('fenced')
    if (fenced.length > 0)
      return (
        `${serverNames(this.awaitedVoters)}, since the disk of ${serverNames(fenced)} is new or from elsewhere, and gets its data only when a quorum serves without it or all other voters have answered. ` +
        'Start absent members, and repair or restart those that cannot finish synchronising'
      )
    const missing = this.voters.missing(this.quorum.acks)
    return this.quorum.hasAllQuorums() ? this.disks.explain(missing) : missing
  }

  /** Whether members may still be storing a new configuration. They pause their logs meanwhile, so even healthy disks acknowledge late. */
  private get isConfigFresh(): boolean {
    return this.storing.beats > 0
  }

  /** The interval in milliseconds at which the server must call `heartbeat`. */
  get heartbeatMs(): number {
    return this.options.tickTimeMs / 2
  }

  /** The server at the other end; null while it is unknown. */
  sidOf(link: Link): number | null {
    return this.learners.get(link)?.sid ?? null
  }

  /** Whether the link's learner has finished synchronising and is in the broadcast phase. */
  isInBroadcast(link: Link): boolean {
    return this.learners.get(link)?.phase === 'broadcast'
  }

  /** Returns true if the link is open, and its learner has not missed a heartbeat. */
  isHeard(link: Link): boolean {
    return this.learners.get(link)?.isHeard === true
  }

  /**
   * Whether the learner's session reports are current: it answers each heartbeat's PING before the next heartbeat. Other packets prove
   * nothing: on a slow link, writes and old PINGs keep arriving while newer session reports wait behind them. After a late answer, the
   * learner must be on time for a whole tick, because its first reports after a pause omit the latest activity on its I/O threads.
   */
  isReporting(link: Link): boolean {
    const learner = this.learners.get(link)
    return learner !== undefined && learner.beatsSinceGap > 2
  }

  /** This server and its active learners. */
  syncedSids(): Set<number> {
    return this.voters.syncedSids()
  }

  /**
   * The connected learners that are not in the broadcast phase yet. They may be silent for a long time, for example while loading
   * a snapshot.
   */
  synchronisingSids(): number[] {
    return [...this.learners].flatMap(([, { sid, phase }]) => (sid === null || phase === 'broadcast' ? [] : [sid]))
  }

  /** The learners that wait only because this server is storing its epoch. */
  get awaitingDisk(): Link[] {
    if (this.state === 'epoch' || this.isEpochStored) return []
    return [...this.learners].flatMap(([link, learner]) => (learner.owesPackets ? [] : [link]))
  }

  /** Whether this server is still gathering its quorum, and the voter `sid` is not connected. */
  awaitsVoter(sid: number): boolean {
    return this.broadcast === null && this.configs.committed.voters.has(sid) && !this.synchronisingSids().includes(sid)
  }

  /** Whether the joining servers can still establish the epoch. False if too few of them have disks that count towards a quorum. */
  get isQuorumJoining(): boolean {
    if (this.state === 'epoch') return false
    if (this.state === 'promises' && [...this.learners].every(([, { phase }]) => phase === 'quorum')) return false
    // Count earlier ACKs of NEWLEADER too: a follower that waits for a slower one disconnects after `syncLimit`, but its ACK stays valid.
    const acknowledged = this.state === 'newLeader' ? this.quorum.acks : []
    const joining = new Set([this.options.sid, ...acknowledged, ...this.synchronisingSids()])
    const { committed } = this.configs
    const counted = [...joining].filter((sid) => this.isFounding || this.disks.areNewDisksApproved || !this.isFenced(sid))
    return committed.containsQuorum(new Set(counted)) || [...committed.voters].every((sid) => joining.has(sid))
  }

  /**
   * Whether this server leads and has heard from a quorum very recently. It can keep leading for a while after this becomes
   * false.
   */
  get isQuorumResponsive(): boolean {
    return this.state === 'leading' && this.voters.isQuorumResponsive()
  }

  /** Whether a quorum of the configuration `next` is connected, which is required before proposing it. */
  isQuorumSynced(next: QuorumVerifier, countsSelf = true): boolean {
    return this.voters.isQuorumSynced(next, countsSelf)
  }

  // Events that the server's leader role passes in.

  /** The quorum port is bound; the database is loaded and its snapshot written. */
  start(): void {
    this.considerEpoch(this.options.sid, this.options.acceptedEpoch)
  }

  /**
   * Makes the leader wait for the voters that reported empty disks in the election. Call it before `start`. If it returns true, call
   * `stopExpectingEmptyDisks` after `EMPTY_DISK_WAIT_MS`.
   */
  expectEmptyDisks(sids: readonly number[]): boolean {
    if (this.disks.hasHistory) this.expected = sids
    return this.expected.length > 0
  }

  stopExpectingEmptyDisks(): void {
    this.expected = []
    if (this.state === 'epoch') this.start()
  }

  /** The role has ended. All effects stop, including those of the current input, except that links are still closed and counted. */
  stop(): void {
    this.effects = createNoOpEffects({
      queryOracle: () => false,
      adoptedEpochOf: () => -1,
      localHistory: this.effects.localHistory,
    })
    this.broadcast?.redirect(this.effects)
  }

  /** The epoch of the last `persistAcceptedEpoch` or `persistCurrentEpoch` is durable. */
  epochStored(): void {
    if (this.state === 'promises') return this.announceEpoch()
    this.admitLearners()
    this.countNewLeader(this.options.sid)
  }

  /** A learner has connected. */
  linkOpened(link: Link): void {
    if (this.state === 'over') return
    this.learners.open(link, this.voters.tick + this.options.initLimitTicks + this.options.syncLimitTicks)
  }

  /** The connection has ended. The learner's acknowledgements still count, because the transactions remain on its disk. */
  linkClosed(link: Link): void {
    this.learners.forget(link)
  }

  /** Whether this leader is waiting for a quorum in a state that `approveNewDisks` could unblock. */
  get awaitsApproval(): boolean {
    return (
      this.state === 'promises' ||
      (this.state === 'newLeader' && (this.fence.waiting.size > 0 || this.isFenced(this.options.sid)))
    )
  }

  /** Whether a quorum has accepted the epoch, but too few of its members have trusted disks. */
  get needsAbsentVoter(): boolean {
    return this.awaitsApproval && (this.state === 'newLeader' || this.quorum.hasAllQuorums())
  }

  /** An operator has allowed members with new disks to count towards the quorum, although a member that has data is absent. */
  approveNewDisks(): void {
    this.disks.areNewDisksApproved = true
    if (this.state === 'promises') this.checkPromises()
    else this.checkNewLeader()
  }

  /**
   * Handles a packet whose data is `bytes[start, end)`, which may be empty. Of several consecutive ACKs, passing the last one is enough.
   * Returns true if the caller must handle the packet itself: a REQUEST, REVALIDATE or PING.
   */
  packet(link: Link, type: number, zxid: number, bytes: Uint8Array, start: number, end: number): boolean {
    const learner = this.learners.get(link)
    if (learner === undefined) return false
    learner.silentBeats = 0
    if (learner.phase === 'broadcast') return this.livePacket(learner, type, zxid)
    try {
      this.handshakePacket(link, learner, type, zxid, bytes, start, end)
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error
      this.close(link, `its ${quorumPacketName(type)} cannot be read: ${error.message}`)
    }
    return false
  }

  /** Call before synchronising a learner. If too many synchronisations of this kind are running, closes the link and returns false. */
  beginSync(link: Link, kind: LearnerSyncKind): boolean {
    if (this.learners.takeSlot(link, kind)) return true
    const limit = this.learners.slotLimit(kind)
    this.close(link, `${limit} learners are being synchronised already: the observer must try again later`)
    return false
  }

  /** Call when part of the synchronisation data has been sent. Keeps the learner from timing out. */
  progressed(link: Link): void {
    this.learners.progressed(link)
    // After a restore every member needs a full snapshot. That can be slow, so each part that is sent restarts the timeout.
    if (this.state === 'newLeader' && this.learners.get(link)?.isObserver === false) this.phaseBeats = 0
  }

  /** Closes the link. The server calls this when a learner's synchronisation has failed. */
  close(link: Link, reason: string): void {
    this.learners.close(link, reason)
  }

  /**
   * All missing transactions are queued, including those that were committed while a snapshot was sent. NEWLEADER follows, and live packets
   * from now on.
   */
  syncQueued(link: Link): void {
    if (!this.learners.startForwarding(link)) return
    // The learner's ACK of NEWLEADER will cover all that is committed now.
    this.learners.get(link)?.acknowledged(Math.max(this.lastCommitted, epochStart(this.proposedEpoch)))
    this.learners.get(link)?.prompted(this.greetingCount)
    // Before the epoch is established, NEWLEADER carries the last proposed configuration, and the quorum for NEWLEADER commits
    // it. Afterwards, that configuration may belong to an uncommitted transaction. A late learner therefore gets the committed
    // one.
    const config = this.state === 'leading' ? this.configs.committed : this.configs.lastSeen
    this.effects.sendNewLeader(link, epochStart(this.proposedEpoch), config)
  }

  /** The transactions up to `lastZxid` are proposed; none is a reconfiguration. To be called before their packets leave. */
  proposed(lastZxid: number): void {
    if (this.state === 'over') return
    this.begunBroadcast().proposed(lastZxid)
  }

  /** The reconfiguration `zxid` to `config` is proposed, in a batch of its own. To be called before its packets leave. */
  reconfigProposed(zxid: number, config: QuorumVerifier): void {
    if (this.state === 'over') return
    this.begunBroadcast().reconfigProposed(zxid, config)
  }

  /** This server's own log is synced up to `zxid`. */
  selfSynced(zxid: number): void {
    if (this.state !== 'leading') return
    this.broadcast?.acknowledge(this.options.sid, zxid)
    const partner = this.replacedPartner()
    if (partner !== null) this.broadcast?.acknowledge(partner, zxid)
    this.openFence()
  }

  /**
   * Call when the local disk completes an operation; it has synced up to `syncedZxid`. Extends the followers' ACK timeout for proposals
   * that are neither synced here nor committed. Creating a log file takes many operations, so slow disks would otherwise cause an election.
   */
  diskResponded(syncedZxid: number, lastSyncMs: number): void {
    // A follower with an equally slow disk may have to finish an earlier sync first.
    const graceBeats = Math.min(Math.floor(lastSyncMs / this.heartbeatMs), this.options.syncLimitTicks * 2)
    for (const [, learner] of this.learners) learner.grantGraceAfter(Math.max(syncedZxid, this.lastCommitted), graceBeats)
  }

  /**
   * A sync from a learner, or from a client of this server if `link` is null. It follows the write `zxid`. The leader answers it when that
   * write is committed, and a quorum has confirmed that this server still leads.
   */
  syncRequested(link: Link | null, zxid: number): void {
    if (this.state === 'leading') this.broadcast?.syncRequested(link, zxid)
  }

  /**
   * A learner, or this server if `link` is null, needs proof that this server still leads. Returns the round that must be
   * confirmed first, or 0 if none is needed.
   */
  requestRound(link: Link | null): number {
    return this.begunBroadcast().requestRound(link)
  }

  /** Pings the learners to confirm that this server still leads. Call it in response to the effect `roundDue`. */
  beginRound(): void {
    if (this.state !== 'leading') return
    if (this.broadcast?.beginRound() !== true) return
    for (const [link, { phase, isObserver }] of this.learners) {
      if (phase === 'broadcast' && (!isObserver || this.round === this.commonRound)) this.effects.sendPing(link, this.round)
    }
    this.ackRoundLocally()
  }

  /** Asks every learner for an answer. Returns the checkpoint for `hasReached`. */
  pingAll(): BroadcastCheckpoint {
    this.commonRound = this.requestRound(null)
    return { round: this.commonRound, zxid: this.lastProposed }
  }

  /** Whether the learner has handled all packets sent before the checkpoint. A follower must also have acknowledged the proposals. */
  hasReached(link: Link, { round, zxid }: BroadcastCheckpoint): boolean {
    const learner = this.learners.get(link)
    return learner !== undefined && learner.ackedRound >= round && (learner.isObserver || learner.ackedZxid >= zxid)
  }

  /** Half a tick has passed. */
  heartbeat(): void {
    if (this.state === 'over') return
    if (this.storing.config === this.committed) this.storing.beats--
    else
      this.storing = {
        config: this.committed,
        beats: counterOf(this.committed.version) > 0 ? this.options.syncLimitTicks * 2 : 0,
      }
    // A new round distinguishes the answers to this heartbeat from older ones: see `isReporting`.
    this.commonRound = this.broadcast?.nextRound() ?? 0
    for (const [link, learner] of this.learners) this.beatLearner(link, learner)
    this.beatPartner()
    this.openFence()
    this.requestProof()
    if (this.state !== 'leading') {
      this.beatPhase()
      return
    }
    // Recheck the confirmation round, because the membership may have changed since it began.
    this.ackRoundLocally()
    this.beatQuorum()
  }

  // The discovery phase: agreeing on a new epoch with the learners.

  private handshakePacket(
    link: Link,
    learner: LearnerState,
    type: number,
    zxid: number,
    bytes: Uint8Array,
    start: number,
    end: number,
  ): void {
    if (learner.phase === 'greeting') this.greeting(link, learner, type, zxid, packetReaderOf(bytes, start, end))
    else if (learner.phase === 'epochAck' && type === QuorumPacketType.ackEpoch)
      this.promised(link, learner, packetReaderOf(bytes, start, end), zxid)
    else if (learner.phase === 'newLeader' && type === QuorumPacketType.ack) this.newLeaderAcknowledged(link, learner, zxid)
    else if (learner.phase === 'starting' && type === QuorumPacketType.ack) this.acknowledgedBy(learner, zxid)
    else if (type === QuorumPacketType.ping && isRollCall(zxid)) this.rollCallAnswered(learner, zxid)
    else this.close(link, `it sent an unexpected ${quorumPacketName(type)} in the phase ${learner.phase}`)
  }

  private greeting(link: Link, learner: LearnerState, type: number, zxid: number, data: ByteReader): void {
    const isObserver = type === QuorumPacketType.observerInfo
    if (!isObserver && type !== QuorumPacketType.followerInfo) {
      this.close(link, `its first packet is ${quorumPacketName(type)}, which is neither followerInfo nor observerInfo`)
      return
    }
    const info = readLearnerInfoData(data)
    const refusal = this.options.neighbours?.whyLearnerRefused(info.identity) ?? null
    if (refusal !== null) return this.close(link, refusal)
    // This includes the proposed version. Once synchronised, a learner with a wrong file would announce it as committed, and be believed.
    if (info.configVersion > this.configs.committed.version) {
      this.close(
        link,
        `its configuration version ${bareHexText(info.configVersion)} is newer than this server's version ${bareHexText(this.configs.committed.version)}`,
      )
      return
    }
    const sid = info.serverId ?? --this.anonymousSid
    if (sid === this.options.sid) {
      // The leader would mistake this learner's acknowledgements for those of its own log.
      this.close(link, `it has the id of this server, ${sid}: one of the two servers has a wrong myid file`)
      return
    }
    // If this member was replaced, keep its older link until ACKEPOCH shows whether the old or the new machine is connecting. The old
    // machine must not disconnect the new one.
    if (this.diskZxidOf(sid) === 0) this.closeOlderLinkOf(sid, link)
    // Prefer the epoch in this packet, because the learner's last vote may not have arrived yet.
    const adoptedEpoch = info.hasAdoptedEpoch ? epochOf(zxid) : this.effects.adoptedEpochOf(sid)
    if (this.refusesPreRestoreDisk(link, sid, adoptedEpoch)) return
    learner.sid = sid
    learner.greetedAt = ++this.greetingCount
    learner.isObserver = isObserver
    learner.answersEarly = info.answersEarly === true
    learner.adoptedEpoch = info.hasAdoptedEpoch ? epochOf(zxid) : -1
    learner.phase = 'epoch'
    if (this.state === 'epoch') this.considerEpoch(sid, epochOf(zxid))
    else if (this.hasAcceptedLaterEpoch(sid, epochOf(zxid)) && !this.hasForeignDisk(sid, adoptedEpoch)) {
      this.resign(
        `server ${sid} has promised epoch ${epochOf(zxid)} and cannot follow in epoch ${this.proposedEpoch}: a later one begins`,
        // Pass 0 if the disk may be from another cluster: the next epoch must not exceed that disk's epoch. Also pass 0 for an implausibly
        // high epoch, so that an operator can still remove it.
        adoptedEpoch > this.proposedEpoch || epochOf(zxid) >= IMPORTED_EPOCH_MAX ? 0 : epochOf(zxid),
      )
    } else if (this.state !== 'promises' || this.isEpochStored) this.sendEpoch(link, learner)
  }

  /**
   * Whether a voter has accepted a later epoch, from a leader that then failed. The voter cannot follow in this epoch, so this
   * leader resigns to start a later one. That cannot repeat forever, because servers accept an epoch only after a quorum has
   * connected.
   */
  private hasAcceptedLaterEpoch(sid: number, acceptedEpoch: number): boolean {
    return acceptedEpoch > this.proposedEpoch && acceptedEpoch < EPOCH_MAX && this.configs.committed.voters.has(sid)
  }

  /**
   * Whether a voter's data comes from another cluster. A server adopts an epoch only after a quorum has accepted it, and every quorum
   * contains a follower of this leader. So a disk with a later epoch than this leader's cannot come from this ensemble. The leader sends
   * its epoch as usual, and the voter then disconnects.
   */
  private hasForeignDisk(sid: number, adoptedEpoch: number): boolean {
    if (this.state !== 'leading' || adoptedEpoch <= this.proposedEpoch) return false
    this.effects.reportForeignDisk(sid, adoptedEpoch, this.proposedEpoch)
    return true
  }

  /**
   * Refuses a learner whose disk is from an epoch that a restore has skipped. The leader announces an earlier epoch than the learner's,
   * which makes every learner disconnect, also Apache's. Returns true if the learner was refused.
   */
  private refusesPreRestoreDisk(link: Link, sid: number, adoptedEpoch: number): boolean {
    const { restore } = this.options
    const epoch = restore === undefined ? null : unskippedEpochForForeignDisk(restore, this.proposedEpoch, adoptedEpoch)
    if (epoch === null) return false
    this.effects.reportForeignDisk(sid, adoptedEpoch, this.proposedEpoch)
    this.effects.sendLeaderInfo(link, epochStart(epoch))
    return true
  }

  private diskZxidOf(sid: number): number {
    const { replacements, lastZxid } = this.options
    return replacements?.diskZxidOf(sid, this.configs.committed, Math.max(lastZxid, this.lastProposed)) ?? 0
  }

  /** Refuses a learner that runs on a replaced member's old disk (rule `replaced-disk-stays-out`). Returns true if it closed the link. */
  private refusesFormerDisk(link: Link, sid: number, history: AckEpochHistory): boolean {
    const reason = replacedDiskRejection(sid, { ...history, zxid: history.claim?.zxid ?? history.zxid }, this.diskZxidOf(sid))
    if (reason === null) this.closeOlderLinkOf(sid, link)
    else this.close(link, reason)
    return reason !== null
  }

  /** Closes the server's other links. A server that reconnects has abandoned them, even if this leader has not noticed yet. */
  private closeOlderLinkOf(sid: number, link: Link): void {
    for (const [other, learner] of this.learners) {
      if (learner.sid === sid && other !== link) this.close(other, `server ${sid} has connected again`)
    }
  }

  private considerEpoch(sid: number, acceptedEpoch: number): void {
    this.proposedEpoch = Math.max(this.proposedEpoch, acceptedEpoch + 1)
    this.quorum.addAck(sid)
    this.expected = this.expected.filter((other) => other !== sid)
    if (this.expected.length === 0 && this.quorum.acks.has(this.options.sid) && this.quorum.hasAllQuorums()) this.decideEpoch()
  }

  private decideEpoch(): void {
    const partner = this.absentPartner()
    if (partner !== null && !mayBeginEpochAlone(this.proposedEpoch, this.options.sid, partner)) this.proposedEpoch++
    const epoch = this.proposedEpoch
    if (epoch > EPOCH_MAX) {
      this.resign(`epoch ${epoch} is larger than ${EPOCH_MAX}, the largest that this server can work with`)
      return
    }
    assert(epoch > this.options.acceptedEpoch, 'a new epoch must be greater than the accepted epoch')
    this.enter('promises')
    this.effects.persistAcceptedEpoch(epoch)
  }

  /** Whether the leader's epoch for this phase is durable. Until then the leader does not count for the quorum, and learners wait. */
  private get isEpochStored(): boolean {
    return this.quorum.acks.has(this.options.sid)
  }

  private announceEpoch(): void {
    if (this.options.isReconfigEnabled && this.configs.committed.version === 0 && this.configs.lastSeen.version === 0) {
      this.configs.lastSeen = withVersion(this.configs.committed, epochStart(this.proposedEpoch))
      this.effects.adoptLastSeen(this.configs.lastSeen)
      this.quorum = this.newQuorum()
    }
    for (const [link, learner] of this.learners) if (learner.phase === 'epoch') this.sendEpoch(link, learner)
    this.countPromise(this.options.sid)
  }

  private sendEpoch(link: Link, learner: LearnerState): void {
    learner.phase = 'epochAck'
    learner.prompted(this.greetingCount)
    learner.silentBeats = 0
    this.effects.sendLeaderInfo(link, epochStart(this.proposedEpoch))
  }

  private promised(link: Link, learner: LearnerState, data: ByteReader, reportedZxid: number): void {
    const currentEpoch = data.readInt()
    const history = readLearnerHistory(reportedZxid, data, this.effects.localHistory)
    const { sid } = learner
    assert(sid !== null, 'a learner must have an id before it promises')
    if (this.refusesFormerDisk(link, sid, history)) return
    const lastZxid = history.zxid
    const isBeyondEpoch = this.isBeyondEpoch(lastZxid)
    learner.history = isBeyondEpoch ? { ...history, relation: 'other' } : history
    if (this.state !== 'leading' && history.relation === 'other') {
      this.refuseDivergedLearner(link, learner)
      return
    }
    if (this.state !== 'leading' && isBeyondEpoch)
      return this.resign(`server ${sid} has a transaction from another leader of epoch ${this.proposedEpoch}: a later one begins`)
    const mayVote = !learner.isObserver || this.configs.committed.voters.has(sid)
    const diskEpoch = currentEpoch === EPOCH_ALREADY_ACKED ? learner.adoptedEpoch : currentEpoch
    if (mayVote && this.fence.isReplaced(diskEpoch, { ...history, ...learner.history }))
      this.fence.hold(sid, learner.greetedAt, Math.max(this.lastProposed, epochStart(this.proposedEpoch)))
    else this.fence.waiting.delete(sid)
    learner.phase = 'quorum'
    if (this.state === 'promises' && this.isAhead(sid, currentEpoch, lastZxid))
      return this.refuseAhead(link, learner, currentEpoch)
    this.fence.answered(sid, learner.promptedAt)
    if (this.state === 'newLeader' && !this.isEpochStored) return
    if (this.state !== 'promises') {
      this.admitLearners()
      this.checkNewLeader()
    } else if (currentEpoch === EPOCH_ALREADY_ACKED) this.disks.record(sid, 'repeated')
    else if (lastZxid !== AckEpochZxidSentinel.uncounted) {
      this.disks.promised(sid, currentEpoch, history)
      this.countPromise(sid)
    }
  }

  /** Whether `lastZxid` is in this leader's epoch but was never proposed by it. Such a transaction belongs to a diverged history. */
  private isBeyondEpoch(lastZxid: number): boolean {
    return epochOf(lastZxid) === this.proposedEpoch && !isEpochStart(lastZxid) && lastZxid > this.lastProposed
  }

  /**
   * Refuses a learner whose history contradicts this leader's. Only a quorum can decide which history is the ensemble's. Until
   * then the leader must not synchronise such learners, because that would overwrite their data.
   */
  private refuseDivergedLearner(link: Link, learner: LearnerState): void {
    const { sid, isObserver } = learner
    this.close(link, 'its history contradicts that of this server, and no quorum has decided between the two yet')
    if (sid === null || isObserver) return
    this.disks.record(sid, 'diverged')
    if (!this.disks.isOutvoted(this.quorum.verifiers)) return
    this.effects.outvoted([...this.disks.with('diverged')])
    this.resign(`the history of this server contradicts that of the ensemble: ${serverNames(this.disks.with('diverged'))}`)
  }

  private refuseAhead(link: Link, learner: LearnerState, currentEpoch: number): void {
    const { sid, history } = learner
    this.close(link, `it is ahead of this leader: epoch ${currentEpoch}, last zxid ${hexText(history.zxid)}`)
    if (sid !== null && this.configs.committed.voters.has(sid)) this.disks.record(sid, 'ahead')
  }

  /**
   * Resigns if a quorum is impossible without a server that has newer data. A follower whose ACKEPOCH is over a tick late may have failed,
   * and is not counted.
   */
  private yieldLeadership(): void {
    const limitMs = Math.max(this.options.tickTimeMs, ACK_EPOCH_WAIT_MIN_MS) * (this.options.aheadBackoff ?? 1)
    const connectedSids = new Set([this.options.sid, ...this.quorum.acks])
    for (const [, { sid, owesPackets, silentBeats }] of this.learners)
      if (sid !== null && !(owesPackets && silentBeats * this.heartbeatMs > limitMs)) connectedSids.add(sid)
    if (!this.disks.mustYieldLeadership(this.quorum.verifiers, connectedSids)) return
    this.effects.yieldedLeadership?.()
    this.resign(`server ${Math.max(...this.disks.with('ahead'))}, which is ahead of this one, has to lead`)
  }

  /**
   * Whether a learner is ahead of this leader, and so may have the quorum's only copy of committed transactions.
   *
   * Within the same epoch, only voters of the committed configuration count. A voter of a proposed configuration can get
   * transactions without the old quorum, but only after it has activated that configuration. This leader refuses such a voter
   * anyway, because the voter's configuration is newer than its own. The same holds for a voter without weight, which a
   * proposed configuration may need, but which cannot lead instead.
   */
  private isAhead(sid: number, currentEpoch: number, lastZxid: number): boolean {
    const { options } = this
    if (currentEpoch !== options.currentEpoch) return currentEpoch > options.currentEpoch
    const { committed, lastSeen } = this.configs
    if (lastSeen.version > committed.version && committed.weightOf(sid) === 0) return false
    return lastZxid > options.lastZxid && committed.voters.has(sid)
  }

  private countPromise(sid: number): void {
    this.quorum.addAck(sid)
    this.checkPromises()
  }

  private checkPromises(): void {
    const { acks, verifiers } = this.quorum
    if (!this.isEpochStored || !this.quorum.hasAllQuorums() || !this.disks.isCovered(verifiers, acks)) return
    assert(this.state === 'promises', 'a leader must adopt its epoch only in the phase "promises"')
    // Restrict the root ACL if a learner's is restricted. This is safe before the first epoch, when no client has seen this server's tree.
    if (!this.disks.hasHistory && [...this.learners].some(([, { history }]) => history.firstRoot === 'closed'))
      this.effects.restrictRootAcl()
    this.enter('newLeader')
    this.effects.persistCurrentEpoch(this.proposedEpoch)
  }

  private enter(state: LeaderPhase): void {
    this.state = state
    this.quorum = this.newQuorum()
    this.phaseBeats = 0
  }

  /**
   * Every phase, not only the last, also needs a quorum of the proposed configuration. The members of that configuration may have
   * activated it without this server, and may have their own leader. If only the old members decided and accepted epochs, two
   * leaders could get the same epoch.
   */
  private newQuorum(): QuorumTracker {
    return new QuorumTracker(this.voters.verifiers)
  }

  // The synchronisation phase: bringing each learner up to date.

  /** Synchronises the learners that have accepted the epoch, unless they are fenced because of a replaced disk. */
  private admitLearners(): void {
    for (const [link, learner] of this.learners) {
      if (learner.phase !== 'quorum') continue
      if (this.fence.waiting.has(learner.sid ?? -1)) learner.phase = 'fenced'
      else this.beginSynchronisation(link, learner)
    }
    this.openFence()
    this.requestProof()
  }

  /** Whether this server has no history, and is gathering the first quorum of a new ensemble. */
  private get isFounding(): boolean {
    return !this.disks.hasHistory && this.state !== 'leading'
  }

  /** Whether the disk of a connected server, or this server's own, does not count for the quorum of NEWLEADER yet. */
  private isFenced(sid: number): boolean {
    if (sid !== this.options.sid) return this.fence.waiting.has(sid)
    // Rule own-disk-waits: this server's previous disk may have accepted a rival's epoch, too.
    return this.disks.isOwnDiskNew && this.fence.awaitedBy(sid, this.voters.verifiers).length > 0
  }

  /**
   * Asks for a proof that lifts the fence. A serving leader begins with a commit, which needs only a quorum, and puts its followers ahead
   * of a copied disk in the next election. But a new ensemble stays without transactions if all its voters are there to answer.
   */
  private requestProof(): void {
    if (this.fence.waiting.size === 0) return
    const fenced = [...this.learners].flatMap(([, learner]) => (learner.phase === 'fenced' ? learner : []))
    const waitedBeats = Math.max(0, ...fenced.map(({ silentBeats }) => silentBeats))
    const present = new Set([this.options.sid, ...this.sidsIn('fenced', 'broadcast')])
    const isUnwritten = !this.options.hasTransactions && isEpochStart(this.lastProposed)
    const prefersAnswers = isUnwritten && [...this.committed.voters].every((sid) => present.has(sid))
    if (this.state !== 'leading' || prefersAnswers || waitedBeats > 0) this.callRoll()
    // The first heartbeat may come at once, so only the second shows that answers are overdue.
    if (this.state !== 'leading' || (prefersAnswers && waitedBeats < 2)) return
    if ([...this.fence.waiting.values()].includes(this.lastProposed)) this.effects.proposeNoOp()
  }

  /** The voters whose answers a fenced disk still needs. */
  private get awaitedVoters(): Set<number> {
    return new Set(this.sidsIn('fenced').flatMap((sid) => this.fence.awaitedBy(sid, this.voters.verifiers)))
  }

  /** Asks the awaited voters again, unless a question since the last fenced server's arrival is on its way. */
  private callRoll(): void {
    const awaited = this.awaitedVoters
    for (const [link, learner] of this.learners) {
      if (!awaited.has(learner.sid ?? -1) || !learner.answersRollCall || learner.askedAt >= this.fence.lastArrival) continue
      learner.askedAt = this.greetingCount
      this.effects.sendPing(link, rollCallAt(this.greetingCount))
    }
  }

  private sidsIn(...phases: LearnerPhase[]): number[] {
    return [...this.learners].flatMap(([, { sid, phase }]) => (sid !== null && phases.includes(phase) ? [sid] : []))
  }

  /** Rechecks the fenced learners, which wait because their disks were replaced. Call it after each event that may end that wait. */
  private openFence(): void {
    const { fence } = this
    if (fence.waiting.size === 0) return
    // Forget fenced learners that have disconnected. Each starts a new wait with its next ACKEPOCH.
    const present = this.sidsIn('quorum', 'fenced')
    for (const sid of fence.waiting.keys()) if (!present.includes(sid)) fence.waiting.delete(sid)
    // Once leading, ignore the operator's approval: it must not apply to a disk that is lost months later.
    const isApproved = this.disks.areNewDisksApproved && this.state !== 'leading'
    for (const [link, learner] of this.learners) {
      const sid = learner.sid ?? -1
      const sinceZxid = learner.phase === 'fenced' ? fence.waiting.get(sid) : undefined
      if (sinceZxid === undefined) continue
      const { verifiers } = this.voters
      const isUnopposed = fence.awaitedBy(sid, verifiers).length === 0
      const isFirst = this.isFounding && fence.hasQuorumAnsweredSince(learner.greetedAt, verifiers)
      if (isApproved || isUnopposed || isFirst || this.broadcast?.hasQuorumAfter(sinceZxid))
        this.beginSynchronisation(link, learner)
    }
  }

  private rollCallAnswered({ sid }: LearnerState, zxid: number): void {
    if (sid !== null) this.fence.answered(sid, timeOfRollCall(zxid))
    this.openFence()
    this.checkNewLeader()
  }

  private beginSynchronisation(link: Link, learner: LearnerState): void {
    learner.phase = 'syncing'
    learner.silentBeats = 0
    // Discard the learner's earlier ACKs, because synchronisation may truncate those transactions. It must acknowledge them again.
    if (learner.sid !== null) this.broadcast?.retract(learner.sid)
    this.fence.waiting.delete(learner.sid ?? -1)
    this.recordClusterId(learner.history)
    this.effects.synchronise(link, learner.history)
  }

  private recordClusterId({ relation, zxid, clusterId = 0 }: LearnerHistory): void {
    const { lastZxid } = this.options
    if (relation === 'other' || clusterId === 0) return
    if (relation === 'same' || zxid === lastZxid) this.learnersClusterId = clusterId
    // Fall back to a lagging learner's cluster ID: after a snapshot, this leader lacks the transaction needed to compare their logs.
    else if (zxid >= 0 && zxid < lastZxid) this.learnersClusterId ||= clusterId
  }

  private newLeaderAcknowledged(link: Link, learner: LearnerState, zxid: number): void {
    if (zxid !== epochStart(this.proposedEpoch)) {
      this.acknowledgedBy(learner, zxid)
      return
    }
    this.learners.releaseSlot(learner)
    learner.phase = 'starting'
    if (learner.sid !== null) this.fence.answered(learner.sid, learner.promptedAt)
    if (!learner.isObserver && this.lastProposed > this.lastCommitted) learner.sent(this.lastProposed)
    if (this.state === 'leading') this.startLearner(link, learner)
    this.openFence()
    if (learner.sid !== null && this.state !== 'leading') this.countNewLeader(learner.sid)
  }

  private countNewLeader(sid: number): void {
    this.quorum.addAck(sid)
    this.checkNewLeader()
  }

  private checkNewLeader(): void {
    if (this.state !== 'newLeader' || !this.isEpochStored) return
    const { acks, verifiers } = this.quorum
    const { sid } = this.options
    const counted = new Set(acks)
    if (this.isFenced(sid) && !this.disks.areNewDisksApproved) counted.delete(sid)
    if (verifiers.every((verifier) => verifier.containsQuorum(counted))) this.establish()
  }

  private establish(): void {
    const { sid, isReconfigEnabled } = this.options
    const next = this.configs.lastSeen
    let designated = sid
    if (isReconfigEnabled && next.version > this.configs.committed.version) {
      const { acks } = this.quorum
      designated = designateLeader(sid, this.configs.committed, next, 0, (other) => (acks.has(other) ? 0 : -1))
      this.configs.committed = next
      this.effects.activate(next, designated)
    }
    assert(this.broadcast === null, 'an epoch must not be established twice')
    this.broadcast = new Broadcast(this.proposedEpoch, sid, this.configs, this.learners, this.effects)
    if (designated !== sid) this.broadcast.end()
    this.state = 'leading'
    this.effects.established(epochStart(this.proposedEpoch))
    for (const [link, learner] of this.learners) if (learner.phase === 'starting') this.startLearner(link, learner)
    this.requestProof()
  }

  private startLearner(link: Link, learner: LearnerState): void {
    learner.phase = 'broadcast'
    learner.silentBeats = 0
    learner.deadlineTick = this.voters.tick + this.options.syncLimitTicks
    this.effects.sendUpToDate(link, learner.history)
    // Ping at once, because a confirmation round in flight may need this learner's reply.
    if (this.round > 0) this.effects.sendPing(link, this.round)
  }

  // The broadcast phase: handling packets from synchronised learners.

  private livePacket(learner: LearnerState, type: number, zxid: number): boolean {
    learner.deadlineTick = this.voters.tick + this.options.syncLimitTicks
    if (type === QuorumPacketType.ack) {
      this.liveAck(learner, zxid)
      return false
    }
    if (type === QuorumPacketType.ping) this.pingReplyReceived(learner, zxid)
    const isForShell = type === QuorumPacketType.request || type === QuorumPacketType.revalidate || type === QuorumPacketType.ping
    if (!isForShell) this.effects.report(`server ${learner.sid} sent ${quorumPacketName(type)}, which is ignored`)
    return isForShell
  }

  private pingReplyReceived(learner: LearnerState, round: number): void {
    if (isRollCall(round)) return this.rollCallAnswered(learner, round)
    learner.ackedRound = Math.max(learner.ackedRound, round)
    if (!learner.isObserver && learner.sid !== null) this.broadcast?.roundAcked(learner.sid, round)
  }

  private ackRoundLocally(): void {
    this.broadcast?.roundAcked(this.options.sid, this.round)
    const partner = this.replacedPartner()
    if (partner !== null) this.broadcast?.roundAcked(partner, this.round)
  }

  private liveAck(learner: LearnerState, zxid: number): void {
    if (zxid > this.lastProposed)
      this.effects.report(`server ${learner.sid} acknowledged ${bareHexText(zxid)}, which was never proposed`)
    else this.acknowledgedBy(learner, zxid)
  }

  /**
   * Handles the ACK of a transaction. An ACK of the epoch's first zxid, or of a transaction that is already committed, has no
   * effect.
   */
  private acknowledgedBy(learner: LearnerState, zxid: number): void {
    learner.acknowledged(zxid)
    if (learner.isObserver || learner.sid === null || isEpochStart(zxid)) return
    this.broadcast?.acknowledge(learner.sid, zxid)
    this.openFence()
  }

  private begunBroadcast(): Broadcast<Link> {
    assert(this.broadcast !== null, 'a leader must not propose before a quorum has acknowledged NEWLEADER')
    return this.broadcast
  }

  // Heartbeats and timeouts.

  private beatLearner(link: Link, learner: LearnerState): void {
    if (this.isConfigFresh) learner.grantGraceAfter(0, 0)
    learner.beat(this.commonRound)
    if (this.state === 'leading' && learner.phase === 'fenced' && learner.silentBeats === FENCE_REPORT_BEATS)
      this.effects.report(
        `The disk of server ${learner.sid} was replaced. It gets its data when the other voters have committed a transaction, or have all answered: check that ${serverNames(this.awaitedVoters)} can run and write`,
      )
    if (learner.owesPackets && learner.silentBeats > this.silenceLimitBeats(learner)) {
      this.close(link, `it has been silent for ${(learner.silentBeats * this.heartbeatMs).toFixed(0)} ms`)
    } else if (learner.phase === 'broadcast' && learner.proposalAgeBeats > this.options.syncLimitTicks * 2) {
      this.close(link, `a proposal has been waiting for its acknowledgement for more than ${this.options.syncLimitTicks} ticks`)
    } else if (learner.isPinged && this.state === 'leading') this.effects.sendPing(link, this.round)
  }

  private silenceLimitBeats(learner: LearnerState): number {
    return (learner.phase === 'broadcast' ? this.options.syncLimitTicks : this.options.initLimitTicks) * 2
  }

  private beatPhase(): void {
    this.phaseBeats++
    if (this.state === 'promises' && this.disks.with('ahead').size > 0 && this.phaseBeats <= this.options.initLimitTicks * 2) {
      // Wait before yielding leadership. The server with newer data may be unable to lead, and can connect sooner than the servers that
      // voted for this leader, which may be far away or still waiting for better votes.
      if (this.phaseBeats < Math.floor(FINALIZE_WAIT_MAX_MS / this.heartbeatMs + 1) * (this.options.aheadBackoff ?? 1)) return
      this.yieldLeadership()
    }
    const uncounted = this.state === 'promises' ? this.disks.votersWithLostEpochAck(this.quorum.verifiers, this.quorum.acks) : []
    // Do not resign yet if a follower with a slow disk may still send its ACKEPOCH, which could replace another voter's lost ACKEPOCH.
    const isAckEpochDue = this.phaseBeats <= this.options.syncLimitTicks && this.sidsIn('epochAck').length > 0
    if (uncounted.length > 0 && !isAckEpochDue) {
      this.resign(`the promise of ${serverNames(uncounted)} for epoch ${this.proposedEpoch} did not arrive: a later one begins`)
      return
    }
    if (this.phaseBeats <= this.options.initLimitTicks * 2) {
      if (!this.isQuorumJoining) this.effects.awaitsQuorum()
      return
    }
    if (this.disks.with('diverged').size > 0 || this.disks.with('new').size > 0) {
      this.resign(`no quorum within initLimit, ${this.options.initLimitTicks} ticks: this server waits for ${this.waitReason}`)
      return
    }
    this.resign(
      `no quorum within initLimit, ${this.options.initLimitTicks} ticks, in the phase ${this.state}: ${this.voters.missing(this.quorum.acks)} did not reach this phase. ` +
        'Do they run, can they reach the quorum port of this server, and is initLimit long enough to bring them up to date?',
    )
  }

  private beatQuorum(): void {
    if (!this.voters.beat()) return
    const missing = this.voters.missingForQuorum()
    if (missing === null) {
      // Resign if a proposal cannot get the quorums that applied when it was proposed. They may need a voter that has since become an
      // observer, or a new voter that is still an observer.
      if (this.broadcast?.canCommitWith(this.voters.acknowledgingSids()) === false)
        this.resign('a proposal from the time of a reconfiguration cannot get its quorums: a later epoch completes it')
      return
    }
    this.resign(
      `no quorum is in touch with this leader, server ${this.options.sid}: ${missing} cannot be heard. ` +
        'Do they run, and does the network let the servers reach each other?',
    )
  }

  // Leading alone in an ensemble of two voters.

  private absentPartner(): number | null {
    return this.voters.absentPartner(this.state === 'leading')
  }

  /** The id of the absent second voter, if the oracle lets this server acknowledge on its behalf; otherwise null. */
  private replacedPartner(): number | null {
    const partner = this.voters.standsInForPartner ? this.absentPartner() : null
    return partner !== null && this.effects.queryOracle() ? partner : null
  }

  private beatPartner(): void {
    const partner = this.absentPartner()
    this.voters.beatPartner(partner !== null && this.effects.queryOracle())
    if (partner !== null && this.voters.standsInForPartner) this.acknowledgeForAbsent(partner)
  }

  /** Continues as if the absent partner had completed the current phase. */
  private acknowledgeForAbsent(partner: number): void {
    const { sid } = this.options
    if (this.state === 'epoch') this.considerEpoch(partner, -1)
    else if (this.state !== 'leading' && !mayBeginEpochAlone(this.proposedEpoch, sid, partner)) {
      // Resign, because only the partner may start this epoch alone. The partner has not accepted the epoch, so it might start it too.
      this.resign(`server ${partner} disconnected before it joined epoch ${this.proposedEpoch}: a later one begins`)
      return
    }
    this.fence.answered(partner, this.greetingCount)
    if (this.state === 'promises') this.countPromise(partner)
    if (this.state === 'newLeader') this.countNewLeader(partner)
    this.broadcast?.acknowledgeForAbsent(partner)
  }

  // Closing links and resigning.

  private resign(reason: string, promisedEpoch = 0): void {
    if (this.state === 'over') return
    this.state = 'over'
    this.learners.clear()
    this.broadcast?.end()
    this.effects.resign(reason, promisedEpoch)
  }
}

function withVersion(config: QuorumVerifier, version: number): QuorumVerifier {
  return makeQuorumVerifier({ ...config.membership, version })
}
