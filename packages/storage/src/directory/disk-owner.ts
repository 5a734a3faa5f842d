// Records which server last used a data directory.
//
// Zab assumes that a member still has every transaction that it acknowledged. This is false if the directory came from another
// member (a copied or swapped volume), or if a standalone server has used it since. Zxids cannot reveal either case, so marker
// files record them, and such a directory is treated like a new disk.

import type { LastDiskUser } from '@tskeeper/core'
import { utf8Bytes } from '@tskeeper/protocol/server'
import { writeFileAtomically, writeFileAtomicallyJob } from '../disk/atomic-file.ts'
import type { Disk } from '../disk/disk.ts'
import { type DiskJob, runBlocking } from '../disk/disk-job.ts'
import { readTextIfExists } from '../disk/read-file.ts'
import { CURRENT_EPOCH_FILE } from './epoch-files.ts'

const ALONE_FILE = 'served-alone'
const STANDALONE_MARKER_TEXT =
  'A standalone server has written to this directory, which previously belonged to an ensemble member.\n'
/** Contains the member's server id. Apache's servers do not write this file. */
const MEMBER_FILE = 'memberId'
/** The owner id recorded for a disk that has lost its epochs. Release 0.5.0 writes it for a disk that has lost logs. */
const NO_MEMBER = -1

/** Must be called before a standalone server writes. Does nothing if the directory never belonged to an ensemble member. */
export function recordStandaloneUse(disk: Disk, snapshotDirectory: string): void {
  const wasMember = disk.exists(`${snapshotDirectory}/${CURRENT_EPOCH_FILE}`)
  if (wasMember && !hasServedStandalone(disk, snapshotDirectory))
    writeFileAtomically(disk, `${snapshotDirectory}/${ALONE_FILE}`, utf8Bytes(STANDALONE_MARKER_TEXT))
}

export function hasServedStandalone(disk: Disk, snapshotDirectory: string): boolean {
  return disk.exists(`${snapshotDirectory}/${ALONE_FILE}`)
}

export function lastDiskUserOf(disk: Disk, snapshotDirectory: string, serverId: number): LastDiskUser {
  const owner = runBlocking(ownerOf(disk, snapshotDirectory)) ?? serverId
  if (hasServedStandalone(disk, snapshotDirectory)) return 'standalone'
  return owner === serverId ? 'whole' : 'foreign'
}

/** Durably records that the directory belongs to this member and holds the ensemble's data. */
export function claimDisk(disk: Disk, snapshotDirectory: string, serverId: number): void {
  if (hasServedStandalone(disk, snapshotDirectory)) disk.remove(`${snapshotDirectory}/${ALONE_FILE}`)
  runBlocking(recordDiskOwner(disk, snapshotDirectory, serverId))
}

/** Durably makes the disk count as new, until a leader has synchronised it. */
export function disownDisk(disk: Disk, snapshotDirectory: string): void {
  runBlocking(recordDiskOwner(disk, snapshotDirectory, NO_MEMBER))
}

export function* recordDiskOwner(disk: Disk, snapshotDirectory: string, serverId: number): DiskJob {
  if ((yield* ownerOf(disk, snapshotDirectory)) !== serverId)
    yield* writeFileAtomicallyJob(disk, `${snapshotDirectory}/${MEMBER_FILE}`, utf8Bytes(`${serverId}\n`))
}

function* ownerOf(disk: Disk, snapshotDirectory: string): DiskJob<number | null> {
  const text = (yield* readTextIfExists(disk, `${snapshotDirectory}/${MEMBER_FILE}`))?.trim() ?? ''
  return /^-?\d+$/.test(text) ? Number(text) : null
}
