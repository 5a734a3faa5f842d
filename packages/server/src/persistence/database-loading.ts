// Creates a server's database, empty or from the files on its disk.

import {
  byteAreaOf,
  type CommittedWindow,
  Database,
  DatabaseRestorer,
  type DiskIntegrityRecord,
  NodeField,
  SEQUENCE_MAX,
  type SnapshotTarget,
  TreeWalk,
} from '@tskeeper/core'
import { txnTimeMs } from '@tskeeper/protocol/server'
import type { DataDirectories } from '@tskeeper/storage/directory/data-directories'
import type { PinnedFiles } from '@tskeeper/storage/directory/pinned-files'
import { type RecoveryResult, recoverUpToCorruption } from '@tskeeper/storage/directory/recovery'
import type { IoThreads } from '../connections/threads/io-threads.ts'
import type { ServerContext } from '../context/server-context.ts'
import { namingNodes } from '../runtime/log-node-paths.ts'
import { Scheduler } from '../runtime/scheduler.ts'
import { findUnprotectedSystemNodes, restrictSystemNodeAcls } from './system-node-acls.ts'

const KIB = 1024
/** The possible causes of a digest mismatch. Digests cannot tell them apart, so a mismatch never prevents startup. */
const MISMATCH_CAUSES =
  'If files were copied into the data directory, or only one of two volumes was mounted or restored, the tree may mix unrelated data. ' +
  "Harmless causes are logs of Apache's server with non-ASCII paths, a large session that ended during a snapshot of Apache's server " +
  'or of tskeeper before 0.8.0, and a start that removed ephemeral nodes without a session.'

export interface ReplicaDeps extends ServerContext {
  /** Null unless I/O threads read the tree. */
  readonly threads: IoThreads | null
  readonly ownFiles: PinnedFiles
  /** Called when the disk has failed, or is no longer the server's own. The server must stop. */
  readonly onFailure: (error: Error) => void
}

export interface LoadedDatabase extends RecoveryResult<Database> {
  /** The time of the last replayed transaction, or 0. */
  readonly replayedTimeMs: number
}

/** Loads the newest snapshot and replays the logs up to any corruption. In an ensemble the replayed transactions also fill `window`. */
export async function recoverDatabase(
  deps: ReplicaDeps,
  directories: DataDirectories,
  window: CommittedWindow,
  record: DiskIntegrityRecord | null,
): Promise<LoadedDatabase> {
  const { config, runtime, logger } = deps
  const entryLengthMax = config.juteMaxBuffer + config.juteMaxBufferExtraSize
  let area = byteAreaOf(new Uint8Array(0))
  let replayedTimeMs = 0
  const createFresh = (lacksFirstSnapshot: boolean): Database => {
    window.clear()
    const database = newDatabase(deps)
    database.createReservedNodes()
    // The lost first snapshot may have restricted the root's ACL, so restrict it to be safe. This applies only if a super user is
    // configured and tskeeper wrote this disk (it has a `diskRecord` file).
    if (lacksFirstSnapshot && record !== null && config.superDigest !== null) restrictSystemNodeAcls(database)
    return database
  }
  const recovery = await recoverUpToCorruption<Database>({
    disk: runtime.disk,
    directories,
    target: {
      createForSnapshot(): { database: Database; target: SnapshotTarget } {
        window.clear()
        const database = newDatabase(deps)
        return { database, target: new DatabaseRestorer(database) }
      },
      createFresh,
      replay(database, bytes, start, end): void {
        // The replay reuses one buffer for many entries, so `area` is recreated only when the buffer changes.
        if (bytes !== area.bytes) area = byteAreaOf(bytes)
        database.apply(bytes, area.view, start, end)
        replayedTimeMs = txnTimeMs(area.view, start)
        if (!config.isDistributed) return
        window.append(database.appliedZxid, bytes, start, end)
        window.commit(database.appliedZxid)
      },
    },
    isAutocreateAllowed: config.dbAutocreate,
    isEmptySnapshotTrusted: config.snapshotTrustEmpty,
    entryLengthMax,
    record,
    clock: runtime.clock,
    logger,
  })
  const { database, lacksFirstSnapshot, isSnapshotNeeded } = recovery
  if (config.isDistributed && lacksFirstSnapshot && !isSnapshotNeeded && database.isDigestDifferent) {
    // Discard the incomplete tree. If this member kept its zxid, the leader would consider it up to date and not send the missing nodes.
    const nothing = { lastZxid: 0, replayedCount: 0, lacksFirstSnapshot: false, replayedTimeMs: 0 }
    return { ...recovery, ...nothing, database: createFresh(false) }
  }
  return { ...recovery, replayedTimeMs }
}

