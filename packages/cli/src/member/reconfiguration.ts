// Observes the ensemble during a change of its members, and sends the change.

import { isZooKeeperError, type ZooKeeper } from '@tskeeper/client'
import { addressText } from '@tskeeper/protocol/basics'
import { isAnyAddress, isArchive, type Member, type Membership, parseMembershipText } from '@tskeeper/server/internal/tools'
import { CommandError } from '../command/command-error.ts'
import type { Connector } from '../connect/connector.ts'
import { type Endpoint, guessMemberEndpoint, type HostPort } from '../connect/member-endpoints.ts'
import { connectTo, preflightTls, toConnectError } from '../connect/session.ts'
import { capitalize, isServing, type MemberInfo, notServingReason } from '../survey/ensemble-info.ts'
import {
  countsTowardQuorum,
  type EnsembleMemberStatus,
  type EnsembleStatus,
  ensembleStatusOf,
} from '../survey/ensemble-status.ts'
import { adminUnavailableReason, readMembership } from '../survey/find-ensemble.ts'
import { type DiscoverySeeds, queryEnsemble } from '../survey/query-ensemble.ts'
import { queryMember } from '../survey/query-member.ts'
import { type JoiningMember, serverLineOf } from './new-member.ts'

export const REQUEST_TIMEOUT_MS = 30_000
/** The transient error codes. After one of them, the next poll shows whether the reconfiguration is still needed. */
const TRANSIENT_ERROR_CODES = [
  'CONNECTION_LOSS',
  'SESSION_EXPIRED',
  'TIMEOUT',
  'OPERATION_TIMEOUT',
  'REQUEST_TIMEOUT',
  'BAD_VERSION',
  'RECONFIG_IN_PROGRESS',
  'NEW_CONFIG_NO_QUORUM',
]
const REMEDIES: Readonly<Record<string, string>> = {
  NO_AUTH:
    "Set TSKEEPER_AUTH='digest super:PASSWORD', or the login of a user who may write /zookeeper/config, and run the command again",
  BAD_ARGUMENTS: 'Each member needs its own ports, and a single voter needs standaloneEnabled=false',
}

export interface PolledEnsemble {
  readonly members: readonly MemberInfo[]
  readonly membership: Membership
  readonly status: EnsembleStatus
}

/** Polls all members. `known` is the previous poll's member list, needed if the member that the user named is being removed. */
export async function pollEnsemble(
  start: DiscoverySeeds,
  known: Membership | null,
  connector: Connector,
): Promise<PolledEnsemble> {
  const ensemble = await queryEnsemble({ ...start, membership: known ?? start.membership }, connector)
  const { members } = ensemble
  const status = ensembleStatusOf(ensemble)
  // Prefer the leader's member list, because a removed or failed member may have a stale one.
  const lists = [status.leader?.info, ...members].flatMap((info) => listOf(info) ?? [])
  const list = lists[0] !== undefined && status.leader?.info.diagnosis != null ? lists[0] : ensemble.membership
  if (list === null) {
    throw new CommandError(
      status.hasQuorum
        ? 'The server is standalone, or does not list its members. See "Convert a standalone server to an ensemble" in docs/operating/ensemble.md'
        : members.map((info) => `${capitalize(info.name)}: ${notServingReason(info)}`).join('\n'),
    )
  }
  // A server may list itself as 0.0.0.0, so take its address from another member's list.
  const isReachable = (member?: Member): boolean => member?.addresses.every(({ host }) => !isAnyAddress(host)) === true
  const lines = [...list.members].map(
    ([id, member]) => [id, [member, ...lists.map((each) => each.members.get(id))].find(isReachable) ?? member] as const,
  )
  return { members, membership: { ...list, members: new Map(lines) }, status }
}

/** The membership that a member knows; null if it cannot be read. Apache's servers report it only in a session. */
export async function queryMembership(info: MemberInfo, connector: Connector): Promise<Membership | null> {
  const { diagnosis, endpoint } = info
  if (diagnosis !== null || endpoint.client === null || !isServing(info)) return listOf(info)
  return (await readMembership(addressText(endpoint.client), connector))?.membership ?? null
}

function listOf(info: MemberInfo | undefined): Membership | null {
  return info?.diagnosis?.membership == null ? null : parseMembershipText(info.diagnosis.membership, true)
}

/** Polls the new member. The leader was polled earlier, in `view`, so a lag of 0 proves that the member has all earlier writes. */
export async function pollNewMember(
  { id, member, listening = member, next, adminPort }: JoiningMember,
  view: PolledEnsemble,
  connector: Connector,
): Promise<EnsembleMemberStatus | undefined> {
  const endpoint = guessMemberEndpoint(listening, [], false)
  const known = view.members.find(({ diagnosis }) => diagnosis !== null)?.endpoint.admin ?? null
  const admin =
    known &&
    URL.parse(`${known.protocol}//${addressText({ host: member.addresses[0]?.host ?? '', port: adminPort })}${known.pathname}`)
  const listed = view.members.find((each) => each.id === id)?.endpoint
  const client = endpoint.client ?? listed?.client ?? null
  const reply = await queryMember({ ...endpoint, client, admin }, connector, false)
  if (reply.hasOtherId)
    throw new CommandError(`The server at the address of server ${id} has another id. Check the address and its myid`)
  const info = { ...reply, name: `server ${id}`, id, address: '', isNamed: false, closedPorts: [] }
  const members = [...view.members.filter((each) => each.id !== id), info]
  return ensembleStatusOf({ members, membership: next }).members.at(-1)
}

