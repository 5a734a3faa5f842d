// Tests the admin server with HTTPS: together with HTTP at one port, alone, and with client certificates.

import { once } from 'node:events'
import { copyFileSync, mkdtempSync, readFileSync } from 'node:fs'
import type { IncomingMessage } from 'node:http'
import { type RequestOptions, request } from 'node:https'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { TLSSocket } from 'node:tls'
import { fileURLToPath } from 'node:url'
import { nodeRuntime } from '@tskeeper/server'
import type { Properties } from '@tskeeper/testing'
import { expect, test } from 'vitest'
import { freePort } from '../../support/server-process.ts'
import { ADMIN } from '../admin-properties.ts'
import { ServerFixture } from '../server-fixture.ts'

const file = (name: string): string => fileURLToPath(new URL(`../../support/golden/tls/${name}`, import.meta.url))

const KEYS: Properties = {
  ...ADMIN,
  'ssl.quorum.keyStore.location': file('server.pem'),
  'ssl.quorum.trustStore.location': file('authority.pem'),
}

interface Answer {
  readonly status: number | undefined
  readonly headers: IncomingMessage['headers']
  readonly text: string
  /** The serial number of the server's certificate. */
  readonly serialNumber: string
}

function ask(server: ServerFixture, path: string, options: RequestOptions = {}): Promise<Answer> {
  return askAt(`${server.adminUrl.replace('http:', 'https:')}${path}`, options)
}

async function askAt(address: string, options: RequestOptions): Promise<Answer> {
  const asking = request(address, { ca: readFileSync(file('authority.pem')), agent: false, ...options }).end()
  const [response] = (await once(asking, 'response')) as [IncomingMessage]
  const { serialNumber } = (response.socket as TLSSocket).getPeerCertificate()
  let text = ''
  for await (const piece of response) text += String(piece)
  return { status: response.statusCode, headers: response.headers, text, serialNumber }
}

test('one port speaks HTTP and HTTPS', async () => {
  await using server = await ServerFixture.start({ ...KEYS, 'admin.portUnification': true })
  const secure = await ask(server, '/commands/ruok')
  expect(secure).toMatchObject({ status: 200, headers: { 'strict-transport-security': 'max-age=86400; includeSubDomains' } })
  const plain = await fetch(`${server.adminUrl}/commands/ruok`)
  expect(await plain.text()).toBe(secure.text)
  expect(plain.headers.has('strict-transport-security')).toBe(false)
  // A large response, and one that the server sends in pieces.
  expect((await ask(server, '/metrics')).text).toContain('znode_count')
})

test('an HTTPS-only port refuses HTTP, and the console URL uses HTTPS', async () => {
  await using server = await ServerFixture.start({ ...KEYS, 'admin.forceHttps': true })
  expect((await ask(server, '/commands/ruok')).status).toBe(200)
  await expect(fetch(`${server.adminUrl}/commands/ruok`)).rejects.toThrow()
  expect(server.logger.text('warn')).toContain('No HTTPS with 127.0.0.1: ')
  expect(server.logger.text('info')).toContain('The console is at https://127.0.0.1:')
})

test('a client without a trusted certificate is refused if one is required', async () => {
  await using server = await ServerFixture.start({ ...KEYS, 'admin.forceHttps': true, 'admin.needClientAuth': true })
  const pem = readFileSync(file('client.pem'))
  expect((await ask(server, '/commands/ruok', { key: pem, cert: pem })).status).toBe(200)
  await expect(ask(server, '/commands/ruok')).rejects.toThrow()
  expect(server.logger.text('warn')).toContain('No HTTPS with 127.0.0.1: the client shows no certificate')
  const unknown = readFileSync(file('unknown.pem'))
  await expect(ask(server, '/commands/ruok', { key: unknown, cert: unknown })).rejects.toThrow()
})

