// Creates files and directories with the permissions of an existing one. A new file is never more accessible than its source.

import { constants, type Stats } from 'node:fs'
import type { FileAccess } from './disk.ts'
import { type DiskJob, nullOnError, runBlocking } from './disk-job.ts'
import { fsCall, nullIfFileMissing } from './node-fs-calls.ts'

const OWNER = 0o700
const GROUP = 0o070
const FILE_BITS = 0o666
const DIRECTORY_BITS = 0o2777

/** Creates an empty file, replacing any existing one, and returns a descriptor for reading and writing. */
export function createFile(path: string, access: FileAccess): number {
  return runBlocking(createFileJob(path, access))
}

export function* createFileJob(path: string, { like, isSecret = false }: FileAccess): DiskJob<number> {
  const source = like === undefined ? null : yield* nullIfFileMissing(fsCall<Stats>('stat', like))
  // Never reuse an existing file: it has its own mode, may be a link, and may be open in another process.
  yield* fsCall('rm', path, path, { force: true })
  const descriptor = yield* fsCall<number>(
    'open',
    path,
    path,
    'wx+',
    source === null && !isSecret ? FILE_BITS : FILE_BITS & OWNER,
  )
  if (source !== null) yield* copyAccess(path, descriptor, source, isSecret ? FILE_BITS & OWNER : FILE_BITS)
  return descriptor
}

/** Gives a directory that is still empty the owner, group and mode of another one. */
export function* copyDirectoryPermissions(path: string, like: string): DiskJob {
  // Windows cannot open a directory, and has no modes.
  if (process.platform === 'win32') return
  const source = yield* fsCall<Stats>('stat', like)
  const descriptor = yield* fsCall<number>('open', path, path, constants.O_RDONLY | constants.O_NOFOLLOW)
  try {
    yield* copyAccess(path, descriptor, source, DIRECTORY_BITS)
  } finally {
    yield* fsCall('close', path, descriptor)
  }
}

/** Copies owner, group and mode, ignoring failures: only root may change an owner, and some file systems have no owners or modes. */
function* copyAccess(path: string, descriptor: number, source: Stats, bits: number): DiskJob {
  const made = yield* fsCall<Stats>('fstat', path, descriptor)
  const hasGroup = made.gid === source.gid || (yield* nullOnError(fsCall('fchown', path, descriptor, -1, source.gid))) !== null
  // If the group could not be copied, drop the group's permissions instead of granting them to another group.
  yield* nullOnError(fsCall('fchmod', path, descriptor, source.mode & bits & (hasGroup ? bits : ~GROUP)))
  if (made.uid !== source.uid) yield* nullOnError(fsCall('fchown', path, descriptor, source.uid, -1))
}
