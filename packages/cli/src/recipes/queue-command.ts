// `tskeeper queue`: shows a queue of the recipes, lists its jobs, pauses and resumes it, and requeues or discards its failed jobs.

import { isZooKeeperError, retries, type ZooKeeper, ZooKeeperError } from '@tskeeper/client'
import { baseName, isOpenAcl } from '@tskeeper/protocol'
import { hexText, shownText } from '@tskeeper/protocol/basics'
import { ENTRIES_DIRECTORY, FLAT_JOB, parseEntryName } from '@tskeeper/protocol/layouts'
import { jobIdOf, RecipeStateReader } from '@tskeeper/protocol/recipe-state'
import { DelayQueue, type FailedJob } from '@tskeeper/recipes'
import { CommandError } from '../command/command-error.ts'
import { type ParsedOptionValues, readCommandLine } from '../command/command-line.ts'
import { askConfirmation } from '../command/confirmation.ts'
import type { Environment } from '../command/environment.ts'
import { SESSION_CONNECT_OPTIONS } from '../connect/options.ts'
import { openSession } from '../connect/session.ts'
import { ConnectSettings } from '../connect/settings.ts'
import { inheritedAcl } from '../subtree/inherited-acl.ts'
import { ignoreErrorCodes } from '../subtree/tree-walk.ts'
import { durationText } from '../text/time-arguments.ts'
import { failedJobJson, failedJobText, type JobPageRequest, printJobPage } from './job-list.ts'
import { runningJobsText, sinceText } from './locks-text.ts'
import { ClientRecipeSource, searchQueues } from './recipe-search.ts'

/** The maximum number of failed jobs that the overview lists. */
const LISTED_MAX = 10
const RUNNING_MAX = 50
const QUEUES_MAX = 50
/** The most nodes to search for other queues. It is low, because the result is only a hint. */
const SEARCHED_MAX = 10_000
const PAGE_JOBS = 50
const STATES = ['waiting', 'delayed', 'running'] as const
const ACTIONS = [...STATES, 'failed', 'requeue', 'discard', 'pause', 'resume'] as const
/** How many jobs are requeued or discarded at once. */
const CONCURRENT_JOBS_MAX = 32

const SYNTAX = {
  command: 'tskeeper queue',
  operands: 'PATH',
  description: `Counts the waiting, running, delayed and failed jobs of the queue at PATH, and lists the ${LISTED_MAX} oldest failed ones with their reasons.
It also lists the ${RUNNING_MAX} jobs that have been running longest, with their workers, and says if the queue is paused. If PATH is not a queue, it lists the queues below it.
JOB is the id or the path of a failed job, or the word all.
In a PriorityQueue whose priorities are timestamps, jobs with a future one are counted as delayed instead of waiting.`,
  options: {
    waiting: { help: "list a page of the waiting jobs with their payloads, in the queue's order" },
    delayed: { help: 'list a page of the delayed jobs with their payloads, by due time' },
    running: { help: 'list a page of the running jobs with their payloads and workers' },
    limit: { value: 'N', help: `the number of jobs on a page (default: ${PAGE_JOBS})` },
    after: { value: 'JOBPATH', help: 'begin the page after this job. Each page ends with the value for the next one' },
    failed: { help: 'list all failed jobs' },
    requeue: { value: 'JOB', multiple: true, help: 'retry a failed job at its original position, with its attempts reset' },
    discard: { value: 'JOB', multiple: true, help: 'delete a failed job' },
    pause: { help: 'stop all workers from taking jobs. Running jobs finish, and producers can still add jobs' },
    resume: { help: 'end the pause' },
    yes: { short: 'y', help: 'do not ask before --discard all' },
    json: { help: 'print one JSON object' },
    ...SESSION_CONNECT_OPTIONS,
  },
} as const

type Options = ParsedOptionValues<typeof SYNTAX.options>

