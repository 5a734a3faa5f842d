// The end of a session with so many nodes that their memory comes back in steps: they are gone at once all the same.

import { expect, test } from 'vitest'
import { type Prepared, Workbench } from '../txn/workbench.ts'
import { RecordingWatcher, TextWatches } from '../watch/recording-watcher.ts'
import { describeDatabase, expectSound } from './tree-description.ts'

const COUNT = 3000
const NODES = Array.from({ length: COUNT }, (_, index) => `/${index % 3 === 0 ? 'a' : 'b'}/n${index}`)

/** Two sessions whose nodes lie among each other, below two parents. */
function busyBench(): Workbench {
  const bench = new Workbench()
  bench.database.tree.sliceNodes = () => COUNT / 3
  bench.apply(bench.createSession(1n), bench.createSession(2n), bench.create('/a'), bench.create('/b'))
  for (const [index, path] of NODES.entries()) {
    bench.apply(bench.create(path, 'x', 1, 1n))
    if (index % 100 === 0) bench.apply(bench.create(`${path}-stays`, 'x', 1, 2n))
  }
  return bench
}

test('nodes of a large session are gone before their memory is free, and others can take their paths', () => {
  const bench = busyBench()
  const { database } = bench
  const staying = describeDatabase(bench.database).ephemerals['2']
  bench.apply(bench.closeSession(1n))
  expect(database.isUntidy).toBe(true)
  expect(describeDatabase(database).ephemerals).toEqual({ 2: staying })
  expect([database.tree.nodeCount, bench.stat('/a').numChildren]).toEqual([6 + COUNT / 100, bench.children('/a').length])
  expectSound(database)
  let steps = 0
  for (; database.isUntidy; steps++) {
    const path = NODES[COUNT - 1 - steps] ?? ''
    bench.apply(bench.create(path, 'new'), bench.setData(path, 'newer'))
    database.tidy(100)
    expect(bench.data(path)).toBe('newer')
  }
  expect(steps).toBe(COUNT / 100)
  expectSound(database)
  expect(database.digestMismatchCount).toBe(0)
})

test('the parent of the nodes can be deleted while their memory is not free yet', () => {
  const bench = busyBench()
  const rest = bench.children('/a').filter((name) => name.endsWith('-stays'))
  bench.apply(bench.closeSession(1n), bench.closeSession(2n))
  expect(rest.length).toBeGreaterThan(0)
  expect(bench.run(bench.delete('/a'))).toBe(0)
  while (bench.database.isUntidy) bench.database.tidy(1000)
  expect(bench.children('/')).toEqual(['b', 'zookeeper'])
  expectSound(bench.database)
})

test('a server that clears away and one that does not have the same tree, and the first does not need much memory', () => {
  const [tidy, untidy] = [busyBench(), busyBench()]
  const both = (change: (bench: Workbench) => Prepared): void => {
    for (const bench of [tidy, untidy]) bench.apply(change(bench))
  }
  both((bench) => bench.closeSession(1n))
  tidy.database.tidy(Number.POSITIVE_INFINITY)
  for (const path of NODES.slice(0, 50)) both((bench) => bench.create(path, 'y'))
  both((bench) => bench.delete(NODES[7] ?? ''))
  const { dataBytes, ...described } = describeDatabase(tidy.database)
  expect(describeDatabase(untidy.database)).toMatchObject(described)
  untidy.database.tidy(Number.POSITIVE_INFINITY)
  expect(untidy.database.tree.dataBytes).toBe(dataBytes)
})

test('what is prepared behind the end of a session sees its nodes gone', () => {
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

test('everybody hears what concerns them, and nothing twice', () => {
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
  while (bench.database.isUntidy) bench.database.tidy(1000)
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

test('quotas count the nodes that have gone, each where it belongs', () => {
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
