// Limits the bytes of writes that a server has in flight. Writes can queue in two places, and each has a congestion window, as in TCP:
//
//   window    a write leaves it when                        the queue would delay
//   links     a later echo returns, or it is answered       lease confirmations, and so all reads
//   commits   it is answered                                other clients' writes
//
// An echo is the round trip of a lease confirmation. It crosses the same links as the writes, but touches no disk. So a slow fsync is never
// mistaken for low bandwidth.
//
// A window's size is the measured throughput times a target latency. The target derives from the base latency: the latency without load.
// The base latency is at most each measured latency, and at least the part of it that the traffic cannot explain. So the estimate rises
// with a longer round trip or a slower fsync, but not with a backlog.

import { Ring } from '@tskeeper/core'
import { LargestWriteTracker, type WritePipelineStats } from '../telemetry/metrics/write-pipeline-stats.ts'

/** The bytes charged for a write in addition to its request frame: the headers of its proposal and commit packets. */
const WRITE_OVERHEAD_BYTES = 128

/** A position in the stream of writes, whose latency is measured. */
interface Mark {
  readonly end: number
  readonly sentMs: number
  /** The start of the measured range: the window's `passed` when this mark was sent, with that position's send time and `loggedBytes`. */
  readonly from: number
  readonly fromMs: number
  readonly fromLoggedBytes: number
  readonly loggedBytes: number
  readonly appliedBytes: number
}

const MARKS_PER_WINDOW = 4
/** A measurement is valid for a second, or for this many times the base latency, because a new one takes several round trips. */
const VALID_BASES = 64

abstract class Window {
  /** The cost of all writes that have entered the window, and of those that have left it. */
  sent = 0
  passed = 0
  baseMs = 0
  protected readonly flow: WritePipelineStats
  protected readonly marks = new Ring<Mark>()
  protected lastCost = 0
  private fromMs = 0
  private fromLoggedBytes = 0
  private markedEnd = 0
  /** The window size derived from latency measurements, in bytes; 0 without a valid measurement. */
  protected measuredLimit = 0
  private measuredMs = 0

  constructor(flow: WritePipelineStats) {
    this.flow = flow
  }

  protected abstract get limit(): number
  protected abstract get targetMs(): number
  /** Computes the window's limit, given that `bytes` have left it since the mark was sent. */
  protected abstract measure(mark: Mark, bytes: number, nowMs: number): number

  get used(): number {
    return this.sent - this.passed
  }

  /** Positive if the window is empty or fits another write of the last size. No overshoot is allowed, as it would add up across members. */
  get available(): number {
    return this.limit - this.used - Math.min(this.used, this.lastCost)
  }

  /** Returns true if this write's latency will be measured. */
  add(cost: number, nowMs: number): boolean {
    if (this.used === 0) {
      this.passedUpTo(nowMs, this.flow.loggedBytes)
      if (this.isOutdated(this.measuredMs, nowMs)) this.forget(nowMs)
    }
    this.sent += cost
    this.lastCost = cost
    if (!this.isMarkDue()) return false
    this.markedEnd = this.sent
    const { appliedBytes, loggedBytes } = this.flow
    const { sent: end, passed: from, fromMs, fromLoggedBytes } = this
    this.marks.push({ end, sentMs: nowMs, from, fromMs, fromLoggedBytes, loggedBytes, appliedBytes })
    return true
  }

  protected isMarkDue(): boolean {
    return (this.sent - Math.max(this.markedEnd, this.passed)) * MARKS_PER_WINDOW >= this.limit
  }

  /** Updates the limit from the completed latency measurements. */
  update(nowMs: number): void {
    for (let mark = this.marks.peek(); mark !== null && mark.end <= this.passed; mark = this.marks.peek()) {
      const latencyMs = nowMs - mark.sentMs
      this.baseMs = Math.min(this.baseMs, latencyMs)
      const limit = this.measure(mark, this.passed - mark.from, nowMs)
      this.marks.shift()
      this.passedUpTo(mark.sentMs, mark.loggedBytes)
      // Do not lower the limit while latency is on target: a low rate then means only that clients had little to write.
      if (limit < this.limit && latencyMs <= this.targetMs && !this.isOutdated(this.measuredMs, nowMs)) continue
      this.setLimit(Math.ceil(limit), nowMs)
    }
  }