export async function runQueue(args: readonly string[], environment: Environment): Promise<number> {
  const given = readCommandLine(SYNTAX, args, environment)
  if (given === null) return 0
  const { values, positionals } = given
  const [path] = positionals
  if (path === undefined || positionals.length > 1) throw new CommandError('Expected one path, as in tskeeper queue /mails')
  const actions = ACTIONS.filter((name) => values[name] !== undefined).map((name) => `--${name}`)
  if (actions.length > 1) throw new CommandError(`Give only one of ${actions.slice(0, -1).join(', ')} and ${actions.at(-1)}`)
  const page = pageRequestOf(values)
  await using client = await openSession(new ConnectSettings(values, environment))
  try {
    // `DelayQueue` throws for the root path, so list the queues below the root first.
    if (path === '/') environment.error(await otherQueuesText(client, path))
    // A `DelayQueue` can inspect all three kinds of queue, because it reads priorities, which are small numbers, as past due times.
    const queue = new DelayQueue(client, path)
    await client.sync(path)
    const isMissing = (await client.exists(path)) === null
    if (isMissing)
      environment.error(`${shownText(path)} does not exist: the path is wrong, or the servers have removed an empty queue\n`)
    if (values.requeue !== undefined) return await requeueOrDiscard(client, path, 'requeue', values, environment)
    if (values.discard !== undefined) return await requeueOrDiscard(client, path, 'discard', values, environment)
    if (values.pause || values.resume) return await pauseOrResume(client, queue, values, environment)
    const hasJobs =
      page === null ? await show(client, queue, values, environment) : (await printJobPage(queue, page, environment)) > 0
    if (!hasJobs && !isMissing) environment.error(await otherQueuesText(client, path))
    return 0
  } catch (error) {
    if (!isZooKeeperError(error, 'NO_AUTH')) throw error
    const advice =
      "set TSKEEPER_AUTH='digest user:password'. Without acl.inherit, changing a protected queue needs the permission admin"
    throw new CommandError(`No permission for ${shownText(error.path ?? path)}: ${advice}`)
  }
}

/** Null unless the options ask for a page of jobs. */
function pageRequestOf(values: Options): JobPageRequest | null {
  const { limit = String(PAGE_JOBS), after } = values
  const state = STATES.find((name) => values[name])
  if (state === undefined && (values.limit ?? after) !== undefined)
    throw new CommandError('--limit and --after need one of --waiting, --delayed and --running')
  if (!/^[1-9]\d{0,8}$/.test(limit))
    throw new CommandError(`--limit is "${shownText(limit)}". Give a number of jobs, such as 100`)
  if (after !== undefined && parseEntryName(baseName(after)) === null)
    throw new CommandError(`--after is "${shownText(after)}". Give the path of a job, as at the end of the previous page`)
  return state === undefined ? null : { state, limit: Number(limit), after, isJson: values.json === true }
}

function isJobName(name: string): boolean {
  return FLAT_JOB.test(name) || parseEntryName(name) !== null
}

async function pauseOrResume(client: ZooKeeper, queue: DelayQueue, values: Options, environment: Environment): Promise<number> {
  const { path } = queue
  const isPaused = values.pause === true
  // A queue can be paused before its first job. But a wrong path must not look like a stopped queue.
  const queues =
    (await client.exists(`${path}/${ENTRIES_DIRECTORY}`).catch(ignoreErrorCodes('NO_AUTH'))) === null
      ? await searchQueues(new ClientRecipeSource(client, SEARCHED_MAX), path)
      : [path]
  const isUnused = !queues.includes(path)
  const wasPaused = await queue.isPaused().catch(ignoreErrorCodes('NO_AUTH'))
  if (isUnused && queues.length > 0 && wasPaused === false)
    throw new CommandError(`${await otherQueuesText(client, path)}Nothing was changed. Name one of these queues`)
  if (isUnused && isPaused && ((await client.children(path).catch(ignoreErrorCodes('NO_AUTH', 'NO_NODE'))) || []).some(isJobName))
    throw new CommandError(
      `The children of ${shownText(path)} are jobs, so a consumer could take the pause for one. Name the queue above entries. kazoo's Queue and Curator's queues cannot be paused`,
    )
  await (isPaused ? queue.pause() : queue.resume())
  if (isUnused && isPaused) environment.error(`Warning: ${shownText(path)} has no jobs. Check that it is the path of the queue\n`)
  const change = isPaused ? 'is paused. Running jobs finish, and --resume ends the pause' : 'is resumed'
  const text = wasPaused !== isPaused ? change : isPaused ? 'was already paused' : 'was not paused'
  environment.out(`${shownText(values.json ? JSON.stringify({ path, isPaused }) : `${path} ${text}`)}\n`)
  return 0
}

