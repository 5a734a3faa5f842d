import { assert, COUNTER_EXHAUSTED, counterOf, epochOf, epochStart, Ring } from '@tskeeper/protocol/basics'
import type { QuorumVerifier } from '../membership/quorum-verifier.ts'
import { CommitTracker } from './commit-tracker.ts'
import { designateLeader } from './designated-leader.ts'
import type { LeaderConfigs, LeaderEffects } from './leader-effects.ts'
import { LeadershipConfirmationRounds } from './leadership-confirmation-rounds.ts'
import type { LearnerLinks } from './learner-links.ts'

interface PendingSync<Link extends object> {
  /** Null for a client of the leader itself. */
  readonly link: Link | null
  /** The last write that the leader had accepted when the sync arrived. */
  readonly zxid: number
  /** The confirmation round that must prove that this server still led when the sync arrived; 0 if no round is needed. */
  readonly round: number
}

/**
 * The transactions of a leader's epoch, after a quorum has acknowledged NEWLEADER. The leader proposes them, counts acknowledgements and
 * commits them. It answers each sync in its place among the commits, when a quorum has confirmed that it still leads. After a
 * reconfiguration that names another leader, it commits and confirms nothing more.
 */
export class Broadcast<Link extends object> {
  private readonly epoch: number
  private readonly sid: number
  private readonly configs: LeaderConfigs
  private readonly learners: LearnerLinks<Link>
  private effects: LeaderEffects<Link>
  private readonly tracker: CommitTracker
  private readonly pendingSyncs = new Ring<PendingSync<Link>>()
  private readonly rounds: LeadershipConfirmationRounds
  private isAllowedToCommit = true

  /** `sid` is this leader's server id. */
  constructor(epoch: number, sid: number, configs: LeaderConfigs, learners: LearnerLinks<Link>, effects: LeaderEffects<Link>) {
    this.epoch = epoch
    this.sid = sid
    this.configs = configs
    this.learners = learners
    this.effects = effects
    this.tracker = new CommitTracker(epochStart(epoch), configs.committed)
    this.rounds = new LeadershipConfirmationRounds(sid, configs)
  }

  get lastCommitted(): number {
    return this.tracker.lastCommitted
  }

  get lastProposed(): number {
    return this.tracker.lastProposed
  }

  get pendingSyncCount(): number {
    return this.pendingSyncs.size
  }

  /** The number of the latest confirmation round, which PINGs carry. */
  get round(): number {
    return this.rounds.begun
  }

  /** Whether past acknowledgements plus future ones from `sids` suffice to commit the next proposal. True if none is pending. */
  canCommitWith(sids: ReadonlySet<number>): boolean {
    return this.tracker.canCommitWith(sids)
  }

  /** Whether a quorum of the committed members has logged a later proposal. Only a pending reconfiguration can delay its commit. */
  hasQuorumAfter(zxid: number): boolean {
    const { committed } = this.configs
    return (
      this.lastCommitted > zxid ||
      committed.containsQuorum(new Set([...committed.voters].filter((sid) => this.tracker.ackedBy(sid) > zxid)))
    )
  }

  /** Replaces the receiver of this object's effects. See `Leader.stop`. */
  redirect(effects: LeaderEffects<Link>): void {
    this.effects = effects
  }

  /** Stops committing, because another server leads from now on or this leader has resigned. */
  end(): void {
    this.isAllowedToCommit = false
    this.pendingSyncs.clear()
  }

  /** The transactions up to `lastZxid` are proposed; none is a reconfiguration. */
  proposed(lastZxid: number): void {
    this.checkZxid(lastZxid)
    this.tracker.proposed(lastZxid)
    this.watchForwarded(lastZxid)
  }

  /** The leader proposes the reconfiguration `zxid` to `config`, in a batch of its own. */
  reconfigProposed(zxid: number, config: QuorumVerifier): void {
    this.checkZxid(zxid)
    this.configs.lastSeen = config
    this.rounds.configsChanged()
    this.effects.adoptLastSeen(config)
    this.tracker.reconfigProposed(zxid, this.configs.committed, config)
    this.watchForwarded(zxid)
  }

  private checkZxid(zxid: number): void {
    assert(epochOf(zxid) === this.epoch, 'a leader must propose zxids of its own epoch')
    assert(counterOf(zxid) < COUNTER_EXHAUSTED, 'a transaction must not have the counter 0xffffffff')
  }

