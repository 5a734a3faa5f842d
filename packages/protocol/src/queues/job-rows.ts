// The jobs of an index, as rows of numbers outside the JavaScript heap. A row has what orders its job, and the number of the node that has
// its name.
//
// Rows are numbered from 0 without gaps: the last row takes the place of one that is removed. They lie in pages, so the memory grows and
// shrinks with the queue, and nothing large is ever copied. A chained hash table finds a node's row.

import { assert } from '../basics/assert.ts'
import type { JobPlace } from '../layouts/queue.ts'

// The offsets in a row: six 64-bit floats, six 32-bit integers, and four bytes.
const RANK = 0
const RETRY_AT_MS = 8
const ID_TIME_MS = 16
const JOINED_MS = 24
const TURN = 32
const GROUP_HASH = 40
const SEQUENCE = 48
const ATTEMPTS = 52
const ID_HASH = 56
const KEY_HASH = 60
const NODE = 64
const NEXT_IN_BUCKET = 68
const IS_DELAYED_RETRY = 72
const IS_PLAIN = 73
const STATE = 74
const LISTED_AS = 75
const ROW_BYTES = 76

const PAGE_SHIFT = 10
const PAGE_ROWS = 1 << PAGE_SHIFT
/** The rows and the buckets for which even an empty index has memory. */
const CAPACITY_MIN = 8
const NO_ROW = -1

/** A job is `heldBack` if it has no claim, and is not the first of its group. Only `listedAs` tells that from `free`. */
export const RowState = { absent: 0, free: 1, claimed: 2, heldBack: 3 } as const
export type RowState = (typeof RowState)[keyof typeof RowState]

/** The parts of a new row. */
export interface JobFields extends Omit<JobPlace, 'name'> {
  readonly attempts: number
  readonly isDelayedRetry: boolean
  /** When the job joined the queue. It only merges the delayed retries with the other jobs, and never holds a job back. */
  readonly joinedMs: number
  readonly idHash: number
  /** 0 without a key. */
  readonly keyHash: number
  /** 0 without a group. */
  readonly groupHash: number
  /** See `isPlainJob`. */
  readonly isPlain: boolean
}

/** A view of one row. It is valid until the index changes. */
export class JobRow implements JobFields {
  readonly row: number
  private readonly rows: JobRows
  private readonly page: DataView
  private readonly at: number
  private knownName: string | null = null

  constructor(rows: JobRows, row: number) {
    this.row = row
    this.rows = rows
    this.page = rows.pageOf(row)
    this.at = offsetOf(row)
  }

  /** Costs far more than the numbers, because a server decodes it from its tree. */
  get name(): string {
    this.knownName ??= this.rows.nameOf(this)
    return this.knownName
  }

  get rank(): number {
    return this.page.getFloat64(this.at + RANK, true)
  }

  get retryAtMs(): number {
    return this.page.getFloat64(this.at + RETRY_AT_MS, true)
  }

  get idTimeMs(): number {
    return this.page.getFloat64(this.at + ID_TIME_MS, true)
  }

  get joinedMs(): number {
    return this.page.getFloat64(this.at + JOINED_MS, true)
  }

  set joinedMs(timeMs: number) {
    this.page.setFloat64(this.at + JOINED_MS, timeMs, true)
  }

  /** Its place among the jobs of its rank. That is its sequence number, unless it had to wait for its group. */
  get turn(): number {
    return this.page.getFloat64(this.at + TURN, true)
  }

  set turn(turn: number) {
    this.page.setFloat64(this.at + TURN, turn, true)
  }

  get groupHash(): number {
    return this.page.getFloat64(this.at + GROUP_HASH, true)
  }

  /** Unsigned. */
  get sequence(): number {
    return this.page.getUint32(this.at + SEQUENCE, true)
  }

  get attempts(): number {
    return this.page.getUint32(this.at + ATTEMPTS, true)
  }

  get idHash(): number {
    return this.page.getInt32(this.at + ID_HASH, true)
  }

  get keyHash(): number {
    return this.page.getInt32(this.at + KEY_HASH, true)
  }

  get node(): number {
    return this.page.getInt32(this.at + NODE, true)
  }

  get isDelayedRetry(): boolean {
    return this.page.getUint8(this.at + IS_DELAYED_RETRY) === 1
  }

  get isPlain(): boolean {
    return this.page.getUint8(this.at + IS_PLAIN) === 1
  }

  get state(): RowState {
    return this.page.getUint8(this.at + STATE) as RowState
  }

  set state(state: RowState) {
    this.page.setUint8(this.at + STATE, state)
  }

  /** The state by which the lists hold the row. It lags behind `state` only while the index loads. */
  get listedAs(): RowState {
    return this.page.getUint8(this.at + LISTED_AS) as RowState
  }

  set listedAs(state: RowState) {
    this.page.setUint8(this.at + LISTED_AS, state)
  }
}

export class JobRows {
  size = 0
  readonly nameOf: (job: JobRow) => string
  /** All pages but the first have `PAGE_ROWS` rows. The first is smaller while the queue is short. */
  private readonly pages: DataView[] = [newPage(CAPACITY_MIN)]
  private capacity = CAPACITY_MIN
  /** The first row of each chain. The length is a power of two. */
  private buckets = new Int32Array(CAPACITY_MIN).fill(NO_ROW)

  constructor(nameOf: (job: JobRow) => string) {
    this.nameOf = nameOf
  }

  at(row: number): JobRow {
    return new JobRow(this, row)
  }

