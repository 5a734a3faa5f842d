// Tracks the quarantine folders that are part of the current history.
//
// A member that receives a leader's snapshot quarantines all its files, because recovery and DIFF need logs without gaps. Most
// transactions in those files are still valid. The file `earlierHistory` in the snapshot directory lists the folders and the last
// committed zxid of each. It serves history queries; recovery does not depend on it.

import { type Database, NodeField, TreeWalk } from '@tskeeper/core'
import { COUNTER_EXHAUSTED, counterOf, epochOf, epochStart, isEpochStart, isSuccessor } from '@tskeeper/protocol/basics'
import { utf8Bytes } from '@tskeeper/protocol/server'
import { writeFileAtomically } from '../../disk/atomic-file.ts'
import { type Disk, DiskError } from '../../disk/disk.ts'
import { type DiskJob } from '../../disk/disk-job.ts'
import { LOG_PREFIX, listStoredFiles } from '../../disk/file-names.ts'
import { readTextIfExists } from '../../disk/read-file.ts'
import { CorruptLogError } from '../../log/corrupt-log-error.ts'
import { readLogBlocking } from '../../log/read-log.ts'
import { readClusterId, readClusterIdJob } from '../cluster-id.ts'
import type { DataDirectories } from '../data-directories.ts'
import { readHeartbeat } from '../heartbeat-file.ts'
import { listQuarantineFoldersJob } from './quarantine-folder.ts'

const EARLIER_HISTORY_FILE = 'earlierHistory'

/** Describes how a quarantined history connects to the snapshot that replaces it. */
export interface HistoryContinuation {
  /** The last zxid known to be committed. Later transactions in the files may be uncommitted proposals. */
  readonly lastZxid: number
  /**
   * The segment is valid only while the server has this cluster ID. 0 if a matching transaction proved that the segment belongs to the
   * history. Do not rename this field: its name is stored on disk.
   */
  readonly historyId: number
}

export interface EarlierHistorySegment extends HistoryContinuation {
  /** The name of the quarantine folder. */
  readonly name: string
  /** The zxid of the snapshot that replaced this segment. */
  readonly resumedZxid: number
}

export interface EarlierHistory {
  /** Oldest first. */
  readonly parts: readonly EarlierHistorySegment[]
  /**
   * All quarantine folders that existed when the file was written. Any other folder comes from an older release that replaced the
   * data without updating the file.
   */
  readonly folders: readonly string[]
}

/** The folders that belong to the current history, oldest first. Some may have been deleted since. */
export function* readEarlierSegments(disk: Disk, directories: DataDirectories): DiskJob<EarlierHistorySegment[]> {
  const text = yield* readTextIfExists(disk, `${directories.snapshotDirectory}/${EARLIER_HISTORY_FILE}`)
  const earlier = text === null ? null : parse(text)
  if (earlier === null) return []
  const isKnown = (name: string): boolean =>
    earlier.folders.includes(name) || /-(truncated|damaged|swapped|saved)(-\d+)?$/.test(name)
  if (!(yield* listQuarantineFoldersJob(disk, directories)).every(({ name }) => isKnown(name))) return []
  const id = yield* readClusterIdJob(disk, directories.snapshotDirectory)
  return earlier.parts.slice(earlier.parts.findLastIndex(({ historyId }) => historyId !== 0 && historyId !== id) + 1)
}

function parse(text: string): EarlierHistory | null {
  try {
    const earlier = JSON.parse(text) as EarlierHistory
    const isSegment = ({ lastZxid, resumedZxid }: EarlierHistorySegment): boolean =>
      [lastZxid, resumedZxid].every(Number.isSafeInteger)
    return Array.isArray(earlier.folders) && earlier.parts.every(isSegment) ? earlier : null
  } catch {
    // A corrupt file only limits how far back queries reach.
    return null
  }
}

/** Writes the file, or removes it if `earlier` is null. The caller syncs the directory. */
export function writeEarlierHistory(disk: Disk, { snapshotDirectory }: DataDirectories, earlier: EarlierHistory | null): void {
  const path = `${snapshotDirectory}/${EARLIER_HISTORY_FILE}`
  if (earlier !== null) writeFileAtomically(disk, path, utf8Bytes(JSON.stringify(earlier)))
  else if (disk.exists(path)) disk.remove(path)
}

/**
 * Checks whether the local history, which ends at `localZxid`, is an ancestor of a leader's tree. Returns null if it is not, or if
 * there is no evidence. The evidence comes from the Stats in the tree, so this also works with Apache's leaders.
 */
