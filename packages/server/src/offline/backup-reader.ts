// Reads a backup for `restore`: either a snapshot file, or a data directory whose snapshots and logs are replayed. The backup is
// never modified, and a server may be writing to the directory meanwhile.

import { basename, dirname } from 'node:path'
import {
  beginBackup,
  EphemeralChecksums,
  isPlaceholderAcl,
  OPEN_ACL_ID,
  type SnapshotAclList,
  type SnapshotTarget,
} from '@tskeeper/core'
import { resolveVersion2Directory } from '@tskeeper/history/history-source'
import type { Moment, ResolvedMoment } from '@tskeeper/history/point-in-time'
import { numberAt, silentLogger } from '@tskeeper/protocol/basics'
import { type ByteReader, Perm, ReservedPath, utf8Read } from '@tskeeper/protocol/server'
import { VERSION_DIRECTORY } from '@tskeeper/storage/directory/data-directories'
import { readDirectoryPointers } from '@tskeeper/storage/directory/log-location'
import { lastLoggedZxid } from '@tskeeper/storage/directory/txn-log-truncate'
import type { Disk, DiskFile } from '@tskeeper/storage/disk/disk'
import { LOG_PREFIX, listStoredFiles, SNAPSHOT_PREFIX } from '@tskeeper/storage/disk/file-names'
import { NodeDisk } from '@tskeeper/storage/disk/node-disk'
import { OverlayDisk } from '@tskeeper/storage/disk/overlay-disk'
import { loadSnapshotStream, UnusableSnapshotError } from '@tskeeper/storage/snapshot/snapshot-stream-loader'
import { writeSnapshotNow } from '@tskeeper/storage/snapshot/snapshot-writer'
import { nodeRuntime } from '../runtime/node/node-runtime.ts'
import { isSameDirectory } from '../runtime/node/system-info.ts'
import { BACKUP_ENTRY_LENGTH_MAX, type ReplayedBackup, replayDirectory, replayOntoSnapshotFile } from './backup-replay.ts'

const CHUNK_BYTES = 256 * 1024
/** A tree that a server saved from memory is complete without logs. */
const SAVED_TREE = /-saved(-\d+)?[\\/]version-2$/
const SLASH = 0x2f
/**
 * The offset of mtime from the end of a node, which ends with: long mtime | int version, cversion, aversion | long owner, pzxid.
 */
const MTIME_FROM_END = 36
const OWNER_FROM_END = 16
const PZXID_FROM_END = 8
const CVERSION_FROM_END = 24
const CTIME_FROM_END = 44
const MZXID_FROM_END = 52
const CZXID_FROM_END = 60
/** The offset of the ACL id from the end of a node. It precedes the 60 bytes of the Stat. */
const ACL_ID_FROM_END = 68

/** The fields that show whether one backup continues the history of another. */
export interface BackupOrigin {
  /** The zxid of the last restore, or 0. */
  restoredAt: number
  /** How many children the root has ever had. */
  rootCreateCount: number
  /** The czxid, ctime and path of each persistent child of the root, as one text. */
  readonly rootChildren: Set<string>
}

export interface Backup {
  /** The zxid of the backup's last transaction. */
  readonly zxid: number
  /** The number of nodes, counted as `mntr` does. */
  readonly nodeCount: number
  /** The time of the latest create or setData among its nodes, in milliseconds since 1970; 0 if there was none. */
  readonly newestMs: number
  /** Null if unknown: a snapshot records no time for a deletion, an ACL or a session. */
  readonly lastTransactionMs?: number | null
  /** See `findTruncatedLogs`. */
  readonly truncatedLogs?: readonly string[]
  readonly sessionIds: ReadonlySet<bigint>
  /** The number of logged transactions that were replayed onto the snapshot; null for a snapshot file. */
  readonly replayedCount: number | null
  /** False if the tree contradicts the digests in the logs, or could only be approximated: see `PastTree`. */
  readonly isExact: boolean
  /** The point in the log that the requested moment resolved to, if a moment was given. */
  readonly moment?: ResolvedMoment | null
  /**
   * True if the directory's logs end before the last transaction that overlaps its snapshot. The tree may then contain partly
   * applied transactions.
   */
  readonly lacksLogs: boolean
  /** True for a directory without any log. Its server may have kept the logs elsewhere. */
  readonly isWithoutLogs?: boolean
  /**
   * The nodes whose ACL is missing from the snapshot. That can happen if Apache's server took the snapshot while clients were
   * writing.
   */
  readonly pathsWithoutAcl: readonly string[]
  /** Everybody has all permissions on `/`. */
  readonly isRootOpen: boolean
  readonly sizeBytes: number
  /** The size without compression. `openBackup` always sets it. */
  readonly plainBytes?: number
  /** The checksums of each session's ephemeral nodes: see `EphemeralChecksums.markOf`. `openBackup` always sets this and `origin`. */
  readonly marks?: { markOf(sessionId: bigint): string }
  readonly origin?: BackupOrigin
  /** Streams the snapshot, for upload to a server. */
  read(): AsyncIterable<Uint8Array>
}

