import type { LatencySummary } from '../load/histogram.ts'
import { type DiskBaselineMode, measureDiskBaseline } from './disk-baseline.ts'
import { EchoServers } from './echo-servers.ts'
import { flushPageCache, untilMachineIdle } from './idle-machine.ts'
import type { LoadScenario } from './load-scenarios.ts'
import { type LoadResult, measureLoad, metricOfLoadResult } from './measured-load.ts'
import type { ServerUnderLoad } from './measured-server.ts'
import { measureQuorumFsyncBaseline } from './quorum-fsync-baseline.ts'

/** One measurement of a row, all taken within a minute: both servers and, if the row needs them, the echo server and the disk. */
export interface PairedLoadResult {
  readonly name: string
  readonly a: LoadResult
  readonly b: LoadResult
  readonly echo: LoadResult | null
  readonly disk: Readonly<Record<DiskBaselineMode, LatencySummary>> | null
  /** The latency of the disk alone, with one log per member. Measured only for single writes to ensembles. */
  readonly quorumDisk: LatencySummary | null
  /** The raw disk latency when every member writes one batch that holds all in-flight writes. Measured only for batched writes. */
  readonly batchDisk?: LatencySummary
}

/** The duration of each load, and the number of rounds. */
export interface ComparisonPlan {
  readonly repeats: number
  readonly durationS: number
  readonly warmupS: number
  readonly primeS: number
  /** Set by `--quick`, a smoke test that neither waits for an idle machine nor repeats noisy runs. */
  readonly isQuick: boolean
  readonly directory: string
  readonly ensembleSize: number | null
  readonly log: (line: string) => void
  /** Called after each pair with all results so far, so that an interrupted run has saved them. */
  readonly save: (pairs: readonly PairedLoadResult[]) => void
}

/** The payload seed shared by the echo server and the load generator, which verifies the payloads. */
const ECHO_SEED = 1
/**
 * A load is repeated if other programs used more cores than this. The kernel alone uses about 0.15 cores when the disk is busy.
 */
const FOREIGN_CORES_MAX = 0.3
const ATTEMPTS_MAX = 3

const WARMUP_ROUNDS_MAX = 10
/** Warm-up ends when a round's throughput is below this multiple of the best earlier round's. */
const STEADY_GAIN = 1.05

/**
 * Measures all rows once per round, so that minutes lie between the measurements of one row. Within a row the loads follow each
 * other directly, in alternating order: A B, B A, A B, ...
 */
export async function compareLoads(
  a: ServerUnderLoad,
  b: ServerUnderLoad,
  rows: readonly LoadScenario[],
  plan: ComparisonPlan,
): Promise<PairedLoadResult[]> {
  const echoes = new Map<number, EchoServers>()
  const pairs: PairedLoadResult[] = []
  try {
    for (const row of rows) {
      if (!row.hasEcho || echoes.has(row.payloadBytes)) continue
      echoes.set(row.payloadBytes, await EchoServers.start(plan.directory, plan.ensembleSize ?? 1, row.payloadBytes, ECHO_SEED))
    }
    for (const server of [a, b]) await warmUp(server, plan)
    for (let repeat = 0; repeat < plan.repeats; repeat++) {
      for (const row of rows) {
        pairs.push(await comparePair(a, b, row.hasEcho ? (echoes.get(row.payloadBytes) ?? null) : null, row, repeat, plan))
        plan.save(pairs)
      }
    }
  } finally {
    for (const echo of echoes.values()) await echo.stop()
  }
  return pairs
}

