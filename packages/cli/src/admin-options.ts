// The options of the commands that an administrator sends to the admin server: where it is, and the login.

import { adminAddress } from './admin-client.ts'
import { listItems } from './command-line.ts'
import type { Environment } from './environment.ts'

export interface AdminTarget {
  /** The URLs of the admin servers, including the command prefix. */
  readonly servers: readonly URL[]
  /** The value of the `Authorization` header. */
  readonly authorization: string
}

const DEFAULT_SERVER = 'localhost:8080'

export const ADMIN_OPTIONS: {
  readonly admin: { readonly value: string; readonly multiple: true; readonly help: string }
  readonly server: { readonly value: string; readonly multiple: true; readonly help: null }
  readonly auth: { readonly value: string; readonly help: string }
} = {
  admin: {
    value: 'HOST:ADMINPORT,...',
    multiple: true,
    help:
      `the admin ports of members; https://HOST:PORT for HTTPS (default: ${DEFAULT_SERVER}). One is enough. ` +
      '--server is another name of this option',
  },
  server: { value: 'HOST:ADMINPORT,...', multiple: true, help: null },
  auth: {
    value: 'LOGIN',
    help:
      "your login, such as 'digest user:password' (default: TSKEEPER_AUTH, which other users of the machine cannot see). " +
      'Without a login, the ACL of / must give your IP address all permissions',
  },
}

/** The end of the message for a caller whom the admin server has refused. */
export const RIGHTS_ADVICE = "requires all permissions on the node /: set TSKEEPER_AUTH='digest user:password'"

/** Also accepts the shell's spelling of `--server`, with one dash. */
export function withLongOptions(args: readonly string[]): string[] {
  return args.map((word) => (word === '-server' ? '--server' : word))
}

interface AdminValues {
  readonly admin?: readonly string[] | undefined
  readonly server?: readonly string[] | undefined
  readonly auth?: string | undefined
}

/** Throws a `CommandError` for an invalid address. */
export function adminTarget({ admin, server, auth }: AdminValues, { variables }: Environment): AdminTarget {
  const named = [...(admin ?? []), ...(server ?? [])]
  const option = server === undefined ? '--admin' : '--server'
  return {
    servers: listItems(named.length > 0 ? named : [DEFAULT_SERVER]).map((text) => adminAddress(text, option)),
    authorization: auth ?? variables['TSKEEPER_AUTH'] ?? 'ip',
  }
}
