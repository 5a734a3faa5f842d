// Parses a command's arguments and generates its help, both from one declaration of its options.

import { type ParseArgsConfig, parseArgs } from 'node:util'
import { messageOf } from '@tskeeper/protocol/basics'
import { CommandError } from './command-error.ts'
import type { Environment } from './environment.ts'

const HELP_WIDTH = 120

export interface CommandOptionSpec {
  /** The placeholder for the option's value in the help. An option without one is a flag. */
  readonly value?: string
  readonly short?: string
  /** The option may be repeated. Otherwise its last value wins. */
  readonly multiple?: true
  readonly isRequired?: true
  /** The option's description in the help. */
  readonly help: string
}

export interface CommandSyntax {
  /** The command as the user types it: `tskeeper doctor`. */
  readonly command: string
  /** The positional arguments, as shown in the usage line. If this is unset, the command accepts no positional arguments. */
  readonly operands?: string
  readonly description: string
  readonly options: Readonly<Record<string, CommandOptionSpec>>
  /**
   * Only words with two dashes are options. Words with one dash are positional, which leaves them for the shell's option parser.
   * A value may start with a dash.
   */
  readonly hasLongOptionsOnly?: true
}

type Value<O> = O extends { value: string } ? (O extends { multiple: true } ? readonly string[] : string) : boolean

export type ParsedOptionValues<Options> = {
  readonly [Name in keyof Options]: Value<Options[Name]> | (Options[Name] extends { isRequired: true } ? never : undefined)
}

export interface CommandLine<S extends CommandSyntax> {
  readonly values: ParsedOptionValues<S['options']>
  readonly positionals: readonly string[]
}

/** An environment that captures a command's syntax during `--help`. The manual's generator uses it. */
export interface SyntaxCapturingEnvironment extends Environment {
  takeSyntax?(syntax: CommandSyntax): void
}

/** Prints the help and returns null if `--help` is given. Throws a `CommandError` for invalid arguments. */
export function readCommandLine<S extends CommandSyntax>(
  syntax: S,
  args: readonly string[],
  environment: SyntaxCapturingEnvironment,
): CommandLine<S> | null {
  const { values, positionals } = parse(syntax, args)
  if (values['help'] === true) {
    environment.takeSyntax?.(syntax)
    environment.out(helpText(syntax))
    return null
  }
  for (const [name, { isRequired }] of Object.entries(syntax.options))
    if (isRequired && values[name] === undefined) throw new CommandError(`--${name} is missing. ${helpText(syntax)}`)
  return { values: values as ParsedOptionValues<S['options']>, positionals }
}

function parse(syntax: CommandSyntax, args: readonly string[]): { values: Record<string, unknown>; positionals: string[] } {
  const options: ParseArgsConfig['options'] = { help: { type: 'boolean', ...(syntax.hasLongOptionsOnly ? {} : { short: 'h' }) } }
  for (const [name, { value, short, multiple = false }] of Object.entries(syntax.options))
    options[name] = { type: value === undefined ? 'boolean' : 'string', multiple, ...(short === undefined ? {} : { short }) }
  // Detect an unquoted `--auth digest user:password`, whose password would become an operand and appear in error messages.
  const isSplitLogin = (word: string, at: number): boolean =>
    /(^| )--auth[ =](digest|sasl)$/.test(`${args[at - 2]} ${args[at - 1]}`) && /^[^-/].*:/s.test(word)
  if ('auth' in options && args.slice(0, endOfOptions(args)).some(isSplitLogin))
    throw new CommandError("--auth takes one word, so it needs quotes: --auth 'digest user:password'")
  const spelled = 'server' in options ? withLongServer(args) : [...args]
  const words = syntax.hasLongOptionsOnly ? longOptionsFirst(syntax, spelled) : spelled
  try {
    return parseArgs({ args: words, options, allowPositionals: syntax.operands !== undefined })
  } catch (cause) {
    throw new CommandError(messageOf(cause))
  }
}

function endOfOptions(args: readonly string[]): number {
  return args.includes('--') ? args.indexOf('--') : args.length
}

/** Accepts the shell's spelling of `--server`, with one dash. */
function withLongServer(args: readonly string[]): string[] {
  const end = endOfOptions(args)
  return args.map((word, index) => (word === '-server' && index < end ? '--server' : word))
}

/** Moves all words except the long options behind `--`, so that `parseArgs` treats them as positional. */
function longOptionsFirst({ options }: CommandSyntax, args: readonly string[]): string[] {
  const long: string[] = []
  const others: string[] = []
  const rest = [...args]
  for (let word = rest.shift(); word !== undefined; word = rest.shift()) {
    if (word === '--') others.push(word, ...rest.splice(0))
    else if (!word.startsWith('--')) others.push(word)
    else if (options[word.slice(2)]?.value === undefined) long.push(word)
    else if (rest.length > 0) long.push(`${word}=${rest.shift()}`)
    else throw new CommandError(`${word} needs a value`)
  }
  return [...long, '--', ...others]
}

export function helpText({ command, operands, description, options }: CommandSyntax): string {
  const rows = Object.entries(options).map(([name, option]) => {
    const { isRequired, help } = option
    const form = longForm(name, option)
    return { usage: isRequired ? form : `[${form}]`, label: optionLabel(name, option), help }
  })
  const usage = [...(operands === undefined ? [] : [operands]), ...rows.map((row) => row.usage)]
  const labelWidth = Math.max(...rows.map(({ label }) => label.length))
  return [
    wrap(`Usage: ${command} `, usage),
    ...description.split('\n').map((paragraph) => wrap('', paragraph.split(' '))),
    '',
    ...rows.map(({ label, help }) => wrap(`  ${label.padEnd(labelWidth)}  `, help.split(' '))),
    '',
  ].join('\n')
}

function longForm(name: string, { value }: CommandOptionSpec): string {
  return value === undefined ? `--${name}` : `--${name} ${value}`
}

export function optionLabel(name: string, option: CommandOptionSpec): string {
  return option.short === undefined ? longForm(name, option) : `-${option.short}, ${longForm(name, option)}`
}

/** Fills lines with words. The first line starts with `head`, and the others are indented by its length. */
function wrap(head: string, [first = '', ...words]: readonly string[]): string {
  const lines: string[] = []
  let line = head + first
  for (const word of words) {
    if (line.length + 1 + word.length <= HELP_WIDTH) line += ` ${word}`
    else {
      lines.push(line)
      line = ' '.repeat(head.length) + word
    }
  }
  return [...lines, line].join('\n')
}

/** Splits comma-separated lists into their non-empty items. */
export function splitCommaLists(lists: readonly string[]): string[] {
  return lists.flatMap((list) => list.split(',').map((item) => item.trim())).filter((item) => item !== '')
}
