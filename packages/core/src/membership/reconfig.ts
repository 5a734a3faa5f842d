// Turns a reconfig request into a new configuration or an error code. The checks run in the protocol's order. The preparer checks
// the session before them and the permission after them.

import { epochOf } from '@tskeeper/protocol/basics'
import { ErrorCode, type ReconfigRequest } from '@tskeeper/protocol/server'
import { ConfigError, parseBoundedInteger } from './config-error.ts'
import { bracketedHost, expandIpv6, isAnyAddress, isIpv4 } from './ip-literal.ts'
import { formatMembership, type Membership, parseMembershipText } from './membership.ts'
import { makeQuorumVerifier, type QuorumVerifier } from './quorum-verifier.ts'
import { type ClientAddress, formatClientEndpoint, isArchive, type Member, parseServerLine } from './server-line.ts'

/** The leader's current configurations. */
export interface ReconfigState {
  readonly committed: QuorumVerifier
  /** The last proposed configuration, or the committed one if none is newer. */
  readonly lastSeen: QuorumVerifier
  /** Whether the synchronised servers, including the leader unless its disk hangs, are a quorum of `next`. */
  isQuorumSynced(next: QuorumVerifier): boolean
  /** Whether the leader would fail to store a list of members. */
  isDiskUnwritable?(): boolean
}

/** Settings that a new configuration has to respect. */
export interface ReconfigRules {
  /** If set, an ensemble must keep at least two voters, because a single server would start in standalone mode. */
  readonly isStandaloneEnabled: boolean
  readonly isMultiAddressEnabled: boolean
}

/** The requested configuration, or the error code for an invalid request. */
export type ReconfigPlan = { readonly next: QuorumVerifier } | { readonly next: null; readonly code: number }

/** Checks reconfig requests for the preparer while this server leads. */
export interface ReconfigValidator {
  /** Checks a request without changing any state. `zxid` becomes the version of the new configuration. */
  plan(request: ReconfigRequest, zxid: number): ReconfigPlan
  /**
   * Whether the leader's disk cannot store the proposed configuration. The other members' disks are then probably full too, and the
   * proposal would make those members exit. Call only after checking the request's ACL.
   */
  isDiskUnwritable(): boolean
  /** Records that the transaction for `next` is prepared. Further reconfigurations are refused until it is committed. */
  prepared(next: QuorumVerifier): void
}

export class LeaderReconfigValidator implements ReconfigValidator {
  private readonly state: ReconfigState
  private readonly rules: ReconfigRules
  /**
   * The last configuration that this leader prepared. It may not be proposed yet, because a whole batch is prepared before it is
   * proposed.
   */
  private preparedConfig: QuorumVerifier | null = null

  constructor(state: ReconfigState, rules: ReconfigRules) {
    this.state = state
    this.rules = rules
  }

  plan(request: ReconfigRequest, zxid: number): ReconfigPlan {
    return planReconfig(request, zxid, this.state, this.lastSeen(), this.rules)
  }

  isDiskUnwritable(): boolean {
    return this.state.isDiskUnwritable?.() === true
  }

  prepared(next: QuorumVerifier): void {
    this.preparedConfig = next
  }

  private lastSeen(): QuorumVerifier {
    const { lastSeen } = this.state
    return this.preparedConfig !== null && this.preparedConfig.version > lastSeen.version ? this.preparedConfig : lastSeen
  }
}

/** The latest epoch that a backup or a file can impose, so that neither can use up the range of epochs. */
export const IMPORTED_EPOCH_MAX: number = 2 ** 20

/**
 * Returns the epoch that the ensemble must exceed before a reconfiguration that would now get `zxid`; null if no skip is needed or allowed.
 * A configuration's version is a zxid, which can be ahead of `zxid` if the configuration file outlived the data and the epoch files.
 *
 * Only an operator's request may skip epochs. Members that have lost their data must begin with the first epoch, because a server with a
 * surviving disk stays out of their ensemble only while its epoch is later than theirs.
 */
export function epochToExceedForReconfig(lastSeen: QuorumVerifier, zxid: number): number | null {
  const epoch = epochOf(lastSeen.version)
  return zxid <= lastSeen.version && epoch <= IMPORTED_EPOCH_MAX ? epoch : null
}

function planReconfig(
  request: ReconfigRequest,
  zxid: number,
  state: ReconfigState,
  lastSeen: QuorumVerifier,
  rules: ReconfigRules,
): ReconfigPlan {
  if (lastSeen.version !== state.committed.version) return refusal(ErrorCode.RECONFIG_IN_PROGRESS)
  if (request.curConfigId !== -1 && request.curConfigId !== lastSeen.version) return refusal(ErrorCode.BAD_VERSION)
  // Members ignore a version that is not newer than their own. See `epochToExceedForReconfig`.
  if (zxid <= lastSeen.version) return refusal(ErrorCode.BAD_VERSION)
  const membership = requestedMembership(request, lastSeen.membership, rules.isMultiAddressEnabled)
  if (membership === null) return refusal(ErrorCode.BAD_ARGUMENTS)
  const next = makeQuorumVerifier({ ...membership, version: zxid })
  // Refuse to make an archive a voter. It never votes, so the ensemble would tolerate fewer failures than its member list says.
  if ([...next.voters].some((id) => isArchive(lastSeen.member(id)))) return refusal(ErrorCode.BAD_ARGUMENTS)
  const votersMin = rules.isStandaloneEnabled ? 2 : 1
  if (next.voters.size < votersMin) return refusal(ErrorCode.BAD_ARGUMENTS)
  // The voters with usable addresses must form a quorum. Otherwise the ensemble stops, and cannot correct its member list.
  const sound = [...membership.members.values()].filter(
    (each) => !collidesWithPeerPort(each.client, each) && !collidesWithPeerPort(each.secureClient, each),
  )
  if (sound.length < membership.members.size && !next.containsQuorum(new Set(sound.map(({ id }) => id))))
    return refusal(ErrorCode.BAD_ARGUMENTS)
  return state.isQuorumSynced(next) ? { next } : refusal(ErrorCode.NEW_CONFIG_NO_QUORUM)
}

