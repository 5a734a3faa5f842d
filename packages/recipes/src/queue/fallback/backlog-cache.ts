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
import * as layouts from '@tskeeper/protocol/layouts'
import * as queues from '@tskeeper/protocol/queues'
import { listDirectory, nodeNameOf, parentPathOf, rootClientOf } from '../../nodes/directory.ts'
import { sleepWhileOpen } from '../../session/background-loop.ts'
import { unlessAborted } from '../../session/cancellation.ts'
import { isSessionExpiredError, isTransientError, retryAcrossSessions } from '../../session/retry.ts'
import { watchChildren } from '../../session/shared-watch.ts'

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

type JobIndex = queues.JobIndex

/**
 * A queue's jobs, and the names of its claims, which the index gets only when it is used. `claims` is null if their directory is missing.
 */
export type QueueListing = readonly [index: JobIndex, claims: readonly string[] | null]

interface Listing<Result = unknown> {
  readonly result: Promise<Result>
  next?: Promise<Result>
}

/** The cached listings of long queues, by client and by path on the server. */
const viewsOfClient = new WeakMap<ZooKeeper, Map<string, QueueView>>()
/**
 * The directory listings in progress. Callers that arrive meanwhile share one follow-up listing, because one listing per caller could
 * take longer than the session timeout.
 */
const listsOfClient = new WeakMap<ZooKeeper, Map<string, Listing>>()
/** Servers before 3.6 close the connection when asked for a persistent watch, so each client asks only once. */
const clientsWithoutWatches = new WeakSet<ZooKeeper>()

/**
 * Disables retries, because their extra promise would deliver the reply after later watch events. On servers that send events without
 * zxids, that reordering forces a new listing.
 */
const WITHOUT_RETRY = { retry: retries.none }

/** The jobs of a queue, at least as new as the call. They change with later calls, so use them before the next `await`. */
export async function readBacklog(zk: ZooKeeper, directory: string, signal: AbortSignal | null): Promise<JobIndex> {
  const view = viewOf(zk, directory)
  if (view !== undefined) return await unlessAborted(signal, view.read())
  const list = async () => backlogOf(zk, directory, await listDirectory(zk, directory, signal))
  return await shareListing(zk, directory, signal, list, () => readBacklog(zk, directory, null))
}

/** At least as new as the call. Concurrent callers may get the same object. */
export function readListing(zk: ZooKeeper, queue: string, signal: AbortSignal | null): Promise<QueueListing> {
  const directory = `${queue}/${layouts.CLAIMS_DIRECTORY}`
  const list = async (): Promise<QueueListing> => {
    // Await both together. If both failed and were awaited in sequence, the second would be an unhandled rejection.
    const [claims, index] = await Promise.all([
      retryAcrossSessions(zk, signal, () => zk.children(directory)).catch((error: unknown) =>
        isZooKeeperError(error, 'NO_NODE') ? null : Promise.reject(error),
      ),
      readBacklog(zk, `${queue}/${layouts.ENTRIES_DIRECTORY}`, signal),
    ])
    return [index, claims]
  }
  return shareListing(zk, directory, signal, list, () => readListing(zk, queue, null))
}

/** Runs `list`, unless the directory is being listed. That listing may be older than the call, so then it waits for `listAgain`. */
function shareListing<Result>(
  zk: ZooKeeper,
  directory: string,
  signal: AbortSignal | null,
  list: () => Promise<Result>,
  listAgain: () => Promise<Result>,
): Promise<Result> {
  const lists = listsOfClient.getOrInsertComputed(rootClientOf(zk), () => new Map())
  const key = zk.chroot + directory
  const running = lists.get(key) as Listing<Result> | undefined
  if (running !== undefined) return unlessAborted(signal, (running.next ??= running.result.then(listAgain, listAgain)))
  const result = list().finally(() => lists.delete(key))
  lists.set(key, { result })
  return result
}

