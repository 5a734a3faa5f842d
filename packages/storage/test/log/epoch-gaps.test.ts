import { expect, test } from 'vitest'
import { runBlocking } from '../../src/disk/disk-job.ts'
import type { MemoryDisk } from '../../src/disk/memory-disk.ts'
import { EpochGapDetector } from '../../src/log/epoch-gaps.ts'
import type { SnapshotFormat } from '../../src/snapshot/snapshot-format.ts'
import { writeSnapshotNow } from '../../src/snapshot/snapshot-writer.ts'
import { ListSource, sampleTree, writerOptions } from '../snapshot/sample-snapshot.ts'
import { DIRECTORY, emptyDisk, putFile } from './sample-log.ts'

const EPOCH = 2 ** 32

/** Writes a snapshot named after `zxid` whose digest section has `lastZxid`. */
function putSnapshot(
  disk: MemoryDisk,
  zxid: number,
  lastZxid: number,
  options: { format?: SnapshotFormat; isLastZxidWritten?: boolean } = {},
): void {
  const source = new ListSource(sampleTree(3, 20), zxid)
  source.digest = { zxid: lastZxid, version: 2, digest: 0x1234n }
  writeSnapshotNow({ ...writerOptions(disk, source), ...options })
}

function jointOf(disk: MemoryDisk, previous: number, next: number): string {
  return runBlocking(new EpochGapDetector(disk, DIRECTORY).between(previous, next))
}

test('there is no gap without a snapshot between the two entries', () => {
  const disk = emptyDisk()
  putSnapshot(disk, 5, 5)
  putSnapshot(disk, 2 * EPOCH + 3, 2 * EPOCH + 3)
  expect(jointOf(disk, 5, EPOCH + 1)).toBe('sound')
  expect(jointOf(disk, 7, 8)).toBe('sound')
})

test('a snapshot with transactions that the logs lack reveals a gap', () => {
  const disk = emptyDisk()
  putSnapshot(disk, EPOCH + 3, EPOCH + 3)
  expect(jointOf(disk, 5, 2 * EPOCH + 1)).toBe('gap')
})

test('a snapshot from the start of an epoch reveals the last transaction of the earlier epochs', () => {
  for (const isLastZxidWritten of [true, false]) {
    const disk = emptyDisk()
    putSnapshot(disk, EPOCH, 5, { isLastZxidWritten })
    expect(jointOf(disk, 5, EPOCH + 1)).toBe('sound')
    expect(jointOf(disk, 4, EPOCH + 1)).toBe('gap')
  }
})

test('several epochs without transactions are not a gap', () => {
  const disk = emptyDisk()
  putSnapshot(disk, EPOCH, 5)
  putSnapshot(disk, 2 * EPOCH, 5)
  expect(jointOf(disk, 5, 2 * EPOCH + 1)).toBe('sound')
  expect(jointOf(disk, EPOCH, 2 * EPOCH + 1)).toBe('sound')
})

test('a compressed snapshot, or one without a digest, gives no evidence', () => {
  const packed = emptyDisk()
  putSnapshot(packed, EPOCH, 5, { format: 'snappy' })
  expect(jointOf(packed, 5, EPOCH + 1)).toBe('unknown')
  const bare = emptyDisk()
  putSnapshot(bare, EPOCH, 0)
  expect(jointOf(bare, 5, EPOCH + 1)).toBe('unknown')
})

test('an unfinished snapshot is ignored', () => {
  const disk = emptyDisk()
  putFile(disk, `${DIRECTORY}/snapshot.100000003`, new Uint8Array(40))
  expect(jointOf(disk, 5, 2 * EPOCH + 1)).toBe('sound')
})
