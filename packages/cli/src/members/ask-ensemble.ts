// Queries the members of an ensemble: first the servers that the user named, then the other members that they report.

import { connect } from 'node:net'
import { type Member, type Membership, parseMembershipText, parseSrvrAnswer } from '@tskeeper/server/tools'
import { askAdmin } from '../admin-client.ts'
import { CommandError } from '../command-error.ts'
import { askServer } from '../server/ask-server.ts'
import {
  type ClientPortAnswer,
  type ClosedPort,
  type Diagnosis,
  type EnsembleFacts,
  isServing,
  type MemberFacts,
} from './facts.ts'
import { type HostPort, isAt, type KnownPlace, membersElsewhere, type Place, placeOfMember } from './member-places.ts'

const ADMIN_TIMEOUT_MS = 5000

/** The answers of one server. */
interface Answer {
  readonly place: Place
  readonly client: ClientPortAnswer
  readonly diagnosis: Diagnosis | null
  readonly adminProblem: string | null
  readonly clockAheadMs: number | null
}

export interface Start {
  /** The servers to query first. */
  readonly places: readonly Place[]
  /** The membership to use if none of these servers reports one. */
  readonly membership: Membership | null
  /** Addresses known from the local configuration file. */
  readonly known: readonly KnownPlace[]
  /** The user named the admin ports, so none is guessed. */
  readonly areAdminsNamed: boolean
}

export async function askEnsemble(start: Start): Promise<Omit<EnsembleFacts, 'file'>> {
  const first = await Promise.all(start.places.map(askPlace))
  const membership = newestMembership(first) ?? start.membership
  if (membership === null) return { members: first.map((answer) => memberFacts(answer, null, [])), membership }
  const asked = first.map(({ place, diagnosis }) => ({ ...place, id: diagnosis?.server_id ?? place.id }))
  const known = [...first.flatMap((answer) => knownPlace(answer, membership)), ...start.known]
  const others = membersElsewhere(membership, asked).map((member) => placeOfMember(member, known, start.areAdminsNamed))
  const answers = [...first, ...(await Promise.all(others.map(askPlace)))]
  const members = await Promise.all(answers.map((answer) => withPorts(answer, memberAt(answer, membership))))
  return { members: members.toSorted((left, right) => (left.id ?? 0) - (right.id ?? 0)), membership }
}

// --- one server ----------------------------------------------------------------------------------

async function askPlace(place: Place): Promise<Answer> {
  const examined = await examine(place)
  // A server that was named by its admin port reports its client port in the diagnosis.
  const port = examined.diagnosis?.client_port ?? -1
  const client = place.client ?? (place.admin !== null && port > 0 ? { host: hostOf(place.admin), port } : null)
  // A `server.N` line may name the TLS port, which does not answer four-letter words in plain text.
  const isPlain = client !== null && client.port !== examined.diagnosis?.secure_client_port
  return { ...examined, place: { ...place, client }, client: isPlain ? await askClientPort(client) : { kind: 'unasked' } }
}

async function askClientPort({ host, port }: HostPort): Promise<ClientPortAnswer> {
  const problem = await problemAt(host, port)
  if (problem !== null) return { kind: 'silent', problem }
  const { text } = await askServer({ host, port, isSecure: false }, 'srvr')
  return text === ''
    ? {
        kind: 'silent',
        problem:
          'it accepts the connection but sends nothing. Either the server is hung, or this is a TLS port, in which case pass its admin port with --admin',
      }
    : parseSrvrAnswer(text)
}

async function examine({ id, client, admin }: Place): Promise<Pick<Answer, 'diagnosis' | 'adminProblem' | 'clockAheadMs'>> {
  const nothing = (adminProblem: string | null) => ({ diagnosis: null, adminProblem, clockAheadMs: null })
  if (admin === null) return nothing(null)
  const askedMs = Date.now()
  try {
    const { fields, error } = await askAdmin(admin, 'diagnosis', 'ip', null, AbortSignal.timeout(ADMIN_TIMEOUT_MS))
    const answeredMs = Date.now()
    if (error !== null || typeof fields['limits'] !== 'object')
      return nothing(`${admin.host} answers, but returns no diagnosis (${error ?? 'it runs other software or an older release'})`)
    const diagnosis = fields as unknown as Diagnosis
    const ports = [diagnosis.client_port, diagnosis.secure_client_port]
    const isOther = id === null ? client !== null && !ports.includes(client.port) : id !== diagnosis.server_id
    if (isOther) return nothing(`${admin.host} belongs to another server`)
    return { diagnosis, adminProblem: null, clockAheadMs: aheadMs(diagnosis.time, askedMs, answeredMs) }
  } catch (cause) {
    if (cause instanceof CommandError) return nothing(cause.message)
    throw cause
  }
}

