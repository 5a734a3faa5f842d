// Reading a log while it is being written.

import { expect, test } from 'vitest'
import { runBlocking, runNonBlocking } from '../../src/disk/disk-job.ts'
import type { LogCursor } from '../../src/log/log-cursor.ts'
import { LogTail } from '../../src/log/log-tail.ts'
import {
  DIRECTORY,
  ENTRY_BASE_SIZE,
  emptyDisk,
  flipBit,
  LogFixture,
  putFile,
  sampleBatch,
  sampleLogFile,
  upTo,
} from './sample-log.ts'

function tailOf({ disk, log }: LogFixture, zxid: number): LogTail {
  return new LogTail({ disk, directory: DIRECTORY, log }, zxid)
}

/** Reads all available entries and returns their zxids. */
function readOn(tail: LogTail, describe = (entry: LogCursor) => entry.zxid): number[] {
  const found: number[] = []
  for (let entry = runBlocking(tail.load()); entry !== null; entry = runBlocking(tail.load())) {
    found.push(describe(entry))
    tail.advance()
  }
  return found
}

test('a tail resumes where it stopped and returns new entries', () => {
  const fixture = new LogFixture()
  fixture.append(1, 3)
  fixture.sync()
  const tail = tailOf(fixture, 0)
  expect(readOn(tail)).toEqual([1, 2, 3])
  expect(readOn(tail)).toEqual([])
  fixture.append(4, 4)
  fixture.sync()
  expect(readOn(tail)).toEqual([4])
  // This entry lies beyond the size that the file had when it was opened.
  fixture.append(5, 500)
  fixture.sync()
  expect(readOn(tail)).toEqual(upTo(500).slice(4))
})

test('a tail starts at the file with the next zxid and continues into later files', () => {
  const fixture = new LogFixture()
  for (const from of [1, 11, 21]) {
    fixture.append(from, from + 9)
    fixture.sync()
    fixture.log.roll()
  }
  const tail = tailOf(fixture, 10)
  expect(readOn(tail)).toEqual(upTo(30).slice(10))
  fixture.append(31, 32)
  fixture.sync()
  expect(readOn(tail)).toEqual([31, 32])
})

test('entries longer than the read buffer are returned whole', () => {
  const fixture = new LogFixture()
  fixture.append(1, 2, 1_000_000)
  fixture.append(3, 4, 300_000)
  fixture.sync()
  const tail = tailOf(fixture, 0)
  const lengths = readOn(tail, ({ start, end }) => end - start)
  const length = (payload: number): number => payload + ENTRY_BASE_SIZE - 13
  expect(lengths).toEqual([length(1_000_000), length(1_000_000), length(300_000), length(300_000)])
})

test('an entry stays until the tail advances', () => {
  const fixture = new LogFixture()
  fixture.append(1, 5)
  fixture.sync()
  const tail = tailOf(fixture, 0)
  runBlocking(tail.load())
  tail.advance()
  tail.advance()
  expect(runBlocking(tail.load())?.zxid).toBe(3)
  expect(readOn(tail)).toEqual([3, 4, 5])
})

test('a corrupt entry is refused', () => {
  const disk = emptyDisk()
  const bytes = sampleLogFile([1, 2])
  flipBit(bytes, bytes.length - 5, 3)
  putFile(disk, `${DIRECTORY}/log.1`, bytes)
  const tail = tailOf(new LogFixture(disk), 0)
  expect(() => readOn(tail)).toThrow(/log\.1 at byte \d+: the checksum of an entry of \d+ bytes is wrong/)
})

test('a tail waits for the first log', () => {
  const fixture = new LogFixture()
  const tail = tailOf(fixture, 0)
  expect(readOn(tail)).toEqual([])
  fixture.append(1, 2)
  expect(readOn(tail)).toEqual([])
  fixture.sync()
  expect(readOn(tail)).toEqual([1, 2])
  tail.close()
})

test('a tail does not read the bytes of a write in progress', () => {
  const fixture = new LogFixture()
  fixture.append(1, 2)
  fixture.sync()
  const half = sampleBatch(3, 3).fill(0, 20, 40)
  fixture.disk.open(`${DIRECTORY}/log.1`, 'update').write(half, 0, half.length, 16 + sampleBatch(1, 2).length)
  expect(readOn(tailOf(fixture, 0))).toEqual([1, 2])
})

test('a tail misses no entry that is written while it looks for the next file', () => {
  const fixture = new LogFixture()
  fixture.append(1, 2)
  fixture.sync()
  const tail = tailOf(fixture, 0)
  readOn(tail)
  const calls: (() => void)[] = []
  fixture.disk.scheduleCall = (done) => calls.push(done)
  runNonBlocking(tail.load(), () => {})
  fixture.disk.scheduleCall = null
  fixture.append(3, 3)
  fixture.log.roll()
  fixture.append(4, 4)
  fixture.sync()
  expect(calls).toHaveLength(1)
  calls[0]?.()
  expect(readOn(tail)).toEqual([3, 4])
})
