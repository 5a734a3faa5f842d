// The names of logs and snapshots: `log.<zxid>` and `snapshot.<zxid>[.gz|.snappy]`, with the zxid in hexadecimal. Like Apache's
// server, we ignore everything after the second dot, so `log.10.old` counts as a log that begins at 0x10. Temporary files
// therefore get a prefix instead of a suffix.

import { posix, resolve, sep } from 'node:path'
import { bareHexText, ZXID_MAX } from '@tskeeper/protocol/basics'
import type { Disk } from './disk.ts'
import { type DiskJob, io, runBlocking } from './disk-job.ts'
import { StartupError } from './startup-error.ts'

/** First part of a transaction log's name. */
export const LOG_PREFIX = 'log'

/** First part of a snapshot's name. */
export const SNAPSHOT_PREFIX = 'snapshot'

/** Marks a file that is still being written. No server, including Apache's, mistakes it for a log or a snapshot. */
const UNFINISHED_PREFIX = 'tskeeper-unfinished-'

/** Marks a complete file that is waiting to be installed by a history switch (see history-switch.ts). */
const STAGED_PREFIX = 'tskeeper-staged-'

/** A log or a snapshot in its directory. */
export interface StoredFile {
  readonly name: string
  readonly path: string
  /** The zxid in the file name. */
  readonly zxid: number
}

/** Name of the log whose first entry is `zxid`. */
export function logName(zxid: number): string {
  return `${LOG_PREFIX}.${bareHexText(zxid)}`
}

/** The temporary name of the file `name` while it is being written. */
export function unfinishedFileName(name: string): string {
  return UNFINISHED_PREFIX + name
}

/** The temporary name of the complete file `name` until a history switch installs it. */
export function stagedFileName(name: string): string {
  return STAGED_PREFIX + name
}

/** The zxid in a name, or -1 if the name has another prefix or no zxid. */
export function parseFileZxid(name: string, prefix: string): number {
  const parts = name.split('.')
  const text = parts[1]
  if (parts[0] !== prefix || text === undefined || !/^[0-9a-fA-F]{1,16}$/.test(text)) return -1
  const zxid = Number.parseInt(text, 16)
  // A zxid is a signed 64-bit number, so a larger value is not a zxid at all.
  if (zxid >= 2 ** 63) return -1
  if (zxid > ZXID_MAX) {
    throw new StartupError(`the zxid in the file name ${name} is of an epoch beyond 2097151, which this server cannot keep`, 1)
  }
  return zxid
}

/** Lists all files named `<prefix>.*`, oldest first. A name without a valid zxid gets -1. */
export function listFilesWithPrefix(disk: Disk, directory: string, prefix: string): StoredFile[] {
  return runBlocking(listFilesWithPrefixJob(disk, directory, prefix))
}

export function* listFilesWithPrefixJob(disk: Disk, directory: string, prefix: string): DiskJob<StoredFile[]> {
  const files: StoredFile[] = []
  for (const name of yield* listRegularFilesJob(disk, directory)) {
    if (name.startsWith(`${prefix}.`)) files.push({ name, path: `${directory}/${name}`, zxid: parseFileZxid(name, prefix) })
  }
  return files.sort((a, b) => a.zxid - b.zxid || (a.name < b.name ? -1 : 1))
}

/** Lists the logs or the snapshots by ascending zxid. Skips names without a zxid. */
export function listStoredFiles(disk: Disk, directory: string, prefix: string): StoredFile[] {
  return runBlocking(listStoredFilesJob(disk, directory, prefix))
}

export function* listStoredFilesJob(disk: Disk, directory: string, prefix: string): DiskJob<StoredFile[]> {
  return (yield* listFilesWithPrefixJob(disk, directory, prefix)).filter(({ zxid }) => zxid >= 0)
}

/** Lists only regular files, so that a directory named like a snapshot is ignored. */
export function listRegularFiles(disk: Disk, directory: string): string[] {
  return runBlocking(listRegularFilesJob(disk, directory))
}

export function* listRegularFilesJob(disk: Disk, directory: string): DiskJob<string[]> {
  return (yield* io(disk, 'listFiles', directory)) ?? (yield* io(disk, 'list', directory))
}

/** Removes the unfinished files of an earlier run and returns their paths. */
export function removeUnfinishedFiles(disk: Disk, directory: string): string[] {
  return removeNamed(disk, directory, UNFINISHED_PREFIX)
}

/** Removes the staged files of a history switch that never reached its commit point. */
export function removeStagedFiles(disk: Disk, directory: string): void {
  removeNamed(disk, directory, STAGED_PREFIX)
}

function removeNamed(disk: Disk, directory: string, prefix: string): string[] {
  const removed: string[] = []
  for (const name of disk.list(directory).sort()) {
    if (!name.startsWith(prefix)) continue
    const path = `${directory}/${name}`
    disk.remove(path)
    removed.push(path)
  }
  return removed
}

/**
 * Like Node's `resolve`, but adds no drive or share on Windows to paths that have none, because an in-memory disk has no drives.
 */
export function resolvePath(directory: string, ...paths: readonly string[]): string {
  const parts = [directory, ...paths]
  const hasDrive = !directory.startsWith('/') || parts.some((part) => /^([a-z]:|[\\/]{2})/i.test(part))
  return hasDrive ? resolve(...parts) : posix.resolve(...parts)
}

/** Returns the parent directory of a path. */
export function directoryOf(path: string): string {
  const slash = Math.max(path.lastIndexOf('/'), path.lastIndexOf(sep))
  if (slash < 0) return '.'
  return slash === 0 ? '/' : path.slice(0, slash)
}
