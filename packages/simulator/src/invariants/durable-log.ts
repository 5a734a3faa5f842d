// Finds the history that a server would keep if the power failed now: it reads the logs and snapshots on the disk without the
// unsynced parts.

import type { MemoryDisk } from '@tskeeper/server/internal/memory-disk'
import { LogCursor } from '@tskeeper/server/internals'

/** The first directory has the snapshots; the logs may have a volume of their own. */
export const SNAPSHOT_AND_LOG_DIRECTORIES: readonly string[] = ['/data/version-2', '/logs/version-2']
const FILE_NAME = /\/(log|snapshot)\.([0-9a-f]+)$/
/** The default of `autopurge.snapRetainCount`. */
const RETAIN_COUNT = 3
const ENTRY_LENGTH_MAX = 1 << 22

interface HistoryFile {
  readonly path: string
  readonly isLog: boolean
  /** The zxid in the file's name. */
  readonly zxid: number
}

/** Whether the server has `zxid` durably: in its log, or in a snapshot that is at least as new. */
export function isDurable(disk: MemoryDisk, zxid: number): boolean {
  const copy = disk.lookAfterCrash()
  const files = listLogsAndSnapshots(copy)
  if (files.some((file) => !file.isLog && file.zxid >= zxid)) return true
  // The last log that starts at or before the zxid contains it.
  const log = files.filter((file) => file.isLog && file.zxid <= zxid).sort((a, b) => b.zxid - a.zxid)[0]
  return log !== undefined && holds(copy, log.path, zxid)
}

/** The last durable transaction of the server; 0 for none. */
export function lastDurableZxidOn(disk: MemoryDisk): number {
  const copy = disk.lookAfterCrash()
  return Math.max(0, ...listLogsAndSnapshots(copy).map(({ path, isLog, zxid }) => (isLog ? lastIn(copy, path) : zxid)))
}

/** The last transaction in the logs of one directory; 0 for none. */
export function lastLoggedZxidIn(disk: MemoryDisk, directory: string): number {
  return Math.max(0, ...listLogsAndSnapshots(disk, [directory]).map(({ path, isLog }) => (isLog ? lastIn(disk, path) : 0)))
}

/** The readable entries of all logs, in order. */
export function loggedZxids(disk: MemoryDisk): number[] {
  const zxids: number[] = []
  for (const { path, isLog } of listLogsAndSnapshots(disk)) if (isLog) readLog(disk, path, (zxid) => zxids.push(zxid) > 0)
  return zxids.sort((a, b) => a - b)
}

/** Whether purging may remove this file, because the snapshots that it keeps have all its transactions. */
export function isPurgeable(disk: MemoryDisk, path: string): boolean {
  const files = listLogsAndSnapshots(disk)
  const file = files.find((one) => one.path === path)
  if (file === undefined) return false
  const newer = files.filter(({ isLog, zxid }) => !isLog && (file.isLog ? zxid >= lastIn(disk, path) : zxid > file.zxid))
  return newer.length >= (file.isLog ? Math.min(RETAIN_COUNT, files.filter(({ isLog }) => !isLog).length || 1) : RETAIN_COUNT)
}

/** The last `count` durable log entries of the server, oldest first. */
export function durableEntries(disk: MemoryDisk, count: number): Uint8Array[] {
  const copy = disk.lookAfterCrash()
  const logs = listLogsAndSnapshots(copy).filter(({ isLog }) => isLog)
  const entries: Uint8Array[] = []
  for (const { path } of logs.sort((a, b) => b.zxid - a.zxid)) {
    if (entries.length >= count) break
    const own: Uint8Array[] = []
    readLog(copy, path, (_, { buffer, start, end }) => own.push(buffer.bytes.slice(start, end)) > 0)
    entries.unshift(...own.slice(-count))
  }
  return entries.slice(-count)
}

/** The first leader names its snapshot of the empty tree after this zxid. */
const FIRST_EPOCH_START = 2 ** 32

/** Null unless the path names a log or a snapshot. */
export function parseLogOrSnapshotPath(path: string): HistoryFile | null {
  const [, kind, digits] = FILE_NAME.exec(path) ?? []
  return digits === undefined ? null : { path, isLog: kind === 'log', zxid: Number.parseInt(digits, 16) }
}

/** Whether this is a log or a snapshot with transactions. */
export function holdsTransactions(disk: MemoryDisk, path: string): boolean {
  const file = parseLogOrSnapshotPath(path)
  return file !== null && (file.isLog ? lastIn(disk, path) > 0 : ![0, FIRST_EPOCH_START].includes(file.zxid))
}

export function listLogsAndSnapshots(
  disk: MemoryDisk,
  directories: readonly string[] = SNAPSHOT_AND_LOG_DIRECTORIES,
): HistoryFile[] {
  return directories
    .filter((directory) => disk.exists(directory))
    .flatMap((directory) => disk.list(directory).flatMap((name) => parseLogOrSnapshotPath(`${directory}/${name}`) ?? []))
}

function lastIn(disk: MemoryDisk, path: string): number {
  let last = 0
  readLog(disk, path, (zxid) => {
    last = zxid
    return true
  })
  return last
}

function holds(disk: MemoryDisk, path: string, zxid: number): boolean {
  let isThere = false
  readLog(disk, path, (found) => {
    isThere = found === zxid
    return !isThere
  })
  return isThere
}

/** Calls `visit` for the transactions of a log, up to its end or the first corruption, or until `visit` returns false. */
function readLog(disk: MemoryDisk, path: string, visit: (zxid: number, cursor: LogCursor) => boolean): void {
  let reader: LogCursor | null = null
  try {
    reader = new LogCursor(disk, path, ENTRY_LENGTH_MAX)
    while (reader.next() && visit(reader.zxid, reader));
  } catch (error) {
    if (!(error instanceof Error) || !/^Corrupt|^DiskError/.test(error.name)) throw error
  } finally {
    reader?.close()
  }
}
