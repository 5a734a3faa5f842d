// Queries the members of an ensemble: first the servers that the user named, then the other members that they report.

import { addressText } from '@tskeeper/protocol/basics'
import { isAnyAddress, isArchive, type Member, type Membership, parseMembershipText } from '@tskeeper/server/internal/tools'
import { hostPortOf } from '../connect/admin-client.ts'
import type { Connector } from '../connect/connector.ts'
import { tcpConnectProblem } from '../connect/four-letter-client.ts'
import {
  type Endpoint,
  type EndpointWithKnownPorts,
  guessMemberEndpoint,
  hasClientAddress,
  membersWithoutEndpoint,
  reportsSameClientPort,
  resolveHostAddresses,
} from '../connect/member-endpoints.ts'
import { type EnsembleInfo, isServing, type MemberInfo, type UnreachableElectionPort } from './ensemble-info.ts'
import { accuserOf, withoutOtherEnsembles } from './other-ensembles.ts'
import { type MemberProbeResult, queryAdminPortInfo, queryMember } from './query-member.ts'

export interface DiscoverySeeds {
  /** The servers to query first. */
  readonly endpoints: readonly Endpoint[]
  /** The membership to use if none of these servers reports one. */
  readonly membership: Membership | null
  /** Addresses known from the local configuration file. */
  readonly known: readonly EndpointWithKnownPorts[]
  /** True if the user listed the admin ports. An admin port is then guessed only for members without a plaintext client port. */
  readonly areAdminsNamed: boolean
  /** Accepts a server with a member's id even if it reports a different member list. No credentials are sent to such a server. */
  readonly acceptsAnyList?: true
  /** Also queries archives that the user did not name. Off by default, because an unreachable one would delay every command. */
  readonly includesArchives?: true
  /** Reads the server id and the membership from a member that returns no diagnosis report, such as an Apache server. */
  readonly readMembership?: (address: string) => Promise<{ readonly id: number | null; readonly membership: Membership } | null>
}

export type DiscoveredEnsemble = Omit<EnsembleInfo, 'file'>

/** Discovers and queries all members, and tells the connector which admin ports may receive credentials. */
export async function queryEnsemble(start: DiscoverySeeds, connector: Connector): Promise<DiscoveredEnsemble> {
  const ensemble = await search(start, connector)
  // Two members can resolve to the same admin port. Trust verified ports last, so that an unverified member cannot undo that.
  for (const { endpoint } of ensemble.members) if (endpoint.admin !== null) connector.trust(endpoint.admin, false)
  for (const { endpoint, isAdminVerified } of ensemble.members)
    if (endpoint.admin !== null && isAdminVerified) connector.trust(endpoint.admin, true)
  const { members, membership } = ensemble
  const archives = members.filter(({ id, diagnosis }) => diagnosis?.is_archive || isArchive(membership?.members.get(id ?? -1)))
  return { ...ensemble, members: members.filter((each) => !archives.includes(each)), archives }
}

