// Validation rules for the arguments of the public APIs of client, recipes and testing kit. JavaScript callers can pass anything.
//
// A call is refused if it would not do what its author meant: it has an invalid value, or a wrong key for an option that affects the
// result (see `neverIgnored`). Other unknown keys only cause a warning, because programs pass their own settings as options. Rules
// convert the documented loose values, such as null for a missing option or 'yes' for true, so that the implementation sees only the
// declared types.

import { shownText } from '../escape-text.ts'
import { silentLogger } from '../logger.ts'
import { editDistance } from '../nearest-name.ts'

/** The maximum number of remembered warnings. It bounds memory use if a program generates arbitrary keys. */
export const WARNINGS_MAX = 100

/** Receives the warning for a harmless mistake. */
export type Warn = (text: string) => void

/** The valid values of an argument or option. */
export interface Rule {
  /** Returns the value to work with, or throws a `ValidationFailure`. */
  readonly check: (value: unknown, warn: Warn) => unknown
  /** For a parameter: throws a `ValidationFailure` if the value, as given, is valid but does not fit the receiver or the other arguments. */
  readonly crossCheck?: (value: unknown, receiver: unknown, values: readonly unknown[]) => void
  /**
   * The option's default value. A misspelt or misplaced option that has it is harmless. A predicate accepts the default, and values
   * that cannot be meant for this option, because they belong to a setting of the program with a similar name.
   */
  readonly usual?: unknown
  /** Whether null is a value of this option. Otherwise null stands for a missing option. */
  readonly takesNull?: boolean
  readonly isRequired?: boolean
  /** For `neverIgnored` rules and `options`: whether a value in the wrong position is probably meant for this rule. */
  readonly claims?: (value: unknown) => boolean
  readonly isOptions?: boolean
  /** For the last parameter of a method that may be used as an event listener: further arguments cause no warning. */
  readonly ignoresSurplus?: boolean
}

/** A validation error. `message` describes the value, and the enclosing rules build its path in `place`, such as `.auth[0]`. */
export class ValidationFailure extends Error {
  place = ''
}

/** Creates the error for a value that is not of the expected `form`. */
export function mustBe(form: string, value: unknown): ValidationFailure {
  const advice = isPromise(value) ? ' (is an await missing?)' : ''
  return new ValidationFailure(`is ${formatValue(value)}${advice}; it must be ${form}`)
}

export function formatValue(value: unknown): string {
  if (typeof value === 'string')
    return `the string ${shownText(JSON.stringify(value.length > 40 ? `${value.slice(0, 40)}...` : value))}`
  if (typeof value === 'bigint') return `${value}n`
  if (typeof value === 'function') return 'a function'
  if (typeof value !== 'object' || value === null) return String(value)
  const kind = kindOf(value)
  return kind === 'Object' ? 'an object' : `${/^[AEIO]/.test(kind) ? 'an' : 'a'} ${kind}`
}

/** The value's built-in class name. Unlike `instanceof`, this also works for objects from another realm, as in Jest tests. */
export function kindOf(value: unknown): string {
  return Object.prototype.toString.call(value).slice(8, -1)
}

// ---- single values

/** Creates a rule that accepts the values that pass `test`. `form` describes them in error messages. */
export function rule(form: string, test: (value: unknown) => boolean): Rule {
  return {
    check(value) {
      if (test(value)) return value
      throw mustBe(form, value)
    },
  }
}

export const anything: Rule = { check: (value) => value, takesNull: true }
export const text: Rule = rule('a string', (value) => typeof value === 'string')
export const callback: Rule = rule('a function', (value) => typeof value === 'function')
export const bytes: Rule = rule('a Uint8Array', isBytes)
export const textOrBytes: Rule = rule('a string or a Uint8Array', (value) => typeof value === 'string' || isBytes(value))

export function isBytes(value: unknown): value is Uint8Array {
  return value instanceof Uint8Array || kindOf(value) === 'Uint8Array'
}

