// A log file with size-based rotation: a full file becomes `<name>.1`, the previous `<name>.1` becomes `<name>.2`, and the oldest
// is deleted.
//
// Lines are buffered briefly and written asynchronously, because one write for each line would cost more than the audited
// operation. They are not synced, so a crash may lose the last lines. If a write fails, its lines are counted and reported as
// lost, and later lines are tried again.

import { dirname } from 'node:path'
import { type Logger, messageOf } from '@tskeeper/protocol/basics'
import type { Disk, DiskFile } from '@tskeeper/storage/disk/disk'
import type { TimerHandle, Timers } from '../../runtime/runtime.ts'

export interface RollingFileOptions {
  /** A missing directory is created. */
  readonly path: string
  /** The file is rotated before a write would make it larger than this many bytes. */
  readonly lengthMax: number
  /** The number of rotated files to keep. */
  readonly fullFilesMax: number
  /** How long lines are buffered before a write. */
  readonly gatheringMs: number
  /** The most characters to buffer for a slow disk. Further lines are dropped. */
  readonly waitingLengthMax: number
  readonly disk: Disk
  readonly timers: Timers
  /** Gets a message when lines start being lost, and when writing recovers. */
  readonly logger: Logger
}

interface Batch {
  readonly bytes: Uint8Array
  readonly lineCount: number
  readonly position: number
}

/** A buffer with this many characters is written without delay. Encoding more at once would stall the server. */
const GATHERED_LENGTH_MAX = 256 * 1024

export class RollingFile {
  /** Why lines are being lost, or null. */
  problem: string | null = null
  private readonly options: RollingFileOptions
  private file: DiskFile | null = null
  private waiting: string[] = []
  private waitingLength = 0
  private flushTimer: TimerHandle | null = null
  /** The write in progress. */
  private writing: Batch | null = null
  private isTouching = false
  /** The number of lines lost since the last successful write. */
  private lostLineCount = 0
  private isClosed = false

  constructor(options: RollingFileOptions) {
    this.options = options
  }

  /** `line` must end with a line break. */
  append(line: string): void {
    if (this.isClosed) return
    if (this.waitingLength + line.length > this.options.waitingLengthMax) {
      this.lose(1, 'the disk is too slow')
      return
    }
    this.waiting.push(line)
    this.waitingLength += line.length
    this.scheduleFlush()
  }

  private scheduleFlush(): void {
    if (this.writing !== null || this.isTouching || this.waiting.length === 0) return
    if (this.waitingLength >= GATHERED_LENGTH_MAX) {
      this.flushTimer?.cancel()
      this.flushTimer = null
      this.flush()
      return
    }
    if (this.flushTimer !== null) return
    this.flushTimer = this.options.timers.after(this.options.gatheringMs, () => {
      this.flushTimer = null
      this.flush()
    })
  }

  /**
   * Opening, measuring and rotating the file are blocking calls. To avoid blocking on a hung disk, first check asynchronously
   * that the file system responds.
   */
  private flush(): void {
    const { disk, path } = this.options
    if (disk.touchLater === undefined) {
      this.writeWaiting()
      return
    }
    this.isTouching = true
    disk.touchLater(path, () => {
      this.isTouching = false
      if (!this.isClosed) this.writeWaiting()
    })
  }

  private writeWaiting(): void {
    const lineCount = this.waiting.length
    const bytes = this.takeWaiting()
    try {
      const file = this.fileFor(bytes.length)
      const batch = { bytes, lineCount, position: file.size() }
      this.writing = batch
      file.writeLater(bytes, 0, bytes.length, batch.position, (error) => this.written(batch, error))
    } catch (error) {
      this.writing = null
      this.fail(lineCount, error)
    }
  }

  private takeWaiting(): Uint8Array {
    const bytes = new TextEncoder().encode(this.waiting.join(''))
    this.waiting = []
    this.waitingLength = 0
    return bytes
  }

  private written(batch: Batch, error: Error | null): void {
    if (this.isClosed) return
    this.writing = null
    if (error === null) this.recover()
    else {
      this.dropPart(batch.position)
      this.fail(batch.lineCount, error)
    }
    this.scheduleFlush()
  }

  /** Truncates the file at `position`, to remove the partial output of a failed write. */
  private dropPart(position: number): void {
    try {
      this.file?.truncate(position)
    } catch {
      // A partial line remains. The loss of lines is reported anyway.
    }
  }

  /** Returns the open file, after rotating it if `length` more bytes do not fit. */
  private fileFor(length: number): DiskFile {
    this.file ??= this.open()
    const size = this.file.size()
    if (size === 0 || size + length <= this.options.lengthMax) return this.file
    this.closeFile()
    this.shift()
    this.file = this.open()
    return this.file
  }

  private open(): DiskFile {
    const { disk, path } = this.options
    disk.makeDirectory(dirname(path))
    if (disk.exists(path)) return disk.open(path, 'update')
    // Lines contain password digests, so only the owner may read the first file. After a rotation, the new file copies the
    // permissions of the previous one, which an operator may have changed.
    const previous = `${path}.1`
    return disk.open(path, 'create', disk.exists(previous) ? { like: previous } : { isSecret: true })
  }

  private closeFile(): void {
    const { file } = this
    this.file = null
    file?.close()
  }

  private shift(): void {
    const { disk, path, fullFilesMax } = this.options
    for (let number = fullFilesMax - 1; number >= 0; number--) {
      const from = number === 0 ? path : `${path}.${number}`
      if (disk.exists(from)) disk.rename(from, `${path}.${number + 1}`)
    }
  }

  private fail(lineCount: number, error: unknown): void {
    this.lose(lineCount, messageOf(error))
    // Reopening the file may fix the problem.
    try {
      this.closeFile()
    } catch {
      // The file is being discarded anyway.
    }
  }

  private lose(lineCount: number, reason: string): void {
    const { logger, path } = this.options
    this.problem = `Lines of ${path} are lost, and the server keeps running: ${reason}`
    if (this.lostLineCount === 0) logger.error(this.problem)
    this.lostLineCount += lineCount
  }

  private recover(): void {
    this.problem = null
    if (this.lostLineCount === 0) return
    this.options.logger.warn(`${this.options.path} is writable again; ${this.lostLineCount} lines were lost`)
    this.lostLineCount = 0
  }

  /** Writes the remaining lines synchronously and closes the file. */
  close(): void {
    if (this.isClosed) return
    this.isClosed = true
    this.flushTimer?.cancel()
    const lineCount = this.waiting.length + (this.writing?.lineCount ?? 0)
    try {
      // The process may exit before the asynchronous write completes, so repeat it at the same position.
      if (this.writing !== null) this.file?.write(this.writing.bytes, 0, this.writing.bytes.length, this.writing.position)
      const bytes = this.takeWaiting()
      if (bytes.length > 0) {
        const file = this.fileFor(bytes.length)
        file.write(bytes, 0, bytes.length, file.size())
      }
      this.closeFile()
    } catch (error) {
      this.fail(lineCount, error)
    }
  }
}