  private watchForwarded(zxid: number): void {
    for (const link of this.learners.forwarding) {
      const learner = this.learners.get(link)
      if (learner?.phase === 'broadcast') learner.sent(zxid)
    }
  }

  /** See `Leader.syncRequested`. */
  syncRequested(link: Link | null, zxid: number): void {
    if (!this.isAllowedToCommit) return
    // If the write is not proposed yet, a quorum will acknowledge it after this sync. That confirms the leadership without a
    // round.
    const round = zxid > this.lastProposed ? 0 : this.requestRound(link)
    if (round === 0 && zxid <= this.lastCommitted && this.pendingSyncs.size === 0) this.effects.replyToSync(link)
    else this.pendingSyncs.push({ link, zxid, round })
  }

  /** See `Leader.requestRound`. */
  requestRound(link: Link | null): number {
    const learner = link === null ? undefined : this.learners.get(link)
    const round = this.rounds.request(this.isAllowedToCommit && learner?.isObserver === false ? learner.sid : null)
    if (this.rounds.isDue) this.effects.roundDue()
    return round
  }

  /** Starts the next round of leadership confirmation. Returns false if none is due. */
  beginRound(): boolean {
    if (!this.rounds.isDue) return false
    this.rounds.begin()
    return true
  }

  /** Begins a round at once, or after the one in flight. Returns its number. */
  nextRound(): number {
    const round = this.rounds.request(null)
    this.beginRound()
    return round
  }

  /** The voter `sid` has answered a PING of this round. */
  roundAcked(sid: number, round: number): void {
    if (!this.isAllowedToCommit || !this.rounds.acknowledge(sid, round)) return
    this.effects.roundConfirmed(round)
    this.replyToSyncs()
    if (this.rounds.isDue) this.effects.roundDue()
  }

  /** Discards the acknowledgements of `sid`, because that server may now truncate its log. It must acknowledge again. */
  retract(sid: number): void {
    this.tracker.retract(sid)
  }

  /** `sid` has everything up to `zxid` on disk. */
  acknowledge(sid: number, zxid: number): void {
    if (this.tracker.ack(sid, zxid)) this.commitWhatCan()
  }

  /** Counts everything on this server's disk as acknowledged by the absent server `sid`, too. */
  acknowledgeForAbsent(sid: number): void {
    this.acknowledge(sid, this.tracker.ackedBy(this.sid))
  }

  /**
   * Commits the acknowledged transactions in groups. A group ends at a waiting SYNC, which is answered before the next group is
   * committed. This keeps the replies in request order for a client that sent a write after its sync.
   */
  private commitWhatCan(): void {
    const { tracker } = this
    while (this.isAllowedToCommit) {
      this.replyToSyncs()
      const nextSync = this.pendingSyncs.peek()?.zxid ?? Number.POSITIVE_INFINITY
      const zxid = Math.min(tracker.committable(), nextSync)
      if (zxid === tracker.lastCommitted) return
      const reconfig = tracker.nextReconfig()
      tracker.commit(zxid)
      if (reconfig === null) this.effects.commit(zxid)
      else this.commitReconfig(zxid, reconfig)
    }
    this.replyToSyncs()
  }

  private commitReconfig(zxid: number, next: QuorumVerifier): void {
    const designated = designateLeader(this.sid, this.configs.committed, next, zxid, (sid) => this.tracker.ackedBy(sid))
    this.configs.committed = next
    this.rounds.configsChanged()
    this.isAllowedToCommit = designated === this.sid
    this.tracker.activated(next)
    this.effects.commitReconfig(zxid, next, designated)
  }

  private replyToSyncs(): void {
    for (let next = this.pendingSyncs.peek(); next !== null; next = this.pendingSyncs.peek()) {
      if (next.zxid > this.lastCommitted || !this.isConfirmed(next)) return
      this.pendingSyncs.shift()
      if (next.link === null || this.learners.get(next.link) !== undefined) this.effects.replyToSync(next.link)
    }
  }

  /**
   * Whether a quorum has confirmed the leadership since the sync arrived. A quorum's ACKs of a later proposal count as confirmation, just
   * like a PING round, so a sync never delays a commit.
   */
  private isConfirmed({ zxid, round }: PendingSync<Link>): boolean {
    return round <= this.rounds.confirmed || this.tracker.committable() > zxid
  }
}
