import { decodeJson, decodeText, encodeJson, encodeText, ZooKeeperError } from '@tskeeper/client'
import * as checks from '@tskeeper/client/internal/argument-checks'
import { inspected } from '@tskeeper/client/internal/callback-errors'
import { failureReasonText, type Rule, rules, stringLikeRule } from '../argument-rules.ts'

/** Converts between a value and a node's data. */
export interface Codec<T> {
  encode(value: T): Uint8Array
  /** Throws if the data is invalid. */
  decode(data: Uint8Array): T
}

/** Accepts a bigint or a safe integer, and converts it to a bigint. Larger numbers may have lost digits. */
export const integerRule: Rule = {
  check(value) {
    if (typeof value === 'bigint') return value
    if (typeof value === 'number' && Number.isSafeInteger(value)) return BigInt(value)
    throw rules.mustBe('a bigint such as 1n, or a safe integer', value)
  },
}

/** Text as UTF-8. */
export const textCodec: Codec<string> = { encode: (value) => encodeText(value), decode: decodeText }

/** A whole number as decimal text, of any size: the layout of kazoo's Counter and of most people's scripts. An empty node is 0. */
export const integerCodec: Codec<bigint> = {
  encode: (value) => encodeText(String(value)),
  decode: (data) => {
    const text = decodeText(data).trim()
    if (!/^(?:[-+]?\d+)?$/.test(text)) throw new TypeError(`"${text}" is not a whole number`)
    return BigInt(text.replace('+', ''))
  },
}

// Validate values before encoding, because undecodable data would break all other clients of the node.
checks.checkMethods(textCodec, 'textCodec.', { encode: { throws: { value: stringLikeRule } }, decode: null })
checks.checkMethods(integerCodec, 'integerCodec.', { encode: { throws: { value: integerRule } }, decode: null })

/**
 * JSON in UTF-8. `check` gets the parsed value and gives it back as a `T`, or throws: other programs can write to the node, too.
 * `encode` checks the value as readers will parse it, and throws `BAD_ARGUMENTS` if they would refuse it, so nothing is written.
 */
export function jsonCodec<T>(check: (value: unknown) => T): Codec<T> {
  ;[check = (value) => value as T] = checks.checkArguments('jsonCodec', { check: rules.optional(rules.callback) }, [check])
  const decode = (data: Uint8Array): T => check(decodeJson(data))
  return {
    encode(value) {
      const data = encodeJson(value)
      let readBack: unknown
      try {
        readBack = decode(data)
      } catch (cause) {
        const message = `the value fails the check of its jsonCodec, so readers would refuse it: ${failureReasonText(cause)}`
        throw new ZooKeeperError('BAD_ARGUMENTS', message, { cause })
      }
      if (!rules.isPromise(readBack)) return data
      readBack.then(undefined, () => undefined)
      throw refusal('the check of a jsonCodec returned a promise; it must return the value, or throw')
    },
    decode,
  }
}

/** Encodes a value for a write. Copies the bytes, because the write may be sent much later and the codec may reuse its buffer. */
export function encodeForWrite<T>(codec: Codec<T>, value: T): Uint8Array {
  const encoded = codec.encode(value)
  // A codec that is written in JavaScript may return a string.
  if (typeof encoded === 'string') return encodeText(encoded)
  return rules.isBytes(encoded) ? new Uint8Array(encoded) : encoded
}

export function equalBytes(left: Uint8Array, right: Uint8Array): boolean {
  return left.length === right.length && left.every((byte, index) => byte === right[index])
}

/** A [Standard Schema](https://standardschema.dev) for values of type `T`, such as a schema of zod, Valibot or ArkType. */
export interface StandardSchema<T> {
  readonly '~standard': { readonly validate: (value: unknown) => SchemaResult<T> | Promise<SchemaResult<T>> }
}

type SchemaResult<T> = { readonly value: T; readonly issues?: undefined } | { readonly issues: readonly SchemaIssue[] }

interface SchemaIssue {
  readonly message: string
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined
}

const SCHEMA = rules.rule(
  'a Standard Schema such as z.object({ ... }); jsonCodec takes a function',
  (value) => typeof Object(value)['~standard']?.validate === 'function',
)

