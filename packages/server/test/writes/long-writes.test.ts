// Long transactions and large numbers of watchers at realistic sizes, on a server whose event loop the test drives.

import { Database } from '@tskeeper/core'
import {
  ByteReader,
  ByteWriter,
  CreateMode,
  ErrorCode,
  type MultiPart,
  OPEN_ACL,
  Op,
  readMultiResponse,
  writeMultiRequest,
} from '@tskeeper/protocol/server'
import { afterEach, expect, test, vi } from 'vitest'
import { WriteQueue } from '../../src/writes/write-queue.ts'
import {
  bareRequest,
  createRequest,
  existsRequest,
  liftWriteBudget,
  setDataRequest,
  syncRequest,
  type VirtualClient,
  VirtualServer,
} from '../requests/virtual-server.ts'

const COUNT = 12_000
const EVENT = -1

let server: VirtualServer

afterEach(async () => {
  vi.restoreAllMocks()
  await server.stop()
})

function request(xid: number, op: number, write: (out: ByteWriter) => void): Uint8Array {
  const out = new ByteWriter()
  out.writeBytes(bareRequest(xid, op))
  write(out)
  return out.toBytes()
}

const multi = (xid: number, ops: readonly MultiPart[]): Uint8Array => request(xid, Op.multi, (out) => writeMultiRequest(out, ops))
const creates = (count: number, flags: CreateMode = CreateMode.persistent): MultiPart[] =>
  Array.from({ length: count }, (_, index) => ({
    op: index === 7 ? Op.create2 : Op.create,
    request: { path: `/m/${index}`, data: null, acl: OPEN_ACL, flags },
  }))
const watch = (xid: number, path: string): Uint8Array =>
  request(xid, Op.exists, (out) => {
    out.writeString(path)
    out.writeBoolean(true)
  })
const xidsOf = (client: VirtualClient): number[] => client.takeReplies().map(({ xid }) => xid)

async function start(settings: Record<string, string | number> = {}): Promise<VirtualClient> {
  server = await VirtualServer.start({ maxClientCnxns: 0, ...settings })
  const client = server.connect()
  client.send(createRequest(1, '/m'), createRequest(2, '/other'))
  server.settle()
  client.takeBytes()
  return client
}

/** Runs turns until a long transaction has changed this path but is not finished. Returns its zxid. */
function untilHalfApplied(path: string, isThere: boolean): number {
  const applying = vi.spyOn(Database.prototype, 'applyInSteps')
  for (let turn = 0; turn < 1000; turn++) {
    server.turn()
    const database = applying.mock.contexts[0] as Database | undefined
    if (database?.unfinished && (database.find(path) !== 0) === isThere) return database.appliedZxid
  }
  throw new Error(`${path} never changed in a transaction that goes in slices`)
}

function resultsOf(client: VirtualClient): ReturnType<typeof readMultiResponse> {
  const input = new ByteReader(client.takeBytes())
  input.position = 20
  return readMultiResponse(input)
}

test('during a long multi, reads of other nodes are answered; reads of its nodes, syncs, writes and new sessions wait', async () => {
  const writer = await start()
  const [free, first, last, syncing, writing] = Array.from({ length: 5 }, () => server.connect()) as [
    VirtualClient,
    VirtualClient,
    VirtualClient,
    VirtualClient,
    VirtualClient,
  ]
  writer.send(multi(1, creates(COUNT)))
  const zxid = untilHalfApplied('/m/0', true)
  const newcomer = server.open()
  newcomer.connect(10_000)
  free.send(existsRequest(1, '/other'), bareRequest(-2, Op.ping))
  first.send(existsRequest(1, '/m/0'), existsRequest(2, '/other'))
  last.send(existsRequest(1, `/m/${COUNT - 1}`))
  syncing.send(syncRequest(1, '/other'))
  writing.send(setDataRequest(1, `/m/${COUNT - 1}`))
  expect(free.takeReplies()).toEqual([1, -2].map((xid) => ({ xid, zxid: zxid - 1, err: 0 })))
  expect([first, last, syncing, writing, newcomer].map((client) => client.takeBytes().length)).toEqual([0, 0, 0, 0, 0])
  server.settle()
  expect(first.takeReplies()).toEqual([1, 2].map((xid) => ({ xid, zxid, err: 0 })))
  for (const client of [last, syncing]) expect(client.takeReplies()).toEqual([{ xid: 1, zxid, err: 0 }])
  expect(writing.takeReplies()).toEqual([{ xid: 1, zxid: zxid + 1, err: 0 }])
  expect(newcomer.takeSessionId()).toBeGreaterThan(0n)
  const results = resultsOf(writer)
  expect([results.length, results[6], results[7]?.op]).toEqual([COUNT, { op: Op.create, response: { path: '/m/6' } }, Op.create2])
})

test('a long multi whose last part fails leaves nothing behind', async () => {
  const writer = await start()
  writer.send(multi(1, [...creates(COUNT), { op: Op.check, request: { path: '/m', version: 7 } }]))
  server.settle()
  const codes = resultsOf(writer).map((result) => (result.op === Op.error ? result.response.err : null))
  expect(codes).toEqual([...Array<number>(COUNT).fill(ErrorCode.OK), ErrorCode.BAD_VERSION])
  writer.send(createRequest(2, '/m/0'))
  server.settle()
  expect([writer.takeReplies()[0]?.err, server.metric('digest_mismatches_count')]).toEqual([ErrorCode.OK, 0])
})