/** The ids of the members that currently count toward the quorum. */
export function idsCountingTowardQuorum({ status }: PolledEnsemble): number[] {
  return status.members.filter(countsTowardQuorum).flatMap(({ info }) => info.id ?? [])
}

export type MemberChange = { readonly joining: Member } | { readonly leaving: number }

/** A `server.N` line without a client address requires a non-incremental reconfiguration. */
function joiningOf(member: Member, { members }: Membership): { joining: string[] } | { members: string[] } {
  return isArchive(member) ? { members: [...members.values(), member].map(serverLineOf) } : { joining: [serverLineOf(member)] }
}

/** Opens a session with the operator's login, if possible on another member than `id`. */
export async function openOperatorSession(id: number, { status }: PolledEnsemble, connector: Connector): Promise<ZooKeeper> {
  // Avoid member `id`, which may drop clients when removed. Prefer the leader, because replies wait for the member's disk, and a member
  // with a slow disk is rarely the leader.
  const endpoints = status.members
    .filter(({ isUp, info }) => isUp && (info.isNamed || info.isAdminVerified))
    .toSorted((one, other) => Number(other.role === 'leader') - Number(one.role === 'leader'))
    // A leader with leaderServes=no is up, but refuses sessions.
    .toSorted((one, other) => Number(other.info.client.kind === 'report') - Number(one.info.client.kind === 'report'))
    .toSorted((one, other) => Number(one.info.id === id) - Number(other.info.id === id))
    .map(({ info }) => info.endpoint)
  // If the user named a TLS port, use TLS for the session, although discovery finds the other members at their plain-text ports.
  const tlsPorts = ({ client, secure }: Endpoint): HostPort[] =>
    [client ?? [], secure ?? []].flat().filter((each) => connector.speaksTls(addressText(each)))
  const isTlsNamed = status.members.some(({ info }) => tlsPorts(info.endpoint).length > 0)
  const settings = await connector.session(isTlsNamed || connector.asksForTls)
  const { options } = settings
  const secure = [...endpoints.flatMap(tlsPorts), ...endpoints.map((endpoint) => endpoint.secure)]
  const [address] = [...(options.tls === undefined ? [] : secure), ...endpoints.map(({ client }) => client)].flatMap((each) =>
    each == null ? [] : addressText(each),
  )
  if (address === undefined)
    throw new CommandError(
      [
        'No client port has proved to belong to a member. Name a running member with --server.',
        ...status.members.flatMap(({ info }) => (info.isAdminVerified ? [] : adminUnavailableReason(info))),
      ].join('\n'),
    )
  return connectTo(connector, await preflightTls({ ...settings, servers: address })).catch((error: unknown) => {
    throw toConnectError(address, error)
  })
}

/**
 * Commits a no-op transaction. A member acknowledges it only after storing the current member list, so a quorum would then restart without
 * the removed members. Returns null on success, or the reason to retry.
 */
export async function commitNoOp(id: number, view: PolledEnsemble, connector: Connector): Promise<string | null> {
  try {
    await using client = await openOperatorSession(id, view, connector)
    // Send a write, because opening a local session commits no transaction.
    await client.multi([{ type: 'check', path: '/', version: -1 }], { deadlineMs: REQUEST_TIMEOUT_MS })
    return null
  } catch (error) {
    if (!isZooKeeperError(error) && !(error instanceof CommandError)) throw error
    const code = isZooKeeperError(error) ? error.code : String(error.cause)
    // NO_AUTH counts as success, because a rejected write is also committed as a transaction.
    if (code === 'NO_AUTH') return null
    if (isTransientCode(code)) return code
    throw new CommandError(`No transaction has confirmed the list, so keep its former members running: ${error.message}`)
  }
}

export function isTransientCode(code: string): boolean {
  return TRANSIENT_ERROR_CODES.includes(code)
}

/** Sends the reconfiguration. Returns null on success, or an error code to recheck. Throws a `CommandError` if a retry cannot help. */
export async function reconfigure(change: MemberChange, view: PolledEnsemble, connector: Connector): Promise<string | null> {
  const id = 'leaving' in change ? change.leaving : change.joining.id
  const { membership } = view
  await using client = await openOperatorSession(id, view, connector)
  try {
    // The version makes the leader refuse the change if another operator has changed the list since it was validated.
    await client.reconfig({
      ...('leaving' in change ? { leaving: [id] } : joiningOf(change.joining, membership)),
      fromVersion: BigInt(membership.version),
      deadlineMs: REQUEST_TIMEOUT_MS,
    })
    return null
  } catch (error) {
    if (!isZooKeeperError(error)) throw error
    if (error.code === 'RECONFIG_DISABLED' || isTransientCode(error.code)) return error.code
    throw new CommandError(`The ensemble refuses the change (${error.code}). ${REMEDIES[error.code] ?? error.message}`)
  }
}
