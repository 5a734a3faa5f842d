// Tests what the log says about peers that speak another protocol than the port does.

import { connect } from 'node:net'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { until } from '../../support/waiting.ts'
import { ADMIN } from '../admin-properties.ts'
import { HOST, ServerFixture } from '../server-fixture.ts'

const KEYS = fileURLToPath(new URL('../../support/golden/tls/server.pem', import.meta.url))
const SECURE = {
  secureClientPort: 2281,
  secureClientPortAddress: HOST,
  'ssl.keyStore.location': KEYS,
  'ssl.trustStore.location': KEYS,
}

const HTTP = 'GET /health HTTP/1.1\r\n\r\n'
const PROXY_1 = 'PROXY TCP4 192.0.2.1 192.0.2.2 1 2\r\n'
const PROXY_2 = '\r\n\r\n\0\r\nQUIT\n\x20\0\0\0'

/** Sends the bytes three times, each on a connection that the server must close. */
async function sendThrice(port: number, bytes: string): Promise<void> {
  for (let round = 0; round < 3; round++) {
    const socket = connect(port, HOST).on('error', () => {})
    socket.resume().write(bytes, 'latin1')
    await new Promise((resolve) => socket.on('close', resolve))
  }
}

/** How many connections the log reports with this text, and whether it needs fewer lines than that. */
function reported(server: ServerFixture, text: string): { count: number; isCounted: boolean } {
  const counts = server.logger
    .linesWith(text)
    .map((line) => Number(/\((\d+) more of this kind/.exec(JSON.stringify(line))?.[1] ?? 1))
  return { count: counts.reduce((sum, count) => sum + count, 0), isCounted: counts.length < 3 }
}

test.each([1_048_575, 2_000_000_000])('the client port names other protocols, with jute.maxbuffer=%i', async (limit) => {
  await using server = await ServerFixture.start({ ...SECURE, ...ADMIN, 'jute.maxbuffer': limit })
  const cases = [
    ['\x16\x03\x01\x02\x00\x01', `a TLS handshake, but this port is not encrypted. The TLS port is ${server.securePort}`],
    [HTTP, `an HTTP request, but this port is for ZooKeeper clients. The admin port is ${new URL(server.adminUrl).port}`],
    [PROXY_1, 'a PROXY header (version 1)'],
    [PROXY_2, 'a PROXY header (version 2)'],
    ['ruko', 'begins with "ruko", which is not a known four-letter word'],
    ['\x7f\0\0\0', `a frame of 2130706432 bytes is not allowed; the limit (jute.maxbuffer) is ${limit}`],
  ] as const
  for (const [bytes] of cases) await sendThrice(server.port, bytes)
  await server.stop()
  for (const [, text] of cases) expect(reported(server, text), text).toEqual({ count: 3, isCounted: true })
})

test('the TLS port names plain text', async () => {
  await using server = await ServerFixture.start({ ...SECURE, ...ADMIN })
  const cases = [
    ['ruok', 'sent plain text, but this port expects TLS'],
    ['\0\0\0\x2d\0\0\0\0', "sent plain text (probably ZooKeeper's protocol), but"],
    [HTTP, 'sent plain text (HTTP), but'],
    [PROXY_1, 'sent a PROXY header (version 1), but'],
    [PROXY_2, 'sent a PROXY header (version 2), but'],
  ] as const
  for (const [bytes] of cases) await sendThrice(server.securePort, bytes)
  // An I/O thread reports a failed handshake after it has closed the connection.
  const metrics = async (): Promise<string> => (await fetch(`${server.adminUrl}/commands/monitor`)).text()
  await until(async () => /"unsuccessful_handshake" ?: ?15\b/.test(await metrics()), 'all handshakes have failed')
  await server.stop()
  for (const [, text] of cases) expect(reported(server, text), text).toEqual({ count: 3, isCounted: true })
})
