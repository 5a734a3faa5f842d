import { parseMembershipText } from '@tskeeper/core'
import { expect, test } from 'vitest'
import { isAllowedHost, isSameOrigin } from '../../../src/admin/http/host-header-check.ts'

const RULES = {
  hostName: 'zk1',
  names: ['keeper.example.com'],
  membership: parseMembershipText('server.1=zk1.example.com:2888:3888;2181', false),
}

test.each([
  'localhost:8080',
  '127.0.0.1:8080',
  '10.0.0.7',
  '[::1]:8080',
  'zk1:8080',
  'ZK1.example.com:8080',
  'keeper.example.com',
])('%s is accepted as a name of this server', (host) => {
  expect(isAllowedHost(host, RULES)).toBe(true)
})

test.each(['evil.example.org:8080', 'zk1.evil.example.org', '127.0.0.1.evil.example.org', ''])(
  'the foreign host name %j is refused',
  (host) => {
    expect(isAllowedHost(host, RULES)).toBe(false)
  },
)

test('the configuration can allow every host name', () => {
  expect(isAllowedHost('anything.example.org', { ...RULES, names: ['*'] })).toBe(true)
})

function from(headers: Readonly<Record<string, string>>): boolean {
  return isSameOrigin({ header: (name) => headers[name] ?? null })
}

test('same-origin and non-browser requests are accepted, and cross-origin requests are not', () => {
  const host = 'zk1:8080'
  expect(from({ host })).toBe(true)
  expect(from({ host, origin: 'http://zk1:8080', 'sec-fetch-site': 'same-origin' })).toBe(true)
  expect(from({ host, origin: 'https://zk1:8080' })).toBe(true)
  expect(from({ host, origin: 'http://zk1:9090' })).toBe(false)
  expect(from({ host, origin: 'null' })).toBe(false)
  expect(from({ host, 'sec-fetch-site': 'cross-site' })).toBe(false)
  expect(from({ host, 'sec-fetch-site': 'same-site' })).toBe(false)
})
