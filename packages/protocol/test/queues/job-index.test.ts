import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { isRepeatedRetry } from '../../src/layouts/queue.ts'
import { histories, IDS, KEYS, namesOf, QueueModel, sortedBy, times } from './queue-model.ts'

test('after each change, the index has every entry once, under its name, its id and its key', async () => {
  const property = fc.property(histories, ({ pool, changes }) => {
    const model = new QueueModel()
    const { index } = model
    for (const change of changes) {
      model.apply(change)
      const all = namesOf(model.entries)
      expect({
        sizes: [index.size, index.nameLength],
        lists: [index.free.from(), index.running.from()].map(namesOf),
        known: pool.map((name) => [index.get(name)?.name, index.isClaimed(name)]),
        found: [...IDS.map((id) => index.withId(id)), ...KEYS.map((key) => index.withKey(key))].map((each) =>
          namesOf(each).sort(),
        ),
      }).toEqual({
        sizes: [all.length, all.join('').length],
        lists: [model.free, model.running].map(namesOf),
        known: pool.map((name) => [model.names.has(name) ? name : undefined, model.claims.has(name)]),
        found: [...IDS, ...KEYS].map((text) => all.filter((name) => name.includes(text)).sort()),
      })
    }
  })
  await fc.assert(property, { numRuns: 60 })
})

test("each name of one of kazoo's jobs finds the names that retries have given it", async () => {
  const property = fc.property(histories, ({ changes }) => {
    const { index, entries } = new QueueModel(changes)
    for (const { name, firstName } of entries.filter((entry) => !entry.name.includes('_c_'))) {
      const expected = namesOf(entries.filter((entry) => entry.firstName === firstName)).sort()
      expect([name, firstName].map((id) => namesOf(index.withId(id)).sort())).toEqual([expected, expected])
    }
  })
  await fc.assert(property)
})

test('wherever the clock has been, enough steps sort exactly the due retries in', async () => {
  const property = fc.property(histories, times, fc.constantFrom(1, 3, 100), ({ pool, changes }, nowMs, countMax) => {
    const { index, free } = new QueueModel(changes)
    for (let count = 0; count <= pool.length; count++) index.advance(nowMs, countMax)
    const byTime = sortedBy(free, ({ retryAtMs }) => retryAtMs)
    const repeaters = byTime.filter((entry) => entry.retryAtMs <= nowMs && isRepeatedRetry(entry))
    expect(
      [index.ready.from(), index.repeatersByTime.from(), index.repeatersByRank.from(), index.unreached()].map(namesOf),
    ).toEqual(
      [
        free.filter((entry) => entry.retryAtMs <= nowMs && !isRepeatedRetry(entry)),
        repeaters,
        sortedBy(repeaters, ({ rank }) => rank),
        byTime.filter(({ retryAtMs }) => retryAtMs > nowMs),
      ].map(namesOf),
    )
  })
  await fc.assert(property, { numRuns: 300 })
})
