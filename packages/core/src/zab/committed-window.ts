import { assert, isSuccessor } from '@tskeeper/protocol/basics'
import { CommittedWindowMemory, type CommittedWindowSlab } from './committed-window-memory.ts'

const CAPACITY_MIN = 1024

/** The window keeps at least this many committed transactions, unless they exceed its size limit. */
export const COMMITTED_ENTRIES_MIN = 500

/** While the window is extended, it keeps this many committed transactions. */
const EXTENDED_ENTRIES_MAX = 250_000

/** Above this size the window drops the oldest committed transactions, even if it has only a few. */
const WINDOW_BYTES_MAX = 64 * 1024 * 1024

/** The window recomputes its memory limit after this fraction of the limit has been appended. */
const REVIEW_SHARE = 1 / 16

/**
 * The last transactions of this server, in order, each with the same bytes as in the log and in its proposal:
 *
 *     evicted | committed ............... | proposed ........... |
 *                             maxCommitted                lastZxid
 *
 * A leader synchronises learners from the window. A leader adds its proposals, a learner the transactions that it receives, and recovery
 * those that it replays. The window copies them. It drops the oldest committed transactions first. Proposed ones stay, because a new
 * learner needs them all. Within an epoch no zxid may be missing.
 *
 * An entry lies in a chunk that it shares with others. The chunk belongs to the window and is valid until the window changes.
 */
export class CommittedWindow {
  private readonly entriesMax: number
  private readonly bytesMax: number
  private zxids: number[]
  private readonly memory = new CommittedWindowMemory()
  private slabs: (CommittedWindowSlab | null)[]
  private starts: number[]
  private ends: number[]
  private mask: number
  private head = 0
  private count = 0
  private committed = 0
  private byteCount = 0
  /** The newest transaction that has left the window; 0 if none has since it was cleared. */
  lastEvicted = 0
  /** Bytes of all entries that were ever appended. */
  appendedBytes = 0
  /** Set while members with clients are disconnected, so that they can catch up from memory. The size limit still applies. */
  isExtended = false
  /** Returns the window size in bytes that the server's memory allows, given that the window already holds `heldBytes`. */
  capacityOf: (heldBytes: number) => number = () => Number.POSITIVE_INFINITY
  /** The last zxid that can be read from the log files. The window keeps this transaction, as an overlap, and all later ones. */
  readableZxid: () => number = () => Number.POSITIVE_INFINITY
  private capacityBytes = 0
  private bytesUntilReview = 0

  constructor(entriesMax: number = COMMITTED_ENTRIES_MIN, bytesMax: number = WINDOW_BYTES_MAX) {
    assert(entriesMax >= 1, 'the transaction window must have capacity for at least one entry')
    this.entriesMax = entriesMax
    this.bytesMax = bytesMax
    this.zxids = new Array<number>(CAPACITY_MIN).fill(0)
    this.slabs = new Array<CommittedWindowSlab | null>(CAPACITY_MIN).fill(null)
    this.starts = new Array<number>(CAPACITY_MIN).fill(0)
    this.ends = new Array<number>(CAPACITY_MIN).fill(0)
    this.mask = CAPACITY_MIN - 1
  }

  /** Number of entries, committed and proposed. */
  get size(): number {
    return this.count
  }

  /** How many of the entries, from the oldest on, are committed. */
  get committedCount(): number {
    return this.committed
  }

  /** The number of oldest entries that are kept only because `isExtended` is set, or because they are not applied to the tree yet. */
  get extraCount(): number {
    return Math.max(0, Math.min(this.committed - this.entriesMax, this.indexAfter(this.readableZxid()) - 1))
  }

  /** Bytes of all entries. */
  get bytes(): number {
    return this.byteCount
  }

  /** The window's current size limit. The limits of the other buffers for a lagging member are derived from it. */
  get limitBytes(): number {
    if (this.bytesUntilReview <= 0) {
      this.capacityBytes = Math.min(this.bytesMax, this.capacityOf(this.byteCount))
      this.bytesUntilReview = this.capacityBytes * REVIEW_SHARE
    }
    return this.capacityBytes
  }

  /** Bytes of the uncommitted entries. */
  countProposedBytes(): number {
    let bytes = 0
    for (let index = this.committed; index < this.count; index++) bytes += this.endAt(index) - this.startAt(index)
    return bytes
  }

  /** The newest committed zxid; null if there is none. */
  get maxCommitted(): number | null {
    return this.committed === 0 ? null : this.zxidAt(this.committed - 1)
  }

  /** The newest zxid, committed or not, or null when the window is empty. */
  get lastZxid(): number | null {
    return this.count === 0 ? null : this.zxidAt(this.count - 1)
  }

