// A server's copy of the data: the database, the transaction log and the snapshots. It outlives the server's roles. A leader's
// snapshot can replace the database and the log, so no object may keep a reference to those beyond `onReplacing` or the end of a role.

import {
  assert,
  beginBackup,
  CommittedWindow,
  Database,
  DatabaseRestorer,
  lastHeldZxidUpTo,
  type ReconfigValidator,
  type SnapshotTarget,
  TransactionPreparer,
} from '@tskeeper/core'
import { asError, hexText, isEpochStart } from '@tskeeper/protocol/basics'
import { type DataDirectories } from '@tskeeper/storage/directory/data-directories'
import {
  findArchiveHistoryContinuation,
  findHistoryContinuation,
  type HistoryContinuation,
} from '@tskeeper/storage/directory/quarantine/earlier-history'
import {
  endAwaitingLeader,
  finishHistorySwitch,
  listHistoryFiles,
  setHistoryAside,
  switchHistory,
} from '@tskeeper/storage/directory/quarantine/history-switch'
import { CORRUPT_FOLDER_SUFFIX, type QuarantineReason } from '@tskeeper/storage/directory/quarantine/quarantine-messages'
import { isFileCorruptionError, type RecoveryResult } from '@tskeeper/storage/directory/recovery'
import { saveMemorySnapshot } from '@tskeeper/storage/directory/swapped-directory'
import { truncateLogs } from '@tskeeper/storage/directory/txn-log-truncate'
import { DiskError } from '@tskeeper/storage/disk/disk'
import { DiskQueue } from '@tskeeper/storage/disk/disk-queue'
import { listStoredFiles, parseFileZxid, SNAPSHOT_PREFIX, stagedFileName } from '@tskeeper/storage/disk/file-names'
import { freeBytesOf } from '@tskeeper/storage/disk/free-bytes'
import { isDiskFullError } from '@tskeeper/storage/disk/full-disk'
import { TxnLog } from '@tskeeper/storage/log/txn-log'
import { estimateSnapshotBytes, formatSpaceShortage } from '@tskeeper/storage/snapshot/snapshot-space'
import { writeSnapshotNow } from '@tskeeper/storage/snapshot/snapshot-writer'
import { QueueIndexes } from '../queues/queue-indexes.ts'
import { QueueRewriter } from '../queues/queue-rewriter.ts'
import { namingNodes } from '../runtime/log-node-paths.ts'
import type { TimerHandle } from '../runtime/runtime.ts'
import type { Authentication } from '../security/auth/authentication.ts'
import { MemoryGuard, memoryReserveOf } from '../writes/memory-guard.ts'
import { ReceivedBatch } from '../writes/received-batch.ts'
import { logEntryReadLimitBytes, OversizedTxnWarnings, transactionBytesMaxOf } from '../writes/transaction-limits.ts'
import { newDatabase, type ReplicaDeps } from './database-loading.ts'
import { freeSpaceForSnapshot, isIntact } from './disk-full-cleanup.ts'
import { DiskIntegrityMonitor } from './disk-integrity-monitor.ts'
import { RestorableRangeMonitor } from './restorable-range-monitor.ts'
import { SnapshotService } from './snapshot-service.ts'

const KIB = 1024
/** How long `extendWindow` keeps extra transactions in memory. A member that is disconnected for longer has lost its clients anyway. */
const EXTENDED_WINDOW_MS = 15_000

export const OPEN_ROOT_ACL_WARNING =
  'The root is open: everybody may change, download and replace all data. To close it, run "setAcl / world:anyone:r", and then "tskeeper doctor --security"'

/** The old history, whose files must be quarantined. */
interface ReplacedHistory {
  readonly reason: QuarantineReason
  readonly lastZxid: number
  readonly continuation: HistoryContinuation | null
  /** True if the same data is only rewritten to new files. The disk record, which says what the disk must hold, then stays valid. */
  readonly isSameHistory?: boolean
  /** True if the tree is unchanged since it was loaded from these corrupt files. */
  readonly isOfTree?: boolean
}

