// Replays a whole history from its oldest snapshot, and compares the tree with the digest that was logged with each transaction.
//
// Apache's servers log some wrong digests, so a mismatch proves nothing until the nodes are compared with the next snapshot. After
// that, and after a gap or a corrupt file, the replay continues from a snapshot. A server may write and purge the files meanwhile.

import type { Database } from '@tskeeper/core'
import { epochStart, hexText, isEpochStart } from '@tskeeper/protocol/basics'
import { ByteReader, DecodeError, Op, opName, parentPath, readTransaction, type TxnBody } from '@tskeeper/protocol/server'
import { errorCodeOf } from '@tskeeper/storage/disk/disk'
import { listStoredFiles, SNAPSHOT_PREFIX, type StoredFile } from '@tskeeper/storage/disk/file-names'
import { CorruptLogError, LogGapError } from '@tskeeper/storage/log/corrupt-log-error'
import { ANY_ENTRY_LENGTH, LogCursor } from '@tskeeper/storage/log/log-cursor'
import { findTruncatedLogs, type OnLogEntry } from '@tskeeper/storage/log/txn-log-reader'
import { CorruptSnapshotError } from '@tskeeper/storage/snapshot/corrupt-snapshot-error'
import { isPlausibleSnapshot, snapshotFormatOfFileName } from '@tskeeper/storage/snapshot/snapshot-format'
import { DISCARDING_SNAPSHOT_TARGET } from '@tskeeper/storage/snapshot/snapshot-parser'
import { loadSnapshot } from '@tskeeper/storage/snapshot/snapshot-reader'
import { type HistorySegment, historySegments } from './history-segments.ts'
import type { HistorySource } from './history-source.ts'
import { type LogRange, logRangeOf, readLogRange, replayLogRange } from './log-replay.ts'
import { createOfflineDatabase, loadSnapshotIntoNewDatabase } from './past-tree.ts'
import { lastPreRestoreFolder } from './pre-restore-history.ts'
import { collectTreeStatistics, compareTrees, nodeDiffersAtSameMzxid, type TreeStatistics } from './tree-verification.ts'

const PROGRESS_INTERVAL = 50_000
const DISPLAYED_PATHS_MAX = 5
/** The maximum number of differing nodes whose transactions are searched for in the logs. */
const TRACED_PATHS_MAX = 10_000
const STOP = new Error('the replay has reached a digest mismatch')

/** The first of a series of transactions whose digests differ. */
export interface Mismatch {
  readonly zxid: string
  readonly operation: string
  readonly paths: readonly string[]
  verdict: 'different' | 'inconclusive'
  reason: string
}

interface Period {
  readonly fromMs: number
  untilMs: number
}

export class ReplayReport {
  /** The snapshot with which the replay began. */
  loaded: { readonly snapshot: string; readonly nodeCount: number; readonly bytes: number } | null = null
  replayed: { count: number; fromMs: number | null; untilMs: number | null } = { count: 0, fromMs: null, untilMs: null }
  /** Where the usable data ends, in a log or a snapshot. Null if there is none. */
  lastZxid: string | null = null
  /** Counts the replayed transactions by the result of their digest check. A `failed` request has no digest. */
  digests = { equal: 0, different: 0, fuzzy: 0, failed: 0, absent: 0 }
  mismatches: Mismatch[] = []
  corrupt: string[] = []
  skipped: string[] = []
  /** The periods within which the tree can be restored to any point in time. */
  restorable: Period[] = []
  /** The size of the largest write request, estimated from its logged transaction. */
  longestWriteBytes = 0
  hasTtlWrites = false
  /** True if the logs end before the last transaction that the last fuzzy snapshot may contain, or before an unusable snapshot. */
  lacksLogs = false
  /** The logs that `findTruncatedLogs` has reported. */
  truncatedLogs: string[] = []
  lastTree: TreeStatistics | null = null
}

export interface ReplayHooks {
  progress(text: string): void
  /** Frees the memory of dropped trees. */
  collect(): void
}

