// One order of an index's jobs: a sorted list of row numbers, kept in blocks, so that a change moves few of them.
//
// In a list from which jobs are chosen, each block remembers when its first job is due. So a search steps over whole blocks of jobs that it
// cannot take, and no list depends on a clock.

import { assert } from '../basics/assert.ts'
import type { JobRow, JobRows, RowState } from './job-rows.ts'
import { firstIndex, NAME_COST, type Pace, sortByKeyInSteps, sortInSteps } from './sorting.ts'

/** A block is split when it is full. Neighbours are joined when they would fill half a block, so blocks stay a quarter full. */
const BLOCK_ROWS = 256
/** The rows for which the only block of a short list has memory. */
const BLOCK_ROWS_MIN = 16

/** A test that fails for the first jobs of a list, and passes for all later ones. */
type Boundary = (job: JobRow) => boolean

type SortKey = (job: JobRow) => number

export interface ListRules {
  /** Whether a job that is not absent belongs in the list. */
  readonly holds: (job: JobRow, state: RowState) => boolean
  readonly compare: (left: JobRow, right: JobRow) => number
  /** Unless the order is that of the jobs' places: the integers by which it mainly goes, the least important first. */
  readonly sortKeys?: readonly SortKey[]
  /** When a job is due. Only a list with this can be searched. */
  readonly dueMsOf?: (job: JobRow) => number
}

/** A search for due jobs, in one list or several. */
export class DueSearch {
  readonly nowMs: number
  /** Jobs with this number of attempts are not wanted. The lists leave them out where their blocks allow that. */
  leftOutAttempts: number | null = null
  /** No job that the search has passed for its due time is due earlier. */
  nextMs: number = Number.POSITIVE_INFINITY
  /** Whether it is for a worker of 0.11.0, which must not get other jobs. */
  wantsOnlyPlain = false

  constructor(nowMs: number) {
    this.nowMs = nowMs
  }

  /** Whether this time has come. If not, it counts toward `nextMs`. */
  reaches(atMs: number): boolean {
    if (atMs <= this.nowMs) return true
    this.nextMs = Math.min(this.nextMs, atMs)
    return false
  }
}

/** What a block remembers stays safe when it loses a job: its times may then be too early, and its attempts too many. */
class Block {
  rows: Uint32Array
  length: number
  earliestDueMs = Number.POSITIVE_INFINITY
  mostAttempts = 0
  /** The earliest due time of the jobs with fewer attempts than `mostAttempts`. A search that leaves out last attempts goes by this. */
  earliestOtherDueMs = Number.POSITIVE_INFINITY
  /** The earliest due time of the jobs that a worker of 0.11.0 may get. */
  earliestPlainDueMs = Number.POSITIVE_INFINITY
  /** Whether it has lost a job since these four were computed. */
  isOutdated = false

  constructor(rows: Uint32Array, length: number) {
    this.rows = rows
    this.length = length
  }

  rowAt(index: number): number {
    return this.rows[index] as number
  }

  /** -1 if the block does not have the row. */
  indexOf(row: number): number {
    const index = this.rows.indexOf(row)
    return index < this.length ? index : -1
  }

  insert(index: number, row: number): void {
    if (this.length === this.rows.length) {
      const larger = new Uint32Array(Math.min(BLOCK_ROWS, 2 * this.length))
      larger.set(this.rows)
      this.rows = larger
    }
    if (index < this.length) this.rows.copyWithin(index + 1, index, this.length)
    this.rows[index] = row
    this.length += 1
  }

  remove(index: number): void {
    this.length -= 1
    this.isOutdated = true
    if (index < this.length) this.rows.copyWithin(index, index + 1, this.length + 1)
  }

  remember(dueMs: number, { attempts, isPlain }: JobRow): void {
    if (isPlain) this.earliestPlainDueMs = Math.min(this.earliestPlainDueMs, dueMs)
    if (attempts < this.mostAttempts) this.earliestOtherDueMs = Math.min(this.earliestOtherDueMs, dueMs)
    if (attempts > this.mostAttempts) this.earliestOtherDueMs = this.earliestDueMs
    this.mostAttempts = Math.max(this.mostAttempts, attempts)
    this.earliestDueMs = Math.min(this.earliestDueMs, dueMs)
  }