export class Replica {
  readonly directories: DataDirectories
  readonly snapshots: SnapshotService
  readonly integrityMonitor: DiskIntegrityMonitor
  readonly history: RestorableRangeMonitor
  /** The most recent transactions, for learners that are only slightly behind. Empty in a standalone server. */
  readonly window: CommittedWindow
  /** Queues the log reads for learners, so that a reconnecting learner cannot exhaust the thread pool while the disk hangs. */
  readonly learnerReads: DiskQueue = new DiskQueue()
  database: Database
  log: TxnLog
  /**
   * The logged transactions not yet applied to the tree, because they are not known to be committed. `keepUnapplied` hands them to the next
   * role. Votes and synchronisations must include them, since they may be acknowledged writes.
   */
  unapplied: ReceivedBatch = new ReceivedBatch()
  /** Called before the database is dropped. All clients must then be disconnected. */
  onReplacing: () => void = () => {}
  /**
   * True if the tree was dropped to free memory for a new one. The database then holds only its zxids, and must not be served or stored.
   */
  isUnloaded = false
  private readonly deps: ReplicaDeps
  /** Set while the disk still holds the old history although the database already has a new one. */
  private replaced: ReplacedHistory | null = null
  /** The zxid in the name of the last snapshot that was loaded from the disk. */
  private loadedZxid: number
  /** True while the files are being switched to a new history, and after a failed switch. */
  private isPublishing = false
  private isLoading = false
  private unloadedDigest = 0n
  private queueIndexes: QueueIndexes | null = null
  private extensionTimer: TimerHandle | null = null
  readonly oversizedTxnWarnings: OversizedTxnWarnings
  readonly memory: MemoryGuard

  constructor(
    deps: ReplicaDeps,
    integrityMonitor: DiskIntegrityMonitor,
    recovery: RecoveryResult<Database>,
    window: CommittedWindow,
    memory: MemoryGuard,
  ) {
    const { directories } = integrityMonitor.store
    this.deps = deps
    this.integrityMonitor = integrityMonitor
    this.directories = directories
    this.database = recovery.database
    this.loadedZxid = recovery.snapshotZxid
    this.window = window
    this.log = this.openLog()
    window.readableZxid = () => this.log.readableZxid
    const { runtime, logger } = deps
    this.oversizedTxnWarnings = new OversizedTxnWarnings(runtime.clock, logger)
    this.memory = memory
    this.history = new RestorableRangeMonitor(deps, this)
    this.snapshots = new SnapshotService({
      ...deps,
      directories,
      database: () => {
        assert(!this.isUnloaded, 'an unloaded database must not be written to a snapshot')
        return this.database
      },
      log: () => this.log,
      queue: integrityMonitor.snapshotQueue,
      publish: (unfinishedPath, name) => this.publishSnapshot(unfinishedPath, name),
      isReplacing: () => !this.treeMatchesDisk,
      vacateSnapshotPath: (path) => integrityMonitor.vacateSnapshotPath(path),
      onStored: (path, zxid) => integrityMonitor.snapshotStored(path, zxid),
      mayPurge: () => isIntact(integrityMonitor),
      memory: this.memory,
    })
    this.watchMetrics()
    this.loaded()
  }

  /** Prepares the repair of any corruption that was found during loading. */
  private loaded(): void {
    const { loss, corruption } = this.integrityMonitor
    this.replaced = loss && {
      reason: { word: CORRUPT_FOLDER_SUFFIX, text: loss.cause },
      lastZxid: loss.missingZxid,
      continuation: null,
      isOfTree: true,
    }
    if (corruption !== null) this.rewriteCorruptFiles(corruption)
  }

  /** False while the tree is unloaded or loading, or while the disk still holds the files of a replaced history. */
  get treeMatchesDisk(): boolean {
    return this.replaced === null && !this.isUnloaded && !this.isLoading
  }

  /** Replaces all files with the data in memory, blocking. */
  private rewriteCorruptFiles(problem: string): void {
    const { unapplied, lastZxid } = this
    const continuation = { lastZxid: this.database.lastTransactionZxid, historyId: 0 }
    this.replaced = { reason: { word: CORRUPT_FOLDER_SUFFIX, text: problem }, lastZxid, continuation, isSameHistory: true }
    this.writeReplacement()
    this.logAgain(unapplied)
  }

