// `tskeeper create`, `set`, `delete` and `watch`: the shell's commands with nothing but their result on stdout, and with an exit
// code for each kind of failure.

import { isZooKeeperError, type ZooKeeper } from '@tskeeper/client'
import { CommandError } from '../command/command-error.ts'
import { readCommandLine } from '../command/command-line.ts'
import type { Environment } from '../command/environment.ts'
import { parseOptions } from '../command/option-parser.ts'
import { refuseInvalidUtf8, ShellError } from '../command/shell-error.ts'
import { requireReachableServer } from '../connect/four-letter-client.ts'
import { SESSION_CONNECT_OPTIONS } from '../connect/options.ts'
import { openSession } from '../connect/session.ts'
import { ConnectSettings } from '../connect/settings.ts'
import { parseAclArgument } from '../text/acl-text.ts'
import { toShellError } from '../text/error-text.ts'
import {
  CommandInvocation,
  LOGIN_ADVICE,
  oneShotContext,
  optionHelpLines,
  requireValidPath,
  type SessionCommand,
} from './command.ts'
import { createCommand } from './commands/create.ts'
import { watchCommand } from './commands/watch-view.ts'
import { deleteCommand, setCommand } from './commands/write.ts'
import { DATA_FILE_OPTION, STANDARD_INPUT } from './input.ts'

type Name = 'create' | 'set' | 'delete' | 'watch'

const COMMANDS: Readonly<Record<Name, SessionCommand>> = {
  // `-e` is not offered, because an ephemeral node would be deleted as soon as the command exits.
  create: {
    ...createCommand,
    synopsis: '[-s] [-c] [-t ttl] [-p] path [data|-] [acl]',
    purpose: `${createCommand.purpose} Prints the path. With - as the data, reads standard input.`,
    options: createCommand.options.filter(({ name }) => name !== 'e'),
  },
  set: {
    ...setCommand,
    synopsis: '[-s] [-v version] [-b] path data|-',
    purpose: 'Sets the data of a node. With - as the data, reads standard input.',
  },
  delete: { ...deleteCommand, wordsMax: 1 },
  watch: {
    ...watchCommand,
    synopsis: `${watchCommand.synopsis} [[-missing] -- command...]`,
    options: [
      ...watchCommand.options,
      { name: 'missing', help: 'also runs the command while the node does not exist, with empty input' },
    ],
    purpose: `${watchCommand.purpose}
To run a command instead, put it last, after two dashes. It runs at the start and after changes, one run at a time, and always with the latest state. Its standard input is the data, or with -R or --json one line of JSON for each node. It does not run while the node is missing, except with -missing: TSKEEPER_WATCH_EXISTS is then false instead of true. With -n, the exit code is that of the last run.`,
    run: async (call, context) =>
      call.words.length > 1
        ? (await import('./commands/watch-exec.ts')).watchAndRun(call, context)
        : watchCommand.run(call, context),
  },
}

const OPTIONS = {
  json: { help: 'print the result or the error as JSON' },
  ...SESSION_CONNECT_OPTIONS,
  server: { ...SESSION_CONNECT_OPTIONS.server, help: "client ports (default: TSKEEPER_SERVER, or else this machine's server)" },
} as const

const EXIT_CODES: Readonly<Record<string, number>> = {
  USAGE: 2,
  BAD_ARGUMENTS: 2,
  BAD_ENCODING: 2,
  INVALID_ACL: 2,
  NO_NODE: 3,
  NODE_EXISTS: 4,
  NOT_EMPTY: 4,
  BAD_VERSION: 5,
  NO_AUTH: 6,
  AUTH_FAILED: 6,
  NO_SESSION: 75,
}
const EXIT_UNKNOWN_OUTCOME = 76
const EXIT_HELP =
  'Exit code: 2 for invalid arguments, 3 if the node or its parent is missing, 4 if it exists or has children, 5 for a version mismatch, 6 if permission is denied, 75 if there is no session, 76 if the change may have been made, 1 for other errors.'
/** Without `-`, the input may belong to an enclosing loop or script, so `create` never looks at it. */
const NO_DATA_NOTICE = "The node has no data. After the path, add - to read standard input, or '' to omit this notice\n"