async function search(start: DiscoverySeeds, connector: Connector): Promise<DiscoveredEnsemble> {
  const isTlsRequired = start.areAdminsNamed && start.endpoints.some(({ admin }) => admin?.protocol === 'https:')
  const query = (endpoint: Endpoint): Promise<MemberProbeResult> => queryMember(endpoint, connector, isTlsRequired)
  const identified = await Promise.all(
    start.endpoints.map(async (endpoint) => identify(await withoutOtherServer(await query(endpoint), endpoint, start), start)),
  )
  const membership = (await majorityMembership(identified)) ?? start.membership
  if (membership === null) return { members: identified.map(({ answer: reply }) => memberInfo(reply, null, true)), membership }
  const clusterId = identified.find((each) => each.membership === membership)?.answer.diagnosis?.cluster_id
  const checked = async (reply: MemberProbeResult, endpoint: Endpoint, own: Membership | null): Promise<MemberProbeResult> => {
    const reason = await whyForeign(reply, own, membership)
    if (reason === null) return reply
    if (start.acceptsAnyList && own !== null) return { ...reply, isAdminVerified: false }
    const { diagnosis, isAdminVerified } = reply
    // A guessed admin port may belong to a different server than the client port, so the error then names the admin address.
    const isGuess = !isAdminVerified && diagnosis !== null && diagnosis.client_port !== reply.endpoint.client?.port
    const address = isGuess ? reply.endpoint.admin?.host : addressOf(reply.endpoint)
    const adminProblem = `the server at ${address} belongs to another ensemble: ${reason}`
    const client = isGuess ? reply.client : { kind: 'unasked' as const }
    // With the same cluster ID, its list may only be spelled in a way that this machine cannot resolve.
    const isForeign = !isGuess && !(clusterId && diagnosis?.cluster_id === clusterId)
    return { endpoint, client, diagnosis: null, adminProblem, clockAheadMs: null, isAdminVerified: false, isForeign }
  }
  const first = await Promise.all(
    identified.map(({ answer: reply, membership: own }, index) => checked(reply, start.endpoints[index] ?? reply.endpoint, own)),
  )
  // A user-supplied address may be an alias, a tunnel, or a load balancer that picks a different member each time. So also query the
  // members at their configured addresses, unless the user supplied those addresses or the admin ports.
  const isDirect = ({ endpoint }: MemberProbeResult, index: number): boolean => {
    const { id, client } = start.endpoints[index] ?? endpoint
    return id !== null || client === null || [...membership.members.values()].some((member) => hasClientAddress(member, client))
  }
  const direct = first.filter(isDirect)
  const aliases = first.filter((reply) => !direct.includes(reply))
  const known = [...first.flatMap((reply) => knownEndpoint(reply, membership)), ...start.known]
  const endpoints = membersWithoutEndpoint(
    membership,
    direct.map((reply) => ({ ...reply.endpoint, id: idOf(reply) })),
  ).filter((member) => !isArchive(member) || start.includesArchives || aliases.some((each) => idOf(each) === member.id))
  const found = await Promise.all(
    endpoints.map(async (member) => {
      const endpoint = guessMemberEndpoint(member, known, start.areAdminsNamed)
      if (isTlsRequired && endpoint.admin !== null) endpoint.admin.protocol = 'https:'
      const reply = await query(endpoint)
      return checked(reply, endpoint, listOf(reply))
    }),
  )
  const isValid = await areAddressesValid(first, found, membership, known, connector)
  const others = found.map((reply) => {
    const alias = aliases.find((each) => idOf(each) === idOf(reply))
    const isNamed = reply.instance !== undefined && aliases.some(({ instance }) => instance === reply.instance)
    if (alias !== undefined && !isBetter(reply, alias, isValid)) return memberInfo(alias, memberAt(alias, membership), true)
    // Keep the TLS port that the user named, so that sessions do not fall back to the plain port.
    const client = alias?.endpoint.client ?? null
    const tls = client !== null && connector.speaksTls(addressText(client)) && { secure: client }
    return memberInfo(
      { ...reply, endpoint: { ...reply.endpoint, ...tls }, isAdminVerified: reply.isAdminVerified && isValid },
      memberAt(reply, membership),
      isNamed || alias !== undefined,
    )
  })
  // Of the other named addresses, list only non-members, so that no member appears twice.
  const strangers = aliases.filter((reply) => memberAt(reply, membership) === null)
  const named = [...direct, ...strangers].map((reply) => memberInfo(reply, memberAt(reply, membership), true))
  const probed = await Promise.all([...named, ...others].map((info) => withPorts(info, membership)))
  // Behind a tunnel, the server that this machine reaches at a member's address has not taken that member's place.
  const members = withoutOtherEnsembles(probed, membership).map((info) =>
    info.isForeign && !isValid && !info.isNamed ? { ...info, isForeign: false } : info,
  )
  return { members: members.toSorted((left, right) => (left.id ?? 0) - (right.id ?? 0)), membership }
}

function idOf({ diagnosis, endpoint }: MemberProbeResult): number | null {
  return diagnosis?.server_id ?? endpoint.id
}

/** Whether a member's answer at its own address should replace its answer at the address that the user named. */
function isBetter(own: MemberProbeResult, alias: MemberProbeResult, areAddressesRight: boolean): boolean {
  if (alias.instance !== undefined && !areAddressesRight) return false
  return (
    own.diagnosis !== null || (alias.diagnosis === null && (own.client.kind === 'report' || own.client.kind === 'not serving'))
  )
}

/**
 * Discards the diagnosis if it came from another server on this machine with the same configured admin port. The right server has a client
 * port from the configuration file or, since that may have been edited, belongs to the file's ensemble.
 */
