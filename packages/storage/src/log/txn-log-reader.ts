// Reads all transactions after a zxid from the logs of a directory, in order, and throws if any is missing. Zxids within an epoch
// are consecutive, so a missing file or a corrupt entry shows up as a gap. A torn end with no later entry is checked by
// torn-tail.ts.

import { bareHexText, epochOf, hexText, isSuccessor, type Logger } from '@tskeeper/protocol/basics'
import { DecodeError } from '@tskeeper/protocol/server'
import { type Disk, errorCodeOf } from '../disk/disk.ts'
import { runBlocking } from '../disk/disk-job.ts'
import { LOG_PREFIX, listStoredFiles, type StoredFile } from '../disk/file-names.ts'
import { CORRUPTION_REMEDY, CorruptLogError, LogGapError } from './corrupt-log-error.ts'
import type { EpochGapDetector } from './epoch-gaps.ts'
import { LOG_HEADER_SIZE, LogBuffer, LogCursor } from './log-cursor.ts'
import { readLogBlocking, throwIfCorruptLog } from './read-log.ts'
import type { LogEnding } from './torn-tail.ts'

/** Receives one entry. `bytes[start, end)` holds its header, record and digest, and is valid only during the call. */
export type OnLogEntry = (bytes: Uint8Array, start: number, end: number, zxid: number) => void

export interface ReadLogsOptions {
  readonly disk: Disk
  readonly directory: string
  readonly logger: Logger
  /** Entries up to this zxid are skipped, because the snapshot contains them. */
  readonly afterZxid: number
  /** The last zxid to read. By default all entries are read. */
  readonly untilZxid?: number
  /** The maximum expected entry size in bytes. A longer entry is accepted only if it is intact. */
  readonly entryLengthMax: number
  /** Accept any zxid as the first entry. Used when the operator allows a start from logs without a snapshot. */
  readonly isStartTrusted: boolean
  /** Detects gaps between epochs. If omitted, only gaps within an epoch are detected. */
  readonly epochGaps?: EpochGapDetector
  /**
   * A zxid that the logs are known to have reached, so a torn write cannot explain an earlier end. The caller must check that the result's
   * `lastZxid` reaches it.
   */
  readonly floor?: number
  /** Called for each file that was read to its end, with its last zxid. */
  readonly onFile?: (path: string, lastZxid: number) => void
}

export interface ReadLogsResult {
  /** Highest zxid that was given to the callback; `afterZxid` if there was none. */
  readonly lastZxid: number
  readonly entryCount: number
  /** The number of entries that were skipped as duplicates. */
  readonly repeatedCount: number
}

/** Calls `onEntry` for each entry after `afterZxid`. Throws `CorruptLogError` if a transaction is corrupt or missing. */
export function readTxnLogs(options: ReadLogsOptions, onEntry: OnLogEntry): ReadLogsResult {
  return new TxnLogScan(options, onEntry).run()
}

/** The files that hold the entries after `zxid`, ascending: the last one that begins at or before it, and all later ones. */
export function selectLogFiles(files: readonly StoredFile[], zxid: number): StoredFile[] {
  let firstZxid = -1
  for (const file of files) if (file.zxid <= zxid) firstZxid = file.zxid
  return files.filter((file) => file.zxid >= firstZxid)
}

/**
 * Finds the logs that are cut off inside or before an entry, without padding, as after an interrupted copy. Reads only the last log of each
 * epoch, because truncating any other log leaves a detectable zxid gap.
 */
export function findTruncatedLogs(disk: Disk, files: readonly StoredFile[]): string[] {
  return files.flatMap(({ path, zxid }, index) => {
    const next = files[index + 1]
    if (next !== undefined && epochOf(next.zxid) === epochOf(zxid)) return []
    try {
      if (disk.size(path) <= LOG_HEADER_SIZE) return next === undefined ? path : []
      const isTruncated = readLogBlocking({ disk, path }, (cursor) => {
        while (cursor.next()) {
          // Skip all entries: only how the file ends matters.
        }
        const { ending, fileSize } = cursor
        // The log is not truncated if the next log continues it, or if it has grown because a running server is appending the entry.
        const isComplete = next?.zxid === cursor.zxid + 1 || disk.size(path) > fileSize
        return ending?.kind === 'torn' && ending.stoppedAt >= fileSize && !isComplete
      })
      return throwIfCorruptLog(isTruncated) ? path : []
    } catch (error) {
      // Skip corrupt and purged logs here, because the replay reports them.
      if (error instanceof CorruptLogError || errorCodeOf(error) === 'ENOENT') return []
      throw error
    }
  })
}

interface UnjudgedEnd {
  readonly path: string
  readonly ending: LogEnding
}

export class TxnLogScan {
  private readonly options: ReadLogsOptions
  private readonly onEntry: OnLogEntry
  private readonly buffer = new LogBuffer()
  private lastZxid: number
  private entryCount = 0
  private repeatedCount = 0
  /** The file endings seen since the last accepted entry. If a gap follows, a torn ending is the likely cause. */
  private ends: UnjudgedEnd[] = []

  constructor(options: ReadLogsOptions, onEntry: OnLogEntry) {
    this.options = options
    this.onEntry = onEntry
    this.lastZxid = options.afterZxid
  }

  run(): ReadLogsResult {
    const { disk, directory, afterZxid, floor = 0 } = this.options
    const files = selectLogFiles(listStoredFiles(disk, directory, LOG_PREFIX), afterZxid + 1)
    for (const [i, file] of files.entries()) {
      if (i === files.length - 1 && this.removeIfEmpty(file)) continue
      if (!this.readFile(file)) break
    }
    for (const end of this.ends) this.judge(end, floor)
    if (this.repeatedCount > 0) this.options.logger.warn(`Skipped ${this.repeatedCount} log entries with duplicate zxids`)
    return { lastZxid: this.lastZxid, entryCount: this.entryCount, repeatedCount: this.repeatedCount }
  }