export function findHistoryContinuation(
  disk: Disk,
  directories: DataDirectories,
  localZxid: number,
  tree: Database,
): HistoryContinuation | null {
  // The start of an epoch and a restore have zxids but no transaction to compare.
  if (isEpochStart(localZxid) || counterOf(localZxid) === COUNTER_EXHAUSTED || tree.restoredAt > localZxid) return null
  const { shared, newestInEpoch } = evidenceIn(tree, localZxid)
  const isShared = shared === null ? null : isLogged(disk, directories.logDirectory, shared)
  const historyId = isShared === true ? 0 : readClusterId(disk, directories.snapshotDirectory)
  if (!(isShared ?? historyId !== 0)) return null
  const seenZxid = readHeartbeat({ disk, ...directories })?.committedZxid ?? 0
  // An epoch has one leader. It commits its transactions in order, after those that it inherited from earlier epochs.
  const committed =
    epochOf(tree.lastZxid) === epochOf(localZxid)
      ? tree.lastZxid
      : Math.max(newestInEpoch, epochOf(seenZxid) === epochOf(localZxid) ? seenZxid : 0)
  return { lastZxid: Math.min(localZxid, committed, tree.lastZxid), historyId }
}

/**
 * Like `findHistoryContinuation`, for an archive. An archive has already validated the leader's tree and logs only committed transactions,
 * so all its files stay in the history unless they contradict the tree. `isSameTree` says that the two trees have equal digests.
 */
export function findArchiveHistoryContinuation(
  disk: Disk,
  directories: DataDirectories,
  localZxid: number,
  tree: Database,
  isSameTree: boolean,
): HistoryContinuation | null {
  if (localZxid <= 0 || tree.restoredAt > localZxid) return null
  const { shared } = evidenceIn(tree, localZxid)
  if (shared !== null && isLogged(disk, directories.logDirectory, shared) === false) return null
  // An election raises the zxid without a write. So if the trees are equal, the segment extends to the start of the new epoch.
  return {
    lastZxid: isSameTree && isEpochStart(tree.lastZxid) ? tree.lastZxid : Math.min(localZxid, tree.lastZxid),
    historyId: 0,
  }
}

interface Stamp {
  readonly zxid: number
  readonly timeMs: number
}

/**
 * Searches the tree's Stats for the newest transaction up to `localZxid` with a known time, and for the newest zxid in the epoch of
 * `localZxid`.
 */
function evidenceIn(database: Database, localZxid: number): { readonly shared: Stamp | null; readonly newestInEpoch: number } {
  const { tree, restoredAt } = database
  const { nodes } = tree
  // Skip the configuration node, because its Stat changes without transactions.
  const config = database.find('/zookeeper/config')
  const nextEpoch = epochStart(epochOf(localZxid) + 1)
  let newestInEpoch = epochStart(epochOf(localZxid))
  // Ignore zxids up to `restoredAt`: they come from a restored backup, not from this cluster's log.
  let sharedZxid = restoredAt
  let timeMs = 0
  const see = (node: number, zxidField: number, timeField: number | null): void => {
    const zxid = nodes.getNumber(node, zxidField)
    if (zxid > newestInEpoch && zxid > restoredAt && zxid < nextEpoch) newestInEpoch = zxid
    if (timeField === null || zxid <= sharedZxid || zxid > localZxid) return
    sharedZxid = zxid
    timeMs = nodes.getNumber(node, timeField)
  }
  const walk = new TreeWalk(tree, tree.root)
  for (let node = walk.next; node !== 0; walk.advance(), node = walk.next) {
    if (node === config) continue
    see(node, NodeField.CZXID, NodeField.CTIME)
    see(node, NodeField.MZXID, NodeField.MTIME)
    see(node, NodeField.PZXID, null)
  }
  walk.close()
  return { shared: sharedZxid === restoredAt ? null : { zxid: sharedZxid, timeMs }, newestInEpoch }
}

/** Whether the logs contain a transaction with this zxid and time. Null if they are unreadable or do not reach back that far. */
function isLogged(disk: Disk, directory: string, { zxid, timeMs }: Stamp): boolean | null {
  try {
    const files = listStoredFiles(disk, directory, LOG_PREFIX)
    const file = files.findLast((each) => each.zxid <= zxid)
    const next = files.find((each) => each.zxid > zxid)
    if (file === undefined) return null
    const verdict = readLogBlocking({ disk, path: file.path }, (reader) => {
      while (reader.next()) if (reader.zxid >= zxid) return reader.zxid === zxid && reader.timeMs === timeMs
      // The log with this zxid may have been lost.
      const isContinued = next !== undefined && isSuccessor(reader.zxid, next.zxid)
      return reader.ending?.kind === 'clean' && isContinued ? false : null
    })
    return verdict instanceof CorruptLogError ? null : verdict
  } catch (error) {
    if (error instanceof DiskError) return null
    throw error
  }
}
