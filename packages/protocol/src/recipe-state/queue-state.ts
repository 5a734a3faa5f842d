// Tells from its nodes which jobs a queue has, and whether it is paused or limited.

import * as layouts from '../layouts/index.ts'
import { baseName, childPath, PIN_NAME, parentPath } from '../paths.ts'
import { DATA_BYTES_MAX, NAME_LENGTH_MAX, RecipeReader, SLICE_NAMES } from './recipe-reader.ts'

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
  readonly state: 'waiting' | 'delayed' | 'running' | 'failed'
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
  /** When the job was put, or put back by a retry. Null if the job has failed or may not be read. */
  readonly queuedAtMs: number | null
  /** Null like `queuedAtMs`. */
  readonly firstDueMs: number | null
  readonly dueMs: number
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
}

export interface JobFailure {
  readonly id: string
  readonly path: string
  /** Null if the job may not be read. */
  readonly failedAtMs: number | null
  /** Why the job failed. Null if no reason was stored, or it is unreadable. */
  readonly reason: string | null
}

/** The maximum number of job claims to read when looking for the oldest. Each needs a read, because only its Stat shows its age. */
const CLAIMS_READ_MAX = 5000
/** The length of the UUID and the space that precede the worker's name in a claim. */
const CLAIM_MARK_LENGTH = 37
const INVALID_TEXT_LENGTH_MAX = 200
const PAUSE_NODES: readonly string[] = [layouts.PAUSE_NODE, layouts.TIMED_PAUSE_NODE]
const QUEUE_PARTS = new Set([
  layouts.ENTRIES_DIRECTORY,
  layouts.CLAIMS_DIRECTORY,
  layouts.WAITING_DIRECTORY,
  layouts.RECEIPTS_DIRECTORY,
  layouts.DEAD_LETTER_DIRECTORY,
  ...PAUSE_NODES,
  layouts.LIMITS_NODE,
  layouts.ADMISSIONS_NODE,
  PIN_NAME,
])
const REASONS_DIRECTORY = 'reasons'

/** Whether a queue has children of this name. */
export function isQueuePartName(name: string): boolean {
  return QUEUE_PARTS.has(name)
}

