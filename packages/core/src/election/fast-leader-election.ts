// Fast leader election as a state machine without clock and sockets.
//
//   lookForLeader   a round begins: the server proposes itself to all voters, and adopts every better proposal that it receives
//   gathering       the server collects votes until a quorum supports its own proposal in its own round
//   finalizing      for FINALIZE_WAIT_MS a better proposal can still arrive and lead back to gathering. There is no wait if all voters
//                   outside the quorum are known to be gone
//   decided         the server follows, leads or observes, and reports this to servers that still look for a leader
//
// Sometimes a quorum has voted, but no vote changes any more: some servers support a candidate that others do not know, or that no longer
// stands for election. Then a server begins the next round with its own vote, and the others join when they hear of the newer round.
//
// A server that comes late needs no round of its own: it follows a leader at once if a quorum, the leader among them, already has that
// leader.
//
// A wrong result is not dangerous: an elected server leads only when a quorum follows it in its epoch. The order of the votes ensures that
// the elected server has all committed transactions, so the synchronisation after the election succeeds.
//
// A server that cannot lead at the moment, for example because another program uses its port, only votes. It is no candidate.
// A winner that does not notice its own fault is excluded by the others (`excluded-candidates.ts`).
// A new, copied or incomplete disk restricts the votes of its server (`disk-voting-policy.ts`).
//
// Only the configuration in force decides. Voters of a proposed configuration also receive the votes, so they find the leader. The
// leader needs their quorum only to establish its epoch. Requiring it in the election could block: servers that know the proposed
// configuration would keep waiting for more votes, while the other servers have already decided.

import { assert, Ring } from '@tskeeper/protocol/basics'
import { type ElectionNotification, NO_VOTE, NOTIFICATION_VERSION, PeerState } from '@tskeeper/protocol/server'
import { otherVoterOf } from '../membership/two-voter-oracle.ts'
import { BallotBox } from './ballot-box.ts'
import { type ElectionDiskFindings, INTACT_DISK, VoteZxidSentinel } from './disk-status.ts'
import { DiskVotingPolicy, isNewDiskVote } from './disk-voting-policy.ts'
import type { ElectionEffects, ElectionOptions, ElectionParticipation } from './election-effects.ts'
import { type ElectionConfiguration, Electorate } from './electorate.ts'
import { ExcludedCandidates } from './excluded-candidates.ts'
import { ForeignDiskVoters } from './foreign-disk-voters.ts'
import type { ClusterRelation } from './neighbour-guard.ts'
import { StalemateDetector } from './stalemate-detector.ts'
import { type CastVote, type DecidedVote, type Vote, votesAgree } from './vote.ts'
import { VoterContactTracker } from './voter-contact-tracker.ts'

/** How long a server with a quorum waits for better proposals, in milliseconds. The protocol defines this time. */
const FINALIZE_WAIT_MS = 200
/**
 * Notifications extend `FINALIZE_WAIT_MS` up to this limit. A server that can send but not receive might otherwise extend the
 * wait forever, and the winner must open its port before its followers stop trying to connect.
 */
export const FINALIZE_WAIT_MAX_MS = 400

/** After searching for this many milliseconds, the server also joins a leader without a quorum, which may need it to form one. */
const UNCONFIRMED_LEADER_MS = 1000

/**
 * The most notifications to buffer between losing a leader and beginning a round. When the buffer is full, the oldest is dropped.
 */
const INBOX_SIZE_MAX = 100

/**
 * During a search, a server answers each observer or unknown server at most once in this many milliseconds. A peer in a newer
 * round may mistake the answer for a late vote and reply to it. Without the pause, the two would exchange messages forever.
 */
const REPLY_INTERVAL_MS = 100

/** Limits the size of `repliedAtMs`, because peers outside the configuration choose their own ids. */
const REPLIED_COUNT_MAX = 1000

const DEFAULT_PARTICIPATION: ElectionParticipation = { isElectorOnly: false, disk: INTACT_DISK, isApproved: false }

/** The progress of a round. */
type Phase = 'idle' | 'gathering' | 'finalizing'

interface Received {
  readonly from: number
  readonly vote: CastVote
}

function isPeerState(code: number): code is PeerState {
  return code >= PeerState.looking && code <= PeerState.observing
}