  /** Synchronously finishes replacing the corrupt files, at shutdown. */
  private repairNow(): void {
    this.log.rollNow()
    this.writeReplacement()
    this.integrityMonitor.endRepair(this.unapplied.count > 0 ? this.database.lastZxid : undefined)
    if (this.integrityMonitor.corruption === null) this.logAgain(this.unapplied)
  }

  private logAgain(unapplied: ReceivedBatch): void {
    const [firstZxid] = unapplied.zxids
    if (firstZxid === undefined) return
    const bytes = unapplied.logBytes(0, unapplied.count)
    this.log = this.openLog()
    this.log.append(bytes, bytes.length, firstZxid, this.lastZxid, unapplied.count)
  }

  /** Saves the tree to a folder that startup ignores, and returns the folder. Throws a `DiskError` if that fails. */
  saveTree(reason: string): string {
    const { database, snapshots } = this
    const write = (directory: string): void =>
      void writeSnapshotNow({ ...snapshots.writerOptions(database, beginBackup(database)), directory })
    return saveMemorySnapshot(this.integrityMonitor.store, {
      reason,
      zxid: database.lastZxid,
      bytesMin: snapshots.bytesMin,
      write,
    })
  }

  /** Writes the snapshot that replaces corrupt files, blocking. */
  writeReplacement(): void {
    this.snapshots.abandon()
    writeSnapshotNow({ ...this.snapshots.writerOptions(), publish: (path, name) => this.publishSnapshot(path, name) })
  }

  /** Starts the background work on the files. */
  startMaintenance(onTick: () => void = () => {}): void {
    this.integrityMonitor.start(this, () => {
      this.history.tick()
      onTick()
    })
    this.snapshots.purges.start()
    if (this.deps.config.quorum.isArchive) this.history.read()
  }

  /** The last zxid that a restart would find. */
  get lastZxid(): number {
    return this.unapplied.zxids.at(-1) ?? this.database.lastZxid
  }

  /** Like `lastZxid`, but never the start of an epoch. */
  get lastTransactionZxid(): number {
    return this.unapplied.zxids.at(-1) ?? this.database.lastTransactionZxid
  }

  /** The zxids that this server is known to have stored at some time, even if its logs no longer contain them. */
  get heldZxids(): number[] {
    return [...(this.integrityMonitor.record.current?.logEnds ?? []), this.lastTransactionZxid]
  }

  /**
   * Saves the unapplied transactions for the next role, and aligns the transaction window with the log, in case this server leads next.
   * Call at the end of a role, once the log is synced.
   */
  keepUnapplied(unapplied: ReceivedBatch): void {
    this.unapplied = unapplied
    this.extendWindow()
    this.window.truncate(this.lastZxid)
    this.window.commit(Number.POSITIVE_INFINITY, this.database.lastZxid)
  }

  /**
   * Temporarily keeps more transactions in memory, so that a member with connected clients can catch up quickly. A busy leader could not
   * read them from its log before those clients give up.
   */
  extendWindow(): void {
    const { config, runtime } = this.deps
    if (!config.quorum.keepsConnections) return
    this.window.isExtended = true
    this.extensionTimer?.cancel()
    this.extensionTimer = runtime.timers.after(EXTENDED_WINDOW_MS, () => {
      this.window.isExtended = false
    })
  }

  /** The caller must apply these transactions, or give them back with `keepUnapplied`. */
  takeUnapplied(): ReceivedBatch {
    const { unapplied } = this
    this.unapplied = new ReceivedBatch()
    return unapplied
  }

  /** The indexes of the current database's queues. */
  get queues(): QueueIndexes {
    const { runtime, logger, metrics } = this.deps
    if (this.queueIndexes?.database === this.database) return this.queueIndexes
    this.dropQueues()
    return (this.queueIndexes = new QueueIndexes({ database: this.database, runtime, logger, metrics, memory: this.memory }))
  }

