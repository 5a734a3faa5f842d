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
  /** Errors in the arguments. They are printed, but do not stop the shell. */
  readonly complaints: readonly string[]
}

const DEFAULT_SESSION_TIMEOUT_MS = 30_000

const flags: ReadonlySet<string> = new Set(['-r', '-waitforconnection', '--json', '--prompt', '--help'])
/** Matches the connection options with one or two dashes. Ignoring a TLS option could send credentials in plain text. */
const SHARED = new RegExp(`^--?(server|${Object.keys(AUTH_AND_TLS_OPTIONS).join('|')})(?:=(.*))?$`, 's')

/** Unknown options are ignored, as in Apache's shell. */
export function readShellArguments(args: readonly string[]): ShellArguments {
  const values = new Map<string, string>()
  const shared: Record<string, string | boolean> = {}
  const auth: string[] = []
  const complaints: string[] = []
  let at = 0
  for (; args[at]?.startsWith('-'); at++) {
    const word = args[at] ?? ''
    const [, name, attached] = SHARED.exec(word) ?? []
    if (flags.has(word)) values.set(word, '')
    else if (name === 'require-tls') shared[name] ||= attached !== 'false'
    else if (name !== undefined || word === '-timeout') {
      const value = attached ?? args[++at]
      if (value === undefined) complaints.push(`Error: no argument found for option ${word}`)
      else if (name === undefined) values.set(word, value)
      else if (name === 'auth') auth.push(value)
      else shared[name] = value
    } else if (/^-D|tls|ssl|sasl|secur|cert|key|auth|config|^--?ca/i.test(word))
      complaints.push(`Warning: the option ${withoutSecrets(word).split('=')[0]} has no effect. See tskeeper shell --help`)
  }
  const timeout = values.get('-timeout')
  const timeoutMs = Math.ceil(readDuration(timeout ?? '', 1) ?? Number.NaN)
  const hasTimeout = timeoutMs < 1e9
  if (timeout !== undefined && !hasTimeout) complaints.push(`Error: -timeout must be a number of milliseconds, not ${timeout}`)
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
  }
}
