// Reads the addresses that the user named, and guesses the client and admin ports of the members, from the defaults or from members whose
// ports are known. The membership does not list admin ports, and only servers of this release announce theirs.

import { addressText } from '@tskeeper/protocol/basics'
import type { ServerConfig } from '@tskeeper/server/internal/config/index'
import { lookUpForCommand } from '@tskeeper/server/internal/runtime/node/command-dns'
import { isAnyAddress, type Member, type Membership } from '@tskeeper/server/internal/tools'
import { CommandError } from '../command/command-error.ts'
import { withoutSecrets } from '../command/redact-secrets.ts'
import { ADMIN_COMMANDS_PATH, parseAdminUrl } from './admin-client.ts'
import { withoutChroot } from './options.ts'

const CLIENT_PORT = 2181
const SERVICE_PREFIX = 'dns-srv://'

export interface HostPort {
  readonly host: string
  readonly port: number
  /** The port is known to be a TLS port. */
  readonly isSecure?: true
}

export interface Endpoint {
  /** The server id; null while only an address is known. */
  readonly id: number | null
  /** The plain client port; null if there is none or it is unknown. */
  readonly client: HostPort | null
  /** The TLS client port, if it is known. */
  readonly secure?: HostPort
  /** The admin server's URL; null if unknown. */
  readonly admin: URL | null
  /** The admin port is from the local configuration file, and not guessed. */
  readonly isAdminConfigured?: true
}

/** The client and admin port of one server. */
export interface ClientAndAdminPorts {
  readonly clientPort: number
  /** Null if the admin server is disabled. */
  readonly adminPort: number | null
  /** The server has no plain port, so `clientPort` is its TLS port. */
  readonly isTlsOnly?: boolean
  /** The admin URL of a TLS-only server. Guessed URLs of other members copy its scheme and path. */
  readonly admin?: URL | null
}

/** The default ports. `npm start` and `tskeeper ensemble` keep the same offset between the two. */
const USUAL_PORTS: ClientAndAdminPorts = { clientPort: CLIENT_PORT, adminPort: 8080 }

/** The servers of a connect string. */
export async function clientAddresses(text: string, source: string): Promise<HostPort[]> {
  // Check the text before splitting it, because its parts would no longer be recognized as a secret and redacted.
  if (/^https?:/.test(text) || withoutSecrets(text) !== text)
    throw new CommandError(
      `${source} must be a host and its client port, as in zk1.example.org:2181, not ${text}. Pass an admin URL with --admin`,
    )
  if (!text.startsWith(SERVICE_PREFIX)) {
    const items = withoutChroot(text)
      .replaceAll('zk://', '')
      .split(/[,;\s]+/)
      .filter((item) => item !== '')
    return (items.length === 0 ? [text] : items).map((item) => clientAddress(item, source))
  }
  const { resolveSrv } = await import('node:dns/promises')
  const records = await resolveSrv(withoutChroot(text).slice(SERVICE_PREFIX.length)).catch((error: Error) => {
    throw new CommandError(`Cannot look up ${text}: ${error.message}`)
  })
  return records.map(({ name, port }) => ({ host: name, port }))
}

/** Parses `host`, `host:port` or `[address]:port`. */
function clientAddress(text: string, source: string): HostPort {
  const [, inBrackets, name, portText] = /^(?:\[([^\]]+)\]|([^[\]:/\s]+))(?::(\d+))?$/.exec(text) ?? []
  const host = inBrackets ?? name
  const port = portText === undefined ? CLIENT_PORT : Number(portText)
  if (host === undefined || port < 1 || port > 65_535)
    throw new CommandError(`${source} must be a host and its client port, as in zk1.example.org:2181, not ${text}`)
  return { host, port }
}

/**
 * Assumes the default admin port. For servers on loopback or on a shared host, assumes the default offset from the client port.
 */
export function guessEndpoints(addresses: readonly HostPort[]): readonly Endpoint[] {
  return addresses.map((client) => {
    const isAlone = !isLoopback(client.host) && !addresses.some(({ host, port }) => host === client.host && port !== client.port)
    return { id: null, client, admin: adminAt(client.host, client.port, isAlone ? null : USUAL_PORTS, USUAL_PORTS) }
  })
}

/** A member whose ports are known. */
export interface EndpointWithKnownPorts extends ClientAndAdminPorts {
  readonly id: number
  /** The host in the member's `server.N` line. */
  readonly host: string
}

/**
 * Guesses the ports of a member that is known only from the membership. If its `server.N` line has no client port, assumes the
 * client port of the known members. That is impossible if one of them runs on the same host, so the port then stays unknown.
 */