  private dropQueues(): void {
    this.queueIndexes?.clear()
    this.queueIndexes = null
  }

  /** Creates a preparer for the current database. */
  newPreparer(authentication: Authentication, reconfigAuthority?: ReconfigValidator): TransactionPreparer {
    const { config, logger, metrics, journal } = this.deps
    const preparer = new TransactionPreparer(this.database, {
      schemes: authentication.schemes,
      isAclSkipped: config.skipAcl,
      inheritingPaths: config.inheritingPaths,
      isQuotaEnforced: config.enforceQuota,
      isCloseSessionListed: config.isCloseSessionTxnEnabled,
      isReconfigEnabled: config.reconfigEnabled,
      hasKeeperExtensions: config.hasKeeperExtensions,
      ...(reconfigAuthority === undefined ? {} : { reconfigAuthority }),
      memory: this.memory,
      rewriteMulti: new QueueRewriter(this.queues).rewrite,
      onQuotaExcess: ({ path, what, isHard, limit, usage }) => {
        metrics.requests.quotaExceeded.add(path.split('/')[1] ?? '', 1)
        if (isHard) journal?.recordQuota(path)
        logger.warn(
          `Quota exceeded: ${path} [current ${what}=${usage}, ${isHard ? 'hard' : 'soft'} ${what} limit=${limit}]`,
          namingNodes([path]),
        )
      },
      onTooLong: (refused) => {
        metrics.prep.tooLong++
        this.oversizedTxnWarnings.refused(refused)
      },
    })
    preparer.transactionBytesMax = transactionBytesMaxOf(logEntryReadLimitBytes(config))
    return preparer
  }

  /** Deletes ephemeral nodes whose sessions have ended. Every server does so when it has loaded its data, so all trees stay equal. */
  dropOrphanedEphemerals(): void {
    const { database } = this
    for (const [owner, nodes] of [...database.tree.ephemerals]) {
      if (database.sessions.has(owner)) continue
      this.deps.logger.warn(`Removing ${nodes.size} ephemeral nodes of the session ${hexText(owner)}, which no longer exists`)
      database.changes.deleteOwned(owner, database.lastZxid)
      // These deletions have no zxid of their own. A client that has seen `lastZxid` may have missed them, so it must not resume
      // from that zxid.
      database.recent.forgetChangesUpTo(database.lastZxid + 1)
    }
    database.keepRestoredDigest()
  }

  hasSnapshot(): boolean {
    return this.integrityMonitor.snapshot !== null || this.countSnapshots() > 0
  }

  private countSnapshots(zxidMax: number = Number.POSITIVE_INFINITY): number {
    const files = listStoredFiles(this.deps.runtime.disk, this.directories.snapshotDirectory, SNAPSHOT_PREFIX)
    return files.filter(({ zxid }) => zxid <= zxidMax).length
  }

  /**
   * Frees the current tree before another one is loaded, unless there is memory for both. The disk is not changed. If no other
   * database follows, the caller must `reload`. The server must not serve clients meanwhile.
   */
  freeMemoryForTree(): void {
    this.onReplacing()
    this.dropQueues()
    if (this.hasMemoryForTwoTrees()) return
    this.snapshots.abandon()
    this.unload()
    this.deps.runtime.memory?.collect?.()
  }

  /**
   * Whether a second tree fits in memory. Its size is unknown, so it is assumed to need all memory except the reserve. The
   * simulator replaces this method.
   */
  private hasMemoryForTwoTrees(): boolean {
    const { config, runtime } = this.deps
    const reading = runtime.memory?.read(config.memoryLimitBytes > 0 ? config.memoryLimitBytes : null)
    return reading === undefined || reading.usedBytes <= memoryReserveOf(reading.limitBytes)
  }

  private get treeDigest(): bigint {
    return this.isUnloaded ? this.unloadedDigest : this.database.tree.digest.toBigInt()
  }

  private unload(): void {
    this.unloadedDigest = this.treeDigest
    const { lastZxid, lastTransactionZxid } = this
    this.takeUnapplied()
    this.database = newDatabase(this.deps)
    this.database.createReservedNodes()
    this.database.lastZxid = lastZxid
    this.database.lastTransactionZxid = lastTransactionZxid
    this.isUnloaded = true
  }

