// The checks that only some rows of the table have: queues at a limit, and values that JSON cannot hold.

import assert from 'node:assert/strict'
import { schemaCodec } from '@tskeeper/recipes'
import type { RecipeRow } from '../../support/recipe-table/recipe-table.ts'
import type { Queue } from '../../support/recipe-table/roles.ts'
import { type QueueRoute, RecipeFixture } from './recipe-fixture.ts'

export const LIMITS = {
  'a hard quota of nodes': (lab) => lab.setQuota(30, -1),
  'a hard quota of bytes': (lab) => lab.setQuota(-1, 3_000),
  'a full memory': (lab) => lab.fillMemory(),
} satisfies Record<string, (lab: RecipeFixture) => Promise<void>>

/** Fills a queue until the server refuses. Another client then releases one job and processes all. Returns their number. */
export function fillAndDrain(queue: Queue, limit: (lab: RecipeFixture) => Promise<void>, route?: QueueRoute): Promise<number> {
  const lab = new RecipeFixture(1, route)
  return lab.run(async () => {
    const producer = await lab.start()
    const { zk } = await lab.start()
    let count = 0
    let done = 0
    const fill = async (countMax: number): Promise<void> => {
      for (; count < countMax; count++) await queue.put(producer.zk, '.'.repeat(200))
    }
    await fill(5)
    await limit(lab)
    await assert.rejects(fill(100), { mayHaveBeenApplied: false })
    await (await queue.make(zk).take()).release()
    const stop = new AbortController()
    await queue.make(zk).process(() => ++done === count && stop.abort(), { signal: stop.signal })
    assert.equal(await queue.make(zk).size(), 0)
    return done
  })
}

/** Stores values that JSON turns into null, with a schema that reads null as 0. Returns those that were accepted. */
export function acceptedValues(store: NonNullable<RecipeRow['store']>): Promise<unknown[]> {
  const lab = new RecipeFixture()
  const codec = schemaCodec<unknown>({ '~standard': { validate: (value) => ({ value: Number(value) }) } })
  return lab.run(async () => {
    const accepted: unknown[] = []
    for (const value of [7, Number.NaN, Number.POSITIVE_INFINITY, new Date(Number.NaN)]) {
      await store(lab.operator, codec, value).then(
        () => accepted.push(value),
        (error: unknown) => assert.equal(Object(error).code, 'BAD_ARGUMENTS'),
      )
    }
    return accepted
  })
}
