import { DecodeError } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import { ManualClock } from '../../../../tests/support/manual-runtime.ts'
import { RecordingLogger } from '../../../../tests/support/recording-logger.ts'
import { locateDirectories, openDirectories } from '../../src/directory/data-directories.ts'
import {
  type RecoveryOptions,
  type RecoveryResult,
  type RecoveryTarget,
  recover,
  recoverUpToCorruption,
  writeFirstSnapshot,
} from '../../src/directory/recovery.ts'
import { MemoryDisk } from '../../src/disk/memory-disk.ts'
import { StartupError } from '../../src/disk/startup-error.ts'
import { CorruptLogError } from '../../src/log/corrupt-log-error.ts'
import { writeSnapshotNow } from '../../src/snapshot/snapshot-writer.ts'
import { DIRECTORY, emptyDisk, flipBit, LogFixture, putFile, sampleLogFile, upTo } from '../log/sample-log.ts'
import { CollectingTarget, emptyTree, ListSource, sampleTree, startWriter, writerOptions } from '../snapshot/sample-snapshot.ts'

const EPOCH = 2 ** 32

/** A fake database that records its snapshot and transactions. */
interface Collected {
  readonly nodes: CollectingTarget | null
  readonly replayed: number[]
}

const target: RecoveryTarget<Collected> = {
  createForSnapshot() {
    const nodes = new CollectingTarget()
    return { database: { nodes, replayed: [] }, target: nodes }
  },
  createFresh: () => ({ nodes: null, replayed: [] }),
  replay: (database, bytes, start) => database.replayed.push(new DataView(bytes.buffer).getUint32(start + 16)),
}

const directories = locateDirectories('/data', '/data')

function start(
  disk: MemoryDisk,
  options: Partial<RecoveryOptions<Collected>> = {},
  load = recover,
): Promise<RecoveryResult<Collected>> {
  return load({
    disk,
    directories,
    target,
    isAutocreateAllowed: true,
    isEmptySnapshotTrusted: false,
    entryLengthMax: 1 << 20,
    clock: new ManualClock(),
    logger: new RecordingLogger(),
    ...options,
  })
}

function putSnapshot(disk: MemoryDisk, zxid: number, nodeCount = 3): string {
  return writeSnapshotNow(writerOptions(disk, new ListSource(sampleTree(nodeCount, 20), zxid)))
}

function putLog(disk: MemoryDisk, zxids: readonly number[]): void {
  putFile(disk, `${DIRECTORY}/log.${(zxids[0] ?? 0).toString(16)}`, sampleLogFile(zxids))
}

function damage(disk: MemoryDisk, path: string): void {
  const bytes = disk.readFile(path)
  flipBit(bytes, 60, 0)
  putFile(disk, path, bytes)
}

test('the newest snapshot is loaded and the logs are replayed from there', async () => {
  const disk = emptyDisk()
  putSnapshot(disk, 0, 1)
  putSnapshot(disk, 5, 2)
  putLog(disk, [1, 2, 3])
  putLog(disk, [4, 5, 6, 7])
  const recovery = await start(disk)
  expect(recovery).toMatchObject({
    snapshotZxid: 5,
    lastZxid: 7,
    replayedCount: 2,
    isSnapshotNeeded: false,
    snapshot: { nodeCount: 3 },
  })
  expect(recovery.database.nodes?.nodes).toEqual(sampleTree(2, 20))
  expect(recovery.database.nodes?.finished?.zxid).toBe(5)
  expect(recovery.database.replayed).toEqual([6, 7])
})

test('without later log entries, the last zxid is that of the snapshot', async () => {
  const disk = emptyDisk()
  putSnapshot(disk, 9)
  expect(await start(disk)).toMatchObject({ snapshotZxid: 9, lastZxid: 9, replayedCount: 0 })
  putLog(disk, [8, 9])
  expect(await start(disk)).toMatchObject({ snapshotZxid: 9, lastZxid: 9, replayedCount: 0 })
})

test('a corrupt snapshot is logged and skipped, and an older one with more of the log gives the same state', async () => {
  const disk = emptyDisk()
  putSnapshot(disk, 2)
  damage(disk, putSnapshot(disk, 5))
  putFile(disk, `${DIRECTORY}/snapshot.7`, new Uint8Array(3))
  putLog(disk, upTo(8))
  const logger = new RecordingLogger()
  const recovery = await start(disk, { logger })
  expect(recovery).toMatchObject({ snapshotZxid: 2, lastZxid: 8 })
  expect(recovery.database.replayed).toEqual([3, 4, 5, 6, 7, 8])
  expect(logger.text('error')).toMatch(
    /Skipped a snapshot that cannot be used: corrupt snapshot \/data\/version-2\/snapshot\.5: /,
  )
})

test('recovery from an older snapshot is refused if the logs between it and the corrupt newest one are missing', async () => {
  const disk = emptyDisk()
  putSnapshot(disk, 2)
  damage(disk, putSnapshot(disk, 5))
  putLog(disk, [6, 7])
  await expect(start(disk)).rejects.toThrow(CorruptLogError)
  await expect(start(disk)).rejects.toThrow(/the snapshot ends at 0x2, but this entry is 0x6/)
})

