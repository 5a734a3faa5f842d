import { expect, test } from 'vitest'
import { serverNameOption } from '../../src/basics/tls-names.ts'

const LONGEST = `${'a'.repeat(63)}.`.repeat(3) + 'a'.repeat(61)

test.each(['zk', 'ZK-1.Example.org', '0.zk.svc', 'xn--mnchen-3ya.example', LONGEST])(
  'the server name %s is sent without a final dot',
  (servername) => {
    expect([serverNameOption(servername), serverNameOption(`${servername}.`)]).toEqual([{ servername }, { servername }])
  },
)

test.each([
  ...[
    '',
    '.',
    'zk..',
    'zk..test',
    '.zk',
    '-zk',
    'zk-',
    'zk-.test',
    'zk.-test',
    'shop_zk',
    'shop_zk.test.',
    'münchen.test',
    'zk\n',
  ],
  ...['10.0.0.1', '10.0.0.1.', '127.1', '::1', 'fe80::1%eth0', `${'a'.repeat(64)}.test`, `${LONGEST}a`],
])('%j is not sent as a server name', (host) => {
  expect(serverNameOption(host)).toEqual({})
})

test('letters, digits, hyphens and dots are the only characters of a server name', () => {
  const characters = Array.from({ length: 0x2200 }, (_, code) => String.fromCodePoint(code))
  const sent = characters.filter((character) => 'servername' in serverNameOption(`a${character}b`))
  expect(sent.join('')).toBe('-.0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz')
})
