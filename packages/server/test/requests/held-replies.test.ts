import { expect, test } from 'vitest'
import { createRequest, existsRequest, setDataRequest, type VirtualClient, VirtualServer } from './virtual-server.ts'

/** A server with `count` writes that wait for a stalled disk, and a connected client. */
async function serverWithWrites(count: number): Promise<{ server: VirtualServer; client: VirtualClient }> {
  const server = await VirtualServer.start({})
  const writer = server.connect()
  const client = server.connect()
  writer.send(createRequest(0, '/n'))
  server.settle()
  server.isDiskHeld = true
  for (let xid = 1; xid <= count; xid++) writer.send(setDataRequest(xid, '/n'))
  return { server, client }
}

const xidsOf = (client: VirtualClient): number[] => client.takeReplies().map(({ xid }) => xid)

test('a read is answered at once even if a write follows it', async () => {
  const { server, client } = await serverWithWrites(10)
  client.send(existsRequest(1, '/n'), setDataRequest(2, '/n'))
  expect(xidsOf(client)).toEqual([1])
  await server.stop()
})

test('on a busy server, the reply to a read is sent with that of the following write, or after four milliseconds', async () => {
  const { server, client } = await serverWithWrites(100)
  client.send(existsRequest(1, '/n'), setDataRequest(2, '/n'))
  expect(xidsOf(client)).toEqual([])
  server.advance(4)
  expect(xidsOf(client)).toEqual([1])

  client.send(existsRequest(3, '/n'), setDataRequest(4, '/n'))
  expect(xidsOf(client)).toEqual([])
  server.isDiskHeld = false
  server.settle()
  expect(xidsOf(client)).toEqual([2, 3, 4])
  await server.stop()
})
