// Checks that the members can store a backup. They keep their old files, so it must fit beside those.

import { roomText } from '@tskeeper/storage/snapshot/snapshot-room'
import { CommandError } from '../command-error.ts'
import { capital, type MemberFacts } from '../members/facts.ts'

/** For the snapshot, the set-aside folder and the next log. */
const INODES_MIN = 16

/** Throws a `CommandError` if a member reports too little room. Returns a warning for each member that cannot tell. */
export function checkRoom(members: readonly MemberFacts[], snapshotBytes: number): string[] {
  const warnings: string[] = []
  const refusals: string[] = []
  for (const { name, diagnosis } of members) {
    // The first disk is that of `dataDir`.
    const disk = diagnosis?.disks[0]
    if (disk?.free_bytes == null) {
      warnings.push(`Warning: ${name} does not report its free space. Without room for the backup it cannot rejoin\n`)
      continue
    }
    const neededBytes = snapshotBytes + (disk.reserve_bytes ?? 0)
    if (disk.free_bytes < neededBytes)
      refusals.push(`${capital(name)} ${roomText(neededBytes, disk.free_bytes)} in ${disk.path}.`)
    else if (disk.inodes != null && disk.inodes.free < INODES_MIN)
      refusals.push(`${capital(name)} has only ${disk.inodes.free} inodes left in ${disk.path}.`)
  }
  if (refusals.length > 0)
    throw new CommandError(['There is no room for the backup. Nothing was changed.', ...refusals].join('\n'))
  return warnings
}
