// Tracks whether a server's files are intact. It validates the files whenever they are loaded, keeps the disk record
// (`disk-record-writer.ts`), and checks them while the server runs (`file-scrubber.ts`).
//
// A running server has all data in memory, so it repairs its disk alone: it begins a new log, waits until the tree has every entry of
// the earlier ones, and writes a snapshot. The record does not change meanwhile, so a start before that finds the disk incomplete.
// A repair moves only files that this process has loaded or written (`pinned-files.ts`).

import {
  type CommittedWindow,
  checkDiskForDataLoss,
  type Database,
  type DiskDataLoss,
  type DiskVerdict,
  type RecordChange,
} from '@tskeeper/core'
import { isEpochStart } from '@tskeeper/protocol/basics'
import { readClusterId, repairClusterId } from '@tskeeper/storage/directory/cluster-id'
import type { DataDirectories } from '@tskeeper/storage/directory/data-directories'
import {
  diskFindingsOf,
  firstEntryOfNewestLog,
  formatDataLoss,
  type InspectedDisk,
  loadDiskRecord,
} from '@tskeeper/storage/directory/disk-inspection'
import { claimDisk, disownDisk, lastDiskUserOf, recordDiskOwner } from '@tskeeper/storage/directory/disk-owner'
import {
  ACCEPTED_EPOCH_FILE,
  CURRENT_EPOCH_FILE,
  readEpochFileIfIntact,
  repairEpochs,
} from '@tskeeper/storage/directory/epoch-files'
import type { LogLocationCheck } from '@tskeeper/storage/directory/log-location'
import { reconcileLogsBehindSnapshot } from '@tskeeper/storage/directory/logs-behind-snapshot'
import { type HistoryStore, listHistoryFiles, quarantineFiles } from '@tskeeper/storage/directory/quarantine/history-switch'
import {
  CORRUPT_FOLDER_SUFFIX,
  SWAPPED_DIRECTORY_FOLDER_SUFFIX,
} from '@tskeeper/storage/directory/quarantine/quarantine-messages'
import { type RecoveryResult, syncLogs } from '@tskeeper/storage/directory/recovery'
import { formatSwappedDirectoryWarning, quarantineForeignFiles } from '@tskeeper/storage/directory/swapped-directory'
import { DiskError } from '@tskeeper/storage/disk/disk'
import { type DiskJob } from '@tskeeper/storage/disk/disk-job'
import { DiskQueue, uninterruptible } from '@tskeeper/storage/disk/disk-queue'
import { directoryOf, type StoredFile } from '@tskeeper/storage/disk/file-names'
import { firstZxidIn, type TxnLog, type TxnLogListener } from '@tskeeper/storage/log/txn-log'
import { selectLogFiles } from '@tskeeper/storage/log/txn-log-reader'
import { localMember } from '../config/local-member.ts'
import type { TimerHandle } from '../runtime/runtime.ts'
import { type SnapshotView } from '../status/server-view.ts'
import { replacedDirectoryError } from './data-directory-errors.ts'
import { lastChangeTimeOf, missingFirstSnapshotWarning, type ReplicaDeps, recoverDatabase } from './database-loading.ts'
import { DiskRecordWriter } from './disk-record-writer.ts'
import { DiskUsage } from './disk-usage.ts'
import { FileScrubber } from './file-scrubber.ts'
import type { SnapshotService } from './snapshot-service.ts'

const TICK_MS = 1000
const REPAIR_PENDING_WARNING =
  'Files are lost, and the snapshot that replaces them has not been written. Only memory has all data, so do not stop this server: give it disk space and directories that it can write to'

/** The parts of a running server that a repair needs. */
export interface RepairableReplica {
  readonly log: TxnLog
  readonly database: Database
  readonly snapshots: SnapshotService
  /** False while the tree is being replaced or loaded. */
  readonly treeMatchesDisk: boolean
}

interface Repair {
  /** The last zxid that may be stored only in the corrupt files. Infinity while the server still appends to one of those files. */
  zxid: number
  readonly paths: readonly string[]
  readonly problem: string
  isStored: boolean
  isTried?: boolean
}

