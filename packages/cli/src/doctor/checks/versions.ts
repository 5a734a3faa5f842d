import { type EnsembleInfo, softwareVersionOf } from '../../survey/ensemble-info.ts'
import type { Finding } from '../finding.ts'

/** Reports members that run different releases. */
export function checkVersions({ members }: EnsembleInfo): readonly Finding[] {
  const namesOf = new Map<string, string[]>()
  for (const member of members) {
    const software = softwareVersionOf(member)
    if (software !== null) namesOf.set(software, [...(namesOf.get(software) ?? []), member.name])
  }
  if (namesOf.size < 2) return []
  const kinds = [...namesOf].map(([software, names]) => `${software} (${names.join(', ')})`)
  return [
    {
      severity: 'note',
      problem: `The members run different releases: ${kinds.join('; ')}.`,
      meaning: 'That is fine during an upgrade. Features of the newer release work only when all members have it.',
      remedy: 'Finish the upgrade: see docs/operating/upgrade.md.',
    },
  ]
}