  forgetAll(): void {
    this.isOutdated = false
    this.earliestPlainDueMs = Number.POSITIVE_INFINITY
    this.earliestDueMs = Number.POSITIVE_INFINITY
    this.mostAttempts = 0
    this.earliestOtherDueMs = Number.POSITIVE_INFINITY
  }
}

/** A row's block, and its index there. */
interface Position {
  readonly blockIndex: number
  readonly index: number
}

const START: Position = { blockIndex: 0, index: 0 }

/** The list must not change while one of its iterators is in use. */
export class RowList {
  size = 0
  readonly holds: ListRules['holds']
  private readonly compare: ListRules['compare']
  private readonly sortKeys: ListRules['sortKeys']
  private readonly dueMsOf: ListRules['dueMsOf']
  private readonly rows: JobRows
  /** A block is empty only if it is the only one. */
  private blocks: Block[] = []
  /** The block in which `positionOf` has last found a job by searching. Only a guess, because blocks come and go. */
  private recentBlockIndex = 0

  constructor(rows: JobRows, rules: ListRules) {
    this.rows = rows
    this.holds = rules.holds
    this.compare = rules.compare
    this.sortKeys = rules.sortKeys
    this.dueMsOf = rules.dueMsOf
  }

  // --- reading ---------------------------------------------------------------------------------

  first(boundary?: Boundary): JobRow | undefined {
    const { blockIndex, index } = this.locate(boundary)
    const block = this.blocks[blockIndex]
    return block !== undefined && index < block.length ? this.jobAt(block, index) : undefined
  }

  /** The last job before a boundary. It is quickest if that is the list's last job. */
  lastBefore(boundary: Boundary): JobRow | undefined {
    if (this.size === 0) return undefined
    const last = this.lastJobOf(this.blocks.length - 1)
    return boundary(last) ? this.before(boundary).next().value : last
  }

  /** The jobs on both sides of a job of the list. */
  neighboursOf(job: JobRow): { readonly previous: JobRow | undefined; readonly next: JobRow | undefined } {
    const { blockIndex, index } = this.positionOf(job)
    const block = this.blockAt(blockIndex)
    const nextBlock = this.blocks[blockIndex + 1]
    const endOfPreviousBlock = (): JobRow | undefined => (blockIndex === 0 ? undefined : this.lastJobOf(blockIndex - 1))
    return {
      previous: index > 0 ? this.jobAt(block, index - 1) : endOfPreviousBlock(),
      next: index + 1 < block.length ? this.jobAt(block, index + 1) : nextBlock && this.jobAt(nextBlock, 0),
    }
  }

  /** The jobs from a boundary on, or all. */
  *from(boundary?: Boundary): Generator<JobRow, undefined> {
    const start = this.locate(boundary)
    for (let blockIndex = start.blockIndex; blockIndex < this.blocks.length; blockIndex++) {
      const block = this.blockAt(blockIndex)
      const firstAt = blockIndex === start.blockIndex ? start.index : 0
      for (let at = firstAt; at < block.length; at++) yield this.jobAt(block, at)
    }
  }

  /** The jobs before a boundary, the last one first. */
  *before(boundary: Boundary): Generator<JobRow, undefined> {
    if (this.size === 0) return
    const end = this.locate(boundary)
    for (let blockIndex = end.blockIndex; blockIndex >= 0; blockIndex--) {
      const block = this.blockAt(blockIndex)
      const endAt = blockIndex === end.blockIndex ? end.index : block.length
      for (let at = endAt - 1; at >= 0; at--) yield this.jobAt(block, at)
    }
  }

  countFrom(boundary: Boundary): number {
    const { blockIndex, index } = this.locate(boundary)
    return this.blocks.slice(blockIndex).reduce((sum, block) => sum + block.length, 0) - index
  }