export class DiskIntegrityMonitor implements TxnLogListener {
  verdict: DiskVerdict = { kind: 'whole' }
  readonly record: DiskRecordWriter
  readonly store: HistoryStore
  /** The queues for background I/O in the snapshot and log directories. They are the same queue if the directory is shared. */
  readonly snapshotQueue: DiskQueue = new DiskQueue()
  readonly logQueue: DiskQueue
  readonly usage: { readonly data: DiskUsage; readonly log: DiskUsage }
  private readonly deps: ReplicaDeps
  private readonly inspected: InspectedDisk
  private readonly scrubber: FileScrubber
  /** The startup check of the log directory's location. Null once the disk has been found intact. */
  private logLocation: LogLocationCheck | null
  private replica: RepairableReplica | null = null
  private repair: Repair | null = null
  private timer: TimerHandle | null = null
  private isPolling = false
  private isClaiming = false
  private isStopped = false
  private writtenZxid = 0
  /** For each new log file that is not yet renamed, maps its first zxid to the last zxid of the previous log. */
  private readonly predecessors = new Map<number, number>()

  constructor(deps: ReplicaDeps, directories: DataDirectories, logLocation: LogLocationCheck) {
    const { config, runtime, logger, metrics, ownFiles } = deps
    const { disk, clock } = runtime
    const local = config.isDistributed ? localMember(config) : null
    const member = local && { id: local.id, isWithoutLog: local.role === 'observer' && !config.quorum.isObserverLogging }
    this.deps = deps
    this.logLocation = logLocation
    this.logQueue = directories.logDirectory === directories.snapshotDirectory ? this.snapshotQueue : new DiskQueue()
    this.inspected = { disk, directories, member }
    this.store = { disk, directories, clock, logger, onRecordChanged: (change) => this.recordChanged(change) }
    const record = loadDiskRecord(this.inspected)
    const queueOf = (path: string): DiskQueue =>
      directoryOf(path) === directories.logDirectory ? this.logQueue : this.snapshotQueue
    const data = new DiskUsage(disk, directories.snapshotDirectory, this.snapshotQueue)
    const log = this.logQueue === this.snapshotQueue ? data : new DiskUsage(disk, directories.logDirectory, this.logQueue)
    this.usage = { data, log }
    this.record = new DiskRecordWriter(
      { runtime, directories, logger, backgroundTasks: metrics.backgroundTasks, queueOf },
      record,
    )
    const onCorruption = (path: string, problem: string): void => this.markCorrupt(path, problem)
    this.scrubber = new FileScrubber({ runtime, ownFiles, queueOf, writtenZxid: () => this.writtenZxid, onCorruption })
    ownFiles.onForeign = () => this.keepOwnHistory()
    ownFiles.onAdopted = () => this.record.rewriteSoon()
  }

  get loss(): DiskDataLoss | null {
    return this.verdict.kind === 'incomplete' ? this.verdict : null
  }

  /** Why the files are corrupt although the tree is complete, or null. */
  get corruption(): string | null {
    return this.repair?.problem ?? null
  }

  /** The snapshot that the next start would load. Null if there is none, or it is lost. */
  get snapshot(): SnapshotView | null {
    const { snapshot } = this.scrubber
    return snapshot && { zxid: snapshot.lastZxid, writtenAtMs: snapshot.writtenAtMs }
  }

  /** Describes the foreign directory that has replaced the server's own, or null. The server changes no file in it. */
  get swap(): string | null {
    const foreign = this.deps.ownFiles.foreignDirectories()
    return foreign.length === 0 ? null : formatSwappedDirectoryWarning(foreign)
  }

