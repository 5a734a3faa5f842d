// Jobs that read a file, or a part of it.

import { utf8Read } from '@tskeeper/protocol/server'
import type { Disk, DiskFile } from './disk.ts'
import { type DiskJob, io } from './disk-job.ts'
import { uninterruptible } from './disk-queue.ts'

/** Opens the file, runs `read` and closes the file, as one uninterruptible step, so that a cancelled job leaves no file open. */
export function withFile<T>(disk: Disk, path: string, read: (file: DiskFile) => DiskJob<T>): DiskJob<T> {
  function* job(): DiskJob<T> {
    const file = yield* io(disk, 'open', path, 'read')
    try {
      return yield* read(file)
    } finally {
      yield* io(file, 'close')
    }
  }
  return uninterruptible(job())
}

/** Reads `length` bytes at `position`, or fewer at the end of the file. */
export function* readRange(file: DiskFile, position: number, length: number): DiskJob<Uint8Array> {
  const bytes = new Uint8Array(length)
  return bytes.subarray(0, yield* io(file, 'read', bytes, 0, length, position))
}

/** Reads one of the server's own small UTF-8 files. Returns null if it is missing. */
export function* readTextIfExists(disk: Disk, path: string): DiskJob<string | null> {
  if (!(yield* io(disk, 'exists', path))) return null
  const bytes = yield* io(disk, 'readFile', path)
  return utf8Read(bytes, 0, bytes.length)
}
