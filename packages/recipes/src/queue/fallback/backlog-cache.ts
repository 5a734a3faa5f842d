// Gives a client the jobs of a queue whose servers keep no index, at a cost that does not grow with their number.
//
// A short queue is listed each time. A long one is listed once, and then followed with a persistent watch. Its events are only
// collected. `read` asks for the Stat of the directory, and applies the events that arrived before the reply. A server sends events
// before the replies that show their changes, so the result is what a list would have shown in place of that reply. In particular,
// it never shows half of a transaction, such as a retry that has deleted its job and not yet created the successor.
//
// Events can be missing: servers drop those of unreadable nodes, and Apache's lose watches in a restore. But `cversion` counts the
// children that were created or deleted. If the events do not add up to the Stat, the view lists the directory again.

import { isZooKeeperError, retries, type Stat, type WatchEvent, type WatchHandle, type ZooKeeper } from '@tskeeper/client'
import { expectingErrors } from '@tskeeper/client/internal/caller-stack'
import { warn } from '@tskeeper/client/internal/warning-logger'
import * as queues from '@tskeeper/protocol/queues'
import { nodeNameOf, parentPathOf } from '../../nodes/directory.ts'
import { sleepWhileOpen } from '../../session/background-loop.ts'
import { unlessAborted } from '../../session/cancellation.ts'
import { isSessionExpiredError, isTransientError, retryAcrossSessions } from '../../session/retry.ts'
import { watchChildren } from '../../session/shared-watch.ts'
import type { QueuePaths } from '../queue-paths.ts'
import type { ServerSupport } from '../server-support.ts'

/** From this size on, a queue is cached in a `QueueView`. Listing a shorter queue is cheaper than watching other workers' claims. */
const WATCHED_QUEUE_SIZE_MIN = 100
/** The largest backlog that has been measured. */
export const BACKLOG_TESTED_MAX = 200_000
/** Warn when all job names together exceed this: half of a client's default reply limit. Queues with long keys reach it first. */
const NAME_LENGTH_MAX = 32 * 1024 * 1024
/** An unused `QueueView` is discarded after one to two times this period. */
const UNUSED_MS = 120_000
/** A `QueueView` removes its watch once its buffered events outnumber its jobs by this much, because listing again is then cheaper. */
const EVENTS_SPARE = 1_000

type JobListing = queues.JobListing

/** A queue's jobs and claims at one moment. */
export interface QueueListing {
  readonly jobs: JobListing
  /** The names of the claims, which `jobs` gets only when it is used. Null if their directory is missing. */
  readonly claims: readonly string[] | null
  /** By their terms. Many concurrent calls share a listing, and each would otherwise step over the jobs of all others. */
  readonly choices: Map<string, SharedChoice>
}

/** A choice that several calls of a client may claim from. */
export interface SharedChoice extends queues.Choice {
  /** How many of the first jobs those calls have tried to claim. */
  triedCount: number
}

/** What a client keeps of one queue's backlog. */
export class BacklogState {
  /** Null unless the queue is long. */
  view: QueueView | null = null
  /** When the client first saw each job of its last listing, unless the view knows. That stands for the ctime, which no listing shows. */
  seenMs: ReadonlyMap<string, number> = new Map()
  /** The last listing of a short queue, if it has groups. It is updated instead of replaced, because it knows whose turn it is. */
  grouped: JobListing | null = null
  /** Whether the last listing found no directory of jobs. */
  isMissing = false
  readonly jobs: SharedRead<JobListing> = new SharedRead()
  readonly jobsAndClaims: SharedRead<QueueListing> = new SharedRead()

  get isUnused(): boolean {
    return this.view === null && !this.jobs.isRunning && !this.jobsAndClaims.isRunning
  }
}

/** The parts of a `QueueHome` that a listing needs. */
interface ListedQueue {
  readonly zk: ZooKeeper
  readonly paths: QueuePaths
  readonly client: { readonly support: ServerSupport }
  readonly shared: { readonly backlog: BacklogState }
}

