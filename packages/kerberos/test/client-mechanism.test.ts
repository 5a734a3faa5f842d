import { expect, test } from 'vitest'
import { type KerberosLoginOptions, kerberos } from '../src/index.ts'

test.each([
  [{ keyTab: '/a' }, 'there is no option keyTab'],
  [{ keytab: '/a' }, 'the keytab /a needs the option principal'],
  [{ principal: 'a', keytab: '/a', ticketCache: '/b' }, 'either keytab or ticketCache'],
  [{ principal: '' }, 'principal must be a string that is not empty'],
  [{ canonicalizeHostName: 'false' }, 'canonicalizeHostName must be true or false'],
  ['app', 'the options must be an object'],
])('the options %j are refused', (options, message) => {
  expect(() => kerberos(options as KerberosLoginOptions)).toThrow(message)
})
