// A log file with size-based rotation: a full file becomes `<name>.1`, the previous `<name>.1` becomes `<name>.2`, and the oldest
// is deleted.
//
// Lines are buffered briefly and written asynchronously, because one write for each line would cost more than the audited
// operation. They are not synced, so a crash may lose the last lines. If a write fails, its lines are counted and reported as
// lost, and later lines are tried again.

import { dirname } from 'node:path'
import { type Logger, messageOf } from '@tskeeper/protocol/basics'
import type { Disk, DiskFile } from '@tskeeper/storage/disk/disk'
import { type DiskJob, io, nullOnError, runBlocking } from '@tskeeper/storage/disk/disk-job'
import { DiskQueue } from '@tskeeper/storage/disk/disk-queue'
import type { TimerHandle, Timers } from '../runtime/runtime.ts'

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
  /** The write offset. Null until the file is open and, if it was full, rotated. */
  position: number | null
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
  private readonly queue = new DiskQueue()
  /** The number of lines lost since the last successful write. */
  private lostLineCount = 0
  private isClosed = false
  /** Set while `close` waits for the write in progress. */
  private onClosed: (() => void) | null = null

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
    if (this.writing !== null || this.waiting.length === 0) return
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

  private flush(): void {
    this.writing = this.takeWaiting()
    const written = (): void => {
      this.writing = null
      if (this.onClosed !== null) this.close(this.onClosed)
      else this.scheduleFlush()
    }
    this.queue.run(this.write(this.writing), written, () => this.isClosed)
  }

  private takeWaiting(): Batch {
    const lines = this.waiting
    this.waiting = []
    this.waitingLength = 0
    return { bytes: new TextEncoder().encode(lines.join('')), lineCount: lines.length, position: null }
  }

  private *write(batch: Batch): DiskJob {
    const { bytes } = batch
    try {
      this.file ??= yield* this.open()
      if (batch.position === null) {
        const size = yield* io(this.file, 'size')
        const isFull = size > 0 && size + bytes.length > this.options.lengthMax
        if (isFull) this.file = yield* this.rotate()
        batch.position = isFull ? 0 : size
      }
      yield* io(this.file, 'write', bytes, 0, bytes.length, batch.position)
      this.recover()
    } catch (error) {
      this.lose(batch.lineCount, messageOf(error))
      // Remove the partial output. Reopening the file may fix the problem.
      if (this.file !== null && batch.position !== null) yield* nullOnError(io(this.file, 'truncate', batch.position))
      yield* nullOnError(this.closeFile())
    }
  }

  private *open(): DiskJob<DiskFile> {
    const { disk, path } = this.options
    if (yield* io(disk, 'exists', path)) return yield* io(disk, 'open', path, 'update')
    yield* io(disk, 'makeDirectory', dirname(path))
    // Lines contain password digests, so only the owner may read the first file. After a rotation, the new file copies the
    // permissions of the previous one, which an operator may have changed.
    const previous = `${path}.1`
    return yield* io(
      disk,
      'open',
      path,
      'create',
      (yield* io(disk, 'exists', previous)) ? { like: previous } : { isSecret: true },
    )
  }

  private *closeFile(): DiskJob {
    const { file } = this
    this.file = null
    if (file !== null) yield* io(file, 'close')
  }

  private *rotate(): DiskJob<DiskFile> {
    const { disk, path, fullFilesMax } = this.options
    yield* this.closeFile()
    for (let number = fullFilesMax - 1; number >= 0; number--) {
      const from = number === 0 ? path : `${path}.${number}`
      if (yield* io(disk, 'exists', from)) yield* io(disk, 'rename', from, `${path}.${number + 1}`)
    }
    return yield* this.open()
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

  /**
   * Writes the remaining lines synchronously and closes the file, but only after an opening or a rotation in progress. Then calls `done`.
   */
  close(done: () => void = () => {}): void {
    if (this.isClosed) return done()
    this.onClosed = done
    // Wait for a pending open or rotation, which would otherwise rename or replace the file that this call writes.
    if (this.writing !== null && this.file === null) return
    this.isClosed = true
    this.flushTimer?.cancel()
    // The process may exit before the asynchronous write completes, so repeat it at the same position.
    if (this.writing !== null) runBlocking(this.write(this.writing))
    if (this.waiting.length > 0) runBlocking(this.write(this.takeWaiting()))
    runBlocking(nullOnError(this.closeFile()))
    done()
  }
}
