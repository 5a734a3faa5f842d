import { byteAreaOf } from '@tskeeper/core'
import { expect, test } from 'vitest'
import { heaviestSubtrees, type SubtreeFigures, weighBySize } from '../../../src/telemetry/top/subtree-tally.ts'
import { measureSubtreeSizes, trackSubtreeGrowth } from '../../../src/telemetry/top/tree-sizes.ts'
import { SampleTree } from '../../admin/console/sample-tree.ts'

function treeWith(parent: string, count: number, sample = new SampleTree()): SampleTree {
  const names = parent.split('/')
  for (let depth = 2; depth <= names.length; depth++) sample.add(names.slice(0, depth).join('/'))
  for (let i = 0; i < count; i++) sample.add(`${parent}/${i}`, { data: 'ab' })
  return sample
}

function sizesOf(sample: SampleTree, betweenSteps: () => void): SubtreeFigures[] {
  let sizes: SubtreeFigures[] = []
  const steps = measureSubtreeSizes(sample.database.tree, (list) => {
    sizes = list
  })
  while (steps.next(false).done !== true) betweenSteps()
  return heaviestSubtrees(sizes, weighBySize)
}

test('the largest subtrees are counted in steps, at any depth', () => {
  const deep = '/l'.repeat(40)
  let stepCount = 0
  expect(sizesOf(treeWith(deep, 9000, treeWith('/small', 1000)), () => stepCount++)).toEqual([
    [deep, 9001, 18_000],
    ['/small', 1001, 2000],
  ])
  expect(stepCount).toBe(2)
})

test('a subtree that is deleted during the walk is not charged to a new node with the same record', () => {
  const sample = treeWith('/a/doomed', 5000, treeWith('/kept', 1000))
  const sizes = sizesOf(sample, () => {
    if (sample.database.find('/a') === 0) return
    for (let i = 0; i < 5000; i++) sample.delete(`/a/doomed/${i}`)
    for (const path of ['/a/doomed', '/a']) sample.delete(path)
    treeWith('/new/born', 1, sample)
  })
  expect(sizes.map(([path]) => path)).toEqual(['/a/doomed', '/kept'])
})

test('growth is the net change of nodes and data, also with thousands of parents that come and go', () => {
  const sample = treeWith('/a/b/leak', 0, treeWith('/jobs', 0)).add('/blob')
  const { tree } = sample.database
  const end = trackSubtreeGrowth(tree)
  for (let i = 0; i < 3000; i++) sample.add(`/jobs/${i}`).add(`/jobs/${i}/state`, { data: 'x' })
  for (let i = 0; i < 50; i++) sample.add(`/a/b/leak/${i}`, { data: 'abc' })
  tree.replaceData(sample.database.find('/blob'), byteAreaOf(new Uint8Array(2000)), 0, 2000)
  for (let i = 0; i < 3000; i++) for (const path of [`/jobs/${i}/state`, `/jobs/${i}`]) sample.delete(path)
  expect(end()).toEqual([
    ['/a/b/leak', 50, 150],
    ['/blob', 0, 2000],
  ])
  expect(tree.onResize).toBeNull()
})