/** A boolean that is false by default. */
export const flag: Rule = {
  usual: false,
  check(value) {
    const truth = parseBoolean(value)
    if (truth === null) throw mustBe('true or false', value)
    return truth
  },
}

/** Interprets a boolean, or a word such as `yes` or `0` from an environment variable. Returns null for other values. */
export function parseBoolean(value: unknown): boolean | null {
  if (typeof value === 'boolean') return value
  if (Object(value) === value) return null
  const word = String(value).trim()
  if (/^(?:true|yes|y|on|1)$/i.test(word)) return true
  return /^(?:false|no|n|off|0|)$/i.test(word) ? false : null
}

export function isPromise(value: unknown): value is PromiseLike<unknown> {
  return typeof (value as Partial<PromiseLike<unknown>> | null | undefined)?.then === 'function'
}

/** A number, or a string that holds one. */
export function isNumeric(value: unknown): boolean {
  return typeof value === 'string'
    ? value.trim() !== '' && !Number.isNaN(Number(value))
    : /^(?:number|bigint)$/.test(typeof value)
}

/** Also takes the number as a string, because such settings come from environment variables. */
export function numeric(inner: Rule): Rule {
  return {
    ...inner,
    check: (value, warn) => inner.check(typeof value === 'string' && isNumeric(value) ? Number(value) : value, warn),
  }
}

/** A rule for a number from `min` to `max`. Infinite bounds also admit infinite values. */
export function number(form: string, min: number = Number.NEGATIVE_INFINITY, max: number = Number.POSITIVE_INFINITY): Rule {
  return rule(form, (value) => typeof value === 'number' && value >= min && value <= max)
}

/**
 * The values of `Date.now()` from 2020 to 2068. As durations they are more than 50 and less than 100 years, so the usual ways to write
 * "for ever" lie outside.
 */
const TIMESTAMP_MS_MIN = 1.6e12
const TIMESTAMP_MS_MAX = 3.1e12

/** A rule for a number of milliseconds. It refuses a point in time, such as `Date.now() + 200`, which would mean decades. */
export function duration(inner: Rule = number('a number of milliseconds')): Rule {
  return {
    ...inner,
    check(value, warn) {
      if (typeof value === 'number' && value >= TIMESTAMP_MS_MIN && value < TIMESTAMP_MS_MAX)
        throw new ValidationFailure(
          `is ${value}, a point in time; it must be a duration in milliseconds, such as time - Date.now()`,
        )
      return inner.check(value, warn)
    },
  }
}

export function integer(min: number, max: number = Number.MAX_SAFE_INTEGER): Rule {
  const form = max === Number.MAX_SAFE_INTEGER ? `a whole number, at least ${min}` : `a whole number from ${min} to ${max}`
  return rule(form, (value) => Number.isInteger(value) && (value as number) >= min && (value as number) <= max)
}

/** A bigint, or its string form as in JSON. */
export const long: Rule = {
  check(value) {
    if (typeof value === 'bigint') return value
    if (typeof value === 'string' && /^(?:-?\d{1,20}|0x[\da-f]{1,16})$/i.test(value)) return BigInt(value)
    throw mustBe('a bigint', value)
  },
}

export function oneOf(...values: readonly string[]): Rule {
  return rule(`one of ${values.map((value) => `'${value}'`).join(', ')}`, (value) => values.includes(value as string))
}

/** A rule for an object that has these methods. */
export function implementing(form: string, ...methods: readonly string[]): Rule {
  return rule(form, (value) => methods.every((name) => typeof (value as Fields | null)?.[name] === 'function'))
}

/** A logger. Missing levels are filled in with no-ops. */
export const logger: Rule = {
  check(value) {
    const levels = Object.keys(silentLogger).filter((level) => typeof Reflect.get(Object(value), level) === 'function')
    if (levels.length === 0) throw mustBe('an object with the methods debug, info, warn and error, such as console', value)
    if (levels.length === Object.keys(silentLogger).length) return value
    return {
      ...silentLogger,
      ...Object.fromEntries(levels.map((level) => [level, Reflect.get(Object(value), level).bind(value)])),
    }
  },
}

