import { ByteReader } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import type { Database } from '../../src/database/database.ts'
import { nextInPreorder } from '../../src/nodes/node-links.ts'
import { restore, type SnapshotContents, SnapshotInProgress } from '../tree/snapshot-bytes.ts'
import { PreparerFixture } from '../txn/preparer-fixture.ts'

/** The size of the fixed fields that follow the path and data of a node. */
const FIXED_BYTES = 8 + 60

function pathsInOrder({ tree }: Database): string[] {
  const paths: string[] = []
  for (let node = tree.root; node !== 0; node = nextInPreorder(tree.nodes, node, tree.root)) paths.push(tree.path(node))
  return paths
}

/** The same snapshot with its nodes in another order, parents still before their children. */
function reordered(snapshot: SnapshotContents, compare: (left: string, right: string) => number): SnapshotContents {
  const input = new ByteReader(snapshot.nodes)
  const nodes: { path: string; bytes: Uint8Array }[] = []
  while (input.remaining() > 0) {
    const start = input.position
    const path = input.readString() ?? ''
    input.readSlice()
    input.position += FIXED_BYTES
    nodes.push({ path, bytes: snapshot.nodes.slice(start, input.position) })
  }
  nodes.sort((left, right) => compare(left.path, right.path))
  return { ...snapshot, nodes: Buffer.concat(nodes.map(({ bytes }) => bytes)) }
}

test('restored children are ordered newest first, whatever their order in the snapshot', () => {
  const bench = new PreparerFixture()
  for (const path of ['/m', '/b', '/z', '/b/2', '/b/3', '/b/1', '/a']) bench.run(bench.create(path))
  bench.run(bench.delete('/m'))
  bench.run(bench.create('/m'))
  const living = pathsInOrder(bench.database)
  expect(living.filter((path) => !path.startsWith('/zookeeper'))).toEqual(['/', '/m', '/a', '/z', '/b', '/b/1', '/b/3', '/b/2'])
  const snapshot = new SnapshotInProgress(bench.database).finish()
  const byName = (left: string, right: string): number => (left < right ? -1 : 1)
  const byDepth = (left: string, right: string): number => left.split('/').length - right.split('/').length || byName(left, right)
  for (const other of [snapshot, reordered(snapshot, byName), reordered(snapshot, byDepth)]) {
    const once = restore(other)
    expect(pathsInOrder(once).filter((path) => !path.startsWith('/zookeeper/'))).toEqual(
      living.filter((path) => !path.startsWith('/zookeeper/')),
    )
    expect(pathsInOrder(restore(new SnapshotInProgress(once).finish()))).toEqual(pathsInOrder(once))
  }
})
