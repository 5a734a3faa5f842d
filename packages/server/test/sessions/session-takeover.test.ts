// A session is resumed on a new connection while writes from its old connection are in progress. The client's requests must stay
// in order across both connections.

import { ErrorCode, Op } from '@tskeeper/protocol/server'
import { expect, test } from 'vitest'
import {
  bareRequest,
  createRequest,
  existsRequest,
  syncRequest,
  type VirtualClient,
  VirtualServer,
} from '../requests/virtual-server.ts'

const TIMEOUT_MS = 10_000

interface Setting {
  readonly server: VirtualServer
  readonly old: VirtualClient
  readonly sessionId: bigint
}

/** A server and a client with a session. */
async function startWithSession(): Promise<Setting> {
  const server = await VirtualServer.start({})
  const old = server.open()
  old.connect(TIMEOUT_MS)
  server.settle()
  return { server, old, sessionId: old.takeSessionId() ?? 0n }
}

/** Like `startWithSession`, with a create of `/a` (xid 7) that waits for the disk. */
async function startWithHeldWrite(): Promise<Setting> {
  const setting = await startWithSession()
  setting.server.isDiskHeld = true
  setting.old.send(createRequest(7, '/a'))
  setting.server.settle()
  return setting
}

/** Resumes the session on a new connection, and sends these requests with the connect request. */
function takeUp({ server, sessionId }: Setting, ...requests: readonly Uint8Array[]): VirtualClient {
  const client = server.open()
  client.connect(TIMEOUT_MS, sessionId, ...requests)
  return client
}

/** From now on, each disk sync completes only when the test calls its callback in the returned array. */
function holdSyncs({ disk }: VirtualServer): (() => void)[] {
  const syncs: (() => void)[] = []
  disk.scheduleSync = (done) => syncs.push(done)
  return syncs
}

function errors(client: VirtualClient): readonly (readonly [number, number])[] {
  return client.takeReplies().map(({ xid, err }) => [xid, err] as const)
}

test('a read on a new connection waits for a write of the old one that is being synced', async () => {
  const setting = await startWithHeldWrite()
  const { server, sessionId } = setting
  const client = takeUp(setting, existsRequest(1, '/a'))
  server.settle()
  expect(client.takeSessionId()).toBeNull()
  server.isDiskHeld = false
  server.settle()
  expect(client.takeSessionId()).toBe(sessionId)
  expect(errors(client)).toEqual([[1, ErrorCode.OK]])
  await server.stop()
})

test('a read on a new connection waits for a write of the old one that is queued behind a disk sync', async () => {
  const setting = await startWithSession()
  const { server, old, sessionId } = setting
  const syncs = holdSyncs(server)
  old.send(createRequest(7, '/a'))
  server.settle()
  old.send(createRequest(8, '/b'))
  server.settle()
  const client = takeUp(setting, existsRequest(1, '/b'))
  syncs.shift()?.()
  server.settle()
  expect(client.takeSessionId()).toBeNull()
  syncs.shift()?.()
  expect(client.takeSessionId()).toBe(sessionId)
  expect(errors(client)).toEqual([[1, ErrorCode.OK]])
  server.disk.scheduleSync = null
  await server.stop()
})

test('a read on a new connection waits for a write from the same turn, even if the old connection has closed', async () => {
  const setting = await startWithSession()
  const { server, old, sessionId } = setting
  old.send(createRequest(7, '/a'))
  old.cut()
  const client = takeUp(setting, existsRequest(1, '/a'))
  server.settle()
  expect(client.takeSessionId()).toBe(sessionId)
  expect(errors(client)).toEqual([[1, ErrorCode.OK]])
  await server.stop()
})

test('a sync request on a new connection follows the writes of the old one', async () => {
  const setting = await startWithHeldWrite()
  const { server, sessionId } = setting
  const client = takeUp(setting, syncRequest(1, '/'), existsRequest(2, '/a'))
  server.settle()
  expect(client.takeSessionId()).toBeNull()
  server.isDiskHeld = false
  server.settle()
  expect(client.takeSessionId()).toBe(sessionId)
  expect(errors(client)).toEqual([
    [1, ErrorCode.OK],
    [2, ErrorCode.OK],
  ])
  await server.stop()
})

