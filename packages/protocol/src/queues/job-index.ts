// The jobs of one queue, by id, by key and in each order that a request needs. It holds only names. A server feeds it from its tree, and a
// client from listings and a watch.

import {
  compareJobs,
  dueMs,
  isDelayed,
  isRepeatedRetry,
  JOB_NAME_LENGTH_MAX,
  type JobName,
  jobIdOf,
  keyPrefixOf,
  parseJobName,
} from '../layouts/queue.ts'
import { SortedList } from './sorted-list.ts'

/** Jobs by a text that nearly always belongs to one: copies of a job share its id, and `requeue` ignores keys. */
class EntryTable {
  private readonly entries = new Map<string, JobName | SortedList<JobName>>()

  /** In the queue's order. */
  all(text: string): Iterable<JobName> {
    const found = this.entries.get(text)
    return found instanceof SortedList ? found.from() : found === undefined ? [] : [found]
  }

  last(text: string): JobName | undefined {
    const found = this.entries.get(text)
    return found instanceof SortedList ? found.lastBefore(() => false) : found
  }

  add(text: string, entry: JobName): void {
    const found = this.entries.get(text)
    if (found === undefined) return void this.entries.set(text, entry)
    const list = found instanceof SortedList ? found : new SortedList(compareJobs)
    if (list !== found) list.add(found as JobName)
    list.add(entry)
    this.entries.set(text, list)
  }

  delete(text: string, entry: JobName): void {
    const found = this.entries.get(text)
    if (!(found instanceof SortedList && found.delete(entry) && found.size > 0)) this.entries.delete(text)
  }
}

export class JobIndex {
  /** The total length of all job names. */
  nameLength = 0
  /** The jobs with and without a claim, in the queue's order. */
  readonly running: SortedList<JobName> = new SortedList(compareJobs)
  readonly free: SortedList<JobName> = new SortedList(compareJobs)
  /** The jobs whose ids have a time, by that time. */
  readonly byAge: SortedList<JobName> = new SortedList(
    (left, right) => left.idTimeMs - right.idTimeMs || compareJobs(left, right),
  )
  /** The free jobs that were delayed or put back, by the time in their names. */
  readonly retries: SortedList<JobName> = new SortedList(compareRetries)
  /** The free jobs that have a due time in a delay queue, by that time. */
  readonly timed: SortedList<JobName> = new SortedList((left, right) => compareDueTimes(left, right, true))
  /** The free jobs without those that keep failing, and without retries that `advance` has not reached: nobody steps over those. */
  readonly ready: SortedList<JobName> = new SortedList(compareJobs)
  /** The jobs that keep failing, as far as `advance` has reached them. Two orders, because all types of queue at a path share an index. */
  readonly repeatersByTime: SortedList<JobName> = new SortedList(compareRetries)
  readonly repeatersByRank: SortedList<JobName> = new SortedList(compareRepeaters)
  private readonly byName = new Map<string, JobName>()
  private readonly byId = new EntryTable()
  private readonly byKey = new EntryTable()
  private readonly claims = new Set<string>()
  /** The last of `retries` that `advance` has reached. It may be gone. */
  private reached: JobName | undefined

  get size(): number {
    return this.free.size + this.running.size
  }

  get(name: string): JobName | undefined {
    return this.byName.get(name)
  }

  /** For one of kazoo's jobs, it also finds the names that retries have given it. */
  withId(id: string): Iterable<JobName> {
    return this.byId.all(lastingIdOf(id))
  }

  /** `key` is a `keyPrefix`. */
  withKey(key: string): Iterable<JobName> {
    return this.byKey.all(key)
  }

  lastWithKey(key: string): JobName | undefined {
    return this.byKey.last(key)
  }

  isClaimed(name: string): boolean {
    return this.claims.has(name)
  }

  /** Returns false for a known name, and for one that is no job's. */
  add(name: string): boolean {
    const entry = this.byName.has(name) ? null : parseJobName(name)
    if (entry === null) return false
    this.byName.set(name, entry)
    this.enter(entry, 'add')
    this.nameLength += name.length
    return true
  }

