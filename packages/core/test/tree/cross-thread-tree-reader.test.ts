import { ByteWriter } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import type { MemoryLayoutChange } from '../../src/lib/page-memory.ts'
import { CrossThreadTreeReader } from '../../src/tree/cross-thread-tree-reader.ts'
import type { DataTree } from '../../src/tree/data-tree.ts'
import { areaOf, PreparerFixture } from '../txn/preparer-fixture.ts'

const SEED = 7

/** All that a client can read at this path; null if there is no node. */
function readingOf(tree: DataTree | CrossThreadTreeReader, path: string): string | null {
  const { view, bytes } = areaOf(path)
  const node = tree.find(view, 0, bytes.length)
  if (node === 0) return null
  const out = new ByteWriter(16)
  tree.nodes.writeData(node, out)
  tree.nodes.writeStat(node, out)
  tree.writeChildNames(node, out)
  return Buffer.from(out.toBytes()).toString('hex')
}

test('a reader sees the same nodes as the tree after any changes, whenever it joined', () => {
  const bench = new PreparerFixture({ isShared: true, hashSeed: SEED })
  const { tree } = bench.database
  const early = new CrossThreadTreeReader(SEED)
  // Like a message to another thread, the copied change refers to the same shared memory.
  tree.share((change) => early.adopt(structuredClone(change)))
  const paths = ['/', '/none', '/zookeeper/config']
  for (let i = 0; i < 6000; i += 3) {
    bench.run(bench.create(`/top-${i}`, i % 500 === 0 ? 'x'.repeat(70_000) : `data ${i}`))
    bench.run(bench.create(`/top-${i}/child`, null))
    bench.run(bench.create(`/top-${i}/other`, 'y'.repeat(i % 700)))
    if (i % 20 === 0) paths.push(`/top-${i}`, `/top-${i}/child`, `/top-${i}/other`)
  }
  for (let i = 0; i < 6000; i += 60) bench.run(bench.delete(`/top-${i}/child`))
  for (let i = 0; i < 6000; i += 90) bench.run(bench.setData(`/top-${i}`, 'z'.repeat((i * 17) % 90_000)))

  const late = new CrossThreadTreeReader(SEED)
  const present: MemoryLayoutChange[] = []
  tree.share((change) => present.push(structuredClone(change)))
  for (const change of present) late.adopt(change)

  expect(paths.filter((path) => readingOf(tree, path) !== null).length).toBeGreaterThan(200)
  for (const path of paths) {
    expect(readingOf(early, path)).toBe(readingOf(tree, path))
    expect(readingOf(late, path)).toBe(readingOf(tree, path))
  }
})
