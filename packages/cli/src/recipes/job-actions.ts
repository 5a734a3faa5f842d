// The actions of `tskeeper queue` on jobs: it shows, cancels, requeues or discards them, ends their delay, or empties the queue.

import { isZooKeeperError, retries, type ZooKeeper, ZooKeeperError } from '@tskeeper/client'
import { isOpenAcl } from '@tskeeper/protocol'
import { hexText, shownText } from '@tskeeper/protocol/basics'
import { CLAIMS_DIRECTORY, ENTRIES_DIRECTORY, jobIdOf, parseEntryName } from '@tskeeper/protocol/layouts'
import { DelayQueue, type FailedJob } from '@tskeeper/recipes'
import { CommandError } from '../command/command-error.ts'
import { askConfirmation } from '../command/confirmation.ts'
import type { Environment } from '../command/environment.ts'
import { inheritedAcl } from '../subtree/inherited-acl.ts'
import { ignoreErrorCodes } from '../subtree/tree-walk.ts'
import { changeAllFailedJobs } from './failed-job-batches.ts'
import { foundJobJson, foundJobText } from './job-list.ts'

/** How many jobs are changed at once. */
const CONCURRENT_JOBS_MAX = 32

type JobOptions = { readonly [Name in 'requeue' | 'discard' | 'cancel' | 'run-now']?: readonly string[] | undefined } & {
  readonly [Name in 'yes' | 'json']?: boolean | undefined
}

