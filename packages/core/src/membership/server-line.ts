// Parses and formats the configuration line of one member:
//
//   server.<id>=<host>:<quorumPort>:<electionPort>[:<role>] { "|" the same again }
//     [ ";" [<clientHost>:] <clientPort> ] [ ";" [<clientHost>:] <secureClientPort> ]
//
// Apache's server before 3.10 rejects a line with a secure client port. If there is one, the plaintext client port may be empty.
//
// Spaces inside the parts are errors. An IPv6 host is written in brackets. The canonical form has the role once, after the last address,
// and always includes the client host.

import { ConfigError, JAVA_INTEGER_MAX, JAVA_INTEGER_MIN, numberFormatExceptionMessage } from './config-error.ts'
import { bracketedHost } from './ip-literal.ts'

/** Whether a member votes. */
export type MemberRole = 'participant' | 'observer'

/** An address at which other members reach this member. */
export interface MemberAddress {
  /** Name or IP literal, without brackets, as written. */
  readonly host: string
  readonly quorumPort: number
  readonly electionPort: number
}

/** An address on which a member serves clients. */
export interface ClientAddress {
  readonly host: string
  readonly port: number
}

/** A member of the ensemble, as its `server.<id>` line describes it. */
export interface Member {
  readonly id: number
  /** At least one; several only with `multiAddress.enabled`. */
  readonly addresses: readonly MemberAddress[]
  readonly role: MemberRole
  /** The plaintext client address, or null if the line has none. */
  readonly client: ClientAddress | null
  /** The TLS client address, or null if the line has none. */
  readonly secureClient: ClientAddress | null
}

/**
 * Whether the line is that of an archive: an observer with the quorum port 0, so that it cannot lead, and without a client address, so
 * that no client finds it. Apache's servers accept and keep such a line.
 */
export function isArchive(member: Member | null | undefined): boolean {
  return (
    member?.role === 'observer' &&
    member.client === null &&
    member.secureClient === null &&
    member.addresses.every(({ quorumPort }) => quorumPort === 0)
  )
}

const EXAMPLE = 'for example server.1=zoo1.example.org:2888:3888;2181'

/** Reads the value of a `server.<id>` line; throws `ConfigError`. */
export function parseServerLine(id: number, text: string, isMultiAddressEnabled: boolean): Member {
  const parts = text.split(';')
  // Trailing semicolons are ignored.
  if (parts.slice(3).some((part) => part !== '')) throw malformed(text)
  const [addressList = '', ...clientTexts] = parts
  const [client = null, secureClient = null] = clientTexts.map((part) => (part === '' ? null : parseClient(text, part)))
  const addressTexts = addressList.split('|')
  if (addressTexts.length > 1 && !isMultiAddressEnabled) {
    throw new ConfigError(
      `Multiple address feature is disabled, but multiple addresses were specified for sid ${id}`,
      'set multiAddress.enabled=true on every server, or give one address',
    )
  }
  const parsed = addressTexts.map((address) => parseAddress(id, text, address))
  return { id, addresses: parsed.map(({ address }) => address), role: commonRole(id, parsed), client, secureClient }
}

/** The line's value in canonical form, as in `/zookeeper/config`. */
export function formatServerLine(member: Member): string {
  const addresses = [...member.addresses].sort(byHost).map((address) => {
    return `${bracketedHost(address.host)}:${address.quorumPort}:${address.electionPort}`
  })
  const clients = [member.client, member.secureClient].map((client) =>
    client === null ? ';' : `;${formatClientEndpoint(client)}`,
  )
  return `${addresses.join('|')}:${member.role}${clients.join('').replace(/;+$/, '')}`
}

/** For example `0.0.0.0:2181`. */
export function formatClientEndpoint({ host, port }: ClientAddress): string {
  return `${bracketedHost(host)}:${port}`
}

/** Reads `participant` or `observer` in any case; throws `ConfigError`. */
export function parseRole(text: string): MemberRole {
  const role = text.toLowerCase()
  if (role === 'participant' || role === 'observer') return role
  throw new ConfigError(`Unrecognised peertype: ${text}`, 'a server is a participant or an observer')
}

/**
 * Sorts by host in code point order, which does not depend on the locale, and then by port. The canonical text needs a total
 * order.
 */
function byHost(one: MemberAddress, other: MemberAddress): number {
  if (one.host !== other.host) return one.host < other.host ? -1 : 1
  return one.quorumPort - other.quorumPort || one.electionPort - other.electionPort
}

interface ParsedAddress {
  readonly address: MemberAddress
  readonly role: MemberRole | null
}

function parseAddress(id: number, line: string, text: string): ParsedAddress {
  const [host, quorumText, electionText, roleText, ...rest] = splitHostAndPorts(line, text)
  if (host === undefined || quorumText === undefined || electionText === undefined || rest.length > 0) throw malformed(line)
  const address = { host, quorumPort: parsePort(host, quorumText), electionPort: parsePort(host, electionText) }
  if (address.quorumPort === address.electionPort) {
    throw new ConfigError(
      `Client and election port must be different! Please update the configuration file on server.${id}`,
      `the port for the quorum and the port for the election are both ${quorumText}`,
    )
  }
  return { address, role: roleText === undefined ? null : parseRole(roleText) }
}

function parseClient(line: string, text: string): ClientAddress {
  const [first, second, ...rest] = splitHostAndPorts(line, text)
  if (first === undefined || rest.length > 0) throw malformed(line)
  return second === undefined
    ? { host: '0.0.0.0', port: parsePort('0.0.0.0', first) }
    : { host: first, port: parsePort(first, second) }
}

/** Splits at colons, except for those inside the brackets of an IPv6 address. */
function splitHostAndPorts(line: string, text: string): string[] {
  if (!text.startsWith('[')) return text.split(':')
  const end = text.indexOf(']:')
  if (end >= 0) return [text.slice(1, end), ...text.slice(end + 2).split(':')]
  if (text.endsWith(']')) throw malformed(line)
  throw new ConfigError(
    `${text} starts with '[' but has no matching ']:'`,
    'write an IPv6 address in brackets, as in [2001:db8::1]:2888:3888',
  )
}

function parsePort(host: string, text: string): number {
  const port = /^[+-]?\d+$/.test(text) ? Number(text) : Number.NaN
  if (!(port >= JAVA_INTEGER_MIN && port <= JAVA_INTEGER_MAX)) {
    throw new ConfigError(
      `Address unresolved: ${host}:${text}`,
      `${numberFormatExceptionMessage(text)} is where a port should be, a number from 1 to 65535`,
    )
  }
  if (port < 0 || port > 65535) throw new ConfigError(`port out of range:${port}`, 'a port is a number from 1 to 65535')
  return port
}

function commonRole(id: number, parsed: readonly ParsedAddress[]): MemberRole {
  const roles = new Set(parsed.flatMap(({ role }) => (role === null ? [] : [role])))
  if (roles.size > 1) {
    throw new ConfigError(
      `Multiple addresses should have similar roles: ${[...roles].map((role) => role.toUpperCase()).join(' vs ')}`,
      `all addresses of server.${id} must name the same role`,
    )
  }
  return [...roles][0] ?? 'participant'
}

function malformed(line: string): ConfigError {
  return new ConfigError(
    `${line} does not have the form server_config or server_config;client_config where server_config is the pipe separated list of ` +
      'host:port:port or host:port:port:type and client_config is port or host:port, which may follow once more for TLS',
    EXAMPLE,
  )
}
