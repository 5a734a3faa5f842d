import { isAllowedByAcl } from '@tskeeper/core'
import { type Logger, silentLogger } from '@tskeeper/protocol/basics'
import { StartupError } from '@tskeeper/storage/disk/startup-error'
import { expect, test } from 'vitest'
import { readAuthOptions } from '../../../src/security/auth/auth-options.ts'
import { Authentication } from '../../../src/security/auth/authentication.ts'
import { SecurityMetrics } from '../../../src/telemetry/metrics/server-metrics.ts'
import { recordWarnings } from './recording-logger.ts'
import { configWith } from './settings.ts'

const connection = { remoteAddress: '127.0.0.1' }
const userAndPassword = new TextEncoder().encode('u:p')
const digestOff = { 'DigestAuthenticationProvider.enabled': 'false' }

function configured(properties: Record<string, string> = {}, logger: Logger = silentLogger): Authentication {
  return authenticationOf(properties, new SecurityMetrics(), logger)
}

function authenticationOf(properties: Record<string, string>, metrics: SecurityMetrics, logger = silentLogger): Authentication {
  return new Authentication(readAuthOptions(configWith(properties)), logger, metrics, null)
}

test('a new connection has the ip identity of its address', () => {
  expect(configured().identitiesAtStart(connection)).toEqual([{ scheme: 'ip', id: '127.0.0.1' }])
})

test('digest and ip are available by default', () => {
  const authentication = configured()
  expect(authentication.authenticate('digest', userAndPassword, connection)).toEqual([
    { scheme: 'digest', id: 'u:Jq7wMyA/w2Vd5WIDAKdu4OIIFEQ=' },
  ])
  expect(authentication.authenticate('ip', null, connection)).toEqual([{ scheme: 'ip', id: '127.0.0.1' }])
  expect(authentication.schemes.names()).toEqual(['ip', 'digest'])
})

test.each(['world', 'auth', 'super', 'sasl', 'nope', '', null])('authentication with the scheme %j fails', (scheme) => {
  expect(configured().authenticate(scheme, userAndPassword, connection)).toBeNull()
})

test('a disabled digest scheme works neither for authentication nor in ACLs', () => {
  const authentication = configured(digestOff)
  expect(authentication.authenticate('digest', userAndPassword, connection)).toBeNull()
  expect(authentication.schemes.get('digest')).toBeNull()
})

test('a disabled digest scheme is enabled again by naming its provider class', () => {
  const className = 'org.apache.zookeeper.server.auth.DigestAuthenticationProvider'
  const { logger, warnings } = recordWarnings()
  const authentication = configured({ ...digestOff, 'authProvider.1': className }, logger)
  expect(authentication.authenticate('digest', userAndPassword, connection)).toHaveLength(1)
  expect(warnings).toEqual([])
})

test('unknown providers cause a warning that explains the effect, and the server starts', () => {
  const { logger, warnings } = recordWarnings()
  const key = 'org.apache.zookeeper.server.auth.KeyAuthenticationProvider'
  configured({ 'authProvider.1': key, 'authProvider.2': 'com.example.Own' }, logger)
  expect(warnings).toEqual([
    `authProvider.1=${key}: the scheme key is not available in this version; ` +
      'clients that use it get AuthFailed, and ACLs with its scheme cannot be set',
    'authProvider.2=com.example.Own: unknown provider; ' +
      'clients that use it get AuthFailed, and ACLs with its scheme cannot be set',
  ])
})

test('an unusable super digest and skipACL each cause a warning', () => {
  const { logger, warnings } = recordWarnings()
  configured({ ...digestOff, 'DigestAuthenticationProvider.superDigest': 'super:x', skipACL: 'yes' }, logger)
  expect(warnings).toEqual([
    'superDigest is set but the digest scheme is off: nobody can become the super user',
    'skipACL=yes: no ACL is checked, every client may do everything',
  ])
})