/**
 * Opens and validates the backup at `path`. For a directory, the state at `moment` (the latest if null) is written to a snapshot
 * in `workDirectory`, and `logPath` names a separate log directory. A file with `logPath` is treated alike. Throws
 * `UnusableSnapshotError`, `HistoryError` and disk errors.
 *
 * A snapshot that is cut between two sections looks like one of an older format. With `isEndRequired`, such a file is refused.
 */
export async function openBackup(
  path: string,
  logPath: string | null,
  workDirectory: string,
  moment: Moment | null = null,
  isEndRequired = false,
): Promise<Backup> {
  const disk = new OverlayDisk(new NodeDisk())
  if (!disk.exists(path)) throw new UnusableSnapshotError(`${path} does not exist`)
  if (!isDirectory(disk, path)) {
    if (moment !== null && logPath === null)
      throw new UnusableSnapshotError('it is a snapshot file, which holds only one moment: specify a directory with logs')
    const file = await validateSnapshot(path, null, isEndRequired)
    if (logPath === null) return file
    const logs = resolveVersion2Directory(disk, logPath)
    return save(await replayOntoSnapshotFile(disk, { path, zxid: file.zxid }, logs, moment), workDirectory)
  }
  const directory = resolveVersion2Directory(disk, path)
  const logDirectory = logPath === null ? ownLogDirectory(disk, directory) : resolveVersion2Directory(disk, logPath)
  if (listStoredFiles(disk, directory, SNAPSHOT_PREFIX).length === 0) {
    const hasLogs = listStoredFiles(disk, directory, LOG_PREFIX).length > 0
    throw new UnusableSnapshotError(
      hasLogs
        ? `${directory} has transaction logs and no snapshot: specify the directory with the snapshots (dataDir), and pass this one with --logs`
        : `${path} has neither snapshots nor a ${VERSION_DIRECTORY} directory that contains snapshots`,
    )
  }
  const isWithoutLogs = !SAVED_TREE.test(directory) && listStoredFiles(disk, logDirectory, LOG_PREFIX).length === 0
  return { ...(await save(await replayDirectory(disk, directory, logDirectory, moment), workDirectory)), isWithoutLogs }
}

/** Whether `path` is a server's own snapshot file, and that server's logs go on after `zxid`. */
export function hasLaterLogs(path: string, zxid: number): boolean {
  const disk = new OverlayDisk(new NodeDisk())
  if (!/^snapshot\.[\da-f]+(\.gz|\.snappy)?$/.test(basename(path)) || isDirectory(disk, path)) return false
  const logs = ownLogDirectory(disk, dirname(path))
  try {
    return lastLoggedZxid(disk, logs, BACKUP_ENTRY_LENGTH_MAX) > zxid
  } catch {
    // A log that cannot be read may hold later writes.
    return true
  }
}

/** Returns the log directory of a data directory. A copy is a point-in-time backup, so it must not use the original's logs. */
export function ownLogDirectory(disk: Disk, directory: string): string {
  const recorded = readDirectoryPointers(disk, directory)
  return recorded !== null && isSameDirectory(recorded.snapshots, directory) ? recorded.logs : directory
}

async function save({ database, replayedCount, ...doubts }: ReplayedBackup, directory: string): Promise<Backup> {
  const file = writeSnapshotNow({
    disk: new NodeDisk(),
    directory,
    source: beginBackup(database),
    format: 'plain',
    isDigestWritten: true,
    isLastZxidWritten: true,
    clock: nodeRuntime().clock,
    logger: silentLogger,
  })
  return { ...(await validateSnapshot(file, replayedCount)), ...doubts }
}

/** Reads the whole snapshot, so that a corrupt one is never sent to a server. */
async function validateSnapshot(path: string, replayedCount: number | null, isEndRequired = false): Promise<Backup> {
  const target = new SummaryTarget()
  const chunks = chunksOf(path)
  let plainBytes = 0
  const count = (bytes: number): void => {
    plainBytes += bytes
  }
  // After an error the stream is not exhausted, so its file must be closed here.
  const { nodeCount, lastProcessedZxid } = await loadSnapshotStream(chunks, target, BACKUP_ENTRY_LENGTH_MAX, count).catch(
    async (error: unknown) => {
      await chunks.return(undefined)
      throw error
    },
  )
  if (isEndRequired && lastProcessedZxid === null)
    throw new UnusableSnapshotError(
      "it lacks its last section. If it is a complete snapshot from before Apache's 3.9, pass it as a file",
    )
  return {
    zxid: target.zxid,
    // Servers count the root twice.
    nodeCount: nodeCount + 1,
    newestMs: target.newestMs,
    lastTransactionMs: target.newestZxid === target.zxid ? target.newestMs : null,
    sessionIds: target.sessionIds,
    replayedCount,
    isExact: true,
    lacksLogs: false,
    pathsWithoutAcl: target.pathsWithoutAcl,
    isRootOpen: target.isRootOpen,
    sizeBytes: new NodeDisk().size(path),
    plainBytes,
    marks: target.marks,
    origin: target.origin,
    read: () => chunksOf(path),
  }
}

