import { epochStart, SeededRandom, silentLogger } from '@tskeeper/protocol/basics'
import { expect, test } from 'vitest'
import { ManualClock } from '../../../../tests/support/manual-runtime.ts'
import { locateDirectories } from '../../src/directory/data-directories.ts'
import { finishHistorySwitch, type HistoryStore } from '../../src/directory/quarantine/history-switch.ts'
import { listQuarantineFolders } from '../../src/directory/quarantine/quarantine-folder.ts'
import { lastLoggedZxid, truncateLogs } from '../../src/directory/txn-log-truncate.ts'
import type { MemoryDisk } from '../../src/disk/memory-disk.ts'
import { type SnapshotWriterOptions, writeSnapshotNow } from '../../src/snapshot/snapshot-writer.ts'
import { DIRECTORY, emptyDisk, LogFixture, putFile, readAll, sampleLogFile, upTo } from '../log/sample-log.ts'
import { emptyTree, ListSource, writerOptions } from '../snapshot/sample-snapshot.ts'

const directories = locateDirectories('/data', '/data')

/** Writes a snapshot that began at `zxid` and ended at `endZxid`. */
function putSnapshot(disk: MemoryDisk, zxid: number, endZxid = zxid, options: Partial<SnapshotWriterOptions> = {}): void {
  const source = new ListSource(emptyTree, zxid)
  source.digest = { zxid: endZxid, version: 2, digest: 0n }
  writeSnapshotNow({ ...writerOptions(disk, source), ...options })
}

/** A disk with logs for the zxids 1-4, 5-8 and 9-10, and the given snapshots. */
function diskWith(...snapshots: number[]): MemoryDisk {
  const disk = emptyDisk()
  putFile(disk, `${DIRECTORY}/log.1`, sampleLogFile([1, 2, 3, 4]))
  const padded = new Uint8Array(5000)
  padded.set(sampleLogFile([5, 6, 7, 8]))
  putFile(disk, `${DIRECTORY}/log.5`, padded)
  putFile(disk, `${DIRECTORY}/log.9`, sampleLogFile([9, 10]))
  for (const zxid of snapshots) putSnapshot(disk, zxid)
  return disk
}

function store(disk: MemoryDisk): HistoryStore {
  return { disk, directories, clock: new ManualClock(), logger: silentLogger }
}

/** The only quarantine folder, and the names of its logs and snapshots. */
function quarantineData(disk: MemoryDisk): { readonly directory: string; readonly names: string[] } {
  const [history, ...more] = listQuarantineFolders(disk, directories)
  if (history === undefined || more.length > 0) throw new Error(`${more.length + 1} folders, or none`)
  const directory = `${history.paths[0]}/version-2`
  return { directory, names: disk.list(directory).sort() }
}

function truncate(disk: MemoryDisk, zxid: number, appliedZxid = Number.POSITIVE_INFINITY): boolean {
  return truncateLogs({ ...store(disk), entryLengthMax: 1 << 20, appliedZxid }, zxid)
}

test('transactions after the zxid are durably removed, and the file ends there', () => {
  const disk = diskWith(0)
  expect(truncate(disk, 6)).toBe(true)
  disk.crash()
  expect(readAll(disk).zxids).toEqual(upTo(6))
  expect(disk.list(DIRECTORY).sort()).toEqual(['log.1', 'log.5', 'snapshot.0'])
  expect(disk.size(`${DIRECTORY}/log.5`)).toBe(sampleLogFile([5, 6]).length)
  expect(lastLoggedZxid(disk, DIRECTORY, 1 << 20)).toBe(6)
})

test('the removed entries are quarantined as a valid log, together with later logs and snapshots', () => {
  const disk = diskWith(0, 8)
  truncate(disk, 6)
  disk.crash()
  const { directory, names } = quarantineData(disk)
  expect(names).toEqual(['log.7', 'log.9', 'snapshot.8'])
  expect(readAll(disk, { directory, afterZxid: 6 }).zxids).toEqual([7, 8, 9, 10])
  expect(disk.readFile(`${directory}/log.7`)).toEqual(sampleLogFile([7, 8]))
})

test('nothing is quarantined if no transaction follows the zxid', () => {
  const disk = diskWith(0)
  expect(truncate(disk, 10)).toBe(true)
  expect(listQuarantineFolders(disk, directories)).toEqual([])
})

test('truncation works at every zxid, at file boundaries and beyond the end', () => {
  for (let zxid = 1; zxid <= 12; zxid++) {
    const disk = diskWith(0)
    expect(truncate(disk, zxid)).toBe(true)
    expect(readAll(disk).zxids).toEqual(upTo(Math.min(zxid, 10)))
    const fixture = new LogFixture(disk)
    fixture.append(Math.min(zxid, 10) + 1, 14)
    fixture.sync()
    expect(readAll(disk).zxids).toEqual(upTo(14))
  }
})

