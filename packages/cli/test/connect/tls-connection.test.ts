import { X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import type { AddressInfo } from 'node:net'
import { createServer } from 'node:tls'
import { afterEach, expect, onTestFinished, test, vi } from 'vitest'
import { connectTls, tlsRefusalAdvice } from '../../src/connect/tls-connection.ts'

const golden = (name: string): string =>
  readFileSync(new URL(`../../../../tests/support/golden/tls/${name}`, import.meta.url), 'utf8')
const certificate = golden('client.pem')
const { validFrom, validTo } = new X509Certificate(certificate)
const from = new Date(validFrom)
const to = new Date(validTo)

afterEach(() => vi.useRealTimers())

test.each([
  [to.getTime() + 1000, `expired at ${to.toISOString()}`],
  [from.getTime() - 1000, `is not valid before ${from.toISOString()}`],
  [from.getTime() + 1000, 'It may not trust your certificate'],
])('a refused certificate gets its own cause, and only a missing one the advice to name one (%#)', (nowMs, cause) => {
  vi.setSystemTime(nowMs)
  expect(tlsRefusalAdvice({ certificate })).toContain(cause)
  expect(tlsRefusalAdvice({ certificate })).not.toContain('--cert')
  expect(tlsRefusalAdvice({})).toContain('--cert')
})

test('a command sends only server names that Java accepts, and checks the certificate against the host', async () => {
  const dns = process.getBuiltinModule('node:dns/promises')
  const lookup = vi.spyOn(dns, 'lookup').mockResolvedValue([{ address: '127.0.0.1', family: 4 }] as never)
  const names: string[] = []
  const server = createServer({
    cert: golden('server.pem'),
    key: golden('server.pem'),
    SNICallback: (name, done) => done(null, void names.push(name)),
  })
  onTestFinished(() => {
    lookup.mockRestore()
    server.close()
  })
  server.on('secureConnection', (socket) => socket.on('error', () => {}).resume())
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const { port } = server.address() as AddressInfo
  for (const tls of [{ ca: golden('authority.pem') }, { verifyCertificate: () => true }]) {
    const socket = await connectTls({ host: 'localhost.', port }, tls)
    socket.destroy()
    await expect(connectTls({ host: 'shop_zk', port }, tls)).rejects.toThrow('its certificate is not for shop_zk')
  }
  expect(names).toEqual(['localhost', 'localhost'])
})