  /** Returns whether the name was known. */
  delete(name: string): boolean {
    const entry = this.byName.get(name)
    if (entry === undefined) return false
    this.byName.delete(entry.name)
    this.enter(entry, 'delete')
    this.nameLength -= name.length
    return true
  }

  /** Records that a claim exists or not, and returns whether that is new. Its job need not exist. */
  setClaim(name: string, isClaimed: boolean): boolean {
    if (name.length > JOB_NAME_LENGTH_MAX) return false
    const { size } = this.claims
    this.claims[isClaimed ? 'add' : 'delete'](name)
    const entry = size === this.claims.size ? null : this.byName.get(name)
    if (entry) {
      this.sort(entry, !isClaimed, 'delete')
      this.sort(entry, isClaimed, 'add')
    }
    return entry !== null
  }

  /** Replaces the jobs with those in a listing of their directory. */
  setEntries(names: readonly string[]): void {
    const listed = new Set(names)
    for (const name of this.byName.keys()) if (!listed.has(name)) this.delete(name)
    for (const name of names) this.add(name)
  }

  /** Replaces the claims with those in a listing of their directory. */
  setClaims(names: readonly string[]): void {
    const listed = new Set(names)
    for (const name of this.claims) if (!listed.has(name)) this.setClaim(name, false)
    for (const name of names) this.setClaim(name, true)
  }

  /**
   * Sorts up to `countMax` retries in or out by the clock of the index's owner. That only saves work: each choice checks the due times
   * against its caller's clock, so no caller can change what another gets.
   */
  advance(nowMs: number, countMax: number): void {
    for (let left = countMax; left > 0; left--) {
      const last = this.reached
      const isTooFar = last !== undefined && last.retryAtMs > nowMs
      const entry = isTooFar ? last : this.unreached().next().value
      if (entry === undefined || (!isTooFar && entry.retryAtMs > nowMs)) return
      const current = this.get(entry.name)
      if (current !== undefined && !this.isClaimed(entry.name)) this.sortReached(current, isTooFar ? 'delete' : 'add')
      this.reached = isTooFar ? this.retries.lastBefore((other) => compareRetries(other, entry) >= 0) : entry
    }
  }

  /** The retries that `advance` has not reached, by time. */
  unreached(): Generator<JobName, undefined> {
    return this.retries.from((entry) => !this.isReached(entry))
  }

  private isReached(entry: JobName): boolean {
    return this.reached !== undefined && compareRetries(entry, this.reached) <= 0
  }

  private enter(entry: JobName, change: 'add' | 'delete'): void {
    const key = keyPrefixOf(entry.name)
    this.byId[change](lastingIdOf(entry.name), entry)
    if (key !== null) this.byKey[change](key, entry)
    if (entry.idTimeMs > 0) this.byAge[change](entry)
    this.sort(entry, this.claims.has(entry.name), change)
  }

  private sort(entry: JobName, isClaimed: boolean, change: 'add' | 'delete'): void {
    if (isClaimed) return void this.running[change](entry)
    this.free[change](entry)
    if (isDelayed({ retryAtMs: dueMs(entry, true) })) this.timed[change](entry)
    if (entry.retryAtMs > 0) this.retries[change](entry)
    if (entry.retryAtMs === 0 || this.isReached(entry)) this.sortReached(entry, change)
  }

  private sortReached(entry: JobName, change: 'add' | 'delete'): void {
    if (!isRepeatedRetry(entry)) return void this.ready[change](entry)
    this.repeatersByTime[change](entry)
    this.repeatersByRank[change](entry)
  }
}

/** Like `jobIdOf`, but a name without a UUID loses the prefix of its retries. */
function lastingIdOf(name: string): string {
  const id = jobIdOf(name)
  return id.startsWith('retry-') ? id.replace(/^retry-\d+-\d+-/, '') : id
}

export function compareDueTimes(left: JobName, right: JobName, isRankTime: boolean): number {
  return dueMs(left, isRankTime) - dueMs(right, isRankTime) || compareJobs(left, right)
}

export function compareRetries(left: JobName, right: JobName): number {
  return compareDueTimes(left, right, false)
}

/** Jobs of one priority that keep failing go by their due times, so that they do not starve each other. */
export function compareRepeaters(left: JobName, right: JobName): number {
  return left.rank - right.rank || compareRetries(left, right)
}