  /** Removes the last file if it is empty, as after a crash between its creation and its first write. */
  private removeIfEmpty(file: StoredFile): boolean {
    const { disk, logger } = this.options
    if (disk.size(file.path) > 0) return false
    disk.remove(file.path)
    logger.warn(`Removed the empty transaction log ${file.path}: the server stopped right after creating the file`)
    return true
  }

  /** Reads one log file. Returns false once `untilZxid` is reached; the ends of earlier files then need no check for torn writes. */
  private readFile(file: StoredFile): boolean {
    const { disk, entryLengthMax, untilZxid = Number.POSITIVE_INFINITY } = this.options
    const reader = new LogCursor(disk, file.path, entryLengthMax, this.buffer)
    try {
      while (reader.next()) {
        if (reader.zxid <= untilZxid) this.takeEntry(reader)
        if (reader.zxid >= untilZxid) {
          this.ends = []
          return false
        }
      }
    } finally {
      reader.close()
    }
    this.options.onFile?.(file.path, reader.zxid)
    if (reader.ending !== null) this.ends.push({ path: file.path, ending: reader.ending })
    return true
  }

  private takeEntry(reader: LogCursor): void {
    const zxid = reader.zxid
    if (zxid <= this.lastZxid) {
      if (zxid > this.options.afterZxid) this.repeatedCount++
      return
    }
    if (zxid !== this.lastZxid + 1) {
      const { epochGaps } = this.options
      if (!isSuccessor(this.lastZxid, zxid)) this.checkStart(reader)
      else if (epochGaps !== undefined && runBlocking(epochGaps.between(this.lastZxid, zxid)) === 'gap') throw this.gap(reader)
    }
    if (this.ends.length > 0) this.dismissEnds(zxid)
    this.lastZxid = zxid
    this.entryCount++
    try {
      this.onEntry(reader.buffer.bytes, reader.start, reader.end, zxid)
    } catch (error) {
      throw this.wrapUndecodable(reader, error)
    }
  }

  /**
   * Called when an entry follows in a later file. Within an epoch, consecutive zxids prove that nothing is missing. The first zxid of a new
   * epoch proves nothing, so the endings of the earlier files must then be checked. That check ignores the option `floor`, which keeps
   * rising while an old torn write stays in its file. `epochGaps` knows where those files must end.
   */
  private dismissEnds(zxid: number): void {
    if (epochOf(zxid) !== epochOf(this.lastZxid)) for (const end of this.ends) this.judge(end, 0)
    this.ends = []
  }

  private checkStart(reader: LogCursor): void {
    if (this.entryCount > 0 || !this.options.isStartTrusted) throw this.gap(reader)
    this.options.logger.warn(`The oldest transaction in the logs is ${hexText(reader.zxid)}: earlier transactions are missing`)
  }

  private gap(reader: LogCursor): CorruptLogError {
    const next = bareHexText(reader.zxid)
    const isOneEpoch = epochOf(reader.zxid) === epochOf(this.lastZxid)
    const missing =
      isOneEpoch || isSuccessor(this.lastZxid, reader.zxid)
        ? `the transactions between ${hexText(this.lastZxid)} and 0x${next} are missing`
        : `after ${hexText(this.lastZxid)} comes 0x${next}, which is not the first transaction of its epoch`
    const tear = this.ends.find((end) => end.ending.kind === 'torn')
    if (tear !== undefined) {
      const what = `${tear.ending.reason}, and the log goes on in ${reader.path} with 0x${next}: ${missing}`
      return new CorruptLogError(tear.path, tear.ending.offset, what, CORRUPTION_REMEDY)
    }
    const before = this.entryCount === 0 ? 'the snapshot' : 'the log'
    const what = `${before} ends at ${hexText(this.lastZxid)}, but this entry is 0x${next}: ${missing}`
    return new LogGapError(reader.path, reader.offset, what, 'Restore the missing log file that precedes this one', missing)
  }

  private wrapUndecodable(reader: LogCursor, error: unknown): unknown {
    if (!(error instanceof DecodeError)) return error
    return reader.corrupt(`the transaction ${hexText(reader.zxid)} cannot be decoded: ${error.message}`, { cause: error })
  }

  /**
   * Checks the end of a file when no following entry proves that nothing is missing. Warns about a torn write, and throws for
   * corruption.
   */
  private judge(end: UnjudgedEnd, floor: number): void {
    const { disk, logger, entryLengthMax } = this.options
    const cursor = new LogCursor(disk, end.path, entryLengthMax)
    try {
      const droppedBytes = cursor.judge(end.ending, this.lastZxid)
      const { offset } = end.ending
      if (droppedBytes === 0 && end.ending.kind === 'clean') return
      if (this.lastZxid < floor) {
        const what = `${end.ending.reason}, although later transactions had been synced`
        throw new CorruptLogError(end.path, offset, what, CORRUPTION_REMEDY)
      }
      logger.warn(
        `Cut the torn end of the transaction log ${end.path} at byte ${offset}: ${end.ending.reason}; ` +
          `${droppedBytes} bytes of writes that were never acknowledged are ignored` +
          (end.ending.stoppedAt < cursor.fileSize
            ? ''
            : '. But if the file is an interrupted copy, acknowledged writes are missing'),
        { file: end.path, offset, droppedBytes },
      )
    } finally {
      cursor.close()
    }
  }
}
