// Sends one learner the transactions that it lacks: from memory, from the log on disk, or as a snapshot.

import {
  beginSnapshot,
  type CommittedWindow,
  type FingerprintLookupResult,
  initialRootAclOf,
  isArchive,
  type Leader,
  type LearnerHistory,
  LearnerSync,
  type LearnerSyncKind,
  type LearnerSyncSink,
  mayDifferInRootAcl,
  type SnapshotSource,
  transactionFingerprint,
} from '@tskeeper/core'
import { epochOf, hexText, type Logger } from '@tskeeper/protocol/basics'
import { ByteWriter, QuorumPacketType, writeBarePacket, writeDataPacket } from '@tskeeper/protocol/server'
import type { Disk } from '@tskeeper/storage/disk/disk'
import { type DiskJob, io, performDiskCall } from '@tskeeper/storage/disk/disk-job'
import { listStoredFilesJob, SNAPSHOT_PREFIX, type StoredFile } from '@tskeeper/storage/disk/file-names'
import { EpochGapDetector } from '@tskeeper/storage/log/epoch-gaps'
import { LOG_HEADER_SIZE, type LogCursor } from '@tskeeper/storage/log/log-cursor'
import { LogTail, type LogTailOptions } from '@tskeeper/storage/log/log-tail'
import { OPEN_ROOT_ACL_WARNING, type Replica } from '../../persistence/replica.ts'
import { namingNodes } from '../../runtime/log-node-paths.ts'
import type { Timers } from '../../runtime/runtime.ts'
import { Scheduler, TaskPriority } from '../../runtime/scheduler.ts'
import type { QuorumMetrics, ServerMetrics } from '../../telemetry/metrics/server-metrics.ts'
import { logEntryReadLimitBytes } from '../../writes/transaction-limits.ts'
import { writeFastHeartbeat, writeTruncPacket } from '../link/learner-master-packets.ts'
import type { QuorumLink } from '../link/quorum-link.ts'
import { createSnapshotChunkProducer } from '../link/snapshot-stream.ts'
import type { RoleDeps } from '../role.ts'
import { CatchUpStream } from './catch-up-stream.ts'
import { type MemberPacketLimit, packetLimitAdvice } from './member-packet-limits.ts'

/** Bytes of the log that are examined in one step. */
const LOG_SLICE_BYTES = 512 * 1024
const UNREADABLE_LOG = 'The log cannot be read for a learner, which gets a snapshot instead'

/** The state machine that synchronises a learner: that of a leader, or of an observer master. */
export type LearnerSyncMaster = Pick<Leader<QuorumLink>, 'beginSync' | 'syncQueued' | 'close' | 'progressed' | 'sidOf'>

export interface LearnerSyncSenderDeps {
  readonly leader: LearnerSyncMaster
  readonly replica: Replica
  readonly disk: Disk
  readonly timers: Timers
  readonly scheduler: Scheduler
  readonly logger: Logger
  readonly metrics: ServerMetrics
  readonly entryLengthMax: number
  readonly learnerLimit: MemberPacketLimit
  /**
   * The largest amount of log to send, as a fraction of the newest snapshot's size. 0 means no limit; negative means never send
   * the log.
   */
  readonly snapshotSizeFactor: number
  readonly isSnapshotForced: boolean
  /** The longest time that sending the remaining transactions should take when the learner switches to live packets. */
  readonly finalSendMs: number
  /** Looks up this member's transaction with the given zxid, so that the learner can compare it with its own. */
  readonly transactionAt: (zxid: number, known?: number) => FingerprintLookupResult
}

