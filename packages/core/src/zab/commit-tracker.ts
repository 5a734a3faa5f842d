import { assert } from '@tskeeper/protocol/basics'
import { activeVerifiers } from '../membership/quorum-tracker.ts'
import type { QuorumVerifier } from '../membership/quorum-verifier.ts'

/** Consecutive proposals that need the same quorums, from `firstZxid` to the beginning of the next span. */
interface ProposalSpan {
  readonly firstZxid: number
  /** Each proposal in the span needs a quorum in each of these configurations. */
  readonly verifiers: readonly QuorumVerifier[]
  /** The new configuration, if the first proposal of the span is a reconfiguration; else null. */
  readonly reconfig: QuorumVerifier | null
}

/**
 * Decides which proposals are committed. Every server acknowledges in the order of zxids, so one zxid for each server is enough. A
 * proposal needs a quorum in every configuration that was in force when it was proposed:
 *
 *     lastCommitted      span 1: {old}        span 2: {old, new}          lastProposed
 *          |  . . . . . . . . . . . . . . . |  R . . . . . . . . . . . . . . |
 *                                              the reconfiguration, committed by itself
 */
export class CommitTracker {
  /** Highest acknowledged zxid by server. This includes servers that do not vote yet, because a reconfiguration may make them voters. */
  private readonly acked = new Map<number, number>()
  private readonly spans: ProposalSpan[]
  private committedZxid: number
  private proposedZxid: number
  /** Reused by `quorumZxid` to avoid allocations. */
  private readonly scratch = new Set<number>()

  /** Proposals begin after `zxid`, the beginning of the epoch. */
  constructor(zxid: number, committed: QuorumVerifier) {
    this.committedZxid = zxid
    this.proposedZxid = zxid
    this.spans = [{ firstZxid: zxid + 1, verifiers: [committed], reconfig: null }]
  }

  get lastCommitted(): number {
    return this.committedZxid
  }

  get lastProposed(): number {
    return this.proposedZxid
  }

  /** Marks all transactions up to `zxid` as proposed. They belong to the last `ProposalSpan`. */
  proposed(zxid: number): void {
    assert(zxid > this.proposedZxid, 'proposals must have ascending zxids')
    this.proposedZxid = zxid
  }

  /** The reconfiguration `zxid` is proposed. It and all later proposals need the new quorum as well as the old one. */
  reconfigProposed(zxid: number, committed: QuorumVerifier, next: QuorumVerifier): void {
    assert(zxid === this.proposedZxid + 1, 'a reconfiguration must be proposed in a batch of its own')
    this.beginSpan({ firstZxid: zxid, verifiers: activeVerifiers(committed, next), reconfig: next })
    this.proposedZxid = zxid
  }

  /** A configuration comes into force: later proposals need only its quorum. */
  activated(committed: QuorumVerifier): void {
    this.beginSpan({ firstZxid: this.proposedZxid + 1, verifiers: [committed], reconfig: null })
  }

  /**
   * `sid` has everything up to `zxid` on disk. Returns false if this changes nothing, because the zxid is old or belongs to an earlier
   * epoch. A zxid that was never proposed does not count, but causes no error.
   */
  ack(sid: number, zxid: number): boolean {
    if (zxid <= this.committedZxid || zxid > this.proposedZxid || zxid <= this.ackedBy(sid)) return false
    this.acked.set(sid, zxid)
    return true
  }

  /** Highest zxid that `sid` has acknowledged, -1 for none. */
  ackedBy(sid: number): number {
    return this.acked.get(sid) ?? -1
  }

  /**
   * Discards the acknowledgements of `sid`, which is being synchronised again and may truncate its log. It must acknowledge
   * again.
   */
  retract(sid: number): void {
    this.acked.delete(sid)
  }

  /** The new configuration, if the next proposal to commit is a reconfiguration; else null. */
  nextReconfig(): QuorumVerifier | null {
    const span = this.currentSpan()
    return span.firstZxid === this.committedZxid + 1 ? span.reconfig : null
  }

  /**
   * Highest zxid that can be committed now; `lastCommitted` if there is none. A reconfiguration is always committed alone, and the later
   * proposals are examined after it.
   */
  committable(): number {
    const span = this.currentSpan()
    const next = this.spans[1]
    let limit = next === undefined ? this.proposedZxid : next.firstZxid - 1
    if (this.nextReconfig() !== null) limit = span.firstZxid
    for (const verifier of span.verifiers) limit = Math.min(limit, this.quorumZxid(verifier))
    return Math.max(limit, this.committedZxid)
  }

  /** Whether the acknowledgements so far and future ones of `sids` suffice for the next proposal. True if there is none. */
  canCommitWith(sids: ReadonlySet<number>): boolean {
    if (this.committedZxid === this.proposedZxid) return true
    const possible = new Set(sids)
    for (const [sid, zxid] of this.acked) if (zxid > this.committedZxid) possible.add(sid)
    return this.currentSpan().verifiers.every((verifier) => verifier.containsQuorum(possible))
  }

  /** Marks all proposals up to `zxid` as committed. */
  commit(zxid: number): void {
    assert(zxid > this.committedZxid, 'commits must have ascending zxids')
    assert(zxid <= this.proposedZxid, 'a zxid must be proposed before it is committed')
    this.committedZxid = zxid
    this.dropDoneSpans()
  }

  /** Highest zxid that a quorum of the verifier has acknowledged, -1 for none. */
  private quorumZxid(verifier: QuorumVerifier): number {
    const { scratch } = this
    scratch.clear()
    // Add servers in descending order of their acknowledged zxids. The first quorum found then gives the highest zxid.
    for (;;) {
      let farthest = -1
      let farthestSid: number | null = null
      for (const sid of verifier.voters) {
        const zxid = this.ackedBy(sid)
        if (zxid > farthest && !scratch.has(sid)) {
          farthest = zxid
          farthestSid = sid
        }
      }
      if (farthestSid === null) return -1
      scratch.add(farthestSid)
      if (verifier.containsQuorum(scratch)) return farthest
    }
  }

  private currentSpan(): ProposalSpan {
    const span = this.spans[0]
    assert(span !== undefined, 'the commit tracker must always have at least one span')
    return span
  }

  private beginSpan(span: ProposalSpan): void {
    const last = this.spans.at(-1)
    if (last !== undefined && last.firstZxid === span.firstZxid) this.spans.pop()
    this.spans.push(span)
    this.dropDoneSpans()
  }

  /** The first span always contains the next proposal to commit. */
  private dropDoneSpans(): void {
    while ((this.spans[1]?.firstZxid ?? Number.POSITIVE_INFINITY) <= this.committedZxid + 1) this.spans.shift()
  }
}
