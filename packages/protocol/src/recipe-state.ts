// Tells from its nodes what a recipe is doing: who holds a lock, who waits, and which jobs a queue has. The caller supplies the
// reads, so the command uses a session and the console the server's own tree. The reads are not atomic.

import * as layouts from './layouts/index.ts'
import { childPath, PIN_NAME, parentPath } from './paths.ts'

export interface RecipeNodeSource {
  /** The names of the children; none if the node is missing. Null if they may not be listed, or are too many. */
  list(path: string): Promise<readonly string[] | null>
  /** Reads a node, or returns null if it is missing. `textLengthMax` is passed on to `displayTextOfNodeData`. */
  node(path: string, textLengthMax?: number): Promise<RecipeNodeInfo | 'unreadable' | null>
  /** The name of any one child, which tells what a directory holds that is too large to list. */
  anyChild?(path: string): string | null
  /** Yields to the event loop, so that other work can run. */
  pause(): Promise<void>
}

export interface RecipeNodeInfo {
  readonly czxid: bigint
  readonly pzxid: bigint
  readonly ctimeMs: number
  /** The owner of an ephemeral node, in hex. */
  readonly session: string | null
  readonly childCount: number
  /** The start of the data, for display. */
  readonly text: string
}

/** The node of a lock's holder or waiter. If it is unreadable, only `path` and `side` (read or write) are known. */
export interface Contender {
  readonly path: string
  /** Null unless the node's name tells the side of a read/write lock. */
  readonly side: 'read' | 'write' | null
  readonly isReadable: boolean
  /** The start of the node's data. */
  readonly name: string
  readonly session: string | null
  /** The time of the request, not of the grant. Null for a semaphore's permit, whose node is created after the wait. */
  readonly askedAtMs: number | null
}

export interface LineState {
  readonly kind: 'lock' | 'election' | 'semaphore' | 'shard'
  readonly path: string
  /** A count is null if its directory could not be listed. */
  readonly holderCount: number | null
  readonly waitingCount: number | null
  /**
   * The first holders and waiters, in the order of the wait queue. Both are empty if the wait queue moved faster than its nodes could
   * be read.
   */
  readonly holders: readonly Contender[]
  readonly waiters: readonly Contender[]
  /** Only for the lock of a `ScheduledJob`, whose waiters are standbys. `nextMs` is its next period, or null if there is none. */
  readonly schedule?: { readonly nextMs: number | null }
}

export interface PartitionerState {
  readonly kind: 'partitioner'
  readonly path: string
  readonly memberCount: number | null
  readonly shardCount: number
  /** The first shards by name, each with its holder. */
  readonly shards: readonly LineState[]
}

export interface PauseState {
  /** Null if the pause may not be read. */
  readonly isPaused: boolean | null
  readonly pausedAtMs: number | null
  /** Null unless the pause ends by itself. */
  readonly pausedUntilMs: number | null
}

export const NO_PAUSE: PauseState = { isPaused: false, pausedAtMs: null, pausedUntilMs: null }