/** A server's part in elections, from its start until the members change. Then a new object replaces this one. */
export class FastLeaderElection {
  electorate: Electorate
  /** The vote that has won the last election; null if the present role was assigned without one. */
  elected: DecidedVote | null = null
  private readonly serverId: number
  private readonly effects: ElectionEffects
  private readonly options: ElectionOptions
  private readonly partnerAbsence = new PartnerAbsence()
  private readonly excludedCandidates = new ExcludedCandidates()
  private peerState: PeerState = PeerState.looking
  /** The current round. All servers in one election eventually reach the same number. */
  private roundNumber = 0
  private outcome: DecidedVote
  private phase: Phase = 'idle'
  /** This server's proposal at the beginning of the round: itself, if it is a voter. */
  private initialVote: Vote
  /** This server's present proposal. */
  private proposal: Vote
  /** Votes of this round. */
  private readonly ballots = new BallotBox()
  /** Votes of servers that have a leader, from any round. */
  private readonly settled = new BallotBox()
  private readonly stalemates: StalemateDetector
  /** The servers whose votes made the proposal win. Valid in the phase `finalizing` and after it. */
  private supporters: ReadonlySet<number> = new Set()
  private readonly peers = new VoterContactTracker()
  private readonly inbox: Ring<Received> = new Ring()
  private readonly repliedAtMs = new Map<number, number>()
  /** When the server last sent its proposal, or opened links for it. `intervalMs` later it sends the proposal again. */
  private notifiedAtMs = 0
  private searchBegunMs = 0
  /** The deadline of the phase `finalizing`; Infinity in other phases. */
  private finalizedByMs = Number.POSITIVE_INFINITY
  private isElectorOnly = false
  private disk: DiskVotingPolicy
  private readonly outsiders: ForeignDiskVoters
  /** The epoch in which this server serves; null while it does not serve. */
  private servingEpoch: number | null = null
  /** The last notification in which a server announced itself as leader. Cleared when this server begins to serve. */
  private announced: ElectionNotification | null = null
  /**
   * This server was elected but failed to lead, perhaps because its quorum port is unreachable. Until another voter supports it
   * again, it prefers any candidate with the same history, because the others may need its vote for a quorum.
   */
  private isYielding = false
  private intervalMs = 0
  private dueMs = Number.POSITIVE_INFINITY
  private isStopped = false

  constructor(options: ElectionOptions, effects: ElectionEffects) {
    assert(options.minIntervalMs > 0, 'the minimum interval between notifications must be positive')
    this.serverId = options.serverId
    this.effects = effects
    this.options = options
    this.stalemates = new StalemateDetector(options.minIntervalMs)
    this.outcome = { leader: options.serverId, zxid: options.lastZxid, peerEpoch: options.currentEpoch, round: -1 }
    this.initialVote = this.outcome
    this.proposal = this.outcome
    this.electorate = new Electorate(options, options.isMultiAddressEnabled)
    // Start with a policy that allows every vote. Restrictions apply only from `lookForLeader` on.
    this.disk = new DiskVotingPolicy(this.outcome, this.outcome, { ...DEFAULT_PARTICIPATION, isApproved: true }, options)
    this.outsiders = new ForeignDiskVoters(options.quorumProofMs)
  }

  get state(): PeerState {
    return this.peerState
  }

  /** The outcome of the last election, with the leader's epoch once this server serves in it. */
  get currentVote(): DecidedVote {
    return this.outcome
  }

  /** This server's vote for itself in its last search. It shows the state of its disk. */
  get selfVote(): Vote {
    return this.initialVote
  }

  /** Whether a server other than the designated leader already leads a later epoch, for example because this server was paused. */
  get isOutcomeOvertaken(): boolean {
    const { announced, outcome } = this
    return announced !== null && announced.peerEpoch > outcome.peerEpoch && announced.leader !== outcome.leader
  }

  get round(): number {
    return this.roundNumber
  }

  /** The epoch on a voter's disk when the voter last proposed itself; -1 if it never did. */
  adoptedEpochOf(serverId: number): number {
    return this.peers.selfVotes.get(serverId)?.peerEpoch ?? -1
  }

  /** The voters for which this server waits because its own disk is new; null if it does not wait. */
  get awaitedVoters(): readonly number[] | null {
    return this.disk.awaited(this.electorate.committed, this.phase === 'idle' ? null : this.proposal)
  }

  /** Voters that have sent nothing since this server began to look for a leader. */
  get silentVoters(): readonly number[] {
    return [...this.electorate.committed.voters].filter((id) => id !== this.serverId && !this.peers.isHeard(id))
  }

  /**
   * The voters that have won this server's last round too, or a later one. That happens if a voter changes its vote after the first winner
   * has counted it. A former leader is no rival: it has won an earlier round.
   */
  get rivals(): readonly number[] {
    return [...this.peers.wonRounds].flatMap(([id, round]) => (round >= this.outcome.round ? id : []))
  }

  /** Voters with new disks that look for a leader, too. */
  get newDiskIds(): readonly number[] {
    return [...this.peers.selfVotes].filter(([id, vote]) => this.peers.isHeard(id) && isNewDiskVote(vote)).map(([id]) => id)
  }

  /** Voters heard in this election that last reported a new disk. A leader may have synchronised them since. */
  get likelyNewDiskIds(): readonly number[] {
    return [...this.peers.newDisks].filter((id) => this.peers.isHeard(id))
  }

  get admission(): ElectionDiskFindings {
    return { supportsWinner: this.maySupport(this.outcome), hasHeardAllVoters: this.silentVoters.length === 0 }
  }

  /** The outcome of the last election, as a notification to other servers. */
  get outcomeNotification(): ElectionNotification {
    return this.notificationOf(this.outcome, this.outcome.round)
  }

