import type { EnsembleInfo, MemberInfo } from '../survey/ensemble-info.ts'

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
  /** The check could not read one of its inputs, so there may be further problems. */
  readonly isUnchecked?: true
}

export interface DoctorCheck {
  /** Identifies the check in the JSON output, so it must not change. */
  readonly name: string
  /** Replaces the name in the text output. */
  readonly title?: string
  /** The check needs the admin port. If no member returned a diagnosis, it is skipped instead of being reported as passed. */
  readonly needsDiagnosis: boolean
  /** If this returns false, a check without findings has proven nothing, and is not reported as passed. */
  readonly isConclusive?: (info: EnsembleInfo) => boolean
  /** Whether the member reported all data that this check needs. Omitted if every diagnosis has that data. */
  readonly covers?: (member: MemberInfo, info: EnsembleInfo) => boolean
  readonly run: (info: EnsembleInfo) => readonly Finding[]
}

export function findingFactory(severity: Severity, meaning: string, remedy: string): (problem: string) => Finding {
  return (problem) => ({ severity, problem, meaning, remedy })
}

export function skippedCheckFinding(problem: string, remedy = "Run the command as the server's user."): Finding {
  return { severity: 'note', problem, meaning: 'This part was not checked.', remedy, isUnchecked: true }
}
