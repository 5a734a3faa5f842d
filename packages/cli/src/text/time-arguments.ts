// Parses and formats durations and moments: times and zxids. Times are in the local time zone unless they specify another.

import type { Moment } from '@tskeeper/history/point-in-time'
import {
  durationText,
  exactDurationText,
  readDuration,
  readTime,
  TimeError,
  timeText,
} from '@tskeeper/server/internal/offline/time-format'
import { CommandError } from '../command/command-error.ts'

export { durationText, exactDurationText, timeText }

const ZXID_HEX_DIGITS_MAX = 14
/** How far the leader's clock may be ahead of the local one before a time counts as being in the future. */
export const CLOCK_SKEW_TOLERANCE_MS = 5000

/** The accepted forms, for `--help`. */
export const POINT_IN_TIME_HELP =
  'a time (14:03, 02:30Z, 2026-12-22 14:03:07.120+01:00, or as any command prints it), how long ago (90s, 1h30m, 10 minutes ago) or a zxid (0x300000a12)'

/**
 * Reads the value of `option`. Throws a `CommandError`. A time in the future is an error, too, except for `--until`, an upper
 * limit. A command that changes nothing passes `warn` to make it a warning.
 */
export function parsePointInTime(option: string, text: string, nowMs: number, warn?: (line: string) => void): Moment {
  const zxid = /^0x([0-9a-f]+)$/i.exec(text)?.[1]
  if (zxid !== undefined && zxid.length <= ZXID_HEX_DIGITS_MAX) return { zxid: Number.parseInt(zxid, 16) }
  const timeMs = timeOf(option, text, nowMs)
  if (timeMs <= nowMs + CLOCK_SKEW_TOLERANCE_MS || option === '--until') return { timeMs }
  const message = `${option} ${text} is in the future: that is ${timeText(timeMs)}, and now it is ${timeText(nowMs)}. If a server's clock was ahead, name the zxid`
  if (warn === undefined) throw new CommandError(message)
  warn(`${message}\n`)
  return { timeMs }
}

function timeOf(option: string, text: string, nowMs: number): number {
  let reason = ''
  try {
    const timeMs = readTime(text, nowMs)
    if (timeMs !== null) return timeMs
  } catch (error) {
    if (!(error instanceof TimeError)) throw error
    reason = `: ${error.message}`
  }
  throw new CommandError(`${option} must be ${POINT_IN_TIME_HELP}, not ${text}${reason}`)
}

/** The value of `--timeout`, where a bare number means seconds. Throws a `CommandError`. */
export function parseTimeoutSeconds(text: string | undefined, defaultSeconds: number): number {
  const timeMs = readDuration(text ?? `${defaultSeconds}`, 1000)
  if (timeMs === null) throw new CommandError(`--timeout must be a time such as 60 (seconds) or 1h30m, not ${text}`)
  return timeMs / 1000
}