  /** Records that everything sent up to `sentMs` has left the window. */
  protected passedUpTo(sentMs: number, loggedBytes: number): void {
    this.fromMs = Math.max(this.fromMs, sentMs)
    this.fromLoggedBytes = Math.max(this.fromLoggedBytes, loggedBytes)
  }

  protected forget(nowMs: number): void {
    this.setLimit(0, nowMs)
  }

  private setLimit(limit: number, nowMs: number): void {
    this.measuredLimit = limit
    this.measuredMs = nowMs
  }

  /** Extra bytes that round a growing window to whole writes. Without them, a window of one large write would never reach two. */
  protected rounding(growth: number, bytes: number): number {
    return growth > 1 ? Math.min(bytes, this.lastCost) / 2 : 0
  }

  protected isOutdated(measuredMs: number, nowMs: number): boolean {
    return nowMs - measuredMs > Math.max(1000, VALID_BASES * this.baseMs)
  }
}

/** The acceptable queueing delay. It is well below the lease of a typical session. */
const QUEUE_MS = 500
/** Any link or disk is expected to carry 2 Mbit/s. */
const SLOWEST_BYTES_PER_MS = 256
/** The minimum window, which a member keeps even while other members fill a queue. */
const WINDOW_BYTES_MIN = SLOWEST_BYTES_PER_MS * QUEUE_MS
/** The maximum window, as a multiple of the bytes measured. A rate-limited link passes short bursts at full speed, inflating the rate. */
const GROWTH_MAX = 8
/** The largest window that rejected writes can justify. They cross only the link to the leader, which may be faster than the others. */
const REFUSED_BYTES_MAX = 1536 * 1024

class LinkWindow extends Window {
  /** The value of `loggedBytes` when the last completed echo was sent. The proposals up to there preceded that echo. */
  private echoedBytes = 0

  /** The window size in bytes. Its minimum is small, because all members' windows add up. It is larger until the first measurement. */
  protected get limit(): number {
    return this.measuredLimit === 0
      ? Math.floor(2 * SLOWEST_BYTES_PER_MS * this.targetMs)
      : Math.max(WINDOW_BYTES_MIN, this.measuredLimit)
  }

  protected get targetMs(): number {
    return QUEUE_MS + 2 * Math.min(this.baseMs, QUEUE_MS)
  }

  protected measure({ sentMs, fromMs, fromLoggedBytes }: Mark, bytes: number, nowMs: number): number {
    // Use the sending duration if it exceeds the latency: slowly sent bytes may have crossed the links long before the echo.
    const growth = Math.min(GROWTH_MAX, this.targetMs / Math.max(nowMs - sentMs, sentMs - fromMs, 1))
    // Subtract `used`: writes sent after the echo may already be logged here while still queued on the links to other members.
    const provenBytes = Math.max(growth * (this.flow.loggedBytes - fromLoggedBytes - this.used), REFUSED_BYTES_MAX)
    return Math.min(growth * bytes, provenBytes) + this.rounding(growth, bytes)
  }

  echoSent(sentMs: number): (nowMs: number) => void {
    const { sent, used, echoedBytes, flow } = this
    const { loggedBytes } = flow
    return (nowMs) => {
      const latencyMs = nowMs - sentMs
      const trafficMs = Math.max(used, flow.loggedBytes - echoedBytes) / SLOWEST_BYTES_PER_MS
      this.baseMs = Math.min(latencyMs, Math.max(this.baseMs, latencyMs - trafficMs))
      this.echoedBytes = loggedBytes
      this.passed = Math.max(this.passed, sent)
      this.passedUpTo(sentMs, loggedBytes)
      this.update(nowMs)
    }
  }
}

/** The size of an efficient batch, in writes and in bytes. With only 1,000 writes, 64 pipelining connections lose 25% of throughput. */
const BATCH_WRITES = 2500
const BATCH_BYTES = 3 * 1024 * 1024
/** The maximum commit window. It bounds memory use, because a member keeps a copy of each unanswered write. */
const UNANSWERED_BYTES_MAX = 32 * 1024 * 1024
/** The write bytes admitted even without free memory. The total for all members must fit into the leader's memory reserve. */
const MEMORY_BYTES_MIN = 1024 * 1024
/** The target latency as a multiple of the base latency. With this value, each measurement without queueing triples the window. */
const TARGET_BASES = 4
/** The most latency that processing one full batch is expected to add to the base latency. */
const BATCH_MS = 200
/** Lower latencies are rounded up to this, so that noise does not grow the window. The minimum window already allows 60 MB/s here. */
const QUICK_MS = 50
/** The assumed commit rate of other members' writes. Their size is unknown, so this is the rate of small writes, the slowest. */
const OTHER_BYTES_PER_MS = 4000
/** The maximum queueing delay on a throttled disk. It is well below `syncLimit`, and still lets the window double with 600 ms fsyncs. */
const DISK_QUEUE_MS = 2500

