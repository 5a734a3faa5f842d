/** `npm run bench -- etcd`: linearizable reads from three members of tskeeper and of etcd. See packages/bench/README.md. */
import {
  integerAtLeast,
  numberAtLeast,
  numberOption,
  parseCommandLine,
  runWithUsageErrors,
  UsageError,
} from '@tskeeper/harness/command-line'
import { parseBenchmarkTarget } from '../compare/benchmark-target.ts'
import { tableWithHeading } from '../compare/comparison-report.ts'
import { untilMachineIdle } from '../compare/idle-machine.ts'
import { formatMachineInfo, readMachineInfo } from '../compare/machine-info.ts'
import { MeasuredEnsemble } from '../compare/measured-ensemble.ts'
import { measureLoad } from '../compare/measured-load.ts'
import { createScratchDirectory } from '../compare/scratch-directory.ts'
import { compactNumberText, formatMedianAndRange, medianAndRangeOf, summarizeRatios } from '../compare/statistics.ts'
import { EtcdCluster, etcdVersion, type ReadLoadOptions, type ReadLoadResult, VALUE_BYTES } from './etcd-cluster.ts'

const USAGE = `usage: npm run bench -- etcd [options]

Compares linearizable reads of 1 KiB from three members: tskeeper's sync and getData, and etcd's Range.

  --etcd PROGRAM   etcd's server (etcd)
  --repeat N       pairs per row (5)
  --duration S     of each measured interval (5)`

const MEMBERS = 3
const WARMUP_S = 1
const SHAPES = [
  { connections: 1, window: 1 },
  { connections: 128, window: 1 },
  { connections: 64, window: 32 },
] as const

interface Pair {
  readonly ours: ReadLoadResult
  readonly etcd: ReadLoadResult
}

async function main(): Promise<void> {
  const text = { type: 'string' } as const
  const { values } = parseCommandLine({ options: { etcd: text, repeat: text, duration: text, help: { type: 'boolean' } } })
  if (values.help === true) {
    console.log(USAGE)
    return
  }
  const repeats = numberOption(values, 'repeat', 5, integerAtLeast(1))
  const durationS = numberOption(values, 'duration', 5, numberAtLeast(0.1))
  const program = values.etcd ?? 'etcd'
  const version = etcdVersion(program)
  if (version === null) throw new UsageError(`--etcd ${program}: the name or path of etcd's server is expected`)
  const directory = createScratchDirectory('bench-etcd')
  const ours = await MeasuredEnsemble.create(parseBenchmarkTarget('ours'), directory, MEMBERS)
  const etcd = new EtcdCluster()
  const rows = SHAPES.map((shape) => ({ load: { ...shape, warmupS: WARMUP_S, durationS }, pairs: [] as Pair[] }))
  try {
    await ours.startEmpty()
    await etcd.start(program, directory, MEMBERS)
    // Lets V8 compile the servers' code.
    await readOurs(ours, { ...SHAPES[1], warmupS: 0, durationS })
    for (let repeat = 0; repeat < repeats; repeat++) {
      for (const { load, pairs } of rows) {
        const readEtcd = (): Promise<ReadLoadResult> => untilMachineIdle().then(() => etcd.read(load))
        if (repeat % 2 === 0) pairs.push({ ours: await readOurs(ours, load), etcd: await readEtcd() })
        else pairs.push({ etcd: await readEtcd(), ours: await readOurs(ours, load) })
      }
    }
  } finally {
    await ours.stop()
    await etcd.stop()
  }
  const machine = readMachineInfo(directory)
  console.log(`${formatMachineInfo(machine)}.\nMeasured on ${machine.date}: ${repeats} pairs of ${durationS} s.\n`)
  const head = ['workload', 'tskeeper op/s', `etcd ${version} op/s`, 'ratio', 'p50 us', 'p99 us', 'generator cores']
  console.log(
    tableWithHeading(
      'Throughput',
      head,
      rows.map(({ load, pairs }) => cells(load, pairs)),
    ),
  )
}

async function readOurs(
  ours: MeasuredEnsemble,
  { connections, window, warmupS, durationS }: ReadLoadOptions,
): Promise<ReadLoadResult> {
  const options = { workload: 'sync-get', connections, window, payload: VALUE_BYTES, warmup: warmupS, duration: durationS }
  await untilMachineIdle()
  const result = await measureLoad(
    ours,
    Object.entries(options).flatMap(([name, value]) => [`--${name}`, `${value}`]),
  )
  if ('failed' in result) throw new Error(`the load on tskeeper failed: ${result.failed}`)
  const { throughputPerS, outcome } = result.report
  return { perS: throughputPerS, latencyUs: outcome.latencyUs, generatorCores: outcome.generator.utilisation }
}

/** One row of the table. A cell with two figures has tskeeper's first. */
function cells({ connections, window }: ReadLoadOptions, pairs: readonly Pair[]): string[] {
  const sides = ['ours', 'etcd'] as const
  const medians = (pick: (figures: ReadLoadResult) => number): string =>
    sides.map((side) => compactNumberText(medianAndRangeOf(pairs.map((pair) => pick(pair[side])))?.median ?? 0)).join(', ')
  return [
    `linearizable read ${connections}x${window}`,
    ...sides.map((side) => formatMedianAndRange(medianAndRangeOf(pairs.map((pair) => pair[side].perS)))),
    formatMedianAndRange(summarizeRatios(pairs.map((pair) => [pair.ours.perS, pair.etcd.perS]))),
    medians((figures) => figures.latencyUs.p50),
    medians((figures) => figures.latencyUs.p99),
    medians((figures) => figures.generatorCores),
  ]
}

await runWithUsageErrors(USAGE, main)
