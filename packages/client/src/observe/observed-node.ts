import type { Chroot } from '../chroot.ts'
import { isZooKeeperError } from '../errors.ts'
import type { Operation } from '../operations/operation.ts'
import { exists, getChildren2, getData } from '../operations/read-operations.ts'
import { ReadValue } from '../readable-value.ts'
import type { ChildrenValue, Observation, ReadableValue } from '../results.ts'
import type { Session } from '../session/session.ts'
import type { Stat } from '../stat.ts'
import type { MissedNodeValue } from '../watch/missed-events.ts'
import type { WatchEvent, WatchFn } from '../watch/watch-event.ts'
import type { ObservedSubject } from './observer.ts'

/** The differences between observing a node's data and observing its children. */
interface Aspect<T extends { readonly stat: Stat }> {
  readonly operation: Operation<undefined, T>
  /** The event that reports a change to an existing node. */
  readonly changeEvent: 'changed' | 'children'
  /** The number of changes since the node was created. */
  changeCount(stat: Stat): number
  /** The zxid of the last change. After a restore, a node can reach the same count again with another value. */
  readonly zxid: 'mzxid' | 'pzxid'
  /** Converts a value that the server replayed after a reconnect. Absent if the consumer gets only the latest value. */
  readonly fromMissed?: (missed: MissedNodeValue, path: string) => T
}

/** The number of events of each kind since the last read began. */
interface EventCounts {
  /** The number of `created` and `deleted` events. */
  lives: number
  changes: number
  gaps: number
}

/** A value, and the events that led to it. */
interface Step<T> {
  readonly value: T | null
  readonly heard: EventCounts
}

/** If the queued missed values exceed this size, further ones are dropped and the consumer sees a gap. */
const BACKLOG_BYTES_MAX = 4 * 1024 * 1024
/** Approximate memory of a step, excluding its data. */
const STEP_BYTES = 500

const DATA: Aspect<ReadableValue> = {
  operation: getData,
  changeEvent: 'changed',
  changeCount: (stat) => stat.version,
  zxid: 'mzxid',
}

const RESUMED_DATA: Aspect<ReadableValue> = { ...DATA, fromMissed: ({ data, stat }, path) => new ReadValue(data, stat, path) }

const CHILDREN: Aspect<ChildrenValue> = {
  operation: getChildren2,
  changeEvent: 'children',
  changeCount: (stat) => stat.cversion,
  zxid: 'pzxid',
}

/** Whether both Stats belong to the same node. Also compares ctime, because a wiped ensemble reuses its zxids. */
export function isSameNode(one: { readonly stat: Stat }, other: { readonly stat: Stat }): boolean {
  return one.stat.czxid === other.stat.czxid && one.stat.ctime === other.stat.ctime
}

/** Creates the subject that observes a node's data. */
export function createDataSubject(
  session: Session,
  path: string,
  chroot: Chroot,
  resumes: boolean,
): ObservedSubject<Observation<ReadableValue>> {
  return new NodeSubject(session, path, chroot.toServer(path), resumes ? RESUMED_DATA : DATA)
}

/** Creates the subject that observes a node's children. */
export function createChildrenSubject(
  session: Session,
  path: string,
  chroot: Chroot,
): ObservedSubject<Observation<ChildrenValue>> {
  return new NodeSubject(session, path, chroot.toServer(path), CHILDREN)
}

/**
 * Observes a node's data or children, and detects skipped values. If two values are of the same node, the version (or cversion)
 * tells exactly how many were skipped. If the node was created or deleted in between, a gap is reported unless that creation or
 * deletion was the only event.
 */
class NodeSubject<T extends { readonly stat: Stat }> implements ObservedSubject<Observation<T>> {
  readonly path: string
  readonly serverPath: string
  readonly mode = 'persistent'
  readonly #session: Session
  readonly #aspect: Aspect<T>
  #last: T | null = null
  #isFirst = true
  #heard: EventCounts = { lives: 0, changes: 0, gaps: 0 }
  /** Values that the client missed while disconnected, oldest first. */
  readonly #backlog: Step<T>[] = []
  #backlogBytes = 0
  isBehind = false

  constructor(session: Session, path: string, serverPath: string, aspect: Aspect<T>) {
    this.#session = session
    this.path = path
    this.serverPath = serverPath
    this.#aspect = aspect
  }

  onEvent(event: WatchEvent): boolean {
    const heard = this.#heard
    if (event.type === 'gap') heard.gaps += 1
    else if (event.type === 'created' || event.type === 'deleted') heard.lives += 1
    else if (event.type === this.#aspect.changeEvent) heard.changes += 1
    else return false
    return true
  }

  readonly onMissedValue = (missed: MissedNodeValue | null): void => {
    const { fromMissed } = this.#aspect
    if (fromMissed === undefined || this.#isFirst || this.#backlogBytes > BACKLOG_BYTES_MAX) return
    this.#backlogBytes += STEP_BYTES + (missed?.stat.dataLength ?? 0)
    this.#backlog.push({ value: missed === null ? null : fromMissed(missed, this.path), heard: this.#heard })
    this.#heard = { lives: 0, changes: 0, gaps: 0 }
  }

  async refresh(oneShot: WatchFn | null): Promise<Observation<T> | null> {
    // A one-shot watch misses the changes between its event and the next read.
    if (oneShot !== null) this.#heard.gaps += 1
    const before = { ...this.#heard }
    const value = this.#backlog.length > 0 ? null : await this.#read(oneShot)
    // If the read waited for a reconnect, missed values may have arrived meanwhile. They are older than its reply, so they go
    // first.
    const missed = this.#backlog.shift()
    this.isBehind = missed !== undefined
    if (missed !== undefined) {
      this.#backlogBytes -= STEP_BYTES + (missed.value?.stat.dataLength ?? 0)
      return this.#take(missed)
    }
    const heard = this.#heard
    // Events that arrived during the read also count toward the next read. This may report a false gap, but never hides a real
    // one.
    this.#heard = { lives: heard.lives - before.lives, changes: heard.changes - before.changes, gaps: heard.gaps - before.gaps }
    return this.#take({ value, heard })
  }

  #take({ value, heard }: Step<T>): Observation<T> | null {
    const last = this.#last
    this.#last = value
    if (this.#isFirst) {
      this.#isFirst = false
      return { value, gap: false }
    }
    if (this.#isSame(last, value)) return null
    return { value, gap: this.#isGap(last, value, heard) }
  }

  async #read(oneShot: WatchFn | null): Promise<T | null> {
    try {
      // Only `exists` can set a watch on a missing node.
      if (oneShot !== null && (await this.#session.request(exists, this.path, this.serverPath, undefined, oneShot)) === null)
        return null
      return await this.#session.request(this.#aspect.operation, this.path, this.serverPath, undefined, oneShot)
    } catch (error) {
      if (isZooKeeperError(error, 'NO_NODE')) return null
      throw error
    }
  }

  #isSame(last: T | null, value: T | null): boolean {
    if (last === null || value === null) return last === value
    const { zxid } = this.#aspect
    return isSameNode(last, value) && last.stat[zxid] === value.stat[zxid] && this.#count(last) === this.#count(value)
  }

  #isGap(last: T | null, value: T | null, { lives, changes, gaps }: EventCounts): boolean {
    if (last !== null && value !== null && isSameNode(last, value)) return this.#count(value) !== this.#count(last) + 1
    if (last !== null && value !== null) return true
    return gaps > 0 || lives !== 1 || (value === null ? changes : this.#count(value)) !== 0
  }

  #count(value: T): number {
    return this.#aspect.changeCount(value.stat)
  }
}