/** Starts to synchronise a learner from this member's data. A participant also gets the uncommitted proposals. */
export function beginLearnerSync(
  { config, replica, runtime, logger, metrics, limits, localHistory, membership }: RoleDeps,
  leader: LearnerSyncMaster,
  link: QuorumLink,
  learner: LearnerHistory,
  isParticipant: boolean,
): void {
  const localRoot = initialRootAclOf(replica.database)
  if (localRoot === 'open' && learner.firstRoot === 'closed')
    logger.warn(
      `Server ${leader.sidOf(link)} has the closed root of "tskeeper init", but gets this server's. ${OPEN_ROOT_ACL_WARNING}`,
    )
  const isOtherTree = learner.relation === 'other' || mayDifferInRootAcl(learner, localRoot, replica.lastTransactionZxid)
  // A SNAP would leave a gap in an archive member's log. Avoid it as for a learner with clients, and send any amount of log instead.
  const isForArchive = isArchive(membership.committed.member(leader.sidOf(link) ?? -1))
  const deps: LearnerSyncSenderDeps = {
    leader,
    replica,
    disk: runtime.disk,
    timers: runtime.timers,
    scheduler: Scheduler.of(runtime),
    logger,
    metrics,
    entryLengthMax: logEntryReadLimitBytes(config),
    learnerLimit: isForArchive ? { ...limits.of(link), hasClients: true } : limits.of(link),
    snapshotSizeFactor: isForArchive ? 0 : config.quorum.snapshotSizeFactor,
    isSnapshotForced: config.quorum.isSnapshotSyncForced || isOtherTree,
    finalSendMs: (Math.min(config.initLimit, config.syncLimit) * config.tickTimeMs) / 2,
    transactionAt: (zxid, known) => (learner.knowsFingerprints ? (known ?? localHistory.transactionAt(zxid)) : 'unknown'),
  }
  link.window = replica.window
  new LearnerSyncSender(deps, link, learner.zxid, isParticipant).start()
}

/** Records the number of synchronisations of this kind that are in progress. */
export function recordLearnerSyncsInFlight(quorum: QuorumMetrics, kind: LearnerSyncKind, count: number): void {
  if (kind === 'snap') quorum.snapshotSyncsInFlight.record(count)
  else quorum.diffSyncsInFlight.record(count)
}

export class LearnerSyncSender implements LearnerSyncSink {
  private readonly deps: LearnerSyncSenderDeps
  private readonly link: QuorumLink
  private readonly learnerZxid: number
  private readonly isParticipant: boolean
  private sync: LearnerSync
  private readonly window: CommittedWindow
  /** The DIFF or TRUNC packet. It is discarded if a snapshot turns out to be necessary. */
  private readonly opening = new ByteWriter(64)
  private out: ByteWriter
  /** The longest planned transaction, in bytes. */
  private longestBytes = 0
  private plannedBytes = 0
  /** The last entry of this server's log at or before the learner's last zxid: a possible TRUNC target. */
  private readonly shared = { zxid: -1, fingerprint: 0 }
  /** The most transaction bytes to send from the log. If the learner has clients, bytes from the in-memory window count too. */
  private bytesMax = Number.POSITIVE_INFINITY
  /** The monotonic time at which the current measurement of the link ends. */
  private periodEndMs = Number.NEGATIVE_INFINITY

  constructor(deps: LearnerSyncSenderDeps, link: QuorumLink, learnerZxid: number, isParticipant: boolean) {
    this.deps = deps
    this.link = link
    this.learnerZxid = learnerZxid
    this.isParticipant = isParticipant
    this.window = deps.replica.window
    this.out = this.opening
    this.sync = new LearnerSync(this.window, learnerZxid, this)
  }

  start(): void {
    const { replica, snapshotSizeFactor, learnerLimit, isSnapshotForced } = this.deps
    const { lastZxid, lastTransactionZxid: lastProcessed } = replica
    const { hasClients } = learnerLimit
    // Keep the in-memory window of committed transactions from evicting entries while the log is read from disk.
    if (hasClients) replica.extendWindow()
    const options = { lastProcessed, epochStart: lastZxid, isSnapshotForced, isLogAllowed: snapshotSizeFactor >= 0, hasClients }
    if (this.sync.start(options) === 'planned') {
      this.finish()
      return
    }
    const tail = new LogTail(this.logOptions, this.learnerZxid - 1)
    replica.learnerReads.run(this.offerLog(tail), (error, isUsable) => {
      tail.close()
      if (!this.link.isOpen) return
      if (error !== null) this.deps.logger.warn(UNREADABLE_LOG, { error })
      this.sync.endOfLog(isUsable === true, replica.lastTransactionZxid)
      this.finish()
    })
  }

  // --- LearnerSyncSink --------------------------------------------------------------------------------

  begin(kind: LearnerSyncKind, zxid: number): void {
    // `streamSnapshot` writes the SNAP packet, because its zxid is known only when the snapshot begins.
    if (kind === 'diff') writeBarePacket(this.out, QuorumPacketType.diff, zxid)
    else if (kind === 'trunc')
      writeTruncPacket(
        this.out,
        zxid,
        this.deps.transactionAt(zxid, zxid === this.shared.zxid ? this.shared.fingerprint : undefined),
      )
  }