test('a malformed long multi fails without affecting the next write', async () => {
  const writer = await start()
  const ops = creates(COUNT)
  writer.send(multi(1, [...ops, { op: Op.getData, request: { path: '/m', watch: false } }]), createRequest(2, '/m/0'))
  server.settle()
  expect(writer.takeReplies().map(({ err }) => err)).toEqual([ErrorCode.MARSHALLING_ERROR, ErrorCode.OK])
})

test('a stopping server answers the queued writes', async () => {
  const writer = await start()
  const other = server.connect()
  writer.send(multi(1, creates(COUNT)))
  other.send(setDataRequest(5, '/m/1'))
  await server.stop()
  expect([xidsOf(writer), other.takeReplies()]).toMatchObject([[1], [{ xid: 5, err: ErrorCode.OK }]])
})

test('a session that gains many ephemeral nodes while its close request is queued is still closed in steps', async () => {
  const owner = await start()
  const applying = vi.spyOn(Database.prototype, 'applyInSteps')
  owner.send(multi(1, creates(COUNT, CreateMode.ephemeral)), bareRequest(2, Op.closeSession))
  server.settle()
  expect([xidsOf(owner), applying.mock.calls.length]).toEqual([[1, 2], 2])
})

test('the server prepares only as many writes as it can apply in one turn, across all connections', async () => {
  liftWriteBudget()
  await start()
  const clients = Array.from({ length: 20 }, () => server.connect())
  const sets = Array<MultiPart>(1000).fill({ op: Op.setData, request: { path: '/m', data: null, version: -1 } })
  const waits = vi.spyOn(WriteQueue.prototype, 'add')
  server.isDiskHeld = true
  for (const client of clients) client.send(multi(1, sets))
  server.settle()
  expect([waits.mock.calls.length, server.metric('outstanding_requests')]).toEqual([15, 20])
  server.isDiskHeld = false
  server.settle()
  const zxids = clients.map((client) => client.takeReplies()[0]?.zxid ?? 0)
  expect(zxids).toEqual(clients.map((_, index) => (zxids[0] ?? 0) + index))
})

test('the audit log has a line for each part of a long multi, and for each node of a large session', async () => {
  const owner = await start({ 'audit.enable': 'true' })
  const other = server.connect()
  owner.send(multi(1, creates(COUNT, CreateMode.ephemeral)))
  server.settle()
  owner.send(bareRequest(2, Op.closeSession))
  untilHalfApplied('/m/0', true)
  other.send(existsRequest(1, '/other'), createRequest(2, '/m/0'))
  expect(xidsOf(other)).toEqual([1])
  server.settle()
  server.advance(100)
  server.advance(100)
  const lines = new TextDecoder().decode(server.disk.readFile('/logs/zookeeper_audit.log')).split('\n')
  const told = lines.flatMap((line) => /operation=(\w{6})\w*\tznode=\/m\/(\d+)/.exec(line)?.slice(1).join(' ') ?? [])
  const each = (operation: string): string[] => Array.from({ length: COUNT }, (_, index) => `${operation} ${index}`)
  expect(told).toEqual([...each('create'), ...each('epheme'), 'create 0'])
})

test('readers see the close of a large session as atomic, even if one of its ephemeral nodes has a quota', async () => {
  const owner = await start()
  const reader = server.connect()
  owner.send(multi(1, creates(COUNT, CreateMode.ephemeral)))
  owner.send(
    ...['/m', '/m/5', '/m/5/zookeeper_limits', '/m/5/zookeeper_stats'].map((path) => createRequest(2, `/zookeeper/quota${path}`)),
  )
  server.settle()
  owner.send(bareRequest(3, Op.closeSession))
  const zxid = untilHalfApplied('/m/0', false)
  reader.send(existsRequest(1, '/other'), existsRequest(2, `/m/${COUNT - 1}`))
  expect(reader.takeReplies()).toEqual([{ xid: 1, zxid: zxid - 1, err: ErrorCode.OK }])
  server.settle()
  expect(reader.takeReplies()).toEqual([{ xid: 2, zxid, err: ErrorCode.NO_NODE }])
})

test('events for thousands of watchers are sent in slices, and each client gets its event before its next reply', async () => {
  const writer = await start()
  const crowd = Array.from({ length: 3000 }, () => server.connect())
  for (const client of crowd) {
    client.send(watch(1, '/m'))
    client.takeBytes()
  }
  writer.send(setDataRequest(1, '/m'))
  while (xidsOf(writer).length === 0) server.turn()
  const last = crowd.pop() as VirtualClient
  expect(xidsOf(last)).toEqual([])
  last.send(watch(2, '/m'))
  expect(xidsOf(last)).toEqual([EVENT, 2])
  server.settle()
  expect([new Set(crowd.map((client) => xidsOf(client).join())), xidsOf(last)]).toEqual([new Set([String(EVENT)]), []])
  expect(server.metric('watch_count')).toBe(1)
})

test('a long setWatches between two writes runs in slices, and the second write fires its watch', async () => {
  const client = await start()
  const other = server.connect()
  const renew = request(-8, Op.setWatches, (out) => {
    out.writeNumber(0)
    out.writeInt(0)
    out.writeInt(COUNT)
    for (let index = 0; index < COUNT; index++) out.writeString(`/m/${index}`)
    out.writeInt(0)
  })
  client.send(setDataRequest(1, '/other'), renew, createRequest(2, `/m/${COUNT - 1}`))
  const xids: number[] = []
  while (xids.length === 0) {
    server.turn()
    xids.push(...xidsOf(client))
  }
  other.send(existsRequest(1, '/other'))
  expect([xids, xidsOf(other)]).toEqual([[1], [1]])
  server.settle()
  expect(xidsOf(client)).toEqual([-8, EVENT, 2])
})
