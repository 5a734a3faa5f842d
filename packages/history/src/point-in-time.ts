/** A point in the history: a zxid, or a time on the leader's clock. */
export type Moment = { readonly zxid: number } | { readonly timeMs: number }

/** The zxid and time of a transaction. */
export interface HistoryPoint {
  readonly zxid: number
  readonly timeMs: number
}

/** A moment, resolved to a transaction. */
export interface ResolvedMoment {
  /** The last logged zxid up to the moment; 0 if there is none. */
  readonly zxid: number
  /** The time of that transaction; null if there is none. */
  readonly timeMs: number | null
  /**
   * Null if the logs are complete up to the moment. Otherwise the moment is before the `start` of the logs, in a `gap`, or after
   * their `end` with no proof that the server was up to date.
   */
  readonly missing: 'start' | 'gap' | 'end' | null
  /**
   * The last zxid known to be committed. Set only if `missing` is `end` and the answer depends on later transactions, which may be
   * uncommitted proposals.
   */
  readonly committedZxid?: number
}

export function isBefore(point: HistoryPoint, moment: Moment): boolean {
  return 'zxid' in moment ? point.zxid < moment.zxid : point.timeMs < moment.timeMs
}

export function isAfter(point: HistoryPoint, moment: Moment): boolean {
  return 'zxid' in moment ? point.zxid > moment.zxid : point.timeMs > moment.timeMs
}
