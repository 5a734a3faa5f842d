/** The value of `lastOp` when there is no operation to show. */
export const NO_OPERATION = 0

/** The statistics of a connection that four-letter words show. Plain fields, because every request writes them. */
export class ConnectionStatistics {
  /** A wall-clock time. */
  readonly establishedMs: number
  received = 0
  sent = 0
  /** The opcode of the last request; `NO_OPERATION` before the first one and after a failed write. */
  lastOp: number = NO_OPERATION
  /** The last xid that was not a special one, such as that of pings; -1 before the first. */
  lastCxid = -1
  /** Zxid of the last reply, -1 before the first. */
  lastZxid = -1
  /** The monotonic time of the last reply. */
  lastResponseMs = 0
  lastLatencyMs = 0
  minLatencyMs = 0
  maxLatencyMs = 0
  latencySumMs = 0
  latencyCount = 0
  /** The traffic since `top` last began to measure. `crst` does not clear it. */
  measuredRequests = 0
  measuredBytesIn = 0
  measuredBytesOut = 0
  /** The monotonic time since which a write waits for the `WriteBudget`; -1 if none does. */
  heldSinceMs = -1
  /** The total duration of the finished waits for the write budget, without the time before the measurement began. */
  private heldMs = 0
  /** The connection has sent `srvr` or `admn`, as the console and the commands do to find members. */
  isProbe = false

  constructor(nowMs: number) {
    this.establishedMs = nowMs
  }

  /** Records a reply. `cxid` is negative for special requests, such as pings. */
  replied(op: number, cxid: number, zxid: number, latencyMs: number, monotonicMs: number): void {
    this.sent++
    this.lastOp = op
    if (cxid >= 0) this.lastCxid = cxid
    this.lastZxid = zxid
    this.lastResponseMs = monotonicMs
    this.lastLatencyMs = latencyMs
    if (this.latencyCount === 0 || latencyMs < this.minLatencyMs) this.minLatencyMs = latencyMs
    if (latencyMs > this.maxLatencyMs) this.maxLatencyMs = latencyMs
    this.latencySumMs += latencyMs
    this.latencyCount++
  }

  /** How long writes have waited for the budget since `top` last began to measure. */
  measuredHeldMs(nowMs: number): number {
    return this.heldMs + (this.heldSinceMs < 0 ? 0 : Math.max(0, nowMs - this.heldSinceMs))
  }

  released(nowMs: number): void {
    this.heldMs = this.measuredHeldMs(nowMs)
    this.heldSinceMs = -1
  }

  beginMeasurement(nowMs: number): void {
    this.heldMs -= this.measuredHeldMs(nowMs)
    this.measuredRequests = 0
    this.measuredBytesIn = 0
    this.measuredBytesOut = 0
  }

  reset(): void {
    this.received = 0
    this.sent = 0
    this.lastOp = NO_OPERATION
    this.lastCxid = -1
    this.lastZxid = -1
    this.lastResponseMs = 0
    this.lastLatencyMs = 0
    this.minLatencyMs = 0
    this.maxLatencyMs = 0
    this.latencySumMs = 0
    this.latencyCount = 0
  }
}
