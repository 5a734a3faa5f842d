// The jobs of one queue, in each order that a request needs. A job is a row of numbers (`job-rows.ts`), and an order is a list of rows
// (`row-list.ts`).
//
// The index keeps no names. It knows a job by the number of its *node*, and asks its owner for the name: a server reads it from its tree,
// and a client from a listing (`job-listing.ts`).
//
// Only the first job of a group, its *head*, is in the lists of a choice. The others are held back, so a choice never has to pass them.

import { assert } from '../basics/assert.ts'
import {
  compareInGroup,
  isDelayed,
  isDelayedRetry,
  isPlainJob,
  type JobName,
  type JobPlace,
  keyPrefixOf,
  lastingIdOf,
  parseJobName,
  timeOfId,
} from '../layouts/queue.ts'
import { type JobRow, JobRows, RowState } from './job-rows.ts'
import { RULES } from './list-rules.ts'
import { RowList } from './row-list.ts'
import { NAME_COST, Pace } from './sorting.ts'

/** A child of the directory of jobs. */
export interface JobNode {
  /** A 32-bit integer other than 0. */
  readonly node: number
  readonly name: string
  /** When the node was created, or else when the index's owner first saw it. */
  readonly ctimeMs: number
}

/** The distance between the turns of groups. A million of them fit between two sequence numbers. */
const TURN_STEP = 2 ** -20

export class JobIndex {
  /** The jobs without and with a claim, by their places. */
  readonly free: RowList
  readonly running: RowList
  /** The two lists of a choice: the free jobs that keep their places, and the delayed retries by priority and due time. */
  readonly inPlace: RowList
  readonly retries: RowList
  /** The list of a choice in a delay queue, by due time. All types of queue at a path share an index. */
  readonly byTime: RowList
  /** The free jobs that wait for their groups, in the order of `byTime`. */
  readonly heldBack: RowList
  /** The free jobs that were delayed or put back, by the time in their names. */
  readonly byRetryTime: RowList
  /** All jobs. Those with the same id are neighbours. An id begins with its time, so this also tells the oldest job. */
  readonly byId: RowList
  private readonly byKey: RowList
  private readonly byGroup: RowList
  private readonly lists: readonly RowList[]
  private readonly rows: JobRows
  private readonly hashSeed: number
  private readonly nowMs: () => number
  /** While `load` reads and sorts, no list may change, and no row may move. */
  private isLoading = false
  /** The rows that have changed meanwhile, with their names: a deleted job has no node, but is still compared with others. */
  private readonly unsettled = new Map<number, string>()

  /**
   * A server passes a secret seed, so that no client can make the hashes of many keys equal. The clock only orders the turns of groups
   * among delayed retries, so an owner that chooses no jobs needs none.
   */
  constructor(nameOf: (node: number) => string, hashSeed = 0, nowMs: () => number = () => 0) {
    this.hashSeed = hashSeed
    this.nowMs = nowMs
    this.rows = new JobRows((job) => this.unsettled.get(job.row) ?? nameOf(job.node))
    this.free = new RowList(this.rows, RULES.free)
    this.running = new RowList(this.rows, RULES.running)
    this.inPlace = new RowList(this.rows, RULES.inPlace)
    this.retries = new RowList(this.rows, RULES.retries)
    this.byTime = new RowList(this.rows, RULES.byTime)
    this.heldBack = new RowList(this.rows, RULES.heldBack)
    this.byRetryTime = new RowList(this.rows, RULES.byRetryTime)
    this.byId = new RowList(this.rows, RULES.byId)
    this.byKey = new RowList(this.rows, RULES.byKey)
    this.byGroup = new RowList(this.rows, RULES.byGroup)
    const ofChoice = [this.inPlace, this.retries, this.byTime]
    this.lists = [this.free, this.running, ...ofChoice, this.heldBack, this.byRetryTime, this.byId, this.byKey, this.byGroup]
  }

  get hasGroups(): boolean {
    return this.byGroup.size > 0
  }

  get size(): number {
    return this.rows.size
  }

  // --- lookups: equal hashes narrow the search, and the names decide ---------------------------

  /** By their places. For one of kazoo's jobs, it also finds the names that retries have given it. */
  *withId(text: string): Generator<JobRow, undefined> {
    const id = lastingIdOf(text)
    const timeMs = timeOfId(id)
    const hash = this.hashOf(id)
    const distanceOf = (job: JobRow): number => job.idTimeMs - timeMs || job.idHash - hash
    for (const job of this.byId.from((other) => distanceOf(other) >= 0)) {
      if (distanceOf(job) !== 0) return
      if (lastingIdOf(job.name) === id) yield job
    }
  }

