import { dirname } from 'node:path'
import { DiskError, errorCodeOf } from '@tskeeper/storage/disk/disk'
import { NodeDisk } from '@tskeeper/storage/disk/node-disk'

/** Makes the name of a new file or directory durable. A sync of a file covers only its content. Throws the error of `node:fs`. */
export function syncDirectoryEntry(path: string): void {
  try {
    new NodeDisk().syncDirectory(dirname(path))
  } catch (error) {
    // Ignore permission errors: a user may be allowed to write to a directory, but not to open it.
    if (!['EACCES', 'EPERM'].includes(errorCodeOf(error))) throw error instanceof DiskError ? error.cause : error
  }
}
