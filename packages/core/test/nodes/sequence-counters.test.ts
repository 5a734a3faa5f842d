import { expect, test } from 'vitest'
import { Database } from '../../src/database/database.ts'
import { SEQUENCE_MAX, type SequenceCounter } from '../../src/nodes/sequence-counters.ts'
import { restore, SnapshotInProgress } from '../tree/snapshot-bytes.ts'
import { applyEntry, databaseOptions, PreparerFixture } from '../txn/preparer-fixture.ts'

const HALF = 2 ** 30

function setCounter(database: Database, path: string, counter: number): void {
  const { tree } = database
  const node = tree.expand(database.find(path))
  tree.nodes.setChildren(node, counter, 0)
  tree.refreshDigest(node)
}

test.each([
  ['below the half', 1000, []],
  ['at the half', HALF - 2, [HALF]],
  ['at the next sixteenth', HALF + 2 ** 27 - 2, [HALF + 2 ** 27]],
  ['between two sixteenths', HALF + 1000, []],
  ['at the end', SEQUENCE_MAX - 2, [SEQUENCE_MAX]],
])('five creates %s are reported as expected, also by a server that only applies them', (_name, start, expected) => {
  const bench = new PreparerFixture()
  const follower = new Database(databaseOptions())
  follower.createReservedNodes()
  const parent = bench.create('/p')
  bench.apply(parent)
  applyEntry(follower, parent.entry)
  const reports = [bench.database, follower].map((database) => {
    const counters: SequenceCounter[] = []
    setCounter(database, '/p', start)
    database.tree.sequences.onHigh = (counter) => void counters.push(counter)
    return counters
  })
  for (let index = 0; index < 5; index++) {
    const create = bench.create(`/p/n${index}`)
    bench.apply(create)
    applyEntry(follower, create.entry)
  }
  const counters = expected.map((counter) => ({ path: '/p', counter }))
  expect(reports).toEqual([counters, counters])
})

test('high counters are restored from a snapshot, and a deleted node is no longer listed', () => {
  const bench = new PreparerFixture()
  for (const [path, counter] of Object.entries({ '/low': HALF - 1, '/half': HALF, '/end': SEQUENCE_MAX })) {
    bench.run(bench.create(path))
    setCounter(bench.database, path, counter)
  }
  const restored = restore(new SnapshotInProgress(bench.database).finish())
  const half = { path: '/half', counter: HALF }
  expect(restored.tree.sequences.high()).toEqual([{ path: '/end', counter: SEQUENCE_MAX }, half])
  applyEntry(restored, bench.delete('/end').entry)
  expect(restored.tree.sequences.high()).toEqual([half])
})

test('of very many high counters, only the highest are listed', () => {
  const bench = new PreparerFixture()
  const { tree } = bench.database
  for (let index = 0; index < 500; index++) {
    const counter = HALF + ((index * 7) % 500)
    bench.run(bench.create(`/n${index}`))
    setCounter(bench.database, `/n${index}`, counter)
    tree.sequences.raised(bench.database.find(`/n${index}`), 0, counter)
  }
  expect(tree.sequences.high().map(({ counter }) => counter - HALF)).toEqual(Array.from({ length: 20 }, (_, rank) => 499 - rank))
})
