// The data of the nodes that pause and limit a queue.

/** The limits of a queue, for all its workers together. Null means no limit. */
export interface QueueLimits {
  readonly runningMax: number | null
  readonly rate: { readonly count: number; readonly windowMs: number } | null
}

export const NO_LIMITS: QueueLimits = Object.freeze({ runningMax: null, rate: null })
/** The largest `runningMax`, and the largest `count` of a rate. */
export const LIMIT_MAX = 1_000_000_000
/** The longest window of a rate, and the longest timed pause: 366 days. */
export const WINDOW_MS_MAX = 31_622_400_000

/** A longer text is invalid. Servers and the console read only the first 4 KiB of the node. */
const LIMITS_LENGTH_MAX = 1024

/** The data of `LIMITS_NODE`, such as `{"runningMax":5,"rate":{"count":100,"windowMs":60000}}`. Null if the node must not exist. */
export function limitsText({ runningMax, rate }: QueueLimits): string | null {
  if (runningMax === null && rate === null) return null
  return JSON.stringify({ runningMax, rate: rate && { count: rate.count, windowMs: rate.windowMs } })
}

/** Returns null if the text is invalid. A queue then hands out nothing, because nobody knows which limits were meant. */
export function parseLimits(text: string): QueueLimits | null {
  const { runningMax, rate } = parseEachLimit(text)
  return runningMax === undefined || rate === undefined ? null : { runningMax, rate }
}

/** Leaves out each limit that is invalid. After an unknown key, which may be the mistyped name of either, it leaves out both. */
export function parseEachLimit(text: string): Partial<QueueLimits> {
  const stored = parseJson(text.length > LIMITS_LENGTH_MAX ? '' : text.trim())
  if (!hasOnlyKeys(stored, 'runningMax', 'rate')) return {}
  const { runningMax = null, rate = null } = stored
  return {
    ...((runningMax === null || isUpTo(runningMax, LIMIT_MAX)) && { runningMax }),
    ...((rate === null || isRate(rate)) && { rate }),
  }
}

/** The duration in the data of `TIMED_PAUSE_NODE`. 0 if it is invalid. */
export function parsePauseDuration(text: string): number {
  return /^\s*\d{1,11}\s*$/.test(text) && Number(text) <= WINDOW_MS_MAX ? Number(text) : 0
}

/**
 * How much longer a timed pause lasts. Members' clocks differ a little, so its ctime may lie ahead. If it does by more than the duration,
 * the clock was set back, and the pause counts as over.
 */
export function pauseRestMs(durationMs: number, ctimeMs: number, nowMs: number): number {
  return Math.abs(nowMs - ctimeMs) < durationMs ? Math.min(durationMs, ctimeMs + durationMs - nowMs) : 0
}

function parseJson(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return null
  }
}

function isRate(value: unknown): value is NonNullable<QueueLimits['rate']> {
  return hasOnlyKeys(value, 'count', 'windowMs') && isUpTo(value.count, LIMIT_MAX) && isUpTo(value.windowMs, WINDOW_MS_MAX)
}

function hasOnlyKeys<Key extends string>(value: unknown, ...keys: Key[]): value is Partial<Record<Key, unknown>> {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return false
  return Object.keys(value).every((key) => keys.includes(key as Key))
}

function isUpTo(value: unknown, max: number): value is number {
  return typeof value === 'number' && Number.isInteger(value) && value >= 1 && value <= max
}