/**
 * JSON in UTF-8, checked by a schema in both directions. `encode` checks the value as readers will parse it, and throws
 * `BAD_ARGUMENTS` if they would refuse it, so nothing is written. The schema must be synchronous. If it transforms values, it must
 * accept the JSON of its own output and leave it unchanged, as `z.coerce.date()` does. `encode` refuses a value otherwise, because
 * each update would transform it again. JSON stores an invalid `Date`, `NaN` and `Infinity` as `null`, so `encode` also refuses
 * these unless the schema reads that `null` as `null` or as the same value.
 *
 * ```ts
 * import { z } from 'zod'
 *
 * const pool = new Configuration(zk, '/config/pool', schemaCodec(z.object({ workers: z.number().min(1) })))
 * await pool.publish({ workers: -1 }) // rejects
 * ```
 */
export function schemaCodec<T>(schema: StandardSchema<T>): Codec<T> {
  checks.checkArguments('schemaCodec', { schema: SCHEMA }, [schema])
  const read = (data: Uint8Array, refusal: (message: string) => Error): T => {
    const result = schema['~standard'].validate(decodeJson(data))
    if ('then' in result) {
      result.then(undefined, () => undefined)
      throw refusal('schemaCodec does not support asynchronous schemas')
    }
    if (result.issues === undefined) return result.value
    throw refusal(failureReasonText(`the value does not match its schema: ${result.issues.map(describeIssue).join('; ')}`))
  }
  return {
    encode(value) {
      const data = encodeJson(value)
      const readBack = read(data, refusal)
      refuseMisreadNulls(value, readBack, (json) => read(json, refusal))
      const once = encodeJson(readBack)
      if (decodeText(encodeJson(read(once, refusal))) !== decodeText(once))
        throw refusal(
          'the schema changes its own output, so each update would change the value again: transform it after reading',
        )
      return data
    },
    decode: (data) => read(data, (message) => new TypeError(message)),
  }
}

function refusal(message: string): Error {
  return new ZooKeeperError('BAD_ARGUMENTS', message)
}

/** Stands for a property that the schema strips or renames. */
const STRIPPED = Symbol('stripped')

/** Walks `value` as JSON does, and compares each date or number that becomes `null` with the same place in `readBack`. */
function refuseMisreadNulls(value: unknown, readBack: unknown, parse: (json: Uint8Array) => unknown): void {
  let unplacedCount = 0
  const parents = new Map<unknown, { readonly path: readonly string[]; readonly read: unknown }>()
  const probe = JSON.stringify(value, function (this: object, key, json: unknown) {
    const parent = parents.get(this)
    const path = parent === undefined ? [] : [...parent.path, key]
    const read = parent === undefined ? readBack : propertyOf(parent.read, key)
    const readJson: unknown = typeof Object(read).toJSON === 'function' ? Object(read).toJSON(key) : read
    const lost = nameIfLost(json ?? Reflect.get(this, key))
    if (lost !== null && read !== null && read !== STRIPPED && nameIfLost(readJson ?? read) !== lost)
      throw refusal(describeIssue({ path, message: `JSON stores ${lost} as null, which the schema reads as another value` }))
    if (typeof json === 'object') parents.set(json, { path, read: readJson })
    if (lost === null || read !== STRIPPED) return json
    unplacedCount += 1
    return 1
  })
  if (unplacedCount === 0 || nullCount(readBack) >= nullCount(value)) return
  // The schema either stripped these values, or renamed and converted them. Parse again with 1 in their place: the result stays the same
  // only if they were stripped.
  if (!inspected(() => JSON.stringify(parse(encodeText(probe))) === JSON.stringify(readBack), false))
    throw refusal('JSON stores an invalid Date, NaN or Infinity as null, which the schema reads as another value')
}

function nullCount(whole: unknown): number {
  let count = 0
  JSON.parse(decodeText(encodeJson(whole)), (_, value: unknown) => {
    if (value === null) count += 1
  })
  return count
}

function propertyOf(parent: unknown, key: string): unknown {
  const isRecord = typeof parent === 'object' && parent !== null && !Array.isArray(parent)
  return parent === STRIPPED || (isRecord && !(key in parent)) ? STRIPPED : Object(parent)[key]
}

/** Names a date or number that JSON cannot represent. The tag also identifies dates of another realm. */
function nameIfLost(value: unknown): string | null {
  const tag = Object.prototype.toString.call(value)
  if ((tag !== '[object Date]' && tag !== '[object Number]') || Number.isFinite(Number(value))) return null
  return tag === '[object Date]' ? 'an invalid Date' : String(value)
}

function describeIssue({ message, path = [] }: SchemaIssue): string {
  const location = Array.from(path, (part) => String(typeof part === 'object' ? part.key : part)).join('.')
  return location === '' ? message : `${location}: ${message}`
}
