import type { QuorumVerifier } from '../membership/quorum-verifier.ts'
import { BallotBox } from './ballot-box.ts'
import type { CastVote } from './vote.ts'

/**
 * The number of minimum notification intervals without a changed vote after which the server resends its vote. If the same time
 * passes again, the server abandons the round.
 */
const TIMEOUT_INTERVALS = 5

/** What to do about a round: nothing, resend this server's vote, or begin another round. */
export type StalemateVerdict = 'wait' | 'ask' | 'giveUp'

/**
 * Recognises a round that cannot succeed: a quorum has voted, but no vote changes any more. Some servers then support a candidate that
 * others do not know, or that no longer stands for election. Within a round no server changes to a worse vote, but in the next round all
 * begin with their own votes.
 *
 * Before this server gives up the round, it asks the voters, because some may have decided without its knowledge. A new round would take
 * this server's vote from a leader that waits for it. Each further round gets twice as much time, so slow links do not cause new rounds
 * forever.
 */
export class StalemateDetector {
  private readonly timeoutMinMs: number
  private timeoutMs: number
  /** The last votes of all voters, including votes that do not count. */
  private readonly votes = new BallotBox()
  /** The newest round of any voter. */
  private newest = 0
  /** When a vote last changed, or when this server asked the voters. */
  private movedAtMs = 0
  private isAsked = false

  constructor(minIntervalMs: number) {
    this.timeoutMinMs = minIntervalMs * TIMEOUT_INTERVALS
    this.timeoutMs = this.timeoutMinMs
  }

  get newestRound(): number {
    return this.newest
  }

  /** A new search for a leader begins. Failed rounds of earlier searches do not count. */
  reset(): void {
    this.timeoutMs = this.timeoutMinMs
  }

  roundBegun(round: number, nowMs: number): void {
    this.votes.clear()
    this.newest = Math.max(this.newest, round)
    this.moved(nowMs)
  }

  /** Records a vote from the current round or a newer one. */
  heard(from: number, vote: CastVote, nowMs: number): void {
    this.newest = Math.max(this.newest, vote.round)
    if (this.votes.put(from, vote)) this.moved(nowMs)
  }

  /** Decides whether to wait, resend the vote or abandon the round. Call it while collecting votes, and act on the result. */
  verdict(verifier: QuorumVerifier, nowMs: number): StalemateVerdict {
    if (nowMs - this.movedAtMs < this.timeoutMs || !this.votes.hasQuorum(verifier)) return 'wait'
    if (this.isAsked) {
      this.timeoutMs *= 2
      return 'giveUp'
    }
    this.isAsked = true
    this.movedAtMs = nowMs
    return 'ask'
  }

  private moved(nowMs: number): void {
    this.movedAtMs = nowMs
    this.isAsked = false
  }
}
