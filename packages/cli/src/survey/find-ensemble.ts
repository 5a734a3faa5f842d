// Finds the members of an ensemble and their admin ports from one address. The address is the first of: the command line,
// TSKEEPER_SERVER, this machine's zoo.cfg, localhost:2181.

import { type Membership, parseMembershipText } from '@tskeeper/server/internal/tools'
import { CommandError } from '../command/command-error.ts'
import { splitCommaLists } from '../command/command-line.ts'
import type { Environment } from '../command/environment.ts'
import { parseAdminUrl } from '../connect/admin-client.ts'
import { Connector } from '../connect/connector.ts'
import type { LocalConfig } from '../connect/local-config.ts'
import {
  clientAddresses,
  type Endpoint,
  type EndpointWithKnownPorts,
  guessEndpoints,
  localEndpoint,
} from '../connect/member-endpoints.ts'
import { type ConnectTarget, DEFAULT_CLIENT_ADDRESS, explicitConnectString, SERVER_ENV_VARIABLE } from '../connect/options.ts'
import { capitalize, type MemberInfo, notServingReason } from './ensemble-info.ts'
import { type DiscoveredEnsemble, type DiscoverySeeds, queryEnsemble } from './query-ensemble.ts'

const MEMBERSHIP_TIMEOUT_MS = 4000
/** The top byte of a session id is the id of the server that created it. */
const SERVER_ID_SHIFT = 56n

export interface AdminTarget {
  /** The admin URLs of the named members. */
  readonly servers: readonly URL[]
  readonly connector: Connector
}

/** Asks all members. Those that do not answer are part of the result. */
export async function findEnsemble(connector: Connector): Promise<DiscoveredEnsemble> {
  return queryEnsemble(await discoverySeedsOf(connector), connector)
}

/** The servers to query first. Throws a `CommandError` for an invalid address. */
export async function discoverySeedsOf(connector: Connector): Promise<DiscoverySeeds> {
  const { target, environment } = connector
  const named = await explicitDiscoverySeeds(target, environment)
  const local = named === null ? (await import('../connect/local-config.ts')).defaultLocalConfig(environment) : null
  const start = named ?? (local === null ? await defaultDiscoverySeeds() : seedsFromLocalConfig(local))
  return withMembershipReader(start, connector)
}

export function defaultDiscoverySeeds(): Promise<DiscoverySeeds> {
  return clientStart([DEFAULT_CLIENT_ADDRESS], 'A server')
}

/** Lets discovery read `/zookeeper/config` through a session, for members whose admin port does not report the membership. */
export function withMembershipReader(start: DiscoverySeeds, connector: Connector): DiscoverySeeds {
  return { ...start, readMembership: (address) => readMembership(address, connector) }
}

/** Null if neither the command line nor the environment names a server. */
export async function explicitDiscoverySeeds(
  { server = [], admin }: ConnectTarget,
  environment: Pick<Environment, 'variables'>,
): Promise<DiscoverySeeds | null> {
  if (server.length > 0 && admin !== undefined)
    throw new CommandError('Name the members by their client ports or by their admin ports, not by both')
  if (server.length > 0) return clientStart(server, 'A server')
  if (admin === undefined) {
    const text = explicitConnectString({}, environment)
    return text === undefined ? null : clientStart([text], SERVER_ENV_VARIABLE)
  }
  const endpoints = splitCommaLists(admin).map(
    (text): Endpoint => ({ id: null, client: null, admin: parseAdminUrl(text, '--admin') }),
  )
  if (endpoints.length === 0) throw new CommandError('--admin must be the host and the admin port of a member, but is empty')
  return { endpoints, membership: null, known: [], areAdminsNamed: true }
}

async function clientStart(connectStrings: readonly string[], source: string): Promise<DiscoverySeeds> {
  const addresses = (await Promise.all(connectStrings.map((text) => clientAddresses(text.trim(), source)))).flat()
  const distinct = new Map(addresses.map((address) => [`${address.host} ${address.port}`, address]))
  return { endpoints: guessEndpoints([...distinct.values()]), membership: null, known: [], areAdminsNamed: false }
}

/** Returns the server of a local configuration file as the discovery seed. */
export function seedsFromLocalConfig(localConfig: LocalConfig): DiscoverySeeds {
  const { info, config } = localConfig
  if (config === null) throw new CommandError(`A server cannot start with ${info.path}: ${info.error}`)
  return {
    endpoints: [localEndpoint(config)],
    membership: info.membership,
    known: endpointsFromConfig(localConfig),
    areAdminsNamed: false,
  }
}

