import { QUEUE_MARKER } from '@tskeeper/protocol/queues'
import { ByteWriter, Op, writeMultiRequest } from '@tskeeper/protocol/server'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { ReadHandler } from '../../src/requests/read-handler.ts'
import {
  bareRequest,
  createRequest,
  existsRequest,
  liftWriteBudget,
  readRequest,
  setDataRequest,
  type VirtualClient,
  VirtualServer,
} from './virtual-server.ts'

let server: VirtualServer
let busy: VirtualClient
let other: VirtualClient

const xidsOf = (client: VirtualClient): number[] => client.takeReplies().map(({ xid }) => xid)
const upTo = (count: number, first = 1): number[] => Array.from({ length: count }, (_, index) => first + index)

function countRequest(xid: number): Uint8Array {
  const out = new ByteWriter()
  out.writeBytes(bareRequest(xid, Op.getAllChildrenNumber))
  out.writeString('/')
  return out.toBytes()
}

function queueReadRequest(xid: number): Uint8Array {
  const out = new ByteWriter()
  out.writeBytes(existsRequest(xid, '/a/entries'))
  out.writeInt(QUEUE_MARKER)
  out.writeInt(1000)
  out.writeString('{}')
  return out.toBytes()
}

function multiRequest(xid: number, opCount: number, data: Uint8Array | null = null): Uint8Array {
  const out = new ByteWriter()
  out.writeBytes(bareRequest(xid, Op.multi))
  writeMultiRequest(
    out,
    upTo(opCount).map(() => ({ op: Op.setData, request: { path: '/a', data, version: -1 } })),
  )
  return out.toBytes()
}

/** From now on, each read advances the server's clock by `durationMs`. */
function readsTake(durationMs: number): void {
  const answer = Reflect.get(ReadHandler.prototype, 'answer')
  const nowMs = server.time.monotonicMs()
  let count = 0
  vi.spyOn(server.time, 'monotonicMs').mockImplementation(() => nowMs + count * durationMs)
  vi.spyOn(ReadHandler.prototype, 'answer').mockImplementation(function (this: ReadHandler, ...args) {
    count++
    return answer.apply(this, args)
  })
}

beforeEach(async () => {
  server = await VirtualServer.start({})
  busy = server.connect()
  other = server.connect()
  busy.send(createRequest(1, '/a'))
  server.settle()
  busy.takeBytes()
})

afterEach(async () => {
  vi.restoreAllMocks()
  await server.stop()
})

test('a connection with many slow requests yields after three milliseconds, and gets all replies in order', () => {
  readsTake(1)
  busy.send(...upTo(20).map(countRequest), setDataRequest(21, '/a'), countRequest(22))
  expect(xidsOf(busy)).toEqual([1, 2, 3])
  other.send(existsRequest(7, '/a'))
  expect(xidsOf(other)).toEqual([7])
  server.settle()
  expect([xidsOf(busy), busy.isRead]).toEqual([upTo(19, 4), true])
})

test('the reads of queues are slow requests, whatever the length of their replies', () => {
  readsTake(1)
  busy.send(...upTo(20).map(queueReadRequest))
  expect(xidsOf(busy)).toEqual([1, 2, 3])
})

test('consecutive full chunks of quick requests share one time budget', () => {
  readsTake(1 / 512)
  for (const first of [1, 1001, 2001]) busy.send(...upTo(1000, first).map((xid) => readRequest(xid, Op.getData, '/a')))
  expect(xidsOf(busy)).toEqual(upTo(3 * 512))
  server.settle()
  expect(xidsOf(busy)).toEqual(upTo(3000 - 3 * 512, 3 * 512 + 1))
})

test('a client that waits for each reply is never held back', () => {
  readsTake(5)
  for (const xid of upTo(10)) busy.send(countRequest(xid))
  expect(xidsOf(busy)).toEqual(upTo(10))
})

test('reads that waited for a write also yield, unless another write follows them', () => {
  readsTake(1)
  busy.send(
    setDataRequest(1, '/a'),
    ...upTo(10, 2).map(countRequest),
    setDataRequest(12, '/a'),
    ...upTo(10, 13).map(countRequest),
  )
  const writes = vi.spyOn(busy, 'write')
  server.settle()
  expect([xidsOf(busy), server.metric('outstanding_requests')]).toEqual([upTo(22), 0])
  expect(writes.mock.calls.length).toBeGreaterThan(3)
})

test('a multi waits while its connection has thousands of multi operations in progress, however short they are', () => {
  liftWriteBudget()
  server.isDiskHeld = true
  busy.send(...upTo(20).map((xid) => multiRequest(xid, 1000)))
  other.send(...upTo(20).map((xid) => multiRequest(xid, 2, new Uint8Array(20_000))))
  server.settle()
  expect([server.metric('outstanding_requests'), busy.isRead, other.isRead]).toEqual([3 + 20, false, true])
  server.isDiskHeld = false
  server.settle()
  expect([xidsOf(busy), xidsOf(other), busy.isRead]).toEqual([upTo(20), upTo(20), true])
})
