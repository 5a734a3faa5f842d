// Parses a DIGEST-MD5 token: comma-separated `name=value` pairs. A value may be quoted, with backslash escapes.

import { SaslError } from './sasl-error.ts'

/** A sanity limit. Real tokens have about a dozen directives. */
const DIRECTIVES_MAX = 64

/** A token's values by lower-case directive name, in their original order. */
export type DigestDirectives = ReadonlyMap<string, readonly string[]>

/** Parses a token. Throws a `SaslError` if it is malformed. */
export function parseDirectives(text: string): DigestDirectives {
  const directives = new Map<string, string[]>()
  let at = skip(text, 0)
  let count = 0
  while (at < text.length) {
    const equals = text.indexOf('=', at)
    if (equals < 0) throw new SaslError(`there is no value at position ${at} of the token`)
    const name = text.slice(at, equals).trim().toLowerCase()
    const value = readValue(text, equals + 1)
    if (name === '' || ++count > DIRECTIVES_MAX) throw new SaslError('the token is malformed')
    const values = directives.get(name)
    if (values === undefined) directives.set(name, [value.text])
    else values.push(value.text)
    at = skip(text, value.end)
    if (at === value.end && at < text.length) throw new SaslError(`a comma is missing at position ${at} of the token`)
  }
  return directives
}

/** Returns the value of a directive that may appear at most once, or null if it is missing. */
export function optionalDirective(directives: DigestDirectives, name: string): string | null {
  const values = directives.get(name)
  if (values !== undefined && values.length > 1) throw new SaslError(`the token has ${name} more than once`)
  return values?.[0] ?? null
}

/** Returns the value of a directive that must appear exactly once. */
export function requiredDirective(directives: DigestDirectives, name: string): string {
  const value = optionalDirective(directives, name)
  if (value === null) throw new SaslError(`the token has no ${name}`)
  return value
}

/** Quotes and escapes a value. */
export function quoteDirectiveValue(value: string): string {
  return `"${value.replace(/["\\]/g, '\\$&')}"`
}

/** Skips commas and whitespace. Empty list elements are allowed. */
function skip(text: string, start: number): number {
  let at = start
  while (at < text.length && ', \t\r\n'.includes(text.charAt(at))) at++
  return at
}

function readValue(text: string, start: number): { readonly text: string; readonly end: number } {
  let at = start
  while (text.charAt(at) === ' ') at++
  if (text.charAt(at) !== '"') {
    const comma = text.indexOf(',', at)
    const end = comma < 0 ? text.length : comma
    return { text: text.slice(at, end).trim(), end }
  }
  let value = ''
  for (at++; at < text.length; at++) {
    const character = text.charAt(at)
    if (character === '"') return { text: value, end: at + 1 }
    if (character === '\\') at++
    value += text.charAt(at)
  }
  throw new SaslError('a quote is not closed')
}
