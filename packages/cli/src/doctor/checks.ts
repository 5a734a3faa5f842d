import { areComparable } from '../survey/digests.ts'
import { type Diagnosis, type EnsembleInfo, isServing, type MemberInfo, softwareOf } from '../survey/ensemble-info.ts'
import { checkAdminPorts } from './checks/admin-ports.ts'
import { checkArchives, hasArchive, isFollowing, withArchives } from './checks/archives.ts'
import { checkBackgroundTasks } from './checks/background-tasks.ts'
import { checkCertificates } from './checks/certificates.ts'
import { checkClocks } from './checks/clocks.ts'
import { checkDiskSpace } from './checks/disk-space.ts'
import { checkDiskSpeed } from './checks/disk-speed.ts'
import { checkFiles } from './checks/files.ts'
import { checkInheritance, isInheritanceUsed } from './checks/inherited-acls.ts'
import { checkLeaders } from './checks/leaders.ts'
import { checkLimits } from './checks/limits.ts'
import { checkLongLists } from './checks/long-lists.ts'
import { checkListedPorts, checkMembership } from './checks/membership.ts'
import { checkPorts } from './checks/ports.ts'
import { checkPurging } from './checks/purging.ts'
import { checkQuarantine, checkRepairs } from './checks/quarantine.ts'
import { checkQuorum } from './checks/quorum.ts'
import { checkConnections, checkContainers, checkResources, isBacklogKnown } from './checks/resources.ts'
import { checkSequences } from './checks/sequences.ts'
import { checkContact, checkData, isContactKnown } from './checks/sync.ts'
import { checkVersions } from './checks/versions.ts'
import { checkVoters } from './checks/voters.ts'
import type { Check } from './finding.ts'

/** All checks, in the order of their findings. */
export const CHECKS: readonly Check[] = [
  { name: 'quorum', needsDiagnosis: false, covers: isListKnown, run: checkQuorum },
  { name: 'leader', needsDiagnosis: true, run: checkLeaders },
  { name: 'contact with the leader', needsDiagnosis: false, isConclusive: isContactKnown, run: checkContact },
  { name: 'data', needsDiagnosis: true, isConclusive: areComparable, run: withArchives(checkData, isFollowing) },
  {
    name: 'members',
    needsDiagnosis: true,
    run: (info) => [...withArchives(checkMembership, isFollowing)(info), ...checkListedPorts(info)],
  },
  {
    name: 'ports',
    needsDiagnosis: false,
    covers: (member) => isServing(member) || member.client.kind !== 'silent',
    run: withArchives(checkPorts),
  },
  { name: 'configuration file', needsDiagnosis: false, run: withArchives(checkFiles) },
  {
    name: 'room on disks',
    needsDiagnosis: true,
    covers: ({ diagnosis }) => diagnosis?.disks[0]?.inodes !== undefined,
    run: withArchives(checkDiskSpace),
  },
  { name: 'side jobs', needsDiagnosis: true, covers: reports('failed_side_jobs'), run: withArchives(checkBackgroundTasks) },
  { name: 'archives', needsDiagnosis: false, isConclusive: hasArchive, run: checkArchives },
  { name: 'purging', needsDiagnosis: true, covers: reports('purge_interval_hours'), run: checkPurging },
  { name: 'speed of disks', needsDiagnosis: true, run: withArchives(checkDiskSpeed) },
  { name: 'certificates', needsDiagnosis: true, run: withArchives(checkCertificates) },
  { name: 'memory and open files', needsDiagnosis: true, run: withArchives(checkResources) },
  { name: 'connections', needsDiagnosis: true, covers: reports('connections_max'), run: checkConnections },
  { name: 'sequence counters', needsDiagnosis: true, covers: reports('sequence_counters'), run: checkSequences },
  { name: 'long lists', needsDiagnosis: true, covers: reports('oversized_lists'), run: checkLongLists },
  { name: 'containers and TTL nodes', needsDiagnosis: true, isConclusive: isBacklogKnown, run: checkContainers },
  { name: 'limits', needsDiagnosis: true, run: withArchives(checkLimits) },
  { name: 'inherited ACLs', needsDiagnosis: true, isConclusive: isInheritanceUsed, run: checkInheritance },
  { name: 'clocks', needsDiagnosis: true, run: withArchives(checkClocks) },
  { name: 'number of voters', needsDiagnosis: false, covers: isListKnown, run: checkVoters },
  {
    name: 'releases',
    needsDiagnosis: false,
    covers: (member, info) => softwareOf(member) !== null && isListKnown(member, info),
    run: withArchives(checkVersions),
  },
  { name: 'damaged files', needsDiagnosis: true, covers: reports('disk_repairs'), run: withArchives(checkRepairs) },
  // An archive restores from such folders, so nobody should be told to remove them.
  { name: 'history set aside', needsDiagnosis: true, covers: isQuarantineRead, run: checkQuarantine },
  { name: 'admin ports', needsDiagnosis: false, covers: reports('version'), run: withArchives(checkAdminPorts) },
]

/** The names of the members about which the check can say nothing. */
export function uncheckedMembers({ needsDiagnosis, covers }: Check, info: EnsembleInfo): string[] {
  return info.members
    .filter((member) => (needsDiagnosis && member.diagnosis === null) || covers?.(member, info) === false)
    .map(({ name }) => name)
}

function reports(field: keyof Diagnosis): (member: MemberInfo) => boolean {
  return ({ diagnosis }) => diagnosis?.[field] !== undefined
}

function isQuarantineRead({ diagnosis }: MemberInfo): boolean {
  return diagnosis?.is_set_aside_read ?? diagnosis?.security !== undefined
}

/** False if the server may have peers that were not found. */
function isListKnown({ diagnosis, client }: MemberInfo, { membership }: EnsembleInfo): boolean {
  return membership !== null || diagnosis !== null || (client.kind === 'report' && client.report.mode === 'standalone')
}
