// Lists the files that hold a server's history. Each time a member receives a leader's snapshot, a new part begins after a gap.

import { type DataDirectories, locateDirectories, VERSION_DIRECTORY } from '@tskeeper/storage/directory/data-directories'
import { readEarlierParts } from '@tskeeper/storage/directory/earlier-lineage'
import { listSetAside } from '@tskeeper/storage/directory/set-aside-folder'
import { directoryOf, LOG_PREFIX, listStoredFiles, SNAPSHOT_PREFIX, type StoredFile } from '@tskeeper/storage/disk/file-names'
import { readEach } from '@tskeeper/storage/disk/read-later'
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
  const { disk } = source
  const current = partOf(source, Number.POSITIVE_INFINITY, Number.POSITIVE_INFINITY)
  const directories = directoriesOf(source)
  let lastZxid = Number.POSITIVE_INFINITY
  const earlierParts = readEarlierParts(disk, directories)
  const folders = new Map(
    earlierParts.length === 0 ? [] : listSetAside(disk, directories).map(({ name, paths }) => [name, paths]),
  )
  const parts = readEach(earlierParts.reverse(), (earlier) => {
    // A leader's snapshot can itself hold transactions that were never committed.
    lastZxid = Math.min(lastZxid, earlier.lastZxid)
    const paths = folders.get(earlier.name) ?? []
    const versions = paths.map((path) => `${path}/${VERSION_DIRECTORY}`).filter((path) => disk.exists(path))
    const [snapshots, logs = snapshots] = versions
    if (snapshots === undefined || logs === undefined) return []
    return [partOf({ ...source, snapshotDirectory: snapshots, logDirectory: logs }, lastZxid, earlier.resumedZxid)]
  })
  return [...parts.reverse(), current]
}

export function directoriesOf({ snapshotDirectory, logDirectory }: HistorySource): DataDirectories {
  return { ...locateDirectories(directoryOf(snapshotDirectory), directoryOf(logDirectory)), snapshotDirectory, logDirectory }
}

function partOf(source: HistorySource, lastZxid: number, resumedZxid: number): HistoryPart {
  const list = (directory: string, prefix: string): StoredFile[] =>
    listStoredFiles(source.disk, directory, prefix).filter(({ zxid }) => zxid <= lastZxid)
  const [logs, snapshots] = [list(source.logDirectory, LOG_PREFIX), list(source.snapshotDirectory, SNAPSHOT_PREFIX)]
  return { ...source, logs, snapshots, lastZxid, resumedZxid }
}
