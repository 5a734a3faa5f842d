// Formats and parses times and durations for the command line and the console. `readTime` accepts every format that any part of the product
// prints. This module also runs in the browser, and never reads the clock.

import { readDuration } from '../config/duration.ts'

export { readDuration }

const MINUTE_MS = 60_000
const HOUR_MS = 60 * MINUTE_MS
const DAY_MS = 24 * HOUR_MS

/** Thrown for a well-formed time that does not exist or is ambiguous. */
export class TimeError extends Error {}

/**
 * Formats a time as `2026-12-22 14:03:07.120+01:00` in the local time zone. There is no space before the offset, because scripts
 * split lines into fields.
 */
export function timeText(timeMs: number): string {
  const offsetMs = localOffsetMs(timeMs)
  const wall = new Date(timeMs + offsetMs)
  // Damaged files may contain a number that is not a valid time.
  if (Number.isNaN(wall.getTime())) return `${timeMs} ms`
  return `${wall.toISOString().slice(0, -1).replace('T', ' ')}${offsetText(offsetMs)}`
}

/** Rounds a measured duration: `850 ms`, `12.3 s`, `4 min 5 s`, `3 h 20 min` or `12 d 4 h`. */
export function durationText(durationMs: number): string {
  const seconds = Math.round(durationMs / 1000)
  if (durationMs < 1000) return `${Math.round(durationMs)} ms`
  if (durationMs < MINUTE_MS) return `${Math.round(durationMs / 100) / 10} s`
  const pair = (unit: string, unitSeconds: number, part: string, partSeconds: number): string => {
    const rest = Math.floor((seconds % unitSeconds) / partSeconds)
    return `${Math.floor(seconds / unitSeconds)} ${unit}${rest === 0 ? '' : ` ${rest} ${part}`}`
  }
  if (seconds < 3600) return pair('min', 60, 's', 1)
  return seconds < 86_400 ? pair('h', 3600, 'min', 60) : pair('d', 86_400, 'h', 3600)
}

const UNITS = [
  ['d', DAY_MS],
  ['h', HOUR_MS],
  ['min', MINUTE_MS],
  ['s', 1000],
] as const

/** Formats a setting, such as a timeout or a TTL, in the largest unit that divides it: `1500 ms`, `90 s` or `2 h`. */
export function exactDurationText(durationMs: number): string {
  const [unit, unitMs] = UNITS.find(([, unitMs]) => durationMs > 0 && durationMs % unitMs === 0) ?? ['ms', 1]
  return `${durationMs / unitMs} ${unit}`
}

function localOffsetMs(timeMs: number): number {
  return -Math.round(new Date(timeMs).getTimezoneOffset()) * MINUTE_MS
}

function offsetText(offsetMs: number): string {
  return offsetMs === 0 ? 'Z' : `${offsetMs < 0 ? '-' : '+'}${new Date(Math.abs(offsetMs)).toISOString().slice(11, 16)}`
}

/** Parses a time into milliseconds since 1970. Returns null for an unknown format. Throws a `TimeError`. */
export function readTime(given: string, nowMs: number): number | null {
  if (given.length > TEXT_LENGTH_MAX) return null
  const text = given.trim().replace(/\s+/g, ' ')
  if (/^\d{12,13}$/.test(text)) return Number(text)
  if (/^@?\d{9,10}(\.\d+)?$/.test(text)) return Math.round(Number(text.replace('@', '')) * 1000)
  const agoMs = agoOf(text)
  if (agoMs !== null) return nowMs - agoMs
  for (const form of FORMS) {
    const fields = form.exec(text)?.groups
    if (fields !== undefined) return timeOf(fields, nowMs)
  }
  return null
}

const TEXT_LENGTH_MAX = 200

/** Parses a relative time: `1h30m`, `1 h 3 min`, `10 minutes ago`, `an hour ago`, `now`. */
function agoOf(text: string): number | null {
  if (/^(just )?now$/i.test(text)) return 0
  const terms = text.replace(/ ago$/i, '').replace(/^an? /i, '1 ')
  const agoMs = /(?<![.\d])\d{10}/.test(terms) ? null : readDuration(terms)
  return agoMs === null ? null : Math.round(agoMs)
}

