import { expect, test } from 'vitest'
import { areaOf, PreparerFixture } from '../txn/preparer-fixture.ts'

/** Two paths with the same hash. */
function collidingPaths({ database }: PreparerFixture): [string, string] {
  const seen = new Map<number, string>()
  for (let index = 0; ; index++) {
    const path = `/${index.toString(36)}-${Math.imul(index, 2654435761) >>> 0}`
    const hash = database.tree.hashOf(areaOf(path).view, 0, path.length)
    const other = seen.get(hash)
    if (other !== undefined) return [other, path]
    seen.set(hash, path)
  }
}

test.each(['setData', 'delete'])('a %s finds its node although a node with the same hash has taken the hinted record', (kind) => {
  const bench = new PreparerFixture()
  const [path, other] = collidingPaths(bench)
  bench.run(bench.create(path, 'one'))
  const record = bench.database.find(path)
  // The first change moves the node to a full record, and the new node takes the old one.
  const earlier = [bench.setData(path, 'two'), bench.create(other, 'other')]
  const last = kind === 'setData' ? bench.setData(path, 'three') : bench.delete(path)
  bench.apply(...earlier)
  expect(bench.database.find(other)).toBe(record)
  bench.apply(last)
  expect([bench.exists(path) && bench.data(path), bench.data(other)]).toEqual([kind === 'setData' && 'three', 'other'])
})
