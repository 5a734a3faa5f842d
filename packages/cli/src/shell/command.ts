// The interface of a shell command: its options, and a function that returns a `CommandResult`. The shell prints the result as text or
// as JSON.

import type { AuthCredentials, OperationOptions, WatchFn, ZooKeeper } from '@tskeeper/client'
import { validatePath } from '@tskeeper/protocol'
import { parseJavaInteger } from '@tskeeper/protocol/basics'
import type { Environment } from '../command/environment.ts'
import type { OptionSpec, ParsedArguments } from '../command/option-parser.ts'
import { ShellError } from '../command/shell-error.ts'
import type { ReadOnlyTreeClient } from '../subtree/read-only-tree-client.ts'
import type { JsonValue } from '../text/json-values.ts'
import type { ColourizeFn } from './terminal.ts'

/** The result of a command. */
export interface CommandResult {
  /** Lines for stdout. */
  readonly out?: readonly string[]
  /** Lines for stderr. Apache's shell also prints some success messages there. */
  readonly err?: readonly string[]
  /** The result for `--json`. */
  readonly json: JsonValue
  /** Defaults to 0. */
  readonly exitCode?: number
}

/** The context of a read-only command. */
export interface ReadCommandContext {
  readonly client: ReadOnlyTreeClient
  /** Pass this to every client operation, so that Ctrl-C cancels it. */
  readonly operation: OperationOptions
  readonly signal: AbortSignal
  /** The callback for all watches that commands set. It prints the event. */
  readonly watcher: WatchFn
  readonly isJson: boolean
  /** Whether the command was given on the command line, so that it may read standard input. */
  readonly isSingleCommand: boolean
  readonly hasColour: boolean
  readonly environment: Environment
  /** Prints a line on stdout immediately, while the command is still running. */
  print(line: string, paint?: ColourizeFn): void
  /** Writes data to stdout unchanged. Absent on a terminal, and in the shell, whose output has Apache's form. */
  readonly printBytes?: Environment['outBytes']
  /** Prints a warning on stderr immediately, even with `--json`. */
  warn(line: string): void
}

/** The context of a command that needs a session, but nothing else of the shell. */
export interface SessionCommandContext extends ReadCommandContext {
  readonly client: ZooKeeper
}

/** The context of any command. */
export interface CommandContext extends SessionCommandContext {
  /** The session's connect string. */
  readonly servers: string
  /** Adds an identity to the session. */
  addAuth(credentials: AuthCredentials): Promise<void>
  /** Connects to another ensemble with the same identities. The client is closed when the command ends. */
  connectTo(connectString: string): Promise<ZooKeeper>
}

/** Runs a command. */
export type ShellCommandHandler = (call: CommandInvocation, context: CommandContext) => Promise<CommandResult>

/** A row of the table of commands. */
export interface ShellCommand {
  readonly name: string
  /** The arguments, as shown in the usage text. */
  readonly synopsis: string
  /** The description for `help <command>`. */
  readonly purpose: string
  readonly options: readonly OptionSpec[]
  /** With fewer arguments than this, the shell prints the usage instead of running the command. */
  readonly wordsMin: number
  readonly wordsMax?: number
  /** The position of an optional free-text argument, where `#` does not necessarily start a comment. */
  readonly textWord?: number
  /** The free-text argument is required unless this option is given. */
  readonly textOption?: string
  /** Validates the arguments before any request is sent, and throws if they are invalid. */
  readonly check?: (call: CommandInvocation) => void
  /** Whether the usage line is followed by the table of options. */
  readonly hasOptionTable?: boolean
  /** Apache's shell lacks this command, so it is omitted from the usage text that scripts compare. */
  readonly isExtra?: boolean
  /** Its failure ends a script, whose next line could delete nodes that were not saved, or those of the wrong server. */
  readonly isSafeguard?: boolean
  readonly run: ShellCommandHandler
}

/** A command that also works on a past tree. */
export interface ReadCommand extends ShellCommand {
  readonly run: (call: CommandInvocation, context: ReadCommandContext) => Promise<CommandResult>
}

/** A command that also works without the shell. */
export interface SessionCommand extends ShellCommand {
  readonly run: (call: CommandInvocation, context: SessionCommandContext) => Promise<CommandResult>
}

export const LOGIN_ADVICE = "To log in, set TSKEEPER_AUTH='digest user:password'"

/** The context of a command that runs without the shell, as in `tskeeper get`. */
export function oneShotContext<Client extends ReadOnlyTreeClient>(
  client: Client,
  isJson: boolean,
  print: (line: string) => void,
  environment: Environment,
): ReadCommandContext & { readonly client: Client } {
  const { signal } = new AbortController()
  const warn = (line: string): void => environment.error(`${line}\n`)
  return {
    client,
    operation: { signal },
    signal,
    watcher: () => undefined,
    isJson,
    isSingleCommand: true,
    hasColour: false,
    environment,
    print,
    printBytes: environment.outBytes,
    warn,
  }
}

/** A command with its parsed arguments and options. */
export class CommandInvocation {
  readonly command: ShellCommand
  readonly words: readonly string[]
  private readonly options: ReadonlyMap<string, string>

  constructor(command: ShellCommand, parsed: ParsedArguments) {
    this.command = command
    this.words = parsed.words
    this.options = parsed.options
  }

  /** The first argument, without validation. */
  get rawPath(): string {
    return this.words[0] ?? ''
  }

  /** The first argument. Throws unless it is a valid path. */
  get path(): string {
    return requireValidPath(this.rawPath)
  }

  has(option: string): boolean {
    return this.options.has(option)
  }

  value(option: string): string | null {
    return this.options.get(option) ?? null
  }

  /** The option's value as a 32-bit integer, or null if it is absent. Throws the usage error for other values. */
  int(option: string): number | null {
    const text = this.value(option)
    return text === null ? null : this.intOf(text)
  }

  /** Parses a 32-bit integer. Throws the usage error for other text. */
  intOf(text: string): number {
    const value = parseJavaInteger(text)
    if (value === null) throw this.usage()
    return value
  }

  /** The error for invalid arguments. Its message is the usage text. */
  usage(): ShellError {
    return new ShellError(usageLines(this.command).join('\n'))
  }
}

/** The usage line, followed by the table of options if the command has one. */
export function usageLines(command: ShellCommand): string[] {
  const line = `${command.name} ${command.synopsis}`
  if (command.hasOptionTable !== true) return [line]
  return [line, ...optionHelpLines(command.options.filter((option) => option.isExtra !== true))]
}

/** The table of options, in alphabetical order. */
export function optionHelpLines(options: readonly OptionSpec[]): string[] {
  const names = options.map((option) => `-${option.name}${option.value === undefined ? '' : ' <arg>'}`)
  const width = Math.max(0, ...names.map((name) => name.length))
  return options
    .map((option, index) => ` ${(names[index] ?? '').padEnd(width)}   ${option.help}`)
    .sort((left, right) => (left.toLowerCase() < right.toLowerCase() ? -1 : 1))
}

/** Returns the path, or throws if it is invalid. */
export function requireValidPath(path: string): string {
  const problem = validatePath(path)
  if (problem !== null) throw new ShellError(problem, { code: 'BAD_ARGUMENTS', path })
  return path
}

/** Formats the items as `[a, b]`. */
export function bracketedListText(items: readonly string[]): string {
  return `[${items.join(', ')}]`
}
