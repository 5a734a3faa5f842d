// Which jobs each list of an index holds, and in which order.

import { compareDueTimes, compareInGroup, compareJobs, dueMs } from '../layouts/queue.ts'
import { type JobRow, RowState } from './job-rows.ts'
import type { ListRules } from './row-list.ts'

type ListName = 'free' | 'running' | 'inPlace' | 'retries' | 'byTime' | 'heldBack' | 'byRetryTime' | 'byId' | 'byKey' | 'byGroup'

export const RULES: Readonly<Record<ListName, ListRules>> = {
  free: { holds: (_, state) => state !== RowState.claimed, compare: compareJobs },
  running: { holds: (_, state) => state === RowState.claimed, compare: compareJobs },
  inPlace: {
    holds: (job, state) => state === RowState.free && !job.isDelayedRetry,
    compare: compareTurns,
    dueMsOf: (job) => job.retryAtMs,
  },
  retries: {
    holds: (job, state) => state === RowState.free && job.isDelayedRetry,
    compare: compareRetries,
    sortKeys: [(job) => job.retryAtMs, (job) => job.rank],
    dueMsOf: (job) => job.retryAtMs,
  },
  byTime: {
    holds: (_, state) => state === RowState.free,
    compare: (left, right) => compareDueTimes(left, right, true),
    sortKeys: [(job) => dueMs(job, true)],
    dueMsOf: (job) => dueMs(job, true),
  },
  heldBack: {
    holds: (_, state) => state === RowState.heldBack,
    compare: (left, right) => compareDueTimes(left, right, true),
    sortKeys: [(job) => dueMs(job, true)],
  },
  byRetryTime: {
    holds: (job, state) => state !== RowState.claimed && job.retryAtMs > 0,
    compare: (left, right) => compareDueTimes(left, right, false),
    sortKeys: [(job) => job.retryAtMs],
  },
  byId: {
    holds: () => true,
    compare: (left, right) => left.idTimeMs - right.idTimeMs || left.idHash - right.idHash || compareJobs(left, right),
    sortKeys: [(job) => job.idTimeMs],
  },
  byKey: {
    holds: (job) => job.keyHash !== 0,
    compare: (left, right) => left.keyHash - right.keyHash || compareJobs(left, right),
    sortKeys: [(job) => job.keyHash],
  },
  byGroup: {
    holds: (job) => job.groupHash !== 0,
    compare: (left, right) => left.groupHash - right.groupHash || compareInGroup(left, right),
    sortKeys: [(job) => job.sequence, (job) => job.groupHash],
  },
}

/** The order in which jobs are chosen, apart from delayed retries. */
export function compareTurns(left: JobRow, right: JobRow): number {
  return left.rank - right.rank || left.turn - right.turn || compareJobs(left, right)
}

/** The order of delayed retries. */
export function compareRetries(left: JobRow, right: JobRow): number {
  return left.rank - right.rank || compareDueTimes(left, right, false)
}
