import { expect, test } from 'vitest'
import { simulate } from '../../src/run/simulation.ts'
import { scenarioWithFeatures } from '../../src/scenario/generator.ts'
import { LOCK_MODES } from '../../src/scenario/scenario.ts'

/** This limit only ends tests that hang. */
const RUN_LIMIT_MS = 300_000

test(
  'leases of every kind keep their promises while replies are late and links fail',
  async () => {
    let lines = ''
    for (let seed = 1; seed <= (lines.includes('was lost') ? 3 : 20); seed++) {
      const { failure, transcript } = await simulate(scenarioWithFeatures(seed, 'leases', 'late-replies', 'failing-link'), {
        isTranscriptKept: true,
      })
      expect(failure).toBe(null)
      lines += transcript.join('\n')
    }
    for (const way of LOCK_MODES) expect(lines).toMatch(new RegExp(`lease ${way} .* was held`))
    expect(lines).toContain('was lost')
  },
  RUN_LIMIT_MS,
)
