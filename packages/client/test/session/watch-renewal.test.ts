import { Op } from '@tskeeper/protocol'
import { expect, test } from 'vitest'
import { type ClientOptions, silentLogger, type ZooKeeper } from '../../src/portable.ts'
import { type FakeServer, nodeBody } from '../fake-server.ts'
import { outcomeOf, VirtualWorld } from '../virtual-world.ts'

const WATCH_COUNT = 300
const READ_ZXID = 5n
const LATER_ZXID = 9n

interface Stage {
  readonly client: ZooKeeper
  readonly server: FakeServer
  readonly world: VirtualWorld
  /** Breaks the connection, and returns the zxid of each setWatches batch on the next one. */
  readonly reconnect: () => Promise<bigint[]>
}

/** A client with more one-shot watches than fit in one batch. */
async function stage(options: ClientOptions = {}): Promise<Stage> {
  const world = new VirtualWorld()
  const server = world.server('a:2181')
  const client = world.client('a:2181', { retryWrites: false, ...options })
  await Promise.all([client.connect(), world.run(10)])
  for (let index = 0; index < WATCH_COUNT; index++)
    outcomeOf(client.get(`/${'n'.repeat(500)}${index}`, { watch: () => undefined }))
  await world.settle()
  for (const request of server.last.received) server.last.reply(request, READ_ZXID, nodeBody(''))
  server.answersSetWatches = false
  const reconnect = async (): Promise<bigint[]> => {
    server.last.breakOff()
    while (server.last.isClosed || client.state !== 'connected') await world.run(10)
    return server.last.requests(Op.setWatches).map(({ body }) => body.readLong())
  }
  return { client, server, world, reconnect }
}

test('a connection that breaks between two setWatches batches does not advance the relative zxid', async () => {
  const { server, reconnect } = await stage()
  expect(await reconnect()).toEqual([READ_ZXID, READ_ZXID])
  for (const first of server.last.received.slice(0, 1)) server.last.reply(first, LATER_ZXID)
  expect(await reconnect()).toEqual([READ_ZXID, READ_ZXID])
  expect(server.last.handshake?.lastZxid).toBe(LATER_ZXID)
  for (const portion of server.last.received) server.last.reply(portion, LATER_ZXID)
  expect(await reconnect()).toEqual([LATER_ZXID, LATER_ZXID])
})

test.each([
  ['for now', -127],
  ['for good', -1],
])('replies do not advance the relative zxid while a server has refused a batch %s', async (_, err) => {
  const { client, server, world, reconnect } = await stage({ logger: silentLogger })
  await reconnect()
  for (const portion of server.last.received) server.last.refuse(portion, err, LATER_ZXID)
  outcomeOf(client.get('/other'))
  await world.settle()
  server.last.reply(server.last.request(Op.getData), LATER_ZXID, nodeBody(''))
  expect(await reconnect()).toEqual([READ_ZXID, READ_ZXID])
})

test('setWatches batches fit in a small maxPacketBytes', async () => {
  const { server, reconnect } = await stage({ maxPacketBytes: 16_000 })
  await reconnect()
  const counts = server.last.requests(Op.setWatches).map(({ body }) => body.readInt())
  expect(counts.reduce((sum, count) => sum + count, 0)).toBe(WATCH_COUNT)
})
