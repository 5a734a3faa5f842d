// Updates the disk record, which startup uses to detect lost files. Client writes never wait for it: it catches up with the synced log
// about once a second. It is synced ahead of a change only if a stale record would overstate what the disk holds.

import {
  applyDiskRecordChange,
  type DiskIntegrityRecord,
  EMPTY_DISK_INTEGRITY_RECORD,
  type Epochs,
  type RecordChange,
} from '@tskeeper/core'
import { epochOf, isEpochStart, type Logger } from '@tskeeper/protocol/basics'
import type { DataDirectories } from '@tskeeper/storage/directory/data-directories'
import {
  diskRecordPaths,
  openDiskRecord,
  overwriteDiskRecord,
  RECORDED_LOG_ENDS_MAX,
  writeDiskRecordNow,
} from '@tskeeper/storage/directory/disk-record'
import { FOREIGN_DIRECTORY_ERROR_CODE } from '@tskeeper/storage/disk/directory-guards'
import { DiskError } from '@tskeeper/storage/disk/disk'
import { type DiskJob, io, nullOnError } from '@tskeeper/storage/disk/disk-job'
import { type DiskQueue, uninterruptible } from '@tskeeper/storage/disk/disk-queue'
import type { BackgroundTaskMonitor } from '../runtime/background-task-monitor.ts'
import type { Runtime } from '../runtime/runtime.ts'

/** The maximum fraction of time spent syncing the disk record. On a slow disk it is synced less often, to leave time for the log. */
const SYNC_SHARE = 0.05

export interface DiskRecordWriterDeps {
  readonly runtime: Pick<Runtime, 'disk' | 'clock'>
  readonly directories: DataDirectories
  readonly logger: Logger
  readonly backgroundTasks: BackgroundTaskMonitor
  readonly queueOf: (path: string) => DiskQueue
}

/** One copy of the disk record. Each is written independently, so that a hung disk does not delay the other copy. */
interface Copy {
  readonly path: string
  /** What the file needs: nothing, a write, or a write with a sync that does not wait for `pausedUntilMs`. */
  due: 'nothing' | 'write' | 'sync'
  pausedUntilMs: number
  /** The record's `isSettled` as last written to this copy. */
  isSettled?: boolean
  isUnsynced?: boolean
  isBusy?: boolean
  hasFailed?: boolean
}

export class DiskRecordWriter {
  /** The last transaction on the disk, synced or not. */
  loggedZxid = 0
  private readonly deps: DiskRecordWriterDeps
  private readonly copies: readonly Copy[]
  /** The record, apart from the log's progress since the last write. */
  private record: DiskIntegrityRecord | null
  private syncedZxid = 0
  /** The accepted epoch that is durable in the disk record's copy next to the epoch files. */
  private securedEpoch: number
  /** Whether the disk record tracks the log. False while the disk is incomplete, so that the record still shows the loss. */
  private isFollowing = false

  constructor(deps: DiskRecordWriterDeps, record: DiskIntegrityRecord | null) {
    this.deps = deps
    this.copies = diskRecordPaths(deps.directories).map((path) => ({
      path,
      due: 'nothing',
      pausedUntilMs: Number.NEGATIVE_INFINITY,
    }))
    this.record = record
    this.securedEpoch = record?.acceptedEpoch ?? 0
  }

  /** The up-to-date disk record. Null if there was no record at startup and the data has not been intact at any time since. */
  get current(): DiskIntegrityRecord | null {
    const { record, syncedZxid: floor } = this
    if (record === null || !this.isFollowing) return record
    const isSettled = this.loggedZxid <= floor
    if (floor !== record.floor || isSettled !== record.isSettled) this.change({ floor, isSettled })
    return this.record
  }

  private change(fields: Partial<DiskIntegrityRecord>, due: 'write' | 'sync' = 'write'): void {
    this.record = { ...(this.record ?? EMPTY_DISK_INTEGRITY_RECORD), ...fields }
    for (const copy of this.copies) if (copy.due !== 'sync') copy.due = due
  }

