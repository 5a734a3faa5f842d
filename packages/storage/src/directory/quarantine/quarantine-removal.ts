// Deletes quarantine folders when their retention period ends (if purging is on), or earlier if the disk is full, because accepting writes
// matters more. Folders with an operator's files or with the only copy of a tree are never deleted early.

import { DiskError } from '../../disk/disk.ts'
import { type DiskJob, io, runBlocking } from '../../disk/disk-job.ts'
import { uninterruptible } from '../../disk/disk-queue.ts'
import { allocatedBytesOf } from '../../disk/free-bytes.ts'
import type { PurgeResult } from '../purge.ts'
import { readEarlierSegments } from './earlier-history.ts'
import { type HistoryStore, pendingQuarantineFolder } from './history-switch.ts'
import { listQuarantineContents, listQuarantinedHistories, type QuarantineFolderInfo } from './quarantine-folder.ts'
import { MEMORY_SNAPSHOT_FOLDER_SUFFIX, SWAPPED_DIRECTORY_FOLDER_SUFFIX } from './quarantine-messages.ts'

/** The default retention period. */
export const SET_ASIDE_RETAIN_DAYS = 30

const DAY_MS = 24 * 60 * 60 * 1000

export interface ExpiryOptions extends HistoryStore {
  /** The retention period of a quarantine folder. */
  readonly retainDays: number
  /** `history.retain`: folders that belong to the current history are kept at least this long. */
  readonly historyRetainHours?: number
  /** Called with each path just before the file is removed. */
  readonly onRemove?: (path: string) => void
}

/** Removes the folders that are older than `retainDays`. */
export function removeExpiredHistory(options: ExpiryOptions): PurgeResult {
  return runBlocking(removeExpiredQuarantineFoldersJob(options))
}

export function* removeExpiredQuarantineFoldersJob(options: ExpiryOptions): DiskJob<PurgeResult> {
  const { disk, directories, clock, logger, retainDays, historyRetainHours = 0, onRemove } = options
  const earlier = new Set((yield* uninterruptible(readEarlierSegments(disk, directories))).map(({ name }) => name))
  const removed: string[] = []
  const failed: { path: string; error: DiskError }[] = []
  for (const history of yield* uninterruptible(removable(options))) {
    const days = Math.max(retainDays, earlier.has(history.name) ? historyRetainHours / 24 : 0)
    if (clock.nowMs() - history.createdMs < days * DAY_MS) continue
    const { files, directories: emptied } = yield* uninterruptible(listQuarantineContents(disk, history))
    for (const path of [...files, ...emptied]) {
      try {
        if (files.includes(path)) onRemove?.(path)
        yield* io(disk, 'remove', path)
        if (files.includes(path)) removed.push(path)
      } catch (error) {
        if (!(error instanceof DiskError)) throw error
        failed.push({ path, error })
        logger.error(`Failed to remove ${path}`, { error })
      }
    }
  }
  if (removed.length > 0) {
    logger.info(
      `Removed ${removed.length} files that were set aside more than ${retainDays} days ago below ${directories.dataDir}`,
    )
  }
  return { removed, failed }
}

/**
 * Frees space in `base` (`dataDir` or `dataLogDir`) by removing the oldest folder with data there. Returns false if none was
 * removed.
 */
export function removeOldestQuarantineFolder(store: HistoryStore, base: string): boolean {
  const { disk, logger } = store
  for (const history of expendable(store)) {
    const { files, directories } = runBlocking(listQuarantineContents(disk, history))
    const freedBytes = files.filter((path) => path.startsWith(`${base}/`)).reduce((sum, path) => sum + disk.size(path), 0)
    if (freedBytes === 0) continue
    logger.warn(
      `The disk of ${base} is full. Removing the oldest history that was set aside, ${history.paths.join(' and ')}, so that this server can continue. Free some space: there may be nothing left to remove next time`,
    )
    try {
      for (const path of [...files, ...directories]) disk.remove(path)
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      logger.error('That history could not be removed', { error })
      return false
    }
    return true
  }
  return false
}

/** The most bytes that `removeOldestQuarantineFolder` can free. */
export function removableQuarantineBytes(store: HistoryStore, base: string): number {
  const { disk } = store
  return expendable(store)
    .flatMap((history) => runBlocking(listQuarantineContents(disk, history)).files)
    .filter((path) => path.startsWith(`${base}/`))
    .reduce((sum, path) => sum + allocatedBytesOf(disk, path), 0)
}

function expendable(store: HistoryStore): QuarantineFolderInfo[] {
  return runBlocking(removable(store)).filter(
    ({ name }) => ![MEMORY_SNAPSHOT_FOLDER_SUFFIX, SWAPPED_DIRECTORY_FOLDER_SUFFIX].some((word) => name.includes(`-${word}`)),
  )
}

/** The folders that may be removed, oldest first. Excludes the target of a change in progress. */
function* removable({ disk, directories }: HistoryStore): DiskJob<QuarantineFolderInfo[]> {
  const open = yield* pendingQuarantineFolder(disk, directories)
  return (yield* listQuarantinedHistories(disk, directories)).filter(({ name }) => name !== open)
}
