// Lists the waiting, delayed and running jobs of a queue without taking them.

import { decodeText, isZooKeeperError, type NodeValue, type Stat, type ZooKeeper, ZooKeeperError } from '@tskeeper/client'
import * as checks from '@tskeeper/client/internal/argument-checks'
import * as layouts from '@tskeeper/protocol/layouts'
import * as queues from '@tskeeper/protocol/queues'
import { nodeNameOf, readNode } from '../../nodes/directory.ts'
import { withRecipeTimeout } from '../../session/cancellation.ts'
import { retryAcrossSessions } from '../../session/retry.ts'
import { readLastError } from '../failure-reasons.ts'
import type { Job, JobQueue } from '../job-queue.ts'
import type { QueuePaths } from '../queue-paths.ts'

/** The states of the jobs in a queue, as `jobCounts` counts them. Failed jobs are in a queue of their own. */
export type JobState = 'waiting' | 'delayed' | 'running'

/** Options of `jobs`. */
export interface JobListOptions {
  /** Lists only the jobs of this group. */
  readonly group?: string | undefined
  /** The most jobs to list. No limit by default. */
  readonly limit?: number
  /** Continues after this job: the `path` of the previous page's last job, which need not exist any more. */
  readonly after?: string | undefined
  /** Ends the iteration with `ABORTED`. */
  readonly signal?: AbortSignal
}

/** A job that waits, is delayed or runs. */
export interface ListedJob<T = Uint8Array> {
  /** The job's id, which `cancel`, `job` and `runNow` accept. See `jobIdOf`. */
  readonly id: string
  /** The job's present path. */
  readonly path: string
  /** The payload. Null if the job's ACL hides it from this client. */
  readonly data: Uint8Array | null
  /** When the job was put, or last put back by a retry, in milliseconds since 1970. Null if the job is hidden. */
  readonly queuedAtMs: number | null
  /** When the job was or will be first due: see `TakenEntry.firstDueMs`. Null for a hidden job whose id has no time. */
  readonly firstDueMs: number | null
  /** When the job is or was due, in milliseconds since 1970. Null for a job without a delay. */
  readonly dueMs: number | null
  /** The attempts so far, including a running one. For a hidden job, only those up to its last retry. */
  readonly attempts: number
  /** The option `group` of its put, or null. */
  readonly group: string | null
  /** The id of the first job of its group, if that is another one. This job cannot start before that one has ended. */
  readonly heldBackBy: string | null
  /**
   * For the first job of a group: a worker that still holds the group, although its own job was cancelled or its claim deleted. This job
   * starts once that worker has noticed, or its session has expired. Otherwise null.
   */
  readonly heldBackByWorker: JobWorker | null
  /** The error of its last failed attempt, as text. Null before the first retry, and if it was not stored or may not be read. */
  readonly lastError: string | null
  /** The worker of a running job. Null for other jobs, and if the claim's ACL hides it. */
  readonly worker: JobWorker | null
  /** Decodes `data` with the queue's codec, or returns it without one. Throws the codec's error, or `NO_AUTH` if the job is hidden. */
  decode(): T
}

/** The client that has claimed a job. */
export interface JobWorker {
  /** The client's option `name`. Empty without one, at a full quota or memory, and for kazoo. */
  readonly name: string
  /** The session id in hex, such as `0x100004f2a6b0001`. */
  readonly session: string
  /** When it claimed the job, in milliseconds since 1970. */
  readonly startedAtMs: number
}

/** How many payloads a listing reads at a time. */
const PAGE = 32
/** How many names a member is asked for at a time. */
export const NAMES_PAGE = 512

/**
 * Returns a job's id, which `tskeeper queue` and the console show. Unlike the path, it stays the same from `put` through retries to
 * `failed`. Pass the result of `put`. Null gives null.
 *
 * Jobs from kazoo have no lasting id. The result is then the node's name, which changes with the path, and which a later job may have too.
 */
