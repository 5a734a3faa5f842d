// Tells whether a node is a queue, which jobs it has, and whether it is paused or limited. `job-queries.ts` counts and orders the jobs.
// Every rank counts as a due time. That suits all kinds of queue, because a priority is a time in the distant past.

import * as layouts from '../layouts/index.ts'
import { baseName, childPath, PIN_NAME, parentPath } from '../paths.ts'
import type { JobQueries, JobQuery, JobState } from '../queues/job-queries.ts'
import { DATA_BYTES_MAX, NAME_LENGTH_MAX, type RecipeNodeSource, RecipeReader } from './recipe-reader.ts'

export interface QueueSource extends RecipeNodeSource {
  /** Answers from the queue's index, or else from a listing. Null if a directory may not be read, or is too large to list. */
  ask<Kind extends keyof JobQueries>(
    queue: string,
    query: JobQuery<Kind> & { readonly kind: Kind },
  ): Promise<JobQueries[Kind]['answer'] | null>
}

export interface PauseState {
  /** Null if the pause may not be read. */
  readonly isPaused: boolean | null
  readonly pausedAtMs: number | null
  /** Null unless the pause ends by itself. */
  readonly pausedUntilMs: number | null
}

export const NO_PAUSE: PauseState = { isPaused: false, pausedAtMs: null, pausedUntilMs: null }

/** Limits that somebody has mistyped. The queue hands out no job. */
export interface InvalidLimits {
  /** The beginning of the node's data. */
  readonly invalidText: string
}

export interface QueueState extends PauseState {
  readonly kind: 'queue'
  readonly path: string
  /** Null if the limits may not be read. */
  readonly limits: layouts.QueueLimits | InvalidLimits | null
  /** A count is null if it needs a directory that could not be listed. */
  readonly waiting: number | null
  readonly running: number | null
  readonly delayed: number | null
  readonly failed: number | null
  /** The waiting, running and delayed jobs together. */
  readonly total: number | null
  /** The time since the oldest unfinished job was first due. Null if no job has been due, or it may not be read. */
  readonly oldestAgeMs: number | null
  /** The oldest jobs of each state. */
  readonly runningJobs: readonly RunningJob[]
  readonly failures: readonly JobFailure[]
}

export interface QueueReading {
  readonly state: QueueState
  /** Null unless it was requested, and if it needs a directory that could not be listed. */
  readonly page: JobPage | null
}

export interface JobPageRequest {
  /** `all` leaves out the failed jobs. */
  readonly state: JobState | 'all' | 'failed'
  /** Lists only the jobs of this group, in its order. */
  readonly group?: string | undefined
  /** The last job of the previous page, which need not exist any more. */
  readonly after: layouts.JobName | null
}

/** Delayed jobs in the order of their due times, or other jobs in the queue's order. */
export interface JobPage {
  readonly state: JobPageRequest['state']
  readonly jobs: readonly PagedJob[]
  /** The name of the job after which the next page begins; null on the last page. */
  readonly next: string | null
}

/** The fields of the claim are null unless the job runs. */
export interface PagedJob extends RunningJob {
  readonly state: JobState | 'failed'
  /** When the job was put, or put back by a retry. Null if the job has failed or may not be read. */
  readonly queuedAtMs: number | null
  /** Null like `queuedAtMs`. */
  readonly firstDueMs: number | null
  readonly dueMs: number
  /** The first job of its group, if that is another one. */
  readonly heldBackBy?: { readonly id: string; readonly path: string }
  /** The error of its last attempt, if the job was retried, and both may be read. */
  readonly lastError?: string
  /** Only for a failed job. */
  readonly failure?: JobFailure
}

export interface RunningJob {
  readonly id: string
  readonly path: string
  /** The worker's session, and the time of its claim. Null if the claim may not be read. */
  readonly session: string | null
  readonly startedAtMs: number | null
  /** The `name` of the worker's client, if the claim has one. */
  readonly workerName?: string
  readonly group?: string
}

export interface JobFailure {
  readonly id: string
  readonly path: string
  /** Null if the job may not be read. */
  readonly failedAtMs: number | null
  /** Why the job failed. Null if no reason was stored, or it is unreadable. */
  readonly reason: string | null
  readonly group?: string
}