  /** This server's current notification, with a flag that reports its leader as silent. */
  get leaderMissedNotification(): ElectionNotification {
    const isLooking = this.peerState === PeerState.looking
    const vote = isLooking && this.phase !== 'idle' ? this.proposal : this.outcome
    return { ...this.notificationOf(vote, this.roundNumber), isLeaderMissed: true }
  }

  /** The servers that receive this server's votes: the voters of the committed configuration and of a proposed one. */
  get voters(): ReadonlySet<number> {
    return this.electorate.voters
  }

  /** Updates the roles and configurations in place. The change applies to all notifications that arrive from now on. */
  configure(configuration: ElectionConfiguration): void {
    this.electorate = new Electorate(configuration, this.options.isMultiAddressEnabled)
  }

  /**
   * This server has lost its leader or its leadership. It looks for a leader as soon as it knows its own last zxid. Until
   * `stalledUntilMs` it may have been unable to notice the loss.
   */
  beginLooking(nowMs: number, stalledUntilMs: number = Number.NEGATIVE_INFINITY): void {
    this.peerState = PeerState.looking
    this.supporters = new Set()
    if (this.servingEpoch !== null) this.outsiders.servingEnded(nowMs, stalledUntilMs)
    this.servingEpoch = null
  }

  /** Begins a round. `lastZxid` and `currentEpoch` are the values that a restart would read from this server's disk. */
  lookForLeader(
    lastZxid: number,
    currentEpoch: number,
    nowMs: number,
    participation: ElectionParticipation = DEFAULT_PARTICIPATION,
  ): void {
    assert(!this.isStopped, 'a stopped election must not begin a round')
    assert(this.phase === 'idle', 'an election round must end before the next one begins')
    this.beginLooking(nowMs)
    this.outsiders.epochReached(currentEpoch)
    this.roundNumber += 1
    this.isElectorOnly = participation.isElectorOnly
    const localVote = this.localVote(lastZxid, currentEpoch)
    this.disk = new DiskVotingPolicy(localVote, this.outcome, participation, {
      serverId: this.serverId,
      hasOracle: this.partner() !== null,
    })
    this.initialVote = participation.isElectorOnly ? { ...localVote, zxid: VoteZxidSentinel.abstains, peerEpoch: -1 } : localVote
    this.proposal = this.initialVote
    this.settled.clear()
    this.searchBegunMs = nowMs
    this.peers.electionStarted()
    // If this server has failed to lead too, clear the exclusions, because it may need the excluded candidates.
    if (this.isYielding) this.excludedCandidates.forget()
    this.excludedCandidates.electionStarted(nowMs)
    this.partnerAbsence.reset()
    this.phase = 'gathering'
    this.intervalMs = this.options.minIntervalMs
    this.stalemates.reset()
    this.beginBallot(nowMs)
    this.sendProposal(nowMs)
    this.takeInbox(nowMs)
  }

  /** An operator has allowed this server's vote to count although its disk is new. */
  approveNewDisk(nowMs: number): void {
    this.disk.trust()
    this.reconsider(nowMs)
  }

  /** Makes this server a candidate. Until now it only voted, because it could not lead or its data was not trusted. */
  standForElection(lastZxid: number, currentEpoch: number, nowMs: number): void {
    if (this.phase === 'idle' || this.initialVote.zxid !== VoteZxidSentinel.abstains) return
    this.isElectorOnly = false
    this.initialVote = this.localVote(lastZxid, currentEpoch)
    this.joinRound(this.stalemates.newestRound + 1, this.initialVote, nowMs)
    this.takeInbox(nowMs)
  }

  /** Marks a voter that failed to lead, or that a quorum has abandoned. The next searches prefer any other leader. */
  excludeCandidate(serverId: number): void {
    this.excludedCandidates.add(serverId)
  }

  /** The voter `from` reports that `leader` is silent. */
  leaderMissed(from: number, leader: number, nowMs: number): void {
    if (this.phase !== 'idle' && this.excludedCandidates.reported(from, leader, this.serverId, this.electorate.committed, nowMs))
      this.withdrawFromPassedOver(nowMs)
  }

  private withdrawFromPassedOver(nowMs: number): void {
    if (this.phase === 'idle' || !this.excludedCandidates.has(this.proposal.leader)) return
    this.phase = 'gathering'
    this.joinRound(this.stalemates.newestRound + 1, this.initialVote, nowMs)
    this.takeInbox(nowMs)
  }

  /**
   * Takes a role assigned by a reconfiguration or leader transfer, without an election. If this server then fails to lead, it prefers other
   * candidates in the next election (see `isYielding`).
   */
  assumeRole(state: PeerState): void {
    assert(this.phase === 'idle', 'a role must not be assigned during an election round')
    this.peerState = state
    this.elected = null
    this.isYielding = state === PeerState.leading
  }

  /** A reconfiguration has named the next leader, so the outcome of the last election changes. */
  designate(vote: DecidedVote): void {
    this.outcome = vote
  }

