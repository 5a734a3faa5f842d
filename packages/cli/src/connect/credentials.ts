import { type ClientOptions, digestMd5 } from '@tskeeper/client'
import type { Environment } from '../command/environment.ts'
import { refuseInvalidUtf8, ShellError } from '../command/shell-error.ts'
import { readAuthArguments } from './options.ts'

/** Returns the logins from the command line, or else from the environment. Throws if one is malformed. */
export function readCredentials(
  texts: readonly string[],
  variables: Environment['variables'],
): Pick<ClientOptions, 'auth' | 'sasl'> {
  const { logins: given, source } = readAuthArguments(texts, variables)
  const logins = given.flatMap(splitLogins).map((text) => readOne(text, source))
  const auth = logins.filter(({ scheme }) => scheme !== 'sasl')
  const [sasl, ...others] = logins.filter(({ scheme }) => scheme === 'sasl')
  if (others.length > 0) throw new ShellError(`${source} has ${others.length + 1} logins with sasl; a session can have one`)
  if (sasl === undefined) return { auth }
  const colon = sasl.auth.indexOf(':')
  return { auth, sasl: digestMd5(sasl.auth.slice(0, colon), sasl.auth.slice(colon + 1)) }
}

/** One value may hold both a `sasl` and a `digest` login, as for the admin port. Any other space is part of a password. */
function splitLogins(text: string): string[] {
  return (/^(sasl \S+) (digest \S+)$/.exec(text) ?? /^(digest \S+) (sasl \S+)$/.exec(text))?.slice(1) ?? [text]
}

function readOne(text: string, source: string): { readonly scheme: string; readonly auth: string } {
  // Also accept a colon after the scheme, because ACLs are written that way.
  const match = /^([^\s:]+)[\s:](.+)$/s.exec(text)
  const [, scheme = '', auth = ''] = match ?? []
  const isComplete = match !== null && (!['digest', 'sasl'].includes(scheme) || /^[^:]+:./s.test(auth))
  refuseInvalidUtf8(text, source)
  // The message omits the text, which may contain a password.
  if (!isComplete) throw new ShellError(`${source} must be a scheme and its data, as in 'digest user:password'`)
  return { scheme, auth }
}