/** The time of the last change to the data, or 0. A snapshot has no timestamp, so its most recently changed node is used. */
export function lastChangeTimeOf({ database: { tree }, replayedTimeMs }: LoadedDatabase): number {
  if (replayedTimeMs > 0) return replayedTimeMs
  const config = tree.findPath('/zookeeper/config')
  const walk = new TreeWalk(tree, tree.root)
  let timeMs = 0
  for (; walk.next !== 0; walk.advance())
    if (walk.next !== config) timeMs = Math.max(timeMs, tree.nodes.getNumber(walk.next, NodeField.MTIME))
  walk.close()
  return timeMs
}

/** The warning for a tree that was replayed without its first snapshot. It says what may be missing. */
export function missingFirstSnapshotWarning(database: Database): string {
  const nodes = database.isDigestDifferent
    ? 'Their digests show that it had nodes, as after a restore: those are lost, with all later changes to them'
    : 'If it had nodes, as after a restore, those are lost'
  const root = findUnprotectedSystemNodes(database).isRootAdministered
    ? 'The root is then open to everybody, even if that snapshot had closed it'
    : 'The root is then closed, as after "tskeeper init". If it was open, run "setAcl / world:anyone:cdrwa" as the super user'
  return `Without the first snapshot, the logs are replayed onto an empty tree. ${nodes}. ${root}`
}

/** Creates an empty database that reports to the server's log and metrics. */
export function newDatabase({ config, runtime, metrics, logger, threads }: ReplicaDeps): Database {
  const database = new Database({
    hashSeed: runtime.random.below(0x100000000) | 0,
    isDigestEnabled: config.isDigestEnabled,
    areExtendedTypesEnabled: config.isExtendedTypesEnabled,
    hasOldTtlNodes: config.emulate353TtlNodes,
    crc32: runtime.crc32,
    recentBytesMax: config.historyResumeKb * KIB,
    isShared: threads !== null,
  })
  database.tree.sliceNodes = Scheduler.of(runtime).limits.sliceNodes
  database.observer = metrics.stateObserver
  database.onDigestMismatch = (zxid) => {
    metrics.failures.digestMismatches++
    // After the first mismatch the tree never matches its digests again, so one report is enough.
    if (database.digestMismatchCount > 1) return
    const advice = config.isDistributed
      ? "Otherwise this server's data or its leader's is corrupt. Run tskeeper doctor, which compares all members,"
      : 'Otherwise the data is corrupt. Check the files and mounts'
    logger.warn(
      `The tree after the transaction 0x${zxid.toString(16)} has a digest mismatch. ${MISMATCH_CAUSES} ${advice} before you replace any data: see TskeeperDataDiffer in docs/operating/runbook.md`,
    )
  }
  // Collect garbage after compaction, because the memory guard measures the process and would not see the freed memory otherwise.
  database.tree.compaction.onReleased = () => runtime.memory?.collect?.()
  database.tree.sequences.onHigh = ({ path, counter }) => {
    const state = counter === SEQUENCE_MAX ? 'is used up' : `is at ${counter} of ${SEQUENCE_MAX}`
    logger.warn(
      `The sequence counter of ${path} ${state}. At the limit, sequential creates below this node fail or repeat a number. Delete the node and create it again, or move to another path: see TskeeperSequenceRunsOut in docs/operating/runbook.md`,
      namingNodes([path]),
    )
  }
  return database
}
