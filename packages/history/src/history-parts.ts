// Lists the files that hold a server's history. Each time a member receives a leader's snapshot, a new part begins after a gap.

import { type DataDirectories, locateDirectories, VERSION_DIRECTORY } from '@tskeeper/storage/directory/data-directories'
import { readEarlierParts } from '@tskeeper/storage/directory/earlier-lineage'
import { listSetAsideJob } from '@tskeeper/storage/directory/quarantine-folder'
import { type DiskJob, io, runNow } from '@tskeeper/storage/disk/disk-job'
import { directoryOf, LOG_PREFIX, SNAPSHOT_PREFIX, type StoredFile, storedFiles } from '@tskeeper/storage/disk/file-names'
import type { HistorySource } from './history-source.ts'

/** The snapshots and logs of one part. A replay must not cross from one part into the next. */
export interface HistoryPart extends HistorySource {
  readonly logs: readonly StoredFile[]
  readonly snapshots: readonly StoredFile[]
  /** Later transactions in these files are ignored, because they may be uncommitted. Infinity for the last part. */
  readonly lastZxid: number
  /**
   * The zxid of the snapshot that starts the next part. The range (`lastZxid`, `resumedZxid`] is missing. Infinity for the last
   * part.
   */
  readonly resumedZxid: number
}

/** The parts, oldest first. The last is `source` itself. */
export function historyParts(source: HistorySource): HistoryPart[] {
  return runNow(historyPartsJob(source))
}

export function* historyPartsJob(source: HistorySource): DiskJob<HistoryPart[]> {
  const { disk } = source
  const current = yield* partOf(source, Number.POSITIVE_INFINITY, Number.POSITIVE_INFINITY)
  const directories = directoriesOf(source)
  let lastZxid = Number.POSITIVE_INFINITY
  const earlierParts = yield* readEarlierParts(disk, directories)
  const folders = new Map(
    earlierParts.length === 0 ? [] : (yield* listSetAsideJob(disk, directories)).map(({ name, paths }) => [name, paths]),
  )
  const parts: HistoryPart[] = []
  for (const earlier of earlierParts.reverse()) {
    // A leader's snapshot can itself hold transactions that were never committed.
    lastZxid = Math.min(lastZxid, earlier.lastZxid)
    const versions: string[] = []
    for (const folder of folders.get(earlier.name) ?? []) {
      const path = `${folder}/${VERSION_DIRECTORY}`
      if (yield* io(disk, 'exists', path)) versions.push(path)
    }
    const [snapshots, logs = snapshots] = versions
    if (snapshots === undefined || logs === undefined) continue
    parts.push(yield* partOf({ ...source, snapshotDirectory: snapshots, logDirectory: logs }, lastZxid, earlier.resumedZxid))
  }
  return [...parts.reverse(), current]
}

export function directoriesOf({ snapshotDirectory, logDirectory }: HistorySource): DataDirectories {
  return { ...locateDirectories(directoryOf(snapshotDirectory), directoryOf(logDirectory)), snapshotDirectory, logDirectory }
}

function* partOf(source: HistorySource, lastZxid: number, resumedZxid: number): DiskJob<HistoryPart> {
  const isInPart = ({ zxid }: StoredFile): boolean => zxid <= lastZxid
  const logs = (yield* storedFiles(source.disk, source.logDirectory, LOG_PREFIX)).filter(isInPart)
  const snapshots = (yield* storedFiles(source.disk, source.snapshotDirectory, SNAPSHOT_PREFIX)).filter(isInPart)
  return { ...source, logs, snapshots, lastZxid, resumedZxid }
}
