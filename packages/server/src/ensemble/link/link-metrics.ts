// Metrics of the links between a leader and its learners.

import { type ByteWriter, QuorumPacketSpan, QuorumPacketType } from '@tskeeper/protocol/server'
import type { Clock } from '../../runtime/runtime.ts'
import type { Summary } from '../../telemetry/metrics/summary.ts'

/** Counts the packets on the link to an observer, for the admin commands. Links to followers have no counters, to keep writes cheap. */
export class LinkPacketCounters {
  /** Milliseconds since 1970. */
  readonly establishedAtMs: number
  packetsReceived = 0
  requestCount = 0
  packetsSent = 0
  /** The zxid of the last sent packet that carried a zxid, or -1 if there was none. */
  lastZxid = -1
  private readonly span = new QuorumPacketSpan()

  constructor(establishedAtMs: number) {
    this.establishedAtMs = establishedAtMs
  }

  received(type: number): void {
    this.packetsReceived++
    if (type === QuorumPacketType.request) this.requestCount++
  }

  /** Counts the packets that are being sent. The writer must contain only complete packets. */
  sent(packets: ByteWriter): void {
    this.packetsSent += this.scan(packets, true)
  }

  /** The number of packets in the writer. */
  count(packets: ByteWriter): number {
    return this.scan(packets, false)
  }

  private scan({ view, position }: ByteWriter, isLeaving: boolean): number {
    const { span } = this
    let count = 0
    for (let at = 0; at < position && span.scan(view, at, position, Number.MAX_SAFE_INTEGER) === 0; at = span.end) {
      count++
      if (isLeaving && span.zxid > 0) this.lastZxid = span.zxid
    }
    return count
  }

  reset(): void {
    this.packetsReceived = 0
    this.requestCount = 0
    this.packetsSent = 0
    this.lastZxid = -1
  }
}

/**
 * Measures how long packets wait to be sent on a link. Callers pass in the number of packets, because they write many at a time.
 * A packet that is sent in the turn in which it was written has a wait of zero, so the clock is read only under backpressure.
 */
export class LinkQueueMetrics {
  private readonly clock: Clock
  private readonly size: Summary
  private readonly timeMs: Summary | null
  private count = 0
  /** The monotonic time since which the oldest packet has waited, or -1. */
  private heldSinceMs = -1

  constructor(clock: Clock, size: Summary, timeMs: Summary | null) {
    this.clock = clock
    this.size = size
    this.timeMs = timeMs
  }

  add(count: number): void {
    this.count += count
  }

  /** Call when backpressure keeps the packets from being sent. */
  held(): void {
    if (this.count > 0 && this.heldSinceMs < 0) this.heldSinceMs = this.clock.monotonicMs()
  }

  /** Call when all packets are sent. */
  left(): void {
    if (this.count === 0) return
    this.size.record(this.count)
    this.timeMs?.record(this.heldSinceMs < 0 ? 0 : this.clock.monotonicMs() - this.heldSinceMs)
    this.count = 0
    this.heldSinceMs = -1
  }
}

/**
 * Measures a learner's acknowledgement latency by sampling one proposal at a time. So the cost does not depend on the number of
 * outstanding proposals, and the result shows how far a slow learner lags.
 */
export class AckLatencySampler {
  /** The latest sample; 0 before the first. */
  lastMs = 0
  private readonly clock: Clock
  private readonly latencyMs: Summary
  /** The zxid of the sampled proposal, or -1, and the monotonic time at which it was proposed. */
  private zxid = -1
  private proposedMs = 0

  constructor(clock: Clock, latencyMs: Summary) {
    this.clock = clock
    this.latencyMs = latencyMs
  }

  proposed(zxid: number, nowMs: number): void {
    if (this.zxid >= 0) return
    this.zxid = zxid
    this.proposedMs = nowMs
  }

  /** Call when the learner has acknowledged everything up to `zxid`. */
  acknowledged(zxid: number): void {
    if (this.zxid < 0 || zxid < this.zxid) return
    this.zxid = -1
    this.lastMs = this.clock.monotonicMs() - this.proposedMs
    this.latencyMs.record(this.lastMs)
  }
}
