// `tskeeper queue`: shows a queue of the recipes or the queues below a path, pauses and limits a queue, and handles its jobs.

import { isZooKeeperError, type ZooKeeper } from '@tskeeper/client'
import { baseName, parentPath } from '@tskeeper/protocol'
import { shellQuote, shownText } from '@tskeeper/protocol/basics'
import {
  ADMISSIONS_NODE,
  DEAD_LETTER_DIRECTORY,
  ENTRIES_DIRECTORY,
  FLAT_JOB,
  GROUP_LENGTH_MAX,
  LIMIT_MAX,
  LIMITS_NODE,
  parseJobName,
  WINDOW_MS_MAX,
} from '@tskeeper/protocol/layouts'
import { NO_PAUSE, type PauseState, type QueueState, QueueStateReader } from '@tskeeper/protocol/recipe-state'
import { DelayQueue, type FailedJob, type JobCounts, type QueueLimits } from '@tskeeper/recipes'
import { limitsText } from '@tskeeper/server/internal/offline/limits-text'
import { readDuration } from '@tskeeper/server/internal/offline/time-format'
import { CommandError } from '../command/command-error.ts'
import { type ParsedOptionValues, readCommandLine } from '../command/command-line.ts'
import type { Environment } from '../command/environment.ts'
import { SESSION_CONNECT_OPTIONS } from '../connect/options.ts'
import { openSession } from '../connect/session.ts'
import { ConnectSettings } from '../connect/settings.ts'
import { durationText } from '../text/time-arguments.ts'
import { cancelOrRunNow, emptyQueue, handleOf, requeueOrDiscard, showJob } from './job-actions.ts'
import { failedJobJson, failedJobText, failuresOf, inGroupText, type JobPageRequest, printJobPage, STATES } from './job-list.ts'
import { JobSearch } from './job-search.ts'
import { runningJobsText, sinceText } from './locks-text.ts'
import { findQueues, printQueues, type QueueSearch, untilText } from './queue-list.ts'
import { ClientRecipeSource } from './recipe-search.ts'

/** The maximum number of failed jobs that the overview lists. */
const LISTED_MAX = 10
const RUNNING_MAX = 50
/** The maximum number of queues that an error names. */
const QUEUES_MAX = 50
const PAGE_JOBS = 50
const LIMITS_REMEDY = 'Set both limits again, as in --running-max 5 --rate none'
/** Options that users of other queues try. */
const OTHER_SPELLINGS = new Map([
  ['--retry', '--requeue JOB or --requeue all retries failed jobs, and --run-now JOB ends the wait for a retry'],
  ['--drain', '--empty deletes all waiting and delayed jobs'],
])
const ACTIONS = [
  ...STATES,
  'failed',
  'job',
  'cancel',
  'run-now',
  'empty',
  'requeue',
  'discard',
  'pause',
  'resume',
  'running-max',
  'rate',
] as const

