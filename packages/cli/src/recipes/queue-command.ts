// `tskeeper queue`: shows a queue of the recipes, and requeues or discards its failed jobs.

import { isZooKeeperError, retries, type ZooKeeper, ZooKeeperError } from '@tskeeper/client'
import { isOpenAcl } from '@tskeeper/protocol'
import { escapeControls, hexText, shownText } from '@tskeeper/protocol/basics'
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
import { dataJson } from '../text/json-values.ts'
import { durationText } from '../text/time-arguments.ts'
import { runningJobsText } from './locks-text.ts'
import { ClientRecipeSource, searchQueues } from './recipe-search.ts'

/** The maximum number of failed jobs that the overview lists. */
const LISTED_MAX = 10
const RUNNING_MAX = 50
const QUEUES_MAX = 50
/** The most nodes to search for other queues. It is low, because the result is only a hint. */
const SEARCHED_MAX = 10_000
const DISPLAYED_DATA_MAX = 200
/** How many jobs are requeued or discarded at once. */
const CONCURRENT_JOBS_MAX = 32

const SYNTAX = {
  command: 'tskeeper queue',
  operands: 'PATH',
  description: `Counts the waiting, running, delayed and failed jobs of the queue at PATH, and lists the ${LISTED_MAX} oldest failed ones with their reasons.
It also lists the ${RUNNING_MAX} jobs that have been running longest, with their workers' sessions. If PATH is not a queue, it lists the queues below it.
JOB is the id or the path of a failed job, or the word all.
In a PriorityQueue whose priorities are timestamps, jobs with a future one are counted as delayed instead of waiting.`,
  options: {
    failed: { help: 'list all failed jobs' },
    requeue: { value: 'JOB', multiple: true, help: 'retry a failed job at its original position, with its attempts reset' },
    discard: { value: 'JOB', multiple: true, help: 'delete a failed job' },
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
  if ([values.failed, values.requeue, values.discard].filter((value) => value !== undefined).length > 1)
    throw new CommandError('Give only one of --failed, --requeue and --discard')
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
    const hasJobs = await show(client, queue, values, environment)
    if (!hasJobs && !isMissing) environment.error(await otherQueuesText(client, path))
    return 0
  } catch (error) {
    if (!isZooKeeperError(error, 'NO_AUTH')) throw error
    const advice =
      "set TSKEEPER_AUTH='digest user:password'. Without acl.inherit, changing a protected queue needs the permission admin"
    throw new CommandError(`No permission for ${shownText(error.path ?? path)}: ${advice}`)
  }
}

/** Returns whether the queue has any job. */
async function show(client: ZooKeeper, queue: DelayQueue, values: Options, environment: Environment): Promise<boolean> {
  const counts = await queue.jobCounts()
  // `ClientRecipeSource` needs no limit here, because `jobCounts` has just listed the same claim nodes.
  const reader = new RecipeStateReader(new ClientRecipeSource(client, Number.POSITIVE_INFINITY), RUNNING_MAX)
  const running = values.failed && !values.json ? [] : await reader.runningJobs(queue.path)
  const { oldestWaitingMs, ...states } = counts
  const age = oldestWaitingMs === null ? '' : `, the oldest for ${durationText(oldestWaitingMs)}`
  const lines = Object.entries(states).map(([state, count]) => `${state.padEnd(9)}${count}${state === 'waiting' ? age : ''}\n`)
  // All jobs together may not fit in memory, so the JSON is printed in parts, too.
  environment.out(
    values.json ? `${shownText(JSON.stringify({ path: queue.path, ...counts })).slice(0, -1)},"failures":[` : lines.join(''),
  )
  let count = 0
  for await (const job of queue.allFailures()) {
    environment.out(values.json ? `${count === 0 ? '' : ','}${shownText(JSON.stringify(jobJson(job)))}` : jobText(job))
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
  const queue = new DelayQueue(client, path)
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
      if (isAll || isNamed) await (closing ??= protectClaimsDirectory(client, `${path}/failed`))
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

function jobJson(job: FailedJob): object {
  const { path, reason, failedAtMs, data } = job
  return { id: jobIdOf(job.path), path, failedAtMs, reason, ...dataJson({ data, isNull: false }) }
}

function jobText(job: FailedJob): string {
  const { data, encoding } = dataJson({ data: job.data, isNull: false })
  const isCut = encoding !== 'utf8' || (data ?? '').length > DISPLAYED_DATA_MAX
  const displayed = `${encoding === 'utf8' ? data?.slice(0, DISPLAYED_DATA_MAX) : ''}${isCut ? `... (${job.data.length} bytes)` : ''}`
  const lines = [
    `${jobIdOf(job.path)}  failed at ${new Date(job.failedAtMs).toISOString()}`,
    `  reason  ${job.reason ?? 'unknown'}`,
    `  data    ${displayed}`,
  ]
  return `\n${lines.map(escapeControls).join('\n')}\n`
}
