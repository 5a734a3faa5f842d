import { readFileSync } from 'node:fs'
import { MemoryDisk } from '@tskeeper/storage/disk/memory-disk'
import { expect, test } from 'vitest'
import { FixedRandom, ManualClock } from '../../../../../tests/support/manual-runtime.ts'
import { RecordingLogger } from '../../../../../tests/support/recording-logger.ts'
import type { PeerTlsSettings } from '../../../src/config/tls-settings.ts'
import type { ConnectOptions, ListenOptions, Network } from '../../../src/runtime/network.ts'
import type { Runtime, TimerHandle } from '../../../src/runtime/runtime.ts'
import type { TlsOptions } from '../../../src/runtime/tls.ts'
import { PeerTls } from '../../../src/security/tls/peer-tls.ts'
import { ServerMetrics } from '../../../src/telemetry/metrics/server-metrics.ts'
import { configWith } from '../auth/settings.ts'

const golden = (name: string): Uint8Array =>
  readFileSync(new URL(`../../../../../tests/support/golden/tls/${name}`, import.meta.url))

/** A fake runtime that records which network is used, and whose single timer the test fires by hand. */
class NotedWorld {
  readonly used: string[] = []
  readonly renewed: TlsOptions[] = []
  readonly disk: MemoryDisk = new MemoryDisk()
  ring: () => void = () => {}
  readonly runtime: Runtime = {
    clock: new ManualClock(),
    random: new FixedRandom(),
    disk: this.disk,
    network: this.network('plain'),
    timers: {
      after: (_delayMs: number, callback: () => void): TimerHandle => {
        this.ring = callback
        return { cancel: () => (this.ring = () => {}) }
      },
      soon: () => {},
    },
    tls: {
      secure: (_options, _gate) =>
        Promise.resolve({
          ...this.network('TLS'),
          unified: this.network('both'),
          renew: (options: TlsOptions) => this.renewed.push(options),
        }),
    },
  }

  private network(name: string): Network {
    return {
      listen: () => {
        this.used.push(`accepts ${name}`)
        return { port: 0, close: () => {} }
      },
      connect: () => {
        this.used.push(`connects with ${name}`)
        return { cancel: () => {} }
      },
    }
  }

  open(more: Partial<PeerTlsSettings>): Promise<PeerTls> {
    this.disk.writeFile('/key.pem', golden('server.pem'))
    const { clientTls } = configWith({ 'ssl.keyStore.location': '/key.pem' })
    const settings = { ...clientTls, isSpoken: true, isPortUnified: false, ...more }
    return PeerTls.open(settings, this.runtime, new RecordingLogger())
  }
}

test.each([
  [true, false, ['accepts TLS', 'connects with TLS']],
  [true, true, ['accepts both', 'connects with TLS']],
  [false, true, ['accepts both', 'connects with plain']],
])('with sslQuorum=%s and portUnification=%s a member %j', async (isSpoken, isPortUnified, expected) => {
  const world = new NotedWorld()
  const { network } = await world.open({ isSpoken, isPortUnified })
  network.listen(
    {} as ListenOptions,
    () => {},
    () => {},
  )
  network.connect({} as ConnectOptions, { onData() {}, onDrain() {}, onEnd() {}, onClose() {} }, () => {})
  expect(world.used).toEqual(expected)
})

test('new certificates are loaded at runtime if reloading is enabled', async () => {
  for (const isReloaded of [true, false]) {
    const world = new NotedWorld()
    const tls = await world.open({ isReloaded })
    tls.start(new ServerMetrics())
    world.disk.writeFile('/key.pem', golden('renewed.pem'))
    world.ring()
    expect(world.renewed).toHaveLength(isReloaded ? 1 : 0)
    tls.stop()
    world.disk.writeFile('/key.pem', golden('server.pem'))
    world.ring()
    expect(world.renewed).toHaveLength(isReloaded ? 1 : 0)
  }
})

test('the key store for outgoing connections is watched and reloaded, too', async () => {
  const world = new NotedWorld()
  world.disk.writeFile('/client.pem', golden('client.pem'))
  const { outgoing } = configWith({ 'ssl.client.keyStore.location': '/client.pem' }).clientTls
  const tls = await world.open({ isReloaded: true, outgoing })
  const metrics = new ServerMetrics()
  tls.start(metrics)
  expect([...metrics.security.certificateDaysLeft.keys()]).toEqual(['servers', 'servers_outgoing'])
  world.disk.writeFile('/client.pem', golden('renewed.pem'))
  world.ring()
  expect(world.renewed).toHaveLength(1)
  tls.stop()
})