/** The maximum number of job claims to read when looking for the oldest. Each needs a read, because only its Stat shows its age. */
const CLAIMS_READ_MAX = 5000
/** The length of the UUID and the space that precede the worker's name in a claim. */
const CLAIM_MARK_LENGTH = 37
const INVALID_TEXT_LENGTH_MAX = 200
/** How many jobs of a directory `failed` are searched for one that has failed. */
const FAILED_SAMPLE_JOBS = 32
/** How many failed jobs one page searches for those of a group. The index of failed jobs does not know their groups. */
const FAILED_SEARCHED_MAX = 5000
const SETTING_NODES = [layouts.PAUSE_NODE, layouts.TIMED_PAUSE_NODE, layouts.LIMITS_NODE]
const QUEUE_PARTS = new Set([
  layouts.ENTRIES_DIRECTORY,
  layouts.CLAIMS_DIRECTORY,
  layouts.WAITING_DIRECTORY,
  layouts.RECEIPTS_DIRECTORY,
  layouts.DEAD_LETTER_DIRECTORY,
  ...SETTING_NODES,
  layouts.ADMISSIONS_NODE,
  PIN_NAME,
])
const REASONS_DIRECTORY = 'reasons'

/**
 * Whether a queue has children of this name. It leaves out `groups` and `replies`, which can also be the names of a program's own queues
 * or data, so a search must look into them.
 */
export function isQueuePartName(name: string): boolean {
  return QUEUE_PARTS.has(name)
}

export class QueueStateReader extends RecipeReader<QueueSource> {
  /**
   * A node is a queue if it has a pause, limits, a failed job, or an `entries` that is empty, unreadable or holds jobs.
   * `names` are its children. They save reads, and are null if they are not known.
   */
  async isQueue(path: string, names: readonly string[] | null): Promise<boolean> {
    if (path === '/') return false
    const mayHave = (name: string): boolean => names === null || names.includes(name)
    for (const name of SETTING_NODES.filter(mayHave)) if ((await this.source.node(childPath(path, name))) !== null) return true
    if (mayHave(layouts.ENTRIES_DIRECTORY) && (await this.hasJobDirectory(path))) return true
    return mayHave(layouts.DEAD_LETTER_DIRECTORY) && (await this.hasFailedJob(path))
  }

  /** The counts and settings of a queue. Without `request`, it also lists the oldest running and failed jobs. */
  async queue(path: string, nowMs: number, request?: JobPageRequest): Promise<QueueReading> {
    const hasLists = this.listedMax > 0 && request === undefined
    const state: QueueState = {
      kind: 'queue',
      path,
      ...(await this.counts(path, nowMs)),
      failed: await this.size(deadLettersOf(path)),
      ...(await this.pause(path, nowMs)),
      limits: await this.limits(path),
      runningJobs: hasLists ? await this.runningJobs(path) : [],
      failures: hasLists ? await this.failures(path) : [],
    }
    return { state, page: request === undefined ? null : await this.page(path, nowMs, request) }
  }

  /** Whether the node holds the failed jobs of its parent. It has a queue's layout, and a real queue may have its name. */
  async isDeadLetterDirectory(path: string, names: readonly string[]): Promise<boolean> {
    if (baseName(path) !== layouts.DEAD_LETTER_DIRECTORY || !names.includes(layouts.ENTRIES_DIRECTORY)) return false
    return (
      names.includes(REASONS_DIRECTORY) || (await this.facts(childPath(parentPath(path), layouts.ENTRIES_DIRECTORY))) !== null
    )
  }

  /** The failure of the job at `path`, with the path of its queue. Null if the node is no failed job. */
  async failureAt(path: string): Promise<(JobFailure & { readonly queue: string }) | null> {
    const suffix = `/${layouts.DEAD_LETTER_DIRECTORY}/${layouts.ENTRIES_DIRECTORY}`
    const job = parentPath(path).endsWith(suffix) ? layouts.parseJobName(baseName(path)) : null
    // A real queue may be named `failed`. The names of its jobs show that they have not failed.
    if (job === null || layouts.nameBeforeFailure(job) === null) return null
    const queue = parentPath(path).slice(0, -suffix.length) || '/'
    const failure = await this.failure(queue, job)
    return failure && { ...failure, queue }
  }

