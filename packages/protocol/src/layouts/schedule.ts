// The record of a `ScheduledJob`, which `tskeeper lock --once-per` also keeps.

export const SCHEDULE_RECORD_NODE = 'record'

/** The data of `<path>/record`, as JSON with the fields in this order. */
export interface ScheduleRecord {
  /** No period up to this time runs again. */
  readonly timeMs: number
  /**
   * The next period's time, including its jitter, as the recording instance computed it. Lets a successor detect a changed schedule.
   * Null if the schedule has ended.
   */
  readonly nextMs: number | null
}

/** The latest time that a `Date` can hold. */
const TIME_MS_MAX = 8.64e15

/** Whether a value is a whole number of milliseconds that a `Date` can hold. */
export function isScheduleTime(value: unknown): value is number {
  return Number.isInteger(value) && Math.abs(value as number) <= TIME_MS_MAX
}

export function scheduleRecordText({ timeMs, nextMs }: ScheduleRecord): string {
  return JSON.stringify({ timeMs, nextMs })
}

/** Parses the record of a known schedule. Null if it has no time. */
export function parseScheduleRecord(text: string): ScheduleRecord | null {
  try {
    const { timeMs, nextMs } = JSON.parse(text)
    return isScheduleTime(timeMs) ? { timeMs, nextMs: isScheduleTime(nextMs) ? nextMs : null } : null
  } catch {
    return null
  }
}

/** Parses a node that may also be an application's own, so it must begin exactly as `scheduleRecordText` writes it. */
export function recogniseScheduleRecord(text: string): ScheduleRecord | null {
  return /^\{"timeMs":\d+,"nextMs":/.test(text) ? parseScheduleRecord(text) : null
}
