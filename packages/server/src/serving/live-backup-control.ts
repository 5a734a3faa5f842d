import {
  type Database,
  EphemeralChecksums,
  isNeverUsedTree,
  type RestoreRequest,
  type SnapshotTarget,
  type Steps,
} from '@tskeeper/core'
import { hexText } from '@tskeeper/protocol/basics'
import { ownerKind } from '@tskeeper/protocol/server'
import { io } from '@tskeeper/storage/disk/disk-job'
import { readRange } from '@tskeeper/storage/disk/read-file'
import { MISSING_ACL_PATHS_LISTED_MAX, missingAclText } from '@tskeeper/storage/snapshot/missing-acls'
import type { SnapshotSummary } from '@tskeeper/storage/snapshot/snapshot-parser'
import { loadSnapshotStream } from '@tskeeper/storage/snapshot/snapshot-stream-loader'
import {
  type BackupControl,
  type OpenSnapshotFile,
  type RestoreOptions,
  RestoreRefusedError,
  type RestoreTargetInfo,
} from '../admin/backup-control.ts'
import type { ServerContext } from '../context/server-context.ts'
import type { Replica } from '../persistence/replica.ts'
import { namingNodes } from '../runtime/log-node-paths.ts'
import { logEntryReadLimitBytes } from '../writes/transaction-limits.ts'

/** The number of bytes of a snapshot to read at a time. */
const CHUNK_BYTES = 256 * 1024
/** The estimated memory for each byte of a snapshot. Small nodes and sessions are several times larger in memory. */
const MEMORY_PER_BYTE = 4

/** The result of a restore: the backup's own zxid, and the new zxid of the restored state (`Database.restoredAt`). */
export interface RestoreZxids {
  readonly backupZxid: number
  readonly restoredAt: number
}

/** The role-specific part of a restore. */
export interface RestoreTarget {
  /** 0 for a standalone server. */
  readonly serverId: number
  /**
   * On a learner, forwards the backup to the leader and resolves when the restored data has reached this server. Returns null if
   * this server can restore it itself. Throws `RestoreRefusedError`.
   */
  forwardToLeader(chunks: AsyncIterable<Uint8Array>, options: RestoreOptions): Promise<number> | null
  /**
   * Replaces the server's database with this one, whose `lastZxid` is that of the backup. Calls `onInstalled` when the restore can no
   * longer be undone, and settles when the server serves the new data. Throws `RestoreRefusedError`.
   */
  replaceDatabase(database: Database, request: RestoreRequest, onInstalled: (restoredAt: number) => void): Promise<void>
}

/** Describes the request that delivered a backup. */
interface Delivery extends RestoreOptions {
  /** The member to which an operator sent the backup. */
  readonly member: number
  readonly onInstalled: (installed: RestoreZxids) => void
}

export interface LiveBackupControlDeps extends ServerContext {
  readonly replica: Replica
  readonly target: RestoreTarget
}

export class LiveBackupControl implements BackupControl {
  private readonly deps: LiveBackupControlDeps
  private isRestoring = false
  private restored: RestoredBackup | null = null

  constructor(deps: LiveBackupControlDeps) {
    this.deps = deps
  }

  describe(): RestoreTargetInfo {
    const { database } = this.deps.replica
    return {
      sessionIds: [...database.sessions.keys()],
      restoredAt: database.restoredAt,
      wasUsed: !isNeverUsedTree(database),
      pathsWithoutAcl: database.pathsWithoutAcl(),
    }
  }

  ephemeralMarks(): Steps<EphemeralChecksums> {
    return EphemeralChecksums.of(this.deps.replica.database)
  }

  async takeSnapshot(isRetained = true): Promise<OpenSnapshotFile> {
    const { zxid, file } = await this.deps.replica.snapshots.take(isRetained)
    const queue = this.deps.replica.integrityMonitor.snapshotQueue
    const close = (): void => queue.run(io(file, 'close'))
    const sizeBytes = await queue.promise(io(file, 'size'))
    return {
      zxid,
      sizeBytes,
      async *read(): AsyncGenerator<Uint8Array> {
        try {
          for (let position = 0; position < sizeBytes;) {
            const chunk = await queue.promise(readRange(file, position, Math.min(CHUNK_BYTES, sizeBytes - position)))
            if (chunk.length === 0) throw new Error(`the snapshot ${file.path} was truncated while it was being read`)
            position += chunk.length
            yield chunk
          }
        } finally {
          close()
        }
      },
      close,
    }
  }

  async restore(chunks: AsyncIterable<Uint8Array>, options: RestoreOptions): Promise<number> {
    const { target } = this.deps
    return (
      target.forwardToLeader(chunks, options) ??
      (await this.restoreHere(chunks, { ...options, member: target.serverId, onInstalled: () => {} })).backupZxid
    )
  }

  /** Restores a backup that an operator sent to this server, or to one of its learners. */
  async restoreHere(chunks: AsyncIterable<Uint8Array>, delivery: Delivery): Promise<RestoreZxids> {
    if (this.isRestoring) throw new RestoreRefusedError(409, 'another restore is under way: wait until it has finished')
    this.isRestoring = true
    try {
      return await this.restoreAlone(chunks, delivery)
    } finally {
      this.isRestoring = false
    }
  }

