// The cells that fail and are accepted, and those that failed once. No oracle knows of them.

import type { CellRun } from './run-cell.ts'

export interface AcceptedFailure {
  readonly cause: string
  /** The cells that fail for this cause with some seeds. */
  readonly cells: readonly string[]
  readonly invariants: readonly string[]
  /** The longest outage that was measured, rounded up. A longer one fails. */
  readonly outageMs: number
  /** What Apache's server does, on real processes. */
  readonly apache: string
  /** The words in which guarantee-limits.md admits it. */
  readonly manual: string
  /** It must keep failing, so that no entry outlives its cause. */
  readonly example: CellRun
}

export const ACCEPTED: readonly AcceptedFailure[] = []

/** By cause. */
export const FORMER_FAILURES: Readonly<Record<string, readonly CellRun[]>> = {}
