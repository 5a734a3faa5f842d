import { CLIENT_PORT_DEFAULT, validatePath } from '@tskeeper/protocol'
import { addressText } from '@tskeeper/protocol/basics'
import { ZooKeeperError } from './errors.ts'

/** One server of a connect string. */
export interface HostPort {
  /** A host name or IP address. IPv6 addresses have no brackets. */
  readonly host: string
  readonly port: number
}

/** The parts of a connect string. */
export interface ConnectString {
  /** Empty if `service` is set. */
  readonly hosts: readonly HostPort[]
  /** The DNS name whose SRV records list the servers, or null. */
  readonly service: string | null
  /** The chroot path, or an empty string. */
  readonly chroot: string
}

const SERVICE_PREFIX = 'dns-srv://'

/**
 * Parses `host1:2181,host2,[::1]:2182/chroot` or `dns-srv://_zookeeper._tcp.example.com/chroot`. Throws a `BAD_ARGUMENTS` error
 * that names the invalid part.
 *
 * The default port is 2181. The chroot follows the last host, or every host. As in Apache's clients, the last group of an IPv6
 * address without brackets is the port if the rest is still a valid address. Spaces, semicolons and a `zk://` prefix are
 * accepted.
 */
export function parseConnectString(text: string): ConnectString {
  if (typeof text !== 'string') throw refusal(String(text), `it must be a string and not ${typeof text}`)
  const isService = text.trimStart().startsWith(SERVICE_PREFIX)
  const parts = isService
    ? [splitPart(text.trim().slice(SERVICE_PREFIX.length))]
    : withoutScheme(text).split(/[,;]/).map(splitPart)
  const names = parts.flatMap(({ names }) => names)
  const service = isService ? parseService(names, text) : null
  const hosts = isService ? [] : names.map((name) => parseHost(name, text))
  if (service === null && hosts.length === 0) throw refusal(text, 'it names no server')
  const chroot = chrootOf(parts, text)
  if (chroot === '' || chroot === '/') return { hosts, service, chroot: '' }
  const problem = validatePath(chroot)
  if (problem !== null) throw refusal(text, `its chroot is not a valid path: ${problem}`)
  return { hosts, service, chroot }
}

/** The text between two commas. */
interface Part {
  readonly names: readonly string[]
  /** The text from the first slash on, or null. */
  readonly path: string | null
}

function splitPart(part: string): Part {
  const slash = part.indexOf('/')
  const names = (slash < 0 ? part : part.slice(0, slash)).split(/\s+/).filter((name) => name !== '')
  return { names, path: slash < 0 ? null : part.slice(slash).trim() }
}

/**
 * Returns the chroot, and throws if the hosts disagree about it. Apache's clients would treat everything after the first slash as
 * the chroot, including further hosts, and so work in the wrong subtree.
 */
function chrootOf(parts: readonly Part[], text: string): string {
  const last = parts.at(-1)?.path ?? null
  const others = parts.slice(0, -1).filter(({ names }) => names.length > 0)
  if (others.every(({ path }) => path === null) || others.every(({ path }) => path === last)) return last ?? ''
  throw refusal(
    text,
    `only some of the hosts have a chroot, or their chroots differ; the chroot stands once, behind the last host: "${EXAMPLE}"`,
  )
}

const EXAMPLE = 'zk1:2181,zk2:2181/app'

function withoutScheme(text: string): string {
  const scheme = /^\s*([a-z][\w+.-]*):\/\//i.exec(text)
  if (scheme === null) return text
  if (/^(?:zk|zookeeper)$/i.test(scheme[1] ?? '')) return text.slice(scheme[0].length)
  throw refusal(text, `"${scheme[0].trim()}" is not spoken here; hosts with ports are expected, as in "${EXAMPLE}"`)
}

/**
 * Formats a server as `host:port`, with brackets around IPv6 addresses. Port 0 marks an unresolved service, shown without a port.
 */
export function formatHost(server: HostPort): string {
  return server.port === 0 ? server.host : addressText(server)
}

function parseService(names: readonly string[], text: string): string {
  const [name = ''] = names
  if (names.length === 1 && /^[^,:]+$/.test(name)) return name
  throw refusal(text, `one name is to stand behind ${SERVICE_PREFIX}, without a port: its SRV records have the ports`)
}

function parseHost(name: string, text: string): HostPort {
  if (name.includes('@')) throw refusal(text, 'it has credentials, which belong into the option "auth"')
  if (name.startsWith('[')) return parseBracketed(name, text)
  const colon = name.indexOf(':')
  if (colon < 0) return { host: name, port: CLIENT_PORT_DEFAULT }
  if (name.indexOf(':', colon + 1) >= 0) return parseBareIpv6(name, text)
  if (colon === 0) throw refusal(text, `"${name}" has no host before the port`)
  return { host: name.slice(0, colon), port: parsePort(name.slice(colon + 1), text) }
}

function parseBareIpv6(name: string, text: string): HostPort {
  const colon = name.lastIndexOf(':')
  const host = name.slice(0, colon)
  const digits = name.slice(colon + 1)
  if (/^\d+$/.test(digits) && isIpv6(host)) return { host, port: parsePort(digits, text) }
  if (isIpv6(name)) return { host: name, port: CLIENT_PORT_DEFAULT }
  throw refusal(text, `"${name}" has more than one colon and is no IPv6 address`)
}

/** Accepts eight hex groups, or fewer with one `::`. The last two groups may be an IPv4 address, and a zone may follow. */
function isIpv6(text: string): boolean {
  const address = text.replace(/%[\w.-]+$/, '').replace(/(?<=:)\d{1,3}(\.\d{1,3}){3}$/, '0:0')
  const [head = '', tail, ...more] = address.split('::')
  const groups = [head, tail ?? ''].flatMap((side) => (side === '' ? [] : side.split(':')))
  if (more.length > 0 || !groups.every((group) => /^[\da-f]{1,4}$/i.test(group))) return false
  return tail === undefined ? groups.length === 8 : groups.length < 8
}

function parseBracketed(name: string, text: string): HostPort {
  const end = name.indexOf(']')
  if (end < 0) throw refusal(text, `"${name}" has no closing bracket; brackets are for an IPv6 address alone, as in "[::1]:2181"`)
  const host = name.slice(1, end)
  const rest = name.slice(end + 1)
  if (host === '') throw refusal(text, `"${name}" has nothing between the brackets`)
  if (rest === '') return { host, port: CLIENT_PORT_DEFAULT }
  if (!rest.startsWith(':')) throw refusal(text, `"${rest}" follows the brackets instead of a port`)
  return { host, port: parsePort(rest.slice(1), text) }
}

function parsePort(digits: string, text: string): number {
  const port = /^\d{1,5}$/.test(digits) ? Number(digits) : 0
  if (port < 1 || port > 65_535) throw refusal(text, `"${digits}" is not a port from 1 to 65535`)
  return port
}

function refusal(text: string, problem: string): ZooKeeperError {
  // Hide credentials, because the message may be logged.
  const redacted = text.replaceAll(/[^\s,;/]+@/g, '...@')
  return new ZooKeeperError('BAD_ARGUMENTS', `the connect string "${redacted}" cannot be used: ${problem}`)
}