  /** Without `nowMs`, a timed pause counts even if it is over. A pause without a duration outlasts it, and so hides it. */
  async pause(queue: string, nowMs?: number): Promise<PauseState> {
    const lasting = await this.source.node(childPath(queue, layouts.PAUSE_NODE))
    const node = lasting ?? (await this.source.node(childPath(queue, layouts.TIMED_PAUSE_NODE)))
    if (node === null || node === 'unreadable') return { ...NO_PAUSE, isPaused: node === null ? false : null }
    const durationMs = layouts.parsePauseDuration(node.text)
    if (lasting === null && layouts.pauseRestMs(durationMs, node.ctimeMs, nowMs ?? node.ctimeMs) === 0) return NO_PAUSE
    return { isPaused: true, pausedAtMs: node.ctimeMs, pausedUntilMs: lasting === null ? node.ctimeMs + durationMs : null }
  }

  /** Null if the limits may not be read. */
  async limits(queue: string): Promise<QueueState['limits']> {
    const node = await this.source.node(childPath(queue, layouts.LIMITS_NODE), DATA_BYTES_MAX)
    if (node === 'unreadable') return null
    if (node === null) return layouts.NO_LIMITS
    return layouts.parseLimits(node.text) ?? { invalidText: node.text.slice(0, INVALID_TEXT_LENGTH_MAX) }
  }

  private async hasJobDirectory(queue: string): Promise<boolean> {
    const path = childPath(queue, layouts.ENTRIES_DIRECTORY)
    const directory = await this.source.node(path)
    if (directory === null) return false
    if (directory === 'unreadable' || directory.childCount === 0) return true
    const hasOnlyPin = directory.childCount === 1 && (await this.source.node(childPath(path, PIN_NAME))) !== null
    return hasOnlyPin || (await this.source.ask(queue, { kind: 'size' })) !== 0
  }

  /** A parent of queues may have one that is named `failed`. The names of its jobs show that they have not failed. */
  private async hasFailedJob(queue: string): Promise<boolean> {
    const jobs = await this.firstJobs(deadLettersOf(queue), 'all', FAILED_SAMPLE_JOBS)
    return jobs?.some((job) => layouts.nameBeforeFailure(job) !== null) ?? false
  }

  private async counts(queue: string, nowMs: number): Promise<Pick<QueueState, JobState | 'total' | 'oldestAgeMs'>> {
    const answer = await this.source.ask(queue, { kind: 'count', nowMs, isRankTime: true })
    if (answer === null) {
      const claims = await this.source.list(childPath(queue, layouts.CLAIMS_DIRECTORY))
      const running = claims && (await this.parsed(claims, layouts.parseJobName)).length
      return { waiting: null, running, delayed: null, total: await this.size(queue), oldestAgeMs: null }
    }
    const { waiting, running, delayed } = answer
    return {
      waiting,
      running,
      delayed,
      total: waiting + running + delayed,
      oldestAgeMs: await this.oldestAgeMs(queue, answer, nowMs),
    }
  }

  private async size(queue: string): Promise<number | null> {
    return (
      (await this.source.ask(queue, { kind: 'size' })) ?? (await this.childCount(childPath(queue, layouts.ENTRIES_DIRECTORY)))
    )
  }

  private async oldestAgeMs(queue: string, counts: JobQueries['count']['answer'], nowMs: number): Promise<number | null> {
    const ages: number[] = []
    for (const job of await this.parsed([...counts.oldest, ...counts.eldest], layouts.parseJobName)) {
      const node = await this.facts(jobPath(queue, job.name))
      if (node !== null) ages.push(nowMs - layouts.firstDueMs(job, node.ctimeMs, true))
    }
    // Clocks differ, so even a job that is due can have a negative age.
    const hasBeenDue = counts.waiting + counts.running > 0 || ages.some((ageMs) => ageMs >= 0)
    return hasBeenDue && ages.length > 0 ? Math.max(0, ...ages) : null
  }