  pageOf(row: number): DataView {
    return this.pages[row >>> PAGE_SHIFT] as DataView
  }

  ofNode(node: number): JobRow | undefined {
    let row = this.buckets[this.bucketOf(node)] as number
    while (row !== NO_ROW && this.get(row, NODE) !== node) row = this.get(row, NEXT_IN_BUCKET)
    return row === NO_ROW ? undefined : this.at(row)
  }

  /** The new row is absent, and in no list. */
  add(node: number, fields: JobFields): JobRow {
    if (this.size === this.capacity) this.grow()
    if (this.size === 2 * this.buckets.length) this.rehash(4 * this.buckets.length)
    const row = this.size
    const page = this.pageOf(row)
    const at = offsetOf(row)
    this.size += 1
    page.setFloat64(at + RANK, fields.rank, true)
    page.setFloat64(at + RETRY_AT_MS, fields.retryAtMs, true)
    page.setFloat64(at + ID_TIME_MS, fields.idTimeMs, true)
    page.setFloat64(at + JOINED_MS, fields.joinedMs, true)
    page.setFloat64(at + TURN, fields.sequence >>> 0, true)
    page.setFloat64(at + GROUP_HASH, fields.groupHash, true)
    page.setUint32(at + SEQUENCE, fields.sequence, true)
    page.setUint32(at + ATTEMPTS, Math.min(fields.attempts, 0xffff_ffff), true)
    page.setInt32(at + ID_HASH, fields.idHash, true)
    page.setInt32(at + KEY_HASH, fields.keyHash, true)
    page.setUint8(at + IS_DELAYED_RETRY, Number(fields.isDelayedRetry))
    page.setUint8(at + IS_PLAIN, Number(fields.isPlain))
    page.setUint8(at + STATE, RowState.absent)
    page.setUint8(at + LISTED_AS, RowState.absent)
    this.link(row, node)
    return this.at(row)
  }

  /** Gives a row another node. 0 means none. */
  setNode(row: number, node: number): void {
    this.unlink(row)
    this.link(row, node)
  }

  /** Removes a row, whose number the last row then has. */
  remove(row: number): void {
    const last = this.size - 1
    this.unlink(row)
    if (row !== last) this.move(last, row)
    this.size = last
    this.shrink()
    if (this.buckets.length > Math.max(CAPACITY_MIN, 4 * this.size)) this.rehash(this.buckets.length / 4)
  }

  private move(source: number, target: number): void {
    this.unlink(source)
    for (let field = 0; field < ROW_BYTES; field += 4) this.set(target, field, this.get(source, field))
    this.link(target, this.get(target, NODE))
  }

  private grow(): void {
    if (this.capacity < PAGE_ROWS) return this.resizeFirstPage(2 * this.capacity)
    this.pages.push(newPage(PAGE_ROWS))
    this.capacity += PAGE_ROWS
  }

  /** Leaves some rows spare, so that a queue of a steady length allocates nothing. */
  private shrink(): void {
    if (this.capacity - this.size >= 1.5 * PAGE_ROWS) {
      this.pages.pop()
      this.capacity -= PAGE_ROWS
    } else if (this.pages.length === 1 && this.capacity > Math.max(CAPACITY_MIN, 4 * this.size)) {
      this.resizeFirstPage(this.capacity / 2)
    }
  }

  private resizeFirstPage(capacity: number): void {
    const page = newPage(capacity)
    new Uint8Array(page.buffer).set(new Uint8Array(this.pageOf(0).buffer, 0, this.size * ROW_BYTES))
    this.pages[0] = page
    this.capacity = capacity
  }

  private rehash(bucketCount: number): void {
    this.buckets = new Int32Array(bucketCount).fill(NO_ROW)
    for (let row = 0; row < this.size; row++) this.link(row, this.get(row, NODE))
  }

  private link(row: number, node: number): void {
    this.set(row, NODE, node)
    if (node === 0) return
    const bucket = this.bucketOf(node)
    this.set(row, NEXT_IN_BUCKET, this.buckets[bucket] as number)
    this.buckets[bucket] = row
  }

  private unlink(row: number): void {
    const node = this.get(row, NODE)
    if (node === 0) return
    const bucket = this.bucketOf(node)
    let before = NO_ROW
    for (let at = this.buckets[bucket] as number; at !== row; at = this.get(at, NEXT_IN_BUCKET)) {
      assert(at !== NO_ROW, "a row must be in its node's bucket")
      before = at
    }
    const next = this.get(row, NEXT_IN_BUCKET)
    if (before === NO_ROW) this.buckets[bucket] = next
    else this.set(before, NEXT_IN_BUCKET, next)
  }

  /** Nodes that are created together have consecutive numbers. Each 64 of them get consecutive buckets, which saves cache misses. */
  private bucketOf(node: number): number {
    const mask = this.buckets.length - 1
    return (node + (Math.imul(node >>> 6, 0x9e37_79b1) >>> Math.clz32(mask))) & mask
  }

  private get(row: number, field: number): number {
    return this.pageOf(row).getInt32(offsetOf(row) + field, true)
  }

  private set(row: number, field: number, value: number): void {
    this.pageOf(row).setInt32(offsetOf(row) + field, value, true)
  }
}

function newPage(rowCount: number): DataView {
  return new DataView(new ArrayBuffer(rowCount * ROW_BYTES))
}

function offsetOf(row: number): number {
  return (row & (PAGE_ROWS - 1)) * ROW_BYTES
}
