// Handles a snapshot that is newer than all logs.
//
// Usually a leader took the snapshot at the start of its epoch, and the logs end at the same state. But the logs may also be left
// over from before the member received a leader's snapshot: Apache's server keeps them, and our older releases could crash before
// removing them. Such logs must be quarantined, or the next log would appear to continue them.

import type { Database } from '@tskeeper/core'
import { hexText, isEpochStart } from '@tskeeper/protocol/basics'
import { ByteReader, Op, readTransaction } from '@tskeeper/protocol/server'
import { LOG_PREFIX, listStoredFiles, SNAPSHOT_PREFIX } from '../disk/file-names.ts'
import type { LogCursor } from '../log/log-cursor.ts'
import { readLogBlocking, throwIfCorruptLog } from '../log/read-log.ts'
import { type HistoryStore, switchHistory } from './quarantine/history-switch.ts'
import { isFileCorruptionError } from './recovery.ts'

export interface LogsBehindSnapshotOptions extends HistoryStore {
  readonly entryLengthMax: number
}

/**
 * Call this after loading the snapshot of `snapshotZxid` with nothing to replay. If the logs end at the snapshot's state, it sets
 * `lastTransactionZxid` from them. If they certainly do not, it quarantines them.
 */
export function reconcileLogsBehindSnapshot(options: LogsBehindSnapshotOptions, database: Database, snapshotZxid: number): void {
  const { disk, directories } = options
  const snapshots = listStoredFiles(disk, directories.snapshotDirectory, SNAPSHOT_PREFIX)
  const newest = snapshots.pop()
  // Keep the logs if there is a newer, unreadable snapshot: an operator may repair it, and recovery would then need them.
  if (newest === undefined || newest.zxid !== snapshotZxid) return
  const last = lastEntry(options)
  if (last === null || last.zxid >= snapshotZxid) return
  const isJoined = followsOn(database, snapshotZxid, last)
  if (isJoined === true) database.lastTransactionZxid = last.zxid
  if (isJoined !== false) return
  switchHistory(options, {
    reason: {
      word: 'older',
      text: `the snapshot of ${hexText(snapshotZxid)} holds transactions that the logs, which end at ${hexText(last.zxid)}, lack`,
    },
    lastZxid: last.zxid,
    snapshots: snapshots.filter((file) => file.name !== newest.name),
    logs: listStoredFiles(disk, directories.logDirectory, LOG_PREFIX),
  })
}

interface LastEntry {
  readonly zxid: number
  /** The tree digest after this entry; null if the log has none. */
  readonly treeDigest: bigint | null
}

/** Whether the tree is the state directly after the entry `last`. Null if unknown. */
function followsOn(database: Database, snapshotZxid: number, last: LastEntry): boolean | null {
  if (database.lastTransactionZxid < snapshotZxid) return database.lastTransactionZxid === last.zxid
  if (!isEpochStart(snapshotZxid)) return false
  if (!database.options.isDigestEnabled || last.treeDigest === null) return null
  return last.treeDigest === database.tree.digest.toBigInt()
}

function lastEntry({ disk, directories, entryLengthMax }: LogsBehindSnapshotOptions): LastEntry | null {
  for (const { path } of listStoredFiles(disk, directories.logDirectory, LOG_PREFIX).reverse()) {
    if (disk.size(path) === 0) continue
    try {
      const last = throwIfCorruptLog(readLogBlocking({ disk, path, entryLengthMax }, readToEnd))
      if (last !== null) return last
    } catch (error) {
      // Ignore corruption, because startup does not need this log.
      if (isFileCorruptionError(error)) return null
      throw error
    }
  }
  return null
}

function readToEnd(cursor: LogCursor): LastEntry | null {
  // Find the last entry that is not an error transaction, because those change nothing and have no digest.
  let changeAt = 0
  while (cursor.next()) if (cursor.type !== Op.error) changeAt = cursor.offset
  const { zxid } = cursor
  return zxid < 0 ? null : { zxid, treeDigest: changeAt === 0 ? null : digestAt(cursor, changeAt) }
}

function digestAt(cursor: LogCursor, offset: number): bigint | null {
  cursor.seek(offset)
  cursor.next()
  const { digest } = readTransaction(new ByteReader(cursor.buffer.bytes.subarray(cursor.start, cursor.end)))
  return digest === null ? null : BigInt.asUintN(64, digest.treeDigest)
}
