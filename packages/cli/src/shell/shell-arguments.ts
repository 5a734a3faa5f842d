// Parses the arguments of `zkCli.sh`: options, optionally followed by one command.

import { readDuration } from '@tskeeper/server/internal/offline/time-format'
import { withoutSecrets } from '../command/redact-secrets.ts'
import { AUTH_AND_TLS_OPTIONS, type ConnectOptionValues } from '../connect/options.ts'

/** How the shell was called. */
export interface ShellArguments {
  /** The connection options (servers, TLS and credentials), which the shell shares with the other commands. */
  readonly connect: ConnectOptionValues
  readonly sessionTimeoutMs: number
  /** Whether the client may connect to a read-only server. */
  readonly isReadOnlyAllowed: boolean
  readonly waitsForConnection: boolean
  readonly isJson: boolean
  /** Whether to print the prompt even if the input is not a terminal. */
  readonly hasPrompt: boolean
  readonly isHelpWanted: boolean
  /** The single command to run, or null to read commands from the input. */
  readonly command: readonly string[] | null
  /** Errors in the arguments. */
  readonly complaints: readonly string[]
  /** Whether the shell must not start, because an ignored option could have been a safeguard, such as `--dry-run`. */
  readonly isRefused: boolean
}

const DEFAULT_SESSION_TIMEOUT_MS = 30_000

const flags: ReadonlySet<string> = new Set(['-r', '-waitforconnection', '--json', '--prompt', '--help', '--'])
/** Matches the connection options with one or two dashes. Ignoring a TLS option could send credentials in plain text. */
const SHARED = new RegExp(`^--?(server|${Object.keys(AUTH_AND_TLS_OPTIONS).join('|')})(?:=(.*))?$`, 's')
const LIKE_TLS = /tls|ssl|secure|cert|^--?ca/i

/**
 * With `isZkCli`, an unknown or invalid option with one dash, unless it asks for TLS, does not stop the shell, as it does not stop
 * Apache's.
 */
export function readShellArguments(args: readonly string[], isZkCli = false): ShellArguments {
  const values = new Map<string, string>()
  const shared: Record<string, string | boolean> = {}
  const auth: string[] = []
  const complaints: string[] = []
  let isRefused = false
  const complain = (option: string, complaint: string): void => {
    complaints.push(complaint)
    isRefused ||= !isZkCli || option.startsWith('--')
  }
  let at = 0
  for (; args[at]?.startsWith('-'); at++) {
    const word = args[at] ?? ''
    const [, name, attached] = SHARED.exec(word) ?? []
    const [shown = ''] = withoutSecrets(word).split('=')
    if (flags.has(word)) values.set(word, '')
    else if (name === 'require-tls') shared[name] ||= attached !== 'false'
    else if (name !== undefined || word === '-timeout') {
      const value = attached ?? args[++at]
      if (value === undefined) complain(word, `Error: no argument found for option ${word}`)
      else if (name === undefined) values.set(word, value)
      else if (name === 'auth') auth.push(value)
      else shared[name] = value
    } else if (LIKE_TLS.test(shown)) {
      complaints.push(
        `Error: there is no option ${shown}, so nothing was run. For TLS, pass --require-tls, --ca or -client-configuration`,
      )
      isRefused = true
    } else if (!isZkCli || word.startsWith('--'))
      complain(word, `Error: there is no option ${shown}, so nothing was run. See tskeeper shell --help`)
    else if (/^-D|sasl|secur|key|auth|config/i.test(word))
      complaints.push(`Warning: the option ${shown} has no effect. See tskeeper shell --help`)
  }
  const timeout = values.get('-timeout')
  const timeoutMs = Math.ceil(readDuration(timeout ?? '', 1) ?? Number.NaN)
  const hasTimeout = timeoutMs < 1e9
  if (timeout !== undefined && !hasTimeout)
    complain('-timeout', `Error: -timeout must be a number of milliseconds, not ${timeout}`)
  return {
    connect: { ...shared, auth },
    sessionTimeoutMs: hasTimeout ? timeoutMs : DEFAULT_SESSION_TIMEOUT_MS,
    isReadOnlyAllowed: values.has('-r'),
    waitsForConnection: values.has('-waitforconnection'),
    isJson: values.has('--json'),
    hasPrompt: values.has('--prompt'),
    isHelpWanted: values.has('--help'),
    command: at < args.length ? args.slice(at) : null,
    complaints,
    isRefused,
  }
}