  private async page(queue: string, nowMs: number, { state, after, group }: JobPageRequest): Promise<JobPage | null> {
    if (state === 'failed') return await this.failedPage(queue, after, group)
    // One more job shows whether there is another page.
    const found = await this.firstJobs(queue, state, this.listedMax + 1, after, nowMs, group)
    if (found === null) return null
    const listed = found.slice(0, this.listedMax)
    const heads = await this.headsOf(queue, listed)
    const jobs = await this.inWindows(listed, (job) => this.pagedJob(queue, job, state, nowMs, heads.get(job.group)))
    const next = found.length > listed.length ? (listed.at(-1)?.name ?? null) : null
    return { state, jobs: jobs.filter((job) => job !== null), next }
  }

  /** With a group, a page that is not the last can be short or empty. */
  private async failedPage(queue: string, after: layouts.JobName | null, group: string | undefined): Promise<JobPage | null> {
    const searchedMax = group === undefined ? this.listedMax : FAILED_SEARCHED_MAX
    const found = await this.firstJobs(deadLettersOf(queue), 'all', searchedMax + 1, after)
    if (found === null) return null
    const searched = found.slice(0, searchedMax)
    const matches = await this.parsed(searched, (job) => (group === undefined || layouts.groupOf(job) === group ? job : null))
    const listed = matches.slice(0, this.listedMax)
    const jobs = await this.inWindows(listed, (job) => this.pagedFailure(queue, job))
    const last = matches.length > listed.length ? listed.at(-1) : searched.at(-1)
    const next = last === found.at(-1) ? null : (last?.name ?? null)
    return { state: 'failed', jobs: jobs.filter((job) => job !== null), next }
  }

  /** The first job of each group of these jobs, by the `groupPrefix`. */
  private async headsOf(queue: string, jobs: readonly layouts.JobName[]): Promise<Map<string | null, layouts.JobName>> {
    const texts = [...new Set(jobs.flatMap(({ group }) => group ?? []))]
    const found = texts.length === 0 ? null : await this.source.ask(queue, { kind: 'find', by: 'head', texts })
    const heads = await this.parsed(found?.flat() ?? [], layouts.parseJobName)
    return new Map(heads.map((head) => [head.group, head]))
  }

  /** Null if the job is gone, or no longer runs although running jobs are wanted. */
  private async pagedJob(
    queue: string,
    job: layouts.JobName,
    wanted: JobState | 'all',
    nowMs: number,
    head: layouts.JobName | undefined,
  ): Promise<PagedJob | null> {
    const claimed = wanted === 'running' || wanted === 'all' ? await this.claimedJob(queue, job) : null
    if (wanted === 'running' && claimed === null) return null
    const described = claimed ?? unclaimedJob(queue, job)
    const node = await this.source.node(described.path)
    if (node === null) return null
    const queuedAtMs = node === 'unreadable' ? null : node.ctimeMs
    const firstDueMs = queuedAtMs === null ? null : layouts.firstDueMs(job, queuedAtMs, true)
    const dueMs = layouts.dueMs(job, true)
    const freeState = dueMs > nowMs ? 'delayed' : 'waiting'
    const isHeldBack = claimed === null && head !== undefined && head.lastingId !== job.lastingId
    // Hide the error of an unreadable job, because it may quote the job's data.
    const mayShowError = job.attempts > 0 && node !== 'unreadable'
    const error = mayShowError ? await this.facts(reasonPath(queue, job.firstName), DATA_BYTES_MAX) : null
    return {
      ...described,
      state: claimed === null ? freeState : 'running',
      queuedAtMs,
      firstDueMs,
      dueMs,
      ...(isHeldBack && { heldBackBy: { id: jobIdOf(head.name), path: jobPath(queue, head.name) } }),
      ...(error !== null && { lastError: error.text }),
    }
  }

  /** Null if the job is gone. */
  private async pagedFailure(queue: string, job: layouts.JobName): Promise<PagedJob | null> {
    const failure = await this.failure(queue, job)
    if (failure === null) return null
    const described = unclaimedJob(deadLettersOf(queue), job)
    return { ...described, state: 'failed', queuedAtMs: null, firstDueMs: null, dueMs: layouts.dueMs(job, true), failure }
  }

