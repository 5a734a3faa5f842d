// Collects the status of all members. Other members are sent `srvr` at their client ports, which Apache's servers also answer unless their
// whitelist excludes it. Only addresses from the active configuration are contacted.
//
// The CLI reuses `parseSrvrAnswer` and `quorumStatus`, but queries the members with its own code (cli/src/survey), because it must first
// discover the membership and the admin ports.

import type { QuorumVerifier } from '@tskeeper/core'
import { isAnyAddress, isArchive, type Member, makeQuorumVerifier } from '@tskeeper/core'
import { addressText, epochOf, shellQuote } from '@tskeeper/protocol/basics'
import type { ServerConfig } from '../../config/server-config.ts'
import { VERSION_TEXT } from '../../config/version.ts'
import type { Runtime } from '../../runtime/runtime.ts'
import type { EnsembleView, ServerView } from '../../status/server-view.ts'
import type { MemberReport, MemberState, MemberStatus, Overview, OwnState, QuorumStatus } from './api.ts'
import { parseSrvrAnswer, softwareName } from './srvr-parser.ts'
import { NoAnswerError, type PortAddress, tcpRequest } from './tcp-request.ts'

/** The timeout is short: a member that needs longer to answer is too slow for its clients as well. */
const SRVR_LIMITS = { timeoutMs: 2000, replyBytesMax: 64 * 1024 }

/** A member's answer before it is compared with the leader's. */
interface Finding {
  readonly member: Member
  readonly address: string
  readonly state: MemberState
  readonly isHanging?: boolean
  readonly problem: string | null
  readonly report: Omit<MemberReport, 'lag'> | null
}

type SurveyRuntime = Pick<Runtime, 'network' | 'timers'>

export async function collectEnsembleStatus(view: ServerView, outside: SurveyRuntime): Promise<Overview> {
  const { ensemble } = view
  const server = localState(view)
  if (ensemble === null) {
    const { state, problem, report } = querySelf(view)
    const local = { id: null, address: view.clientAddress, isVoter: true, isSelf: true, state, isHanging: false, problem }
    return { server, members: [{ ...local, report: report === null ? null : { ...report, lag: null } }], quorum: null }
  }
  const { membership, serverId } = ensemble
  // If this server leads, read its zxid first. Otherwise writes during the survey would show up as lag of the followers.
  const local = view.mode === 'leader' ? querySelf(view) : null
  // Skip archives, which have no client port to query.
  const queried = [...membership.members.values()].filter((member) => !isArchive(member) || member.id === serverId)
  const answered = await Promise.all(queried.map((member) => queryMember(view, ensemble, member, outside)))
  const findings = answered.map((finding) =>
    finding.member.id === serverId ? { ...finding, ...(local ?? querySelf(view)) } : finding,
  )
  const idsIn = (state: MemberState): Set<number> =>
    new Set(findings.filter((finding) => finding.state === state).map(({ member }) => member.id))
  const leaderZxid = findings.find(({ report }) => report?.mode === 'leader')?.report?.zxid ?? null
  return {
    server,
    members: findings.map((finding) => statusOf(finding, leaderZxid, serverId)),
    quorum: quorumStatus(makeQuorumVerifier(membership), idsIn('up'), idsIn('unknown')),
  }
}

function localState(view: ServerView): OwnState {
  const { readings } = view
  return {
    id: view.ensemble?.serverId ?? null,
    mode: view.mode,
    state: view.servingState,
    uptimeMs: view.runningMs,
    nodeCount: readings.znodeCount,
    dataBytes: readings.approximateDataSizeBytes,
    ephemeralCount: readings.ephemeralCount,
    watchCount: readings.watchCount,
    sessionCount: readings.globalSessionCount + readings.localSessionCount,
  }
}

function statusOf(
  { member, address, state, isHanging = false, problem, report }: Finding,
  leaderZxid: number | null,
  localId: number,
): MemberStatus {
  return {
    id: member.id,
    address,
    isVoter: member.role === 'participant',
    isSelf: member.id === localId,
    state,
    isHanging,
    problem,
    report: report === null ? null : { ...report, lag: leaderZxid === null ? null : lagBehind(leaderZxid, report.zxid) },
  }
}

