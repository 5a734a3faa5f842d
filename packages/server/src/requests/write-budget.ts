// How many bytes of writes a server may have in flight. Everything else queues behind these writes: other clients' writes, and
// between members also the confirmations of leases. So the budget follows the rate at which the ensemble has lately committed them:
//
//   wanted     what it commits in three times the least latency of a write, or an efficient batch if that is more
//   at most    what it commits in half a second, plus that latency if a small write has shown it
//
// The rate is measured in rounds. A round lasts until one write, the probe, is answered. While writes meet no queue, the budget grows
// from round to round. So a distant quorum gets as many writes as keep it busy, and a saturated one gets no more.

/** What a write costs apart from its frame: the headers of its proposal and of its commit. */
const WRITE_OVERHEAD_BYTES = 128
/** A link of 8 Mbit/s carries this in an eighth of a second. */
const BUDGET_MIN = 128 * 1024
/** A member keeps a copy of each unanswered write. */
const BUDGET_MAX = 32 * 1024 * 1024
/** An efficient batch has this many writes, or this many bytes. With 1,000 writes, 64 pipelining connections lose a quarter of their rate. */
const BATCH_WRITES = 2500
const BATCH_BYTES = 3 * 1024 * 1024
/** Even without a backlog, a write can take twice the least latency, because it waits for the disk's previous sync. */
const UNQUEUED_LATENCIES = 3
/** Well below the lease of a usual session. */
const QUEUE_MS_MAX = 500
/** A budget that is not used stays valid for this many latencies, because it takes several of them to grow again. */
const VALID_LATENCIES = 200
/** The latency of a larger probe may come from a slow link instead of a distant one. */
const SMALL_PROBE_MAX = 16 * 1024

export class WriteBudget {
  private limit = BUDGET_MIN
  private validUntilMs = 0
  /** The cost of the unanswered writes of open connections. */
  private inFlight = 0
  private lastCost = 0
  /** The cost of all writes so far whose connections closed before the reply, and the part of it that has left the queues. */
  private abandonedCost = 0
  private settledCost = 0
  /** It never rises: a backlog, whether this member's or another's, must not justify a longer one. */
  private leastLatencyMs = QUEUE_MS_MAX
  private hasSentSmallProbe = false
  /** The writes that were answered in this round. `carried` leaves out the data of failed ones, which reached no log. */
  private readonly round = { beganMs: 0, count: 0, cost: 0, carried: 0 }
  /** When the probe was admitted; -1 if the next write becomes the probe. */
  private probeSentMs = -1
  /** The cost of the probe and of the unanswered writes before it. Writes are answered in order. */
  private untilProbe = 0

  /** Above 0 if nothing is in flight, or another write like the last one fits. The excesses of all members would add up. */
  get room(): number {
    const used = this.inFlight + (this.abandonedCost - this.settledCost)
    return this.limit - used - Math.min(used, this.lastCost)
  }

  /** What a write with a frame of this length takes from the budget. */
  costOf(frameLength: number): number {
    return frameLength + WRITE_OVERHEAD_BYTES
  }

  admitted(cost: number, nowMs: number): void {
    this.inFlight += cost
    this.lastCost = cost
    if (this.probeSentMs < 0) this.beginProbe(nowMs)
  }

  private beginProbe(nowMs: number): void {
    this.probeSentMs = nowMs
    this.untilProbe = this.inFlight
    this.hasSentSmallProbe ||= this.inFlight <= SMALL_PROBE_MAX
    if (nowMs - this.round.beganMs < QUEUE_MS_MAX) return
    // The server was idle, which says nothing about the rate.
    this.beginRound(nowMs)
    if (nowMs > this.validUntilMs) this.limit = BUDGET_MIN
  }

  answered(cost: number, isFailed: boolean): void {
    const { round } = this
    this.inFlight -= cost
    this.untilProbe -= cost
    round.count++
    round.cost += cost
    round.carried += isFailed ? WRITE_OVERHEAD_BYTES : cost
  }

  /** A connection with unanswered writes has closed. They take up room until `settle`, but the round must end without their answers. */
  abandoned(cost: number): void {
    this.inFlight -= cost
    this.abandonedCost += cost
    this.untilProbe = Math.min(this.untilProbe, this.inFlight)
    if (this.inFlight === 0) this.probeSentMs = -1
  }

  /** Frees the room of the writes that were abandoned so far, once they are applied. */
  settle(writes: { whenApplied(done: () => void): void }): void {
    const { abandonedCost } = this
    if (abandonedCost === this.settledCost) return
    writes.whenApplied(() => {
      this.settledCost = Math.max(this.settledCost, abandonedCost)
    })
  }

  /** Call after a batch of answers. If the probe was among them, sets the budget and returns true. */
  endRound(nowMs: number): boolean {
    if (this.probeSentMs < 0 || this.untilProbe > 0) return false
    const latencyMs = nowMs - this.probeSentMs
    // If the probe was abandoned, an earlier write has ended the round.
    if (this.abandonedCost === this.settledCost) this.leastLatencyMs = Math.min(this.leastLatencyMs, latencyMs)
    const limit = this.measuredLimit(nowMs)
    const hasQueued = latencyMs > Math.min(UNQUEUED_LATENCIES * this.leastLatencyMs, this.leastLatencyMs + QUEUE_MS_MAX)
    if (limit >= this.limit / 2 || hasQueued || nowMs > this.validUntilMs) {
      this.limit = limit
      this.validUntilMs = nowMs + VALID_LATENCIES * this.leastLatencyMs
    }
    this.probeSentMs = -1
    this.beginRound(nowMs)
    return true
  }

  private measuredLimit(nowMs: number): number {
    const { leastLatencyMs, round } = this
    const rate = round.carried / Math.max(1, nowMs - round.beganMs)
    const batch = Math.min(BATCH_BYTES, (BATCH_WRITES * round.cost) / round.count)
    const wanted = Math.max(batch, rate * UNQUEUED_LATENCIES * leastLatencyMs)
    const longestMs = QUEUE_MS_MAX + (this.hasSentSmallProbe ? leastLatencyMs : 0)
    return Math.max(BUDGET_MIN, Math.floor(Math.min(wanted, rate * longestMs, BUDGET_MAX)))
  }

  private beginRound(nowMs: number): void {
    const { round } = this
    round.beganMs = nowMs
    round.count = 0
    round.cost = 0
    round.carried = 0
  }
}
