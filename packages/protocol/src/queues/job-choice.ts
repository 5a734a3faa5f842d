// Chooses the jobs that a worker gets next. The leader calls it for a claim, a member for a look, and a client where servers cannot.
//
// Jobs come in the queue's order, with three exceptions. Jobs that keep failing return to their old positions again and again, so they
// take turns with the others. A job that the worker could not move waits as if it were at the queue's end. And a job that may crash the
// worker is handed out only as the worker's terms allow.

import { compareJobs, dueMs, isRepeatedRetry, type JobName, pauseRestMs, type QueueLimits } from '../layouts/queue.ts'
import { compareRepeaters, compareRetries, type JobIndex } from './job-index.ts'
import { type ClaimRecord, claimsInWindow } from './rate-log.ts'
import { merged } from './sorted-list.ts'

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
  /** The priorities whose failing jobs let the other jobs go first. Null means all. */
  readonly yielding: readonly number[] | null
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
  interruptionsOf(entry: JobName): number
  /** The most jobs to visit in one list. */
  readonly scanMax: number
}

export interface Choice {
  readonly jobs: readonly { readonly name: string; readonly risk: number }[]
  /** When the next job is due by the worker's clock, or Infinity. Complete only if `jobs` is short. */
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
  const choice = { jobs: [] as Choice['jobs'][number][], nextMs: Number.POSITIVE_INFINITY, deferred: [] as number[] }
  const count = Math.min(terms.count, room.count)
  if (count <= 0) return choice
  const accepted = terms.accepted && [...terms.accepted]
  for (const entry of inTurn(queue, terms, (atMs) => (choice.nextMs = Math.min(choice.nextMs, atMs)))) {
    const risk = terms.attemptsMax === 0 ? 0 : riskOf(entry, queue.interruptionsOf(entry), terms.attemptsMax)
    if (accepted?.includes(risk)) accepted.splice(accepted.indexOf(risk), 1)
    else if (terms.deferred.includes(risk)) {
      if (!choice.deferred.includes(risk)) choice.deferred.push(risk)
      continue
    } else if (accepted !== null && (risk & Risk.interrupted) !== 0) break
    if (choice.jobs.push({ name: entry.name, risk }) === count) break
  }
  return choice
}

/** The free jobs that are due, in the order of their turns. `onLater` gets the due times of those that come next. */
function* inTurn(queue: KnownQueue, terms: WorkerTerms, onLater: (atMs: number) => void): Generator<JobName> {
  const { nowMs, isRankTime, yielding } = terms
  const skipped = new Set(terms.skipped)
  const demoted = new Set(terms.demoted)
  const last = [] as JobName[]
  /** `order` is the time by which the jobs are sorted, if any. Behind a job that waits for that time, none is due earlier. */
  function* due(entries: Iterable<JobName>, isOld: boolean, order: 'rank' | 'retryAtMs' | null): Lane {
    let left = queue.scanMax
    for (const entry of entries) {
      if (isOld && queue.newer?.names.has(entry.name)) continue
      if (left-- === 0) return
      const atMs = dueMs(entry, isRankTime)
      if (atMs > nowMs) onLater(atMs)
      else if (demoted.has(entry.name)) last.push(entry)
      else if (!skipped.has(entry.name)) yield entry
      if (atMs > nowMs && order !== null && entry[order] === atMs) return
    }
  }
  const compareFailing = isRankTime ? compareRetries : compareRepeaters
  const others: Lane[] = []
  const repeaters: Lane[] = []
  for (const index of queue.newer === undefined ? [queue.index] : [queue.index, queue.newer.index]) {
    const isOld = index === queue.index
    others.push(due(index.ready.from(), isOld, isRankTime ? 'rank' : null))
    if (index.retries.size === 0) continue
    const failing = (isRankTime ? index.repeatersByTime : index.repeatersByRank).from()
    repeaters.push(due(failing, isOld, isRankTime ? 'retryAtMs' : null))
    // These are due for a worker whose clock is ahead.
    const early = [...due(index.unreached(), isOld, 'retryAtMs')]
    others.push(
      early
        .filter((entry) => !isRepeatedRetry(entry))
        .sort(compareJobs)
        .values(),
    )
    repeaters.push(early.filter(isRepeatedRetry).sort(compareFailing).values())
  }
  const priorityOf = ({ rank }: JobName): number => (isRankTime ? 0 : rank)
  const precedes = (other: JobName, repeater: JobName): boolean =>
    compareJobs(other, repeater) < 0 ||
    (priorityOf(other) === priorityOf(repeater) && (yielding?.includes(priorityOf(repeater)) ?? true))
  const sorted = (lanes: Lane[], compare: typeof compareJobs): Lane =>
    lanes.reduce((all, lane) => merged(all, lane, (left, right) => compare(left, right) < 0))
  if (repeaters.length === 0) yield* sorted(others, compareJobs)
  else yield* merged(sorted(others, compareJobs), sorted(repeaters, compareFailing), precedes)
  yield* last.filter(({ name }) => !skipped.has(name)).sort(compareJobs)
}

type Lane = IteratorObject<JobName, undefined>