const SYNTAX = {
  command: 'tskeeper queue',
  operands: 'PATH',
  description: `Counts the waiting, running, delayed and failed jobs of the queue at PATH, and lists the ${LISTED_MAX} oldest failed ones with their reasons.
It also lists the ${RUNNING_MAX} jobs that have been running longest, with their workers, and shows the queue's pause, its limits and the age of its oldest job.
If PATH is not a queue, it lists all queues below it with their counts, pauses, limits and ages. --job and --failed then search all of them, and every other action is refused. If PATH is a queue, it only names the queues below it.
A listed job shows its group, the job that holds it back, and the error of its last attempt.
JOB is the id or the path of a job, or key=KEY with its deduplication key. Among failed jobs, a key names the one that failed last. --requeue and --discard also take the word all.
In a PriorityQueue whose priorities are timestamps, jobs with a future one are counted as delayed instead of waiting.
The exit code is 0 whatever state the command shows, also for a paused queue or failed jobs. For alerts, read --json.`,
  options: {
    waiting: { help: "list a page of the waiting jobs with their payloads, in the queue's order" },
    delayed: { help: 'list a page of the delayed jobs with their payloads, by due time' },
    running: { help: 'list a page of the running jobs with their payloads and workers' },
    group: {
      value: 'NAME',
      help: "list a page of this group's unfinished jobs, in its order. With --waiting, --delayed, --running or --failed, only those",
    },
    limit: { value: 'N', help: `the number of jobs on a page (default: ${PAGE_JOBS})` },
    after: { value: 'JOBPATH', help: 'begin the page after this job. Each page ends with the value for the next one' },
    failed: { help: 'list all failed jobs' },
    job: { value: 'JOB', help: 'show one job, in any state' },
    cancel: { value: 'JOB', multiple: true, help: 'delete a waiting or delayed job' },
    force: { help: 'let --cancel also end a running job: its signal aborts, and it never starts again' },
    'run-now': { value: 'JOB', multiple: true, help: 'end the delay of a job. A pause and the limits still apply' },
    empty: { help: 'delete all waiting and delayed jobs, after a confirmation' },
    requeue: {
      value: 'JOB',
      multiple: true,
      help: 'retry a failed job with its attempts reset, at its original position or at the end of its group',
    },
    discard: { value: 'JOB', multiple: true, help: 'delete a failed job' },
    pause: { help: 'stop all workers from taking jobs. Running jobs finish, and producers can still add jobs' },
    for: { value: 'TIME', help: 'let --pause end by itself after TIME, such as 10s. It never shortens another pause' },
    resume: { help: 'end the pause, also a timed one' },
    'running-max': { value: 'N', help: 'let all workers together run at most N jobs at a time; none removes the limit' },
    rate: {
      value: 'N/TIME',
      help: 'let all workers together start at most N jobs within TIME, such as 100/1m; none removes the limit',
    },
    yes: { short: 'y', help: 'do not ask before --empty and --discard all' },
    json: { help: 'print one JSON object' },
    ...SESSION_CONNECT_OPTIONS,
  },
} as const

type Options = ParsedOptionValues<typeof SYNTAX.options>

