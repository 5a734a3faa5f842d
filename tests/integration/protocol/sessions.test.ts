import { expect, test } from 'vitest'
import { type RawClient, RawCreateMode, RawOp, SessionRefusedError } from '../../support/raw-client.ts'
import { SteppedTime } from '../../support/stepped-time.ts'
import { until } from '../../support/waiting.ts'
import { HeldDisk } from '../held-disk.ts'
import { eventTexts, outcome } from '../outcomes.ts'
import { ServerFixture } from '../server-fixture.ts'

const TICK_MS = 100
const DELETED = 2
/** For servers with `SteppedTime`. I/O threads would report the activity of sessions by the real clock. */
const STEPPED = { tickTime: TICK_MS, ioThreads: 0 }

/** A client without pings, so that only the test's own requests keep its session. */
function silent(server: ServerFixture, timeoutMs: number): Promise<RawClient> {
  return server.connect({ timeoutMs, pingIntervalMs: 0 })
}

test('a silent session expires within one tick after its timeout, and its ephemeral nodes are deleted', async () => {
  const time = new SteppedTime()
  await using server = await ServerFixture.start(STEPPED, { runtime: time })
  const watcher = await server.connect()
  for (const timeoutMs of [200, 250, 333]) {
    const client = await silent(server, timeoutMs)
    expect(client.timeoutMs).toBe(timeoutMs)
    const path = `/e-${timeoutMs}`
    await client.create(path, null, RawCreateMode.ephemeral)
    await time.pass(timeoutMs - 1)
    expect(await watcher.exists(path, true)).not.toBeNull()
    await time.pass(1 + TICK_MS)
    expect((await watcher.nextEvent()).type).toBe(DELETED)
    // The client gets no message; its connection ends.
    await client.connection.waitForClose()
    expect(client.events).toEqual([])
  }
})

test('a session with a short timeout expires on time among older ones with long timeouts', async () => {
  const time = new SteppedTime()
  await using server = await ServerFixture.start({ ...STEPPED, maxSessionTimeout: 60_000 }, { runtime: time })
  const long = await silent(server, 60_000)
  const short = await silent(server, 200)
  await time.pass(199)
  expect((await short.ping()).err).toBe(0)
  await time.pass(200 + TICK_MS)
  await short.connection.waitForClose()
  expect(long.isClosed).toBe(false)
})

test('a session that sends pings or any requests outlives its timeout many times', async () => {
  const time = new SteppedTime()
  await using server = await ServerFixture.start(STEPPED, { runtime: time })
  const clients = [await silent(server, 300), await silent(server, 300), await silent(server, 300)] as const
  const [pinging, asking, writing] = clients
  await writing.create('/a')
  for (let round = 0; round < 10; round++) {
    await time.pass(299)
    await Promise.all([pinging.ping(), asking.exists('/'), writing.setData('/a', 'x')])
  }
  expect(clients.map((client) => client.isClosed)).toEqual([false, false, false])
  await time.pass(300 + TICK_MS)
  await Promise.all(clients.map((client) => client.connection.waitForClose()))
})

test('a session whose connection is cut lives on until its timeout, and so do its ephemeral nodes', async () => {
  const time = new SteppedTime()
  await using server = await ServerFixture.start(STEPPED, { runtime: time })
  const watcher = await server.connect()
  const client = await silent(server, 400)
  await client.create('/e', null, RawCreateMode.ephemeral)
  client.connection.reset()
  await time.pass(399)
  expect(await watcher.exists('/e', true)).not.toBeNull()
  await time.pass(1 + TICK_MS)
  expect((await watcher.nextEvent()).path).toBe('/e')
  await expect(server.connect({ sessionId: client.sessionId, password: client.password })).rejects.toThrow(SessionRefusedError)
})

test('resuming a session restarts its timer, with the timeout of the new connection', async () => {
  const time = new SteppedTime()
  await using server = await ServerFixture.start(STEPPED, { runtime: time })
  const watcher = await server.connect()
  const client = await silent(server, 2000)
  await client.create('/e', null, RawCreateMode.ephemeral)
  const { sessionId, password } = client
  client.destroy()
  await time.pass(1000)
  const resumed = await server.connect({ sessionId, password, timeoutMs: 300, pingIntervalMs: 0 })
  expect(resumed.timeoutMs).toBe(300)
  await time.pass(299)
  expect(await watcher.exists('/e', true)).not.toBeNull()
  await time.pass(1 + TICK_MS)
  expect((await watcher.nextEvent()).path).toBe('/e')
})

test('a session that is closing or expiring cannot be resumed', async () => {
  const disk = new HeldDisk()
  const time = new SteppedTime()
  await using server = await ServerFixture.start(STEPPED, { runtime: { clock: time.clock, timers: time.timers, disk } })
  const closing = await server.connect()
  const expiring = await silent(server, 200)
  disk.hold()
  const closed = closing.request(RawOp.closeSession)
  await until(() => disk.heldCount > 0, 'the sync of the end of the session')
  // The clients learn the end of their sessions when it is on the disk. Before that a crash could undo it.
  const refused = [
    expect(server.connect({ sessionId: closing.sessionId, password: closing.password })).rejects.toThrow(SessionRefusedError),
  ]
  await time.pass(200 + TICK_MS)
  expect(server.logger.linesWith('Expiring session')).toHaveLength(1)
  refused.push(
    expect(server.connect({ sessionId: expiring.sessionId, password: expiring.password })).rejects.toThrow(SessionRefusedError),
  )
  disk.release()
  await Promise.all(refused)
  expect((await closed).err).toBe(0)
  await expiring.connection.waitForClose()
})

