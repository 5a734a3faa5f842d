// Turns valid inputs into corrupted ones. The same seed gives the same inputs.

import type { SeededRandom } from '@tskeeper/protocol/basics'

/** Boundary values for lengths and counts. */
const INTEGERS = [0, 1, -1, -2, 255, 65_536, 1 << 20, 1 << 30, 0x7fffffff, -0x80000000]
const TOKENS = [
  '\r\n',
  '\n',
  '\0',
  '%',
  '%00',
  '..',
  '/',
  '"',
  '\\',
  '[',
  '{"a":',
  ':',
  ',',
  '-1',
  '1e999',
  '\u2028',
  '\\ud800',
  'é',
]
const JSON_VALUES = [
  'null',
  'true',
  '-1',
  '1e999',
  '0.5',
  '""',
  '"/"',
  '"\\u0000"',
  '"\\ud800"',
  '[]',
  '[null]',
  '{}',
  '{"toString":1}',
]
const DEEP_JSON = `${'['.repeat(20_000)}${']'.repeat(20_000)}`

export function pick<T>(random: SeededRandom, choices: readonly T[]): T {
  return choices[random.below(choices.length)] as T
}

/** Applies one to three random changes to the bytes. */
export function mutateBytes(random: SeededRandom, valid: Uint8Array | string): Buffer {
  let bytes: Buffer = Buffer.from(valid)
  for (let left = 1 + random.below(3); left > 0; left--) bytes = mutateOnce(random, bytes)
  return bytes
}

function mutateOnce(random: SeededRandom, bytes: Buffer): Buffer {
  const at = random.below(bytes.length + 1)
  const replace = (length: number, inserted: Uint8Array): Buffer =>
    Buffer.concat([bytes.subarray(0, at), inserted, bytes.subarray(at + length)])
  const integer = Buffer.alloc(4)
  integer.writeInt32BE(pick(random, INTEGERS))
  return pick(random, [
    () => replace(1, random.bytes(1)),
    () => replace(4, integer),
    () => replace(1 + random.below(16), Buffer.alloc(0)),
    () => replace(0, bytes.subarray(at, at + random.below(200))),
    () => replace(0, Buffer.from(pick(random, TOKENS).repeat(pick(random, [1, 1, 2, 20_000])))),
    () => bytes.subarray(0, at),
  ])()
}

/** Returns valid JSON in which one field is missing or has the wrong type. */
export function mutateJson(random: SeededRandom, valid: object): string {
  const fields = Object.entries(valid).map(([key, value]) => `"${key}":${JSON.stringify(value)}`)
  const index = random.below(fields.length)
  const key = Object.keys(valid)[index]
  if (random.below(8) === 0) fields.splice(index, 1)
  else fields[index] = `"${key}":${random.below(20) === 0 ? DEEP_JSON : pick(random, JSON_VALUES)}`
  return `{${fields.join(',')}}`
}

/** Returns JSON lines, some of them corrupted by `mutateBytes` or `mutateJson`. */
export function mutateLines(random: SeededRandom, valid: readonly object[]): Buffer {
  const lines = valid.map((line) => (random.below(valid.length) === 0 ? mutateJson(random, line) : JSON.stringify(line)))
  const text = `${lines.join('\n')}\n`
  return random.below(2) === 0 ? Buffer.from(text) : mutateBytes(random, text)
}
