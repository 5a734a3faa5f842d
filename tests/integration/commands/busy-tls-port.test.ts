import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { type AddressInfo, createServer } from 'node:net'
import { createServer as createTlsServer } from 'node:tls'
import { fileURLToPath } from 'node:url'
import { expect, onTestFinished, test } from 'vitest'
import { Connector } from '../../../packages/cli/src/connect/connector.ts'
import { FakeEnvironment } from '../../support/fake-environment.ts'

const pem = (name: string) => fileURLToPath(new URL(`../../support/golden/tls/${name}.pem`, import.meta.url))

test('a command waits longer for a TLS port that is alive, but has a queue of handshakes', async () => {
  const key = readFileSync(pem('server'))
  const secure = createTlsServer({ key, cert: key }, (socket) => socket.once('data', () => socket.end('imok')))
  let count = 0
  const server = createServer((socket) => {
    socket.on('error', () => {})
    // The first handshake never gets its turn, and the second connection has plain text.
    if (++count === 1) socket.resume()
    else if (count === 2) socket.destroy()
    else secure.emit('connection', socket)
  })
  onTestFinished(() => void server.close())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const connector = await Connector.open({ ca: pem('authority'), cert: pem('client') }, new FakeEnvironment())
  const { port } = server.address() as AddressInfo
  expect(await connector.sendWord({ host: '127.0.0.1', port }, 'ruok')).toEqual({ text: 'imok' })
  expect(connector.speaksTls(`127.0.0.1:${port}`)).toBe(true)
})
