import { readFileSync } from 'node:fs'
import { MemoryDisk } from '@tskeeper/storage/disk/memory-disk'
import { expect, test } from 'vitest'
import { RecordingLogger } from '../../../../../tests/support/recording-logger.ts'
import type { TimerHandle, Timers } from '../../../src/runtime/runtime.ts'
import type { TlsOptions } from '../../../src/runtime/tls.ts'
import { CertificateReloader } from '../../../src/security/tls/certificate-reloader.ts'
import { configWith } from '../auth/settings.ts'

/** A single timer that the test fires by hand. */
class OneTimer implements Timers {
  ring: () => void = () => {}

  after(_delayMs: number, callback: () => void): TimerHandle {
    this.ring = callback
    return { cancel: () => (this.ring = () => {}) }
  }

  soon(): void {}
}

test('changed files are used if they are valid, and cause a warning otherwise', () => {
  const disk = new MemoryDisk()
  const golden = (name: string): Uint8Array =>
    readFileSync(new URL(`../../../../../tests/support/golden/tls/${name}`, import.meta.url))
  disk.writeFile('/key.pem', golden('server.pem'))
  const renewed: TlsOptions[] = []
  const timers = new OneTimer()
  const logger = new RecordingLogger()
  const settings = configWith({ 'ssl.keyStore.location': '/key.pem', 'client.certReload': 'true' }).clientTls
  const watched: TlsOptions[] = []
  const network = { renew: (options: TlsOptions) => renewed.push(options) }
  const watch = { watch: (options: TlsOptions) => watched.push(options) }
  const renewal = new CertificateReloader({ settings, disk, timers, logger, network, watch })
  renewal.start()
  timers.ring()
  expect(renewed).toHaveLength(0)

  disk.writeFile('/key.pem', golden('renewed.pem'))
  timers.ring()
  timers.ring()
  expect(renewed).toHaveLength(1)

  disk.writeFile('/key.pem', golden('authority.pem'))
  timers.ring()
  disk.remove('/key.pem')
  timers.ring()
  expect(renewed).toHaveLength(1)
  expect(logger.lines.filter((line) => line.startsWith('warn '))).toHaveLength(2)

  disk.writeFile('/key.pem', golden('server.pem'))
  timers.ring()
  expect(renewed).toHaveLength(2)
  expect(renewed[1]?.identity).not.toEqual(renewed[0]?.identity)

  expect(watched).toEqual(renewed)

  renewal.stop()
  disk.writeFile('/key.pem', golden('renewed.pem'))
  timers.ring()
  expect(renewed).toHaveLength(2)
})
