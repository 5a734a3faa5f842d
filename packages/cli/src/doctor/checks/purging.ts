import { serverNames } from '@tskeeper/server/internal/tools'
import { type EnsembleInfo, membersWithDiagnosis } from '../../survey/ensemble-info.ts'
import type { Finding } from '../finding.ts'

/** Reports members that never remove old snapshots and logs. It is only a note, because a cron job may do that. */
export function checkPurging(info: EnsembleInfo): readonly Finding[] {
  const members = membersWithDiagnosis(info).filter(({ diagnosis }) => diagnosis.purge_interval_hours <= 0)
  if (members.length === 0) return []
  const ids = members.flatMap(({ id }) => id ?? [])
  return [
    {
      severity: 'note',
      problem: `autopurge is off on ${ids.length === members.length ? serverNames(ids) : members.map(({ name }) => name).join(', ')}.`,
      meaning: 'Snapshots and logs grow until the disk is full, unless a job runs tskeeper cleanup.',
      remedy: 'Set autopurge.purgeInterval=1, and history.retain for the history that you want to keep.',
    },
  ]
}
