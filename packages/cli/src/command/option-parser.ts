// Parses options like Apache's shell: one dash even for long names, anywhere on the line, `-se` for `-s -e`, and `-v1` or `-v=1`
// for `-v 1`. `--` ends the options.

import { ShellError } from './shell-error.ts'

/** An option of a shell command. */
export interface OptionSpec {
  /** The name without its dash. */
  readonly name: string
  /** Name of its value in help texts, for an option that has one. */
  readonly value?: string
  readonly help: string
  /** Apache's shell lacks this option, so it is omitted from the usage text that scripts compare. */
  readonly isExtra?: boolean
  /** Options in the same group are mutually exclusive. */
  readonly group?: string
}

/** The parsed arguments of a command. */
export interface ParsedArguments {
  /** The positional arguments, in order. */
  readonly words: readonly string[]
  /** Values by option name, with the empty string for flags. If an option is repeated, its first value wins. */
  readonly options: ReadonlyMap<string, string>
}

const COMMONS_CLI_PREFIX = 'org.apache.commons.cli.'
const NEGATIVE_NUMBER = /^-\d+(\.\d+)?$/

/** Parses a command's arguments. For an invalid option, throws the same message as Apache's shell. */
export function parseOptions(words: readonly string[], specs: readonly OptionSpec[]): ParsedArguments {
  const parser = new OptionParser(specs)
  for (const word of words) parser.take(word)
  return parser.finish()
}

/** The index of the first positional argument that `matches`; -1 if there is none. */
export function findPositional(
  words: readonly string[],
  specs: readonly OptionSpec[],
  matches: (index: number, position: number) => boolean,
): number {
  const parser = new OptionParser(specs)
  try {
    return words.findIndex((word, index) => {
      const position = parser.words.length
      parser.take(word)
      return parser.words.length > position && matches(index, position)
    })
  } catch (error) {
    // Ignore an invalid option here, because `parseOptions` reports it.
    if (error instanceof ShellError) return -1
    throw error
  }
}

class OptionParser {
  private readonly specs: ReadonlyMap<string, OptionSpec>
  readonly words: string[] = []
  private readonly options = new Map<string, string>()
  /** For each group of mutually exclusive options, the option that was given. */
  private readonly groups = new Map<string, string>()
  /** The option whose value comes next. */
  private waiting: OptionSpec | null = null
  private isOver = false

  constructor(specs: readonly OptionSpec[]) {
    this.specs = new Map(specs.map((spec) => [spec.name, spec]))
  }

  take(word: string): void {
    if (this.isOver) {
      this.words.push(word)
    } else if (word === '--') {
      this.requireValue()
      this.isOver = true
    } else if (this.waiting !== null && !this.isOption(word)) {
      this.set(this.waiting, word)
      this.waiting = null
    } else if (word.length > 1 && word.startsWith('-')) {
      this.requireValue()
      this.takeOption(word)
    } else {
      this.words.push(word)
    }
  }

  finish(): ParsedArguments {
    this.requireValue()
    return { words: this.words, options: this.options }
  }

  private isOption(word: string): boolean {
    if (word.length < 2 || !word.startsWith('-') || NEGATIVE_NUMBER.test(word)) return false
    const name = word.slice(1).split('=')[0] ?? ''
    return this.specs.has(name) || this.valueLead(word.slice(1)) !== null || this.specs.has(name.charAt(0))
  }

  private takeOption(word: string): void {
    const body = word.slice(1)
    const whole = this.specs.get(body)
    if (whole !== undefined) return this.begin(whole)
    const equals = body.indexOf('=')
    const named = equals > 0 ? this.specs.get(body.slice(0, equals)) : undefined
    if (named?.value !== undefined) return this.set(named, body.slice(equals + 1))
    const lead = this.valueLead(body)
    if (lead !== null) return this.set(lead, body.slice(lead.name.length))
    this.takeLetters(word)
  }

  /** Returns the one-letter option whose value is attached to it, as in `-v1`. */
  private valueLead(body: string): OptionSpec | null {
    const spec = this.specs.get(body.charAt(0))
    return spec?.value !== undefined && body.length > 1 ? spec : null
  }

  /** Parses combined flags such as `-se`. An option with a value takes the rest of the word, or else the next word. */
  private takeLetters(word: string): void {
    for (let at = 1; at < word.length; at++) {
      const spec = this.specs.get(word.charAt(at))
      if (spec === undefined) throw parserError('UnrecognizedOptionException', `Unrecognized option: ${word}`)
      this.begin(spec)
      if (this.waiting === null || at === word.length - 1) continue
      this.set(spec, word.slice(at + 1))
      this.waiting = null
      return
    }
  }

  private begin(spec: OptionSpec): void {
    if (spec.value === undefined) this.set(spec, '')
    else {
      this.claimGroup(spec)
      this.waiting = spec
    }
  }

  private set(spec: OptionSpec, value: string): void {
    this.claimGroup(spec)
    if (!this.options.has(spec.name)) this.options.set(spec.name, value)
  }

  private claimGroup(spec: OptionSpec): void {
    if (spec.group === undefined) return
    const earlier = this.groups.get(spec.group) ?? spec.name
    if (earlier !== spec.name) {
      throw parserError(
        'AlreadySelectedException',
        `The option '${spec.name}' was specified but an option from this group has already been selected: '${earlier}'`,
      )
    }
    this.groups.set(spec.group, spec.name)
  }

  private requireValue(): void {
    if (this.waiting === null) return
    throw parserError('MissingArgumentException', `Missing argument for option: ${this.waiting.name}`)
  }
}

/** Creates an option error whose message includes the Java exception's name, because scripts match that name. */
export function parserError(name: string, message: string): ShellError {
  return new ShellError(`${COMMONS_CLI_PREFIX}${name}: ${message}`)
}