test('mandatory schemes are read from the configuration', () => {
  const authentication = configured({ 'enforce.auth.enabled': 'true', 'enforce.auth.schemes': 'digest' })
  expect(authentication.mandatory.schemes).toEqual(['digest'])
  expect(authentication.mandatory.isSatisfied(authentication.identitiesAtStart(connection))).toBe(false)
})

test.each([
  [{ 'enforce.auth.enabled': 'true', 'enforce.auth.schemes': 'digest,nope' }, 'nope'],
  [{ sessionRequireClientSASLAuth: 'true' }, 'sasl'],
])('a scheme without a provider cannot be mandatory: %j', (properties, scheme) => {
  const start = (): Authentication => configured(properties)
  expect(start).toThrow(StartupError)
  expect(start).toThrow(`clients must authenticate with ${scheme} `)
})

const PACKAGE = 'org.apache.zookeeper.server.auth.'

test('naming the SASL provider class enables the sasl scheme in ACLs and allows making it mandatory', () => {
  const named = { 'authProvider.1': `${PACKAGE}SASLAuthenticationProvider` }
  const authentication = configured({ ...named, sessionRequireClientSASLAuth: 'true', letAnySaslUserDoX: 'anybody' })
  const scheme = authentication.schemes.get('sasl')
  expect(['bob', 'a/b', 'a/b@R', 'a@R'].map((id) => scheme?.isValid(id))).toEqual([true, true, true, true])
  expect(['a@b@c', 'a/b/c@R'].map((id) => scheme?.isValid(id))).toEqual([false, false])
  expect(scheme?.matches('bob', 'bob')).toBe(true)
  expect(scheme?.matches('bob', 'eve')).toBe(false)
  expect(scheme?.matches('super', 'eve')).toBe(true)
  expect(scheme?.matches('bob', 'anybody')).toBe(true)
  expect(configured(named).schemes.get('sasl')?.matches('bob', 'anybody')).toBe(false)
  // An auth packet never yields a `sasl` identity.
  expect(authentication.authenticate('sasl', userAndPassword, connection)).toBeNull()
  expect(authentication.mandatory.schemes).toEqual(['sasl'])
})

test('a long ACL admits the SASL user super, and every SASL user through letAnySaslUserDoX', () => {
  const { schemes } = configured({ 'authProvider.1': `${PACKAGE}SASLAuthenticationProvider`, letAnySaslUserDoX: 'anybody' })
  const users = Array.from({ length: 100 }, (_, index) => ({ perms: 2, scheme: 'sasl', id: `user${index}` }))
  const list = [...users, { perms: 1, scheme: 'sasl', id: 'anybody' }]
  const permsOf = (id: string): number[] =>
    [1, 2, 4].filter((perm) => isAllowedByAcl(list, perm, [{ scheme: 'sasl', id }], schemes, false))
  expect(['eve', 'user7', 'super'].map(permsOf)).toEqual([[1], [1, 2], [1, 2]])
})

test('the ensemble scheme accepts only the configured names, or any name if none is set', () => {
  const metrics = new SecurityMetrics()
  const provider = `${PACKAGE}EnsembleAuthenticationProvider`
  const named = authenticationOf({ 'authProvider.1': provider, ensembleAuthName: 'east, west' }, metrics)
  const name = (text: string): Uint8Array => new TextEncoder().encode(text)
  expect(named.authenticate('ensemble', name('west'), connection)).toEqual([])
  expect(named.authenticate('ensemble', name('north'), connection)).toBeNull()
  expect(named.authenticate('ensemble', null, connection)).toEqual([])
  expect(authenticationOf({ 'authProvider.1': provider }, metrics).authenticate('ensemble', name('x'), connection)).toEqual([])
  expect(metrics).toMatchObject({ ensembleAuthSuccess: 1, ensembleAuthFailures: 1, ensembleAuthSkipped: 2 })
  expect([named.refusesSilently('ensemble'), named.refusesSilently('digest'), named.refusesSilently(null)]).toEqual([
    true,
    false,
    false,
  ])
})