  /**
   * This server now serves in `epoch`. Its notifications carry that epoch from now on, so that they match those of the other
   * members.
   */
  synchronised(epoch: number): void {
    this.servingEpoch = epoch
    this.announced = null
    // A leader transfer keeps the round, so the successor would take this leader for a rival.
    this.peers.wonRounds.clear()
    this.excludedCandidates.forget()
    this.isYielding = false
    // Trust the disk now: it has the leader's history, and the next role may begin without an election.
    this.disk.trust()
    this.outcome = { ...this.outcome, peerEpoch: epoch }
    this.peers.newDisks.clear()
  }

  /** Ends this object's work. It sends nothing more. */
  stop(): void {
    if (this.isStopped) return
    this.isStopped = true
    this.phase = 'idle'
    this.inbox.clear()
    this.schedule(Number.POSITIVE_INFINITY)
  }

  /** Takes only the list from a member that has answered for another id: it may have replaced that server while this one was away. */
  misdirected(notification: ElectionNotification): void {
    if (!this.isStopped && this.peerState === PeerState.looking) this.isReplacedBy(notification)
  }

  /** A notification from a peer has arrived. */
  notification(
    from: number,
    notification: ElectionNotification,
    nowMs: number,
    relation: Exclude<ClusterRelation, 'foreign'> = 'same',
  ): void {
    if (this.isStopped) return
    // The vote of a suspect still counts, because members with static lists may spell all addresses differently.
    const isSuspect = relation === 'unknown' && this.electorate.isDisjointFrom(notification.config)
    if (this.peerState === PeerState.looking && !isSuspect && this.isReplacedBy(notification)) return
    if (!this.electorate.voters.has(from)) {
      this.replyToNonVoter(from, nowMs)
      return
    }
    if (!isPeerState(notification.state)) return
    this.peers.hear(from)
    if (isSuspect && notification.identity === undefined) this.peers.suspects.add(from)
    else this.peers.suspects.delete(from)
    if (notification.state === PeerState.looking && notification.leader === from) this.recordSelfVote(notification, nowMs)
    this.peers.wonRounds.delete(from)
    if (notification.state === PeerState.leading && notification.leader === from) {
      this.announced = notification
      if (this.servingEpoch === null) this.peers.wonRounds.set(from, notification.electionEpoch)
    }
    if (from === this.partner()) this.partnerAbsence.reset()
    if (this.peerState !== PeerState.looking) {
      if (notification.state === PeerState.looking) this.replyToLooking(from)
      else if (
        !isSuspect &&
        this.isReplacing(from, notification) &&
        (relation !== 'unknown' || this.peers.isNewClaim(notification))
      )
        this.effects.leaderReplaced(from)
      return
    }
    if (notification.state === PeerState.looking && this.excludedCandidates.voterIsLooking(from, nowMs))
      this.withdrawFromPassedOver(nowMs)
    if (notification.state === PeerState.looking && (this.isBehind(notification) || this.hasJustResigned(from, notification)))
      this.replyLate(from)
    this.peers.absent.delete(from)
    const { leader, zxid, electionEpoch: round, peerEpoch, version, state } = notification
    this.receive({ from, vote: { leader, zxid, round, peerEpoch, version, state } })
    this.takeInbox(nowMs)
  }

  /**
   * Whether the notification announces a new leader. Three kinds of server find out this way: observers, which take no part in early
   * failover; the former leader; and voters that are still waiting for a different winner or for their own followers.
   */
  private isReplacing(from: number, { state, leader, peerEpoch }: ElectionNotification): boolean {
    if (state !== PeerState.leading || leader !== from || peerEpoch < this.outcome.peerEpoch) return false
    // If this server leads the epoch in the winner's vote, the winner was elected later, so a quorum has abandoned this server.
    if (peerEpoch === this.outcome.peerEpoch) return this.servingEpoch !== null && this.outcome.leader === this.serverId
    if (this.servingEpoch !== null) return this.peerState !== PeerState.following
    return from !== this.outcome.leader
  }

  /** Records the zxid and epoch of a voter's disk, which the voter reveals when it proposes itself. */
  private recordSelfVote({ leader, zxid, peerEpoch }: Vote, nowMs: number): void {
    // A server that is not a candidate, or does not trust its data, sends `abstains` instead of its zxid.
    if (zxid === VoteZxidSentinel.abstains) return
    const vote = { leader, zxid, peerEpoch }
    this.peers.selfVotes.set(leader, vote)
    if (isNewDiskVote(vote)) this.peers.newDisks.add(leader)
    else this.peers.newDisks.delete(leader)
    if (isNewDiskVote(vote) && this.peerState === PeerState.looking && this.phase === 'idle') this.effects.voterLooking(leader)
    this.outsiders.claimed(vote, this.servingEpoch, nowMs)
  }

  /**
   * The link to a peer broke, and the proposal may be lost. So this server sends it again, which also shows whether the peer still runs. It
   * does so only once in a search: otherwise a peer that accepts links and closes them would keep this server busy.
   */
  linkLost(serverId: number): void {
    if (this.phase === 'idle' || !this.electorate.voters.has(serverId) || !this.peers.mayRetry(serverId)) return
    this.effects.send(serverId, this.notificationOf(this.proposal, this.roundNumber))
  }

