import { ChangeHints, type OriginalMultiOp, type QuorumVerifier } from '@tskeeper/core'
import { assert } from '@tskeeper/protocol/basics'
import { ByteWriter, Op } from '@tskeeper/protocol/server'
import { txnPathOf } from '@tskeeper/storage/log/transaction-fields'
import type { ClientConnection } from '../connections/listener/client-connection.ts'
import type { OutstandingRequestView } from '../status/server-view.ts'
import type { CommittedTransaction } from './commit-stage.ts'

/** `clear` releases a buffer that has grown beyond this size. */
const RETAINED_BYTES_MAX = 8 * 1024 * 1024

/**
 * Writes that are proposed and logged together. `entries` holds their log entries, and parallel arrays describe their requests.
 * Batches are reused.
 */
export class WriteBatch {
  entries: ByteWriter = new ByteWriter(64 * 1024)
  /** The number of writes. Only the first `count` values of each array are valid. */
  count = 0
  readonly connections: (ClientConnection | null)[] = []
  readonly ops: number[] = []
  readonly xids: number[] = []
  /** Where each transaction begins and ends in `entries`, without the prefix and suffix of its log entry. */
  readonly starts: number[] = []
  readonly ends: number[] = []
  /** The monotonic time at which each request arrived. */
  readonly arrivedMs: number[] = []
  /** The nodes that the preparer has looked up for all writes. `hintEnds` tells where the hints of each write end. */
  readonly hints: ChangeHints = new ChangeHints()
  readonly hintEnds: number[] = []
  /** The `OriginalMultiOp`s of each multi, by its index in the batch. Has entries only for multis from local clients that have any. */
  private readonly requestedOps = new Map<number, readonly OriginalMultiOp[]>()
  firstZxid = 0
  lastZxid = 0
  /** The monotonic time at which the batch was proposed. */
  startedMs = 0
  /** The monotonic time at which the leader's own log was synced, or -1. Set only on a leader that traces requests. */
  syncedMs = -1
  /** The total size of the large requests in the batch. */
  largeRequestBytes = 0
  /** The work needed to apply the batch: see `writeApplyCostOf`. */
  load = 0
  /** The batch holds one write that was prepared in steps. No other write is in process, so it may also be applied in steps. */
  isExclusive = false
  /** The configuration that the batch proposes; null unless the batch is a single reconfiguration. */
  config: QuorumVerifier | null = null

  add(
    connection: ClientConnection | null,
    op: number,
    xid: number,
    start: number,
    end: number,
    zxid: number,
    arrivedMs: number,
    hints: ChangeHints,
  ): void {
    assert(this.count === 0 || zxid === this.lastZxid + 1, 'a batch must have consecutive zxids')
    const at = this.count++
    this.connections[at] = connection
    this.ops[at] = op
    this.xids[at] = xid
    this.starts[at] = start
    this.ends[at] = end
    this.arrivedMs[at] = arrivedMs
    this.hints.addAll(hints)
    this.hintEnds[at] = this.hints.count
    if (at === 0) this.firstZxid = zxid
    this.lastZxid = zxid
  }

  /** Records these ops for the multi that was added last. */
  recordRequestedOps(requested: readonly OriginalMultiOp[]): void {
    this.requestedOps.set(this.count - 1, requested)
  }

  /** Fills in `transaction` with the write that has this zxid. */
  describe(zxid: number, transaction: CommittedTransaction): void {
    const index = zxid - this.firstZxid
    const op = this.ops[index] as number
    transaction.bytes = this.entries.bytes
    transaction.view = this.entries.view
    transaction.start = this.starts[index] as number
    transaction.end = this.ends[index] as number
    // A write that was prepared in steps has no hints (node lookups cached by the preparer).
    transaction.hints = this.isExclusive ? null : this.hints
    transaction.firstHint = index === 0 ? 0 : (this.hintEnds[index - 1] as number)
    transaction.hintEnd = this.hintEnds[index] as number
    transaction.connection = this.connections[index] ?? null
    transaction.op = op
    transaction.xid = this.xids[index] as number
    transaction.arrivedMs = this.arrivedMs[index] as number
    transaction.requestedOps = op === Op.multi ? (this.requestedOps.get(index) ?? null) : null
  }

  clear(): void {
    this.connections.fill(null, 0, this.count)
    this.count = 0
    this.syncedMs = -1
    this.hints.clear()
    // `Map.clear` allocates a new table even if the map is empty.
    if (this.requestedOps.size > 0) this.requestedOps.clear()
    this.largeRequestBytes = 0
    this.load = 0
    this.isExclusive = false
    this.config = null
    if (this.entries.bytes.length > RETAINED_BYTES_MAX) this.entries = new ByteWriter(64 * 1024)
    this.entries.reset()
  }
}

/** Describes the writes of a batch for the admin commands. */
export function* outstandingRequestsOf(batch: WriteBatch, nowMs: number): Generator<OutstandingRequestView> {
  for (let i = 0; i < batch.count; i++) {
    yield {
      sessionId: batch.connections[i]?.session?.id ?? 0n,
      opcode: batch.ops[i] as number,
      cxid: batch.xids[i] as number,
      zxid: batch.firstZxid + i,
      path: txnPathOf(batch.entries, batch.starts[i] as number),
      ageMs: nowMs - (batch.arrivedMs[i] as number),
    }
  }
}
