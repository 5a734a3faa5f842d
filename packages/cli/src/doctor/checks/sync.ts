import { DIFFERENCE_ADVICE, differenceOf, differenceText, suspicionsOf } from '../../survey/digests.ts'
import { capital, type EnsembleInfo } from '../../survey/ensemble-info.ts'
import { ensembleStatusOf } from '../../survey/ensemble-status.ts'
import type { Finding } from '../finding.ts'

/** Reports members that serve although the present leader is not in contact with them. */
export function checkContact(info: EnsembleInfo): readonly Finding[] {
  return ensembleStatusOf(info, info.followerCount)
    .members.filter(({ whyDetached }) => whyDetached !== null)
    .map(({ info: { name }, whyDetached }) => ({
      severity: 'warning',
      problem: `${capital(name)} is not in sync. ${whyDetached}`,
      meaning: 'Its clients may read old data, and it does not help the quorum. This can also appear briefly after an election.',
      remedy: 'Repeat the command. If the problem persists, check the network between this member and the leader.',
    }))
}

/** Whether a leader has named or counted its followers. */
export function isContactKnown(info: EnsembleInfo): boolean {
  return info.followerCount != null || ensembleStatusOf(info).leader?.info.diagnosis?.learner_ids != null
}

/** Reports members whose trees differ. */
export function checkData(info: EnsembleInfo): readonly Finding[] {
  const meaning = 'Clients get different answers from different members.'
  const difference = differenceOf(info)
  if (difference !== null) {
    const step =
      difference.minority.length > 0 ? 'Replace the data of the minority only, even if it leads.' : 'Replace no data yet.'
    return [{ severity: 'error', problem: differenceText(difference), meaning, remedy: `${step} ${DIFFERENCE_ADVICE}` }]
  }
  return suspicionsOf(info.members).map((problem) => ({
    severity: 'warning',
    problem,
    meaning: "Either its data or its leader's are damaged.",
    remedy: `Replace no data yet, and repeat the command. ${DIFFERENCE_ADVICE}`,
  }))
}
