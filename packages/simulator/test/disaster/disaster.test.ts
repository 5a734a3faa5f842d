import { expect, test } from 'vitest'
import { runDisasterRecovery } from '../../src/disaster/disaster.ts'

// `sim -- mutants` finds a bug with each of these seeds.
test.each([
  ['programs return to a new ensemble, and a surviving disk stays outside', 2],
  ['skip-after-commit: a restore that fails after the promises leaves the epoch low', 13],
])('%s', { timeout: 60_000 }, async (_, seed) => {
  expect((await runDisasterRecovery(seed)).failure).toBeNull()
})
