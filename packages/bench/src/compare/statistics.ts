/** The median and the range of repeated measurements. */
export interface MedianAndRange {
  readonly min: number
  readonly median: number
  readonly max: number
  readonly count: number
}

/** The spread of the values; null without values. */
export function medianAndRangeOf(values: readonly number[]): MedianAndRange | null {
  if (values.length === 0) return null
  const sorted = [...values].sort((a, b) => a - b)
  const middle = sorted.length >> 1
  const upper = sorted[middle] as number
  const median = sorted.length % 2 === 1 ? upper : ((sorted[middle - 1] as number) + upper) / 2
  return { min: sorted[0] as number, median, max: sorted[sorted.length - 1] as number, count: sorted.length }
}

/**
 * The spread of the ratios within pairs. The machine's speed changes from minute to minute, so a ratio of medians would be
 * noisier.
 */
export function summarizeRatios(pairs: readonly (readonly [number | null, number | null])[]): MedianAndRange | null {
  const ratios: number[] = []
  for (const [dividend, divisor] of pairs) {
    if (dividend !== null && divisor !== null && divisor > 0) ratios.push(dividend / divisor)
  }
  return medianAndRangeOf(ratios)
}

/** A number with about three significant digits. */
export function compactNumberText(value: number): string {
  if (Math.abs(value) >= 100) return value.toFixed(0)
  return Math.abs(value) >= 10 ? value.toFixed(1) : value.toFixed(2)
}

/** `median [min..max]`, or a dash. */
export function formatMedianAndRange(spread: MedianAndRange | null): string {
  if (spread === null) return '-'
  return spread.count === 1
    ? compactNumberText(spread.median)
    : `${compactNumberText(spread.median)} [${compactNumberText(spread.min)}..${compactNumberText(spread.max)}]`
}
