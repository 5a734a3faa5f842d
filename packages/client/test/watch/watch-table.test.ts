import { EventType } from '@tskeeper/protocol'
import { expect, test } from 'vitest'
import { WatchTable } from '../../src/watch/watch-table.ts'

const PATHS = ['/', '/a', '/ab', '/a/b', '/a/bc', '/ab/c', '/a/b/c', '/a/b/c/d']

test.each(['data', 'children', 'persistent', 'persistent-recursive'] as const)(
  'a %s watch matches the same events, however long their paths are',
  (kind) => {
    for (const watched of PATHS) {
      const matches = PATHS.filter((path) => {
        const table = new WatchTable()
        table.add(kind, false, watched, () => {})
        return table.take(EventType.nodeDeleted, path).size === 1
      })
      const isBelow = (path: string): boolean => watched === '/' || path.startsWith(`${watched}/`)
      expect(matches).toEqual(PATHS.filter((path) => path === watched || (kind === 'persistent-recursive' && isBelow(path))))
    }
  },
)
