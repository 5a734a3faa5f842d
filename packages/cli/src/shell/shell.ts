// Runs command lines: finds the command, parses its arguments, waits for a connection, and prints the result.

import { setMaxListeners } from 'node:events'
import { isMisspelling } from '@tskeeper/protocol/basics'
import { EXIT_COMMAND_NOT_FOUND } from '../command/command-error.ts'
import type { Environment } from '../command/environment.ts'
import { parseOptions } from '../command/option-parser.ts'
import { ShellError } from '../command/shell-error.ts'
import { toShellError } from '../text/error-text.ts'
import type { JsonValue } from '../text/json-values.ts'
import { SuperfluousWordsError, VoidedAclError } from './argument-count.ts'
import { type Builtin, builtins, nonApacheCommandsText, type ShellControl, usageText } from './builtins.ts'
import { type CommandContext, CommandInvocation, type CommandResult, type ShellCommand } from './command.ts'
import { olderSpellings, serverCommands } from './command-table.ts'
import { CommandHistory } from './history.ts'
import { type DisplayedEvent, type ShellSession, watchedEventText } from './shell-session.ts'
import type { ColourizeFn } from './terminal.ts'
import { type CommentSyntax, JSON_FLAG, wordsWithoutComment } from './tokenizer.ts'

/** Releases a resource when its command ends. */
type Cleanup = () => Promise<void>

/** The shell's output. It receives whole lines. */
export interface ShellOutput {
  out(text: string, paint?: ColourizeFn): void
  error(text: string, paint?: ColourizeFn): void
}

export interface ShellOptions {
  readonly session: ShellSession
  readonly output: ShellOutput
  readonly environment: Environment
  /** Whether every result and event is printed as JSON. */
  readonly isJson: boolean
  readonly hasColour: boolean
  /** Whether stderr is a terminal, so that hints can be added without breaking scripts. */
  readonly isInteractive: boolean
  /** Whether the shell runs a single command from its command line. */
  readonly isSingleCommand: boolean
  /** Whether the lines come from a pipe or file, so that nobody can react to a failure. */
  readonly isScript?: boolean
  /** Whether an unknown command, an invalid ACL or a failed `setAcl` ends a script. Apache's shell continues. */
  readonly isStrict?: boolean
  /** Whether stdout is reserved for results. Session events then go to stderr. */
  readonly hasPlainOutput?: boolean
}

export class Shell implements ShellControl {
  readonly history: CommandHistory = new CommandHistory()
  printsWatches = true
  /** Whether any line was refused because it had too many arguments. */
  hasRefusedWords = false
  private readonly options: ShellOptions
  private lastExitCode = 0
  private hasEnded = false
  private hasFailedSafeguard = false
  /** Whether the current line named a known command with valid arguments. */
  private isUnderstood = true
  private running: AbortController | null = null

  constructor(options: ShellOptions) {
    this.options = options
  }

  /** The exit code of the last command. */
  get exitCode(): number {
    return this.lastExitCode
  }

  /** Whether `quit` was entered, or a script must not continue. */
  get isOver(): boolean {
    return this.hasEnded || this.hasFailedSafeguard
  }

  prompt(): string {
    const { session, hasColour } = this.options
    const text = `[zk: ${session.servers}(${session.promptState}) ${this.history.count}] `
    if (!hasColour) return text
    const colour = session.promptState.startsWith('CONNECTED') ? '32' : '33'
    return `\u001b[${colour}m${text}\u001b[39m`
  }

  /** Runs an input line and adds it to the history. Returns false if it was rejected as mistyped. Empty lines are ignored. */
  async enter(line: string): Promise<boolean> {
    this.isUnderstood = true
    if (line.trim() === '') return true
    this.history.add(line)
    this.lastExitCode = await this.runLine(line)
    return this.isUnderstood
  }

  async runLine(line: string): Promise<number> {
    const words = wordsWithoutComment(line, syntaxOf)
    return words.length === 0 ? this.lastExitCode : this.run(words)
  }

