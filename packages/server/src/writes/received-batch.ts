import { ByteWriter, Op } from '@tskeeper/protocol/server'
import { beginEntry, ENTRY_PREFIX_SIZE, endEntry } from '@tskeeper/storage/log/txn-log-entry'
import type { CommittedTransaction } from './commit-stage.ts'

/** The details of a transaction that only the member with the client's request knows. */
type RequestDetails = Pick<CommittedTransaction, 'connection' | 'op' | 'xid' | 'arrivedMs' | 'requestedOps'>

/** Transactions, encoded as log entries: those from one chunk of the leader's packets, or the unapplied end of the log. */
export class ReceivedBatch {
  readonly entries: ByteWriter = new ByteWriter(4096)
  readonly zxids: number[] = []
  /** Where each transaction begins and ends in `entries`, without the prefix and suffix of its log entry. */
  readonly starts: number[] = []
  readonly ends: number[] = []
  /** The monotonic time at which the chunk arrived. Set only if requests are traced. */
  receivedMs = 0
  /** The number of transactions that the pipeline has received before this batch. */
  position = 0

  get count(): number {
    return this.zxids.length
  }

  /** Takes a copy of `bytes[start, end)`. */
  add(zxid: number, bytes: Uint8Array, start: number, end: number): void {
    const { entries } = this
    const entryStart = beginEntry(entries)
    entries.writeBytes(bytes.subarray(start, end))
    endEntry(entries, entryStart)
    this.zxids.push(zxid)
    this.starts.push(entryStart + ENTRY_PREFIX_SIZE)
    this.ends.push(entries.position - 1)
  }

  /** Takes a copy of the transaction at `index` in another batch. */
  addFrom({ entries, zxids, starts, ends }: ReceivedBatch, index: number): void {
    this.add(zxids[index] as number, entries.bytes, starts[index] as number, ends[index] as number)
  }

  /** Returns a new batch with the transactions up to `zxid`. */
  upTo(zxid: number): ReceivedBatch {
    const retained = new ReceivedBatch()
    for (let i = 0; i < this.count && (this.zxids[i] as number) <= zxid; i++) retained.addFrom(this, i)
    return retained
  }

  /** Fills in `transaction` with the one at `index`, and with the request that it answers. */
  describe(index: number, request: RequestDetails | null, transaction: CommittedTransaction): CommittedTransaction {
    transaction.bytes = this.entries.bytes
    transaction.view = this.entries.view
    transaction.start = this.starts[index] as number
    transaction.end = this.ends[index] as number
    transaction.connection = request?.connection ?? null
    transaction.op = request?.op ?? Op.error
    transaction.xid = request?.xid ?? 0
    transaction.arrivedMs = request?.arrivedMs ?? 0
    transaction.requestedOps = request?.requestedOps ?? null
    return transaction
  }

  clear(): void {
    this.entries.reset()
    this.zxids.length = 0
    this.starts.length = 0
    this.ends.length = 0
  }

  /** Returns the log entries with the indexes [`from`, `to`). */
  logBytes(from: number, to: number): Uint8Array {
    const start = (this.starts[from] as number) - ENTRY_PREFIX_SIZE
    const end = (this.ends[to - 1] as number) + 1
    return this.entries.bytes.subarray(start, end)
  }
}
