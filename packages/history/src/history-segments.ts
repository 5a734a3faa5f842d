// Lists the files that hold a server's history. Each time a member receives a leader's snapshot, a new segment begins after a gap.

import { type DataDirectories, locateDirectories, VERSION_DIRECTORY } from '@tskeeper/storage/directory/data-directories'
import { readEarlierSegments } from '@tskeeper/storage/directory/quarantine/earlier-history'
import { listQuarantineFoldersJob } from '@tskeeper/storage/directory/quarantine/quarantine-folder'
import { type DiskJob, io, runBlocking } from '@tskeeper/storage/disk/disk-job'
import { directoryOf, LOG_PREFIX, listStoredFilesJob, SNAPSHOT_PREFIX, type StoredFile } from '@tskeeper/storage/disk/file-names'
import type { HistorySource } from './history-source.ts'

/** The snapshots and logs of one segment. A replay must not cross from one segment into the next. */
export interface HistorySegment extends HistorySource {
  readonly logs: readonly StoredFile[]
  readonly snapshots: readonly StoredFile[]
  /** Later transactions in these files are ignored, because they may be uncommitted. Infinity for the last segment. */
  readonly lastZxid: number
  /**
   * The zxid of the snapshot that starts the next segment. The range (`lastZxid`, `resumedZxid`] is missing. Infinity for the last
   * segment.
   */
  readonly resumedZxid: number
}

/** The segments, oldest first. The last is `source` itself. */
export function historySegments(source: HistorySource): HistorySegment[] {
  return runBlocking(historySegmentsJob(source))
}

export function* historySegmentsJob(source: HistorySource): DiskJob<HistorySegment[]> {
  const { disk } = source
  const current = yield* segmentOf(source, Number.POSITIVE_INFINITY, Number.POSITIVE_INFINITY)
  const directories = dataDirectoriesOfSource(source)
  let lastZxid = Number.POSITIVE_INFINITY
  const earlierSegments = yield* readEarlierSegments(disk, directories)
  const folders = new Map(
    earlierSegments.length === 0
      ? []
      : (yield* listQuarantineFoldersJob(disk, directories)).map(({ name, paths }) => [name, paths]),
  )
  const segments: HistorySegment[] = []
  for (const earlier of earlierSegments.reverse()) {
    // Apply the limits of later segments, too, because a leader's snapshot can itself hold transactions that were never committed.
    lastZxid = Math.min(lastZxid, earlier.lastZxid)
    const versions: string[] = []
    for (const folder of folders.get(earlier.name) ?? []) {
      const path = `${folder}/${VERSION_DIRECTORY}`
      if (yield* io(disk, 'exists', path)) versions.push(path)
    }
    const [snapshots, logs = snapshots] = versions
    if (snapshots === undefined || logs === undefined) continue
    segments.push(
      yield* segmentOf({ ...source, snapshotDirectory: snapshots, logDirectory: logs }, lastZxid, earlier.resumedZxid),
    )
  }
  return [...segments.reverse(), current]
}

export function dataDirectoriesOfSource({ snapshotDirectory, logDirectory }: HistorySource): DataDirectories {
  return { ...locateDirectories(directoryOf(snapshotDirectory), directoryOf(logDirectory)), snapshotDirectory, logDirectory }
}

function* segmentOf(source: HistorySource, lastZxid: number, resumedZxid: number): DiskJob<HistorySegment> {
  const isInPart = ({ zxid }: StoredFile): boolean => zxid <= lastZxid
  const logs = (yield* listStoredFilesJob(source.disk, source.logDirectory, LOG_PREFIX)).filter(isInPart)
  const snapshots = (yield* listStoredFilesJob(source.disk, source.snapshotDirectory, SNAPSHOT_PREFIX)).filter(isInPart)
  return { ...source, logs, snapshots, lastZxid, resumedZxid }
}
