// Checks that the members can store a backup. They keep their old files, so it must fit in addition to those.

import { formatSpaceShortage, RESERVED_INODES } from '@tskeeper/storage/snapshot/snapshot-space'
import { CommandError } from '../command/command-error.ts'
import { capitalize, type MemberInfo } from '../survey/ensemble-info.ts'

/** Throws a `CommandError` if a member reports too little disk space. Returns a warning for each member that does not report it. */
export function checkSpaceForRestore(
  members: readonly MemberInfo[],
  snapshotBytes: number,
  fileBytes: number = snapshotBytes,
): string[] {
  // The compressed size is known only if the backup file is compressed. Otherwise use 0 as its lower bound.
  const compressedBytes = fileBytes === snapshotBytes ? 0 : fileBytes
  const warnings: string[] = []
  const refusals: string[] = []
  for (const { name, diagnosis } of members) {
    // The first disk is that of `dataDir`.
    const disk = diagnosis?.disks[0]
    // A reserve of 0 means that the file system reports no size, so its free space is unknown.
    if (disk?.free_bytes == null || disk.reserve_bytes === 0) {
      warnings.push(`Warning: ${name} does not report its free space. Without space for the backup it cannot rejoin\n`)
      continue
    }
    const { path, free_bytes: freeBytes, reserve_bytes: reserveBytes = 0, inodes } = disk
    const lack = `${formatSpaceShortage(snapshotBytes + reserveBytes, freeBytes)} in ${path}`
    const isCompressed = (diagnosis?.snapshot_compression ?? 'none') !== 'none'
    const leastBytes = reserveBytes + (isCompressed ? compressedBytes : snapshotBytes)
    if (freeBytes < leastBytes) refusals.push(`${capitalize(name)} ${formatSpaceShortage(leastBytes, freeBytes)} in ${path}.`)
    else if (inodes != null && inodes.free <= RESERVED_INODES)
      refusals.push(`${capitalize(name)} has only ${inodes.free} inodes left in ${path}.`)
    else if (freeBytes < reserveBytes + snapshotBytes)
      warnings.push(`Warning: without compression, ${name} ${lack}. It can rejoin only if the compressed backup fits\n`)
  }
  if (refusals.length > 0)
    throw new CommandError(['There is not enough disk space for the backup. Nothing was changed.', ...refusals].join('\n'))
  return warnings
}