export async function verifyHistoryByReplay(source: HistorySource, hooks: ReplayHooks): Promise<ReplayReport> {
  const report = new ReplayReport()
  let period: Period | null = null
  for (const segment of historySegments(source)) {
    period = await new SegmentCheck(segment, report, hooks).run(period)
    if (segment.lastZxid === Number.POSITIVE_INFINITY) report.truncatedLogs = findTruncatedLogs(segment.disk, segment.logs)
    if (segment.lastZxid >= segment.resumedZxid) continue
    period = null
    report.skipped.push(gapText(segment.lastZxid, segment.resumedZxid))
  }
  const replaced = lastPreRestoreFolder(source)
  if (replaced !== null) report.skipped.push(`the history before the last restore, which is in ${replaced.path}`)
  return report
}

interface Tree {
  readonly database: Database
  /** Null for the empty tree with which Apache's 3.4 begins. */
  readonly file: StoredFile | null
  /** The last transaction that the fuzzy snapshot may hold. */
  heldZxid: number
  /** The last transaction with an equal digest, or 0. */
  agreedZxid: number
}

class SegmentCheck {
  private readonly segment: HistorySegment
  private readonly report: ReplayReport
  private readonly hooks: ReplayHooks
  private readonly readPaths = new Set<string>()
  private tree: Tree | null = null
  private countedZxid = 0
  private entryTimeMs = 0
  private period: Period | null = null

  constructor(segment: HistorySegment, report: ReplayReport, hooks: ReplayHooks) {
    this.segment = segment
    this.report = report
    this.hooks = hooks
  }

  /** Checks the segment. Takes the restorable period that is still open at the segment's start, and returns the one open at its end. */
  async run(period: Period | null): Promise<Period | null> {
    this.period = period
    const { disk, snapshots, logs } = this.segment
    this.tree = await this.load(snapshots)
    if (this.tree === null && [1, epochStart(1) + 1].includes(logs[0]?.zxid ?? 0)) {
      this.tree = { database: createOfflineDatabase(true), file: null, heldZxid: 0, agreedZxid: 0 }
      this.tree.database.createReservedNodes()
    }
    while (this.tree !== null) this.tree = await this.follow(this.tree)
    for (const file of snapshots) await this.readSnapshot(file, () => loadSnapshot(disk, file, DISCARDING_SNAPSHOT_TARGET))
    for (const { path } of logs) if (!this.readPaths.has(path)) this.checkLog(path, false)
    return this.period
  }

  /** Replays the logs until a digest differs. Returns the tree from which the check continues, or null if it is finished. */
  private async follow(tree: Tree): Promise<Tree | null> {
    const { database } = tree
    let cause = 'the logs lack them'
    try {
      const mismatch = this.replay(tree, this.segment.lastZxid, true)
      const next = mismatch && ((await this.restartBefore(tree)) ?? (await this.judge(tree, mismatch)))
      if (next !== null) return next
      if (mismatch !== null) this.replay(tree, this.segment.lastZxid)
      // Consider only the snapshots that were listed with the logs, because a running server may have written newer ones since.
      if (!this.segment.snapshots.some(({ zxid }) => zxid > database.lastZxid && !isEpochStart(zxid))) return this.finish(tree)
    } catch (error) {
      cause = this.causeOf(error)
    }
    this.period = null
    const next = await this.load(this.snapshotsFrom(database.lastZxid))
    if (next?.file?.zxid !== database.lastZxid) this.report.skipped.push(gapText(database.lastZxid, next?.file?.zxid, cause))
    return next ?? this.finish(tree, this.report.corrupt.length === 0)
  }

  private finish({ database, heldZxid, file }: Tree, isEndMissing = false): null {
    this.report.lacksLogs = isEndMissing || database.lastZxid < heldZxid
    if (database.lastZxid < heldZxid)
      this.report.skipped.push(
        `the transactions up to ${hexText(heldZxid)}, of which the fuzzy ${file?.name} may hold only a part: the logs lack them`,
      )
    this.report.lastZxid = hexText(database.lastZxid)
    this.report.lastTree = collectTreeStatistics(database)
    return null
  }