export interface QueueState extends PauseState {
  readonly kind: 'queue'
  readonly path: string
  /** Null if the limits may not be read. */
  readonly limits: layouts.QueueLimits | null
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
  readonly after: layouts.EntryName | null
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

export type RecipeState = LineState | PartitionerState | QueueState

const NAME_LENGTH_MAX = 200
/** The maximum number of job claims to read when looking for the oldest. Each needs a read, because only its Stat shows its age. */
const CLAIMS_READ_MAX = 5000
/** The largest node data that is read as a display name. Without a limit, 10,000 waiters could have a megabyte each. */
const DATA_BYTES_MAX = 4096
/** The maximum number of concurrent reads. */
const CONCURRENT_READS_MAX = 64
/** The maximum number of attempts to read a wait queue whose nodes keep being deleted during the reads. */
const ROUNDS_MAX = 4
/** Names that are parsed between two pauses: about a millisecond of work. */
const SLICE_NAMES = 1000
/** The UUID with which all libraries begin the name of a node in a wait queue. */
const UNIQUE_PREFIX = /^(?:_c_[\da-f-]{32,37}|[\da-f]{32})/
const LEAF_KINDS = [...layouts.WAIT_QUEUE_MARKERS, layouts.LEASE_MARKER]
/** Matches `block-` and `clock-` names, which only look like lock nodes. ClickHouse's `block-0000000001` is even ephemeral. */
const NO_LOCK = /(?<![a-z\d])[bc]lock-+\d+$/i
const KAZOO_LEASE = /^[\da-f]{32}$/
/** Curator's default data: the IP address of the client. */
const CURATOR_DATA = /^(?:\d+(?:\.\d+){3}|[\da-f]+(?::[\da-f]+){7}(?:%.*)?)$/
/** The length of the UUID and the space that precede the worker's name in a claim. */
const CLAIM_MARK_LENGTH = 37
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
const PARTITIONERS = [layouts.PARTITIONER_NAMES, layouts.KAZOO_PARTITIONER_NAMES]

/** Extracts the display `text` from a node's data. `read` returns the data, and `decode` is a lenient UTF-8 decoder. */
export async function displayTextOfNodeData(
  length: number,
  read: () => Promise<Uint8Array | null> | Uint8Array | null,
  decode: (bytes: Uint8Array) => string,
  lengthMax: number = NAME_LENGTH_MAX,
): Promise<string> {
  if (length > DATA_BYTES_MAX) return `(${length} bytes)`
  const data = length === 0 ? null : await read()
  const text = data === null ? '' : decode(data)
  return text.length > lengthMax ? `${text.slice(0, lengthMax).replace(/\p{Cs}$/u, '')}…` : text
}

/** Whether a child belongs to a wait queue, a semaphore or a queue by its name, so that a search need not look below it. */
export function isRecipeLeafName(name: string): boolean {
  const entry = layouts.parseEntryName(name)
  return (
    UNIQUE_PREFIX.test(entry?.firstName ?? name) && (entry !== null || layouts.parseSequentialName(name, LEAF_KINDS) !== null)
  )
}

/** Whether a queue has children of this name. */
export function isQueuePartName(name: string): boolean {
  return QUEUE_PARTS.has(name)
}

export class RecipeStateReader {
  private readonly source: RecipeNodeSource
  private readonly listedMax: number

  /** `listedMax` is the maximum length of each list in a result: holders, waiters, and the jobs of each state. */
  constructor(source: RecipeNodeSource, listedMax: number) {
    this.source = source
    this.listedMax = listedMax
  }

  /**
   * Reads the state of the lock, election, semaphore or shard at `path`, whose children are `names`. For a directory of a semaphore,
   * returns the state and path of the whole semaphore. Null for the consumers' wait queue of a job queue, and if no client holds or waits.
   */
  async line(path: string, names: readonly string[]): Promise<LineState | null> {
    const semaphore = await this.semaphoreAt(path, names)
    if (semaphore !== null) return semaphore
    const waitQueue = await this.sorted(path, names, layouts.WAIT_QUEUE_MARKERS)
    if (waitQueue.every(({ name }) => NO_LOCK.test(name)) || (await this.isQueueLine(path))) return null
    const isElection = waitQueue.every(({ kind }) => kind === layouts.LATCH_MARKER)
    const kind = (await this.isShard(path)) ? 'shard' : isElection ? 'election' : 'lock'
    const state = await this.lock(kind, path, waitQueue, this.listedMax)
    // Require a UUID prefix or an ephemeral holder. Other sequential nodes only look like a wait queue.
    const isMeant = waitQueue.some(({ name }) => UNIQUE_PREFIX.test(name)) || state.holders[0]?.session != null
    return isMeant && state.holderCount !== 0 ? { ...state, ...(await this.scheduleOf(path)) } : null
  }

