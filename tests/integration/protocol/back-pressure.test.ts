// Clients that send requests faster than they read answers, or faster than the disk can follow. They must cost a limited amount
// of memory, and must not disturb other clients.

import { hexText } from '@tskeeper/protocol/basics'
import { expect, test } from 'vitest'
import { RawOp, requestPayload } from '../../support/raw-client.ts'
import { frame, type RawConnection } from '../../support/raw-connection.ts'
import { toBytes } from '../../support/raw-records.ts'
import { until } from '../../support/waiting.ts'
import { ask } from '../ask.ts'
import { HeldDisk } from '../held-disk.ts'
import { nextReply, openSession } from '../raw-session.ts'
import { ServerFixture } from '../server-fixture.ts'

const BIG = new Uint8Array(200_000).fill(0x61)

function getPayload(xid: number, path: string): Uint8Array {
  return requestPayload(xid, RawOp.getData, (writer) => {
    writer.writeString(path)
    writer.writeBoolean(false)
  })
}

function setPayload(xid: number, path: string, data: Uint8Array | string): Uint8Array {
  return requestPayload(xid, RawOp.setData, (writer) => {
    writer.writeString(path)
    writer.writeBuffer(toBytes(data))
    writer.writeInt(-1)
  })
}

/** A connection that reads nothing from its socket until `resume`. */
async function openUnreading(server: ServerFixture): Promise<RawConnection> {
  const connection = await server.open()
  await openSession(connection, { timeoutMs: 40_000 })
  connection.pause()
  return connection
}

test('the server stops reading from a client that does not read, uses little memory, and delivers every reply later', async () => {
  await using server = await ServerFixture.start({ tickTime: 2000 })
  const client = await server.connect()
  await client.create('/big', BIG)
  await client.create('/a')
  const connection = await openUnreading(server)
  const count = 500
  const bytes = Buffer.concat(Array.from({ length: count }, (_, index) => frame(getPayload(index + 1, '/big'))))
  const before = process.memoryUsage().arrayBuffers
  connection.sendBytes(bytes)
  await until(() => connection.socket.writableLength === 0, 'the requests are with the system')
  // Meanwhile the server answers reads and writes of other clients.
  for (let round = 0; round < 20; round++) {
    await client.setData('/a', 'x')
    expect((await client.exists('/a'))?.version).toBe(round + 1)
  }
  // 500 replies of 200 kB are outstanding: 100 MB. The server may have encoded only one or two buffers of them.
  expect(process.memoryUsage().arrayBuffers - before).toBeLessThan(30_000_000)
  connection.resume()
  for (let index = 0; index < count; index++) {
    const reply = await nextReply(connection)
    expect([reply.xid, reply.err]).toEqual([index + 1, 0])
    expect(reply.bodyLength).toBe(4 + BIG.length + 68)
  }
})

test('a client that does not read while its reads wait for a write blocks no other client', async () => {
  const disk = new HeldDisk()
  await using server = await ServerFixture.start({ tickTime: 2000, globalOutstandingLimit: 10 }, { runtime: { disk } })
  const client = await server.connect()
  await client.create('/big', BIG)
  await client.create('/a')
  const connection = await openUnreading(server)
  disk.hold()
  const count = 400
  const payloads = [setPayload(1, '/a', 'x'), ...Array.from({ length: count }, (_, index) => getPayload(index + 2, '/big'))]
  connection.sendBytes(Buffer.concat(payloads.map(frame)))
  await until(() => disk.heldCount > 0, 'the sync of the write')
  disk.release()
  // The outstanding replies to reads are far above the limit of requests in progress, and must not count for it.
  const others = await Promise.all([server.connect(), server.connect()])
  for (let round = 0; round < 10; round++) {
    await Promise.all([client, ...others].flatMap((other) => [other.setData('/a', 'y'), other.exists('/a')]))
  }
  connection.resume()
  for (let index = 0; index <= count; index++) expect(await nextReply(connection)).toMatchObject({ xid: index + 1, err: 0 })
})

test('the pending requests of a client that disconnects no longer count as outstanding', async () => {
  const disk = new HeldDisk()
  await using server = await ServerFixture.start({ tickTime: 2000 }, { runtime: { disk } })
  const client = await server.connect()
  await client.create('/big', BIG)
  for (const isReset of [true, false]) {
    const connection = await openUnreading(server)
    disk.hold()
    const payloads = [setPayload(1, '/big', BIG), ...Array.from({ length: 100 }, (_, index) => getPayload(index + 2, '/big'))]
    connection.sendBytes(Buffer.concat(payloads.map(frame)))
    await until(() => disk.heldCount > 0, 'the sync of the write')
    if (isReset) connection.reset()
    disk.release()
    if (!isReset) {
      await client.setData('/big', BIG)
      connection.reset()
    }
    await until(async () => (await ask(server.port, 'srvr')).includes('Connections: 2\nOutstanding: 0\n'), 'nothing outstanding')
  }
})

