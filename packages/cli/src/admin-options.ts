// The options that name servers and a login. Every command that asks a running server shares them.

import type { Environment } from './environment.ts'

/** Holds a connect string. */
export const SERVER_VARIABLE = 'TSKEEPER_SERVER'
export const DEFAULT_CLIENT_ADDRESS = 'localhost:2181'
/** Matches a chroot after any host of a connect string, but not the slashes of `zk://`. */
const CHROOT = /(?<![:/])\/[^,;]*/g

export const SERVER_OPTIONS = {
  server: {
    value: 'HOST:PORT,...',
    multiple: true,
    help: "the client port of a member. One is enough (default: TSKEEPER_SERVER, or else this machine's server)",
  },
  admin: {
    value: 'HOST:ADMINPORT,...',
    multiple: true,
    help: 'the admin ports of members, if they cannot be found from a client port; https://HOST:PORT for HTTPS',
  },
  auth: {
    value: 'LOGIN',
    help: "your login, such as 'digest user:password' (default: TSKEEPER_AUTH, which other users of the machine cannot see)",
  },
} as const

/** The end of the message for a caller whom the admin server has refused. */
export const RIGHTS_ADVICE = "requires all permissions on the node /: set TSKEEPER_AUTH='digest user:password'"

/** An empty variable counts as unset. */
export function serverVariable({ variables }: Pick<Environment, 'variables'>): string | undefined {
  return variables[SERVER_VARIABLE]?.trim() || undefined
}

/** Puts the connect string's chroot in front of a path. */
export function pathOnServer(connectString: string, path: string): string {
  const chroot = connectString.match(CHROOT)?.[0].trim() ?? '/'
  return chroot === '/' ? path : path === '/' ? chroot : chroot + path
}

export function withoutChroot(connectString: string): string {
  return connectString.replace(CHROOT, '')
}

/** Without a login, the server judges the caller by its IP address. */
export function authorizationOf({ auth }: { readonly auth?: string | undefined }, { variables }: Environment): string {
  return auth ?? variables['TSKEEPER_AUTH'] ?? 'ip'
}

/** The values of `SERVER_OPTIONS`. A bare address counts as `server`. */
export interface Target {
  readonly server?: readonly string[] | undefined
  readonly admin?: readonly string[] | undefined
  readonly auth?: string | undefined
}

/** Adds the addresses among a command's operands to `--server`. */
export function targetOf(values: Target, addresses: readonly string[]): Target {
  return { ...values, server: [...(values.server ?? []), ...addresses] }
}
