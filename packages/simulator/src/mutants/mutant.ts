import { type OriginalMethod, patchMethod } from '../probe/patch-method.ts'
import type { FailureKind, PlantedBug } from './hunt.ts'

/** The harm of a bug that stops a healthy quorum: the liveness check or the oracle for service may notice it first. */
export const OUTAGE: Mutant['breaks'] = ['a healthy quorum serves', 'clients are served']

/** A bug that can be planted into the servers. */
export interface Mutant extends PlantedBug {
  readonly name: string
  /** Describes the effect of the bug. */
  readonly description: string
  /** True if the bug shows in a race of threads, instead of an ordinary run. */
  readonly needsRace?: boolean
  /** True if the bug shows only after the loss of an ensemble. */
  readonly needsDisaster?: boolean
  /** True if the bug shows only in a reconnect storm. */
  readonly needsStorm?: boolean
  /** Selects the seeds whose races can show the bug. */
  readonly fitsSeed?: (seed: number) => boolean
  /**
   * The checks that notice the bug before it does its harm. A scenario's run with the bug continues after they fail. Name only checks
   * that keep their records complete when they fail, or the next failure could be the simulator's own.
   */
  readonly maskedBy?: readonly FailureKind[]
}

/** Creates a bug that replaces one method of a class; see `patchMethod`. */
export function methodMutant(
  name: string,
  description: string,
  breaks: Mutant['breaks'],
  owner: Parameters<typeof patchMethod>[0],
  method: string,
  make: (original: OriginalMethod) => (...args: never[]) => unknown,
): Mutant {
  return { name, description, breaks, plant: () => patchMethod(owner, method, make) }
}

export function masked(maskedBy: readonly FailureKind[], mutant: Mutant): Mutant {
  return { ...mutant, maskedBy }
}
