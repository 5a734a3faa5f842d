import { LOOPBACK_REMEDY } from '@tskeeper/server/internal/tools'
import type { EnsembleInfo } from '../../survey/ensemble-info.ts'
import type { Finding } from '../finding.ts'

export function loopbackFinding(problem: string): Finding {
  const meaning = 'Members on other machines cannot connect to it, so there may be no quorum.'
  return { severity: 'error', problem, meaning, remedy: LOOPBACK_REMEDY }
}

/** Reports election ports that this machine cannot reach. */
export function checkElectionPorts({ members }: EnsembleInfo): readonly Finding[] {
  return members.flatMap<Finding>(({ name, closedPorts, diagnosis }) =>
    diagnosis?.loopback_only != null
      ? loopbackFinding(diagnosis.loopback_only)
      : closedPorts.map(({ address, problem }) => ({
          severity: 'warning',
          problem: `The election port of ${name}, ${address}, cannot be reached from here: ${problem}.`,
          meaning: 'If the other members cannot reach it either, this member cannot take part in elections.',
          remedy: `If the server runs, open the port in its firewall, and compare its own line in zoo.cfg with ${address}. If /etc/hosts there maps its name to 127.0.1.1, it listens on loopback only: remove that entry, or set quorumListenOnAllIPs=true. Repeat the command on another member.`,
        })),
  )
}
