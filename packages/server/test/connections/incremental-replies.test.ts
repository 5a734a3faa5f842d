import { Database, type DataTree, NODE_VISITS_PER_TIME_SLICE, PointInTimeWalk } from '@tskeeper/core'
import {
  ByteReader,
  ByteWriter,
  CreateMode,
  ErrorCode,
  OPEN_ACL,
  Op,
  writeCreateRequest,
  writeMultiRequest,
} from '@tskeeper/protocol/server'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { bareRequest, createRequest, existsRequest, type VirtualClient, VirtualServer } from '../requests/virtual-server.ts'

const PATHS = Array.from({ length: 60 }, (_, index) => `/p/n${index}`)

let server: VirtualServer
let tree: DataTree
let owner: VirtualClient
let client: VirtualClient

function request(xid: number, op: number, write: (out: ByteWriter) => void): Uint8Array {
  const out = new ByteWriter()
  out.writeBytes(bareRequest(xid, op))
  write(out)
  return out.toBytes()
}

const read = (xid: number, op: number, path: string, isWatched = false): Uint8Array =>
  request(xid, op, (out) => {
    out.writeString(path)
    out.writeBoolean(isWatched)
  })
const ephemeral = (path: string, data: Uint8Array | null = null): Uint8Array =>
  request(1, Op.create, (out) => writeCreateRequest(out, { path, data, acl: OPEN_ACL, flags: CreateMode.ephemeral }))
const multiRead = (op: typeof Op.getData | typeof Op.getChildren, path: string, count: number): Uint8Array =>
  request(1, Op.multiRead, (out) =>
    writeMultiRequest(
      out,
      Array.from({ length: count }, () => ({ op, request: { path, watch: false } })),
    ),
  )
const xidsOf = (one: VirtualClient): number[] => one.takeReplies().map(({ xid }) => xid)

beforeEach(async () => {
  const created = vi.spyOn(Database.prototype, 'createReservedNodes')
  server = await VirtualServer.startSliced()
  tree = (created.mock.contexts.at(-1) as Database).tree
  owner = server.connect()
  client = server.connect()
  owner.send(createRequest(1, '/p'), ...PATHS.map((path) => ephemeral(path)))
  server.settle()
  owner.takeBytes()
})

afterEach(async () => {
  await server.stop()
  vi.restoreAllMocks()
})

test.each([
  ['getChildren2', read(1, Op.getChildren2, '/p')],
  ['getEphemerals', read(1, Op.getEphemerals, '/p/n1')],
  ['getAllChildrenNumber', read(1, Op.getAllChildrenNumber, '/p')],
  ['multiRead', multiRead(Op.getChildren, '/p', 2)],
])('other clients are served during a long %s, whose reply is unchanged and stays in order', (_name, long) => {
  owner.send(long, existsRequest(2, '/p'))
  client.send(existsRequest(7, '/p'))
  expect([xidsOf(owner), xidsOf(client)]).toEqual([[], [7]])
  server.settle()
  const sliced = owner.takeBytes()
  tree.sliceNodes = NODE_VISITS_PER_TIME_SLICE
  owner.send(long, existsRequest(2, '/p'))
  expect(sliced).toEqual(owner.takeBytes())
})

test('a long read between two writes reflects only the first write, and its reply precedes the event of the second', () => {
  client.send(createRequest(1, '/p/first'), read(2, Op.getChildren, '/p', true), createRequest(3, '/p/second'))
  server.settle()
  const input = new ByteReader(client.takeBytes())
  const frames = Array.from({ length: 4 }, () => new ByteReader(input.readBuffer() ?? new Uint8Array(0)))
  expect(frames.map((frame) => frame.readInt())).toEqual([1, 2, -1, 3])
  const list = frames[1] ?? input
  list.position += 12
  expect(Array.from({ length: list.readInt() }, () => `/p/${list.readString()}`)).toEqual([...PATHS, '/p/first'].reverse())
  expect(server.metric('outstanding_requests')).toBe(0)
})

test('other clients are served while the usage of a new quota is computed, and the reply to the quota write waits for it', () => {
  const stats = '/zookeeper/quota/p/zookeeper_stats'
  client.send(createRequest(1, '/zookeeper/quota/p'), createRequest(2, stats), read(3, Op.getData, stats))
  for (let turn = 0; turn < 3; turn++) server.turn()
  owner.send(existsRequest(7, stats))
  expect([xidsOf(client), owner.takeReplies()]).toMatchObject([[1], [{ xid: 7, err: ErrorCode.OK }]])
  server.settle()
  expect(client.takeText()).toContain(`count=${PATHS.length + 1},bytes=0`)
  expect(server.metric('outstanding_requests')).toBe(0)
})

test('a list is abandoned when its last client disconnects, and rebuilt for the next one', () => {
  const closed = vi.spyOn(PointInTimeWalk.prototype, 'close')
  client.send(read(1, Op.getChildren, '/p'))
  client.cut()
  server.settle()
  expect(closed).toHaveBeenCalledTimes(1)
  owner.isReading = false
  owner.send(read(1, Op.getChildren, '/p'), bareRequest(2, Op.closeSession))
  server.settle()
  owner.startReading()
  server.settle()
  expect([xidsOf(owner), owner.isClosed]).toEqual([[1, 2], true])
})

test('a long setWatches sends its events before its reply, and sets all other watches', () => {
  const renew = request(-8, Op.setWatches, (out) => {
    out.writeNumber(1000)
    for (const paths of [[...PATHS, '/gone'], [], ['/p']]) {
      out.writeInt(paths.length)
      for (const path of paths) out.writeString(path)
    }
  })
  client.send(renew, existsRequest(1, '/p'))
  expect(xidsOf(client)).toEqual([])
  server.settle()
  expect([xidsOf(client), server.metric('watch_count')]).toEqual([[-1, -8, 1], PATHS.length + 1])
})

test('a watcher receives the events for all nodes of a large session before the reply to its next write', () => {
  client.send(...PATHS.map((path) => read(1, Op.exists, path, true)))
  client.takeBytes()
  owner.send(bareRequest(2, Op.closeSession))
  client.send(createRequest(2, '/q'), read(3, Op.exists, '/p/n59', true), createRequest(4, '/p/n59'))
  server.settle()
  expect(xidsOf(client)).toEqual([...PATHS.map(() => -1), 2, 3, -1, 4])
})

test('a multiRead that asks for ten gigabytes is refused, and its connection stays open', () => {
  client.send(ephemeral('/big', new Uint8Array(1_000_000)))
  server.settle()
  client.takeBytes()
  client.send(multiRead(Op.getData, '/big', 10_000), existsRequest(2, '/big'))
  server.settle()
  expect(client.takeReplies().map(({ err }) => err)).toEqual([ErrorCode.MARSHALLING_ERROR, ErrorCode.OK])
})

test('the input of a client that waits for a long reply is still read, up to a limit', () => {
  client.send(read(1, Op.getChildren, '/p'))
  client.send(bareRequest(-2, Op.ping))
  expect(client.isRead).toBe(true)
  client.send(existsRequest(2, `/${'x'.repeat(70_000)}`))
  expect(client.isRead).toBe(false)
  server.settle()
  expect([xidsOf(client), client.isRead]).toEqual([[1, -2, 2], true])
})
