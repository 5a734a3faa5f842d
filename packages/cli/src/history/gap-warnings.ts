// Warnings about answers that may be incomplete, shared by the history commands.

import type { ResolvedMoment } from '@tskeeper/history/point-in-time'
import { hexText } from '@tskeeper/protocol/basics'
import type { Environment } from '../command/environment.ts'
import { timeText } from '../text/time-arguments.ts'

/** Formats the zxid and time of a transaction. */
export function historyPointText({ zxid, timeMs }: Pick<ResolvedMoment, 'zxid' | 'timeMs'>): string {
  return timeMs === null ? hexText(zxid) : `${hexText(zxid)} (${timeText(timeMs)})`
}

/** The warning for a moment whose transactions may be missing from the logs. */
export function missingTransactionsText(moment: ResolvedMoment): string {
  if (moment.missing === 'start') return 'The answer may be incomplete: that moment is before the logs begin\n'
  if (moment.committedZxid !== undefined)
    return `The answer may be incomplete or wrong: the transactions after ${hexText(moment.committedZxid)} may never have been committed, and nothing shows that their server was up to date at the requested moment. The server may be down or partitioned, or the directory is a copy. Ask another member\n`
  const last = historyPointText(moment)
  return moment.missing === 'gap'
    ? `The answer may be incomplete: that moment is in a gap of the logs, after ${last}. Ask another member\n`
    : `The answer may be incomplete: the logs end with ${last}, and nothing shows that their server was up to date at the requested moment. The server may be down or partitioned, or the directory is a copy\n`
}

/** Warns about missing transactions. On a terminal, also prints the transaction that the moment resolved to. */
export function reportResolvedMoment(name: string, moment: ResolvedMoment, environment: Environment): void {
  // `history` prints gaps and the start of the logs itself, so `--since` needs a warning only for the end of the logs.
  if (moment.missing !== null && (name !== 'since' || moment.missing === 'end'))
    environment.error(missingTransactionsText(moment))
  else if (environment.hasTerminal === true && moment.timeMs !== null)
    environment.error(`${name === 'since' || name === 'from' ? 'Since' : 'As of'} ${historyPointText(moment)}\n`)
}

/** The warning for a reconstructed tree that may not be exact. */
export const INEXACT_TREE_WARNING: string =
  'The answer may be incomplete or wrong: the tree contradicts the digests in the logs, as when the end of a log is lost. ' +
  'Alternatively, the only earlier snapshot does not record when it was finished, so it may include changes from the following minutes\n'
