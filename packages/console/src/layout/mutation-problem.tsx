import type { ComponentChildren, JSX } from 'preact'
import type { MutationState } from '../api/use-mutation.ts'

interface MutationProblemProps {
  readonly problem: MutationState<unknown>['problem']
  /** A button that resolves a conflict. */
  readonly children?: ComponentChildren
}

/** Tells why a change has failed, or that it can be sent again after an outage. */
export function MutationProblem({ problem, children }: MutationProblemProps): JSX.Element | null {
  if (problem === null) return null
  return problem === 'unconfirmed' ? (
    <p class="hint" role="status">
      The server is back. It has not confirmed the change: try again if that is missing.
    </p>
  ) : (
    <p class="problem-box" role="alert">
      {problem.message} {problem.code === 'conflict' && children}
    </p>
  )
}
