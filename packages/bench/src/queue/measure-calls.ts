// The latency and the rate of calls, in runs that alternate between tskeeper and BullMQ.

import { processorSecondsOf } from '../compare/process-sampler.ts'
import { formatMedianAndRange, medianAndRangeOf, summarizeRatios } from '../compare/statistics.ts'
import { CALLS_MAX } from './call-roles.ts'
import { ClientProcess } from './client-process.ts'
import type { Side } from './measure-rates.ts'

const RUN_MS = 1_000

interface Run {
  readonly rate: number
  readonly medianMs: number
  readonly p99Ms: number
  /** The processor time of the caller, the worker and the servers for a call. */
  readonly costUs: number
}

const FIGURES: Readonly<Record<keyof Run, string>> = {
  rate: 'calls a second',
  medianMs: 'median latency, ms',
  p99Ms: '99th percentile, ms',
  costUs: 'µs a call',
}

type Measure = (callCount: number) => Promise<Run>

export function callHeadsOf(sides: readonly Side[]): string[] {
  return ['calls at once', 'figure', ...sides.map(({ label }) => label), 'ratio']
}

/** Returns the rows of a table with the heads of `callHeadsOf`. The ratio is that of the first side to the second. */
export async function measureCalls(
  sides: readonly Side[],
  { repeats, warmUps }: { repeats: number; warmUps: number },
): Promise<string[][]> {
  await using stack = new AsyncDisposableStack()
  const clients: { label: string; measure: Measure }[] = []
  for (const side of sides) clients.push({ label: side.label, measure: await startClientsOf(stack, side) })
  const rows: string[][] = []
  // The many calls go first, because they also warm up the code of the lone ones.
  for (const callCount of [CALLS_MAX, 1]) {
    const series = clients.map((client) => ({ ...client, runs: [] as Run[] }))
    for (let round = 0; round < warmUps + repeats; round++) {
      for (const { label, measure, runs } of series) {
        const run = await measure(callCount)
        if (round >= warmUps) runs.push(run)
        console.error(`calls at once: ${callCount}, ${label}: ${Math.round(run.rate)} a second, ${run.medianMs.toFixed(2)} ms`)
      }
    }
    for (const figure of Object.keys(FIGURES) as (keyof Run)[]) {
      const values = series.map(({ runs }) => runs.map((run) => run[figure]))
      const [ours = [], theirs = []] = values
      const ratio = summarizeRatios(ours.map((value, index) => [value, theirs[index] ?? null]))
      rows.push([String(callCount), FIGURES[figure], ...[...values.map(medianAndRangeOf), ratio].map(formatMedianAndRange)])
    }
  }
  return rows
}

async function startClientsOf(stack: AsyncDisposableStack, side: Side): Promise<Measure> {
  const answerer = stack.use(await ClientProcess.start('answerer', side))
  const caller = stack.use(await ClientProcess.start('caller', side))
  const ids = [...side.groupIds, answerer.pid, caller.pid]
  return async (callCount) => {
    const beforeS = processorSecondsOf(ids)
    const beganMs = performance.now()
    const latenciesMs = await Promise.race([caller.call('repeat', callCount, RUN_MS), answerer.failure])
    const rate = (latenciesMs.length * 1_000) / (performance.now() - beganMs)
    const costUs = ((processorSecondsOf(ids) - beforeS) * 1e6) / latenciesMs.length
    latenciesMs.sort((left, right) => left - right)
    const percentile = (share: number): number => latenciesMs[Math.floor(latenciesMs.length * share)] ?? 0
    return { rate, medianMs: percentile(0.5), p99Ms: percentile(0.99), costUs }
  }
}
