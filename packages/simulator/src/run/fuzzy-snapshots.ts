// Generates extra fuzzy snapshots of a run's history. The servers write few snapshots, and those are rarely fuzzy, because they begin with
// the newest nodes, where most changes happen. Here a database replays the history, and applies a random number of transactions between
// writing two nodes of a snapshot.

import { beginSnapshot, Database, type SeededRandom } from '@tskeeper/core'
import { silentLogger } from '@tskeeper/protocol/basics'
import type { ByteWriter } from '@tskeeper/protocol/server'
import { MemoryDisk } from '@tskeeper/server/internal/memory-disk'
import { writeSnapshotNow } from '@tskeeper/server/internals'
import type { Transaction } from '../invariants/transaction.ts'

/** The numbers of transactions that a snapshot overlaps. */
const OVERLAPS = [3, 6, 6, 12, 24]
/** About this many snapshots fit into a history, one after the other. */
const COUNT_PER_PASS = 8

export interface StoredSnapshot {
  readonly server: string
  readonly zxid: number
  readonly bytes: Uint8Array
}

export function emptyDatabase(): Database {
  return new Database({ hashSeed: 0, isDigestEnabled: true, areExtendedTypesEnabled: true, hasOldTtlNodes: false })
}

export function applyEncodedTransaction(database: Database, bytes: Uint8Array): void {
  database.apply(bytes, new DataView(bytes.buffer, bytes.byteOffset, bytes.length), 0, bytes.length)
}

/** Up to `count` snapshots from before the first restore. Each begins just before a change of the tree. */
export function generateFuzzySnapshots(committed: readonly Transaction[], random: SeededRandom, count: number): StoredSnapshot[] {
  const restoreIndex = committed.findIndex(({ restored }) => restored !== null)
  const history = restoreIndex < 0 ? committed : committed.slice(0, restoreIndex)
  const changeCount = history.filter(({ changes }) => changes.length > 0).length
  const snapshots: StoredSnapshot[] = []
  for (let pass = 0; pass < count / COUNT_PER_PASS && snapshots.length < count; pass++) {
    const database = emptyDatabase()
    database.createReservedNodes()
    const due = [...history]
    for (let next = due.shift(); next !== undefined && snapshots.length < count; next = due.shift()) {
      applyEncodedTransaction(database, next.bytes)
      // A digest mismatch means that the ensemble began with a different root node, so its history cannot be replayed here.
      if (database.digestMismatchCount > 0) return []
      if (due[0]?.changes.length && random.below(changeCount) < count)
        snapshots.push(snapshotDuring(database, due.splice(0, random.pick(OVERLAPS)), random))
    }
  }
  return snapshots
}

function snapshotDuring(database: Database, overlapped: Transaction[], random: SeededRandom): StoredSnapshot {
  const source = beginSnapshot(database)
  // The number of nodes that are written before each transaction.
  const span = random.pick([1, 4, database.tree.nodeCount, database.tree.nodeCount])
  const positions = overlapped.map(() => random.below(span)).sort((a, b) => a - b)
  let position = 0
  const writeNodes = (out: ByteWriter): boolean => {
    const due = positions.filter((one) => one === position).length
    position++
    for (const transaction of overlapped.splice(0, due)) applyEncodedTransaction(database, transaction.bytes)
    if (!source.writeNodes(out, 1)) return false
    for (const transaction of overlapped.splice(0)) applyEncodedTransaction(database, transaction.bytes)
    return true
  }
  const disk = new MemoryDisk()
  disk.makeDirectory('/data')
  const path = writeSnapshotNow({
    disk,
    directory: '/data',
    source: { ...source, writeNodes },
    format: 'plain',
    isDigestWritten: true,
    isLastZxidWritten: true,
    clock: { nowMs: () => 0, monotonicMs: () => 0 },
    logger: silentLogger,
  })
  return { server: 'the simulator', zxid: source.zxid, bytes: disk.readFile(path) }
}
