import {
  DIGEST_MISMATCH_ADVICE,
  digestMismatchText,
  digestWarningsOf,
  findDigestMismatch,
} from '../../survey/digest-comparison.ts'
import { capitalize, type EnsembleInfo } from '../../survey/ensemble-info.ts'
import { ensembleStatusOf } from '../../survey/ensemble-status.ts'
import type { Finding } from '../finding.ts'

/** Reports members that serve although the present leader is not in contact with them. */
export function checkLeaderContact(info: EnsembleInfo): readonly Finding[] {
  return ensembleStatusOf(info, info.followerCount)
    .members.filter(({ whyDetached }) => whyDetached !== null)
    .map(({ info: { name }, whyDetached }) => ({
      severity: 'warning',
      problem: `${capitalize(name)} is not in sync. ${whyDetached}`,
      meaning: 'Its clients may read old data, and it does not help the quorum. This can also appear briefly after an election.',
      remedy: 'Repeat the command. If the problem persists, check the network between this member and the leader.',
    }))
}

/** Whether the leader has reported the ids or the number of its followers. */
export function isLeaderContactKnown(info: EnsembleInfo): boolean {
  return info.followerCount != null || ensembleStatusOf(info).leader?.info.diagnosis?.learner_ids != null
}

/** Reports members whose trees differ. */
export function checkDataConsistency(info: EnsembleInfo): readonly Finding[] {
  const meaning = 'Clients get different answers from different members.'
  const difference = findDigestMismatch(info)
  if (difference !== null) {
    const step =
      difference.minority.length > 0 ? 'Replace the data of the minority only, even if it leads.' : 'Replace no data yet.'
    return [{ severity: 'error', problem: digestMismatchText(difference), meaning, remedy: `${step} ${DIGEST_MISMATCH_ADVICE}` }]
  }
  return digestWarningsOf(info.members).map((problem) => ({
    severity: 'warning',
    problem,
    meaning: "Either its data or its leader's is corrupt.",
    remedy: `Replace no data yet, and repeat the command. ${DIGEST_MISMATCH_ADVICE}`,
  }))
}
