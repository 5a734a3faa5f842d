// Decides whether a path still leads to a file or directory that this process has open.
//
// A remembered inode number would not do: file systems reuse numbers, and some give a file another one when it leaves their cache. An
// open descriptor prevents both. Where the numbers differ all the same, the timestamps decide, which no copy can reproduce.
//
// No caller depends on an answer, so an error, such as a lack of descriptors, only leaves it open.

import type { BigIntStats } from 'node:fs'
import type { Pin } from './disk.ts'
import { type DiskJob, orNull, runNow } from './disk-job.ts'
import { runNamed, system } from './node-calls.ts'

export function* pinPath(path: string): DiskJob<Pin> {
  // Windows cannot replace an open file, which a server must be able to do with its snapshots.
  let descriptor = process.platform === 'win32' ? null : yield* orNull(system<number>('open', path, path, 'r'))
  function* differs(): DiskJob<boolean> {
    // After a release meanwhile, the number may have been that of another file.
    return descriptor !== null && (yield* orNull(leadsTo(path, path, descriptor))) === false && descriptor !== null
  }
  const jobs = {
    *isReplaced(): DiskJob<boolean> {
      // Twice, because another process may change the timestamps between two calls.
      return (yield* differs()) && (yield* differs())
    },
    *release(): DiskJob {
      const held = descriptor
      descriptor = null
      if (held !== null) yield* orNull(system('close', path, held))
    },
  }
  return {
    isReplaced: () => runNow(jobs.isReplaced()),
    release: () => runNow(jobs.release()),
    later: (method, args, done) => runNamed(jobs, method, args, done),
  }
}

/** Opens the file of `descriptor` once more, for writing. Returns null if the path no longer leads to it, or if that fails. */
export function* openSameFile(descriptor: number, path: string): DiskJob<number | null> {
  const opened = yield* orNull(system<number>('open', path, path, 'r+'))
  if (opened === null || (yield* orNull(leadsTo(path, opened, descriptor)))) return opened
  yield* orNull(system('close', path, opened))
  return null
}

function* leadsTo(path: string, way: string | number, descriptor: number): DiskJob<boolean> {
  const held = yield* system<BigIntStats>('fstat', path, descriptor, { bigint: true })
  return isSame(held, yield* system<BigIntStats>(typeof way === 'string' ? 'stat' : 'fstat', path, way, { bigint: true }))
}

function isSame(one: BigIntStats, other: BigIntStats): boolean {
  if (one.dev === other.dev && one.ino === other.ino) return true
  // A snapshot of a volume has the same timestamps, and those of a directory do not show that its files have grown since.
  if (one.dev !== other.dev && one.isDirectory()) return false
  return (['birthtimeNs', 'ctimeNs', 'mtimeNs', 'size'] as const).every((field) => one[field] === other[field])
}
