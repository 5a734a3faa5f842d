import { ByteWriter, Op } from '@tskeeper/protocol/server'
import { locateDirectories } from '@tskeeper/storage/directory/data-directories'
import { isAwaitingLeader } from '@tskeeper/storage/directory/quarantine/history-switch'
import { listQuarantineFolders } from '@tskeeper/storage/directory/quarantine/quarantine-folder'
import type { MemoryDisk } from '@tskeeper/storage/disk/memory-disk'
import { beginEntry, endEntry } from '@tskeeper/storage/log/txn-log-entry'
import { writeSnapshotNow } from '@tskeeper/storage/snapshot/snapshot-writer'
import { expect, test } from 'vitest'
import { ManualTimers } from '../../../../tests/support/manual-runtime.ts'
import { RecordingLogger } from '../../../../tests/support/recording-logger.ts'
import { DIRECTORY, emptyDisk, putFile } from '../../../storage/test/log/sample-log.ts'
import { ListSource, sampleTree, writerOptions } from '../../../storage/test/snapshot/sample-snapshot.ts'
import { ServerMetrics } from '../../src/telemetry/metrics/server-metrics.ts'
import { EMPTY_TREE_DIGEST, EPOCH, openReplica as open, putEpochStart, putSessionLog } from '../replica-fixtures.ts'

/** Writes a log of error transactions, which change nothing. Each carries the given digest. */
function putLog(disk: MemoryDisk, first: number, count: number, digest: bigint | null = null): void {
  const out = new ByteWriter()
  out.writeInt(0x5a4b4c47)
  out.writeInt(2)
  out.writeLong(0n)
  for (let i = 0; i < count; i++) {
    const start = beginEntry(out)
    out.writeLong(1n)
    out.writeInt(i)
    out.writeNumber(first + i)
    out.writeNumber(1)
    out.writeInt(Op.error)
    out.writeInt(-101)
    if (digest !== null) {
      out.writeInt(2)
      out.writeLong(digest)
    }
    endEntry(out, start)
  }
  putFile(disk, `${DIRECTORY}/log.${first.toString(16)}`, out.toBytes())
}

function putSnapshot(disk: MemoryDisk, zxid: number): void {
  writeSnapshotNow(writerOptions(disk, new ListSource([...sampleTree(3, 20)], zxid)))
}

/** The names of the logs and snapshots. */
function files(disk: MemoryDisk): string[] {
  return disk
    .list(DIRECTORY)
    .filter((name) => /^(log|snapshot)\./.test(name))
    .sort()
}

test('a member without new writes keeps its logs, and knows its last transaction', async () => {
  // This release writes the first of these digest zxids, and earlier releases wrote the second.
  for (const digestZxid of [EPOCH + 5, 4 * EPOCH]) {
    const disk = emptyDisk()
    putSnapshot(disk, 0)
    putSessionLog(disk, EPOCH + 1, 5)
    putEpochStart(disk, digestZxid, EMPTY_TREE_DIGEST)
    for (let round = 0; round < 3; round++) {
      const { replica } = await open(disk, true)
      expect([replica.database.lastZxid, replica.database.lastTransactionZxid]).toEqual([4 * EPOCH, EPOCH + 5])
      replica.close()
    }
    expect(files(disk)).toEqual(['log.100000001', 'snapshot.0', 'snapshot.400000000'])
  }
})

test('logs that end before the last transaction of the snapshot are quarantined, so that a new log cannot hide the gap', async () => {
  const cases = [
    () => putEpochStart(disk, 3 * EPOCH + 9, EMPTY_TREE_DIGEST),
    () => putSnapshot(disk, 4 * EPOCH),
    () => putSnapshot(disk, 4 * EPOCH + 2),
  ]
  let disk = emptyDisk()
  for (const putNewest of cases) {
    disk = emptyDisk()
    putSnapshot(disk, 0)
    putLog(disk, EPOCH + 1, 1)
    putSessionLog(disk, EPOCH + 2, 4)
    putNewest()
    const [newest] = files(disk).slice(-1)
    await open(disk, true)
    expect(files(disk)).toEqual([newest])
    expect(setAside(disk)).toEqual({ word: 'older', names: ['log.100000001', 'log.100000002', 'snapshot.0'] })
  }
})

