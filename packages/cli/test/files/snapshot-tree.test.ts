import { ByteReader, ByteWriter, writeStatPersisted } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import { javaHashOrder, javaLongHash, javaStringHashCode } from '../../src/files/java-hash-order.ts'
import {
  NO_NODE_INDEX,
  type NodeDetailLevel,
  ROOT_NODE_INDEX,
  SnapshotTree,
  walkSnapshot,
} from '../../src/files/snapshot-tree.ts'

const STAT = { czxid: 1, mzxid: 2, ctime: 3, mtime: 4, version: 5, cversion: 6, aversion: 7, ephemeralOwner: 0n, pzxid: 8 }

function treeOf(paths: readonly string[], detail: NodeDetailLevel = 'sizes', dataLength = 3): SnapshotTree {
  const tree = new SnapshotTree(detail)
  for (const [index, path] of paths.entries()) {
    const out = new ByteWriter()
    out.writeString(path)
    out.writeBuffer(new Uint8Array(dataLength).fill(index))
    out.writeNumber(-1)
    writeStatPersisted(out, { ...STAT, czxid: index })
    const reader = new ByteReader(out.toBytes())
    reader.readSlice()
    tree.restoreNode(reader)
    expect(reader.remaining()).toBe(0)
  }
  tree.finishRestore()
  return tree
}

test('a deep tree is walked to its end', () => {
  const tree = treeOf(Array.from({ length: 2001 }, (_, depth) => '/a'.repeat(depth)))
  let deepest = 0
  walkSnapshot(tree, ROOT_NODE_INDEX, '/', {
    enter(_, __, level) {
      deepest = level
      return true
    },
  })
  expect(deepest).toBe(2000)
})

test('a parent may appear anywhere before its children in the file', () => {
  const tree = treeOf(['', '/a', '/b', '/a/x', '/b/y', '/a/x/z', '/c'])
  expect(tree.path(tree.find('/a/x/z'))).toBe('/a/x/z')
  expect(tree.totals().descendants[tree.find('/a')]).toBe(2)
  expect(tree.find('/a/y')).toBe(NO_NODE_INDEX)
  expect(() => treeOf(['', '/a/b'])).toThrow('the parent of /a/b is missing in the snapshot')
})

test('data larger than a storage block is kept intact, along with its Stat', () => {
  const tree = treeOf(['', '/a', '/b'], 'data', 5_000_000)
  const node = tree.find('/b')
  expect(Buffer.compare(tree.data(node), new Uint8Array(5_000_000).fill(2))).toBe(0)
  expect(tree.stat(node).getInt32(4)).toBe(2)
  expect(tree.stat(node).getInt32(56)).toBe(8)
})

test("keys come in the order of Java's hash tables", () => {
  expect([javaStringHashCode('queue-0000000001'), javaStringHashCode('größe'), javaStringHashCode('')]).toEqual([
    1257753661, 98762257, 0,
  ])
  expect([javaLongHash(0x200000b41110000n), javaLongHash(-2n)]).toEqual([1125187595, 1])
  // 3 and 11 share a bucket while there are eight buckets.
  expect([...javaHashOrder(Int32Array.of(11, 3, 2), 8)]).toEqual([2, 0, 1])
  expect([...javaHashOrder(Int32Array.of(11, 3, 2, 16, 17, 18, 19), 8)]).toEqual([3, 4, 2, 5, 1, 6, 0])
})
