// Tests encrypted connections. A proxy decrypts them for a server without TLS.

import { connect as connectSocket } from 'node:net'
import { createServer, type Server } from 'node:tls'
import { type ClientRuntime, connect, decodeText, nodeRuntime, type TlsOptions } from '@tskeeper/client'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { ClientTarget } from './client-target.ts'
import { CERTIFICATE, KEY } from './tls-certificate.ts'

let target: ClientTarget
let relay: Server
let port = 0
/** The server name of the latest handshake, or false if it had none. */
let sentName: unknown

beforeAll(async () => {
  target = await ClientTarget.start()
  relay = createServer({ key: KEY, cert: CERTIFICATE }, (client) => {
    sentName = client.servername
    const server = connectSocket({ host: '127.0.0.1', port: target.port })
    for (const socket of [client, server]) {
      socket.on('error', () => undefined)
      socket.on('close', () => {
        client.destroy()
        server.destroy()
      })
    }
    client.pipe(server).pipe(client)
  })
  relay.on('tlsClientError', () => undefined)
  await new Promise<void>((resolve) => relay.listen(0, '127.0.0.1', resolve))
  const address = relay.address()
  port = address !== null && typeof address === 'object' ? address.port : 0
}, 60_000)

afterAll(async () => {
  await target[Symbol.asyncDispose]()
  relay.close()
})

test('requests work over TLS, including those larger than a TLS record', async () => {
  await using zk = await connect(`127.0.0.1:${port}`, { tls: { ca: CERTIFICATE }, deadlineMs: 20_000 })
  const text = 'long '.repeat(100_000)
  await zk.create('/tls', text)
  const values = await Promise.all(Array.from({ length: 20 }, () => zk.get('/tls')))
  expect(values.every(({ data }) => decodeText(data) === text)).toBe(true)
})

/** Resolves every name to loopback. */
const runtime: ClientRuntime = {
  ...nodeRuntime(),
  resolver: { ...nodeRuntime().resolver, resolve: (_host, done) => done(null, ['127.0.0.1']) },
}

/** Rejects with the reason of a failed attempt. On a busy machine, a short deadline can pass before the first attempt has ended. */
async function connectInVain(tls: TlsOptions, host = '127.0.0.1', deadlineMs = 500): Promise<unknown> {
  try {
    return await connect(`${host}:${port}`, { tls, deadlineMs, runtime })
  } catch (error) {
    if (String(error).includes('the last attempt')) throw error
    return connectInVain(tls, host, 2 * deadlineMs)
  }
}

test('an untrusted certificate is refused with the reason', async () => {
  await expect(connectInVain({})).rejects.toMatchObject({
    code: 'TIMEOUT',
    message: expect.stringMatching(/self-signed certificate/),
  })
})

test('a certificate for another name is refused unless verifyHostName is false', async () => {
  const tls = { ca: CERTIFICATE, serverName: 'elsewhere' }
  await expect(connectInVain(tls)).rejects.toMatchObject({
    message: expect.stringMatching(/does not match certificate/),
  })
  await using zk = await connect(`127.0.0.1:${port}`, { tls: { ...tls, verifyHostName: false }, deadlineMs: 20_000 })
  expect(zk.state).toBe('connected')
})

test.each([
  ['localhost.', { ca: CERTIFICATE }, 'localhost'],
  ['localhost.', { verifyCertificate: () => true }, 'localhost'],
  ['shop_zk', { ca: CERTIFICATE, verifyHostName: false }, false],
])('the host %s is reached with a server name that Java accepts (%#)', async (host, tls, name) => {
  await using zk = await connect(`${host}:${port}`, { tls, runtime, deadlineMs: 20_000 })
  await zk.exists('/')
  expect(sentName).toBe(name)
})

test('a host that is not sent as the server name must still be in the certificate, even if its address is', async () => {
  await expect(connectInVain({ ca: CERTIFICATE }, 'shop_zk')).rejects.toThrow(/does not match certificate/)
  await expect(connectInVain({ verifyCertificate: () => true }, 'shop_zk')).rejects.toThrow(/is not for shop_zk/)
})

test('a client without TLS gets no answer from a server with it', async () => {
  await expect(connect(`127.0.0.1:${port}`, { deadlineMs: 300 })).rejects.toMatchObject({ code: 'TIMEOUT' })
})

test('an invalid key is reported as a connection error and does not crash the client', async () => {
  const tls = { ca: CERTIFICATE, certificate: CERTIFICATE, key: 'not a key' }
  await expect(connectInVain(tls)).rejects.toMatchObject({
    code: 'TIMEOUT',
    message: expect.stringMatching(/the last attempt: .*(?:PEM|key|DECODER)/i),
  })
})
