import { expect, test } from 'vitest'
import { searchRouteOf } from '../../src/find/search-route.ts'

test('a path opens its node, ignoring extra slashes', () => {
  expect(searchRouteOf(' /brokers//ids/ ')).toEqual({ page: 'tree', path: '/brokers/ids' })
  expect(searchRouteOf('/')).toEqual({ page: 'tree', path: '/' })
})

test('any other text starts a search', () => {
  expect(searchRouteOf('ids/0 ')).toEqual({ page: 'search', text: 'ids/0' })
  expect(searchRouteOf('  ')).toBeNull()
})
