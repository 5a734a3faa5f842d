// Writes a snapshot in slices between requests. A slice serializes a few hundred nodes into a buffer, so its duration does
// not depend on the tree's size. The file is synced as it grows, so that log syncs never wait behind a large backlog. It gets its
// final name only when it is fully durable, so a crash never leaves a partial snapshot.

import { assert, type SnapshotSource } from '@tskeeper/core'
import { asError, type Clock, hexText, type Logger } from '@tskeeper/protocol/basics'
import {
  adler32OfView,
  ByteWriter,
  FILE_FORMAT_VERSION,
  SNAPSHOT_DBID,
  SNAPSHOT_MAGIC,
  writeAcl,
  writeFileHeader,
  writeVector,
} from '@tskeeper/protocol/server'
import { type Disk, type DiskFile, type Done, errorCodeOf } from '../disk/disk.ts'
import { type DiskJob, io, nullOnError, runBlocking, runNonBlocking } from '../disk/disk-job.ts'
import { DiskQueue, uninterruptible } from '../disk/disk-queue.ts'
import { unfinishedFileName } from '../disk/file-names.ts'
import { createSnapshotEncoder, type SnapshotEncoder } from './snapshot-encoder.ts'
import { type SnapshotFormat, snapshotName } from './snapshot-format.ts'
import { requireFreeSpace } from './snapshot-space.ts'

/**
 * The size of a slice, which takes 0.1 to 0.5 ms. With 256 KiB, the 99th percentile of create latency during a snapshot was 25 %
 * higher.
 */
const SLICE_BYTES = 64 * 1024
/**
 * The slice size of urgent snapshots. Slices alternate with TLS handshakes of milliseconds each, so small slices would miss `initLimit`.
 */
const URGENT_SLICE_BYTES = 1 << 20
/** A sync starts after this many bytes. Larger syncs delay concurrent log syncs, by 5 ms for 8 MiB. */
const SYNC_EVERY_BYTES = 1 << 20
/** Replaces `SYNC_EVERY_BYTES` while the server serves no writes. */
const URGENT_SYNC_EVERY_BYTES = 16 << 20
/** The writer pauses when it is this many syncs ahead of the one in progress. */
const SYNCS_AHEAD_MAX = 2
/** The writer pauses when this many bytes are buffered behind the write in progress. */
const UNWRITTEN_BYTES_MAX = 2 << 20

export interface SnapshotWriterOptions {
  readonly disk: Disk
  /** The `version-2` directory of the snapshots. */
  readonly directory: string
  readonly source: SnapshotSource
  /** The bytes that each step takes from `source`; by default 64 KiB, or 1 MiB if it is urgent. */
  readonly sliceBytes?: number | undefined
  /** The snapshot must be written within `initLimit`, so it does not yield to requests or the log's syncs. */
  readonly isUrgent?: boolean
  /** If true, the snapshot fails instead of using the disk space reserved for the transaction log. */
  readonly keepsReserve?: boolean
  readonly format: SnapshotFormat
  /** `zookeeper.digest.enabled`: write the section with the tree digest. */
  readonly isDigestWritten: boolean
  /** `zookeeper.serializeLastProcessedZxid.enabled`: write the section with the last zxid, like Apache's 3.9. */
  readonly isLastZxidWritten: boolean
  readonly clock: Clock
  readonly logger: Logger
  /** Durably gives the complete, synced file its final name. The default is a rename followed by a directory sync. */
  readonly publish?: PublishSnapshot
  /** Like `publish`, but as a `DiskJob`. Used instead of `publish`. */
  readonly publishing?: (unfinishedPath: string, name: string) => DiskJob
  /** Runs before the file is created, and may fail the snapshot. */
  readonly check?: DiskJob | undefined
  /** Waits for the transaction log. The complete snapshot gets its final name only after `done` is called. */
  readonly awaitLog?: (done: Done) => void
  /** The queue for disk calls. Writers of one directory must share a queue, because they may use the same temporary name. */
  readonly queue?: DiskQueue
}

export type PublishSnapshot = (unfinishedPath: string, name: string) => void

/**
 * Writes a whole snapshot, blocking, and returns its path. For small trees, and for times when no client is served. Throws on
 * failure.
 */
export function writeSnapshotNow(options: SnapshotWriterOptions): string {
  return new SnapshotWriter(options, () => {}).writeAll()
}

/** Writes the sessions and ACL lists, which precede the nodes both in a snapshot file and in a leader's stream. */
export function writeSessionsAndAcls(out: ByteWriter, source: SnapshotSource): void {
  out.writeInt(source.sessions.length)
  for (const session of source.sessions) {
    out.writeLong(session.id)
    out.writeInt(session.timeoutMs)
  }
  out.writeInt(source.aclLists.length)
  for (const list of source.aclLists) {
    out.writeNumber(list.id)
    writeVector(out, list.acl, writeAcl)
  }
}

