// Atomically quarantines a history and installs another. A history is one sequence of transactions, stored as snapshots and logs.
//
// The change takes many renames, so a plan file is written first. Writing the plan is the commit point: a server that finds a
// plan at startup completes it before it reads any data. Every step is idempotent.
//
// 1. Write the new files (a snapshot, or the truncated end of a log) under staged names.
// 2. Create the quarantine folder.
// 3. Write the plan.
// 4. Rename the new snapshot to its final name.
// 5. Move the old files into the folder.
// 6. Change the disk's record, which must not ask for them any more.
// 7. Remove the plan.
//
// Apache's server ignores the plan. Step 4 precedes step 5 so that it still finds a snapshot after a crash.

import { assert, type RecordChange } from '@tskeeper/core'
import { type Clock, type Logger } from '@tskeeper/protocol/basics'
import { utf8Bytes } from '@tskeeper/protocol/server'
import { writeFileAtomically } from '../../disk/atomic-file.ts'
import type { Disk } from '../../disk/disk.ts'
import { type DiskJob, runBlocking } from '../../disk/disk-job.ts'
import {
  LOG_PREFIX,
  listStoredFiles,
  parseFileZxid,
  removeStagedFiles,
  SNAPSHOT_PREFIX,
  stagedFileName,
} from '../../disk/file-names.ts'
import { readTextIfExists } from '../../disk/read-file.ts'
import { StartupError } from '../../disk/startup-error.ts'
import { CLUSTER_ID_FILE } from '../cluster-id.ts'
import type { DataDirectories } from '../data-directories.ts'
import { updateDiskRecords } from '../disk-record.ts'
import { ACCEPTED_EPOCH_FILE, CURRENT_EPOCH_FILE } from '../epoch-files.ts'
import { type EarlierHistory, type HistoryContinuation, readEarlierSegments, writeEarlierHistory } from './earlier-history.ts'
import { areDataFilesEmpty } from './empty-history.ts'
import {
  createQuarantineFolder,
  listQuarantineContents,
  listQuarantineFolders,
  type QuarantineFolder,
  quarantinedLogsPath,
  quarantinedSnapshotsPath,
  quarantinePathsOf,
} from './quarantine-folder.ts'
import { formatQuarantineReadme, formatQuarantineWarning, type QuarantinedFiles } from './quarantine-messages.ts'

/** The plan. It exists in the snapshot directory while a change is in progress. */
const PLAN_FILE = 'history-change'

/** A marker in the snapshot directory: the server has no data and must get it from a leader. */
const AWAITING_LEADER_FILE = 'awaiting-leader'

/** The files that identify a history. */
const IDENTITY_FILES = [CURRENT_EPOCH_FILE, CLUSTER_ID_FILE]

export interface HistoryStore {
  readonly disk: Disk
  readonly directories: DataDirectories
  readonly clock: Pick<Clock, 'nowMs'>
  readonly logger: Logger
  /** Called when the record on the disk has been changed, so that a running server can change its own copy. */
  readonly onRecordChanged?: (change: RecordChange) => void
}

export interface HistorySwitch extends QuarantinedFiles {
  /** The name of the replacement snapshot. The caller has already written it under its staged name. */
  readonly successor?: string
  /** True if there is no replacement: the server has no data until a leader sends it. */
  readonly isEmptied?: boolean
  /** Set if the old files are an earlier segment of the same history as `successor`. */
  readonly continuation?: HistoryContinuation | null
  /** The change to apply to `diskRecord`. Omitted if the disk still has all transactions afterwards. */
  readonly record?: RecordChange
}

type Side = 'snapshots' | 'logs'

interface FileMove {
  readonly side: Side
  readonly name: string
  /** The file's name in the quarantine folder. */
  readonly as: string
}

