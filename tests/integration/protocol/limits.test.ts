import { connect } from 'node:net'
import { expect, test } from 'vitest'
import { RawOp, requestPayload } from '../../support/raw-client.ts'
import { frame, type RawConnection } from '../../support/raw-connection.ts'
import { toBytes } from '../../support/raw-records.ts'
import { hasManyLoopbackAddresses } from '../../support/system.ts'
import { until } from '../../support/waiting.ts'
import { ask } from '../ask.ts'
import { HeldDisk } from '../held-disk.ts'
import { outcome } from '../outcomes.ts'
import { framesBeforeClose, nextReplies, nextReply, openSession } from '../raw-session.ts'
import { ServerFixture } from '../server-fixture.ts'

function setPayload(xid: number, path: string, data: Uint8Array | string): Uint8Array {
  return requestPayload(xid, RawOp.setData, (writer) => {
    writer.writeString(path)
    writer.writeBuffer(toBytes(data))
    writer.writeInt(-1)
  })
}

/** True if the server closes the connection without an answer. */
async function isTurnedAway(connection: RawConnection): Promise<boolean> {
  return (await framesBeforeClose(connection)) === 0
}

test('a connection beyond maxClientCnxns is closed, earlier ones are served, and a freed slot can be reused', async () => {
  await using server = await ServerFixture.start({ maxClientCnxns: 3 })
  const clients = [await server.connect(), await server.connect(), await server.connect()]
  expect(await isTurnedAway(await server.open())).toBe(true)
  expect(await isTurnedAway(await server.open())).toBe(true)
  for (const client of clients) expect(await client.getChildren('/')).toEqual(['zookeeper'])
  await clients[0]?.close()
  const late = await server.connect()
  expect(await late.getChildren('/')).toEqual(['zookeeper'])
  await server.stop()
  expect(server.logger.linesWith('Too many connections').length).toBe(2)
  expect(server.logger.text('warn')).toContain('max is 3 (maxClientCnxns) (1 more of this kind in the last 10 s, from 127.0.0.1)')
})

test('the default limit is 60 connections per address', async () => {
  await using server = await ServerFixture.start()
  // With I/O threads, only an answer shows that the server has counted a connection.
  const connections = await Promise.all(Array.from({ length: 60 }, () => server.connect()))
  expect(await isTurnedAway(await server.open())).toBe(true)
  connections.pop()?.destroy()
  await until(async () => {
    const connection = await server.open()
    connection.sendBytes(Buffer.from('ruok'))
    let text = ''
    connection.socket.on('data', (chunk: Buffer) => {
      text += chunk.toString()
    })
    await connection.waitForClose()
    return text === 'imok'
  }, 'the place that was left')
})

test.runIf(hasManyLoopbackAddresses)('maxClientCnxns counts each address by itself', async () => {
  await using server = await ServerFixture.start({ maxClientCnxns: 1 })
  const client = await server.connect()
  expect(await isTurnedAway(await server.open())).toBe(true)
  const other = connect({ port: server.port, host: '127.0.0.1', localAddress: '127.0.0.2' })
  const answer = new Promise<string>((resolve, reject) => {
    other.once('data', (chunk) => resolve(chunk.toString()))
    other.once('error', reject)
    other.once('close', () => reject(new Error('the connection from another address was turned away')))
  })
  other.write('ruok')
  expect(await answer).toBe('imok')
  other.destroy()
  await client.ping()
})

test('a maxClientCnxns of 0 is no limit', async () => {
  await using unlimited = await ServerFixture.start({ maxClientCnxns: 0 })
  const clients = await Promise.all(Array.from({ length: 70 }, () => unlimited.connect()))
  expect(new Set(clients.map((each) => each.sessionId)).size).toBe(70)
})

test('maxCnxns limits the total number of connections', async () => {
  await using server = await ServerFixture.start({ maxClientCnxns: 0, maxCnxns: 2 })
  await server.connect()
  const second = await server.connect()
  expect(await isTurnedAway(await server.open())).toBe(true)
  second.destroy()
  await until(async () => (await ask(server.port, 'ruok').catch(() => '')) === 'imok', 'the place that was left')
})