test('recovery from an older snapshot is refused if the logs end before the corrupt newest snapshot', async () => {
  const disk = emptyDisk()
  putSnapshot(disk, 2)
  const newest = putSnapshot(disk, 9)
  putLog(disk, upTo(5))
  expect(await start(disk)).toMatchObject({ lastZxid: 9 })
  damage(disk, newest)
  await expect(start(disk)).rejects.toThrow(/snapshot\.9 cannot be used, .* the transactions from there to 0x9 are missing/)
})

test('a gap between epochs is detected when the missing transactions are only in a corrupt snapshot', async () => {
  const disk = emptyDisk()
  putSnapshot(disk, 0)
  putLog(disk, upTo(5))
  const source = new ListSource(sampleTree(2, 20), 4 * EPOCH)
  source.digest = { zxid: 3 * EPOCH + 7, version: 2, digest: 1n }
  const snapshot = writeSnapshotNow(writerOptions(disk, source))
  putLog(disk, [4 * EPOCH + 1])
  expect(await start(disk)).toMatchObject({ lastZxid: 4 * EPOCH + 1, replayedCount: 1 })
  damage(disk, snapshot)
  await expect(start(disk)).rejects.toThrow(/the transactions between 0x5 and 0x400000001 are missing/)
})

test('a corrupt snapshot from the start of an epoch is harmless, because the logs have all its transactions', async () => {
  const disk = emptyDisk()
  putSnapshot(disk, 0)
  putLog(disk, upTo(5))
  const source = new ListSource(sampleTree(2, 20), 4 * EPOCH)
  source.digest = { zxid: 5, version: 2, digest: 1n }
  damage(disk, writeSnapshotNow(writerOptions(disk, source)))
  expect(await start(disk)).toMatchObject({ lastZxid: 5, replayedCount: 5 })
  putLog(disk, [4 * EPOCH + 1])
  expect(await start(disk)).toMatchObject({ lastZxid: 4 * EPOCH + 1, replayedCount: 6 })
})

test('a server does not start empty if a torn snapshot shows that it had transactions', async () => {
  const disk = emptyDisk()
  putFile(disk, `${DIRECTORY}/snapshot.0`, new Uint8Array(3))
  expect(await start(disk)).toMatchObject({ lastZxid: 0, isSnapshotNeeded: true })
  putFile(disk, `${DIRECTORY}/snapshot.7`, new Uint8Array(3))
  await expect(start(disk)).rejects.toThrow(/snapshot\.7 is incomplete, .* the transactions up to 0x7 are missing/)
})

test('if no snapshot can be loaded, the start is refused with the error of the newest one', async () => {
  const disk = emptyDisk()
  damage(disk, putSnapshot(disk, 2))
  damage(disk, putSnapshot(disk, 5))
  await expect(start(disk)).rejects.toThrow(StartupError)
  await expect(start(disk)).rejects.toThrow(
    /none of the 2 snapshots in \/data\/version-2 can be used, the newest because: corrupt snapshot .*snapshot\.5/,
  )
})

test('logs without any snapshot are refused', async () => {
  for (const files of [() => putLog, () => undefined]) {
    const disk = emptyDisk()
    if (files() === undefined) putFile(disk, `${DIRECTORY}/log.1`, sampleLogFile([]))
    else putLog(disk, [1, 2])
    putFile(disk, `${DIRECTORY}/snapshot.1`, new Uint8Array(4))
    await expect(start(disk)).rejects.toThrow(StartupError)
    await expect(start(disk)).rejects.toThrow(
      /no usable snapshot in \/data\/version-2, but 1 transaction logs.*log\.1.*snapshot\.trust\.empty=true/,
    )
  }
})

test('logs without any snapshot are replayed onto an empty database when the operator trusts them', async () => {
  const disk = emptyDisk()
  putLog(disk, [1, 2, 3])
  const recovery = await start(disk, { isEmptySnapshotTrusted: true })
  expect(recovery).toMatchObject({ snapshotZxid: -1, snapshot: null, lastZxid: 3, replayedCount: 3, isSnapshotNeeded: true })
  expect(recovery.database.replayed).toEqual([1, 2, 3])
})

test('an empty directory gives a new database and its first snapshot', async () => {
  const disk = emptyDisk()
  const recovery = await start(disk)
  expect(recovery).toMatchObject({ snapshotZxid: -1, lastZxid: 0, replayedCount: 0, isSnapshotNeeded: true })
  expect(writeFirstSnapshot(directories, writerOptions(disk, new ListSource(emptyTree)))).toBe('/data/version-2/snapshot.0')
  disk.crash()
  expect(await start(disk)).toMatchObject({ snapshotZxid: 0, lastZxid: 0, isSnapshotNeeded: false })
})