function refusal(code: number): ReconfigPlan {
  return { next: null, code }
}

/** The membership that the request asks for, or null if it is empty or invalid. */
function requestedMembership(request: ReconfigRequest, present: Membership, isMultiAddressEnabled: boolean): Membership | null {
  try {
    const membership =
      request.newMembers === null
        ? changedMembership(request, present, isMultiAddressEnabled)
        : parseMembershipText(request.newMembers.replaceAll(',', '\n'), isMultiAddressEnabled)
    return membership !== null && isReadBack(membership) ? membership : null
  } catch (error) {
    if (error instanceof ConfigError) return null
    throw error
  }
}

/** Matches characters that a dynamic configuration file cannot hold. It is a Latin-1 property file, with backslash escapes. */
const UNSTORABLE = /[^\n -[\]-\xff]/

/**
 * Whether the member list survives a round trip through its text form, as used in proposals and files. Otherwise members could neither
 * follow nor start. May throw `ConfigError`.
 */
function isReadBack(membership: Membership): boolean {
  const text = formatMembership(membership)
  return !UNSTORABLE.test(text) && formatMembership(parseMembershipText(text, true)) === text
}

/**
 * Applies an incremental change: removes the leaving servers, then adds the joining ones. A configuration with groups cannot be
 * changed this way, because the request cannot assign a server to a group.
 */
function changedMembership(request: ReconfigRequest, present: Membership, isMultiAddressEnabled: boolean): Membership | null {
  if (present.hierarchy !== null) return null
  const members = new Map(present.members)
  for (const text of listItems(request.leavingServers)) members.delete(parseId(text))
  for (const text of listItems(request.joiningServers)) {
    const joiner = parseJoiner(text, isMultiAddressEnabled)
    // A joining server must have a client address, so that clients can learn of it.
    if (joiner.client === null && joiner.secureClient === null) return null
    for (const member of members.values()) {
      if (member.id !== joiner.id && sharesAddress(joiner, member)) return null
    }
    members.set(joiner.id, joiner)
  }
  const ascending = [...members].sort(([one], [other]) => one - other)
  return { members: new Map(ascending), hierarchy: null, version: present.version }
}

function listItems(text: string | null): string[] {
  return (text ?? '')
    .split(',')
    .map((item) => item.trim())
    .filter((item) => item !== '')
}

/** `server.<id>=<line>`, or `<id>=<line>` as some clients send it. */
function parseJoiner(text: string, isMultiAddressEnabled: boolean): Member {
  const [key = '', line, ...rest] = text.split('=').map((part) => part.trim())
  if (line === undefined || rest.length > 0) throw new ConfigError(text, 'a joining server is server.<id>=<address>')
  return parseServerLine(parseId(key.slice(key.lastIndexOf('.') + 1)), line, isMultiAddressEnabled)
}

function parseId(text: string): number {
  return parseBoundedInteger(text, 0, Number.MAX_SAFE_INTEGER, 'a server id must be a whole number')
}

/** Whether a client address collides with the member's election or quorum port. An observer never opens its quorum port. */
export function collidesWithPeerPort(address: ClientAddress | null, { role, addresses }: Member): boolean {
  if (address === null) return false
  const ipOf = (host: string): string => (host === 'localhost' ? '127.0.0.1' : host)
  return addresses.some(
    ({ host, quorumPort, electionPort }) =>
      (address.port === electionPort || (address.port === quorumPort && role === 'participant')) &&
      (ipOf(address.host) === ipOf(host) || isAnyAddress(address.host) || isAnyAddress(host)),
  )
}

/** Whether two servers have an address in common, ignoring wildcard and loopback addresses. */
function sharesAddress(one: Member, other: Member): boolean {
  const addresses = new Set(ownAddresses(one))
  return ownAddresses(other).some((address) => addresses.has(address))
}

/** The member's addresses, except wildcard and loopback ones. */
function ownAddresses(member: Member): string[] {
  const addresses: string[] = []
  for (const { host, quorumPort, electionPort } of member.addresses) {
    if (isEverywhere(host)) continue
    addresses.push(`${bracketedHost(host)}:${quorumPort}`, `${bracketedHost(host)}:${electionPort}`)
  }
  for (const client of [member.client, member.secureClient]) {
    if (client !== null && !isEverywhere(client.host)) addresses.push(formatClientEndpoint(client))
  }
  return addresses
}

/** Whether the host is a wildcard or loopback address, which every machine has. */
function isEverywhere(host: string): boolean {
  return (
    isAnyAddress(host) || host === 'localhost' || (isIpv4(host) && host.startsWith('127.')) || expandIpv6(host) === LOOPBACK_IPV6
  )
}

const LOOPBACK_IPV6 = '0:0:0:0:0:0:0:1'
