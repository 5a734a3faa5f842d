// The idle workers of one queue on this member. A place in the wait queue is a child watch, so it is counted and removed as watches are.
//
// A free job wakes only as many workers as it needs, the longest waiting first. But a woken worker may be frozen. So while a job stays
// free, each wave wakes four times as many as the one before, and the fifth wakes all.

import { type ByteArea, byteAreaOf, type Database, WATCH_STANDARD } from '@tskeeper/core'
import type { TimerHandle } from '@tskeeper/protocol/basics'
import { dueMs } from '@tskeeper/protocol/layouts'
import { DueSearch, dueJobs, type Room, roomOf, type WorkerTerms, waitQueuePathOf } from '@tskeeper/protocol/queues'
import { EventType, utf8Bytes } from '@tskeeper/protocol/server'
import type { ClientConnection } from '../connections/listener/client-connection.ts'
import type { EventLoop } from '../runtime/scheduler.ts'
import type { ServedQueue } from './served-queue.ts'

const WAVE_MS = 200
const WAVES = [4, 16, 64]
/** The most free jobs that are counted at a time. The woken workers' next looks count the rest. */
const COUNTED_MAX = 256
/** Clocks may be set, so they are read again after this time. */
const SLEEP_MS_MAX = 60_000

type Watches = Database['watches']

interface Waiter {
  readonly count: number
  /** The worker's clock minus this member's monotonic one. */
  readonly offsetMs: number
  /** `changeCount` when it last found no job. It may skip jobs that others take, so only a later change wakes it. */
  readonly changeCount: number
}

export class WorkerWaitQueue {
  private readonly queue: ServedQueue
  private readonly isRankTime: boolean
  private readonly watches: Watches
  private readonly runtime: EventLoop
  private readonly path: ByteArea
  private readonly waiters = new Map<ClientConnection, Waiter>()
  /** The jobs that woken workers are expected to claim. */
  private readonly promised = new Map<ClientConnection, number>()
  /** For each connection that has used this wait queue, the set of its wait queues. */
  private readonly users = new Map<ClientConnection, Set<WorkerWaitQueue>>()
  private changeCount = 0
  private waveCount = 0
  private isCheckDue = false
  private wave: TimerHandle | null = null
  private alarm: { readonly atMs: number; readonly timer: TimerHandle } | null = null
  /** The time of the last write of the admissions or of a timed pause, and when this member first saw it. */
  private written = { mtimeMs: 0, seenMs: 0 }

  constructor(queue: ServedQueue, isRankTime: boolean, watches: Watches, runtime: EventLoop) {
    this.queue = queue
    this.isRankTime = isRankTime
    this.watches = watches
    this.runtime = runtime
    this.path = byteAreaOf(utf8Bytes(waitQueuePathOf(queue.paths.entries, isRankTime)))
  }

  /** Guesses the room for claims. Only the leader's clock counts, which is at least as far from the last write as this member's. */
  room(): Room {
    const { clock } = this.runtime
    const settings = this.queue.settings(this.queue, clock.nowMs())
    const mtimeMs = Math.max(settings.log?.mtimeMs ?? 0, settings.timedPause?.ctimeMs ?? 0)
    const nowMs = clock.monotonicMs()
    if (mtimeMs === 0) return roomOf(settings)
    if (mtimeMs !== this.written.mtimeMs) this.written = { mtimeMs, seenMs: nowMs }
    return roomOf({ ...settings, nowMs: Math.max(settings.nowMs, mtimeMs + nowMs - this.written.seenMs) })
  }

  /**
   * Records a look, with the room and the next due time that it has seen. With `terms`, the worker joins the wait queue, or keeps its
   * place.
   */
  noteLook(connection: ClientConnection, terms: WorkerTerms | null, room: Room, nextMs: number): void {
    const wasPromised = this.promised.delete(connection)
    if (terms !== null) {
      if (!this.isWaiting(connection)) this.waiters.delete(connection)
      this.watches.addChild(connection, this.path, 0, this.path.bytes.length, WATCH_STANDARD)
      const offsetMs = terms.nowMs - this.runtime.clock.monotonicMs()
      this.waiters.set(connection, { count: Math.max(1, terms.count), offsetMs, changeCount: this.changeCount })
      // That time may pass before the next check, which would see a free job but no change.
      this.setAlarm(this.waitMsOf(room, nextMs - terms.nowMs))
    }
    if (terms !== null || wasPromised) this.checkSoon()
  }

  /** The queue's nodes are changing, or its time has come. */
  noteChange(): void {
    this.changeCount++
    this.checkSoon()
  }

  noteUser(connection: ClientConnection, waitQueues: Set<WorkerWaitQueue>): void {
    this.users.set(connection, waitQueues.add(this))
  }

  /** The connection has closed. */
  forget(connection: ClientConnection): void {
    this.users.delete(connection)
    this.waiters.delete(connection)
    if (this.promised.delete(connection)) this.checkSoon()
  }

