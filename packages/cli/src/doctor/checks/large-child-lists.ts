import { type EnsembleInfo, membersWithDiagnosis } from '../../survey/ensemble-info.ts'
import type { Finding } from '../finding.ts'

/** Reports lists of children that are too long for Apache's Java client. Each is reported once, even if several members sent it. */
export function checkLargeChildLists(info: EnsembleInfo): readonly Finding[] {
  const lists = membersWithDiagnosis(info).flatMap(({ diagnosis }) => diagnosis.oversized_lists)
  // Deduplicate ACL-protected nodes by child count, because they all report the same placeholder instead of a path.
  const distinct = new Map(lists.map((list) => [list.path.startsWith('/') ? list.path : list.children, list]))
  return Array.from(distinct.values(), ({ path, children, bytes }) => ({
    severity: 'warning',
    problem: `A client has listed ${path}, whose ${children} children take about ${bytes} bytes.`,
    meaning:
      "Apache's Java client loses its connection each time that it asks for a list above its jute.maxbuffer, 1 MB by default.",
    remedy: 'Delete children, or spread them over several parents. Or raise jute.maxbuffer on all clients and servers.',
  }))
}
