import { type EnsembleInfo, membersWithDiagnosis } from '../../survey/ensemble-info.ts'
import type { Finding } from '../finding.ts'

const APART_MAX_MS = 1000

/** Reports clocks that differ by more than a second. */
export function checkClocks(info: EnsembleInfo): readonly Finding[] {
  const clocks = membersWithDiagnosis(info)
    .flatMap(({ name, clockAheadMs }) => (clockAheadMs === null ? [] : [{ name, clockAheadMs }]))
    .toSorted((left, right) => left.clockAheadMs - right.clockAheadMs)
  const slowest = clocks[0]
  const fastest = clocks.at(-1)
  if (slowest === undefined || fastest === undefined) return []
  const apartMs = fastest.clockAheadMs - slowest.clockAheadMs
  if (apartMs <= APART_MAX_MS) return []
  return [
    {
      severity: 'warning',
      problem: `The clock of ${fastest.name} is ${(apartMs / 1000).toFixed(1)} s ahead of that of ${slowest.name}.`,
      meaning:
        'Sessions and elections do not depend on the clocks. But node timestamps jump when the leader changes, TTL nodes expire too early or too late, and logs are hard to compare.',
      remedy: 'Synchronize the clocks of all machines, for example with chrony or systemd-timesyncd.',
    },
  ]
}
