import type { EnsembleInfo } from '../../survey/ensemble-info.ts'
import type { Finding } from '../finding.ts'

/** Reports an even number of voters. */
export function checkVoterCount({ membership }: EnsembleInfo): readonly Finding[] {
  const voters = [...(membership?.members.values() ?? [])].filter(({ role }) => role === 'participant').length
  if (membership?.hierarchy != null || voters === 0 || voters % 2 === 1) return []
  return [
    {
      severity: voters === 2 ? 'warning' : 'note',
      problem: `The ensemble has ${voters} voters.`,
      meaning:
        voters === 2
          ? 'It stops when one of them fails, which is more likely than with a single server.'
          : `It tolerates no more failures than an ensemble of ${voters - 1} voters, but each write waits for one more voter.`,
      remedy: 'Add one voter, or make one an observer.',
    },
  ]
}
