// Writes a snapshot in slices between requests. A slice serializes a few hundred nodes into the page cache, so its duration does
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
import type { Disk, DiskFile } from '../disk/disk.ts'
import { unfinishedName } from '../disk/file-names.ts'
import { createSnapshotEncoder, type SnapshotEncoder } from './snapshot-encoder.ts'
import { type SnapshotFormat, snapshotName } from './snapshot-format.ts'
import { requireRoom } from './snapshot-room.ts'

/**
 * The size of a slice, which takes 0.1 to 0.5 ms. With 256 KiB, the 99th percentile of create latency during a snapshot was 25 %
 * higher.
 */
const SLICE_BYTES = 64 * 1024
/** A sync starts after this many bytes. Larger syncs delay concurrent log syncs, by 5 ms for 8 MiB. */
const SYNC_EVERY_BYTES = 1 << 20
/** Replaces `SYNC_EVERY_BYTES` while the server serves no writes. */
const URGENT_SYNC_EVERY_BYTES = 16 << 20
/** The writer pauses when it is this many syncs ahead of the one in progress. */
const SYNCS_AHEAD_MAX = 2

export interface SnapshotWriterOptions {
  readonly disk: Disk
  /** The `version-2` directory of the snapshots. */
  readonly directory: string
  readonly source: SnapshotSource
  /** The bytes that each step takes from `source`; 64 KiB by default. */
  readonly sliceBytes?: number | undefined
  /** The server cannot serve until the snapshot is written, so its syncs need not spare those of the log. */
  readonly isUrgent?: boolean
  /** The snapshot fails instead of using the log's reserve. */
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
}

export type PublishSnapshot = (unfinishedPath: string, name: string) => void

/**
 * Writes a whole snapshot, blocking, and returns its path. For small trees, and for times when no client is served. Throws on
 * failure.
 */
export function writeSnapshotNow(options: SnapshotWriterOptions): string {
  let failure: Error | null = null
  const writer = new SnapshotWriter(options, (error) => {
    failure = error
  })
  writer.writeAll()
  if (failure !== null) throw failure
  return writer.path
}

