import { expect, test } from 'vitest'
import { simulate } from '../../src/run/simulation.ts'
import { EXTRAS, withExtras } from '../../src/scenario/extras-plan.ts'
import { countingScenario, roamingScenario } from '../../src/scenario/make-scenario.ts'

/** This limit only ends tests that hang. */
const RUN_LIMIT_MS = 300_000

test.each([
  ['masters', /server 5 +info OBSERVING in epoch/],
  ['logins', /Authentication success for scheme digest/],
  ['audit', /audit is enabled/],
  ['closing,handovers', /because this server has keepConnections=false/],
  ['idle-leader,handovers', /because this server leads and has leaderServes=no/],
  ['snapshots', /Snapshot taken in \d{4,} ms/],
  ['stranded', /Read-only server started/],
  ['handovers', /is not a voter|already handing over/],
  ['memory', /refuses new data/],
])(
  'runs with the extras %s pass, and reach %s',
  async (names, effect) => {
    let log = ''
    for (let seed = 1; seed <= 10 && !effect.test(log); seed++) {
      const scenario = withExtras(countingScenario(seed), names.split(','))
      const { failure, transcript } = await simulate(scenario, { isTranscriptKept: true, areLogsKept: true })
      expect(failure).toBeNull()
      log = transcript.join('\n')
    }
    expect(log).toMatch(effect)
  },
  RUN_LIMIT_MS,
)

test(
  'a run with all extras passes, and can be repeated',
  async () => {
    const scenario = withExtras(roamingScenario(1), EXTRAS)
    const { failure, hash } = await simulate(scenario)
    expect(failure).toBeNull()
    expect((await simulate(scenario)).hash).toBe(hash)
  },
  RUN_LIMIT_MS,
)