export function jobIdOf(path: string): string
export function jobIdOf(path: string | null): string | null
export function jobIdOf(path: string | null): string | null {
  if (path === null) return null
  checks.checkArguments('jobIdOf', { path: checks.path }, [path])
  return layouts.jobIdOf(path)
}

export async function* listJobs<T>(
  queue: JobQueue<T>,
  state: JobState,
  { limit = Number.POSITIVE_INFINITY, after, group, signal }: JobListOptions,
): AsyncGenerator<ListedJob<Job<T, Uint8Array>>> {
  if (after !== undefined && layouts.parseJobName(nodeNameOf(after)) === null)
    throw new ZooKeeperError('BAD_ARGUMENTS', `after must be the path of a listed job, and is ${JSON.stringify(after)}`)
  const step = stepsOf(queue.zk, `listing the jobs of ${queue.path}`, signal)
  let wanted = limit
  const first = after === undefined ? null : nodeNameOf(after)
  for await (const names of pagesOf(queue, state, first, step, PAGE, group && layouts.groupPrefix(group))) {
    // Jobs that have ended meanwhile do not count toward the limit, so only the last page is short.
    while (names.length > 0 && wanted > 0) {
      const page = names.splice(0, wanted)
      const jobs = await step((signal) => readListedJobs(queue, state, page, signal))
      wanted -= jobs.length
      yield* jobs
    }
    if (wanted <= 0) return
  }
}

/** Runs each step of an iteration with the client's deadline for recipes. */
export type Steps = <R>(task: (signal: AbortSignal) => Promise<R>) => Promise<R>

export function stepsOf(zk: ZooKeeper, what: string, signal: AbortSignal | undefined): Steps {
  return (task) => withRecipeTimeout(zk, what, signal === undefined ? {} : { signal }, task)
}

/** The jobs in a state, a few at a time. It leaves out those that are put after its start, so it ends however fast they come. */
export async function* pagesOf<T>(
  { zk, paths, extension, isRankTime }: JobQueue<T>,
  state: queues.JobQuery<'page'>['state'],
  first: string | null,
  step: Steps,
  size: number = PAGE,
  group?: string,
): AsyncGenerator<layouts.JobName[]> {
  const query = { kind: 'page', state, nowMs: zk.runtime.clock.nowMs(), isRankTime, count: NAMES_PAGE, group } as const
  let after = first
  let zxid: number | null = null
  do {
    const page: queues.JobQueries['page']['answer'] = await step((signal) => extension.ask({ ...query, after, zxid }, signal))
    const named = page.names.flatMap((name) => layouts.parseJobName(name) ?? [])
    const jobs = group === undefined ? named : named.filter((job) => job.group === group)
    // The client may have moved to a member without an index, whose listing also shows the later jobs.
    const zxidMax = page.zxid === null ? zxid : null
    for (let start = 0; start < jobs.length; start += size) {
      const part = jobs.slice(start, start + size)
      yield zxidMax === null ? part : await step((signal) => createdUntil(zk, paths, part, zxidMax, signal))
    }
    after = page.next
    zxid = page.zxid
  } while (after !== null)
}

/** Also leaves out the jobs whose ACL hides when they were created. */
async function createdUntil(
  zk: ZooKeeper,
  paths: QueuePaths,
  jobs: layouts.JobName[],
  zxid: number,
  signal: AbortSignal,
): Promise<layouts.JobName[]> {
  const isOld = async ({ name }: layouts.JobName): Promise<boolean> => {
    const stat = await statOf(zk, paths.job(name), signal)
    return stat !== null && stat !== 'hidden' && stat.czxid <= zxid
  }
  const verdicts = await Promise.all(jobs.map(isOld))
  return jobs.filter((_, at) => verdicts[at])
}

/** Null if the node is missing, and `hidden` if its ACL hides it. */
export async function statOf(zk: ZooKeeper, path: string, signal: AbortSignal): Promise<Stat | 'hidden' | null> {
  try {
    return await retryAcrossSessions(zk, signal, () => zk.exists(path))
  } catch (error) {
    if (isZooKeeperError(error, 'NO_AUTH')) return 'hidden'
    throw error
  }
}

