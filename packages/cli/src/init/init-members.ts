// Reads the list of `tskeeper init --members`, and gives each member its id and ports.

import { isIP } from 'node:net'
import { isAnyAddress } from '@tskeeper/server/internal/tools'
import { CommandError } from '../command/command-error.ts'

export interface NewMember {
  readonly id: number
  /** The host as written in `host:port`, so an IPv6 address has brackets. */
  readonly host: string
  readonly isOnLoopback: boolean
  readonly sharesHost: boolean
  readonly clientPort: number
  readonly quorumPort: number
  readonly electionPort: number
  readonly adminPort: number
}

const CLIENT_PORT = 2181
/** The default quorum, election and admin port. */
const OTHER_PORTS = [2888, 3888, 8080]
export const PORT_MAX = 65_535
/** The highest server id. A session id has one byte for the server id, and TTL nodes reserve the value 255. */
export const MEMBER_ID_MAX = 254
const MEMBER = /^(\[[\da-f:.]+\]|\w[\w.-]{0,252})((?::\d+)?|(?::\d+){4})$/

/**
 * Throws a `CommandError` for a list with which no ensemble could start. `formerPorts` are the defaults for a member that has its own
 * machine.
 */
export function parseMembersOption(
  texts: readonly string[],
  formerPorts: readonly (number | undefined)[] = [],
): readonly NewMember[] {
  if (texts.length === 0 || texts.length > MEMBER_ID_MAX)
    throw new CommandError(`--members must name from 1 to ${MEMBER_ID_MAX} hosts, as in zk1,zk2,zk3, not ${texts.length}`)
  const given = texts.map((text) => parseHostAndPorts(text, '--members: a member'))
  const members = given.map(({ host, ports }, index): NewMember => {
    const isOnLoopback = isLoopbackHost(host)
    const neighbours = given.flatMap((other, at) => (normalizeLocalhost(other.host) === normalizeLocalhost(host) ? [at] : []))
    const sharesHost = neighbours.length > 1
    const former = isOnLoopback || sharesHost ? [] : formerPorts
    // Only loopback members get consecutive default ports. Another repeated host is probably a typo, which `checkPorts` reports.
    const [clientPort = former[0] ?? CLIENT_PORT + (isOnLoopback ? neighbours.indexOf(index) : 0), ...others] = ports
    // Shift all ports with the client port. Other commands and the console find the admin port by this offset: see `guessEndpoints`.
    const shift = isOnLoopback || sharesHost ? clientPort - CLIENT_PORT : 0
    const [quorumPort = 0, electionPort = 0, adminPort = 0] =
      others.length > 0 ? others : OTHER_PORTS.map((port, at) => former[at + 1] ?? port + shift)
    return { id: index + 1, host, isOnLoopback, sharesHost, clientPort, quorumPort, electionPort, adminPort }
  })
  const [local, remote] = [true, false].map((wanted) => members.find(({ isOnLoopback }) => isOnLoopback === wanted))
  if (local !== undefined && remote !== undefined)
    throw new CommandError(`--members: ${remote.host} could not reach ${local.host}. Use loopback for all members or for none`)
  checkPorts(members)
  return members
}

/** Reads `HOST` and its ports, if it has any. `subject` begins the error message. */
export function parseHostAndPorts(text: string, subject: string): { readonly host: string; readonly ports: readonly number[] } {
  const [, host = '', ports = ''] = MEMBER.exec(text.toLowerCase()) ?? []
  const isAddress = /^(\[.*|[\d.]*)$/.test(host)
  if (isAddress && (isIP(host.replace(/[[\]]/g, '')) === 0 || !/[1-9a-f]/.test(host))) {
    throw new CommandError(
      `${subject} must be HOST, HOST:CLIENTPORT or HOST:CLIENTPORT:QUORUMPORT:ELECTIONPORT:ADMINPORT, ` +
        `with a name or address at which the others reach it, not ${text}`,
    )
  }
  return { host, ports: ports.split(':').slice(1).map(Number) }
}

export function isLoopbackHost(host: string): boolean {
  return /^(\[::1\]|::1|127(\.\d+){3})$/.test(normalizeLocalhost(host))
}

export function normalizeLocalhost(host: string): string {
  return host === 'localhost' ? '127.0.0.1' : host
}

/** Normalizes an IPv6 address to its short form, because the member list spells addresses out and operators abbreviate them. */
export function shortenIpv6Address(host: string): string {
  const bare = host.replace(/[[\]]/g, '').toLowerCase()
  return URL.parse(`http://[${bare}]`)?.hostname.slice(1, -1) ?? bare
}

/** Adapts another member's bind address to `host`. Wildcard addresses are kept, and loopback listeners stay on loopback. */
export function bindAddressForHost(address: string, host: string): string {
  return isAnyAddress(address) || (isLoopbackHost(shortenIpv6Address(address)) && !isLoopbackHost(host)) ? address : host
}

/** Throws if a port is out of range or used twice on one host. `portsOf` returns a member's additional ports. */
export function checkPorts(members: readonly NewMember[], portsOf?: (member: NewMember) => Record<string, number>): void {
  const users = new Map<string, string>()
  for (const member of members) {
    const { id, host, clientPort, quorumPort, electionPort, adminPort } = member
    const ports = { client: clientPort, quorum: quorumPort, election: electionPort, admin: adminPort, ...portsOf?.(member) }
    for (const [kind, port] of Object.entries(ports)) {
      const user = `the ${kind} port of server ${id}`
      if (port < 1 || port > PORT_MAX) throw new CommandError(`--members: ${user} must be from 1 to ${PORT_MAX}, not ${port}`)
      const address = `${normalizeLocalhost(host)}:${port}`
      if (users.has(address)) {
        throw new CommandError(
          `--members: ${host}:${port} is both ${users.get(address)} and ${user}. Name another host or port, as in zk1:2181,zk1:2182`,
        )
      }
      users.set(address, user)
    }
  }
}
