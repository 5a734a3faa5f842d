import { expect, test } from 'vitest'
import { type Evidence, judge } from '../../src/lock/lease-audit.ts'

const CIRCUMSTANCES = [
  { wasAliveAtEnd: false, mayHaveDeleted: false },
  { wasAliveAtEnd: true, mayHaveDeleted: false },
  { wasAliveAtEnd: false, mayHaveDeleted: true },
  { wasAliveAtEnd: true, mayHaveDeleted: true },
]

const FINDINGS: Readonly<Record<Evidence, readonly string[]>> = {
  deleted: ['kept', 'kept', 'kept', 'kept'],
  missing: ['lost', 'lost', 'kept', 'kept'],
  expired: ['lost', 'lost', 'lost', 'lost'],
  closed: ['lost', 'kept', 'lost', 'kept'],
  silence: ['open', 'kept', 'open', 'kept'],
}

test.each(Object.entries(FINDINGS))('the evidence "%s" is judged as %j', (evidence, findings) => {
  expect(CIRCUMSTANCES.map((circumstances) => judge(evidence as Evidence, circumstances))).toEqual(findings)
})
