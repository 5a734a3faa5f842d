import { expect, test } from 'vitest'
import { versionAndClientAddressesText } from '../../../src/shell/commands/membership.ts'

test('config -c prints the version and the client addresses on one line', () => {
  const text = [
    'server.1=127.0.0.1:2888:3888:participant;127.0.0.1:2181',
    'server.2=127.0.0.1:2889:3889:participant',
    'version=100000000',
  ].join('\n')
  expect(versionAndClientAddressesText(text)).toBe('100000000 127.0.0.1:2181,')
})

test('config -c prints no version or addresses for a standalone server', () => {
  expect(versionAndClientAddressesText('')).toBe(' ')
})
