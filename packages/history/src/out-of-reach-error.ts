import { HistoryError } from './history-source.ts'
import type { HistoryPoint } from './point-in-time.ts'

/** The requested moment is older than the retained history. */
export class OutOfReachError extends HistoryError {
  /** The first transaction of the logs. Null if there are no logs, or if the problem is a missing snapshot. */
  readonly begin: HistoryPoint | null

  constructor(begin: HistoryPoint | null, reason = 'there are no logs') {
    const where =
      begin === null ? reason : `the logs go back to ${new Date(begin.timeMs).toISOString()} (0x${begin.zxid.toString(16)})`
    super(`That is no longer known: ${where}`)
    this.name = 'OutOfReachError'
    this.begin = begin
  }
}