export async function runQueue(args: readonly string[], environment: Environment): Promise<number> {
  refuseOtherSpellings(args)
  // `--pause=10s` gets the same advice as `--pause 10s`.
  const words = args.flatMap((word) => (/^--pause=\d/.test(word) ? word.split('=') : word))
  const given = readCommandLine(SYNTAX, words, environment)
  if (given === null) return 0
  const { values, positionals } = given
  const [path] = positionals
  const time = values.pause && positionals.find((word) => readDuration(word, 1) !== null)
  if (time) {
    const duration = /[a-z]/i.test(time) ? shellQuote(time) : `${time}s`
    throw new CommandError(`--pause takes no value. For a pause that ends by itself, give --pause --for ${duration}`)
  }
  if (path === undefined || positionals.length > 1) throw new CommandError('Expected one path, as in tskeeper queue /mails')
  const actions = ACTIONS.filter((name) => values[name] !== undefined).map((name) => `--${name}`)
  if (actions.length > 1 && actions.join(' ') !== '--running-max --rate')
    throw new CommandError(`Give only one of ${actions.slice(0, -1).join(', ')} and ${actions.at(-1)}`)
  checkGroup(values.group, actions)
  const page = pageRequestOf(values)
  const limits = limitsOf(values)
  const durationMs = pauseDurationOf(values)
  checkJobs(path, values)
  await using client = await openSession(new ConnectSettings(values, environment))
  try {
    // A `DelayQueue` can inspect all three kinds of queue, because it reads priorities, which are small numbers, as past due times.
    const queue = path === '/' ? null : new DelayQueue(client, path)
    await client.sync(path)
    const isMissing = (await client.exists(path)) === null
    if (isMissing)
      environment.error(`${shownText(path)} does not exist: the path is wrong, or the servers have removed an empty queue\n`)
    const found = await findQueues(client, path)
    const isSetting = values.pause || values.resume || limits !== null
    if (queue === null || isParentOfQueues(path, found, isSetting)) {
      const isJson = values.json === true
      const search = new JobSearch(client, path, found, isJson, environment)
      if (values.job !== undefined) await search.printJobs(values.job)
      else if (values.failed) await search.printFailures(values.group)
      else if (actions.length > 0 || page !== null) throw parentError(path, found)
      else await printQueues(client, path, found, isJson, environment)
      return 0
    }
    if (found.isQueue && found.paths.length > 0)
      environment.error(`This covers only the queue ${shownText(path)}. Queues below it:\n${queuesText(found)}`)
    if (limits !== null) return await setLimits(client, queue, found.isQueue, limits, values, environment)
    if (isSetting) return await pauseOrResume(client, queue, found.isQueue, durationMs, values, environment)
    if (!found.isQueue && !isMissing) environment.error(noQueueText(path, found))
    if (values.job !== undefined) {
      // `checkJobs` has also let the jobs of the queues below pass.
      handleOf(path, 'job', values.job)
      return await showJob(queue, values.job, values, environment)
    }
    if (values.empty) return await emptyQueue(queue, values, environment)
    for (const action of ['cancel', 'run-now'] as const)
      if (values[action] !== undefined) return await cancelOrRunNow(queue, action, values, environment)
    for (const action of ['requeue', 'discard'] as const)
      if (values[action] !== undefined) return await requeueOrDiscard(queue, action, values, environment)
    await (page === null ? show(client, queue, values, environment) : printJobPage(queue, page, environment))
    return 0
  } catch (error) {
    if (!isZooKeeperError(error, 'NO_AUTH')) throw error
    // Only the recipe knows why limits would lock a worker out.
    if (limits !== null && error.path === path && error.message.includes(ADMISSIONS_NODE))
      throw new CommandError(shownText(error.message))
    const change = values['run-now'] === undefined ? 'Without acl.inherit, changing a protected queue' : 'Moving a protected job'
    const node = error.path ?? path
    // For a masked ACL the recipe advises its option `acl`, which the command lacks.
    const cause = error.message.includes('permission admin') ? `${change} needs the permission admin on ${node}` : error.message
    throw new CommandError(`No permission for ${shownText(node)}: set TSKEEPER_AUTH='digest user:password'\n${shownText(cause)}`)
  }
}

function refuseOtherSpellings(args: readonly string[]): void {
  for (const word of args) {
    const [option = ''] = word.split('=')
    const advice = OTHER_SPELLINGS.get(option)
    if (advice !== undefined) throw new CommandError(`There is no option ${option}: ${advice}`)
  }
}

/** An action that ignored the group, such as `--empty`, would change the jobs of all groups. */
function checkGroup(group: string | undefined, actions: readonly string[]): void {
  if (group === undefined) return
  if (group === '' || group.length > GROUP_LENGTH_MAX)
    throw new CommandError(`--group is "${shownText(group)}". Give the name of a group, with 1 to ${GROUP_LENGTH_MAX} characters`)
  const other = actions.find((action) => ![...STATES, 'failed'].includes(action.slice('--'.length)))
  if (other !== undefined) throw new CommandError(`--group only filters lists, so it does not work with ${other}`)
}

/** Null unless the options ask for a page of jobs. */
function pageRequestOf(values: Options): JobPageRequest | null {
  const { limit = String(PAGE_JOBS), after, group } = values
  const isWholeGroup = group !== undefined && !values.failed
  const state = STATES.find((name) => values[name]) ?? (isWholeGroup ? 'unfinished' : undefined)
  if (state === undefined && (values.limit ?? after) !== undefined)
    throw new CommandError('--limit and --after need one of --waiting, --delayed and --running, or --group alone')
  if (!/^[1-9]\d{0,8}$/.test(limit))
    throw new CommandError(`--limit is "${shownText(limit)}". Give a number of jobs, such as 100`)
  if (after !== undefined && parseJobName(baseName(after)) === null)
    throw new CommandError(`--after is "${shownText(after)}". Give the path of a job, as at the end of the previous page`)
  return state === undefined ? null : { state, group, limit: Number(limit), after, isJson: values.json === true }
}

