import { expect, test } from 'vitest'
import type { ServerConfig } from '../../src/config/server-config.ts'
import { catchConfigError, load } from './config-fixtures.ts'

const ENSEMBLE = 'server.1=a:1:2\nserver.2=b:1:2\nserver.3=c:1:2\ninitLimit=1\nsyncLimit=1\n'

function read(lines: string): ServerConfig {
  return load(`dataDir=/d\nclientPort=2181\n${lines}`, { files: { '/d/myid': '1' } }).config
}

test('the admin server is on port 8080 of all addresses unless the configuration says otherwise', () => {
  expect(read('').admin).toMatchObject({ isEnabled: true, address: '0.0.0.0', port: 8080, commandUrl: '/commands' })
  expect(read('').metricsEndpoint).toMatchObject({ isEnabled: false, port: 7000 })
})

test('a standalone server requires its admin port, and an ensemble member does not', () => {
  expect(read('').admin.isNeeded).toBe(true)
  expect(read('admin.bindFailure=warn\n').admin.isNeeded).toBe(false)
  expect(read(ENSEMBLE).admin.isNeeded).toBe(false)
  expect(read(`${ENSEMBLE}admin.bindFailure=exit\n`).admin.isNeeded).toBe(true)
})

test('HTTPS uses the keys of the peers, and requires a client certificate only if configured', () => {
  expect(read('ssl.quorum.keyStore.location=/k.pem\n').admin.tls).toBeNull()
  expect(read('admin.portUnification=true\nssl.quorum.keyStore.location=/k.pem\n').admin.tls).toMatchObject({
    keyStore: { path: '/k.pem' },
    isPlainAccepted: true,
    clientCertificate: 'none',
  })
  expect(read('admin.forceHttps=true\nadmin.portUnification=true\nadmin.needClientAuth=true\n').admin.tls).toMatchObject({
    isPlainAccepted: false,
    clientCertificate: 'need',
  })
})

test('the command prefix is normalized to a path without a trailing slash', () => {
  expect(read('admin.commandURL=/zk/\n').admin.commandUrl).toBe('/zk')
  expect(read('admin.commandURL=zk\n').admin.commandUrl).toBe('/zk')
})

const PROMETHEUS = 'metricsProvider.className=org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider\n'
const HTTPS = `${PROMETHEUS}metricsProvider.httpsPort=7443\nmetricsProvider.ssl.keyStore.location=/k.pem\n`
const ANYBODY = 'metricsProvider.ssl.need.client.auth=false\n'

test('metrics can use an HTTP port, an HTTPS port, both, or one shared port', () => {
  expect(read(PROMETHEUS).metricsEndpoint).toMatchObject({ port: 7000, secure: null })
  expect(read(HTTPS + ANYBODY).metricsEndpoint).toMatchObject({
    port: null,
    secure: { port: 7443, tls: { keyStore: { path: '/k.pem' }, clientCertificate: 'want', isPlainAccepted: false } },
  })
  expect(read(`${HTTPS}${ANYBODY}metricsProvider.httpPort=7000\n`).metricsEndpoint).toMatchObject({
    port: 7000,
    secure: { port: 7443, tls: { isPlainAccepted: false } },
  })
  expect(read(`${HTTPS}${ANYBODY}metricsProvider.httpPort=7443\n`).metricsEndpoint).toMatchObject({
    port: null,
    secure: { port: 7443, tls: { isPlainAccepted: true } },
  })
  expect(
    read(`${HTTPS}metricsProvider.ssl.trustStore.location=/t.pem\nmetricsProvider.ssl.enabledProtocols=TLSv1.3\n`)
      .metricsEndpoint,
  ).toMatchObject({ secure: { tls: { clientCertificate: 'need', versionMin: 'TLSv1.3', versionMax: 'TLSv1.3' } } })
})

test('metrics without a port, or with client authentication but no trust store, are refused', () => {
  expect(catchConfigError(() => read(`${PROMETHEUS}metricsProvider.httpPort=-1\n`)).cause).toMatch(
    /^the metrics endpoint has no port: set /,
  )
  expect(catchConfigError(() => read(HTTPS)).cause).toMatch(
    /^metricsProvider.ssl.need.client.auth is true, but metricsProvider.ssl.trustStore.location is not set: set it to a file/,
  )
})

test.each([
  [['trustStore', 'client.keyStore'], 'trustStore', 'client.keyStore'],
  [['trustStore', 'server.trustStore', 'client.keyStore'], 'trustStore', 'keyStore'],
  [['server.trustStore', 'client.keyStore'], 'server.trustStore', 'client.keyStore'],
])('with the stores %j, HTTPS verifies clients with %s and members present %s', (stores, trustStore, keyStore) => {
  const lines = ['keyStore', ...stores].map((store) => `ssl.quorum.${store}.location=/${store}\n`).join('')
  const { tls } = load(`dataDir=/d\nadmin.forceHttps=true\n${lines}`).config.admin
  expect([tls?.trustStore.path, (tls?.outgoing ?? tls)?.keyStore.path]).toEqual([`/${trustStore}`, `/${keyStore}`])
})