interface Plan {
  /** Null if the old files contain no data. They are then deleted. */
  readonly folder: QuarantineFolder | null
  readonly departures: readonly FileMove[]
  readonly successor: string | null
  readonly cut: { readonly name: string; readonly length: number } | null
  readonly isEmptied: boolean
  /** The new list of earlier segments. If omitted, the list is unchanged. */
  readonly earlier?: EarlierHistory | null
  readonly record?: RecordChange | undefined
}

/** Applies the change durably. No log may be open. After a failure `finishHistorySwitch` must run. */
export function switchHistory(store: HistoryStore, change: HistorySwitch): void {
  const { disk, directories, logger } = store
  assert(change.successor === undefined || change.isEmptied !== true, 'a history must not be both replaced and emptied')
  const { continuation = null } = change
  // Read the earlier segments before creating the new folder. A folder that is missing from the stored list makes that list invalid.
  const parts = runBlocking(readEarlierSegments(disk, directories))
  // Keep even an empty history if it connects the earlier history segments to the next one.
  const isLink = continuation !== null && parts.length > 0
  const isEmpty = !isLink && change.cut === undefined && areDataFilesEmpty(disk, change.snapshots, change.logs)
  const folder = isEmpty ? null : makeFolder(store, change)
  const earlier = folder &&
    continuation && {
      parts: [
        ...parts,
        { ...continuation, name: folder.name, resumedZxid: parseFileZxid(change.successor ?? '', SNAPSHOT_PREFIX) },
      ],
      folders: listQuarantineFolders(disk, directories).map(({ name }) => name),
    }
  const plan: Plan = {
    folder,
    departures: movesOf(change),
    successor: change.successor ?? null,
    cut: change.cut === undefined ? null : { name: change.cut.log.name, length: change.cut.length },
    isEmptied: change.isEmptied ?? false,
    record: change.isEmptied === true ? { kind: 'emptied', floor: 0 } : change.record,
    ...(change.successor !== undefined || change.isEmptied === true ? { earlier } : {}),
  }
  // The staged files must be durable before the plan is.
  syncLive(store)
  writeFileAtomically(disk, planPath(directories), utf8Bytes(JSON.stringify(plan)))
  executePlan(store, plan)
  if (folder !== null) logger.warn(formatQuarantineWarning(change, quarantinePathsOf(directories, folder)))
}

/**
 * Quarantines files that recovery does not need. The renames are independent, so no plan file is written that a failure could leave behind.
 */
export function quarantineFiles(store: HistoryStore, files: QuarantinedFiles): QuarantineFolder {
  const folder = makeFolder(store, files)
  for (const move of movesOf(files)) moveToQuarantine(store, folder, move)
  syncFolder(store, folder)
  syncLive(store)
  store.logger.warn(formatQuarantineWarning(files, quarantinePathsOf(store.directories, folder)))
  return folder
}

/** Lists all snapshots and logs. */
export function listHistoryFiles({
  disk,
  directories,
}: Pick<HistoryStore, 'disk' | 'directories'>): Pick<HistorySwitch, 'snapshots' | 'logs'> {
  return {
    snapshots: listStoredFiles(disk, directories.snapshotDirectory, SNAPSHOT_PREFIX),
    logs: listStoredFiles(disk, directories.logDirectory, LOG_PREFIX),
  }
}

/**
 * Quarantines all data. The server cannot vote until a leader sends it new data. In messages, `reason` follows the word "because".
 */
export function setHistoryAside(store: HistoryStore, reason: string, lastZxid?: number): void {
  const stored = listHistoryFiles(store)
  const lastKnown = lastZxid ?? Math.max(stored.snapshots.at(-1)?.zxid ?? 0, stored.logs.at(-1)?.zxid ?? 0)
  switchHistory(store, { ...stored, reason: { word: 'refused', text: reason }, lastZxid: lastKnown, isEmptied: true })
}

/**
 * Completes an interrupted change that has a plan, and cleans up after one that has none. Call it at startup, before reading
 * data.
 */
