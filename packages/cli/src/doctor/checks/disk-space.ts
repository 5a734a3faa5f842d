import { capitalize, type DiskInfo, type EnsembleInfo, membersWithDiagnosis } from '../../survey/ensemble-info.ts'
import type { Finding } from '../finding.ts'

const MIB = 1024 * 1024
/** Less free space than this is an error. A transaction log preallocates 64 MiB at a time. */
const FREE_MIN_BYTES = 256 * MIB
const FREE_WANTED_BYTES = 2048 * MIB
const INODES_MIN = 100
const INODES_WANTED = 1000
const INODES_WANTED_SHARE = 0.05

/** Reports disks with too little space for the next snapshots and logs. */
export function checkDiskSpace(info: EnsembleInfo): readonly Finding[] {
  const inodes = membersWithDiagnosis(info).flatMap(({ name, diagnosis }) =>
    diagnosis.disks.flatMap((disk) => checkInodes(name, disk)),
  )
  return [...checkBytes(info), ...inodes]
}

function checkInodes(name: string, { path, inodes }: DiskInfo): readonly Finding[] {
  if (inodes == null || inodes.free >= Math.max(INODES_WANTED, INODES_WANTED_SHARE * inodes.total)) return []
  return [
    {
      severity: inodes.free < INODES_MIN ? 'error' : 'warning',
      problem: `${capitalize(name)} has only ${inodes.free} of ${inodes.total} inodes left for ${path}.`,
      meaning: 'Without a free inode the server cannot create its next log, and stops as on a full disk.',
      remedy:
        'Remove files from that file system: du --inodes shows where they are. zkCleanup.sh -n 3 removes old snapshots and logs.',
    },
  ]
}

function checkBytes(info: EnsembleInfo): readonly Finding[] {
  return membersWithDiagnosis(info).flatMap(({ name, diagnosis }) =>
    diagnosis.disks.flatMap(({ path, free_bytes: free }): Finding[] => {
      if (free === null) return [unreadable(name, path)]
      // Require free space for twice the data: a snapshot is about as large as the data, and the old one stays until the next purge.
      if (free >= Math.max(FREE_WANTED_BYTES, 2 * diagnosis.data_bytes)) return []
      return [
        {
          severity: free < FREE_MIN_BYTES ? 'error' : 'warning',
          problem: `${capitalize(name)} has only ${Math.floor(free / MIB)} MiB left for ${path}.`,
          meaning: 'A server whose disk is full stops before it acknowledges anything more.',
          remedy:
            'Enlarge the disk, or set autopurge.purgeInterval=1, so that the server removes old snapshots and logs. zkCleanup.sh -n 3 removes them immediately.',
        },
      ]
    }),
  )
}

function unreadable(name: string, path: string): Finding {
  return {
    severity: 'error',
    problem: `${capitalize(name)} cannot access its directory ${path}.`,
    meaning: 'The disk may be gone, or the directory may belong to another user.',
    remedy: `Check ${path} on that machine, and check the kernel log for disk errors.`,
  }
}