test('a member keeps its logs and older files if there is no gap between the logs and its snapshot', async () => {
  const disk = emptyDisk()
  putSnapshot(disk, 0)
  putLog(disk, EPOCH + 1, 5)
  putSnapshot(disk, EPOCH + 5)

  const { recovery } = await open(disk, true)

  expect(recovery.lastZxid).toBe(EPOCH + 5)
  expect(files(disk)).toEqual(['log.100000001', 'snapshot.0', 'snapshot.100000005'])
})

test('a standalone server keeps its older files when a snapshot is ahead of its logs', async () => {
  const disk = emptyDisk()
  putSnapshot(disk, 0)
  putLog(disk, EPOCH + 1, 5)
  putSnapshot(disk, 4 * EPOCH)

  await open(disk, false)

  expect(files(disk)).toEqual(['log.100000001', 'snapshot.0', 'snapshot.400000000'])
})

/** Runs timers and disk operations until `begin` calls back. */
async function finished(disk: MemoryDisk, timers: ManualTimers, begin: (done: () => void) => void): Promise<void> {
  await new Promise<void>((resolve) => {
    begin(resolve)
    timers.run()
    disk.completeSyncs()
  })
}

/** Returns the logs and snapshots in the only quarantine folder, and the word that follows the time in the folder's name. */
function setAside(disk: MemoryDisk): { readonly word: string; readonly names: string[] } {
  const [history, ...more] = listQuarantineFolders(disk, locateDirectories('/data', '/data'))
  if (history === undefined || more.length > 0) throw new Error(`${more.length + 1} folders, or none`)
  return { word: history.name.slice(16), names: disk.list(`${history.paths[0]}/version-2`).sort() }
}

test('a restored backup replaces the old files, which are quarantined, including a snapshot of the same name', async () => {
  const disk = emptyDisk()
  putSnapshot(disk, 0)
  putLog(disk, 1, 5)
  putSnapshot(disk, 5)
  const timers = new ManualTimers()
  const deps = { logger: new RecordingLogger(), metrics: new ServerMetrics(), timers }
  const { replica } = await open(disk, true, {}, deps)
  const { database } = replica.newDatabaseToRestore()
  database.createReservedNodes()
  const moments: MemoryDisk[] = []
  disk.onChange = () => moments.push(disk.clone())
  database.lastZxid = database.lastTransactionZxid = 5
  replica.installBackup(database)
  await finished(disk, timers, (done) => replica.snapshots.writeNow(done))
  disk.onChange = () => {}
  expect(files(disk)).toEqual(['snapshot.5'])
  expect(setAside(disk)).toEqual({ word: 'restore', names: ['log.1', 'snapshot.0', 'snapshot.5'] })
  expect(deps.logger.text('warn')).toMatch(
    /Set aside 2 snapshots and 1 transaction log up to zxid 0x5, because an operator restored a backup/,
  )
  replica.close()

  const { recovery } = await open(disk, true)
  expect([recovery.lastZxid, recovery.database.tree.nodeCount]).toEqual([5, database.tree.nodeCount])

  const found = new Set<string>()
  for (const moment of moments) {
    moment.crash({ survivingNameChanges: 1 })
    const { recovery: recovered } = await open(moment, true)
    found.add(`${recovered.database.tree.nodeCount} nodes, ${files(moment).join(' ')}`)
  }
  expect(found).toEqual(new Set(['4 nodes, log.1 snapshot.0 snapshot.5', `${database.tree.nodeCount} nodes, snapshot.5`]))
})

test('old logs are never replayed onto an older snapshot from the leader, at whichever point the power fails', async () => {
  const disk = emptyDisk()
  putSnapshot(disk, 0)
  putLog(disk, 9 * EPOCH + 1, 5)
  const timers = new ManualTimers()
  const { replica } = await open(disk, true, {}, { logger: new RecordingLogger(), metrics: new ServerMetrics(), timers })
  const { database } = replica.newDatabaseToRestore()
  database.createReservedNodes()
  database.lastZxid = 4 * EPOCH
  replica.replaceDatabase(database)
  expect(files(disk)).toEqual(['log.900000001', 'snapshot.0'])
  const moments: MemoryDisk[] = []
  disk.onChange = () => moments.push(disk.clone())
  await finished(disk, timers, (done) => replica.snapshots.writeNow(done))
  expect(files(disk)).toEqual(['snapshot.400000000'])

  const found = new Set<number>()
  for (const moment of moments) {
    moment.crash()
    found.add((await open(moment, true)).recovery.lastZxid)
  }
  expect(found).toEqual(new Set([9 * EPOCH + 5, 4 * EPOCH]))
})

