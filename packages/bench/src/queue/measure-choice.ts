// The time that a server takes to choose the next jobs of a queue with groups. It runs in this process, without any server.

import { groupPrefix, jobPrefix } from '@tskeeper/protocol/layouts'
import * as queues from '@tskeeper/protocol/queues'
import { formatMedianAndRange, medianAndRangeOf } from '../compare/statistics.ts'

/** Each row has at least so many groups, so all choose the same number of jobs. */
const CHOSEN_JOBS = 10
const RUN_CHOICES = 20_000
const TERMS: queues.WorkerTerms = {
  count: CHOSEN_JOBS,
  nowMs: Date.now(),
  isRankTime: false,
  skipped: [],
  demoted: [],
  yielding: null,
  knowsGroups: true,
  attemptsMax: 0,
  deferred: [],
  accepted: null,
}

export const CHOICE_HEADS: readonly string[] = ['groups', `µs to choose ${CHOSEN_JOBS} jobs`]

/** Returns the rows of a table with `CHOICE_HEADS`. Each queue has `jobCount` jobs, and one more for each chosen one. */
export function measureChoice(jobCount: number, { repeats, warmUps }: { repeats: number; warmUps: number }): string[][] {
  const large = jobCount.toLocaleString('en')
  const groupings: [title: string, groupOf: (number: number) => number | null][] = [
    ['none', () => null],
    ['10', (number) => number % 10],
    ['1,000', (number) => number % 1_000],
    [large, (number) => number % jobCount],
    [`one of ${large} jobs, ahead of ${CHOSEN_JOBS} small ones`, (number) => (number < jobCount ? 0 : number)],
  ]
  const rows = groupings.map(([title, groupOf]) => ({
    title,
    queue: queueOf(jobCount + CHOSEN_JOBS, groupOf),
    timesUs: [] as number[],
  }))
  for (let round = 0; round < warmUps + repeats; round++) {
    for (const { queue, timesUs } of rows) {
      const timeUs = choiceTimeUs(queue)
      if (round >= warmUps) timesUs.push(timeUs)
    }
  }
  return rows.map(({ title, timesUs }) => [title, formatMedianAndRange(medianAndRangeOf(timesUs))])
}

function queueOf(jobCount: number, groupOf: (number: number) => number | null): queues.KnownQueue {
  const names = Array.from({ length: jobCount }, (_, number) => {
    const group = groupOf(number)
    const prefix = group === null ? null : groupPrefix(String(group))
    const name = jobPrefix({ id: crypto.randomUUID(), key: null, group: prefix, isCall: false, rank: 0 })
    return name + String(number).padStart(10, '0')
  })
  const listing = new queues.JobListing()
  listing.setEntries(names, () => TERMS.nowMs)
  return { index: listing.index, scanMax: Number.POSITIVE_INFINITY, interruptionsOf: () => 0 }
}

function choiceTimeUs(queue: queues.KnownQueue): number {
  const beganMs = performance.now()
  for (let count = 0; count < RUN_CHOICES; count++) {
    const { jobs } = queues.chooseJobs(queue, { count: CHOSEN_JOBS }, TERMS)
    if (jobs.length !== CHOSEN_JOBS) throw new Error(`${jobs.length} jobs were chosen instead of ${CHOSEN_JOBS}`)
  }
  return ((performance.now() - beganMs) * 1_000) / RUN_CHOICES
}