export class SnapshotWriter {
  /** The final path of the snapshot. */
  readonly path: string
  private readonly options: SnapshotWriterOptions
  private readonly done: (error: Error | null) => void
  private unfinishedPath: string
  private readonly name: string
  private readonly out = new ByteWriter(SLICE_BYTES + (SLICE_BYTES >> 2))
  private readonly encoder: SnapshotEncoder
  private readonly startMs: number
  private readonly queue: DiskQueue
  private file: DiskFile | null = null
  /** Slices gather in one buffer while the other is being written. */
  private unwritten = new ByteWriter(SLICE_BYTES)
  private spare = new ByteWriter(SLICE_BYTES)
  private isWriting = false
  private readonly syncEveryBytes: number
  private position = 0
  /** The file position up to which the disk is known to have space. */
  private spaceTo = 0
  /** Adler-32 of the content before `out`. */
  private sum = 1
  /** The number of bytes of `out` that `sum` includes. */
  private summedTo = 0
  private isBegun = false
  private state: 'writing' | 'finishing' | 'failing' | 'ended' = 'writing'
  private isSyncing = false
  /** The file position when the last sync began. */
  private syncedTo = 0

  /**
   * `done` is called once: with null when the snapshot is durable under its final name,
   * or with an error after the unfinished file was removed.
   */
  constructor(options: SnapshotWriterOptions, done: (error: Error | null) => void) {
    this.options = options
    this.done = done
    this.syncEveryBytes = options.isUrgent === true ? URGENT_SYNC_EVERY_BYTES : SYNC_EVERY_BYTES
    this.name = snapshotName(options.source.zxid, options.format)
    this.path = `${options.directory}/${this.name}`
    this.unfinishedPath = `${options.directory}/${unfinishedFileName(this.name)}`
    this.encoder = createSnapshotEncoder(options.format)
    this.startMs = options.clock.monotonicMs()
    this.queue = options.queue ?? new DiskQueue()
    options.logger.info(`Snapshotting: ${hexText(options.source.zxid)} to ${this.path}`)
  }

  /** True while the writer must wait for the disk or the tree. `step` does nothing then; retry in a few milliseconds. */
  get isWaiting(): boolean {
    if (this.state !== 'writing') return false
    return (
      this.options.source.isHalted === true ||
      this.unwritten.position >= UNWRITTEN_BYTES_MAX ||
      (this.isSyncing && this.position - this.syncedTo >= SYNCS_AHEAD_MAX * this.syncEveryBytes)
    )
  }

  /** Writes the next slice. False when there is none left; `done` follows when the file is durable. */
  step(): boolean {
    if (this.state !== 'writing') return false
    if (this.isWaiting) return true
    try {
      if (this.writeSlice()) this.state = 'finishing'
    } catch (error) {
      this.fail(error)
    }
    this.advance()
    return this.state === 'writing'
  }

  /** Writes the whole snapshot, blocking, and returns its path. Throws on failure. */
  writeAll(): string {
    assert(!this.isBegun, 'a snapshot must be written only once')
    // Use a different temporary name, because a cancelled writer may still be creating its file.
    this.unfinishedPath += '.now'
    try {
      while (!this.writeSlice()) runBlocking(this.flush())
      runBlocking(this.flush())
      this.file?.datasyncNow()
      this.syncedTo = this.position
      this.state = 'finishing'
      runBlocking(this.publish())
      return this.path
    } catch (error) {
      this.cancel()
      throw error
    }
  }

  /**
   * Stops without calling `done`. Removes the unfinished file synchronously, so that a rename in progress cannot publish the snapshot while
   * the caller is changing the directory.
   */
  cancel(): void {
    if (this.state === 'ended') return
    this.state = 'ended'
    this.options.source.cancel()
    runBlocking(this.discard())
  }

  private get isActive(): boolean {
    return this.state === 'writing' || this.state === 'finishing'
  }

  /** Returns true after the last slice. */
  private writeSlice(): boolean {
    const { source } = this.options
    const out = this.out
    out.reset()
    this.summedTo = 0
    if (!this.isBegun) this.writeStart()
    const isLast = source.writeNodes(
      out,
      this.options.sliceBytes ?? (this.options.isUrgent === true ? URGENT_SLICE_BYTES : SLICE_BYTES),
    )
    if (isLast) this.writeEnd()
    this.sumOut()
    this.unwritten.writeBytes(this.encoder.encode(out.bytes, out.position))
    if (isLast) this.unwritten.writeBytes(this.encoder.end())
    return isLast
  }

  private writeStart(): void {
    const { source } = this.options
    const out = this.out
    this.unwritten.writeBytes(this.encoder.begin())
    writeFileHeader(out, { magic: SNAPSHOT_MAGIC, version: FILE_FORMAT_VERSION, dbid: SNAPSHOT_DBID })
    writeSessionsAndAcls(out, source)
    this.isBegun = true
  }

