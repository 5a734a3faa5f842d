import { join } from 'node:path'
import { measureAlternately, pickMetric } from './alternating-runs.ts'
import type { BenchmarkTarget } from './benchmark-target.ts'
import { flushPageCache } from './idle-machine.ts'
import { measureLoad } from './measured-load.ts'
import { type ExtraConfig, MeasuredServer, type ServerUnderLoad, stopAndDeleteData } from './measured-server.ts'
import { sleep } from './server-probes.ts'

/** The target value of a startup, memory or snapshot metric. */
export interface LifeCycleGoal {
  /** `ratio`: ours divided by the other server's, within pairs. `absolute`: ours alone, in the row's unit. */
  readonly kind: 'ratio' | 'absolute'
  readonly most: number
}

/** One figure about start, memory or snapshots, for both servers. */
export interface LifeCycleRow {
  readonly name: string
  readonly unit: 's' | 'MB' | 'ms' | '/s'
  /** `a[i]` and `b[i]` were measured back to back. Null marks a failed measurement. */
  readonly a: readonly (number | null)[]
  readonly b: readonly (number | null)[]
  readonly goal: LifeCycleGoal | null
}

/** The parameters of the measurement. */
export interface StartupAndMemoryPlan {
  readonly repeats: number
  readonly nodes: number
  readonly snapshotLoadS: number
  readonly directory: string
  readonly only: RegExp | null
  readonly log: (line: string) => void
}

/** Long enough for the garbage collector to clean up after a start or a load. */
export const GC_SETTLE_MS = 3000
export const BENCH_NODE_DATA_BYTES = 100
const LOADED_ROOT = '/loaded'
/** A node that certainly exists after the load. */
const LOADED_NODE = `${LOADED_ROOT}/d000000/n0000000000`
const LOAD_CONNECTIONS = 8
/** The default `snapCount`. A server takes a snapshot after a random number of transactions between half of it and all of it. */
const SNAP_COUNT = 100000
/** A `snapCount` so large that no snapshot is taken during a measurement. */
const SNAP_COUNT_NEVER = 1000000000
/** A snapshot counts as complete if it has at least this share of the largest snapshot's size. */
const COMPLETE_SHARE = 0.9

type Pair = readonly [MeasuredServer, MeasuredServer]

/** Measures startup time, memory and snapshot pauses. Each server has its own data. */
export async function compareStartupAndMemory(
  a: BenchmarkTarget,
  b: BenchmarkTarget,
  plan: StartupAndMemoryPlan,
): Promise<LifeCycleRow[]> {
  const servers: Pair = [
    await MeasuredServer.create(a, join(plan.directory, 'life-a')),
    await MeasuredServer.create(b, join(plan.directory, 'life-b')),
  ]
  const names = rowNames(plan.nodes)
  const isWanted = (...wanted: readonly string[]): boolean => wanted.some((name) => plan.only === null || plan.only.test(name))
  const rows: LifeCycleRow[] = []
  try {
    if (isWanted(names.start, names.idle)) {
      const empty = await measureAlternately(servers, plan.repeats, (server) => measureEmpty(server, plan))
      rows.push({ name: names.start, unit: 's', ...pickMetric(empty, 'startS'), goal: { kind: 'ratio', most: 0.5 } })
      rows.push({ name: names.idle, unit: 'MB', ...pickMetric(empty, 'rssMb'), goal: { kind: 'ratio', most: 0.8 } })
    }
    if (isWanted(names.load, names.loaded, names.restart, names.restarted, names.rate, names.busy, names.quiet, names.snapshot)) {
      const loaded = await measureAlternately(servers, 1, (server) => loadNodes(server, plan))
      rows.push({ name: names.load, unit: '/s', ...pickMetric(loaded, 'perS'), goal: null })
      rows.push({ name: names.loaded, unit: 'MB', ...pickMetric(loaded, 'rssMb'), goal: { kind: 'ratio', most: 0.4 } })
    }
    if (isWanted(names.restart, names.restarted)) {
      const restarted = await measureAlternately(servers, plan.repeats, (server) => measureRestart(server, plan))
      rows.push({ name: names.restart, unit: 's', ...pickMetric(restarted, 'startS'), goal: { kind: 'ratio', most: 0.4 } })
      rows.push({ name: names.restarted, unit: 'MB', ...pickMetric(restarted, 'rssMb'), goal: { kind: 'ratio', most: 0.4 } })
    }
    if (isWanted(names.rate, names.busy)) {
      const busy = await measureAlternately(servers, plan.repeats, (server) => measureUnderLoad(server, plan, SNAP_COUNT, 1))
      rows.push({ name: names.rate, unit: '/s', ...pickMetric(busy, 'perS'), goal: null })
      rows.push({ name: names.busy, unit: 'MB', ...pickMetric(busy, 'rssMb'), goal: null })
    }
    if (isWanted(names.quiet)) {
      const quiet = await measureAlternately(servers, plan.repeats, (server) =>
        measureUnderLoad(server, plan, SNAP_COUNT_NEVER, 1),
      )
      rows.push({ name: names.quiet, unit: 'ms', ...pickMetric(quiet, 'gapMs'), goal: null })
    }
    if (isWanted(names.snapshot)) {
      const gapMs = await measureAlternately(servers, plan.repeats, (server) => snapshotGapMs(server, plan))
      rows.push({ name: names.snapshot, unit: 'ms', ...gapMs, goal: { kind: 'absolute', most: 50 } })
    }
  } finally {
    await stopAndDeleteData(servers)
  }
  return rows.filter((row) => isWanted(row.name))
}

