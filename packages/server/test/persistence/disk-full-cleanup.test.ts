import { locateDirectories } from '@tskeeper/storage/directory/data-directories'
import { PinnedFiles } from '@tskeeper/storage/directory/pinned-files'
import { switchHistory } from '@tskeeper/storage/directory/quarantine/history-switch'
import { listQuarantineFolders } from '@tskeeper/storage/directory/quarantine/quarantine-folder'
import { writeSnapshotNow } from '@tskeeper/storage/snapshot/snapshot-writer'
import { expect, test, vi } from 'vitest'
import { ManualClock } from '../../../../tests/support/manual-runtime.ts'
import { RecordingLogger } from '../../../../tests/support/recording-logger.ts'
import { DIRECTORY, emptyDisk, putFile, sampleLogFile, upTo } from '../../../storage/test/log/sample-log.ts'
import { emptyTree, ListSource, writerOptions } from '../../../storage/test/snapshot/sample-snapshot.ts'
import { registerDiskFullCleanup } from '../../src/persistence/disk-full-cleanup.ts'
import { load } from '../config/config-fixtures.ts'

const PURGE_FIRST = ['4 snapshots, 1 set aside', '3 snapshots, 1 set aside', '3 snapshots, 0 set aside']

test.each([
  ['', true, PURGE_FIRST],
  ['autopurge.purgeInterval=1', true, PURGE_FIRST],
  ['autopurge.purgeInterval=1\nhistory.retain=7d', true, PURGE_FIRST],
  ['autopurge.purgeInterval=0', true, []],
  ['', false, ['5 snapshots, 0 set aside']],
])('with %j, and intact data: %s, a disk that stays full is emptied in the steps %j', (lines, isIntact, expected) => {
  const disk = emptyDisk()
  const directories = locateDirectories('/data', '/data')
  const store = { disk, directories, clock: new ManualClock(), logger: new RecordingLogger() }
  const log = { name: 'log.1', path: `${DIRECTORY}/log.1`, zxid: 1 }
  putFile(disk, log.path, sampleLogFile(upTo(3)))
  switchHistory(store, { reason: { word: 'refused', text: 'the test says so' }, lastZxid: 3, snapshots: [], logs: [log] })
  for (const zxid of [10, 20, 30, 40, 50]) writeSnapshotNow(writerOptions(disk, new ListSource(emptyTree, zxid)))
  const whenFull = vi.spyOn(disk, 'whenFull')
  registerDiskFullCleanup(load(`dataDir=/data\n${lines}`).config, store, new PinnedFiles(disk, directories), () => isIntact)

  const steps: string[] = []
  while (whenFull.mock.calls.some(([, makeRoom]) => makeRoom())) {
    const snapshots = disk.list(DIRECTORY).filter((name) => name.startsWith('snapshot.'))
    steps.push(`${snapshots.length} snapshots, ${listQuarantineFolders(disk, directories).length} set aside`)
  }
  expect(steps).toEqual(expected)
})
