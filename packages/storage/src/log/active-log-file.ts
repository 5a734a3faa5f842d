// The log file that entries are appended to. They wait in memory until a sync writes them. Only one write is in progress at a time,
// so a killed process leaves no gap, and zeros never land on later entries.
//
// A sync is fastest when no file metadata has changed. Two techniques achieve that:
//
// 1. The file grows in large steps (`growthBytes`), by writing one byte at its new end as Apache's server does. Its length
// therefore stays the same for most batches.
// 2. That leaves a hole. A write into a hole makes the next sync allocate blocks, and on some file systems wait for other files.
// So zeros are written ahead of the entries in small chunks. On ext4 with an SSD, appending and syncing 4 KiB took 0.20 ms into a
// hole and 0.14 ms into zeros (64 KiB: 0.28 and 0.21 ms). Chunks of 4 MiB caused pauses of 5 to 10 ms.

import { asError, assert, NO_BYTES, Ring } from '@tskeeper/protocol/basics'
import { ByteWriter, FILE_FORMAT_VERSION, LOG_DBID, LOG_MAGIC, writeFileHeader } from '@tskeeper/protocol/server'
import type { DiskFile, Done } from '../disk/disk.ts'
import { type DiskJob, io, nullOnError, runBlocking } from '../disk/disk-job.ts'
import { LOG_HEADER_SIZE } from './log-cursor.ts'

/**
 * The size of a chunk of zeros; 256 KiB to 1 MiB performed equally. Zeros are not written after a batch that is larger than half
 * a chunk. Such batches use up the zeros so fast that writing them would only double the disk traffic.
 */
const ZERO_CHUNK_BYTES = 512 * 1024

/** When fewer zeros than this are left ahead of the entries, more are written. */
const ZEROS_AHEAD_MIN_BYTES = 64 * 1024

/** The largest batch for `writeDurably`. Larger batches gain more from overlapping syncs than from saving a call. */
const DURABLE_WRITE_BYTES_MAX = 16 * 1024

/** How close to the end of the file the entries may come before it is grown. */
const GROWTH_MARGIN_BYTES = 4096

/** The number of samples that `isOverwritten` compares, and their length, which covers a digest and an entry's trailer. */
const SAMPLES_MAX = 16
const SAMPLE_BYTES = 16

/** The size of the largest buffer that is kept for reuse. */
const RETAINED_BYTES_MAX = 4 * 1024 * 1024
/** The most write buffers kept for reuse: enough for two syncs and the entries that arrive meanwhile. */
const SPARES_MAX = 3

export interface ActiveLogFileDeps {
  readonly firstZxid: number
  readonly create: () => DiskJob<DiskFile>
  readonly run: (job: DiskJob, done: Done<void>) => void
  readonly mayBlock: () => boolean
  readonly wasLastSyncQuick: () => boolean
  /** Called whenever a disk call completes. Returns an error if the log has failed; no further disk call may then begin. */
  readonly answered: () => Error | null
  /** Reusable write buffers, shared by all files of a log. Under load a file lasts only seconds, and new buffers cost page faults. */
  readonly spares: PendingWrite[]
  readonly isSyncForced: boolean
  /** The preallocation step. 0 or less disables preallocation. */
  readonly growthBytes: number
  /** A random number from 0 to 1 that shortens the first chunk of zero padding: see `pad`. */
  readonly draw: number
}

interface Padding {
  readonly length: number
  readonly position: number
}

export class ActiveLogFile {
  readonly firstZxid: number
  /** Whether the file has its final name, which it gets once its entries and all earlier ones are durable. */
  isNamed = false
  /** Null until the first write. */
  file: DiskFile | null = null
  /** Everything before this offset is in the file. */
  writtenTo = 0

  private readonly deps: ActiveLogFileDeps
  /** The offset of the next entry. */
  private position: number = LOG_HEADER_SIZE
  /** Everything before this offset is durable, or with `forceSync=no`, written. */
  private syncedTo: number = LOG_HEADER_SIZE
  /** The length to preallocate. A batch larger than one step may extend the file beyond it. */
  private size: number = LOG_HEADER_SIZE
  private grownTo = 0
  /** The range [writtenTo, zeroedTo) is filled with zeros. The rest of the file is a hole. */
  private zeroedTo = 0
  /** Whether padding was written after the last batch. The padding is known to be durable only after the next sync of the whole file. */
  private isJustPadded = false
  /** The entries that no sync covers yet. */
  private gathering: PendingWrite | null = null
  /** The queued writes. The first is in progress. A failed write stays in the queue, which blocks all later writes. */
  private readonly writes = new Ring<{ readonly write: PendingWrite; readonly done: Done<void> }>()
  /**
   * The trailing bytes of some writes, which `isOverwritten` compares with the file: the last write before the previous check, and the
   * first writes after that check.
   */
  private readonly samples = new Uint8Array(SAMPLES_MAX * SAMPLE_BYTES)
  private readonly sampleEnds: number[] = []