export function guessMemberEndpoint(member: Member, known: readonly EndpointWithKnownPorts[], areAdminsNamed: boolean): Endpoint {
  const { id } = member
  const memberHost = member.addresses[0]?.host ?? ''
  const self = known.find((endpoint) => endpoint.id === id)
  const neighbour = self ?? known.find(({ host }) => host === memberHost) ?? null
  const example = neighbour ?? known[0] ?? USUAL_PORTS
  const usual = neighbour === null || self !== undefined ? { host: memberHost, port: example.clientPort } : null
  const listed = member.client !== null || member.secureClient !== null ? null : usual
  const client = reachable(member.client ?? (example.isTlsOnly ? null : listed), memberHost)
  const secure = reachable(member.secureClient ?? (example.isTlsOnly ? listed : null), memberHost)
  const port = (example.isTlsOnly ? secure?.port : null) ?? client?.port ?? member.client?.port ?? null
  // If the user named admin ports, guess the admin port only of TLS-only members. The others report it over their plain client port.
  const isGuessed = !areAdminsNamed || example.isTlsOnly === true || (client === null && secure !== null)
  const admin = isGuessed ? adminAt(client?.host ?? memberHost, port, neighbour, example) : null
  return { id, client, admin, ...(secure !== null && { secure: { ...secure, isSecure: true } }) }
}

/**
 * Guesses a member's admin URL. If a known server (`neighbour`) runs on the same host, assumes its offset between client and
 * admin port. Otherwise assumes the admin port of `example`.
 */
function adminAt(
  host: string,
  port: number | null,
  neighbour: ClientAndAdminPorts | null,
  example: ClientAndAdminPorts,
): URL | null {
  const { adminPort, clientPort, admin } = neighbour ?? example
  if (adminPort === null || (neighbour !== null && port === null)) return null
  const ownPort = neighbour === null ? adminPort : (port ?? 0) + adminPort - clientPort
  const text = `${admin?.protocol ?? 'http:'}//${addressText({ host, port: ownPort })}${admin?.pathname ?? ADMIN_COMMANDS_PATH}`
  return ownPort > 0 && ownPort <= 65_535 ? URL.parse(text) : null
}

function isLoopback(host: string): boolean {
  return /^(localhost|::1|(::ffff:)?127(\.\d+){3})$/.test(host)
}

/** Resolves a host name to its IP addresses; empty if the lookup fails. */
export async function resolveHostAddresses(host: string): Promise<string[]> {
  return (await lookUpForCommand(host).catch(() => [])).map(({ address }) => address)
}

/** Whether a connection to this host cannot leave the machine. */
export async function isOnLoopback(host: string): Promise<boolean> {
  const addresses = await resolveHostAddresses(host)
  return addresses.length > 0 && addresses.every(isLoopback)
}

function reachable(address: HostPort | null, memberHost: string): HostPort | null {
  if (address === null || address.port <= 0) return null
  const host = isAnyAddress(address.host) ? memberHost : address.host
  // Ignore a remote member's loopback address, which from this machine would reach a different server.
  return isLoopback(host) && !isLoopback(memberHost) ? null : { host, port: address.port }
}

/** The members that match none of the endpoints. */
export function membersWithoutEndpoint(
  membership: Membership,
  endpoints: readonly Pick<Endpoint, 'id' | 'client'>[],
): readonly Member[] {
  return [...membership.members.values()].filter(
    (member) =>
      !endpoints.some(
        ({ id, client }) => id === member.id || (id === null && client !== null && hasClientAddress(member, client)),
      ),
  )
}

/** Whether this is the member's client address. Host names are compared without resolving them. */
export function hasClientAddress(member: Member, { host, port }: HostPort): boolean {
  const { client, secureClient, addresses } = member
  const hosts = [client?.host, secureClient?.host, ...addresses.map((address) => address.host)]
  return hosts.includes(host) && (client === null || client.port === port || secureClient?.port === port)
}

/** Whether a server's diagnosis has one of the client ports of `endpoint`. */
export function reportsSameClientPort(
  { client, secure }: Endpoint,
  diagnosis: { readonly client_port?: unknown; readonly secure_client_port?: unknown },
): boolean {
  return [client, secure].some(
    (each) => each != null && [diagnosis.client_port, diagnosis.secure_client_port].includes(each.port),
  )
}

/** The ports of the server that runs on this machine with `config`. */
export function localEndpoint(config: ServerConfig): Endpoint {
  const { clientPort, secureClientPort, admin } = config
  const scheme = admin.tls?.isPlainAccepted === false ? 'https' : 'http'
  return {
    id: config.isDistributed && config.membership !== null ? config.myId : null,
    client: clientPort === null ? null : localAddress(config.clientPortAddress, clientPort),
    ...(secureClientPort !== null && {
      secure: { ...localAddress(config.secureClientPortAddress, secureClientPort), isSecure: true },
    }),
    admin: admin.isEnabled
      ? parseAdminUrl(`${scheme}://${addressText(localAddress(admin.address, admin.port))}`, 'admin.serverPort')
      : null,
    isAdminConfigured: true,
  }
}

export function localAddress(host: string, port: number): HostPort {
  return { host: isAnyAddress(host || '0.0.0.0') ? 'localhost' : host.replace(/^\[|\]$/g, ''), port }
}