  /** Starts tracking the log. The files must be intact and synced up to `zxid`. `known` has the initial fields of a new record. */
  follow(zxid: number, known: Partial<DiskIntegrityRecord>): void {
    this.isFollowing = true
    this.syncedZxid = Math.max(this.record?.floor ?? 0, isEpochStart(zxid) ? 0 : zxid)
    this.loggedZxid = this.syncedZxid
    this.change(known, 'sync')
  }

  /** Stops updating the record, because the files have turned out to be incomplete. */
  freeze(): void {
    this.record = this.current
    this.isFollowing = false
    if (this.record !== null && this.copies.some(({ due, isBusy }) => isBusy || due !== 'nothing')) this.writeNow()
  }

  begun(firstZxid: number, timeMs: number): void {
    const { loggedZxid } = this
    const { logEnds, logBegunMs } = this.record ?? EMPTY_DISK_INTEGRITY_RECORD
    const isEnd = loggedZxid > (logEnds.at(-1) ?? 0) && epochOf(loggedZxid) < epochOf(firstZxid)
    this.change({
      logEnds: isEnd ? [...logEnds, loggedZxid].slice(-RECORDED_LOG_ENDS_MAX) : logEnds,
      logBegunMs: Math.max(logBegunMs, timeMs),
    })
  }

  appended(lastZxid: number): void {
    this.loggedZxid = lastZxid
    if (this.record?.isSettled !== true) return
    // The record is not synced here, because that would compete with the sync of this log entry.
    this.change({ isSettled: false })
    this.write(false)
  }

  synced(zxid: number): void {
    if (zxid > this.syncedZxid) this.syncedZxid = zxid
  }

  /** Updates the in-memory record with a change that a history switch has already written to the record on disk. */
  changed(change: RecordChange): void {
    this.change(applyDiskRecordChange(this.current ?? EMPTY_DISK_INTEGRITY_RECORD, change), 'sync')
    this.syncedZxid = this.record?.floor ?? 0
    this.loggedZxid = Math.max(this.syncedZxid, Math.min(this.loggedZxid, change.floor))
  }

  /** Call before writing the epoch files. A newer accepted epoch in those files would invalidate a disk record that lacks it. */
  epochsChanging(epochs: Epochs): void {
    if (!this.differsFrom(epochs) || (this.isFollowing && epochs.currentEpoch >= (this.record?.currentEpoch ?? 0))) return
    this.change(epochs)
    this.writeNow()
  }

  /** Call when the epoch files are durable. */
  epochsChanged(epochs: Epochs): void {
    if (!this.differsFrom(epochs)) return
    this.change(epochs, 'sync')
    this.write(false)
  }

  /**
   * Makes the record's accepted epoch durable. Run it before serving in a new epoch: after a crash, a record without that epoch is invalid.
   * It does nothing unless the write from `epochsChanged` is still queued, for example behind a snapshot's fsync.
   */
  *syncAcceptedEpoch(): DiskJob {
    const [copy] = this.copies
    if (copy === undefined || this.securedEpoch >= (this.record?.acceptedEpoch ?? 0)) return
    yield* nullOnError(overwriteDiskRecord(this.deps.runtime.disk, copy.path, () => this.record, true))
  }

  private differsFrom({ acceptedEpoch, currentEpoch }: Epochs): boolean {
    return this.record !== null && (this.record.acceptedEpoch !== acceptedEpoch || this.record.currentEpoch !== currentEpoch)
  }

  /** Clears the old cluster ID from the disk record before `writeFile` stores the new one, or a restart could restore the old ID. */
  changeClusterId(clusterId: number, writeFile: () => void): void {
    if (this.record === null) return writeFile()
    if (this.record.clusterId !== 0) {
      this.change({ clusterId: 0 })
      this.writeNow()
    }
    writeFile()
    this.change({ clusterId })
  }

