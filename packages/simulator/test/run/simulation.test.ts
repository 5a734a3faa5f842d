import { expect, test } from 'vitest'
import { simulate } from '../../src/run/simulation.ts'
import { scenarioOfSeed } from '../../src/scenario/generator.ts'

/** This limit only ends tests that hang. */
const RUN_LIMIT_MS = 300_000

test(
  'the same seed gives the same run, to the last line of its transcript',
  async () => {
    const options = { isTranscriptKept: true, areLogsKept: true }
    for (const seed of [9, 14]) {
      const first = await simulate(scenarioOfSeed(seed), options)
      const second = await simulate(scenarioOfSeed(seed), options)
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
    const kept = await simulate(scenarioOfSeed(11), { isTranscriptKept: true })
    const other = await simulate(scenarioOfSeed(12))
    const dropped = await simulate(scenarioOfSeed(11))
    expect(dropped.hash).toBe(kept.hash)
    expect(dropped.transcript).toEqual([])
    expect(other.hash).not.toBe(kept.hash)
  },
  RUN_LIMIT_MS,
)