/** Returns whether the queue has any job. */
async function show(client: ZooKeeper, queue: DelayQueue, values: Options, environment: Environment): Promise<boolean> {
  const counts = await queue.jobCounts()
  // `ClientRecipeSource` needs no limit here, because `jobCounts` has just listed the same claim nodes.
  const reader = new RecipeStateReader(new ClientRecipeSource(client, Number.POSITIVE_INFINITY), RUNNING_MAX)
  const running = values.failed && !values.json ? [] : await reader.runningJobs(queue.path)
  const { isPaused, pausedAtMs } = await reader.pause(queue.path)
  const { oldestWaitingMs, ...states } = counts
  const age = oldestWaitingMs === null ? '' : `, the oldest for ${durationText(oldestWaitingMs)}`
  const lines = Object.entries(states).map(([state, count]) => `${state.padEnd(9)}${count}${state === 'waiting' ? age : ''}\n`)
  if (pausedAtMs !== null) lines.push(`paused   since ${sinceText(pausedAtMs)}. --resume ends the pause\n`)
  else if (isPaused === null) lines.push('paused   unknown (no permission)\n')
  // All jobs together may not fit in memory, so the JSON is printed in parts, too.
  environment.out(
    values.json
      ? `${shownText(JSON.stringify({ path: queue.path, ...counts, isPaused, pausedAtMs })).slice(0, -1)},"failures":[`
      : lines.join(''),
  )
  let count = 0
  for await (const job of queue.allFailures()) {
    environment.out(
      values.json ? `${count === 0 ? '' : ','}${shownText(JSON.stringify(failedJobJson(job)))}` : failedJobText(job),
    )
    if (++count === LISTED_MAX && !values.failed) break
  }
  if (values.json) environment.out(`],"runningJobs":${shownText(JSON.stringify(running))}}\n`)
  else if (count < counts.failed && !values.failed) environment.out(`\n--failed also lists the other ${counts.failed - count}.\n`)
  if (!values.json && running.length > 0)
    environment.out(`\n${runningJobsText(running)}${moreText(counts.running - running.length)}`)
  return Object.values(states).some((each) => each > 0)
}

/** Returns a hint that lists the queues below `path`, or an empty string if `path` itself is a queue. */
async function otherQueuesText(client: ZooKeeper, path: string): Promise<string> {
  const source = new ClientRecipeSource(client, SEARCHED_MAX)
  const queues = await searchQueues(source, path)
  if (queues.includes(path)) return ''
  const lines = [
    `${path} is no queue, or an unused one. ${queues.length === 0 ? 'No queue was found below it.' : 'Queues below it:'}`,
    ...queues.slice(0, QUEUES_MAX).map((queue) => `  ${queue}`),
  ]
  const gap = source.leftOut.size === 0 ? '' : 'The search left out nodes that are protected or too many.\n'
  return `${lines.map(shownText).join('\n')}\n${moreText(queues.length - QUEUES_MAX)}${gap}`
}

function moreText(count: number): string {
  return count > 0 ? `and ${count} more\n` : ''
}

