// Looks up this server's transactions, to check that other servers have the same history. Recent ones come from memory, older ones
// from the log. A mark is a transaction's zxid and fingerprint.

import {
  type CommittedWindow,
  compareHistories,
  type FingerprintLookupResult,
  type HistoryRelation,
  lastHeldZxidUpTo,
  transactionFingerprint,
} from '@tskeeper/core'
import { epochOf, type Logger } from '@tskeeper/protocol/basics'
import type { Agreement, TransactionMark } from '@tskeeper/protocol/server'
import { ByteReader, readHistoryFacts } from '@tskeeper/protocol/server'
import { readClusterId, writeClusterId } from '@tskeeper/storage/directory/cluster-id'
import { type Disk, DiskError } from '@tskeeper/storage/disk/disk'
import { type DiskJob, io, runBlocking } from '@tskeeper/storage/disk/disk-job'
import type { DiskQueue } from '@tskeeper/storage/disk/disk-queue'
import { LOG_PREFIX, listStoredFilesJob, SNAPSHOT_PREFIX } from '@tskeeper/storage/disk/file-names'
import { LogCursor } from '@tskeeper/storage/log/log-cursor'
import { selectLogFiles } from '@tskeeper/storage/log/txn-log-reader'
import type { DiskRecordWriter } from '../persistence/disk-record-writer.ts'
import { type QuorumLink } from './link/quorum-link.ts'

/** The maximum number of recent transaction fingerprints (marks) to send: the last one, and earlier ones at growing distances. */
const MARKS_MAX = 16
/**
 * Marks are also sent for the first transaction of up to this many log files. The marks from memory may not be enough, because
 * they may all be from an epoch that the other server lacks.
 */
const LOGS_MAX = 8

/** The most bytes of a log to scan, because other servers wait for the result. Transactions beyond that count as unknown. */
const SCANNED_BYTES_MAX = 64 * 1024 * 1024

export interface LocalHistoryDeps {
  readonly window: CommittedWindow
  readonly disk: Disk
  readonly logDirectory: string
  readonly snapshotDirectory: string
  readonly entryLengthMax: number
  readonly logger: Logger
  /** See `Replica.heldZxids`. */
  readonly heldZxids: () => readonly number[]
  readonly record?: Pick<DiskRecordWriter, 'changeClusterId'>
  /** See `Replica.learnerReads`. */
  readonly queue: DiskQueue
}

export class LocalHistory {
  /** The cluster ID; 0 if the ensemble has none. */
  id: number
  private readonly deps: LocalHistoryDeps
  /** Where the last log scan hit `SCANNED_BYTES_MAX`. Cached so that lookups of a learner's nearby zxids do not each repeat the scan. */
  private scanLimit: { readonly path: string; readonly zxid: number } | null = null
  /** The results of `lookUpMarks`, while its callback runs. */
  private lookedUp: ReadonlyMap<number, FingerprintLookupResult> | null = null

  constructor(deps: LocalHistoryDeps) {
    this.deps = deps
    this.id = readClusterId(deps.disk, deps.snapshotDirectory)
  }

  /** Durably sets the cluster ID; 0 removes it. */
  adoptClusterId(id: number): void {
    const { disk, snapshotDirectory, record } = this.deps
    if (id === this.id) return
    const write = (): void => writeClusterId(disk, snapshotDirectory, id)
    if (record === undefined) write()
    else record.changeClusterId(id, write)
    this.id = id
  }

  /** Runs a lookup without blocking. `take` is called at once if memory has the answer, and never if the link closes first. */
  runFor<T>(link: QuorumLink, job: DiskJob<T>, take: (result: T) => void): void {
    this.deps.queue.run(job, (error, result) => {
      if (error !== null) throw error
      if (link.isOpen) take(result as T)
    })
  }

  /** Pauses a learner's link, and preloads the transactions named in its ACKEPOCH, so that `transactionAt` need not block. */
  lookUpMarks(link: QuorumLink, ackEpoch: Uint8Array, deliver: (data: Uint8Array) => void): void {
    const data = new Uint8Array(ackEpoch)
    // The history info follows the 4-byte epoch.
    const marks = readHistoryFacts(new ByteReader(data.subarray(4)))?.marks ?? []
    link.hold()
    this.runFor(link, this.findFirst(marks), (lookedUp) => {
      this.lookedUp = lookedUp
      deliver(data)
      this.lookedUp = null
      link.release()
    })
  }