/** Makes an argument optional. The keys of `options` are optional by default. */
export function optional(inner: Rule): Rule {
  return { ...inner, check: (value, warn) => (isMissing(value, inner) ? undefined : inner.check(value, warn)) }
}

/** Makes an option required. */
export function required(inner: Rule): Rule {
  return { ...inner, isRequired: true }
}

export function withDefault(usual: unknown, inner: Rule): Rule {
  return { ...inner, usual }
}

/**
 * Marks an option that affects the result, so misspelling its key is an error. Passing its bare value instead of the options object is an
 * error too; `claims` recognizes such values.
 */
export function neverIgnored(inner: Rule, claims: (value: unknown) => boolean = () => false): Rule {
  return { ...inner, claims }
}

/**
 * Ignores an invalid value with a warning, for a key that may be the program's own, and for cleanup calls: a refused `close` or `release`
 * would keep locks, and a refused `stop` a server. `name` is for that warning.
 */
export function lenient(name: string, { claims: _, ...inner }: Rule): Rule {
  return {
    ...inner,
    check(value, warn) {
      try {
        return inner.check(value, warn)
      } catch (error) {
        if (!(error instanceof ValidationFailure)) throw error
        warn(`${name}${error.place} is ignored: it ${error.message}`)
        return undefined
      }
    },
  }
}

/** Wraps a rule so that its error messages do not reveal the value. */
export function secret(inner: Rule): Rule {
  return {
    ...inner,
    check(value, warn) {
      try {
        return inner.check(value, warn)
      } catch (error) {
        if (error instanceof ValidationFailure)
          error.message = error.message.replace(/^is (?:the (string) ".*"|-?[\d.]+n?);/, (_, type) => `is a ${type ?? 'number'};`)
        throw error
      }
    },
  }
}

export function isDefaultValue(value: unknown, part: Rule | undefined): boolean {
  const usual = part?.usual
  if (typeof usual === 'function') return usual(value)
  if (typeof usual === 'boolean') return parseBoolean(value) === usual
  const isPrintable = typeof usual === 'string' || typeof usual === 'number' || typeof usual === 'bigint'
  return isPrintable && Object(value) !== value && String(value) === String(usual)
}

function isMissing(value: unknown, { takesNull }: Rule): boolean {
  return value === undefined || (value === null && takesNull !== true)
}

// ---- lists and options

/** Accepts any iterable of valid items, and converts it to an array. */
export function list(form: string, item: Rule): Rule {
  return {
    check(value, warn) {
      if (typeof value !== 'object' || value === null || !(Symbol.iterator in value) || isBytes(value)) throw mustBe(form, value)
      return Array.from(value as Iterable<unknown>, (element, index) => checkField(index, item, element, warn))
    },
  }
}

/** Checks a field or an element of a value. */
export function checkField(place: string | number, part: Rule, value: unknown, warn: Warn): unknown {
  try {
    return part.check(value, warn)
  } catch (error) {
    if (error instanceof ValidationFailure) error.place = (typeof place === 'number' ? `[${place}]` : `.${place}`) + error.place
    throw error
  }
}

type Fields = Readonly<Record<string, unknown>>

/** A rule for each key of `T`, so that the compiler notices an option without one. */
export type OptionRules<T> = { readonly [Key in T extends unknown ? keyof T : never]: Rule }

type Adviser = (options: Fields, value: unknown, key: string) => string | null

/** Hints that `options` uses to explain mistakes other than misspelled keys. */
export interface OptionAdvice {
  /**
   * Keys from other libraries or calls. Each maps to the right key (`'tls'`), the right key and value (`"mode: 'ephemeral'"`), or a
   * sentence. A function returns one of these, or null if the options already have the intended effect. The key is refused if the
   * right key is `neverIgnored`, or if the function throws `unknownKeyError`. Otherwise it is ignored with a warning.
   */
  readonly instead?: Readonly<Record<string, string | Adviser>>
  /** Recognizes values that are an error if passed instead of the options object, in addition to those of `neverIgnored` options. */
  readonly claims?: (value: unknown) => boolean
  /** An example for the error about a value that is not an object. */
  readonly example?: string
}

