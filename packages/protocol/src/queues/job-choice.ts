// Chooses the jobs that a worker gets next. The leader calls it for a claim, a member for a look, and a client where servers cannot.
//
// Jobs go by priority. Within a priority they keep their places, except for delayed retries, which join the queue anew when they are
// due. In a delay queue, they go by time alone. Of a group, only the first job can be chosen.
//
// A worker's terms make two exceptions. A job that the worker could not move waits as if it were at the queue's end. And a job that may
// crash the worker is handed out only as the terms allow.

import { compareDueTimes, type JobName } from '../layouts/queue.ts'
import { pauseRestMs, type QueueLimits } from '../layouts/queue-settings.ts'
import type { JobIndex } from './job-index.ts'
import type { JobRow } from './job-rows.ts'
import { compareRetries, compareTurns } from './list-rules.ts'
import { type ClaimRecord, claimsInWindow } from './rate-log.ts'
import { DueSearch } from './row-list.ts'
import { merged } from './sorting.ts'

/** A job's *risk* is a sum of these. The recipes' `crash-isolation.ts` explains them. */
export const Risk = { interrupted: 1, last: 2, suspect: 4 } as const

/** What a worker asks for. */
export interface WorkerTerms {
  readonly count: number
  /** The worker's clock, which decides what is due. */
  readonly nowMs: number
  /** Whether a job's rank is its due time instead of its priority. */
  readonly isRankTime: boolean
  /** The names of jobs to leave out, and of those that come after all others. */
  readonly skipped: readonly string[]
  readonly demoted: readonly string[]
  /** Ignored. Servers of 0.11.0 refuse terms without it, and workers of 0.11.0 also send a list. */
  readonly yielding: null
  /** Whether the worker knows groups and calls. Workers of 0.11.0 do not say. */
  readonly knowsGroups?: boolean
  /** 0 if no job is a risk. */
  readonly attemptsMax: number
  /** Jobs with these risks are left out. */
  readonly deferred: readonly number[]
  /** The risk of each interrupted job that the worker has room for. The choice ends before any other. Null accepts all. */
  readonly accepted: readonly number[] | null
}

/** What decides how many jobs may start. */
export interface QueueSettings {
  readonly isPaused: boolean
  /** The node of a pause that ends by itself. */
  readonly timedPause?: { readonly durationMs: number; readonly ctimeMs: number } | undefined
  readonly limits: QueueLimits | null
  readonly claimCount: number
  /** The admissions node, and the servers' present time. */
  readonly log: { readonly data: Uint8Array; readonly mtimeMs: number } | null
  readonly nowMs: number
}

export interface Room {
  readonly count: number
  /** If `count` is 0: when time alone makes room. Infinity if a node must change first. */
  readonly waitMs: number
  /** The claims that still count toward the rate. */
  readonly recent: readonly ClaimRecord[]
}

/** A queue as its chooser knows it. */
export interface KnownQueue {
  readonly index: JobIndex
  /** The names whose state is newer than `index`, and that state. */
  readonly newer?: { readonly names: { has(name: string): boolean }; readonly index: JobIndex }
  /** How many attempts under the job's present name had no result. */
  interruptionsOf(job: Pick<JobName, 'name'>): number
  /** Whether the node of the job's group exists. It outlasts a claim that somebody has deleted, until the worker notices. */
  isGroupTaken?(job: Pick<JobName, 'name'>): boolean
  /** The most due jobs to look at. Jobs that are not due do not count, and neither do blocks of deferred last attempts. */
  readonly scanMax: number
}

export interface Choice {
  readonly jobs: readonly { readonly name: string; readonly risk: number }[]
  /** No further job becomes due before this time by the worker's clock. Complete only if `jobs` is short. */
  readonly nextMs: number
  /** The risks of the due jobs that were left out. */
  readonly deferred: readonly number[]
}

export function roomOf({ isPaused, timedPause, limits, claimCount, log, nowMs }: QueueSettings): Room {
  const restMs = timedPause === undefined ? 0 : pauseRestMs(timedPause.durationMs, timedPause.ctimeMs, nowMs)
  if (restMs > 0) return { ...roomOf({ isPaused, limits, claimCount, log, nowMs }), count: 0, waitMs: restMs }
  const { runningMax = null, rate = null } = limits ?? {}
  const slotCount = isPaused ? 0 : Math.max(0, (runningMax ?? Number.POSITIVE_INFINITY) - claimCount)
  if (rate === null) return { count: slotCount, waitMs: Number.POSITIVE_INFINITY, recent: [] }
  const recent = log === null ? [] : claimsInWindow(log.data, log.mtimeMs, rate.windowMs, nowMs)
  const count = Math.max(0, Math.min(slotCount, rate.count - recent.reduce((sum, record) => sum + record.count, 0)))
  const waitMs = slotCount === 0 ? Number.POSITIVE_INFINITY : (recent[0]?.timeMs ?? nowMs) + rate.windowMs - nowMs
  return { count, waitMs, recent }
}