export function jobStateOf(isClaimed: boolean, dueMs: number, nowMs: number): JobState {
  if (isClaimed) return 'running'
  return dueMs <= nowMs ? 'waiting' : 'delayed'
}

/** Leaves out the jobs that have ended since they were listed. */
export async function readListedJobs<T>(
  queue: JobQueue<T>,
  state: JobState,
  jobs: readonly layouts.JobName[],
  signal: AbortSignal,
): Promise<ListedJob<Job<T, Uint8Array>>[]> {
  const heads = await headsOf(queue, state === 'running' ? [] : jobs, signal)
  const read = await Promise.all(jobs.map((job) => readListedJob(queue, state, job, heads.get(job.group) ?? null, signal)))
  return read.filter((job) => job !== null)
}

/** The first job of each group of these jobs. */
async function headsOf<T>(
  { extension }: JobQueue<T>,
  jobs: readonly layouts.JobName[],
  signal: AbortSignal,
): Promise<Map<string | null, layouts.JobName>> {
  const texts = [...new Set(jobs.flatMap(({ group }) => group ?? []))]
  const found = texts.length === 0 ? [] : await extension.ask({ kind: 'find', by: 'head', texts }, signal)
  const heads = found.flat().flatMap((name) => layouts.parseJobName(name) ?? [])
  return new Map(heads.map((head) => [head.group, head]))
}

async function readListedJob<T>(
  queue: JobQueue<T>,
  state: JobState,
  job: layouts.JobName,
  head: layouts.JobName | null,
  signal: AbortSignal,
): Promise<ListedJob<Job<T, Uint8Array>> | null> {
  const path = queue.paths.job(job.name)
  /** Undefined if the node's ACL hides it. */
  const read = (path: string): Promise<NodeValue | null | undefined> =>
    readNode(queue.zk, path, signal).catch((error: unknown) =>
      isZooKeeperError(error, 'NO_AUTH') ? undefined : Promise.reject(error),
    )
  const isHead = head?.lastingId === job.lastingId
  const groupPath = isHead ? queue.paths.groupOf(job) : null
  const [node, claim, lastError, groupNode] = await Promise.all([
    read(path),
    state === 'running' ? read(queue.paths.claim(job.name)) : undefined,
    readLastError(queue.zk, queue.paths, job, signal),
    groupPath === null ? null : read(groupPath),
  ])
  if (node === null || claim === null) return null
  const dueMs = queue.dueMs(job)
  const listed = {
    id: layouts.jobIdOf(path),
    path,
    data: node?.data ?? null,
    queuedAtMs: node?.stat.ctime ?? null,
    firstDueMs: node === undefined ? job.idTimeMs || null : layouts.firstDueMs(job, node.stat.ctime, queue.isRankTime),
    dueMs: layouts.isDelayed({ retryAtMs: dueMs }) ? dueMs : null,
    attempts: job.attempts + (node === undefined ? 0 : Math.max(0, layouts.claimCountOf(node.stat))),
    group: layouts.groupOf(job),
    heldBackBy: head === null || isHead ? null : layouts.jobIdOf(head.name),
    heldBackByWorker: groupNode ? workerOf(groupNode) : null,
    // The error may quote the job's data.
    lastError: node === undefined ? null : lastError,
    worker: claim === undefined ? null : workerOf(claim),
  }
  const decode = (): Job<T, Uint8Array> => {
    if (node === undefined) throw new ZooKeeperError('NO_AUTH', `this client may not read the job ${path}`, { path })
    return queue.decode(node.data)
  }
  return Object.defineProperty(listed, 'decode', { value: decode }) as ListedJob<Job<T, Uint8Array>>
}

function workerOf({ data, stat }: NodeValue): JobWorker {
  return {
    name: layouts.parseClaimText(decodeText(data)).workerName,
    session: `0x${BigInt.asUintN(64, stat.ephemeralOwner).toString(16)}`,
    startedAtMs: stat.ctime,
  }
}
