// The log file that entries are appended to.
//
// A sync is fastest when no file metadata has changed. Two techniques achieve that:
//
// 1. The file grows in large steps (`growthBytes`), by writing one byte at its new end as Apache's server does. Its length
// therefore stays the same for most batches.
// 2. That leaves a hole. A write into a hole makes the next sync allocate blocks, and on some file systems wait for other files.
// So zeros are written ahead of the entries in small chunks. On ext4 with an SSD, appending and syncing 4 KiB took 0.20 ms into a
// hole and 0.14 ms into zeros (64 KiB: 0.28 and 0.21 ms). Chunks of 4 MiB caused pauses of 5 to 10 ms.

import { assert } from '@tskeeper/protocol/basics'
import { ByteWriter, FILE_FORMAT_VERSION, LOG_DBID, LOG_MAGIC, writeFileHeader } from '@tskeeper/protocol/server'
import { type Disk, DiskError, type DiskFile } from '../disk/disk.ts'
import { LOG_HEADER_SIZE } from './log-cursor.ts'

/**
 * The size of a chunk of zeros; 256 KiB to 1 MiB performed equally. Zeros are not written after a batch that is larger than half
 * a chunk. Such batches use up the zeros so fast that writing them would only double the disk traffic.
 */
const ZERO_CHUNK_BYTES = 512 * 1024

/** When fewer zeros than this are left ahead of the entries, more are written. */
const ZEROS_AHEAD_MIN_BYTES = 64 * 1024

/** How close to the end of the file the entries may come before it is grown. */
const GROWTH_MARGIN_BYTES = 4096

/** The number of places that `isOverwritten` compares, and their length, which covers a digest and an entry's trailer. */
const SAMPLES_MAX = 16
const SAMPLE_BYTES = 16

export class OpenLog {
  /**
   * The file's final name, which it gets once its entries and all earlier ones are durable. Null after the rename, or if the file
   * is discarded.
   */
  nameDue: string | null = null

  private readonly file: DiskFile
  /** The offset of the next entry. */
  private position: number = LOG_HEADER_SIZE
  /** Everything before this offset is durable. */
  private syncedTo: number = LOG_HEADER_SIZE
  /** The preallocation step. 0 or less disables preallocation. */
  private readonly growthBytes: number
  /** The preallocated length. A batch larger than one step may extend the file beyond it. */
  private size: number = LOG_HEADER_SIZE
  /** The range [position, zeroedTo) is filled with zeros. The rest of the file is a hole. */
  private zeroedTo: number = LOG_HEADER_SIZE
  /** The size of the first chunk of zeros. */
  private readonly firstZeroBytes: number

  /** The last bytes of the batch before the last call of `isOverwritten`, and of the first batches since. */
  private readonly samples = new Uint8Array(SAMPLES_MAX * SAMPLE_BYTES)
  private readonly sampleEnds: number[] = []

  /** Creates the file and writes its header. `draw` is a random number from 0 to 1 that shortens the first chunk of zeros. */
  constructor(disk: Disk, path: string, growthBytes: number, draw: number) {
    this.growthBytes = growthBytes
    this.firstZeroBytes = ZERO_CHUNK_BYTES - Math.floor(draw * (ZERO_CHUNK_BYTES - 2 * ZEROS_AHEAD_MIN_BYTES))
    this.file = disk.open(path, 'create')
    try {
      this.file.write(logHeader(), 0, LOG_HEADER_SIZE, 0)
    } catch (error) {
      this.file.close()
      throw error
    }
  }

  get path(): string {
    return this.file.path
  }

  /** Whether the file's content and name would survive a power failure. */
  get isDurable(): boolean {
    return this.nameDue === null && this.syncedTo === this.position
  }

  get hasDurableEntries(): boolean {
    return this.syncedTo > LOG_HEADER_SIZE
  }

  /** The file's length including preallocation, which is what the size limits count. */
  get length(): number {
    return Math.max(this.size, this.position)
  }

