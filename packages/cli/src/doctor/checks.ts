import { areDigestsComparable } from '../survey/digest-comparison.ts'
import { type EnsembleInfo, isServing, type MemberInfo, softwareVersionOf } from '../survey/ensemble-info.ts'
import { checkAdminPorts } from './checks/admin-ports.ts'
import { checkArchives, extendCheckToArchives, hasArchive, isArchiveFollowing } from './checks/archives.ts'
import { checkBackgroundTasks } from './checks/background-tasks.ts'
import { checkCertificates } from './checks/certificates.ts'
import { checkClocks } from './checks/clocks.ts'
import { checkConfigFile } from './checks/config-file.ts'
import { checkDiskSpace } from './checks/disk-space.ts'
import { checkDiskSpeed } from './checks/disk-speed.ts'
import { checkElectionPorts } from './checks/election-ports.ts'
import { checkAclInheritance, isAclInheritanceUsed } from './checks/inherited-acls.ts'
import { checkLargeChildLists } from './checks/large-child-lists.ts'
import { checkLeaders } from './checks/leaders.ts'
import { checkMemberPortClashes, checkMembership, checkOtherEnsembles } from './checks/membership.ts'
import { checkPurging } from './checks/purging.ts'
import { checkCorruptionRepairs, checkQuarantine } from './checks/quarantine.ts'
import { checkQuorum } from './checks/quorum.ts'
import { checkDataConsistency, checkLeaderContact, isLeaderContactKnown } from './checks/replication.ts'
import { checkConnections, checkContainerNodeBacklog, checkMemoryAndOpenFiles } from './checks/resources.ts'
import { checkSequenceCounters } from './checks/sequence-counters.ts'
import { checkSettingMismatches } from './checks/setting-mismatches.ts'
import { checkVersions } from './checks/versions.ts'
import { checkVoterCount } from './checks/voters.ts'
import type { DoctorCheck } from './finding.ts'

/** All checks, in the order of their findings. */
export const DOCTOR_CHECKS: readonly DoctorCheck[] = [
  { name: 'quorum', needsDiagnosis: false, covers: isListKnown, run: checkQuorum },
  { name: 'leader', needsDiagnosis: true, run: checkLeaders },
  { name: 'contact with the leader', needsDiagnosis: false, isConclusive: isLeaderContactKnown, run: checkLeaderContact },
  {
    name: 'data',
    needsDiagnosis: true,
    isConclusive: areDigestsComparable,
    run: extendCheckToArchives(checkDataConsistency, isArchiveFollowing),
  },
  {
    name: 'members',
    needsDiagnosis: true,
    run: (info) => [
      ...extendCheckToArchives(checkMembership, isArchiveFollowing)(info),
      ...checkMemberPortClashes(info),
      ...checkOtherEnsembles(info),
    ],
  },
  {
    name: 'ports',
    needsDiagnosis: false,
    covers: (member) => isServing(member) || member.client.kind !== 'silent',
    run: extendCheckToArchives(checkElectionPorts),
  },
  { name: 'configuration file', needsDiagnosis: false, run: extendCheckToArchives(checkConfigFile) },
  {
    name: 'room on disks',
    title: 'disk space',
    needsDiagnosis: true,
    covers: ({ diagnosis }) => diagnosis?.disks[0]?.inodes !== undefined,
    run: extendCheckToArchives(checkDiskSpace),
  },
  {
    name: 'side jobs',
    title: 'background tasks',
    needsDiagnosis: true,
    run: extendCheckToArchives(checkBackgroundTasks),
  },
  { name: 'archives', needsDiagnosis: false, isConclusive: hasArchive, run: checkArchives },
  { name: 'purging', needsDiagnosis: true, run: checkPurging },
  { name: 'speed of disks', needsDiagnosis: true, run: extendCheckToArchives(checkDiskSpeed) },
  { name: 'certificates', needsDiagnosis: true, run: extendCheckToArchives(checkCertificates) },
  { name: 'memory and open files', needsDiagnosis: true, run: extendCheckToArchives(checkMemoryAndOpenFiles) },
  { name: 'connections', needsDiagnosis: true, run: checkConnections },
  { name: 'sequence counters', needsDiagnosis: true, run: checkSequenceCounters },
  { name: 'long lists', needsDiagnosis: true, run: checkLargeChildLists },
  {
    name: 'containers and TTL nodes',
    needsDiagnosis: true,
    run: checkContainerNodeBacklog,
  },
  { name: 'limits', needsDiagnosis: true, run: extendCheckToArchives(checkSettingMismatches) },
  { name: 'inherited ACLs', needsDiagnosis: true, isConclusive: isAclInheritanceUsed, run: checkAclInheritance },
  { name: 'clocks', needsDiagnosis: true, run: extendCheckToArchives(checkClocks) },
  { name: 'number of voters', needsDiagnosis: false, covers: isListKnown, run: checkVoterCount },
  {
    name: 'releases',
    needsDiagnosis: false,
    covers: (member, info) => softwareVersionOf(member) !== null && isListKnown(member, info),
    run: extendCheckToArchives(checkVersions),
  },
  {
    name: 'damaged files',
    title: 'corrupt files',
    needsDiagnosis: true,
    run: extendCheckToArchives(checkCorruptionRepairs),
  },
  // Skip archive members: they need their quarantined folders for restores, so the check must not advise removing the folders.
  { name: 'history set aside', needsDiagnosis: true, covers: isQuarantineRead, run: checkQuarantine },
  {
    name: 'admin ports',
    needsDiagnosis: false,
    covers: ({ diagnosis }) => diagnosis !== null,
    run: extendCheckToArchives(checkAdminPorts),
  },
]

/** The names of the members that did not report the data that the check needs. */
export function uncheckedMembers({ needsDiagnosis, covers }: DoctorCheck, info: EnsembleInfo): string[] {
  return info.members
    .filter((member) => (needsDiagnosis && member.diagnosis === null) || covers?.(member, info) === false)
    .map(({ name }) => name)
}

function isQuarantineRead({ diagnosis }: MemberInfo): boolean {
  return diagnosis?.is_set_aside_read === true
}

/** Whether the member list is known. If it is not, the server may have peers that were not queried. */
function isListKnown({ diagnosis, client }: MemberInfo, { membership }: EnsembleInfo): boolean {
  return membership !== null || diagnosis !== null || (client.kind === 'report' && client.report.mode === 'standalone')
}
