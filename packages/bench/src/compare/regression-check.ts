// `--max-loss`: decides whether B is clearly worse than A.

import { type BenchmarkComparison, comparisonHeader, failedLoadLines, tableWithHeading } from './comparison-report.ts'
import { type LoadResult, metricOfLoadResult } from './measured-load.ts'
import type { LifeCycleRow } from './startup-and-memory.ts'
import { formatMedianAndRange, medianAndRangeOf, summarizeRatios } from './statistics.ts'

/** A regression needs B to be worse in at least this share of the pairs, because noise alone can push the median over the limit. */
const WORSE_SHARE_MIN = 0.75

type Series = Omit<LifeCycleRow, 'goal'>

/** Returns a table with a verdict for each row, and one line for each reason to fail. */
export function checkRegressions(comparison: BenchmarkComparison, maxLossPercent: number): { text: string; failed: string[] } {
  const rows = [...throughputs(comparison), ...comparison.life]
  const failed = rows.length === 0 ? ['no row was measured'] : failedLoadLines(comparison)
  const lines = rows.map(({ name, unit, a, b }) => {
    const pairs = b.map((value, index) => [value, a[index] ?? null] as const)
    const ratio = summarizeRatios(pairs)
    // A rate is worse when it falls, time and memory when they grow.
    const sign = unit === '/s' ? -1 : 1
    const worse = pairs.filter(([ofB, ofA]) => ofB !== null && ofA !== null && sign * ofB > sign * ofA).length
    const isComplete = ratio !== null && ratio.count === pairs.length
    const isBeyondLimit = isComplete && sign * ratio.median > sign + maxLossPercent / 100
    const isLoss = isBeyondLimit && worse >= WORSE_SHARE_MIN * pairs.length
    if (!isComplete) failed.push(`${name}: a measurement is missing`)
    if (isLoss) failed.push(`${name}: ${comparison.b} has ${formatMedianAndRange(ratio)} of ${comparison.a}`)
    const verdict = !isComplete ? 'INCOMPLETE' : isLoss ? 'LOSS' : isBeyondLimit ? 'noisy' : 'ok'
    const sides = [b, a].map((values) => formatMedianAndRange(medianAndRangeOf(values.filter((value) => value !== null))))
    return [`${name}, ${unit}`, ...sides, formatMedianAndRange(ratio), `${worse} of ${pairs.length}`, verdict]
  })
  const head = ['row', comparison.b, comparison.a, 'ratio', 'worse pairs', 'verdict']
  return {
    text: `${comparisonHeader(comparison)}\n\n${tableWithHeading(`Losses of more than ${maxLossPercent} %`, head, lines)}`,
    failed,
  }
}

function throughputs({ pairs }: BenchmarkComparison): Series[] {
  const rate = (result: LoadResult): number | null => metricOfLoadResult(result, ({ report }) => report.throughputPerS)
  return [...new Set(pairs.map(({ name }) => name))].map((name) => {
    const ofRow = pairs.filter((pair) => pair.name === name)
    return { name, unit: '/s', a: ofRow.map(({ a }) => rate(a)), b: ofRow.map(({ b }) => rate(b)) }
  })
}
