// Formats JSON like Apache's admin server. Scripts that parse it with grep and sed depend on the exact whitespace.
//
//     {
//       "connections" : [ {
//         "session_id" : 72057660874555392
//       } ],
//       "command" : "connections",
//       "error" : null
//     }

import { shownText } from '@tskeeper/protocol/basics'
import { formatMetricDouble } from '../../telemetry/metrics/number-format.ts'

/** A `number` is an integer; use `JsonDouble` for fractions. 64-bit integers are bigints and are printed exactly. */
export type JsonValue = null | boolean | string | number | bigint | JsonDouble | readonly JsonValue[] | JsonObject

/** Use a `Map` if keys may look like integers, because a plain object would reorder them. */
export type JsonObject = { readonly [name: string]: JsonValue } | ReadonlyMap<string, JsonValue>

/** A number that is always printed with a decimal point: `0.0`. */
export class JsonDouble {
  readonly value: number

  constructor(value: number) {
    this.value = value
  }
}

/** An array whose items are generated lazily. An `undefined` item prints nothing and lets the caller yield. */
export class LazyJsonArray {
  readonly items: Iterable<JsonValue | undefined>

  constructor(items: Iterable<JsonValue | undefined>) {
    this.items = items
  }
}

/** An object whose members are generated lazily, like the items of a `LazyJsonArray`. */
export class LazyJsonObject {
  readonly members: Iterable<readonly [name: string, value: LazyJsonValue] | undefined>

  constructor(members: Iterable<readonly [name: string, value: LazyJsonValue] | undefined>) {
    this.members = members
  }
}

export type LazyJsonValue = JsonValue | LazyJsonArray | LazyJsonObject

const INDENT = '  '
/** The `lineStart` of the outermost object: no indentation. */
const FIRST_LINE = '\n'

export function jsonText(value: JsonValue): string {
  return textOf(value, FIRST_LINE)
}

/** Like `jsonText`, but yields the text in chunks, for an object with long members. */
export function jsonChunks(members: Readonly<Record<string, LazyJsonValue>>): Iterable<string> {
  return objectChunks(Object.entries(members), FIRST_LINE)
}

function* chunksOf(value: LazyJsonValue, lineStart: string): Generator<string> {
  if (value instanceof LazyJsonArray) yield* arrayChunks(value.items, lineStart)
  else if (value instanceof LazyJsonObject) yield* objectChunks(value.members, lineStart)
  else yield textOf(value, lineStart)
}

function* arrayChunks(items: LazyJsonArray['items'], lineStart: string): Generator<string> {
  let separator = '[ '
  for (const item of items) {
    yield item === undefined ? '' : separator + textOf(item, lineStart)
    if (item !== undefined) separator = ', '
  }
  yield separator === '[ ' ? '[ ]' : ' ]'
}

function* objectChunks(members: LazyJsonObject['members'], lineStart: string): Generator<string> {
  const innerStart = lineStart + INDENT
  let separator = '{'
  for (const member of members) {
    if (member === undefined) {
      yield ''
      continue
    }
    yield `${separator}${innerStart}${quoted(member[0])} : `
    separator = ','
    yield* chunksOf(member[1], innerStart)
  }
  yield separator === '{' ? '{ }' : `${lineStart}}`
}

function textOf(value: JsonValue, lineStart: string): string {
  const parts: string[] = []
  write(parts, value, lineStart)
  return parts.join('')
}

/** `lineStart` is the newline and indentation before the object's closing brace. Arrays add no indentation. */
function write(parts: string[], value: JsonValue, lineStart: string): void {
  if (value === null || typeof value !== 'object') parts.push(typeof value === 'string' ? quoted(value) : String(value))
  else if (value instanceof JsonDouble) parts.push(formatMetricDouble(value.value))
  else if (isArray(value)) writeArray(parts, value, lineStart)
  else writeObject(parts, value, lineStart)
}

function writeArray(parts: string[], values: readonly JsonValue[], lineStart: string): void {
  parts.push('[')
  for (const [index, value] of values.entries()) {
    parts.push(index === 0 ? ' ' : ', ')
    write(parts, value, lineStart)
  }
  parts.push(' ]')
}

function writeObject(parts: string[], object: JsonObject, lineStart: string): void {
  const innerStart = lineStart + INDENT
  let isEmpty = true
  parts.push('{')
  for (const [name, value] of object instanceof Map ? object : Object.entries(object)) {
    if (!isEmpty) parts.push(',')
    isEmpty = false
    parts.push(innerStart, quoted(name), ' : ')
    write(parts, value, innerStart)
  }
  parts.push(isEmpty ? ' }' : `${lineStart}}`)
}

/**
 * Also escapes C1 controls, Unicode line breaks and bidi controls, which `JSON.stringify` keeps and a terminal would interpret.
 */
function quoted(text: string): string {
  return shownText(JSON.stringify(text))
}

function isArray(value: object): value is readonly JsonValue[] {
  return Array.isArray(value)
}
