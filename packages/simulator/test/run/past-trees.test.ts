import { PastTree } from '@tskeeper/server/internals'
import { expect, onTestFinished, test } from 'vitest'
import { patchMethod } from '../../src/probe/patch-method.ts'
import { simulate } from '../../src/run/simulation.ts'
import { scenarioWithFeatures } from '../../src/scenario/generator.ts'

const run = (seed: number) =>
  simulate(scenarioWithFeatures(seed, 'mixed', 'ephemerals', 'many-snapshots', 'crash', 'depose'), { isPastCompared: true })

test('after crashes and elections the files of a server give the recorded tree at each zxid', async () => {
  let count = 0
  for (const seed of [1, 2, 3, 4]) {
    const { failure, pastTreeCount } = await run(seed)
    expect(failure).toBeNull()
    count += pastTreeCount
  }
  expect(count).toBeGreaterThan(200)
}, 120_000)

test('the check detects a replay that goes one transaction too far', async () => {
  onTestFinished(
    patchMethod(
      PastTree,
      'replay',
      (original) =>
        function (this: PastTree, zxid: number) {
          original.call(this, zxid + 1)
        },
    ),
  )
  expect((await run(1)).failure?.message).toContain('the past is true')
}, 120_000)
