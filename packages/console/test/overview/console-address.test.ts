import type { MemberStatus } from '@tskeeper/server/internal/admin/console/api'
import { expect, test } from 'vitest'
import { consoleAddress } from '../../src/overview/console-address.ts'

function member(address: string, isSelf = false): MemberStatus {
  return { id: 1, address, isSelf, isVoter: true, state: 'up', isHanging: false, problem: null, report: null }
}

function addressOf(own: string, other: string, port = '8080'): string | null {
  const members = [member(own, true), member(other)]
  return consoleAddress(members[1] ?? member(''), members, port)
}

test('members on different hosts are assumed to have the same admin port', () => {
  expect(addressOf('zk1:2181', 'zk2:2181')).toBe('zk2:8080')
  expect(addressOf('zk1:2181', 'zk2:2182')).toBe('zk2:8080')
  expect(addressOf('[::1]:2181', '[::2]:2181')).toBe('[::2]:8080')
})

test('on one host, admin ports are assumed to differ by as much as client ports', () => {
  expect(addressOf('127.0.0.1:2181', '127.0.0.1:2183')).toBe('127.0.0.1:8082')
})

test('there is no address if a port is unknown, or for this server', () => {
  expect(addressOf('zk1:2181', 'zk2')).toBeNull()
  // A URL without a port belongs to a proxy, and says nothing about the members' ports.
  expect(addressOf('zk1:2181', 'zk2:2181', '')).toBeNull()
  const self = member('zk1:2181', true)
  expect(consoleAddress(self, [self], '8080')).toBeNull()
})
