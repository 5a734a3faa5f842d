// Assesses the archives of an ensemble by the leader's report, which also covers one that is stopped or unreachable from this machine.

import { hexText } from '@tskeeper/protocol/basics'
import { timeText } from '@tskeeper/server/internal/offline/time-format'
import { isArchive } from '@tskeeper/server/internal/tools'
import { type ArchiveReport, type MemberInfo, type ServerDiagnosis, softwareVersionOf } from './ensemble-info.ts'
import type { DiscoveredEnsemble } from './query-ensemble.ts'

/** The most lag that an archive in sync may have. A healthy one reports twice per tick, and stays far below this. */
const LAG_MS_MAX = 10_000

export interface ArchiveStatus {
  readonly id: number
  readonly host: string
  /** Null unless the archive itself was asked, and has answered. */
  readonly release: string | null
  /** Whether the archive is in contact with the leader. Null if neither of them reports that. */
  readonly isUp: boolean | null
  /** The number of transactions that the archive's disk lacks. Null if the leader does not report it. */
  readonly lag: number | null
  readonly lagMs: number | null
  /** Why the archive would not restore the latest writes. */
  readonly problem: string | null
  /** The oldest restorable moment. Null if only the latest state is kept; undefined if neither archive nor leader reports it. */
  readonly oldestRestorableMs: number | null | undefined
  readonly lostFromMs: number | null
  readonly gaps: readonly {
    readonly afterZxid: string
    readonly lastZxid: string
    readonly fromMs: number | null
    readonly untilMs: number | null
  }[]
}

export function archiveStatusesOf(
  { membership, archives = [] }: DiscoveredEnsemble,
  leader: MemberInfo | undefined,
): ArchiveStatus[] {
  // Include the queried archives, because the member list of a new ensemble lacks the previous ensemble's archive.
  const hosts = new Map(archives.map(({ id, address }) => [id ?? 0, address]))
  for (const member of membership?.members.values() ?? [])
    if (isArchive(member)) hosts.set(member.id, member.addresses[0]?.host ?? '')
  return [...hosts].map(([id, host]) => {
    const selfReport = archives.find((each) => each.id === id && each.diagnosis !== null)
    const report = leader?.diagnosis?.archives.find((each) => each.id === id)
    const isUp =
      leader?.diagnosis?.learner_ids?.includes(id) ??
      (selfReport === undefined ? null : selfReport.diagnosis?.phase === 'broadcast')
    const history = selfReport?.diagnosis?.history ?? report
    return {
      id,
      host,
      release: selfReport === undefined ? null : softwareVersionOf(selfReport),
      isUp,
      lag: report?.lag ?? null,
      lagMs: report?.lag_time ?? null,
      problem: problemOf(isUp, report, selfReport?.diagnosis ?? null),
      oldestRestorableMs: history?.oldest_time,
      lostFromMs: history?.lost_from_time ?? null,
      gaps: (history?.gaps ?? []).map((gap) => ({
        afterZxid: hexText(gap.after_zxid),
        lastZxid: hexText(gap.last_zxid),
        fromMs: gap.from_time,
        untilMs: gap.until_time,
      })),
    }
  })
}

/** Whether the archive has joined and caught up. If the leader reports no lag, the archive's own `phase` decides. */
export function isArchiveInSync(archive: ArchiveStatus | undefined, phase: ServerDiagnosis['phase'] | undefined): boolean {
  const hasJoined = (archive?.isUp === true && archive.lag !== null) || phase === 'broadcast'
  return hasJoined && (archive?.lagMs ?? 0) <= LAG_MS_MAX
}

function problemOf(isUp: boolean | null, report: ArchiveReport | undefined, selfReport: ServerDiagnosis | null): string | null {
  if (selfReport !== null && !selfReport.is_archive)
    return 'Its configuration lacks archive=true, so it serves clients and follows any history.'
  if (isUp === null) return 'Its state is unknown, because no leader reports it.'
  if (isUp && (report?.lag_time ?? 0) <= LAG_MS_MAX) return null
  const age = report === undefined ? '' : ` It has confirmed no write of the last ${Math.round(report.lag_time / 1000)} s.`
  return isUp
    ? `It is behind.${age}`
    : `The leader is not in contact with it.${age}${selfReport?.reason == null ? '' : ` ${selfReport.reason}`}`
}

/** Null if the oldest restorable moment is unknown. */
export function restorableSinceText({ oldestRestorableMs: oldestMs }: ArchiveStatus): string | null {
  if (oldestMs === undefined) return null
  return oldestMs === null ? 'It can restore only its latest state.' : `Its oldest restorable moment is ${timeText(oldestMs)}.`
}

/** One sentence for each period within its retention that the archive cannot restore. */
export function archiveGapTexts({ lostFromMs, gaps }: ArchiveStatus): string[] {
  const texts = gaps.map(({ afterZxid, lastZxid, fromMs, untilMs }) => {
    const period = `${fromMs === null ? '' : ` after ${timeText(fromMs)}`}${untilMs === null ? '' : ` until ${timeText(untilMs)}`}`
    return `Its logs have a gap: they lack the transactions after ${afterZxid}, up to ${lastZxid}, or the snapshot before them.${period && ` It cannot restore the moments${period}.`}`
  })
  return lostFromMs === null
    ? texts
    : [`It has lost its oldest history, which should reach back to ${timeText(lostFromMs)}.`, ...texts]
}
