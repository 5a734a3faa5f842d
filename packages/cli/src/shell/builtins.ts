// The shell's built-in commands, which control the session and the shell instead of nodes.

import { ShellError } from '../command/shell-error.ts'
import { type CommandInvocation, type CommandResult, optionHelpLines, type ShellCommand } from './command.ts'
import { serverCommands } from './command-table.ts'
import type { CommandHistory } from './history.ts'

/** The operations on the shell that built-in commands use. */
export interface ShellControl {
  readonly history: CommandHistory
  /** Whether events are printed. */
  printsWatches: boolean
  open(servers: string | undefined): Promise<void>
  close(): Promise<void>
  quit(): Promise<void>
  /** Runs a line and returns its exit code. */
  runLine(line: string): Promise<number>
}

/** A built-in command. It has no options, and runs with the shell instead of a client. */
export interface Builtin extends Omit<ShellCommand, 'run' | 'options'> {
  /** Whether the command requires a live session. */
  readonly needsSession: boolean
  /** Whether the command also prints `Not connected` if there is no live session. */
  readonly tellsSession?: boolean
  readonly run: (call: CommandInvocation, shell: ShellControl) => Promise<CommandResult>
}

const quit: Builtin = {
  name: 'quit',
  synopsis: '',
  purpose: 'Closes the session and exits the shell, with the exit code of the last command.',
  wordsMin: 0,
  needsSession: false,
  run: async (_call, shell) => {
    await shell.quit()
    return { json: {} }
  },
}

export const builtins: readonly Builtin[] = [
  {
    name: 'close',
    synopsis: '',
    purpose: 'Closes the session. The shell keeps running, and `connect` starts a new session.',
    wordsMin: 0,
    needsSession: true,
    run: async (_call, shell) => {
      await shell.close()
      return { json: {} }
    },
  },
  {
    name: 'connect',
    synopsis: 'host:port',
    purpose: 'Closes the session and opens a new one, with the same servers unless others are named.',
    wordsMin: 0,
    isSafeguard: true,
    needsSession: false,
    run: async (call, shell) => {
      await shell.open(call.words[0])
      return { json: {} }
    },
  },
  {
    name: 'help',
    synopsis: '[command]',
    purpose: 'Lists all commands, or explains one.',
    wordsMin: 0,
    isExtra: true,
    needsSession: false,
    run: help,
  },
  {
    name: 'history',
    synopsis: '',
    purpose: 'Prints the last lines that were entered, with their numbers.',
    wordsMin: 0,
    needsSession: false,
    tellsSession: true,
    run: async (_call, { history }) => {
      const entries = history.recent()
      return {
        out: entries.map(({ number, line }) => `${number} - ${line}`),
        json: { history: entries.map((entry) => ({ ...entry })) },
      }
    },
  },
  {
    name: 'printwatches',
    synopsis: 'on|off',
    purpose: 'Shows or sets whether watch events are printed.',
    wordsMin: 0,
    needsSession: false,
    tellsSession: true,
    run: printWatches,
  },
  quit,
  // `exit` is an alias of `quit`, as in Apache ZooKeeper 3.10.
  { ...quit, name: 'exit', isExtra: true },
  {
    name: 'redo',
    synopsis: 'cmdno',
    purpose: 'Repeats the command with this number in the history.',
    wordsMin: 0,
    needsSession: false,
    run: redo,
  },
  {
    name: 'version',
    synopsis: '',
    purpose: 'Prints the version of this program.',
    wordsMin: 0,
    wordsMax: 0,
    needsSession: false,
    run: version,
  },
]

/** The usage text for an unknown command. It omits our extra commands, because scripts compare it with Apache's. */
export function usageText(): string[] {
  const commands = [...serverCommands, ...builtins].filter((command) => command.isExtra !== true)
  const lines = commands.map((command) => `\t${command.name} ${command.synopsis}`).sort()
  return ['ZooKeeper -server host:port -client-configuration properties-file cmd args', ...lines]
}

/** Lists the commands that Apache's shell lacks. */
export function nonApacheCommandsText(): string {
  const extras = [...serverCommands, ...builtins].filter((command) => command.isExtra === true)
  const names = extras.map((command) => command.name).sort()
  return `Only here: ${names.join(', ')}; for details, type help and the name`
}

/** Whether the command is one that Apache's shell lacks. */
export function isNonApacheCommand(words: readonly string[]): boolean {
  return [...serverCommands, ...builtins].some((command) => command.isExtra === true && command.name === words[0])
}

/** The names of all commands, without deprecated spellings. */
export function commandNames(): string[] {
  return [...serverCommands, ...builtins].map((command) => command.name).sort()
}

async function help(call: CommandInvocation): Promise<CommandResult> {
  const [name] = call.words
  if (name === undefined) return { out: [...usageText(), '', nonApacheCommandsText()], json: { commands: commandNames() } }
  const command = [...serverCommands, ...builtins].find((candidate) => candidate.name === name)
  if (command === undefined)
    throw new ShellError(`Command not found: Command not found ${name}`, { code: 'NO_COMMAND', exitCode: 127 })
  const options = 'options' in command ? optionHelpLines(command.options) : []
  const lines = [`${name} ${command.synopsis}`, command.purpose, ...options]
  return { out: lines, json: { name, synopsis: command.synopsis, purpose: command.purpose } }
}

async function printWatches(call: CommandInvocation, shell: ShellControl): Promise<CommandResult> {
  const [wanted] = call.words
  const json = (): CommandResult['json'] => ({ printwatches: shell.printsWatches })
  if (wanted === undefined) return { out: [`printwatches is ${shell.printsWatches ? 'on' : 'off'}`], json: json() }
  shell.printsWatches = wanted === 'on'
  return { json: json() }
}

async function redo(call: CommandInvocation, shell: ShellControl): Promise<CommandResult> {
  const [text] = call.words
  if (text === undefined) return { json: null }
  const line = shell.history.redo(call.intOf(text), (entered) => entered.trim().split(/\s+/)[0] === 'redo')
  return { json: null, exitCode: await shell.runLine(line) }
}

async function version(): Promise<CommandResult> {
  // Imported on demand, so that the shell starts without loading the server's code.
  const { BUILT_ON, COMPATIBLE_RELEASE, SERVER_VERSION } = await import('../command/version.ts')
  const name = `${COMPATIBLE_RELEASE}-tskeeper.${SERVER_VERSION}`
  return {
    out: [`ZooKeeper CLI version: ${name}, built on ${BUILT_ON} UTC`],
    json: { version: SERVER_VERSION, follows: COMPATIBLE_RELEASE },
  }
}