  /** Loads the snapshot just before the mismatch, if any. The server may have got that tree from a leader, or changed it at startup. */
  private async restartBefore({ database, agreedZxid }: Tree): Promise<Tree | null> {
    const next = await this.load(
      this.snapshotsFrom(agreedZxid)
        .filter(({ zxid }) => zxid < database.lastZxid)
        .slice(-1),
    )
    if (next !== null) this.report.skipped.push(`the step to ${next.file?.name}, where the server may have replaced its tree`)
    return next
  }

  /** Investigates a digest mismatch by comparing the replayed nodes with the next snapshot. Returns that snapshot's tree. */
  private async judge(tree: Tree, mismatch: Mismatch): Promise<Tree | null> {
    const { database, agreedZxid } = tree
    const firstZxid = database.lastZxid
    const soundZxid = agreedZxid || Math.max(this.countedZxid, tree.file?.zxid ?? 0)
    this.report.mismatches.push(mismatch)
    this.count(tree, 'different')
    const next = await this.load(this.snapshotsFrom(firstZxid))
    if (next?.file == null) return null
    const { name, path: snapshotPath } = next.file
    // If the replay cannot reach this snapshot, it must load the snapshot again.
    this.readPaths.delete(snapshotPath)
    // Transactions that overlap the fuzzy snapshot are replayed onto both trees, which would hide a replay bug. So first compare the nodes
    // that they touch with the snapshot's.
    const shown = new Set<string>()
    const inspect: OnLogEntry = (bytes, start, end, zxid) => {
      if (zxid <= next.database.lastZxid || shown.size >= DISPLAYED_PATHS_MAX) return
      for (const path of pathsIn(bytes, start, end)) if (nodeDiffersAtSameMzxid(database, next.database, path)) shown.add(path)
    }
    this.replay(tree, next.heldZxid, false, inspect)
    if (database.lastZxid !== next.heldZxid) return null
    // Replay one more transaction, because Apache's snapshot can hold a part of the one after its stated end.
    this.replay(tree, next.heldZxid + 1, false, inspect)
    this.apply(next, database.lastZxid)
    this.readPaths.add(snapshotPath)

    const unexplained = new Set<string>()
    compareTrees(database, next.database, (path, changedZxid) => {
      if (shown.size < DISPLAYED_PATHS_MAX) shown.add(path)
      // If no digest has matched yet, trace only changes that the logs lack. An epoch's last transactions can be lost without a zxid gap.
      const isTraced = changedZxid < firstZxid && (agreedZxid > 0 || changedZxid > soundZxid)
      if (isTraced && unexplained.size < TRACED_PATHS_MAX) unexplained.add(path)
    })
    // The trees were equal at `soundZxid`. So a replay bug cannot explain a differing node that no later transaction touched.
    if (unexplained.size > 0)
      readLogRange(this.rangeOf(soundZxid, database.lastZxid), (bytes, start, end) => {
        for (const path of pathsIn(bytes, start, end))
          for (const each of [path, parentPath(path)]) if (database.find(each) !== 0) unexplained.delete(each)
      })
    // A createSession changes no node, so a mismatch there explains none of the differences.
    const [untouched] = agreedZxid > 0 && mismatch.operation === opName(Op.createSession) ? shown : unexplained
    if (shown.size === 0) mismatch.reason = `all nodes equal those in ${name}`
    else if (untouched !== undefined)
      mismatch.reason = `in ${name}, ${untouched} has changed without a transaction, as after a restore or a lost log`
    else {
      mismatch.verdict = 'different'
      mismatch.reason = `nodes differ in ${name}, such as ${[...shown].join(', ')}`
    }
    return next
  }

  // --- logs ------------------------------------------------------------------------------------

