import type { QuorumVerifier } from './quorum-verifier.ts'

/**
 * The configurations whose quorums are needed: the committed one, and a newer one while it is only proposed. The reconfiguration
 * and all later proposals need both.
 */
export function activeVerifiers(committed: QuorumVerifier, lastSeen: QuorumVerifier | null): readonly QuorumVerifier[] {
  return lastSeen !== null && lastSeen.version > committed.version ? [committed, lastSeen] : [committed]
}

/** Collects acknowledgements of a vote, an epoch or a proposal, until every verifier has a quorum. */
export class QuorumTracker {
  readonly verifiers: readonly QuorumVerifier[]
  private readonly acknowledged = new Set<number>()

  constructor(verifiers: readonly QuorumVerifier[]) {
    this.verifiers = verifiers
  }

  get acks(): ReadonlySet<number> {
    return this.acknowledged
  }

  /** Counts a server. Returns false, and ignores the server, if it is not a voter in any verifier. */
  addAck(id: number): boolean {
    if (!this.verifiers.some((verifier) => verifier.voters.has(id))) return false
    this.acknowledged.add(id)
    return true
  }

  /** Whether the counted servers are a quorum of every verifier. Each verifier counts only its own voters. */
  hasAllQuorums(): boolean {
    return this.verifiers.every((verifier) => verifier.containsQuorum(this.acknowledged))
  }
}
