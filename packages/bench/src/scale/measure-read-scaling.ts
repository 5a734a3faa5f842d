import { join } from 'node:path'
import type { BenchmarkTarget } from '../compare/benchmark-target.ts'
import { MeasuredEnsemble } from '../compare/measured-ensemble.ts'
import { type MeasuredLoad, measureLoad } from '../compare/measured-load.ts'
import { CpuQuota } from './cpu-quota.ts'

export interface ReadScalingOptions {
  readonly target: BenchmarkTarget
  /** Ensembles of these sizes, one after the other. */
  readonly sizes: readonly number[]
  /** Each server's share of one processor. */
  readonly cores: number
  readonly durationS: number
  readonly directory: string
}

/** The results of one ensemble. */
export interface ReadScalingResult {
  readonly servers: number
  readonly readsPerS: number
  /** The median latency of a read. */
  readonly medianMs: number
  /** The number of processors that all servers together kept busy. */
  readonly serverCores: number
  /** The share of one core that the load generator used. Near 1, the generator is the bottleneck. */
  readonly generatorCores: number
}

/** The load per server is the same for all ensemble sizes, and large enough to use up its CPU share. */
const CONNECTIONS_PER_SERVER = 8
const WINDOW = 256
const PAYLOAD_BYTES = 100
/** Kept small, because creating the keys is slow on a throttled server. */
const KEYS = 100
/**
 * The number of reads per server before the measurement. They run without a CPU limit, so that each server compiles its code
 * quickly.
 */
const PRIMING_READS_PER_SERVER = 750_000
const WARMUP_S = 0.5

/** Loads ensembles of increasing size with reads only. Each server has the same small share of a processor. */
export async function measureReadScaling(options: ReadScalingOptions): Promise<ReadScalingResult[]> {
  const rows: ReadScalingResult[] = []
  for (const size of options.sizes) rows.push(await measureSize(size, options))
  return rows
}

async function measureSize(size: number, options: ReadScalingOptions): Promise<ReadScalingResult> {
  const ensemble = await MeasuredEnsemble.create(options.target, join(options.directory, `of-${size}`), size)
  const shares: CpuQuota[] = []
  try {
    await ensemble.startEmpty()
    for (const groupId of ensemble.groupIds) {
      const share = new CpuQuota(`tskeeper-bench-${groupId}`)
      shares.push(share)
      share.add(groupId)
    }
    await load(ensemble, size, ['--operations', String(size * PRIMING_READS_PER_SERVER)])
    for (const share of shares) share.limit(options.cores)
    const interval = ['--warmup', String(WARMUP_S), '--duration', String(options.durationS)]
    const { report, serverCores } = await load(ensemble, size, interval)
    const { latencyUs, generator } = report.outcome
    return {
      servers: size,
      readsPerS: report.throughputPerS,
      medianMs: latencyUs.p50 / 1000,
      serverCores,
      generatorCores: generator.utilisation,
    }
  } finally {
    await ensemble.stop()
    for (const share of shares) share.remove()
    ensemble.clear()
  }
}

async function load(ensemble: MeasuredEnsemble, size: number, extent: readonly string[]): Promise<MeasuredLoad> {
  const words = { connections: size * CONNECTIONS_PER_SERVER, window: WINDOW, payload: PAYLOAD_BYTES, keys: KEYS }
  const options = Object.entries(words).flatMap(([name, value]) => [`--${name}`, String(value)])
  const result = await measureLoad(ensemble, ['--workload', 'get', ...options, ...extent])
  if ('failed' in result) throw new Error(`the read load on ${size} servers failed: ${result.failed}`)
  return result
}
