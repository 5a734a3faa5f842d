import { capitalize, type EnsembleInfo, membersWithDiagnosis } from '../../survey/ensemble-info.ts'
import type { Finding } from '../finding.ts'

/** Reports quarantined data, which an operator may want to recover. */
export function checkQuarantine(info: EnsembleInfo): readonly Finding[] {
  return membersWithDiagnosis(info).flatMap(({ name, diagnosis }): Finding[] =>
    diagnosis.set_aside.length === 0
      ? []
      : [
          {
            severity: 'note',
            problem: `${capitalize(name)} has quarantined data:\n${diagnosis.set_aside.join('\n')}`,
            meaning:
              'A leader, a backup or an operator replaced this data. No writes are lost if the replacement was intended, or if this follower was only behind the leader.',
            remedy:
              'Read the README.txt in the folder. If writes are missing, see "Recover missing writes" in docs/operating/recovery.md. If not, remove the folder.',
          },
        ],
  )
}

/** Reports the corrupt files that a server has found in the last day. */
export function checkCorruptionRepairs(info: EnsembleInfo): readonly Finding[] {
  return membersWithDiagnosis(info).flatMap(({ name, diagnosis }) =>
    diagnosis.disk_repairs.map(
      (repair): Finding => ({
        severity: 'warning',
        problem: `${capitalize(name)} has found corruption on its disk: ${repair}`,
        meaning: 'The server repairs that from its memory or from its leader. This warning ends after a day, or at a restart.',
        remedy:
          'Find the cause: a job that deletes files in version-2, or a failing disk. See "Corrupt snapshot or transaction log" in docs/operating/recovery.md.',
      }),
    ),
  )
}