  constructor(deps: ActiveLogFileDeps) {
    this.deps = deps
    this.firstZxid = deps.firstZxid
    this.nextWrite().add(logHeader(), true)
  }

  /** Whether the file's content and name would survive a power failure. */
  get isDurable(): boolean {
    return this.isNamed && this.syncedTo === this.position
  }

  get hasDurableEntries(): boolean {
    return this.syncedTo > LOG_HEADER_SIZE
  }

  /** The file's length including preallocation, which is what the size limits count. */
  get length(): number {
    return Math.max(this.size, this.position)
  }

  get opened(): DiskFile {
    assert(this.file !== null, 'the first write of a log must have created its file')
    return this.file
  }

  append(bytes: Uint8Array, isLent: boolean): void {
    const step = this.deps.growthBytes
    if (step > 0 && this.position + GROWTH_MARGIN_BYTES >= this.size)
      this.size = this.position > this.size ? Math.floor((this.position + step) / step) * step : this.size + step
    this.nextWrite().add(bytes, isLent)
    this.position += bytes.length
  }

  borrows(buffer: ArrayBufferLike): boolean {
    for (let index = 0; index < this.writes.size; index++) if (this.writes.at(index).write.borrows(buffer)) return true
    return this.gathering?.borrows(buffer) === true
  }

  private nextWrite(): PendingWrite {
    this.gathering ??= this.deps.spares.pop() ?? new PendingWrite()
    return this.gathering
  }

  /** Makes the appended entries durable. `done` gets each failure, or one success. */
  sync(done: Done<void>): void {
    const write = this.nextWrite()
    this.writes.push({ write, done })
    this.gathering = null
    // A batch that has to wait never uses `writeDurably`, because the disk may just have become slow.
    if (this.writes.size === 1 && !this.writeDurably(write, done)) this.writeNext()
  }

  /** Writes and syncs the first queued batch. Uses callbacks instead of a `DiskJob`, because this is a hot path. */
  private writeNext(): void {
    if (this.writes.size === 0) return
    const { write, done } = this.writes.at(0)
    if (this.file === null) return this.deps.run(this.create(), (error) => (error === null ? this.writeNext() : done(error)))
    let remaining = 2
    const ended: Done<void> = (error) => {
      if (error !== null || --remaining === 0) done(error)
    }
    const padded: Done<void> = (error) => {
      if (error !== null) return done(error)
      this.finishWrite(write)
      ended(null)
    }
    this.write(write.bytes, write.length, this.writtenTo, (error) => {
      if (error !== null) return done(error)
      const padding = this.pad(this.written(write))
      // Sync concurrently with the padding write, so that the padding adds no delay on a slow disk.
      this.syncWritten(ended)
      if (padding === null) padded(null)
      else this.write(ZEROS, padding.length, padding.position, padded)
    })
  }

  /**
   * Writes and syncs a small batch in one trip through the thread pool instead of two, or returns false. The next write cannot overlap
   * such a sync, so the disk must be fast.
   */
  private writeDurably(write: PendingWrite, done: Done<void>): boolean {
    const { deps, writtenTo } = this
    const { bytes, length } = write
    if (length === 0 || length > DURABLE_WRITE_BYTES_MAX || !deps.isSyncForced || !deps.wasLastSyncQuick()) return false
    if (deps.mayBlock() || !this.isAllWrittenDurable() || this.needsPadding(writtenTo + length, length)) return false
    const synced: Done<void> = (error) => {
      const failure = deps.answered() ?? error
      if (failure !== null) return done(failure)
      this.written(write)
      this.syncedTo = this.writtenTo
      this.finishWrite(write)
      done(null)
    }
    return this.opened.writeDurably?.(bytes, 0, length, writtenTo, synced) === true
  }

  /** Whether all earlier writes are durable. `writeDurably` requires that, because it syncs only its own range. */
  private isAllWrittenDurable(): boolean {
    return this.isNamed && this.syncedTo === this.writtenTo && !this.isJustPadded
  }

  private finishWrite(write: PendingWrite): void {
    this.writes.shift()
    if (this.deps.spares.length < SPARES_MAX) this.deps.spares.push(write)
    this.writeNext()
  }

  /** Like `sync`, but blocking. */
  syncNow(): void {
    assert(this.writes.size === 0, 'a blocking write of a log must not overtake an asynchronous one')
    if (this.file === null) runBlocking(this.create())
    const { opened } = this
    const gathering = this.nextWrite()
    if (gathering.length > 0) opened.write(gathering.bytes, 0, gathering.length, this.writtenTo)
    const padding = this.pad(this.written(gathering))
    if (padding !== null) opened.write(ZEROS, 0, padding.length, padding.position)
    if (this.deps.isSyncForced) opened.datasyncNow()
    this.syncedTo = this.writtenTo
  }

  private *create(): DiskJob {
    this.file = yield* this.deps.create()
  }

  private write(bytes: Uint8Array, length: number, position: number, done: Done<void>): void {
    const { opened, deps } = this
    if (length === 0) return done(null)
    try {
      if (!deps.mayBlock()) return opened.writeLater(bytes, 0, length, position, (error) => done(deps.answered() ?? error))
      opened.write(bytes, 0, length, position)
    } catch (error) {
      return done(asError(error))
    }
    done(null)
  }

