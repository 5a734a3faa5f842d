import { expect, test } from 'vitest'
import { simulate } from '../../src/run/simulation.ts'
import { makeScenario } from '../../src/scenario/make-scenario.ts'

/** This limit only ends tests that hang. */
const RUN_LIMIT_MS = 300_000

test(
  'the same seed gives the same run, to the last line of its transcript',
  async () => {
    const options = { isTranscriptKept: true, areLogsKept: true }
    for (const seed of [9, 14]) {
      const [first, second] = [await simulate(makeScenario(seed), options), await simulate(makeScenario(seed), options)]
      expect(second.transcript).toEqual(first.transcript)
      expect(second.hash).toBe(first.hash)
      expect(first.transcript.length).toBeGreaterThan(50)
    }
  },
  RUN_LIMIT_MS,
)

test(
  'different seeds give different runs, and neither earlier runs nor keeping the transcript have an effect',
  async () => {
    const kept = await simulate(makeScenario(11), { isTranscriptKept: true })
    const other = await simulate(makeScenario(12))
    const dropped = await simulate(makeScenario(11))
    expect(dropped.hash).toBe(kept.hash)
    expect(dropped.transcript).toEqual([])
    expect(other.hash).not.toBe(kept.hash)
  },
  RUN_LIMIT_MS,
)

test(
  'a fixed set of seeds passes, and covers the unusual features too',
  async () => {
    const seen = { commits: 0, epochs: 0, writes: 0, alone: 0, readsWithoutQuorum: 0, hierarchies: 0 }
    for (let seed = 10; seed <= 20; seed++) {
      const scenario = makeScenario(seed)
      const outcome = await simulate(scenario)
      expect(outcome.failure, `seed ${seed}`).toBeNull()
      seen.commits += outcome.committedCount
      seen.epochs += outcome.epochCount
      seen.writes += outcome.acknowledgedCount
      seen.readsWithoutQuorum += outcome.readsWithoutQuorum
      if (scenario.voterCount === 1) seen.alone++
      if (scenario.traits.hierarchy !== null) seen.hierarchies++
    }
    expect(seen.commits).toBeGreaterThan(500)
    expect(seen.epochs).toBeGreaterThan(10)
    expect(seen.writes).toBeGreaterThan(200)
    expect(seen.alone).toBeGreaterThan(0)
    expect(seen.hierarchies).toBeGreaterThan(0)
    expect(seen.readsWithoutQuorum).toBeGreaterThan(0)
  },
  RUN_LIMIT_MS,
)
