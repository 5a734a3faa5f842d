import { expect, test } from 'vitest'
import { batchesOf, batchItemsOf } from '../../src/subtree/change-plan.ts'

const create = (path: string, more = {}) => ({ type: 'create' as const, path, data: null, acl: null, ...more })

test('a batch ends where it would have too many operations or too many bytes', () => {
  const small = ['/a', '/b', '/c'].map((path) => ({ type: 'delete' as const, path }))
  expect([...batchesOf(small, 2)].map((batch) => batch.map(({ path }) => path))).toEqual([['/a', '/b'], ['/c']])
  const large = ['/a', '/b', '/c'].map((path) => create(path, { data: new Uint8Array(250_000) }))
  expect([...batchesOf(large)].map((batch) => batch.length)).toEqual([1, 1, 1])
  expect([...batchesOf([])]).toEqual([])
})

test('a counter is raised as early as possible, but after the first child of a node that may be a container', () => {
  const steps = [
    create('/new'),
    create('/new/a'),
    create('/box', { kind: { mode: 'container' } }),
    create('/box/a'),
    create('/old/a'),
  ]
  const raises = new Map(
    ['/new', '/box', '/old', '/idle'].map((path) => [
      path,
      { path, from: 0, to: 2, least: 0, isOwn: true, canJump: path !== '/old' },
    ]),
  )
  const units = [...batchItemsOf({ steps, raises, report: () => [] })].map((unit) =>
    unit.type === 'raise' ? `${unit.path} to ${unit.to}` : unit.path,
  )
  expect(units.join(', ')).toBe('/idle to 2, /new, /new to 2, /new/a, /box, /box/a, /box to 3, /old/a, /old to 2, /old to 3')
})
