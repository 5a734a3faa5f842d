// Keeps the disk's record up to date while the server runs. No write waits for it: the record follows the log's syncs about once a
// second. It is written first, and durably, only where a record that lags would claim too much.

import { changedRecord, type DiskRecord, EMPTY_RECORD, type Epochs, type RecordChange } from '@tskeeper/core'
import { epochOf, isEpochStart, type Logger } from '@tskeeper/protocol/basics'
import type { DataDirectories } from '@tskeeper/storage/directory/data-directories'
import { LOG_ENDS_MAX, recordPaths, writeRecordLater, writeRecordNow } from '@tskeeper/storage/directory/disk-record'
import { FOREIGN_DIRECTORY } from '@tskeeper/storage/disk/directory-guards'
import { DiskError } from '@tskeeper/storage/disk/disk'
import type { Runtime } from '../runtime/runtime.ts'
import type { SideJobs } from '../runtime/side-jobs.ts'

/** On a slow disk the record is synced less often, so that it takes at most this share of the time from the log. */
const SYNC_SHARE = 0.05

export interface RecordKeeperParts {
  readonly runtime: Pick<Runtime, 'disk' | 'clock'>
  readonly directories: DataDirectories
  readonly logger: Logger
  readonly sideJobs: SideJobs
}

export class RecordKeeper {
  /** The last transaction on the disk, synced or not. */
  loggedZxid = 0
  private readonly parts: RecordKeeperParts
  private readonly paths: readonly string[]
  /** The record, apart from the log's progress since the last write. */
  private record: DiskRecord | null
  private syncedZxid = 0
  /** False while the disk is incomplete. The record then keeps naming what was lost. */
  private isFollowing = false
  /** What the files need: nothing, a write, or a write with a sync that does not wait for `restUntilMs`. */
  private due: 'nothing' | 'write' | 'sync' = 'nothing'
  private isUnsynced = false
  private restUntilMs = Number.NEGATIVE_INFINITY
  private writingCount = 0

  constructor(parts: RecordKeeperParts, record: DiskRecord | null) {
    this.parts = parts
    this.paths = recordPaths(parts.directories)
    this.record = record
  }

  /** Null if the disk had no record, and has not been whole since. */
  get current(): DiskRecord | null {
    const { record, syncedZxid: floor } = this
    if (record === null || !this.isFollowing) return record
    const isSettled = this.loggedZxid <= floor
    if (floor !== record.floor || isSettled !== record.isSettled) this.change({ floor, isSettled })
    return this.record
  }

  get isWriting(): boolean {
    return this.writingCount > 0
  }

  private change(fields: Partial<DiskRecord>, due: 'write' | 'sync' = 'write'): void {
    this.record = { ...(this.record ?? EMPTY_RECORD), ...fields }
    if (this.due !== 'sync') this.due = due
  }

  /** The files are whole and synced up to `zxid`. `known` has the facts that a new record starts with. */
  follow(zxid: number, known: Partial<DiskRecord>): void {
    this.isFollowing = true
    this.syncedZxid = Math.max(this.record?.floor ?? 0, isEpochStart(zxid) ? 0 : zxid)
    this.loggedZxid = this.syncedZxid
    this.change(known, 'sync')
  }

  /** The files have turned out to be incomplete. */
  freeze(): void {
    this.record = this.current
    this.isFollowing = false
    if (this.record !== null && this.due !== 'nothing') this.writeNow()
  }

  begun(firstZxid: number, timeMs: number): void {
    const { loggedZxid } = this
    const { logEnds, logBegunMs } = this.record ?? EMPTY_RECORD
    const isEnd = loggedZxid > (logEnds.at(-1) ?? 0) && epochOf(loggedZxid) < epochOf(firstZxid)
    this.change({
      logEnds: isEnd ? [...logEnds, loggedZxid].slice(-LOG_ENDS_MAX) : logEnds,
      logBegunMs: Math.max(logBegunMs, timeMs),
    })
  }

  appended(lastZxid: number): void {
    this.loggedZxid = lastZxid
    if (this.record?.isSettled !== true) return
    // Without a sync, which would compete with that of this entry.
    this.change({ isSettled: false })
    this.write(false)
  }

  synced(zxid: number): void {
    if (zxid > this.syncedZxid) this.syncedZxid = zxid
  }

