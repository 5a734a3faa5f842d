// Reads and replays logs for the tools that rebuild a tree outside a server. Each tool chooses its own snapshot.

import { byteAreaOf, type Database } from '@tskeeper/core'
import { silentLogger } from '@tskeeper/protocol/basics'
import { txnTimeMs } from '@tskeeper/protocol/server'
import { OverlayDisk } from '@tskeeper/storage/disk/overlay-disk'
import { EpochGapDetector } from '@tskeeper/storage/log/epoch-gaps'
import { ANY_ENTRY_LENGTH } from '@tskeeper/storage/log/log-cursor'
import { type OnLogEntry, type ReadLogsOptions, type ReadLogsResult, readTxnLogs } from '@tskeeper/storage/log/txn-log-reader'
import type { HistorySource } from './history-source.ts'

export type LogRange = Pick<ReadLogsOptions, 'disk' | 'directory' | 'afterZxid' | 'untilZxid' | 'epochGaps' | 'onFile'>

export interface ReplayObserver {
  readonly beforeApply?: OnLogEntry | undefined
  readonly afterApply?: (bytes: Uint8Array, start: number, end: number, zxid: number, timeMs: number) => void
}

/** The transactions in (`afterZxid`, `untilZxid`]. The source's snapshots reveal gaps between epochs. */
export function logRangeOf(source: HistorySource, afterZxid: number, untilZxid: number): LogRange {
  const { disk, logDirectory: directory, snapshotDirectory } = source
  return { disk, directory, afterZxid, untilZxid, epochGaps: new EpochGapDetector(disk, snapshotDirectory) }
}

/** Throws `CorruptLogError` if a transaction is corrupt or missing. */
export function readLogRange(range: LogRange, onEntry: OnLogEntry): ReadLogsResult {
  // The reader removes an empty last log. Later reads must still see it, because a running server may be about to fill it.
  const disk = new OverlayDisk(range.disk)
  return readTxnLogs({ ...range, disk, logger: silentLogger, entryLengthMax: ANY_ENTRY_LENGTH, isStartTrusted: false }, onEntry)
}

/** Applies the transactions to the database. Throws like `readLogRange`. */
export function replayLogRange(range: LogRange, database: Database, observer: ReplayObserver = {}): ReadLogsResult {
  let area = byteAreaOf(new Uint8Array(0))
  return readLogRange(range, (bytes, start, end, zxid) => {
    // Nearly all entries share one buffer, so reuse its view.
    if (bytes !== area.bytes) area = byteAreaOf(bytes)
    observer.beforeApply?.(bytes, start, end, zxid)
    database.apply(bytes, area.view, start, end)
    observer.afterApply?.(bytes, start, end, zxid, txnTimeMs(area.view, start))
  })
}
