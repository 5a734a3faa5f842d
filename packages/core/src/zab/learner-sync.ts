import { assert, COUNTER_EXHAUSTED, counterOf, isEpochStart, isSuccessor } from '@tskeeper/protocol/basics'
import type { CommittedWindow } from './committed-window.ts'

/** The most bytes that are sent at once, as a fraction of the window's limit. */
const CHUNK_SHARE = 1 / 16
/** The largest chunk to send. Progress is counted in chunks, so even a slow link must carry one within `initLimit`. */
const CHUNK_BYTES_MAX = 256 * 1024

/** The kinds of synchronisation. */
export type LearnerSyncKind = 'diff' | 'trunc' | 'snap'

/** The receiver of a synchronisation's packets, in the order of the calls. */
export interface LearnerSyncSink {
  /** Sends DIFF, TRUNC or SNAP with this zxid. SNAP is followed by a snapshot of the current tree. */
  begin(kind: LearnerSyncKind, zxid: number): void
  /** Announces a transaction of `length` bytes that a later call of `committed` will send. */
  planned(length: number): void
  /** Sends a PROPOSAL of `bytes[start, end)` and its COMMIT. Bytes read from the log on disk are valid only during the call. */
  committed(zxid: number, bytes: Uint8Array, start: number, end: number): void
  /** Sends a PROPOSAL without a COMMIT. */
  proposed(zxid: number, bytes: Uint8Array, start: number, end: number): void
  /** Drops the plan and its first packet, because a snapshot replaces them. */
  discard(): void
}

/** The inputs, besides the window, that decide between DIFF, TRUNC and SNAP. */
export interface LearnerSyncOptions {
  /** The last transaction of this server's history. The tree of a new leader may not have it yet. */
  readonly lastProcessed: number
  /** The first zxid of an epoch in which the tree has not changed yet. A learner with this zxid is also up to date. */
  readonly epochStart?: number
  /** `zookeeper.forceSnapshotSync`, or an earlier attempt with the log on disk has failed. */
  readonly isSnapshotForced: boolean
  /** The leader may read the log on disk for learners (`zookeeper.snapshotSizeFactor` is not negative). */
  readonly isLogAllowed: boolean
  /** The learner has kept its clients, which a snapshot would disconnect. */
  readonly hasClients?: boolean
}

/**
 * Synchronises one learner: chooses DIFF, TRUNC or SNAP, and the transactions that follow.
 *
 *     start            -> 'planned' | 'log'
 *     offerLogEntry *  -> reads from disk until it returns false     } only after 'log'
 *     endOfLog         -> then everything is planned                 }
 *     offerFollowing *    while `isBehindWindow`: transactions from the log    } until `isCaughtUp`, as fast as
 *     sendChunk *         otherwise: transactions from the window              } the learner reads
 *     sendRemaining            later committed ones      }
 *     (NEWLEADER)                                   } in one turn, with `leader.syncQueued`
 *     forwardProposed     uncommitted proposals     }
 *
 * If this server also has the learner's last transaction, the learner gets all later ones (DIFF). If the learner's last transaction is
 * beyond all of this server's, the learner must drop the extra ones (TRUNC). A learner with clients whose last transactions were never
 * committed gets both. In all other cases, and if this server does not know, the learner gets all data (SNAP).
 */
export class LearnerSync {
  private readonly learnerZxid: number
  private readonly sink: LearnerSyncSink
  private readonly window: CommittedWindow
  private readonly appendedBytesAtStart: number
  private lastProcessed = 0
  private begun: LearnerSyncKind | null = null
  /** Last zxid that the learner has or was sent. */
  private queued: number
  /** Last zxid that the learner has or will get according to the plan. */
  private lastPlanned: number
  /** Maps the first planned zxid of each epoch to the preceding zxid. Detects a log purged after planning, which zxids alone cannot. */
  private readonly predecessors = new Map<number, number>()
  /** The last entry of the log that was offered, -1 before the first. */
  private lastOffered = -1
  /** This server's last transaction before the learner's last one, -1 if none was offered. */
  private lastShared = -1
  private needsSnapshot = false
  private hasClients = false
  /** Bytes of the transactions that were sent since `beginPeriod`. */
  private periodBytes = 0

  constructor(window: CommittedWindow, learnerZxid: number, sink: LearnerSyncSink) {
    this.window = window
    this.learnerZxid = learnerZxid
    this.sink = sink
    this.appendedBytesAtStart = window.appendedBytes
    this.queued = learnerZxid
    this.lastPlanned = learnerZxid
  }

  /** The kind of synchronisation; null until it has begun. */
  get kind(): LearnerSyncKind | null {
    return this.begun
  }

