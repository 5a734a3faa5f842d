import { expect, test } from 'vitest'
import { EXTRA_FEATURES } from '../../src/cli/feature-flags.ts'
import { type RunContext, simulate } from '../../src/run/simulation.ts'
import { scenarioWithFeatures } from '../../src/scenario/generator.ts'
import { FAULT_TRIGGER_EVENTS } from '../../src/scenario/scenario.ts'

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
  ['standalone,crash', /stands alone, from 0x[1-9]/],
  ['hierarchy,depose', /leads epoch 2/],
  ['read-only-reads,stranded', /read-only-get .* without a quorum/],
  ['initialize', /An operator has allowed members with new disks/],
  ['oracle,crash,lasting', /stay, but the quorum of server \d is healthy[\s\S]*has served/],
  ['acls,logins', /guarded-set is admitted[\s\S]*guarded-get is refused/],
  ['outdated-logs', /looks for them in \/copied-logs/],
  ['damage', /has a damaged file[\s\S]*finds its disk incomplete[\s\S]*has healed/],
  ['failing-config', /keeps them in \/data\/membership.json/],
  ['pipelines', /pipeline of \d+ calls, of which [1-9]/],
  ['mortals', /Expiring session/],
])(
  'runs with the features %s pass, and reach %s',
  async (names, effect) => {
    let log = ''
    for (let seed = 1; seed <= 10 && !effect.test(log); seed++) {
      const scenario = scenarioWithFeatures(seed, ...names.split(','))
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
    const scenario = scenarioWithFeatures(1, 'roaming', ...EXTRA_FEATURES)
    const { failure, hash } = await simulate(scenario)
    expect(failure).toBeNull()
    expect((await simulate(scenario)).hash).toBe(hash)
  },
  RUN_LIMIT_MS,
)

test('purging removes the first log, and the run passes', async () => {
  let nodes: RunContext['nodes'] = []
  const { failure } = await simulate(
    { ...scenarioWithFeatures(1, 'purging'), snapCount: 6, calmMs: 4000 },
    { onStart: (parts) => ({ nodes } = parts) },
  )
  expect(failure).toBeNull()
  expect(nodes.map(({ disk }) => disk.disk.exists('/data/version-2/log.100000001'))).toEqual([false, false, false])
})

test.each(FAULT_TRIGGER_EVENTS)('a fault that aims at the event %s strikes its server at that moment', async (event) => {
  const faults = [
    { kind: 'blackout', atMs: 600, durationMs: 20 },
    { kind: 'crash', atMs: 601, durationMs: 50, server: 1, target: 'subject', aim: { event, withinMs: 1000, delayMs: 0 } },
  ] as const
  const scenario = { ...scenarioWithFeatures(1, 'forced-snapshots'), clients: [[]], faults, calmMs: 1700 }
  const { failure, transcript } = await simulate(scenario, { isTranscriptKept: true })
  expect(failure).toBeNull()
  expect(transcript.join('\n')).toMatch(
    new RegExp(`( [\\d.]+ fault +)aims at the ${event} of server (\\d)[\\s\\S]*\\1crash server=\\2`),
  )
})