export function riskOf({ attempts }: Pick<JobName, 'attempts'>, interruptions: number, attemptsMax: number): number {
  const attempt = attempts + interruptions + 1
  // A job without attempts left is no risk, because it moves to `failed` without running.
  if (attempt > attemptsMax) return 0
  const last = attempt === attemptsMax ? Risk.last : 0
  return interruptions <= 0 ? last : Risk.interrupted + last + (last > 0 || interruptions > 1 ? Risk.suspect : 0)
}

/** Up to `terms.count` free jobs that are due, as far as there is room. */
export function chooseJobs(queue: KnownQueue, room: Pick<Room, 'count'>, terms: WorkerTerms): Choice {
  const count = Math.min(terms.count, room.count)
  const jobs: Choice['jobs'][number][] = []
  const deferred = new Set<number>()
  const accepted = terms.accepted && [...terms.accepted]
  const search = new DueSearch(terms.nowMs)
  search.wantsOnlyPlain = terms.knowsGroups !== true
  for (const job of count > 0 ? offeredJobs(queue, terms, search) : []) {
    if (job.attempts === search.leftOutAttempts) continue
    const risk = terms.attemptsMax === 0 ? 0 : riskOf(job, queue.interruptionsOf(job), terms.attemptsMax)
    if (accepted?.includes(risk)) accepted.splice(accepted.indexOf(risk), 1)
    else if (terms.deferred.includes(risk)) {
      deferred.add(risk)
      // A last attempt shows in the job's name, so the lists can skip all further ones, however many there are.
      if (risk === Risk.last) search.leftOutAttempts = job.attempts
      continue
    } else if (accepted !== null && (risk & Risk.interrupted) !== 0) break
    jobs.push({ name: job.name, risk })
    if (jobs.length === count) break
  }
  return { jobs, nextMs: search.nextMs, deferred: [...deferred] }
}

/** The due jobs without those that the worker skips, and with those that it has demoted at the end. */
function* offeredJobs(queue: KnownQueue, terms: WorkerTerms, search: DueSearch): Jobs {
  const skipped = new Set(terms.skipped)
  const demoted = new Set(terms.demoted)
  const demotedJobs: JobRow[] = []
  let scanCount = 0
  for (const job of dueJobs(queue, terms.isRankTime, search)) {
    scanCount += 1
    if (scanCount > queue.scanMax) break
    // The sets are nearly always empty, and hashing a name is expensive.
    if (skipped.size > 0 && skipped.has(job.name)) continue
    if (job.groupHash !== 0 && queue.isGroupTaken?.(job)) continue
    if (demoted.size > 0 && demoted.has(job.name)) demotedJobs.push(job)
    else yield job
  }
  yield* demotedJobs
}

/** The free jobs that are due, in the queue's order. */
export function dueJobs(
  { index, newer }: Pick<KnownQueue, 'index' | 'newer'>,
  isRankTime: boolean,
  search: DueSearch,
): Iterable<JobRow> {
  const dueIn = (list: 'inPlace' | 'retries' | 'byTime', compare: (left: JobRow, right: JobRow) => number): Jobs => {
    const applied = index[list].due(search)
    if (newer === undefined) return applied
    const unchanged = applied.filter(({ name }) => !newer.names.has(name))
    // The newer index lacks the other jobs of a group, so it cannot tell which is the first.
    const changed = newer.index[list].due(search).filter(({ groupHash }) => groupHash === 0)
    return merged(unchanged, changed, (left, right) => compare(left, right) < 0)
  }
  if (isRankTime) return dueIn('byTime', (left, right) => compareDueTimes(left, right, true))
  return merged(dueIn('inPlace', compareTurns), dueIn('retries', compareRetries), precedesRetry)
}

function precedesRetry(job: JobRow, retry: JobRow): boolean {
  return job.rank === retry.rank ? job.joinedMs <= retry.joinedMs : job.rank < retry.rank
}

/** Exported functions must not use this type: the package's declarations also serve TypeScript 5.2, which lacks it. */
type Jobs = IteratorObject<JobRow, undefined>