  /** See `ScreenedHistory.compare`. */
  compare(marks: readonly TransactionMark[], done: (relation: HistoryRelation, own: readonly TransactionMark[]) => void): void {
    this.deps.queue.run(this.comparison(marks), (error, result) => {
      if (error !== null) throw error
      done(...(result as [HistoryRelation, TransactionMark[]]))
    })
  }

  private *comparison(marks: readonly TransactionMark[]): DiskJob<[HistoryRelation, TransactionMark[]]> {
    const found = yield* this.findFirst(marks)
    const local = { id: 0, transactionAt: (zxid: number) => found.get(zxid) ?? 'unknown' }
    return [compareHistories({ agreement: 'unknown', historyId: 0, marks }, local), yield* this.latestMarks()]
  }

  private *findFirst(marks: readonly TransactionMark[]): DiskJob<Map<number, FingerprintLookupResult>> {
    const found = new Map<number, FingerprintLookupResult>()
    for (const { zxid } of marks) {
      found.set(zxid, yield* this.find(zxid))
      if (typeof found.get(zxid) === 'number') break
    }
    return found
  }

  /** Returns marks of recent transactions, newest first. Empty if this server has no log. */
  *latestMarks(leadersLastZxid?: number): DiskJob<TransactionMark[]> {
    // Use only the marks in memory if the leader's zxid is close, so that a typical failover does not wait for the disk.
    if (leadersLastZxid !== undefined && this.isCloseTo(leadersLastZxid)) return this.marksInMemory()
    return yield* this.fromDisk(this.collectMarks(), [])
  }

  /**
   * Whether another server's last `zxid` is in the epoch of ours, and closer to ours than the size of the in-memory transaction window. The
   * server that is ahead then has the other's last transaction, which suffices to compare their histories.
   */
  private isCloseTo(zxid: number): boolean {
    const { window } = this.deps
    if (window.size === 0) return false
    const lastZxid = window.zxidAt(window.size - 1)
    return epochOf(zxid) === epochOf(lastZxid) && Math.abs(zxid - lastZxid) < window.size
  }

  private *collectMarks(): DiskJob<TransactionMark[]> {
    const { window, disk, logDirectory } = this.deps
    const marks = window.size === 0 ? yield* this.marksOfLastLog() : this.marksInMemory()
    const oldest = marks.at(-1)?.zxid ?? 0
    const older = (yield* listStoredFilesJob(disk, logDirectory, LOG_PREFIX)).filter(({ zxid }) => zxid < oldest)
    for (const { path } of older.slice(-LOGS_MAX).reverse()) {
      yield* this.scan(path, (mark) => {
        marks.push(mark)
        return false
      })
    }
    return marks
  }

  /** The last transaction; null if there is none. */
  *lastMark(): DiskJob<TransactionMark | null> {
    const { window } = this.deps
    const logged = window.size === 0 ? yield* this.fromDisk(this.marksOfLastLog(), []) : []
    // Check the window again, because a transaction may have arrived during the disk read.
    return window.size === 0 ? (logged[0] ?? null) : this.markAt(window.size - 1)
  }

  /** Compares another server's transaction with the one that this server has under the same zxid. */
  *agreementWith({ zxid, fingerprint }: TransactionMark): DiskJob<Agreement> {
    const local = yield* this.find(zxid)
    if (typeof local !== 'number') return 'unknown'
    return local === fingerprint ? 'same' : 'other'
  }

  private marksInMemory(): TransactionMark[] {
    const { window } = this.deps
    const marks: TransactionMark[] = []
    for (let distance = 0; distance < window.size && marks.length < MARKS_MAX; distance = distance * 2 + 1) {
      marks.push(this.markAt(window.size - 1 - distance))
    }
    return marks
  }

  private markAt(index: number): TransactionMark {
    const { window } = this.deps
    return { zxid: window.zxidAt(index), fingerprint: transactionFingerprint(window.chunkAt(index), window.startAt(index)) }
  }

