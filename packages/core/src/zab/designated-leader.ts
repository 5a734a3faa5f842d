import { hasSameQuorumAddresses } from '../membership/member-equality.ts'
import type { QuorumVerifier } from '../membership/quorum-verifier.ts'

/**
 * Decides which server leads after a reconfiguration. The current leader stays if it remains a voter at the same addresses.
 * Otherwise the candidates are the new voters that have acknowledged the reconfiguration, and the one with the highest zxid
 * leads. If there is no candidate, the current leader stays.
 */
export function designateLeader(
  leader: number,
  committed: QuorumVerifier,
  next: QuorumVerifier,
  changeZxid: number,
  ackedBy: (sid: number) => number,
): number {
  if (staysVoterAtSameAddress(leader, committed, next)) return leader
  let designated = leader
  let farthest = -1
  for (const sid of next.voters) {
    const acked = ackedBy(sid)
    if (sid === leader || acked < changeZxid || acked <= farthest) continue
    designated = sid
    farthest = acked
  }
  return designated
}

/** Returns true if the server votes in both configurations, at the same quorum addresses. */
export function staysVoterAtSameAddress(sid: number, one: QuorumVerifier, other: QuorumVerifier): boolean {
  if (!one.voters.has(sid) || !other.voters.has(sid)) return false
  const member = one.member(sid)
  const otherMember = other.member(sid)
  return member !== null && otherMember !== null && hasSameQuorumAddresses(member, otherMember)
}
