import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { NodeDisk } from '@tskeeper/storage/disk/node-disk'
import { expect, test } from 'vitest'
import { ManualClock } from '../../../../../tests/support/manual-runtime.ts'
import { RecordingLogger } from '../../../../../tests/support/recording-logger.ts'
import type { TlsOptions } from '../../../src/runtime/tls.ts'
import { CertificateExpiryMonitor } from '../../../src/security/tls/certificate-expiry-monitor.ts'
import { loadTlsOptions } from '../../../src/security/tls/key-material.ts'
import { SecurityMetrics } from '../../../src/telemetry/metrics/server-metrics.ts'
import { configWith } from '../auth/settings.ts'

const DAY_MS = 86_400_000
const golden = (name: string): string =>
  fileURLToPath(new URL(`../../../../../tests/support/golden/tls/${name}`, import.meta.url))
const { clientTls: settings } = configWith({
  'ssl.keyStore.location': golden('server.pem'),
  'ssl.trustStore.location': golden('authority.pem'),
})
const OPTIONS = loadTlsOptions(settings, new NodeDisk())
/** The expiry time of the fixture's certificate. */
const END_MS = Date.parse(
  new (process.getBuiltinModule('node:crypto').X509Certificate)(readFileSync(golden('server.pem'))).validTo,
)
const LAST_DAY = new Date(END_MS).toISOString().slice(0, 10)

function watchAt(nowMs: number, options: TlsOptions = { ...OPTIONS, authorities: null }) {
  const clock = new ManualClock()
  clock.wallMs = nowMs
  const logger = new RecordingLogger()
  const metrics = new SecurityMetrics()
  let ring = (): void => {}
  const timers = {
    after: (_delayMs: number, callback: () => void) => {
      ring = callback
      return { cancel: () => (ring = () => {}) }
    },
    soon: () => {},
  }
  const watch = new CertificateExpiryMonitor({ use: 'clients', settings, clock, timers, logger, metrics })
  watch.watch(options)
  return { watch, clock, logger, daysLeft: () => metrics.certificateDaysLeft.get('clients')?.(), ring: () => ring() }
}

test('a certificate near its expiry causes a daily warning, and a metric counts the remaining days', () => {
  const { watch, clock, logger, daysLeft, ring } = watchAt(END_MS - 30.5 * DAY_MS)
  expect([daysLeft(), logger.lines]).toEqual([30, []])
  const texts = ['expires in 29 days', 'expires in 1 day ', 'expires within a day', 'has expired']
  for (const [index, days] of [29.5, 1.5, 0.5, -0.5].entries()) {
    clock.wallMs = END_MS - days * DAY_MS
    ring()
    expect(logger.lines).toHaveLength(index + 1)
    expect(logger.lines.at(-1)).toContain(texts[index])
  }
  expect(daysLeft()).toBe(-1)
  expect(logger.lines[0]).toBe(
    `warn A certificate that this server presents to clients expires in 29 days (CN=server,O=tskeeper tests, on ${LAST_DAY}); ` +
      `it is in ssl.keyStore.location=${golden('server.pem')}: replace it and restart this server`,
  )
  watch.stop()
  ring()
  expect(logger.lines).toHaveLength(4)
})

test('the warning for a trust store names the certificates that expire first', () => {
  const authority = OPTIONS.authorities?.[0] ?? ''
  const { logger } = watchAt(END_MS + 400 * DAY_MS, { ...OPTIONS, identity: null, authorities: Array(5).fill(authority) })
  expect(logger.lines).toEqual([
    expect.stringMatching(/^warn A trusted certificate has expired \((CN=authority.*; ){3}and 2 more\); it is in ssl/),
  ])
})

test('a new certificate ends the warnings', () => {
  const { watch, clock, logger, daysLeft } = watchAt(END_MS - DAY_MS)
  expect(logger.lines).toHaveLength(1)
  clock.wallMs = END_MS - 400 * DAY_MS
  watch.watch({ ...OPTIONS, authorities: null })
  expect([daysLeft(), logger.lines.length]).toEqual([400, 1])
})

test('a list without a suite of TLS 1.3 causes a warning', () => {
  const options = { ...OPTIONS, authorities: null, ciphers: ['ECDHE-RSA-AES128-GCM-SHA256'] }
  expect(watchAt(0, options).logger.lines).toEqual([
    expect.stringMatching(/No suite in ssl\.ciphersuites fits.*all suites of TLS 1\.3/),
  ])
  expect(watchAt(0, { ...options, versionMax: 'TLSv1.2' }).logger.lines).toEqual([expect.stringContaining('that version is off')])
})