  /** Loads the backup into a second tree. Fails if there is not enough memory for both trees. */
  private async load(chunks: AsyncIterable<Uint8Array>, target: SnapshotTarget): Promise<SnapshotSummary> {
    const { memory } = this.deps.replica
    let loadedBytes = 0
    try {
      return await loadSnapshotStream(this.inTurns(chunks), target, logEntryReadLimitBytes(this.deps.config), (count) => {
        loadedBytes += count
        if (memory.takeSpare(count * MEMORY_PER_BYTE, loadedBytes * MEMORY_PER_BYTE)) return
        throw new RestoreRefusedError(
          409,
          `the server has no memory for this backup in addition to its current data: ${memory.shortage}`,
        )
      })
    } catch (error) {
      memory.dropped(loadedBytes)
      throw error
    }
  }

  /** Yields to the event loop after each chunk. Otherwise Node reads megabytes, and a slow leader misses heartbeats and is replaced. */
  private async *inTurns(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    for await (const chunk of chunks) {
      yield chunk
      await new Promise<void>((resolve) => this.deps.runtime.timers.soon(resolve))
    }
  }

  private async restoreAlone(
    chunks: AsyncIterable<Uint8Array>,
    { member, isAnew, ending, skippedEpochs, onInstalled }: Delivery,
  ): Promise<RestoreZxids> {
    const { replica, runtime, logger, target } = this.deps
    const restorer = replica.newDatabaseToRestore()
    const { database } = restorer
    const { onDigestMismatch } = database
    let isMixed = false
    database.onDigestMismatch = () => {
      isMixed = true
    }
    const summary = await this.load(chunks, restorer.target)
    database.onDigestMismatch = onDigestMismatch
    refuseLostTtlNodes(database)
    const backupZxid = database.lastZxid
    const name = `${nameOfBackup(database, summary)} ${ending} ${skippedEpochs}`
    const what = `a snapshot of ${hexText(backupZxid)} with ${summary.nodeCount} nodes`
    if (!isAnew && this.restored?.recordIfDuplicate(name, replica.database, runtime.clock.monotonicMs(), member) === true) {
      const installed = { backupZxid, restoredAt: this.restored.zxid }
      logger.info(`Server ${member} received ${what}, which was already restored through another member: nothing to do`)
      onInstalled(installed)
      return installed
    }
    if (isMixed) {
      logger.warn(
        `The tree in ${what} is not exactly the one after that transaction: it was taken during writes, and contains parts of later transactions`,
      )
    }
    const pathsWithoutAcl = database.pathsWithoutAcl()
    if (pathsWithoutAcl.length > 0)
      logger.warn(missingAclText(pathsWithoutAcl), namingNodes(pathsWithoutAcl.slice(0, MISSING_ACL_PATHS_LISTED_MAX)))
    logger.warn(`Replacing the data at ${hexText(replica.database.lastZxid)} with ${what}`)
    let restoredAt = 0
    const sessionCount = database.sessions.size
    await target.replaceDatabase(database, { ending, skippedEpochs }, (zxid) => {
      const why =
        ending === 'all' ? 'as the operator has asked' : 'because they were closed, or their ephemeral nodes have changed since'
      if (database.sessions.size < sessionCount)
        logger.warn(`The restore has ended ${sessionCount - database.sessions.size} of the backup's sessions, ${why}`)
      restoredAt = zxid
      this.restored = new RestoredBackup(name, zxid, runtime.clock.monotonicMs(), member)
      onInstalled({ backupZxid, restoredAt })
    })
    return { backupZxid, restoredAt }
  }
}

/** Refuses a backup with TTL nodes if extended types are off. The restore would delete them as ephemeral nodes of ended sessions. */
function refuseLostTtlNodes({ tree, sessions }: Database): void {
  for (const [owner] of tree.ephemerals) {
    if (sessions.has(owner) || ownerKind(owner, { hasExtendedTypes: true, hasOldTtlNodes: false }) !== 'ttl') continue
    throw new RestoreRefusedError(
      409,
      'the backup has TTL nodes, which this server would delete: nothing was changed. Set extendedTypesEnabled=true on all servers first',
    )
  }
}

/**
 * If the same backup is sent to another member within this time, it counts as a duplicate. A script that sends a backup to every
 * member needs only seconds.
 */
const DUPLICATE_RESTORE_WINDOW_MS = 5 * 60 * 1000

/** Identifies a backup by the digest of its tree and some values that the digest does not cover. */
function nameOfBackup(database: Database, { nodeCount }: SnapshotSummary): string {
  return [database.tree.digest.toBigInt().toString(16), database.lastZxid, nodeCount, database.sessions.size].join(' ')
}

/**
 * The last restored backup. Some scripts send the same backup to every member. The first member restores the whole ensemble, and the others
 * must not restore it again, because clients may have written since.
 */
class RestoredBackup {
  private readonly name: string
  /** The monotonic time of the restore. */
  private readonly restoredMs: number
  /** The members that have received this backup from an operator. */
  private readonly members: Set<number>
  /** See `Database.restoredAt`. */
  readonly zxid: number

  constructor(name: string, zxid: number, nowMs: number, member: number) {
    this.name = name
    this.zxid = zxid
    this.restoredMs = nowMs
    this.members = new Set([member])
  }

  /** True if this backup is a duplicate of the last restore. A second delivery to the same member is a deliberate new restore. */
  recordIfDuplicate(name: string, database: Database, nowMs: number, member: number): boolean {
    const isSame =
      name === this.name && database.restoredAt === this.zxid && nowMs - this.restoredMs <= DUPLICATE_RESTORE_WINDOW_MS
    if (!isSame || this.members.has(member)) return false
    this.members.add(member)
    return true
  }
}
