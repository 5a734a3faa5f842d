import { type HistogramCheckpoint, LogScaleHistogram } from './log-histogram.ts'

/** Percentile precision of a single summary: at most 3 % too low, 6.5 KB per histogram generation (see `rotate`). */
const SUMMARY_PRECISION_BITS = 5

/** Precision in a `SummarySet`, which may hold hundreds of summaries: at most 12 % too low, 1.6 KB per histogram generation. */
export const SUMMARY_SET_PRECISION_BITS = 3

/**
 * Statistics of a stream of measurements: count, sum, minimum, maximum and percentiles. Times are in milliseconds and may be
 * fractional.
 */
export class Summary {
  /** Number of values since the start or the last `reset`. */
  count: number = 0
  sum: number = 0
  /** Smallest value; Infinity while there is none, so read it through `minimum`. */
  min: number = Number.POSITIVE_INFINITY
  /** Largest value; 0 while there is none. */
  max: number = 0
  private readonly histogram: LogScaleHistogram

  constructor(precisionBits: number = SUMMARY_PRECISION_BITS) {
    this.histogram = new LogScaleHistogram(precisionBits)
  }

  /** Adds one value, which must not be negative. */
  record(value: number): void {
    this.count++
    this.sum += value
    if (value < this.min) this.min = value
    if (value > this.max) this.max = value
    this.histogram.record(value)
  }

  /** Equivalent to calling `record` `times` times. */
  recordMany(value: number, times: number): void {
    this.count += times
    this.sum += value * times
    if (value < this.min) this.min = value
    if (value > this.max) this.max = value
    this.histogram.record(value, times)
  }

  get minimum(): number {
    return this.count === 0 ? 0 : this.min
  }

  get average(): number {
    return this.count === 0 ? 0 : this.sum / this.count
  }

  /** The percentile `share`, in (0, 1], of the recent values; NaN if there are none. */
  percentile(share: number): number {
    const value = this.histogram.percentile(share)
    return value < this.min ? this.min : value
  }

  /** Percentiles of the values since the last call with this mark: see `LogScaleHistogram`. Nothing is written if there are none. */
  percentilesSince(mark: HistogramCheckpoint, shares: readonly number[], target: Float64Array, at: number): void {
    this.histogram.percentilesSince(mark, shares, target, at)
  }

  /** Drops the values recorded before the previous call from the percentiles. Count, sum, minimum and maximum are kept. */
  rotate(): void {
    this.histogram.rotate()
  }

  reset(): void {
    this.count = 0
    this.sum = 0
    this.min = Number.POSITIVE_INFINITY
    this.max = 0
    this.histogram.clear()
  }
}

/** The minimum, average and maximum of a latency, without percentiles. */
export class LatencyRange {
  count: number = 0
  sumMs: number = 0
  /** Infinity until the first value, so read `minimumMs` instead. */
  minMs: number = Number.POSITIVE_INFINITY
  maxMs: number = 0

  record(latencyMs: number): void {
    this.count++
    this.sumMs += latencyMs
    if (latencyMs < this.minMs) this.minMs = latencyMs
    if (latencyMs > this.maxMs) this.maxMs = latencyMs
  }

  /** Equivalent to calling `record` `times` times. */
  recordMany(latencyMs: number, times: number): void {
    this.count += times
    this.sumMs += latencyMs * times
    if (latencyMs < this.minMs) this.minMs = latencyMs
    if (latencyMs > this.maxMs) this.maxMs = latencyMs
  }

  get minimumMs(): number {
    return this.count === 0 ? 0 : this.minMs
  }

  get averageMs(): number {
    return this.count === 0 ? 0 : this.sumMs / this.count
  }

  reset(): void {
    this.count = 0
    this.sumMs = 0
    this.minMs = Number.POSITIVE_INFINITY
    this.maxMs = 0
  }
}

/** The last, smallest and largest recorded size; all -1 before the first. */
export class SizeRange {
  lastBytes: number = -1
  minBytes: number = -1
  maxBytes: number = -1

  record(sizeBytes: number): void {
    this.lastBytes = sizeBytes
    if (this.minBytes === -1 || sizeBytes < this.minBytes) this.minBytes = sizeBytes
    if (sizeBytes > this.maxBytes) this.maxBytes = sizeBytes
  }

  reset(): void {
    this.lastBytes = -1
    this.minBytes = -1
    this.maxBytes = -1
  }
}

/**
 * Records a run of equal values in a summary with one call, for example the latencies of packets that arrived in one chunk. Call
 * `end` before the summary is read.
 */
export class SummaryBatcher {
  private readonly summary: Summary
  private value = 0
  private count = 0

  constructor(summary: Summary) {
    this.summary = summary
  }

  /** Adds a value. Negative values come from clock skew between servers and are ignored. */
  add(value: number): void {
    if (value < 0) return
    if (value !== this.value) {
      this.end()
      this.value = value
    }
    this.count++
  }

  end(): void {
    if (this.count > 0) this.summary.recordMany(this.value, this.count)
    this.count = 0
  }
}
