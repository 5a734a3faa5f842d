// Replays logs onto a snapshot for `restore`, and refuses logs that do not continue it.

import { basename } from 'node:path'
import { byteAreaOf, type Database, DatabaseRestorer } from '@tskeeper/core'
import { HistoryError } from '@tskeeper/history/history-source'
import { readLogRange, replayLogRange } from '@tskeeper/history/log-replay'
import { OutOfReachError } from '@tskeeper/history/out-of-reach-error'
import { createOfflineDatabase, loadSnapshotIntoNewDatabase, PastTree } from '@tskeeper/history/past-tree'
import type { Moment, ResolvedMoment } from '@tskeeper/history/point-in-time'
import { lastPreRestoreFolder } from '@tskeeper/history/pre-restore-history'
import { epochOf, hexText, isSuccessor, messageOf, silentLogger } from '@tskeeper/protocol/basics'
import { txnTimeMs } from '@tskeeper/protocol/server'
import { loadDiskRecord } from '@tskeeper/storage/directory/disk-inspection'
import { recover } from '@tskeeper/storage/directory/recovery'
import type { Disk } from '@tskeeper/storage/disk/disk'
import { LOG_PREFIX, listStoredFiles, parseFileZxid, SNAPSHOT_PREFIX, type StoredFile } from '@tskeeper/storage/disk/file-names'
import { OverlayDisk } from '@tskeeper/storage/disk/overlay-disk'
import { LogGapError } from '@tskeeper/storage/log/corrupt-log-error'
import { findTruncatedLogs, selectLogFiles } from '@tskeeper/storage/log/txn-log-reader'
import { isPlausibleSnapshot, listPlausibleSnapshots, snapshotName } from '@tskeeper/storage/snapshot/snapshot-format'
import { nodeRuntime } from '../runtime/node/node-runtime.ts'
import { WALL_CLOCK } from '../runtime/node/wall-clock.ts'

/**
 * The largest log entry and node data to accept. The limit is generous, because the settings of the server that wrote the backup
 * are unknown.
 */
export const BACKUP_ENTRY_LENGTH_MAX: number = 1 << 30

/** See `Backup` for the other fields. */
export interface ReplayedBackup {
  readonly database: Database
  readonly replayedCount: number
  readonly isExact?: boolean
  readonly moment?: ResolvedMoment | null
  readonly lacksLogs?: boolean
  readonly truncatedLogs?: readonly string[]
  readonly lastTransactionMs?: number | null
}

/** Builds the state of a directory at `moment`, or its latest state. */
export async function replayDirectory(
  disk: Disk,
  directory: string,
  logDirectory: string,
  moment: Moment | null,
): Promise<ReplayedBackup> {
  if (moment !== null) {
    const source = { disk, snapshotDirectory: directory, logDirectory, journalDirectories: [], clock: WALL_CLOCK }
    const { tree, moment: resolved } = await PastTree.at(source, moment, { hasDigest: true }).catch((error: unknown) => {
      const earlier = error instanceof OutOfReachError ? lastPreRestoreFolder(source) : null
      if (earlier === null) throw error
      const logs = earlier.logPath === null ? '' : ` --logs ${earlier.logPath}`
      throw new HistoryError(`${messageOf(error)}. The history from before the last restore is in ${earlier.path}${logs}`)
    })
    return {
      database: tree.database,
      replayedCount: tree.replayedCount,
      isExact: tree.isExact,
      moment: resolved,
      lastTransactionMs: resolved?.timeMs ?? null,
    }
  }
  let lastTransactionMs: number | null = null
  try {
    const directories = { dataDir: '', dataLogDir: '', snapshotDirectory: directory, logDirectory, initializeFiles: [] }
    const record = loadDiskRecord({ disk, directories, member: null })
    const { database, replayedCount, snapshot, lastZxid } = await recover<Database>({
      // Recovery removes an empty last log, which `findTruncatedLogs` must still see.
      disk: new OverlayDisk(disk),
      directories,
      // A copy may end before the last zxid in its disk record (`floor`), which is only a warning. A gap before its end is an error.
      record: record && { ...record, floor: 0 },
      target: {
        createForSnapshot() {
          const restored = createOfflineDatabase(true)
          return { database: restored, target: new DatabaseRestorer(restored) }
        },
        createFresh: () => createOfflineDatabase(true),
        replay(restored, bytes, start, end) {
          const { view } = byteAreaOf(bytes)
          restored.apply(bytes, view, start, end)
          lastTransactionMs = txnTimeMs(view, start)
        },
      },
      isAutocreateAllowed: false,
      isEmptySnapshotTrusted: false,
      entryLengthMax: BACKUP_ENTRY_LENGTH_MAX,
      clock: nodeRuntime().clock,
      logger: silentLogger,
    })
    const finishedAt = Math.max(snapshot?.digest?.zxid ?? 0, snapshot?.lastProcessedZxid ?? 0)
    const lacksLogs = Math.max(finishedAt, record?.floor ?? 0) > lastZxid
    const truncatedLogs = findTruncatedLogs(disk, selectLogFiles(listStoredFiles(disk, logDirectory, LOG_PREFIX), lastZxid))
    // `isExact` relies on the digests, because nothing else detects diverged logs or a missing log at the end of an epoch.
    return { database, replayedCount, lacksLogs, truncatedLogs, lastTransactionMs, isExact: !database.isDigestDifferent }
  } catch (error) {
    if (!(error instanceof LogGapError)) throw error
    const [snapshot] = listPlausibleSnapshots(disk, directory, 1)
    const [log] = listStoredFiles(disk, logDirectory, LOG_PREFIX)
    if (snapshot === undefined || log === undefined || log.zxid <= snapshot.zxid + 1 || isSuccessor(snapshot.zxid, log.zxid))
      throw new HistoryError(`before ${error.file}, ${error.gap}. Add the missing log, or name an earlier moment with --at`)
    return replayAcrossLogGap(disk, snapshot, log, logDirectory)
  }
}