/** How many transactions a member trails the leader; null if the epochs differ. At least 0, as a later reply can appear ahead. */
function lagBehind(leaderZxid: number, zxid: number): number | null {
  const isSameEpoch = epochOf(leaderZxid) === epochOf(zxid)
  return isSameEpoch ? Math.max(leaderZxid - zxid, 0) : null
}

// --- one member ----------------------------------------------------------------------------------

const TLS_ADVICE = 'This server cannot ask a TLS port, but tskeeper status can'
const FOREIGN_TEXT = 'something other than a ZooKeeper server answers there'

async function queryMember(view: ServerView, ensemble: EnsembleView, member: Member, outside: SurveyRuntime): Promise<Finding> {
  const endpoint = endpointOf(view, ensemble, member)
  const address = endpoint === null || endpoint.port < 0 ? (member.addresses[0]?.host ?? '') : addressText(endpoint)
  if (member.id === ensemble.serverId) return { member, address, state: 'up', problem: null, report: null }
  // In a TLS-only setup, the messages below must not advise adding a plain client port.
  const isTlsOnly = member.secureClient !== null || view.clientPort < 0
  if (endpoint === null) {
    const problem = isTlsOnly
      ? `the configuration names no plain client port for it. ${TLS_ADVICE}`
      : `the configuration does not name its client port: append the port to the line server.${member.id}, for example ;2181`
    return { member, address, state: 'unknown', problem, report: null }
  }
  // With TLS, each member may keep a plain port on its own loopback address. This server would then ask itself.
  const own = ensemble.membership.members.get(ensemble.serverId)?.client
  if (own != null && addressText(own) === address) {
    const problem = `its client address ${address} is that of this server, too. ${TLS_ADVICE}`
    return { member, address, state: 'unknown', problem, report: null }
  }
  const reply = await queryOther(endpoint, outside)
  // A TLS port times out or disconnects on a four-letter word. If this server's `server.N` line names its TLS port, the other members'
  // lines probably do too.
  const mayBeTls =
    reply.isHanging === true || reply.problem === FOREIGN_TEXT || reply.problem === SOCKET_ERROR_TEXTS['ECONNRESET']
  if (mayBeTls && ensemble.membership.members.get(ensemble.serverId)?.client?.port === view.secureClientPort) {
    const problem = `no answer in plain text at ${address}. It is probably a TLS port, because this server's own line names one. ${TLS_ADVICE}`
    return { member, address, state: 'unknown', problem, report: null }
  }
  // If the port was guessed, silence does not prove that the member is down.
  if (reply.state !== 'silent' || !endpoint.isGuess) return { member, address, ...reply }
  const problem = `no answer at the guessed address ${address}${isTlsOnly ? `. ${TLS_ADVICE}` : `: append the client port to the line server.${member.id}, for example ;2181`}`
  return { member, address, state: 'unknown', problem, report: null }
}

type ProbeResult = Pick<Finding, 'state' | 'isHanging' | 'problem' | 'report'>

async function queryOther(endpoint: PortAddress, outside: SurveyRuntime): Promise<ProbeResult> {
  let text: string
  try {
    text = await tcpRequest(outside, endpoint, 'srvr', SRVR_LIMITS)
  } catch (error) {
    return { state: 'silent', isHanging: error instanceof NoAnswerError, problem: whySilent(error), report: null }
  }
  const reply = parseSrvrAnswer(text)
  switch (reply.kind) {
    case 'report': {
      // Subtract this query's own connection, which `srvr` counts.
      const report = { ...reply.report, connections: Math.max(reply.report.connections - 1, 0) }
      // A read-only server is partitioned from the ensemble and does not count towards the quorum.
      return { state: report.mode === 'read-only' ? 'not serving' : 'up', problem: null, report }
    }
    case 'not serving':
      return { state: 'not serving', problem: 'it is looking for a leader or still starting', report: null }
    case 'refused':
      return { state: 'up', problem: 'its 4lw.commands.whitelist does not allow srvr, so there are no figures', report: null }
    case 'foreign':
      return { state: 'silent', problem: FOREIGN_TEXT, report: null }
  }
}

/** Readable descriptions of the most common socket errors. */
const SOCKET_ERROR_TEXTS: Readonly<Record<string, string>> = {
  ECONNREFUSED: 'nobody listens at its client port',
  ECONNRESET: 'it closed the connection',
  EHOSTUNREACH: 'there is no route to its host',
  ENETUNREACH: 'there is no route to its host',
  ENOTFOUND: 'its host name does not resolve',
}

