import { isAnyAddress, type Member, type Membership, membershipLines } from '@tskeeper/server/internal/tools'

export interface NamedMembership {
  readonly name: string
  readonly membership: Membership
}

/**
 * Returns the lines that only one of the two memberships has. Client ports are ignored, because peers do not use them. Addresses
 * are not compared if a line has 0.0.0.0, which operators often write in a server's own line.
 */
export function membershipDifferences(one: NamedMembership, other: NamedMembership): string[] {
  return [...onlyIn(one, other), ...onlyIn(other, one)]
}

function onlyIn({ name, membership }: NamedMembership, other: NamedMembership): string[] {
  const otherLines = new Set(membershipLines(other.membership))
  return membershipLines(membership)
    .filter((line) => {
      const id = /^server\.(\d+)=/.exec(line)?.[1]
      if (id === undefined) return !otherLines.has(line)
      return !isAlike(membership.members.get(Number(id)), other.membership.members.get(Number(id)))
    })
    .map((line) => `only ${name}: ${line}`)
}

function isAlike(one: Member | undefined, other: Member | undefined): boolean {
  if (one === undefined || other === undefined || one.role !== other.role) return false
  const hasOwnLine = [...one.addresses, ...other.addresses].some(({ host }) => isAnyAddress(host))
  return hasOwnLine || addressesText(one) === addressesText(other)
}

function addressesText({ addresses }: Member): string {
  return addresses
    .map(({ host, quorumPort, electionPort }) => `${host}:${quorumPort}:${electionPort}`)
    .toSorted()
    .join('|')
}
