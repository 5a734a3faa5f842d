// Wraps `node:fs` functions as `DiskJob` steps, and reports each call to the disk stall detector.

import * as fs from 'node:fs'
import { DiskError, type Done, errorCodeOf } from './disk.ts'
import { type DiskJob, invokeMethodByName, performDiskCall, runNonBlocking } from './disk-job.ts'
import type { FullDisk } from './full-disk.ts'
import { spareDescriptors } from './node-spare-descriptors.ts'
import { diskStallDetector } from './stall-detector.ts'

type Name = { [Each in keyof typeof fs]: `${Each}Sync` extends keyof typeof fs ? Each : never }[keyof typeof fs]

/** Calls `fs[name]` or its `Sync` variant. `path` names the file in stall reports, and is also the argument if `given` is empty. */
export function fsCall<T = void>(name: Name, path: string, ...given: readonly unknown[]): DiskJob<T> {
  const args = given.length === 0 ? [path] : given
  return performDiskCall({
    now(): T {
      try {
        diskStallDetector.enter(path)
        // Bun gives null for no result, which `nullOnError` would take for a failure.
        return (invokeMethodByName(fs, `${name}Sync`, args) ?? undefined) as T
      } finally {
        diskStallDetector.leave()
      }
    },
    later(done: Done<T>): void {
      const ended: Done<T> = (error, result) => {
        diskStallDetector.end(pending)
        done(error ?? null, result ?? undefined)
      }
      invokeMethodByName(fs, name, [...args, ended])
      const pending = diskStallDetector.begin(
        name.endsWith('sync') ? 'sync' : /stat|read|access/.test(name) ? 'read' : 'write',
        path,
      )
    },
  })
}

/** Turns the job's failure into a `DiskError`. It first tries again with the spare descriptors, or after `full` has freed space. */
export function* withDiskErrorHandling<T>(operation: string, path: string, job: () => DiskJob<T>, full?: FullDisk): DiskJob<T> {
  for (;;) {
    const freedCount = full?.freedCount
    const { releaseCount } = spareDescriptors
    try {
      return yield* job()
    } catch (error) {
      if (spareDescriptors.releaseFor(error, releaseCount)) continue
      if (full?.makeRoomFor(path, error, freedCount) !== true) throw new DiskError(operation, path, error)
    }
  }
}

/** Runs the job, and returns null if it fails because the file does not exist. */
export function* nullIfFileMissing<T>(job: DiskJob<T>): DiskJob<T | null> {
  try {
    return yield* job
  } catch (error) {
    if (['ENOENT', 'ENOTDIR'].includes(errorCodeOf(error))) return null
    throw error
  }
}

/** `BackgroundIo.later` for an object that has a job for each blocking method. */
export function runJobByName(jobs: object, method: string, args: readonly unknown[], done: Done): void {
  runNonBlocking(invokeMethodByName(jobs, method, args) as DiskJob<unknown>, done)
}
