// Queries the members of an ensemble: first the servers that the user named, then the other members that they report.

import { addressText } from '@tskeeper/protocol/basics'
import { type Member, type Membership, parseMembershipText } from '@tskeeper/server/tools'
import { announcementAt, askMember, hostOf, type MemberAnswer, problemAt } from './ask-member.ts'
import { type ClosedPort, type EnsembleFacts, isServing, type MemberFacts } from './facts.ts'
import { isAt, type KnownPlace, membersElsewhere, type Place, placeOfMember } from './member-places.ts'

export interface Start {
  /** The servers to query first. */
  readonly places: readonly Place[]
  /** The membership to use if none of these servers reports one. */
  readonly membership: Membership | null
  /** Addresses known from the local configuration file. */
  readonly known: readonly KnownPlace[]
  /** The user named the admin ports, so none is guessed. */
  readonly areAdminsNamed: boolean
  /** Asks a member that has no diagnosis, such as Apache's, for its id and the membership. */
  readonly readMembership?: (address: string) => Promise<{ readonly id: number | null; readonly membership: Membership } | null>
}

export type Ensemble = Omit<EnsembleFacts, 'file'>

export async function askEnsemble(start: Start): Promise<Ensemble> {
  const isTlsRequired = start.places.some(({ admin }) => admin?.protocol === 'https:')
  const ask = (place: Place): Promise<MemberAnswer> => askMember(place, isTlsRequired)
  const identified = await Promise.all(start.places.map(async (place) => identify(await ask(place), start)))
  const first = identified.map(({ answer }) => answer)
  const membership = newest(identified.flatMap((each) => each.membership ?? [])) ?? start.membership
  if (membership === null) return { members: first.map((answer) => memberFacts(answer, null, true)), membership }
  // A named address may be another name of a member, a tunnel, or a balancer that leads to another member each time. So the members
  // are also asked at their own addresses, unless they were named by those or by their admin ports.
  const isDirect = ({ place }: MemberAnswer, index: number): boolean => {
    const { id, client } = start.places[index] ?? place
    return id !== null || client === null || [...membership.members.values()].some((member) => isAt(member, client))
  }
  const direct = first.filter(isDirect)
  const aliases = first.filter((answer) => !direct.includes(answer))
  const known = [...first.flatMap((answer) => knownPlace(answer, membership)), ...start.known]
  const places = membersElsewhere(
    membership,
    direct.map((answer) => ({ ...answer.place, id: idOf(answer) })),
  )
  const found = await Promise.all(places.map((member) => ask(placeOfMember(member, known, start.areAdminsNamed))))
  const isValid = await areAddressesValid(first, found, membership, known)
  const others = found.map((answer) => {
    const alias = aliases.find((each) => idOf(each) === idOf(answer))
    const isNamed = answer.instance !== undefined && aliases.some(({ instance }) => instance === answer.instance)
    if (alias !== undefined && !isBetter(answer, alias, isValid)) return memberFacts(alias, memberAt(alias, membership), true)
    return memberFacts(
      { ...answer, isAdminVerified: answer.isAdminVerified && isValid },
      memberAt(answer, membership),
      isNamed || alias !== undefined,
    )
  })
  // A second name of a member is left out.
  const strangers = aliases.filter((answer) => memberAt(answer, membership) === null)
  const named = [...direct, ...strangers].map((answer) => memberFacts(answer, memberAt(answer, membership), true))
  const members = await Promise.all([...named, ...others].map((facts) => withPorts(facts, membership)))
  return { members: members.toSorted((left, right) => (left.id ?? 0) - (right.id ?? 0)), membership }
}

function idOf({ diagnosis, place }: MemberAnswer): number | null {
  return diagnosis?.server_id ?? place.id
}

/** Whether a member's answer at its own address should replace its answer at the address that the user named. */
function isBetter(own: MemberAnswer, alias: MemberAnswer, areAddressesRight: boolean): boolean {
  if (alias.instance !== undefined && !areAddressesRight) return false
  return (
    own.diagnosis !== null || (alias.diagnosis === null && (own.client.kind === 'report' || own.client.kind === 'not serving'))
  )
}

