// `tskeeper shell` and bin/zkCli.sh: sets up the session and the terminal, and runs one command or reads commands from the input.

import { isatty } from 'node:tty'
import { WITHOUT_PINS_OPTION } from '@tskeeper/client/internal/recipe-hooks'
import { TextError } from '@tskeeper/storage/disk/text-file'
import { CommandError } from '../command/command-error.ts'
import type { Environment } from '../command/environment.ts'
import { withoutSecrets } from '../command/redact-secrets.ts'
import { ShellError } from '../command/shell-error.ts'
import { DEFAULT_CLIENT_ADDRESS, explicitConnectString } from '../connect/options.ts'
import { preflightTls, type SessionTarget } from '../connect/session.ts'
import { ConnectSettings } from '../connect/settings.ts'
import { commandNames, isNonApacheCommand } from './builtins.ts'
import { Shell } from './shell.ts'
import { readShellArguments, type ShellArguments } from './shell-arguments.ts'
import { ShellSession, type ShellSessionOptions } from './shell-session.ts'
import { completeLine, InteractiveTerminal, PlainTerminal, type Terminal, type TerminalOptions } from './terminal.ts'

// Use the descriptors directly. Accessing `process.stdout` or `process.stderr` makes their pipes non-blocking, and synchronous
// writes to a full pipe would then fail.
const STDIN = 0
const STDOUT = 1
const STDERR = 2

const EXIT_INVALID_OPTION = 2

/** The timeout of the request behind tab completion. */
const COMPLETION_TIMEOUT_MS = 2_000

const HELP = `tskeeper shell [-server host:port,...[/path]] [-timeout ms] [-r] [-waitforconnection]
               [-client-configuration file] [--ca file] [--cert file] [--key file] [--require-tls]
               [--auth 'scheme data'] [--json] [--prompt] [command words...]

Runs the command and exits with its exit code. Without a command, reads commands from standard input.

  -server, --server      comma-separated servers, with an optional chroot path (default: TSKEEPER_SERVER, or else this
                         machine's server, which for zkCli.sh is localhost:2181)
  -timeout               the session timeout in milliseconds, or as in 1m30s (default: 30000)
  -r                     allow connecting to a read-only server
  -waitforconnection     wait for a connection before running any command
  -client-configuration  a properties file with zookeeper.client.secure and zookeeper.ssl.*
  --ca                   use TLS, and verify the servers with this CA certificate (default: TSKEEPER_CA)
  --cert, --key          use TLS, and present this certificate with this key, in PEM (default: TSKEEPER_CERT, TSKEEPER_KEY)
  --require-tls          fail instead of connecting without TLS
  --auth                 credentials, such as 'digest user:password'. May be repeated (default: TSKEEPER_AUTH, which other users
                         of the machine cannot see)
  --json                 print results and events as JSON, one value per line. It can also follow an individual command
  --prompt               print the prompt even if the input is not a terminal
`

/** Runs the shell as bin/zkCli.sh, which like Apache's ignores zoo.cfg. */
export function runZkCli(args: readonly string[], environment: Environment): Promise<number> {
  return runShell(args, environment, true)
}

/** Runs the shell and returns its exit code. */
export async function runShell(args: readonly string[], environment: Environment, isZkCli = false): Promise<number> {
  const parsed = readShellArguments(args, isZkCli)
  if (parsed.isHelpWanted) {
    environment.out(HELP)
    return 0
  }
  for (const complaint of parsed.complaints) environment.error(`${complaint}\n`)
  if (parsed.isRefused) return EXIT_INVALID_OPTION
  const settings = new ConnectSettings(parsed.connect, environment)
  try {
    return await new ShellRun(parsed, await shellOptions(parsed, settings, isZkCli), environment, isZkCli).run()
  } catch (error) {
    if (!(error instanceof ShellError || error instanceof TextError)) throw error
    const isVariableWrong =
      error.code === 'BAD_ARGUMENTS' &&
      parsed.connect.server === undefined &&
      explicitConnectString({}, environment) !== undefined
    environment.error(`${isVariableWrong ? 'TSKEEPER_SERVER must look like zk1:2181,zk2:2181. ' : ''}${error.message}\n`)
    return error instanceof ShellError ? error.exitCode : 1
  }
}

type Connection = Pick<ShellSessionOptions, 'servers' | 'client' | 'settle'>

async function shellOptions(parsed: ShellArguments, settings: ConnectSettings, isZkCli: boolean): Promise<Connection> {
  const servers = isZkCli
    ? (explicitConnectString(parsed.connect, settings.environment) ?? DEFAULT_CLIENT_ADDRESS)
    : await settings.servers()
  const session = await settings.session()
  const client = {
    ...session.options,
    sessionTimeoutMs: parsed.sessionTimeoutMs,
    readOnly: parsed.isReadOnlyAllowed,
    ...(isZkCli && { [WITHOUT_PINS_OPTION]: true }),
  }
  // Skip the TLS preflight if only Apache's settings are used, so that its script starts and fails as with Apache's shell.
  if (isZkCli && !settings.asksForTls) return { servers, client }
  const settle = (target: SessionTarget): Promise<SessionTarget> =>
    preflightTls(target).catch((cause: unknown) => {
      throw cause instanceof CommandError ? new ShellError(cause.message, { code: 'CONNECTION_LOSS', cause }) : cause
    })
  return { servers, client, settle }
}