/** Null unless the options change a limit. */
function limitsOf({ 'running-max': runningMax, rate }: Options): Partial<QueueLimits> | null {
  if (runningMax === undefined && rate === undefined) return null
  const isCount = (text: string): boolean => /^[1-9]\d*$/.test(text) && Number(text) <= LIMIT_MAX
  if (runningMax !== undefined && runningMax !== 'none' && !isCount(runningMax))
    throw new CommandError(
      `--running-max is "${shownText(runningMax)}". Give a number of jobs, such as 5, or none. --pause stops all jobs`,
    )
  const [, count = '', time = ''] = /^(\d+)\/(.+)$/.exec(rate ?? '') ?? []
  const windowMs = Math.round(readDuration(/^\d/.test(time) ? time : `1${time}`) ?? 0)
  if (rate !== undefined && rate !== 'none' && !(isCount(count) && windowMs >= 1 && windowMs <= WINDOW_MS_MAX))
    throw new CommandError(
      `--rate is "${shownText(rate)}". Give a number of jobs and a time of up to a year, such as 100/1m, or none`,
    )
  return {
    ...(runningMax !== undefined && { runningMax: runningMax === 'none' ? null : Number(runningMax) }),
    ...(rate !== undefined && { rate: rate === 'none' ? null : { count: Number(count), windowMs } }),
  }
}

/** Null unless the options ask for a timed pause. */
function pauseDurationOf({ pause, for: time }: Options): number | null {
  if (time === undefined) return null
  if (!pause) throw new CommandError('--for needs --pause, as in --pause --for 10s')
  const durationMs = Math.round(readDuration(time) ?? 0)
  if (durationMs >= 1 && durationMs <= WINDOW_MS_MAX) return durationMs
  throw new CommandError(`--for is "${shownText(time)}". Give a time with a unit, from 1ms to a year, such as 10s or 1h30m`)
}

/** Checks all jobs before the first one is changed. */
function checkJobs(path: string, values: Options): void {
  if (values.force && values.cancel === undefined) throw new CommandError('--force needs --cancel')
  for (const action of ['job', 'cancel', 'run-now', 'requeue', 'discard'] as const) {
    for (const word of [values[action] ?? []].flat()) {
      const isAll = word === 'all' && (action === 'requeue' || action === 'discard')
      if (!isAll) handleOf(action === 'job' ? searchedQueueOf(path, word) : path, action, word)
    }
  }
}

/** The queue below `top` that a job's path names, or else `top`. */
function searchedQueueOf(top: string, word: string): string {
  const isBelow = word.startsWith(top === '/' ? top : `${top}/`)
  const queue = isBelow ? parentPath(parentPath(word)) : top
  return queue.length > top.length ? queue : top
}

/** An action on a parent of queues would seem to work, and reach none of them. */
function isParentOfQueues(path: string, { isQueue, paths }: QueueSearch, isSetting: boolean): boolean {
  if (isQueue) return false
  // An idle queue may have nothing left but the empty directory of its failed jobs, and can still be paused and limited.
  return paths.some((each) => !isSetting || each !== `${path}/${DEAD_LETTER_DIRECTORY}`)
}

function parentError(path: string, found: QueueSearch): CommandError {
  const refusal = `${noQueueText(path, found)}Nothing was changed. Name one of these queues`
  if (path === '/') return new CommandError(refusal)
  const shown = shownText(path)
  return new CommandError(`${refusal}. If ${shown} is an empty queue itself, create ${shown}/${ENTRIES_DIRECTORY} first`)
}