const MONTHS = 'jan feb mar apr may jun jul aug sep oct nov dec'.split(' ')
const MONTH = `(?<month>${MONTHS.join('|')})`
const WEEKDAY = '(?:(?:sun|mon|tue|wed|thu|fri|sat),? )?'
const CLOCK = String.raw`(?<hour>\d\d?):(?<minute>\d\d)(?::(?<second>\d\d)(?:[.,](?<fraction>\d{1,9}))?)?(?: ?(?<half>[ap]m))?`
const ZONE = String.raw`(?: ?(?<zone>(?:utc|gmt)?[+-]\d\d?(?::?\d\d)?|[a-z]{1,5}))?`

const FORMS = [
  // 2026-12-22 14:03:07.120+01:00, ISO 8601, and log lines. 2026-12-22-14:03 is rejected: its end could be a time or an offset.
  String.raw`(?<year>\d{4})-(?<month>\d\d)-(?<day>\d\d)(?!-)(?:[ T]${CLOCK})?${ZONE}`,
  // 14:03, 02:30Z, yesterday 14:03
  `(?:(?<dayWord>today|yesterday) (?:at )?)?${CLOCK}${ZONE}`,
  // Tue Dec 22 14:03:07 CET 2026: stat, dumps of snapshots and sessions
  String.raw`${WEEKDAY}${MONTH} (?<day>\d\d?) ${CLOCK}${ZONE} (?<year>\d{4})`,
  // 12/22/26, 2:03:07 PM UTC: dumps of logs. Without AM or PM, the day might come first.
  String.raw`(?=.*[ap]m)(?<month>\d\d?)/(?<day>\d\d?)/(?<year>\d\d),? ${CLOCK}${ZONE}`,
  // Dec 22, 2026, 2:03:07 PM: printed by the cleanup command
  String.raw`${MONTH} (?<day>\d\d?),? (?<year>\d{4}),? ${CLOCK}${ZONE}`,
  // Tue, 22 Dec 2026 14:03:07 GMT: HTTP
  String.raw`${WEEKDAY}(?<day>\d\d?) ${MONTH} (?<year>\d{4}) ${CLOCK}${ZONE}`,
  // 20261222-140307-restore: folders in set-aside, always in UTC
  String.raw`(?<year>\d{4})(?<month>\d\d)(?<day>\d\d)(?<stamp>-)(?<hour>\d\d)(?<minute>\d\d)(?<second>\d\d)(?:-[\w-]+)?`,
].map((form) => new RegExp(`^${form}$`, 'i'))

type Fields = Readonly<Record<string, string | undefined>>

// Below, a "wall time" is a local date and time without a zone, encoded as milliseconds since 1970-01-01 00:00.

function timeOf(fields: Fields, nowMs: number): number {
  const { year, hour, dayWord } = fields
  const zone = fields['stamp'] === undefined ? fields['zone'] : 'UTC'
  const clockMs = clockOf(fields)
  if (year !== undefined) {
    const wallMs = dateOf(fields) + clockMs
    // A date alone means the start of that day, even if daylight saving time skips or repeats midnight.
    if (hour === undefined && zone === undefined) return localInstants(wallMs)[0] ?? wallMs - localOffsetMs(wallMs - DAY_MS)
    return onlyInstant(instantsOf(wallMs, zone), wallMs)
  }
  const offsetMs = zone === undefined ? localOffsetMs(nowMs) : zoneOffsetMs(zone, nowMs)
  const todayMs = Math.floor((nowMs + offsetMs) / DAY_MS) * DAY_MS + clockMs
  const today = instantsOf(todayMs, zone)
  const past = today.filter((timeMs) => timeMs <= nowMs)
  if (dayWord === undefined ? past.length > 0 || todayMs <= nowMs + offsetMs : dayWord.toLowerCase() === 'today')
    return onlyInstant(past.length > 0 ? past : today, todayMs)
  return onlyInstant(instantsOf(todayMs - DAY_MS, zone), todayMs - DAY_MS)
}

function dateOf({ year = '', month = '', day = '' }: Fields): number {
  const monthIndex = /\d/.test(month) ? Number(month) - 1 : MONTHS.indexOf(month.toLowerCase())
  const date = new Date(Date.UTC(Number(year.padStart(4, '20')), monthIndex, Number(day)))
  if (date.getUTCMonth() !== monthIndex) throw new TimeError('the calendar has no such day')
  return date.getTime()
}