async function withoutOtherServer(
  reply: MemberProbeResult,
  endpoint: Endpoint,
  { membership }: DiscoverySeeds,
): Promise<MemberProbeResult> {
  const { diagnosis, instance } = reply
  if (!endpoint.isAdminConfigured || diagnosis === null || instance !== undefined || reportsSameClientPort(endpoint, diagnosis))
    return reply
  const list = listOf(reply)
  if (list !== null && membership !== null && (await isSameEnsemble(list, membership, endpoint.id))) return reply
  const client = endpoint.client === null ? { kind: 'unasked' as const } : reply.client
  const adminProblem = `${endpoint.admin?.host} belongs to another server`
  return { endpoint, client, diagnosis: null, adminProblem, clockAheadMs: null, isAdminVerified: false }
}

async function identify(
  reply: MemberProbeResult,
  start: DiscoverySeeds,
): Promise<{ answer: MemberProbeResult; membership: Membership | null }> {
  const { diagnosis, client, endpoint } = reply
  if (diagnosis !== null) return { answer: reply, membership: listOf(reply) }
  const isMember = client.kind === 'report' && ['leader', 'follower', 'observer'].includes(client.report.mode)
  const read = isMember && endpoint.client !== null ? await start.readMembership?.(addressText(endpoint.client)) : null
  if (read == null) return { answer: reply, membership: null }
  return { answer: { ...reply, endpoint: { ...endpoint, id: endpoint.id ?? read.id } }, membership: read.membership }
}

function listOf({ diagnosis }: MemberProbeResult): Membership | null {
  return diagnosis?.membership == null ? null : parseMembershipText(diagnosis.membership, true)
}

/** The newest member list of the ensemble to which most named servers belong. In a tie, one that has taken another's address loses. */
async function majorityMembership(named: readonly Awaited<ReturnType<typeof identify>>[]): Promise<Membership | null> {
  const lists = named.flatMap(({ answer, membership: list }) =>
    list === null ? [] : { list, id: idOf(answer), diagnosis: answer.diagnosis, clusterId: answer.diagnosis?.cluster_id },
  )
  const rated = lists.map(async ({ list, id, diagnosis, clusterId }) => {
    // A reused address makes two ensembles' lists overlap. So prefer cluster IDs, and ignore the lines of the two servers themselves.
    const matches = await Promise.all(
      lists.map(async (other) =>
        clusterId && other.clusterId
          ? clusterId === other.clusterId
          : (await isSameEnsemble(list, other.list, id)) && isSameEnsemble(list, other.list, other.id),
      ),
    )
    return { list, count: matches.filter(Boolean).length, accusals: accuserOf({ diagnosis }, lists) === undefined ? 0 : 1 }
  })
  const [best] = (await Promise.all(rated)).toSorted(
    (one, other) => other.count - one.count || one.accusals - other.accusals || other.list.version - one.list.version,
  )
  return best?.list ?? null
}

/** Why the responding server is not the member that its id or address suggests, or null. `own` is the membership that it reported. */
async function whyForeign(reply: MemberProbeResult, own: Membership | null, membership: Membership): Promise<string | null> {
  const { client, hasOtherId } = reply
  const member = memberAt(reply, membership)
  if (member === null) return null
  if (hasOtherId === true) return 'it has another id'
  if (client.kind === 'report' && client.report.mode === 'standalone' && membership.members.size > 1) return 'it runs standalone'
  return own === null || (await isSameEnsemble(own, membership, member.id)) ? null : 'its list of members differs'
}

/**
 * Whether two member lists belong to the same ensemble. Lists differ during reconfiguration, so one common member is enough. Server `id`
 * does not count, because it may have moved to another ensemble. A single-member list forms its own quorum, so it never matches a longer
 * one. For the address 0.0.0.0, only the ports are compared.
 */
async function isSameEnsemble(one: Membership, other: Membership, id: number | null): Promise<boolean> {
  const isAlone = one.members.size === 1
  if (isAlone !== (other.members.size === 1)) return false
  const witnesses = [...one.members.values()].filter((member) => isAlone || member.id !== id)
  const pairs = witnesses.flatMap((member) =>
    member.addresses.flatMap((left) =>
      (other.members.get(member.id)?.addresses ?? []).map((right) => ({
        hosts: [left.host, right.host],
        hasSamePorts: left.quorumPort === right.quorumPort && left.electionPort === right.electionPort,
      })),
    ),
  )
  const telling = pairs.filter(({ hosts }) => !hosts.some(isAnyAddress))
  const candidates = (telling.length > 0 ? telling : pairs).filter(({ hasSamePorts }) => hasSamePorts)
  if (candidates.some(({ hosts }) => hosts[0] === hosts[1] || hosts.some(isAnyAddress))) return true
  const resolved = await Promise.all(candidates.map(({ hosts }) => Promise.all(hosts.map(resolveHostAddresses))))
  return resolved.some(([left, right]) => left?.some((address) => right?.includes(address)))
}

