// Tests with a complete server that an I/O thread's reply never overtakes an event that the main thread is holding back.

import { Op, Xid } from '@tskeeper/protocol/server'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { RecordBatchWriter } from '../../../src/connections/threads/record-batches.ts'
import {
  bareRequest,
  createRequest,
  existsRequest,
  readRequest,
  setDataRequest,
  type VirtualClient,
  VirtualServer,
} from '../../requests/virtual-server.ts'

let server: VirtualServer
let writer: VirtualClient

beforeEach(async () => {
  server = await VirtualServer.startSliced({ ioThreads: 1 })
  writer = server.connect()
  // One list of these children fits into the thread's unconfirmed output, but two do not.
  const children = Array.from({ length: 100 }, (_, index) => createRequest(1, `/wide/${index}`.padEnd(1000, '-')))
  writer.send(createRequest(1, '/flag'), createRequest(1, '/wide'), ...children)
  server.settle()
})

afterEach(async () => {
  await server.stop()
  vi.restoreAllMocks()
})

function watcherOfFlag(): VirtualClient {
  const client = server.connect()
  client.send(readRequest(1, Op.exists, '/flag', true))
  server.settle()
  client.takeBytes()
  return client
}

/** The xids of the complete frames. */
function xidsOf(bytes: readonly number[]): number[] {
  const view = new DataView(Uint8Array.from(bytes).buffer)
  const xids: number[] = []
  for (let at = 0; at < bytes.length && at + 4 + view.getInt32(at) <= bytes.length; at += 4 + view.getInt32(at))
    xids.push(view.getInt32(at + 4))
  return xids
}

test.each([
  ['a read', existsRequest(3, '/flag'), 3],
  ['a ping', bareRequest(Xid.ping, Op.ping), Xid.ping],
])('%s right after a long reply does not overtake the event that waited behind that reply', (_name, request, xid) => {
  // As on a busy server, reply and event reach the thread in different messages.
  vi.spyOn(RecordBatchWriter.prototype, 'byteCount', 'get').mockReturnValue(Number.POSITIVE_INFINITY)
  const client = watcherOfFlag()
  client.send(readRequest(2, Op.getChildren, '/wide', true))
  writer.takeBytes()
  writer.send(setDataRequest(9, '/flag'))
  for (let turn = 0; turn < 10; turn++) server.turn()
  expect([writer.takeReplies().length, client.takeBytes().length]).toEqual([1, 0])
  // The thread sees the new version of the tree now, so a later read will not make it check for messages.
  writer.send(existsRequest(10, '/flag'))
  let received: number[] = []
  let hasAsked = false
  server.afterThreadMessage = () => {
    received = [...received, ...client.takeBytes()]
    if (xidsOf(received).length === 0 || hasAsked) return
    hasAsked = true
    client.send(request)
  }
  server.settle()
  expect(xidsOf([...received, ...client.takeBytes()])).toEqual([2, -1, xid])
})

test('the thread answers reads again once the held output has been sent', () => {
  const client = watcherOfFlag()
  client.isReading = false
  client.send(readRequest(2, Op.getChildren, '/wide', true), readRequest(3, Op.getChildren, '/wide', true))
  server.settle()
  writer.send(setDataRequest(9, '/flag'))
  server.settle()
  client.startReading()
  server.settle()
  expect(client.takeReplies().map(({ xid }) => xid)).toEqual([2, 3, -1])
  // No turn follows, so only the thread can have answered.
  client.send(existsRequest(4, '/flag'))
  expect(client.takeReplies().map(({ xid }) => xid)).toEqual([4])
})
