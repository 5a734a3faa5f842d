import { expect, test } from 'vitest'
import { type BenchmarkComparison, comparisonTables, failedLoadLines } from '../../src/compare/comparison-report.ts'
import type { PairedLoadResult } from '../../src/compare/load-comparison.ts'
import { ensembleScenarios, standaloneScenarios } from '../../src/compare/load-scenarios.ts'
import type { LoadResult } from '../../src/compare/measured-load.ts'
import { checkRegressions } from '../../src/compare/regression-check.ts'
import type { LatencySummary } from '../../src/load/histogram.ts'

const ROWS = standaloneScenarios(false)

function latency(p50: number, p99: number): LatencySummary {
  return { count: 1, min: 1, mean: p50, p50, p90: p50, p99, p999: p99, max: p99 }
}

function load(
  throughputPerS: number,
  p50: number,
  p99: number,
  generatorCores = 0.3,
  allToldMs: number[] | null = null,
): LoadResult {
  const interval = { beginMs: 0, endMs: 1000 }
  const generator = { cpuS: generatorCores, utilisation: generatorCores, longestStallMs: 1 }
  const latencyUs = latency(p50, p99)
  const outcome = { operations: 1, seconds: 1, latencyUs, verifiedReplies: 1, notIssued: 0, longestGapMs: 1, generator, interval }
  const shape = { workload: 'get', connections: 1, window: 1, payloadBytes: 1024, ratePerS: null, root: null }
  return {
    report: { ...shape, throughputPerS, outcome, allToldMs },
    serverCores: 1,
    cpuUsPerOperation: 10,
    mainThreadUsPerOperation: 8,
    rssMb: 100,
    foreignCores: 0,
  }
}

function comparison(pairs: PairedLoadResult[], life: BenchmarkComparison['life'] = []): BenchmarkComparison {
  const machine = {
    commit: '0123abcd',
    processor: 'P',
    cores: 2,
    memoryGb: 24,
    kernel: '6',
    fileSystem: 'ext4',
    node: 'v20',
    java: 'java',
    date: '2026-01-01',
  }
  return { machine, command: 'c', a: 'A', b: 'B', durationS: 5, repeats: 2, ensembleSize: null, pairs, life }
}

function cells(text: string, name: string, table: string): string[] {
  const section = text.slice(text.indexOf(`### ${table}`))
  const line = section.split('\n').find((candidate) => candidate.startsWith(`| ${name}`))
  return (line ?? '')
    .split('|')
    .map((cell) => cell.trim())
    .slice(1, -1)
}

test('ratios are B over A within pairs, and the median is compared with the goal', () => {
  const pairs = [
    { name: 'set 64x32', a: load(100, 10, 100), b: load(200, 10, 40), echo: null, disk: null, quorumDisk: null },
    { name: 'set 64x32', a: load(50, 10, 100), b: load(150, 10, 60), echo: null, disk: null, quorumDisk: null },
  ]
  const text = comparisonTables(comparison(pairs), ROWS)
  expect(cells(text, 'set 64x32', 'Throughput')).toEqual([
    'set 64x32',
    '175 [150..200]',
    '75.0 [50.0..100]',
    '2.50 [2.00..3.00]',
    '>= 3.5',
    'no',
    '0',
  ])
  expect(cells(text, 'set 64x32', 'Latency').slice(6)).toEqual(['0.50 [0.40..0.60]', '<= 0.5', 'yes'])
})

test('a row is compared with the echo server, and a saturated generator is marked', () => {
  const pair = {
    name: 'get 64x32',
    a: load(100, 1, 1),
    b: load(400, 1, 1, 0.9),
    echo: load(1000, 1, 1, 1),
    disk: null,
    quorumDisk: null,
  }
  const text = comparisonTables(comparison([pair]), ROWS)
  expect(cells(text, 'get 64x32', 'Against')).toEqual(['get 64x32, op/s; echo', '400 (g)', '1000 (g)', '0.40', '>= 0.45', 'no'])
})

test('batched sets are compared with a disk that syncs all of them at once', () => {
  const loads = { a: load(1, 1, 1), b: load(32000, 1, 1), echo: load(64000, 1, 1) }
  const pair = { name: 'set 128x1', ...loads, disk: null, quorumDisk: null, batchDisk: latency(1000, 2000) }
  const text = comparisonTables(comparison([pair]), ROWS)
  expect(cells(text, 'set 128x1, op/s; echo', 'Against').slice(1, 4)).toEqual(['32000', '64000', '0.50'])
  expect(cells(text, 'set 128x1, op/s; disk', 'Against').slice(1, 4)).toEqual(['32000', '128000', '0.25'])
})

test('the latency of a lone set is compared with an echo plus a disk sync', () => {
  const disk = { append: latency(80, 90), preallocated: latency(60, 70) }
  const pair = { name: 'set 1x1', a: load(100, 300, 1), b: load(200, 120, 1), echo: load(1000, 20, 1), disk, quorumDisk: null }
  const text = comparisonTables(comparison([pair]), ROWS)
  expect(cells(text, 'set 1x1, p50 us; echo + disk (append)', 'Against').slice(1)).toEqual([
    '120',
    '100',
    '1.20',
    '<= 1.3',
    'yes',
  ])
  expect(cells(text, 'set 1x1, p50 us; echo + disk (preallocated)', 'Against')[3]).toBe('1.50')
})