/**
 * Handles a gap between the snapshot's zxid and the first log. The snapshot may contain the missing transactions if it was still being
 * written then. The digests show whether it does.
 */
async function replayAcrossLogGap(disk: Disk, snapshot: StoredFile, log: StoredFile, directory: string): Promise<ReplayedBackup> {
  const { database, digest } = await loadSnapshotIntoNewDatabase(disk, snapshot, true)
  if (digest !== null && digest.zxid >= log.zxid - 1) {
    const { entryCount, lastZxid } = replayLogRange({ disk, directory, afterZxid: log.zxid - 1 }, database)
    if (lastZxid > digest.zxid && database.digestMismatchCount === 0) return { database, replayedCount: entryCount }
  }
  const first =
    epochOf(snapshot.zxid) === epochOf(log.zxid) ? `from ${hexText(snapshot.zxid + 1)}` : `after ${hexText(snapshot.zxid)}`
  throw new HistoryError(
    `the transactions ${first} to ${hexText(log.zxid - 1)} are missing. They are in the logs before ${log.path}, which another member may have. ` +
      'To give up these transactions and all later ones, restore the snapshot file without logs',
  )
}

/** Like `replayDirectory`, for a snapshot file. Only the digests can show that the logs belong to this snapshot. */
export async function replayOntoSnapshotFile(
  disk: Disk,
  file: { readonly path: string; readonly zxid: number },
  logDirectory: string,
  moment: Moment | null,
): Promise<ReplayedBackup> {
  const newest = listStoredFiles(disk, logDirectory, LOG_PREFIX).at(-1)
  if (newest === undefined) throw new HistoryError(`${logDirectory} has no transaction logs`)
  const { name, zxid } = asStoredSnapshot(disk, file)
  // The overlay replaces the file with a directory that holds only this snapshot, so that messages name the user's path.
  const overlay = new OverlayDisk(disk)
  overlay.remove(file.path)
  overlay.link(file.path, `${file.path}/${name}`)
  const replayed = await replayDirectory(overlay, file.path, logDirectory, moment)
  const { database, replayedCount } = replayed
  const problem = `the logs in ${logDirectory} do not continue it`
  if (database.digestMismatchCount > 0)
    throw new HistoryError(
      `${problem}: their digests contradict its tree. They have diverged or belong to another cluster, or transactions are missing`,
    )
  if (replayedCount > 0 || moment !== null) return replayed
  const { lastZxid } = readLogRange({ disk, directory: logDirectory, afterZxid: newest.zxid - 1 }, () => {})
  if (lastZxid < database.lastTransactionZxid)
    throw new HistoryError(`${problem}: they end at ${hexText(lastZxid)}, before its ${hexText(zxid)}. Leave out --logs`)
  return replayed
}

/** The name that a data directory would have for a snapshot whose last transaction is `file.zxid`. */
export function asStoredSnapshot(disk: Disk, file: { readonly path: string; readonly zxid: number }): StoredFile {
  // A server's own snapshot is fuzzy, and needs the transactions from the zxid in its name on.
  const namedZxid = parseFileZxid(basename(file.path), SNAPSHOT_PREFIX)
  const zxid = namedZxid < 0 ? file.zxid : Math.min(namedZxid, file.zxid)
  const names = (['gz', 'snappy'] as const).map((format) => snapshotName(zxid, format))
  const name =
    names.find((each) => isPlausibleSnapshot(disk, { path: file.path, name: each, zxid })) ?? snapshotName(zxid, 'plain')
  return { path: file.path, name, zxid }
}
