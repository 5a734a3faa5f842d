// Long work as a generator that yields after each short step. Whoever runs it decides when others get a turn.

/** Yielded by work that cannot go on before others have had a turn. It gets true back if it must not wait. */
export const OTHERS_FIRST: unique symbol = Symbol('others first')

export type Steps<Result = void> = Generator<typeof OTHERS_FIRST | undefined, Result, boolean>

/** Does all that is left of the work. */
export function finishSteps<Result>(steps: Steps<Result>): Result {
  for (;;) {
    const step = steps.next(true)
    if (step.done === true) return step.value
  }
}
