import { MemoryDisk } from '@tskeeper/server/internal/memory-disk'
import { afterEach, expect, test, vi } from 'vitest'
import { REPLAY_MUTANTS } from '../../src/mutants/replay.ts'
import { DurabilityOracle } from '../../src/oracles/durability.ts'
import { simulate } from '../../src/run/simulation.ts'
import { scenarioWithFeatures } from '../../src/scenario/generator.ts'

const DATA = '/data/version-2'

afterEach(() => vi.restoreAllMocks())

test.each([
  ['mismatch-refuses-start', /^untouched files start: .* server 1 exits/],
  ['snapshot-misses-session-end', /^replay is exact/],
])('a large session that ends during a snapshot shows the bug %s, and passes without it', async (name, verdict) => {
  const failureOf = async (seed: number) => (await simulate(scenarioWithFeatures(seed, 'standalone', 'large-session'))).failure
  const remove = REPLAY_MUTANTS.find((mutant) => mutant.name === name)?.plant()
  let seed = 0
  let message = ''
  while (seed < 30 && !verdict.test(message)) message = (await failureOf(++seed))?.message ?? ''
  remove?.()

  expect(message).toMatch(verdict)
  expect(await failureOf(seed)).toBeNull()
})

test('files that start without an acknowledged write fail the run', async () => {
  vi.spyOn(MemoryDisk.prototype, 'crash').mockImplementation(function (this: MemoryDisk) {
    for (const name of this.list(DATA)) this.damage(`${DATA}/${name}`, null)
  })
  const { failure } = await simulate(scenarioWithFeatures(1, 'mixed'))
  expect(failure?.message).toMatch(/^the files hold every acknowledged write: .* lacks the write/)
})

test('the oracle changes no event of a run', async () => {
  const scenario = scenarioWithFeatures(1, 'mixed', 'crash', 'audit', 'reconfigure')
  const { failure, hash } = await simulate(scenario)
  vi.spyOn(DurabilityOracle.prototype, 'copyDisks').mockImplementation(() => {})
  expect([failure, hash]).toEqual([null, (await simulate(scenario)).hash])
})