test('requests of a session that has begun to expire get no reply and have no effect', async () => {
  const disk = new HeldDisk()
  const time = new SteppedTime()
  await using server = await ServerFixture.start(STEPPED, { runtime: { clock: time.clock, timers: time.timers, disk } })
  const watcher = await server.connect()
  const client = await silent(server, 200)
  disk.hold()
  await time.pass(200 + TICK_MS)
  expect(server.logger.linesWith('Expiring session')).toHaveLength(1)
  const late = [client.create('/late'), client.getData('/'), client.ping()].map((request) => request.catch(() => 'dropped'))
  expect(await watcher.exists('/')).not.toBeNull()
  disk.release()
  expect(await Promise.all(late)).toEqual(['dropped', 'dropped', 'dropped'])
  expect(await watcher.exists('/late')).toBeNull()
})

test('after a restart, clients can resume their sessions with their ephemeral nodes, and other sessions expire', async () => {
  const time = new SteppedTime()
  await using server = await ServerFixture.start(STEPPED, { runtime: time })
  const taken = await silent(server, 800)
  const left = await silent(server, 800)
  const closed = await server.connect()
  await taken.create('/taken', null, RawCreateMode.ephemeral)
  await left.create('/left', null, RawCreateMode.ephemeral)
  await left.create('/stays')
  await closed.close()
  await time.pass(700)
  await server.restart()
  // After the start each session has its full time-out again.
  await time.pass(799)
  const resumed = await server.connect({ sessionId: taken.sessionId, password: taken.password })
  expect((await resumed.exists('/taken'))?.ephemeralOwner).toBe(taken.sessionId)
  expect((await resumed.exists('/left', true))?.ephemeralOwner).toBe(left.sessionId)
  await expect(server.connect({ sessionId: closed.sessionId, password: closed.password })).rejects.toThrow(SessionRefusedError)
  await time.pass(1 + TICK_MS)
  expect(eventTexts([await resumed.nextEvent()])).toEqual(['deleted /left'])
  expect(await resumed.getEphemerals()).toEqual(['/taken'])
  expect(await resumed.exists('/stays')).not.toBeNull()
  const fresh = await server.connect()
  expect([taken.sessionId, left.sessionId, closed.sessionId]).not.toContain(fresh.sessionId)
})

test('a restart gives a session the timeout with which it was made, not the one with which it was resumed', async () => {
  const time = new SteppedTime()
  await using server = await ServerFixture.start(STEPPED, { runtime: time })
  const client = await silent(server, 300)
  const { sessionId, password } = client
  const resumed = await server.connect({ sessionId, password, timeoutMs: 2000 })
  await resumed.create('/e', null, RawCreateMode.ephemeral)
  await server.restart()
  const watcher = await server.connect()
  await watcher.exists('/e', true)
  await time.pass(300 + TICK_MS)
  await watcher.nextEvent()
})

test('another client can delete an ephemeral node without affecting its session', async () => {
  await using server = await ServerFixture.start()
  const client = await server.connect()
  const other = await server.connect()
  await client.create('/e', null, RawCreateMode.ephemeral)
  await other.delete('/e')
  await other.create('/e', null, RawCreateMode.ephemeral)
  expect(await client.getEphemerals()).toEqual([])
  await client.close()
  expect((await other.exists('/e'))?.ephemeralOwner).toBe(other.sessionId)
})

test('a session that creates and deletes until its end leaves nothing of its own behind', async () => {
  await using server = await ServerFixture.start()
  const client = await server.connect()
  const other = await server.connect()
  // All these writes are on their way to the disk when the client asks for the end of the session.
  const requests = Array.from({ length: 50 }, (_, index) => [
    client.create(`/e${index}`, null, RawCreateMode.ephemeral),
    index % 3 === 0 ? client.delete(`/e${index}`) : client.create(`/p${index}`),
  ])
  const closed = client.close()
  await Promise.all(requests.flat())
  await closed
  const names = await other.getChildren('/')
  expect(names.filter((name) => name.startsWith('e'))).toEqual([])
  expect(names.filter((name) => name.startsWith('p'))).toHaveLength(33)
})

test('the beginning and the end of a session are transactions with zxids of their own', async () => {
  await using server = await ServerFixture.start()
  const first = await server.connect()
  const { stat } = await first.create2('/a')
  const second = await server.connect()
  await second.create('/e', null, RawCreateMode.ephemeral)
  const end = await second.request(RawOp.closeSession)
  expect(end.zxid).toBe(stat.czxid + 3)
  expect((await first.create2('/b')).stat.czxid).toBe(stat.czxid + 4)
})

test('many sessions, opened and closed in sequence and concurrently, leave nothing behind', async () => {
  await using server = await ServerFixture.start({ maxClientCnxns: 0 })
  const witness = await server.connect()
  for (let round = 0; round < 5; round++) {
    const clients = await Promise.all(Array.from({ length: 40 }, () => server.connect()))
    expect(new Set(clients.map((client) => client.sessionId)).size).toBe(40)
    await Promise.all(clients.map((client, index) => client.create(`/e${index}`, null, RawCreateMode.ephemeral)))
    expect(await witness.getChildren('/')).toHaveLength(41)
    await Promise.all(clients.map((client) => client.close()))
    expect(await witness.getChildren('/')).toEqual(['zookeeper'])
  }
  expect(await outcome(witness.getData('/'))).toBe('OK')
})