function whySilent(error: unknown): string {
  if (!(error instanceof Error)) return String(error)
  const code = 'code' in error && typeof error.code === 'string' ? error.code : ''
  return SOCKET_ERROR_TEXTS[code] ?? error.message
}

function querySelf(view: ServerView): ProbeResult {
  if (view.servingState === 'not serving')
    return { state: 'not serving', problem: 'it is looking for a leader or still starting', report: null }
  const { latency } = view.metrics.requests
  const { readings } = view
  const report = {
    software: softwareName(VERSION_TEXT),
    mode: view.servingState === 'read-only' ? 'read-only' : view.mode,
    zxid: view.lastZxid,
    latencyMs: { min: Math.floor(latency.minimumMs), average: latency.averageMs, max: Math.ceil(latency.maxMs) },
    connections: readings.sessionConnectionCount,
    outstanding: readings.outstandingRequestCount,
    nodeCount: readings.znodeCount,
  }
  return { state: view.servingState === 'read-only' ? 'not serving' : 'up', problem: null, report }
}

// --- addresses -----------------------------------------------------------------------------------

interface MemberEndpoint extends PortAddress {
  readonly isGuess: boolean
}

/** A member's client address; null if it is unknown and cannot be guessed. */
function endpointOf({ clientPort }: ServerView, { membership, serverId }: EnsembleView, member: Member): MemberEndpoint | null {
  const host = member.addresses[0]?.host ?? ''
  if (member.client !== null) {
    const { client } = member
    return { host: isAnyAddress(client.host) ? host : client.host, port: client.port, isGuess: false }
  }
  if (member.id === serverId) return { host, port: clientPort, isGuess: false }
  // Older configurations omit the client port. Guess this server's own port, unless both members are on the same host.
  const localHosts = membership.members.get(serverId)?.addresses.map((address) => address.host) ?? []
  return localHosts.includes(host) || clientPort <= 0 ? null : { host, port: clientPort, isGuess: true }
}

/** The options with which a `tskeeper` command reaches this server. The browser's address would not do: it may be a tunnel's. */
export function connectOptionsOf(view: ServerView, config: ServerConfig): string {
  const isTls = config.clientPort === null
  const [bound, port] = isTls
    ? [config.secureClientPortAddress, view.secureClientPort]
    : [config.clientPortAddress, view.clientPort]
  const peerHost = view.ensemble?.membership.members.get(view.ensemble.serverId)?.addresses[0]?.host ?? ''
  const host = [bound, peerHost].find((each) => each !== '' && !isAnyAddress(each)) ?? view.environment().hostName
  return `--server ${shellQuote(addressText({ host, port }))}${isTls ? ' --require-tls' : ''}`
}

/** Summarises the quorum. `up` has the ids of serving members, and `unknown` those of members that cannot be queried. */
export function quorumStatus(verifier: QuorumVerifier, up: ReadonlySet<number>, unknown: ReadonlySet<number>): QuorumStatus {
  const voters = [...verifier.voters]
  const upVoters = voters.filter((id) => up.has(id))
  return {
    voterCount: voters.length,
    upCount: upVoters.length,
    unknownCount: voters.filter((id) => unknown.has(id)).length,
    hasQuorum: verifier.containsQuorum(new Set(upVoters)),
    spareCount: spareCount(verifier, upVoters),
  }
}

/** The largest number of voters that can fail, in any combination, without losing the quorum. */
function spareCount(verifier: QuorumVerifier, up: readonly number[]): number {
  let spare = 0
  while (spare < up.length && survives(verifier, up, spare + 1, 0)) spare++
  return spare
}

/** Whether `voters` remain a quorum after losing any `lossCount` of those from index `first` on. */
function survives(verifier: QuorumVerifier, voters: readonly number[], lossCount: number, first: number): boolean {
  // Without groups and weights all voters are equal, so one combination is enough.
  if (verifier.membership.hierarchy === null) return verifier.containsQuorum(new Set(voters.slice(lossCount)))
  if (lossCount === 0) return verifier.containsQuorum(new Set(voters))
  return voters.every((_, index) => index < first || survives(verifier, voters.toSpliced(index, 1), lossCount - 1, index))
}