/** Callers that arrive during a listing share one follow-up, because one for each could take longer than the session timeout. */
class SharedRead<Result> {
  #running: { readonly result: Promise<Result>; next?: Promise<Result> } | null = null

  get isRunning(): boolean {
    return this.#running !== null
  }

  /** Runs `read`, unless a read is under way. That one may be older than the call, so then it waits for `readAgain`. */
  run(signal: AbortSignal | null, read: () => Promise<Result>, readAgain: () => Promise<Result>): Promise<Result> {
    if (this.#running !== null) {
      this.#running.next ??= this.#running.result.then(readAgain, readAgain)
      return unlessAborted(signal, this.#running.next)
    }
    const result = read().finally(() => (this.#running = null))
    this.#running = { result }
    return result
  }
}

/**
 * Disables retries, because their extra promise would deliver the reply after later watch events. On servers that send events without
 * zxids, that reordering forces a new listing.
 */
const WITHOUT_RETRY = { retry: retries.none }

/** The jobs of a queue, at least as new as the call. They change with later calls, so use them before the next `await`. */
export async function readBacklog(queue: ListedQueue, signal: AbortSignal | null, watchedSizeMin = 0): Promise<JobListing> {
  const { backlog } = queue.shared
  const { view } = backlog
  if (view !== null) {
    const jobs = await unlessAborted(signal, view.read(watchedSizeMin))
    backlog.isMissing = view.isMissing
    return jobs
  }
  const list = async (): Promise<JobListing> => {
    const names = await childrenOrNull(queue.zk, queue.paths.entries, signal)
    backlog.isMissing = names === null
    return backlogOf(queue, names ?? [])
  }
  return await backlog.jobs.run(signal, list, () => readBacklog(queue, null))
}

/** At least as new as the call. Concurrent callers may get the same object. `watchedSizeMin` is for `QueueView.read`. */
export function readListing(queue: ListedQueue, signal: AbortSignal | null, watchedSizeMin = 0): Promise<QueueListing> {
  const list = async (): Promise<QueueListing> => {
    // Await both together. If both failed and were awaited in sequence, the second would be an unhandled rejection.
    const [claims, jobs] = await Promise.all([
      childrenOrNull(queue.zk, queue.paths.claims, signal),
      readBacklog(queue, signal, watchedSizeMin),
    ])
    return listingOf(jobs, claims)
  }
  return queue.shared.backlog.jobsAndClaims.run(signal, list, () => readListing(queue, null))
}

export function listingOf(jobs: JobListing, claims: readonly string[] | null): QueueListing {
  return { jobs, claims, choices: new Map() }
}

function childrenOrNull(zk: ZooKeeper, directory: string, signal: AbortSignal | null): Promise<string[] | null> {
  return retryAcrossSessions(zk, signal, () => zk.children(directory)).catch((error: unknown) =>
    isZooKeeperError(error, 'NO_NODE') ? null : Promise.reject(error),
  )
}

/** Like `readBacklog`, with a promise that settles when the jobs may have changed. Null if the directory is missing. */
export async function watchBacklog(
  queue: ListedQueue,
  signal: AbortSignal,
): Promise<{ readonly value: JobListing; readonly changed: Promise<void>; readonly mayMissChanges: boolean } | null> {
  const { view } = queue.shared.backlog
  if (view !== null) {
    const { changed } = view
    return { value: await unlessAborted(signal, view.read()), changed, mayMissChanges: true }
  }
  const list = await watchChildren(queue.zk, queue.paths.entries, signal)
  queue.shared.backlog.isMissing = list === null
  if (list === null) return null
  const value = backlogOf(queue, list.value)
  // If `backlogOf` has just created a `QueueView`, report a change at once. On Apache's servers before 3.9, the view's persistent watch
  // keeps this child watch from firing.
  return { value, changed: queue.shared.backlog.view === null ? list.changed : Promise.resolve(), mayMissChanges: false }
}

/** Keeps an idle worker's `QueueView` from expiring. Otherwise the next change would make all idle workers list the queue at once. */
export function retainQueueView(queue: ListedQueue): void {
  const { view } = queue.shared.backlog
  if (view !== null) view.isUsed = true
}

/** Warns if the queue has too many jobs, or if their names are too long. `nameLength` is the total length of all names. */
export function warnIfQueueTooLong(zk: ZooKeeper, directory: string, size: number, nameLength = 0): void {
  if (size <= BACKLOG_TESTED_MAX && nameLength <= NAME_LENGTH_MAX) return
  const excess =
    size > BACKLOG_TESTED_MAX
      ? `${BACKLOG_TESTED_MAX} entries, the most that is tested on servers that do not hand out jobs`
      : '32 MiB of names and keys'
  const advice = 'add consumers, or slow the producers down: a client cannot list a queue that exceeds its maxReplyBytes'
  warn(`${parentPathOf(directory)} has more than ${excess}; ${advice}`, zk)
}

/** Builds a backlog from the jobs' names. For a long queue, also creates a `QueueView` that later calls reuse. */
function backlogOf(queue: ListedQueue, names: readonly string[]): JobListing {
  const { backlog } = queue.shared
  const nowMs = queue.zk.runtime.clock.nowMs()
  const seenMsOf = (name: string): number => backlog.seenMs.get(name) ?? nowMs
  const jobs = backlog.grouped ?? new queues.JobListing(0, () => queue.zk.runtime.clock.nowMs())
  jobs.setEntries(names, seenMsOf)
  warnIfQueueTooLong(queue.zk, queue.paths.entries, jobs.size, jobs.nameLength)
  if (jobs.size >= WATCHED_QUEUE_SIZE_MIN && queue.client.support.hasPersistentWatches)
    backlog.view ??= new QueueView(queue, jobs, () => (backlog.view = null))
  backlog.grouped = backlog.view === null && jobs.index.hasGroups ? jobs : null
  backlog.seenMs = new Map(backlog.view === null ? names.map((name) => [name, seenMsOf(name)]) : [])
  return jobs
}

/** A cache of a long queue's jobs, updated by a watch. Only `read` sets the watch, so a one-off call like `size` causes no events. */
class QueueView {
  readonly #zk: ZooKeeper
  readonly #support: ServerSupport
  readonly #directory: string
  readonly #backlog: JobListing
  readonly #end = new AbortController()
  #watch: WatchHandle | null = null
  /** The directory's Stat when `#backlog` was last updated. Null if the directory is missing; undefined if later events may be lost. */
  #stat: Stat | null | undefined
  #events: WatchEvent[] = []
  isUsed = true
  /** Whether the last listing found no directory. Its deletion always leads to a listing. */
  isMissing = false
  /** The update that is under way, and the one that later callers share. */
  #updating: Promise<unknown> | null = null
  #next: Promise<JobListing> | null = null
  #changed: PromiseWithResolvers<void> | null = null

  constructor({ zk, paths, client }: ListedQueue, backlog: JobListing, onEnd: () => void) {
    this.#zk = zk
    this.#support = client.support
    this.#directory = paths.entries
    this.#backlog = backlog
    void this.#untilUnused().then(() => {
      onEnd()
      this.#end.abort()
      this.#unwatch()
    })
  }

  /** Resolves at the queue's next change, or when the view drops its watch. */
  get changed(): Promise<void> {
    this.#changed ??= Promise.withResolvers()
    return this.#changed.promise
  }

  /** Sends its request before it returns, unless an update is under way. It sets no watch for fewer jobs than `watchedSizeMin`. */
  read(watchedSizeMin = 0): Promise<JobListing> {
    this.isUsed = true
    if (this.#next !== null) return this.#next
    if (this.#updating !== null) {
      return (this.#next = this.#updating.then(() => {
        this.#next = null
        return this.read()
      }))
    }
    const updated = retryAcrossSessions(this.#zk, null, () => this.#update(watchedSizeMin)).then(() => {
      warnIfQueueTooLong(this.#zk, this.#directory, this.#backlog.size, this.#backlog.nameLength)
      if (this.#backlog.size === 0) this.#end.abort()
      return this.#backlog
    })
    const onEnd = (): null => (this.#updating = null)
    this.#updating = updated.then(onEnd, onEnd)
    return updated
  }

  async #untilUnused(): Promise<void> {
    while (this.isUsed && !this.#end.signal.aborted) {
      this.isUsed = false
      await sleepWhileOpen(this.#zk, UNUSED_MS, this.#end.signal)
    }
  }

  async #update(watchedSizeMin: number): Promise<void> {
    const zk = this.#zk
    const directory = this.#directory
    if (this.#stat !== undefined && (await zk.exists(directory, WITHOUT_RETRY).then((stat) => this.#catchUp(stat)))) return
    this.#unwatch()
    if (this.#backlog.size >= watchedSizeMin) await this.#addWatch()
    await expectingErrors(() => zk.childrenWithStat(directory, WITHOUT_RETRY)).then(
      ({ children, stat }) => this.#load(children, stat),
      (error: unknown) => (isZooKeeperError(error, 'NO_NODE') ? this.#load([], null) : Promise.reject(error)),
    )
  }

  /** Sets the persistent watch. If the server refuses it, the view ends, and the client lists the queue at each call. */
  async #addWatch(): Promise<void> {
    if (this.#end.signal.aborted) return
    try {
      this.#watch = await this.#zk.addWatch(this.#directory, 'persistent-recursive', (event) => this.#onEvent(event))
      if (this.#end.signal.aborted) this.#unwatch()
    } catch (error) {
      if (isTransientError(error) || isSessionExpiredError(error)) throw error
      if (isZooKeeperError(error, 'UNIMPLEMENTED')) this.#support.hasPersistentWatches = false
      this.#end.abort()
    }
  }

  #load(names: readonly string[], stat: Stat | null): void {
    const nowMs = this.#zk.runtime.clock.nowMs()
    this.isMissing = stat === null
    this.#backlog.setEntries(names, () => nowMs)
    this.#takeEventsUntil(stat)
    if (this.#watch !== null) this.#stat = stat
  }

  /** Applies the collected events to the backlog. Returns false instead if they do not account for the directory's new Stat. */
  #catchUp(stat: Stat | null): boolean {
    const before = this.#stat
    const events = this.#takeEventsUntil(stat)
    if (before === undefined || before?.czxid !== stat?.czxid) return false
    if (before === null || stat === null) return true
    const pzxid = events.length === 0 ? before.pzxid : (events.at(-1)?.zxid ?? stat.pzxid)
    if (stat.cversion !== ((before.cversion + events.length) | 0) || stat.pzxid !== pzxid) return false
    const nowMs = this.#zk.runtime.clock.nowMs()
    for (const { type, path } of events) {
      if (type === 'created') this.#backlog.add(nodeNameOf(path), nowMs)
      else this.#backlog.delete(nodeNameOf(path))
    }
    this.#stat = stat
    return true
  }

  /** Removes and returns the buffered events up to `stat.pzxid`. Servers before 3.9 send events without a zxid; all of those are taken. */
  #takeEventsUntil(stat: Stat | null): WatchEvent[] {
    const later = this.#events.findIndex(({ zxid }) => stat !== null && zxid !== null && zxid > stat.pzxid)
    return this.#events.splice(0, later < 0 ? this.#events.length : later)
  }

  #onEvent(event: WatchEvent): void {
    const { type, path } = event
    if (type === 'changed' || type === 'children') return
    // An event on the directory itself invalidates the cache: events were missed, the watch ended, or the directory was created or deleted.
    if (path === this.#directory) return this.#unwatch()
    if (path.lastIndexOf('/') !== this.#directory.length) return
    if (this.#events.push(event) > this.#backlog.size + EVENTS_SPARE) this.#unwatch()
    else this.#notify()
  }

  /** Removes the watch and the collected events, so that the next update lists the directory again. */
  #unwatch(): void {
    // A failure is harmless: the server drops the watch with the connection.
    this.#watch?.remove().catch(() => undefined)
    this.#watch = null
    this.#stat = undefined
    this.#events = []
    this.#notify()
  }

  #notify(): void {
    this.#changed?.resolve()
    this.#changed = null
  }
}
