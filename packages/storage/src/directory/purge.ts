// Removes snapshots and logs that no retained snapshot needs.

import { assert, type Logger } from '@tskeeper/protocol/basics'
import { type Disk, DiskError } from '../disk/disk.ts'
import { type DiskJob, io, runBlocking } from '../disk/disk-job.ts'
import { LOG_PREFIX, listFilesWithPrefixJob, SNAPSHOT_PREFIX, type StoredFile } from '../disk/file-names.ts'
import { isPlausibleSnapshotJob } from '../snapshot/snapshot-format.ts'

/** The minimum number of snapshots to keep. */
export const RETAINED_SNAPSHOTS_MIN = 3

/** The default of `history.diskShare`: the share of the disk that surplus files may keep using for history queries. */
export const HISTORY_SHARE = 0.2

export interface PurgeOptions {
  readonly disk: Disk
  /** The `version-2` directories; they may be the same. */
  readonly snapshotDirectory: string
  readonly logDirectory: string
  /** Snapshots to keep, at least `RETAINED_SNAPSHOTS_MIN`. */
  readonly retainCount: number
  readonly logger: Logger
  /** Returns the paths of surplus files that must be kept anyway. */
  readonly spare?: (surplus: SurplusFiles) => ReadonlySet<string>
  /** Called with each path just before the file is removed. */
  readonly onRemove?: (path: string) => void
}

/** The files that no retained snapshot needs, oldest first. */
export interface SurplusFiles {
  readonly snapshots: readonly StoredFile[]
  readonly logs: readonly StoredFile[]
  /** The first log that is needed. */
  readonly nextLog: StoredFile | null
  /** The files that stay in any case, oldest first. */
  readonly needed?: { readonly snapshots: readonly StoredFile[]; readonly logs: readonly StoredFile[] }
}

export interface PurgeResult {
  readonly removed: readonly string[]
  /** Files that could not be removed. A failure does not stop the purge. */
  readonly failed: readonly { readonly path: string; readonly error: DiskError }[]
}

/**
 * Keeps the newest `retainCount` plausible snapshots and the logs that they need: every log that begins after the oldest of them,
 * and the log before, which may extend past it. Removes all older files, and files that are named like a log or snapshot but have
 * no zxid. Removes nothing if there is no plausible snapshot.
 */
export function purge(options: PurgeOptions): PurgeResult {
  const found = runBlocking(findPurgeableFiles(options))
  return runBlocking(removePurgeableFiles(options, found, options.spare?.(found)))
}

export function* findPurgeableFiles({ disk, snapshotDirectory, logDirectory, retainCount }: PurgeOptions): DiskJob<SurplusFiles> {
  const snapshots = yield* listFilesWithPrefixJob(disk, snapshotDirectory, SNAPSHOT_PREFIX)
  const retained: StoredFile[] = []
  for (const file of snapshots.toReversed()) {
    if (retained.length >= Math.max(retainCount, RETAINED_SNAPSHOTS_MIN)) break
    if (file.zxid >= 0 && (yield* isPlausibleSnapshotJob(disk, file))) retained.push(file)
  }
  const oldest = retained.at(-1)
  if (oldest === undefined) return { snapshots: [], logs: [], nextLog: null }
  const logs = yield* listFilesWithPrefixJob(disk, logDirectory, LOG_PREFIX)
  const lastLogNeeded = Math.max(-1, ...logs.filter((file) => file.zxid <= oldest.zxid).map((file) => file.zxid))
  const neededLogs = logs.filter((file) => file.zxid >= 0 && file.zxid >= lastLogNeeded)
  return {
    snapshots: snapshots.filter((file) => file.zxid < oldest.zxid),
    logs: logs.filter((file) => file.zxid < oldest.zxid && (file.zxid < lastLogNeeded || file.zxid === -1)),
    nextLog: neededLogs[0] ?? null,
    needed: { snapshots: retained.toReversed(), logs: neededLogs },
  }
}

export function* removePurgeableFiles(
  { disk, logger, onRemove }: Pick<PurgeOptions, 'disk' | 'logger' | 'onRemove'>,
  found: SurplusFiles,
  spared: ReadonlySet<string> = new Set(),
): DiskJob<PurgeResult> {
  const surplus = [...found.snapshots, ...found.logs].filter(({ path }) => !spared.has(path))
  const needed = [...(found.needed?.snapshots ?? []), found.nextLog].map((file) => file?.path)
  assert(!surplus.some(({ path }) => needed.includes(path)), 'a purge must keep the retained snapshots and their first log')
  const removed: string[] = []
  const failed: { path: string; error: DiskError }[] = []
  for (const file of surplus) {
    try {
      onRemove?.(file.path)
      yield* io(disk, 'remove', file.path)
      removed.push(file.path)
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      // A running server may have quarantined the file in the meantime.
      if (error.code === 'ENOENT') continue
      failed.push({ path: file.path, error })
      logger.error(`Failed to remove ${file.path}`, { error })
    }
  }
  return { removed, failed }
}