test('a write delayed by backpressure gets the time at which it is processed', async () => {
  await using server = await ServerFixture.start({ tickTime: 2000 })
  const client = await server.connect()
  await client.create('/big', BIG)
  await client.create('/a')
  const connection = await openUnreading(server)
  const count = 100
  const gets = Array.from({ length: count }, (_, index) => getPayload(index + 1, '/big'))
  connection.sendBytes(Buffer.concat([...gets, setPayload(count + 1, '/a', 'x')].map(frame)))
  await until(() => connection.socket.writableLength === 0, 'the requests are with the system')
  const firstMs = (await client.setData('/big', BIG)).mtime
  expect((await client.exists('/a'))?.version).toBe(0)
  await client.setData('/big', BIG)
  // The clock advances while the server waits for its client.
  await until(() => Date.now() > firstMs + 20, 'a later time')
  const resumedMs = Date.now()
  connection.resume()
  for (let index = 0; index <= count; index++) expect(await nextReply(connection)).toMatchObject({ xid: index + 1, err: 0 })
  expect((await client.exists('/a'))?.mtime).toBeGreaterThanOrEqual(resumedMs)
})

test('thousands of writes beyond the limit of requests in progress are all answered, in order', async () => {
  await using server = await ServerFixture.start({ globalOutstandingLimit: 3, tickTime: 2000 })
  const clients = await Promise.all([1, 2, 3, 4].map(() => server.connect()))
  await clients[0]?.create('/a')
  const replies = await Promise.all(
    clients.flatMap((client) =>
      Array.from({ length: 500 }, () => [
        client.request(RawOp.setData, (writer) => {
          writer.writeString('/a')
          writer.writeBuffer(null)
          writer.writeInt(-1)
        }),
        client.request(RawOp.exists, (writer) => {
          writer.writeString('/a')
          writer.writeBoolean(false)
        }),
      ]).flat(),
    ),
  )
  // The clients themselves check that replies come in the order of the requests.
  expect(replies.map((reply) => reply.err)).toEqual(replies.map(() => 0))
  expect((await clients[0]?.exists('/a'))?.version).toBe(2000)
  expect(await ask(server.port, 'mntr')).toMatch(/^zk_outstanding_requests\t0$/m)
})

test('a client beyond the limit of requests in progress is not read from until the disk has caught up', async () => {
  const disk = new HeldDisk()
  await using server = await ServerFixture.start({ globalOutstandingLimit: 1, tickTime: 2000 }, { runtime: { disk } })
  const client = await server.connect()
  const reader = await server.connect()
  await client.create('/a')
  disk.hold()
  const writes = [client.setData('/a', '1'), client.setData('/a', '2'), client.setData('/a', '3')]
  await until(() => disk.heldCount > 0, 'the sync of the writes')
  const cons = await ask(server.port, 'cons')
  // Interest 0: the server has paused this connection. It still reads from the other one.
  expect(cons).toMatch(new RegExp(`\\[0\\]\\(.*sid=${hexText(client.sessionId)},`))
  expect(cons).toMatch(new RegExp(`\\[1\\]\\(.*sid=${hexText(reader.sessionId)},`))
  expect((await reader.exists('/a'))?.version).toBe(0)
  disk.release()
  expect((await Promise.all(writes)).map((stat) => stat.version)).toEqual([1, 2, 3])
  expect(await client.getText('/a')).toBe('3')
})

test('a client that does not read its events is disconnected, and its memory use is bounded', async () => {
  await using server = await ServerFixture.start({ tickTime: 2000 })
  const client = await server.connect()
  const path = `/${'p'.repeat(60_000)}`
  await client.create(path)
  const watcher = await openUnreading(server)
  watcher.sendFrame(
    requestPayload(1, RawOp.addWatch, (writer) => {
      writer.writeString(path)
      writer.writeInt(0)
    }),
  )
  await until(async () => (await ask(server.port, 'wchs')).startsWith('1 connections'), 'the watch')
  let sets = 0
  while (server.logger.linesWith('it does not read the events').length === 0) {
    await Promise.all(Array.from({ length: 20 }, () => client.setData(path, null)))
    sets += 20
    // 60 kB each, which is far more than the system's buffers and the server's limit.
    expect(sets).toBeLessThan(2000)
  }
  watcher.resume()
  await watcher.waitForClose()
  expect((await client.exists(path))?.version).toBe(sets)
})
