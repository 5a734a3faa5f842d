// Decides when to sync the transaction log, in every role.

import { assert, Ring } from '@tskeeper/protocol/basics'
import type { TxnLog } from '@tskeeper/storage/log/txn-log'
import type { LogMetrics } from '../telemetry/metrics/server-metrics.ts'

export interface LogSyncSchedulerDeps {
  readonly log: TxnLog
  readonly metrics: LogMetrics
  /** Called when a background sync has made the log durable up to this zxid. */
  readonly onSynced: (zxid: number) => void
  readonly onFailure: (error: unknown) => void
}

/**
 * Group commit: each sync covers all transactions that were appended before it began. A second sync overlaps the first only if it covers
 * at least as many transactions. Otherwise the groups would become smaller and smaller.
 */
export class LogSyncScheduler {
  /** The last zxid that was appended to the log; -1 before the first. */
  appendedZxid = -1
  /** The last zxid that is durable. Never above `appendedZxid`. */
  syncedZxid = -1
  private readonly deps: LogSyncSchedulerDeps
  /** The number of appended transactions that no sync covers yet. */
  private waitingCount = 0
  /** The syncs in progress, oldest first. */
  private readonly underWay = new Ring<{ readonly zxid: number; readonly count: number }>()
  private readonly ended = (error: Error | null): void => this.end(error)

  constructor(deps: LogSyncSchedulerDeps) {
    this.deps = deps
  }

  get isBusy(): boolean {
    return this.underWay.size > 0
  }

  appended(lastZxid: number, count: number): void {
    this.appendedZxid = lastZxid
    this.waitingCount += count
  }

  /** Takes a reusable batch from `spares`. Skips any that the log is still writing, because a quorum can commit before the local write. */
  takeSpare<Batch extends { readonly entries: { readonly bytes: Uint8Array } }>(spares: Batch[]): Batch | undefined {
    const index = spares.findLastIndex(({ entries }) => !this.deps.log.borrows(entries.bytes))
    if (index === spares.length - 1) return spares.pop()
    return index < 0 ? undefined : spares.splice(index, 1)[0]
  }

  /** True if a sync should begin now, assuming that `extraCount` more transactions are appended first. */
  isDue(extraCount = 0): boolean {
    const count = this.waitingCount + extraCount
    const before = this.underWay.peek()
    if (before === null) return count > 0
    return count >= before.count && this.deps.log.maySync
  }

  /** Begins a background sync of the whole log. */
  begin(): void {
    this.underWay.push({ zxid: this.appendedZxid, count: this.waitingCount })
    this.waitingCount = 0
    try {
      this.deps.log.sync(this.ended)
    } catch (error) {
      this.deps.onFailure(error)
    }
  }

  /** Syncs the whole log with a blocking call, unless that could be slow. Returns true if it did; `onSynced` is not called. */
  syncIfQuick(): boolean {
    try {
      if (!this.deps.log.syncIfQuick()) return false
    } catch (error) {
      this.deps.onFailure(error)
      return false
    }
    this.waitingCount = 0
    this.reach(this.appendedZxid)
    return true
  }

  /** The log reports syncs in the order in which they began. */
  private end(error: Error | null): void {
    if (error !== null) {
      this.deps.onFailure(error)
      return
    }
    const sync = this.underWay.shift()
    assert(sync !== null, 'the log must report each sync only once')
    this.reach(sync.zxid)
    this.deps.onSynced(sync.zxid)
  }

  private reach(zxid: number): void {
    this.syncedZxid = zxid
    this.deps.metrics.slowSyncs = this.deps.log.slowSyncCount
  }
}

/** A write counts as lone if at most this many requests arrived since the previous write: the write itself, and perhaps a read. */
const LONE_REQUESTS_MAX = 2
/**
 * After this many consecutive lone writes, the server assumes a single active client. Requiring a streak keeps several clients that start
 * together from being mistaken for one.
 */
const LONE_STREAK_MIN = 32

/**
 * Detects a single client that waits for each reply before it sends the next request. On a fast disk, handing a sync to another thread
 * takes nearly as long as the sync itself. While no other client is active, a blocking sync is faster.
 */
export class SerialWriterDetector {
  private streak = 0
  private received = 0

  /** Call for each batch, with its `count` of writes. `received` is the number of requests since the server started, including these. */
  isSerialWrite(count: number, received: number): boolean {
    const isAlone = count === 1 && received - this.received <= LONE_REQUESTS_MAX
    this.received = received
    this.streak = isAlone ? this.streak + 1 : 0
    return this.streak >= LONE_STREAK_MIN
  }
}
