import { areComparable } from '../survey/digests.ts'
import { checkAdminPorts } from './checks/admin-ports.ts'
import { checkArchives, hasArchive, isFollowing, withArchives } from './checks/archives.ts'
import { checkCertificates } from './checks/certificates.ts'
import { checkClocks } from './checks/clocks.ts'
import { checkDiskRoom } from './checks/disk-room.ts'
import { checkDiskSpeed } from './checks/disk-speed.ts'
import { checkFiles } from './checks/files.ts'
import { checkInheritance, isInheritanceUsed } from './checks/inherited-acls.ts'
import { checkLeaders } from './checks/leaders.ts'
import { checkLimits } from './checks/limits.ts'
import { checkLongLists } from './checks/long-lists.ts'
import { checkListedPorts, checkMembership } from './checks/membership.ts'
import { checkPorts } from './checks/ports.ts'
import { checkPurging } from './checks/purging.ts'
import { checkQuorum } from './checks/quorum.ts'
import { checkConnections, checkContainers, checkResources, isBacklogKnown } from './checks/resources.ts'
import { checkSequences } from './checks/sequences.ts'
import { checkRepairs, checkSetAside } from './checks/set-aside.ts'
import { checkSideJobs } from './checks/side-jobs.ts'
import { checkContact, checkData, isContactKnown } from './checks/sync.ts'
import { checkVersions } from './checks/versions.ts'
import { checkVoters } from './checks/voters.ts'
import type { Check } from './finding.ts'

/** All checks, in the order of their findings. */
export const CHECKS: readonly Check[] = [
  { name: 'quorum', needsDiagnosis: false, run: checkQuorum },
  { name: 'leader', needsDiagnosis: true, run: checkLeaders },
  { name: 'contact with the leader', needsDiagnosis: false, isConclusive: isContactKnown, run: checkContact },
  { name: 'data', needsDiagnosis: true, isConclusive: areComparable, run: withArchives(checkData, isFollowing) },
  {
    name: 'members',
    needsDiagnosis: true,
    run: (facts) => [...withArchives(checkMembership, isFollowing)(facts), ...checkListedPorts(facts)],
  },
  { name: 'ports', needsDiagnosis: false, run: withArchives(checkPorts) },
  { name: 'configuration file', needsDiagnosis: false, run: withArchives(checkFiles) },
  { name: 'room on disks', needsDiagnosis: true, run: withArchives(checkDiskRoom) },
  { name: 'side jobs', needsDiagnosis: true, run: withArchives(checkSideJobs) },
  { name: 'archives', needsDiagnosis: false, isConclusive: hasArchive, run: checkArchives },
  { name: 'purging', needsDiagnosis: true, run: checkPurging },
  { name: 'speed of disks', needsDiagnosis: true, run: withArchives(checkDiskSpeed) },
  { name: 'certificates', needsDiagnosis: true, run: withArchives(checkCertificates) },
  { name: 'memory and open files', needsDiagnosis: true, run: withArchives(checkResources) },
  { name: 'connections', needsDiagnosis: true, run: checkConnections },
  { name: 'sequence counters', needsDiagnosis: true, run: checkSequences },
  { name: 'long lists', needsDiagnosis: true, run: checkLongLists },
  { name: 'containers and TTL nodes', needsDiagnosis: true, isConclusive: isBacklogKnown, run: checkContainers },
  { name: 'limits', needsDiagnosis: true, run: withArchives(checkLimits) },
  { name: 'inherited ACLs', needsDiagnosis: true, isConclusive: isInheritanceUsed, run: checkInheritance },
  { name: 'clocks', needsDiagnosis: true, run: withArchives(checkClocks) },
  { name: 'number of voters', needsDiagnosis: false, run: checkVoters },
  { name: 'releases', needsDiagnosis: false, run: withArchives(checkVersions) },
  { name: 'damaged files', needsDiagnosis: true, run: withArchives(checkRepairs) },
  // An archive restores from such folders, so nobody should be told to remove them.
  { name: 'history set aside', needsDiagnosis: true, run: checkSetAside },
  { name: 'admin ports', needsDiagnosis: false, run: withArchives(checkAdminPorts) },
]
