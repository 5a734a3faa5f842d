// The search for a planted bug, in any kind of run. A failure counts only if it shows the bug's harm, and if the same seed passes
// without the bug.

import { Violation } from '../invariants/violation.ts'

/** The name of an invariant, or a pattern for a failure's message: one check of a broad invariant, or an assertion of the product. */
export type FailureKind = string | RegExp

export interface PlantedBug {
  /** The failures that show the bug's harm. One of them is enough. */
  readonly breaks: readonly [FailureKind, ...FailureKind[]]
  /** Plants the bug into all servers of this process. Returns a function that removes it. */
  plant(): () => void
  /** If `plant` also disables a protection that would hide the bug: does only that. A seed must pass with it, too. */
  readonly plantControl?: () => () => void
}

export interface SeedFailure {
  readonly seed: number
  readonly failure: Error
}

export interface HuntResult {
  readonly found: SeedFailure | null
  /** The failures before it that show something other than the bug's harm. */
  readonly unrelated: readonly SeedFailure[]
  /** The seeds that seemed to find the bug, with their failures without it. */
  readonly failedControls: readonly SeedFailure[]
}

type Run = (seed: number) => Promise<Error | null> | Error | null

export function isAnyOf(kinds: readonly FailureKind[], failure: unknown): boolean {
  if (!(failure instanceof Error)) return false
  return kinds.some((kind) =>
    typeof kind === 'string' ? failure instanceof Violation && failure.invariant === kind : kind.test(failure.message),
  )
}

/** Runs the seeds with the bug until one finds it. `control` runs a seed while the bug is removed. */
export async function hunt(bug: PlantedBug, seeds: Iterable<number>, run: Run, control: Run = run): Promise<HuntResult> {
  const unrelated: SeedFailure[] = []
  const failedControls: SeedFailure[] = []
  let remove = bug.plant()
  try {
    for (const seed of seeds) {
      const failure = await run(seed)
      if (failure === null) continue
      if (!isAnyOf(bug.breaks, failure)) {
        unrelated.push({ seed, failure })
        continue
      }
      remove()
      remove = bug.plantControl?.() ?? remove
      const withoutBug = await control(seed)
      if (withoutBug === null) return { found: { seed, failure }, unrelated, failedControls }
      failedControls.push({ seed, failure: withoutBug })
      remove()
      remove = bug.plant()
    }
    return { found: null, unrelated, failedControls }
  } finally {
    remove()
  }
}

/** Describes the failures that did not count: one line for each invariant, and one for each failed control. */
export function describeRejected({ unrelated, failedControls }: HuntResult): string[] {
  const groups = new Map<string, { readonly first: SeedFailure; count: number }>()
  for (const one of unrelated) {
    const key = one.failure instanceof Violation ? one.failure.invariant : one.failure.message.replaceAll(/\d\w*/g, '')
    const group = groups.get(key) ?? { first: one, count: 0 }
    group.count++
    groups.set(key, group)
  }
  return [
    ...[...groups.values()].map(
      ({ first, count }) => `not counted (${count}, first at seed ${first.seed}): ${first.failure.message}`,
    ),
    ...failedControls.map(({ seed, failure }) => `seed ${seed} fails without the bug, too: ${failure.message}`),
  ]
}