  /** Returns an empty database, and the target that fills it from a snapshot. */
  newDatabaseToRestore(): { readonly database: Database; readonly target: SnapshotTarget } {
    const database = newDatabase(this.deps)
    return { database, target: new DatabaseRestorer(database) }
  }

  /**
   * Replaces the current database, and starts a new log file. A restart still finds the old files until `snapshots.writeNow` has
   * written the new database and quarantined them.
   */
  replaceDatabase(database: Database): void {
    const localZxid = this.lastTransactionZxid
    const text = `the snapshot of the leader, of ${hexText(database.lastZxid)}, took its place`
    const reason =
      database.restoredAt > localZxid
        ? { word: 'leader-snapshot-restore', text: `an operator restored a backup, and ${text}` }
        : { word: 'leader-snapshot', text }
    // If the previous replacement was never written to disk, the files are older than the current database, so `localZxid` does not
    // describe them.
    const isStored = this.replaced === null || this.replaced.isOfTree === true
    const { config, runtime } = this.deps
    const isSameTree = config.isDigestEnabled && this.treeDigest === database.tree.digest.toBigInt()
    const find = config.quorum.isArchive ? findArchiveHistoryContinuation : findHistoryContinuation
    this.replace(database, reason, isStored ? find(runtime.disk, this.directories, localZxid, database, isSameTree) : null)
  }

  /** Makes the leader's tree durable and calls `done`, or else calls `failed`. The caller must then `reload` before it votes. */
  storeLeaderSnapshot(done: () => void, failed: () => void): void {
    const { config, runtime, metrics, logger } = this.deps
    const { snapshotDirectory } = this.directories
    const bytes = estimateSnapshotBytes(this.database.tree)
    const giveUp = (reason: string): void => {
      const space = formatSpaceShortage(bytes, freeBytesOf(runtime.disk, snapshotDirectory) ?? 0)
      const problem = `This server cannot store its leader's snapshot, and tries again: ${reason}. It ${space} in ${snapshotDirectory}`
      metrics.backgroundTasks.failed("leader's snapshot", logger, problem)
      failed()
    }
    const { store, loss } = this.integrityMonitor
    if (!freeSpaceForSnapshot(config, store, bytes, loss && this.loadedZxid, isIntact(this.integrityMonitor)))
      giveUp('no space left')
    else
      this.snapshots.writeNow(done, (error) => {
        if (this.isPublishing && !this.repairFiles(error)) return false
        giveUp(error.message)
        return true
      })
  }

  /** Completes or undoes a history switch that ran out of disk space, as a start would. Returns false if the files remain in doubt. */
  private repairFiles(cause: DiskError): boolean {
    if (!isDiskFullError(cause) || this.log.failure !== null) return false
    try {
      finishHistorySwitch(this.integrityMonitor.store)
    } catch (error) {
      if (error instanceof DiskError) return false
      throw error
    }
    this.isPublishing = false
    return true
  }

  /**
   * Replaces the database with a backup, while no clients are served. A restart finds the old data until the backup's snapshot has its
   * final name: at once if a durable one is given, and otherwise after `snapshots.writeNow`.
   */
  installBackup(database: Database, snapshot?: { readonly path: string; readonly name: string }): void {
    this.replace(database, { word: 'restore', text: 'an operator restored a backup in its place' })
    if (snapshot !== undefined) this.publishSnapshot(snapshot.path, snapshot.name)
  }

  private replace(database: Database, reason: QuarantineReason, continuation: HistoryContinuation | null = null): void {
    this.onReplacing()
    this.dropQueues()
    this.snapshots.abandon()
    this.replaced = { reason, lastZxid: this.lastZxid, ...this.replaced, continuation, isOfTree: false }
    this.takeUnapplied()
    this.database = database
    this.isUnloaded = false
    this.window.clear()
    this.log.roll()
    this.watchMetrics()
  }