test('a new connection does not wait for writes that come after it', async () => {
  const setting = await startWithSession()
  const { server, old, sessionId } = setting
  const other = server.connect()
  const syncs = holdSyncs(server)
  old.send(createRequest(7, '/a'))
  server.settle()
  const client = takeUp(setting, existsRequest(1, '/a'))
  other.send(createRequest(1, '/b'))
  server.settle()
  syncs.shift()?.()
  expect(client.takeSessionId()).toBe(sessionId)
  expect(errors(client)).toEqual([[1, ErrorCode.OK]])
  expect(other.takeReplies()).toEqual([])
  syncs.shift()?.()
  expect(other.takeReplies()).toHaveLength(1)
  server.disk.scheduleSync = null
  await server.stop()
})

test('a new connection is answered at once if no write is in progress', async () => {
  const setting = await startWithSession()
  const { server, sessionId } = setting
  const client = takeUp(setting, existsRequest(1, '/a'))
  expect(client.takeSessionId()).toBe(sessionId)
  expect(errors(client)).toEqual([[1, ErrorCode.NO_NODE]])
  await server.stop()
})

test('the reply to a write of the old connection never goes to the new one, even if their xids are equal', async () => {
  const setting = await startWithSession()
  const { server, old, sessionId } = setting
  server.isDiskHeld = true
  old.send(createRequest(1, '/a'))
  server.settle()
  const client = takeUp(setting, createRequest(1, '/a'), existsRequest(2, '/a'))
  server.isDiskHeld = false
  server.settle()
  expect(client.takeSessionId()).toBe(sessionId)
  expect(errors(client)).toEqual([
    [1, ErrorCode.NODE_EXISTS],
    [2, ErrorCode.OK],
  ])
  await server.stop()
})

test('a waiting connection can be closed, or lose its session to a newer one', async () => {
  const setting = await startWithHeldWrite()
  const { server, sessionId } = setting
  const gone = takeUp(setting, existsRequest(1, '/a'))
  gone.cut()
  const replaced = takeUp(setting, existsRequest(1, '/a'))
  const last = takeUp(setting, existsRequest(1, '/a'))
  expect(replaced.isClosed).toBe(true)
  server.isDiskHeld = false
  server.settle()
  expect(gone.takeBytes()).toHaveLength(0)
  expect(replaced.takeBytes()).toHaveLength(0)
  expect(last.takeSessionId()).toBe(sessionId)
  expect(errors(last)).toEqual([[1, ErrorCode.OK]])
  expect(server.metric('num_alive_connections')).toBe(2)
  await server.stop()
})

test('a client that has closed its sending side while it waits gets its answers before the connection ends', async () => {
  const setting = await startWithHeldWrite()
  const { server, sessionId } = setting
  const client = takeUp(setting, existsRequest(1, '/a'))
  client.handler.onEnd()
  expect(client.isClosed).toBe(false)
  server.isDiskHeld = false
  server.settle()
  expect(client.takeSessionId()).toBe(sessionId)
  expect(errors(client)).toEqual([[1, ErrorCode.OK]])
  expect(client.isClosed).toBe(true)
  await server.stop()
})

test('a connection that waits for ten session timeouts is closed, and its session expires', async () => {
  const setting = await startWithSession()
  const { server, old } = setting
  server.isDiskHeld = true
  old.send(createRequest(7, '/a'))
  server.settle()
  const client = takeUp(setting, existsRequest(1, '/a'))
  server.advance(TIMEOUT_MS * 10)
  server.isDiskHeld = false
  server.settle()
  expect(client.isClosed).toBe(true)
  expect(client.takeBytes()).toHaveLength(0)
  const late = takeUp(setting)
  expect(late.takeSessionId()).toBe(0n)
  await server.stop()
})

test('resuming a session that is being closed is refused only after the close is on disk', async () => {
  const setting = await startWithSession()
  const { server, old } = setting
  server.isDiskHeld = true
  old.send(bareRequest(7, Op.closeSession))
  server.settle()
  const client = takeUp(setting, existsRequest(1, '/a'))
  server.settle()
  expect(client.takeSessionId()).toBeNull()
  server.isDiskHeld = false
  server.settle()
  expect(client.takeSessionId()).toBe(0n)
  expect(errors(old)).toEqual([[7, ErrorCode.OK]])
  await server.stop()
})

test('a waiting connection is closed when the server stops', async () => {
  const setting = await startWithSession()
  const { server, old } = setting
  server.isDiskHeld = true
  old.send(createRequest(7, '/a'))
  server.settle()
  const client = takeUp(setting, existsRequest(1, '/a'))
  await server.stop()
  expect(client.isClosed).toBe(true)
})
