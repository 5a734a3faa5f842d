import { JAVA_INTEGER_MAX, JAVA_INTEGER_MIN, parseBoundedInteger } from '@tskeeper/core'
import { readDuration } from './duration.ts'

const HOUR_MS = 3_600_000

/**
 * Parses a duration into hours. A bare number means hours; Apache's 3.10 also accepts a unit, as in `30m`, and this
 * server several, as in `1h30m`. Throws a `ConfigError` that names `origin`.
 */
export function hoursOf(text: string, origin: string, warn?: (warning: string) => void): number {
  // Unlike a command-line option, a setting may have a sign, and a capital M for minutes.
  const term = /^[+-]?(\d+(?:ms|[smhd]))$/i.exec(text)?.[1]
  const hours = (readDuration(term?.toLowerCase() ?? text) ?? Number.POSITIVE_INFINITY) / HOUR_MS
  if (term?.endsWith('M'))
    warn?.(`${origin} counts as minutes, not months: write ${text.toLowerCase()} for minutes, or days, as in 30d`)
  if (hours <= 24 * JAVA_INTEGER_MAX) return text.startsWith('-') ? -hours : hours
  const remedy = `${origin} must be a number of hours, or one with a unit (ms, s, m, h, d, w), as in 30m`
  return parseBoundedInteger(text, JAVA_INTEGER_MIN, JAVA_INTEGER_MAX, remedy)
}