  /** Gives a snapshot its final name. If it starts a new history, the old files are quarantined in the same atomic step. */
  private publishSnapshot(unfinishedPath: string, name: string): void {
    const { disk } = this.deps.runtime
    const { snapshotDirectory } = this.directories
    const { replaced } = this
    const zxid = parseFileZxid(name, SNAPSHOT_PREFIX)
    this.isPublishing = true
    if (replaced === null) {
      this.integrityMonitor.vacateSnapshotPath(`${snapshotDirectory}/${name}`)
      disk.rename(unfinishedPath, `${snapshotDirectory}/${name}`)
      disk.syncDirectory(snapshotDirectory)
    } else {
      this.log.rollNow()
      disk.rename(unfinishedPath, `${snapshotDirectory}/${stagedFileName(name)}`)
      this.integrityMonitor.forgetFiles()
      const record =
        replaced.isSameHistory === true ? {} : { record: { kind: 'replaced', floor: isEpochStart(zxid) ? 0 : zxid } as const }
      switchHistory(this.integrityMonitor.store, {
        ...replaced,
        ...listHistoryFiles(this.integrityMonitor.store),
        ...record,
        successor: name,
      })
      this.replaced = null
    }
    this.integrityMonitor.snapshotStored(`${snapshotDirectory}/${name}`, zxid)
    endAwaitingLeader(disk, this.directories)
    this.isPublishing = false
  }

  /** Loads the database again from the disk. */
  async reload(): Promise<RecoveryResult<Database>> {
    this.snapshots.abandon()
    this.closeQuietLog()
    this.freeMemoryForTree()
    this.isLoading = true
    const recovery = await this.integrityMonitor.load(this.window)
    this.isLoading = false
    this.isUnloaded = false
    this.takeUnapplied()
    this.database = recovery.database
    this.loadedZxid = recovery.snapshotZxid
    this.log = this.openLog()
    this.watchMetrics()
    this.loaded()
    return recovery
  }

  /**
   * Truncates the log after `zxid`, and reloads the database if it has later transactions. Returns false if the files cannot reproduce the
   * state at `zxid`. If this server never had that transaction, its data ends earlier, at `lastTransactionZxid`.
   */
  async truncate(zxid: number): Promise<boolean> {
    this.integrityMonitor.checkFiles()
    if (this.integrityMonitor.corruption !== null || this.integrityMonitor.loss !== null || this.integrityMonitor.swap !== null)
      return false
    this.snapshots.abandon()
    this.closeQuietLog()
    const appliedZxid = this.database.lastTransactionZxid
    // Count only the snapshots that the tree may have been loaded from. Truncation may remove a later one just because its zxid is the
    // start of an epoch, and reloading for that would needlessly close the clients' connections.
    const sourceZxidMax = Math.max(zxid, this.loadedZxid)
    const snapshotCount = this.countSnapshots(sourceZxidMax)
    const isCut = this.cutLogs(zxid, appliedZxid)
    this.log = this.openLog()
    if (!isCut) return false
    // The tree must be reloaded if the truncation removed its snapshot, which may hold truncated changes beyond the log's end.
    const isTreeValid = appliedZxid <= zxid && this.countSnapshots(sourceZxidMax) === snapshotCount
    if (isTreeValid && !isEpochStart(zxid)) {
      this.keepUnapplied(this.unapplied.upTo(zxid))
      return true
    }
    await this.reload()
    if (this.integrityMonitor.loss !== null) return false
    if (isEpochStart(zxid)) this.database.lastZxid = Math.max(this.database.lastZxid, zxid)
    this.dropOrphanedEphemerals()
    return true
  }

