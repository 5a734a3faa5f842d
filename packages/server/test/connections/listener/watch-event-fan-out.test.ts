import { AddWatchMode, ByteWriter, Op } from '@tskeeper/protocol/server'
import { afterEach, beforeEach, expect, test } from 'vitest'
import type { FanOut } from '../../../src/runtime/network.ts'
import {
  bareRequest,
  createRequest,
  existsRequest,
  setDataRequest,
  type VirtualClient,
  VirtualServer,
} from '../../requests/virtual-server.ts'

const EVENT = -1
/** The length of an event for "/a". */
const EVENT_BYTES = 34

let server: VirtualServer
let writer: VirtualClient
let watchers: VirtualClient[]
/** The most bytes that a socket accepts from one offer. */
let takenMax: number

const fanOut: FanOut = {
  audienceMin: 3,
  countMax: 4,
  lengthMax: 3 * EVENT_BYTES,
  offer: (connections, bytes, length) =>
    Int32Array.from(connections, (connection) => {
      const count = Math.min(length, takenMax)
      connection.write(bytes, count)
      return count
    }),
}

const xidsOf = (client: VirtualClient): number[] => client.takeReplies().map(({ xid }) => xid)

/** Returns in the turn in which the writes are applied. */
function change(count: number): void {
  writer.send(...Array.from({ length: count }, () => setDataRequest(1, '/a')))
  while (xidsOf(writer).length === 0) {
    server.time.runSoon()
    server.disk.completeSyncs()
  }
}

beforeEach(async () => {
  takenMax = Number.POSITIVE_INFINITY
  server = await VirtualServer.start({}, 0, fanOut)
  writer = server.connect()
  writer.send(createRequest(1, '/a'))
  watchers = Array.from({ length: 10 }, () => server.connect())
  const watch = new ByteWriter()
  watch.writeBytes(bareRequest(1, Op.addWatch))
  watch.writeString('/a')
  watch.writeInt(AddWatchMode.persistent)
  for (const watcher of watchers) watcher.send(watch.toBytes())
  for (const client of [writer, ...watchers]) client.takeBytes()
})

afterEach(() => server.stop())

test('an event with many recipients is sent to one group of recipients per turn', () => {
  change(1)
  const told: number[] = []
  for (let turn = 0; turn < 4; turn++) {
    told.push(watchers.flatMap(xidsOf).length)
    server.turn()
  }
  expect(told).toEqual([4, 4, 2, 0])
})

test('a client whose event is queued receives it once, before its next reply', () => {
  const [last] = watchers.slice(-1) as [VirtualClient]
  change(1)
  last.send(existsRequest(7, '/a'))
  expect(xidsOf(last)).toEqual([EVENT, 7])
  server.settle()
  expect(xidsOf(last)).toEqual([])
})

test.each([
  [2, Number.POSITIVE_INFINITY],
  [5, Number.POSITIVE_INFINITY],
  [2, 5],
  [2, 0],
])('%i consecutive events arrive complete and in order if sockets accept %d bytes', (count, bytesMax) => {
  takenMax = bytesMax
  change(count)
  change(1)
  server.settle()
  const zxids = watchers.map((watcher) => watcher.takeReplies().map(({ zxid }) => zxid))
  const first = zxids[0]?.[0] ?? 0
  expect(zxids).toEqual(watchers.map(() => Array.from({ length: count + 1 }, (_, index) => first + index)))
})

test('a client that has half-closed still gets its event, and a disconnected one does not affect the others', () => {
  const [gone, ending, last] = watchers.slice(7) as [VirtualClient, VirtualClient, VirtualClient]
  change(1)
  gone.cut()
  ending.handler.onEnd()
  expect(ending.isClosed).toBe(false)
  server.settle()
  expect([xidsOf(gone), xidsOf(ending), ending.isClosed, xidsOf(last)]).toEqual([[], [EVENT], true, [EVENT]])
})
