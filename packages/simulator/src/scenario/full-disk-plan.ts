import { catchUpScenario } from './joining-plan.ts'
import type { Fault, Scenario } from './scenario.ts'

/** Enough for the logs, but not for a snapshot of the large writes. */
const SPARE_BYTES = 15_000
const FULL_MS = 1200

/** A member returns and needs a snapshot just when all disks are nearly full. */
export function fullDiskScenario(seed: number): Scenario {
  const scenario = catchUpScenario(seed)
  const full = scenario.faults.flatMap((fault): Fault[] =>
    fault.kind === 'reset'
      ? [{ kind: 'full-disk', server: fault.to, atMs: fault.atMs, durationMs: FULL_MS, spareBytes: SPARE_BYTES }]
      : [],
  )
  const faults = [...scenario.faults, ...full].sort((left, right) => left.atMs - right.atMs)
  return { ...scenario, snapCount: 6, isSnapshotForced: true, faults }
}
