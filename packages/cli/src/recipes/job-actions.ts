// The actions of `tskeeper queue` on jobs: it shows, cancels, requeues or discards them, ends their delay, or empties the queue.

import { isZooKeeperError, type ZooKeeper } from '@tskeeper/client'
import { shownText } from '@tskeeper/protocol/basics'
import type { JobProgress } from '@tskeeper/protocol/queues'
import { DelayQueue } from '@tskeeper/recipes'
import { CommandError } from '../command/command-error.ts'
import { askConfirmation } from '../command/confirmation.ts'
import type { Environment } from '../command/environment.ts'
import { foundJobJson, foundJobText } from './job-list.ts'
import { maintenanceOf } from './recipe-search.ts'

/** How many jobs are changed at once. */
const CONCURRENT_JOBS_MAX = 32
const PROGRESS_JOBS = 10_000

type JobOptions = { readonly [Name in 'requeue' | 'discard' | 'cancel' | 'run-now']?: readonly string[] | undefined } & {
  readonly [Name in 'yes' | 'json' | 'force']?: boolean | undefined
}

/** Reads the argument JOB. */
export function selectorOf(handle: string): string | { readonly deduplicationKey: string } {
  return handle.startsWith('key=') ? { deduplicationKey: handle.slice('key='.length) } : handle
}

export async function showJob(queue: DelayQueue, handle: string, values: JobOptions, environment: Environment): Promise<number> {
  const job = await queue.job(selectorOf(handle))
  if (job === null) throw new CommandError(goneText(queue.path, handle))
  environment.out(values.json ? `${shownText(JSON.stringify(foundJobJson(job)))}\n` : foundJobText(job))
  return 0
}

export async function cancelOrRunNow(
  client: ZooKeeper,
  path: string,
  action: 'cancel' | 'run-now',
  values: JobOptions,
  environment: Environment,
): Promise<number> {
  const queue = new DelayQueue(client, path)
  const done: string[] = []
  const problems: string[] = []
  const change = async (handle: string): Promise<unknown> => {
    const job = selectorOf(handle)
    const found = await queue.job(job)
    if (found !== null && found.state !== 'failed') {
      // A requeued job can share its key with a newer one, and a key cancels both.
      const cancel = () => queue.cancel(typeof job === 'string' ? found.path : job, { running: values.force === true })
      if (await (action === 'cancel' ? cancel() : queue.runNow(found.path))) return done.push(found.id)
    }
    const state = (await queue.job(job))?.state
    if (state === undefined) return problems.push(goneText(path, handle))
    const failed = action === 'cancel' ? 'has failed: --discard deletes it' : 'has failed: --requeue runs it again'
    const why = {
      running: action === 'cancel' ? 'is running: --force also ends it' : 'is running',
      failed,
      waiting: 'is already waiting for a worker',
      delayed: 'has just changed: try again',
    }
    return problems.push(`The job ${shownText(handle)} ${why[state]}`)
  }
  try {
    await forEachJob([...new Set(values[action])], change)
  } finally {
    environment.out(resultText(path, action === 'cancel' ? 'cancelled' : 'due', done, values))
  }
  for (const problem of problems) environment.error(`${problem}\n`)
  return problems.length === 0 ? 0 : 1
}

/** Cancels the jobs that the queue has before the question, so that no job is deleted that the user has not been asked about. */
export async function emptyQueue(queue: DelayQueue, values: JobOptions, environment: Environment): Promise<number> {
  const question = (count: number): string =>
    `Delete the ${count} waiting and delayed jobs of ${shownText(queue.path)}? Running and failed jobs stay.`
  await withProgress(queue, 'cancelled', question, values, environment, maintenanceOf(queue).cancelAll)
  const leftCount = await queue.size()
  if (leftCount > 0) environment.error(`The queue still has ${jobCountText(leftCount)}: running, or added meanwhile\n`)
  return 0
}

export async function requeueOrDiscard(
  queue: DelayQueue,
  action: 'requeue' | 'discard',
  values: JobOptions,
  environment: Environment,
): Promise<number> {
  const question = action === 'requeue' ? null : (count: number) => `Delete all ${count} failed jobs of ${shownText(queue.path)}?`
  let problemCount = 0
  const report = (problem: string): void => {
    problemCount += 1
    environment.error(`${shownText(problem)}\n`)
  }
  const change = async (progress: JobProgress): Promise<void> => {
    const onTaken = (id: string): void => report(`Another client has taken the job ${id}`)
    for (const word of await maintenanceOf(queue).changeFailed(action, values[action] ?? [], { ...progress, onTaken }))
      report(`${queue.path} has no failed job ${word}: --failed lists the ids`)
  }
  await withProgress(queue, `${action.replace(/e$/, '')}ed`, question, values, environment, change).catch((error: unknown) => {
    if (!isZooKeeperError(error, 'BAD_ARGUMENTS') || !error.message.startsWith('Several')) throw error
    throw new CommandError(
      `${error.message.split('\n').map(shownText).join('\n')}\nNothing was changed. Name the job by its path`,
    )
  })
  return problemCount === 0 ? 0 : 1
}

/** Runs a change of many jobs, and prints the result even if it fails halfway. Only the JSON needs their ids in memory. */
async function withProgress(
  { path }: DelayQueue,
  verb: string,
  question: ((count: number) => string) | null,
  values: JobOptions,
  environment: Environment,
  change: (progress: JobProgress) => Promise<void>,
): Promise<void> {
  const ids: string[] = []
  let count = 0
  let isRefused = false
  const onChanged = (id: string): void => {
    if (values.json) ids.push(id)
    count += 1
    if (count % PROGRESS_JOBS === 0) environment.progress?.(`${count} jobs ${verb}`)
  }
  const confirm = async (total: number): Promise<void> => {
    if (question === null || values.yes) return
    // A question would break the JSON.
    isRefused = values.json || !(await askConfirmation(question(total), environment))
    if (isRefused) throw new CommandError(`No job was ${verb}. Confirm with --yes`)
  }
  try {
    await change({ confirm, onChanged })
  } finally {
    if (count >= PROGRESS_JOBS) environment.progress?.('')
    if (!isRefused) environment.out(resultText(path, verb, ids, values, count))
  }
}

/** Awaits all calls of a batch before it throws, so that the caller can report every job that has changed. */
async function forEachJob<T>(jobs: readonly T[], change: (job: T) => Promise<unknown>): Promise<void> {
  for (let start = 0; start < jobs.length; start += CONCURRENT_JOBS_MAX) {
    const outcomes = await Promise.allSettled(jobs.slice(start, start + CONCURRENT_JOBS_MAX).map(change))
    for (const outcome of outcomes) if (outcome.status === 'rejected') throw outcome.reason
  }
}

function resultText(path: string, verb: string, ids: readonly string[], { json }: JobOptions, count = ids.length): string {
  return `${json ? shownText(JSON.stringify({ path, [verb]: ids })) : `${jobCountText(count)} ${verb}`}\n`
}

function jobCountText(count: number): string {
  return `${count} ${count === 1 ? 'job' : 'jobs'}`
}

function goneText(path: string, job: string): string {
  return shownText(`${path} has no job ${job}: it is finished or cancelled, or belongs to another queue`)
}
