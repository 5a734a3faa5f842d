import { expect, test } from 'vitest'
import { parseRoute, type Route, routeHash } from '../src/route.ts'

test.each<readonly [Route, string]>([
  [{ page: 'overview' }, '#/'],
  [{ page: 'tree', path: '/' }, '#/tree/'],
  [{ page: 'tree', path: '/a b/c%d/ü?#' }, '#/tree/a%20b/c%25d/%C3%BC%3F%23'],
  [{ page: 'tree', path: '/q', jobs: { state: 'failed', cursors: ['a&b', 'c'] } }, '#/tree/q?jobs=failed&after=a%26b&after=c'],
  [
    { page: 'tree', path: '/q', jobs: { state: 'all', group: 'a&after=/', cursors: [] } },
    '#/tree/q?jobs=all&group=a%26after%3D%2F',
  ],
  [{ page: 'tree', path: '/q', jobs: { state: 'waiting', group: 'a', cursors: ['b'] } }, '#/tree/q?jobs=waiting&group=a&after=b'],
  [{ page: 'tree', path: '/q?jobs=failed' }, '#/tree/q%3Fjobs%3Dfailed'],
  [{ page: 'search', text: 'a/b c' }, '#/search/a%2Fb%20c'],
  [{ page: 'sessions', id: null }, '#/sessions'],
  [{ page: 'sessions', id: '0x1a2b' }, '#/sessions/0x1a2b'],
  [{ page: 'history', path: '/a b' }, '#/history/a%20b'],
  [{ page: 'changes', path: '/' }, '#/changes/'],
  [{ page: 'timeline' }, '#/timeline'],
  [{ page: 'log' }, '#/log'],
  [{ page: 'configuration' }, '#/configuration'],
])('%j converts to the fragment %s and back', (route, hash) => {
  expect(routeHash(route)).toBe(hash)
  expect(parseRoute(hash)).toEqual(route)
})

test.each(['', '#', '#/nowhere', '#token=abc'])('%j is the overview', (hash) => {
  expect(parseRoute(hash)).toEqual({ page: 'overview' })
})

test('a group with half of a surrogate pair still gets a link', () => {
  expect(routeHash({ page: 'tree', path: '/q', jobs: { state: 'all', group: '\ud83d', cursors: [] } })).toContain('&group=')
})

test('a URL with an unescaped percent sign or extra slashes is accepted', () => {
  expect(parseRoute('#/tree/50%/x//')).toEqual({ page: 'tree', path: '/50%/x' })
})
