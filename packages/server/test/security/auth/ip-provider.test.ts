import { expect, test } from 'vitest'
import { ipIdentity, ipProvider } from '../../../src/security/auth/ip-provider.ts'

test('the ip identity is the address in canonical form', () => {
  expect(ipIdentity({ remoteAddress: '10.0.0.7' })).toEqual({ scheme: 'ip', id: '10.0.0.7' })
  expect(ipIdentity({ remoteAddress: '::ffff:10.0.0.7' })).toEqual({ scheme: 'ip', id: '10.0.0.7' })
  expect(ipIdentity({ remoteAddress: '::1' })).toEqual({ scheme: 'ip', id: '0:0:0:0:0:0:0:1' })
})

test('an ip auth packet succeeds with any data and returns the address of the connection', () => {
  const connection = { remoteAddress: '10.0.0.7' }
  expect(ipProvider.authenticate(null, connection)).toEqual([{ scheme: 'ip', id: '10.0.0.7' }])
  expect(ipProvider.authenticate(new Uint8Array([1]), connection)).toEqual([{ scheme: 'ip', id: '10.0.0.7' }])
})
