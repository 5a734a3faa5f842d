import { expect, test } from 'vitest'
import { x509Scheme } from '../../src/acl/x509-scheme.ts'

test('an identity matches only an entry with the identical name', () => {
  expect(x509Scheme.matches('CN=alice,C=DE', 'CN=alice,C=DE')).toBe(true)
  expect(x509Scheme.matches('CN=alice,C=DE', 'CN=alice, C=DE')).toBe(false)
  expect(x509Scheme.countsForAuth).toBe(true)
})

// The expected results are those of Java 17.
test.each([
  '',
  'CN=a',
  'cn=a',
  'CN=',
  'CN=a;O=b',
  'CN=a+O=b',
  'CN = a , O = b',
  '1.2.3=a',
  'OID.1.2.3=a',
  'oid.1.2.3=#0c0161',
  'CN=#0c0161',
  'EMAILADDRESS=x',
  'CN=a\\,b',
  'CN="a,b"',
  'CN=a=b',
  'CN=a#b',
  'CN=a\\2C',
  'CN=ä',
])('an ACL can hold the name "%s"', (name) => expect(x509Scheme.isValid(name)).toBe(true))

test.each([
  ' ',
  'anyone',
  'CN',
  'CN=a,',
  ',CN=a',
  'CN=a,,O=b',
  'XX=a',
  'E=x',
  '1=a',
  '9.9.9=a',
  '1.2.3=#zz',
  'CN=a\\',
  'CN="a',
  'CN=a"b',
  'CN=a<b',
  'CN=a+',
  'CN=a\\qb',
])('"%s" is not a valid name', (name) => expect(x509Scheme.isValid(name)).toBe(false))

test('a long invalid name is rejected quickly', () => {
  const blanks = ' '.repeat(1_000_000)
  for (const name of [`${blanks}x`, `CN=${blanks}<`, `CN="${blanks}`, `CN${blanks}x`])
    expect(x509Scheme.isValid(name)).toBe(false)
})

test('a name of many megabytes is invalid, and does not overflow the stack', () => {
  expect([1_000_000, 15_000_000].map((length) => x509Scheme.isValid(`CN=${'a'.repeat(length)}`))).toEqual([true, false])
})
