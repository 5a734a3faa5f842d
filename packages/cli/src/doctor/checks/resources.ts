import { capitalize, type EnsembleInfo, membersWithDiagnosis } from '../../survey/ensemble-info.ts'
import type { Finding } from '../finding.ts'
import { checkRefusedZxids } from './refused-zxids.ts'

const FULL = 0.85
const RAISE_LIMIT = 'Raise the limit (LimitNOFILE= in a systemd unit, ulimit -n in a shell) and restart the server.'

/** Reports members that are running out of memory or file descriptors. */
export function checkMemoryAndOpenFiles(info: EnsembleInfo): readonly Finding[] {
  return membersWithDiagnosis(info).flatMap(({ name, diagnosis }) => {
    const findings: Finding[] = []
    const { memory_used_bytes: used, memory_max_bytes: max, open_files: open, open_files_max: openMax, clients } = diagnosis
    if (used > FULL * max) {
      findings.push({
        severity: 'warning',
        problem: `${capitalize(name)} uses ${percent(used / max)} of the memory of its machine or container.`,
        meaning: 'All data must fit into memory. A server that runs out of memory exits, and the others will soon follow.',
        remedy:
          'Add memory, one member at a time. Look for clients that keep creating nodes: tskeeper top shows the subtrees that grow.',
      })
    }
    if (clients !== null && (clients.refused > 0 || clients.count > FULL * clients.max)) {
      findings.push({
        severity: clients.count >= clients.max ? 'error' : clients.count > FULL * clients.max ? 'warning' : 'note',
        problem: `${capitalize(name)} has ${clients.count} of the ${clients.max} clients that its limit of ${openMax} open files allows, and has refused ${clients.refused} since its start.`,
        meaning: 'At the limit it refuses new clients, but keeps serving connected ones.',
        remedy: `Look for clients that leak connections: the four-letter word cons lists them. ${RAISE_LIMIT}`,
      })
    } else if (open !== null && openMax !== null && open > FULL * openMax) {
      findings.push({
        severity: 'warning',
        problem: `${capitalize(name)} has ${open} of ${openMax} files and sockets open.`,
        meaning: 'At the limit it refuses clients and cannot open its logs.',
        remedy: RAISE_LIMIT,
      })
    }
    return findings
  })
}

/** Reports members that are at or near `maxCnxns`. */
export function checkConnections(info: EnsembleInfo): readonly Finding[] {
  return [...checkConnectionCounts(info), ...checkRefusedZxids(info)]
}

function checkConnectionCounts(info: EnsembleInfo): readonly Finding[] {
  return membersWithDiagnosis(info).flatMap(({ name, diagnosis: { connections: count, connections_max: max } }): Finding[] => {
    if (max <= 0 || count <= FULL * max) return []
    return [
      {
        severity: count >= max ? 'error' : 'note',
        problem: `${capitalize(name)} has ${count} of the ${max} connections that maxCnxns allows.`,
        meaning: 'At the limit it refuses new clients, but keeps serving connected ones.',
        remedy:
          'Look for clients that leak connections with tskeeper top --admin HOST:ADMINPORT, or raise maxCnxns and restart the server.',
      },
    ]
  })
}

function percent(share: number): string {
  return `${Math.round(share * 100)} %`
}

/** Reports empty containers and expired TTL nodes that await deletion. Only a leader or a standalone server has this backlog. */
export function checkContainerNodeBacklog(info: EnsembleInfo): readonly Finding[] {
  return membersWithDiagnosis(info)
    .filter(({ diagnosis }) => diagnosis.container_backlog > 0)
    .map(({ diagnosis: { container_backlog: count, container_max_per_minute: limit } }) => ({
      severity: 'warning',
      problem: `${count} empty containers and expired TTL nodes wait for their deletion.`,
      meaning: 'They use memory, and TTL nodes outlive their time. Each lock with a new name leaves a container.',
      remedy:
        limit === null
          ? 'Check the speed of the disks, and find the clients that create them with tskeeper top.'
          : `Remove or raise znode.container.maxPerMinute, which is ${limit}, on all members.`,
    }))
}
