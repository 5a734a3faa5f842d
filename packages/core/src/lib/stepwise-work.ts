// Long work is a generator that yields after each short step. The code that runs it decides when to pause.

/**
 * Yield this to wait for the next turn of the event loop. The yield evaluates to true if the work must finish without waiting.
 */
export const YIELD_TO_EVENT_LOOP: unique symbol = Symbol('others first')

export type Steps<Result = void> = Generator<typeof YIELD_TO_EVENT_LOOP | undefined, Result, boolean>

/** Runs all remaining steps now. */
export function runRemainingSteps<Result>(steps: Steps<Result>): Result {
  for (;;) {
    const step = steps.next(true)
    if (step.done === true) return step.value
  }
}