test('a connection without a session is closed after a timeout, and one with a session stays open', async () => {
  await using server = await ServerFixture.start({ 'nio.sessionlessCnxnTimeout': 100 })
  const client = await server.connect({ timeoutMs: 20_000, pingIntervalMs: 0 })
  const startMs = performance.now()
  const silent = await server.open()
  const halfWord = await server.open()
  halfWord.sendBytes(Buffer.from('stmk'))
  const halfRequest = await server.open()
  halfRequest.sendBytes(Uint8Array.from([0, 0, 0, 45, 0, 0, 0]))
  for (const connection of [silent, halfWord, halfRequest]) expect(await framesBeforeClose(connection)).toBe(0)
  // The sweep uses a coarse clock, so the connection ends after one to two intervals.
  expect(performance.now() - startMs).toBeGreaterThanOrEqual(100)
  expect(client.isClosed).toBe(false)
  expect(await outcome(client.getData('/'))).toBe('OK')
})

test('large requests in progress share a limit, and the request that exceeds it loses its connection', async () => {
  const disk = new HeldDisk()
  const properties = { largeRequestThreshold: 1000, largeRequestMaxBytes: 5000 }
  await using server = await ServerFixture.start(properties, { runtime: { disk } })
  const client = await server.connect()
  await client.create('/a')
  const first = await server.open()
  const second = await server.open()
  await openSession(first)
  await openSession(second)
  disk.hold()
  const large = new Uint8Array(2000)
  first.sendBytes(Buffer.concat([frame(setPayload(1, '/a', large)), frame(setPayload(2, '/a', large))]))
  await until(() => disk.heldCount > 0, 'the sync of the first requests')
  second.sendFrame(setPayload(1, '/a', large))
  expect(await isTurnedAway(second)).toBe(true)
  // The limit does not apply to small requests and reads.
  const small = client.setData('/a', 'x')
  disk.release()
  expect((await nextReplies(first, 2)).map(({ xid, err }) => [xid, err])).toEqual([
    [1, 0],
    [2, 0],
  ])
  expect((await small).version).toBe(3)
  // Finished requests no longer count.
  first.sendFrame(setPayload(3, '/a', new Uint8Array(4900)))
  expect(await nextReply(first)).toMatchObject({ xid: 3, err: 0 })
})

test('small requests do not count toward the limit for large ones', async () => {
  const disk = new HeldDisk()
  const properties = { largeRequestThreshold: 1000, largeRequestMaxBytes: 5000 }
  await using server = await ServerFixture.start(properties, { runtime: { disk } })
  const client = await server.connect()
  await client.create('/a')
  disk.hold()
  const requests = Array.from({ length: 50 }, () => client.setData('/a', new Uint8Array(500)))
  await until(() => disk.heldCount > 0, 'the sync of the small requests')
  requests.push(...Array.from({ length: 50 }, () => client.setData('/a', new Uint8Array(500))))
  requests.push(client.setData('/a', new Uint8Array(4000)))
  await ask(server.port, 'ruok')
  disk.release()
  expect((await Promise.all(requests)).map((stat) => stat.version)).toEqual(requests.map((_, index) => index + 1))
})

test('a server whose memory is nearly used up starts, reads and deletes, and refuses new data', async () => {
  await using server = await ServerFixture.start()
  const before = await server.connect()
  for (const path of ['/a', '/b']) await before.create(path, 'x'.repeat(1000))
  // Less than any process uses.
  await server.restart({ memoryLimit: 1_000_000, '4lw.commands.whitelist': '*' })
  const client = await server.connect()
  expect(await client.getText('/a')).toBe('x'.repeat(1000))
  expect(await outcome(client.create('/c', 'x'.repeat(3000)))).toBe('SYSTEMERROR')
  expect(await outcome(client.delete('/b'))).toBe('OK')
  expect(await outcome(client.create('/d', 'x'.repeat(1000)))).toBe('OK')
  expect(await ask(server.port, 'mntr')).toMatch(/^zk_memory_limit\t1000000\n(.*\n)*zk_memory_refused_writes\t[1-9]/m)
  expect(server.logger.linesWith('The server refuses new data').length).toBe(1)
})