test('the report shows the latency of a single ensemble write next to the latency of the disk alone', () => {
  const pair = {
    name: 'set 1x1',
    a: load(1, 1000, 2000),
    b: load(2, 500, 1600),
    echo: null,
    disk: null,
    quorumDisk: latency(400, 1200),
  }
  const text = comparisonTables({ ...comparison([pair]), ensembleSize: 3 }, ensembleScenarios())
  expect(cells(text, 'set 1x1, p50', 'What')).toEqual(['set 1x1, p50 us', '400', '0.80', '0.40'])
  expect(cells(text, 'set 1x1, p99', 'What')).toEqual(['set 1x1, p99 us', '1200', '0.75', '0.60'])
})

test('a fan-out is judged by the time until all watchers are notified', () => {
  const pair = {
    name: 'watch of 10000 sessions',
    a: load(1, 1, 1, 0.3, [90, 100, 110]),
    b: load(1, 1, 1, 0.3, [50, 60, 70]),
    echo: null,
    disk: null,
    quorumDisk: null,
  }
  const text = comparisonTables(comparison([pair]), ROWS)
  expect(cells(text, 'watch of 10000', 'Throughput').slice(1, 6)).toEqual(['60.0', '100', '0.60', '<= 0.5', 'no'])
})

test('in the life cycle a pause is judged by its worst value, a ratio by its median', () => {
  const life: BenchmarkComparison['life'] = [
    { name: 'gap', unit: 'ms', a: [100, 100], b: [10, 51], goal: { kind: 'absolute', most: 50 } },
    { name: 'start', unit: 's', a: [1, 1], b: [0.3, 0.5], goal: { kind: 'ratio', most: 0.4 } },
    { name: 'missing', unit: 'ms', a: [null], b: [null], goal: { kind: 'absolute', most: 50 } },
  ]
  const text = comparisonTables(comparison([], life), ROWS)
  expect(cells(text, 'gap', 'Life').slice(4)).toEqual(['< 50 ms', 'no'])
  expect(cells(text, 'start', 'Life').slice(3)).toEqual(['0.40 [0.30..0.50]', '<= 0.4', 'yes'])
  expect(cells(text, 'missing', 'Life').slice(1)).toEqual(['-', '-', '-', '< 50 ms', '?'])
})

test('a failed load is reported and excluded from the figures', () => {
  const pairs = [
    { name: 'get 1x1', a: load(100, 1, 1), b: { failed: 'VIOLATION' }, echo: null, disk: null, quorumDisk: null },
    { name: 'get 1x1', a: load(100, 1, 1), b: load(200, 1, 1), echo: null, disk: null, quorumDisk: null },
  ]
  const result = comparison(pairs)
  expect(cells(comparisonTables(result, ROWS), 'get 1x1', 'Throughput').slice(3)).toEqual(['2.00', '>= 1.3', 'yes', '1'])
  expect(failedLoadLines(result)).toEqual(['get 1x1, B: VIOLATION'])
})

function setPair(a: LoadResult, b: LoadResult): PairedLoadResult {
  return { name: 'set 1x1', a, b, echo: null, disk: null, quorumDisk: null }
}

test.each([
  ['a steady loss', [83, 80, 85, 83], 'LOSS'],
  ['a loss with one lucky pair', [83, 80, 300, 83], 'LOSS'],
  ['a server that serves nothing', [0, 0, 0, 0], 'LOSS'],
  ['a loss just beyond the limit', [89, 89, 89, 89], 'LOSS'],
  ['a loss at the limit', [90, 90, 90, 90], 'ok'],
  ['one disturbed pair', [99, 10, 98, 99], 'ok'],
  ['a gain', [150, 140, 160, 150], 'ok'],
  ['pairs that disagree', [80, 120, 85, 110, 70], 'noisy'],
])('--max-loss 10 judges %s, %j percent of the throughput, as %s', (_, percents, verdict) => {
  // The machine's speed doubles from pair to pair, which must not matter.
  const pairs = percents.map((percent, index) => setPair(load(100 << index, 1, 1), load(percent << index, 1, 1)))
  const { text, failed } = checkRegressions(comparison(pairs), 10)
  expect(cells(text, 'set 1x1', 'Losses').at(-1)).toBe(verdict)
  expect(failed).toHaveLength(verdict === 'LOSS' ? 1 : 0)
})

test.each([
  [[120, 115, 125], ['idle: B has 1.20 [1.15..1.25] of A']],
  [[110, 110, 110], []],
  [[50, 50, 50], []],
  [[100, null, 100], ['idle: a measurement is missing']],
])('--max-loss 10 judges %j percent of the memory, whatever other rows gain', (b, failed) => {
  const memory = { name: 'idle', unit: 'MB', a: [100, 100, 100], b, goal: null } as const
  expect(checkRegressions(comparison([setPair(load(1, 1, 1), load(9, 1, 1))], [memory]), 10).failed).toEqual(failed)
})

test('--max-loss fails if a load failed, or if nothing was measured', () => {
  expect(checkRegressions(comparison([setPair(load(1, 1, 1), { failed: 'hung' })]), 10).failed).toContain('set 1x1, B: hung')
  expect(checkRegressions(comparison([]), 10).failed).toEqual(['no row was measured'])
})
