// On a version of Node that no suite runs on, the server uses `net.Socket` instead of Node's undocumented handles.

import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { connect, decodeText } from '@tskeeper/client'
import { expect, onTestFinished, test } from 'vitest'
import { freePort, removeServerDirectory, startServer } from '../../support/server-process.ts'

const PRELOAD = new URL('../../support/untested-node.mjs', import.meta.url)
const file = (name: string): string => fileURLToPath(new URL(`../../support/golden/tls/${name}`, import.meta.url))

test('on an untested version of Node, a server serves plain and TLS clients and their watches on ordinary sockets', async () => {
  const securePort = await freePort()
  const server = await startServer({
    target: 'ours',
    config: {
      secureClientPort: securePort,
      secureClientPortAddress: '127.0.0.1',
      'ssl.keyStore.location': file('server.jks'),
      'ssl.keyStore.password': 'storepass',
      'ssl.trustStore.location': file('authority.pem'),
    },
    environment: { NODE_OPTIONS: `--import=${PRELOAD.href}`, ZOO_LOG_LEVEL: 'DEBUG' },
  })
  onTestFinished(async () => {
    await server.stop()
    removeServerDirectory(server.directory)
  })
  const pem = readFileSync(file('client.pem'))
  const tls = { ca: readFileSync(file('authority.pem')), certificate: pem, key: pem }
  await using plain = await connect(`${server.host}:${server.port}`)
  await using secure = await connect(`${server.host}:${securePort}`, { tls })

  await plain.create('/node', '')
  const events: string[] = []
  await plain.get('/node', { watch: ({ path }) => void events.push(`plain ${path}`) })
  await secure.get('/node', { watch: ({ path }) => void events.push(`secure ${path}`) })
  const data = 'x'.repeat(1_000_000)
  await secure.set('/node', data)
  await expect.poll(() => events.toSorted(), { timeout: 30_000 }).toEqual(['plain /node', 'secure /node'])

  // Together these replies exceed a socket's buffer, so some writes must wait.
  const replies = await Promise.all([plain, secure].flatMap((zk) => Array.from({ length: 16 }, () => zk.get('/node'))))
  expect(replies.map((reply) => decodeText(reply.data) === data)).toEqual(Array(32).fill(true))
  expect(server.log()).toContain('Clients are served on ordinary sockets')
})
