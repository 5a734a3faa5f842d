import { rules } from '@tskeeper/protocol/basics'

/** Data for a node: bytes, text (as UTF-8), or null, which servers distinguish from empty data. */
export type DataInput = Uint8Array | string | null

const encoder = new TextEncoder()
const decoder = new TextDecoder()

/** Encodes text as UTF-8. Throws a `TypeError` for a value that has no text, such as a plain object. */
export function encodeText(text: string): Uint8Array {
  if (typeof text !== 'string' && (text === undefined || text === null || String(text).startsWith('[object ')))
    throw new TypeError(`encodeText: text ${rules.mustBe('a string; encodeJson takes other values', text).message}`)
  return encoder.encode(text)
}

/** Decodes UTF-8 into text. */
export function decodeText(data: Uint8Array): string {
  if (data === undefined) throw new TypeError('decodeText: data is undefined; it must be a Uint8Array')
  return decoder.decode(data)
}

/** Encodes a value as UTF-8 JSON. Throws the errors of `JSON.stringify`, and a `TypeError` if JSON cannot represent the value. */
export function encodeJson(value: unknown): Uint8Array {
  if (typeof (value as Partial<Promise<unknown>> | null | undefined)?.then === 'function')
    throw new TypeError('a promise has no JSON form: is an await missing?')
  const text: string | undefined = JSON.stringify(value)
  if (text === undefined) throw new TypeError(`a ${typeof value} has no JSON form`)
  return encoder.encode(text)
}

/** Parses JSON text in UTF-8. Throws a `SyntaxError` if it is not valid JSON. */
export function decodeJson(data: Uint8Array): unknown {
  return JSON.parse(decoder.decode(data))
}
