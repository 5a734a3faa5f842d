import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net'
import { expect, test } from 'vitest'
import { explainListenError } from '../../../src/runtime/node/listen-errors.ts'

const HOST = '127.0.0.1'

/** Builds an error as `node:net` reports it. */
function failure(code: string, address: string, port: number): Error {
  return Object.assign(new Error(`listen ${code}`), { code, address, port })
}

function listen(server: Server, port: number): Promise<Error | null> {
  return new Promise((resolve) => {
    server.once('error', resolve)
    server.listen(port, HOST, () => resolve(null))
  })
}

test('the message explains a port on which another process listens', async () => {
  const other = createServer()
  await listen(other, 0)
  const { port } = other.address() as AddressInfo
  const error = await listen(createServer(), port)
  const wrapped = new Error('the start failed', { cause: error })
  expect(explainListenError(wrapped, [])).toBe(
    `Address already in use: ${HOST}:${port}. Another process listens there; ss -ltnp shows which one`,
  )
  other.close()
})

// Other systems may let a server listen on such a port.
test.runIf(process.platform === 'linux')('the message explains a port that an outgoing connection uses', async () => {
  const accepted: Socket[] = []
  const other = createServer((socket) => accepted.push(socket))
  await listen(other, 0)
  const socket = connect((other.address() as AddressInfo).port, HOST)
  await new Promise((resolve) => socket.once('connect', resolve))
  const port = socket.localPort ?? 0
  const reason = /The port has no listener, but a connection from this machine .* net\.ipv4\.ip_local_reserved_ports/s
  expect(explainListenError(await listen(createServer(), port), [])).toMatch(reason)
  socket.destroy()
  for (const each of accepted) each.destroy()
  other.close()
})

test('the message explains a port that two settings use', () => {
  const configured = [
    { setting: 'clientPort', port: 2181 },
    { setting: 'secureClientPort', port: 2281 },
    { setting: 'admin.serverPort', port: 2181 },
  ]
  expect(explainListenError(failure('EADDRINUSE', '::', 2181), configured)).toBe(
    'Address already in use: [::]:2181. The configuration gives port 2181 to clientPort and admin.serverPort: each needs a port of its own',
  )
})

test('the message explains a non-local address and a privileged port, and other errors get none', () => {
  expect(explainListenError(failure('EADDRNOTAVAIL', '192.0.2.7', 2181), [])).toMatch(
    /^Cannot listen on 192\.0\.2\.7:2181: this machine has no address 192\.0\.2\.7\. It has .*127\.0\.0\.1/,
  )
  expect(explainListenError(failure('EACCES', '0.0.0.0', 81), [])).toContain('ports below 1024')
  expect(explainListenError(failure('EMFILE', '0.0.0.0', 81), [])).toBeNull()
  expect(explainListenError(new Error('something else'), [])).toBeNull()
})