/** One run of the program, from its first line of output to its exit code. */
class ShellRun {
  private readonly parsed: ShellArguments
  private readonly session: ShellSession
  private readonly terminal: Terminal
  private readonly shell: Shell
  /** Whether stdout has only the command's result. That holds for our extra commands, whose output may be saved and read back. */
  private readonly hasPlainOutput: boolean

  constructor(parsed: ShellArguments, connection: Connection, environment: Environment, isZkCli: boolean) {
    this.parsed = parsed
    const isAlone = parsed.command !== null
    this.hasPlainOutput = isAlone && isNonApacheCommand(parsed.command)
    const isPersonHere = !isAlone && isatty(STDIN) && isatty(STDOUT)
    // A dumb terminal gets the prompt, but no line editing.
    const isInteractive = isPersonHere && environment.variables['TERM'] !== 'dumb'
    this.session = new ShellSession({
      ...connection,
      connectionWaitMs: parsed.sessionTimeoutMs,
      onEvent: (event) => this.shell.showEvent(event),
      onChange: () => this.terminal.refreshPrompt(),
    })
    const options: TerminalOptions = {
      environment,
      prompt: () => this.shell.prompt(),
      complete: (line) => completeLine(line, { commandNames: commandNames(), children: (path) => this.children(path) }),
      onInterrupt: () => this.shell.interrupt(),
    }
    this.terminal = isInteractive
      ? new InteractiveTerminal(options, { input: process.stdin, output: process.stdout, isErrorHere: isatty(STDERR) })
      : new PlainTerminal(options, (parsed.hasPrompt || isPersonHere) && !isAlone)
    this.shell = new Shell({
      session: this.session,
      output: this.terminal,
      environment,
      isJson: parsed.isJson,
      hasColour: isInteractive && hasColours(environment.variables),
      isInteractive: isatty(STDERR),
      isSingleCommand: isAlone,
      isScript: !isAlone && !isatty(STDIN),
      isStrict: !isZkCli,
      hasPlainOutput: this.hasPlainOutput,
    })
  }

  async run(): Promise<number> {
    const { command, waitsForConnection, isJson } = this.parsed
    const banner = `Connecting to ${withoutSecrets(this.session.servers)}\n`
    if (this.hasPlainOutput && !isJson) this.terminal.error(banner)
    else if (!isJson) this.terminal.out(banner)
    try {
      await this.session.open()
      if (waitsForConnection) await this.session.waitForConnection(new AbortController().signal)
      return await (command === null ? this.converse() : this.runAlone(command))
    } finally {
      // Suppress the Closed event that closing the session causes here. The shell prints that event only for `quit`.
      this.shell.printsWatches = false
      await this.session.close()
      this.terminal.close()
    }
  }

  /** Reads and runs lines until the end of the input or `quit`. */
  private async converse(): Promise<number> {
    if (!this.parsed.isJson)
      this.terminal.out(`Welcome to ZooKeeper!\nJLine support is ${isatty(STDIN) ? 'enabled' : 'disabled'}\n`)
    const skipped: number[] = []
    for (let number = 1; !this.shell.isOver; number++) {
      const line = await this.terminal.nextLine()
      if (line === null) break
      const wasUnderstood = await this.shell.enter(line)
      if (!wasUnderstood && !isatty(STDIN) && !this.parsed.isJson) skipped.push(number)
    }
    if (skipped.length > 0)
      this.terminal.error(`Lines of the input that were not understood, and skipped: ${skipped.join(', ')}\n`)
    // Exit with an error if a script's line was refused for extra arguments. Apache's shell would have run that line, so the
    // script's author expects its write to have happened.
    const hasLostWrite = this.shell.hasRefusedWords && !isatty(STDIN)
    return this.shell.exitCode || Number(hasLostWrite || this.terminal.isLost === true)
  }

  private async runAlone(command: readonly string[]): Promise<number> {
    const interrupt = (): void => this.shell.interrupt()
    process.once('SIGINT', interrupt)
    const exitCode = await this.shell.run(command)
    process.off('SIGINT', interrupt)
    return exitCode
  }

  private async children(path: string): Promise<readonly string[]> {
    if (!this.session.isAlive) return []
    return this.session.client.children(path, { deadlineMs: COMPLETION_TIMEOUT_MS })
  }
}

/** Colours are on unless NO_COLOR is set (see no-color.org) or the terminal is dumb. */
export function hasColours(variables: Environment['variables']): boolean {
  const { NO_COLOR: no, TERM: term } = variables
  return (no === undefined || no === '') && term !== 'dumb'
}
