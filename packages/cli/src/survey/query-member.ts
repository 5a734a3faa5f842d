// Queries one server at its client port and its admin port, of which at least one is known.

import { addressText } from '@tskeeper/protocol/basics'
import { type AdminPlace, isSupportedRelease, parseSrvrAnswer, softwareName } from '@tskeeper/server/internal/tools'
import { CommandError } from '../command/command-error.ts'
import { hostPortOf, probeTimeout, sendAdminCommand } from '../connect/admin-client.ts'
import type { Connector } from '../connect/connector.ts'
import { tcpConnectProblem } from '../connect/four-letter-client.ts'
import { type Endpoint, type HostPort } from '../connect/member-endpoints.ts'
import { type ClientPortStatus, type MemberInfo, type ServerDiagnosis, TLS_ADVICE } from './ensemble-info.ts'

const ADMIN_TIMEOUT_MS = 5000
const USUAL_ADMIN_PORT = '8080'
const NO_REPLY_PROBLEM = `it accepts the connection but sends nothing. Either the server is hung, or this is a TLS port, in which case pass ${TLS_ADVICE}`
const DROPPED_CONNECTION_PROBLEM = `it closes the connection at once. The server is probably at maxCnxns or maxClientCnxns, or this is a TLS port. Pass ${TLS_ADVICE}`

export type MemberProbeResult = Pick<MemberInfo, 'endpoint' | 'client' | 'isAdminVerified' | 'isForeign'> &
  Examination & {
    /** The server instance id that the client port has announced. */
    readonly instance?: string
    /** Whether the server's id differs from that of the member expected at this address. */
    readonly hasOtherId?: boolean
  }
type Examination = Pick<MemberInfo, 'diagnosis' | 'adminProblem' | 'clockAheadMs' | 'unsupportedSoftware'>

/** The reply to the four-letter word `admn`: the server's instance id and the location of its admin port. */
interface Announcement {
  readonly instance: string
  readonly admin: AdminPlace | null
}

/** With `isTlsRequired`, an admin port that the user has not named is used only over HTTPS. */
export async function queryMember(endpoint: Endpoint, connector: Connector, isTlsRequired: boolean): Promise<MemberProbeResult> {
  const { client, secure } = endpoint
  if (client !== null) return queryByClientPort(endpoint, client, connector, isTlsRequired)
  if (secure === undefined) return queryByAdminPort(endpoint, connector)
  const overTls = connector.hasTls
    ? await queryByClientPort({ ...endpoint, client: secure }, secure, connector, isTlsRequired)
    : null
  if (overTls !== null && (overTls.diagnosis !== null || overTls.client.kind !== 'silent')) return overTls
  const reply = await queryByAdminPort(endpoint, connector)
  if (reply.diagnosis !== null || endpoint.isAdminConfigured) return reply
  // The guess of the admin port may be wrong. So the member is down only if its TLS port is closed, and otherwise unknown.
  const problem = await tcpConnectProblem(secure.host, secure.port)
  if (problem !== null) return { ...reply, endpoint: { ...endpoint, client: secure }, client: { kind: 'silent', problem } }
  if (overTls?.client.kind === 'silent') connector.warn(`${addressText(secure)} cannot be asked: ${overTls.client.problem}`)
  return { ...reply, adminProblem: null }
}

async function queryByAdminPort(endpoint: Endpoint, connector: Connector): Promise<MemberProbeResult> {
  const { id, admin } = endpoint
  const examined = await queryDiagnosis(admin, connector, (diagnosis) => id === null || id === diagnosis.server_id)
  const port = examined.diagnosis?.client_port ?? -1
  const client = admin !== null && port > 0 ? { host: hostPortOf(admin).host, port } : null
  const reply = client === null ? { kind: 'unasked' as const } : await queryClientPort(client, connector)
  // An endpoint without an id was named by the user, so its admin port is trusted.
  const isAdminVerified = id === null || isConfigured(endpoint, examined)
  // Drop the reported client port if another server instance answers there, as can happen with a forwarded admin port.
  const instance = examined.diagnosis?.instance
  const isCheckable = client !== null && instance !== undefined && reply.kind !== 'silent'
  if (isCheckable && (await queryAdminPortInfo(client, connector))?.instance !== instance)
    return { ...examined, endpoint: { ...endpoint, client: null }, client: { kind: 'unasked' }, isAdminVerified }
  return { ...examined, endpoint: { ...endpoint, client }, client: reply, isAdminVerified }
}

