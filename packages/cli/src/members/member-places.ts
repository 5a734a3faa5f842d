// Guesses the client and admin ports of the members, from the defaults or from members whose ports are known. The membership does
// not list admin ports, and only servers of this release announce theirs.

import { addressText } from '@tskeeper/protocol/basics'
import { isAnyAddress, type Member, type Membership } from '@tskeeper/server/tools'
import { COMMANDS_PREFIX } from '../admin-client.ts'

export interface HostPort {
  readonly host: string
  readonly port: number
}

export interface Place {
  /** Null while only an address is known. */
  readonly id: number | null
  /** The plain client port; null if there is none or it is unknown. */
  readonly client: HostPort | null
  /** Null if unknown. */
  readonly admin: URL | null
}

/** The client and admin port of one server. */
export interface PortPair {
  readonly clientPort: number
  /** Null if the admin server is disabled. */
  readonly adminPort: number | null
}

/** The default ports. `npm start` and `tskeeper ensemble` keep the same offset between the two. */
const USUAL_PORTS: PortPair = { clientPort: 2181, adminPort: 8080 }

/**
 * Assumes the default admin port. For servers on loopback or on a shared host, assumes the default offset from the client port.
 */
export function placesOf(addresses: readonly HostPort[]): readonly Place[] {
  return addresses.map((client) => {
    const isAlone = !isLoopback(client.host) && !addresses.some(({ host, port }) => host === client.host && port !== client.port)
    return { id: null, client, admin: adminAt(client.host, client.port, isAlone ? null : USUAL_PORTS, USUAL_PORTS) }
  })
}

/** A member whose ports are known. */
export interface KnownPlace extends PortPair {
  readonly id: number
  /** The host in the member's `server.N` line. */
  readonly host: string
}

/**
 * Guesses the ports of a member that is known only from the membership. If its `server.N` line has no client port, assumes the
 * client port of the known members. That is impossible if one of them runs on the same host, so the port then stays unknown.
 */
export function placeOfMember(member: Member, known: readonly KnownPlace[], areAdminsNamed: boolean): Place {
  const { id } = member
  const memberHost = member.addresses[0]?.host ?? ''
  const self = known.find((place) => place.id === id)
  const neighbour = self ?? known.find(({ host }) => host === memberHost) ?? null
  const example = neighbour ?? known[0] ?? USUAL_PORTS
  const client = clientOf(member, memberHost, neighbour === null || self !== undefined ? example.clientPort : null)
  const port = client?.port ?? member.client?.port ?? null
  return { id, client, admin: areAdminsNamed ? null : adminAt(client?.host ?? memberHost, port, neighbour, example) }
}

/**
 * Guesses a member's admin URL. If a known server (`neighbour`) runs on the same host, assumes its offset between client and
 * admin port. Otherwise assumes the admin port of `example`.
 */
function adminAt(host: string, port: number | null, neighbour: PortPair | null, example: PortPair): URL | null {
  const { adminPort, clientPort } = neighbour ?? example
  if (adminPort === null || (neighbour !== null && port === null)) return null
  const ownPort = neighbour === null ? adminPort : (port ?? 0) + adminPort - clientPort
  return ownPort > 0 && ownPort <= 65_535 ? URL.parse(`http://${addressText({ host, port: ownPort })}${COMMANDS_PREFIX}`) : null
}

function isLoopback(host: string): boolean {
  return host === 'localhost' || host === '::1' || host.startsWith('127.')
}

function clientOf({ client, secureClient }: Member, memberHost: string, usualPort: number | null): HostPort | null {
  if (client !== null) {
    const host = isAnyAddress(client.host) ? memberHost : client.host
    // A remote member may bind its plain port to loopback. From this machine, that address would reach a different server.
    return isLoopback(host) && !isLoopback(memberHost) ? null : { host, port: client.port }
  }
  return secureClient !== null || usualPort === null || usualPort <= 0 ? null : { host: memberHost, port: usualPort }
}

/** The members that match none of the places. */
export function membersElsewhere(membership: Membership, places: readonly Pick<Place, 'id' | 'client'>[]): readonly Member[] {
  return [...membership.members.values()].filter(
    (member) => !places.some(({ id, client }) => id === member.id || (id === null && client !== null && isAt(member, client))),
  )
}

/** Whether this is the member's client address. Host names are compared without resolving them. */
export function isAt(member: Member, { host, port }: HostPort): boolean {
  const { client, addresses } = member
  const hosts = [client?.host, ...addresses.map((address) => address.host)]
  return hosts.includes(host) && (client === null || client.port === port)
}
