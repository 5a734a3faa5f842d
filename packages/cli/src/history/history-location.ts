// Selects the source of a history query: a data directory, or running servers.

import { validatePath } from '@tskeeper/protocol'
import { CommandError } from '../command/command-error.ts'
import { type CommandSyntax, helpText } from '../command/command-line.ts'
import type { Environment } from '../command/environment.ts'
import type { Connector } from '../connect/connector.ts'
import { AUTH_AND_TLS_OPTIONS, type AuthAndTlsOptionValues, explicitConnectString, pathOnServer } from '../connect/options.ts'
import { ConnectSettings } from '../connect/settings.ts'

const SOURCE_OPTIONS = {
  data: {
    value: 'DIRECTORY',
    help: 'a dataDir of tskeeper or Apache, a copy of it, or a set-aside folder. The server may be running (default: from zoo.cfg)',
  },
  logs: { value: 'DIRECTORY', help: 'the dataLogDir, if it differs from the data directory' },
  journal: {
    value: 'DIRECTORY',
    multiple: true,
    help: "another member's log directory, or a copy of it, to identify the clients of that member. May be repeated",
  },
  server: {
    value: 'HOST:PORT,...',
    help: "the client port of a member: query the running servers. ACLs apply (default: TSKEEPER_SERVER, or else for the past the dataDir of zoo.cfg, or else this machine's server)",
  },
  admin: {
    value: 'HOST:ADMINPORT,...',
    help: 'query only the servers at these admin ports, and combine their answers. For HTTPS, use https://HOST:PORT',
  },
} as const

/** The options shared by all history commands. */
export const HISTORY_LOCATION_OPTIONS: typeof SOURCE_OPTIONS & typeof AUTH_AND_TLS_OPTIONS = {
  ...SOURCE_OPTIONS,
  ...AUTH_AND_TLS_OPTIONS,
}

export interface HistoryLocation extends AuthAndTlsOptionValues {
  readonly data?: string | undefined
  readonly logs?: string | undefined
  readonly journal?: readonly string[] | undefined
  readonly server?: string | undefined
  readonly admin?: string | undefined
  /** Tracks which ports in `admin` may receive credentials. If unset, all may, because the user named them. */
  readonly connector?: Connector
}

/** Returns the single path argument. Throws if it is missing or invalid, or if there are several. */
export function singlePathArgument([path, ...more]: readonly string[], syntax: CommandSyntax): string {
  if (path === undefined) throw new CommandError(`PATH is missing. ${helpText(syntax)}`)
  if (more.length > 0) throw new CommandError(`Expected one path, but also got ${more.join(' ')}`)
  const problem = validatePath(path)
  if (problem !== null) throw new CommandError(problem)
  return path
}

/**
 * The connect string of the servers to query; null if the history comes from `--admin` or from a data directory. `isPresent` is for
 * reads of the present tree, which this machine's files cannot answer: its server may be stopped or behind.
 */
export async function serversToQuery(
  location: HistoryLocation,
  environment: Environment,
  isPresent = false,
): Promise<string | null> {
  const { server, admin, data, logs, journal } = location
  if (admin !== undefined && (data ?? logs ?? journal) !== undefined)
    throw new CommandError('Name one source: --admin, or directories with --data, --logs and --journal')
  if ((admin ?? data ?? logs ?? journal) !== undefined) {
    if (server === undefined) return null
    throw new CommandError('Name one source: --server, --admin, or a directory with --data')
  }
  const isLocal =
    !isPresent &&
    explicitConnectString(location, environment) === undefined &&
    // Imported on demand, because it loads the server's table of settings.
    (await import('./local-data.ts')).hasReadableLocalDataDirectory(environment)
  return isLocal ? null : new ConnectSettings(location, environment).servers()
}

/** Replaces a client address by the members' admin ports. The history has absolute paths, so a chroot goes in front of `path`. */
export async function locateHistory(
  location: HistoryLocation,
  path: string,
  environment: Environment,
): Promise<{ readonly place: HistoryLocation; readonly path: string }> {
  const servers = await serversToQuery(location, environment)
  if (servers === null) return { place: location, path }
  return { place: await discoverHistoryServers(servers, location, environment), path: pathOnServer(servers, path) }
}

/** The admin ports of the ensemble that `servers` belong to, those of the named members first. */
export async function discoverHistoryServers(
  servers: string,
  location: HistoryLocation,
  environment: Environment,
): Promise<HistoryLocation> {
  const { adminUrlOf, findEnsemble, adminUnavailableReason } = await import('../survey/find-ensemble.ts')
  const connector = await openHistoryConnector({ ...location, server: servers }, environment)
  const { members } = await findEnsemble(connector)
  const named = members.filter(({ isNamed }) => isNamed)
  const others = members.filter(({ isNamed, isAdminVerified }) => !isNamed && isAdminVerified)
  const admins = [...named, ...others].flatMap((member) => adminUrlOf(member)?.href ?? [])
  if (admins.length === 0) throw new CommandError(`${named.map(adminUnavailableReason).join('\n')}\n${HISTORY_SOURCE_ADVICE}`)
  const skipped = members.filter((member) => !admins.includes(adminUrlOf(member)?.href ?? '')).map(({ name }) => name)
  if (skipped.length > 0) connector.warn(`the logs of ${skipped.join(', ')} cannot be queried: no usable admin port`)
  return { admin: admins.join(','), connector }
}

/** Returns the location's connector or opens one. The import is lazy, because network modules would slow down directory queries. */
export async function openHistoryConnector(location: HistoryLocation, environment: Environment): Promise<Connector> {
  const { server, admin, connector } = location
  const target = { ...location, server: server === undefined ? [] : [server], admin: admin === undefined ? undefined : [admin] }
  return connector ?? (await import('../connect/connector.ts')).Connector.open(target, environment)
}

export const HISTORY_SOURCE_ADVICE = 'Name a member with --server or TSKEEPER_SERVER, or a data directory with --data'
