// The disk space that a snapshot needs, and the reserve that it leaves to the log.

import { type Disk, DiskError } from '../disk/disk.ts'
import { type DiskJob, io } from '../disk/disk-job.ts'

const MIB = 1024 * 1024
const RESERVE_SHARE = 0.05
const RESERVE_BYTES_MAX = 256 * MIB
/** The inodes that snapshots leave for logs, epoch files and a quarantine folder. */
export const RESERVED_INODES = 16
/** A stored node has two lengths, an ACL id and a Stat in addition to its path and data. */
const NODE_BYTES = 76

/** The free bytes that snapshots leave on a file system of this size. */
export function logReserveBytesOf(totalBytes = 0): number {
  return Math.min(Math.ceil(RESERVE_SHARE * totalBytes), RESERVE_BYTES_MAX)
}

/** The size of an uncompressed snapshot, without its sessions and ACLs. */
export function estimateSnapshotBytes(tree: { readonly dataBytes: number; readonly nodeCount: number }): number {
  return tree.dataBytes + NODE_BYTES * tree.nodeCount
}

export function formatSpaceShortage(neededBytes: number, freeBytes: number): string {
  return `needs about ${Math.ceil(neededBytes / MIB)} MiB and has ${Math.floor(Math.max(freeBytes, 0) / MIB)} MiB free`
}

export function noSpaceError(directory: string, reason: string): DiskError {
  return new DiskError('write a snapshot in', directory, Object.assign(new Error(reason), { code: 'ENOSPC' }))
}

/** Throws a `DiskError` unless `bytes` fit in addition to the log's reserve. Returns how many more would fit. */
export function* requireFreeSpace(disk: Disk, directory: string, bytes: number): DiskJob<number> {
  const totalBytes = yield* io(disk, 'totalBytes', directory)
  // Some network file systems report no size at all.
  if (totalBytes === 0) return Number.POSITIVE_INFINITY
  const neededBytes = bytes + logReserveBytesOf(totalBytes)
  const freeBytes = yield* io(disk, 'freeBytes', directory)
  if (freeBytes >= neededBytes) return freeBytes - neededBytes
  throw noSpaceError(
    directory,
    `no space left: with the reserve for its log, the server ${formatSpaceShortage(neededBytes, freeBytes)}`,
  )
}