/** Appends what precedes the nodes, in a file and in a leader's stream. */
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
  private readonly unfinishedPath: string
  private readonly name: string
  private readonly out = new ByteWriter(SLICE_BYTES + (SLICE_BYTES >> 2))
  private readonly encoder: SnapshotEncoder
  private readonly startMs: number
  private readonly file: DiskFile
  private readonly syncEveryBytes: number
  private position = 0
  /** The file position up to which the disk is known to have room. */
  private roomTo = 0
  /** Adler-32 of the content before `out`. */
  private sum = 1
  /** The number of bytes of `out` that `sum` includes. */
  private summedTo = 0
  private isBegun = false
  private state: 'writing' | 'finishing' | 'ended' = 'writing'
  private isSyncing = false
  /** The file position when the last sync began. */
  private syncedTo = 0

  /**
   * Creates the file, or throws `DiskError`. `done` is called once: with null when the snapshot is durable under its final name,
   * or with an error after the unfinished file was removed.
   */
  constructor(options: SnapshotWriterOptions, done: (error: Error | null) => void) {
    this.options = options
    this.done = done
    this.syncEveryBytes = options.isUrgent === true ? URGENT_SYNC_EVERY_BYTES : SYNC_EVERY_BYTES
    this.name = snapshotName(options.source.zxid, options.format)
    this.path = `${options.directory}/${this.name}`
    this.unfinishedPath = `${options.directory}/${unfinishedName(this.name)}`
    this.encoder = createSnapshotEncoder(options.format)
    this.startMs = options.clock.monotonicMs()
    try {
      this.file = options.disk.open(this.unfinishedPath, 'create')
    } catch (error) {
      options.source.cancel()
      throw error
    }
    options.logger.info(`Snapshotting: ${hexText(options.source.zxid)} to ${this.path}`)
  }

  /** True while the writer must wait for the disk or the tree. `step` does nothing then; retry in a few milliseconds. */
  get isWaiting(): boolean {
    if (this.state !== 'writing') return false
    return (
      this.options.source.isHalted === true ||
      (this.isSyncing && this.position - this.syncedTo >= SYNCS_AHEAD_MAX * this.syncEveryBytes)
    )
  }

  /** Writes the next slice. False when there is none left; `done` follows when the file is durable. */
  step(): boolean {
    if (this.state !== 'writing') return false
    if (this.isWaiting) return true
    try {
      if (this.writeSlice()) this.state = 'finishing'
      else if (this.position - this.syncedTo >= this.syncEveryBytes && !this.isSyncing) this.beginSync()
    } catch (error) {
      this.fail(error)
      return false
    }
    if (this.state === 'writing') return true
    this.finish()
    return false
  }

  /** Writes and syncs the rest of the snapshot, blocking. Calls `done` before it returns. */
  writeAll(): void {
    assert(this.state === 'writing', 'a snapshot must be written only once')
    try {
      while (!this.writeSlice()) {
        // The whole file is synced at the end.
      }
      this.state = 'finishing'
      this.file.datasyncNow()
      this.syncedTo = this.position
      this.publish()
    } catch (error) {
      this.fail(error)
      return
    }
    this.done(null)
  }

  /** Stops and removes the unfinished file, without calling `done`. Does nothing if the writer has already ended. */
  cancel(): void {
    if (this.state === 'ended') return
    this.abandon()
  }

  /** Returns true after the last slice. */
  private writeSlice(): boolean {
    const { source } = this.options
    const out = this.out
    out.reset()
    this.summedTo = 0
    if (!this.isBegun) this.writeStart()
    const isLast = source.writeNodes(out, this.options.sliceBytes ?? SLICE_BYTES)
    if (isLast) this.writeEnd()
    this.sumOut()
    this.write(this.encoder.encode(out.bytes, out.position))
    if (isLast) this.write(this.encoder.end())
    return isLast
  }

  private writeStart(): void {
    const { source } = this.options
    const out = this.out
    this.write(this.encoder.begin())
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

  private write(bytes: Uint8Array): void {
    if (bytes.length === 0) return
    const { disk, directory, keepsReserve } = this.options
    const end = this.position + bytes.length
    // The log grows meanwhile, so only half of the spare room counts.
    if (keepsReserve === true && end > this.roomTo)
      this.roomTo = end + Math.min(requireRoom(disk, directory, bytes.length) / 2, SYNC_EVERY_BYTES)
    this.file.write(bytes, 0, bytes.length, this.position)
    this.position += bytes.length
  }

  private beginSync(): void {
    assert(!this.isSyncing, 'a snapshot must have at most one sync in progress')
    this.isSyncing = true
    this.syncedTo = this.position
    this.file.datasync((error) => {
      this.isSyncing = false
      if (this.state === 'ended') return
      if (error !== null) this.fail(error)
      else if (this.state === 'finishing') this.finish()
    })
  }

  /** Waits for any sync in progress, syncs the rest, and then gives the file its final name. */
  private finish(): void {
    if (this.isSyncing) return
    if (this.syncedTo < this.position) {
      this.beginSync()
      return
    }
    try {
      this.publish()
    } catch (error) {
      this.fail(error)
      return
    }
    this.done(null)
  }

  private publish(): void {
    const { disk, directory, clock, logger, publish } = this.options
    assert(this.state === 'finishing', 'a snapshot must be complete before it gets its final name')
    assert(this.syncedTo === this.position, 'a snapshot must be fully synced before it gets its final name')
    this.file.close()
    if (publish === undefined) {
      disk.rename(this.unfinishedPath, this.path)
      disk.syncDirectory(directory)
    } else publish(this.unfinishedPath, this.name)
    this.state = 'ended'
    logger.info(`Snapshot taken in ${Math.round(clock.monotonicMs() - this.startMs)} ms`)
  }

  private fail(error: unknown): void {
    if (this.state === 'ended') return
    this.abandon()
    this.done(asError(error))
  }

  private abandon(): void {
    this.state = 'ended'
    this.options.source.cancel()
    try {
      this.file.close()
      this.options.disk.remove(this.unfinishedPath)
    } catch (error) {
      // The next start removes the file. Do not let this error hide the original one.
      this.options.logger.warn(`Could not remove the unfinished snapshot ${this.unfinishedPath}`, { error })
    }
  }
}