  /** By their places. `key` is a `keyPrefix`. */
  *withKey(key: string): Generator<JobRow, undefined> {
    const hash = this.hashOf(key)
    for (const job of this.byKey.from((other) => other.keyHash >= hash)) {
      if (job.keyHash !== hash) return
      if (keyPrefixOf(job.name) === key) yield job
    }
  }

  *withKeyReversed(key: string): Generator<JobRow, undefined> {
    const hash = this.hashOf(key)
    for (const job of this.byKey.before((other) => other.keyHash > hash)) {
      if (job.keyHash !== hash) return
      if (keyPrefixOf(job.name) === key) yield job
    }
  }

  /** The jobs of a group in their order: all, or those behind `after`. `group` is a `groupPrefix`. */
  *withGroup(group: string, after: JobPlace | null = null): Generator<JobRow, undefined> {
    const hash = this.groupHashOf(group)
    const distanceOf = (job: JobRow): number => job.groupHash - hash || (after === null ? 1 : compareInGroup(job, after))
    for (const job of this.byGroup.from((other) => distanceOf(other) > 0)) {
      if (job.groupHash !== hash) return
      yield job
    }
  }

  // --- changes: each ignores a node that is no job ---------------------------------------------

  add(node: JobNode, isClaimed: boolean): void {
    const job = this.read(node)
    if (job !== undefined) this.change(job, isClaimed ? RowState.claimed : RowState.free)
  }

  /** The node must still have its name. */
  delete(node: number): void {
    const job = this.rows.ofNode(node)
    if (job !== undefined) this.change(job, RowState.absent)
  }

  setClaim(node: number, isClaimed: boolean): void {
    const job = this.rows.ofNode(node)
    if (job !== undefined) this.change(job, isClaimed ? RowState.claimed : RowState.free)
  }

  renumber(node: number, successor: number): void {
    const job = this.rows.ofNode(node)
    if (job !== undefined) this.rows.setNode(job.row, successor)
  }

  /**
   * Fills the empty index with free jobs. It sorts them, which is several times faster than adding each, and yields after about the work
   * of `namesPerStep` names. Changes may be reported between the steps, but the index must not be read before the last.
   */
  *load(nodes: Iterable<JobNode>, namesPerStep: number): Generator<undefined, void> {
    assert(this.size === 0, 'only an empty index loads')
    const pace = new Pace(namesPerStep * NAME_COST)
    this.isLoading = true
    for (const node of nodes) {
      const job = this.read(node)
      if (job !== undefined) {
        job.state = RowState.free
        job.listedAs = RowState.free
      }
      if (pace.spend(NAME_COST)) yield
    }
    const rows = yield* this.loadedRows(pace)
    // Each list goes by the jobs' places in the end, so they are sorted only once.
    yield* this.free.sort(rows, [(job) => job.sequence, (job) => job.rank], pace)
    yield* this.byGroup.fill(rows, pace)
    yield* this.holdBackLoaded(pace)
    for (const list of this.lists) if (list !== this.byGroup) yield* list.fill(rows, pace)
    this.isLoading = false
    for (const row of this.unsettled.keys()) {
      this.settle(this.rows.at(row))
      if (pace.spend(NAME_COST)) yield
    }
  }

  /** The rows that `load` has read, without those that were added meanwhile. */
  private *loadedRows(pace: Pace): Generator<undefined, Uint32Array> {
    const rows = new Uint32Array(this.size)
    let count = 0
    yield* pace.inRanges(rows.length, (start, end) => {
      for (let row = start; row < end; row++) if (this.rows.at(row).listedAs === RowState.free) rows[count++] = row
    })
    return rows.subarray(0, count)
  }

  private *holdBackLoaded(pace: Pace): Generator<undefined, void> {
    let groupHash = 0
    for (const job of this.byGroup.from()) {
      if (job.groupHash === groupHash) job.listedAs = RowState.heldBack
      groupHash = job.groupHash
      if (pace.spend(1)) yield
    }
  }

  /** Gives a new job a row. */
  private read({ node, name, ctimeMs }: JobNode): JobRow | undefined {
    const job = this.rows.ofNode(node) === undefined ? parseJobName(name) : null
    if (job === null) return undefined
    const key = keyPrefixOf(name)
    return this.rows.add(node, {
      rank: job.rank,
      sequence: job.sequence,
      attempts: job.attempts,
      retryAtMs: job.retryAtMs,
      idTimeMs: job.idTimeMs,
      isDelayedRetry: isDelayedRetry(job),
      joinedMs: joinedMsOf(job, ctimeMs),
      idHash: this.hashOf(job.lastingId),
      keyHash: key === null ? 0 : this.hashOf(key),
      groupHash: job.group === null ? 0 : this.groupHashOf(job.group),
      isPlain: isPlainJob(job),
    })
  }

