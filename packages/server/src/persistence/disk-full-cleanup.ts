// Frees space on a full disk. Snapshots and logs beyond `autopurge.snapRetainCount` go first. The quarantine folders go last, because they
// may hold the only copy of a write.

import type { PinnedFiles } from '@tskeeper/storage/directory/pinned-files'
import { purge, type SurplusFiles } from '@tskeeper/storage/directory/purge'
import { type HistoryStore, listHistoryFiles } from '@tskeeper/storage/directory/quarantine/history-switch'
import { removableQuarantineBytes, removeOldestQuarantineFolder } from '@tskeeper/storage/directory/quarantine/quarantine-removal'
import { DiskError } from '@tskeeper/storage/disk/disk'
import { SNAPSHOT_PREFIX } from '@tskeeper/storage/disk/file-names'
import { selectLogFiles } from '@tskeeper/storage/log/txn-log-reader'
import { parseSnapshotCompression } from '@tskeeper/storage/snapshot/snapshot-format'
import type { ServerConfig } from '../config/server-config.ts'

/** Whether no data is known to be lost or corrupt. */
export function isIntact({ loss, corruption }: { readonly loss: unknown; readonly corruption: unknown }): boolean {
  return loss === null && corruption === null
}

export function registerDiskFullCleanup(
  config: ServerConfig,
  store: HistoryStore,
  ownFiles: PinnedFiles,
  mayPurge: () => boolean,
): void {
  if (config.isPurgingForbidden) return
  const isOwn = (): boolean => ownFiles.foreignDirectories().length === 0
  for (const base of new Set([store.directories.dataDir, store.directories.dataLogDir]))
    store.disk.whenFull?.(
      base,
      () => isOwn() && (deleteOldHistory(config, store, mayPurge()) || removeOldestQuarantineFolder(store, base)),
    )
}

/**
 * Deletes the oldest files that no retained snapshot needs, and returns true if it deleted any. Without `mayPurge`, recovery may need
 * them, so they go only if `history.retain` has kept them from a purge.
 */
export function deleteOldHistory(
  config: ServerConfig,
  { disk, directories, logger }: Omit<HistoryStore, 'clock'>,
  mayPurge: boolean,
): boolean {
  const isRetained = config.historyRetainHours > 0 && config.autopurgePurgeIntervalHours > 0
  if (config.isPurgingForbidden || !(mayPurge || isRetained)) return false
  const retainCount = config.autopurgeSnapRetainCount
  // These calls block the server at each failed write, so read no snapshot if none can go.
  if (disk.list(directories.snapshotDirectory).filter((name) => name.startsWith(SNAPSHOT_PREFIX)).length <= retainCount)
    return false
  // A snapshot is deleted together with its logs, so that the remaining history can still be restored.
  const spare = ({ snapshots, logs, nextLog }: SurplusFiles): Set<string> => {
    const [, base, ...later] = snapshots
    if (base === undefined) return new Set()
    return new Set([base, ...later, ...selectLogFiles(logs.concat(nextLog ?? []), base.zxid + 1)].map(({ path }) => path))
  }
  const { removed } = purge({ disk, ...directories, retainCount, logger, spare })
  if (removed.length > 0) logger.warn(`The disk is full. Removed ${removed.length} old snapshots and logs`)
  return removed.length > 0
}

/**
 * Frees disk space for a leader's snapshot, and returns whether it may fit. Filling the disk triggers the deletion of quarantined data,
 * which must not happen for a snapshot that would not fit even then. A member that has lost data cannot join without the leader's snapshot,
 * so it may also delete its own snapshots before `retainedZxid`.
 */
export function freeSpaceForSnapshot(
  config: ServerConfig,
  store: HistoryStore,
  bytes: number,
  retainedZxid: number | null,
  mayPurge: boolean,
): boolean {
  const { disk, directories } = store
  const lackingBytes = (): number => bytes - disk.freeBytes(directories.snapshotDirectory)
  try {
    if (lackingBytes() <= 0 || disk.totalBytes?.(directories.snapshotDirectory) === 0) return true
    while (lackingBytes() > 0 && deleteOldHistory(config, store, mayPurge));
    const quarantinedBytes = config.isPurgingForbidden ? 0 : removableQuarantineBytes(store, directories.dataDir)
    if (retainedZxid !== null && !config.isPurgingForbidden)
      removeOlderSnapshots(store, retainedZxid, lackingBytes() - quarantinedBytes)
    // The compressed size is unknown, so try a compressed snapshot anyway if a full disk would delete no quarantined data.
    return (
      lackingBytes() <= quarantinedBytes ||
      (quarantinedBytes === 0 && parseSnapshotCompression(config.snapshotCompression) !== 'plain')
    )
  } catch (error) {
    // Ignore disk errors here: writing the snapshot will report them.
    if (error instanceof DiskError) return true
    throw error
  }
}

/** Deletes older snapshots to free `bytes`. Deletes nothing if that would not free enough. */
function removeOlderSnapshots({ disk, directories, logger }: HistoryStore, retainedZxid: number, bytes: number): void {
  const older = listHistoryFiles({ disk, directories }).snapshots.filter(({ zxid }) => zxid < retainedZxid)
  if (bytes > older.reduce((sum, { path }) => sum + disk.size(path), 0)) return
  let left = bytes
  for (const { path } of older) {
    if (left <= 0) return
    left -= disk.size(path)
    logger.warn(`The disk is full. Removing ${path}, to free space for the leader's snapshot`)
    disk.remove(path)
  }
}
