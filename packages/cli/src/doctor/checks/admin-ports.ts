import { capitalize, type EnsembleInfo, softwareVersionOf } from '../../survey/ensemble-info.ts'
import type { Finding } from '../finding.ts'

/** Reports members that are reachable but returned no diagnosis. */
export function checkAdminPorts({ members }: EnsembleInfo): readonly Finding[] {
  return members
    .filter((member) => member.diagnosis === null && member.client.kind !== 'silent')
    .map((member) => ({
      severity: 'note',
      problem: `${capitalize(member.name)} (${softwareVersionOf(member) ?? 'unknown release'}) was not examined: ${member.adminProblem ?? 'its admin port is unknown'}.`,
      meaning: 'Its clock, disks, limits and certificates are unknown.',
      remedy: "Name the admin ports with --admin host:port,... Apache's servers and releases before 0.11.0 cannot be examined.",
    }))
}
