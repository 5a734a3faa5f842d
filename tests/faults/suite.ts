import type { SeededRandom } from '@tskeeper/protocol/basics'
import type { ServerTarget } from '../support/server-process.ts'

/** A group of cases about one kind of fault. */
export interface FaultSuite {
  readonly name: string
  readonly cases: readonly FaultCase[]
}

export interface FaultCase {
  /** A sentence about behaviour. */
  readonly name: string
  /** Absent if the case is for both servers. Otherwise the only server that it is for. */
  readonly only?: ServerTarget
  /** Resolves with the figures for the report. Rejects if the server behaved wrongly. */
  run(context: FaultContext): Promise<string>
}

export interface FaultContext {
  readonly target: ServerTarget
  readonly size: 'quick' | 'full'
  /** The number from the command line; null for the default of the size. */
  readonly rounds: number | null
  readonly seed: number
  readonly random: SeededRandom
  /** Prints the progress of a long case on stderr. */
  progress(line: string): void
}

/** A server broke a guarantee. The message describes it, and how to repeat it. */
export class FaultFound extends Error {
  constructor(message: string) {
    super(message)
    this.name = 'FaultFound'
  }
}

/** Fails the case unless `condition` holds. */
export function expect(condition: boolean, message: string): asserts condition {
  if (!condition) throw new FaultFound(message)
}

export function delay(durationMs: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, durationMs))
}
