import { silentLogger } from '@tskeeper/protocol/basics'
import { expect, test } from 'vitest'
import { ManualClock } from '../../../../../tests/support/manual-runtime.ts'
import { type DataDirectories, locateDirectories } from '../../../src/directory/data-directories.ts'
import { finishHistorySwitch, type HistoryStore, setHistoryAside } from '../../../src/directory/quarantine/history-switch.ts'
import { listQuarantineFolders } from '../../../src/directory/quarantine/quarantine-folder.ts'
import type { MemoryDisk } from '../../../src/disk/memory-disk.ts'
import { emptyDisk, putFile, sampleLogFile, upTo } from '../../log/sample-log.ts'

function storeOf(disk: MemoryDisk, directories: DataDirectories = locateDirectories('/data', '/data')): HistoryStore {
  return { disk, directories, clock: new ManualClock(), logger: silentLogger }
}

test('with a separate dataLogDir, logs and snapshots go to two folders of the same name', () => {
  const disk = emptyDisk()
  disk.makeDirectory('/logs/version-2')
  putFile(disk, '/data/version-2/snapshot.5', new Uint8Array(20))
  putFile(disk, '/logs/version-2/log.6', sampleLogFile([6, 7]))
  const store = storeOf(disk, locateDirectories('/data', '/logs'))
  setHistoryAside(store, 'the test says so')
  const [history] = listQuarantineFolders(disk, store.directories)
  expect(history?.paths).toEqual(['/data/set-aside/20231114-221320-refused', '/logs/set-aside/20231114-221320-refused'])
  expect(disk.list(`${history?.paths[0]}/version-2`)).toEqual(['snapshot.5'])
  expect(disk.list(`${history?.paths[1]}/version-2`)).toEqual(['log.6'])
  for (const path of history?.paths ?? []) {
    const note = Buffer.from(disk.readFile(`${path}/README.txt`)).toString()
    expect(note).toContain('What: 1 snapshot and 1 transaction log up to zxid 0x6\nWhy:  the test says so\n')
    expect(note).toContain(`bin/tskeeper restore ${history?.paths[0]} --logs ${history?.paths[1]}`)
  }
})

test('the folder is created inside version-2 if that is a mount point or its parent is not writable', () => {
  for (const code of ['EXDEV', 'EACCES', 'EROFS']) {
    const disk = emptyDisk()
    putFile(disk, '/data/version-2/log.1', sampleLogFile(upTo(3)))
    disk.failNext({ operation: 'rename', code, pathPart: 'staged-probe' })
    const store = storeOf(disk)
    setHistoryAside(store, 'the test says so')
    disk.crash()
    finishHistorySwitch(store)
    const [history, ...more] = listQuarantineFolders(disk, store.directories)
    expect([history?.paths, more]).toEqual([['/data/version-2/set-aside/20231114-221320-refused'], []])
    expect(disk.list(`${history?.paths[0]}/version-2`)).toEqual(['log.1'])
    expect(disk.list('/data/version-2').sort()).toEqual(['awaiting-leader', 'set-aside'])
  }
})

test('two histories that are quarantined in the same second get separate folders', () => {
  const disk = emptyDisk()
  const store = storeOf(disk)
  for (let round = 0; round < 3; round++) {
    putFile(disk, '/data/version-2/log.1', sampleLogFile(upTo(3)))
    setHistoryAside(store, 'the test says so')
  }
  const names = listQuarantineFolders(disk, store.directories).map(({ name }) => name)
  expect(names).toEqual(['20231114-221320-refused', '20231114-221320-refused-2', '20231114-221320-refused-3'])
})

test('nothing changes if the folder cannot be created', () => {
  const disk = emptyDisk()
  putFile(disk, '/data/version-2/log.1', sampleLogFile(upTo(3)))
  disk.failNext({ operation: 'rename', code: 'EIO', pathPart: 'staged-probe' })
  const store = storeOf(disk)
  expect(() => setHistoryAside(store, 'the test says so')).toThrow(/EIO/)
  finishHistorySwitch(store)
  expect(disk.list('/data/version-2')).toEqual(['log.1'])
  expect(listQuarantineFolders(disk, store.directories)).toEqual([])
})

test('an archive of a folder is left alone, and does not prevent a start', () => {
  const disk = emptyDisk()
  const store = storeOf(disk)
  disk.makeDirectory('/data/set-aside')
  putFile(disk, '/data/set-aside/20231114-221320-refused.tar.gz', new Uint8Array(20))
  finishHistorySwitch(store)
  expect(listQuarantineFolders(disk, store.directories)).toEqual([])
  expect(disk.list('/data/set-aside')).toEqual(['20231114-221320-refused.tar.gz'])
})