/**
 * A lower bound on how far the server's clock is ahead (positive) or behind (negative). The server read `timeMs` at an unknown
 * point between the request and the response.
 */
function aheadMs(timeMs: number, askedMs: number, answeredMs: number): number {
  if (timeMs < askedMs) return timeMs - askedMs
  return Math.max(timeMs - answeredMs, 0)
}

// --- the ensemble --------------------------------------------------------------------------------

function newestMembership(answers: readonly Answer[]): Membership | null {
  return answers
    .flatMap(({ diagnosis }) => (diagnosis?.membership == null ? [] : [parseMembershipText(diagnosis.membership, true)]))
    .reduce<Membership | null>((newest, next) => (newest === null || next.version > newest.version ? next : newest), null)
}

function knownPlace({ place, diagnosis }: Answer, { members }: Membership): KnownPlace[] {
  if (diagnosis === null || diagnosis.server_id === null || place.admin === null) return []
  const { server_id: id, client_port: plainPort } = diagnosis
  // If the server has no plain client port, the port in its `server.N` line is the TLS port.
  const clientPort = plainPort < 0 ? (members.get(id)?.client?.port ?? plainPort) : plainPort
  const host = members.get(id)?.addresses[0]?.host ?? hostOf(place.admin)
  return [{ id, host, clientPort, adminPort: Number(place.admin.port || (place.admin.protocol === 'https:' ? 443 : 80)) }]
}

function memberAt({ place, diagnosis }: Answer, { members }: Membership): Member | null {
  const id = diagnosis?.server_id ?? place.id
  if (id !== null) return members.get(id) ?? null
  return [...members.values()].find((member) => place.client !== null && isAt(member, place.client)) ?? null
}

/** Probes the election ports of a member that runs but does not serve, since its peers may be unable to reach it. */
async function withPorts(answer: Answer, member: Member | null): Promise<MemberFacts> {
  const facts = memberFacts(answer, member, [])
  if (member === null || isServing(facts) || answer.client.kind === 'silent') return facts
  const closed = await Promise.all(
    member.addresses.map(async ({ host, electionPort }): Promise<ClosedPort[]> => {
      const problem = await problemAt(host, electionPort)
      return problem === null ? [] : [{ address: textOf({ host, port: electionPort }), problem }]
    }),
  )
  return { ...facts, closedPorts: closed.flat() }
}

function memberFacts(answer: Answer, member: Member | null, closedPorts: readonly ClosedPort[]): MemberFacts {
  const { place, client, diagnosis, adminProblem, clockAheadMs } = answer
  const id = member?.id ?? diagnosis?.server_id ?? null
  const address = place.client !== null ? textOf(place.client) : (place.admin?.host ?? member?.addresses[0]?.host ?? '')
  return {
    name: id === null ? `the server at ${address}` : `server ${id}`,
    id,
    address,
    client,
    diagnosis,
    adminProblem,
    clockAheadMs,
    closedPorts,
  }
}

function hostOf({ hostname }: URL): string {
  return hostname.replace(/^\[|\]$/g, '')
}

function textOf({ host, port }: HostPort): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`
}

const TIMEOUT_MS = 3000

/** Descriptions of the most common socket errors. */
const PROBLEMS: Readonly<Record<string, string>> = {
  ECONNREFUSED: 'connection refused',
  ECONNRESET: 'the connection was closed',
  EHOSTUNREACH: 'the host is unreachable',
  ENETUNREACH: 'the host is unreachable',
  ENOTFOUND: 'the host name cannot be resolved',
  EAI_AGAIN: 'the host name cannot be resolved',
}

/** Opens and closes a TCP connection. Returns null on success, and otherwise the reason for the failure. */
function problemAt(host: string, port: number): Promise<string | null> {
  return new Promise((resolve) => {
    const socket = connect({ host, port })
    const conclude = (problem: string | null): void => {
      socket.destroy()
      resolve(problem)
    }
    socket.setTimeout(TIMEOUT_MS, () => conclude(`no answer within ${TIMEOUT_MS / 1000} s, possibly because of a firewall`))
    socket.on('connect', () => conclude(null))
    socket.on('error', (error) => conclude(reasonOf(error)))
  })
}

/** For a host with several addresses, Node reports the failed attempts in an `AggregateError`. */
function reasonOf(error: Error): string {
  const first: unknown = error instanceof AggregateError ? error.errors[0] : error
  if (!(first instanceof Error)) return String(first)
  const code = 'code' in first ? String(first.code) : ''
  return PROBLEMS[code] ?? first.message
}