  /** Copies a proposed transaction, from header to digest, which is `bytes[start, end)`. Skips it if the window already has it. */
  append(zxid: number, bytes: Uint8Array, start: number, end: number): void {
    const last = this.lastZxid
    if (last !== null) {
      if (zxid <= last) return
      assert(isSuccessor(last, zxid), 'the transaction window must have consecutive zxids within an epoch')
    }
    if (this.count === this.zxids.length) this.grow()
    const slot = (this.head + this.count) & this.mask
    this.zxids[slot] = zxid
    this.slabs[slot] = this.memory.store(bytes, start, end)
    this.starts[slot] = this.memory.lastStart
    this.ends[slot] = this.memory.lastStart + end - start
    this.count++
    this.byteCount += end - start
    this.appendedBytes += end - start
    this.bytesUntilReview -= end - start
  }

  /**
   * Marks all transactions up to `zxid` as committed. Those after `appliedZxid` are not evicted, because a snapshot of the tree would lack
   * them, and the log may be corrupt.
   */
  commit(zxid: number, appliedZxid: number = zxid): void {
    while (this.committed < this.count && this.zxidAt(this.committed) <= zxid) this.committed++
    const evictableZxid = Math.min(appliedZxid, this.readableZxid() - 1)
    while (this.isOverfull() && this.zxidAt(0) <= evictableZxid) this.evictOldest()
  }

  private isOverfull(): boolean {
    const entriesMax = this.isExtended ? Math.max(this.entriesMax, EXTENDED_ENTRIES_MAX) : this.entriesMax
    return this.committed > entriesMax || (this.byteCount > this.limitBytes && this.committed > 1)
  }

  /** Drops all transactions after `zxid`, because the log was truncated there or they never reached it. */
  truncate(zxid: number): void {
    while (this.count > 0 && this.zxidAt(this.count - 1) > zxid) this.dropNewest()
    this.committed = Math.min(this.committed, this.count)
    this.lastEvicted = Math.min(this.lastEvicted, zxid)
  }

  /** Drops all transactions, because the database was replaced. */
  clear(): void {
    while (this.count > 0) this.dropNewest()
    this.committed = 0
    this.lastEvicted = 0
  }

  /** Index of the first entry after `zxid`; `size` if there is none. */
  indexAfter(zxid: number): number {
    let low = 0
    let high = this.count
    while (low < high) {
      const middle = (low + high) >>> 1
      if (this.zxidAt(middle) <= zxid) low = middle + 1
      else high = middle
    }
    return low
  }

  /** The zxid of the entry at `index`, counted from the oldest. */
  zxidAt(index: number): number {
    assert(index >= 0 && index < this.count, 'the index must be within the transaction window')
    return this.zxids[(this.head + index) & this.mask] ?? 0
  }

  /** The chunk that contains the entry. */
  chunkAt(index: number): Uint8Array {
    assert(index >= 0 && index < this.count, 'the index must be within the transaction window')
    const slab = this.slabs[(this.head + index) & this.mask] ?? null
    assert(slab !== null, 'an entry of the transaction window must have a slab')
    return slab.bytes
  }

  /** Where the entry begins in its chunk. */
  startAt(index: number): number {
    return this.starts[(this.head + index) & this.mask] ?? 0
  }

  /** Where the entry ends in its chunk. */
  endAt(index: number): number {
    return this.ends[(this.head + index) & this.mask] ?? 0
  }

  private evictOldest(): void {
    assert(this.committed > 0, 'the transaction window must not drop an uncommitted proposal')
    this.lastEvicted = this.zxidAt(0)
    this.byteCount -= this.endAt(0) - this.startAt(0)
    this.forget(this.head)
    this.head = (this.head + 1) & this.mask
    this.count--
    this.committed--
  }

  private dropNewest(): void {
    const index = this.count - 1
    this.byteCount -= this.endAt(index) - this.startAt(index)
    this.forget((this.head + index) & this.mask)
    this.count--
  }

  private forget(slot: number): void {
    const slab = this.slabs[slot] ?? null
    if (slab !== null) this.memory.release(slab)
    this.slabs[slot] = null
  }

  private grow(): void {
    this.zxids = this.unrolled(this.zxids, 0)
    this.slabs = this.unrolled<CommittedWindowSlab | null>(this.slabs, null)
    this.starts = this.unrolled(this.starts, 0)
    this.ends = this.unrolled(this.ends, 0)
    this.mask = this.zxids.length - 1
    this.head = 0
  }

  /** Copies a column of the ring buffer into an array of twice the capacity, with the oldest entry first. */
  private unrolled<T>(column: readonly T[], empty: T): T[] {
    const wider = new Array<T>(column.length * 2).fill(empty)
    for (let index = 0; index < this.count; index++) wider[index] = column[(this.head + index) & this.mask] ?? empty
    return wider
  }
}
