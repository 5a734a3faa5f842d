// Decides when replies and events are sent. They accumulate in one buffer per connection, and the flusher writes all buffers
// together, so that many replies share one system call.

import type { FanOut } from '../../runtime/network.ts'
import type { TimerHandle, Timers } from '../../runtime/runtime.ts'
import { type EventLoop, Scheduler } from '../../runtime/scheduler.ts'
import type { ServerMetrics } from '../../telemetry/metrics/server-metrics.ts'
import { OutputBufferPool } from './output-buffer-pool.ts'
import { WatchEventFanOut } from './watch-event-fan-out.ts'

/** The longest that `flushSoon` holds replies back. */
const REPLY_HELD_MS_MAX = 4
/** The maximum number of connections with unflushed output. Adding another connection triggers a flush. */
const UNFLUSHED_MAX = 64
/** The limit on the unsent events of all blocked clients together. */
const EVENT_BYTES_OWED_MAX = 64 * 1024 * 1024

/** A connection that buffers its output. */
interface Flushable {
  flush(): void
}

export class ReplyFlusher {
  readonly buffers: OutputBufferPool = new OutputBufferPool()
  /** Sends events that have thousands of recipients; null to write them to each connection separately. */
  readonly sharedEvent: WatchEventFanOut | null
  /** The length of the unsent events of all blocked clients. `ClientOutput` updates it. */
  eventBytesOwed = 0
  private readonly metrics: ServerMetrics
  private readonly timers: Timers
  private readonly unflushed: Flushable[] = []
  private isFlushing = false
  /** Set while replies are held back. */
  private timer: TimerHandle | null = null
  private readonly flushNow = (): void => this.flushAll()

  constructor(metrics: ServerMetrics, loop: EventLoop, fanOut: FanOut | null) {
    this.metrics = metrics
    this.timers = loop.timers
    this.sharedEvent = fanOut === null ? null : new WatchEventFanOut(fanOut, Scheduler.of(loop), this.flushNow)
  }

  get isOwedTooMuch(): boolean {
    return this.eventBytesOwed > EVENT_BYTES_OWED_MAX
  }

  /** Registers a connection that is about to buffer output. */
  add(connection: Flushable): void {
    // Flush early, so that an event for 10,000 clients does not occupy 10,000 buffers. This is safe because the earlier buffers
    // hold only complete frames.
    if (this.unflushed.length >= UNFLUSHED_MAX && !this.isFlushing) this.flushAll()
    this.unflushed.push(connection)
  }

  /** Writes all buffered output to the sockets. */
  flushAll(): void {
    this.timer?.cancel()
    this.timer = null
    this.sharedEvent?.send()
    const { unflushed } = this
    this.isFlushing = true
    // Flushing one connection may close others, which can add to the list.
    for (let i = 0; i < unflushed.length; i++) (unflushed[i] as Flushable).flush()
    unflushed.length = 0
    this.isFlushing = false
  }

  /** Flushes after a short delay, in case more replies to the same clients follow. */
  flushSoon(): void {
    if (this.unflushed.length > 0) this.timer ??= this.timers.after(REPLY_HELD_MS_MAX, this.flushNow)
  }

  /** Records an event with a frame of this length in the metrics. */
  countEvent(length: number): void {
    const { connections, watches } = this.metrics
    connections.packetsSent++
    watches.notificationBytes += length
  }
}