test('after truncation to a zxid that the log lacks, the replica reports its actual last zxid', async () => {
  const cut = async (zxid: number): Promise<[boolean, number, number]> => {
    const disk = emptyDisk()
    putSnapshot(disk, 0)
    putLog(disk, 1, 5)
    putLog(disk, EPOCH + 1, 5)
    const { replica } = await open(disk, true)
    const isCut = await replica.truncate(zxid)
    return [isCut, replica.database.lastZxid, replica.database.lastTransactionZxid]
  }
  expect(await cut(EPOCH + 3)).toEqual([true, EPOCH + 3, EPOCH + 3])
  expect(await cut(EPOCH)).toEqual([true, EPOCH, 5])
  expect(await cut(9)).toEqual([true, 5, 5])
})

test('truncation drops the changes of a snapshot that ended after the zxid, even if the log lacks them', async () => {
  for (const loggedCount of [5, 3]) {
    const disk = emptyDisk()
    putSnapshot(disk, 0)
    putLog(disk, 1, loggedCount)
    const source = new ListSource(sampleTree(9, 20), 2)
    source.digest = { zxid: 5, version: 2, digest: 0n }
    writeSnapshotNow(writerOptions(disk, source))
    const { replica } = await open(disk, true)
    expect(replica.database.find('/node-é-8')).not.toBe(0)

    expect(await replica.truncate(3)).toBe(true)

    expect([replica.database.lastZxid, replica.database.find('/node-é-8')]).toEqual([3, 0])
    expect(files(disk)).toEqual(['log.1', 'snapshot.0'])
  }
})

test('truncation keeps the tree if it removes a snapshot that is only named after a later epoch', async () => {
  const disk = emptyDisk()
  putSnapshot(disk, 0)
  putLog(disk, EPOCH + 1, 3)
  const { replica } = await open(disk, true)
  const { database } = replica
  putEpochStart(disk, EPOCH + 3, EMPTY_TREE_DIGEST)
  putLog(disk, 4 * EPOCH + 1, 2)

  expect(await replica.truncate(EPOCH + 3)).toBe(true)

  expect(replica.database).toBe(database)
  expect(files(disk)).toEqual(['log.100000001', 'snapshot.0'])
})

test('truncation after the last applied transaction keeps the tree, even if the snapshot is compressed', async () => {
  const disk = emptyDisk()
  writeSnapshotNow(writerOptions(disk, new ListSource(sampleTree(3, 20)), 'snappy'))
  putLog(disk, 1, 3)
  const { replica } = await open(disk, true)
  const { database } = replica
  putLog(disk, 4, 2)

  expect(await replica.truncate(3)).toBe(true)

  expect(replica.database).toBe(database)
  expect(files(disk)).toEqual(['log.1', 'snapshot.0.snappy'])
  expect(await replica.truncate(2)).toBe(false)
})

test('a server whose data is quarantined does not count in elections until a leader has sent it data', async () => {
  const disk = emptyDisk()
  putSnapshot(disk, 0)
  putLog(disk, 1, 5)
  putFile(disk, `${DIRECTORY}/acceptedEpoch`, new TextEncoder().encode('7'))
  putFile(disk, `${DIRECTORY}/currentEpoch`, new TextEncoder().encode('6'))
  putFile(disk, `${DIRECTORY}/historyId`, new TextEncoder().encode('77'))
  const timers = new ManualTimers()
  const { replica } = await open(disk, true, {}, { logger: new RecordingLogger(), metrics: new ServerMetrics(), timers })
  expect(isAwaitingLeader(disk, replica.directories)).toBe(false)
  const moments: MemoryDisk[] = []
  disk.onChange = () => moments.push(disk.clone())
  await replica.quarantineHistory('it is not the history of this ensemble')
  disk.onChange = () => {}

  expect([isAwaitingLeader(disk, replica.directories), replica.database.lastZxid, replica.hasSnapshot()]).toEqual([
    true,
    0,
    false,
  ])
  expect(disk.list(DIRECTORY).sort()).toEqual(['acceptedEpoch', 'awaiting-leader'])
  expect(setAside(disk)).toEqual({
    word: 'refused',
    names: ['acceptedEpoch', 'currentEpoch', 'historyId', 'log.1', 'snapshot.0'],
  })
  const restarted = await open(disk.clone(), true)
  expect([restarted.recovery.lastZxid, restarted.recovery.isSnapshotNeeded]).toEqual([-1, false])

  const found = new Set<number>()
  for (const moment of moments) {
    moment.crash()
    found.add((await open(moment, true)).recovery.lastZxid)
  }
  expect(found).toEqual(new Set([5, -1]))

  const { database } = replica.newDatabaseToRestore()
  database.createReservedNodes()
  database.lastZxid = EPOCH
  replica.replaceDatabase(database)
  await finished(disk, timers, (done) => replica.snapshots.writeNow(done))
  expect(isAwaitingLeader(disk, replica.directories)).toBe(false)
  expect(disk.list(DIRECTORY).sort()).toEqual(['acceptedEpoch', 'snapshot.100000000'])
})