test('a new certificate is used without a restart', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'tskeeper-integration-'))
  const keys = join(directory, 'keys.pem')
  copyFileSync(file('server.pem'), keys)
  const { timers } = nodeRuntime()
  /** Timers of ten seconds and more, which fire when the test says so. The check for new key files is one of them. */
  const inTenSeconds: (() => void)[] = []
  const after: typeof timers.after = (delayMs, callback) => {
    if (delayMs !== 10_000) return timers.after(delayMs, callback)
    inTenSeconds.push(callback)
    return { cancel: () => {} }
  }
  const properties = { ...KEYS, 'admin.forceHttps': true, sslQuorumReloadCertFiles: true, 'ssl.quorum.keyStore.location': keys }
  await using server = await ServerFixture.start(properties, { directory, runtime: { timers: { ...timers, after } } })
  const before = await ask(server, '/commands/ruok')
  copyFileSync(file('renewed.pem'), keys)
  for (const callback of inTenSeconds.splice(0)) callback()
  const serialNumber = async () => (await ask(server, '/commands/ruok')).serialNumber
  await expect.poll(serialNumber, { timeout: 20_000 }).not.toBe(before.serialNumber)
})

test('without a key the admin server does not start, and does not fall back to HTTP', async () => {
  await expect(ServerFixture.start({ ...ADMIN, 'admin.forceHttps': true })).rejects.toMatchObject({
    exitCode: 4,
    cause: { message: expect.stringMatching(/^ssl\.quorum\.keyStore\.location is not set: the admin server uses HTTPS/) },
  })
})

test('the versions and cipher suites of TLS are those that are configured', async () => {
  const suite = 'TLS_AES_128_GCM_SHA256'
  const properties = {
    ...KEYS,
    'admin.forceHttps': true,
    'ssl.quorum.enabledProtocols': 'TLSv1.3',
    'ssl.quorum.ciphersuites': suite,
  }
  await using server = await ServerFixture.start(properties)
  expect((await ask(server, '/commands/ruok', { ciphers: suite })).status).toBe(200)
  await expect(ask(server, '/commands/ruok', { maxVersion: 'TLSv1.2' })).rejects.toThrow()
  await expect(ask(server, '/commands/ruok', { ciphers: 'TLS_AES_256_GCM_SHA384' })).rejects.toThrow()
})

test('metrics are served over HTTPS with their own keys, and optionally over HTTP on the same port', async () => {
  const port = await freePort()
  const properties: Properties = {
    'metricsProvider.className': 'org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider',
    'metricsProvider.httpHost': '127.0.0.1',
    'metricsProvider.httpsPort': port,
    'metricsProvider.ssl.keyStore.location': file('server.pem'),
    'metricsProvider.ssl.trustStore.location': file('authority.pem'),
  }
  const pem = readFileSync(file('client.pem'))
  const metrics = (options: RequestOptions): Promise<Answer> => askAt(`https://127.0.0.1:${port}/metrics`, options)
  {
    await using server = await ServerFixture.start(properties)
    expect((await metrics({ key: pem, cert: pem })).text).toContain('\nznode_count 5.0\n')
    await expect(metrics({})).rejects.toThrow()
    const unknown = readFileSync(file('unknown.pem'))
    await expect(metrics({ key: unknown, cert: unknown })).rejects.toThrow()
    await expect(fetch(`http://127.0.0.1:${port}/metrics`)).rejects.toThrow()
    expect(server.logger.text('info')).toContain(
      `Metrics for Prometheus on address 127.0.0.1, port ${port}, path /metrics, HTTPS`,
    )
  }
  const both = { ...properties, 'metricsProvider.httpPort': port, 'metricsProvider.ssl.need.client.auth': false }
  await using _server = await ServerFixture.start(both)
  expect((await metrics({})).status).toBe(200)
  expect((await fetch(`http://127.0.0.1:${port}/metrics`)).status).toBe(200)
})

test('unfinished handshakes do not block probes', async () => {
  await using server = await ServerFixture.start({ ...KEYS, 'admin.forceHttps': true })
  const { hostname, port } = new URL(server.adminUrl)
  const stalled = Array.from({ length: 400 }, () => connect(Number(port), hostname).on('error', () => {}))
  // The header of a handshake record whose content never comes.
  for (const socket of stalled) socket.write(Uint8Array.of(0x16, 3, 1, 2, 0))
  await Promise.all(stalled.map((socket) => once(socket, 'connect')))
  expect((await ask(server, '/health/live')).status).toBe(200)
  for (const socket of stalled) socket.destroy()
})
