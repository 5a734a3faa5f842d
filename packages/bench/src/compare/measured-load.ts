import type { LoadReport } from '../load/load-run.ts'
import { type FailedLoad, runLoadProcess } from './load-process.ts'
import type { ServerUnderLoad } from './measured-server.ts'
import { ProcessSampler } from './process-sampler.ts'

/** A load and the resources that it cost the server. */
export interface MeasuredLoad {
  readonly report: LoadReport
  /** The number of processors that the server kept busy. */
  readonly serverCores: number
  readonly cpuUsPerOperation: number
  /** The part of it that the servers' main threads used. */
  readonly mainThreadUsPerOperation: number
  readonly rssMb: number
  /** The number of processors that other programs kept busy: the noise of this measurement. */
  readonly foreignCores: number
}

/** The result of a load on one server, or the reason why it failed. */
export type LoadResult = MeasuredLoad | FailedLoad

/** How much longer than planned a load may take before it counts as hung. */
const LOAD_TIMEOUT_MS = 300000

/** Runs one load and samples the server's resources meanwhile. */
export async function measureLoad(server: ServerUnderLoad, argv: readonly string[]): Promise<LoadResult> {
  const sampler = new ProcessSampler(server.groupIds)
  const report = await runLoadProcess(server.address, argv, LOAD_TIMEOUT_MS)
  sampler.stop()
  if ('failed' in report) return report
  const { interval, operations, generator } = report.outcome
  const use = sampler.between(interval)
  const seconds = Math.max((interval.endMs - interval.beginMs) / 1000, 1e-9)
  return {
    report,
    serverCores: use.cpuS / seconds,
    cpuUsPerOperation: (use.cpuS * 1e6) / Math.max(operations, 1),
    mainThreadUsPerOperation: (use.mainThreadCpuS * 1e6) / Math.max(operations, 1),
    rssMb: use.rssMb,
    foreignCores: Math.max(0, (use.machineCpuS - use.cpuS - generator.cpuS) / seconds),
  }
}

/** One figure of a load, null when there is none. */
export function metricOfLoadResult(result: LoadResult | null, pick: (load: MeasuredLoad) => number | null): number | null {
  return result === null || 'failed' in result ? null : pick(result)
}
