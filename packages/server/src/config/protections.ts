// Interprets the field `protects` of the settings table: whether a value asks for a protection, and whether another value provides it.
// The start of a server, the container and `doctor` all decide with these functions.

import { isAnyAddress } from '@tskeeper/core'
import { editDistance } from '@tskeeper/protocol/basics'
import type { ConfigEntry } from './config-entry.ts'
import { readDuration } from './duration.ts'

const HOUR_MS = 3_600_000
/** The oldest version that a server accepts by default. */
const USUAL_TLS_VERSION = 'TLSv1.2'

/** Whether `text` asks for a protection. It may be a value that the server would misread, such as `yes` for `true`. */
export function protects(entry: ConfigEntry, text: string): boolean {
  const { protects: values } = entry
  if (values === null || text === '') return false
  if (typeof values !== 'string') return values.includes(intendedWord(entry, text))
  if (values === 'address') return !isAnyAddress(withoutBrackets(text))
  if (values === 'amount') return !(amountOf(text) <= 0)
  if (values === 'TLS versions') return oldestTlsVersion(text) >= USUAL_TLS_VERSION
  return true
}

/** Whether a server whose setting has the value `actual` has the protection that `wanted` asks for. `actual` is empty if not set. */
export function isInForce(entry: ConfigEntry, wanted: string, actual: string): boolean {
  const { protects: values, key, type, isSecret } = entry
  if (values === null || !protects(entry, wanted)) return true
  if (typeof values !== 'string') return values.indexOf(actual.toLowerCase()) >= values.indexOf(intendedWord(entry, wanted))
  if (values === 'address') return withoutBrackets(actual) === withoutBrackets(wanted) || [actual, wanted].every(isLoopback)
  if (values === 'amount') return amountOf(actual) >= amountOf(wanted)
  if (values === 'TLS versions') return oldestTlsVersion(actual) >= oldestTlsVersion(wanted)
  // One port or password protects as well as another.
  if (type === 'port' || isSecret) return actual !== ''
  const asked = itemsOf(wanted)
  const present = itemsOf(actual)
  if (key === 'acl.inherit')
    return asked.every((path) => present.some((each) => each === '/' || `${path}/`.startsWith(`${each}/`)))
  // A client needs only one of the schemes, so fewer are stricter.
  if (key === 'enforce.auth.schemes') return present.length > 0 && present.every((scheme) => asked.includes(scheme))
  return asked.join().toLowerCase() === present.join().toLowerCase()
}

/** Whether `text` is a protection that admits nobody whom the default would refuse. */
export function isStricterThanDefault(entry: ConfigEntry, text: string): boolean {
  return entry.protects !== 'selection' && protects(entry, text) && isInForce(entry, entry.defaultText ?? '', text)
}

export function meansTrue(text: string): boolean {
  const word = firstWord(text)
  return /^(y|yes|on|1|enabled?|required?|need)$/.test(word) || (word.length < 6 && editDistance(word, 'true') <= 1)
}

export function meansFalse(text: string): boolean {
  return /^(false|no?|none|off|0|disabled?)$/.test(firstWord(text))
}

/** The word of the setting that `text` stands for. */
function intendedWord({ type, choices }: ConfigEntry, text: string): string {
  if (type === 'boolean' && meansTrue(text)) return 'true'
  if (type === 'boolean' && meansFalse(text)) return 'false'
  if (type === 'yes-no' && meansFalse(text)) return 'no'
  if (!choices?.includes('need')) return firstWord(text)
  // Kafka and others call the choices for client certificates `required`, `requested` and `optional`.
  if (meansFalse(text)) return 'none'
  return /^(want|request|optional)/.test(firstWord(text)) ? 'want' : 'need'
}

function firstWord(text: string): string {
  return /\w+/.exec(text.toLowerCase())?.[0] ?? ''
}

/** A number, or a duration in hours. NaN if the text is neither. */
function amountOf(text: string): number {
  return /^[+-]?[\d.]*$/.test(text) ? Number(text) : (readDuration(text, HOUR_MS) ?? Number.NaN) / HOUR_MS
}

/** The names of the versions sort by age. Java's `TLS` selects the default versions. */
function oldestTlsVersion(text: string): string {
  return itemsOf(text).find((item) => item.startsWith('TLSv')) ?? USUAL_TLS_VERSION
}

function itemsOf(list: string): string[] {
  return (list.match(/[^,\s][^,]*/g) ?? []).map((item) => item.trim()).sort()
}

function withoutBrackets(address: string): string {
  return address.replace(/^\[(.*)\]$/, '$1')
}

function isLoopback(address: string): boolean {
  return /^(127\.[\d.]+|localhost|::1)$/.test(withoutBrackets(address))
}
