// Runs one cell of the fault matrix, and determines which of its events had an effect.

import { Violation } from '../invariants/violation.ts'
import type { AvailabilityReport } from '../run/availability-oracles.ts'
import { type RunContext, type SimulationOutcome, simulate } from '../run/simulation.ts'
import { type MatrixCellPlan, matrixCellByName, planMatrixCell } from './cells.ts'
import { MATRIX_EVENTS } from './event-catalogue.ts'

export interface MatrixCellAndSeed {
  readonly cell: string
  readonly seed: number
}

export interface CellResult extends MatrixCellAndSeed {
  readonly variant: string
  /** The first message of each broken invariant. */
  readonly violations: Readonly<Record<string, string>>
  /** The events that had no effect. */
  readonly ineffective: readonly string[]
  /** Null if the cell did not run, or a violation of safety ended it early. */
  readonly availability: AvailabilityReport | null
}

export const OUTAGE_INVARIANTS: readonly string[] = ['clients are served', 'a healthy quorum serves']
export const LOST_SESSION_INVARIANT = 'live clients keep their sessions'

/** Runs one cell. If `onOutcome` is given, the transcript includes the servers' logs. */
export async function runCell(
  { cell, seed }: MatrixCellAndSeed,
  onOutcome?: (outcome: SimulationOutcome) => void,
): Promise<CellResult> {
  const { scenario, steps, variant } = planMatrixCell(matrixCellByName(cell), seed)
  const violations: Record<string, string> = {}
  const result = { cell, seed, variant, violations }
  const [first, second] = steps
  if (first !== undefined && second !== undefined && isRedundant(first, second))
    return { ...result, ineffective: [second.name], availability: null }
  const onStart = (context: RunContext): void => {
    // Record availability violations without ending the run, to measure the outage and to check safety until the end.
    context.network.world.intercept = (error) => {
      if (!(error instanceof Violation && [...OUTAGE_INVARIANTS, LOST_SESSION_INVARIANT].includes(error.invariant))) return false
      violations[error.invariant] ??= error.message
      return true
    }
  }
  const outcome = await simulate(scenario, { isTranscriptKept: true, areLogsKept: onOutcome !== undefined, onStart })
  if (outcome.failure !== null) violations['the run completes'] = outcome.failure.message
  onOutcome?.(outcome)
  return { ...result, ineffective: ineffectiveSteps(steps, outcome).map(({ name }) => name), availability: outcome.availability }
}

type PlannedStep = MatrixCellPlan['steps'][number]

/** Whether the plan alone shows that the second event changes nothing. */
function isRedundant(first: PlannedStep, second: PlannedStep): boolean {
  if (first.name === second.name && first.faults.length > 0 && first.faults.every(({ isLasting }) => isLasting)) return true
  if (first.event.isFatal && first.role === 'leader' && second.name === 'reset-links') return true
  if (first.role !== second.role || second.event.concernsPeers) return false
  return first.event.isFatal === true || (first.event.masks ?? []).some((name) => MATRIX_EVENTS[name] === second.event)
}

function ineffectiveSteps(
  steps: readonly PlannedStep[],
  { transcript, scenario, missedFaults }: SimulationOutcome,
): PlannedStep[] {
  const untilMs = scenario.calmMs + (scenario.judgedMs ?? 0)
  // A line begins with its time, and is evidence for only one event.
  const lines = transcript.filter((line) => Number.parseFloat(line) < untilMs)
  return steps.filter(({ event: { evidence }, faults, atMs }) => {
    if (faults.length > 0 && faults.every((fault) => missedFaults.includes(fault))) return true
    if (evidence === undefined) return false
    const index = lines.findIndex((line) => Number.parseFloat(line) >= atMs && evidence.test(line))
    if (index >= 0) lines.splice(index, 1)
    return index < 0
  })
}
