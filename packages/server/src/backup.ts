// Reads a backup for `restore`: either a snapshot file, or a data directory whose snapshots and logs are replayed. The backup is
// never modified, and a server may be writing to the directory meanwhile.

import {
  beginBackup,
  Database,
  DatabaseRestorer,
  EphemeralMarks,
  isPlaceholderAcl,
  OPEN_ACL_ID,
  type SnapshotAclList,
  type SnapshotTarget,
} from '@tskeeper/core'
import { versionDirectory } from '@tskeeper/history/history-source'
import type { Moment, ResolvedMoment } from '@tskeeper/history/moment'
import { PastTree } from '@tskeeper/history/past-tree'
import { ReadOnlyDisk } from '@tskeeper/history/read-only-disk'
import { numberAt, silentLogger } from '@tskeeper/protocol/basics'
import { type ByteReader, Perm, ReservedPath, utf8Read } from '@tskeeper/protocol/server'
import { VERSION_DIRECTORY } from '@tskeeper/storage/directory/data-directories'
import { recover } from '@tskeeper/storage/directory/recovery'
import type { Disk, DiskFile } from '@tskeeper/storage/disk/disk'
import { LOG_PREFIX, listStoredFiles, SNAPSHOT_PREFIX } from '@tskeeper/storage/disk/file-names'
import { NodeDisk } from '@tskeeper/storage/disk/node-disk'
import { loadSnapshotStream, UnusableSnapshotError } from '@tskeeper/storage/snapshot/snapshot-intake'
import { writeSnapshotNow } from '@tskeeper/storage/snapshot/snapshot-writer'
import { nodeRuntime } from './runtime/node/node-runtime.ts'
import { WALL_CLOCK } from './runtime/node/wall-clock.ts'

/**
 * The largest log entry and node data to accept. The limit is generous, because the settings of the server that wrote the backup
 * are unknown.
 */
const LENGTH_MAX = 1 << 30
const PIECE_BYTES = 256 * 1024
const SLASH = 0x2f
/**
 * The offset of mtime from the end of a node, which ends with: long mtime | int version, cversion, aversion | long owner, pzxid.
 */
const MTIME_FROM_END = 36
const OWNER_FROM_END = 16
const PZXID_FROM_END = 8
const CVERSION_FROM_END = 24
const CTIME_FROM_END = 44
const CZXID_FROM_END = 60
/** The offset of the ACL id from the end of a node. It precedes the 60 bytes of the Stat. */
const ACL_ID_FROM_END = 68

/** The facts that show whether one backup continues the history of another. */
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
  /** The time of the latest change of a node, in milliseconds since 1970; 0 if there was none. */
  readonly newestMs: number
  readonly sessionIds: ReadonlySet<bigint>
  /** The number of logged transactions that were replayed onto the snapshot; null for a snapshot file. */
  readonly replayedCount: number | null
  /** False if the state at the requested moment could only be approximated: see `PastTree`. */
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
  /** `openBackup` always sets these two. `markOf` is that of `EphemeralMarks`. */
  readonly marks?: { markOf(sessionId: bigint): string }
  readonly origin?: BackupOrigin
  /** Streams the snapshot, for upload to a server. */
  read(): AsyncIterable<Uint8Array>
}

/**
 * Opens and validates the backup at `path`. For a directory, the state at `moment` (the latest if null) is written to a snapshot
 * in `workDirectory`, and `logPath` names a separate log directory. Throws `UnusableSnapshotError`, `HistoryError` and disk
 * errors.
 */
export async function openBackup(
  path: string,
  logPath: string | null,
  workDirectory: string,
  moment: Moment | null = null,
): Promise<Backup> {
  const disk = new ReadOnlyDisk(new NodeDisk())
  if (!disk.exists(path)) throw new UnusableSnapshotError(`${path} does not exist`)
  if (!isDirectory(disk, path)) {
    if (moment === null) return lookThrough(path, null)
    throw new UnusableSnapshotError('it is a snapshot file, which holds only one moment: specify a directory with logs')
  }
  const directory = versionDirectory(disk, path)
  const logDirectory = logPath === null ? directory : versionDirectory(disk, logPath)
  if (listStoredFiles(disk, directory, SNAPSHOT_PREFIX).length === 0) {
    const hasLogs = listStoredFiles(disk, directory, LOG_PREFIX).length > 0
    throw new UnusableSnapshotError(
      hasLogs
        ? `${directory} has transaction logs and no snapshot: specify the directory with the snapshots (dataDir), and pass this one with --logs`
        : `${path} has neither snapshots nor a ${VERSION_DIRECTORY} directory that contains snapshots`,
    )
  }
  const isWithoutLogs = listStoredFiles(disk, logDirectory, LOG_PREFIX).length === 0
  if (moment === null) return { ...(await replay(disk, directory, logDirectory, workDirectory)), isWithoutLogs }
  const source = { disk, snapshotDirectory: directory, logDirectory, journalDirectories: [], clock: WALL_CLOCK }
  const { tree, moment: resolved } = await PastTree.at(source, moment, { hasDigest: true })
  return {
    ...(await save(tree.database, tree.replayedCount, workDirectory)),
    isExact: tree.isExact,
    moment: resolved,
    isWithoutLogs,
  }
}