export function finishHistorySwitch(store: HistoryStore): void {
  const { disk, directories, logger } = store
  const plan = runBlocking(readPlan(disk, planPath(directories)))
  if (plan !== null) {
    executePlan(store, plan)
    const where = plan.folder === null ? '' : `: what it replaced is in ${quarantinePathsOf(directories, plan.folder).snapshots}`
    logger.warn(`Finished a change of this server's history that was cut short${where}`)
  }
  for (const directory of liveDirectories(directories)) removeStagedFiles(disk, directory)
  removeEmptyQuarantineFolders(store)
}

/** The target folder of the change in progress, or null. */
export function* pendingQuarantineFolder(disk: Disk, directories: DataDirectories): DiskJob<string | null> {
  return (yield* readPlan(disk, planPath(directories)))?.folder?.name ?? null
}

/** Records that this server has no data although its ensemble does. */
export function beginAwaitingLeader(disk: Disk, directories: DataDirectories): void {
  writeFileAtomically(disk, awaitingPath(directories), utf8Bytes(AWAITING_MARKER_TEXT))
}

/** Whether the server has no data and is waiting for a leader to send it. */
export function isAwaitingLeader(disk: Disk, directories: DataDirectories): boolean {
  return disk.exists(awaitingPath(directories))
}

/** Removes the marker once the server has data again, or an operator allows an empty start. */
export function endAwaitingLeader(disk: Disk, directories: DataDirectories): void {
  if (isAwaitingLeader(disk, directories)) disk.remove(awaitingPath(directories))
}

function awaitingPath({ snapshotDirectory }: DataDirectories): string {
  return `${snapshotDirectory}/${AWAITING_LEADER_FILE}`
}

function planPath({ snapshotDirectory }: DataDirectories): string {
  return `${snapshotDirectory}/${PLAN_FILE}`
}

function liveDirectories({ snapshotDirectory, logDirectory }: DataDirectories): Set<string> {
  return new Set([snapshotDirectory, logDirectory])
}

/**
 * Lists the files in the order to move them: snapshots before logs, newest first. After a crash, a server that ignores the plan
 * never finds a snapshot without its logs. If only logs remain, it refuses to start.
 */
function movesOf({ snapshots, logs, cut, isEmptied }: HistorySwitch): FileMove[] {
  const departures: FileMove[] = []
  for (const { name } of [...snapshots].reverse()) departures.push({ side: 'snapshots', name, as: name })
  for (const { name } of [...logs].reverse()) departures.push({ side: 'logs', name, as: name })
  if (cut !== undefined) departures.push({ side: 'logs', name: stagedFileName(cut.rest), as: cut.rest })
  // Keep `acceptedEpoch`: even without data, the server must not follow a leader of an earlier epoch.
  if (isEmptied === true) for (const name of IDENTITY_FILES) departures.push({ side: 'snapshots', name, as: name })
  return departures
}

function makeFolder(store: HistoryStore, change: HistorySwitch): QuarantineFolder {
  const { disk, directories, clock } = store
  const atMs = clock.nowMs()
  const folder = createQuarantineFolder(disk, directories, atMs, change.reason.word, (paths) =>
    formatQuarantineReadme({ change, atMs, ...paths }),
  )
  copyIdentity(store, folder)
  return folder
}

/** Copies the epoch files and the cluster ID, which a member needs to start from the folder. */
function copyIdentity({ disk, directories }: HistoryStore, folder: QuarantineFolder): void {
  const target = quarantinedSnapshotsPath(directories, folder)
  for (const name of [ACCEPTED_EPOCH_FILE, ...IDENTITY_FILES]) {
    const path = `${directories.snapshotDirectory}/${name}`
    if (disk.exists(path)) writeFileAtomically(disk, `${target}/${name}`, disk.readFile(path), { like: path })
  }
}