async function comparePair(
  a: ServerUnderLoad,
  b: ServerUnderLoad,
  echo: EchoServers | null,
  row: LoadScenario,
  repeat: number,
  plan: ComparisonPlan,
): Promise<PairedLoadResult> {
  const argv = [...row.argv, ...(row.isCounted ? [] : intervalArguments(plan.durationS, plan.warmupS))]
  const seeded = [...argv, '--seed', `${repeat + 1}`]
  const results = new Map<ServerUnderLoad, LoadResult>()
  const measureOnce = async (server: ServerUnderLoad, load: readonly string[]): Promise<LoadResult> => {
    if (!plan.isQuick) {
      await flushPageCache()
      await untilMachineIdle()
    }
    const result = await measureLoad(server, load)
    plan.log(`  ${row.name.padEnd(28)} ${server.name.padEnd(10)} ${resultLine(result)}`)
    return result
  }
  const measure = async (server: ServerUnderLoad, load: readonly string[]): Promise<void> => {
    let best = await measureOnce(server, load)
    for (let attempt = 1; !plan.isQuick && attempt < ATTEMPTS_MAX && foreignCores(best) > FOREIGN_CORES_MAX; attempt++) {
      const result = await measureOnce(server, load)
      if (foreignCores(result) < foreignCores(best)) best = result
    }
    results.set(server, best)
  }
  const turn = repeat % 2 === 0 ? [a, b] : [b, a]
  for (const server of turn) await measure(server, seeded)
  if (echo !== null) await measure(echo, [...argv, '--seed', `${ECHO_SEED}`, '--raw'])
  const disk = row.goals.floorRatio === null ? null : measureDisk(plan)
  if (disk !== null)
    plan.log(
      `  ${row.name.padEnd(28)} disk       append p50 ${disk.append.p50.toFixed(0)} us, preallocated p50 ${disk.preallocated.p50.toFixed(0)} us`,
    )
  const members = row.hasQuorumFloor ? plan.ensembleSize : null
  const quorumDisk = members === null ? null : await measureQuorumFsyncBaseline(plan.directory, members, plan.durationS * 1000)
  if (quorumDisk !== null)
    plan.log(`  ${row.name.padEnd(28)} disk       p50 ${quorumDisk.p50.toFixed(0)} us  p99 ${quorumDisk.p99.toFixed(0)} us`)
  const batchBytes = row.batchWrites * row.payloadBytes * (plan.ensembleSize ?? 1)
  return {
    ...(batchBytes > 0 && { batchDisk: measureDiskBaseline(plan.directory, 'preallocated', plan.durationS * 500, batchBytes) }),
    name: row.name,
    a: results.get(a) as LoadResult,
    b: results.get(b) as LoadResult,
    echo: echo === null ? null : (results.get(echo) as LoadResult),
    disk,
    quorumDisk,
  }
}

/** The cores that other programs used. A failed load counts as undisturbed, so that it is not repeated. */
function foreignCores(result: LoadResult): number {
  return metricOfLoadResult(result, (load) => load.foreignCores) ?? 0
}

function measureDisk(plan: ComparisonPlan): Record<DiskBaselineMode, LatencySummary> {
  const halfMs = plan.durationS * 500
  return {
    append: measureDiskBaseline(plan.directory, 'append', halfMs),
    preallocated: measureDiskBaseline(plan.directory, 'preallocated', halfMs),
  }
}

/** Runs unmeasured load, so that the server's read and write paths are JIT-compiled before the first measurement. */
export async function warmUp(server: ServerUnderLoad, plan: Pick<ComparisonPlan, 'primeS' | 'log'>): Promise<void> {
  if (plan.primeS === 0) return
  plan.log(`priming ${server.name}`)
  const third = intervalArguments(plan.primeS / 3, 0)
  await measureLoad(server, ['--workload', 'mix', '--read-share', '0.5', '--connections', '16', '--window', '4', ...third])
  await measureLoad(server, ['--workload', 'get', '--connections', '64', '--window', '8', ...third])
  await warmUpUntilSteady(server, plan.primeS / 3)
  // Also warm up the code for single writes, which differs from the code for batches.
  await measureLoad(server, ['--workload', 'set', '--connections', '1', ...third])
}

/** Repeats a mix of reads and writes until its rate stops growing. Three JVMs on two cores compile for a long time. */
export async function warmUpUntilSteady(server: ServerUnderLoad, roundS: number): Promise<void> {
  const mix = [
    '--workload',
    'mix',
    '--read-share',
    '0.5',
    '--connections',
    '64',
    '--window',
    '4',
    ...intervalArguments(roundS, 0),
  ]
  for (let round = 0, bestPerS = 0; round < WARMUP_ROUNDS_MAX; round++) {
    const perS = metricOfLoadResult(await measureLoad(server, mix), ({ report }) => report.throughputPerS) ?? 0
    if (round >= 2 && perS < bestPerS * STEADY_GAIN) return
    bestPerS = Math.max(bestPerS, perS)
  }
}

function intervalArguments(durationS: number, warmupS: number): string[] {
  return ['--duration', `${durationS}`, '--warmup', `${warmupS}`]
}

function resultLine(result: LoadResult): string {
  if ('failed' in result) return `FAILED: ${result.failed}`
  const { throughputPerS, outcome, allToldMs } = result.report
  const told = allToldMs === null ? '' : `, all told after ${allToldMs.map((ms) => ms.toFixed(0)).join(' ')} ms`
  return (
    `${throughputPerS.toFixed(0).padStart(8)}/s  p50 ${outcome.latencyUs.p50.toFixed(0)} us  p99 ${outcome.latencyUs.p99.toFixed(0)} us  ` +
    `server ${result.serverCores.toFixed(2)} cores  generator ${outcome.generator.utilisation.toFixed(2)}  foreign ${result.foreignCores.toFixed(2)}${told}`
  )
}
