/** `npm run bench -- large`: latency, memory and recovery times of a large ensemble. packages/bench/README.md describes the method. */
import { join } from 'node:path'
import { integerAtLeast, numberOption, readCommandLine, textOption, UsageError } from '@tskeeper/harness/command-line'
import { type BenchmarkTarget, checkTargetInstalled, parseBenchmarkTarget, withJavaHeap } from '../compare/benchmark-target.ts'
import { tableWithHeading } from '../compare/comparison-report.ts'
import { formatMachineInfo, readMachineInfo } from '../compare/machine-info.ts'
import { MeasuredEnsemble } from '../compare/measured-ensemble.ts'
import type { ExtraConfig } from '../compare/measured-server.ts'
import { createScratchDirectory } from '../compare/scratch-directory.ts'
import { formatMedianAndRange, medianAndRangeOf, summarizeRatios } from '../compare/statistics.ts'
import { measureLatency, measureMemoryAndRecovery, type NamedMetrics } from './measure-large-tree.ts'
import { measureManyClients } from './measure-many-clients.ts'
import { ensureSeedDataFiles } from './seed-data.ts'

const PARTS = ['latency', 'small', 'large', 'crowd'] as const
type Part = (typeof PARTS)[number]

const USAGE = `usage: npm run bench -- large [options]

Measures ensembles of three: latencies at a steady load, trees of two sizes, and very many clients.

  --systems A,B     one or two of ours, apache, apache:DIRECTORY and 'cmd:PROGRAM {cfg}' (ours,apache)
  --parts A,B,...   ${PARTS.join(', ')} (all)
  --repeat N        runs of each system and part (3)
  --nodes N         the tree of latency and small; that of large has ten times as many (1000000)
  --clients N       of crowd; each member and each of three load processes needs half as many open files (30000)
  --rate N          requests a second of the steady load; choose one that both systems keep up with (1100)
  --duration S      of the steady load (60)
  --snap-count N    snapCount during latency, so that several snapshots fall into it (3000)
  --seeds DIR       keeps the generated trees for later runs; on the file system of the temporary directory`

const MEMBERS = 3
/** Apache's server needs about 450 bytes of heap for each node. */
const HEAP_MB_PER_NODE = 512 / 1_000_000
const HEAP_MB_MIN = 1024
/** Apache's heap is multiplied by this factor for runs under load, so that it rarely collects garbage. */
const LOADED_HEAP_FACTOR = 2
/** Apache's ensemble cannot load or transfer a large tree within the default limits. Ours keeps the defaults. */
const APACHE_LIMITS = { initLimit: 150, syncLimit: 30 }

const text = { type: 'string' } as const
const options = {
  systems: text,
  parts: text,
  repeat: text,
  nodes: text,
  clients: text,
  rate: text,
  duration: text,
  'snap-count': text,
  seeds: text,
}
const plan = readCommandLine(USAGE, { options }, ({ values }) => ({
  targets: parseSystems(textOption(values, 'systems', 'ours,apache')),
  parts: textOption(values, 'parts', PARTS.join()).split(',').map(parsePart),
  repeats: numberOption(values, 'repeat', 3, integerAtLeast(1)),
  nodes: numberOption(values, 'nodes', 1_000_000, integerAtLeast(1000)),
  clients: numberOption(values, 'clients', 30_000, integerAtLeast(MEMBERS)),
  rate: numberOption(values, 'rate', 1100, integerAtLeast(1)),
  durationS: numberOption(values, 'duration', 60, integerAtLeast(1)),
  snapCount: numberOption(values, 'snap-count', 3000, integerAtLeast(100)),
  seeds: textOption(values, 'seeds', null),
}))
const directory = createScratchDirectory('bench-large')

function parseSystems(names: string): BenchmarkTarget[] {
  const targets = names.split(',').map(parseBenchmarkTarget)
  if (targets.length > 2) throw new UsageError(`--systems ${names}: one or two systems are expected`)
  for (const target of targets) checkTargetInstalled(target)
  return targets
}

function parsePart(name: string): Part {
  const part = PARTS.find((each) => each === name)
  if (part === undefined) throw new UsageError(`--parts ${name}: one of ${PARTS.join(', ')} is expected`)
  return part
}

async function measure(target: BenchmarkTarget, part: Part): Promise<NamedMetrics> {
  const nodes = { latency: plan.nodes, small: plan.nodes, large: 10 * plan.nodes, crowd: 0 }[part]
  const files = nodes === 0 ? [] : await ensureSeedDataFiles(plan.seeds ?? directory, nodes)
  const heapMb = Math.max(HEAP_MB_MIN, Math.ceil(nodes * HEAP_MB_PER_NODE))
  const sized = withJavaHeap(target, part === 'latency' || part === 'crowd' ? LOADED_HEAP_FACTOR * heapMb : heapMb)
  const ensemble = await MeasuredEnsemble.create(sized, join(directory, 'ensemble'), MEMBERS)
  const config: ExtraConfig = {
    ...(part === 'latency' && { snapCount: plan.snapCount }),
    ...(target.command[0] === 'java' && APACHE_LIMITS),
  }
  for (const member of ensemble.members) member.seed(files)
  try {
    const startedMs = performance.now()
    await ensemble.start(ensemble.members.map(() => config))
    const startS = (performance.now() - startedMs) / 1000
    if (part === 'latency') return await measureLatency(ensemble, plan.rate, plan.durationS)
    if (part === 'crowd') return await measureManyClients(ensemble, plan.clients)
    return { [`${nodes} nodes: all members start, s`]: startS, ...(await measureMemoryAndRecovery(ensemble, `${nodes} nodes`)) }
  } finally {
    await ensemble.kill()
    ensemble.clear()
  }
}

/** For each row, the values of each system in the order of the runs. */
const rows = new Map<string, number[][]>()
for (const part of plan.parts) {
  for (let repeat = 0; repeat < plan.repeats; repeat++) {
    const turn = [...plan.targets.entries()]
    for (const [index, target] of repeat % 2 === 0 ? turn : turn.reverse()) {
      for (const [name, value] of Object.entries(await measure(target, part))) {
        if (!rows.has(name))
          rows.set(
            name,
            plan.targets.map(() => []),
          )
        rows.get(name)?.[index]?.push(value)
        console.error(`${target.name}, ${name}: ${value.toFixed(2)}`)
      }
    }
  }
}
const machine = readMachineInfo(directory)
console.log(`${formatMachineInfo(machine)}; ${machine.java}.`)
console.log(`Measured on ${machine.date}: median [minimum..maximum] of ${plan.repeats} runs.\n`)
const lines = [...rows].map(([name, systems]) => {
  const [first = [], second = []] = systems
  const ratio = summarizeRatios(first.map((value, index) => [value, second[index] ?? null]))
  return [name, ...systems.map((values) => formatMedianAndRange(medianAndRangeOf(values))), formatMedianAndRange(ratio)]
})
console.log(tableWithHeading('A large ensemble', ['what', ...plan.targets.map(({ name }) => name), 'ratio'], lines))