  /**
   * Replays up to `untilZxid`. If `stops`, returns at the first digest mismatch without counting it in the report. `inspect` runs before
   * and after each entry.
   */
  private replay(tree: Tree, untilZxid: number, stops = false, inspect?: OnLogEntry): Mismatch | null {
    const { database } = tree
    let mismatch: Mismatch | null = null
    try {
      this.apply(tree, untilZxid, inspect, (bytes, start, end, zxid) => {
        inspect?.(bytes, start, end, zxid)
        const isCompared = database.comparedZxid === zxid
        if (isCompared && !database.isDigestDifferent) {
          tree.agreedZxid = zxid
          tree.heldZxid = Math.min(tree.heldZxid, zxid)
          this.count(tree, 'equal')
        } else if (zxid <= tree.heldZxid) this.count(tree, 'fuzzy')
        else if (!isCompared) this.count(tree, database.type === Op.error ? 'failed' : 'absent')
        else if (!stops) this.count(tree, 'different')
        else {
          const paths = pathsIn(bytes, start, end).slice(0, DISPLAYED_PATHS_MAX)
          const reason = 'the logs reach no later snapshot to compare the nodes with. Do not migrate before there is one'
          mismatch = { zxid: hexText(zxid), operation: opName(database.type), paths, verdict: 'inconclusive', reason }
          throw STOP
        }
      })
    } catch (error) {
      if (error !== STOP) throw error
    }
    return mismatch
  }

  private rangeOf(afterZxid: number, untilZxid: number): LogRange {
    return { ...logRangeOf(this.segment, afterZxid, untilZxid), onFile: (path) => this.readPaths.add(path) }
  }

  private apply({ database }: Tree, untilZxid: number, beforeApply?: OnLogEntry, afterApply?: OnLogEntry): void {
    const { report } = this
    replayLogRange(this.rangeOf(database.lastZxid, untilZxid), database, {
      beforeApply,
      afterApply: (bytes, start, end, zxid, timeMs) => {
        this.entryTimeMs = timeMs
        if (database.type === Op.createTTL) report.hasTtlWrites = true
        if (database.type !== Op.closeSession && end - start > report.longestWriteBytes) report.longestWriteBytes = end - start
        afterApply?.(bytes, start, end, zxid)
      },
    })
  }

  /** Counts the transaction that was applied last. */
  private count({ database: { lastZxid }, heldZxid }: Tree, kind: keyof ReplayReport['digests']): void {
    if (lastZxid <= this.countedZxid) return
    const { replayed, digests, restorable } = this.report
    const { entryTimeMs: timeMs } = this
    this.countedZxid = lastZxid
    digests[kind]++
    replayed.fromMs ??= timeMs
    replayed.untilMs = timeMs
    if (kind === 'different') this.period = null
    else if (this.period !== null) this.period.untilMs = timeMs
    else if (lastZxid >= heldZxid && kind !== 'failed') {
      this.period = { fromMs: timeMs, untilMs: timeMs }
      restorable.push(this.period)
    }
    if (++replayed.count % PROGRESS_INTERVAL > 0) return
    const { logs } = this.segment
    const number = logs.findLastIndex(({ zxid }) => zxid <= lastZxid) + 1
    this.hooks.progress(`Replaying log ${number} of ${logs.length}: ${replayed.count} transactions`)
  }

  /** Says why a replay has ended early. Rethrows an error that says nothing about the files' content. */
  private causeOf(error: unknown): string {
    if (errorCodeOf(error) === 'ENOENT') return 'their log was purged meanwhile'
    if (!(error instanceof CorruptLogError)) throw error
    if (error.cause instanceof DecodeError) this.recordCorrupt(error.problem)
    else if (error instanceof LogGapError || this.checkLog(error.file, true)) return 'the logs lack them'
    return 'their log is corrupt'
  }

  /**
   * Reads one log, and returns false if it is corrupt. A write in progress does not look corrupt on a second read. A crash leaves a
   * torn entry before the padding, but a file that ends within a missing entry was truncated.
   */
  private checkLog(path: string, isEntryMissing: boolean): boolean {
    const { disk, logs } = this.segment
    let cursor: LogCursor | undefined
    this.readPaths.add(path)
    try {
      if (path === logs.at(-1)?.path && disk.size(path) === 0) return true
      cursor = new LogCursor(disk, path, ANY_ENTRY_LENGTH)
      while (cursor.next()) {
        // `next` verifies each entry's checksum.
      }
      cursor.judge()
      const { ending, fileSize } = cursor
      if (isEntryMissing && ending?.kind === 'torn' && ending.stoppedAt >= fileSize) throw cursor.corrupt(ending.reason)
    } catch (error) {
      if (errorCodeOf(error) === 'ENOENT') return true
      if (!(error instanceof CorruptLogError)) throw error
      this.recordCorrupt(error.problem)
      return false
    } finally {
      cursor?.close()
    }
    return true
  }

