// The deliberate changes that programs of the previous release notice. Empty the list after a release.

import { expect } from 'vitest'

/** The test file in which a program fails or fares differently. */
type Check = 'examples' | 'mishaps'

interface Break {
  /** The start of the change's line in the newest section of CHANGELOG.md. */
  readonly changelog: string
  readonly check: Check
  /** The lines that the check prints. */
  readonly findings: readonly string[]
}

export const BREAKS: readonly Break[] = []

export function listedFor(check: Check): string[] {
  return BREAKS.filter((each) => each.check === check).flatMap(({ findings }) => findings)
}

/** Fails for a finding that is not listed, and for a listed one that is gone. */
export function expectOnlyListed(check: Check, findings: readonly string[]): void {
  const advice = 'fix the regression, or list it in tests/compat/upgrade/breaks.ts with its line in the changelog'
  expect(findings.toSorted(), advice).toEqual(listedFor(check).toSorted())
}
