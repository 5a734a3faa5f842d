// Sends an event to thousands of clients without copying it into each one's buffer. Every socket costs a system call, so 20,000
// clients take a third of a second. A few hundred get the event per turn of the event loop, and the rest wait in a queue.
//
// A connection joins the queue only if it has no other output. If it gets some while it waits, it first moves the queued events
// into its own buffer. This preserves the order of its events and replies.

import { type Steps, YIELD_TO_EVENT_LOOP } from '@tskeeper/core'
import { NO_BYTES, Ring } from '@tskeeper/protocol/basics'
import type { FanOut, NetworkConnection } from '../../runtime/network.ts'
import { type Scheduler, type Task, TaskPriority } from '../../runtime/scheduler.ts'
import type { ConnectionStatistics } from './connection-statistics.ts'

/** The members of `ClientConnection` through which it receives shared events. */
interface Recipient {
  readonly socket: NetworkConnection
  readonly statistics: ConnectionStatistics
  sharedEvents: Uint8Array | null
  sharedEventsOffered(): void
}

export class WatchEventFanOut {
  private readonly fanOut: FanOut
  private readonly scheduler: Scheduler
  /** Writes the output buffers of all connections to their sockets. */
  private readonly flush: () => void
  /** The waiting connections. Some may already have moved their events into their own buffers. */
  private readonly waitQueue = new Ring<Recipient>()
  /**
   * The last result of `joined`, and the earlier events that it extended. With this cache, clients that wait for the same events
   * share one array.
   */
  private last: Uint8Array = NO_BYTES
  private lastBefore: Uint8Array | null = null
  private task: Task | null = null

  constructor(fanOut: FanOut, scheduler: Scheduler, flush: () => void) {
    this.fanOut = fanOut
    this.scheduler = scheduler
    this.flush = flush
  }

  /**
   * Queues an event for a connection that has no other output. Returns false if the event is too long or has too few recipients.
   */
  add(connection: Recipient, frame: Uint8Array, length: number, audience: number): boolean {
    const before = connection.sharedEvents
    if (before === null && audience < this.fanOut.audienceMin) return false
    if ((before?.length ?? 0) + length > this.fanOut.lengthMax) return false
    connection.sharedEvents = this.joined(before, frame, length)
    if (before === null) this.waitQueue.push(connection)
    return true
  }

  private joined(before: Uint8Array | null, frame: Uint8Array, length: number): Uint8Array {
    const start = before?.length ?? 0
    let isSame = before === this.lastBefore && this.last.length === start + length
    for (let at = 0; isSame && at < length; at++) isSame = this.last[start + at] === frame[at]
    if (isSame) return this.last
    this.lastBefore = before
    this.last = new Uint8Array(start + length)
    this.last.set(before ?? NO_BYTES)
    this.last.set(frame.subarray(0, length), start)
    return this.last
  }

  /** Starts sending to the queued connections. The first group gets its events now, the others one group per turn. */
  send(): void {
    if (this.waitQueue.size === 0 || this.task?.isActive) return
    this.task = this.scheduler.run(this.sendRest(), TaskPriority.HIGH)
    this.sendSome()
  }

  private *sendRest(): Steps {
    while (this.waitQueue.size > 0) {
      this.sendSome()
      this.flush()
      yield YIELD_TO_EVENT_LOOP
    }
  }

  private sendSome(): void {
    // A connection is in the queue twice if it moved its events to its own buffer and then got new shared events. The sets remove
    // duplicates.
    const groups = new Map<Uint8Array, Set<Recipient>>()
    for (let left = this.fanOut.countMax; left > 0; left--) {
      const connection = this.waitQueue.shift()
      if (connection === null) break
      const { sharedEvents } = connection
      if (sharedEvents === null) continue
      groups.set(sharedEvents, (groups.get(sharedEvents) ?? new Set<Recipient>()).add(connection))
    }
    for (const [bytes, group] of groups) this.sendTo(group, bytes)
  }

  private sendTo(group: ReadonlySet<Recipient>, bytes: Uint8Array): void {
    // Sending to the previous group may have closed some of these connections.
    const connections = [...group].filter(({ sharedEvents }) => sharedEvents === bytes)
    const taken = this.fanOut.offer(
      connections.map(({ socket }) => socket),
      bytes,
      bytes.length,
    )
    for (const [index, connection] of connections.entries()) {
      const count = taken[index] as number
      connection.statistics.measuredBytesOut += count
      connection.sharedEvents = count < bytes.length ? bytes.subarray(count) : null
    }
    for (const connection of connections) connection.sharedEventsOffered()
  }
}