/**
 * The window of unanswered writes. The base latency can only be measured while the queue is nearly empty, so under sustained load the
 * window is occasionally drained.
 */
class CommitWindow extends Window {
  /** The base latency of the links. Unlike that of commits, it can be measured even under write load from other members. */
  distanceMs = 0
  private meanCost = 0
  private baseMeasuredMs = 0
  /** The value of `sent` when the window began to drain; -1 if it is not draining. */
  private drainedEnd = -1
  /** A cap on the window, derived from `certainBaseMs`. It stays valid on a throttled disk, where `floor` and `baseMs` are wrong. */
  private ceiling: number
  private certainBaseMs = 0
  private readonly firstCeiling: number
  /** The limit derived from the last memory check. */
  private memoryBytes = UNANSWERED_BYTES_MAX
  private readonly writeCapacity: () => number

  constructor(flow: WritePipelineStats, firstCeiling: number, writeCapacity: () => number) {
    super(flow)
    this.writeCapacity = writeCapacity
    this.firstCeiling = firstCeiling
    this.ceiling = firstCeiling
  }

  private get floor(): number {
    return Math.min(BATCH_BYTES, BATCH_WRITES * Math.ceil(this.meanCost || BATCH_BYTES))
  }

  protected get limit(): number {
    const limit = this.drainedEnd < 0 ? Math.max(this.floor, this.measuredLimit) : this.floor / TARGET_BASES
    return Math.floor(Math.min(this.ceiling, this.memoryBytes, limit))
  }

  protected get targetMs(): number {
    return TARGET_BASES * Math.max(this.baseMs, this.distanceMs)
  }

  override add(cost: number, nowMs: number): boolean {
    const countInFlight = this.used === 0 ? 0 : this.used / this.meanCost
    this.meanCost += (cost - this.meanCost) / (countInFlight + 1)
    return super.add(cost, nowMs)
  }

  protected override forget(nowMs: number): void {
    super.forget(nowMs)
    this.ceiling = this.firstCeiling
  }

  protected override isMarkDue(): boolean {
    return this.marks.size === 0 || super.isMarkDue()
  }

  protected measure(mark: Mark, bytes: number, nowMs: number): number {
    const isDraining = this.drainedEnd >= 0
    // A light load can be used to measure the base latency: even if it inflates the result, it yields at most the minimum window.
    const isLight = bytes <= Math.max(this.floor / TARGET_BASES, this.lastCost)
    if (isLight || (isDraining && mark.from >= this.drainedEnd)) {
      if (isDraining) this.baseMs = 0
      this.baseMeasuredMs = nowMs
      this.drainedEnd = -1
    } else if (!isDraining && nowMs - mark.sentMs > QUICK_MS && this.isOutdated(this.baseMeasuredMs, nowMs))
      this.drainedEnd = this.sent
    const ownMs = isLight ? 0 : (BATCH_MS * bytes) / this.floor
    if (isLight || bytes <= this.floor) this.baseMs = Math.max(this.baseMs, this.unexplainedMs(mark, bytes, nowMs) - ownMs)
    this.measureCeiling(mark, bytes, nowMs)
    // Checking the memory takes system calls, which a light load does not need.
    if (bytes >= MEMORY_BYTES_MIN / 2) this.memoryBytes = Math.max(MEMORY_BYTES_MIN, this.writeCapacity())
    // Even without a backlog, a write can take twice the base latency, because it waits for the disk's previous sync.
    const waitMs = this.targetMs / TARGET_BASES
    return Math.min(
      UNANSWERED_BYTES_MAX,
      (bytes * (this.targetMs - waitMs)) / Math.max(QUICK_MS, waitMs, nowMs - mark.sentMs - waitMs),
    )
  }