  /** Records a completed write, clears its buffer and returns its length. */
  private written(write: PendingWrite): number {
    const { bytes, length } = write
    if (length === 0) return 0
    this.writtenTo += length
    // Once all sample slots are full, overwrite the last one, so that the latest write is always sampled.
    const slot = Math.min(this.sampleEnds.length, SAMPLES_MAX - 1)
    this.sampleEnds[slot] = this.writtenTo
    for (let at = 0; at < SAMPLE_BYTES; at++) this.samples[slot * SAMPLE_BYTES + at] = bytes[length - SAMPLE_BYTES + at] ?? 0
    write.clear()
    return length
  }

  private syncWritten(done: Done<void>): void {
    const { writtenTo, deps } = this
    const synced: Done<void> = (error) => {
      if (error === null) this.syncedTo = Math.max(this.syncedTo, writtenTo)
      done(deps.answered() ?? error)
    }
    if (!deps.isSyncForced) return synced(null)
    try {
      this.opened.datasync(synced)
    } catch (error) {
      done(asError(error))
    }
  }

  /** Whether padding must follow a write of `length` bytes that ends at `end`. */
  private needsPadding(end: number, length: number): boolean {
    const { size, zeroedTo } = this
    // No preallocated space is left if preallocation is off, or after a batch larger than one step.
    if (length === 0 || size <= Math.max(zeroedTo, end)) return false
    return this.grownTo < size || (zeroedTo - end < ZEROS_AHEAD_MIN_BYTES && length <= ZERO_CHUNK_BYTES / 2)
  }

  /**
   * The byte that grows the file, or else the next chunk of zeros, if needed after a write of `length` bytes. A sync that includes a chunk
   * takes several times longer than usual. All members log the same bytes, so they would all have their slow syncs at once. The first chunk
   * has a random size to prevent that.
   */
  private pad(length: number): Padding | null {
    const { size, writtenTo, zeroedTo } = this
    this.isJustPadded = this.needsPadding(writtenTo, length)
    if (!this.isJustPadded) return null
    if (this.grownTo < size) {
      this.grownTo = size
      return { length: 1, position: size - 1 }
    }
    const from = Math.max(zeroedTo, writtenTo)
    const cut = zeroedTo === 0 ? Math.floor(this.deps.draw * (ZERO_CHUNK_BYTES - 2 * ZEROS_AHEAD_MIN_BYTES)) : 0
    this.zeroedTo = Math.min(from + ZERO_CHUNK_BYTES - cut, size)
    return { length: this.zeroedTo - from, position: from }
  }

  /**
   * Whether recent entries are gone from the file. `cp` puts an older copy into the same inode, and with preallocation it has the same
   * length, so only the content shows that.
   */
  *isOverwritten(): DiskJob<boolean> {
    const samples = this.samples.slice()
    const ends = [...this.sampleEnds]
    const found = new Uint8Array(SAMPLE_BYTES)
    for (const [slot, end] of ends.entries()) {
      const count = yield* nullOnError(io(this.opened, 'read', found, 0, SAMPLE_BYTES, end - SAMPLE_BYTES))
      // Ignore a read error here: the full content check reports it.
      if (count === null) break
      if (count < SAMPLE_BYTES || found.some((byte, at) => byte !== samples[slot * SAMPLE_BYTES + at])) return true
    }
    const checkedCount = this.sampleEnds.filter((end) => end < (ends.at(-1) ?? 0)).length
    this.samples.copyWithin(0, checkedCount * SAMPLE_BYTES)
    this.sampleEnds.splice(0, checkedCount)
    return false
  }
}

/** One write, of `bytes[0, length)`. A single batch added with `isLent` is written from the caller's buffer, without a copy. */
export class PendingWrite {
  bytes: Uint8Array = NO_BYTES
  length = 0
  private copy = new ByteWriter()

  borrows(buffer: ArrayBufferLike): boolean {
    return this.length > 0 && this.copy.position === 0 && this.bytes.buffer === buffer
  }

  add(bytes: Uint8Array, isLent: boolean): void {
    const { copy } = this
    if (isLent && this.length === 0) this.bytes = bytes
    else {
      if (copy.position === 0) copy.writeBytes(this.bytes)
      copy.writeBytes(bytes)
      this.bytes = copy.bytes
    }
    this.length += bytes.length
  }

  clear(): void {
    this.bytes = NO_BYTES
    this.length = 0
    if (this.copy.bytes.length > RETAINED_BYTES_MAX) this.copy = new ByteWriter()
    else this.copy.reset()
  }
}

const ZEROS = new Uint8Array(ZERO_CHUNK_BYTES)

function logHeader(): Uint8Array {
  const header = new ByteWriter(LOG_HEADER_SIZE)
  writeFileHeader(header, { magic: LOG_MAGIC, version: FILE_FORMAT_VERSION, dbid: LOG_DBID })
  return header.toBytes()
}
