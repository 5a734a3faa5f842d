// Creates a server's database, empty or from the files on its disk.

import {
  byteAreaOf,
  type CommittedWindow,
  Database,
  DatabaseRestorer,
  type DiskRecord,
  NodeField,
  SEQUENCE_MAX,
  type SnapshotTarget,
  TreeWalk,
} from '@tskeeper/core'
import type { Logger } from '@tskeeper/protocol/basics'
import { DIGEST_VERSION, Op, TXN_DIGEST_SIZE, txnTimeMs } from '@tskeeper/protocol/server'
import type { DataDirectories } from '@tskeeper/storage/directory/data-directories'
import { type Recovery, salvage } from '@tskeeper/storage/directory/recovery'
import { LOG_PREFIX, parseFileZxid } from '@tskeeper/storage/disk/file-names'
import type { ServerConfig } from '../config/server-config.ts'
import type { IoThreads } from '../connections/threads/io-threads.ts'
import type { Runtime } from '../runtime/runtime.ts'
import { Scheduler } from '../runtime/scheduler.ts'
import type { ServerMetrics } from '../telemetry/metrics/server-metrics.ts'
import { closeSystemNodes, findOpenSystemNodes } from './open-system-nodes.ts'

const KIB = 1024

export interface DatabaseParts {
  readonly config: ServerConfig
  readonly runtime: Runtime
  readonly logger: Logger
  readonly metrics: ServerMetrics
  /** Null unless I/O threads read the tree. */
  readonly threads: IoThreads | null
}

export interface LoadedDatabase extends Recovery<Database> {
  /** The time of the last replayed transaction, or 0. */
  readonly replayedTimeMs: number
  /** If the files hold two histories, the last zxid of the first. Otherwise null. */
  readonly seamZxid: number | null
}