  planned(length: number): void {
    this.longestBytes = Math.max(this.longestBytes, length)
    this.plannedBytes += length
  }

  committed(zxid: number, bytes: Uint8Array, start: number, end: number): void {
    writeDataPacket(this.out, QuorumPacketType.proposal, zxid, bytes, start, end)
    writeBarePacket(this.out, QuorumPacketType.commit, zxid)
  }

  proposed(zxid: number, bytes: Uint8Array, start: number, end: number): void {
    writeDataPacket(this.out, QuorumPacketType.proposal, zxid, bytes, start, end)
  }

  discard(): void {
    this.opening.reset()
  }

  // --- the log on disk -------------------------------------------------------------------------

  private get logOptions(): LogTailOptions {
    const { disk, replica, entryLengthMax } = this.deps
    return { disk, directory: replica.directories.logDirectory, log: replica.log, entryLengthMax }
  }

  /** Offers the log's entries to the plan until it needs no more. Returns false if the log is too long, or may have a gap. */
  private *offerLog(tail: LogTail): DiskJob<boolean> {
    const { disk, replica, learnerLimit } = this.deps
    const snapshots = yield* listStoredFilesJob(disk, replica.directories.snapshotDirectory, SNAPSHOT_PREFIX)
    this.bytesMax = yield* this.logBytesMax(snapshots.at(-1))
    let bytesLeft = this.bytesMax
    let lastZxid = this.learnerZxid
    for (let sliceBytes = 0; this.link.isOpen; tail.advance()) {
      const entry = tail.entry ?? (yield* tail.load())
      if (entry === null) break
      const { zxid } = entry
      const length = entry.end - entry.start
      if (learnerLimit.hasClients && zxid <= this.learnerZxid) {
        // A learner with clients may get a TRUNC to the last entry at or before its last zxid, so the log must have no gap after it.
        lastZxid = zxid
        this.shared.zxid = zxid
        this.shared.fingerprint = transactionFingerprint(entry.buffer.bytes, entry.start)
      } else bytesLeft -= length
      if (bytesLeft < 0) return false
      if (epochOf(zxid) > epochOf(lastZxid) && !(yield* this.isVouchedFor(lastZxid, entry, snapshots))) return false
      lastZxid = Math.max(lastZxid, zxid)
      if (!this.link.isOpen || !this.sync.offerLogEntry(zxid, length)) break
      sliceBytes += length
      if (sliceBytes < LOG_SLICE_BYTES) continue
      sliceBytes = 0
      yield* performDiskCall({ now: () => {}, later: (done) => this.pause(() => done(null)) })
    }
    return true
  }

  private *logBytesMax(newest: StoredFile | undefined): DiskJob<number> {
    const { disk, snapshotSizeFactor, learnerLimit } = this.deps
    if (snapshotSizeFactor === 0) return Number.POSITIVE_INFINITY
    const shareBytes = newest === undefined ? 0 : Math.floor((yield* io(disk, 'size', newest.path)) * snapshotSizeFactor)
    // SNAP would disconnect the learner's clients. So allow as much log as the in-memory window holds, even if a snapshot is smaller.
    return Math.max(shareBytes, learnerLimit.hasClients ? this.window.limitBytes : 0)
  }

  /**
   * Whether no transaction is missing before an epoch's first entry. Zxids alone would not reveal that an earlier log file was truncated.
   */
  private isVouchedFor(lastZxid: number, { zxid, offset }: LogCursor, snapshots: readonly StoredFile[]): DiskJob<boolean> {
    const { directories, integrityMonitor } = this.deps.replica
    const logEnds = integrityMonitor.record.current?.logEnds
    const gaps = new EpochGapDetector(this.deps.disk, directories.snapshotDirectory, logEnds, snapshots)
    return gaps.areJoined(lastZxid, zxid, offset === LOG_HEADER_SIZE)
  }

  private pause(resume: () => void): void {
    const { link } = this
    this.deps.leader.progressed(link)
    // Send a heartbeat, or the learner leaves after `initLimit`. Apache's learners accept no packet before DIFF, TRUNC or SNAP.
    if (this.deps.learnerLimit.hasLeases) {
      writeFastHeartbeat(link.out, 0, true, false)
      link.flushLater()
    }
    this.deps.scheduler.defer(resume, TaskPriority.LOW)
  }

  // --- switching to live packets ---------------------------------------------------------------