  /** Runs one command and returns its exit code. */
  async run(words: readonly string[]): Promise<number> {
    const { isJson, words: rest } = takeJson(words)
    const wantsJson = isJson || this.options.isJson
    this.isUnderstood = false
    const [name = ''] = rest
    const { isScript, isStrict } = this.options
    let isAclRefused = false
    const exitCode = await this.dispatch(rest, wantsJson).catch((error: unknown) => {
      if (error instanceof SuperfluousWordsError) this.hasRefusedWords = true
      const failure = toShellError(error, null)
      // After a blank in an ACL, Apache's shell applies the entries before it.
      const isVoided = failure instanceof VoidedAclError || (name === 'setAcl' && error instanceof SuperfluousWordsError)
      isAclRefused = isVoided || (isStrict === true && failure.code === 'INVALID_ACL')
      this.printFailure(failure, wantsJson)
      return failure.exitCode
    })
    const isFatal = isAclRefused || meansSafeguard(name) || (isStrict && (name === 'setAcl' || isUnknownCommand(name)))
    if (exitCode !== 0 && isScript && isFatal) {
      this.options.output.error(`${name} has failed, so no further line is run\n`)
      this.hasFailedSafeguard = true
      // The script's line was not skipped: it was the last.
      this.isUnderstood = true
    }
    return exitCode
  }

  /** Cancels the running command, if there is one. */
  interrupt(): void {
    this.running?.abort()
  }

  async open(servers: string | undefined): Promise<void> {
    await this.options.session.open(servers)
  }

  close(): Promise<void> {
    return this.options.session.close()
  }

  async quit(): Promise<void> {
    await this.close()
    this.hasEnded = true
  }

  /** Prints an event, unless `printwatches` is off. */
  showEvent(event: DisplayedEvent): void {
    if (!this.printsWatches) return
    const { output, hasColour, isSingleCommand, isJson, hasPlainOutput } = this.options
    if (isJson) {
      // A single command omits session events, so that a program can parse its output as one JSON value.
      if (isSingleCommand && event.path === null) return
      output.out(`${JSON.stringify({ event: { ...event, zxid: event.zxid.toString() } })}\n`)
      return
    }
    const text = watchedEventText(event)
    if (hasPlainOutput && event.path === null) output.error(text)
    else output.out(text, hasColour ? (displayed) => `\u001b[2m${displayed.slice(0, -1)}\u001b[22m\n` : undefined)
  }

  private async dispatch(words: readonly string[], isJson: boolean): Promise<number> {
    const [name = '', ...rest] = this.todaysWords(words)
    const builtin = builtins.find((candidate) => candidate.name === name)
    if (builtin !== undefined) return this.runBuiltin(builtin, rest, isJson)
    const command = serverCommands.find((candidate) => candidate.name === name)
    if (command === undefined) return this.refuse(name, isJson)
    if (!this.options.session.isAlive) return this.tellNotConnected(isJson)
    return this.runCommand(command, rest, isJson)
  }

  private todaysWords(words: readonly string[]): readonly string[] {
    const [name, ...rest] = words
    const older = olderSpellings.find((spelling) => spelling.name === name)
    if (older === undefined) return words
    if (older.advice !== null) this.options.output.error(`${older.advice}\n`)
    return [...older.today, ...rest]
  }

  private async runBuiltin(builtin: Builtin, rest: readonly string[], isJson: boolean): Promise<number> {
    const { session } = this.options
    if (builtin.needsSession && !session.isAlive) return this.tellNotConnected(isJson)
    const row: ShellCommand = { ...builtin, options: [], run: async () => ({ json: null }) }
    const call = new CommandInvocation(row, { words: rest, options: new Map() })
    checkWordCount(call)
    this.isUnderstood = true
    // `quit` returns the exit code of the previous command.
    const before = this.lastExitCode
    const result = await builtin.run(call, this)
    this.printAnswer(result, isJson)
    if (builtin.tellsSession === true && !session.isAlive && !isJson) this.options.output.out('Not connected\n')
    return this.hasEnded ? before : (result.exitCode ?? 0)
  }

  private refuse(name: string, isJson: boolean): number {
    const message = `Command not found: Command not found ${name}`
    const text = [...usageText(), message].join('\n')
    this.printFailure(new ShellError(isJson ? message : text, { code: 'NO_COMMAND', hint: nonApacheCommandsText() }), isJson)
    return EXIT_COMMAND_NOT_FOUND
  }

  private tellNotConnected(isJson: boolean): number {
    this.isUnderstood = true
    const { output } = this.options
    if (isJson) this.printFailure(new ShellError('Not connected', { code: 'CLOSED' }), true)
    else output.out('Not connected\n')
    return 1
  }