export async function showJob(queue: DelayQueue, handle: string, values: JobOptions, environment: Environment): Promise<number> {
  const job = await queue.job(handle)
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
  const [queue, done, problems] = [new DelayQueue(client, path), [] as string[], [] as string[]]
  const change = async (handle: string): Promise<unknown> => {
    const found = await queue.job(handle)
    if (found?.state === 'delayed' || (found?.state === 'waiting' && action === 'cancel')) {
      if (await (action === 'cancel' ? queue.cancel(found.path) : queue.runNow(found.path))) return done.push(found.id)
    }
    const state = (await queue.job(handle))?.state
    if (state === undefined) return problems.push(goneText(path, handle))
    const failed = action === 'cancel' ? 'has failed: --discard deletes it' : 'has failed: --requeue runs it again'
    const why = {
      running: 'is running',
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
export async function emptyQueue(client: ZooKeeper, path: string, values: JobOptions, environment: Environment): Promise<number> {
  const list = async (directory: string): Promise<string[]> =>
    (await client.children(`${path}/${directory}`).catch(ignoreErrorCodes('NO_NODE'))) || []
  const [entries, claims] = [await list(ENTRIES_DIRECTORY), new Set(await list(CLAIMS_DIRECTORY))]
  const names = entries.filter((name) => parseEntryName(name) !== null && !claims.has(name))
  const question = `Delete the ${names.length} waiting and delayed jobs of ${shownText(path)}? Running and failed jobs stay.`
  if (names.length > 0) await confirm(question, 'cancelled', values, environment)
  const [queue, done] = [new DelayQueue(client, path), [] as string[]]
  try {
    await forEachJob(names, async (name) => {
      if (await queue.cancel(`${path}/${ENTRIES_DIRECTORY}/${name}`)) done.push(jobIdOf(name))
    })
  } finally {
    environment.out(resultText(path, 'cancelled', done, values))
  }
  const leftCount = (await list(ENTRIES_DIRECTORY)).length
  if (leftCount > 0) environment.error(`The queue still has ${jobCountText(leftCount)}: running, or added meanwhile\n`)
  return 0
}

export async function requeueOrDiscard(
  client: ZooKeeper,
  path: string,
  action: 'requeue' | 'discard',
  values: JobOptions,
  environment: Environment,
): Promise<number> {
  const wanted = new Set(values[action])
  const isAll = wanted.delete('all')
  // Requeuing the wrong copy loses nothing, so `--requeue` takes the first.
  if (!isAll && action === 'discard') await refuseSharedIds(client, `${path}/failed/${ENTRIES_DIRECTORY}`, wanted)
  // With a known ACL, a discard needs only its claim. At a full quota, a pause may have left no space for the protecting node.
  const access = action === 'discard' ? await inheritedAcl(client, `${path}/failed`, {}) : {}
  const queue = new DelayQueue(client, path, access)
  if (isAll && action === 'discard')
    await confirm(`Delete all ${await queue.failed.size()} failed jobs of ${shownText(path)}?`, 'discarded', values, environment)
  const [done, busy, batch] = [[] as string[], [] as string[], [] as FailedJob[]]
  const flush = (): Promise<void> =>
    forEachJob(batch.splice(0), async (job) => ((await job[action]()) ? done : busy).push(job.id))
  let closing: Promise<void> | undefined
  const verb = `${action.replace(/e$/, '')}ed`
  try {
    const rest = isAll && wanted.size === 0 ? await changeAllFailedJobs(client, path, action, done) : null
    for await (const job of rest?.size === 0 ? [] : queue.allFailures()) {
      const isNamed = [job.id, job.path].filter((word) => wanted.delete(word)).length > 0
      // A job that was requeued in a batch and has failed again has a new path.
      if (!isNamed && !(rest?.has(job.path) ?? isAll)) continue
      if (access.acl === undefined) await (closing ??= protectClaimsDirectory(client, `${path}/failed`))
      if (batch.push(job) === CONCURRENT_JOBS_MAX) await flush()
      if (!isAll && wanted.size === 0) break
    }
    await flush()
  } finally {
    environment.out(resultText(path, verb, done, values))
  }
  for (const id of busy) environment.error(`Another client has taken the job ${shownText(id)}\n`)
  for (const word of wanted) environment.error(`${shownText(`${path} has no failed job ${word}`)}: --failed lists the ids\n`)
  return busy.length + wanted.size === 0 ? 0 : 1
}

async function confirm(question: string, verb: string, values: JobOptions, environment: Environment): Promise<void> {
  if (!values.yes && (values.json || !(await askConfirmation(question, environment))))
    throw new CommandError(`No job was ${verb}. Confirm with --yes`)
}

/** Awaits all calls of a batch before it throws, so that the caller can report every job that has changed. */
async function forEachJob<T>(jobs: readonly T[], change: (job: T) => Promise<unknown>): Promise<void> {
  for (let start = 0; start < jobs.length; start += CONCURRENT_JOBS_MAX) {
    const outcomes = await Promise.allSettled(jobs.slice(start, start + CONCURRENT_JOBS_MAX).map(change))
    for (const outcome of outcomes) if (outcome.status === 'rejected') throw outcome.reason
  }
}

function resultText(path: string, verb: string, ids: readonly string[], { json }: JobOptions): string {
  return `${json ? shownText(JSON.stringify({ path, [verb]: ids })) : `${jobCountText(ids.length)} ${verb}`}\n`
}

function jobCountText(count: number): string {
  return `${count} ${count === 1 ? 'job' : 'jobs'}`
}

function goneText(path: string, job: string): string {
  return shownText(`${path} has no job ${job}: it is finished or cancelled, or belongs to another queue`)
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
  const claims = `${queue}/${CLAIMS_DIRECTORY}`
  const marker = `${claims}/_tskeeper_command_${hexText(client.sessionId)}`
  const { acl } = await inheritedAcl(client, queue, {})
  const isNew = (await client.exists(claims)) === null
  const createPersistent = (refusal: unknown): Promise<unknown> => {
    if (!isZooKeeperError(refusal, 'UNIMPLEMENTED')) throw refusal
    // ZooKeeper 3.4 has no containers. It closes the connection after its refusal, which loses the next request.
    return client.create(claims, '', { retry: retries.bounded({ repeatsAmbiguousWrites: true }), ...(acl && { acl }) })
  }
  try {
    if (isNew) await client.create(claims, '', { mode: 'container', ...(acl && { acl }) }).catch(createPersistent)
    await client.create(marker, '', { mode: 'ephemeral' })
  } catch (error) {
    if (isZooKeeperError(error, isNew ? 'NODE_EXISTS' : 'NO_NODE')) return protectClaimsDirectory(client, queue)
    throw error
  }
  // If masked password hashes prevented copying the queue's ACL and the new directory ended up open to everyone, delete it and fail.
  if (!isNew || acl !== undefined || !isOpenAcl((await client.getAcl(claims)).acl)) return
  // A worker may have put its claim there meanwhile, which must stay.
  await client.delete(marker)
  await client.delete(claims).catch(ignoreErrorCodes('NOT_EMPTY', 'NO_NODE'))
  throw new ZooKeeperError('NO_AUTH', `the ACL of ${queue} is masked`, { path: queue })
}
