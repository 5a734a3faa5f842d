// The cluster ID: a random number chosen when a cluster is created, stored with the snapshots. It reveals a disk from another
// installation even when no transaction is left to compare. Apache's servers ignore the file.

import type { Random } from '@tskeeper/protocol/basics'
import { utf8Bytes } from '@tskeeper/protocol/server'
import { writeFileAtomically } from '../disk/atomic-file.ts'
import type { Disk } from '../disk/disk.ts'
import { type DiskJob, runBlocking } from '../disk/disk-job.ts'
import { readTextIfExists } from '../disk/read-file.ts'

export const CLUSTER_ID_FILE = 'historyId'

/** The number of possible ids. */
const CLUSTER_IDS = 2 ** 32

export function newClusterId(random: Random): number {
  return 1 + random.below(CLUSTER_IDS)
}

/** Returns 0 if the file is missing or invalid. */
export function readClusterId(disk: Disk, directory: string): number {
  return runBlocking(readClusterIdJob(disk, directory))
}

export function* readClusterIdJob(disk: Disk, directory: string): DiskJob<number> {
  const id = Number(yield* readTextIfExists(disk, `${directory}/${CLUSTER_ID_FILE}`))
  return Number.isSafeInteger(id) && id > 0 ? id : 0
}

/** Rewrites the cluster ID file if it contradicts the id in `diskRecord`. Returns the names of the rewritten files. */
export function repairClusterId(disk: Disk, directory: string, recordedId: number): string[] {
  if (recordedId === 0 || readClusterId(disk, directory) === recordedId) return []
  writeClusterId(disk, directory, recordedId)
  return [CLUSTER_ID_FILE]
}

/** Writes the id durably. An id of 0 removes the file. */
export function writeClusterId(disk: Disk, directory: string, id: number): void {
  const path = `${directory}/${CLUSTER_ID_FILE}`
  if (id > 0) writeFileAtomically(disk, path, utf8Bytes(String(id)))
  else if (disk.exists(path)) {
    disk.remove(path)
    disk.syncDirectory(directory)
  }
}