  /** Last zxid that the learner has or was sent. Forwarding continues after it. */
  get lastQueued(): number {
    return this.queued
  }

  /**
   * Plans the sync from the transactions in memory. Returns `'log'` if the caller must pass the on-disk log entries to `offerLogEntry`,
   * beginning with the file that may contain the learner's last transaction.
   */
  start(options: LearnerSyncOptions): 'planned' | 'log' {
    const { learnerZxid, window } = this
    this.lastProcessed = options.lastProcessed
    this.hasClients = options.hasClients === true
    const minCommitted = this.logEnd()
    const maxCommitted = window.maxCommitted ?? options.lastProcessed
    if (options.isSnapshotForced) return this.sendSnapshot()
    if (learnerZxid === options.lastProcessed || learnerZxid === options.epochStart) return this.sendNothing()
    // The learner has a restored backup that no quorum has accepted. TRUNC is not enough: an Apache learner would truncate its
    // log but keep the backup's snapshot.
    if (counterOf(learnerZxid) === COUNTER_EXHAUSTED) return this.sendSnapshot()
    if (learnerZxid > maxCommitted && !isEpochStart(learnerZxid)) return this.cutBackTo(maxCommitted)
    if (learnerZxid >= minCommitted && learnerZxid <= maxCommitted) return this.planWindow()
    if (learnerZxid < minCommitted && options.isLogAllowed) return 'log'
    return this.sendSnapshot()
  }

  /** Offers one entry of the log on disk, in order. Returns false if no more are needed. */
  offerLogEntry(zxid: number, length: number): boolean {
    // If the log begins after the learner's last transaction, or has a gap, the missing transactions are unknown.
    const isContinued = this.lastOffered < 0 ? zxid <= this.learnerZxid : isSuccessor(this.lastOffered, zxid)
    if (!isContinued) this.needsSnapshot = true
    if (this.needsSnapshot || zxid > this.logEnd()) return false
    this.lastOffered = zxid
    this.offer(zxid, length)
    return !this.needsSnapshot
  }

  /**
   * Finishes planning from the on-disk log, and continues with the in-memory window. `isReadable` is false if the log could not be read.
   * `lastProcessed` is the current end of this server's history.
   */
  endOfLog(isReadable: boolean, lastProcessed: number): void {
    this.lastProcessed = lastProcessed
    const hasGap = this.lastPlanned < this.logEnd()
    if (!isReadable || this.needsSnapshot || this.begun === null || hasGap) this.startOver()
    else this.planWindow()
  }

  /** The snapshot begins now, with the tree at `zxid`. All later transactions must follow it. */
  snapshotBegins(zxid: number): void {
    this.queued = zxid
  }

  /**
   * Whether the learner's next transactions have already left the window. They can then be read from the log on disk, because the
   * window drops only transactions that are committed and logged.
   */
  get isBehindWindow(): boolean {
    return this.queued < Math.max(this.window.lastEvicted, this.lastOffered)
  }

  /** Whether the remaining committed transactions are so few that `sendRemaining` can send them at once. */
  get isCaughtUp(): boolean {
    const { window } = this
    // Under heavy load, streaming may never catch up with the commits. So the final send may include as many extra bytes as were proposed
    // meanwhile, which a live learner would have been sent too. The window limits that amount. No progress is reported while the extra
    // bytes are buffered, so they are also capped at the bytes sent since `beginPeriod`.
    const isNear = window.indexAfter(this.queued) >= window.extraCount
    const loadBytes = isNear ? Math.min(window.appendedBytes - this.appendedBytesAtStart, this.periodBytes) : 0
    return !this.isBehindWindow && this.endOfChunk(loadBytes) >= window.committedCount
  }

  /** Restarts the measurement of the link's throughput. A period must be well below the learner's timeout. */
  beginPeriod(): void {
    this.periodBytes = 0
  }

  /** Sends the next committed transactions to a learner that is not behind the window. */
  sendChunk(): void {
    this.sendCommitted(this.endOfChunk(0))
  }

  private endOfChunk(extraBytes: number): number {
    const { window } = this
    let index = window.indexAfter(this.queued)
    const chunkBytes = Math.min(CHUNK_BYTES_MAX, window.limitBytes * CHUNK_SHARE)
    for (let left = chunkBytes + extraBytes; left >= 0 && index < window.committedCount; index++)
      left -= window.endAt(index) - window.startAt(index)
    return index
  }

  /**
   * Offers one entry of the log on disk, in order, to a learner that is behind the window. Returns false if earlier entries are missing.
   */
  offerFollowing(zxid: number, bytes: Uint8Array, start: number, end: number): boolean {
    if (zxid <= this.queued) return true
    // An epoch that began after planning must follow `lastProcessed`. The log may lack that zxid if it came in a leader's snapshot.
    const predecessor = this.predecessors.get(zxid) ?? (zxid > this.lastProcessed ? this.lastProcessed : 0)
    if (!isSuccessor(this.queued, zxid) || this.queued < predecessor) return false
    this.send(zxid, bytes, start, end)
    return true
  }