  private finish(): void {
    if (this.sync.kind !== 'snap' && this.longestBytes > this.deps.learnerLimit.bytes) this.avoidLongTransactions()
    if (this.deps.learnerLimit.hasClients && this.plannedBytes > this.bytesMax) this.planSnapshot()
    const { leader, logger, replica, metrics } = this.deps
    const { link, sync } = this
    const kind = sync.kind ?? 'snap'
    if (!leader.beginSync(link, kind)) return
    if (kind === 'snap') metrics.quorum.snapshotSyncs++
    else metrics.quorum.diffSyncs++
    const sid = leader.sidOf(link)
    const what =
      kind === 'snap' ? 'a snapshot' : kind === 'diff' ? 'the missing transactions' : 'a truncation and the missing transactions'
    logger.info(`Sending server ${sid}, which is at ${hexText(Math.max(this.learnerZxid, 0))}: ${what}`)
    if (kind === 'snap') {
      this.streamSnapshot()
      logger.info(`The snapshot has the zxid ${hexText(replica.database.lastTransactionZxid)}`)
      return
    }
    link.out.writeBytes(this.opening.written())
    this.catchUpStream().proceed()
  }

  /**
   * Falls back to a snapshot. A snapshot sends each node separately, so the learner can receive the data of a transaction that
   * exceeds its packet limit.
   */
  private avoidLongTransactions(): void {
    const { learnerLimit, logger } = this.deps
    logger.warn(
      `A transaction of ${this.longestBytes} bytes is too long for ${learnerLimit.owner}, whose limit is ${learnerLimit.bytes} bytes, so it gets a snapshot instead. ${packetLimitAdvice(learnerLimit)}`,
    )
    this.planSnapshot()
  }

  private planSnapshot(): void {
    const { replica } = this.deps
    this.discard()
    this.sync = new LearnerSync(this.window, this.learnerZxid, this)
    this.sync.start({ lastProcessed: replica.lastTransactionZxid, isSnapshotForced: true, isLogAllowed: false })
  }

  private streamSnapshot(): void {
    const { leader, replica, timers } = this.deps
    const { link } = this
    const source = this.beginSnapshot()
    const zxid = replica.database.lastTransactionZxid
    this.sync.snapshotBegins(zxid)
    writeBarePacket(link.out, QuorumPacketType.snap, zxid)
    // Deferred, because the link calls this while it flushes.
    const onEnd = (): void => timers.soon(() => this.catchUpStream().proceed())
    link.stream(
      createSnapshotChunkProducer(source, () => leader.progressed(link), onEnd),
      () => source.cancel(),
    )
  }

  private catchUpStream(): CatchUpStream {
    const { leader, timers } = this.deps
    const { link, sync } = this
    return new CatchUpStream({
      log: this.logOptions,
      timers,
      link,
      sync,
      writeTo: (out) => {
        this.out = out
      },
      onProgress: () => this.chunkSent(),
      onCaughtUp: () => this.handOver(),
      onFailed: (reason) => leader.close(link, reason),
    })
  }

  private chunkSent(): void {
    const { leader, scheduler, finalSendMs } = this.deps
    leader.progressed(this.link)
    const nowMs = scheduler.clock.monotonicMs()
    if (nowMs < this.periodEndMs) return
    this.periodEndMs = nowMs + finalSendMs
    this.sync.beginPeriod()
  }

  /**
   * Warns about node data that an Apache learner may be unable to read. tskeeper learners read data of any size in a snapshot.
   */
  private beginSnapshot(): SnapshotSource {
    const { learnerLimit, logger, replica } = this.deps
    if (learnerLimit.isAnnounced) return beginSnapshot(replica.database)
    let isReported = false
    return beginSnapshot(replica.database, learnerLimit.bytes, (path, dataBytes) => {
      if (isReported) return
      isReported = true
      logger.warn(
        `${path} has ${dataBytes} bytes of data, which is too long for ${learnerLimit.owner} if its limit is ${learnerLimit.bytes} bytes. If it keeps reconnecting, start it with a higher system property jute.maxbuffer, or reduce the node's data`,
        namingNodes([path]),
      )
    })
  }

  private handOver(): void {
    const { leader } = this.deps
    const { link } = this
    this.out = link.out
    this.deps.metrics.stateObserver?.assume(
      !this.sync.isBehindWindow,
      'the window has all that a learner lacks when it gets live packets',
    )
    this.sync.sendRemaining()
    leader.syncQueued(link)
    if (this.isParticipant) this.sync.forwardProposed()
    link.flushLater()
  }
}