/** Like `readBacklog`, with a promise that settles when the jobs may have changed. Null if the directory is missing. */
export async function watchBacklog(
  zk: ZooKeeper,
  directory: string,
  signal: AbortSignal,
): Promise<{ readonly value: JobIndex; readonly changed: Promise<void>; readonly mayMissChanges: boolean } | null> {
  const view = viewOf(zk, directory)
  if (view !== undefined) {
    const { changed } = view
    return { value: await unlessAborted(signal, view.read()), changed, mayMissChanges: true }
  }
  const list = await watchChildren(zk, directory, signal)
  if (list === null) return null
  const value = backlogOf(zk, directory, list.value)
  // If `backlogOf` has just created a `QueueView`, report a change at once. On Apache's servers before 3.9, the view's persistent watch
  // keeps this child watch from firing.
  return { value, changed: viewOf(zk, directory) === undefined ? list.changed : Promise.resolve(), mayMissChanges: false }
}

/** Keeps an idle worker's `QueueView` from expiring. Otherwise the next change would make all idle workers list the queue at once. */
export function retainQueueView(zk: ZooKeeper, directory: string): void {
  const view = viewOf(zk, directory)
  if (view !== undefined) view.isUsed = true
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

function viewOf(zk: ZooKeeper, directory: string): QueueView | undefined {
  return viewsOfClient.get(rootClientOf(zk))?.get(zk.chroot + directory)
}

/** Builds a backlog from job names. For a long queue, also creates a `QueueView` that later calls reuse. */
function backlogOf(zk: ZooKeeper, directory: string, names: readonly string[]): JobIndex {
  const backlog = new queues.JobIndex()
  backlog.setEntries(names)
  warnIfQueueTooLong(zk, directory, backlog.size, backlog.nameLength)
  const root = rootClientOf(zk)
  if (backlog.size < WATCHED_QUEUE_SIZE_MIN || clientsWithoutWatches.has(root) || viewOf(zk, directory) !== undefined)
    return backlog
  const views = viewsOfClient.get(root) ?? new Map<string, QueueView>()
  const key = zk.chroot + directory
  viewsOfClient.set(root, views.set(key, new QueueView(zk, directory, backlog, () => views.delete(key))))
  return backlog
}

/** A cache of a long queue's jobs, updated by a watch. Only `read` sets the watch, so a one-off call like `size` causes no events. */
class QueueView {
  readonly #zk: ZooKeeper
  readonly #directory: string
  readonly #backlog: JobIndex
  readonly #end = new AbortController()
  #watch: WatchHandle | null = null
  /** The directory's Stat when `#backlog` was last updated. Null if the directory is missing; undefined if later events may be lost. */
  #stat: Stat | null | undefined
  #events: WatchEvent[] = []
  isUsed = true
  /** The update that is under way, and the one that later callers share. */
  #updating: Promise<unknown> | null = null
  #next: Promise<JobIndex> | null = null
  #changed: Promise<void> | null = null
  #wake: () => void = () => {}

  constructor(zk: ZooKeeper, directory: string, backlog: JobIndex, onEnd: () => void) {
    this.#zk = zk
    this.#directory = directory
    this.#backlog = backlog
    void this.#untilUnused().then(() => {
      onEnd()
      this.#end.abort()
      this.#unwatch()
    })
  }

  /** Resolves at the queue's next change, or when the view drops its watch. */
  get changed(): Promise<void> {
    return (this.#changed ??= new Promise((resolve) => (this.#wake = resolve)))
  }

  /** Sends its request before it returns, unless an update is under way. */
  read(): Promise<JobIndex> {
    this.isUsed = true
    if (this.#next !== null) return this.#next
    if (this.#updating !== null) {
      return (this.#next = this.#updating.then(() => {
        this.#next = null
        return this.read()
      }))
    }
    const updated = retryAcrossSessions(this.#zk, null, () => this.#update()).then(() => {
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

  async #update(): Promise<void> {
    const zk = this.#zk
    const directory = this.#directory
    if (this.#stat !== undefined && (await zk.exists(directory, WITHOUT_RETRY).then((stat) => this.#catchUp(stat)))) return
    this.#unwatch()
    await this.#addWatch()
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
      if (isZooKeeperError(error, 'UNIMPLEMENTED')) clientsWithoutWatches.add(rootClientOf(this.#zk))
      this.#end.abort()
    }
  }

  #load(names: readonly string[], stat: Stat | null): void {
    this.#backlog.setEntries(names)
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
    for (const { type, path } of events) this.#backlog[type === 'created' ? 'add' : 'delete'](nodeNameOf(path))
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
    this.#wake()
    this.#changed = null
  }
}