/** Milliseconds since midnight. */
function clockOf({ hour = '0', minute = '0', second = '0', fraction = '', half }: Fields): number {
  if (Number(hour) > (half === undefined ? 23 : 12) || Number(minute) > 59 || Number(second) > 59)
    throw new TimeError('the time of day is out of range')
  const hours = half === undefined ? Number(hour) : (Number(hour) % 12) + (half.toLowerCase() === 'pm' ? 12 : 0)
  return hours * HOUR_MS + Number(minute) * MINUTE_MS + Number(second) * 1000 + Number(fraction.padEnd(3, '0').slice(0, 3))
}

function instantsOf(wallMs: number, zone: string | undefined): number[] {
  return zone === undefined ? localInstants(wallMs) : [wallMs - zoneOffsetMs(zone, wallMs)]
}

/** Returns no instant for a wall time that daylight saving time skips, and two for one that it repeats. */
function localInstants(wallMs: number): number[] {
  return offsetsAround(wallMs)
    .map((offsetMs) => wallMs - offsetMs)
    .filter((timeMs) => timeMs + localOffsetMs(timeMs) === wallMs)
}

function offsetsAround(timeMs: number): number[] {
  return [...new Set([localOffsetMs(timeMs - DAY_MS), localOffsetMs(timeMs + DAY_MS)])]
}

function onlyInstant([first, second]: readonly number[], wallMs: number): number {
  if (first !== undefined && second === undefined) return first
  const wall = new Date(wallMs).toISOString().slice(0, -1).replace('T', ' ')
  const choices = offsetsAround(wallMs).map((offsetMs) => `"${wall}${offsetText(offsetMs)}"`)
  const change =
    first === undefined ? 'skipped that time when they went forward' : 'showed that time twice, because they went back'
  throw new TimeError(`local clocks ${change}. Name the offset: ${choices.join(' or ')}`)
}

/** UTC offsets in hours for the zone names that the product prints. Java also uses CST for China. */
// biome-ignore format: one line for each region
const ZONE_HOURS: Readonly<Record<string, readonly number[]>> = {
  Z: [0], UT: [0], UTC: [0], GMT: [0],
  WET: [0], WEST: [1], BST: [1], CET: [1], CEST: [2], EET: [2], EEST: [3], MSK: [3],
  WAT: [1], CAT: [2], SAST: [2], EAT: [3],
  GST: [4], IST: [5.5], HKT: [8], SGT: [8], JST: [9], KST: [9],
  AWST: [8], ACWST: [8.75], ACST: [9.5], ACDT: [10.5], AEST: [10], AEDT: [11], LHST: [10.5], LHDT: [11],
  NZST: [12], NZDT: [13], CHAST: [12.75], CHADT: [13.75],
  AST: [-4], ADT: [-3], EST: [-5], EDT: [-4], CST: [-6, 8], CDT: [-5], MST: [-7], MDT: [-6], PST: [-8], PDT: [-7],
  AKST: [-9], AKDT: [-8], HST: [-10], HAST: [-10], HDT: [-9], HADT: [-9],
}

/** An ambiguous zone name resolves to the local offset around `timeMs`, if that is one of its meanings. */
function zoneOffsetMs(zone: string, timeMs: number): number {
  const [, sign, hours, minutes = '0'] = /([+-])(\d\d?):?(\d\d)?$/.exec(zone) ?? []
  // Accept only offsets that real zones have. In 14:03-14:10 the user means a time range.
  if (Number(minutes) < 60 && Number(hours) * 60 + Number(minutes) <= (sign === '-' ? 12 : 14) * 60)
    return (sign === '-' ? -1 : 1) * (Number(hours) * 60 + Number(minutes)) * MINUTE_MS
  const meanings = (ZONE_HOURS[zone.toUpperCase()] ?? []).map((count) => count * HOUR_MS)
  const offsetMs = meanings.find((meaning) => offsetsAround(timeMs).includes(meaning)) ?? meanings[0]
  if (offsetMs === undefined) throw new TimeError(`the time zone ${zone} is unknown. Name its offset, such as +01:00`)
  return offsetMs
}
