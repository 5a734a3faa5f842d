import { parseMembershipText } from '@tskeeper/core'
import { expect, test } from 'vitest'
import type { QuorumSettings } from '../../src/config/quorum-settings.ts'
import { whyOnLoopbackOnly } from '../../src/security/loopback-check.ts'

function reason(own: string[], other: string[], listensOnAllAddresses = false) {
  const membership = parseMembershipText('server.1=zk1:2888:3888\nserver.2=zk2:2889:3889', false)
  const quorum = { listensOnAllAddresses } as QuorumSettings
  return whyOnLoopbackOnly({ isDistributed: true, membership, myId: 1, quorum }, async (host) => (host === 'zk1' ? own : other))
}

test('a member whose name resolves to loopback is told so', async () => {
  expect(await reason(['127.0.1.1'], ['192.0.2.2'])).toContain('loopback only, because its name zk1 resolves to 127.0.1.1')
})

test.each([
  ['all members are on this machine', ['127.0.1.1'], ['127.0.0.1'], false],
  ['the name has a network address, too', ['127.0.1.1', '192.0.2.1'], ['192.0.2.2'], false],
  ['the name does not resolve yet', [], ['192.0.2.2'], false],
  ['the member listens on all addresses', ['127.0.1.1'], ['192.0.2.2'], true],
])('there is no warning if %s', async (_, own, other, listensOnAll) => {
  expect(await reason(own, other, listensOnAll)).toBeNull()
})