export function endpointsFromConfig({ info, config }: LocalConfig): readonly EndpointWithKnownPorts[] {
  const { membership, myId } = info
  const member = myId === null ? undefined : membership?.members.get(myId)
  const host = member?.addresses[0]?.host
  const clientPort = config?.clientPort ?? member?.client?.port
  if (config === null || clientPort === undefined || myId === null || host === undefined) return []
  return [{ id: myId, host, clientPort, adminPort: config.admin.isEnabled ? config.admin.port : null }]
}

/** Reads `/zookeeper/config`, which usually needs no login. Null if the server refuses the session or the read. */
export async function readMembership(
  address: string,
  connector: Connector,
  withLogin = false,
): Promise<{ id: number | null; membership: Membership } | null> {
  const [{ connectTo, preflightTls }, { isZooKeeperError }] = await Promise.all([
    import('../connect/session.ts'),
    import('@tskeeper/client'),
  ])
  const isRequired = connector.target['require-tls'] === true || connector.speaksTls(address)
  // PEM files alone do not force TLS on an anonymous session, because they may be meant only for the admin ports.
  const { options } = await connector.session(isRequired || (withLogin && connector.asksForTls))
  const { auth = [], sasl, ...anonymous } = options
  try {
    const target = await preflightTls({ servers: address, options: withLogin ? options : anonymous })
    await using client = await connectTo(connector, target, {}, { deadlineMs: MEMBERSHIP_TIMEOUT_MS })
    const text = new TextDecoder().decode((await client.get('/zookeeper/config', { deadlineMs: MEMBERSHIP_TIMEOUT_MS })).data)
    if (text === '') return null
    const membership = parseMembershipText(text, true)
    const topByte = Number(BigInt.asUintN(8, client.sessionId >> SERVER_ID_SHIFT))
    const [id = null, other] = [...membership.members.keys()].filter((each) => each % 256 === topByte)
    return { id: other === undefined ? id : null, membership }
  } catch (error) {
    if (!isZooKeeperError(error) && !(error instanceof CommandError)) throw error
    return withLogin || (auth.length === 0 && sasl === undefined) ? null : readMembership(address, connector, true)
  }
}

/** The URL of a member's admin commands. Null unless that port has returned a diagnosis or is verified to be the member's. */
export function adminUrlOf({ endpoint, diagnosis, isAdminVerified }: MemberInfo): URL | null {
  return diagnosis !== null || isAdminVerified ? endpoint.admin : null
}

/** One line that says why a member cannot be asked at its admin port, or why that port is not verified. */
export function adminUnavailableReason(member: MemberInfo): string {
  const { name, id, address, endpoint, diagnosis, client, adminProblem } = member
  const who = capitalize(id === null ? name : `${name} (${address})`)
  if (diagnosis !== null)
    return `${who} cannot prove that ${endpoint.admin?.host} is its admin port. If it is, pass --admin ${endpoint.admin?.host}`
  if (client.kind === 'silent' || client.kind === 'foreign') return `${who} is unreachable. ${notServingReason(member)}`
  if (adminProblem?.startsWith('No HTTPS')) return `${who} has no usable admin port. ${adminProblem}`
  return `${who} has no usable admin port: ${adminProblem ?? 'it is unknown'}. Name it with --admin HOST:PORT`
}

/**
 * Returns the admin ports for a mutating command: those that the user named, or the named members' verified ones. Members forward such
 * commands to the leader. Throws a `CommandError` if there is no port. `words` are the command's name and arguments.
 */
export async function resolveAdminTarget(
  target: ConnectTarget,
  environment: Environment,
  words: readonly string[],
): Promise<AdminTarget> {
  const connector = await Connector.open(target, environment, words)
  const start = await discoverySeedsOf(connector)
  if (start.areAdminsNamed) return { servers: start.endpoints.flatMap(({ admin }) => admin ?? []), connector }
  const named = (await queryEnsemble(start, connector)).members.filter(({ isNamed }) => isNamed)
  const servers = named.flatMap((member) => (member.isAdminVerified ? (adminUrlOf(member) ?? []) : []))
  if (servers.length > 0) return { servers, connector }
  const others = named.filter(({ client }) => client.kind === 'foreign' || client.kind === 'silent').map(({ address }) => address)
  const advice = others.length > 0 && target.server?.length ? [`For an admin port, write --admin ${others.join(',')}`] : []
  throw new CommandError([...named.map(adminUnavailableReason), ...advice].join('\n'))
}