  /** Like `find`, but blocks if it needs the disk. */
  transactionAt(zxid: number): FingerprintLookupResult {
    return this.inMemory(zxid) ?? this.lookedUp?.get(zxid) ?? runBlocking(this.find(zxid))
  }

  /** Returns the fingerprint of this server's transaction with this zxid, or `absent` or `unknown`. */
  private *find(zxid: number): DiskJob<FingerprintLookupResult> {
    const local = yield* this.fromDisk(this.lookUp(zxid), 'unknown')
    // A transaction that is missing from a corrupt log does not mean that the logs have diverged.
    return local === 'absent' && lastHeldZxidUpTo(zxid, this.deps.heldZxids()) === zxid ? 'unknown' : local
  }

  private inMemory(zxid: number): number | null {
    const { window } = this.deps
    const index = window.indexAfter(zxid) - 1
    return index >= 0 && window.zxidAt(index) === zxid ? this.markAt(index).fingerprint : null
  }

  private *lookUp(zxid: number): DiskJob<FingerprintLookupResult> {
    const { window, disk, logDirectory } = this.deps
    if (window.indexAfter(zxid) > 0) return this.inMemory(zxid) ?? 'absent'
    const file = selectLogFiles(yield* listStoredFilesJob(disk, logDirectory, LOG_PREFIX), zxid)[0]
    if (file === undefined || file.zxid > zxid) return (yield* this.isKeptFromTheBeginning()) ? 'absent' : 'unknown'
    if (file.path === this.scanLimit?.path && zxid > this.scanLimit.zxid) return 'unknown'
    let local: FingerprintLookupResult = 'unknown'
    const isRead = yield* this.scan(file.path, (found) => {
      if (found.zxid === zxid) local = found.fingerprint
      return found.zxid < zxid
    })
    return isRead && local === 'unknown' ? 'absent' : local
  }

  /**
   * After a disk error the result counts as unknown and the server continues, because no acknowledged data depends on a
   * comparison.
   */
  private *fromDisk<T>(read: DiskJob<T>, otherwise: T): DiskJob<T> {
    try {
      return yield* read
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      this.deps.logger.warn('Cannot compare the history of this server with that of other members', { error })
      return otherwise
    }
  }

  /** True if the initial snapshot of the empty database still exists. In that case no log has been deleted or quarantined. */
  private *isKeptFromTheBeginning(): DiskJob<boolean> {
    const { disk, snapshotDirectory } = this.deps
    return (yield* listStoredFilesJob(disk, snapshotDirectory, SNAPSHOT_PREFIX))[0]?.zxid === 0
  }

  private *marksOfLastLog(): DiskJob<TransactionMark[]> {
    const { disk, logDirectory } = this.deps
    const newest = (yield* listStoredFilesJob(disk, logDirectory, LOG_PREFIX)).at(-1)
    const marks: TransactionMark[] = []
    if (newest === undefined) return marks
    yield* this.scan(newest.path, (mark) => {
      marks.push(mark)
      if (marks.length > MARKS_MAX) marks.shift()
      return true
    })
    return marks.reverse()
  }

  /**
   * Passes the transactions of a log file to `take` until it returns false. Returns false after a read error or at the scan
   * limit.
   */
  private *scan(path: string, take: (mark: TransactionMark) => boolean): DiskJob<boolean> {
    const { disk, entryLengthMax, logger } = this.deps
    try {
      const reader = yield* LogCursor.open(disk, path, entryLengthMax)
      try {
        for (;;) {
          if (!reader.isLoaded) yield* reader.load()
          if (!reader.next()) return true
          if (!take({ zxid: reader.zxid, fingerprint: transactionFingerprint(reader.buffer.bytes, reader.start) })) return true
          if (reader.offset <= SCANNED_BYTES_MAX) continue
          this.scanLimit = { path, zxid: reader.zxid }
          return false
        }
      } finally {
        yield* io(reader.file, 'close')
      }
    } catch (error) {
      logger.warn(`Cannot compare the history in ${path} with that of other members`, { error })
      return false
    }
  }
}
