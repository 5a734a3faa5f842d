// Decides whether a set of servers is a quorum of a configuration. Any two quorums of one configuration intersect; all guarantees
// of an ensemble depend on that.

import { hasSameAddresses, isSameMembership } from './member-equality.ts'
import type { Membership, QuorumHierarchy } from './membership.ts'
import type { Member } from './server-line.ts'

/** A configuration with its version and its quorum rule. */
export abstract class QuorumVerifier {
  readonly membership: Membership
  /** See `Membership.version`. */
  readonly version: number
  /** Ids of the members that vote, ascending. */
  readonly voters: ReadonlySet<number>
  /** Ids of the observers, ascending. */
  readonly observers: ReadonlySet<number>

  constructor(membership: Membership) {
    this.membership = membership
    this.version = membership.version
    this.voters = idsOf(membership, 'participant')
    this.observers = idsOf(membership, 'observer')
  }

  /** The voter or observer with this id, or null. */
  member(id: number): Member | null {
    return this.membership.members.get(id) ?? null
  }

  /** Whether the voters among `ids` are a quorum. Other ids are ignored. */
  abstract containsQuorum(ids: ReadonlySet<number>): boolean

  /** The weight of a server's vote. A server with weight 0 votes, but is never elected. */
  abstract weightOf(id: number): number

  /** See `isSameMembership`. */
  equals(other: QuorumVerifier): boolean {
    return isSameMembership(this.membership, other.membership)
  }
}

/** Returns a hierarchical verifier if the configuration has groups or weights, else a majority verifier. */
export function makeQuorumVerifier(membership: Membership): QuorumVerifier {
  return membership.hierarchy === null
    ? new MajorityVerifier(membership)
    : new HierarchicalVerifier(membership, membership.hierarchy)
}

/**
 * Whether a quorum of `next` may need a removed voter if it restarts with the list `previous`. A voter that became an observer or changed
 * its address counts as removed.
 */
export function mayNeedRemovedVoter(previous: QuorumVerifier, next: QuorumVerifier): boolean {
  const keptCount = [...previous.voters].filter((id) => {
    const before = previous.member(id)
    const after = next.member(id)
    return before !== null && after?.role === 'participant' && hasSameAddresses(before, after)
  }).length
  if (keptCount === previous.voters.size) return false
  if (previous.membership.hierarchy !== null || next.membership.hierarchy !== null) return true
  const absentCountMax = Math.floor((next.voters.size - 1) / 2)
  return (keptCount - absentCountMax) * 2 <= previous.voters.size
}

/** A quorum is more than half of the voters. */
class MajorityVerifier extends QuorumVerifier {
  containsQuorum(ids: ReadonlySet<number>): boolean {
    let count = 0
    for (const id of ids) if (this.voters.has(id)) count++
    return count * 2 > this.voters.size
  }

  weightOf(): number {
    return 1
  }
}

/** A quorum has more than half of the weight in more than half of the groups. Groups with weight 0 are ignored. */
class HierarchicalVerifier extends QuorumVerifier {
  private readonly weights: ReadonlyMap<number, number>
  /** The groups whose weight is above 0. */
  private readonly groups: readonly { readonly ids: readonly number[]; readonly weight: number }[]

  constructor(membership: Membership, hierarchy: QuorumHierarchy) {
    super(membership)
    this.weights = hierarchy.weights
    this.groups = [...hierarchy.groups.values()]
      .map((ids) => ({ ids, weight: ids.reduce((sum, id) => sum + this.weightOf(id), 0) }))
      .filter((group) => group.weight > 0)
  }

  containsQuorum(ids: ReadonlySet<number>): boolean {
    let groupsWon = 0
    for (const group of this.groups) {
      let weight = 0
      for (const id of group.ids) if (ids.has(id) && this.voters.has(id)) weight += this.weightOf(id)
      if (weight * 2 > group.weight) groupsWon++
    }
    return groupsWon * 2 > this.groups.length
  }

  weightOf(id: number): number {
    return this.weights.get(id) ?? 0
  }
}

function idsOf(membership: Membership, role: Member['role']): ReadonlySet<number> {
  const ids = new Set<number>()
  for (const member of membership.members.values()) if (member.role === role) ids.add(member.id)
  return ids
}