  /**
   * No process listens at a peer's address, for example after a crash. That peer cannot send a better proposal, so a quorum of
   * all other voters need not wait for it.
   *
   * The server still waits for a peer that is only silent, because it may be slow. It also waits for a peer that it has never
   * heard from, which may just be starting. Deciding without that peer could split the vote between the servers that have heard
   * from it and the rest.
   */
  unreachable(serverId: number): void {
    if (this.phase === 'idle' || !this.peers.lose(serverId)) return
    if (this.phase === 'finalizing') this.count()
  }

  /**
   * Call this at the time of the last `schedule`; earlier calls do nothing. `hasDelivered` is true if a notification was sent to
   * at least one peer.
   */
  timer(nowMs: number, hasDelivered: boolean): void {
    if (this.isStopped || nowMs < this.dueMs) return
    if (this.phase === 'finalizing') {
      this.decide(this.castProposal(), this.supporters)
      return
    }
    if (this.phase !== 'gathering') return
    const isLooking = (id: number): boolean => this.ballots.voteOf(id)?.state === PeerState.looking
    if (this.excludedCandidates.expire(this.electorate.committed, (id) => this.mayElectAnother(id), isLooking, nowMs))
      this.reconsider(nowMs)
    if (hasDelivered) this.sendProposal(nowMs)
    else this.openLinks(nowMs)
    this.intervalMs = Math.min(this.intervalMs * 2, this.options.maxIntervalMs)
    this.takeInbox(nowMs)
  }

  /** Whether the voter takes part in this election, and does not vote for an excluded candidate. */
  private mayElectAnother(id: number): boolean {
    return (
      id === this.serverId || (this.peers.isHeard(id) && !this.excludedCandidates.has(this.ballots.voteOf(id)?.leader ?? NO_VOTE))
    )
  }

  /**
   * Passes in the oracle's answer, which the environment must do every half tick during a search for a leader. This server elects
   * itself once the oracle has allowed that for `timeoutMs`, if the other voter was silent throughout.
   */
  consultOracle(isAllowed: boolean, timeoutMs: number, nowMs: number): void {
    const canLeadAlone = this.phase !== 'idle' && this.initialVote.zxid !== VoteZxidSentinel.abstains && this.partner() !== null
    if (!this.partnerAbsence.consult(isAllowed && canLeadAlone && this.maySupport(this.initialVote), timeoutMs, nowMs)) return
    this.decide({ ...this.initialVote, round: this.roundNumber }, new Set([this.serverId]))
  }

  /** The other voter in an ensemble of two with an oracle; otherwise null. */
  partner(): number | null {
    return this.options.hasOracle ? otherVoterOf(this.serverId, [this.electorate.committed]) : null
  }

  private localVote(lastZxid: number, currentEpoch: number): Vote {
    const { role, committed } = this.electorate
    const isVoter = committed.voters.has(this.serverId)
    const isParticipant = role === 'participant'
    return {
      leader: isVoter ? this.serverId : NO_VOTE,
      zxid: isParticipant ? lastZxid : NO_VOTE,
      peerEpoch: isParticipant ? currentEpoch : NO_VOTE,
    }
  }

  /** Returns true if the notification has a configuration that makes this election obsolete. */
  private isReplacedBy(notification: ElectionNotification): boolean {
    const membership = this.electorate.newerIn(notification.config)
    if (membership === null || !this.effects.adoptConfiguration(membership, notification.identity)) return false
    this.stop()
    return true
  }

  /** The votes of observers and of servers that are not members do not count, but the answer tells these servers which leader to follow. */
  private replyToNonVoter(from: number, nowMs: number): void {
    if (this.peerState === PeerState.looking) {
      const repliedAtMs = this.repliedAtMs.get(from)
      if (repliedAtMs !== undefined && nowMs - repliedAtMs < REPLY_INTERVAL_MS) return
      if (this.repliedAtMs.size === REPLIED_COUNT_MAX) this.repliedAtMs.clear()
      this.repliedAtMs.set(from, nowMs)
    }
    this.effects.send(from, this.notificationOf(this.outcome, this.roundNumber))
  }

  /**
   * Whether the peer has missed this server's proposal: it is in an earlier round, or still proposes a worse candidate. It may
   * have dropped the proposal while it still had a leader. Waiting for the next repetition would delay the election by 200 ms or
   * more.
   */
  private isBehind({ electionEpoch, leader, zxid, peerEpoch }: ElectionNotification): boolean {
    if (electionEpoch !== this.roundNumber) return electionEpoch < this.roundNumber
    const isCounted = this.electorate.voters.has(leader) && zxid !== VoteZxidSentinel.abstains
    return isCounted && this.electorate.prefers(this.proposal, { leader, zxid, peerEpoch })
  }

  /**
   * Whether an excluded winner has begun to look, too. While it led, it dropped this server's proposal, to which it would now yield. The
   * next repetition may come after the exclusion has ended, and it would win again. True only once in a search, because a candidate that
   * does not yield answers each worse proposal.
   */
  private hasJustResigned(from: number, { electionEpoch, leader }: ElectionNotification): boolean {
    return leader === from && electionEpoch === this.roundNumber && this.excludedCandidates.has(from) && this.peers.mayRetry(from)
  }

