import type { PairedLoadResult } from './load-comparison.ts'
import type { LoadScenario } from './load-scenarios.ts'
import { formatMachineInfo, type MachineInfo } from './machine-info.ts'
import { type LoadResult, type MeasuredLoad, metricOfLoadResult } from './measured-load.ts'
import type { LifeCycleRow } from './startup-and-memory.ts'
import { compactNumberText, formatMedianAndRange, type MedianAndRange, medianAndRangeOf, summarizeRatios } from './statistics.ts'

/** All results of a comparison, as `--out` writes them. */
export interface BenchmarkComparison {
  readonly machine: MachineInfo
  /** The command line that repeats the comparison. */
  readonly command: string
  readonly a: string
  readonly b: string
  readonly durationS: number
  readonly repeats: number
  /** Members of the ensembles; null when single servers were compared. */
  readonly ensembleSize: number | null
  readonly pairs: readonly PairedLoadResult[]
  readonly life: readonly LifeCycleRow[]
}

/** If the load generator uses more than this share of a core, it is the bottleneck, and the server could have done more. */
const GENERATOR_LIMIT = 0.85
const LIMIT_MARK = ' (g)'

/** The report's header: the machine, the date and the command. */
export function comparisonHeader(comparison: BenchmarkComparison): string {
  const subject = comparison.ensembleSize === null ? '' : `ensembles of ${comparison.ensembleSize} servers, `
  return [
    `${formatMachineInfo(comparison.machine)}; ${comparison.machine.java}.`,
    `Measured on ${comparison.machine.date}: ${subject}${comparison.repeats} pairs of ${comparison.durationS} s; command: \`${comparison.command}\`.`,
  ].join('\n')
}

/** The tables in Markdown, which is also readable on a terminal. */
export function comparisonTables(comparison: BenchmarkComparison, rows: readonly LoadScenario[]): string {
  const parts = [comparisonHeader(comparison)]
  const measured = rows.filter((row) => comparison.pairs.some((pair) => pair.name === row.name))
  if (measured.length > 0) {
    parts.push(throughputTable(comparison, measured), latencyTable(comparison, measured), costTable(comparison, measured))
    const echoRows = measured.filter((row) => row.hasEcho)
    if (echoRows.length > 0) parts.push(rooflineTable(comparison, echoRows))
    const singleWriteRows = measured.filter((row) => row.hasQuorumFloor)
    if (singleWriteRows.length > 0) parts.push(quorumDiskTable(comparison, singleWriteRows))
  }
  if (comparison.life.length > 0) parts.push(lifeTable(comparison))
  return parts.join('\n\n')
}

/** Loads that failed or were refused, one line each. */
export function failedLoadLines(comparison: BenchmarkComparison): string[] {
  const lines: string[] = []
  for (const pair of comparison.pairs) {
    const results: [string, LoadResult | null][] = [
      [comparison.a, pair.a],
      [comparison.b, pair.b],
      ['echo', pair.echo],
    ]
    for (const [name, result] of results) {
      if (result !== null && 'failed' in result) lines.push(`${pair.name}, ${name}: ${result.failed}`)
    }
  }
  return lines
}

const throughput = (load: MeasuredLoad): number => load.report.throughputPerS
const p50 = (load: MeasuredLoad): number => load.report.outcome.latencyUs.p50
const p99 = (load: MeasuredLoad): number => load.report.outcome.latencyUs.p99
const cpu = (load: MeasuredLoad): number => load.cpuUsPerOperation
const memory = (load: MeasuredLoad): number => load.rssMb
const utilisation = (load: MeasuredLoad): number => load.report.outcome.generator.utilisation

/** The median time until all watchers were notified. */
function medianAllNotifiedMs(load: MeasuredLoad): number | null {
  return medianAndRangeOf(load.report.allToldMs ?? [])?.median ?? null
}

function throughputTable(comparison: BenchmarkComparison, rows: readonly LoadScenario[]): string {
  const lines = rows.map((row) => {
    const pairs = pairsOf(comparison, row)
    const isWatchRow = row.goals.allTold !== null
    const pick = isWatchRow ? medianAllNotifiedMs : throughput
    const goal = isWatchRow ? atMost(row.goals.allTold) : atLeast(row.goals.throughput)
    const ratio = ratios(pairs, pick)
    const isReached = isWatchRow ? reaches(ratio, row.goals.allTold, 'most') : reaches(ratio, row.goals.throughput, 'least')
    const name = isWatchRow ? `${row.name}, ms until all are told` : row.name
    return [
      name,
      side(pairs, 'b', pick),
      side(pairs, 'a', pick),
      formatMedianAndRange(ratio),
      goal,
      isReached,
      failureCount(pairs),
    ]
  })
  const head = ['workload', `${comparison.b} op/s`, `${comparison.a} op/s`, 'ratio', 'goal', 'reached', 'failed']
  return tableWithHeading('Throughput', head, lines)
}

