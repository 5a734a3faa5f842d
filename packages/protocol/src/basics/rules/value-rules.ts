// Validation rules for the arguments of the public APIs of client, recipes and testing kit. JavaScript callers can pass anything.
//
// An invalid value or an unknown key is an error: ignoring it could give a wrong result, and no rule can tell what its author meant. Rules
// convert the documented loose values, such as null for a missing option or 'yes' for true, so that the implementation sees only the
// declared types.

import { jobIdOf } from '../../layouts/queue.ts'
import { shownText } from '../escape-text.ts'
import { silentLogger } from '../logger.ts'
import { nearestFirst } from '../nearest-name.ts'

/** Receives the warning for a harmless mistake. */
export type Warn = (text: string) => void

/** The valid values of an argument or option. */
export interface Rule {
  /** Returns the value to work with, or throws a `ValidationFailure`. */
  readonly check: (value: unknown, warn: Warn) => unknown
  /** For a parameter: throws a `ValidationFailure` if the value, as given, is valid but does not fit the other arguments. */
  readonly crossCheck?: (value: unknown, values: readonly unknown[]) => void
  /** Whether null is a value of this option. Otherwise null stands for a missing option. */
  readonly takesNull?: boolean
  readonly isRequired?: boolean
  /** For the last parameter of a method that may be used as an event listener: further arguments are ignored. */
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

export const flag: Rule = {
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

/**
 * Ignores an invalid value with a warning, for a mere label, and for cleanup calls: a refused `close` or `release`
 * would keep locks, and a refused `stop` a server. `name` is for that warning.
 */
export function lenient(name: string, inner: Rule): Rule {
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

export interface OptionAdvice {
  /**
   * Advice for space-separated unknown keys. It is only for keys whose users could not find our way from the list of known keys, and it
   * never decides whether a key is refused.
   */
  readonly hints?: Readonly<Record<string, string>>
  /** An example for the error about a value that is not an object. */
  readonly example?: string
  /** For cleanup calls: an unknown key causes only a warning, and the known keys still apply. */
  readonly isLenient?: boolean
}

/** The rule for an options object. It refuses unknown keys, and copies the object only if something changes. */
export function options<T>(table: OptionRules<T>, { hints = {}, example, isLenient = false }: OptionAdvice = {}): Rule {
  const known = new Map<string, Rule>(Object.entries(table))
  const needed = [...known].filter(([, { isRequired }]) => isRequired === true)
  const form = `an object such as ${example ?? `{ ${[...known.keys()].slice(0, 4).join(', ')} }`}`
  const adviceFor = (key: string): string => {
    const hint = Object.entries(hints).find(([keys]) => keys.split(' ').includes(key))?.[1]
    return `${hint === undefined ? 'the' : `${hint}. The`} known keys are ${nearestFirst(key, known.keys()).join(', ')}`
  }
  return {
    check(value, warn) {
      if (needed.length === 0 && isAbsent(value)) return undefined
      if (typeof value === 'function' && needed.length === 0) throw callbackError()
      if (!isOptionsObject(value)) throw mustBe(form, value)
      const fields = isLease(value)
        ? optionsOfLease(value)
        : value.constructor === Object
          ? value
          : flattened(value, known.keys())
      let copy: Record<string, unknown> | null = null
      for (const key in fields) {
        const given = fields[key]
        if (given === undefined) continue
        const part = known.get(key)
        if (part === undefined && !isLenient) throw unknownKeyError(key, adviceFor(key.slice(0, KEY_LENGTH_MAX)))
        if (part === undefined) warn(`the unknown key ${quoted(key)} is ignored; ${adviceFor(key.slice(0, KEY_LENGTH_MAX))}`)
        const isLeftOut = part === undefined || (isMissing(given, part) && part.isRequired !== true)
        const checked = isLeftOut ? undefined : checkField(key, part, given, warn)
        if (checked === given) continue
        copy ??= flattened(fields, known.keys())
        if (checked === undefined) delete copy[key]
        else copy[key] = checked
      }
      for (const [key, part] of needed) if (fields[key] === undefined) checkField(key, part, undefined, warn)
      return copy ?? fields
    },
  }
}

/** For the place where a program may expect options, although the call takes none. */
export const noOptions: Rule = {
  check(value) {
    const key = isPlainObject(value) ? Object.keys(value).find((name) => value[name] !== undefined) : undefined
    if (key !== undefined) throw unknownKeyError(key, 'this call takes no options')
    return value
  },
}

/** Whether an argument is left out, perhaps as `condition && value`. */
export function isAbsent(value: unknown): boolean {
  return value === undefined || value === null || value === false || value === ''
}

/** Recognizes a lease, a taken entry, and the context of a job or a schedule. Their types make them valid as `{ signal }`. */
function isLease(value: Fields): boolean {
  // The lease of several locks has `leases` instead of a token.
  return 'signal' in value && ('fencingToken' in value || 'leases' in value)
}

/** The fields of all kinds of lease and context, except `signal`, `id` and `data`. */
const LEASE_KEYS = [
  'fencingToken',
  'path',
  'leases',
  'release',
  'time',
  'attempt',
  'firstDueMs',
  'attach',
  'attachPut',
  'failure',
]

function optionsOfLease(lease: Fields): Fields {
  if (!isPlainObject(lease)) return { signal: lease['signal'] }
  // The program may have spread the lease into its options, so the other keys must still be checked.
  const others: Record<string, unknown> = { ...lease }
  for (const key of LEASE_KEYS) delete others[key]
  // Only a taken entry has data of its own.
  if ('failure' in lease) delete others['data']
  // Any id but the job's own is the program's key, and probably meant to deduplicate.
  if (lease['id'] === jobIdOf(String(lease['path']))) delete others['id']
  return others
}

/** Compares no constructors, because a plain object may come from another realm, as in Jest. */
export function isPlainObject(value: unknown): value is Fields {
  return typeof value === 'object' && value !== null && Object.getPrototypeOf(Object.getPrototypeOf(value) ?? value) === null
}

/**
 * A plain copy with symbols and inherited fields, but without inherited methods, such as `abort` of an AbortController. Class getters are
 * not enumerable, so they are read by `names`.
 */
function flattened(value: Fields, names: Iterable<string>): Record<string, unknown> {
  const copy: Record<string, unknown> = {}
  for (const key in value)
    if (key !== '__proto__' && (typeof value[key] !== 'function' || Object.hasOwn(value, key))) copy[key] = value[key]
  for (const key of Object.getOwnPropertySymbols(value)) Reflect.set(copy, key, Reflect.get(value, key))
  for (const name of names) if (name in value) copy[name] = value[name]
  return copy
}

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

function unknownKeyError(key: string, advice: string): ValidationFailure {
  return new ValidationFailure(`has the unknown key ${quoted(key)}; ${advice}`)
}

/** The part of a key that is shown and compared. A program may pass its data in place of the options. */
const KEY_LENGTH_MAX = 60

function quoted(key: string): string {
  return shownText(JSON.stringify(key.slice(0, KEY_LENGTH_MAX)))
}