function isConfigured({ isAdminConfigured }: Endpoint, { diagnosis }: Examination): boolean {
  return isAdminConfigured === true && diagnosis !== null
}

async function queryByClientPort(
  endpoint: Endpoint,
  client: HostPort,
  connector: Connector,
  isTlsRequired: boolean,
): Promise<MemberProbeResult> {
  const { id, admin: guess } = endpoint
  const seen: ServerDiagnosis[] = []
  const query = (admin: URL | null, isWanted: (diagnosis: ServerDiagnosis) => boolean): Promise<Examination> =>
    queryDiagnosis(admin, connector, (diagnosis) => {
      seen.push(diagnosis)
      return isWanted(diagnosis)
    })
  const isPlausible = ({ server_id: serverId, client_port: plain, secure_client_port: secure }: ServerDiagnosis): boolean =>
    id === null ? client.port === plain || client.port === secure : id === serverId
  // Builds the result for a guessed admin port. The client port in a `server.N` line may be the TLS port, which ignores plain text.
  const byGuess = (examined: Examination, reply: ClientPortStatus): MemberProbeResult => {
    const isSecure = client.port === examined.diagnosis?.secure_client_port
    const isUnasked = isSecure && reply.kind === 'silent'
    if (isUnasked && connector.hasTls) connector.warn(`${addressText(client)} cannot be asked: ${reply.problem}`)
    return {
      ...examined,
      endpoint,
      client: isUnasked ? { kind: 'unasked' } : reply,
      isAdminVerified: isConfigured(endpoint, examined),
    }
  }
  // Query the default admin port before the client port, to avoid sending plain text to a TLS client port. Any other guessed admin port may
  // belong to an unrelated service, so it is queried last.
  const usual = guess?.port === USUAL_ADMIN_PORT ? await query(guess, isPlausible) : null
  const isSecure = client.port === usual?.diagnosis?.secure_client_port
  if (isSecure && !connector.hasTls) return byGuess(usual, { kind: 'unasked' })
  const reply = await queryClientPort(isSecure ? { ...client, isSecure } : client, connector)
  // Apache's servers would log the four-letter word `admn` as a malformed request.
  const mayAnnounce = reply.kind === 'report' ? reply.report.software.startsWith('tskeeper') : reply.kind === 'not serving'
  const announced = mayAnnounce ? await queryAdminPortInfo(client, connector) : null
  if (announced === null) return byGuess(usual ?? (await query(guess, isPlausible)), reply)
  const { instance } = announced
  if (announced.admin === null) return { ...byGuess(unexamined('its admin server is not running'), reply), instance }

  // Identify the server by its instance id, because ports may be forwarded, as with containers.
  const isSame = ({ instance: other, server_id: serverId }: ServerDiagnosis): boolean =>
    other === instance && (id ?? serverId) === serverId
  const urls = adminUrls(client.host, announced.admin, isTlsRequired)
  let problem: string | null = null
  for (const admin of guess === null || urls.some(({ href }) => href === guess.href) ? urls : [...urls, guess]) {
    const isAsked = usual !== null && admin.href === guess?.href && (usual.diagnosis === null || isSame(usual.diagnosis))
    const examined = isAsked ? usual : await query(admin, isSame)
    if (examined.diagnosis === null) {
      problem ??= examined.adminProblem
      continue
    }
    if (admin.protocol === 'http:' && urls[0]?.protocol === 'https:')
      connector.warn(`${admin.host} is asked over HTTP, in plain text, which --require-tls would forbid. ${problem}`)
    return { ...examined, endpoint: { ...endpoint, admin }, client: reply, isAdminVerified: true, instance }
  }
  const hasOtherId = seen.some((diagnosis) => diagnosis.instance === instance && !isSame(diagnosis))
  return { ...byGuess(unexamined(problem ?? 'its admin port has no HTTPS'), reply), instance, hasOtherId }
}

