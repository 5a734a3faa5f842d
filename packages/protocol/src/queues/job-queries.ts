// Counts, pages and lookups. A member answers them from its index, so that a client need not list the queue.

import { compareJobs, dueMs, isDelayed, type JobName, parseJobName } from '../layouts/queue.ts'
import { compareDueTimes, type JobIndex } from './job-index.ts'
import { merged } from './sorted-list.ts'

export type JobState = 'waiting' | 'delayed' | 'running'

/** The caller's clock decides what is due. */
interface Clocked {
  readonly nowMs: number
  readonly isRankTime: boolean
}

export interface JobQueries {
  size: { readonly query: object; readonly answer: number }
  /**
   * For each id or `keyPrefix`, the names of its first `COPIES_MAX` jobs. `last key` gives only the last one. No name comes twice, so
   * that an answer is never longer than a listing.
   */
  find: {
    readonly query: { readonly by: 'id' | 'key' | 'last key'; readonly texts: readonly string[] }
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

function find(index: JobIndex, query: JobQuery<'find'>): JobQueries['find']['answer'] {
  const entriesOf = (text: string): Iterable<JobName> =>
    query.by === 'last key' ? [index.lastWithKey(text) ?? []].flat() : index[query.by === 'id' ? 'withId' : 'withKey'](text)
  const given = new Set<JobName>()
  const nameOnce = (entry: JobName): string[] => (given.size < given.add(entry).size ? [entry.name] : [])
  return query.texts.map((text) => Iterator.from(entriesOf(text)).take(COPIES_MAX).flatMap(nameOnce).toArray())
}

function count(index: JobIndex, { nowMs, isRankTime }: Clocked, scanMax: number): JobQueries['count']['answer'] {
  const isDue = (entry: JobName): boolean => dueMs(entry, isRankTime) <= nowMs
  const byTime = isRankTime ? index.timed : index.retries
  const delayed = byTime.countFrom((entry) => !isDue(entry))
  // A name has either a sequence number or a due time, and the two cannot be compared. So name the oldest job of each kind.
  let first: JobName | undefined
  for (let entry = index.ready.first, left = scanMax; entry !== undefined && left > 0; left--) {
    const { rank, retryAtMs, sequence } = entry
    if (retryAtMs === 0 && isDue(entry) && (first === undefined || sequence >>> 0 < first.sequence >>> 0)) first = entry
    const passed = entry
    const isNext = (other: JobName): boolean => (retryAtMs === 0 ? other.rank > rank : compareJobs(other, passed) > 0)
    entry = index.ready.from(isNext).next().value
  }
  const oldest = [first, index.retries.first, byTime.first, index.retries.from(isDelayed).next().value]
  const names = new Set(oldest.flatMap((entry) => (entry !== undefined && isDue(entry) ? entry.name : [])))
  const eldest = new Set([index.byAge.first, index.running.first, index.retries.first].flatMap((entry) => entry?.name ?? []))
  return {
    waiting: index.free.size - delayed,
    running: index.running.size,
    delayed,
    oldest: [...names],
    eldest: [...eldest.difference(names)],
  }
}

function page(index: JobIndex, query: JobQuery<'page'>, scanMax: number, nameLengthMax: number): JobQueries['page']['answer'] {
  const { state, nowMs, isRankTime } = query
  const after = parseJobName(query.after ?? '')
  const isDue = (entry: JobName): boolean => dueMs(entry, isRankTime) <= nowMs
  const isLater = (entry: JobName): boolean => after === null || compareJobs(entry, after) > 0
  const entries =
    state === 'delayed'
      ? (isRankTime ? index.timed : index.retries).from(
          (entry) => !isDue(entry) && (after === null || compareDueTimes(entry, after, isRankTime) > 0),
        )
      : state === 'all'
        ? merged(index.free.from(isLater), index.running.from(isLater), (left, right) => compareJobs(left, right) < 0)
        : (state === 'running' ? index.running : index.free).from(isLater)
  const names: string[] = []
  let left = scanMax
  let length = 0
  for (const entry of entries) {
    if (state !== 'waiting' || isDue(entry)) length += (names[names.length] = entry.name).length
    else if (isRankTime && entry.rank > nowMs) break
    if (names.length >= query.count || length >= nameLengthMax || --left === 0) return { names, next: entry.name, zxid: null }
  }
  return { names, next: null, zxid: null }
}