function latencyTable(comparison: BenchmarkComparison, rows: readonly LoadScenario[]): string {
  const lines = rows.map((row) => {
    const pairs = pairsOf(comparison, row)
    const ratio = ratios(pairs, p99)
    return [
      row.name,
      middle(pairs, 'b', p50),
      middle(pairs, 'a', p50),
      formatMedianAndRange(ratios(pairs, p50)),
      middle(pairs, 'b', p99),
      middle(pairs, 'a', p99),
      formatMedianAndRange(ratio),
      atMost(row.goals.p99),
      reaches(ratio, row.goals.p99, 'most'),
    ]
  })
  const { a, b } = comparison
  const head = ['workload', `${b} p50 us`, `${a} p50 us`, 'ratio', `${b} p99 us`, `${a} p99 us`, 'p99 ratio', 'goal', 'reached']
  return tableWithHeading('Latency', head, lines)
}

function costTable(comparison: BenchmarkComparison, rows: readonly LoadScenario[]): string {
  const lines = rows.map((row) => {
    const pairs = pairsOf(comparison, row)
    return [
      row.name,
      middle(pairs, 'b', cpu),
      middle(pairs, 'a', cpu),
      formatMedianAndRange(ratios(pairs, cpu)),
      middle(pairs, 'b', memory),
      middle(pairs, 'a', memory),
      formatMedianAndRange(ratios(pairs, memory)),
      `${middle(pairs, 'b', utilisation)}, ${middle(pairs, 'a', utilisation)}`,
      `${middle(pairs, 'b', (load) => load.foreignCores)}, ${middle(pairs, 'a', (load) => load.foreignCores)}`,
    ]
  })
  const { a, b } = comparison
  const head = [
    'workload',
    `${b} CPU us/op`,
    `${a} CPU us/op`,
    'ratio',
    `${b} RSS MB`,
    `${a} RSS MB`,
    'ratio',
    'generator cores',
    'foreign cores',
  ]
  return tableWithHeading('Cost to the server', head, lines)
}

function rooflineTable(comparison: BenchmarkComparison, rows: readonly LoadScenario[]): string {
  const lines: string[][] = []
  for (const row of rows) {
    const pairs = pairsOf(comparison, row)
    const share = summarizeRatios(
      pairs.map((pair) => [metricOfLoadResult(pair.b, throughput), metricOfLoadResult(pair.echo, throughput)]),
    )
    const verdictCells = [atLeast(row.goals.echoShare), reaches(share, row.goals.echoShare, 'least')]
    lines.push([
      `${row.name}, op/s; echo`,
      side(pairs, 'b', throughput),
      side(pairs, 'echo', throughput),
      formatMedianAndRange(share),
      ...verdictCells,
    ])
    if (row.batchWrites > 0) lines.push(batchLine(row, pairs))
    if (row.goals.floorRatio !== null) lines.push(...floorLines(row, pairs))
  }
  return tableWithHeading(
    'Against the limits of sockets and disk',
    ['what', comparison.b, 'limit', 'ratio', 'goal', 'reached'],
    lines,
  )
}

/** The table row that compares write throughput with the disk's limit, assuming one fsync for all writes in flight. */
function batchLine(row: LoadScenario, pairs: readonly PairedLoadResult[]): string[] {
  const limits = pairs.map((pair) => (pair.batchDisk === undefined ? null : (row.batchWrites * 1e6) / pair.batchDisk.p50))
  const share = summarizeRatios(pairs.map((pair, index) => [metricOfLoadResult(pair.b, throughput), limits[index] ?? null]))
  return [
    `${row.name}, op/s; disk`,
    side(pairs, 'b', throughput),
    formatMedianAndRange(medianAndRangeOf(numbers(limits))),
    formatMedianAndRange(share),
    '',
    '',
  ]
}

/**
 * The p50 latency divided by its lower bound: an echo round trip plus a disk sync. The goal applies to syncs of a growing file.
 */
function floorLines(row: LoadScenario, pairs: readonly PairedLoadResult[]): string[][] {
  return (['append', 'preallocated'] as const).map((mode) => {
    const floors = pairs.map((pair) => {
      const echoUs = metricOfLoadResult(pair.echo, p50)
      return echoUs === null || pair.disk === null ? null : echoUs + pair.disk[mode].p50
    })
    const ratio = summarizeRatios(pairs.map((pair, index) => [metricOfLoadResult(pair.b, p50), floors[index] ?? null]))
    const isJudged = mode === 'append'
    return [
      `${row.name}, p50 us; echo + disk (${mode})`,
      side(pairs, 'b', p50),
      formatMedianAndRange(medianAndRangeOf(numbers(floors))),
      formatMedianAndRange(ratio),
      isJudged ? atMost(row.goals.floorRatio) : '',
      isJudged ? reaches(ratio, row.goals.floorRatio, 'most') : '',
    ]
  })
}

