// Snapshot file formats (plain, gzip or framed snappy, chosen by the file extension), and a quick check for incomplete files.

import { bareHexText } from '@tskeeper/protocol/basics'
import type { Disk, DiskFile } from '../disk/disk.ts'
import { type DiskJob, io, runBlocking } from '../disk/disk-job.ts'
import { listStoredFiles, SNAPSHOT_PREFIX, type StoredFile } from '../disk/file-names.ts'
import { readRange, withFile } from '../disk/read-file.ts'
import { SNAPPY_MAGIC } from './snappy-frames.ts'

/** The compression of a snapshot. Its checksums always cover the uncompressed bytes. */
export type SnapshotFormat = 'plain' | 'gz' | 'snappy'

/** The encoded string "/", with which every complete plain snapshot ends. */
const SEAL_END = [0, 0, 0, 1, 0x2f]
const PLAIN_SIZE_MIN = 10
export const GZIP_MAGIC: readonly number[] = [0x1f, 0x8b]

/** Parses `zookeeper.snapshot.compression.method`. Unknown values mean no compression, as in Apache's server. */
export function parseSnapshotCompression(compressionMethod: string): SnapshotFormat {
  const method = compressionMethod.toLowerCase()
  return method === 'gz' || method === 'snappy' ? method : 'plain'
}

/** Name of the snapshot of everything up to `zxid`. */
export function snapshotName(zxid: number, format: SnapshotFormat): string {
  const name = `${SNAPSHOT_PREFIX}.${bareHexText(zxid)}`
  return format === 'plain' ? name : `${name}.${format}`
}

/** The format according to the file extension. */
export function snapshotFormatOfFileName(name: string): SnapshotFormat {
  if (name.endsWith('.gz')) return 'gz'
  return name.endsWith('.snappy') ? 'snappy' : 'plain'
}

/** A quick check that returns false for a file that cannot be a complete snapshot. A file that passes may still be corrupt. */
export function isPlausibleSnapshot(disk: Disk, file: StoredFile): boolean {
  return runBlocking(isPlausibleSnapshotJob(disk, file))
}

export function* isPlausibleSnapshotJob(disk: Disk, file: StoredFile): DiskJob<boolean> {
  const format = snapshotFormatOfFileName(file.name)
  return yield* withFile(disk, file.path, function* (handle) {
    if (format !== 'plain') return yield* hasBytesAt(handle, 0, format === 'gz' ? GZIP_MAGIC : SNAPPY_MAGIC)
    const size = yield* io(handle, 'size')
    return size >= PLAIN_SIZE_MIN && (yield* hasBytesAt(handle, size - SEAL_END.length, SEAL_END))
  })
}

/** The newest `count` snapshots that pass `isPlausibleSnapshot`, newest first. */
export function listPlausibleSnapshots(disk: Disk, directory: string, count: number): StoredFile[] {
  const found: StoredFile[] = []
  for (const file of listStoredFiles(disk, directory, SNAPSHOT_PREFIX).reverse()) {
    if (found.length === count) break
    if (isPlausibleSnapshot(disk, file)) found.push(file)
  }
  return found
}

function* hasBytesAt(file: DiskFile, position: number, expected: readonly number[]): DiskJob<boolean> {
  const bytes = yield* readRange(file, position, expected.length)
  return expected.every((byte, i) => bytes[i] === byte)
}
