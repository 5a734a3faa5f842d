import { expect, test } from 'vitest'
import { type ChildPage, type ChildPageRequest, pageOfChildren } from '../../../src/admin/console/children-pagination.ts'
import { SampleTree } from './sample-tree.ts'

const FIRST: ChildPageRequest = { after: '', filter: '', limit: 3 }

function pageOf(tree: SampleTree, request: Partial<ChildPageRequest>, pause = (): void => {}): Promise<ChildPage | null> {
  const { database } = tree
  return pageOfChildren(database.tree, database.find('/p'), { ...FIRST, ...request }, async () => pause())
}

function parentOf(names: readonly string[]): SampleTree {
  const tree = new SampleTree().add('/p')
  for (const name of names) tree.add(`/p/${name}`)
  return tree
}

test('pages are sorted by name, regardless of creation order', async () => {
  const tree = parentOf(['d', 'a', 'ü', 'c', 'e', 'B'])
  const first = await pageOf(tree, {})
  expect(first).toEqual({ names: ['B', 'a', 'c'], hasMore: true })
  expect(await pageOf(tree, { after: 'c' })).toEqual({ names: ['d', 'e', 'ü'], hasMore: false })
  expect(await pageOf(tree, { after: 'ü' })).toEqual({ names: [], hasMore: false })
})

test('the root has pages, too', async () => {
  const { database } = new SampleTree().add('/b').add('/a')
  expect(await pageOfChildren(database.tree, database.tree.root, FIRST, async () => {})).toEqual({
    names: ['a', 'b'],
    hasMore: false,
  })
})

test('a filter matches part of a name, ignoring case', async () => {
  const tree = parentOf(['Orders-1', 'orders-2', 'billing', 'reORDER'])
  expect(await pageOf(tree, { filter: 'Order' })).toEqual({ names: ['Orders-1', 'orders-2', 'reORDER'], hasMore: false })
})

/** More children than the pass examines between two pauses. */
const MANY = 50_000
const numbered = (index: number): string => `n${String((index * 7919) % MANY).padStart(6, '0')}`

test('a page of many children is correct despite concurrent creates and deletes', async () => {
  const tree = parentOf(Array.from({ length: MANY }, (_, index) => numbered(index)))
  let pauses = 0
  const page = await pageOf(tree, { after: 'n000099', limit: 100 }, () => {
    pauses++
    tree.add(`/p/fresh-${pauses}`)
    // The pass has paused at the child that was created 20,000 before the last one.
    if (pauses === 1) tree.delete(`/p/${numbered(MANY - 20_001)}`)
  })
  expect(pauses).toBe(2)
  const expected = Array.from({ length: 100 }, (_, index) => `n${String(index + 100).padStart(6, '0')}`)
  expect(page).toEqual({ names: expected, hasMore: true })
})

test('there is no page if the parent is deleted during the pass', async () => {
  const tree = parentOf(Array.from({ length: MANY }, (_, index) => numbered(index)))
  expect(await pageOf(tree, {}, () => tree.delete('/p'))).toBeNull()
})

test('a page has no stale names if the current child is deleted during a pause', async () => {
  const tree = parentOf([])
  // Names of this length need full records, which keep their links when they are freed.
  const long = (index: number): string => `${index}`.padStart(300, '0')
  for (let index = 0; index < 3; index++) tree.add(`/p/${long(index)}`)
  for (let index = 0; index < 20_000; index++) tree.add(`/p/z${index}`)
  const page = await pageOf(tree, {}, () => {
    for (const index of [2, 1]) tree.delete(`/p/${long(index)}`)
    tree.add(`/${long(7)}`)
  })
  expect(page).toEqual({ names: [0, 1, 2].map(long), hasMore: true })
})
