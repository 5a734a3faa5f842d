// Decides whether logs and snapshots contain any client data. Even a new database has a snapshot, and possibly an empty log.

import { isEpochStart } from '@tskeeper/protocol/basics'
import type { Disk } from '../../disk/disk.ts'
import type { StoredFile } from '../../disk/file-names.ts'
import { LOG_HEADER_SIZE } from '../../log/log-cursor.ts'
import { readLogBlocking, throwIfCorruptLog } from '../../log/read-log.ts'
import { SnapshotDecoder } from '../../snapshot/snapshot-decoder.ts'
import { snapshotFormatOfFileName } from '../../snapshot/snapshot-format.ts'
import { DISCARDING_SNAPSHOT_TARGET, SnapshotParser } from '../../snapshot/snapshot-parser.ts'

/** `/`, `/zookeeper`, `/zookeeper/config` and `/zookeeper/quota`. */
const RESERVED_NODE_COUNT = 4
/** Upper bound for a snapshot with only the reserved nodes, even with a long ensemble configuration. */
const EMPTY_SNAPSHOT_BYTES_MAX = 64 * 1024

/** True only if the files are certainly empty. An unreadable file counts as data. */
export function areDataFilesEmpty(disk: Disk, snapshots: readonly StoredFile[], logs: readonly StoredFile[]): boolean {
  return logs.every((log) => isEmptyLog(disk, log)) && snapshots.every((snapshot) => isEmptySnapshot(disk, snapshot))
}

function isEmptyLog(disk: Disk, { path }: StoredFile): boolean {
  if (disk.size(path) <= LOG_HEADER_SIZE) return true
  try {
    return throwIfCorruptLog(readLogBlocking({ disk, path }, (reader) => !reader.next() && reader.ending?.kind === 'clean'))
  } catch {
    return false
  }
}

/** Whether the snapshot is from the start of an epoch and contains only the reserved nodes. */
function isEmptySnapshot(disk: Disk, { name, path, zxid }: StoredFile): boolean {
  if (disk.size(path) === 0) return true
  if (!isEpochStart(zxid) || disk.size(path) > EMPTY_SNAPSHOT_BYTES_MAX) return false
  try {
    const parser = new SnapshotParser(DISCARDING_SNAPSHOT_TARGET)
    const bytes = disk.readFile(path)
    const decoder = new SnapshotDecoder(snapshotFormatOfFileName(name), parser)
    decoder.push(bytes)
    decoder.finish()
    return parser.finish(zxid).nodeCount <= RESERVED_NODE_COUNT
  } catch {
    return false
  }
}
