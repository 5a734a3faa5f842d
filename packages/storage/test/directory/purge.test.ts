import { silentLogger } from '@tskeeper/protocol/basics'
import { expect, test } from 'vitest'
import { type PurgeResult, purge } from '../../src/directory/purge.ts'
import { listStoredFiles } from '../../src/disk/file-names.ts'
import type { MemoryDisk } from '../../src/disk/memory-disk.ts'
import { selectLogFiles } from '../../src/log/txn-log-reader.ts'
import { DIRECTORY, emptyDisk, putFile } from '../log/sample-log.ts'

/** The smallest content that passes `isPlausibleSnapshot`. */
const PLAUSIBLE = new Uint8Array([0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 0x2f])

function diskWith(...names: string[]): MemoryDisk {
  const disk = emptyDisk()
  for (const name of names) putFile(disk, `${DIRECTORY}/${name}`, name.startsWith('snapshot') ? PLAUSIBLE : new Uint8Array(20))
  return disk
}

function run(disk: MemoryDisk, retainCount = 3): PurgeResult {
  return purge({ disk, snapshotDirectory: DIRECTORY, logDirectory: DIRECTORY, retainCount, logger: silentLogger })
}

test('the newest snapshots stay, with every log that they need', () => {
  const disk = diskWith(
    'snapshot.0',
    'snapshot.10',
    'snapshot.20',
    'snapshot.30',
    'snapshot.40',
    'log.1',
    'log.11',
    'log.19',
    'log.25',
    'log.41',
  )
  const { removed } = run(disk)
  expect(removed.map((path) => path.slice(DIRECTORY.length + 1)).sort()).toEqual(['log.1', 'log.11', 'snapshot.0', 'snapshot.10'])
  expect(disk.list(DIRECTORY).sort()).toEqual(['log.19', 'log.25', 'log.41', 'snapshot.20', 'snapshot.30', 'snapshot.40'])
})

test('for each retained snapshot the logs that its recovery reads are retained', () => {
  for (let first = 0; first < 12; first++) {
    const logs = [1, 7, 13, 30, 45].map((zxid) => `log.${(zxid + first).toString(16)}`)
    const disk = diskWith('snapshot.0', 'snapshot.8', 'snapshot.10', 'snapshot.18', 'snapshot.2b', ...logs)
    const before = listStoredFiles(disk, DIRECTORY, 'log')
    run(disk)
    const kept = new Set(disk.list(DIRECTORY))
    for (const snapshot of listStoredFiles(disk, DIRECTORY, 'snapshot')) {
      for (const log of selectLogFiles(before, snapshot.zxid + 1)) expect(kept).toContain(log.name)
    }
  }
})

test('a log that begins at the zxid of the oldest retained snapshot makes the previous log unnecessary', () => {
  const disk = diskWith('snapshot.20', 'snapshot.30', 'snapshot.40', 'log.11', 'log.20')
  run(disk)
  expect(disk.list(DIRECTORY).sort()).toEqual(['log.20', 'snapshot.20', 'snapshot.30', 'snapshot.40'])
})

test('incomplete snapshots do not count, and are removed if they are older than the retained ones', () => {
  const disk = diskWith('snapshot.10', 'snapshot.20', 'snapshot.30')
  putFile(disk, `${DIRECTORY}/snapshot.5`, new Uint8Array(3))
  putFile(disk, `${DIRECTORY}/snapshot.25`, new Uint8Array(3))
  putFile(disk, `${DIRECTORY}/snapshot.40`, new Uint8Array(3))
  run(disk)
  expect(disk.list(DIRECTORY).sort()).toEqual(['snapshot.10', 'snapshot.20', 'snapshot.25', 'snapshot.30', 'snapshot.40'])
})

test('without a usable snapshot nothing is removed', () => {
  const disk = diskWith('log.1', 'log.5')
  putFile(disk, `${DIRECTORY}/snapshot.3`, new Uint8Array(3))
  expect(run(disk)).toEqual({ removed: [], failed: [] })
})

test('at least three snapshots are retained', () => {
  const disk = diskWith('snapshot.1', 'snapshot.2', 'snapshot.3', 'snapshot.4')
  run(disk, 1)
  expect(disk.list(DIRECTORY).sort()).toEqual(['snapshot.2', 'snapshot.3', 'snapshot.4'])
})

test('files named like a log or snapshot without a zxid are removed, and other files are kept', () => {
  const disk = diskWith(
    'snapshot.1',
    'log.1',
    'log.backup',
    'snapshot.old',
    'currentEpoch',
    'logbook',
    'tskeeper-unfinished-snapshot.9',
  )
  run(disk)
  expect(disk.list(DIRECTORY).sort()).toEqual([
    'currentEpoch',
    'log.1',
    'logbook',
    'snapshot.1',
    'tskeeper-unfinished-snapshot.9',
  ])
})

test('each path is reported before its removal, and one failure does not stop the purge', () => {
  const disk = diskWith('snapshot.1', 'snapshot.2', 'snapshot.3', 'snapshot.4', 'snapshot.5')
  disk.failNext({ operation: 'remove', code: 'EACCES' })
  const notifications: string[] = []
  const result = purge({
    disk,
    snapshotDirectory: DIRECTORY,
    logDirectory: DIRECTORY,
    retainCount: 3,
    logger: silentLogger,
    onRemove: (path) => {
      expect(disk.exists(path)).toBe(true)
      notifications.push(path)
    },
  })
  expect(notifications).toEqual([`${DIRECTORY}/snapshot.1`, `${DIRECTORY}/snapshot.2`])
  expect(result.removed).toEqual([`${DIRECTORY}/snapshot.2`])
  expect(result.failed.map(({ path, error }) => [path, error.code])).toEqual([[`${DIRECTORY}/snapshot.1`, 'EACCES']])
})

test('a file that the server moved in the meantime is not an error', () => {
  const disk = diskWith('snapshot.0', 'snapshot.10', 'snapshot.20', 'snapshot.30', 'log.1')
  const onRemove = (path: string): void => {
    if (path.endsWith('snapshot.0')) disk.remove(path)
  }
  const options = { disk, snapshotDirectory: DIRECTORY, logDirectory: DIRECTORY, retainCount: 3, logger: silentLogger }
  expect(purge({ ...options, onRemove })).toEqual({ removed: [], failed: [] })
  expect(disk.exists(`${DIRECTORY}/snapshot.0`)).toBe(false)
})
