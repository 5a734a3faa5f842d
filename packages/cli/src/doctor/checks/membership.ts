import { NEWER_LIST_ADVICE, parseMembershipText, portClashOf } from '@tskeeper/server/internal/tools'
import { capitalize, type EnsembleInfo, membersWithDiagnosis } from '../../survey/ensemble-info.ts'
import { otherEnsembleWarnings } from '../../survey/other-ensembles.ts'
import type { Finding } from '../finding.ts'
import { membershipDifferences } from '../membership-differences.ts'

/** Reports a member list that uses a port twice, which `reconfig` can commit. */
export function checkMemberPortClashes({ membership }: EnsembleInfo): readonly Finding[] {
  const clash = membership === null ? null : portClashOf(membership)
  if (clash === null) return []
  return [
    {
      severity: 'warning',
      problem: `In the list of members, ${clash}.`,
      meaning: 'A member cannot join, or serves no clients after its next restart.',
      remedy: 'Correct the line with tskeeper shell reconfig, before you restart a member.',
    },
  ]
}

export function checkOtherEnsembles({ members }: EnsembleInfo): readonly Finding[] {
  return otherEnsembleWarnings(members).map((problem) => ({
    severity: 'warning',
    problem,
    meaning: "An address was reused, or a member has another cluster's disk. The two ensembles ignore each other's votes.",
    remedy:
      'Start the absent members, or correct DNS. A member with a wrong disk then names the commands that keep its data or take the ensemble\'s. See "Diverged log or wrong cluster" in docs/operating/recovery.md.',
  }))
}

/** Reports members that disagree about the membership. */
export function checkMembership(info: EnsembleInfo): readonly Finding[] {
  const [first, ...others] = membersWithDiagnosis(info).flatMap(({ name, diagnosis }) =>
    diagnosis.membership === null ? [] : [{ name, membership: parseMembershipText(diagnosis.membership, true) }],
  )
  if (first === undefined) return []
  const isKnownOnlyToEmpty = info.members.some(({ diagnosis }) => diagnosis?.reason?.includes(NEWER_LIST_ADVICE))
  // Equal lists would merge a neighbour with this ensemble.
  const caution =
    otherEnsembleWarnings(info.members).length === 0
      ? ''
      : "Change no list while one of these servers may be a neighbour's at a reused address.\n"
  return others.flatMap((other): Finding[] => {
    const differences = membershipDifferences(first, other)
    if (differences.length === 0) return []
    return [
      {
        severity: 'error',
        problem: `${capitalize(first.name)} and ${other.name} have different lists of members:\n${differences.join('\n')}`,
        meaning: 'They may fail to connect to each other, or disagree on what a majority is.',
        remedy: isKnownOnlyToEmpty
          ? `${NEWER_LIST_ADVICE}.`
          : `${caution}Give all members the same server.N lines and restart them one after the other. After a reconfiguration the list is in the file that dynamicConfigFile names.`,
      },
    ]
  })
}