  /** Loads as much as the files allow, and checks them for corruption and data loss. */
  async load(window: CommittedWindow): Promise<RecoveryResult<Database>> {
    const { config } = this.deps
    const { disk, directories, member } = this.inspected
    const swap = this.checkDirectories()
    if (swap !== null) throw replacedDirectoryError(swap)
    this.forgetFiles()
    const recovery = await recoverDatabase(this.deps, directories, window, this.record.current)
    const { database, corruption, snapshotZxid } = recovery
    const isStarting = this.replica === null
    if (member !== null && isStarting) this.repairIdentity(recovery.lastZxid)
    const wasIncomplete = this.loss !== null
    const findings = diskFindingsOf(this.inspected, recovery, this.logLocation?.doubt ?? null)
    const verdict = checkDiskForDataLoss(this.record.current, findings, config.forceSync)
    this.verdict = verdict.kind === 'incomplete' ? { ...verdict, lastTimeMs: lastChangeTimeOf(recovery) } : verdict
    if (recovery.lacksFirstSnapshot) this.deps.logger.warn(missingFirstSnapshotWarning(database))
    const { loss } = this
    this.deps.metrics.stateObserver?.judged(recovery.lastZxid, loss?.cause ?? null)
    if (loss !== null) {
      this.record.freeze()
      if (member !== null && !wasIncomplete)
        this.report(`The data of this server are incomplete: ${formatDataLoss(loss)}`, loss.cause)
      return { ...recovery, lastZxid: loss.lastZxid, isSnapshotNeeded: false }
    }
    if (member !== null && corruption === null && snapshotZxid >= 0 && recovery.replayedCount === 0) {
      const entryLengthMax = config.juteMaxBuffer + config.juteMaxBufferExtraSize
      reconcileLogsBehindSnapshot({ ...this.store, entryLengthMax }, database, snapshotZxid)
    }
    this.markIntact(Math.min(Math.max(recovery.lastZxid, 0), database.lastTransactionZxid), recovery.epochEnds)
    for (const [index, { path, lastZxid }] of recovery.files.entries()) {
      if (index === 0 && snapshotZxid >= 0) this.scrubber.snapshotStored(path, lastZxid)
      // An empty log holds no data, and the next log will reuse its name.
      else if (lastZxid >= 0 && disk.exists(path)) this.scrubber.addLog(path, lastZxid)
    }
    if (corruption !== null) {
      this.report('A file is corrupt, but no transaction is lost', corruption.message)
      this.repair = { zxid: 0, paths: [], problem: corruption.message, isStored: false }
    }
    return recovery
  }

  /** Restores the files of the epochs and the cluster ID, before a starting member reads them. */
  private repairIdentity(lastZxid: number): void {
    const { disk, directories } = this.store
    const { snapshotDirectory } = directories
    const record = this.record.current
    const onLost = (): void => {
      disownDisk(disk, snapshotDirectory)
      this.report('This server has lost its epochs. Its disk counts as new until a leader has synchronised it')
    }
    for (const name of [
      ...repairEpochs(disk, snapshotDirectory, record, lastZxid, onLost),
      ...repairClusterId(disk, snapshotDirectory, record?.clusterId ?? 0),
    ])
      this.report(`${snapshotDirectory}/${name} was corrupt or missing, and has been written again`)
  }

  /** Marks the disk as intact up to `zxid`, and adds `epochEnds` to the disk record, which may lack them after an upgrade, for example. */
  private markIntact(zxid: number, epochEnds: readonly number[] = []): void {
    const { disk, directories, member } = this.inspected
    const { snapshotDirectory } = directories
    const known = this.record.current
    this.verdict = { kind: member === null ? 'whole' : lastDiskUserOf(disk, snapshotDirectory, member.id) }
    this.writtenZxid = zxid
    this.record.follow(zxid, {
      logEnds: [...new Set([...(known?.logEnds ?? []), ...epochEnds])].sort((a, b) => a - b),
      logBegunMs: Math.max(known?.logBegunMs ?? 0, firstEntryOfNewestLog(this.inspected)?.timeMs ?? 0),
      acceptedEpoch: readEpochFileIfIntact(disk, snapshotDirectory, ACCEPTED_EPOCH_FILE) ?? known?.acceptedEpoch ?? 0,
      currentEpoch: readEpochFileIfIntact(disk, snapshotDirectory, CURRENT_EPOCH_FILE) ?? known?.currentEpoch ?? 0,
      clusterId: member === null ? 0 : known?.clusterId || readClusterId(disk, snapshotDirectory),
    })
    this.logLocation?.confirm()
    this.logLocation = null
  }

  private recordChanged(change: RecordChange): void {
    this.record.changed(change)
    this.forgetFiles()
    if (change.kind !== 'cut') return this.markIntact(change.floor)
    const { snapshots, logs } = listHistoryFiles(this.store)
    const newest = snapshots.at(-1)
    if (newest !== undefined) this.scrubber.snapshotStored(newest.path, newest.zxid)
    const needed = selectLogFiles(logs, (newest?.zxid ?? 0) + 1)
    for (const [index, { path }] of needed.entries()) {
      const end = this.zxidBefore(needed[index + 1]?.zxid) ?? change.floor
      // Pass -1 (no required last zxid) if the snapshot already covers all of the log's transactions.
      this.scrubber.addLog(path, end > (newest?.zxid ?? 0) ? end : -1)
    }
  }

