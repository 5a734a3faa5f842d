// Finds servers of other ensembles by their cluster IDs. Their member lists may equal ours, as in two namespaces of Kubernetes.

import { foreignServerText, type Membership, makeQuorumVerifier } from '@tskeeper/server/internal/tools'
import type { MemberInfo } from './ensemble-info.ts'

/**
 * Discards the answer of each server that serves another cluster than a quorum does. The quorum must include its leader, because the
 * followers of Apache's leader may have different IDs. Without a quorum, it believes the servers that the user has named.
 */
export function withoutOtherEnsembles(members: readonly MemberInfo[], membership: Membership): readonly MemberInfo[] {
  const hasQuorum = (clusterId: number): boolean =>
    makeQuorumVerifier(membership).containsQuorum(
      new Set(members.flatMap((member) => (servedClusterOf(member) === clusterId ? (member.id ?? []) : []))),
    )
  const leaders = members.filter(({ diagnosis }) => diagnosis?.server_state === 'leader')
  const ownId =
    leaders.map(servedClusterOf).find((clusterId) => clusterId !== 0 && hasQuorum(clusterId)) ?? namedClusterOf(members)
  return members.map((member) => {
    const clusterId = servedClusterOf(member)
    if (ownId === undefined || clusterId === 0 || clusterId === ownId) return member
    const adminProblem = `the server at ${member.address} belongs to another ensemble: its cluster ID is ${clusterId} instead of ${ownId}`
    return {
      ...member,
      client: { kind: 'unasked' },
      diagnosis: null,
      adminProblem,
      clockAheadMs: null,
      isAdminVerified: false,
      isForeign: true,
    }
  })
}

/** The cluster ID of all named servers, if one of them has met another ensemble at a member's address. */
function namedClusterOf(members: readonly MemberInfo[]): number | undefined {
  const named = members.flatMap(({ isNamed, diagnosis }) => (isNamed && diagnosis?.cluster_id ? diagnosis : []))
  const hasMetOther = named.some(({ foreign_servers: servers = [] }) => servers.some((server) => server.is_dialled))
  return hasMetOther && named.every((each) => each.cluster_id === named[0]?.cluster_id) ? named[0]?.cluster_id : undefined
}

/** 0 if the server does not serve, or names no cluster. */
function servedClusterOf({ diagnosis }: MemberInfo): number {
  return diagnosis?.epoch == null ? 0 : (diagnosis.cluster_id ?? 0)
}

/** One sentence for each server of another ensemble that members have met. */
export function otherEnsembleWarnings(members: readonly MemberInfo[]): string[] {
  const witnesses = new Map<string, string[]>()
  for (const { name, diagnosis } of members)
    for (const { address, cluster_id: clusterId, server_id: serverId, is_dialled: isDialled } of diagnosis?.foreign_servers ??
      []) {
      const text = foreignServerText({ address, clusterId, serverId, isDialled })
      witnesses.set(text, [...(witnesses.get(text) ?? []), name])
    }
  return [...witnesses].map(([text, names]) => `${text}, as seen by ${names.join(' and ')}.`)
}
