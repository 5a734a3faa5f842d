import { expect, test } from 'vitest'
import { readCredentials } from '../../src/connect/credentials.ts'

test('a login is a scheme and its data, and the password may contain spaces and colons', () => {
  expect(readCredentials(['digest bob:a b:c', 'digest:eve:x'], {}).auth).toEqual([
    { scheme: 'digest', auth: 'bob:a b:c' },
    { scheme: 'digest', auth: 'eve:x' },
  ])
})

test('the environment is used if the command line has no login', () => {
  const variables = { TSKEEPER_AUTH: 'digest bob:pw' }
  expect(readCredentials([], variables).auth).toEqual([{ scheme: 'digest', auth: 'bob:pw' }])
  expect(readCredentials(['digest eve:x'], variables).auth).toEqual([{ scheme: 'digest', auth: 'eve:x' }])
  expect(readCredentials([], { TSKEEPER_AUTH: 'ip' })).toEqual({ auth: [] })
})

test.each(['sasl bob:a digest app:b', 'digest app:b sasl bob:a'])(
  '"%s" has two logins, and addauth gets only the digest',
  (text) => {
    const { auth, sasl } = readCredentials([text], {})
    expect(auth).toEqual([{ scheme: 'digest', auth: 'app:b' }])
    expect(sasl).toBeDefined()
  },
)

test('a second SASL user is refused', () => {
  expect(() => readCredentials(['sasl bob:a', 'sasl eve:b'], {})).toThrow('--auth has 2 logins with sasl; a session can have one')
})

test.each(['digest', 'digest bob', 'digest bob:', 'sasl bob', ''])('"%s" is refused, without printing the password', (text) => {
  expect(() => readCredentials([text], {})).toThrow("--auth must be a scheme and its data, as in 'digest user:password'")
})
