import { capitalize, type EnsembleInfo, membersWithDiagnosis } from '../../survey/ensemble-info.ts'
import type { Finding } from '../finding.ts'

/** Reports background tasks that have failed, such as a snapshot. */
export function checkBackgroundTasks(info: EnsembleInfo): readonly Finding[] {
  return membersWithDiagnosis(info).flatMap(({ name, diagnosis }) =>
    Object.entries(diagnosis.failed_side_jobs).map(
      ([job, problem]): Finding => ({
        severity: 'warning',
        problem: `${capitalize(name)} has a failed background task (${job}): ${problem}`,
        meaning: 'The server keeps running without it. This warning ends when the job succeeds again.',
        remedy: 'Remove the cause. docs/operating/side-jobs.md says what each task is for, and when it runs again.',
      }),
    ),
  )
}