/** The table that shows the disk's share of a single write's latency, which no ensemble can avoid. */
function quorumDiskTable(comparison: BenchmarkComparison, rows: readonly LoadScenario[]): string {
  const lines = rows.flatMap((row) => {
    const pairs = pairsOf(comparison, row)
    return (['p50', 'p99'] as const).map((key) => {
      const disk = pairs.map((pair) => pair.quorumDisk?.[key] ?? null)
      const share = (side: 'a' | 'b'): string =>
        formatMedianAndRange(
          summarizeRatios(
            pairs.map((pair, index) => [
              disk[index] ?? null,
              metricOfLoadResult(pair[side], (load) => load.report.outcome.latencyUs[key]),
            ]),
          ),
        )
      return [`${row.name}, ${key} us`, formatMedianAndRange(medianAndRangeOf(numbers(disk))), share('b'), share('a')]
    })
  })
  const { a, b } = comparison
  return tableWithHeading('What the disk alone takes', ['what', 'disk', `share of ${b}'s`, `share of ${a}'s`], lines)
}

function lifeTable(comparison: BenchmarkComparison): string {
  const lines = comparison.life.map((row) => {
    const ratio = summarizeRatios(row.b.map((value, index) => [value, row.a[index] ?? null]))
    const own = medianAndRangeOf(numbers(row.b))
    const judged = row.goal?.kind === 'absolute' ? own : ratio
    return [
      `${row.name}, ${row.unit}`,
      formatMedianAndRange(own),
      formatMedianAndRange(medianAndRangeOf(numbers(row.a))),
      formatMedianAndRange(ratio),
      row.goal === null ? '' : row.goal.kind === 'absolute' ? `< ${row.goal.most} ${row.unit}` : atMost(row.goal.most),
      // An absolute goal, such as the longest pause, is compared with the worst run instead of the median.
      row.goal?.kind === 'absolute'
        ? verdict(own === null ? null : own.max < row.goal.most)
        : reaches(judged, row.goal?.most ?? null, 'most'),
    ]
  })
  const title = comparison.ensembleSize === null ? 'Life cycle' : 'Failures and memory'
  return tableWithHeading(title, ['what', comparison.b, comparison.a, 'ratio', 'goal', 'reached'], lines)
}

function pairsOf(comparison: BenchmarkComparison, row: LoadScenario): PairedLoadResult[] {
  return comparison.pairs.filter((pair) => pair.name === row.name)
}

function ratios(pairs: readonly PairedLoadResult[], pick: (load: MeasuredLoad) => number | null): MedianAndRange | null {
  return summarizeRatios(pairs.map((pair) => [metricOfLoadResult(pair.b, pick), metricOfLoadResult(pair.a, pick)]))
}

function side(
  pairs: readonly PairedLoadResult[],
  which: 'a' | 'b' | 'echo',
  pick: (load: MeasuredLoad) => number | null,
): string {
  const results = pairs.map((pair) => pair[which])
  return (
    formatMedianAndRange(medianAndRangeOf(numbers(results.map((result) => metricOfLoadResult(result, pick))))) +
    limitMark(results)
  )
}

function middle(pairs: readonly PairedLoadResult[], which: 'a' | 'b', pick: (load: MeasuredLoad) => number | null): string {
  const spread = medianAndRangeOf(numbers(pairs.map((pair) => metricOfLoadResult(pair[which], pick))))
  return spread === null ? '-' : compactNumberText(spread.median)
}

function limitMark(results: readonly (LoadResult | null)[]): string {
  const spread = medianAndRangeOf(numbers(results.map((result) => metricOfLoadResult(result, utilisation))))
  return spread !== null && spread.median > GENERATOR_LIMIT ? LIMIT_MARK : ''
}

function failureCount(pairs: readonly PairedLoadResult[]): string {
  const count = pairs.filter(
    (pair) => 'failed' in pair.a || 'failed' in pair.b || (pair.echo !== null && 'failed' in pair.echo),
  ).length
  return `${count}`
}

function numbers(values: readonly (number | null)[]): number[] {
  return values.filter((value) => value !== null)
}

function atLeast(goal: number | null): string {
  return goal === null ? '' : `>= ${goal}`
}

function atMost(goal: number | null): string {
  return goal === null ? '' : `<= ${goal}`
}

/** Whether the ratio meets its goal. It uses the median, so that one disturbed pair cannot change the result. */
function reaches(ratio: MedianAndRange | null, goal: number | null, bound: 'least' | 'most'): string {
  if (goal === null) return ''
  return verdict(ratio === null ? null : bound === 'least' ? ratio.median >= goal : ratio.median <= goal)
}

function verdict(isReached: boolean | null): string {
  return isReached === null ? '?' : isReached ? 'yes' : 'no'
}

/** A Markdown table under a heading. */
export function tableWithHeading(title: string, head: readonly string[], lines: readonly (readonly string[])[]): string {
  const rule = head.map((_, index) => (index === 0 ? '---' : '---:'))
  const rows = [head, rule, ...lines].map((cells) => `| ${cells.join(' | ')} |`)
  return [`### ${title}`, '', ...rows].join('\n')
}