async function* chunksOf(path: string): AsyncGenerator<Uint8Array> {
  const file: DiskFile = new NodeDisk().open(path, 'read')
  try {
    for (let position = 0; ;) {
      const chunk = new Uint8Array(CHUNK_BYTES)
      const length = file.read(chunk, 0, chunk.length, position)
      if (length === 0) return
      position += length
      yield chunk.subarray(0, length)
    }
  } finally {
    file.close()
  }
}

/** Collects the summary of a snapshot without building its tree. */
class SummaryTarget implements SnapshotTarget {
  zxid = 0
  newestMs = 0
  newestZxid = 0
  readonly sessionIds = new Set<bigint>()
  readonly pathsWithoutAcl: string[] = []
  isRootOpen = false
  readonly marks = new EphemeralChecksums()
  readonly origin: BackupOrigin = { restoredAt: 0, rootCreateCount: 0, rootChildren: new Set() }
  private readonly aclIds = new Set([OPEN_ACL_ID])
  private readonly openAclIds = new Set([OPEN_ACL_ID])

  restoreSession({ id }: { readonly id: bigint }): void {
    this.sessionIds.add(id)
  }

  restoreAclList({ id, acl }: SnapshotAclList): void {
    if (!isPlaceholderAcl(acl)) this.aclIds.add(id)
    if (acl.some(({ scheme, perms }) => scheme === 'world' && perms === Perm.all)) this.openAclIds.add(id)
  }

  restoreNode(reader: ByteReader): void {
    const { view, end } = reader
    const changedMs = numberAt(view, end - MTIME_FROM_END)
    // Ignore the nodes below /zookeeper, which servers change themselves.
    if (changedMs >= this.newestMs && !pathOf(reader).startsWith('/zookeeper/')) {
      this.newestMs = changedMs
      this.newestZxid = Math.max(this.newestZxid, numberAt(view, end - MZXID_FROM_END))
    }
    if (!this.aclIds.has(numberAt(view, end - ACL_ID_FROM_END))) this.pathsWithoutAcl.push(pathOf(reader))
    if (reader.sliceLength <= 0) this.isRootOpen = this.openAclIds.has(numberAt(view, end - ACL_ID_FROM_END))
    const owner = view.getBigInt64(end - OWNER_FROM_END)
    if (owner !== 0n && this.sessionIds.has(owner)) this.marks.add(owner, pathOf(reader), numberAt(view, end - CZXID_FROM_END))
    if (owner === 0n) this.noteOrigin(reader)
    reader.position = end
  }

  private noteOrigin(reader: ByteReader): void {
    const { bytes, view, end, sliceStart, sliceLength } = reader
    const { origin } = this
    const czxid = numberAt(view, end - CZXID_FROM_END)
    if (sliceLength <= 0) origin.rootCreateCount = view.getInt32(end - CVERSION_FROM_END)
    // A czxid of 0 marks a built-in node, which servers create without a transaction.
    else if (czxid === 0) {
      if (pathOf(reader) === ReservedPath.config) origin.restoredAt = numberAt(view, end - PZXID_FROM_END)
    } else if (bytes.lastIndexOf(SLASH, sliceStart + sliceLength - 1) === sliceStart)
      origin.rootChildren.add(`${czxid} ${numberAt(view, end - CTIME_FROM_END)} ${pathOf(reader)}`)
  }

  finishRestore(zxid: number): void {
    this.zxid = zxid
  }
}

/** Returns the path that `reader` has just read. */
function pathOf({ bytes, sliceStart, sliceLength }: ByteReader): string {
  return utf8Read(bytes, sliceStart, sliceStart + sliceLength) || '/'
}

export function isDirectory(disk: Disk, path: string): boolean {
  try {
    disk.list(path)
    return true
  } catch {
    return false
  }
}

export { SKIPPED_EPOCHS, skippedEpochsProblem } from '@tskeeper/core'
export { HistoryError } from '@tskeeper/history/history-source'
export { StartupError } from '@tskeeper/storage/disk/startup-error'
export { CorruptSnapshotError } from '@tskeeper/storage/snapshot/corrupt-snapshot-error'
export { missingAclText } from '@tskeeper/storage/snapshot/missing-acls'
export { UnusableSnapshotError }
