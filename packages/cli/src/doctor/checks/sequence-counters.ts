import { SEQUENCE_MAX } from '@tskeeper/server/internal/tools'
import { type EnsembleInfo, membersWithDiagnosis } from '../../survey/ensemble-info.ts'
import type { Finding } from '../finding.ts'

/** Reports nodes that have used half of their sequence numbers. Each node is reported once, even if several members list it. */
export function checkSequenceCounters(info: EnsembleInfo): readonly Finding[] {
  const highest = new Map<string, number>()
  for (const { diagnosis } of membersWithDiagnosis(info))
    for (const { path, counter } of diagnosis.sequence_counters) highest.set(path, Math.max(counter, highest.get(path) ?? 0))
  return Array.from(highest, ([path, counter]): Finding => {
    const isUsedUp = counter >= SEQUENCE_MAX
    const state = isUsedUp ? 'is used up' : `has used ${Math.floor((100 * counter) / SEQUENCE_MAX)} % of its range`
    return {
      severity: isUsedUp ? 'error' : 'warning',
      problem: `The sequence counter of ${path} ${state} (${counter} of ${SEQUENCE_MAX}).`,
      meaning:
        'Creating any child raises the counter. Once it is exhausted, sequential creates under this node fail or repeat a number.',
      remedy: 'Stop the clients of this path, then delete the node and create it again. Or move them to another path.',
    }
  })
}
