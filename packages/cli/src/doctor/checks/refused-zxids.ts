import { epochOf, hexText } from '@tskeeper/protocol/basics'
import { AWAITS_RESTORE_TEXT } from '@tskeeper/server/internal/tools'
import { type EnsembleInfo, membersWithDiagnosis } from '../../survey/ensemble-info.ts'
import type { Finding } from '../finding.ts'

/** A zxid is reported only after this many refusals, because our client drops its zxid after trying each member about once. */
const REFUSALS_MIN = 3
/** The number of epochs that a restore skips by default. */
const SPARE_EPOCHS = 1000

/** Reports clients that have seen a later zxid than any member has, and members that refuse all clients until a restore. */
export function checkRefusedZxids(info: EnsembleInfo): readonly Finding[] {
  const reports = membersWithDiagnosis(info).map(({ diagnosis }) => diagnosis)
  if (reports.some(({ awaits_restore }) => awaits_restore)) {
    const meaning = "The members have awaitRestore=true, and have never held clients' data."
    return [{ severity: 'error', problem: 'The ensemble waits for a restore.', meaning, remedy: AWAITS_RESTORE_TEXT }]
  }
  const lastZxid = Math.max(...reports.map(({ last_zxid }) => last_zxid))
  const seen = reports.flatMap(({ refused_zxid: refused }) => (refused && refused.count >= REFUSALS_MIN ? [refused.zxid] : []))
  const zxid = Math.max(0, ...seen)
  if (seen.length === 0 || zxid <= lastZxid) return []
  return [
    {
      severity: 'error',
      problem: `Clients keep being refused, because they have seen zxid ${hexText(zxid)} and the servers are only at ${hexText(lastZxid)}.`,
      meaning:
        'The servers have lost data, or the clients come from another ensemble. The log names them: "Refusing session request".',
      remedy: `Restart those programs, or restore a backup with tskeeper restore --end-sessions --skip-epochs ${epochOf(zxid) + SPARE_EPOCHS}.`,
    },
  ]
}
