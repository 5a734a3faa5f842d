import { type EnsembleInfo, membersWithDiagnosis } from '../../survey/ensemble-info.ts'
import type { Finding } from '../finding.ts'

const MEANINGS: Readonly<Record<string, string>> = {
  tickTime: 'Members use different timeouts to detect a failed peer.',
  initLimit: 'The time allowed for a member to catch up depends on which member is the leader.',
  syncLimit: 'Members use different timeouts to detect a failed peer.',
  'jute.maxbuffer': 'The smallest value applies: all members refuse larger writes.',
}
const OTHER_MEANING = 'The limit for a client depends on which member it connects to, or on which member is the leader.'

/** Reports settings that should be equal on all members, but differ. */
export function checkSettingMismatches(info: EnsembleInfo): readonly Finding[] {
  const members = membersWithDiagnosis(info)
  const names = new Set(members.flatMap(({ diagnosis }) => Object.keys(diagnosis.limits)))
  return [...names].flatMap((name): Finding[] => {
    const valueOf = new Map(members.map((member) => [member.name, member.diagnosis.limits[name]]))
    if (new Set(valueOf.values()).size < 2) return []
    const values = [...valueOf].map(([member, value]) => `${member}: ${value ?? 'unknown'}`)
    return [
      {
        severity: 'warning',
        problem: `The members have different values of ${name} (${values.join(', ')}).`,
        meaning: MEANINGS[name] ?? OTHER_MEANING,
        remedy: `Write the same ${name} into the zoo.cfg of all members and restart them one after the other, the leader last.`,
      },
    ]
  })
}