  /** Appends `bytes[0, length)`. */
  append(bytes: Uint8Array, length: number): void {
    this.grow()
    this.file.write(bytes, 0, length, this.position)
    this.position += length
    this.writeZerosAhead(length)
    // The last slot always has the latest batch.
    const slot = Math.min(this.sampleEnds.length, SAMPLES_MAX - 1)
    this.sampleEnds[slot] = this.position
    for (let at = 0; at < SAMPLE_BYTES; at++) this.samples[slot * SAMPLE_BYTES + at] = bytes[length - SAMPLE_BYTES + at] ?? 0
  }

  /**
   * Whether recent entries are gone from the file. `cp` puts an older copy into the same inode, and with preallocation it has the same
   * length, so only the content shows that.
   */
  isOverwritten(): boolean {
    const { samples, sampleEnds } = this
    const found = new Uint8Array(SAMPLE_BYTES)
    const differs = (end: number, slot: number): boolean =>
      this.file.read(found, 0, SAMPLE_BYTES, end - SAMPLE_BYTES) < SAMPLE_BYTES ||
      found.some((byte, at) => byte !== samples[slot * SAMPLE_BYTES + at])
    try {
      if (sampleEnds.some(differs)) return true
    } catch (error) {
      // The check of all content reports a disk that cannot read.
      if (!(error instanceof DiskError)) throw error
    }
    const latest = Math.max(sampleEnds.length - 1, 0)
    samples.copyWithin(0, latest * SAMPLE_BYTES)
    sampleEnds.splice(0, latest)
    return false
  }

  /**
   * Writes the next chunk of zeros, if needed, after a batch of `length` bytes. A sync that includes a chunk takes several times
   * longer than usual. All members log the same bytes, so they would all have their slow syncs at once. The first chunk has a
   * random size to prevent that.
   */
  private writeZerosAhead(length: number): void {
    if (this.zeroedTo - this.position >= ZEROS_AHEAD_MIN_BYTES || length > ZERO_CHUNK_BYTES / 2) return
    const from = Math.max(this.zeroedTo, this.position)
    const isFirst = this.zeroedTo === LOG_HEADER_SIZE
    const to = Math.min(from + (isFirst ? this.firstZeroBytes : ZERO_CHUNK_BYTES), this.size)
    // No preallocated space is left if preallocation is off, or after a batch larger than one step.
    if (to <= from) return
    this.file.write(ZEROS, 0, to - from, from)
    this.zeroedTo = to
  }

  private grow(): void {
    const step = this.growthBytes
    if (step <= 0 || this.position + GROWTH_MARGIN_BYTES < this.size) return
    this.size = this.position > this.size ? Math.floor((this.position + step) / step) * step : this.size + step
    assert(this.size > this.position, 'preallocation must not overwrite an entry')
    this.file.write(ZEROS, 0, 1, this.size - 1)
  }

  /** Makes the appended entries durable without blocking. */
  sync(done: (error: Error | null) => void): void {
    const { position } = this
    this.file.datasync((error) => {
      if (error === null) this.syncedTo = Math.max(this.syncedTo, position)
      assert(this.syncedTo <= this.position, 'the synced offset of a log must not exceed its written offset')
      done(error)
    })
  }

  /** Like `sync`, but blocking. */
  syncNow(): void {
    this.file.datasyncNow()
    this.syncedTo = this.position
  }

  /** Renames the file, which stays open. */
  rename(path: string): void {
    this.file.rename(path)
  }

  close(): void {
    this.file.close()
  }
}

const ZEROS = new Uint8Array(ZERO_CHUNK_BYTES)

function logHeader(): Uint8Array {
  const header = new ByteWriter(LOG_HEADER_SIZE)
  writeFileHeader(header, { magic: LOG_MAGIC, version: FILE_FORMAT_VERSION, dbid: LOG_DBID })
  return header.toBytes()
}
