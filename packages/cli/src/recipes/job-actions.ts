// The actions of `tskeeper queue` on jobs: it shows, cancels, requeues or discards them, ends their delay, or empties the queue.

import { isZooKeeperError } from '@tskeeper/client'
import { shownText } from '@tskeeper/protocol/basics'
import { type JobHandle, type JobProgress, parseJobHandle } from '@tskeeper/protocol/queues'
import type { DelayQueue } from '@tskeeper/recipes'
import { CommandError } from '../command/command-error.ts'
import { askConfirmation } from '../command/confirmation.ts'
import type { Environment } from '../command/environment.ts'
import { pluralize } from '../text/pluralize.ts'
import { explainedJobText, foundJobJson } from './job-list.ts'
import { maintenanceOf } from './recipe-search.ts'

/** How many jobs are changed at once. */
const CONCURRENT_JOBS_MAX = 32
const PROGRESS_JOBS = 10_000
const KEY_LENGTH_MAX = 200
/** Why an action has not changed a job that is in this state afterwards. */
const WRONG_STATES = {
  cancel: {
    running: 'is running: --force also ends it',
    failed: 'has failed: --discard deletes it',
    waiting: 'has just changed: try again',
    delayed: 'has just changed: try again',
  },
  'run-now': {
    running: 'is running',
    failed: 'has failed: --requeue runs it again',
    waiting: 'is already waiting for a worker',
    delayed: 'has just changed: try again',
  },
} as const

type JobOptions = { readonly [Name in 'requeue' | 'discard' | 'cancel' | 'run-now']?: readonly string[] | undefined } & {
  readonly [Name in 'yes' | 'json' | 'force']?: boolean | undefined
}

/** Reads the argument JOB of an action on the queue at `path`. Throws if it can name no job there. */
export function handleOf(path: string, action: string, word: string): JobHandle {
  const handle = parseJobHandle(path, selectorOf(word))
  const isBadKey = handle?.by === 'key' && (handle.key === '' || handle.key.length > KEY_LENGTH_MAX)
  if (handle !== null && !isBadKey) return handle
  const forms = `key=KEY with a key of 1 to ${KEY_LENGTH_MAX} characters, or the id or the path of a job of ${path}`
  const advice =
    word === 'all' && action === 'cancel' ? '--empty cancels all jobs' : '--waiting, --delayed and --failed list the ids'
  throw new CommandError(shownText(`--${action} is "${word}". Give ${forms}: ${advice}`))
}

export function selectorOf(word: string): string | { readonly deduplicationKey: string } {
  return word.startsWith('key=') ? { deduplicationKey: word.slice('key='.length) } : word
}

export async function showJob(queue: DelayQueue, word: string, values: JobOptions, environment: Environment): Promise<number> {
  const job = await queue.job(selectorOf(word))
  if (job === null) throw new CommandError(goneText(queue.path, word))
  environment.out(values.json ? `${shownText(JSON.stringify(foundJobJson(job)))}\n` : await explainedJobText(queue, job, false))
  return 0
}

export async function cancelOrRunNow(
  queue: DelayQueue,
  action: 'cancel' | 'run-now',
  values: JobOptions,
  environment: Environment,
): Promise<number> {
  const { path } = queue
  const done: string[] = []
  const problems: string[] = []
  const change = async (word: string): Promise<void> => {
    const selector = selectorOf(word)
    const found = await queue.job(selector)
    if (found !== null && found.state !== 'failed') {
      // A requeued job can share its key with a newer one, and a key cancels both.
      const cancelled = typeof selector === 'string' ? found.path : selector
      const isDone = await (action === 'cancel'
        ? queue.cancel(cancelled, { running: values.force === true })
        : queue.runNow(found.path))
      if (isDone) return void done.push(found.id)
    }
    const state = (await queue.job(selector))?.state
    problems.push(state === undefined ? goneText(path, word) : `The job ${shownText(word)} ${WRONG_STATES[action][state]}`)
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
    const words = new Map<JobHandle | 'all', string>()
    for (const word of new Set(values[action])) words.set(word === 'all' ? word : handleOf(queue.path, action, word), word)
    const unknown = await maintenanceOf(queue).changeFailed(action, [...words.keys()], { ...progress, onTaken })
    for (const handle of unknown) report(`${queue.path} has no failed job ${words.get(handle)}: --failed lists the ids`)
  }
  const verb = action === 'requeue' ? 'requeued' : 'discarded'
  await withProgress(queue, verb, question, values, environment, change).catch((error: unknown) => {
    if (!isZooKeeperError(error, 'BAD_ARGUMENTS') || !error.message.startsWith('several copies')) throw error
    throw new CommandError(`Nothing was changed: ${shownText(error.message)}`)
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
  return pluralize(count, 'job')
}

function goneText(path: string, job: string): string {
  return shownText(`${path} has no job ${job}: it is finished or cancelled, or belongs to another queue`)
}