  /** The due jobs from a boundary on, or all. It enters only blocks that have one, or have had one until lately. */
  *due(search: DueSearch, boundary?: Boundary): Generator<JobRow, undefined> {
    const { dueMsOf } = this
    assert(dueMsOf !== undefined, 'a list that is searched must know due times')
    const start = this.locate(boundary)
    for (let blockIndex = start.blockIndex; blockIndex < this.blocks.length; blockIndex++) {
      const block = this.blockAt(blockIndex)
      if (search.wantsOnlyPlain && !search.reaches(block.earliestPlainDueMs)) continue
      const leavesOutMost = block.mostAttempts === search.leftOutAttempts
      if (!search.reaches(leavesOutMost ? block.earliestOtherDueMs : block.earliestDueMs)) continue
      const firstAt = blockIndex === start.blockIndex ? start.index : 0
      for (let at = firstAt; at < block.length; at++) {
        const job = this.jobAt(block, at)
        if (leavesOutMost && job.attempts === block.mostAttempts) continue
        if (search.wantsOnlyPlain && !job.isPlain) continue
        if (search.reaches(dueMsOf(job))) yield job
      }
      if (block.isOutdated) this.summarize(block)
    }
  }

  // --- changing --------------------------------------------------------------------------------

  add(job: JobRow): void {
    if (this.blocks.length === 0) this.blocks.push(new Block(new Uint32Array(BLOCK_ROWS_MIN), 0))
    const { blockIndex, index } = this.placeFor(job)
    const block = this.blockAt(blockIndex)
    if (block.length === BLOCK_ROWS) {
      this.split(blockIndex)
      return this.add(job)
    }
    block.insert(index, job.row)
    this.size += 1
    if (this.dueMsOf !== undefined) block.remember(this.dueMsOf(job), job)
  }

  delete(job: JobRow): void {
    const { blockIndex, index } = this.positionOf(job)
    const block = this.blockAt(blockIndex)
    block.remove(index)
    this.size -= 1
    if (this.size === 0) block.forgetAll()
    if (block.length === 0 && this.size > 0) this.blocks.splice(blockIndex, 1)
    else if (this.fitsWithNext(blockIndex - 1)) this.joinWithNext(blockIndex - 1)
    else if (this.fitsWithNext(blockIndex)) this.joinWithNext(blockIndex)
  }

  /** The job is about to move to another row. */
  renumber(job: JobRow, row: number): void {
    const { blockIndex, index } = this.positionOf(job)
    this.blockAt(blockIndex).rows[index] = row
  }

  /**
   * Sorts rows into the list's order. Comparing the rows of a long queue misses the processor's cache. So a radix sort by single numbers
   * does most of the work, and the comparisons only settle ties.
   */
  *sort(rows: Uint32Array, sortKeys: readonly SortKey[], pace: Pace): Generator<undefined, void> {
    if (rows.length > BLOCK_ROWS) {
      for (const keyOf of sortKeys) yield* sortByKeyInSteps(rows, (row) => keyOf(this.rows.at(row)), pace)
    }
    const compare = (leftRow: number, rightRow: number): number => {
      const left = this.rows.at(leftRow)
      const right = this.rows.at(rightRow)
      // Jobs with equal numbers are ordered by their names.
      if (left.sequence === right.sequence && left.idTimeMs === right.idTimeMs) pace.charge(2 * NAME_COST)
      return this.compare(left, right)
    }
    yield* sortInSteps(rows, compare, pace)
  }

  /** Fills the empty list with those of the rows that belong in it. They come in the order of their places. */
  *fill(candidates: Uint32Array, pace: Pace): Generator<undefined, void> {
    assert(this.size === 0, 'only an empty list is filled')
    const rows = new Uint32Array(candidates.length)
    yield* pace.inRanges(candidates.length, (start, end) => {
      for (let at = start; at < end; at++) {
        const job = this.rows.at(candidates[at] as number)
        if (this.holds(job, job.listedAs)) rows[this.size++] = job.row
      }
    })
    if (this.sortKeys !== undefined) yield* this.sort(rows.subarray(0, this.size), this.sortKeys, pace)
    this.blocks = []
    for (let start = 0; start < this.size; start += BLOCK_ROWS) {
      const block = this.blockOf(rows.slice(start, Math.min(this.size, start + BLOCK_ROWS)))
      this.blocks.push(block)
      if (pace.spend(block.length)) yield
    }
  }

