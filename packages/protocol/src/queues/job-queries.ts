// Counts, pages and lookups. A member answers them from its index, so that a client need not list the queue.

import { compareDueTimes, compareJobs, dueMs, isDelayed, parseJobName } from '../layouts/queue.ts'
import type { JobIndex } from './job-index.ts'
import { type JobRow, RowState } from './job-rows.ts'
import { DueSearch } from './row-list.ts'
import { merged } from './sorting.ts'

export type JobState = 'waiting' | 'delayed' | 'running'

/** The caller's clock decides what is due. */
interface Clocked {
  readonly nowMs: number
  readonly isRankTime: boolean
}

export interface JobQueries {
  size: { readonly query: object; readonly answer: number }
  /**
   * For each id or `keyPrefix`, the names of its first `COPIES_MAX` jobs. `last key` gives only the last one, and `head` the
   * first job of each `groupPrefix`. No name comes twice, so that an answer is never longer than a listing.
   */
  find: {
    readonly query: { readonly by: 'id' | 'key' | 'last key' | 'head'; readonly texts: readonly string[] }
    readonly answer: string[][]
  }
  /**
   * `oldest` names the candidates for the job that has waited longest, and `eldest` more for the one that was first due. Their Stats tell.
   */
  count: { readonly query: Clocked; readonly answer: Record<JobState, number> & Record<'oldest' | 'eldest', readonly string[]> }
  /**
   * `next` is the `after` of the next page, or null at the end. `zxid` is that of the first page, after which new jobs are left out.
   */
  page: {
    readonly query: Clocked & {
      readonly state: JobState | 'all'
      readonly after: string | null
      readonly count: number
      readonly zxid: number | null
      /** A `groupPrefix`. The page then has only that group's jobs, in its order. Members of 0.11.0 ignore it. */
      readonly group?: string | undefined
    }
    readonly answer: { readonly names: readonly string[]; readonly next: string | null; readonly zxid: number | null }
  }
}

export type JobQuery<Kind extends keyof JobQueries = keyof JobQueries> = {
  [Each in Kind]: JobQueries[Each]['query'] & { readonly kind: Each }
}[Kind]

export const COPIES_MAX = 32

/** Whether the answer shows claims. The caller must then be allowed to list them. */
export function showsClaims(kind: string): boolean {
  return kind !== 'size' && kind !== 'find'
}

/**
 * Visits at most `scanMax` jobs of a list, and ends a page after `nameLengthMax` characters. A lookup with more characters gives null,
 * because a part of its answer would deny that the other jobs exist.
 */
export function answerQuery(index: JobIndex, query: JobQuery, scanMax: number, nameLengthMax: number): unknown {
  if (query.kind === 'size') return index.size
  if (query.kind === 'count') return count(index, query, scanMax)
  if (query.kind === 'page') return page(index, query, scanMax, nameLengthMax)
  const found = find(index, query)
  const nameLength = found.flat().reduce((sum, name) => sum + name.length, 0)
  return nameLength > nameLengthMax ? null : found
}

function find(index: JobIndex, { by, texts }: JobQuery<'find'>): JobQueries['find']['answer'] {
  const givenRows = new Set<number>()
  return texts.map((text) => {
    const names: string[] = []
    for (const job of jobsBy(index, by, text).take(COPIES_MAX)) {
      if (!givenRows.has(job.row)) names.push(job.name)
      givenRows.add(job.row)
    }
    return names
  })
}

function jobsBy(index: JobIndex, by: JobQuery<'find'>['by'], text: string): IteratorObject<JobRow, undefined> {
  if (by === 'id') return index.withId(text)
  if (by === 'key') return index.withKey(text)
  return (by === 'head' ? index.withGroup(text) : index.withKeyReversed(text)).take(1)
}

