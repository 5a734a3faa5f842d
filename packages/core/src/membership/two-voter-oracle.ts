// In an ensemble of two voters, neither is a quorum alone. An oracle is an external authority that knows when one of them is
// down, and can let the other continue. The remaining voter then counts its absent partner towards every quorum.
//
// Safety depends on the oracle: if it lets both continue, the ensemble splits. Two rules limit the damage. A server never
// continues alone while it can hear its partner. And one of the two starts only even epochs alone and the other only odd ones, so
// their separate histories cannot be confused.

import type { QuorumVerifier } from './quorum-verifier.ts'

/**
 * The id of the other voter in an ensemble of two, or null if an oracle cannot replace one. The first verifier is the committed
 * configuration. A proposed configuration must either not need the partner or have the same two voters, because an absent voter
 * must not count towards a larger quorum.
 */
export function otherVoterOf(serverId: number, verifiers: readonly QuorumVerifier[]): number | null {
  const [committed] = verifiers
  if (committed === undefined || !isPairWith(committed, serverId)) return null
  const partner = [...committed.voters].find((id) => id !== serverId) ?? null
  const isNeeded = (verifier: QuorumVerifier): boolean => partner !== null && verifier.voters.has(partner)
  return verifiers.every((verifier) => !isNeeded(verifier) || isPairWith(verifier, serverId)) ? partner : null
}

function isPairWith({ membership, voters }: QuorumVerifier, serverId: number): boolean {
  return membership.hierarchy === null && voters.size === 2 && voters.has(serverId)
}

/** Whether this server, and not its partner, may begin the epoch alone. */
export function mayBeginEpochAlone(epoch: number, serverId: number, partner: number): boolean {
  return (epoch % 2 === 0) === serverId < partner
}
