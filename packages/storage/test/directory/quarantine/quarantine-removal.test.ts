import { expect, test } from 'vitest'
import { ManualClock } from '../../../../../tests/support/manual-runtime.ts'
import { RecordingLogger } from '../../../../../tests/support/recording-logger.ts'
import { locateDirectories } from '../../../src/directory/data-directories.ts'
import { type HistoryStore, switchHistory } from '../../../src/directory/quarantine/history-switch.ts'
import { listQuarantineFolders } from '../../../src/directory/quarantine/quarantine-folder.ts'
import { removeExpiredHistory, removeOldestQuarantineFolder } from '../../../src/directory/quarantine/quarantine-removal.ts'
import type { MemoryDisk } from '../../../src/disk/memory-disk.ts'
import { DIRECTORY, emptyDisk, LogFixture, putFile, readAll, sampleLogFile, upTo } from '../../log/sample-log.ts'

const DAY_MS = 24 * 60 * 60 * 1000
const directories = locateDirectories('/data', '/data')

interface Bench extends HistoryStore {
  readonly disk: MemoryDisk
  readonly clock: ManualClock
  readonly logger: RecordingLogger
}

function makeBench(disk: MemoryDisk = emptyDisk()): Bench {
  return { disk, directories, clock: new ManualClock(), logger: new RecordingLogger() }
}

/** Quarantines a log with `count` transactions. */
function quarantineLog(bench: Bench, count: number): void {
  const path = `${DIRECTORY}/log.1`
  putFile(bench.disk, path, sampleLogFile(upTo(count)))
  switchHistory(bench, {
    reason: { word: 'refused', text: 'the test says so' },
    lastZxid: count,
    snapshots: [],
    logs: [{ name: 'log.1', path, zxid: 1 }],
  })
}

function names(bench: Bench): string[] {
  return listQuarantineFolders(bench.disk, directories).map(({ name }) => name)
}

test('a folder is removed after the retention period, and each of its files is reported', () => {
  const bench = makeBench()
  quarantineLog(bench, 3)
  bench.clock.advance(10 * DAY_MS)
  quarantineLog(bench, 4)
  bench.clock.advance(20 * DAY_MS - 60_000)
  const notifications: string[] = []
  const remove = (): string[] => {
    const { removed, failed } = removeExpiredHistory({ ...bench, retainDays: 30, onRemove: (path) => notifications.push(path) })
    expect(failed).toEqual([])
    return [...removed]
  }
  expect(remove()).toEqual([])
  bench.clock.advance(61_000)
  const removed = remove()
  expect(removed.map((path) => path.split('/').at(-1))).toEqual(['log.1', 'README.txt'])
  expect(notifications).toEqual(removed)
  expect(names(bench)).toEqual(['20231124-221320-refused'])
  bench.disk.crash()
  expect(names(bench)).toHaveLength(1)
})

test('other entries in the set-aside directory are kept', () => {
  const bench = makeBench()
  bench.disk.makeDirectory('/data/set-aside/notes-of-an-operator')
  putFile(bench.disk, '/data/set-aside/notes-of-an-operator/log.1', new Uint8Array(10))
  bench.clock.advance(1000 * DAY_MS)
  expect(removeExpiredHistory({ ...bench, retainDays: 0 }).removed).toEqual([])
  expect(removeOldestQuarantineFolder(bench, '/data')).toBe(false)
})

test('on a full disk, quarantine folders are removed oldest first so that the log can continue', () => {
  const bench = makeBench()
  const { disk, logger } = bench
  quarantineLog(bench, 1000)
  bench.clock.advance(1000)
  quarantineLog(bench, 900)
  const [oldest = '', newer = ''] = names(bench)
  disk.whenFull('/data', () => removeOldestQuarantineFolder(bench, '/data'))
  const fixture = new LogFixture(disk, { preallocationBytes: 0 })
  fixture.append(1, 2)
  fixture.sync()
  disk.capacityBytes = disk.usedBytes() + 100

  fixture.append(3, 20)
  fixture.sync()
  expect(names(bench)).toEqual([newer])
  expect(logger.text('warn')).toContain(
    `The disk of /data is full. Removing the oldest history that was set aside, /data/set-aside/${oldest}`,
  )

  disk.capacityBytes = disk.usedBytes() + 100
  fixture.append(21, 30)
  fixture.sync()
  expect(names(bench)).toEqual([])
  expect(readAll(disk).zxids).toEqual(upTo(30))

  disk.capacityBytes = disk.usedBytes() + 100
  fixture.append(31, 60)
  fixture.sync()
  expect(fixture.failures[0]?.message).toMatch(/ENOSPC/)
  expect(readAll(disk).zxids.slice(0, 30)).toEqual(upTo(30))
})

test('when the log disk is full, quarantine folders whose data is on the snapshot disk are kept', () => {
  const disk = emptyDisk()
  for (const path of ['/logs/version-2', '/data/version-2']) disk.makeDirectory(path)
  const bench = { ...makeBench(disk), directories: locateDirectories('/data', '/logs') }
  putFile(disk, '/data/version-2/snapshot.5', new Uint8Array(100))
  const snapshot = { name: 'snapshot.5', path: '/data/version-2/snapshot.5', zxid: 5 }
  switchHistory(bench, { reason: { word: 'restore', text: 'the test says so' }, lastZxid: 5, snapshots: [snapshot], logs: [] })
  // Only the README is on the other disk.
  for (const { paths } of listQuarantineFolders(disk, bench.directories))
    disk.remove(`${paths.find((path) => path.startsWith('/logs'))}/README.txt`)
  expect(removeOldestQuarantineFolder(bench, '/logs')).toBe(false)
  expect(removeOldestQuarantineFolder(bench, '/data')).toBe(true)
})

test('a full disk does not remove the target folder of a change in progress', () => {
  const bench = makeBench()
  const folder = '/data/set-aside/20231124-221320-refused'
  bench.disk.makeDirectory(`${folder}/version-2`)
  for (const path of [`${folder}/README.txt`, `${folder}/version-2/currentEpoch`]) putFile(bench.disk, path, Uint8Array.of(50))
  expect(removeOldestQuarantineFolder(bench, '/data')).toBe(false)
  quarantineLog(bench, 3)
  expect(removeOldestQuarantineFolder(bench, '/data')).toBe(true)
  expect(names(bench)).toEqual(['20231124-221320-refused'])
})
