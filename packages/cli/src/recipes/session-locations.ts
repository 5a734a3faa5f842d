// Asks all members which sessions are connected to them, and from where.

import { text as readText } from 'node:stream/consumers'
import { hexText, messageOf } from '@tskeeper/protocol/basics'
import { streamAdminCommand } from '../connect/admin-client.ts'
import { Connector } from '../connect/connector.ts'
import { clientAddresses } from '../connect/member-endpoints.ts'
import type { ConnectSettings } from '../connect/settings.ts'
import { capitalize, type MemberInfo, softwareVersionOf } from '../survey/ensemble-info.ts'
import { adminUrlOf } from '../survey/find-ensemble.ts'
import { queryEnsemble } from '../survey/query-ensemble.ts'

const TIMEOUT_MS = 5000

export interface SessionLocation {
  /** The client's address and port. */
  readonly address: string
  /** Null for a standalone server. */
  readonly memberId: number | null
  readonly memberAddress: string
}

export interface SessionLocations {
  /** By session id, in hex. */
  readonly locations: ReadonlyMap<string, SessionLocation>
  /** Why connections may be missing. If there is no reason, a session without a location is connected to no member. */
  readonly gaps: readonly string[]
}

interface Connection {
  readonly session_id?: string
  readonly remote_socket_address: string
  readonly established?: number
}

/** Never rejects. `ownSession` is the caller's, which proves that the admin ports belong to its ensemble. */
export async function findSessionLocations(settings: ConnectSettings, ownSession: bigint): Promise<SessionLocations> {
  try {
    const { server: _, ...access } = settings.values
    const connector = await Connector.open(access, settings.environment)
    // Let the members announce their admin ports. A guessed port could belong to any service, and cost a timeout.
    const named = (await clientAddresses(await settings.servers(), 'A server')).map((client) => ({
      id: null,
      client,
      admin: null,
    }))
    const { members } = await queryEnsemble({ endpoints: named, membership: null, known: [], areAdminsNamed: true }, connector)
    const replies = await Promise.all(members.map((member) => connectionsOf(member, connector)))
    const gaps = replies.filter((reply) => typeof reply === 'string')
    const all = members.flatMap((member, index) => {
      const reply = replies[index] ?? []
      return typeof reply === 'string' ? [] : reply.map((connection) => ({ member, ...connection }))
    })
    // A client that has moved may still be listed at its former member, so the newer connection wins.
    all.sort((left, right) => (left.established ?? 0) - (right.established ?? 0))
    const locations = new Map<string, SessionLocation>()
    for (const { session_id: id, remote_socket_address: address, member } of all)
      if (id !== undefined) locations.set(hexText(BigInt(id)), { address, memberId: member.id, memberAddress: member.address })
    if (gaps.length > 0 || locations.has(hexText(ownSession))) return { locations, gaps }
    return { locations, gaps: ['The member of this session was not found'] }
  } catch (error) {
    return { locations: new Map(), gaps: [messageOf(error)] }
  }
}

/** A string result is the reason why the member did not answer. */
async function connectionsOf(member: MemberInfo, connector: Connector): Promise<readonly Connection[] | string> {
  const admin = adminUrlOf(member)
  const name = capitalize(member.name)
  if (softwareVersionOf(member)?.startsWith('tskeeper') === false) return `${name} runs Apache ZooKeeper`
  if (admin === null) return `${name} ${member.client.kind === 'silent' ? 'is unreachable' : 'has no usable admin port'}`
  try {
    const response = await streamAdminCommand(admin, 'connections', connector.anonymous, null, AbortSignal.timeout(TIMEOUT_MS))
    // Quote the session ids before parsing, because a JavaScript number cannot hold their 64 bits.
    const fields = JSON.parse((await readText(response)).replace(/("session_id"\s*:\s*)(-?\d+)/g, '$1"$2"'))
    if (!Array.isArray(fields.connections)) return `${name} does not list its connections: ${fields.error}`
    return [...fields.connections, ...(fields.secure_connections ?? [])]
  } catch (error) {
    return `${name} does not list its connections: ${messageOf(error)}`
  }
}
