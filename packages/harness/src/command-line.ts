import { type ParseArgsConfig, parseArgs } from 'node:util'
import { messageOf } from '@tskeeper/protocol/basics'

/** Options of a command as `util.parseArgs` returns them. */
export type OptionValues = Readonly<Record<string, string | boolean | undefined>>

/** The result of `util.parseArgs` for a configuration. */
type CommandLine<T extends ParseArgsConfig> = ReturnType<typeof parseArgs<T>>

/** The values that a numeric option accepts. */
export interface NumberRange {
  readonly min: number
  readonly max: number
  readonly isInteger: boolean
}

/** A mistake on the command line. The command prints it without a stack. */
export class UsageError extends Error {
  constructor(message: string) {
    super(message)
    this.name = 'UsageError'
  }
}

/** Parses a command line with `util.parseArgs`; throws a `UsageError` that names the mistake in one line. */
export function parseCommandLine<T extends ParseArgsConfig>(config: T): CommandLine<T> {
  try {
    return parseArgs(config)
  } catch (error) {
    const message = messageOf(error)
    // Drop the long hint about leading dashes that `util.parseArgs` adds for commands with positional arguments.
    throw new UsageError(message.replace(/\. To specify a positional argument .*/, '').replaceAll('\n', ' '))
  }
}

/**
 * Parses the command line of this process with `read`. Prints the usage and ends the process for `--help`; prints one line and
 * ends it for a `UsageError`.
 */
export function readCommandLine<T extends ParseArgsConfig, R>(
  usage: string,
  config: T,
  read: (commandLine: CommandLine<T>) => R,
): R {
  if (process.argv.slice(2).includes('--help')) {
    console.log(usage)
    process.exit()
  }
  try {
    return read(parseCommandLine(config))
  } catch (error) {
    if (!(error instanceof UsageError)) throw error
    console.error(`${error.message}\n--help lists the options`)
    process.exit(1)
  }
}

/** Runs a program that reads its own command line. A `UsageError` is printed with the usage. */
export async function runWithUsageErrors(usage: string, main: () => Promise<void>): Promise<void> {
  try {
    await main()
  } catch (error) {
    if (!(error instanceof UsageError)) throw error
    console.error(`${error.message}\n\n${usage}`)
    process.exitCode = 1
  }
}

/** A whole number of at least `min`. */
export function integerAtLeast(min: number): NumberRange {
  return { min, max: Number.MAX_SAFE_INTEGER, isInteger: true }
}

/** Any number of at least `min`. */
export function numberAtLeast(min: number): NumberRange {
  return { min, max: Number.MAX_VALUE, isInteger: false }
}

/** Parses a numeric option. Returns `fallback` if the option is absent. */
export function numberOption<T extends number | null>(
  values: OptionValues,
  name: string,
  fallback: T,
  range: NumberRange,
): number | T {
  const text = values[name]
  if (text === undefined) return fallback
  const value = typeof text === 'string' && text.trim() !== '' ? Number(text) : Number.NaN
  const isGood =
    Number.isFinite(value) && value >= range.min && value <= range.max && (!range.isInteger || Number.isInteger(value))
  if (!isGood) {
    const kind = range.isInteger ? 'a whole number' : 'a number'
    const limit = range.max < Number.MAX_SAFE_INTEGER ? `from ${range.min} to ${range.max}` : `of at least ${range.min}`
    throw new UsageError(`--${name} ${String(text)}: ${kind} ${limit} is expected`)
  }
  return value
}

/** Reads a string option. Returns `fallback` if the option is absent. */
export function textOption<T extends string | null>(values: OptionValues, name: string, fallback: T): string | T {
  const value = values[name]
  return typeof value === 'string' ? value : fallback
}

/** Reads an option whose value must be one of `choices`. Returns `fallback` if the option is absent. */
export function choiceOption<T extends string, F extends T | null>(
  values: OptionValues,
  name: string,
  fallback: F,
  choices: readonly T[],
): T | F {
  const text = values[name]
  if (text === undefined) return fallback
  const choice = choices.find((each) => each === text)
  if (choice === undefined) throw new UsageError(`--${name} ${String(text)}: one of ${choices.join(', ')} is expected`)
  return choice
}

/** Compiles a case-insensitive pattern. `name` is the option's name, for the error message. */
export function parseRegexOption(name: string, text: string): RegExp {
  try {
    return new RegExp(text, 'i')
  } catch (error) {
    throw new UsageError(`${name} ${text}: ${messageOf(error)}`)
  }
}

/** Quotes arguments for a shell. */
export function quoteShellArguments(words: readonly string[]): string {
  return words.map((word) => (/^[\w./:=+-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`)).join(' ')
}
