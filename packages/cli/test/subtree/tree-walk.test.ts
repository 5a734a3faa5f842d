import fc from 'fast-check'
import { expect, test } from 'vitest'
import { forEachConcurrently, walkTreeWithFetcher } from '../../src/subtree/tree-walk.ts'

interface Node {
  readonly path: string
  readonly children: readonly string[]
}

/** Builds a tree from `paths`, and the order in which a sequential walk visits it. */
function treeOf(paths: readonly string[]): { readonly nodes: Map<string, Node>; readonly order: string[] } {
  const all = new Set(['/'])
  for (const path of paths) {
    const parts = path.split('/').slice(1)
    parts.forEach((_part, index) => all.add(`/${parts.slice(0, index + 1).join('/')}`))
  }
  const nodes = new Map<string, Node>()
  for (const path of all) {
    const prefix = path === '/' ? '/' : `${path}/`
    const children = [...all].filter(
      (other) => other !== '/' && other.startsWith(prefix) && !other.slice(prefix.length).includes('/'),
    )
    nodes.set(path, { path, children: children.sort() })
  }
  const order: string[] = []
  const visit = (path: string): void => {
    order.push(path)
    for (const child of nodes.get(path)?.children ?? []) visit(child)
  }
  visit('/')
  return { nodes, order }
}

const paths = fc.array(
  fc.array(fc.constantFrom('a', 'b', 'c', 'd'), { minLength: 1, maxLength: 5 }).map((names) => `/${names.join('/')}`),
)

test('a concurrent walk yields the same nodes in the same order as a sequential one', async () => {
  await fc.assert(
    fc.asyncProperty(paths, async (some) => {
      const { nodes, order } = treeOf(some)
      const seen: string[] = []
      const fetch = async (path: string): Promise<Node> => nodes.get(path) ?? { path, children: [] }
      for await (const node of walkTreeWithFetcher('/', fetch)) seen.push(node.path)
      expect(seen).toEqual(order)
    }),
  )
})

test('an error at the root is thrown', async () => {
  const walking = walkTreeWithFetcher('/', async (): Promise<Node> => {
    throw new Error('refused')
  })
  await expect(walking.next()).rejects.toThrow('refused')
})

test('concurrent work stops at the first failure, after the running tasks have finished', async () => {
  const done: number[] = []
  const work = forEachConcurrently([1, 2, 3], async (item) => {
    if (item === 2) throw new Error('two')
    done.push(item)
  })
  await expect(work).rejects.toThrow('two')
  expect(done).toContain(1)
})