  /** Whether this server prefers the candidate of `challenger`, and may vote for it. */
  private prefers(challenger: Vote, vote: Vote): boolean {
    if (this.outsiders.has(challenger) || this.excludedCandidates.has(challenger.leader)) return false
    if (this.isYielding && challenger.leader === this.serverId) return false
    const rival = this.isYielding && vote.leader === this.serverId ? { ...vote, leader: NO_VOTE } : vote
    return this.electorate.prefers(challenger, rival) && this.maySupport(challenger)
  }

  private maySupport(vote: Vote): boolean {
    return this.disk.maySupport(vote, this.electorate.committed)
  }

  /** Tells a voter in an earlier round about the current round. Non-voters skip this, because their votes do not count. */
  private replyLate(from: number): void {
    if (this.phase === 'idle' || !this.electorate.voters.has(this.serverId)) return
    this.effects.send(from, this.notificationOf(this.proposal, this.roundNumber))
  }

  private replyToLooking(from: number): void {
    this.effects.send(from, this.notificationOf(this.outcome, this.outcome.round))
    if (this.peerState === PeerState.leading) this.effects.voterLooking(from)
  }

  private receive(received: Received): void {
    if (this.inbox.size === INBOX_SIZE_MAX) this.inbox.shift()
    this.inbox.push(received)
  }

  private takeInbox(nowMs: number): void {
    while (this.phase !== 'idle') {
      const received = this.inbox.shift()
      if (received !== null) {
        this.take(received, nowMs)
        continue
      }
      if (this.resolvesStalemate(nowMs)) continue
      // In `finalizing`, each notification restarts the wait. Notifications must not postpone the resending of the proposal,
      // though: two servers that lost their link would never reconnect while a third keeps sending to both.
      const isFinalizing = this.phase === 'finalizing'
      this.finalizedByMs = isFinalizing ? Math.min(this.finalizedByMs, nowMs + FINALIZE_WAIT_MAX_MS) : Number.POSITIVE_INFINITY
      if (isFinalizing) this.schedule(Math.min(nowMs + FINALIZE_WAIT_MS, this.finalizedByMs))
      else this.schedule(Math.min(this.notifiedAtMs + this.intervalMs, this.excludedCandidates.endMs))
      return
    }
  }

  /** Breaks a stalemate by resending this server's vote or beginning a new round. Returns true if it did either. */
  private resolvesStalemate(nowMs: number): boolean {
    // A server without a vote cannot change the result.
    if (this.phase !== 'gathering' || !this.electorate.voters.has(this.serverId)) return false
    const verdict = this.stalemates.verdict(this.electorate.committed, nowMs)
    if (verdict === 'ask') this.sendProposal(nowMs)
    else if (verdict === 'giveUp') this.joinRound(this.stalemates.newestRound + 1, this.initialVote, nowMs)
    return verdict !== 'wait'
  }

  private joinRound(round: number, proposal: Vote, nowMs: number): void {
    this.roundNumber = round
    // A new round starts again with the shortest interval between notifications.
    this.intervalMs = this.options.minIntervalMs
    this.beginBallot(nowMs)
    this.propose(proposal, nowMs)
  }

  private beginBallot(nowMs: number): void {
    this.ballots.clear()
    this.finalizedByMs = Number.POSITIVE_INFINITY
    this.stalemates.roundBegun(this.roundNumber, nowMs)
  }

  private take({ from, vote }: Received, nowMs: number): void {
    if (this.disk.withdraws(this.proposal, from, vote)) {
      this.phase = 'gathering'
      this.joinRound(this.stalemates.newestRound + 1, this.initialVote, nowMs)
    }
    const wasFinalizing = this.phase === 'finalizing'
    const isSupport = vote.leader === this.serverId && vote.state === PeerState.looking && vote.round >= this.roundNumber
    if (isSupport && from !== this.serverId) this.isYielding = false
    if (this.disk.heard(from, vote, this.electorate.committed)) this.reconsider(nowMs)
    // If a supporter switches to an excluded candidate, even in a later round, recount the quorum without that supporter. But a new round
    // begun by the excluded candidate itself must not make this server abandon the winner.
    const isBallot = vote.state === PeerState.looking && vote.round >= this.roundNumber
    const mayWithdraw = isBallot && this.supporters.has(from) && this.excludedCandidates.has(vote.leader)
    // Recheck the proposal: a vote can show that the proposed leader lacks data, even if this server's new disk forbids adopting that vote.
    const isForbidden = !this.maySupport(this.proposal)
    if (wasFinalizing && !mayWithdraw && !isForbidden && !this.prefers(vote, this.proposal)) {
      this.takeLateSupport(from, vote)
      return
    }
    this.phase = 'gathering'
    if (this.electorate.voters.has(from) && vote.round >= this.roundNumber) this.stalemates.heard(from, vote, nowMs)
    if (this.electorate.voters.has(from) && this.electorate.voters.has(vote.leader)) {
      if (vote.state === PeerState.looking) this.takeBallot(from, vote, nowMs)
      else if (vote.state !== PeerState.observing) this.takeSettled(from, vote, nowMs)
    }
    // The vote looked better but did not change the proposal, for example because its round is old. Count again to regain the
    // quorum.
    if (wasFinalizing && this.phase === 'gathering') this.count()
  }

