/** `npm run bench -- compare`: two servers side by side, in one run on one machine. See docs/internals/benchmarks.md. */
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { quoteShellArguments, runWithUsageErrors, UsageError } from '@tskeeper/harness/command-line'
import { killProcessesOnExit } from '@tskeeper/harness/logged-process'
import { type BenchmarkTarget, checkTargetInstalled, parseBenchmarkTarget, withJavaHeap } from './compare/benchmark-target.ts'
import { COMPARE_USAGE, type CompareOptions, parseCompareOptions } from './compare/compare-options.ts'
import { type BenchmarkComparison, comparisonTables, failedLoadLines } from './compare/comparison-report.ts'
import { compareFailoverAndMemory, failoverAndMemoryRowNames } from './compare/failover-and-memory.ts'
import { compareLoads, type PairedLoadResult } from './compare/load-comparison.ts'
import { ensembleScenarios, type LoadScenario, standaloneScenarios, withoutPerformanceGoals } from './compare/load-scenarios.ts'
import { fileSystemOf, readMachineInfo } from './compare/machine-info.ts'
import { ENSEMBLE_RESULTS_BLOCK, replaceMarkdownBlock, STANDALONE_RESULTS_BLOCK } from './compare/markdown-block.ts'
import { MeasuredEnsemble } from './compare/measured-ensemble.ts'
import { MeasuredServer, stopAndDeleteData } from './compare/measured-server.ts'
import { checkRegressions } from './compare/regression-check.ts'
import { compareStartupAndMemory, type LifeCycleRow, startupAndMemoryRowNames } from './compare/startup-and-memory.ts'

/** In-memory file systems. A sync costs nothing there, so write measurements would be meaningless. */
const MEMORY_FILE_SYSTEMS: readonly string[] = ['tmpfs', 'ramfs']

type Side = MeasuredServer | MeasuredEnsemble

async function main(): Promise<void> {
  const argv = process.argv.slice(2)
  if (argv.includes('--help')) {
    console.log(COMPARE_USAGE)
    return
  }
  if (process.platform !== 'linux') throw new UsageError('the comparison reads /proc: it runs on Linux only')
  const options = parseCompareOptions(argv)
  const allRows = options.ensembleSize === null ? standaloneScenarios(options.isQuick) : ensembleScenarios()
  const lifeNames =
    options.ensembleSize === null ? startupAndMemoryRowNames(options.nodes) : failoverAndMemoryRowNames(options.nodes)
  if (options.isList) {
    console.log([...allRows.map((row) => row.name), ...lifeNames].join('\n'))
    return
  }
  const selected = allRows.filter((row) => options.only === null || options.only.test(row.name))
  const rows = options.maxLossPercent === null ? selected : selected.map(withoutPerformanceGoals)
  const sized = (target: BenchmarkTarget): BenchmarkTarget =>
    options.apacheHeapMb === null ? target : withJavaHeap(target, options.apacheHeapMb)
  const targets: readonly [BenchmarkTarget, BenchmarkTarget] = [
    sized(parseBenchmarkTarget(options.a)),
    sized(parseBenchmarkTarget(options.b)),
  ]
  for (const target of targets) checkTargetInstalled(target)
  mkdirSync(options.directory, { recursive: true })
  const fileSystem = fileSystemOf(options.directory)
  if (MEMORY_FILE_SYSTEMS.includes(fileSystem)) {
    throw new UsageError(
      `--directory ${options.directory} is on ${fileSystem}, where syncs cost nothing: choose a directory on a disk`,
    )
  }
  const command = `npm run bench -- compare ${quoteShellArguments(argv)}`.trimEnd()
  const result = await compare(options, targets, rows, command).finally(() => {
    if (options.isTemporary) rmSync(options.directory, { recursive: true, force: true })
  })
  const { text, failed } =
    options.maxLossPercent === null
      ? { text: comparisonTables(result, allRows), failed: failedLoadLines(result) }
      : checkRegressions(result, options.maxLossPercent)
  console.log(text)
  if (options.markdownPath !== null) {
    const marks = options.ensembleSize === null ? STANDALONE_RESULTS_BLOCK : ENSEMBLE_RESULTS_BLOCK
    writeFileSync(options.markdownPath, replaceMarkdownBlock(readFileSync(options.markdownPath, 'utf8'), text, marks))
  }
  for (const line of failed) console.error(`FAILED: ${line}`)
  if (failed.length > 0) process.exitCode = 2
}

async function compare(
  options: CompareOptions,
  targets: readonly [BenchmarkTarget, BenchmarkTarget],
  rows: readonly LoadScenario[],
  command: string,
): Promise<BenchmarkComparison> {
  const [a, b] = targets
  // Comparing a target with itself shows the measurement noise. The two sides then need different names.
  const names = a.name === b.name ? { a: `${a.name} (A)`, b: `${b.name} (B)` } : { a: a.name, b: b.name }
  const machine = readMachineInfo(options.directory)
  const made = (pairs: readonly PairedLoadResult[], life: readonly LifeCycleRow[]): BenchmarkComparison => ({
    machine,
    command,
    ...names,
    durationS: options.durationS,
    repeats: options.repeats * options.starts,
    ensembleSize: options.ensembleSize,
    pairs,
    life,
  })
  const save = (result: BenchmarkComparison): void => {
    if (options.outPath !== null) writeFileSync(options.outPath, `${JSON.stringify(result, null, 1)}\n`)
  }
  const log = (line: string): void => console.error(line)
  const pairs: PairedLoadResult[] = []
  const named = [
    { ...a, name: names.a },
    { ...b, name: names.b },
  ] as const
  const both = async <T>(create: (target: BenchmarkTarget, directory: string) => Promise<T>): Promise<readonly [T, T]> => [
    await create(named[0], join(options.directory, 'a')),
    await create(named[1], join(options.directory, 'b')),
  ]
  const load = async (sides: readonly [Side, Side]): Promise<void> => {
    const plan = { ...options, log, save: (some: readonly PairedLoadResult[]) => save(made([...pairs, ...some], [])) }
    for (let start = 0; start < options.starts; start++) {
      try {
        for (const side of sides) await side.startEmpty()
        pairs.push(...(await compareLoads(...sides, rows, plan)))
      } finally {
        await stopAndDeleteData(sides)
      }
    }
  }
  const { ensembleSize } = options
  let life: readonly LifeCycleRow[]
  if (ensembleSize === null) {
    if (rows.length > 0) await load(await both((target, directory) => MeasuredServer.create(target, directory)))
    life = await compareStartupAndMemory(...named, { ...options, repeats: options.lifeRepeats, log })
  } else {
    const ensembles = await both((target, directory) => MeasuredEnsemble.create(target, directory, ensembleSize))
    if (rows.length > 0) await load(ensembles)
    life = await compareFailoverAndMemory(ensembles, { ...options, log })
  }
  const result = made(pairs, life)
  save(result)
  return result
}

killProcessesOnExit()
await runWithUsageErrors(COMPARE_USAGE, main)
