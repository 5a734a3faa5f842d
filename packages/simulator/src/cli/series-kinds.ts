// The series of `npm run sim`, by the option that gives their length.

import { runDisasterRecovery } from '../disaster/disaster.ts'
import { simulateAndRecognise } from '../known/recognise.ts'
import { runThreadRace } from '../race/thread-race.ts'
import { runReconnectStorm } from '../run/reconnect-storm.ts'
import type { Scenario } from '../scenario/scenario.ts'
import { failureKindOf } from './failure-groups.ts'
import { formatRunSummary } from './run-summary.ts'
import { type SeedOutcome, type SeedSeriesOptions, seedFailureOf } from './seed-series.ts'

export type SeriesName = 'seeds' | 'races' | 'disasters' | 'storms'

interface SeriesKind extends Pick<SeedSeriesOptions, 'describe'> {
  readonly run: (seed: number, scenarioOf: (seed: number) => Scenario) => Promise<SeedOutcome>
}

export const SERIES_KINDS: Readonly<Record<SeriesName, SeriesKind>> = {
  seeds: {
    async run(seed, scenarioOf) {
      const outcome = await simulateAndRecognise(scenarioOf(seed))
      const { failure, known, committedCount: commits, epochCount: epochs, virtualMs, calls } = outcome
      return {
        failure: failure && { kind: failureKindOf(failure), report: formatRunSummary(outcome), known },
        counts: { commits, epochs, virtualMs, ...calls },
      }
    },
    describe: ({ commits = 0, epochs = 0, virtualMs = 0, interrupted = 0, unknown = 0 }) =>
      `${(virtualMs / 3_600_000).toFixed(1)} virtual hours, ${commits} transactions in ${epochs} epochs` +
      (interrupted > 0
        ? `\n${interrupted} calls with retryWrites lost a connection; ${unknown} of them have an unknown outcome`
        : ''),
  },
  races: {
    async run(seed) {
      const { failure, threadReadCount } = await runThreadRace(seed)
      return { failure: seedFailureOf(seed, failure), counts: { threadReadCount } }
    },
    describe: ({ threadReadCount = 0 }) => `threads answered ${threadReadCount} reads`,
  },
  disasters: {
    async run(seed) {
      const { failure, failedCount, keptCount } = await runDisasterRecovery(seed)
      return { failure: seedFailureOf(seed, failure), counts: { failedCount, keptCount } }
    },
    describe: ({ failedCount = 0, keptCount = 0 }) =>
      `${failedCount} restores failed and were repeated; ${keptCount} sessions continued`,
  },
  storms: {
    run: async (seed) => ({ failure: seedFailureOf(seed, await runReconnectStorm(seed)), counts: {} }),
  },
}
