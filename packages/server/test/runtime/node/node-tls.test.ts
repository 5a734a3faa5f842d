import { once } from 'node:events'
import { closeSync, openSync, readFileSync } from 'node:fs'
import { type AddressInfo, connect as connectPlain } from 'node:net'
import { connect as connectTls, createServer as createTlsServer, getCiphers, type TLSSocket } from 'node:tls'
import { fileURLToPath } from 'node:url'
import { NodeDisk } from '@tskeeper/storage/disk/node-disk'
import { afterEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import trustCases from '../../../../../tests/support/golden/tls/trust-cases.json' with { type: 'json' }
import type { ConnectionHandler, DescriptorCeiling, Listener, Network, NetworkConnection } from '../../../src/runtime/network.ts'
import { NodeSecureNetwork } from '../../../src/runtime/node/node-tls.ts'
import { secureContextOptions } from '../../../src/runtime/node/tls-acceptor.ts'
import type { HandshakeGate, TlsOptions } from '../../../src/runtime/tls.ts'
import { loadTlsOptions } from '../../../src/security/tls/key-material.ts'
import { configWith } from '../../security/auth/settings.ts'

const LOOPBACK = '127.0.0.1'
const golden = (name: string): string =>
  fileURLToPath(new URL(`../../../../../tests/support/golden/tls/${name}`, import.meta.url))

function options(name: string, more: Record<string, string> = {}): TlsOptions {
  const lines = { 'ssl.keyStore.location': golden(`${name}.pem`), 'ssl.trustStore.location': golden('authority.pem'), ...more }
  return loadTlsOptions(configWith(lines).clientTls, new NodeDisk())
}

/** Allows every handshake, and records the results. */
class Gate implements HandshakeGate {
  isOpen = true
  readonly outcomes: (string | null)[] = []
  #heard: () => void = () => {}

  begin(): boolean {
    return this.isOpen
  }

  end(_address: string, error: Error | null): void {
    this.outcomes.push(error?.message ?? null)
    this.#heard()
  }

  async next(): Promise<string | null> {
    while (this.outcomes.length === 0)
      await new Promise<void>((resolve) => {
        this.#heard = resolve
      })
    return this.outcomes.shift() ?? null
  }
}

/** Records the received data, and answers a line with `more`. */
class Receiver implements ConnectionHandler {
  byteCount = 0
  text = ''
  drains = 0
  readonly closed: Promise<Error | null>
  readonly #waiting: (() => void)[] = []
  #close: (error: Error | null) => void = () => {}

  constructor() {
    this.closed = new Promise((resolve) => {
      this.#close = resolve
    })
  }

  onData(bytes: Uint8Array, view: DataView, length: number): void {
    expect(view.byteLength).toBeGreaterThanOrEqual(length)
    this.byteCount += length
    if (this.text.length < 100) this.text += new TextDecoder().decode(bytes.subarray(0, length))
    this.#tell()
  }

  onDrain(): void {
    this.drains++
    this.#tell()
  }

  onEnd(): void {
    this.text += '(end)'
    this.#tell()
  }

  onClose(error: Error | null): void {
    this.#close(error)
  }

  #tell(): void {
    for (const tell of this.#waiting.splice(0)) tell()
  }

  async until(isTrue: () => boolean): Promise<void> {
    while (!isTrue()) await new Promise<void>((resolve) => this.#waiting.push(resolve))
  }
}

const listeners: Listener[] = []
const open: { destroy(): void }[] = []
let isOver = false

afterEach(async () => {
  isOver = true
  for (const connection of open.splice(0)) connection.destroy()
  await Promise.all(listeners.splice(0).map((listener) => new Promise<void>((resolve) => listener.close(resolve))))
  isOver = false
})

interface Accepted {
  readonly port: number
  next(): Promise<{ connection: NetworkConnection; receiver: Receiver }>
}

async function listen(network: Network, ceiling?: DescriptorCeiling): Promise<Accepted> {
  const accepted: { connection: NetworkConnection; receiver: Receiver }[] = []
  let heard = (): void => {}
  const port = await new Promise<number>((resolve, reject) => {
    const listener = network.listen(
      { host: LOOPBACK, port: 0, backlog: -1, keepAlive: true, ceiling },
      (connection) => {
        const receiver = new Receiver()
        connection.handler = receiver
        // The server sees the end of a handshake later than the client, possibly after the test has finished.
        if (isOver) connection.destroy()
        open.push(connection)
        accepted.push({ connection, receiver })
        heard()
      },
      (error, bound) => (error === null ? resolve(bound) : reject(error)),
    )
    listeners.push(listener)
  })
  return {
    port,
    async next() {
      for (;;) {
        const first = accepted.shift()
        if (first !== undefined) return first
        await new Promise<void>((resolve) => {
          heard = resolve
        })
      }
    },
  }
}

function dial(
  network: Network,
  port: number,
  handler: ConnectionHandler,
  host = LOOPBACK,
  addresses = [LOOPBACK],
): Promise<NetworkConnection> {
  return new Promise((resolve, reject) => {
    const target = { host, port, addresses, timeoutMs: 10_000, noDelay: true, keepAlive: true }
    network.connect(target, handler, (error, connection) => {
      if (connection === null) reject(error ?? new Error('neither a connection nor an error'))
      else {
        open.push(connection)
        resolve(connection)
      }
    })
  })
}

function send(connection: NetworkConnection, text: string): void {
  const bytes = new TextEncoder().encode(text)
  connection.write(bytes, bytes.length)
}

test('a member sends only server names that Java accepts', async () => {
  const names: string[] = []
  const pem = readFileSync(golden('server.pem'))
  const server = createTlsServer({ cert: pem, key: pem, SNICallback: (name, done) => done(null, void names.push(name)) })
  onTestFinished(() => void server.close())
  server.on('secureConnection', (socket) => socket.on('error', () => {}).resume())
  await once(server.listen(0, LOOPBACK), 'listening')
  const network = new NodeSecureNetwork(options('client'), new Gate())
  for (const host of ['zk.test.', 'shop_zk', 'zk-.test', LOOPBACK])
    await dial(network, (server.address() as AddressInfo).port, new Receiver(), host)
  expect(names).toEqual(['zk.test'])
})

test("a connection falls back to its host's next address", async () => {
  const server = await listen(new NodeSecureNetwork(options('server'), new Gate()))
  const network = new NodeSecureNetwork(options('client'), new Gate())
  const connection = await dial(network, server.port, new Receiver(), 'localhost', ['::1', LOOPBACK])
  expect(connection.remoteAddress).toBe(LOOPBACK)
})

test('two servers exchange data, each sees the certificate of the other, and a half-close leaves the other direction open', async () => {
  const gate = new Gate()
  const server = await listen(new NodeSecureNetwork(options('server'), gate))
  const near = new Receiver()
  const connection = await dial(new NodeSecureNetwork(options('client'), gate), server.port, near)
  const { connection: far, receiver } = await server.next()
  expect(gate.outcomes).toEqual([null])
  expect(far.remoteAddress).toBe(LOOPBACK)
  expect(Buffer.from(far.encryption?.peerCertificate ?? []).toString('latin1')).toContain('alice')
  expect(Buffer.from(connection.encryption?.peerCertificate ?? []).toString('latin1')).toContain('server')
  send(connection, 'hello')
  connection.end()
  await receiver.until(() => receiver.text === 'hello(end)')
  send(far, 'still there')
  far.end()
  await near.until(() => near.text === 'still there(end)')
  expect(await Promise.all([near.closed, receiver.closed])).toEqual([null, null])
})

test('the output for a peer that does not read is bounded, and arrives completely once it reads', async () => {
  const gate = new Gate()
  const server = await listen(new NodeSecureNetwork(options('server'), gate))
  const near = new Receiver()
  const connection = await dial(new NodeSecureNetwork(options('client'), gate), server.port, near)
  const { connection: far, receiver } = await server.next()
  connection.pause()
  const chunk = new Uint8Array(50_000).fill(120)
  let written = 0
  for (let isTaken = true; isTaken; written += chunk.length) {
    isTaken = far.write(chunk, chunk.length)
    // An accepted write has been copied, so the array may be reused.
    if (isTaken) await new Promise((resolve) => setImmediate(resolve))
  }
  expect(receiver.drains).toBe(0)
  connection.resume()
  await receiver.until(() => receiver.drains === 1)
  await near.until(() => near.byteCount === written)
  send(far, 'on')
  await near.until(() => near.byteCount === written + 2)
})

test.each([
  ['no certificate', null, {}, /the client shows no certificate/],
  ['a certificate of an unknown authority', 'unknown', {}, /the certificate of the client is refused: .*(?:UNABLE_TO|unable to)/],
  ['a certificate of an unknown authority that is not needed', 'unknown', { 'ssl.clientAuth': 'want' }, /is refused/],
  [
    'a certificate for another address',
    'elsewhere',
    { 'ssl.clientHostnameVerification': 'true' },
    /is for DNS:elsewhere\.example, not for 127\.0\.0\.1: .* ssl\.clientHostnameVerification=false/,
  ],
  [
    'a revoked certificate',
    'revoked',
    { 'ssl.crl': 'true', 'ssl.trustStore.location': golden('authority-with-crl.pem') },
    /is refused: .*(?:REVOKED|revoked)/,
  ],
])('a client with %s is disconnected, and the reason is reported', async (_what, name, settings, reason) => {
  const gate = new Gate()
  const server = await listen(new NodeSecureNetwork(options('server', settings), gate))
  const pem = name === null ? {} : { key: readFileSync(golden(`${name}.pem`)), cert: readFileSync(golden(`${name}.pem`)) }
  const socket = connectTls({ host: LOOPBACK, port: server.port, ca: readFileSync(golden('authority.pem')), ...pem })
  open.push(socket)
  socket.on('error', () => {})
  const closed = new Promise((resolve) => socket.once('close', resolve))
  expect(await gate.next()).toMatch(reason)
  await closed
})

test.each([
  ['want', 'client', true],
  ['want', null, false],
  ['none', 'client', false],
])('with clientAuth=%s, a client with the certificate %s is accepted', async (clientAuth, name, isKnown) => {
  const gate = new Gate()
  const server = await listen(new NodeSecureNetwork(options('server', { 'ssl.clientAuth': clientAuth }), gate))
  const identity = name === null ? { identity: null } : {}
  await dial(new NodeSecureNetwork({ ...options('client'), ...identity }, gate), server.port, new Receiver())
  const { connection } = await server.next()
  expect(connection.encryption).toEqual({ peerCertificate: isKnown ? expect.any(Uint8Array) : null })
})

test('a client verifies the name of the server unless that check is disabled', async () => {
  const gate = new Gate()
  const server = await listen(new NodeSecureNetwork(options('elsewhere'), gate))
  await expect(dial(new NodeSecureNetwork(options('client'), gate), server.port, new Receiver())).rejects.toThrow(
    /is for DNS:elsewhere\.example, not for 127\.0\.0\.1: .* ssl\.hostnameVerification=false$/,
  )
  const lax = options('client', { 'ssl.hostnameVerification': 'false' })
  await dial(new NodeSecureNetwork(lax, gate), server.port, new Receiver())
})

test('a client rejects a server whose CA is not trusted', async () => {
  const gate = new Gate()
  const server = await listen(new NodeSecureNetwork(options('unknown'), gate))
  await expect(dial(new NodeSecureNetwork(options('client'), gate), server.port, new Receiver())).rejects.toThrow(/certificate/)
})

test('both server and client trust a certificate that is in the trust store without its CA', async () => {
  const gate = new Gate()
  const server = await listen(new NodeSecureNetwork(options('server', { 'ssl.trustStore.location': golden('client.pem') }), gate))
  const pinning = options('client', { 'ssl.trustStore.location': golden('server.pem') })
  await dial(new NodeSecureNetwork(pinning, gate), server.port, new Receiver())
  expect(await gate.next()).toBeNull()
  const other = options('client', { 'ssl.trustStore.location': golden('renewed.pem') })
  await expect(dial(new NodeSecureNetwork(other, gate), server.port, new Receiver())).rejects.toThrow(
    /the certificate of the server is refused/,
  )
})

test('a client whose trusted CA has expired is accepted, and can resume its TLS session', async () => {
  const { certificates, keys } = trustCases
  const gate = new Gate()
  const trusting = { ...options('server'), authorities: [certificates['expired-authority']] }
  const server = await listen(new NodeSecureNetwork(trusting, gate))
  const cert = certificates['below-expired'] + certificates['branch-of-expired']
  const come = async (session?: Buffer): Promise<TLSSocket> => {
    const identity = { key: keys['below-expired'], cert, ca: readFileSync(golden('authority.pem')) }
    const socket = connectTls({ host: LOOPBACK, port: server.port, ...identity, ...(session && { session }) })
    open.push(socket)
    socket.on('error', () => {})
    expect(await gate.next()).toBeNull()
    return socket
  }
  const first = await come()
  const session = await new Promise<Buffer>((resolve) => first.once('session', resolve))
  const again = await come(session)
  expect([first.isSessionReused(), again.isSessionReused()]).toEqual([false, true])
})

test('a client that the gate refuses gets no handshake, and plain input counts as a failed handshake', async () => {
  const gate = new Gate()
  const server = await listen(new NodeSecureNetwork(options('server'), gate))
  gate.isOpen = false
  await expect(dial(new NodeSecureNetwork(options('client'), gate), server.port, new Receiver())).rejects.toThrow()
  expect(gate.outcomes).toEqual([])
  gate.isOpen = true
  const socket = connectPlain(server.port, LOOPBACK, () => socket.write('ruok, this is no handshake'))
  socket.on('error', () => {})
  open.push(socket)
  expect(await gate.next()).not.toBeNull()
  const silent = connectPlain(server.port, LOOPBACK, () => silent.end())
  open.push(silent)
  // A client that leaves without a byte is a probe, but one that leaves later has failed.
  await new Promise((resolve) => silent.once('close', resolve))
  expect(gate.outcomes).toEqual([])
  open.push(connectPlain(server.port, LOOPBACK).end(Uint8Array.of(0x16)))
  expect(await gate.next()).not.toBeNull()
  expect(gate.outcomes).toEqual([])
})

test('a silent client must pass the gate at once when descriptors are scarce', async () => {
  const files = Array.from({ length: 200 }, () => openSync(golden('server.pem'), 'r'))
  onTestFinished(() => {
    for (const file of files) closeSync(file)
  })
  const gate = new Gate()
  const begin = vi.spyOn(gate, 'begin').mockReturnValue(false)
  const ceiling = { descriptor: Math.max(...files) + 30, refused: new Int32Array(1) }
  const server = await listen(new NodeSecureNetwork(options('server'), gate), ceiling)
  await new Promise((resolve) => connectPlain(server.port, LOOPBACK).end().once('close', resolve))
  expect(begin).toHaveBeenCalledOnce()
})

test('a unified port serves TLS clients, plain clients, and clients that are silent at first', async () => {
  const gate = new Gate()
  const network = new NodeSecureNetwork(options('server', { 'ssl.handshakeDetectionTimeoutMillis': '50' }), gate)
  const server = await listen(network.unified)
  const near = new Receiver()
  send(await dial(network, server.port, near), 'encrypted')
  const encrypted = await server.next()
  await encrypted.receiver.until(() => encrypted.receiver.text === 'encrypted')
  expect(encrypted.connection.encryption).toBeDefined()

  const socket = connectPlain(server.port, LOOPBACK, () => socket.write('plain'))
  open.push(socket)
  const plain = await server.next()
  await plain.receiver.until(() => plain.receiver.text === 'plain')
  expect(plain.connection.encryption).toBeUndefined()
  const answered = new Promise((resolve) => socket.once('data', (bytes: Buffer) => resolve(bytes.toString())))
  send(plain.connection, 'answer')
  expect(await answered).toBe('answer')

  const silent = connectPlain(server.port, LOOPBACK)
  open.push(silent)
  const late = await server.next()
  silent.write('late')
  await late.receiver.until(() => late.receiver.text === 'late')
})

test('a closed listener accepts no client, not even one whose handshake had begun', async () => {
  const gate = new Gate()
  const server = await listen(new NodeSecureNetwork(options('server'), gate))
  gate.begin = () => {
    listeners.pop()?.close(() => {})
    return true
  }
  const near = new Receiver()
  await dial(new NodeSecureNetwork(options('client'), gate), server.port, near)
  expect(await gate.next()).toBeNull()
  await near.until(() => near.text === '(end)')
})

test('connections that begin after a renewal get the new certificate', async () => {
  const gate = new Gate()
  const network = new NodeSecureNetwork(options('server', { 'ssl.clientAuth': 'none' }), gate)
  const server = await listen(network)
  const subject = (): Promise<unknown> =>
    new Promise((resolve) => {
      const socket: TLSSocket = connectTls({ host: LOOPBACK, port: server.port, ca: readFileSync(golden('authority.pem')) }, () =>
        resolve(socket.getPeerCertificate().subject.CN),
      )
      open.push(socket)
    })
  expect(await subject()).toBe('server')
  network.renew(options('renewed', { 'ssl.clientAuth': 'none' }))
  expect(await subject()).toBe('renewed')
})

test('the configured versions and cipher suites are enforced, and an unknown suite is rejected', async () => {
  const gate = new Gate()
  const ciphersuites = 'TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384'
  const server = await listen(
    new NodeSecureNetwork(
      options('server', { 'ssl.protocol': 'TLSv1.2', 'ssl.ciphersuites': ciphersuites, 'ssl.clientAuth': 'none' }),
      gate,
    ),
  )
  const socket: TLSSocket = connectTls({ host: LOOPBACK, port: server.port, ca: readFileSync(golden('authority.pem')) })
  open.push(socket)
  await new Promise((resolve) => socket.once('secureConnect', resolve))
  expect([socket.getProtocol(), socket.getCipher().standardName]).toEqual(['TLSv1.2', ciphersuites])
  const unknown = options('server', { 'ssl.ciphersuites': `${ciphersuites},TLS_NULL_WITH_NOTHING` })
  expect(() => new NodeSecureNetwork(unknown, gate)).toThrow('there is no cipher suite NULL-NOTHING')
})

test('by default, every suite has forward secrecy', () => {
  const suites = secureContextOptions(options('server')).ciphers?.split(':') ?? []
  expect(suites).toEqual(expect.arrayContaining(['TLS_AES_128_GCM_SHA256', 'ECDHE-RSA-AES128-GCM-SHA256']))
  expect(suites.filter((suite) => !/^(TLS_|ECDHE-)/.test(suite) || !getCiphers().includes(suite.toLowerCase()))).toEqual([])
})

test('a list of suites for TLS 1.2 admits no client with a suite of TLS 1.3', async () => {
  const gate = new Gate()
  const ciphersuites = 'TLS_DHE_RSA_WITH_AES_128_GCM_SHA256,TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384'
  const server = await listen(new NodeSecureNetwork(options('server', { 'ssl.ciphersuites': ciphersuites }), gate))
  const dialWith = (protocol: string) =>
    dial(new NodeSecureNetwork(options('client', { 'ssl.protocol': protocol }), gate), server.port, new Receiver())
  await expect(dialWith('TLSv1.3')).rejects.toThrow(/protocol version/)
  expect((await dialWith('TLS')).remotePort).toBe(server.port)
})

test.each([
  ['says nothing', []],
  ['stops in the middle of its handshake', [0x16, 3, 1]],
])('a client that %s is closed after the timeout', async (_what, bytes) => {
  const gate = new Gate()
  const server = await listen(new NodeSecureNetwork({ ...options('server'), handshakeTimeoutMs: 50 }, gate))
  const socket = connectPlain(server.port, LOOPBACK, () => socket.write(Uint8Array.from(bytes)))
  open.push(socket)
  await new Promise((resolve) => socket.on('error', resolve).on('close', resolve).resume())
  expect(await gate.next()).toMatch(/timeout|nothing for 50 ms/)
})

type Settings = Record<string, string>

const WITH_CRL: Settings = { 'ssl.crl': 'true', 'ssl.trustStore.location': golden('authority-with-crl.pem') }
const OF_STRANGER: Settings = { 'ssl.trustStore.location': golden('stranger.pem') }

/** A peer's certificate, the settings that reject it, and the reason. */
const REJECTED: [what: string, name: string, settings: Settings, reason: RegExp][] = [
  ['of an unknown authority', 'unknown', {}, /is refused/],
  ['of an unknown authority, though names are not verified', 'unknown', { 'ssl.hostnameVerification': 'false' }, /is refused/],
  ['that is revoked', 'revoked', WITH_CRL, /is refused: .*revoked/i],
  ['for another host', 'elsewhere', { 'ssl.clientHostnameVerification': 'true' }, /is for DNS:elsewhere/],
]

describe.each(['TLSv1.2', 'TLSv1.3'])('with %s', (protocol) => {
  const pinned = (name: string, more: Settings = {}): TlsOptions => options(name, { 'ssl.protocol': protocol, ...more })

  describe.each(['TLS-only', 'unified'])('on a %s port', (kind) => {
    const portOf = (network: NodeSecureNetwork): Network => (kind === 'unified' ? network.unified : network)

    test.each(REJECTED)('a client with a certificate %s never reaches the server', async (_what, name, settings, reason) => {
      const gate = new Gate()
      const server = await listen(portOf(new NodeSecureNetwork(pinned('server', settings), gate)))
      await dial(new NodeSecureNetwork(pinned(name), gate), server.port, new Receiver()).catch(() => null)
      expect(await gate.next()).toMatch(reason)
      await dial(new NodeSecureNetwork(pinned('client'), gate), server.port, new Receiver())
      const { connection } = await server.next()
      expect(Buffer.from(connection.encryption?.peerCertificate ?? []).toString('latin1')).toContain('alice')
    })

    test.each(REJECTED)('a server with a certificate %s is rejected', async (_what, name, settings, reason) => {
      const server = await listen(new NodeSecureNetwork(pinned(name), new Gate()))
      const network = portOf(new NodeSecureNetwork(pinned('client', settings), new Gate()))
      await expect(dial(network, server.port, new Receiver())).rejects.toThrow(reason)
    })
  })
})

test('a server that is dialled by name must have a certificate for that name or its address', async () => {
  const server = await listen(new NodeSecureNetwork(options('elsewhere'), new Gate()))
  const network = new NodeSecureNetwork({ ...options('client'), areNamesLookedUp: false }, new Gate())
  await expect(dial(network, server.port, new Receiver(), 'other.example')).rejects.toThrow('not for other.example, 127.0.0.1')
  expect((await dial(network, server.port, new Receiver(), 'elsewhere.example')).remotePort).toBe(server.port)
})

test("without a trust store, neither side trusts the authority of its own certificate's chain", async () => {
  const gate = new Gate()
  const unsure = new NodeSecureNetwork({ ...options('server'), authorities: null }, gate)
  const sure = new NodeSecureNetwork(options('client'), new Gate())
  await expect(dial(unsure, (await listen(sure)).port, new Receiver())).rejects.toThrow('the server is refused')
  await dial(sure, (await listen(unsure)).port, new Receiver())
  expect(await gate.next()).toMatch('the client is refused')
})

test.each([
  ['removes its authority', {}, OF_STRANGER],
  ['revokes its certificate', {}, WITH_CRL],
  ['removes its certificate from the trust store', { 'ssl.trustStore.location': golden('revoked.pem') }, OF_STRANGER],
])('a peer is rejected in both directions after a renewal that %s', async (_what, before, after) => {
  const gate = new Gate()
  const network = new NodeSecureNetwork(options('server', before), gate)
  const own = await listen(network)
  const peer = await listen(new NodeSecureNetwork(options('revoked'), new Gate()))
  const pem = readFileSync(golden('revoked.pem'))
  const identity = { key: pem, cert: pem, ca: readFileSync(golden('authority.pem')) }
  const come = (port: number, session?: Buffer): TLSSocket => {
    const socket = connectTls({ host: LOOPBACK, port, ...identity, ...(session && { session }) }).on('error', () => {})
    open.push(socket)
    return socket
  }
  const session = await new Promise<Buffer>((resolve) => come(own.port).once('session', resolve))
  expect(await gate.next()).toBeNull()
  await dial(network, peer.port, new Receiver())

  network.renew(options('server', after))
  // A member opens its quorum port only when it leads, so possibly after the renewal.
  const later = await listen(network)
  for (const begin of [() => come(own.port), () => come(own.port, session), () => come(later.port)]) {
    begin()
    expect(await gate.next()).toMatch('the client is refused')
  }
  await expect(dial(network, peer.port, new Receiver())).rejects.toThrow('the server is refused')
})

test('a chain that OpenSSL rejects is not accepted outside its validity, or by the trust store from before a renewal', async () => {
  const { certificates, keys } = trustCases
  const gate = new Gate()
  const lax = { ...options('server'), isServerNameChecked: false }
  const network = new NodeSecureNetwork({ ...lax, authorities: [certificates['expired-authority']] }, gate)
  const identity = {
    privateKey: keys['below-expired'],
    certificates: certificates['below-expired'] + certificates['branch-of-expired'],
  }
  const peer = new NodeSecureNetwork({ ...options('client'), identity }, new Gate())
  const own = await listen(network)
  const far = await listen(peer)
  await dial(peer, own.port, new Receiver())
  expect(await gate.next()).toBeNull()
  await dial(network, far.port, new Receiver())
  const clock = vi.spyOn(Date, 'now')
  onTestFinished(() => clock.mockRestore())
  for (const year of [1990, 2900]) {
    clock.mockReturnValue(Date.UTC(year, 0))
    await dial(peer, own.port, new Receiver())
    expect(await gate.next()).toMatch('the client is refused')
    await expect(dial(network, far.port, new Receiver())).rejects.toThrow('the server is refused')
  }
  clock.mockRestore()
  network.renew(lax)
  await dial(peer, own.port, new Receiver())
  expect(await gate.next()).toMatch('the client is refused')
  await expect(dial(network, far.port, new Receiver())).rejects.toThrow('the server is refused')
})

test('neither side goes below its lowest version of TLS', async () => {
  const only = (protocol: string): Network =>
    new NodeSecureNetwork(options('server', { 'ssl.enabledProtocols': protocol }), new Gate())
  const old = only('TLSv1.2')
  const strict = only('TLSv1.3')
  await expect(dial(old, (await listen(strict)).port, new Receiver())).rejects.toThrow(/protocol version/)
  await expect(dial(strict, (await listen(old)).port, new Receiver())).rejects.toThrow(/protocol version/)
})

test('a small write is copied, so the caller may reuse its array at once', async () => {
  const server = await listen(new NodeSecureNetwork(options('server'), new Gate()))
  const connection = await dial(new NodeSecureNetwork(options('client'), new Gate()), server.port, new Receiver())
  const { receiver } = await server.next()
  const bytes = new Uint8Array(3)
  for (const letter of 'abc') expect(connection.write(bytes.fill(letter.charCodeAt(0)), 2)).toBe(true)
  await receiver.until(() => receiver.byteCount >= 6)
  expect(receiver.text).toBe('aabbcc')
})

test('the handler receives the error that broke a connection', async () => {
  const server = await listen(new NodeSecureNetwork(options('server', { 'ssl.clientAuth': 'none' }), new Gate()))
  const socket = connectPlain(server.port, LOOPBACK)
  const client = connectTls({ socket, host: LOOPBACK, ca: readFileSync(golden('authority.pem')) }).on('error', () => {})
  open.push(client)
  const { connection, receiver } = await server.next()
  // The kernel reports a reset only once. If it met the write of a session ticket, the server would read a plain end of input.
  send(connection, 'after the tickets')
  await new Promise((resolve) => client.once('data', resolve))
  socket.resetAndDestroy()
  const ended = receiver.until(() => receiver.text === '(end)')
  expect(await Promise.race([receiver.closed, ended])).toMatchObject({ code: 'ECONNRESET' })
})
