// Queries the members of an ensemble: first the servers that the user named, then the other members that they report.

import { type Member, type Membership, parseMembershipText } from '@tskeeper/server/tools'
import { announcementAt, askMember, hostOf, type MemberAnswer, problemAt } from './ask-member.ts'
import { type ClosedPort, type EnsembleFacts, isServing, type MemberFacts } from './facts.ts'
import { isAt, type KnownPlace, membersElsewhere, type Place, placeOfMember, textOf } from './member-places.ts'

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
  const asked = first.map(({ place, diagnosis }) => ({ ...place, id: diagnosis?.server_id ?? place.id }))
  const known = [...first.flatMap((answer) => knownPlace(answer, membership)), ...start.known]
  const places = membersElsewhere(membership, asked).map((member) => placeOfMember(member, known, start.areAdminsNamed))
  const [others, isValid] = await Promise.all([
    Promise.all(places.map(ask)),
    places.length > 0 && areAddressesValid(first, membership, known),
  ])
  const answers = [...first, ...others.map((answer) => ({ ...answer, isAdminVerified: answer.isAdminVerified && isValid }))]
  const members = await Promise.all(
    answers.map((answer) => withPorts(memberFacts(answer, memberAt(answer, membership), first.includes(answer)), membership)),
  )
  return { members: members.toSorted((left, right) => (left.id ?? 0) - (right.id ?? 0)), membership }
}

async function identify(answer: MemberAnswer, start: Start): Promise<{ answer: MemberAnswer; membership: Membership | null }> {
  const { diagnosis, client, place } = answer
  if (diagnosis !== null)
    return { answer, membership: diagnosis.membership == null ? null : parseMembershipText(diagnosis.membership, true) }
  const isMember = client.kind === 'report' && ['leader', 'follower', 'observer'].includes(client.report.mode)
  const read = isMember && place.client !== null ? await start.readMembership?.(textOf(place.client)) : null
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
  membership: Membership,
  known: readonly KnownPlace[],
): Promise<boolean> {
  const results = named.map(async (answer) => {
    const member = memberAt(answer, membership)
    const client = member === null ? null : placeOfMember(member, known, true).client
    const instance = answer.diagnosis?.instance
    return client !== null && instance !== undefined && (await announcementAt(client))?.instance === instance
  })
  return (await Promise.all(results)).includes(true)
}

function knownPlace({ place, diagnosis }: MemberAnswer, { members }: Membership): KnownPlace[] {
  if (diagnosis === null || diagnosis.server_id === null || place.admin === null) return []
  const { server_id: id, client_port: plainPort } = diagnosis
  // If the server has no plain client port, the port in its `server.N` line is the TLS port.
  const clientPort = plainPort < 0 ? (members.get(id)?.client?.port ?? plainPort) : plainPort
  const host = members.get(id)?.addresses[0]?.host ?? hostOf(place.admin)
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
      return problem === null ? [] : [{ address: textOf({ host, port: electionPort }), problem }]
    }),
  )
  return { ...facts, closedPorts: closed.flat() }
}

function memberFacts(answer: MemberAnswer, member: Member | null, isNamed: boolean): MemberFacts {
  const { place, diagnosis } = answer
  const id = member?.id ?? diagnosis?.server_id ?? null
  const address = place.client !== null ? textOf(place.client) : (place.admin?.host ?? member?.addresses[0]?.host ?? '')
  return { ...answer, name: id === null ? `the server at ${address}` : `server ${id}`, id, address, isNamed, closedPorts: [] }
}