  private writeEnd(): void {
    const { source, isDigestWritten, isLastZxidWritten } = this.options
    const out = this.out
    out.writeString('/')
    this.writeSeal()
    const digest = source.digestNow()
    if (isDigestWritten) {
      out.writeNumber(digest.zxid)
      out.writeInt(digest.version)
      out.writeLong(BigInt.asIntN(64, digest.digest))
      this.writeSeal()
    }
    if (isLastZxidWritten) {
      out.writeNumber(Math.max(digest.zxid, source.zxid))
      this.writeSeal()
    }
  }

  private writeSeal(): void {
    this.sumOut()
    this.out.writeNumber(this.sum)
    this.out.writeString('/')
  }

  private sumOut(): void {
    this.sum = adler32OfView(this.out.view, this.summedTo, this.out.position, this.sum)
    this.summedTo = this.out.position
  }

  /** Begins the file calls that are due. One write and one sync may be in progress. */
  private advance(): void {
    if (!this.isActive || this.isWriting) return
    const isWritten = this.state === 'finishing' && this.unwritten.position === 0
    if (!this.isSyncing && this.position - this.syncedTo >= (isWritten ? 1 : this.syncEveryBytes)) this.beginSync()
    if (this.unwritten.position > 0) {
      this.isWriting = true
      this.run(this.flush(), () => {
        this.isWriting = false
        this.advance()
      })
    } else if (isWritten && !this.isSyncing) {
      const { awaitLog = (done) => done(null) } = this.options
      awaitLog(this.ifActive(() => this.run(this.publish(), () => this.end(null))))
    }
  }

  private run(job: DiskJob, next: () => void): void {
    this.queue.run(uninterruptible(job), this.ifActive(next), () => !this.isActive)
  }

  private ifActive(next: () => void): Done {
    return (error) => {
      if (error !== null) this.fail(error)
      else if (this.isActive) next()
    }
  }

  private *flush(): DiskJob {
    const { disk, directory, keepsReserve, check } = this.options
    if (this.file === null) {
      if (check !== undefined) yield* check
      if (this.isActive) this.file = yield* io(disk, 'open', this.unfinishedPath, 'create')
      if (this.file !== null && !this.isActive) return yield* this.discard()
    }
    const { bytes, position: length } = this.unwritten
    ;[this.unwritten, this.spare] = [this.spare, this.unwritten]
    this.unwritten.reset()
    const end = this.position + length
    // Check the free space again after using at most half of it, because the transaction log grows at the same time.
    if (keepsReserve === true && end > this.spaceTo)
      this.spaceTo = end + Math.min((yield* requireFreeSpace(disk, directory, length)) / 2, SYNC_EVERY_BYTES)
    if (this.file !== null) yield* io(this.file, 'write', bytes, 0, length, this.position)
    this.position = end
  }

  private beginSync(): void {
    assert(this.file !== null, 'a snapshot must be open until it is synced')
    this.isSyncing = true
    this.syncedTo = this.position
    const synced = (): void => {
      this.isSyncing = false
      this.advance()
    }
    runNonBlocking(io(this.file, 'datasyncNow'), this.ifActive(synced))
  }

  private *publish(): DiskJob {
    const { disk, directory, clock, logger, publish, publishing } = this.options
    assert(this.state === 'finishing', 'a snapshot must be complete before it gets its final name')
    assert(this.syncedTo === this.position, 'a snapshot must be fully synced before it gets its final name')
    yield* this.close()
    if (!this.isActive) return
    if (publishing !== undefined) yield* publishing(this.unfinishedPath, this.name)
    else if (publish !== undefined) publish(this.unfinishedPath, this.name)
    else {
      yield* io(disk, 'rename', this.unfinishedPath, this.path)
      yield* io(disk, 'syncDirectory', directory)
    }
    logger.info(`Snapshot taken in ${Math.round(clock.monotonicMs() - this.startMs)} ms`)
  }

  private fail(error: unknown): void {
    if (!this.isActive) return
    this.state = 'failing'
    this.options.source.cancel()
    // A failed blocking `publish` may leave the files in an unknown state, so report the failure synchronously.
    if (this.file === null && this.options.publish !== undefined) {
      runBlocking(this.discard())
      this.end(asError(error))
    } else this.queue.run(uninterruptible(this.discard()), () => this.end(asError(error)))
  }

  private end(error: Error | null): void {
    if (this.state === 'ended') return
    this.state = 'ended'
    this.done(error)
  }

  private *close(): DiskJob {
    const { file } = this
    this.file = null
    if (file !== null) yield* io(file, 'close')
  }

  private *discard(): DiskJob {
    const { disk, logger } = this.options
    yield* nullOnError(this.close())
    try {
      yield* io(disk, 'remove', this.unfinishedPath)
    } catch (error) {
      // The next start removes the file. Do not let this error hide the original one.
      if (errorCodeOf(error) !== 'ENOENT')
        logger.warn(`Could not remove the unfinished snapshot ${this.unfinishedPath}`, { error })
    }
  }
}
