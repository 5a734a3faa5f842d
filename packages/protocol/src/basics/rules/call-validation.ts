// Applies the rules of `value-rules.ts` to the arguments of functions and methods, and reports the mistakes.

import { shownText } from '../escape-text.ts'
import {
  callbackError,
  formatValue,
  isAbsent,
  isPlainObject,
  kindOf,
  noOptions,
  type Rule,
  ValidationFailure,
  type Warn,
} from './value-rules.ts'

/** The rules of a function's parameters, by name and in their order. */
export type Signature = Readonly<Record<string, Rule>>

/** How a package reports mistakes. `Owner` is the object whose method is called. */
export interface ValidationReporter<Owner> {
  /** Creates the error to throw. `path` is the call's `path` argument, or null. */
  readonly error: (message: string, path: string | null) => Error
  readonly warn: (message: string, owner: Owner) => void
}

/** Creates the argument validator of one function. The validator converts the arguments in place, or throws. */
export function createValidator<Owner>(
  call: string,
  signature: Signature,
  reporter: ValidationReporter<Owner>,
): (values: unknown[], owner: Owner) => void {
  const names = Object.keys(signature)
  const parts = Object.values(signature)
  return (values, owner) => {
    if (values.length >= 3 && isIteration(values.at(-3), values.at(-2), values.at(-1))) values.length -= 2
    // One call gives at most one warning.
    const remarks: string[] = []
    const warn: Warn = (message) => {
      if (remarks.length < REMARKS_MAX && !remarks.includes(message)) remarks.push(message)
    }
    let index = 0
    try {
      for (; index < parts.length; index++) {
        const part = parts[index] as Rule
        const checked = part.check(values[index], warn)
        part.crossCheck?.(values[index], values)
        if (checked !== values[index]) values[index] = checked
      }
      for (; index < values.length; index++) checkSurplus(values[index], parts.at(-1), 'options' in signature, warn)
    } catch (error) {
      if (!(error instanceof ValidationFailure)) throw error
      const path = values[names.indexOf('path')]
      const isPath = typeof path === 'string'
      const subject = `${names[index] ?? `argument ${index + 1}`}${error.place}`
      // An argument of the wrong type may be in the wrong position, so show the parameter order.
      const isMisplaced = index >= parts.length || (parts.length > 1 && error.place === '' && error.message.startsWith('is '))
      const usage = isMisplaced ? `. The call is ${call}(${names.join(', ')})` : ''
      throw reporter.error(
        `${call}${isPath ? ` ${shownText(path.slice(0, 200))}` : ''}: ${subject} ${error.message}${usage}`,
        isPath ? path : null,
      )
    }
    if (remarks.length > 0) reporter.warn(`${call}: ${remarks.join('. Also, ')}`, owner)
  }
}

const REMARKS_MAX = 5

/** Recognizes the extra index and collection that `map` and `forEach` pass, as in `paths.map(zk.get.bind(zk))`. */
function isIteration(element: unknown, key: unknown, collection: unknown): boolean {
  if (Array.isArray(collection)) return typeof key === 'number' && key in collection && collection[key] === element
  if (Object(collection) !== collection || Object(collection).constructor === Object) return false
  if (kindOf(collection) === 'Set') return key === element && (collection as Set<unknown>).has(key)
  return kindOf(collection) === 'Map' && (collection as Map<unknown, unknown>).get(key) === element
}

/** Checks an argument after the last parameter, such as the flags in `create(path, data, null, 1)`, which other clients take. */
function checkSurplus(value: unknown, last: Rule | undefined, takesOptions: boolean, warn: Warn): void {
  if (isAbsent(value) || last?.ignoresSurplus === true) return
  if (!takesOptions && isPlainObject(value)) return void noOptions.check(value, warn)
  if (last === undefined) {
    // A method without parameters may be an event listener.
    if (typeof value === 'function') warn('the function is never called. Calls take no callback: await their result')
    return
  }
  if (typeof value === 'function') throw callbackError()
  throw new ValidationFailure(`is ${typeof value === 'string' ? 'a string' : formatValue(value)}, and would be ignored`)
}

/**
 * The signatures of all methods of `T`, so that the compiler reports a missing one. `rejects` is for async methods and `throws`
 * for the others. With `to`, the error goes to a function whose result the method returns. Null leaves a method unchecked.
 */
export type MethodSignatures<T> = {
  readonly [Key in keyof T & string as T[Key] extends (...values: never[]) => unknown ? Key : never]:
    | (T[Key] extends (...values: never[]) => Promise<unknown> ? Rejecting : Throwing<T>)
    | null
}

interface Rejecting {
  readonly rejects: Signature
  /** Exempts the method from `wrapPromise`. Set it if calls share a promise, because each wrapper could be an unhandled rejection. */
  readonly isUnwrapped?: boolean
}

interface Throwing<T> {
  readonly throws: Signature
  readonly to?: (owner: T, error: unknown) => unknown
}

/** Wraps the methods of a class with argument validation. `prefix` precedes their names in messages. */
export function checkMethods<T extends object>(
  prototype: T,
  prefix: string,
  methods: MethodSignatures<T>,
  reporter: ValidationReporter<T>,
  wrapPromise?: (result: Promise<unknown>, owner: T) => Promise<unknown>,
): void {
  type Entry = Rejecting | Throwing<T> | null
  for (const [name, entry] of Object.entries<Entry>(methods)) {
    if (entry === null) continue
    const method = Reflect.get(prototype, name) as (...values: unknown[]) => unknown
    const rejects = 'rejects' in entry
    const check = createValidator(prefix + name, rejects ? entry.rejects : entry.throws, reporter)
    const wrap = rejects && entry.isUnwrapped !== true ? wrapPromise : undefined
    const checked = function (this: T, ...values: unknown[]): unknown {
      try {
        check(values, this)
      } catch (error) {
        if (rejects) return Promise.reject(error)
        if (entry.to === undefined) throw error
        return entry.to(this, error)
      }
      const result = method.apply(this, values)
      // A method may pass on the result of a program's mock, which need not be a promise.
      return wrap !== undefined && result instanceof Promise ? wrap(result, this) : result
    }
    Object.defineProperties(checked, { name: { value: name }, length: { value: method.length } })
    Object.defineProperty(prototype, name, { value: checked, writable: true, configurable: true })
  }
}

/** The maximum number of remembered warnings. It bounds memory use if a program generates arbitrary keys. */
const WARNINGS_MAX = 100

const warnings = new WeakMap<object, Set<string>>()

/** Records a warning, and returns whether it is new for `receiver`. */
export function isNewWarning(receiver: object, message: string): boolean {
  const seen = warnings.get(receiver) ?? new Set()
  if (seen.has(message) || seen.size >= WARNINGS_MAX) return false
  warnings.set(receiver, seen.add(message))
  return true
}