async function identify(answer: MemberAnswer, start: Start): Promise<{ answer: MemberAnswer; membership: Membership | null }> {
  const { diagnosis, client, place } = answer
  if (diagnosis !== null)
    return { answer, membership: diagnosis.membership == null ? null : parseMembershipText(diagnosis.membership, true) }
  const isMember = client.kind === 'report' && ['leader', 'follower', 'observer'].includes(client.report.mode)
  const read = isMember && place.client !== null ? await start.readMembership?.(addressText(place.client)) : null
  if (read == null) return { answer, membership: null }
  return { answer: { ...answer, place: { ...place, id: place.id ?? read.id } }, membership: read.membership }
}

function newest(memberships: readonly Membership[]): Membership | null {
  return memberships.reduce<Membership | null>((best, next) => (best === null || next.version > best.version ? next : best), null)
}

/**
 * Whether the addresses in the membership lead to this ensemble from this machine. Behind a tunnel or in containers, a name such
 * as localhost may lead to another one. The test: a named member is also found at its address in the membership.
 */
async function areAddressesValid(
  named: readonly MemberAnswer[],
  found: readonly MemberAnswer[],
  membership: Membership,
  known: readonly KnownPlace[],
): Promise<boolean> {
  const results = named.map(async (answer) => {
    const instance = answer.instance ?? answer.diagnosis?.instance
    if (found.length === 0 || found.some((each) => instance !== undefined && each.instance === instance)) return true
    const member = memberAt(answer, membership)
    const client = member === null ? null : placeOfMember(member, known, true).client
    if (client === null || answer.client.kind === 'silent' || found.some((each) => idOf(each) === member?.id)) return false
    if (answer.place.client !== null && addressText(client) === addressText(answer.place.client)) return true
    return instance !== undefined && (await announcementAt(client))?.instance === instance
  })
  return (await Promise.all(results)).includes(true)
}

function knownPlace(answer: MemberAnswer, { members }: Membership): KnownPlace[] {
  const { place, diagnosis } = answer
  const id = idOf(answer)
  const host =
    id === null ? undefined : (members.get(id)?.addresses[0]?.host ?? (place.admin === null ? undefined : hostOf(place.admin)))
  const plainPort = diagnosis?.client_port ?? place.client?.port
  if (id === null || host === undefined || plainPort === undefined || place.admin === null) return []
  // If the server has no plain client port, the port in its `server.N` line is the TLS port.
  const clientPort = plainPort < 0 ? (members.get(id)?.client?.port ?? plainPort) : plainPort
  return [{ id, host, clientPort, adminPort: Number(place.admin.port || (place.admin.protocol === 'https:' ? 443 : 80)) }]
}

function memberAt({ place, diagnosis }: MemberAnswer, { members }: Membership): Member | null {
  const id = diagnosis?.server_id ?? place.id
  if (id !== null) return members.get(id) ?? null
  return [...members.values()].find((member) => place.client !== null && isAt(member, place.client)) ?? null
}

/** Probes the election ports of a member that runs but does not serve, since its peers may be unable to reach it. */
async function withPorts(facts: MemberFacts, { members }: Membership): Promise<MemberFacts> {
  const member = facts.id === null ? undefined : members.get(facts.id)
  if (member === undefined || isServing(facts) || facts.client.kind === 'silent') return facts
  const closed = await Promise.all(
    member.addresses.map(async ({ host, electionPort }): Promise<ClosedPort[]> => {
      const problem = await problemAt(host, electionPort)
      return problem === null ? [] : [{ address: addressText({ host, port: electionPort }), problem }]
    }),
  )
  return { ...facts, closedPorts: closed.flat() }
}

function memberFacts(answer: MemberAnswer, member: Member | null, isNamed: boolean): MemberFacts {
  const { place, diagnosis } = answer
  const id = member?.id ?? diagnosis?.server_id ?? null
  const address = place.client !== null ? addressText(place.client) : (place.admin?.host ?? member?.addresses[0]?.host ?? '')
  return { ...answer, name: id === null ? `the server at ${address}` : `server ${id}`, id, address, isNamed, closedPorts: [] }
}
