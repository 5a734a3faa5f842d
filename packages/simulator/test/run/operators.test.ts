import { expect, test } from 'vitest'
import { getForeignClusterDisks } from '../../src/run/foreign-cluster-disks.ts'
import { simulate } from '../../src/run/simulation.ts'
import { scenarioWithFeatures } from '../../src/scenario/generator.ts'

/** This limit only ends tests that hang. */
const RUN_LIMIT_MS = 300_000

test(
  'the same seed gives the same run with the disks of other installations, too',
  async () => {
    const first = await simulate(withForeignDisk(4))
    const second = await simulate(withForeignDisk(4))
    expect(second.hash).toBe(first.hash)
  },
  RUN_LIMIT_MS,
)

test('the foreign disks have increasing epochs', async () => {
  const epochs = (await getForeignClusterDisks()).map((disk) => disk.readDurable('/data/version-2/currentEpoch'))
  expect(epochs.map((bytes) => (bytes === null ? 0 : Number(Buffer.from(bytes).toString())))).toEqual([...Array(17).keys()])
})

function withForeignDisk(seed: number) {
  const scenario = scenarioWithFeatures(seed, 'crash')
  const step = { kind: 'foreign-disk', atMs: 1000, durationMs: 100, server: 1, epochsAhead: 2 } as const
  return { ...scenario, faults: [step, ...scenario.faults] }
}
