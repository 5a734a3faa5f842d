import { resolve } from 'node:path'
import { CommandError } from '../command/command-error.ts'
import { readCommandLine } from '../command/command-line.ts'
import type { Environment } from '../command/environment.ts'

export interface EnsembleArguments {
  readonly servers: number
  readonly observers: number
  /** Null for a temporary directory. */
  readonly directory: string | null
  readonly basePort: number
}

const DEFAULT_SERVERS = 3
const DEFAULT_BASE_PORT = 2181

const SYNTAX = {
  command: 'tskeeper ensemble',
  description: 'Runs an ensemble on this machine until Ctrl-C.',
  options: {
    servers: { value: 'N', help: `the number of voting members (default: ${DEFAULT_SERVERS})` },
    observers: { value: 'N', help: 'the number of observers, which serve clients but do not vote (default: 0)' },
    dir: {
      value: 'DIRECTORY',
      help: 'the directory for data, configuration and logs (default: a temporary directory that is removed on exit)',
    },
    'base-port': {
      value: 'PORT',
      help:
        `the client port of the first member (default: ${DEFAULT_BASE_PORT}). The other members use the following ports. ` +
        "A member's quorum and election ports are its client port plus 707 and 1707",
    },
  },
} as const

/** Returns null after printing the help. Throws a `CommandError` for invalid arguments. */
export function readEnsembleArguments(args: readonly string[], environment: Environment): EnsembleArguments | null {
  const values = readCommandLine(SYNTAX, args, environment)?.values
  if (values === undefined) return null
  return {
    servers: integerOption('--servers', values.servers, DEFAULT_SERVERS),
    observers: integerOption('--observers', values.observers, 0),
    directory: values.dir === undefined ? null : resolve(environment.workingDirectory, values.dir),
    basePort: integerOption('--base-port', values['base-port'], DEFAULT_BASE_PORT),
  }
}

function integerOption(name: string, text: string | undefined, otherwise: number): number {
  if (text === undefined) return otherwise
  if (!/^\d{1,6}$/.test(text)) throw new CommandError(`${name} must be a whole number, not ${text}`)
  return Number(text)
}
