import { Op } from '@tskeeper/protocol/server'
import { writeSnapshotNow } from '@tskeeper/storage/snapshot/snapshot-writer'
import { expect, test } from 'vitest'
import { logBytes, putLog, transaction } from '../../../history/test/sample-directory.ts'
import { DIRECTORY, emptyDisk } from '../../../storage/test/log/sample-log.ts'
import { emptyTree, ListSource, writerOptions } from '../../../storage/test/snapshot/sample-snapshot.ts'
import { replayDirectory, replayOntoSnapshotFile } from '../../src/offline/backup-replay.ts'

test('an empty last log is reported as truncated and stays on the disk, for a directory and for a file in it', async () => {
  const disk = emptyDisk()
  const path = writeSnapshotNow({ ...writerOptions(disk, new ListSource([...emptyTree], 0)), isDigestWritten: false })
  const txn = { path: '/', data: null, version: 1 }
  putLog(disk, 1, logBytes([transaction(1, 1n, { type: Op.setData, txn })]))
  putLog(disk, 2, new Uint8Array(0))
  const expected = { replayedCount: 1, truncatedLogs: [`${DIRECTORY}/log.2`] }
  expect(await replayDirectory(disk, DIRECTORY, DIRECTORY, null)).toMatchObject(expected)
  expect(await replayOntoSnapshotFile(disk, { path, zxid: 0 }, DIRECTORY, null)).toMatchObject(expected)
  expect(disk.list(DIRECTORY).sort()).toEqual(['log.1', 'log.2', 'snapshot.0'])
})