  /**
   * Sends the transactions that were committed after `lastQueued`. The caller must register the learner for live packets in the
   * same turn.
   */
  sendRemaining(): void {
    assert(this.begun !== null, 'a synchronisation must be planned before the learner is handed over')
    this.sendCommitted(this.window.committedCount)
  }

  private sendCommitted(endIndex: number): void {
    const { window } = this
    for (let index = window.indexAfter(this.queued); index < endIndex; index++)
      this.send(window.zxidAt(index), window.chunkAt(index), window.startAt(index), window.endAt(index))
  }

  private send(zxid: number, bytes: Uint8Array, start: number, end: number): void {
    this.sink.committed(zxid, bytes, start, end)
    this.queued = zxid
    this.periodBytes += end - start
  }

  /**
   * Sends the uncommitted proposals to a learner that acknowledges proposals. They must come after NEWLEADER. An Apache 3.8.0
   * follower that gets a proposal before NEWLEADER and its COMMIT afterwards fails with a NullPointerException. It then applies
   * transactions twice when it reconnects.
   */
  forwardProposed(): void {
    const { window, sink } = this
    for (let index = window.indexAfter(this.queued); index < window.size; index++) {
      sink.proposed(window.zxidAt(index), window.chunkAt(index), window.startAt(index), window.endAt(index))
      this.queued = window.zxidAt(index)
    }
  }

  /** The last zxid to read from the log. The window has all later transactions. */
  private logEnd(): number {
    return this.window.committedCount === 0 ? this.lastProcessed : this.window.zxidAt(this.firstIndex())
  }

  /**
   * The index of the first window entry to plan from. For a learner without clients, the window's `extraCount` oldest entries are skipped,
   * so that `snapshotSizeFactor` decides between DIFF and SNAP.
   */
  private firstIndex(): number {
    return this.hasClients ? 0 : this.window.extraCount
  }

  private planWindow(): 'planned' {
    const { window } = this
    for (let index = this.firstIndex(); index < window.committedCount && !this.needsSnapshot; index++) {
      this.offer(window.zxidAt(index), window.endAt(index) - window.startAt(index))
    }
    if (this.begun === null && isEpochStart(this.learnerZxid)) this.begin('diff', this.newestCommitted())
    return this.begun === null || this.needsSnapshot ? this.startOver() : 'planned'
  }

  private offer(zxid: number, length: number): void {
    if (zxid < this.learnerZxid) {
      this.lastShared = zxid
      return
    }
    if (this.begun === null && !this.beginAt(zxid)) return
    if (zxid <= this.lastPlanned) return
    if (zxid !== this.lastPlanned + 1) this.predecessors.set(zxid, this.lastPlanned)
    this.sink.planned(length)
    this.lastPlanned = zxid
  }

  /**
   * Begins the synchronisation at `zxid`, this server's first transaction at or after the learner's last one. An epoch has no gaps, so if
   * the two zxids differ, `zxid` belongs to a later epoch and the learner's last transactions were never committed. The leader that
   * proposed them already had `lastShared`, so the learner has it too. Truncating to `lastShared` is safe only for a learner that kept its
   * clients, because any other may have a later snapshot. Returns false if the learner gets a snapshot instead.
   */
  private beginAt(zxid: number): boolean {
    if (zxid === this.learnerZxid || isEpochStart(this.learnerZxid)) this.begin('diff', this.newestCommitted())
    else if (this.hasClients && this.lastShared >= 0) this.cutBackTo(this.lastShared)
    else this.needsSnapshot = true
    return !this.needsSnapshot
  }

  private newestCommitted(): number {
    return this.window.maxCommitted ?? this.lastProcessed
  }

  private sendNothing(): 'planned' {
    this.begin('diff', this.learnerZxid)
    return 'planned'
  }

  private cutBackTo(zxid: number): 'planned' {
    this.begin('trunc', zxid)
    this.lastPlanned = zxid
    this.queued = zxid
    return 'planned'
  }

  private startOver(): 'planned' {
    this.sink.discard()
    this.lastOffered = -1
    this.predecessors.clear()
    return this.sendSnapshot()
  }

  private sendSnapshot(): 'planned' {
    this.begin('snap', this.lastProcessed)
    this.queued = this.lastProcessed
    return 'planned'
  }

  private begin(kind: LearnerSyncKind, zxid: number): void {
    this.begun = kind
    this.sink.begin(kind, zxid)
  }
}
