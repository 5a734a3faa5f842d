// Encodes answers as JSON lines for the network. JSON has no bigints or bytes, so these become objects with a single key.

import type { AnswerItem } from './query.ts'

const LONG = '$long'
const BYTES = '$bytes'

export function formatResultLine(item: AnswerItem): string {
  return `${JSON.stringify(item, encode)}\n`
}

export function parseAnswerLine(line: string): AnswerItem {
  return JSON.parse(line, decode) as AnswerItem
}

/** Reads the original value from `this`, because `value` is already the result of `toJSON` for a Buffer. */
function encode(this: unknown, key: string, value: unknown): unknown {
  if (typeof value === 'bigint') return { [LONG]: String(value) }
  const original: unknown = typeof this === 'object' && this !== null ? Reflect.get(this, key) : value
  if (original instanceof Uint8Array)
    return { [BYTES]: Buffer.from(original.buffer, original.byteOffset, original.length).toString('base64') }
  return value
}

function decode(_key: string, value: unknown): unknown {
  if (typeof value !== 'object' || value === null) return value
  const long: unknown = Reflect.get(value, LONG)
  if (typeof long === 'string') return BigInt(long)
  const bytes: unknown = Reflect.get(value, BYTES)
  return typeof bytes === 'string' ? new Uint8Array(Buffer.from(bytes, 'base64')) : value
}