export class QueueStateReader extends RecipeReader {
  /** Reads a queue's state; null for other nodes. Like `tskeeper queue`, it treats a priority as a due time in the distant past. */
  async queue(path: string, names: readonly string[], nowMs: number, request?: JobPageRequest): Promise<QueueReading | null> {
    const { ENTRIES_DIRECTORY, CLAIMS_DIRECTORY, DEAD_LETTER_DIRECTORY, LIMITS_NODE } = layouts
    if (
      ![ENTRIES_DIRECTORY, CLAIMS_DIRECTORY, DEAD_LETTER_DIRECTORY, ...PAUSE_NODES, LIMITS_NODE].some((name) =>
        names.includes(name),
      )
    )
      return null
    // List the claims first, so that a large backlog cannot exhaust the source's listing limit before them.
    const claims = await this.jobsIn(path, CLAIMS_DIRECTORY)
    const entries = await this.jobsIn(path, ENTRIES_DIRECTORY)
    const failed = await this.jobsIn(path, `${DEAD_LETTER_DIRECTORY}/${ENTRIES_DIRECTORY}`)
    const sampleOf = (directory: string): layouts.JobName[] =>
      [layouts.parseJobName(this.source.anyChild?.(childPath(path, directory)) ?? '')].filter((job) => job !== null)
    // A parent of queues may have one that is named `failed`. The names of its jobs show that they have not failed.
    const hasFailures = (failed ?? sampleOf(`${DEAD_LETTER_DIRECTORY}/${ENTRIES_DIRECTORY}`)).some(
      (job) => layouts.nameBeforeFailure(job) !== null,
    )
    const hasJobs = hasFailures || (claims?.length ?? 0) > 0 || (entries ?? sampleOf(ENTRIES_DIRECTORY)).length > 0
    const isSetUp =
      names.includes(ENTRIES_DIRECTORY) && [CLAIMS_DIRECTORY, layouts.RECEIPTS_DIRECTORY].some((name) => names.includes(name))
    if (!hasJobs && !isSetUp && !(await this.hasOnlySettings(path, names))) return null
    const claimed = new Set(claims?.map(({ name }) => name))
    const open = claims && entries && (await this.parsed(entries, (entry) => (claimed.has(entry.name) ? null : entry)))
    const waiting = open?.filter((entry) => layouts.dueMs(entry, true) <= nowMs).length ?? null
    const hasLists = this.listedMax > 0 && request === undefined
    const state: QueueState = {
      kind: 'queue',
      path,
      waiting,
      running: open === null || entries === null ? (claims?.length ?? null) : entries.length - open.length,
      delayed: open === null || waiting === null ? null : open.length - waiting,
      failed: failed?.length ?? (await this.childCount(childPath(path, `${DEAD_LETTER_DIRECTORY}/${ENTRIES_DIRECTORY}`))),
      total: entries?.length ?? (await this.childCount(childPath(path, ENTRIES_DIRECTORY))),
      oldestAgeMs: await this.oldestAgeMs(path, entries ?? [], nowMs),
      ...(PAUSE_NODES.some((name) => names.includes(name)) ? await this.pause(path, nowMs) : NO_PAUSE),
      limits: names.includes(LIMITS_NODE) ? await this.limits(path) : layouts.NO_LIMITS,
      runningJobs: hasLists ? await this.runningJobs(path, claims ?? []) : [],
      failures: hasLists ? await this.failures(path, failed ?? []) : [],
    }
    const jobsByState = { waiting: open, delayed: open, running: claims, failed }
    return { state, page: request ? await this.page(path, jobsByState[request.state], nowMs, request) : null }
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
    const entry = parentPath(path).endsWith(suffix) ? layouts.parseJobName(baseName(path)) : null
    // A real queue may be named `failed`. The names of its jobs show that they have not failed.
    if (entry === null || layouts.nameBeforeFailure(entry) === null) return null
    const queue = parentPath(path).slice(0, -suffix.length) || '/'
    const failure = await this.failure(queue, entry)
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

  /** Reads two jobs at most: the oldest by the time in its id, and the first due one whose id tells nothing, as after `runNow`. */
  private async oldestAgeMs(queue: string, entries: readonly layouts.JobName[], nowMs: number): Promise<number | null> {
    let timed: layouts.JobName | undefined
    let other: layouts.JobName | undefined
    for (const entry of entries) {
      if (entry.idTimeMs > 0 && entry.idTimeMs <= nowMs) timed = timed && timed.idTimeMs <= entry.idTimeMs ? timed : entry
      else if (layouts.dueMs(entry, true) <= nowMs) other = other && other.sequence <= entry.sequence ? other : entry
    }
    const ages: number[] = []
    for (const entry of [timed, other].filter((each) => each !== undefined)) {
      const node = await this.facts(childPath(queue, `${layouts.ENTRIES_DIRECTORY}/${entry.name}`))
      if (node !== null) ages.push(nowMs - layouts.firstDueMs(entry, node.ctimeMs, true))
    }
    return ages.length === 0 ? null : Math.max(0, ...ages)
  }

  /** Whether the node is a paused or limited queue without jobs, whose directories the servers may have deleted. */
  private async hasOnlySettings(path: string, names: readonly string[]): Promise<boolean> {
    if (!names.every(isQueuePartName)) return false
    if (names.includes(layouts.LIMITS_NODE) || names.includes(layouts.TIMED_PAUSE_NODE)) return true
    if (!names.includes(layouts.PAUSE_NODE)) return false
    const node = await this.facts(childPath(path, layouts.PAUSE_NODE))
    return node?.text === '' && node.childCount === 0 && node.session === null
  }

  /** `entries` are the jobs in the requested state. Waiting and delayed jobs come together. */
  private async page(
    queue: string,
    entries: readonly layouts.JobName[] | null,
    nowMs: number,
    { state, after }: JobPageRequest,
  ): Promise<JobPage | null> {
    if (entries === null) return null
    const dueMs = (entry: layouts.JobName): number => layouts.dueMs(entry, true)
    const compare = (left: layouts.JobName, right: layouts.JobName): number =>
      (state === 'delayed' ? dueMs(left) - dueMs(right) : 0) || layouts.compareJobs(left, right)
    const isListed = (entry: layouts.JobName): boolean =>
      (state === 'running' || state === 'failed' || dueMs(entry) > nowMs === (state === 'delayed')) &&
      (after === null || compare(after, entry) < 0)
    const rest = await this.parsed(entries, (entry) => (isListed(entry) ? entry : null))
    const first = await this.firstJobs(rest, this.listedMax, compare)
    const jobs = await this.inWindows(first, async (entry): Promise<PagedJob[]> => {
      if (state === 'failed') {
        const failure = await this.failure(queue, entry)
        if (failure === null) return []
        return [
          {
            ...unclaimedJob(queue, entry.name),
            path: failure.path,
            queuedAtMs: null,
            firstDueMs: null,
            dueMs: dueMs(entry),
            failure,
          },
        ]
      }
      const job = state === 'running' ? await this.claimedJob(queue, entry.name) : unclaimedJob(queue, entry.name)
      const node = job && (await this.source.node(job.path))
      if (job === null || node === null) return []
      const queuedAtMs = node === 'unreadable' ? null : node.ctimeMs
      const firstDueMs = queuedAtMs === null ? null : layouts.firstDueMs(entry, queuedAtMs, true)
      return [{ ...job, queuedAtMs, firstDueMs, dueMs: dueMs(entry) }]
    })
    return { state, jobs: jobs.flat(), next: rest.length > first.length ? (first.at(-1)?.name ?? null) : null }
  }

  /** Null if the job has no claim. */
  private async claimedJob(queue: string, name: string): Promise<RunningJob | null> {
    const job = unclaimedJob(queue, name)
    const path = childPath(queue, `${layouts.CLAIMS_DIRECTORY}/${name}`)
    const claim = await this.source.node(path, CLAIM_MARK_LENGTH + NAME_LENGTH_MAX)
    if (claim === null || claim === 'unreadable') return claim && job
    const { mark, workerName } = layouts.parseClaimText(claim.text)
    // The text of a very large claim is only its size.
    const isNamed = workerName !== '' && mark.length + 1 === CLAIM_MARK_LENGTH
    return { ...job, session: claim.session, startedAtMs: claim.ctimeMs, ...(isNamed && { workerName }) }
  }

  /** The jobs of a queue that have been running longest. */
  async runningJobs(queue: string, known?: readonly layouts.JobName[]): Promise<RunningJob[]> {
    const claims = await this.firstJobs(known ?? (await this.jobsIn(queue, layouts.CLAIMS_DIRECTORY)) ?? [], CLAIMS_READ_MAX)
    const jobs = await this.inWindows(claims, async ({ name }) => (await this.claimedJob(queue, name)) ?? [])
    const startOf = (job: RunningJob): number => job.startedAtMs ?? Number.MAX_SAFE_INTEGER
    const byAge = jobs.flat().sort((left, right) => startOf(left) - startOf(right))
    // Skip claims whose entry an operator has deleted, as the counts do.
    const ifPresent = async (job: RunningJob) => ((await this.source.node(job.path)) === null ? [] : job)
    return (await this.inWindows(byAge.slice(0, this.listedMax), ifPresent)).flat()
  }

  private async failures(queue: string, entries: readonly layouts.JobName[]): Promise<JobFailure[]> {
    const first = await this.firstJobs(entries, this.listedMax)
    return (await this.inWindows(first, async (entry) => (await this.failure(queue, entry)) ?? [])).flat()
  }

  /** Null if the job is gone. */
  private async failure(queue: string, entry: layouts.JobName): Promise<JobFailure | null> {
    const failed = childPath(queue, layouts.DEAD_LETTER_DIRECTORY)
    const job = { id: jobIdOf(entry.name), path: `${failed}/${layouts.ENTRIES_DIRECTORY}/${entry.name}` }
    const node = await this.source.node(job.path)
    // Hide the failure reason of an unreadable job, because the reason may quote the job's data.
    if (node === null || node === 'unreadable') return node && { ...job, failedAtMs: null, reason: null }
    const name = layouts.nameBeforeFailure(entry)
    const reason = name === null ? null : await this.facts(`${failed}/${REASONS_DIRECTORY}/${name}`, DATA_BYTES_MAX)
    return { ...job, failedAtMs: (reason ?? node).ctimeMs, reason: reason?.text ?? null }
  }

  private async jobsIn(queue: string, directory: string): Promise<layouts.JobName[] | null> {
    const listed = await this.source.list(childPath(queue, directory))
    return listed && this.parsed(listed, layouts.parseJobName)
  }

  /** Returns the first `count` jobs in queue order. Sorts in slices, because one sort of all jobs would stall the server. */
  private async firstJobs(
    jobs: readonly layouts.JobName[],
    count: number,
    compare = layouts.compareJobs,
  ): Promise<layouts.JobName[]> {
    let first: layouts.JobName[] = []
    for (let start = 0; start < jobs.length; start += SLICE_NAMES) {
      if (start > 0) await this.source.pause()
      first = [...first, ...jobs.slice(start, start + SLICE_NAMES)].sort(compare).slice(0, count)
    }
    return first
  }
}

export const jobIdOf: typeof layouts.jobIdOf = layouts.jobIdOf

function unclaimedJob(queue: string, name: string): RunningJob {
  return { id: jobIdOf(name), path: childPath(queue, `${layouts.ENTRIES_DIRECTORY}/${name}`), session: null, startedAtMs: null }
}
