// The options that name servers, a login and TLS settings, and the syntax of a connect string. `settings.ts` reads their values.

import type { ParsedOptionValues } from '../command/command-line.ts'
import type { Environment } from '../command/environment.ts'

/** The environment variable that holds the default connect string. */
export const SERVER_ENV_VARIABLE = 'TSKEEPER_SERVER'
export const DEFAULT_CLIENT_ADDRESS = 'localhost:2181'
/** Matches a chroot after any host of a connect string, but not the slashes of `zk://`. */
const CHROOT = /(?<![:/])\/[^,;]*/g

/** The environment variables that Apache's shell passes to the JVM. They override JAVA_TOOL_OPTIONS and the like. */
export const JVM_FLAG_VARIABLES: readonly string[] = ['CLIENT_JVMFLAGS', 'JVMFLAGS']
/** Environment variables that every JVM reads, so their flags may be meant for another program on the machine. */
export const JAVA_VARIABLES: readonly string[] = ['JAVA_TOOL_OPTIONS', 'JDK_JAVA_OPTIONS', '_JAVA_OPTIONS']

/** The options of every command that reaches a server. */
export const AUTH_AND_TLS_OPTIONS = {
  auth: {
    value: 'LOGIN',
    multiple: true,
    help: "your credentials, such as 'digest user:password' (default: TSKEEPER_AUTH, which other users of the machine cannot see)",
  },
  ca: { value: 'FILE', help: 'use TLS, and verify the servers with this CA certificate (default: TSKEEPER_CA)' },
  cert: { value: 'FILE', help: 'use TLS, and present this certificate, in PEM (default: TSKEEPER_CERT)' },
  key: { value: 'FILE', help: "the certificate's private key, in PEM (default: TSKEEPER_KEY, or else the file of --cert)" },
  'client-configuration': { value: 'FILE', help: 'a properties file with zookeeper.client.secure and zookeeper.ssl.*' },
  'require-tls': { help: 'fail instead of using HTTP, or a session without TLS' },
} as const

const CLIENT_OPTIONS = {
  server: {
    value: 'HOST:PORT,...',
    help: "the client port of a member, or of several (default: TSKEEPER_SERVER, or else this machine's server)",
  },
} as const

const NAMING_OPTIONS = {
  server: {
    value: 'HOST:PORT,...',
    multiple: true,
    help: "the client port of a member. One is enough (default: TSKEEPER_SERVER, or else this machine's server)",
  },
  admin: {
    value: 'HOST:ADMINPORT,...',
    multiple: true,
    help: 'the admin ports of members, if they cannot be found from a client port; https://HOST:PORT for HTTPS, http://HOST:PORT to allow plain text despite TLS settings',
  },
} as const

/** The options of a command that works only at the client port. */
export const SESSION_CONNECT_OPTIONS: typeof CLIENT_OPTIONS & typeof AUTH_AND_TLS_OPTIONS = {
  ...CLIENT_OPTIONS,
  ...AUTH_AND_TLS_OPTIONS,
}
export const ENSEMBLE_CONNECT_OPTIONS: typeof NAMING_OPTIONS & typeof AUTH_AND_TLS_OPTIONS = {
  ...NAMING_OPTIONS,
  ...AUTH_AND_TLS_OPTIONS,
}

export type AuthAndTlsOptionValues = Partial<ParsedOptionValues<typeof AUTH_AND_TLS_OPTIONS>>
export type ConnectOptionValues = Partial<ParsedOptionValues<typeof SESSION_CONNECT_OPTIONS>>
/** The parsed options that select servers, credentials and TLS. Positional addresses are added to `server`. */
export type ConnectTarget = Partial<ParsedOptionValues<typeof ENSEMBLE_CONNECT_OPTIONS>>

/** The advice appended to an error message when the admin server denies access. */
export const PERMISSION_ADVICE = "requires all permissions on the node /: set TSKEEPER_AUTH='digest user:password'"

/** The connect string of `--server`, or else of its variable. An empty variable counts as unset. */
export function explicitConnectString(
  { server }: ConnectOptionValues,
  { variables }: Pick<Environment, 'variables'>,
): string | undefined {
  return server?.trim() ?? (variables[SERVER_ENV_VARIABLE]?.trim() || undefined)
}

/** The assumed number of servers behind `dns-srv://name`. Only the client learns the real number. */
const SERVERS_OF_SERVICE = 5

/** How many servers a connect string names. */
export function serverCount(servers: string): number {
  if (servers.startsWith('dns-srv://')) return SERVERS_OF_SERVICE
  const [hosts = ''] = servers.replaceAll(/\w+:\/\//g, '').split('/')
  return hosts.match(/[^,;\s]+/g)?.length ?? 1
}

/** Puts the connect string's chroot in front of a path. */
export function pathOnServer(connectString: string, path: string): string {
  const chroot = connectString.match(CHROOT)?.[0].trim() ?? '/'
  return chroot === '/' ? path : path === '/' ? chroot : chroot + path
}

export function withoutChroot(connectString: string): string {
  return connectString.replace(CHROOT, '')
}

/**
 * The credentials from `--auth`, or else from TSKEEPER_AUTH; `ip` means none. Strips the trailing CR that a shell leaves when it
 * reads a file with Windows line endings.
 */
export function readAuthArguments(
  options: readonly string[],
  variables: Environment['variables'],
): { readonly logins: readonly string[]; readonly source: string } {
  const texts = options.length > 0 ? options : [variables['TSKEEPER_AUTH'] ?? ''].filter((text) => !/^\r*\n?$/.test(text))
  const logins = texts.map((text) => text.replace(/\r+\n?$/, '')).filter((text) => text !== 'ip')
  return { logins, source: options.length > 0 ? '--auth' : 'TSKEEPER_AUTH' }
}

/** Adds the addresses among a command's operands to `--server`. */
export function connectTargetOf(values: ConnectTarget, addresses: readonly string[]): ConnectTarget {
  return { ...values, server: [...(values.server ?? []), ...addresses] }
}
