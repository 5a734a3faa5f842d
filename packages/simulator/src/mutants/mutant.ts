import { type OriginalMethod, patchMethod } from '../probe/patch-method.ts'

/** A bug that can be planted into the servers. */
export interface Mutant {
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
  /** Plants the bug into all servers of this process. Returns a function that removes it. */
  plant(): () => void
}

/** Creates a bug that replaces one method of a class; see `patchMethod`. */
export function methodMutant(
  name: string,
  description: string,
  owner: Parameters<typeof patchMethod>[0],
  method: string,
  make: (original: OriginalMethod) => (...args: never[]) => unknown,
): Mutant {
  return { name, description, plant: () => patchMethod(owner, method, make) }
}
