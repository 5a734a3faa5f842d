// Decides whether a path still leads to a file or directory that this process has open.
//
// A remembered inode number alone would not do: file systems reuse numbers, and some give a file another one when it leaves their cache. An
// open descriptor prevents both. If the inode numbers still differ, the timestamps are compared, which a copy cannot reproduce.
//
// The check is best effort: after an error, such as running out of descriptors, the result is just unknown.

import type { BigIntStats } from 'node:fs'
import type { Pin } from './disk.ts'
import { type DiskJob, nullOnError, runBlocking } from './disk-job.ts'
import { fsCall, runJobByName } from './node-fs-calls.ts'

export function* pinFileIdentity(path: string): DiskJob<Pin> {
  // Pin nothing on Windows, where an open file cannot be replaced, because a server must be able to replace its snapshots.
  let descriptor = process.platform === 'win32' ? null : yield* nullOnError(fsCall<number>('open', path, path, 'r'))
  /** The pinned file's cached stats. The open descriptor prevents reuse of the inode number, so the usual check takes one call. */
  let held: BigIntStats | undefined
  function* differs(): DiskJob<boolean> {
    if (descriptor === null) return false
    held ??= yield* statsOf(path, descriptor)
    if (isSameInode(held, yield* statsOf(path))) return false
    // Compare twice, because another process may change the timestamps between two calls.
    for (let round = 0; round < 2; round++) if (descriptor === null || (yield* leadsTo(path, path, descriptor))) return false
    // If the pin was released meanwhile, the descriptor number may have belonged to another file.
    return descriptor !== null
  }
  const jobs = {
    *isReplaced(): DiskJob<boolean> {
      return (yield* nullOnError(differs())) === true
    },
    *release(): DiskJob {
      const open = descriptor
      descriptor = null
      if (open !== null) yield* nullOnError(fsCall('close', path, open))
    },
  }
  return {
    isReplaced: () => runBlocking(jobs.isReplaced()),
    release: () => runBlocking(jobs.release()),
    later: (method, args, done) => runJobByName(jobs, method, args, done),
  }
}

/** Opens the file of `descriptor` once more, for writing. Returns null if the path no longer leads to it, or if that fails. */
export function* openSameFile(descriptor: number, path: string, flags: string | number = 'r+'): DiskJob<number | null> {
  const opened = yield* nullOnError(fsCall<number>('open', path, path, flags))
  if (opened === null || (yield* nullOnError(leadsTo(path, opened, descriptor)))) return opened
  yield* nullOnError(fsCall('close', path, opened))
  return null
}

function* leadsTo(path: string, pathOrDescriptor: string | number, descriptor: number): DiskJob<boolean> {
  return isSame(yield* statsOf(path, descriptor), yield* statsOf(path, pathOrDescriptor))
}

function statsOf(path: string, pathOrDescriptor: string | number = path): DiskJob<BigIntStats> {
  return fsCall(typeof pathOrDescriptor === 'string' ? 'stat' : 'fstat', path, pathOrDescriptor, { bigint: true })
}

function isSameInode(one: BigIntStats, other: BigIntStats): boolean {
  return one.dev === other.dev && one.ino === other.ino
}

function isSame(one: BigIntStats, other: BigIntStats): boolean {
  if (isSameInode(one, other)) return true
  // Directories on different devices always differ: a volume snapshot has the same timestamps, even if files have grown since.
  if (one.dev !== other.dev && one.isDirectory()) return false
  return (['birthtimeNs', 'ctimeNs', 'mtimeNs', 'size'] as const).every((field) => one[field] === other[field])
}