test('a zxid that is not in the log truncates before the next higher one', () => {
  const disk = emptyDisk()
  const EPOCH = 4294967296
  putFile(disk, `${DIRECTORY}/log.1`, sampleLogFile([1, 2, EPOCH + 1, EPOCH + 2]))
  putSnapshot(disk, 0)
  truncate(disk, 77)
  expect(readAll(disk).zxids).toEqual([1, 2])
})

test('truncating before the first log keeps the snapshot', () => {
  const disk = emptyDisk()
  putFile(disk, `${DIRECTORY}/log.5`, sampleLogFile([5, 6]))
  putSnapshot(disk, 4)
  expect(truncate(disk, 4)).toBe(true)
  expect(disk.list(DIRECTORY)).toEqual(['snapshot.4'])
})

test('later snapshots are removed, so that they cannot restore truncated transactions', () => {
  const disk = diskWith(0, 4, 8)
  expect(truncate(disk, 6)).toBe(true)
  expect(disk.list(DIRECTORY).sort()).toEqual(['log.1', 'log.5', 'snapshot.0', 'snapshot.4'])
})

test('a snapshot from the start of an epoch can be the base for the last zxid of the previous epoch', () => {
  const EPOCH = 4294967296
  const begin = 4 * EPOCH
  const disk = emptyDisk()
  putFile(disk, `${DIRECTORY}/log.400000001`, sampleLogFile([begin + 1, begin + 2]))
  putSnapshot(disk, 0x400000000)
  putSnapshot(disk, 0x400000002)
  expect(truncate(disk, 3 * EPOCH + 7)).toBe(true)
  expect(disk.list(DIRECTORY)).toEqual(['snapshot.400000000'])
})

test('a snapshot from the start of an epoch cannot be the base while older logs exist', () => {
  const EPOCH = 4294967296
  const disk = emptyDisk()
  putFile(disk, `${DIRECTORY}/log.300000008`, sampleLogFile([3 * EPOCH + 8, 4 * EPOCH + 1]))
  putSnapshot(disk, 0x400000000)
  expect(truncate(disk, 3 * EPOCH + 7)).toBe(false)
})

test.each([
  { isDigestWritten: true, isLastZxidWritten: true },
  { isDigestWritten: true, isLastZxidWritten: false },
  { isDigestWritten: false, isLastZxidWritten: true },
])('a snapshot is quarantined exactly if it ended after the zxid: %o', (sections) => {
  for (const endZxid of [4, 6, 7]) {
    const disk = diskWith()
    putSnapshot(disk, 0, 0, sections)
    putSnapshot(disk, 4, endZxid, sections)
    expect(truncate(disk, 6)).toBe(true)
    expect(quarantineData(disk).names).toEqual(endZxid > 6 ? ['log.7', 'log.9', 'snapshot.4'] : ['log.7', 'log.9'])
  }
})

test('nothing changes if every snapshot ended after the zxid', () => {
  const disk = diskWith()
  putSnapshot(disk, 4, 7)
  expect(truncate(disk, 6)).toBe(false)
  expect(readAll(disk).zxids).toEqual(upTo(10))
})

test.each<Partial<SnapshotWriterOptions>>([
  { format: 'gz' },
  { format: 'snappy' },
  { isDigestWritten: false, isLastZxidWritten: false },
])('a snapshot with an unknown end is kept only if the tree or a later snapshot limits it: %o', (options) => {
  const make = (...others: number[]): MemoryDisk => {
    const disk = diskWith(0, ...others)
    putSnapshot(disk, 4, 4, options)
    return disk
  }
  expect(truncate(make(), 6, 7)).toBe(false)
  expect(truncate(make(8), 6, 8)).toBe(false)
  expect(truncate(make(), 6, 6)).toBe(true)
  expect(truncate(make(5), 6, 7)).toBe(true)
})

test('a snapshot from the start of an epoch cannot be the base if it holds a truncated transaction', () => {
  const EPOCH = 4294967296
  const outcomes = [3 * EPOCH + 7, 3 * EPOCH + 8, 4 * EPOCH + 1].map((endZxid) => {
    const disk = emptyDisk()
    putFile(disk, `${DIRECTORY}/log.400000001`, sampleLogFile([4 * EPOCH + 1]))
    putSnapshot(disk, 4 * EPOCH, endZxid)
    return truncate(disk, 3 * EPOCH + 7)
  })
  expect(outcomes).toEqual([true, false, false])
})