  hasWaiters(): boolean {
    return this.waiters.keys().some((connection) => this.isWaiting(connection))
  }

  /** The index is dropped, so all workers must look again. They are woken after `delayMs`. */
  close(delayMs: number): void {
    for (const waitQueues of this.users.values()) waitQueues.delete(this)
    const connections = [...this.waiters.keys()]
    this.waiters.clear()
    this.wave?.cancel()
    this.alarm?.timer.cancel()
    if (connections.length > 0) wakeLater(connections, this.path, this.watches, this.runtime, delayMs)
  }

  private isWaiting(connection: ClientConnection): boolean {
    return this.watches.childModes(connection, this.path, 0, this.path.bytes.length) !== 0
  }

  /** Not at once, because the tree may be in the middle of a transaction. */
  private checkSoon(): void {
    if (this.isCheckDue || this.waiters.size === 0) return
    this.isCheckDue = true
    this.runtime.timers.soon(() => {
      this.isCheckDue = false
      this.check(0)
    })
  }

  /** Wakes workers for the free jobs that no woken one will claim, and at least `leastCount` workers if any job is free. */
  private check(leastCount: number): void {
    const { queue, isRankTime, waiters } = this
    const { clock, timers } = this.runtime
    const nowMs = clock.monotonicMs()
    const fastestMs = waiters.values().reduce((most, { offsetMs }) => Math.max(most, nowMs + offsetMs), 0)
    const room = this.room()
    const search = new DueSearch(fastestMs)
    const countedMax = waiters.size === 0 ? 0 : Math.min(room.count, COUNTED_MAX)
    const jobs = Iterator.from(dueJobs(queue, isRankTime, search))
      .take(countedMax)
      .toArray()
    const firstDueMs = Math.min(...jobs.map((job) => dueMs(job, isRankTime)))
    let waitMs = this.waitMsOf(room, search.nextMs - fastestMs)
    let wantedCount = this.promised.values().reduce((rest, count) => rest - count, jobs.length)
    let wokenCount = 0
    /** Whether a worker stays asleep that could take a free job. */
    let hasOthers = false
    for (const [connection, { count, offsetMs, changeCount }] of jobs.length === 0 ? [] : waiters) {
      const workerNowMs = nowMs + offsetMs
      if (firstDueMs > workerNowMs) {
        waitMs = Math.min(waitMs, firstDueMs - workerNowMs)
        continue
      }
      if (changeCount === this.changeCount) continue
      hasOthers = wantedCount <= 0 && wokenCount >= leastCount
      if (hasOthers) break
      waiters.delete(connection)
      if (!wake(connection, this.path, this.watches)) continue
      this.promised.set(connection, count)
      wantedCount -= count
      wokenCount += 1
    }
    this.setAlarm(waiters.size === 0 ? Number.POSITIVE_INFINITY : waitMs)
    if (hasOthers || (jobs.length > 0 && this.promised.size > 0)) this.wave ??= timers.after(WAVE_MS, () => this.nextWave())
    else {
      this.wave?.cancel()
      this.wave = null
      this.waveCount = 0
      this.promised.clear()
    }
  }

  /** When time alone frees another job. The next delay ends in `delayMs`. */
  private waitMsOf(room: Room, delayMs: number): number {
    return room.count > 0 ? delayMs : this.queue.index.free.size > 0 ? room.waitMs : Number.POSITIVE_INFINITY
  }

  private nextWave(): void {
    this.wave = null
    this.promised.clear()
    this.check(WAVES[this.waveCount++] ?? Number.POSITIVE_INFINITY)
  }

  /** An earlier alarm stays: it only causes one more check. */
  private setAlarm(waitMs: number): void {
    const { clock, timers } = this.runtime
    const delayMs = Math.max(1, Math.ceil(Math.min(waitMs, SLEEP_MS_MAX)))
    const atMs = clock.monotonicMs() + delayMs
    if (!Number.isFinite(waitMs) || (this.alarm !== null && this.alarm.atMs <= atMs)) return
    const ring = (): void => {
      this.alarm = null
      this.noteChange()
    }
    this.alarm?.timer.cancel()
    this.alarm = { atMs, timer: timers.after(delayMs, ring) }
  }
}

/** Never at once, because the tree may be in the middle of a transaction. It is no method, so that the timer holds no index. */
function wakeLater(
  connections: ClientConnection[],
  path: ByteArea,
  watches: Watches,
  { timers }: EventLoop,
  delayMs: number,
): void {
  const wakeAll = (): void => {
    for (const connection of connections) wake(connection, path, watches)
  }
  if (delayMs === 0) timers.soon(wakeAll)
  else timers.after(delayMs, wakeAll)
}

/** Returns false if the client has removed its watch. */
function wake(connection: ClientConnection, path: ByteArea, watches: Watches): boolean {
  if (!watches.remove(connection, path, 0, path.bytes.length, 0, WATCH_STANDARD)) return false
  watches.notifyNow(connection, EventType.nodeChildrenChanged, path, 0, path.bytes.length)
  connection.flush()
  return true
}