export async function runOneShotCommand(name: Name, args: readonly string[], environment: Environment): Promise<number> {
  const command = COMMANDS[name]
  const description = [command.purpose, ...optionHelpLines(command.options).map((line) => ` ${line}`), EXIT_HELP].join('\n')
  const syntax = { command: `tskeeper ${name}`, operands: command.synopsis, description, options: OPTIONS }
  const isJson = args.slice(0, args.includes('--') ? args.indexOf('--') : undefined).includes('--json')
  let path: string | null = null
  try {
    const given = readCommandLine({ ...syntax, hasLongOptionsOnly: true }, args, environment)
    if (given === null) return 0
    const call = callOf(command, given.positionals)
    path = call.rawPath
    await using client = await connect(new ConnectSettings(given.values, environment))
    const print = (line: string): void => environment.out(`${line}\n`)
    const { out = [], json, exitCode = 0 } = await command.run(call, oneShotContext(client, isJson, print, environment))
    const lines = isJson
      ? json === null
        ? []
        : [JSON.stringify(json)]
      : name === 'create'
        ? [(json as { path: string }).path]
        : out
    lines.forEach(print)
    if (name === 'create' && call.words.length === 1 && !call.has(DATA_FILE_OPTION.name)) environment.error(NO_DATA_NOTICE)
    return exitCode
  } catch (error) {
    return report(error instanceof CommandError ? new ShellError(error.message) : toShellError(error, path), isJson, environment)
  }
}

function callOf(command: SessionCommand, args: readonly string[]): CommandInvocation {
  const parsed = parse(command, args)
  const words = [...parsed.words]
  const options = new Map(parsed.options)
  // In `watch PATH -- PROGRAM...`, all arguments after `--` form the program to run.
  const program = command.name === 'watch' && args.includes('--') ? args.slice(args.indexOf('--') + 1) : []
  const count = program.length === words.length - 1 && program[0] !== '' ? 1 : words.length
  if (count < words.length) for (const word of program) refuseInvalidUtf8(word, 'The command')
  if (count < command.wordsMin || count > (command.wordsMax ?? count))
    throw new ShellError(`Usage: tskeeper ${command.name} ${command.synopsis}`)
  if (command.options.includes(DATA_FILE_OPTION) && !options.has(DATA_FILE_OPTION.name)) {
    if (words.length === 1 && command.name === 'set')
      throw new ShellError(
        "The data is missing, so nothing was changed. After the path, add - to read standard input, or '' for empty data",
      )
    // After `--` a dash is data, so that a script can pass any value.
    if (words[1] === STANDARD_INPUT && !args.includes('--')) {
      words.splice(1, 1)
      options.set(DATA_FILE_OPTION.name, STANDARD_INPUT)
    }
  }
  if (command.name === 'create' && words[2] !== undefined && parseAclArgument(words[2]).acl.length === 0)
    throw new ShellError(`${words[2]} is not an ACL such as world:anyone:cdrwa. Data with spaces needs quotes`, {
      code: 'INVALID_ACL',
    })
  const call = new CommandInvocation(command, { words, options })
  requireValidPath(command.name === 'create' && call.has('s') ? `${call.rawPath}1` : call.rawPath)
  command.check?.(call)
  return call
}

/** Parses the options. Errors omit the Java exception name, which only scripts for Apache's shell expect. */
function parse(command: SessionCommand, args: readonly string[]): ReturnType<typeof parseOptions> {
  try {
    return parseOptions(args, command.options)
  } catch (error) {
    const problem = toShellError(error, null).message.replace(/^\S+Exception: /, '')
    throw new ShellError(`${problem}. Data that starts with a dash goes after --. See tskeeper ${command.name} --help`)
  }
}

async function connect(settings: ConnectSettings): Promise<ZooKeeper> {
  // Resolve the settings outside the `try`, because invalid settings have their own exit codes.
  const [servers] = await Promise.all([settings.servers(), settings.session()])
  try {
    await requireReachableServer(servers)
    // `renewSession` lets `watch` survive an outage.
    return await openSession(settings, servers, { renewSession: true })
  } catch (error) {
    throw error instanceof CommandError ? new ShellError(error.message, { code: 'NO_SESSION' }) : error
  }
}

function report({ code, message, path, hint, remedy, cause }: ShellError, isJson: boolean, environment: Environment): number {
  const advice = remedy ?? (code === 'NO_AUTH' && !environment.variables['TSKEEPER_AUTH'] ? LOGIN_ADVICE : hint)
  environment.error(`${message}\n${advice === null ? '' : `${advice}\n`}`)
  if (isJson) environment.out(`${JSON.stringify({ error: { code, message, path } })}\n`)
  return isZooKeeperError(cause) && cause.mayHaveBeenApplied ? EXIT_UNKNOWN_OUTCOME : (EXIT_CODES[code] ?? 1)
}
