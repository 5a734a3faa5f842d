// Loads data directories written by Apache's servers into the real database. Each transaction carries Apache's tree digest, so
// the tree is verified after every step.

import { Database, DatabaseRestorer } from '@tskeeper/core'
import { silentLogger } from '@tskeeper/protocol/basics'
import { expect, test } from 'vitest'
import { ManualClock } from '../../../../tests/support/manual-runtime.ts'
import { locateDirectories } from '../../src/directory/data-directories.ts'
import { type RecoveryResult, recover } from '../../src/directory/recovery.ts'
import type { MemoryDisk } from '../../src/disk/memory-disk.ts'
import { NodeDisk } from '../../src/disk/node-disk.ts'
import { DIRECTORY, emptyDisk, flipBit, putFile } from '../log/sample-log.ts'

const GOLDEN = `${import.meta.dirname}/../golden`
const files = new NodeDisk()
const EPOCH = 4294967296

function directoryOf(server: string, isTaken: (name: string) => boolean = () => true): MemoryDisk {
  const disk = emptyDisk()
  for (const name of files.list(`${GOLDEN}/${server}/version-2`)) {
    if (isTaken(name)) putFile(disk, `${DIRECTORY}/${name}`, files.readFile(`${GOLDEN}/${server}/version-2/${name}`))
  }
  return disk
}

function load(disk: MemoryDisk): Promise<RecoveryResult<Database>> {
  const make = (): Database =>
    new Database({ hashSeed: 1, isDigestEnabled: true, areExtendedTypesEnabled: true, hasOldTtlNodes: false })
  return recover<Database>({
    disk,
    directories: locateDirectories('/data', '/data'),
    target: {
      createForSnapshot() {
        const database = make()
        return { database, target: new DatabaseRestorer(database) }
      },
      createFresh: make,
      replay: (database, bytes, start, end) => database.apply(bytes, new DataView(bytes.buffer), start, end),
    },
    isAutocreateAllowed: true,
    isEmptySnapshotTrusted: false,
    entryLengthMax: 2 * 0xfffff,
    clock: new ManualClock(),
    logger: silentLogger,
  })
}

test.each(['s1', 's3', 's4'])('the tree of %s matches the logged digest after every transaction', async (server) => {
  const recovery = await load(directoryOf(server, (name) => !name.startsWith('snapshot.') || name === 'snapshot.0'))
  expect(recovery.snapshotZxid).toBe(0)
  expect(recovery.lastZxid).toBe(5 * EPOCH + 3)
  expect(recovery.replayedCount).toBe(0x17 + 3 + 0x79 + 3)
  expect(recovery.database.digestMismatchCount).toBe(0)
})

test.each(['s1', 's3', 's4'])(
  'the newest snapshot of %s and the rest of its log give the same tree as its whole log',
  async (server) => {
    const intact = await load(directoryOf(server, (name) => !name.startsWith('snapshot.') || name === 'snapshot.0'))
    const recovery = await load(directoryOf(server))
    expect(recovery.lastZxid).toBe(intact.lastZxid)
    expect(recovery.database.digestMismatchCount).toBe(0)
    expect(recovery.database.tree.digest.toBigInt()).toBe(intact.database.tree.digest.toBigInt())
    expect(recovery.database.tree.nodeCount).toBe(intact.database.tree.nodeCount)
    expect([...recovery.database.sessions]).toEqual([...intact.database.sessions])
  },
)

test('recovery falls back to the older snapshot without loss, wherever the newest one is corrupt', async () => {
  const intact = await load(directoryOf('s1'))
  const name = 'snapshot.200000003'
  const bytes = files.readFile(`${GOLDEN}/s1/version-2/${name}`)
  for (let i = 16; i < bytes.length - 5; i += 11) {
    const disk = directoryOf('s1')
    const corrupted = Uint8Array.from(bytes)
    flipBit(corrupted, i, i % 8)
    putFile(disk, `${DIRECTORY}/${name}`, corrupted)
    const recovery = await load(disk)
    expect(recovery.snapshotZxid).toBe(0)
    expect(recovery.lastZxid).toBe(intact.lastZxid)
    expect(recovery.database.tree.digest.toBigInt()).toBe(intact.database.tree.digest.toBigInt())
    expect(recovery.database.digestMismatchCount).toBe(0)
  }
})

test.each(['gz', 'snappy'])('the compressed snapshot of an empty tree is loaded: %s', async (folder) => {
  const { database, lastZxid } = await load(directoryOf(folder))
  expect(lastZxid).toBe(0)
  expect(database.tree.nodeCount).toBe(4)
  expect(database.tree.digest.toBigInt()).toBe(0x51c6d660n)
})
