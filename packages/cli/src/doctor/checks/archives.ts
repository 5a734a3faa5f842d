import { isArchive } from '@tskeeper/server/internal/tools'
import { archiveGapTexts, archiveStatusesOf } from '../../survey/archive-status.ts'
import type { EnsembleInfo, MemberInfo } from '../../survey/ensemble-info.ts'
import { ensembleStatusOf } from '../../survey/ensemble-status.ts'
import type { DoctorCheck, Finding } from '../finding.ts'

/** Reports archives that are behind, or cannot restore some period within their retention. */
export function checkArchives(info: EnsembleInfo): readonly Finding[] {
  return archiveStatusesOf(info, ensembleStatusOf(info).leader?.info).flatMap((archive): Finding[] => [
    ...[archive.problem ?? []].flat().map(
      (text): Finding => ({
        severity: 'warning',
        problem: `Server ${archive.id} is an archive. ${text}`,
        meaning: 'If all voters were lost now, it might not have the latest writes. Clients are not affected.',
        remedy: 'Start it, or look for the reason at the end of its log. See docs/operating/archive.md.',
      }),
    ),
    ...archiveGapTexts(archive).map(
      (text): Finding => ({
        severity: 'warning',
        problem: `Server ${archive.id} is an archive. ${text}`,
        meaning: 'Those moments are within its history.retain. A voter or a backup may still have them.',
        remedy:
          'Look for a job that deletes its files, or a disk that is too small. If it was absent, set history.retain on the voters. This warning ends when those moments leave its retention.',
      }),
    ),
  ])
}

/** Wraps a member check so that it also covers archive servers. By default it skips archives that this machine cannot reach. */
export function extendCheckToArchives(
  run: DoctorCheck['run'],
  isIncluded: (archive: MemberInfo) => boolean = isReached,
): DoctorCheck['run'] {
  return (info) => run({ ...info, members: [...info.members, ...(info.archives ?? []).filter(isIncluded)] })
}

function isReached({ diagnosis, client }: MemberInfo): boolean {
  return diagnosis !== null || client.kind === 'not serving'
}

/** Whether the archive follows the leader. An archive that rejects the leader keeps another ensemble's member list on purpose. */
export function isArchiveFollowing({ diagnosis }: MemberInfo): boolean {
  return diagnosis?.phase === 'broadcast'
}

export function hasArchive({ membership }: EnsembleInfo): boolean {
  return [...(membership?.members.values() ?? [])].some(isArchive)
}