async function requeueOrDiscard(
  client: ZooKeeper,
  path: string,
  action: 'requeue' | 'discard',
  values: Options,
  environment: Environment,
): Promise<number> {
  const wanted = new Set(values[action])
  const isAll = wanted.delete('all')
  // Requeuing the wrong copy loses nothing, so `--requeue` takes the first.
  if (!isAll && action === 'discard') await refuseSharedIds(client, `${path}/failed/${ENTRIES_DIRECTORY}`, wanted)
  // With a known ACL, a discard needs only its claim. At a full quota, a pause may have left no space for the protecting node.
  const access = action === 'discard' ? await inheritedAcl(client, `${path}/failed`, {}) : {}
  const queue = new DelayQueue(client, path, access)
  if (isAll && action === 'discard' && !values.yes) {
    const question = `Delete all ${await queue.failed.size()} failed jobs of ${shownText(path)}?`
    if (values.json || !(await askConfirmation(question, environment)))
      throw new CommandError('No job was discarded. Confirm with --yes')
  }
  const [done, busy, batch] = [[] as string[], [] as string[], [] as FailedJob[]]
  const flush = async (): Promise<void> => {
    const outcomes = await Promise.allSettled(
      batch.splice(0).map(async (job) => ((await job[action]()) ? done : busy).push(jobIdOf(job.path))),
    )
    for (const outcome of outcomes) if (outcome.status === 'rejected') throw outcome.reason
  }
  let closing: Promise<void> | undefined
  const verb = `${action.replace(/e$/, '')}ed`
  try {
    for await (const job of queue.allFailures()) {
      const isNamed = [jobIdOf(job.path), job.path].filter((word) => wanted.delete(word)).length > 0
      if ((isAll || isNamed) && access.acl === undefined) await (closing ??= protectClaimsDirectory(client, `${path}/failed`))
      if ((isAll || isNamed) && batch.push(job) === CONCURRENT_JOBS_MAX) await flush()
      if (!isAll && wanted.size === 0) break
    }
    await flush()
  } finally {
    const text = `${done.length} ${done.length === 1 ? 'job' : 'jobs'} ${verb}`
    environment.out(`${values.json ? shownText(JSON.stringify({ path, [verb]: done })) : text}\n`)
  }
  for (const id of busy) environment.error(`Another client has taken the job ${shownText(id)}\n`)
  for (const word of wanted) environment.error(`${shownText(`${path} has no failed job ${word}`)}: --failed lists the ids\n`)
  return busy.length + wanted.size === 0 ? 0 : 1
}

/** Throws if one of `ids` matches several jobs, as it does after a job was copied. */
async function refuseSharedIds(client: ZooKeeper, entries: string, ids: ReadonlySet<string>): Promise<void> {
  const names = (await client.children(entries).catch(ignoreErrorCodes('NO_NODE'))) || []
  const unmatched = new Set(ids)
  const shared = names.map(jobIdOf).find((id) => ids.has(id) && !unmatched.delete(id))
  if (shared === undefined) return
  const paths = names.filter((name) => jobIdOf(name) === shared).map((name) => `  ${shownText(`${entries}/${name}`)}\n`)
  throw new CommandError(
    `Several failed jobs have the id ${shownText(shared)}:\n${paths.sort().join('')}Nothing was changed. Name the job by its path`,
  )
}

/**
 * Creates `<queue>/taken` with the queue's ACL, and adds an ephemeral child so that it is not deleted before the session ends. Moving a job
 * first creates a claim node there, and the queue recipe would otherwise create the directory with the open ACL.
 */
async function protectClaimsDirectory(client: ZooKeeper, queue: string): Promise<void> {
  const claims = `${queue}/taken`
  const { acl } = await inheritedAcl(client, queue, {})
  const isNew = (await client.exists(claims)) === null
  const createPersistent = (refusal: unknown): Promise<unknown> => {
    if (!isZooKeeperError(refusal, 'UNIMPLEMENTED')) throw refusal
    // ZooKeeper 3.4 has no containers. It closes the connection after its refusal, which loses the next request.
    return client.create(claims, '', { retry: retries.bounded({ repeatsAmbiguousWrites: true }), ...(acl && { acl }) })
  }
  try {
    if (isNew) await client.create(claims, '', { mode: 'container', ...(acl && { acl }) }).catch(createPersistent)
    await client.create(`${claims}/_tskeeper_command_${hexText(client.sessionId)}`, '', { mode: 'ephemeral' })
  } catch (error) {
    if (isZooKeeperError(error, isNew ? 'NODE_EXISTS' : 'NO_NODE')) return protectClaimsDirectory(client, queue)
    throw error
  }
  // If masked password hashes prevented copying the queue's ACL and the new directory ended up open to everyone, delete it and fail.
  if (!isNew || acl !== undefined || !isOpenAcl((await client.getAcl(claims)).acl)) return
  await client.delete(claims, { recursive: true })
  throw new ZooKeeperError('NO_AUTH', `the ACL of ${queue} is masked`, { path: queue })
}