async function replay(disk: Disk, directory: string, logDirectory: string, workDirectory: string): Promise<Backup> {
  const { clock, crc32 } = nodeRuntime()
  const newDatabase = (): Database =>
    new Database({
      hashSeed: 0,
      isDigestEnabled: true,
      areExtendedTypesEnabled: true,
      hasOldTtlNodes: false,
      areUnknownOwnersSessions: true,
      crc32,
    })
  const { database, replayedCount, snapshot, lastZxid } = await recover<Database>({
    disk,
    directories: { dataDir: '', dataLogDir: '', snapshotDirectory: directory, logDirectory, initializeFiles: [] },
    target: {
      createForSnapshot() {
        const restored = newDatabase()
        return { database: restored, target: new DatabaseRestorer(restored) }
      },
      createFresh: newDatabase,
      replay: (replayed, bytes, start, end) =>
        replayed.apply(bytes, new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength), start, end),
    },
    isAutocreateAllowed: false,
    isEmptySnapshotTrusted: false,
    entryLengthMax: LENGTH_MAX,
    clock,
    logger: silentLogger,
  })
  const finishedAt = Math.max(snapshot?.digest?.zxid ?? 0, snapshot?.lastProcessedZxid ?? 0)
  return { ...(await save(database, replayedCount, workDirectory)), lacksLogs: finishedAt > lastZxid }
}

async function save(database: Database, replayedCount: number, directory: string): Promise<Backup> {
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
  return lookThrough(file, replayedCount)
}

/** Reads the whole snapshot, so that a damaged one is never sent to a server. */
async function lookThrough(path: string, replayedCount: number | null): Promise<Backup> {
  const target = new LookingTarget()
  const pieces = piecesOf(path)
  let plainBytes = 0
  const count = (bytes: number): void => {
    plainBytes += bytes
  }
  // After an error the stream is not exhausted, so its file must be closed here.
  const { nodeCount } = await loadSnapshotStream(pieces, target, LENGTH_MAX, count).catch(async (error: unknown) => {
    await pieces.return(undefined)
    throw error
  })
  return {
    zxid: target.zxid,
    // Servers count the root twice.
    nodeCount: nodeCount + 1,
    newestMs: target.newestMs,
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
    read: () => piecesOf(path),
  }
}

async function* piecesOf(path: string): AsyncGenerator<Uint8Array> {
  const file: DiskFile = new NodeDisk().open(path, 'read')
  try {
    for (let position = 0; ; ) {
      const piece = new Uint8Array(PIECE_BYTES)
      const length = file.read(piece, 0, piece.length, position)
      if (length === 0) return
      position += length
      yield piece.subarray(0, length)
    }
  } finally {
    file.close()
  }
}

/** Collects the summary of a snapshot without building its tree. */
class LookingTarget implements SnapshotTarget {
  zxid = 0
  newestMs = 0
  readonly sessionIds = new Set<bigint>()
  readonly pathsWithoutAcl: string[] = []
  isRootOpen = false
  readonly marks = new EphemeralMarks()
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
    if (changedMs > this.newestMs && !pathOf(reader).startsWith('/zookeeper/')) this.newestMs = changedMs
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
    // Servers create their own nodes without a transaction.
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

function isDirectory(disk: Disk, path: string): boolean {
  try {
    disk.list(path)
    return true
  } catch {
    return false
  }
}

export { HistoryError } from '@tskeeper/history/history-source'
export { CorruptLogError } from '@tskeeper/storage/log/corrupt-log-error'
export { CorruptSnapshotError } from '@tskeeper/storage/snapshot/corrupt-snapshot-error'
export { missingAclText } from '@tskeeper/storage/snapshot/missing-acls'
export { UnusableSnapshotError }