  /** The last transaction that is known to precede the log that begins with `zxid`. */
  private zxidBefore(zxid: number | undefined): number | null {
    if (zxid === undefined) return null
    return isEpochStart(zxid - 1) ? (this.record.current?.logEnds.findLast((end) => end < zxid) ?? 0) : zxid - 1
  }

  /** Call before all files are quarantined. */
  forgetFiles(): void {
    if (this.repair !== null) this.deps.metrics.backgroundTasks.succeeded('repair', this.deps.logger)
    this.repair = null
    this.scrubber.clear()
  }

  /**
   * Records that the disk belongs to this member, which now has its leader's history. Writes in the background if the disk already counts
   * as intact and this member's own; otherwise blocks.
   */
  claim(serverId: number): void {
    const { disk, directories, logger } = this.store
    if (this.verdict.kind !== 'whole') {
      claimDisk(disk, directories.snapshotDirectory, serverId)
      if (this.loss === null) this.verdict = { kind: 'whole' }
    } else if (!this.isClaiming) {
      this.isClaiming = true
      const done = (error: Error | null): void => {
        this.isClaiming = false
        if (error !== null) logger.warn('Could not record which member owns the data directory', { error })
      }
      this.snapshotQueue.run(
        uninterruptible(recordDiskOwner(disk, directories.snapshotDirectory, serverId)),
        done,
        () => this.isStopped,
      )
    }
  }

  // --- what the server writes ------------------------------------------------------------------

  vacatePath(path: string): void {
    // The server exits if it cannot create a log, so recreate a deleted directory.
    const { disk, directories } = this.store
    if (!disk.exists(directories.logDirectory)) this.attempt(() => this.makeDirectories())
    // Quarantine a file that another program put at this path. A server without transactions exits instead, so that its restart loads the
    // operator's files.
    if (this.writtenZxid > 0) this.attempt(() => this.quarantineIfForeign(path))
  }

  begun(firstZxid: number, timeMs: number): void {
    this.predecessors.set(firstZxid, this.record.loggedZxid)
    this.record.begun(firstZxid, timeMs)
  }

  appended(lastZxid: number): void {
    this.record.appended(lastZxid)
  }

  written(zxid: number): void {
    this.writtenZxid = zxid
  }

  named(path: string, firstZxid: number): void {
    this.scrubber.endLog(this.predecessors.get(firstZxid) ?? 0)
    this.predecessors.delete(firstZxid)
    this.scrubber.addLog(path, Number.POSITIVE_INFINITY, false)
    this.usage.log.size.refresh()
  }

  synced(zxid: number): void {
    this.deps.metrics.stateObserver?.synced(zxid)
    this.writtenZxid = zxid
    this.record.synced(zxid)
  }

  /** Call before renaming a snapshot to `path`. During a repair, quarantines any file that an operator has put there. */
  vacateSnapshotPath(path: string): void {
    if (this.repair !== null) this.quarantineIfForeign(path)
    this.scrubber.expectSnapshot(path)
  }

  private quarantineIfForeign(path: string): void {
    const { disk } = this.store
    if (!disk.exists(path) || this.deps.ownFiles.has(path) || this.swap !== null) return
    const { snapshots, logs } = this.storedAmong([path])
    if (snapshots.length === 0 && (logs.length === 0 || firstZxidIn(disk, path) === null)) return
    const reason = {
      word: SWAPPED_DIRECTORY_FOLDER_SUFFIX,
      text: 'the file was put there while the server was running, and the server needs its name',
    }
    quarantineFiles(this.store, { reason, lastZxid: (snapshots[0] ?? logs[0])?.zxid ?? 0, snapshots, logs })
  }

  private storedAmong(paths: readonly string[]): ReturnType<typeof listHistoryFiles> {
    const { snapshots, logs } = listHistoryFiles(this.store)
    const isAmong = ({ path }: StoredFile): boolean => paths.includes(path)
    return { snapshots: snapshots.filter(isAmong), logs: logs.filter(isAmong) }
  }

  snapshotStored(path: string, zxid: number): void {
    if (!isEpochStart(zxid)) this.record.synced(zxid)
    this.scrubber.snapshotStored(path, zxid, this.replica === null)
    this.usage.data.size.refresh()
    const { repair } = this
    if (repair === null) return
    const isStored = repair.isStored || zxid >= repair.zxid
    this.repair = { ...repair, paths: repair.paths.filter((each) => each !== path), isStored }
  }

