// Equality of members and of memberships.

import { bracketedHost, isAnyAddress } from './ip-literal.ts'
import type { Membership, QuorumHierarchy } from './membership.ts'
import type { ClientAddress, Member, MemberAddress } from './server-line.ts'

/**
 * Two configurations are equal if they have the same version, or the same members, groups and weights. A hierarchical
 * configuration never equals a majority one, even if they have the same quorums.
 */
export function isSameMembership(one: Membership, other: Membership): boolean {
  if ((one.hierarchy === null) !== (other.hierarchy === null)) return false
  if (one.version === other.version) return true
  return isSameMap(one.members, other.members, isSameMember) && isSameHierarchy(one.hierarchy, other.hierarchy)
}

/** Whether both have the same role and the same addresses. */
export function isSameMember(one: Member, other: Member): boolean {
  return one.id === other.id && one.role === other.role && hasSameClients(one, other) && hasSameAddresses(one, other)
}

/** Whether both have the same quorum addresses. Election ports are ignored. */
export function hasSameQuorumAddresses(one: Member, other: Member): boolean {
  return isSameSet(one.addresses.map(quorumAddress), other.addresses.map(quorumAddress))
}

/** Whether both lists name quorum addresses, wildcards aside, but none in common. */
export function areDisjoint(one: Membership, other: Membership): boolean {
  const addresses = namedAddresses(one)
  const others = new Set(namedAddresses(other))
  return addresses.length > 0 && others.size > 0 && !addresses.some((address) => others.has(address))
}

function namedAddresses({ members }: Membership): string[] {
  const addresses = [...members.values()].flatMap((member) => member.addresses)
  return addresses.filter(({ host }) => !isAnyAddress(host)).map((address) => quorumAddress(address).toLowerCase())
}

/** Whether both have the same quorum and election addresses. */
export function hasSameAddresses(one: Member, other: Member): boolean {
  return isSameSet(one.addresses.map(fullAddress), other.addresses.map(fullAddress))
}

function hasSameClients(one: Member, other: Member): boolean {
  return isSameClient(one.client, other.client) && isSameClient(one.secureClient, other.secureClient)
}

function isSameClient(one: ClientAddress | null, other: ClientAddress | null): boolean {
  if (one === null || other === null) return one === other
  return one.port === other.port && hostKey(one.host) === hostKey(other.host)
}

function isSameHierarchy(one: QuorumHierarchy | null, other: QuorumHierarchy | null): boolean {
  if (one === null || other === null) return one === other
  return (
    isSameMap(one.weights, other.weights, (weight, otherWeight) => weight === otherWeight) &&
    isSameMap(one.groups, other.groups, (ids, otherIds) => ids.join() === otherIds.join())
  )
}

function isSameMap<Value>(
  one: ReadonlyMap<number, Value>,
  other: ReadonlyMap<number, Value>,
  isSame: (value: Value, otherValue: Value) => boolean,
): boolean {
  if (one.size !== other.size) return false
  for (const [key, value] of one) {
    const otherValue = other.get(key)
    if (otherValue === undefined || !isSame(value, otherValue)) return false
  }
  return true
}

function isSameSet(one: readonly string[], other: readonly string[]): boolean {
  const set = new Set(one)
  const otherSet = new Set(other)
  return set.size === otherSet.size && [...set].every((text) => otherSet.has(text))
}

function quorumAddress(address: MemberAddress): string {
  return `${hostKey(address.host)}:${address.quorumPort}`
}

function fullAddress(address: MemberAddress): string {
  return `${quorumAddress(address)}:${address.electionPort}`
}

/** Hosts are compared as strings, with IPv6 addresses expanded. Names are not resolved. */
function hostKey(host: string): string {
  return isAnyAddress(host) ? '0.0.0.0' : bracketedHost(host)
}