  private recordCorrupt(problem: string): void {
    if (!this.report.corrupt.includes(problem)) this.report.corrupt.push(problem)
  }

  // --- snapshots -------------------------------------------------------------------------------

  /** The snapshots not tried yet. The directory is listed again, because a purge may have removed all earlier ones. */
  private snapshotsFrom(firstZxid: number): StoredFile[] {
    const { disk, snapshotDirectory, lastZxid } = this.segment
    const fromZxid = Math.max(firstZxid, this.tree?.file?.zxid ?? 0)
    return listStoredFiles(disk, snapshotDirectory, SNAPSHOT_PREFIX).filter(
      ({ zxid, path }) => zxid >= fromZxid && zxid <= lastZxid && !this.readPaths.has(path),
    )
  }

  /** Loads the tree of the first usable snapshot. */
  private async load(files: readonly StoredFile[]): Promise<Tree | null> {
    for (const file of files) {
      this.hooks.collect()
      const summary = await this.readSnapshot(file, () => loadSnapshotIntoNewDatabase(this.segment.disk, file, true))
      if (summary === null) continue
      const { database } = summary
      // Check the nodes' zxids, too: a learner's copy of a fuzzy snapshot holds later changes than its trailing sections state.
      const ends = [
        file.zxid,
        summary.digest?.zxid ?? 0,
        summary.lastProcessedZxid ?? 0,
        collectTreeStatistics(database).newestZxid,
      ]
      this.report.loaded ??= { snapshot: file.name, nodeCount: summary.nodeCount, bytes: summary.bytes }
      return { database, file, heldZxid: Math.max(0, ...ends.filter((zxid) => !isEpochStart(zxid))), agreedZxid: 0 }
    }
    return null
  }

  private async readSnapshot<T>(file: StoredFile, load: () => Promise<T>): Promise<(T & { bytes: number }) | null> {
    const { disk } = this.segment
    if (this.readPaths.has(file.path)) return null
    this.readPaths.add(file.path)
    this.hooks.progress(`Reading ${file.name}`)
    let bytes = 0
    let isSealed = false
    try {
      bytes = disk.size(file.path)
      isSealed = snapshotFormatOfFileName(file.name) === 'plain' && isPlausibleSnapshot(disk, file)
      return { ...(await load()), bytes }
    } catch (error) {
      if (errorCodeOf(error) === 'ENOENT') return null
      if (!(error instanceof CorruptSnapshotError)) throw error
      // A truncated snapshot is only skipped, because Apache's server writes snapshots in place under their final names.
      if (isSealed || !error.isCutShort) this.recordCorrupt(error.message)
      else this.report.skipped.push(`${file.path}, which ends early at byte ${bytes}, as after a crash or while it is written`)
      return null
    }
  }
}

function gapText(afterZxid: number, untilZxid: number | undefined, cause = 'the logs lack them'): string {
  return `the transactions after ${hexText(afterZxid)}${untilZxid === undefined ? '' : ` up to ${hexText(untilZxid)}`}: ${cause}`
}

function pathsIn(bytes: Uint8Array, start: number, end: number): string[] {
  const pathsOf = (body: TxnBody): (string | null)[] => {
    if (body.type === Op.multi) return body.parts.flatMap(pathsOf)
    if (body.type === Op.closeSession) return [...(body.txn?.paths ?? [])]
    return 'path' in body.txn ? [body.txn.path] : []
  }
  return pathsOf(readTransaction(new ByteReader(bytes.subarray(start, end))).body).filter((path) => path !== null)
}