  // --- repairs ---------------------------------------------------------------------------------

  /** `onTick` is called about once a second, unless a disk hangs. */
  start(replica: RepairableReplica, onTick: () => void): void {
    this.replica = replica
    this.scrubber.start()
    this.record.start()
    this.tickLater(onTick)
  }

  private tickLater(onTick: () => void): void {
    this.timer = this.deps.runtime.timers.after(TICK_MS, () => {
      this.tickLater(onTick)
      if (!this.isPolling) this.poll(onTick)
      for (const usage of new Set(Object.values(this.usage))) usage.tick()
      this.record.tick()
    })
  }

  /** Polls the files in the background. Blocking checks and repairs run only when needed, right after the disk has responded. */
  private poll(onTick: () => void): void {
    this.isPolling = true
    const done = (_error: Error | null, seemsChanged?: boolean): void => {
      this.isPolling = false
      if (seemsChanged || this.repair !== null) {
        const swap = this.checkDirectories()
        if (swap !== null && !this.isMemberWithHistory) return this.deps.onFailure(replacedDirectoryError(swap))
        this.checkFiles()
        if (swap === null) this.continueRepair()
      }
      onTick()
    }
    this.snapshotQueue.run(this.seemsChanged(), done, () => this.isStopped)
  }

  private *seemsChanged(): DiskJob<boolean> {
    const { snapshotDirectory, logDirectory } = this.store.directories
    for (const directory of new Set([snapshotDirectory, logDirectory]))
      if (yield* this.scrubber.seemsChanged(directory)) return true
    return this.replica?.treeMatchesDisk === true && (yield* this.replica.log.findOverwritten()) !== null
  }

  /** Notices deleted, replaced and shortened files, and an overwritten log. */
  checkFiles(): void {
    if (this.replica?.treeMatchesDisk !== true || this.checkDirectories() !== null) return
    this.scrubber.checkSizes()
    const overwritten = this.replica.log.overwrittenPath()
    if (overwritten !== null) this.scrubber.reportOverwritten(overwritten)
  }

  /** Tries to recover if a data directory was replaced by another. Returns a description of the swap if it remains, or null. */
  private checkDirectories(): string | null {
    if (this.swap === null) return null
    this.keepOwnHistory()
    return this.swap
  }

  /**
   * True for a running member that has joined and has all its data. A member that has lost data exits if its directory is replaced, so that
   * a restart loads the new directory.
   */
  private get isMemberWithHistory(): boolean {
    const hasJoined = (this.record.current?.currentEpoch ?? 0) > 0
    return this.inspected.member !== null && this.replica !== null && this.loss === null && hasJoined
  }

  /**
   * Quarantines the files of a directory that has replaced the member's own, because the member must not vote with what may be an older
   * copy. The member then rewrites its data, as it does after a deletion.
   */
  private keepOwnHistory(): void {
    const { disk, directories, member } = this.inspected
    const { snapshotDirectory } = directories
    const { ownFiles, metrics } = this.deps
    const record = this.record.current
    if (member === null || record === null || !this.isMemberWithHistory) return
    const foreign = ownFiles.foreignDirectories()
    if (!metrics.backgroundTasks.failures.has('repair'))
      this.report(
        'The server sets the files of another directory aside, and writes its data again from memory',
        formatSwappedDirectoryWarning(foreign),
      )
    ownFiles.unguarded(() => {
      this.attempt(() => quarantineForeignFiles(this.store, foreign))
      // Write the disk record even if the files could not be moved, so that the next start detects an older copy as incomplete.
      this.attempt(() => {
        if (!this.makeDirectories() || !disk.isWritable(snapshotDirectory)) return
        this.record.writeNow()
        repairEpochs(disk, snapshotDirectory, record, 0, () => {})
        repairClusterId(disk, snapshotDirectory, record.clusterId)
        if (this.verdict.kind !== 'whole') disownDisk(disk, snapshotDirectory)
        else claimDisk(disk, snapshotDirectory, member.id)
      })
    })
  }