/**
 * Whether the membership's addresses reach this ensemble from this machine. Behind a tunnel or in containers, localhost may reach a
 * different ensemble. They are valid if a server that the user specified also answers at its address in the membership.
 */
async function areAddressesValid(
  named: readonly MemberProbeResult[],
  found: readonly MemberProbeResult[],
  membership: Membership,
  known: readonly EndpointWithKnownPorts[],
  connector: Connector,
): Promise<boolean> {
  const results = named.map(async (reply) => {
    const instance = reply.instance ?? reply.diagnosis?.instance
    if (found.length === 0 || found.some((each) => instance !== undefined && each.instance === instance)) return true
    const member = memberAt(reply, membership)
    const endpoint = member === null ? null : guessMemberEndpoint(member, known, true)
    const client = endpoint?.client ?? (connector.hasTls ? endpoint?.secure : null) ?? null
    if (client === null || reply.client.kind === 'silent' || found.some((each) => idOf(each) === member?.id)) return false
    if (reply.endpoint.client !== null && addressText(client) === addressText(reply.endpoint.client)) return true
    return instance !== undefined && (await queryAdminPortInfo(client, connector))?.instance === instance
  })
  return (await Promise.all(results)).includes(true)
}

function knownEndpoint(reply: MemberProbeResult, { members }: Membership): EndpointWithKnownPorts[] {
  const { endpoint, diagnosis } = reply
  const id = idOf(reply)
  const host =
    id === null
      ? undefined
      : (members.get(id)?.addresses[0]?.host ?? (endpoint.admin === null ? undefined : hostPortOf(endpoint.admin).host))
  const plainPort = diagnosis?.client_port ?? endpoint.client?.port
  if (id === null || host === undefined || plainPort === undefined || endpoint.admin === null) return []
  const adminPort = hostPortOf(endpoint.admin).port
  if (plainPort >= 0) return [{ id, host, clientPort: plainPort, adminPort }]
  return [{ id, host, clientPort: diagnosis?.secure_client_port ?? -1, adminPort, isTlsOnly: true, admin: endpoint.admin }]
}

function memberAt({ endpoint, diagnosis }: MemberProbeResult, { members }: Membership): Member | null {
  const id = diagnosis?.server_id ?? endpoint.id
  if (id !== null) return members.get(id) ?? null
  // The `server.N` line of an archive has no client port, so it matches every port of its host.
  const matches = [...members.values()].filter((member) => endpoint.client !== null && hasClientAddress(member, endpoint.client))
  return matches.find((member) => !isArchive(member)) ?? matches[0] ?? null
}

/** Probes the election ports of a member that runs but does not serve, since its peers may be unable to reach it. */
async function withPorts(info: MemberInfo, { members }: Membership): Promise<MemberInfo> {
  const member = info.id === null ? undefined : members.get(info.id)
  if (member === undefined || isArchive(member) || isServing(info) || info.client.kind === 'silent') return info
  const closed = await Promise.all(
    member.addresses.map(async ({ host, electionPort }): Promise<UnreachableElectionPort[]> => {
      const problem = await tcpConnectProblem(host, electionPort)
      return problem === null ? [] : [{ address: addressText({ host, port: electionPort }), problem }]
    }),
  )
  return { ...info, closedPorts: closed.flat() }
}

function addressOf({ client, admin }: Endpoint): string | undefined {
  return client === null ? admin?.host : addressText(client)
}

function memberInfo(reply: MemberProbeResult, member: Member | null, isNamed: boolean): MemberInfo {
  const { endpoint, diagnosis } = reply
  const id = member?.id ?? diagnosis?.server_id ?? null
  const address = addressOf(endpoint) ?? member?.addresses[0]?.host ?? ''
  return { ...reply, name: id === null ? `the server at ${address}` : `server ${id}`, id, address, isNamed, closedPorts: [] }
}