function count(index: JobIndex, clock: Clocked, scanMax: number): JobQueries['count']['answer'] {
  const { nowMs, isRankTime } = clock
  const isDue = (job: JobRow): boolean => dueMs(job, isRankTime) <= nowMs
  const byTime = isRankTime ? index.byTime : index.byRetryTime
  const isLater = (job: JobRow): boolean => !isDue(job)
  const delayed = byTime.countFrom(isLater) + (isRankTime ? index.heldBack.countFrom(isLater) : 0)
  // A name has either a sequence number or a due time, and the two cannot be compared. So name the oldest job of each kind.
  const oldestJobs = [
    firstPlainJob(index, clock, scanMax),
    index.byRetryTime.first(),
    byTime.first((job) => isDelayed({ retryAtMs: dueMs(job, isRankTime) })),
    index.byRetryTime.first(isDelayed),
    // A job that has waited for its group is not at its place in `inPlace`.
    index.free.first(),
    index.heldBack.first(),
  ]
  const eldestJobs = [index.byId.first((job) => job.idTimeMs > 0), index.running.first(), index.byRetryTime.first()]
  const oldest = new Set(oldestJobs.flatMap((job) => (job !== undefined && isDue(job) ? job.name : [])))
  const eldest = new Set(eldestJobs.flatMap((job) => job?.name ?? []))
  return {
    waiting: index.free.size - delayed,
    running: index.running.size,
    delayed,
    oldest: [...oldest],
    eldest: [...eldest.difference(oldest)],
  }
}

/** Of the due jobs that were never delayed or put back, the one that was created first. Only the first of each rank can be that. */
function firstPlainJob(index: JobIndex, { nowMs, isRankTime }: Clocked, scanMax: number): JobRow | undefined {
  const firstAfter = (rank: number): JobRow | undefined =>
    index.inPlace.due(new DueSearch(0), (job) => job.rank > rank).next().value
  let first: JobRow | undefined
  let job = firstAfter(-1)
  for (let left = scanMax; left > 0; left--) {
    if (job === undefined || dueMs(job, isRankTime) > nowMs) break
    if (first === undefined || job.sequence < first.sequence) first = job
    job = firstAfter(job.rank)
  }
  return first
}

function page(index: JobIndex, query: JobQuery<'page'>, scanMax: number, nameLengthMax: number): JobQueries['page']['answer'] {
  const { state, nowMs, isRankTime } = query
  const names: string[] = []
  let scanCount = 0
  let nameLength = 0
  for (const job of jobsAfterCursor(index, query)) {
    scanCount += 1
    if (state === 'all' || state === stateOf(job, query)) {
      names.push(job.name)
      nameLength += job.name.length
    } else if (isRankTime && job.rank > nowMs && query.group === undefined) break
    const isFull = names.length >= query.count || nameLength >= nameLengthMax || scanCount === scanMax
    if (isFull) return { names, next: job.name, zxid: null }
  }
  return { names, next: null, zxid: null }
}

function stateOf(job: JobRow, { nowMs, isRankTime }: Clocked): JobState {
  if (job.state === RowState.claimed) return 'running'
  return dueMs(job, isRankTime) <= nowMs ? 'waiting' : 'delayed'
}

/** Waiting jobs are listed by their places, retries too: the order of the choice has no cursor. Delayed ones are among them. */
function jobsAfterCursor(index: JobIndex, query: JobQuery<'page'>): Iterable<JobRow> {
  const { nowMs, isRankTime } = query
  const after = parseJobName(query.after ?? '')
  const isLater = (job: JobRow): boolean => after === null || compareJobs(job, after) > 0
  const isDueLater = (job: JobRow): boolean => after === null || compareDueTimes(job, after, isRankTime) > 0
  const isDelayedLater = (job: JobRow): boolean => dueMs(job, isRankTime) > nowMs && isDueLater(job)
  if (query.group !== undefined) return index.withGroup(query.group, after)
  switch (query.state) {
    case 'waiting':
      return index.free.from(isLater)
    case 'running':
      return index.running.from(isLater)
    case 'delayed':
      if (!isRankTime) return index.byRetryTime.from(isDelayedLater)
      return merged(index.byTime.from(isDelayedLater), index.heldBack.from(isDelayedLater), isDueEarlier)
    case 'all':
      return merged(index.free.from(isLater), index.running.from(isLater), (left, right) => compareJobs(left, right) < 0)
  }
}

function isDueEarlier(left: JobRow, right: JobRow): boolean {
  return compareDueTimes(left, right, true) < 0
}
