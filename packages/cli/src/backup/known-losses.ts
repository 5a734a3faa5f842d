// The signs that a source of `restore` lacks writes. Each is a reason to refuse it, unless the operator accepts the loss.

import { type Backup, missingAclText } from '@tskeeper/server/internal/offline/backup-reader'
import { historyPointText } from '../history/gap-warnings.ts'
import { capitalize } from '../survey/ensemble-info.ts'
import { APPENDED_TEXT, truncatedLogText } from './backup-input.ts'

const LOGS_LACKING =
  'The logs end before the snapshot was finished, or before the last write that their server had, so the backup lacks later transactions and may hold parts of them. Add the later logs, or name their directory with --logs'
const INEXACT =
  "The tree contradicts the digests in the logs, so the backup may lack writes or hold later ones. A log may be missing, cut short or another ensemble's. Add the missing logs, or use another member's files"
const NO_LOGS =
  'has no transaction logs, so the backup lacks any writes after its snapshot. If its server had a dataLogDir, name that with --logs'

/** One line for each sign, with its remedy. */
export function knownLosses(backup: Backup, logDirectory: string, isAppended: boolean): string[] {
  return [
    isAppended && capitalize(APPENDED_TEXT),
    backup.isWithoutLogs === true && `${logDirectory} ${NO_LOGS}`,
    backup.lacksLogs && LOGS_LACKING,
    ...(backup.truncatedLogs ?? []).map(truncatedLogText),
    !backup.isExact && INEXACT,
    missedMomentText(backup),
    backup.pathsWithoutAcl.length > 0 && missingAclText(backup.pathsWithoutAcl),
  ].filter((text) => text !== false)
}

function missedMomentText({ moment }: Backup): string | false {
  if (!moment?.missing) return false
  const point = historyPointText(moment)
  if (moment.missing === 'start') return `That moment is before the logs begin, with ${point}. Name a later one`
  if (moment.missing === 'gap') return `That moment is in a gap of the logs, after ${point}. Use another member's files`
  return `Nothing shows that the logs, up to ${point}, are complete for that moment. For their latest state, leave out --at`
}
