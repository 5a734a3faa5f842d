import type { ChildrenReply, ChildView } from '@tskeeper/server/internal/admin/console/api'
import { expect, test } from 'vitest'
import {
  childNameOnPathTo,
  collapseBranch,
  type ExpandedNodes,
  isChildLoaded,
  pathsFromRoot,
  treeRowIndent,
  visibleTreeRows,
  withChildren,
} from '../../src/tree/expanded-nodes.ts'

function child(name: string): ChildView {
  return { name, facts: { kind: 'persistent', childCount: 0, dataLength: 0 } }
}

function reply(path: string, names: readonly string[], hasMore = false, wanted: string | null = null): ChildrenReply {
  const children = names.map(child)
  return { path, total: names.length + (hasMore ? 50 : 0), children, hasMore, wanted: wanted === null ? null : child(wanted) }
}

function shown(branches: ExpandedNodes): string[] {
  return visibleTreeRows(branches).map(
    (row) => `${' '.repeat(row.level - 1)}${row.kind === 'node' ? row.name : `more of ${row.path}`}`,
  )
}

test('expanded nodes are flattened into rows', () => {
  let branches = withChildren(new Map(), reply('/', ['a', 'b']), '')
  branches = withChildren(branches, reply('/a', ['x'], true), '')
  expect(shown(branches)).toEqual(['/', ' a', '  x', '  more of /a', ' b'])
  branches = withChildren(branches, reply('/a', ['x', 'y']), '')
  expect(shown(branches)).toEqual(['/', ' a', '  x', '  y', ' b'])
  branches = withChildren(branches, reply('/a', ['z']), '')
  expect(shown(branches)).toEqual(['/', ' a', '  z', ' b'])
})

test('the path to the selected node is shown even if it is on a later page', () => {
  let branches = withChildren(new Map(), reply('/', ['a', 'b'], true, 'y'), '')
  expect(shown(branches)).toEqual(['/', ' a', ' b', ' more of /', ' y'])
  expect(['b', 'y', 'z'].map((name) => isChildLoaded(branches.get('/'), name))).toEqual([true, true, false])
  branches = withChildren(branches, reply('/', ['a', 'b', 'y', 'z'], false, 'y'), '')
  expect(shown(branches)).toEqual(['/', ' a', ' b', ' y', ' z'])
  expect([
    childNameOnPathTo('/', '/a/b'),
    childNameOnPathTo('/a', '/a/b/c'),
    childNameOnPathTo('/a/b', '/a/b'),
    childNameOnPathTo('/a', '/ab'),
  ]).toEqual(['a', 'b', '', ''])
})

test('collapsing a node collapses its descendants, but not its siblings', () => {
  let branches: ExpandedNodes = new Map()
  for (const path of ['/', '/a', '/a/b', '/ab']) branches = withChildren(branches, reply(path, []), '')
  expect([...collapseBranch(branches, '/a').keys()]).toEqual(['/', '/ab'])
  expect([...collapseBranch(branches, '/').keys()]).toEqual([])
})

test('indentation grows with each level, but is bounded', () => {
  const steps = Array.from({ length: 200 }, (_, index) => treeRowIndent(index + 1))
  expect(steps.slice(0, 4)).toEqual([0, 1, 2, 3])
  expect(steps.every((each, index) => index === 0 || each > (steps[index - 1] ?? 0))).toBe(true)
  expect(Math.max(...steps)).toBeLessThan(12)
})

test('the ancestors of a path start at the root', () => {
  expect([pathsFromRoot('/'), pathsFromRoot('/a/b')]).toEqual([['/'], ['/', '/a', '/a/b']])
})

test('thousands of expanded levels do not overflow the stack', () => {
  const branch = { total: 1, children: [child('a')], hasMore: false, filter: '', onWay: null }
  const branches = new Map(Array.from({ length: 8000 }, (_, level) => ['/a'.repeat(level) || '/', branch]))
  expect(visibleTreeRows(branches).at(-1)).toMatchObject({ level: 8001, isOpen: false })
})
