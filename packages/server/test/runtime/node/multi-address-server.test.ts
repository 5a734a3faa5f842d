import { connect, createServer, type Socket } from 'node:net'
import { networkInterfaces } from 'node:os'
import { afterEach, expect, test } from 'vitest'
import { MultiAddressServer } from '../../../src/runtime/node/multi-address-server.ts'

const IPV4 = '127.0.0.1'
/** Whether the machine has the IPv6 loopback address, which serves as a second local address. */
const hasIpv6 = Object.values(networkInterfaces()).some((found) => found?.some(({ address }) => address === '::1'))
const SECOND = hasIpv6 ? '::1' : '127.0.0.2'
/** Reserved for documentation, so no machine has this address. */
const FOREIGN = '192.0.2.1'

let groups: MultiAddressServer[] = []
let sockets: Socket[] = []

afterEach(async () => {
  for (const socket of sockets) socket.destroy()
  await Promise.all(groups.map((group) => new Promise<void>((resolve) => group.close(resolve))))
  groups = []
  sockets = []
})

/** Listens on a name that has these addresses. */
function listen(addresses: readonly string[], port = 0, isIpv4Only = false): Promise<MultiAddressServer> {
  const found = addresses.map((address) => ({ address, family: address.includes(':') ? 6 : 4 }))
  const group = new MultiAddressServer(
    () => createServer((socket) => socket.end('hello')),
    () => Promise.resolve(found),
  )
  groups.push(group)
  return new Promise((resolve, reject) =>
    group.listen({ host: 'name.test', port, backlog: -1, isIpv4Only }, (error) =>
      error === null ? resolve(group) : reject(error),
    ),
  )
}

function textFrom(host: string, port: number): Promise<string> {
  return new Promise((resolve, reject) => {
    const socket = connect({ host, port })
    sockets.push(socket)
    socket.once('data', (text) => resolve(text.toString()))
    socket.once('error', reject)
  })
}

test('a server listens on the same port of all addresses of its name', async () => {
  const { port } = await listen([SECOND, IPV4])
  expect(await textFrom(IPV4, port)).toBe('hello')
  expect(await textFrom(SECOND, port)).toBe('hello')
})

test.runIf(hasIpv6)('isIpv4Only leaves out the IPv6 addresses of a name, unless it has no other', async () => {
  const groupsOfNames = [await listen([SECOND, IPV4], 0, true), await listen([SECOND], 0, true)]
  expect(groupsOfNames.map(({ servers }) => servers.map((server) => server.address()))).toMatchObject([
    [{ address: IPV4 }],
    [{ address: SECOND }],
  ])
})

test('an address that is not local is skipped, unless it is the only one', async () => {
  const { port } = await listen([FOREIGN, IPV4])
  expect(await textFrom(IPV4, port)).toBe('hello')
  await expect(listen([FOREIGN])).rejects.toMatchObject({ code: 'EADDRNOTAVAIL', address: FOREIGN })
})

test('listening fails if the port is in use on one of the addresses', async () => {
  const { port } = await listen([SECOND])
  await expect(listen([IPV4, SECOND], port)).rejects.toMatchObject({ code: 'EADDRINUSE', address: SECOND })
  await expect(textFrom(IPV4, port)).rejects.toMatchObject({ code: 'ECONNREFUSED' })
})

test('after closing, no address accepts connections', async () => {
  const group = await listen([IPV4, SECOND])
  const { port } = group
  await new Promise<void>((resolve) => group.close(resolve))
  await expect(textFrom(IPV4, port)).rejects.toMatchObject({ code: 'ECONNREFUSED' })
  await expect(textFrom(SECOND, port)).rejects.toMatchObject({ code: 'ECONNREFUSED' })
})