test('the file initialize lets a server start empty after its data was quarantined', async () => {
  const disk = emptyDisk()
  putSnapshot(disk, 0)
  putLog(disk, 1, 5)
  const { replica } = await open(disk, true)
  await replica.quarantineHistory('it is not the history of this ensemble')
  putFile(disk, '/data/initialize', new Uint8Array(0))
  const { replica: next, recovery } = await open(disk, true)
  expect([recovery.lastZxid, recovery.isSnapshotNeeded]).toEqual([0, true])
  next.snapshots.writeFirst()
  expect(disk.list(DIRECTORY).sort()).toEqual(['snapshot.0'])
})

test('a new database has nothing to quarantine', async () => {
  const disk = emptyDisk()
  const timers = new ManualTimers()
  const { replica, recovery } = await open(
    disk,
    true,
    {},
    { logger: new RecordingLogger(), metrics: new ServerMetrics(), timers },
  )
  expect(recovery.isSnapshotNeeded).toBe(true)
  replica.snapshots.writeFirst()
  const { database } = replica.newDatabaseToRestore()
  database.createReservedNodes()
  database.lastZxid = EPOCH
  replica.replaceDatabase(database)
  await finished(disk, timers, (done) => replica.snapshots.writeNow(done))
  expect(files(disk)).toEqual(['snapshot.100000000'])
  expect(listQuarantineFolders(disk, locateDirectories('/data', '/data'))).toEqual([])
})

test('the window keeps commitLogCount transactions for learners, and at least 500', async () => {
  const disk = emptyDisk()
  putSnapshot(disk, 0)
  putLog(disk, 1, 900)

  const more = await open(disk, true, { commitLogCount: '700' })
  const fewer = await open(disk, true, { commitLogCount: '3' })

  expect(more.replica.window.committedCount).toBe(700)
  expect(fewer.replica.window.committedCount).toBe(500)
})

test('digest mismatches during log replay are counted, and the first one is logged', async () => {
  const replayed = async (digest: bigint): Promise<[count: number, warnings: number]> => {
    const disk = emptyDisk()
    putLog(disk, 1, 3, digest)
    const deps = { logger: new RecordingLogger(), metrics: new ServerMetrics() }
    await open(disk, false, { 'snapshot.trust.empty': 'true' }, deps)
    return [
      deps.metrics.failures.digestMismatches,
      deps.logger.lines.filter((line) => line.includes('0x1 has a digest mismatch')).length,
    ]
  }
  // First the digest of an empty tree, then a wrong one.
  expect(await replayed(1_371_985_504n)).toEqual([0, 0])
  expect(await replayed(7n)).toEqual([3, 1])
})

test('a member with a gap in its logs, as Apache followers leave, gets its data from the leader', async () => {
  const make = (): MemoryDisk => {
    const disk = emptyDisk()
    putSnapshot(disk, 0)
    putLog(disk, 1, 3)
    putLog(disk, 7, 3)
    return disk
  }
  const disk = make()
  const { replica, recovery } = await open(disk, true)
  expect([recovery.lastZxid, replica.integrityMonitor.loss]).toMatchObject([3, { lastZxid: 3, missingZxid: 7 }])
  expect(files(disk)).toEqual(['log.1', 'log.7', 'snapshot.0'])

  await expect(open(make(), false)).rejects.toThrow('the transactions between 0x3 and 0x7 are missing')
})