  setUnlogged(isUnlogged: boolean): void {
    if (this.record === null || this.record.isUnlogged === isUnlogged) return
    this.change({ isUnlogged }, 'sync')
    this.write(false)
  }

  /** Call when the record's files may differ from what this server wrote. */
  rewriteSoon(): void {
    if (this.record !== null) this.change({}, 'sync')
  }

  /** Creates any missing copies of the disk record. Runs at startup, when blocking I/O is still allowed. */
  start(): void {
    if (this.record !== null) this.tryEach(({ path }) => openDiskRecord(this.deps.runtime.disk, path).close())
    this.tick()
  }

  /** Call about once a second. */
  tick(): void {
    if (this.current !== null) this.write(true)
  }

  private write(isTick: boolean, copies = this.copies): void {
    for (const copy of copies) {
      if (this.record === null || copy.isBusy) continue
      copy.isBusy = true
      const done = (failure: Error | null): void => {
        copy.isBusy = false
        if (failure !== null) this.report(copy, failure)
        else if (copy.due === 'sync' || (copy.isSettled && this.record?.isSettled === false)) this.write(false, [copy])
      }
      this.deps.queueOf(copy.path).run(uninterruptible(this.update(copy, isTick)), done, () => this.record === null)
    }
  }

  private *update(copy: Copy, isTick: boolean): DiskJob {
    const { clock, disk } = this.deps.runtime
    if (isTick && !(yield* io(disk, 'exists', copy.path))) copy.due = 'sync'
    const beganMs = clock.monotonicMs()
    const isSynced = copy.due === 'sync' || (isTick && beganMs >= copy.pausedUntilMs)
    if (isTick && copy.due === 'nothing' && !(copy.isUnsynced && isSynced)) return
    copy.due = 'nothing'
    copy.isUnsynced = !isSynced
    const latest = (): DiskIntegrityRecord | null => {
      copy.isSettled = this.record?.isSettled === true
      if (isSynced && copy === this.copies[0]) this.securedEpoch = this.record?.acceptedEpoch ?? 0
      return this.record
    }
    yield* overwriteDiskRecord(disk, copy.path, latest, isSynced)
    if (isSynced) copy.pausedUntilMs = beganMs + (clock.monotonicMs() - beganMs) / SYNC_SHARE
    copy.hasFailed = false
    if (!this.copies.some(({ hasFailed }) => hasFailed)) this.deps.backgroundTasks.succeeded('disk record', this.deps.logger)
  }

  private report(copy: Copy, failure: unknown): void {
    if (!(failure instanceof DiskError)) throw failure
    const { backgroundTasks, logger } = this.deps
    copy.isUnsynced = true
    copy.hasFailed = true
    this.securedEpoch = 0
    // A swapped directory is reported elsewhere, with its remedy.
    if (failure.code === FOREIGN_DIRECTORY_ERROR_CODE) return
    backgroundTasks.failed(
      'disk record',
      logger,
      `The disk's record cannot be written, so a loss of recent logs may go unnoticed: ${failure.message}`,
    )
  }

  /** Writes every copy of the disk record, blocking. Throws a `DiskError` on failure. */
  writeNow(): void {
    for (const copy of this.copies) this.replace(copy)
  }

  private replace(copy: Copy): void {
    const record = this.current
    if (record !== null) writeDiskRecordNow(this.deps.runtime.disk, copy.path, record)
    this.securedEpoch = record?.acceptedEpoch ?? 0
    copy.due = 'nothing'
    copy.isSettled = record?.isSettled === true
  }

  /** Call when the log is closed. */
  close(): void {
    if (this.isFollowing) this.tryEach((copy) => this.replace(copy))
    this.record = null
  }

  /** Runs `step` on each copy of the disk record, even if one fails. Startup uses the newer copy, so one success helps. */
  private tryEach(step: (copy: Copy) => void): void {
    for (const copy of this.copies) {
      try {
        step(copy)
      } catch (error) {
        this.report(copy, error)
      }
    }
  }
}
