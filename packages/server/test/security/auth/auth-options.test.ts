import { StartupError } from '@tskeeper/storage/disk/startup-error'
import { expect, test } from 'vitest'
import { type AuthOptions, readAuthOptions } from '../../../src/security/auth/auth-options.ts'
import { configWith } from './settings.ts'

function read(properties: Record<string, string>): AuthOptions {
  return readAuthOptions(configWith(properties))
}

test('by default digest uses SHA1, there is no superuser, and authentication is optional', () => {
  expect(read({})).toEqual({
    isDigestAuthEnabled: true,
    digestAlgorithm: 'SHA1',
    superDigest: null,
    isX509Enabled: false,
    x509SuperUser: null,
    authProviders: new Map(),
    mandatorySchemes: [],
    ensembleNames: null,
    keepsSaslFailedClients: false,
    anySaslUserId: null,
    skipAcl: false,
  })
})

test('the digest scheme is disabled if its setting is neither true nor empty', () => {
  for (const [value, isEnabled] of [
    ['true', true],
    ['TRUE', true],
    ['false', false],
    ['yes', false],
    ['', true],
  ] as const) {
    expect(read({ 'DigestAuthenticationProvider.enabled': value }).isDigestAuthEnabled).toBe(isEnabled)
  }
})

test('the super digest is used as written', () => {
  const superDigest = 'super:D/InIHSb7yEEbrWz8b9l71RjZJU='
  expect(read({ 'DigestAuthenticationProvider.superDigest': superDigest }).superDigest).toBe(superDigest)
})

test.each(['SHA1', 'sha1', 'SHA-256', 'SHA-512', 'SHA3-256', 'MD5'])('the hash %s can be configured', (name) => {
  expect(read({ 'DigestAuthenticationProvider.digestAlg': name }).digestAlgorithm).toBe(name)
})

test('an unknown hash stops the start and suggests valid ones', () => {
  const start = (): AuthOptions => read({ 'DigestAuthenticationProvider.digestAlg': 'SHA-7' })
  expect(start).toThrow(StartupError)
  expect(start).toThrow(
    'DigestAuthenticationProvider.digestAlg=SHA-7: there is no such hash; use for example SHA1, SHA-256 or SHA-512',
  )
})

test('only skipACL=yes turns ACL checks off', () => {
  expect(read({ skipACL: 'yes' }).skipAcl).toBe(true)
  expect(read({ skipACL: 'no' }).skipAcl).toBe(false)
  expect(read({ skipACL: 'true' }).skipAcl).toBe(false)
})

test('additional providers are read from the settings with the prefix authProvider', () => {
  const properties = {
    'authProvider.1': 'a.B',
    'authProvider.x509': 'c.D',
    'ssl.authProvider': 'x509',
  }
  expect([...read(properties).authProviders]).toEqual([
    ['authProvider.1', 'a.B'],
    ['authProvider.x509', 'c.D'],
  ])
})

test('mandatory schemes come from the list and from the older SASL switch', () => {
  const enforced = { 'enforce.auth.enabled': 'true', 'enforce.auth.schemes': ' digest, x509,,digest ' }
  expect(read(enforced).mandatorySchemes).toEqual(['digest', 'x509'])
  expect(read({ ...enforced, sessionRequireClientSASLAuth: 'true' }).mandatorySchemes).toEqual(['sasl', 'digest', 'x509'])
  expect(read({ ...enforced, 'enforce.auth.enabled': 'false' }).mandatorySchemes).toEqual([])
})

test('mandatory authentication without a scheme refuses the start with exit code 2', () => {
  let refusal: unknown = null
  try {
    read({ 'enforce.auth.enabled': 'true' })
  } catch (error) {
    refusal = error
  }
  expect(refusal).toBeInstanceOf(StartupError)
  expect(refusal).toMatchObject({ exitCode: 2, message: expect.stringContaining('enforce.auth.schemes') })
})