function executePlan(store: HistoryStore, plan: Plan): void {
  const { disk, directories } = store
  const { snapshotDirectory, logDirectory } = directories
  const { folder, successor, cut } = plan
  const hasSuccessorName = ({ side, name }: FileMove): boolean => side === 'snapshots' && name === successor
  if (successor !== null) {
    if (folder !== null) {
      for (const move of plan.departures) if (hasSuccessorName(move)) moveToQuarantine(store, folder, move)
      disk.syncDirectory(quarantinedSnapshotsPath(directories, folder))
    }
    const staged = `${snapshotDirectory}/${stagedFileName(successor)}`
    const path = `${snapshotDirectory}/${successor}`
    assert(disk.exists(staged) || disk.exists(path), 'a new snapshot must exist before it replaces the old files')
    if (disk.exists(staged)) disk.rename(staged, path)
    disk.syncDirectory(snapshotDirectory)
  }
  if (plan.isEmptied) beginAwaitingLeader(disk, directories)
  for (const move of plan.departures) if (!hasSuccessorName(move)) moveToQuarantine(store, folder, move)
  if (plan.earlier !== undefined) writeEarlierHistory(disk, directories, plan.earlier)
  if (cut !== null) cutLog(disk, `${logDirectory}/${cut.name}`, cut.length)
  if (folder !== null) syncFolder(store, folder)
  if (plan.record !== undefined) {
    updateDiskRecords(disk, directories, plan.record)
    store.onRecordChanged?.(plan.record)
  }
  syncLive(store)
  disk.remove(planPath(directories))
  disk.syncDirectory(snapshotDirectory)
}

/**
 * Moves one file into the folder. If the folder already has the file, it was moved before a crash, and a live file of the same
 * name is its replacement and must stay.
 */
function moveToQuarantine(
  { disk, directories }: HistoryStore,
  folder: QuarantineFolder | null,
  { side, name, as }: FileMove,
): void {
  const path = `${side === 'logs' ? directories.logDirectory : directories.snapshotDirectory}/${name}`
  if (!disk.exists(path)) return
  if (folder === null) {
    disk.remove(path)
    return
  }
  const target = `${side === 'logs' ? quarantinedLogsPath(directories, folder) : quarantinedSnapshotsPath(directories, folder)}/${as}`
  // Identity files were copied into the folder earlier, so the target always exists.
  if (IDENTITY_FILES.includes(name) || !disk.exists(target)) disk.rename(path, target)
}

function cutLog(disk: Disk, path: string, length: number): void {
  const file = disk.open(path, 'update')
  try {
    if (file.size() > length) file.truncate(length)
    file.datasyncNow()
  } finally {
    file.close()
  }
}

function syncFolder({ disk, directories }: HistoryStore, folder: QuarantineFolder): void {
  for (const path of new Set([quarantinedSnapshotsPath(directories, folder), quarantinedLogsPath(directories, folder)]))
    disk.syncDirectory(path)
}

function syncLive({ disk, directories }: HistoryStore): void {
  for (const directory of liveDirectories(directories)) disk.syncDirectory(directory)
}

function* readPlan(disk: Disk, path: string): DiskJob<Plan | null> {
  const text = yield* readTextIfExists(disk, path)
  if (text === null) return null
  try {
    return JSON.parse(text) as Plan
  } catch (error) {
    throw new StartupError(
      `${path} is corrupt: it lists the files that an interrupted change of this server's history must set aside. ` +
        'Keep a copy of the data directory, and let the server fetch its data from the leader into an empty one',
      1,
      { cause: error },
    )
  }
}

/** Removes folders without data. A crash before the plan was written leaves such a folder. */
export function removeEmptyQuarantineFolders({ disk, directories }: HistoryStore): void {
  for (const history of listQuarantineFolders(disk, directories)) {
    if (history.hasData) continue
    const { files, directories: emptied } = runBlocking(listQuarantineContents(disk, history))
    for (const path of [...files, ...emptied]) disk.remove(path)
  }
}

const AWAITING_MARKER_TEXT = `This disk is new, or its history was moved to ../set-aside. The server does not vote in elections until a leader has sent it the data of the ensemble.
`