function adminUrls(host: string, admin: AdminPlace, isTlsRequired: boolean): URL[] {
  const schemes = (['https', 'http'] as const).filter(
    (each) => admin.schemes.includes(each) && (each === 'https' || !isTlsRequired),
  )
  return schemes.flatMap((scheme) => {
    const url = URL.parse(`${scheme}://${addressText({ host, port: admin.port })}`)
    if (url !== null) url.pathname = admin.path
    return url ?? []
  })
}

/** Null if the server does not know the four-letter word `admn`. */
export async function queryAdminPortInfo(client: HostPort, connector: Connector): Promise<Announcement | null> {
  const { text } = await connector.sendWord(client, 'admn')
  try {
    const { instance, admin } = JSON.parse(text) as Announcement
    return typeof instance === 'string' && (admin === null || (Number.isInteger(admin.port) && Array.isArray(admin.schemes)))
      ? { instance, admin }
      : null
  } catch {
    return null
  }
}

export async function queryClientPort(client: HostPort, connector: Connector): Promise<ClientPortStatus> {
  const problem = await tcpConnectProblem(client.host, client.port)
  if (problem !== null) return { kind: 'silent', problem }
  const { text, isDropped, tlsError } = await connector.sendWord(client, 'srvr')
  if (text !== '') return parseSrvrAnswer(text)
  return {
    kind: 'silent',
    problem: tlsError?.kind === 'refused' ? tlsError.message : isDropped ? DROPPED_CONNECTION_PROBLEM : NO_REPLY_PROBLEM,
  }
}

/** Runs the admin command `diagnosis`. `isWanted` checks that the reply comes from the intended server. */
export async function queryDiagnosis(
  admin: URL | null,
  { anonymous }: Connector,
  isWanted: (diagnosis: ServerDiagnosis) => boolean,
): Promise<Examination> {
  if (admin === null) return unexamined(null)
  const timeout = await probeTimeout(admin, ADMIN_TIMEOUT_MS)
  const sentMs = Date.now()
  try {
    const { fields, error } = await sendAdminCommand(admin, 'diagnosis', anonymous, null, timeout)
    const repliedMs = Date.now()
    if (error !== null || typeof fields['limits'] !== 'object' || typeof fields['version'] !== 'string')
      return unexamined(`${admin.host} answers, but returns no diagnosis (${error ?? 'it runs other software'})`)
    const diagnosis = fields as unknown as ServerDiagnosis
    if (!isWanted(diagnosis)) return unexamined(`${admin.host} belongs to another server`)
    const software = softwareName(diagnosis.version)
    if (!isSupportedRelease(software))
      return { ...unexamined(`${admin.host} runs ${software}, which is too old for this command`), unsupportedSoftware: software }
    return { diagnosis, adminProblem: null, clockAheadMs: aheadMs(diagnosis.time, sentMs, repliedMs) }
  } catch (cause) {
    if (cause instanceof CommandError) return unexamined(cause.message)
    throw cause
  }
}

/** The answer to a command that needs no login; empty if there is none. */
export async function queryAdminFields(
  admin: URL | null,
  command: string,
  { anonymous }: Connector,
): Promise<Readonly<Record<string, unknown>>> {
  try {
    return admin === null
      ? {}
      : (await sendAdminCommand(admin, command, anonymous, null, await probeTimeout(admin, ADMIN_TIMEOUT_MS))).fields
  } catch (cause) {
    if (cause instanceof CommandError) return {}
    throw cause
  }
}

/** A leader's `synced_followers`; null if it does not report it. */
export async function queryFollowerCount({ endpoint }: MemberInfo, connector: Connector): Promise<number | null> {
  if (endpoint.client === null) return null
  const found = /^zk_synced_followers\t(\d+)/m.exec((await connector.sendWord(endpoint.client, 'mntr')).text)
  return found === null ? null : Number(found[1])
}

function unexamined(adminProblem: string | null): Examination {
  return { diagnosis: null, adminProblem, clockAheadMs: null }
}

/**
 * A lower bound on how far the server's clock is ahead (positive) or behind (negative). The server read `timeMs` at an unknown
 * point between the request and the response.
 */
function aheadMs(timeMs: number, sentMs: number, repliedMs: number): number {
  if (timeMs < sentMs) return timeMs - sentMs
  return Math.max(timeMs - repliedMs, 0)
}