  private markCorrupt(path: string, problem: string): void {
    const { replica, repair } = this
    if (replica === null) return
    this.report('A file that the next start needs is lost. The server writes its data again from memory', problem)
    this.repair = { zxid: Number.POSITIVE_INFINITY, paths: [...(repair?.paths ?? []), path], problem, isStored: false }
    this.leaveLog(replica.log, this.repair)
  }

  /** Closes the open log, which may be a corrupt or deleted file. Returns false if that must be tried again. */
  private leaveLog(log: TxnLog, repair: Repair): boolean {
    this.attempt(() => {
      // If no new log could be created, the server would exit and lose the only copy of the data, which is in memory.
      if (Number.isFinite(repair.zxid) || log.failure !== null || !this.makeDirectories()) return
      log.roll()
      repair.zxid = this.record.loggedZxid
    })
    return Number.isFinite(repair.zxid)
  }

  /** The directories themselves may have been deleted. Returns whether a log can be created. */
  private makeDirectories(): boolean {
    const { disk, directories } = this.store
    const { dataDir, dataLogDir, snapshotDirectory, logDirectory } = directories
    for (const [parent, directory] of [
      [dataDir, snapshotDirectory],
      [dataLogDir, logDirectory],
    ] as const) {
      const hasParent = disk.exists(parent)
      if (disk.exists(directory) || !(hasParent || this.deps.config.dataDirAutocreate)) continue
      disk.makeDirectory(directory)
      this.deps.logger.warn(`Created ${directory} again. To put other files in its place, stop the server first`)
      disk.syncDirectory(parent)
      if (!hasParent) disk.syncDirectory(directoryOf(parent))
    }
    return disk.isWritable(logDirectory)
  }

  private continueRepair(): void {
    const { replica, repair } = this
    if (repair === null || replica === null || !replica.treeMatchesDisk) return
    if (repair.isStored) return this.endRepair()
    const warn = (): void => this.deps.metrics.backgroundTasks.failed('repair', this.deps.logger, REPAIR_PENDING_WARNING)
    if (!this.leaveLog(replica.log, repair)) return warn()
    if (replica.database.lastZxid < repair.zxid || replica.snapshots.isPending) return
    if (repair.isTried === true) warn()
    repair.isTried = true
    this.attempt(() => {
      if (this.makeDirectories()) replica.snapshots.begin()
    })
  }

  /**
   * Quarantines the corrupt files, so that neither startup nor learner synchronisation reads them. Call it once a snapshot has replaced
   * them. Also quarantines logs with transactions after `retainedZxid`, which the caller must then rewrite.
   */
  endRepair(retainedZxid: number = Number.POSITIVE_INFINITY): void {
    const { logger, metrics, ownFiles } = this.deps
    const { repair } = this
    if (repair === null) return
    const paths = [...repair.paths, ...this.scrubber.logsAfter(retainedZxid)].filter((path) => ownFiles.has(path))
    const lastZxid = Math.min(repair.zxid, this.record.loggedZxid)
    this.attempt(() => {
      const { snapshots, logs } = this.storedAmong(paths)
      this.repair = null
      for (const path of paths) ownFiles.forget(path)
      if (snapshots.length + logs.length > 0)
        quarantineFiles(this.store, { reason: { word: CORRUPT_FOLDER_SUFFIX, text: repair.problem }, lastZxid, snapshots, logs })
      metrics.backgroundTasks.succeeded('repair', logger)
      logger.info('The disk has all data again')
    })
  }

  private attempt(step: () => void): void {
    try {
      step()
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      this.deps.metrics.backgroundTasks.failed('repair', this.deps.logger, `The repair of the disk has failed: ${error.message}`)
    }
  }

  private report(what: string, why?: string): void {
    const text = why === undefined ? what : `${what}. Cause: ${why}`
    this.deps.metrics.stateObserver?.repairing(text)
    this.deps.logger.error(text)
    this.deps.metrics.failures.recordDiskRepair(text, this.deps.runtime.clock.nowMs())
  }

  stop(): void {
    this.isStopped = true
    this.timer?.cancel()
    this.scrubber.stop()
  }

  /** Closes the disk record. Call it after the log has closed without an error. */
  close(): void {
    const { record } = this
    if (!this.deps.config.forceSync && this.loss === null) {
      this.attempt(() => {
        syncLogs(this.store.disk, this.store.directories, record.current?.floor ?? 0)
        record.synced(record.loggedZxid)
      })
    }
    record.close()
  }
}
