// Formats numbers for display, with up to three significant digits and a suitable unit.

import { durationText, exactDurationText, timeText as exactTimeText } from '@tskeeper/server/internal/offline/time-format'

export { durationText, exactDurationText, exactTimeText }

const grouped = new Intl.NumberFormat('en')

/** `12,345` */
export function countText(value: number): string {
  return grouped.format(Math.round(value))
}

/** `1 node`, `2 nodes`. */
export function pluralize(value: number, one: string, many: string = `${one}s`): string {
  return `${countText(value)} ${value === 1 ? one : many}`
}

/** Three digits: `0.042`, `1.2`, `340`, `12.3k`. */
export function compactNumberText(value: number): string {
  if (value >= 999_500) return `${digits(value / 1e6)}M`
  if (value >= 9_995) return `${digits(value / 1e3)}k`
  return value >= 999.5 ? countText(value) : digits(value)
}

/** `40 µs`, `0.4 ms`, `12 ms`, `1.5 s`; for latencies. */
export function latencyText(ms: number): string {
  if (ms > 0 && ms < 0.0995) return `${digits(ms * 1000)} µs`
  return ms < 999.5 ? `${digits(ms)} ms` : `${digits(ms / 1000)} s`
}

const KIB = 1024

/** `512 B`, `1.5 KiB`. */
export function bytesText(bytes: number): string {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB']
  let value = bytes
  let unit = 0
  while (value >= KIB && unit < units.length - 1) {
    value /= KIB
    unit++
  }
  return `${unit === 0 ? value : digits(value)} ${units[unit]}`
}

/** `now`, `3 min ago`. */
export function agoText(thenMs: number, nowMs: number): string {
  const seconds = Math.floor((nowMs - thenMs) / 1000)
  return seconds < 2
    ? 'now'
    : `${durationText(seconds * 1000)
        .split(' ')
        .slice(0, 2)
        .join(' ')} ago`
}

/** Formats a time in the browser's time zone: `2026-11-20 18:06:00+01:00`. */
export function timeText(ms: number): string {
  return exactTimeText(ms).replace(/\.\d+/, '')
}

/** Formats the time of day, `18:06:00`, for use where the date is shown nearby. */
export function timeOfDayText(ms: number): string {
  return exactTimeText(ms).slice(11, 19)
}

export function zxidText(zxid: number): string {
  return `0x${zxid.toString(16)}`
}

function digits(value: number): string {
  if (value === 0) return '0'
  return String(Number(value.toPrecision(value >= 100 ? 3 : 2)))
}
