import type { EnsembleFacts, MemberFacts } from '../survey/facts.ts'

/** `error`: clients are affected or data is at risk. `warning`: that may happen soon. `note`: for information. */
export type Severity = 'error' | 'warning' | 'note'

export interface Finding {
  readonly severity: Severity
  /** Describes the problem. */
  readonly problem: string
  /** The consequence for the ensemble and its clients. */
  readonly meaning: string
  /** The recommended action. */
  readonly remedy: string
}

export interface Check {
  /** Appears in the JSON output and in the list of passed checks. */
  readonly name: string
  /** The check needs the admin port. If no member returned a diagnosis, it is skipped instead of being reported as passed. */
  readonly needsDiagnosis: boolean
  /** If this returns false, a check without findings has proven nothing, and is not reported as passed. */
  readonly isConclusive?: (facts: EnsembleFacts) => boolean
  /** Whether the member has reported all that the check reads, if a diagnosis does not imply that. */
  readonly covers?: (member: MemberFacts, facts: EnsembleFacts) => boolean
  readonly run: (facts: EnsembleFacts) => readonly Finding[]
}
