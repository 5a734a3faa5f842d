import type { Disk, DiskFile, FileAccess } from './disk.ts'
import { concurrently, type DiskJob, io, nullOnError, runBlocking, runNonBlocking } from './disk-job.ts'
import { directoryOf } from './file-names.ts'

/** The suffix of the temporary file. */
export const TEMPORARY_FILE_SUFFIX = '.tmp'

/**
 * Replaces a small file atomically: a crash leaves either the old or the new content. The new content is durable on return. On
 * failure the old content remains and the temporary file is removed. By default the file keeps its owner, group and mode.
 */
export function writeFileAtomically(disk: Disk, path: string, bytes: Uint8Array, access: FileAccess = { like: path }): void {
  runBlocking(writeFileAtomicallyJob(disk, path, bytes, access))
}

export function* writeFileAtomicallyJob(
  disk: Disk,
  path: string,
  bytes: Uint8Array,
  access: FileAccess = { like: path },
): DiskJob {
  const temporaryPath = path + TEMPORARY_FILE_SUFFIX
  try {
    yield* writeSyncAndClose(yield* io(disk, 'open', temporaryPath, 'create', access), bytes)
    yield* io(disk, 'rename', temporaryPath, path)
  } catch (error) {
    // Ignore a failed cleanup, because the next attempt overwrites a leftover file.
    yield* nullOnError(io(disk, 'remove', temporaryPath))
    throw error
  }
  yield* io(disk, 'syncDirectory', directoryOf(path))
}

/**
 * Like `writeFileAtomicallyJob` for at most one sector, which disks write atomically. If the length is unchanged, the file is overwritten
 * in place, with one sync instead of two. Hard-linked files are replaced instead, to protect backups.
 */
export function* writeSingleSectorFile(disk: Disk, path: string, bytes: Uint8Array): DiskJob {
  // Run these calls concurrently: a failover waits for four such writes in a row, and each step costs a turn of a busy event loop.
  const [linkCount, size, file] = yield* concurrently(
    io(disk, 'linkCount', path),
    io(disk, 'size', path),
    io(disk, 'open', path, 'update'),
  )
  if (file === null || linkCount !== 1 || size !== bytes.length) {
    if (file !== null) yield* nullOnError(io(file, 'close'))
    return yield* writeFileAtomicallyJob(disk, path, bytes)
  }
  try {
    yield* writeAndSync(file, bytes)
  } finally {
    // Close in the background and ignore errors, because the sync has already reported any lost write.
    runNonBlocking(io(file, 'close'), () => {})
  }
}

export function* writeSyncAndClose(file: DiskFile, bytes: Uint8Array): DiskJob {
  try {
    yield* writeAndSync(file, bytes)
  } finally {
    yield* io(file, 'close')
  }
}

function* writeAndSync(file: DiskFile, bytes: Uint8Array): DiskJob {
  yield* io(file, 'write', bytes, 0, bytes.length, 0)
  yield* io(file, 'datasyncNow')
}