  private mayHaveAcceptedEpochAfter(vote: Vote): boolean {
    const { announced } = this
    const isListed = (): boolean =>
      announced?.leader !== vote.leader || !this.electorate.omitsVoter(announced.config, this.serverId)
    return this.disk.mayHaveAcceptedEpochAfter(vote, isListed)
  }

  /** Examines the votes of this round again, because this server may now support one that it had to refuse before. */
  private reconsider(nowMs: number): void {
    if (this.phase === 'idle') return
    for (const ballot of this.ballots.votes()) {
      // Skip stale votes for this server: former followers may still report a history that it has lost.
      if (ballot.leader === this.serverId && !this.isOwnState(ballot)) continue
      if (ballot.state !== PeerState.looking && this.mayHaveAcceptedEpochAfter(ballot)) continue
      if (this.prefers(ballot, this.proposal)) this.propose(ballot, nowMs)
    }
  }

  /**
   * Counts a late vote for the current proposal during `finalizing`. It may come from the last missing voter, which ends the
   * wait. The sender may already have decided for the proposal.
   */
  private takeLateSupport(from: number, vote: CastVote): void {
    if (vote.state === PeerState.observing || !votesAgree(vote, this.castProposal())) return
    this.ballots.put(from, { ...vote, version: 0 })
    this.count()
  }

  /** Handles the vote of a server that is also LOOKING. */
  private takeBallot(from: number, vote: CastVote, nowMs: number): void {
    const hasVote = this.initialVote.zxid !== VoteZxidSentinel.abstains || this.isElectorOnly
    if (!hasVote || vote.zxid === VoteZxidSentinel.abstains) return
    // Ignore a vote from an older round. Its sender was already told about the current round.
    if (vote.round < this.roundNumber) return
    if (vote.leader === this.serverId && !this.isOwnState(vote)) {
      this.joinRound(Math.max(vote.round, this.stalemates.newestRound) + 1, this.initialVote, nowMs)
      return
    }
    if (vote.round > this.roundNumber) {
      this.joinRound(vote.round, this.prefers(vote, this.initialVote) ? vote : this.initialVote, nowMs)
      this.stalemates.heard(from, vote, nowMs)
    } else if (this.prefers(vote, this.proposal)) {
      this.propose(vote, nowMs)
    }
    this.ballots.put(from, { ...vote, version: 0 })
    this.count()
  }

  /**
   * Whether a vote for this server matches its current zxid and epoch. A vote is stale if it dates from before the server lost
   * its disk or stopped being a candidate. A stale vote would win the current round, although the server cannot be elected. It
   * disappears in the next round.
   */
  private isOwnState({ zxid, peerEpoch }: Vote): boolean {
    return zxid === this.initialVote.zxid && peerEpoch === this.initialVote.peerEpoch
  }

  private propose({ leader, zxid, peerEpoch }: Vote, nowMs: number): void {
    this.proposal = { leader, zxid, peerEpoch }
    this.finalizedByMs = Number.POSITIVE_INFINITY
    this.sendProposal(nowMs)
  }

  /** Handles the vote of a server that is FOLLOWING or LEADING. */
  private takeSettled(from: number, vote: CastVote, nowMs: number): void {
    if (this.excludedCandidates.has(vote.leader)) return
    if (vote.round === this.roundNumber) {
      // Recorded votes have version 0, so `votesAgree` does not compare their epochs: within a round only the leader matters.
      this.ballots.put(from, { ...vote, version: 0 })
      if (this.isSettledBy(this.ballots, vote)) return
    }
    this.settled.put(from, vote)
    if (this.isSettledBy(this.settled, vote)) return
    if (from !== vote.leader || vote.state !== PeerState.leading) return
    // In an ensemble of two, the partner may lead alone, so no quorum is needed to confirm it.
    const supporters = from === this.partner() ? new Set([from]) : this.lateSupporters(vote, nowMs)
    if (supporters === null) return
    this.roundNumber = vote.round
    this.decide(vote, supporters)
  }

  /**
   * Finds a new quorum for a leader whose supporters have failed, so that the leader need not wait until `initLimit` ends. The quorum
   * includes this server, and may include other LOOKING servers whose epochs are no later than the leader's. Returns null if there is no
   * such quorum.
   *
   * Zxids are not compared, because a leader keeps announcing the zxid with which it was elected. The leader may have all later writes, or
   * the right to truncate them. Otherwise it refuses a follower that is ahead, and resigns if its quorum needs that follower: tskeeper's
   * leader soon, Apache's after `initLimit`.
   */
  private lateSupporters(vote: CastVote, nowMs: number): ReadonlySet<number> | null {
    if (nowMs - this.searchBegunMs < UNCONFIRMED_LEADER_MS || this.outsiders.has(vote) || !this.maySupport(vote)) return null
    // Even a connection harms a stranger that checks no IDs: it drops its own follower with this server's id.
    if (this.peers.suspects.has(vote.leader) && this.initialVote.zxid > 0) return null
    if (this.disk.mayLackAcceptedEpoch || this.mayHaveAcceptedEpochAfter(vote)) return null
    const { committed } = this.electorate
    const mayFollow = (id: number): boolean => {
      const ballot = this.ballots.voteOf(id)
      if (ballot?.state !== PeerState.looking) return this.settled.voteOf(id)?.leader === vote.leader
      return ballot.peerEpoch <= vote.peerEpoch
    }
    const supporters = new Set([...committed.voters].filter((id) => id === vote.leader || mayFollow(id)))
    return supporters.has(this.serverId) && committed.containsQuorum(supporters) ? supporters : null
  }

