// A histogram with logarithmic buckets, like an HDR histogram: each power of two is divided into the same
// number of equal slices, so the relative error is the same for microseconds and for minutes. The bucket of a
// value is read straight from the bits of its double: the exponent and the first bits of the fraction.
//
//     sign | exponent (11 bits) | fraction (52 bits)
//          |<-- bucket number ---------->|   with `precisionBits` bits of the fraction
//
// Percentiles should describe the recent past, not the weeks since the start. So there are two generations of
// counts: values go into the current one, percentiles are taken over both, and `rotate` drops the older one.

/** Smaller values count as zero. For times in milliseconds, this is about a microsecond. */
const VALUE_MIN = 2 ** -10

/**
 * The powers of two covered above `VALUE_MIN`. Values are capped at 2^40, which is 34 years in milliseconds or 1 TiB in bytes.
 */
const OCTAVES = 50

const EXPONENT_BIAS = 1023
const double = new Float64Array(1)
const halves = new Int32Array(double.buffer)
const isLittleEndian = new Uint8Array(new Uint32Array([1]).buffer)[0] === 1
const HIGH_HALF = isLittleEndian ? 1 : 0

/** A reader's position in a histogram, for `percentilesSince`. */
export class HistogramCheckpoint {
  /** A copy of the current generation at the last reading. */
  counts: Uint32Array | null = null
  turn = 0
}

/** Counts of values by size, for percentiles over the last one to two generations. */
export class LogScaleHistogram {
  /** The right shift that turns the high 32 bits of a double into a bucket number. */
  private readonly shift: number
  /** Subtracted from the shifted bits, so that `VALUE_MIN` falls into bucket 1. Bucket 0 holds smaller values. */
  private readonly base: number
  private readonly size: number
  /** Null until the first value: a server has a hundred histograms and most stay empty. */
  private current: Uint32Array | null = null
  private previous: Uint32Array | null = null
  /** The number of the current generation. A `HistogramCheckpoint` stores it to detect rotations. */
  private turn = 0

  /** With n bits of precision a percentile is at most 1/2^n below the true value, and whole numbers below 2^(n+1) are exact. */
  constructor(precisionBits: number) {
    this.shift = 20 - precisionBits
    this.base = ((EXPONENT_BIAS + Math.log2(VALUE_MIN)) << precisionBits) - 1
    this.size = (OCTAVES << precisionBits) + 1
  }

  /** Counts `value` `times` times. Negative values and NaN count as zero. */
  record(value: number, times = 1): void {
    const counts = this.current ?? this.allocate()
    const bucket = this.bucketOf(value)
    counts[bucket] = (counts[bucket] ?? 0) + times
  }

  /** Starts a new generation and drops the values recorded before the previous call. */
  rotate(): void {
    const oldest = this.previous
    this.previous = this.current
    this.current = oldest
    this.turn++
    oldest?.fill(0)
  }

  clear(): void {
    this.current = null
    this.previous = null
    // Skip a generation number, which invalidates every `HistogramCheckpoint`.
    this.turn += 2
  }

  /** The number of values in both generations. */
  count(): number {
    return sum(this.current) + sum(this.previous)
  }

  /** The lower bound of the bucket that contains the percentile `share`, which is in (0, 1]. NaN if there are no values. */
  percentile(share: number): number {
    const total = this.count()
    if (total === 0) return Number.NaN
    const rank = Math.max(1, Math.ceil(share * total))
    let seen = 0
    for (let bucket = 0; bucket < this.size; bucket++) {
      seen += (this.current?.[bucket] ?? 0) + (this.previous?.[bucket] ?? 0)
      if (seen >= rank) return this.lowerBoundOf(bucket)
    }
    return this.lowerBoundOf(this.size - 1)
  }

  /**
   * Computes percentiles of the values recorded since the last call with the checkpoint `mark`, even across a rotation. Writes one result
   * for each quantile in `shares` to `target`, starting at index `at`.
   */
  percentilesSince(mark: HistogramCheckpoint, shares: readonly number[], target: Float64Array, at: number): void {
    const turns = this.turn - mark.turn
    const newCountOf = (bucket: number): number => {
      const known = turns > 1 ? 0 : (mark.counts?.[bucket] ?? 0)
      const current = this.current?.[bucket] ?? 0
      return turns === 0 ? current - known : current + (this.previous?.[bucket] ?? 0) - known
    }
    let total = 0
    for (let bucket = 0; bucket < this.size; bucket++) total += newCountOf(bucket)
    let seen = 0
    let next = 0
    for (let bucket = 0; bucket < this.size && next < shares.length; bucket++) {
      seen += newCountOf(bucket)
      while (next < shares.length && total > 0 && seen >= Math.max(1, Math.ceil((shares[next] ?? 1) * total)))
        target[at + next++] = this.lowerBoundOf(bucket)
    }
    mark.counts ??= new Uint32Array(this.size)
    if (this.current === null) mark.counts.fill(0)
    else mark.counts.set(this.current)
    mark.turn = this.turn
  }

  private allocate(): Uint32Array {
    this.current = new Uint32Array(this.size)
    return this.current
  }

  private bucketOf(value: number): number {
    if (!(value >= VALUE_MIN)) return 0
    double[0] = value
    const bucket = ((halves[HIGH_HALF] ?? 0) >> this.shift) - this.base
    return bucket < this.size ? bucket : this.size - 1
  }

  private lowerBoundOf(bucket: number): number {
    if (bucket === 0) return 0
    halves[HIGH_HALF] = (bucket + this.base) << this.shift
    halves[1 - HIGH_HALF] = 0
    return double[0] ?? 0
  }
}

function sum(counts: Uint32Array | null): number {
  let total = 0
  if (counts !== null) for (const count of counts) total += count
  return total
}
