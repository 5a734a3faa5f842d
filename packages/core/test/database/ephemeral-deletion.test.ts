import { expect, test } from 'vitest'
import { describeDatabase, expectConsistent } from '../tree/tree-description.ts'
import { PreparerFixture } from '../txn/preparer-fixture.ts'
import { RecordingWatcher, TextWatches } from '../watch/recording-watcher.ts'

const COUNT = 600
const NODES = Array.from({ length: COUNT }, (_, index) => `/${index % 3 === 0 ? 'a' : 'b'}/n${index}`)

/** Two sessions with interleaved nodes below two parents. */
function busyBench(): PreparerFixture {
  const bench = new PreparerFixture()
  bench.database.tree.sliceNodes = COUNT / 3
  bench.apply(bench.createSession(1n), bench.createSession(2n), bench.create('/a'), bench.create('/b'))
  for (const [index, path] of NODES.entries()) {
    bench.apply(bench.create(path, 'x', 1, 1n))
    if (index % 100 === 0) bench.apply(bench.create(`${path}-stays`, 'x', 1, 2n))
  }
  return bench
}

test('the tree is consistent after each step, and other sessions keep their nodes', () => {
  const bench = busyBench()
  const { database } = bench
  const staying = describeDatabase(database).ephemerals['2']
  const deletion = database.changes.beginOwnedDeletion(1n, database.lastZxid + 1)
  const counts: number[] = []
  while (deletion.advance(COUNT / 3)) {
    counts.push(bench.stat('/a').numChildren + bench.stat('/b').numChildren - COUNT / 100)
    expectConsistent(database)
  }
  expect(counts).toEqual([400, 200])
  expect(describeDatabase(database).ephemerals).toEqual({ 2: staying })
  expect([database.tree.nodeCount, bench.stat('/a').numChildren]).toEqual([6 + COUNT / 100, bench.children('/a').length])
  expectConsistent(database)
})

test('a step deletes fewer nodes when each of them fires many watches', () => {
  const { database } = busyBench()
  const watches = new TextWatches(database.watches)
  for (let count = 0; count < 49; count++) watches.addPersistent(new RecordingWatcher(), '/', true)
  const { nodeCount } = database.tree
  database.changes.beginOwnedDeletion(1n, database.lastZxid + 1).advance(100)
  expect(nodeCount - database.tree.nodeCount).toBe(2)
})

test('the paths of the nodes can be used again, and their parent can be deleted', () => {
  const bench = busyBench()
  bench.apply(bench.closeSession(1n), bench.closeSession(2n))
  expect([bench.run(bench.delete('/a')), bench.run(bench.create('/b/n1', 'new'))]).toEqual([0, 0])
  expect([bench.children('/'), bench.data('/b/n1'), bench.database.digestMismatchCount]).toEqual([['b', 'zookeeper'], 'new', 0])
  expectConsistent(bench.database)
})

test('requests prepared after a session end no longer see its nodes', () => {
  const bench = busyBench()
  const [first = '', second = '', third = ''] = NODES
  const before = bench.setData(second, 'changed')
  const close = bench.closeSession(1n)
  const again = bench.create(first, 'again', 1, 2n)
  const codes = [bench.setData(second, 'z'), bench.delete(third), bench.closeSession(1n)].map(({ code }) => code)
  expect([again.code, codes]).toEqual([0, [-101, -101, 0]])
  bench.apply(before, close, again)
  expect([bench.data(first), bench.exists(second), bench.exists(third)]).toEqual(['again', false, false])
  expect(bench.database.digestMismatchCount).toBe(0)
})

test('each watcher gets exactly the events for its watches', () => {
  const bench = busyBench()
  const watches = new TextWatches(bench.database.watches)
  const [node, parent, lasting, above, other] = Array.from({ length: 5 }, () => new RecordingWatcher()) as [
    RecordingWatcher,
    RecordingWatcher,
    RecordingWatcher,
    RecordingWatcher,
    RecordingWatcher,
  ]
  watches.addData(node, '/b/n4', 1)
  watches.addChild(parent, '/a', 1)
  watches.addPersistent(lasting, '/a', false)
  watches.addPersistent(above, '/b', true)
  watches.addData(other, '/b', 1)
  bench.apply(bench.closeSession(1n))
  expect(node.take()).toEqual(['deleted /b/n4'])
  expect(parent.take()).toEqual(['children /a'])
  expect(lasting.take()).toEqual(Array.from({ length: COUNT / 3 }, () => 'children /a'))
  expect(above.take().sort()).toEqual(
    NODES.filter((path) => path.startsWith('/b'))
      .map((path) => `deleted ${path}`)
      .sort(),
  )
  expect(other.take()).toEqual([])
})

test('each deleted node is subtracted from its nearest quota', () => {
  const bench = busyBench()
  for (const path of ['/a', '/b', '/b/n1']) {
    let place = '/zookeeper/quota'
    for (const name of path.split('/').slice(1)) {
      place += `/${name}`
      if (!bench.exists(place)) bench.apply(bench.create(place))
    }
    bench.apply(bench.create(`${place}/zookeeper_limits`, 'count=9'), bench.create(`${place}/zookeeper_stats`, ''))
  }
  bench.apply(bench.closeSession(1n))
  bench.database.tree.quotas.finishCounts()
  const usage = (path: string): string | null => bench.data(`/zookeeper/quota${path}/zookeeper_stats`)
  const staying = (path: string): number => bench.children(path).length
  expect(usage('/a')).toBe(`count=${1 + staying('/a')},bytes=${staying('/a')}`)
  expect(usage('/b')).toBe(`count=${2 + staying('/b')},bytes=${1 + staying('/b')}`)
  expect(usage('/b/n1')).toBe('count=0,bytes=0')
})
