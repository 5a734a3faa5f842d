import { assert } from '@tskeeper/protocol/basics'
import { activeVerifiers } from '../membership/quorum-tracker.ts'
import type { LeaderConfigs } from './leader-effects.ts'

/**
 * Proves that a leader still leads. Each PING carries the number of the latest round, and every learner, including Apache's,
 * returns that number. A follower closes its link before it accepts another epoch. So when a quorum has answered a round, no
 * later leader existed when that round began. The commit of an earlier proposal does not prove this, because its acknowledgements
 * may be old.
 *
 * One round is in flight at a time. All requests that arrive meanwhile share the next round.
 */
export class LeadershipConfirmationRounds {
  /** The latest round that has begun. */
  begun = 0
  /** The latest round that a quorum has answered. */
  confirmed = 0
  private isWanted = false
  private readonly sid: number
  private readonly configs: LeaderConfigs
  /** The voters that have answered the round `begun`. */
  private readonly acked = new Set<number>()
  /** For each follower: whether that follower and the leader together form a quorum. */
  private readonly sufficient = new Map<number, boolean>()

  /** `sid` is the leader. */
  constructor(sid: number, configs: LeaderConfigs) {
    this.sid = sid
    this.configs = configs
  }

  /** A round is wanted, and none is in flight. */
  get isDue(): boolean {
    return this.isWanted && this.confirmed === this.begun
  }

  /**
   * Returns the round that must be confirmed for a new request, or 0 if no round is needed. `follower` is the voter that sent the
   * request, or null. The request itself shows that this voter still follows. In an ensemble of three, that voter and the leader
   * are already a quorum.
   */
  request(follower: number | null): number {
    if (follower !== null && this.isSufficient(follower)) return 0
    this.isWanted = true
    return this.begun + 1
  }

  private isSufficient(follower: number): boolean {
    let isQuorum = this.sufficient.get(follower)
    if (isQuorum === undefined) {
      isQuorum = this.isQuorum(new Set([this.sid, follower]))
      this.sufficient.set(follower, isQuorum)
    }
    return isQuorum
  }

  configsChanged(): void {
    this.sufficient.clear()
  }

  begin(): void {
    assert(this.confirmed === this.begun, 'a confirmation round must end before the next one begins')
    this.begun++
    this.isWanted = false
    this.acked.clear()
  }

  /** Counts the answer of a voter, which may be the leader itself. Returns true if the answer confirms the round in flight. */
  acknowledge(sid: number, round: number): boolean {
    if (round !== this.begun || round === this.confirmed) return false
    this.acked.add(sid)
    if (!this.isQuorum(this.acked)) return false
    this.confirmed = round
    return true
  }

  private isQuorum(sids: ReadonlySet<number>): boolean {
    return activeVerifiers(this.configs.committed, this.configs.lastSeen).every((verifier) => verifier.containsQuorum(sids))
  }
}