  /** Null if the job has no claim. */
  private async claimedJob(queue: string, jobName: layouts.JobName): Promise<RunningJob | null> {
    const job = unclaimedJob(queue, jobName)
    const path = childPath(queue, `${layouts.CLAIMS_DIRECTORY}/${jobName.name}`)
    const claim = await this.source.node(path, CLAIM_MARK_LENGTH + NAME_LENGTH_MAX)
    if (claim === null || claim === 'unreadable') return claim && job
    const { mark, workerName } = layouts.parseClaimText(claim.text)
    // The text of a very large claim is only its size.
    const isNamed = workerName !== '' && mark.length + 1 === CLAIM_MARK_LENGTH
    return { ...job, session: claim.session, startedAtMs: claim.ctimeMs, ...(isNamed && { workerName }) }
  }

  /** The jobs of a queue that have been running longest. */
  async runningJobs(queue: string): Promise<RunningJob[]> {
    const running = (await this.firstJobs(queue, 'running', CLAIMS_READ_MAX)) ?? []
    const jobs = await this.inWindows(running, (job) => this.claimedJob(queue, job))
    const startOf = (job: RunningJob): number => job.startedAtMs ?? Number.MAX_SAFE_INTEGER
    const byAge = jobs.filter((job) => job !== null).sort((left, right) => startOf(left) - startOf(right))
    return byAge.slice(0, this.listedMax)
  }

  private async failures(queue: string): Promise<JobFailure[]> {
    const jobs = (await this.firstJobs(deadLettersOf(queue), 'all', this.listedMax)) ?? []
    const failures = await this.inWindows(jobs, (job) => this.failure(queue, job))
    return failures.filter((failure) => failure !== null)
  }

  /** Null if the job is gone. */
  private async failure(queue: string, job: layouts.JobName): Promise<JobFailure | null> {
    const id = jobIdOf(job.name)
    const path = jobPath(deadLettersOf(queue), job.name)
    const node = await this.source.node(path)
    if (node === null) return null
    // Hide the failure reason of an unreadable job, because the reason may quote the job's data.
    if (node === 'unreadable') return { id, path, failedAtMs: null, reason: null, ...groupFieldOf(job) }
    const name = layouts.nameBeforeFailure(job)
    const reason = name === null ? null : await this.facts(reasonPath(queue, name), DATA_BYTES_MAX)
    return { id, path, failedAtMs: (reason ?? node).ctimeMs, reason: reason?.text ?? null, ...groupFieldOf(job) }
  }

  /** The first `count` jobs in a state. Only waiting and delayed jobs depend on `nowMs`. Null if the source has no answer. */
  private async firstJobs(
    queue: string,
    state: JobState | 'all',
    count: number,
    after: layouts.JobName | null = null,
    nowMs = 0,
    group?: string,
  ): Promise<layouts.JobName[] | null> {
    const prefix = group === undefined ? undefined : layouts.groupPrefix(group)
    const query = { kind: 'page', state, nowMs, isRankTime: true, zxid: null, group: prefix } as const
    let names: string[] = []
    let cursor = after?.name ?? null
    for (;;) {
      // A page can be short, because one query visits only so many jobs.
      const page = await this.source.ask(queue, { ...query, after: cursor, count: count - names.length })
      if (page === null) return null
      names = names.concat(page.names)
      if (page.next === null || names.length >= count) return await this.parsed(names.slice(0, count), layouts.parseJobName)
      cursor = page.next
      await this.source.pause()
    }
  }
}

export const jobIdOf: typeof layouts.jobIdOf = layouts.jobIdOf

function deadLettersOf(queue: string): string {
  return childPath(queue, layouts.DEAD_LETTER_DIRECTORY)
}

function jobPath(queue: string, name: string): string {
  return childPath(queue, `${layouts.ENTRIES_DIRECTORY}/${name}`)
}

/** The node with a job's last error, which becomes its reason when it finally fails. */
function reasonPath(queue: string, firstName: string): string {
  return `${deadLettersOf(queue)}/${REASONS_DIRECTORY}/${firstName}`
}

function unclaimedJob(queue: string, job: layouts.JobName): RunningJob {
  return { id: jobIdOf(job.name), path: jobPath(queue, job.name), session: null, startedAtMs: null, ...groupFieldOf(job) }
}

function groupFieldOf(job: layouts.JobName): Pick<RunningJob, 'group'> {
  const group = layouts.groupOf(job)
  return group === null ? {} : { group }
}
