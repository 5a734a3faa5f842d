// Follows the log that this server is writing, like `tail -f`. `load` reads from the disk, and `advance` moves through what it has read.

import type { Disk } from '../disk/disk.ts'
import { type DiskJob, io, runNonBlocking } from '../disk/disk-job.ts'
import { LOG_PREFIX, listStoredFilesJob, type StoredFile } from '../disk/file-names.ts'
import { ANY_ENTRY_LENGTH, LogCursor } from './log-cursor.ts'
import type { TxnLog } from './txn-log.ts'
import { selectLogFiles } from './txn-log-reader.ts'

/** The largest read. A read takes several event loop turns, and must fetch more than a busy leader commits meanwhile. */
const READ_BYTES_MAX = 4 << 20
const READ_BYTES_MIN = 64 << 10

export interface LogTailOptions {
  readonly disk: Disk
  readonly directory: string
  readonly log: Pick<TxnLog, 'readableBytes'>
  readonly entryLengthMax?: number
}

export class LogTail {
  /** The current entry. Null if `load` must find it. */
  entry: LogCursor | null = null
  private readonly options: LogTailOptions
  private readonly fromZxid: number
  /** The current file (null before the first), and the zxid in its name. */
  private cursor: LogCursor | null = null
  private fileZxid = -1
  private laterFiles: StoredFile[] = []

  /** Starts at the beginning of the file that contains the entry after `zxid`, so earlier entries are delivered, too. */
  constructor(options: LogTailOptions, zxid: number) {
    this.options = options
    this.fromZxid = zxid + 1
  }

  /** Moves `entry` to the next buffered entry, or sets it to null. Throws if the log is corrupt. */
  advance(): void {
    const { cursor } = this
    this.entry = cursor?.isLoaded === true && cursor.next() ? cursor : null
  }

  /** Returns `entry`, which stays null only if the log has no new one. */
  *load(): DiskJob<LogCursor | null> {
    const { disk, directory, entryLengthMax = ANY_ENTRY_LENGTH } = this.options
    while (this.entry === null && !(yield* this.readOn())) {
      if (this.laterFiles.length === 0) {
        const files = yield* listStoredFilesJob(disk, directory, LOG_PREFIX)
        this.laterFiles = selectLogFiles(files, this.fromZxid).filter(({ zxid }) => zxid > this.fileZxid)
        // Read the current file once more, because it may have grown before the next log file appeared under its final name.
        if (yield* this.readOn()) break
      }
      const next = this.laterFiles.shift()
      if (next === undefined) break
      this.close()
      this.cursor = yield* LogCursor.open(disk, next.path, entryLengthMax)
      this.fileZxid = next.zxid
    }
    return this.entry
  }

  private *readOn(): DiskJob<boolean> {
    const { cursor } = this
    if (cursor === null) return false
    cursor.seek(cursor.nextOffset, this.options.log.readableBytes(this.fileZxid) ?? (yield* io(cursor.file, 'size')))
    yield* cursor.load(Math.min(READ_BYTES_MIN + 4 * cursor.nextOffset, READ_BYTES_MAX))
    this.advance()
    return this.entry !== null
  }

  /** Closes the current file. Must not be called during `load`. */
  close(): void {
    if (this.cursor !== null) runNonBlocking(io(this.cursor.file, 'close'), () => {})
    this.cursor = null
  }
}