  /** Reads a partitioner's state. Null unless the node is a partitioner with at least one held shard. */
  async partitioner(path: string, names: readonly string[], shardsMax: number): Promise<PartitionerState | null> {
    const layout = PARTITIONERS.find(({ members, shards }) => names.includes(members) && names.includes(shards))
    if (layout === undefined) return null
    const directory = childPath(path, layout.shards)
    const all = (await this.source.list(directory)) ?? []
    const shards = await this.inWindows(all.toSorted().slice(0, shardsMax), async (name): Promise<LineState> => {
      const path = childPath(directory, name)
      const nodes = await this.source.list(path)
      if (nodes === null) return { kind: 'shard', path, holderCount: null, waitingCount: null, holders: [], waiters: [] }
      return this.lock('shard', path, await this.sorted(path, nodes, layouts.WAIT_QUEUE_MARKERS), 1)
    })
    if (!shards.some(({ holders }) => holders.length > 0)) return null
    const memberCount = await this.childCount(childPath(path, layout.members))
    return { kind: 'partitioner', path, memberCount, shardCount: all.length, shards }
  }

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
    const [entries, failed] = [
      await this.jobsIn(path, ENTRIES_DIRECTORY),
      await this.jobsIn(path, `${DEAD_LETTER_DIRECTORY}/${ENTRIES_DIRECTORY}`),
    ]
    const sampleOf = (directory: string): layouts.EntryName[] =>
      [layouts.parseEntryName(this.source.anyChild?.(childPath(path, directory)) ?? '')].filter((job) => job !== null)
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
    if (nameOf(path) !== layouts.DEAD_LETTER_DIRECTORY || !names.includes(layouts.ENTRIES_DIRECTORY)) return false
    return (
      names.includes(REASONS_DIRECTORY) || (await this.facts(childPath(parentPath(path), layouts.ENTRIES_DIRECTORY))) !== null
    )
  }

