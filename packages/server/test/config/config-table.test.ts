import { expect, test } from 'vitest'
import { RecordingLogger } from '../../../../tests/support/recording-logger.ts'
import type { SettingType } from '../../src/config/config-entry.ts'
import { configEntries, entryOfFileKey, entryOfProperty, fileNames, propertyNames } from '../../src/config/config-table.ts'
import { Settings } from '../../src/config/settings.ts'
import { load } from './config-fixtures.ts'

test('no two settings share a name', () => {
  const names = configEntries.flatMap(fileNames)
  expect(names.length).toBe(new Set(names).size)
  const properties = configEntries.flatMap(propertyNames)
  expect(properties.length).toBe(new Set(properties).size)
})

test('every name leads to its row', () => {
  for (const entry of configEntries) {
    const example = (name: string): string => name.replace('*', '1')
    for (const name of fileNames(entry)) expect(entryOfFileKey(example(name)), name).toBe(entry)
    for (const name of propertyNames(entry)) expect(entryOfProperty(example(name)), name).toBe(entry)
  }
})

test('the wildcard of a pattern must match at least one character', () => {
  expect(entryOfFileKey('authProvider.')).toBeNull()
  expect(entryOfFileKey('authProvider.1')?.key).toBe('authProvider.*')
})

test('every default is valid for its type', () => {
  const settings = new Settings(new Map(), 'none', new Map(), new RecordingLogger())
  for (const entry of configEntries) {
    if (entry.type === 'boolean') expect(typeof settings.boolean(entry.key), entry.key).toBe('boolean')
    if (entry.type === 'yes-no') expect(typeof settings.yesNo(entry.key), entry.key).toBe('boolean')
    if (entry.type === 'integer') settings.optionalInteger(entry.key)
    if (entry.type === 'port') settings.port(entry.key)
    if (entry.type === 'long') expect(Number.isSafeInteger(settings.long(entry.key)), entry.key).toBe(true)
    if (entry.choices !== null && entry.defaultText !== null) expect(entry.choices).toContain(entry.defaultText)
  }
})

test('every ignored or unsupported setting has a sentence that explains why', () => {
  for (const entry of configEntries) {
    const needsNote = entry.status === 'no effect' || entry.status === 'not yet'
    expect(entry.note !== null, entry.key).toBe(needsNote)
    if (entry.note !== null) expect(entry.note, entry.key).toMatch(/\.$/)
    expect(entry.doc, entry.key).toMatch(/\.$/)
  }
})

// Sets each one to a non-default value and checks that the configuration changes.
test.each(configEntries.filter((entry) => entry.status === 'effective').map((entry) => [entry.key, entry] as const))(
  'the effective setting %s changes the configuration',
  (key, entry) => {
    // The password and type of these stores count only together with a file.
    const store = /^(ssl\.(?:client|server)\.\w+)\.(?!location)/.exec(key)?.[1]
    const location = store === undefined ? '' : `${store}.location=/store\n`
    const others = `dataDir=/d\n${location}${NEEDED_BESIDE[key] ?? (key.startsWith('metricsProvider.ssl.') ? SECURE_METRICS : '')}`
    const line = `${key.replace('*', '1')}=${OTHER_VALUES[key] ?? OTHER_VALUES_BY_TYPE[entry.type]}\n`
    expect(content(others + line)).not.toEqual(content(others))
  },
)

const SECURE_METRICS = `metricsProvider.className=org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider
metricsProvider.httpsPort=7443
metricsProvider.ssl.need.client.auth=false
`

/** Additional lines that a setting needs in order to be accepted or to take effect. */
const NEEDED_BESIDE: Readonly<Record<string, string>> = {
  'enforce.auth.schemes': 'enforce.auth.enabled=true\n',
  'tracing.thresholdMs': 'tracing.endpoint=http://collector:4318\n',
  'tracing.maxPerSecond': 'tracing.endpoint=http://collector:4318\n',
  'tracing.pathDepth': 'tracing.endpoint=http://collector:4318\n',
  clientPortAddress: 'clientPort=2181\n',
  secureClientPortAddress: 'secureClientPort=2281\n',
  'ssl.hostnameVerification': 'ssl.clientHostnameVerification=true\n',
  'admin.needClientAuth': 'admin.portUnification=true\n',
  'metricsProvider.ssl.need.client.auth': `${SECURE_METRICS.replace(/.*need.*\n/, '')}metricsProvider.ssl.trustStore.location=/t\n`,
  standaloneEnabled: 'server.1=a:1:2\ninitLimit=1\nsyncLimit=1\n',
}

const OTHER_VALUES_BY_TYPE: Readonly<Record<SettingType, string>> = {
  integer: '77',
  long: '77',
  port: '77',
  ratio: '0.77',
  hours: '77',
  boolean: 'true',
  'yes-no': 'yes',
  text: 'other',
  path: '/elsewhere',
  address: '127.0.0.1',
  pattern: 'other',
}

/** Test values for settings where the generic one is the default or is not allowed. */
const OTHER_VALUES: Readonly<Record<string, string>> = {
  'tracing.endpoint': 'http://collector:4318',
  ioThreads: '2',
  'acl.inherit': '/app',
  'log.format': 'json',
  maxSessionTimeout: '70000',
  'snapshot.compression.method': 'gz',
  'serializeLastProcessedZxid.enabled': 'false',
  forceSync: 'no',
  'datadir.autocreate': 'false',
  'db.autocreate': 'false',
  'digest.enabled': 'false',
  standaloneEnabled: 'false',
  'closeSessionTxn.enabled': 'false',
  'DigestAuthenticationProvider.enabled': 'false',
  requestThrottleDropStale: 'false',
  'admin.enableServer': 'false',
  'admin.commandURL': '/elsewhere',
  'admin.snapshot.enabled': 'false',
  'admin.restore.enabled': 'false',
  'admin.history.enabled': 'false',
  'admin.bindFailure': 'warn',
  'metricsProvider.className': 'org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider',
  'metricsProvider.exportJvmInfo': 'false',
  'ssl.client.keyStore.type': 'PEM',
  'ssl.server.trustStore.type': 'PEM',
  'metricsProvider.ssl.keyStore.type': 'PEM',
  'metricsProvider.ssl.trustStore.type': 'PEM',
  'metricsProvider.ssl.need.client.auth': 'false',
  'metricsProvider.ssl.want.client.auth': 'false',
  'metricsProvider.ssl.enabledProtocols': 'TLSv1.2',
  'history.journal': 'false',
  'console.enabled': 'false',
  'console.edit.enabled': 'false',
  'ssl.keyStore.type': 'PEM',
  'ssl.trustStore.type': 'PEM',
  'ssl.protocol': 'TLSv1.2',
  'ssl.enabledProtocols': 'TLSv1.2',
  'ssl.clientAuth': 'none',
  'ssl.hostnameVerification': 'false',
}

/** A configuration without the fields that only echo the file. */
function content(text: string): object {
  const {
    configText: _text,
    report: _report,
    fileProperties: _file,
    systemProperties: _properties,
    ...rest
  } = load(text, { files: { '/d/myid': '1' } }).config
  return { ...rest, myId: null }
}