  private change(job: JobRow, state: RowState): void {
    job.state = state
    if (!this.isLoading) return this.settle(job)
    this.unsettled.set(job.row, job.name)
    // The owner may give the node's number to another job.
    if (state === RowState.absent) this.rows.setNode(job.row, 0)
  }

  /** Moves a job into the lists of its state. */
  private settle(job: JobRow): void {
    // A claim changes nothing for the other jobs of a group.
    const isNewClaim = job.state === RowState.claimed && job.listedAs !== RowState.absent
    if (job.groupHash === 0 || isNewClaim) this.listAs(job, job.state)
    else this.settleInGroup(job)
    this.unsettled.delete(job.row)
    if (job.state === RowState.absent) this.removeRow(job.row)
  }

  private settleInGroup(job: JobRow): void {
    if (job.state === RowState.absent) return this.leaveGroup(job)
    const head = this.headOf(job.groupHash)
    const isHead = head?.row === job.row
    const isBehindHead = head !== undefined && !isHead && compareInGroup(head, job) < 0
    this.listAs(job, isBehindHead && job.state === RowState.free ? RowState.heldBack : job.state)
    // A retry deletes the head, and then creates it again, ahead of the job that has just got the turn.
    const isNewHead = !isHead && !isBehindHead
    if (isNewHead && head?.listedAs === RowState.free) this.listAs(head, RowState.heldBack)
  }

  private leaveGroup(job: JobRow): void {
    // A job that came and went while the index loaded is in no list.
    if (job.listedAs === RowState.absent) return
    const { previous, next } = this.byGroup.neighboursOf(job)
    const wasHead = previous?.groupHash !== job.groupHash
    this.listAs(job, RowState.absent)
    if (wasHead && next?.groupHash === job.groupHash && next.listedAs === RowState.heldBack) this.giveTurn(next)
  }

  /** A group's new head joins the end of its rank, so that groups take turns. */
  private giveTurn(head: JobRow): void {
    const last = this.inPlace.lastBefore((other) => other.rank > head.rank)
    if (last?.rank === head.rank) head.turn = Math.max(head.turn, last.turn + TURN_STEP)
    head.joinedMs = Math.max(head.joinedMs, this.nowMs())
    this.listAs(head, RowState.free)
  }

  private headOf(groupHash: number): JobRow | undefined {
    const first = this.byGroup.first((other) => other.groupHash >= groupHash)
    return first?.groupHash === groupHash ? first : undefined
  }

  private listAs(job: JobRow, state: RowState): void {
    const { listedAs } = job
    for (const list of this.lists) {
      const wasHeld = listedAs !== RowState.absent && list.holds(job, listedAs)
      const isHeld = state !== RowState.absent && list.holds(job, state)
      if (wasHeld && !isHeld) list.delete(job)
      if (isHeld && !wasHeld) list.add(job)
    }
    job.listedAs = state
  }

  /** The last row takes the place of one that is in no list. */
  private removeRow(row: number): void {
    const last = this.rows.at(this.size - 1)
    if (last.row !== row && last.listedAs !== RowState.absent) {
      for (const list of this.lists) if (list.holds(last, last.listedAs)) list.renumber(last, row)
    }
    if (this.unsettled.has(last.row)) {
      this.unsettled.set(row, last.name)
      this.unsettled.delete(last.row)
    }
    this.rows.remove(row)
  }

  /**
   * Groups with equal hashes count as one, which saves comparing their names. With 52 bits, that happens among a million groups once in
   * 9,000 queues, and then only keeps two groups from running in parallel.
   */
  private groupHashOf(group: string): number {
    return (this.hashOf(group) >>> 0) * 2 ** 20 + (this.hashOf(group, 0xc2b2_ae35) >>> 12)
  }

  /** Never 0. */
  private hashOf(text: string, factor = 0x85eb_ca6b): number {
    let hash = this.hashSeed
    for (let at = 0; at < text.length; at++) {
      hash = Math.imul(hash ^ text.charCodeAt(at), factor)
      hash ^= hash >>> 15
    }
    return hash || 1
  }
}

/**
 * A job joins the queue when its delay ends, or else when it is put. The id's time outlasts a retry without a delay. But it lies in the
 * future after `runNow` or with a fast producer, and delayed retries would then starve all other jobs.
 */
function joinedMsOf(job: JobName, ctimeMs: number): number {
  if (isDelayed(job)) return job.retryAtMs
  return job.idTimeMs === 0 ? ctimeMs : Math.min(job.idTimeMs, ctimeMs)
}
