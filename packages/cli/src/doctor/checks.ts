import { areDigestsComparable } from '../survey/digests.ts'
import { type Diagnosis, type EnsembleInfo, isServing, type MemberInfo, softwareVersionOf } from '../survey/ensemble-info.ts'
import { checkAdminPorts } from './checks/admin-ports.ts'
import { checkArchives, hasArchive, isArchiveFollowing, withArchives } from './checks/archives.ts'
import { checkBackgroundTasks } from './checks/background-tasks.ts'
import { checkCertificates } from './checks/certificates.ts'
import { checkClocks } from './checks/clocks.ts'
import { checkConfigFile } from './checks/config-file.ts'
import { checkDiskSpace } from './checks/disk-space.ts'
import { checkDiskSpeed } from './checks/disk-speed.ts'
import { checkAclInheritance, isAclInheritanceUsed } from './checks/inherited-acls.ts'
import { checkLargeChildLists } from './checks/large-child-lists.ts'
import { checkLeaders } from './checks/leaders.ts'
import { checkListedPorts, checkMembership } from './checks/membership.ts'
import { checkPorts } from './checks/ports.ts'
import { checkPurging } from './checks/purging.ts'
import { checkQuarantine, checkRepairs } from './checks/quarantine.ts'
import { checkQuorum } from './checks/quorum.ts'
import { checkDataConsistency, checkLeaderContact, isLeaderContactKnown } from './checks/replication.ts'
import { checkConnections, checkContainerBacklog, checkResources, isContainerBacklogKnown } from './checks/resources.ts'
import { checkSequences } from './checks/sequences.ts'
import { checkSettingMismatches } from './checks/setting-mismatches.ts'
import { checkVersions } from './checks/versions.ts'
import { checkVoters } from './checks/voters.ts'
import type { Check } from './finding.ts'

/** All checks, in the order of their findings. */
export const CHECKS: readonly Check[] = [
  { name: 'quorum', needsDiagnosis: false, covers: isListKnown, run: checkQuorum },
  { name: 'leader', needsDiagnosis: true, run: checkLeaders },
  { name: 'contact with the leader', needsDiagnosis: false, isConclusive: isLeaderContactKnown, run: checkLeaderContact },
  {
    name: 'data',
    needsDiagnosis: true,
    isConclusive: areDigestsComparable,
    run: withArchives(checkDataConsistency, isArchiveFollowing),
  },
  {
    name: 'members',
    needsDiagnosis: true,
    run: (info) => [...withArchives(checkMembership, isArchiveFollowing)(info), ...checkListedPorts(info)],
  },
  {
    name: 'ports',
    needsDiagnosis: false,
    covers: (member) => isServing(member) || member.client.kind !== 'silent',
    run: withArchives(checkPorts),
  },
  { name: 'configuration file', needsDiagnosis: false, run: withArchives(checkConfigFile) },
  {
    name: 'room on disks',
    title: 'disk space',
    needsDiagnosis: true,
    covers: ({ diagnosis }) => diagnosis?.disks[0]?.inodes !== undefined,
    run: withArchives(checkDiskSpace),
  },
  {
    name: 'side jobs',
    title: 'background tasks',
    needsDiagnosis: true,
    covers: reports('failed_side_jobs'),
    run: withArchives(checkBackgroundTasks),
  },
  { name: 'archives', needsDiagnosis: false, isConclusive: hasArchive, run: checkArchives },
  { name: 'purging', needsDiagnosis: true, covers: reports('purge_interval_hours'), run: checkPurging },
  { name: 'speed of disks', needsDiagnosis: true, run: withArchives(checkDiskSpeed) },
  { name: 'certificates', needsDiagnosis: true, run: withArchives(checkCertificates) },
  { name: 'memory and open files', needsDiagnosis: true, run: withArchives(checkResources) },
  { name: 'connections', needsDiagnosis: true, covers: reports('connections_max'), run: checkConnections },
  { name: 'sequence counters', needsDiagnosis: true, covers: reports('sequence_counters'), run: checkSequences },
  { name: 'long lists', needsDiagnosis: true, covers: reports('oversized_lists'), run: checkLargeChildLists },
  { name: 'containers and TTL nodes', needsDiagnosis: true, isConclusive: isContainerBacklogKnown, run: checkContainerBacklog },
  { name: 'limits', needsDiagnosis: true, run: withArchives(checkSettingMismatches) },
  { name: 'inherited ACLs', needsDiagnosis: true, isConclusive: isAclInheritanceUsed, run: checkAclInheritance },
  { name: 'clocks', needsDiagnosis: true, run: withArchives(checkClocks) },
  { name: 'number of voters', needsDiagnosis: false, covers: isListKnown, run: checkVoters },
  {
    name: 'releases',
    needsDiagnosis: false,
    covers: (member, info) => softwareVersionOf(member) !== null && isListKnown(member, info),
    run: withArchives(checkVersions),
  },
  {
    name: 'damaged files',
    title: 'corrupt files',
    needsDiagnosis: true,
    covers: reports('disk_repairs'),
    run: withArchives(checkRepairs),
  },
  // This check skips archives: they restore from their quarantined folders, so it must not advise removing those.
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