test('nothing changes without a base snapshot or without any log', () => {
  const disk = diskWith(8)
  const before = disk.list(DIRECTORY).sort()
  expect(truncate(disk, 6)).toBe(false)
  expect(disk.list(DIRECTORY).sort()).toEqual(before)
  expect(readAll(disk).zxids).toEqual(upTo(10))
  const bare = emptyDisk()
  putSnapshot(bare, 0)
  expect(truncate(bare, 0)).toBe(false)
})

test('a power failure at any step leaves either the full or the truncated log', () => {
  const disk = diskWith(0, 8)
  const moments: MemoryDisk[] = []
  disk.onChange = () => moments.push(disk.clone())
  truncate(disk, 3)
  expect(moments.length).toBeGreaterThan(20)
  const outcomes = new Set<string>()
  for (const moment of moments) {
    for (let survivingNameChanges = 0; survivingNameChanges <= 4; survivingNameChanges++) {
      const crashed = moment.clone()
      crashed.crash({ survivingNameChanges, survivingBytes: 0 })
      finishHistorySwitch(store(crashed))
      const { zxids } = readAll(crashed)
      const isWhole = zxids.length === 10
      expect(zxids).toEqual(upTo(isWhole ? 10 : 3))
      expect(
        crashed
          .list(DIRECTORY)
          .filter((name) => name.startsWith('snapshot'))
          .sort(),
      ).toEqual(isWhole ? ['snapshot.0', 'snapshot.8'] : ['snapshot.0'])
      // A change without a plan leaves no trace, and a change with a plan is completed.
      if (isWhole) expect(listQuarantineFolders(crashed, directories)).toEqual([])
      else expect(quarantineData(crashed).names).toEqual(['log.4', 'log.5', 'log.9', 'snapshot.8'])
      outcomes.add(isWhole ? 'old' : 'new')
    }
  }
  expect(outcomes).toEqual(new Set(['old', 'new']))
})

test('the last logged zxid comes from the entries of the newest file, or else from its name', () => {
  const disk = diskWith()
  expect(lastLoggedZxid(disk, DIRECTORY, 1 << 20)).toBe(10)
  putFile(disk, `${DIRECTORY}/log.b`, sampleLogFile([]))
  expect(lastLoggedZxid(disk, DIRECTORY, 1 << 20)).toBe(11)
  putFile(disk, `${DIRECTORY}/log.c`, new Uint8Array(0))
  expect(lastLoggedZxid(disk, DIRECTORY, 1 << 20)).toBe(12)
  expect(lastLoggedZxid(emptyDisk(), DIRECTORY, 1 << 20)).toBe(-1)
})

test('a snapshot is given up only if the older files have all its transactions; intact, recorded logs of every epoch suffice', () => {
  const firstSeed = Number(process.env['TSKEEPER_SEED'] ?? 1)
  for (let seed = firstSeed; seed < firstSeed + 500; seed++) {
    const random = new SeededRandom(seed)
    const disk = emptyDisk()
    const logs: number[][] = []
    const logEnds: number[] = []
    const epochCount = random.between(1, 4)
    for (let epoch = 1; epoch <= epochCount; epoch++) {
      const zxids = upTo(4).map((count) => epochStart(epoch) + count)
      logs.push(...(random.isLikely(0.5) ? [zxids] : [zxids.slice(0, 2), zxids.slice(2)]))
      logEnds.push(epochStart(epoch) + 4)
    }
    const all = logs.flat()
    const last = Math.max(...all)
    const next = epochStart(epochCount + 2)
    const base = random.pick([0, random.pick(all)])
    putSnapshot(disk, base)
    putSnapshot(disk, next, last)
    const corrupted = random.isLikely(0.7) ? random.pick(logs) : null
    for (const log of random.isLikely(0.5) ? logs : [...logs, [next + 1]]) {
      const kept = log === corrupted ? log.slice(0, random.below(log.length)) : log
      if (kept.length > 0 || random.isLikely(0.5)) putFile(disk, `${DIRECTORY}/log.${log[0]?.toString(16)}`, sampleLogFile(kept))
    }
    const isRecorded = random.isLikely(0.5)
    const options = { ...store(disk), entryLengthMax: 1 << 20, appliedZxid: last, logEnds: isRecorded ? logEnds : [] }

    const isCut = truncateLogs(options, random.pick([last, epochStart(epochCount + 1)]))

    if (isCut) expect(readAll(disk, { afterZxid: base }).zxids, `seed ${seed}`).toEqual(all.filter((zxid) => zxid > base))
    else expect(corrupted !== null || !isRecorded, `seed ${seed}`).toBe(true)
  }
})