/** Loads the newest snapshot and replays the logs up to any damage. In an ensemble the replayed transactions also fill `window`. */
export async function recoverDatabase(
  parts: DatabaseParts,
  directories: DataDirectories,
  window: CommittedWindow,
  record: DiskRecord | null,
): Promise<LoadedDatabase> {
  const { config, runtime, logger } = parts
  const entryLengthMax = config.juteMaxBuffer + config.juteMaxBufferExtraSize
  let area = byteAreaOf(new Uint8Array(0))
  let replayedTimeMs = 0
  /** The last replayed transaction whose digest did not contradict the tree. */
  let agreedZxid = -1
  /** The last ones with and without a digest. Apache's server gives a failed request none. */
  let digestedZxid = -1
  let lastPlainZxid = -1
  let hadOrphans: boolean | null = null
  const createFresh = (lacksFirstSnapshot: boolean): Database => {
    window.clear()
    const database = newDatabase(parts)
    database.createReservedNodes()
    // Nothing shows whether the lost snapshot had closed the root. That takes a super user, and Apache's server keeps no record.
    if (lacksFirstSnapshot && record !== null && config.superDigest !== null) closeSystemNodes(database)
    return database
  }
  const recovery = await salvage<Database>({
    disk: runtime.disk,
    directories,
    target: {
      createForSnapshot(): { database: Database; target: SnapshotTarget } {
        window.clear()
        const database = newDatabase(parts)
        return { database, target: new DatabaseRestorer(database) }
      },
      createFresh,
      replay(database, bytes, start, end): void {
        // The replay reuses one buffer for many entries, so `area` is recreated only when the buffer changes.
        if (bytes !== area.bytes) area = byteAreaOf(bytes)
        hadOrphans ??= hasOrphans(database, database.lastZxid)
        database.apply(bytes, area.view, start, end)
        replayedTimeMs = txnTimeMs(area.view, start)
        if (!database.isDigestDifferent) agreedZxid = database.appliedZxid
        if (area.view.getInt32(end - TXN_DIGEST_SIZE) === DIGEST_VERSION) digestedZxid = database.appliedZxid
        else if (database.type !== Op.error) lastPlainZxid = database.appliedZxid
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
  const { database, lacksFirstSnapshot, isSnapshotNeeded, snapshotZxid } = recovery
  if (config.isDistributed && lacksFirstSnapshot && !isSnapshotNeeded && database.isDigestDifferent) {
    // The tree lacks nodes. With its zxid, this member would seem up to date to a leader that has them.
    const nothing = { lastZxid: 0, replayedCount: 0, lacksFirstSnapshot: false, replayedTimeMs: 0, seamZxid: null }
    return { ...recovery, ...nothing, database: createFresh(false) }
  }
  // A former member's logs lack digests if its leader has sent none.
  const endsWithoutDigests = config.isDigestEnabled && lastPlainZxid > digestedZxid && (record?.currentEpoch ?? 0) === 0
  const seamZxid = endsWithoutDigests
    ? seamBeforePlainLog(recovery, Math.max(digestedZxid, snapshotZxid))
    : seamOf(recovery, Math.max(agreedZxid, snapshotZxid), config.isCloseSessionTxnEnabled)
  return { ...recovery, replayedTimeMs, seamZxid: hadOrphans ? null : seamZxid }
}

/**
 * Apache's releases before 3.6 log no digests. After a rollback to one of them, its log begins where the files with digests end. A log
 * that begins earlier, and only takes over there, is from another history.
 */
function seamBeforePlainLog({ snapshot, files }: Recovery<Database>, digestedZxid: number): number | null {
  const next = files.find(({ lastZxid }) => lastZxid > digestedZxid)
  if (!snapshot?.digest?.digest || next === undefined || !files.some(({ lastZxid }) => lastZxid === digestedZxid)) return null
  return parseFileZxid(next.path.slice(next.path.lastIndexOf('/') + 1), LOG_PREFIX) <= digestedZxid ? digestedZxid : null
}

/**
 * A wrong digest alone proves little, because Apache's servers log some. Files of two histories show as digests that are all wrong from
 * the point at which one file takes over from another.
 */
function seamOf({ database, snapshot, files }: Recovery<Database>, agreedZxid: number, isReplayExact: boolean): number | null {
  if (snapshot === null || !database.isDigestDifferent) return null
  // With closeSessionTxn.enabled=false, a replay over a fuzzy snapshot can go wrong by itself.
  const isAtSeam =
    agreedZxid < (snapshot.digest?.zxid ?? 0) ? isReplayExact : files.some(({ lastZxid }) => lastZxid === agreedZxid)
  return isAtSeam && !hasOrphans(database, agreedZxid) ? agreedZxid : null
}

/** A start deletes ephemeral nodes without a session. That changes all later digests, and no log shows it. */
function hasOrphans({ tree: { ephemerals, nodes }, sessions }: Database, createdUpTo: number): boolean {
  return [...ephemerals].some(
    ([owner, owned]) => !sessions.has(owner) && [...owned].some((node) => nodes.getNumber(node, NodeField.CZXID) <= createdUpTo),
  )
}

/** The time up to which the data reach, or 0. A snapshot has none of its own, so its latest change of a node stands for it. */
export function lastTimeOf({ database: { tree }, replayedTimeMs }: LoadedDatabase): number {
  if (replayedTimeMs > 0) return replayedTimeMs
  const config = tree.findPath('/zookeeper/config')
  const walk = new TreeWalk(tree, tree.root)
  let timeMs = 0
  for (; walk.next !== 0; walk.advance())
    if (walk.next !== config) timeMs = Math.max(timeMs, tree.nodes.getNumber(walk.next, NodeField.MTIME))
  walk.close()
  return timeMs
}

/** Says what a tree lacks that was replayed without its first snapshot. */
export function firstSnapshotWarning(database: Database): string {
  const nodes = database.isDigestDifferent
    ? 'Their digests show that it had nodes, as after a restore: those are lost, with all later changes to them'
    : 'If it had nodes, as after a restore, those are lost'
  const root = findOpenSystemNodes(database).isRootAdministered
    ? 'The root is then open to everybody, even if that snapshot had closed it'
    : 'The root is then closed, as after "tskeeper init". If it was open, run "setAcl / world:anyone:cdrwa" as the super user'
  return `Without the first snapshot, the logs are replayed onto an empty tree. ${nodes}. ${root}`
}

/** Creates an empty database that reports to the server's log and metrics. */
export function newDatabase({ config, runtime, metrics, logger, threads }: DatabaseParts): Database {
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
    logger.warn(
      `The tree after the transaction 0x${zxid.toString(16)} has a digest mismatch. Either this server's data or its leader's are damaged. Run tskeeper doctor, which compares all members, before you replace any data: see TskeeperDataDiffer in docs/operating/runbook.md`,
    )
  }
  // The memory guard measures the process, so it sees the freed memory only after a garbage collection.
  database.tree.compaction.onReleased = () => runtime.memory?.collect?.()
  database.tree.sequences.onHigh = ({ path, counter }) => {
    const state = counter === SEQUENCE_MAX ? 'is used up' : `is at ${counter} of ${SEQUENCE_MAX}`
    logger.warn(
      `The sequence counter of ${path} ${state}. At the limit, sequential creates below this node fail or repeat a number. Delete the node and create it again, or move to another path: see TskeeperSequenceRunsOut in docs/operating/runbook.md`,
    )
  }
  return database
}