  private measureCeiling({ sentMs, appliedBytes, loggedBytes }: Mark, bytes: number, nowMs: number): void {
    const latencyMs = Math.max(1, nowMs - sentMs)
    // The sync may also have covered later writes, which are not applied yet.
    const diskBytes = this.flow.appliedBytes - appliedBytes + (this.flow.loggedBytes - loggedBytes)
    this.certainBaseMs = Math.min(latencyMs, Math.max(this.certainBaseMs, latencyMs - diskBytes / SLOWEST_BYTES_PER_MS))
    const growth = Math.max(DISK_QUEUE_MS, TARGET_BASES * this.certainBaseMs) / latencyMs
    this.ceiling = Math.max(WINDOW_BYTES_MIN, growth * bytes + this.rounding(growth, bytes), growth < 1 ? 0 : this.ceiling)
  }

  /** The mark's latency, minus the time this thread spent admitting later writes and the estimated time for other members' writes. */
  private unexplainedMs({ appliedBytes }: Mark, ownBytes: number, nowMs: number): number {
    const otherBytes = Math.max(0, this.flow.appliedBytes - appliedBytes - ownBytes)
    return nowMs - this.marks.at(this.marks.size - 1).sentMs - otherBytes / OTHER_BYTES_PER_MS
  }
}

export class WriteBudget {
  readonly unanswered: LargestWriteTracker = new LargestWriteTracker()
  private readonly commits: CommitWindow
  /** Null on a server without other members. */
  private readonly links: LinkWindow | null
  /** The cumulative cost of writes whose connections closed before the reply, and the part that `settle` has released. */
  private abandonedCost = 0
  private settledCost = 0
  /** The value of `commits.sent` when the current round began. The round ends when a write admitted after that is answered. */
  private roundEnd = 0

  /** `writeCapacity` returns the bytes of writes for which the server has memory. */
  constructor(flow: WritePipelineStats, hasLinks: boolean, writeCapacity: () => number) {
    // An ensemble member starts with a smaller window, because the first bursts of all members add up.
    this.commits = new CommitWindow(flow, hasLinks ? BATCH_BYTES / 2 : BATCH_BYTES, writeCapacity)
    this.links = hasLinks ? new LinkWindow(flow) : null
  }

  /** Above 0 if another write may be admitted. */
  get available(): number {
    return this.links === null ? this.commits.available : Math.min(this.commits.available, this.links.available)
  }

  get areLinksFull(): boolean {
    return this.links !== null && this.links.available <= 0
  }

  /** What a write of this length takes from the budget. */
  costOf(length: number): number {
    return length + WRITE_OVERHEAD_BYTES
  }

  admitted(cost: number, nowMs: number): void {
    this.commits.add(cost, nowMs)
    this.unanswered.entered(cost, this.commits.sent)
  }

  /** Charges `cost` bytes of an admitted write to the link window. Returns true if the caller should send an echo to measure latency. */
  sent(cost: number, nowMs: number): boolean {
    return this.links?.add(cost, nowMs) === true
  }

  /** Returns the function to call when the echo has returned. */
  echoSent(nowMs: number): (nowMs: number) => void {
    return this.links?.echoSent(nowMs) ?? (() => {})
  }

  answered(cost: number): void {
    this.commits.passed += cost
    this.unanswered.left(this.commits.passed)
  }

  /** Records the unanswered writes of a closed connection. They count against the budget until `settle` releases them. */
  abandoned(cost: number): void {
    this.abandonedCost += cost
  }

  /** Releases the budget of the writes that were abandoned so far, once they are applied. */
  settle(writes: { whenApplied(done: () => void): void }): void {
    const { abandonedCost } = this
    if (abandonedCost === this.settledCost) return
    writes.whenApplied(() => {
      this.answered(Math.max(0, abandonedCost - this.settledCost))
      this.settledCost = Math.max(this.settledCost, abandonedCost)
    })
  }

  /** Resizes both windows. Call after each batch of replies. Returns true if a round has ended: see `roundEnd`. */
  update(nowMs: number): boolean {
    const { commits, links } = this
    if (links !== null) {
      links.passed = Math.max(links.passed, links.sent - commits.used)
      links.update(nowMs)
      commits.distanceMs = links.baseMs
    }
    commits.update(nowMs)
    if (commits.passed <= this.roundEnd) return false
    this.roundEnd = commits.sent
    return true
  }
}