  private async runCommand(command: ShellCommand, rest: readonly string[], isJson: boolean): Promise<number> {
    const call = new CommandInvocation(command, parseOptions(rest, command.options))
    checkWordCount(call)
    command.check?.(call)
    this.isUnderstood = true
    const path = call.rawPath === '' ? null : call.rawPath
    const running = new AbortController()
    // Each pending request adds an abort listener, and some commands send many at once.
    setMaxListeners(0, running.signal)
    const cleanups: Cleanup[] = []
    this.running = running
    try {
      const context = this.context(running.signal, isJson, cleanups)
      // The arguments were checked above, so that usage errors do not wait for a connection.
      await this.options.session.ready(path ?? '/', running.signal)
      const result = await command.run(call, context)
      this.printAnswer(result, isJson)
      // A script's next command may delete the data that this one failed to save, so stop the script.
      if (!this.options.isSingleCommand && printsData(command, call) && this.options.environment.outFailure?.()) {
        this.options.output.error(`The result of ${command.name} is lost, so no further line is run\n`)
        this.hasEnded = true
      }
      return result.exitCode ?? 0
    } catch (error) {
      throw toShellError(error, path)
    } finally {
      this.running = null
      await Promise.all(cleanups.map((cleanup) => cleanup()))
    }
  }

  private context(signal: AbortSignal, isJson: boolean, cleanups: Cleanup[]): CommandContext {
    const { session, output, environment, hasColour, isSingleCommand } = this.options
    return {
      client: session.client,
      operation: { signal },
      signal,
      watcher: session.watcher,
      isJson,
      isSingleCommand,
      hasColour,
      environment,
      print: (line, paint) => output.out(`${line}\n`, paint),
      warn: (line) => output.error(`${line}\n`),
      servers: session.servers,
      addAuth: (credentials) => session.addAuth(credentials),
      connectTo: async (servers) => {
        const client = await session.connectTo(servers, signal)
        cleanups.push(() => client.close())
        return client
      },
    }
  }

  private printAnswer(result: CommandResult, isJson: boolean): void {
    const { output } = this.options
    if (isJson) {
      if (result.json !== null) output.out(`${JSON.stringify(result.json)}\n`)
      return
    }
    if (result.err !== undefined && result.err.length > 0) output.error(`${result.err.join('\n')}\n`)
    if (result.out !== undefined && result.out.length > 0) output.out(`${result.out.join('\n')}\n`)
  }

  private printFailure(failure: ShellError, isJson: boolean): void {
    const { output, hasColour, isInteractive } = this.options
    const more = failure.remedy ?? (isInteractive ? failure.hint : null)
    const text = more === null ? failure.message : `${failure.message}\n${more}`
    if (isJson) {
      const { code, message, path, paths, remedy } = failure
      const error: JsonValue = {
        code,
        message,
        path,
        ...(paths === null ? {} : { paths }),
        ...(remedy === null ? {} : { remedy }),
      }
      output.out(`${JSON.stringify({ error })}\n`)
    } else if (failure.code === 'CLOSED') {
      output.out(`${failure.message}\n`)
    } else {
      output.error(`${text}\n`, hasColour ? (displayed) => `\u001b[31m${displayed.slice(0, -1)}\u001b[39m\n` : undefined)
    }
  }
}

/** A mistyped `export` has saved no more than a failed one. */
function meansSafeguard(word: string): boolean {
  return [...builtins, ...serverCommands].some(
    ({ name, isSafeguard }) => isSafeguard && (word.toLowerCase() === name || (name.length > 2 && isMisspelling(word, name))),
  )
}

/** A line that starts like a comment of another language is skipped instead. */
function isUnknownCommand(word: string): boolean {
  return /^(?!rem$)[a-z]/i.test(word) && syntaxOf(word) === null
}

function syntaxOf(name: string): CommentSyntax | null {
  const today = olderSpellings.find((spelling) => spelling.name === name)?.today[0] ?? name
  const command = [...builtins, ...serverCommands].find((candidate) => candidate.name === today)
  return command === undefined ? null : { options: [], ...command }
}

function checkWordCount(call: CommandInvocation): void {
  const { wordsMin, wordsMax = Number.POSITIVE_INFINITY } = call.command
  if (call.words.length < wordsMin || call.words.length > wordsMax) throw call.usage()
}

/** Extracts `--json`, which may appear anywhere before `--`. */
function takeJson(words: readonly string[]): { readonly isJson: boolean; readonly words: readonly string[] } {
  const end = words.indexOf('--')
  const at = words.indexOf(JSON_FLAG)
  if (at < 0 || (end >= 0 && at > end)) return { isJson: false, words }
  return { isJson: true, words: words.filter((_word, index) => index !== at) }
}

/** Whether the command's purpose is to write the data of nodes to stdout. */
function printsData({ name }: ShellCommand, call: CommandInvocation): boolean {
  return name === 'get' || name === 'watch' || (name === 'export' && (call.words[1] ?? '-') === '-')
}