/** The names that `--only` accepts. */
export function startupAndMemoryRowNames(nodes: number): string[] {
  return Object.values(rowNames(nodes))
}

function rowNames(count: number) {
  const nodes = `${count} znodes of ${BENCH_NODE_DATA_BYTES} bytes`
  return {
    start: 'start to first served request, empty',
    idle: 'resident memory, idle',
    load: `creating ${nodes}`,
    loaded: `resident memory, ${nodes} just created`,
    restart: `start to first served request, ${nodes}`,
    restarted: `resident memory, ${nodes} after a restart`,
    rate: `operations, ${nodes} at work`,
    busy: `resident memory, ${nodes} at work`,
    // The control: the longest gap of the same load without a snapshot.
    quiet: `longest time without any reply, ${nodes} under load, no snapshot`,
    snapshot: `longest time without any reply, snapshot of ${nodes} under load`,
  }
}

interface StartFigures {
  readonly startS: number
  readonly rssMb: number
}

async function measureEmpty(server: MeasuredServer, plan: StartupAndMemoryPlan): Promise<StartFigures> {
  const startMs = await server.startEmpty()
  const rssMb = await settledMb(server)
  await server.stop()
  plan.log(`  start, empty: ${server.name} ${startMs.toFixed(0)} ms, ${rssMb.toFixed(0)} MB`)
  return { startS: startMs / 1000, rssMb }
}

/** Creates the nodes and stops the server, keeping its data. */
async function loadNodes(
  server: MeasuredServer,
  plan: StartupAndMemoryPlan,
): Promise<{ readonly perS: number; readonly rssMb: number }> {
  await server.startEmpty()
  const perS = await createNodes(server, plan.nodes, ['--root', LOADED_ROOT])
  const rssMb = await settledMb(server)
  await server.stop()
  plan.log(`  ${plan.nodes} znodes: ${server.name} ${perS.toFixed(0)}/s, ${rssMb.toFixed(0)} MB`)
  return { perS, rssMb }
}

/** Returns the nodes created per second. `more` has further arguments for the load generator. */
export async function createNodes(server: ServerUnderLoad, count: number, more: readonly string[] = []): Promise<number> {
  const load = ['--workload', 'load', '--operations', `${count}`, '--payload', `${BENCH_NODE_DATA_BYTES}`, '--keep', ...more]
  const result = await measureLoad(server, [...load, '--connections', `${LOAD_CONNECTIONS}`, '--window', '64', '--stall', '60'])
  if ('failed' in result) throw new Error(`loading ${server.name} failed: ${result.failed}`)
  return result.report.throughputPerS
}

async function measureRestart(server: MeasuredServer, plan: StartupAndMemoryPlan): Promise<StartFigures> {
  const startMs = await server.start({}, LOADED_NODE)
  const rssMb = await settledMb(server)
  await server.stop()
  plan.log(`  start, ${plan.nodes} znodes: ${server.name} ${startMs.toFixed(0)} ms, ${rssMb.toFixed(0)} MB`)
  return { startS: startMs / 1000, rssMb }
}

async function settledMb(server: MeasuredServer): Promise<number> {
  await sleep(GC_SETTLE_MS)
  return server.residentMb()
}

/**
 * Measures the longest gap between replies during a snapshot. If the server did not finish a snapshot during the run, the
 * measurement is repeated with a longer run.
 */
async function snapshotGapMs(server: MeasuredServer, plan: StartupAndMemoryPlan): Promise<number | null> {
  for (const durationFactor of [1, 3]) {
    const { gapMs, snapshots } = await measureUnderLoad(server, plan, SNAP_COUNT, durationFactor)
    if (snapshots > 0) return gapMs
  }
  return null
}

async function measureUnderLoad(
  server: MeasuredServer,
  plan: StartupAndMemoryPlan,
  snapCount: number,
  durationFactor: number,
): Promise<{ gapMs: number; snapshots: number; perS: number; rssMb: number }> {
  const config: ExtraConfig = { snapCount }
  const argv = [
    '--workload',
    'mix',
    '--read-share',
    '0.5',
    '--connections',
    '16',
    '--window',
    '4',
    '--payload',
    `${BENCH_NODE_DATA_BYTES}`,
  ]
  const durationS = plan.snapshotLoadS * durationFactor
  await server.start(config, LOADED_NODE)
  // A server may write a snapshot right after loading its data. Wait for it, so that it is not measured.
  await sleep(GC_SETTLE_MS)
  await flushPageCache()
  const before = server.snapshots()
  const result = await measureLoad(server, [...argv, '--duration', `${durationS}`, '--warmup', '0'])
  const snapshots = newSnapshots(before, server.snapshots())
  const rssMb = server.residentMb()
  await server.stop()
  if ('failed' in result) throw new Error(`loading ${server.name} while it holds ${plan.nodes} znodes failed: ${result.failed}`)
  const { longestGapMs, generator } = result.report.outcome
  const stall = `the generator's own longest stall ${generator.longestStallMs.toFixed(1)} ms`
  plan.log(`  ${snapshots} snapshots in ${durationS} s: ${server.name}, longest gap ${longestGapMs.toFixed(1)} ms, ${stall}`)
  return { gapMs: longestGapMs, snapshots, perS: result.report.throughputPerS, rssMb }
}

/** Complete snapshots that were not there before. */
function newSnapshots(before: ReadonlyMap<string, number>, after: ReadonlyMap<string, number>): number {
  const largest = Math.max(0, ...after.values())
  return [...after].filter(([name, size]) => !before.has(name) && size >= largest * COMPLETE_SHARE).length
}