/** A queue can be paused or limited before its first job. But a wrong path must not look like a stopped queue. */
async function warnOfUnusedQueue(client: ZooKeeper, path: string, verb: string, environment: Environment): Promise<void> {
  if (await hasJobsAsChildren(client, path))
    throw new CommandError(
      `The children of ${shownText(path)} are jobs, so a worker could take a new child for one. Name the queue above entries. kazoo's Queue and Curator's queues cannot be ${verb}`,
    )
  environment.error(`Warning: ${shownText(path)} has no jobs. Check that it is the path of the queue\n`)
}

async function hasJobsAsChildren(client: ZooKeeper, path: string): Promise<boolean> {
  const source = new ClientRecipeSource(client, Number.POSITIVE_INFINITY)
  if (await source.isBacklog(path)) return true
  const names = (await source.children(path)) ?? []
  return names.some((name) => FLAT_JOB.test(name) || parseJobName(name) !== null)
}

async function setLimits(
  client: ZooKeeper,
  queue: DelayQueue,
  isUsed: boolean,
  change: Partial<QueueLimits>,
  values: Options,
  environment: Environment,
): Promise<number> {
  const { path } = queue
  if (!isUsed && Object.values(change).some((limit) => limit !== null))
    await warnOfUnusedQueue(client, path, 'limited', environment)
  await queue.setLimits(change).catch((error: unknown) => {
    if (!isZooKeeperError(error, 'BAD_ARGUMENTS') || error.path !== `${path}/${LIMITS_NODE}`) throw error
    throw new CommandError(`The other limit of ${shownText(path)} is invalid, so it cannot be kept. ${LIMITS_REMEDY}`)
  })
  const limits = await queue.limits()
  const text = limitsText(limits) === '' ? 'has no limits' : `is limited to ${limitsText(limits)}`
  environment.out(`${shownText(values.json ? JSON.stringify({ path, limits }) : `${path} ${text}`)}\n`)
  return 0
}

async function pauseOrResume(
  client: ZooKeeper,
  queue: DelayQueue,
  isUsed: boolean,
  durationMs: number | null,
  values: Options,
  environment: Environment,
): Promise<number> {
  const { path } = queue
  const isPaused = values.pause === true
  const before = await pauseOf(client, queue)
  if (!isUsed && isPaused) await warnOfUnusedQueue(client, path, 'paused', environment)
  await (isPaused ? queue.pause(durationMs === null ? {} : { durationMs }) : queue.resume())
  // Another pause may last longer than the one that was asked for.
  const { pausedUntilMs } = durationMs === null ? NO_PAUSE : await readerOf(client).pause(path)
  const end = pausedUntilMs === null ? '' : ` ${untilText(pausedUntilMs)}`
  const change = isPaused ? `is paused${end}. Running jobs finish, and --resume ends the pause` : 'is resumed'
  const same = isPaused ? `was already paused${durationMs === null ? '' : ', and stays so until --resume'}` : 'was not paused'
  const text = before.isPaused === isPaused && before.pausedUntilMs === null ? same : change
  environment.out(`${shownText(values.json ? JSON.stringify({ path, isPaused, pausedUntilMs }) : `${path} ${text}`)}\n`)
  return 0
}

function readerOf(client: ZooKeeper): QueueStateReader {
  return new QueueStateReader(new ClientRecipeSource(client, Number.POSITIVE_INFINITY), RUNNING_MAX)
}

async function pauseOf(client: ZooKeeper, queue: DelayQueue): Promise<PauseState> {
  const pause = await readerOf(client).pause(queue.path)
  // Only the recipe asks the servers' clock whether a timed pause is over.
  return pause.pausedUntilMs === null || (await queue.isPaused()) ? pause : NO_PAUSE
}

