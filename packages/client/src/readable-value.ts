import { rules } from '@tskeeper/protocol/basics'
import { checkMethods } from './argument-checks.ts'
import { messageOf } from './callback-errors.ts'
import { decodeText } from './data-encoding.ts'
import type { ReadableValue, Schema } from './results.ts'
import type { Stat } from './stat.ts'

/** The result of a read. Its public fields are those of a `NodeValue`. */
export class ReadValue implements ReadableValue {
  readonly data: Uint8Array
  readonly isNull: boolean
  readonly stat: Stat
  readonly #path: string | null

  static {
    const encoding = rules.rule("'utf8' or left out; for others use Buffer.from(value.data)", (name) =>
      /^utf-?8$/i.test(String(name)),
    )
    // `json` checks its own argument, so that its errors can name the node.
    checkMethods<ReadValue>(ReadValue.prototype, '', {
      text: { throws: { encoding: rules.optional(encoding) } },
      json: null,
    })
  }

  constructor(data: Uint8Array | null, stat: Stat, path: string | null) {
    this.data = data ?? new Uint8Array(0)
    this.isNull = data === null
    this.stat = stat
    this.#path = path
  }

  text(): string {
    return decodeText(this.data)
  }

  json(): unknown
  json<T>(schema: Schema<T>): T
  json<T>(schema?: Schema<T>): unknown {
    const text = this.text()
    let value: unknown
    try {
      value = JSON.parse(text)
    } catch (error) {
      throw new SyntaxError(`${this.#subject} are no JSON: ${messageOf(error)}`, { cause: error })
    }
    if (schema === undefined) return value
    try {
      return check(schema, value)
    } catch (error) {
      throw new TypeError(`${this.#subject} are not as expected: ${messageOf(error)}`, { cause: error })
    }
  }

  get #subject(): string {
    return this.#path === null ? 'the data' : `the data of ${this.#path}`
  }
}

function check<T>(schema: Schema<T>, value: unknown): T {
  if (typeof schema !== 'function' && !('parse' in Object(schema) || '~standard' in Object(schema)))
    throw new TypeError(`the schema ${rules.mustBe('a function, or an object with parse', schema).message}`)
  // Test for a Standard Schema first: some are also functions, but do not throw when called with an invalid value.
  if ('~standard' in schema) {
    const result = schema['~standard'].validate(value)
    if ('then' in result) throw new TypeError('json() does not support asynchronous schemas')
    if (result.issues === undefined) return result.value
    throw new TypeError(result.issues.map(({ message }) => message).join('; '))
  }
  return typeof schema === 'function' ? schema(value) : schema.parse(value)
}
