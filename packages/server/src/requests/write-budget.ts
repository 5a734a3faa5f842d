// How many bytes of writes a server may have in flight. Everything else queues behind these writes: other clients' writes, and
// between members also the confirmations of leases. So the budget is what the ensemble has lately committed in a short time, the horizon:
//
//   budget  = rate of the last round * horizon
//   horizon = 3 * the latency of a write that meets no queue, within bounds
//
// A round lasts until one write, the probe, is answered. While writes take less than the horizon, the budget grows from round to
// round. So a distant or slow quorum gets as many writes as keep it busy, and a saturated one gets no more.

/** What a write costs apart from its frame: the headers of its proposal and its commit, and the work for any request. */
const WRITE_OVERHEAD_BYTES = 128
/** A link of 8 Mbit/s carries this in an eighth of a second, and it is enough small writes for an efficient batch. */
const BUDGET_MIN = 128 * 1024
/** A member keeps a copy of each unanswered write. */
const BUDGET_MAX = 32 * 1024 * 1024
/** Even without a backlog, a write can take twice the least latency, because it waits for the disk's previous sync. */
const HORIZON_LATENCIES = 3
const HORIZON_MS_MIN = 10
/** Well below the lease of a usual session. It also bounds the error if other members' writes have inflated the latency. */
const HORIZON_MS_MAX = 500
/** After this time without writes, the last rate no longer counts. */
const IDLE_MS = 1000

export class WriteBudget {
  /** The budget, and the cost of the unanswered writes. */
  limit: number = BUDGET_MIN
  inFlight = 0
  private baseLatencyMs = 0
  private roundBeganMs = 0
  private answeredInRound = 0
  /** When the probe was admitted; -1 if the next write becomes the probe. */
  private probeSentMs = -1
  /** The cost of the probe and of the unanswered writes before it. Writes are answered in order. */
  private untilProbe = 0

  /** Negative if the budget is exceeded. */
  get room(): number {
    return this.limit - this.inFlight
  }

  /** What a write with a frame of this length takes from the budget. */
  costOf(frameLength: number): number {
    return frameLength + WRITE_OVERHEAD_BYTES
  }

  admitted(cost: number, nowMs: number): void {
    this.inFlight += cost
    if (this.probeSentMs >= 0) return
    this.probeSentMs = nowMs
    this.untilProbe = this.inFlight
    if (nowMs - this.roundBeganMs < IDLE_MS) return
    this.limit = BUDGET_MIN
    this.beginRound(nowMs)
  }

  answered(cost: number): void {
    this.inFlight -= cost
    this.untilProbe -= cost
    this.answeredInRound += cost
  }

  /** A connection with unanswered writes has closed. The round must end without their answers. */
  abandoned(cost: number): void {
    this.inFlight -= cost
    this.untilProbe = Math.min(this.untilProbe, this.inFlight)
    if (this.inFlight === 0) this.probeSentMs = -1
  }

  /** Call after a batch of answers. If the probe was among them, sets the budget and returns true. */
  endRound(nowMs: number): boolean {
    if (this.probeSentMs < 0 || this.untilProbe > 0) return false
    const latencyMs = nowMs - this.probeSentMs
    // A higher latency is believed only under the least budget. Otherwise the server's own backlog would justify a longer one.
    if (latencyMs < this.baseLatencyMs || this.limit === BUDGET_MIN) this.baseLatencyMs = latencyMs
    const horizonMs = Math.min(Math.max(HORIZON_LATENCIES * this.baseLatencyMs, HORIZON_MS_MIN), HORIZON_MS_MAX)
    const rate = this.answeredInRound / Math.max(1, nowMs - this.roundBeganMs)
    this.limit = Math.min(Math.max(Math.floor(rate * horizonMs), BUDGET_MIN), BUDGET_MAX)
    this.probeSentMs = -1
    this.beginRound(nowMs)
    return true
  }

  private beginRound(nowMs: number): void {
    this.roundBeganMs = nowMs
    this.answeredInRound = 0
  }
}