test('with db.autocreate=false the marker file allows a new database, and is removed after the first snapshot', async () => {
  const disk = emptyDisk()
  putFile(disk, '/data/initialize', new Uint8Array(0))
  const closed = { isAutocreateAllowed: false }
  expect(await start(disk, closed)).toMatchObject({ lastZxid: 0, isSnapshotNeeded: true })
  // The marker survives a crash before the first snapshot.
  expect(await start(disk, closed)).toMatchObject({ lastZxid: 0, isSnapshotNeeded: true })
  writeFirstSnapshot(directories, writerOptions(disk, new ListSource(emptyTree)))
  expect(disk.exists('/data/initialize')).toBe(false)
  expect(await start(disk, closed)).toMatchObject({ snapshotZxid: 0, lastZxid: 0, isSnapshotNeeded: false })
})

test('with db.autocreate=false and no marker, the server waits for data from a leader', async () => {
  expect(await start(emptyDisk(), { isAutocreateAllowed: false })).toMatchObject({
    lastZxid: -1,
    replayedCount: 0,
    isSnapshotNeeded: false,
  })
})

test('the marker file is removed at every start that finds data', async () => {
  const disk = emptyDisk()
  putSnapshot(disk, 4)
  putFile(disk, '/data/initialize', new Uint8Array(0))
  await start(disk)
  expect(disk.exists('/data/initialize')).toBe(false)
})

test('the initialize marker is found in both dataLogDir and dataDir', async () => {
  for (const path of ['/data/initialize', '/logs/initialize']) {
    const disk = new MemoryDisk()
    const apart = openDirectories({
      disk,
      dataDir: '/data',
      dataLogDir: '/logs',
      isAutocreateAllowed: true,
      logger: new RecordingLogger(),
    })
    putFile(disk, path, new Uint8Array(0))
    expect(await start(disk, { directories: apart, isAutocreateAllowed: false })).toMatchObject({ lastZxid: 0 })
    writeFirstSnapshot(apart, { ...writerOptions(disk, new ListSource(emptyTree)), directory: apart.snapshotDirectory })
    expect(disk.exists(path)).toBe(false)
  }
})

test('a transaction that cannot be decoded stops the start with file and offset', async () => {
  const disk = emptyDisk()
  putSnapshot(disk, 0)
  putLog(disk, [1])
  const failing: RecoveryTarget<Collected> = {
    ...target,
    replay() {
      throw new DecodeError('the type 99', 28)
    },
  }
  await expect(start(disk, { target: failing })).rejects.toThrow(
    /log\.1 at byte 16: the transaction 0x1 cannot be decoded: the type 99/,
  )
})

test('a power failure at any point of a log roll and snapshot loses nothing', async () => {
  const disk = emptyDisk()
  putSnapshot(disk, 0)
  const fixture = new LogFixture(disk)
  const moments: { disk: MemoryDisk; confirmed: number }[] = []
  disk.onChange = () => moments.push({ disk: disk.clone(), confirmed: fixture.confirmed })
  fixture.append(1, 4)
  fixture.sync()
  fixture.log.roll()
  const { writer, outcomes } = startWriter(writerOptions(disk, new ListSource(sampleTree(1500, 200), 4)))
  for (let zxid = 5; writer.step(); zxid++) {
    fixture.append(zxid, zxid)
    fixture.sync()
  }
  disk.completeSyncs()
  fixture.append(fixture.offered + 1, fixture.offered + 2)
  fixture.sync()
  expect(outcomes).toEqual([null])
  expect(moments.length).toBeGreaterThan(20)
  for (const moment of moments) {
    for (const survivingBytes of [0, 1, 300_000, Number.MAX_SAFE_INTEGER]) {
      for (const survivingNameChanges of [0, 4]) {
        const crashed = moment.disk.clone()
        crashed.crash({ survivingBytes, survivingNameChanges })
        openDirectories({
          disk: crashed,
          dataDir: '/data',
          dataLogDir: '/data',
          isAutocreateAllowed: true,
          logger: new RecordingLogger(),
        })
        const recovery = await start(crashed)
        expect(recovery.lastZxid).toBeGreaterThanOrEqual(moment.confirmed)
        expect([0, 4]).toContain(recovery.snapshotZxid)
        expect(recovery.database.replayed).toEqual(upTo(recovery.lastZxid).slice(recovery.snapshotZxid))
      }
    }
  }
})

test('recovery syncs the entries that a killed process left unsynced', async () => {
  const disk = emptyDisk()
  putSnapshot(disk, 0, 1)
  disk.writeFile(`${DIRECTORY}/log.1`, sampleLogFile([1, 2]))
  expect(await start(disk)).toMatchObject({ lastZxid: 2 })
  disk.crash()
  expect(await start(disk)).toMatchObject({ lastZxid: 2 })
})

test('a failed sync ends the start, and does not count as corruption', async () => {
  const disk = emptyDisk()
  putSnapshot(disk, 0, 1)
  disk.writeFile(`${DIRECTORY}/log.1`, sampleLogFile([1, 2]))
  disk.failNext({ operation: 'sync', code: 'EIO' })
  await expect(start(disk, {}, recoverUpToCorruption)).rejects.toThrow(/cannot sync .*log\.1: EIO/)
})