/** Maps each of the space-separated keys to the same advice. */
export function sameAdviceFor<T>(keys: string, advice: T): Readonly<Record<string, T>> {
  return Object.fromEntries(keys.split(' ').map((key) => [key, advice]))
}

/** The error for an unknown key that must not be ignored. */
export function unknownKeyError(key: string, right: string): ValidationFailure {
  return new ValidationFailure(`has the unknown key ${quoted(key)}; ${right}`)
}

/** Whether a value is false, or a word such as `no`. */
export function isOff(value: unknown): boolean {
  return value !== '' && parseBoolean(value) === false
}

/** Advice for a key such as `overwrite`, which is an error when it is false. */
export function errorWhenOff(right: string): Adviser {
  return (_, value, key) => {
    if (isOff(value)) throw unknownKeyError(key, right)
    return null
  }
}

/** Advice for a key that asks for something that the call cannot do. It is an error unless it is null or off. */
export function errorWhenSet(right: string): Adviser {
  return (_, value, key) => {
    if (value !== null && parseBoolean(value) !== false) throw unknownKeyError(key, right)
    return null
  }
}

/** The rule for an options object. Removes unknown keys, and copies the object only if something changes. */
export function options<T>(table: OptionRules<T>, advice: OptionAdvice = {}): Rule {
  const known = new Map<string, Rule>(Object.entries(table))
  const needed = [...known].filter(([, { isRequired }]) => isRequired === true)
  const form = `an object such as ${advice.example ?? `{ ${[...known.keys()].slice(0, 4).join(', ')} }`}`
  const judgeUnknown = unknownKeys(known, advice)
  const vitals = [...known.values()].flatMap((part) => part.claims ?? [])
  // A promise, a map or a misplaced object may contain a `neverIgnored` option.
  const claims = (value: unknown): boolean =>
    advice.claims?.(value) === true ||
    vitals.some((isClaimed) => isClaimed(value) || isPromise(value) || isOptionsObject(value) || kindOf(value) === 'Map')
  return {
    isOptions: true,
    claims,
    check(value, warn) {
      if (needed.length === 0 && (value === undefined || value === null || value === false || value === '')) return undefined
      if (!isOptionsObject(value)) {
        if (needed.length > 0 || claims(value)) throw mustBe(form, value)
        if (typeof value === 'function') throw callbackError()
        // Omit the value from the warning, so that repeated calls give the same warning and it is logged once.
        warn(`a value of type ${typeof value} passed as the options is ignored; they must be ${form}`)
        return undefined
      }
      const fields = value.constructor === Object ? value : flattened(value, known.keys())
      for (const [key, part] of needed) if (fields[key] === undefined) checkField(key, part, undefined, warn)
      let copy: Record<string, unknown> | null = null
      let foreign: string[] | null = null
      for (const key in fields) {
        const given = fields[key]
        if (given === undefined) continue
        const part = known.get(key)
        if (part === undefined && !judgeUnknown(key, fields, warn)) {
          foreign ??= []
          foreign.push(key)
        }
        const isLeftOut = part === undefined || (isMissing(given, part) && part.isRequired !== true)
        const checked = isLeftOut ? undefined : checkField(key, part, given, warn)
        if (checked === given) continue
        copy ??= flattened(fields, [])
        if (checked === undefined) delete copy[key]
        else copy[key] = checked
      }
      if (foreign !== null) warn(`${areIgnored(foreign)}; the known keys are ${[...known.keys()].join(', ')}`)
      return copy ?? fields
    },
  }
}

/** A plain copy that includes symbols and inherited fields. Class getters are not enumerable, so they are read by `names`. */
function flattened(value: Fields, names: Iterable<string>): Record<string, unknown> {
  const copy: Record<string, unknown> = {}
  for (const key in value) if (key !== '__proto__') copy[key] = value[key]
  for (const key of Object.getOwnPropertySymbols(value)) Reflect.set(copy, key, Reflect.get(value, key))
  for (const name of names) if (name in value) copy[name] = value[name]
  return copy
}

