/**
 * Counts latencies in a fixed amount of memory, like HdrHistogram. Below 256 units there is one bucket for each unit. Above that
 * each power of two has 128 buckets, so a value is exact to within 0.8 %. The unit is a tenth of a microsecond. The largest value
 * is 214 seconds; longer latencies count as that.
 */

const SUB_BUCKET_BITS = 7
const SUB_BUCKETS = 1 << SUB_BUCKET_BITS
const UNITS_PER_US = 10
const UNITS_MAX = 0x7fffffff
const BUCKETS = (31 - SUB_BUCKET_BITS + 1) * SUB_BUCKETS

/** The figures of a histogram that go into a report, all in microseconds. */
export interface LatencySummary {
  readonly count: number
  readonly min: number
  readonly mean: number
  readonly p50: number
  readonly p90: number
  readonly p99: number
  readonly p999: number
  readonly max: number
}

/** A latency histogram. Recording allocates nothing and takes a few nanoseconds. */
export class LatencyHistogram {
  private readonly counts = new Float64Array(BUCKETS)
  private total = 0
  private sumUs = 0
  private minUs = Number.POSITIVE_INFINITY
  private maxUs = 0

  /** Counts one latency. A negative one counts as zero; it happens because the clock is read once for many replies. */
  record(latencyUs: number): void {
    const us = latencyUs > 0 ? latencyUs : 0
    const units = us * UNITS_PER_US
    const index = bucketOf(units < UNITS_MAX ? units | 0 : UNITS_MAX)
    this.counts[index] = (this.counts[index] ?? 0) + 1
    this.total += 1
    this.sumUs += us
    if (us < this.minUs) this.minUs = us
    if (us > this.maxUs) this.maxUs = us
  }

  get count(): number {
    return this.total
  }

  /** The percentile `fraction`, for example 0.99; 0 if the histogram is empty. */
  percentile(fraction: number): number {
    if (this.total === 0) return 0
    const rank = Math.max(1, Math.ceil(fraction * this.total))
    let seen = 0
    for (let index = 0; index < BUCKETS; index++) {
      seen += this.counts[index] ?? 0
      if (seen >= rank) return Math.min(Math.max(middleOf(index) / UNITS_PER_US, this.minUs), this.maxUs)
    }
    return this.maxUs
  }

  summary(): LatencySummary {
    return {
      count: this.total,
      min: this.total === 0 ? 0 : this.minUs,
      mean: this.total === 0 ? 0 : this.sumUs / this.total,
      p50: this.percentile(0.5),
      p90: this.percentile(0.9),
      p99: this.percentile(0.99),
      p999: this.percentile(0.999),
      max: this.maxUs,
    }
  }
}

function bucketOf(units: number): number {
  const shift = Math.max(0, 31 - Math.clz32(units) - SUB_BUCKET_BITS)
  return shift * SUB_BUCKETS + (units >>> shift)
}

/** The midpoint of a bucket, in tenths of a microsecond. Using it makes the rounding error symmetric. */
function middleOf(index: number): number {
  if (index < 2 * SUB_BUCKETS) return index
  const shift = Math.floor(index / SUB_BUCKETS) - 1
  const lowest = (index - shift * SUB_BUCKETS) * 2 ** shift
  return lowest + (2 ** shift - 1) / 2
}
