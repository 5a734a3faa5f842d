// The file `diskRecord`, which says what a data directory must hold (`DiskIntegrityRecord`). The snapshots and the logs have a copy each.
//
//   | checksum, int | magic, int | flags, int | floor | logBegunMs | acceptedEpoch | currentEpoch | historyId | count, int | logEnds |
//
// The other fields are longs. The file is one sector, so a disk overwrites it atomically. Its name sorts before those of logs and
// snapshots, so tools that copy a running server's files in that order take a record that the copied files satisfy.

import { applyDiskRecordChange, type DiskIntegrityRecord, type RecordChange } from '@tskeeper/core'
import { adler32OfView, ByteReader, ByteWriter } from '@tskeeper/protocol/server'
import { writeFileAtomically } from '../disk/atomic-file.ts'
import { type Disk, DiskError, type DiskFile, errorCodeOf } from '../disk/disk.ts'
import { type DiskJob, io } from '../disk/disk-job.ts'
import { isDiskFullError } from '../disk/full-disk.ts'
import { SECTOR_SIZE } from '../log/torn-tail.ts'
import type { DataDirectories } from './data-directories.ts'

/** "TSKR". */
const MAGIC = 0x54534b52
const FLAG_SETTLED = 1
const FLAG_UNLOGGED = 2
/** The most `logEnds` entries that fit into the sector. */
export const RECORDED_LOG_ENDS_MAX = 57

export function diskRecordPaths({ snapshotDirectory, logDirectory }: DataDirectories): string[] {
  return [...new Set([snapshotDirectory, logDirectory])].map((directory) => `${directory}/diskRecord`)
}

function recordBytes(record: DiskIntegrityRecord): Uint8Array {
  const out = new ByteWriter(SECTOR_SIZE)
  out.writeInt(0)
  out.writeInt(MAGIC)
  out.writeInt((record.isSettled ? FLAG_SETTLED : 0) | (record.isUnlogged ? FLAG_UNLOGGED : 0))
  for (const field of [record.floor, record.logBegunMs, record.acceptedEpoch, record.currentEpoch, record.clusterId])
    out.writeNumber(field)
  // Omit a log's last zxid if it is not durable yet: a new log can begin before the previous one is synced.
  const logEnds = record.logEnds.filter((end) => end <= record.floor).slice(-RECORDED_LOG_ENDS_MAX)
  out.writeInt(logEnds.length)
  for (const end of logEnds) out.writeNumber(end)
  const bytes = new Uint8Array(SECTOR_SIZE)
  bytes.set(out.written())
  const view = new DataView(bytes.buffer)
  view.setUint32(0, adler32OfView(view, 4, SECTOR_SIZE))
  return bytes
}

/** Returns null if the file is missing or corrupt. */
export function readDiskRecord(disk: Disk, path: string): DiskIntegrityRecord | null {
  const bytes = readIfIntact(() => (disk.exists(path) ? disk.readFile(path) : null))
  if (bytes === null || bytes.length < SECTOR_SIZE) return null
  const input = new ByteReader(bytes)
  if (input.readInt() >>> 0 !== adler32OfView(input.view, 4, SECTOR_SIZE) || input.readInt() !== MAGIC) return null
  const flags = input.readInt()
  return {
    isSettled: (flags & FLAG_SETTLED) !== 0,
    isUnlogged: (flags & FLAG_UNLOGGED) !== 0,
    floor: input.readNumber(),
    logBegunMs: input.readNumber(),
    acceptedEpoch: input.readNumber(),
    currentEpoch: input.readNumber(),
    clusterId: input.readNumber(),
    logEnds: Array.from({ length: Math.min(input.readInt(), RECORDED_LOG_ENDS_MAX) }, () => input.readNumber()),
  }
}

function readIfIntact(read: () => Uint8Array | null): Uint8Array | null {
  try {
    return read()
  } catch (error) {
    if (error instanceof DiskError && error.isDamage) return null
    throw error
  }
}

/**
 * Overwrites the record in place, unless `latest` returns null. Reads the record from `latest` only after opening the file, because until
 * then `writeDiskRecordNow` may store a record with lower values.
 */
export function* overwriteDiskRecord(
  disk: Disk,
  path: string,
  latest: () => DiskIntegrityRecord | null,
  isSynced: boolean,
): DiskJob {
  let file: DiskFile
  try {
    file = yield* io(disk, 'open', path, 'update')
  } catch (error) {
    if (errorCodeOf(error) !== 'ENOENT' || latest() === null) throw error
    file = openDiskRecord(disk, path)
  }
  try {
    const record = latest()
    if (record === null) return
    yield* io(file, 'write', recordBytes(record), 0, SECTOR_SIZE, 0)
    if (isSynced) yield* io(file, 'datasyncNow')
  } finally {
    yield* io(file, 'close')
  }
}

/** Opens or creates the file synchronously. A delayed background create could empty a file that `writeDiskRecordNow` has written. */
export function openDiskRecord(disk: Disk, path: string): DiskFile {
  return disk.open(path, disk.exists(path) ? 'update' : 'create')
}

/** Writes the record durably. Replaces the file so that no background write can undo this one. On a full disk, overwrites in place. */
export function writeDiskRecordNow(disk: Disk, path: string, record: DiskIntegrityRecord): void {
  const bytes = recordBytes(record)
  try {
    writeFileAtomically(disk, path, bytes)
  } catch (error) {
    if (!isDiskFullError(error) || !disk.exists(path)) throw error
    const file = disk.open(path, 'update')
    try {
      file.write(bytes, 0, bytes.length, 0)
      file.datasyncNow()
    } finally {
      file.close()
    }
  }
}

/** Applies the change to each copy of `diskRecord`. Safe to repeat after a crash. */
export function updateDiskRecords(disk: Disk, directories: DataDirectories, change: RecordChange): void {
  for (const path of diskRecordPaths(directories)) {
    if (!disk.exists(path)) continue
    const record = readDiskRecord(disk, path)
    if (record === null) disk.remove(path)
    else writeDiskRecordNow(disk, path, applyDiskRecordChange(record, change))
  }
}