  /** A change of lineage has made this change on the disk. */
  changed(change: RecordChange): void {
    this.change(changedRecord(this.current ?? EMPTY_RECORD, change), 'sync')
    this.syncedZxid = this.record?.floor ?? 0
    this.loggedZxid = Math.max(this.syncedZxid, Math.min(this.loggedZxid, change.floor))
  }

  /** Call before the epochs are stored in their own files. A later promise in those would void a record that has missed it. */
  epochsChanging(epochs: Epochs): void {
    if (!this.differsFrom(epochs) || (this.isFollowing && epochs.currentEpoch >= (this.record?.currentEpoch ?? 0))) return
    this.change(epochs)
    this.writeNow()
  }

  /** Call when those files are durable. */
  epochsChanged(epochs: Epochs): void {
    if (!this.differsFrom(epochs)) return
    this.change(epochs, 'sync')
    this.write(false)
  }

  private differsFrom({ acceptedEpoch, currentEpoch }: Epochs): boolean {
    return this.record !== null && (this.record.acceptedEpoch !== acceptedEpoch || this.record.currentEpoch !== currentEpoch)
  }

  /** `writeFile` stores the id in its own file. A record that lags must name no id, or a start would bring the old one back. */
  changeHistoryId(historyId: number, writeFile: () => void): void {
    if (this.record === null) return writeFile()
    if (this.record.historyId !== 0) {
      this.change({ historyId: 0 })
      this.writeNow()
    }
    writeFile()
    this.change({ historyId })
  }

  setUnlogged(isUnlogged: boolean): void {
    if (this.record === null || this.record.isUnlogged === isUnlogged) return
    this.change({ isUnlogged }, 'sync')
    this.write(false)
  }

  /** Call when the files may have another content than this server wrote. */
  rewriteSoon(): void {
    if (this.record !== null) this.due = 'sync'
  }

  /** Call about once a second. */
  tick(): void {
    const { clock, disk } = this.parts.runtime
    if (this.current === null || this.isWriting) return
    if (this.paths.some((path) => !disk.exists(path))) this.due = 'sync'
    const maySync = clock.monotonicMs() >= this.restUntilMs
    if (this.due !== 'nothing' || (this.isUnsynced && maySync)) this.write(maySync)
  }

  private write(maySync: boolean): void {
    const { record } = this
    if (record === null || this.isWriting) return
    const { clock, disk } = this.parts.runtime
    const isSynced = maySync || this.due === 'sync'
    const beganMs = clock.monotonicMs()
    let failure: Error | null = null
    this.due = 'nothing'
    this.isUnsynced = !isSynced
    this.writingCount = this.paths.length
    const done = (error: Error | null): void => {
      failure ??= error
      if (--this.writingCount > 0) return
      if (isSynced) this.restUntilMs = beganMs + (clock.monotonicMs() - beganMs) / SYNC_SHARE
      this.report(failure)
      const isUrgent = this.due === 'sync' || (record.isSettled && this.record?.isSettled === false)
      if (failure === null && isUrgent) this.write(false)
    }
    for (const path of this.paths) {
      try {
        writeRecordLater(disk, path, record, isSynced, done)
      } catch (error) {
        if (!(error instanceof DiskError)) throw error
        done(error)
      }
    }
  }

  private report(failure: Error | null): void {
    const { sideJobs, logger } = this.parts
    if (failure === null) return sideJobs.succeeded('disk record', logger)
    this.isUnsynced = true
    // That is reported with its remedy.
    if (failure instanceof DiskError && failure.code === FOREIGN_DIRECTORY) return
    sideJobs.failed(
      'disk record',
      logger,
      `The disk's record cannot be written, so a loss of recent logs may go unnoticed: ${failure.message}`,
    )
  }

  /** Throws a `DiskError` on failure. */
  writeNow(paths: readonly string[] = this.paths): void {
    const record = this.current
    if (record !== null) for (const path of paths) writeRecordNow(this.parts.runtime.disk, path, record)
    this.due = 'nothing'
  }

  /** Call when the log is closed. */
  close(): void {
    // A start takes the later of the two copies, so one is better than none.
    for (const path of this.isFollowing ? this.paths : []) {
      try {
        this.writeNow([path])
      } catch (error) {
        if (!(error instanceof DiskError)) throw error
        this.report(error)
      }
    }
    this.record = null
  }
}