export const NEVER_CALLED_HINT = 'the function is never called. Calls take no callback: await their result'

/** The error for a callback in the style of other clients. The program would wait for it for ever. */
export function callbackError(): ValidationFailure {
  return new ValidationFailure('is a function that would never be called. Calls take no callback: await their result')
}

/** Whether a value can be an options object. Arrays, promises, signals, maps and bytes cannot: their content would be ignored. */
export function isOptionsObject(value: unknown): value is Fields {
  if (typeof value !== 'object' || value === null) return false
  return (
    value.constructor === Object || !(Symbol.iterator in value || 'then' in value || /^(?:AbortSignal|Date)$/.test(kindOf(value)))
  )
}

/**
 * Creates the handler for unknown option keys. The handler throws if the key was meant as a `neverIgnored` option. Otherwise it warns if it
 * has a hint for the key, and returns false if it has no hint.
 */
function unknownKeys(
  known: ReadonlyMap<string, Rule>,
  { instead = {} }: OptionAdvice,
): (key: string, given: Fields, warn: Warn) => boolean {
  const names = [...Object.keys(instead), ...known.keys()]
  // Cache the lookups, which are slow, because a program may pass the same unknown keys with every call.
  const found = new Map<string, string | null>()
  return (key, given, warn) => {
    let name = found.get(key)
    if (name === undefined) {
      name = names.includes(key) ? key : (names.findLast((other) => isMisspelling(key, other)) ?? null)
      if (found.size < WARNINGS_MAX) found.set(key, name)
    }
    const entry = name === null || known.has(name) ? name : instead[name]
    const meant = typeof entry === 'function' ? entry(given, given[key], key) : (entry ?? null)
    if (meant === null) return false
    const target = known.get(meant)
    const right = /^\w+(?::|$)/.test(meant) ? `write { ${meant.includes(':') ? meant : `${meant}: ...`} }` : meant
    const value = given[key]
    const isOverruled = target !== undefined && given[meant] !== undefined && given[meant] !== null
    const isUnset = value === null || (!isNumeric(value) && parseBoolean(value) === false && target?.usual !== true)
    const part = known.get(meant.split(':', 1)[0] ?? '')
    const isVital = part?.claims !== undefined && part.isOptions !== true
    if (isVital && !isOverruled && !isUnset && !isDefaultValue(value, target)) throw unknownKeyError(key, right)
    warn(`${areIgnored([key])}; ${right}`)
    return true
  }
}

function areIgnored(keys: readonly string[]): string {
  const listed = keys.slice(0, 10).map(quoted).join(', ') + (keys.length > 10 ? ', ...' : '')
  return keys.length === 1 ? `the unknown key ${listed} is ignored` : `the unknown keys ${listed} are ignored`
}

function quoted(key: string): string {
  return shownText(JSON.stringify(key.slice(0, 60)))
}

/**
 * Whether `key` is a typo of `name`. Stricter than `nearestName`, because a match can cause an error: `node` must not match `mode`.
 */
export function isMisspelling(key: string, name: string): boolean {
  const [from, to] = [stemOf(key), stemOf(name)]
  if (from === to) return true
  if (Math.abs(from.length - to.length) > 2) return false
  const distance = editDistance(from, to)
  const letters = (word: string): string => word.split('').sort().join('')
  if (to.length <= 5) return distance === 1 && (from.length !== to.length ? to.length === 5 : letters(from) === letters(to))
  return distance <= (to.length < 12 ? 1 : 2) && from[0] === to[0]
}

/** Normalizes a key by dropping case, separators, unit and plural, so that `session_timeout` matches `sessionTimeoutMs`. */
function stemOf(key: string): string {
  return key
    .replace(/^is(?=[A-Z_])/, '')
    .toLowerCase()
    .replace(/[-_\s]/g, '')
    .replace(/(?<=...)(?:(?:in)?(?:ms|millis|milliseconds|sec|secs|seconds)|s)$/, '')
}