  /** The failure of the job at `path`, with the path of its queue. Null if the node is no failed job. */
  async failureAt(path: string): Promise<(JobFailure & { readonly queue: string }) | null> {
    const suffix = `/${layouts.DEAD_LETTER_DIRECTORY}/${layouts.ENTRIES_DIRECTORY}`
    const entry = parentPath(path).endsWith(suffix) ? layouts.parseEntryName(nameOf(path)) : null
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

  /** The limits that consumers obey, so none if the node is invalid. Null if it may not be read. */
  async limits(queue: string): Promise<layouts.QueueLimits | null> {
    const node = await this.source.node(childPath(queue, layouts.LIMITS_NODE), DATA_BYTES_MAX)
    return node === 'unreadable' ? null : (layouts.parseLimits(node?.text ?? '') ?? layouts.NO_LIMITS)
  }

  /** Reads two jobs at most: the oldest by the time in its id, and the first due one whose id tells nothing, as after `runNow`. */
  private async oldestAgeMs(queue: string, entries: readonly layouts.EntryName[], nowMs: number): Promise<number | null> {
    let [timed, other]: (layouts.EntryName | undefined)[] = []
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
    entries: readonly layouts.EntryName[] | null,
    nowMs: number,
    { state, after }: JobPageRequest,
  ): Promise<JobPage | null> {
    if (entries === null) return null
    const dueMs = (entry: layouts.EntryName): number => layouts.dueMs(entry, true)
    const compare = (left: layouts.EntryName, right: layouts.EntryName): number =>
      (state === 'delayed' ? dueMs(left) - dueMs(right) : 0) || layouts.compareEntries(left, right)
    const isListed = (entry: layouts.EntryName): boolean =>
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
  async runningJobs(queue: string, known?: readonly layouts.EntryName[]): Promise<RunningJob[]> {
    const claims = await this.firstJobs(known ?? (await this.jobsIn(queue, layouts.CLAIMS_DIRECTORY)) ?? [], CLAIMS_READ_MAX)
    const jobs = await this.inWindows(claims, async ({ name }) => (await this.claimedJob(queue, name)) ?? [])
    const startOf = (job: RunningJob): number => job.startedAtMs ?? Number.MAX_SAFE_INTEGER
    const byAge = jobs.flat().sort((left, right) => startOf(left) - startOf(right))
    // Skip claims whose entry an operator has deleted, as the counts do.
    const ifPresent = async (job: RunningJob) => ((await this.source.node(job.path)) === null ? [] : job)
    return (await this.inWindows(byAge.slice(0, this.listedMax), ifPresent)).flat()
  }

  private async failures(queue: string, entries: readonly layouts.EntryName[]): Promise<JobFailure[]> {
    const first = await this.firstJobs(entries, this.listedMax)
    return (await this.inWindows(first, async (entry) => (await this.failure(queue, entry)) ?? [])).flat()
  }

  /** Null if the job is gone. */
  private async failure(queue: string, entry: layouts.EntryName): Promise<JobFailure | null> {
    const failed = childPath(queue, layouts.DEAD_LETTER_DIRECTORY)
    const job = { id: jobIdOf(entry.name), path: `${failed}/${layouts.ENTRIES_DIRECTORY}/${entry.name}` }
    const node = await this.source.node(job.path)
    // Hide the failure reason of an unreadable job, because the reason may quote the job's data.
    if (node === null || node === 'unreadable') return node && { ...job, failedAtMs: null, reason: null }
    const name = layouts.nameBeforeFailure(entry)
    const reason = name === null ? null : await this.facts(`${failed}/${REASONS_DIRECTORY}/${name}`, DATA_BYTES_MAX)
    return { ...job, failedAtMs: (reason ?? node).ctimeMs, reason: reason?.text ?? null }
  }

  private async jobsIn(queue: string, directory: string): Promise<layouts.EntryName[] | null> {
    const listed = await this.source.list(childPath(queue, directory))
    return listed && this.parsed(listed, layouts.parseEntryName)
  }

  /** Returns the first `count` jobs in queue order. Sorts in slices, because one sort of all jobs would stall the server. */
  private async firstJobs(
    jobs: readonly layouts.EntryName[],
    count: number,
    compare = layouts.compareEntries,
  ): Promise<layouts.EntryName[]> {
    let first: layouts.EntryName[] = []
    for (let start = 0; start < jobs.length; start += SLICE_NAMES) {
      if (start > 0) await this.source.pause()
      first = [...first, ...jobs.slice(start, start + SLICE_NAMES)].sort(compare).slice(0, count)
    }
    return first
  }

  private async scheduleOf(lock: string): Promise<Pick<LineState, 'schedule'>> {
    const record = nameOf(lock) === 'lock' ? await this.facts(childPath(parentPath(lock), layouts.SCHEDULE_RECORD_NODE)) : null
    const parsed = layouts.recogniseScheduleRecord(record?.text ?? '')
    return parsed === null ? {} : { schedule: { nextMs: parsed.nextMs } }
  }

  private async semaphoreAt(path: string, names: readonly string[]): Promise<LineState | null> {
    const name = nameOf(path)
    if (name === layouts.LEASES_DIRECTORY || name === layouts.REQUESTS_DIRECTORY) {
      const whole = await this.semaphore(parentPath(path), false)
      if (whole !== null) return whole
    }
    if (name.endsWith(layouts.KAZOO_REQUESTS_SUFFIX) && name !== layouts.KAZOO_REQUESTS_SUFFIX)
      return this.semaphore(path.slice(0, -layouts.KAZOO_REQUESTS_SUFFIX.length), true)
    if (names.includes(layouts.LEASES_DIRECTORY)) {
      const state = await this.semaphore(path, false)
      // If the path also has lock nodes, report the lock instead. The semaphore is independent, and is still reported for its
      // subdirectories.
      if (state !== null && !names.some((each) => layouts.parseSequentialName(each, layouts.WAIT_QUEUE_MARKERS) !== null))
        return state
    }
    const permits = await this.parsed(names, (each) => (isOurLease(each) || KAZOO_LEASE.test(each) ? each : null))
    return permits.length > 0 ? this.semaphore(path, true, permits) : null
  }

  private async semaphore(path: string, isKazoo: boolean, known?: readonly string[]): Promise<LineState | null> {
    const paths = layouts.semaphorePaths(path, isKazoo)
    // A semaphore in kazoo's layout may itself be called `leases`.
    if (!isKazoo && (await this.source.node(paths.leases + layouts.KAZOO_REQUESTS_SUFFIX)) !== null) return null
    const names = known ?? (await this.source.list(paths.leases))
    // kazoo names both permits and other recipes' nodes with bare UUIDs. They are permits only if a sibling wait queue exists.
    const hasKazooLine = isKazoo && path !== '/' && (await this.source.node(paths.requests)) !== null
    const permits = await this.sorted(paths.leases, (names ?? []).filter(isOurLease), [layouts.LEASE_MARKER])
    if (hasKazooLine) for (const name of names ?? []) if (KAZOO_LEASE.test(name)) permits.push({ name, kind: '', sequence: 0 })
    if (names === null ? !hasKazooLine && (await this.source.node(paths.requests)) === null : permits.length === 0) return null
    const requests = await this.source.list(paths.requests)
    const waitQueue = await this.sorted(paths.requests, requests ?? [], layouts.WAIT_QUEUE_MARKERS)
    if (names === null && waitQueue.length === 0) return null
    const waiting = await this.read(paths.requests, waitQueue, () => 0, this.listedMax)
    // The newest permit can be pending only if there is another permit.
    const isPending = permits.length > 1 && (await this.isPending(paths, permits.at(-1), waiting.waiters[0]))
    const held = await this.read(paths.leases, isPending ? permits.slice(0, -1) : permits, (all) => all.length, this.listedMax)
    return {
      kind: 'semaphore',
      path,
      holderCount: names === null ? null : held.holderCount,
      waitingCount: requests === null ? null : waiting.waitingCount,
      holders: held.holders.map((holder) => ({ ...holder, askedAtMs: null })),
      waiters: waiting.waiters,
    }
  }

  /**
   * Whether the newest permit node is not granted yet. In Curator, the first waiter creates its permit node before a permit is free. Our
   * waiters create none, so a permit that is newer than our first waiter and has its session belongs to an earlier request. In that case the
   * earlier request has since left the wait queue, and the nodes lack Curator's default data.
   */
  private async isPending(paths: layouts.SemaphorePaths, newest?: layouts.SequentialName, first?: Contender): Promise<boolean> {
    if (newest?.kind !== layouts.LEASE_MARKER || first === undefined) return false
    const nodes = [childPath(paths.leases, newest.name), first.path, paths.requests]
    const [permit, request, waitQueue] = await Promise.all(nodes.map((path) => this.facts(path)))
    if (!permit || !request || !waitQueue || permit.session !== request.session || permit.czxid < request.czxid) return false
    return waitQueue.pzxid < permit.czxid || CURATOR_DATA.test(request.text)
  }

  private async isQueueLine(path: string): Promise<boolean> {
    return (
      nameOf(path) === layouts.WAITING_DIRECTORY &&
      (await this.hasSibling(path, layouts.ENTRIES_DIRECTORY, layouts.CLAIMS_DIRECTORY))
    )
  }

  private async isShard(path: string): Promise<boolean> {
    const directory = parentPath(path)
    const layout = PARTITIONERS.find(({ shards }) => shards === nameOf(directory))
    return layout !== undefined && (await this.hasSibling(directory, layout.members))
  }

  private async hasSibling(path: string, ...names: readonly string[]): Promise<boolean> {
    for (const name of names) if ((await this.source.node(childPath(parentPath(path), name))) !== null) return true
    return false
  }

  private async lock(
    kind: LineState['kind'],
    path: string,
    waitQueue: layouts.SequentialName[],
    listedMax: number,
  ): Promise<LineState> {
    return { kind, path, ...(await this.read(path, waitQueue, layouts.countHolders, listedMax)) }
  }

  /**
   * Reads the first holders and waiters. Nodes deleted since the listing are skipped, and the next ones are read instead. If nodes
   * disappear faster than they can be read, returns only the counts from the listing, so that a busy lock does not look free.
   */
  private async read(
    directory: string,
    listed: readonly layouts.SequentialName[],
    countHolders: (waitQueue: readonly layouts.SequentialName[]) => number,
    listedMax: number,
  ): Promise<Omit<LineState, 'kind' | 'path'>> {
    const found = new Map<string, Contender | null>()
    let waitQueue = listed
    for (let round = 0; round < ROUNDS_MAX && waitQueue.length > 0; round++) {
      const holderCount = countHolders(waitQueue)
      const holders = waitQueue.slice(0, Math.min(holderCount, listedMax))
      const waiters = waitQueue.slice(holderCount, holderCount + listedMax)
      const unread = [...holders, ...waiters].filter(({ name }) => !found.has(name))
      await this.inWindows(unread, async (entry) => found.set(entry.name, await this.contender(directory, entry)))
      if (unread.some(({ name }) => found.get(name) === null)) {
        waitQueue = waitQueue.filter(({ name }) => found.get(name) !== null)
        continue
      }
      const contenders = (part: typeof waitQueue): Contender[] => part.flatMap(({ name }) => found.get(name) ?? [])
      return {
        holderCount,
        waitingCount: waitQueue.length - holderCount,
        holders: contenders(holders),
        waiters: contenders(waiters),
      }
    }
    const holderCount = countHolders(listed)
    return { holderCount, waitingCount: listed.length - holderCount, holders: [], waiters: [] }
  }

  private async contender(directory: string, { name, kind }: layouts.SequentialName): Promise<Contender | null> {
    const path = childPath(directory, name)
    const side = layouts.isReader(kind) ? 'read' : kind === layouts.WRITE_LOCK_MARKER ? 'write' : null
    const node = await this.source.node(path)
    if (node === 'unreadable') return { path, side, isReadable: false, name: '', session: null, askedAtMs: null }
    return node && { path, side, isReadable: true, name: node.text, session: node.session, askedAtMs: node.ctimeMs }
  }

  private async sorted(directory: string, names: readonly string[], kinds: readonly string[]): Promise<layouts.SequentialName[]> {
    const waitQueue = layouts.sortBySequence(await this.parsed(names, (name) => layouts.parseSequentialName(name, kinds)))
    // All nodes may have the same sequence number, so the tied ones are read in batches beforehand.
    const tied = waitQueue.filter(
      ({ sequence }, at) => waitQueue[at - 1]?.sequence === sequence || waitQueue[at + 1]?.sequence === sequence,
    )
    const czxids = new Map<string, bigint | null>()
    const czxidOf = async (name: string): Promise<bigint | null> => {
      if (!czxids.has(name)) {
        const node = await this.source.node(childPath(directory, name))
        czxids.set(name, node === 'unreadable' ? 2n ** 63n : (node?.czxid ?? null))
      }
      return czxids.get(name) ?? null
    }
    await this.inWindows(tied, ({ name }) => czxidOf(name))
    return layouts.breakTies(waitQueue, czxidOf)
  }

  private async facts(path: string, textLengthMax?: number): Promise<RecipeNodeInfo | null> {
    const node = await this.source.node(path, textLengthMax)
    return node === 'unreadable' ? null : node
  }

  private async childCount(path: string): Promise<number | null> {
    const node = await this.source.node(path)
    return node === 'unreadable' ? null : (node?.childCount ?? 0)
  }

  private async parsed<From, To>(items: readonly From[], parse: (item: From) => To | null): Promise<To[]> {
    const results: To[] = []
    for (const [index, item] of items.entries()) {
      if (index > 0 && index % SLICE_NAMES === 0) await this.source.pause()
      const result = parse(item)
      if (result !== null) results.push(result)
    }
    return results
  }

  private async inWindows<From, To>(items: readonly From[], read: (item: From) => Promise<To>): Promise<To[]> {
    const results: To[] = []
    for (let start = 0; start < items.length; start += CONCURRENT_READS_MAX) {
      if (start > 0) await this.source.pause()
      results.push(...(await Promise.all(items.slice(start, start + CONCURRENT_READS_MAX).map(read))))
    }
    return results
  }
}

export const jobIdOf: typeof layouts.jobIdOf = layouts.jobIdOf

function unclaimedJob(queue: string, name: string): RunningJob {
  return { id: jobIdOf(name), path: childPath(queue, `${layouts.ENTRIES_DIRECTORY}/${name}`), session: null, startedAtMs: null }
}

function isOurLease(name: string): boolean {
  return UNIQUE_PREFIX.test(name) && layouts.parseSequence(name, layouts.LEASE_MARKER) !== null
}

function nameOf(path: string): string {
  return path.slice(path.lastIndexOf('/') + 1)
}