  private cutLogs(zxid: number, appliedZxid: number): boolean {
    const { window, deps } = this
    const entryLengthMax = deps.config.juteMaxBuffer + deps.config.juteMaxBufferExtraSize
    // Find the last local transaction up to `zxid`, because this server may never have had the one that the leader names.
    const index = window.indexAfter(zxid) - 1
    const retainedZxid = Math.max(lastHeldZxidUpTo(zxid, this.heldZxids), index < 0 ? 0 : window.zxidAt(index))
    const logEnds = this.integrityMonitor.record.current?.logEnds ?? []
    try {
      return truncateLogs({ ...this.integrityMonitor.store, entryLengthMax, appliedZxid, retainedZxid, logEnds }, zxid)
    } catch (error) {
      // On corruption, return false instead of throwing. That is safe, because `truncateLogs` reads the logs before it changes any file.
      if (!isFileCorruptionError(error) || error instanceof DiskError) throw error
      deps.logger.warn('The log cannot be truncated', { error })
      return false
    }
  }

  /**
   * Moves all data of this server to `set-aside`, atomically and durably, and continues with an empty database. Call this if the data
   * has diverged, or belongs to another cluster. No role may be running. `reason` is shown to operators after the word "because".
   *
   * The data directory is then marked as awaiting a leader. The mark survives restarts, regardless of `zookeeper.db.autocreate`.
   * While it is set, the caller must vote as a server without valid data. The mark is removed by the next snapshot of a leader's
   * data, or when an operator creates the file `initialize`.
   *
   * The file `currentEpoch` is moved too, so the current epoch becomes 0. `acceptedEpoch` stays, because the server must never follow
   * a leader of a lower epoch.
   */
  async quarantineHistory(reason: string): Promise<void> {
    this.snapshots.abandon()
    this.closeQuietLog()
    const { lastZxid } = this.replaced ?? this
    setHistoryAside(this.integrityMonitor.store, reason, lastZxid)
    await this.reload()
  }

  /**
   * Closes the log before its files are read or truncated. No sync can be running, because a role ends only when its log is
   * synced.
   */
  private closeQuietLog(): void {
    assert(!this.log.isSyncing, 'the log must be idle before it is reopened')
    this.log.close()
  }

  /** Ends all background work. */
  stop(): void {
    this.extensionTimer?.cancel()
    this.snapshots.stop()
    this.dropQueues()
    this.history.stop()
    this.integrityMonitor.stop()
  }

  /** Syncs and closes the log at the end of the process. Returns the error if that failed, or null. */
  close(): Error | null {
    try {
      this.integrityMonitor.checkFiles()
      const isHealthy = this.log.failure === null && !this.log.isSyncing
      if (this.integrityMonitor.corruption !== null && isHealthy && this.treeMatchesDisk && this.integrityMonitor.swap === null)
        this.repairNow()
      this.log.close()
      if (isHealthy) this.integrityMonitor.close()
      return null
    } catch (error) {
      const failure = asError(error)
      this.deps.logger.error(
        'The transaction log could not be closed. The next start checks that all acknowledged writes are on the disk',
        {
          error: failure,
        },
      )
      return failure
    }
  }

  private openLog(): TxnLog {
    const { config, runtime, logger, metrics, journal } = this.deps
    return new TxnLog({
      disk: runtime.disk,
      directory: this.directories.logDirectory,
      clock: runtime.clock,
      timers: runtime.timers,
      random: runtime.random,
      logger,
      preallocationBytes: config.preAllocSizeKb * KIB,
      isSyncForced: config.forceSync,
      snapCount: config.snapCount,
      snapSizeLimitBytes: config.snapSizeLimitKb * KIB,
      fileSizeLimitBytes: config.txnLogSizeLimitKb * KIB,
      fsyncWarningThresholdMs: config.fsyncWarningThresholdMs,
      mayBlock: !config.isDistributed,
      backlogBytesMax: () => this.window.limitBytes,
      watcher: this.integrityMonitor,
      onSynced: (durationMs) => {
        metrics.log.recordSync(durationMs)
        if (durationMs >= config.fsyncWarningThresholdMs)
          journal?.record({ event: 'slow-disk', durationMs: Math.round(durationMs) })
      },
    })
  }

  private watchMetrics(): void {
    const { watches, requests } = this.deps.metrics
    this.database.watches.onFired = (type, watcherCount) => watches.fired(type, watcherCount)
    this.database.tree.onTtlNode = (isCreated) => {
      if (isCreated) requests.ttlNodesCreated++
      else requests.ttlNodesDeleted++
    }
  }
}