  private split(blockIndex: number): void {
    const { rows } = this.blockAt(blockIndex)
    this.blocks.splice(blockIndex, 1, this.blockOf(rows.slice(0, BLOCK_ROWS / 2)), this.blockOf(rows.slice(BLOCK_ROWS / 2)))
  }

  private fitsWithNext(blockIndex: number): boolean {
    if (blockIndex < 0 || blockIndex + 1 >= this.blocks.length) return false
    return this.blockAt(blockIndex).length + this.blockAt(blockIndex + 1).length <= BLOCK_ROWS / 2
  }

  private joinWithNext(blockIndex: number): void {
    const block = this.blockAt(blockIndex)
    const next = this.blockAt(blockIndex + 1)
    const rows = new Uint32Array(block.length + next.length)
    rows.set(block.rows.subarray(0, block.length))
    rows.set(next.rows.subarray(0, next.length), block.length)
    this.blocks.splice(blockIndex, 2, this.blockOf(rows))
  }

  // --- what blocks remember --------------------------------------------------------------------

  private blockOf(rows: Uint32Array): Block {
    const block = new Block(rows, rows.length)
    this.summarize(block)
    return block
  }

  private summarize(block: Block): void {
    if (this.dueMsOf === undefined) return
    block.forgetAll()
    for (let at = 0; at < block.length; at++) {
      const job = this.jobAt(block, at)
      block.remember(this.dueMsOf(job), job)
    }
  }

  // --- positions -------------------------------------------------------------------------------

  /** Where a job of the list is. It is mostly near the front, or near the previous one, and a scan of numbers is cheaper than a search. */
  private positionOf({ row }: JobRow): Position {
    return this.positionIn(0, row) ?? this.positionIn(this.recentBlockIndex, row) ?? this.searchFor(row)
  }

  private positionIn(blockIndex: number, row: number): Position | null {
    const index = this.blocks[blockIndex]?.indexOf(row) ?? -1
    return index === -1 ? null : { blockIndex, index }
  }

  /**
   * Compares jobs only to find the block. Within it, comparisons would miss the processor's cache, which a scan of numbers does not. Equal
   * jobs may precede the row: while an index loads, a deleted job can meet its namesake.
   */
  private searchFor(row: number): Position {
    for (let blockIndex = this.blockIndexOf(this.boundaryAt(this.rows.at(row))); ; blockIndex++) {
      assert(blockIndex < this.blocks.length, 'a list must have the row that it changes')
      this.recentBlockIndex = blockIndex
      const position = this.positionIn(blockIndex, row)
      if (position !== null) return position
    }
  }

  /** Where a job belongs. */
  private placeFor(job: JobRow): Position {
    const isNotBefore = this.boundaryAt(job)
    // Queues nearly always lose their first job, and gain a last one.
    if (this.size === 0 || isNotBefore(this.jobAt(this.blockAt(0), 0))) return START
    const blockIndex = this.blocks.length - 1
    if (!isNotBefore(this.lastJobOf(blockIndex))) return { blockIndex, index: this.blockAt(blockIndex).length }
    return this.locate(isNotBefore)
  }

  private boundaryAt(job: JobRow): Boundary {
    return (other) => other.row === job.row || this.compare(other, job) >= 0
  }

  /** The position of the first job that passes, or else the end of the last block. */
  private locate(boundary: Boundary | undefined): Position {
    if (boundary === undefined || this.size === 0) return START
    const blockIndex = this.blockIndexOf(boundary)
    const block = this.blockAt(blockIndex)
    return { blockIndex, index: firstIndex(block.length, (at) => boundary(this.jobAt(block, at))) }
  }

  /** The block of the first job that passes, or else the last block. */
  private blockIndexOf(boundary: Boundary): number {
    return firstIndex(this.blocks.length - 1, (at) => boundary(this.lastJobOf(at)))
  }

  private lastJobOf(blockIndex: number): JobRow {
    const block = this.blockAt(blockIndex)
    return this.jobAt(block, block.length - 1)
  }

  private blockAt(blockIndex: number): Block {
    return this.blocks[blockIndex] as Block
  }

  private jobAt(block: Block, index: number): JobRow {
    return this.rows.at(block.rowAt(index))
  }
}
