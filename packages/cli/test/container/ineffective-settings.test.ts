import { configEntries } from '@tskeeper/server/internal/config/config-table'
import { expect, test } from 'vitest'
import { ignoredSecurityVariables, ineffectiveSettings } from '../../src/container/ineffective-settings.ts'

const keysOf = (text: string) => new Map(text.split(' ').map((line) => line.split('=') as [string, string]))
const SASL = 'sessionRequireClientSASLAuth'

test.each([
  [`${SASL}=true`, `${SASL}=false`, `-Dzookeeper.${SASL}=true`],
  [`${SASL}=true`, 'a=1', `-Dzookeeper.${SASL}=false`],
  ['enforce.auth.enabled=true enforce.auth.schemes=digest', 'enforce.auth.schemes=ip', ''],
  ['quorum.auth.serverRequireSasl=true', 'quorum.auth.enableSasl=true', ''],
  ['ssl.clientAuth=need ssl.trustStore.location=/t secureClientPort=1', 'ssl.clientAuth=none', ''],
  ['admin.enableServer=false admin.serverAddress=127.0.0.1 clientPortAddress=127.0.0.1', 'a=1', ''],
  ['server.1=a server.2=b', 'server.1=a', ''],
  ['server.1=a server.2=b', 'server.1=a server.4=d:0:3888:observer', ''],
  ['server.1=a server.2=b', 'dynamicConfigFile=', ''],
])('%s is lost with the file %s and the flags %j', (asked, file, flags) => {
  expect(ineffectiveSettings(keysOf(asked), keysOf(file), flags).join(' ')).toBe(asked)
})

test.each([
  [`${SASL}=true`, `${SASL}=TRUE`, ''],
  [`${SASL}=true java.security.auth.login.config=/a`, 'a=1', `X="-Dzookeeper.${SASL}=true -Djava.security.auth.login.config=/b"`],
  [`${SASL}=false snapCount=7 skipACL=no ssl.hostnameVerification=true clientPortAddress=0.0.0.0`, 'a=1', ''],
  ['admin.serverAddress=127.0.0.1', 'admin.enableServer=false', ''],
  ['server.1=a server.2=b clientPortAddress=a', 'dynamicConfigFile=/d', ''],
  ['server.1=a', 'a=1', ''],
  [
    'acl.inherit=/app history.retain=24 ssl.clientAuth=want console.password=a',
    'acl.inherit=/ history.retain=7d console.password=b',
    '',
  ],
  ['admin.forceHttps=true console.enabled=false', 'admin.enableServer=false', ''],
  ['secureClientPort=2281 secureClientPortAddress=a', 'dynamicConfigFile=/d ssl.keyStore.location=/k', ''],
])('%s stays in effect with the file %s and the flags %j', (asked, file, flags) => {
  expect(ineffectiveSettings(keysOf(asked), keysOf(file), flags)).toEqual([])
})

test.each([
  ['ZOOKEEPER_ENFORCE_AUTH_ENABLED=true ZOO_TLS_CLIENT_ENABLED=yes ZOOKEEPER_SECURE_PORT=2281', 'a=1'],
  ['ZOOKEEPER_ALLOW_SASL_FAILED_CLIENTS=false', 'a=1'],
  ['ZOOKEEPER_SSL_SERVER_TRUSTSTORE_LOCATION=/t ZOOKEEPER_SSL_TRUST_STORE_LOCATION=/t', 'secureClientPort=1'],
  ['ZOO_TLS_QUORUM_TRUST_STORE=/t', 'sslQuorum=true'],
])('the unknown variables %s ask for a protection that the file %s lacks', (ignored, file) => {
  expect(ignoredSecurityVariables(keysOf(ignored), keysOf(file), '')).toEqual([...keysOf(ignored).keys()])
})

test.each([
  ['ZOO_TLS_CLIENT_ENABLED=no ZOO_HEAP_SIZE=1 KAFKA_SSL_ENABLED=true', 'secureClientPort=1', ''],
  ['ZOO_TLS_PORT_NUMBER=3181 ZOO_TLS_CLIENT_TRUSTSTORE_FILE=/t ZOO_TLS_CLIENT_AUTH=need', 'a=1', ''],
  ['ZOO_TLS_QUORUM_TRUSTSTORE_FILE=/t ZOO_SSL_KEYSTORE_PASSWORD=x', 'secureClientPort=1', ''],
  [
    'ZOOKEEPER_SASL_ENABLED=true ZOOKEEPER_REQUIRE_CLIENT_AUTH_SCHEME=sasl ZOOKEEPER_JAAS_LOGIN_RENEW=9',
    'secureClientPort=1',
    '',
  ],
  ['ZOOKEEPER_ENFORCE_AUTH_ENABLED=true', 'enforce.auth.enabled=true', ''],
  ['ZOOKEEPER_ENFORCE_AUTH_ENABLED=true', 'a=1', '-Dzookeeper.enforce.auth.enabled=true'],
])('ignoring %s loses no protection with the file %s and the flags %j', (ignored, file, flags) => {
  expect(ignoredSecurityVariables(keysOf(ignored), keysOf(file), flags)).toEqual([])
})

test.each([
  ['-Dcom.sun.management.jmxremote.authenticate=false -Dcom.sun.management.jmxremote.ssl=false', 'a=1', false],
  ['-Djava.security.auth.login.config=/j -Dzookeeper.sasl.client=true -Dzookeeper.sasl.clientconfig=Client', 'a=1', false],
  ['-Dzookeeper.authProvider.1=SASLAuthenticationProvider -Dzookeeper.requireClientAuthScheme=sasl', 'a=1', false],
  [
    '-Dzookeeper.client.secure=true -Dzookeeper.ssl.trustStore.location=/t -Dzookeeper.ssl.hostnameVerification=true',
    'a=1',
    false,
  ],
  ['-Dzookeeper.sessionRequireClientSASLAuth=true', 'sessionRequireClientSASLAuth=true', false],
  ['-Xmx1g -Dzookeeper.sessionRequireClientSASLAuth=true', 'a=1', true],
  ['-Dzookeeper.enforce.auth.enabled=true', 'a=1', true],
  ['-Dzookeeper.allowSaslFailedClients=false', 'a=1', true],
  ['-Dzookeeper.ssl.trustStore.location=/t', 'secureClientPort=1', true],
])('ignoring KAFKA_OPTS=%s with the file %s loses a protection: %s', (flags, file, isLost) => {
  expect(ignoredSecurityVariables(new Map([['KAFKA_OPTS', flags]]), keysOf(file), '')).toEqual(isLost ? ['KAFKA_OPTS'] : [])
})

const EXAMPLES = { restriction: '/a', selection: '77', address: '10.0.0.1', amount: '77', 'TLS versions': 'TLSv1.3' }

test.each(configEntries.filter(({ protects }) => protects !== null))('a container never drops $key', (entry) => {
  const { key, protects, defaultText, isSecret } = entry
  const value = (typeof protects === 'string' ? EXAMPLES[protects] : protects?.at(-1)) ?? ''
  const opposite = { true: 'false', false: 'true', no: 'yes', need: 'none' }[value]
  const asked = new Map([[key, value]])
  // A protection that is on by default is lost only if the file turns it off.
  const file = new Map(value === defaultText ? [[key, opposite ?? '']] : [])
  expect(ineffectiveSettings(asked, file, '')).toEqual([`${key}=${isSecret ? '(hidden)' : value}`])
  expect(ineffectiveSettings(asked, asked, '')).toEqual([])
})
