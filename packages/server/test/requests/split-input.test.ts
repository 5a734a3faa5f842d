// A connection with buffered input closes after its last answer: neither earlier nor later.

import { Op } from '@tskeeper/protocol/server'
import { expect, onTestFinished, test } from 'vitest'
import { createRequest, readRequest, VirtualServer } from './virtual-server.ts'

const EPHEMERAL = 1

async function start(): Promise<VirtualServer> {
  const server = await VirtualServer.start({})
  onTestFinished(() => server.stop())
  return server
}

test.each(['dump', 'wchc', 'wchp'])('%s gets all slices of its answer, wherever the line is cut', async (word) => {
  const server = await start()
  const owner = server.connect()
  for (let index = 0; index < 100; index++) {
    const path = `/${index}`.padEnd(1000, 'x')
    owner.send(createRequest(2 * index + 1, path, null, EPHEMERAL), readRequest(2 * index + 2, Op.exists, path, true))
    server.settle()
  }
  const whole = server.ask(word)
  expect(whole.length).toBeGreaterThan(100_000)

  const line = new TextEncoder().encode(`${word}\r\n`)
  for (let cut = 1; cut < line.length; cut++) {
    const client = server.open()
    client.deliver(line.subarray(0, cut))
    client.deliver(line.subarray(cut))
    server.settle()
    expect([cut, client.takeText().length, client.isClosed]).toEqual([cut, whole.length, true])
  }
})

test.each([10, 300_000])('a client that leaves within a frame gets its held reply of %i bytes, and is closed', async (size) => {
  const server = await start()
  server.connect().send(createRequest(1, '/a', new Uint8Array(size)))
  server.settle()

  const client = server.open()
  client.connect(10_000, 0n, readRequest(1, Op.getData, '/a'))
  const rest = Uint8Array.of(0, 0, 0, 8, 0, 0)
  client.handler.onData(rest, new DataView(rest.buffer), rest.length)
  client.handler.onEnd()
  server.settle()

  expect(client.takeSessionId()).toBeGreaterThan(0n)
  expect([client.takeReplies().map(({ xid }) => xid), client.isClosed]).toEqual([[1], true])
})
