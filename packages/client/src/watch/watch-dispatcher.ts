import { type ByteReader, EventType } from '@tskeeper/protocol'
import { type Logger } from '@tskeeper/protocol/basics'
import { callAndLogFailure } from '../callback-errors.ts'
import { notifyInOrder } from '../caller-stack.ts'
import type { Chroot } from '../chroot.ts'
import type { LastZxid } from '../last-zxid.ts'
import type { ClientState } from '../state.ts'
import { withJson } from '../to-json.ts'
import { type MissedEvents, missedValueCallbacks } from './missed-events.ts'
import { eventKey, type ResumePoint, ResumePointTracker } from './resume-point-tracker.ts'
import { isWaker } from './waker.ts'
import type { WatchEvent, WatchEventType, WatchFn, WatchKind } from './watch-event.ts'
import { type SetWatchesBatch, WatchTable } from './watch-table.ts'

const TYPE_NAMES: ReadonlyMap<number, WatchEventType> = new Map([
  [EventType.nodeCreated, 'created'],
  [EventType.nodeDeleted, 'deleted'],
  [EventType.nodeDataChanged, 'changed'],
  [EventType.nodeChildrenChanged, 'children'],
])

/**
 * Delivers watch events to callbacks.
 *
 * Each event is delivered in a microtask, so that it is ordered correctly relative to the promises of earlier and later replies.
 */
export class WatchDispatcher {
  readonly table: WatchTable = new WatchTable()
  readonly position: ResumePointTracker = new ResumePointTracker()
  /**
   * The zxid up to which the one-shot watches have received their events. Null once all of them are set on the current
   * connection. It can be older than the session's last zxid, because a watch that is not restored yet gets no events.
   */
  oneShotZxid: bigint | null = null
  /** The persistent watches that are not restored yet, grouped by batch. */
  #paused: readonly ReadonlySet<WatchFn>[] = []
  readonly #logger: Logger
  readonly #chroot: Chroot
  readonly #stateNow: () => ClientState

  constructor(logger: Logger, chroot: Chroot, stateNow: () => ClientState) {
    this.#logger = logger
    this.#chroot = chroot
    this.#stateNow = stateNow
  }

  /** Handles a notification. Its zxid is at `zxidOffset` in the reader's bytes. */
  receive(input: ByteReader, zxidOffset: number, lastZxid: LastZxid): void {
    const type = input.readInt()
    input.readInt()
    const serverPath = input.readString() ?? ''
    const zxid = input.view.getBigInt64(zxidOffset)
    const name = TYPE_NAMES.get(type)
    if (name === undefined) {
      this.#logger.warn('ignoring a watch event of unknown type', { type, path: serverPath })
      return
    }
    if (this.table.hasPersistent) this.position.recordEvent(type, serverPath, zxid, lastZxid.value)
    const watchers = this.table.take(type, serverPath)
    for (const paused of this.#paused) for (const watcher of watchers) if (paused.has(watcher)) watchers.delete(watcher)
    this.#notify(watchers, name, serverPath, zxid > 0n ? zxid : null)
  }

  /** Whether a notification may reach the program, and so must keep its order with the results of calls. */
  reachesProgram(input: ByteReader): boolean {
    if (input.readInt() !== EventType.nodeChildrenChanged) return true
    input.readInt()
    return this.table.hasChildListener(input.readString() ?? '')
  }

  /** On disconnect, records the zxid from which watches must resume. `replyZxid` is the highest zxid of the session's replies. */
  hold(replyZxid: bigint): void {
    this.oneShotZxid ??= replyZxid
    this.position.hold(replyZxid)
  }

  /** Withholds live events from this batch's persistent watches, so that they cannot overtake the missed events. */
  pause(batch: SetWatchesBatch): ReadonlySet<WatchFn> {
    const watchers = this.table.persistentIn(batch)
    this.#paused = [...this.#paused, watchers]
    return watchers
  }

  unpause(watchers: ReadonlySet<WatchFn>): void {
    this.#paused = this.#paused.filter((paused) => paused !== watchers)
  }

  /** Delivers missed events to the persistent watches in `resumed`. Skips events that the previous connection already delivered. */
  replay(resumed: ReadonlySet<WatchFn>, { events }: MissedEvents, { since, delivered }: ResumePoint): void {
    const deliveredCounts = new Map<string, number>()
    for (const key of delivered) deliveredCounts.set(key, (deliveredCounts.get(key) ?? 0) + 1)
    for (const { type, zxid, serverPath, value } of events) {
      const name = TYPE_NAMES.get(type)
      if (name === undefined) continue
      const watchers = this.table.persistentFor(type, serverPath)
      for (const watcher of watchers) if (!resumed.has(watcher)) watchers.delete(watcher)
      const key = eventKey(type, serverPath)
      const deliveredCount = zxid === since + 1n ? (deliveredCounts.get(key) ?? 0) : 0
      if (deliveredCount > 0) deliveredCounts.set(key, deliveredCount - 1)
      else this.#notify(watchers, name, serverPath, zxid)
      // Deliver the value even if the previous connection delivered its event. That connection broke before any further reply, so
      // the client cannot have read the value.
      if (value === null && name !== 'deleted') continue
      notifyInOrder(() => {
        for (const watcher of watchers) missedValueCallbacks.get(watcher)?.(value)
      })
    }
  }

  /** Sends a `gap` event to every persistent watch. */
  notifyGap(): void {
    for (const [path, watchers] of this.table.persistentWatchers()) this.#notify(watchers, 'gap', path, null)
  }

  /** Removes the watches that a server has removed, and notifies their callbacks. Returns false if there were none. */
  removed(kind: WatchKind, serverPath: string): boolean {
    const removed = this.table.remove(kind, serverPath)
    for (const { kind: one, watchers } of removed) this.#notify(watchers, removedEvent(one), serverPath, null)
    return removed.some(({ watchers }) => watchers.size > 0)
  }

  /** Ends the one-shot watches when a new session replaces the old one. Persistent watches get a `gap` event later. */
  endOneShots(): void {
    this.position.lose()
    for (const [path, watchers] of this.table.takeOneShots()) this.#notify(watchers, 'none', path, null)
  }

  /** Ends all watches with a `none` event when the client stops for good. */
  endAll(): void {
    for (const [path, watchers] of this.table.takeAll()) this.#notify(watchers, 'none', path, null)
  }

  #notify(watchers: ReadonlySet<WatchFn>, type: WatchEventType, serverPath: string, zxid: bigint | null): void {
    let wakerCount = 0
    for (const watcher of watchers) {
      if (!isWaker(watcher)) continue
      watcher()
      wakerCount++
    }
    if (watchers.size === wakerCount) return
    const event: WatchEvent = withJson({ type, path: this.#chroot.toClient(serverPath), zxid, state: this.#stateNow() })
    notifyInOrder(() => {
      for (const watcher of watchers)
        if (!isWaker(watcher))
          callAndLogFailure(this.#logger, `a watch callback failed at an event of ${event.path}`, () => watcher(event))
    })
  }
}

function removedEvent(kind: 'data' | 'exists' | 'children' | 'persistent' | 'persistent-recursive'): WatchEventType {
  if (kind === 'children') return 'child-watch-removed'
  return kind === 'data' || kind === 'exists' ? 'data-watch-removed' : 'persistent-watch-removed'
}