  /** Ends the round if a quorum in `box` follows the leader of `vote`, and that leader itself says that it leads. */
  private isSettledBy(box: BallotBox, vote: CastVote): boolean {
    const supporters = box.quorumFor(vote, this.electorate.committed)
    if (supporters === null || !this.leads(box, vote)) return false
    this.roundNumber = vote.round
    this.decide(vote, supporters)
    return true
  }

  /**
   * Whether the vote's leader itself confirms that it leads; its followers may not have noticed yet that it is gone. If the vote names this
   * server, it must be from the current round, and this server must be allowed to vote for itself.
   */
  private leads(box: BallotBox, { leader, round }: CastVote): boolean {
    if (leader === this.serverId) return this.roundNumber === round && this.maySupport(this.initialVote)
    return box.voteOf(leader)?.state === PeerState.leading
  }

  /** Looks for a quorum with the same proposal as this server. */
  private count(): void {
    const vote = this.castProposal()
    const supporters = this.ballots.quorumFor(vote, this.electorate.committed)
    if (supporters === null || !this.maySupport(vote)) return
    // All other voters are gone. No better proposal can come, so this server need not wait.
    if (this.electorate.isCoveredBy(supporters, this.peers.absent)) {
      this.decide(vote, supporters)
      return
    }
    this.supporters = supporters
    this.phase = 'finalizing'
  }

  private decide({ leader, zxid, peerEpoch, round }: DecidedVote, supporters: ReadonlySet<number>): void {
    this.phase = 'idle'
    this.inbox.clear()
    this.supporters = supporters
    this.outcome = { leader, zxid, peerEpoch, round }
    this.elected = this.outcome
    this.peerState = this.stateUnder(leader)
    this.isYielding = leader === this.serverId
    this.schedule(Number.POSITIVE_INFINITY)
    this.effects.decided(this.peerState, this.outcome, supporters)
  }

  stateUnder(leader: number): PeerState {
    if (leader === this.serverId) return PeerState.leading
    return this.electorate.role === 'participant' ? PeerState.following : PeerState.observing
  }

  private castProposal(): CastVote {
    const { leader, zxid, peerEpoch } = this.proposal
    return { leader, zxid, round: this.roundNumber, peerEpoch, version: 0, state: PeerState.looking }
  }

  /** Sends the proposal to all voters. This server receives it like the others, and so counts its own vote. */
  private sendProposal(nowMs: number): void {
    this.notifiedAtMs = nowMs
    const notification = this.notificationOf(this.proposal, this.roundNumber)
    for (const voter of this.electorate.voters) {
      if (voter === this.serverId) this.receive({ from: voter, vote: this.castProposal() })
      else this.effects.send(voter, notification)
    }
  }

  private openLinks(nowMs: number): void {
    this.notifiedAtMs = nowMs
    this.effects.connectAll()
  }

  private notificationOf({ leader, zxid, peerEpoch }: Vote, round: number): ElectionNotification {
    const version = NOTIFICATION_VERSION
    const config = this.electorate.text
    return { state: this.peerState, leader, zxid, electionEpoch: round, peerEpoch, version, config, isLeaderMissed: false }
  }

  private schedule(dueMs: number): void {
    if (dueMs === this.dueMs) return
    this.dueMs = dueMs
    this.effects.schedule(dueMs)
  }
}

/**
 * Decides when one voter of two may lead alone: the oracle must have allowed it for a while, and the other voter must have been
 * silent throughout. A server that leads alone asks the oracle every half tick. So if the oracle switches its permission to the
 * other server, the old leader stops before the new one starts.
 */
class PartnerAbsence {
  private sinceMs = Number.POSITIVE_INFINITY

  /** Restarts the wait, because the other voter was heard or a new search begins. */
  reset(): void {
    this.sinceMs = Number.POSITIVE_INFINITY
  }

  /** `isAllowed` is the oracle's present answer. Returns true when the oracle has allowed it for `timeoutMs`. */
  consult(isAllowed: boolean, timeoutMs: number, nowMs: number): boolean {
    assert(timeoutMs > 0, 'the time to wait for the other voter must be positive')
    if (!isAllowed) this.reset()
    else this.sinceMs = Math.min(this.sinceMs, nowMs)
    return nowMs - this.sinceMs >= timeoutMs
  }
}
