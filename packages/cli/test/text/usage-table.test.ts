import { expect, test } from 'vitest'
import { subtreeSizeTable } from '../../src/shell/commands/tree.ts'

test('the usage table right-aligns its numbers under the column names', () => {
  const rows = [
    { path: '/a', nodes: 123456, bytes: 7 },
    { path: '/a/b', nodes: 1, bytes: 0 },
  ]
  expect(subtreeSizeTable(rows)).toEqual([' nodes  bytes  path', '123456      7  /a', '     1      0  /a/b'])
})

test('the usage table can have more rows than a function call can have arguments', () => {
  const rows = Array.from({ length: 200_000 }, (_, index) => ({ path: `/n${index}`, nodes: 1, bytes: index }))
  expect(subtreeSizeTable(rows).at(-1)).toBe('    1  199999  /n199999')
})