async function show(client: ZooKeeper, queue: DelayQueue, values: Options, environment: Environment): Promise<void> {
  const reader = readerOf(client)
  const counts = await queue.jobCounts()
  const running = values.failed && !values.json ? [] : await reader.runningJobs(queue.path)
  const pause = await pauseOf(client, queue)
  const limits = await reader.limits(queue.path)
  const failuresMax = values.failed ? Number.POSITIVE_INFINITY : LISTED_MAX
  const failures = failuresOf(queue, values.group)
  if (values.json) {
    // All jobs together may not fit in memory, so the JSON is printed in parts.
    const head = shownText(JSON.stringify({ path: queue.path, ...counts, ...pause, limits }))
    const jsonOf = (job: FailedJob, index: number): string =>
      (index === 0 ? '' : ',') + shownText(JSON.stringify(failedJobJson(job)))
    environment.out(`${head.slice(0, -1)},"failures":[`)
    await printFailures(failures, failuresMax, jsonOf, environment)
    environment.out(`],"runningJobs":${shownText(JSON.stringify(running))}}\n`)
    return
  }
  environment.out(overviewText(counts, pause, limits))
  const count = await printFailures(failures, failuresMax, (job) => failedJobText(job), environment)
  if (count === 0 && values.group !== undefined) environment.out(`\nNo failed jobs${inGroupText(values.group)}\n`)
  if (count < counts.failed && !values.failed) environment.out(`\n--failed also lists the other ${counts.failed - count}.\n`)
  if (running.length > 0) environment.out(`\n${runningJobsText(running)}${moreText(counts.running - running.length)}`)
}

/** Returns the number of printed jobs. */
async function printFailures(
  failures: AsyncIterable<FailedJob>,
  countMax: number,
  textOf: (job: FailedJob, index: number) => string,
  environment: Environment,
): Promise<number> {
  let count = 0
  for await (const job of failures) {
    environment.out(textOf(job, count))
    count += 1
    if (count === countMax) break
  }
  return count
}

function overviewText(counts: JobCounts, pause: PauseState, limits: QueueState['limits']): string {
  const { oldestWaitingMs, oldestAgeMs, ...states } = counts
  const { isPaused, pausedAtMs, pausedUntilMs } = pause
  const age = oldestWaitingMs === null ? '' : `, the oldest for ${durationText(oldestWaitingMs)}`
  const lines = Object.entries(states).map(([state, count]) => `${state.padEnd(9)}${count}${state === 'waiting' ? age : ''}\n`)
  const end = pausedUntilMs === null ? '' : ` ${untilText(pausedUntilMs)}`
  if (pausedAtMs !== null) lines.push(`paused   since ${sinceText(pausedAtMs)}${end}. --resume ends the pause\n`)
  else if (isPaused === null) lines.push('paused   unknown (no permission)\n')
  const limited = limits === null ? 'unknown (no permission)' : limitsText(limits)
  if (limited !== '') lines.push(`limits   ${limited}\n`)
  if (limits !== null && 'invalidText' in limits)
    lines.push(`         ${LIMITS_NODE} holds '${shownText(limits.invalidText)}'. ${LIMITS_REMEDY}\n`)
  if (oldestAgeMs > 0) lines.push(`age      ${durationText(oldestAgeMs)} since the oldest unfinished job was first due\n`)
  return lines.join('')
}

function noQueueText(path: string, found: QueueSearch): string {
  const below = found.paths.length === 0 ? 'No queue was found below it.' : 'Queues below it:'
  return `${shownText(path)} is no queue, or an unused one. ${below}\n${queuesText(found)}`
}

function queuesText({ paths, gapText }: QueueSearch): string {
  const lines = paths.slice(0, QUEUES_MAX).map((queue) => `  ${shownText(queue)}\n`)
  return `${lines.join('')}${moreText(paths.length - QUEUES_MAX)}${gapText}`
}

function moreText(count: number): string {
  return count > 0 ? `and ${count} more\n` : ''
}
