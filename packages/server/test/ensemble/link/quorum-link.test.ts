// Packet framing, pausing and backpressure on a quorum link.

import { CommittedWindow } from '@tskeeper/core'
import { ByteWriter, type QuorumPacketSpan, QuorumPacketType, writeBarePacket, writeDataPacket } from '@tskeeper/protocol/server'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { ManualClock } from '../../../../../tests/support/manual-runtime.ts'
import { LinkQueueMetrics } from '../../../src/ensemble/link/link-metrics.ts'
import { QuorumLink, type QuorumLinkHandler } from '../../../src/ensemble/link/quorum-link.ts'
import { Summary } from '../../../src/telemetry/metrics/summary.ts'
import { InMemoryRuntime, MemoryConnection } from '../in-memory-runtime.ts'

const LENGTH_MAX = 100_000

/** Records each packet as "type zxid: length of the data, sum of its bytes". */
class RecordingHost implements QuorumLinkHandler {
  readonly packets: string[] = []
  readonly reasons: string[] = []
  chunkCount = 0
  /** The packets after which the host pauses the link. */
  readonly holdsAfter: ReadonlySet<number>

  constructor(holdsAfter: readonly number[] = []) {
    this.holdsAfter = new Set(holdsAfter)
  }

  linkPacket(link: QuorumLink, { type, zxid, dataStart, dataLength }: QuorumPacketSpan, bytes: Uint8Array): void {
    let sum = 0
    for (const byte of bytes.subarray(dataStart, dataStart + dataLength)) sum += byte
    this.packets.push(`${type} ${zxid}: ${dataLength}, ${sum}`)
    if (this.holdsAfter.has(this.packets.length)) link.hold()
  }

  linkChunkDone(): void {
    this.chunkCount++
  }

  linkRaw(): number {
    throw new Error('nothing here is raw')
  }

  linkClosed(_link: QuorumLink, reason: string): void {
    this.reasons.push(reason)
  }
}

/** Builds a leader's stream: proposals with these data lengths, each followed by its commit. */
function streamOf(dataLengths: readonly number[]): { bytes: Uint8Array; packets: string[] } {
  const out = new ByteWriter()
  const packets: string[] = []
  for (const [index, length] of dataLengths.entries()) {
    const data = new Uint8Array(length).fill(index % 251)
    writeDataPacket(out, QuorumPacketType.proposal, index, data, 0, length)
    writeBarePacket(out, QuorumPacketType.commit, index)
    packets.push(`${QuorumPacketType.proposal} ${index}: ${length}, ${length * (index % 251)}`)
    packets.push(`${QuorumPacketType.commit} ${index}: -1, 0`)
  }
  return { bytes: out.toBytes(), packets }
}

const WAITING_MAX = 1000

/** A link whose remote side does not read. At most `WAITING_MAX` bytes may be buffered. */
function linkToSleeper(host: QuorumLinkHandler): {
  readonly link: QuorumLink
  readonly connection: MemoryConnection
  readonly world: InMemoryRuntime
} {
  const world = new InMemoryRuntime()
  const connection = new MemoryConnection(world, 1)
  connection.hold()
  return { link: new QuorumLink(connection, host, world.time, LENGTH_MAX, WAITING_MAX), connection, world }
}

function writeBytes(link: QuorumLink, length: number): void {
  link.out.writeBytes(new Uint8Array(length))
  link.flush()
}

function linkTo(host: QuorumLinkHandler): QuorumLink {
  const world = new InMemoryRuntime()
  return new QuorumLink(new MemoryConnection(world, 1), host, world.time, LENGTH_MAX)
}

/** Delivers the bytes in a buffer that is overwritten afterwards, as a socket does. */
function deliver(link: QuorumLink, bytes: Uint8Array): void {
  const chunk = bytes.slice()
  link.onData(chunk, new DataView(chunk.buffer), chunk.length)
  chunk.fill(0xee)
}

test('packets arrive complete and in order, wherever the stream is split and however often the link is paused', async () => {
  const lengths = fc.array(fc.oneof(fc.integer({ min: 0, max: 40 }), fc.integer({ min: 0, max: 9000 })), {
    minLength: 1,
    maxLength: 12,
  })
  const cuts = fc.array(fc.integer({ min: 0, max: 30_000 }), { maxLength: 15 })
  const holds = fc.array(fc.integer({ min: 1, max: 24 }), { maxLength: 3 })
  await fc.assert(
    fc.property(lengths, cuts, holds, fc.boolean(), (dataLengths, cutPoints, holdsAfter, isReleasedLate) => {
      const { bytes, packets } = streamOf(dataLengths)
      const host = new RecordingHost(holdsAfter)
      const link = linkTo(host)
      const ends = [...cutPoints.map((cut) => cut % bytes.length), bytes.length].sort((a, b) => a - b)
      let start = 0
      for (const end of ends) {
        if (end > start) deliver(link, bytes.subarray(start, end))
        start = end
        if (!isReleasedLate) link.release()
      }
      // Each release may reach the next packet that pauses the link.
      for (let count = 0; count <= holdsAfter.length; count++) link.release()
      expect(host.packets).toEqual(packets)
      expect(host.reasons).toEqual([])
    }),
    { numRuns: 300 },
  )
})

test('a stream that arrives byte by byte is reassembled', () => {
  const { bytes, packets } = streamOf([3, 0, 100])
  const host = new RecordingHost()
  const link = linkTo(host)
  for (let at = 0; at < bytes.length; at++) deliver(link, bytes.subarray(at, at + 1))
  expect(host.packets).toEqual(packets)
})

test('the end of a chunk is reported once, even if the chunk completes an earlier packet', () => {
  const { bytes } = streamOf([50, 50])
  const host = new RecordingHost()
  const link = linkTo(host)
  deliver(link, bytes.subarray(0, 30))
  deliver(link, bytes.subarray(30))
  expect(host.chunkCount).toBe(2)
})

test('a packet longer than the limit closes the link, whether its length comes at once or in chunks', () => {
  const out = new ByteWriter()
  writeDataPacket(out, QuorumPacketType.proposal, 1, new Uint8Array(LENGTH_MAX + 1), 0, LENGTH_MAX + 1)
  for (const firstCut of [14, 100]) {
    const host = new RecordingHost()
    const link = linkTo(host)
    deliver(link, out.written().subarray(0, firstCut))
    deliver(link, out.written().subarray(firstCut, 200))
    expect(host.reasons).toEqual([expect.stringContaining('it sent malformed data')])
    expect(link.isOpen).toBe(false)
  }
})

test('a link closes when its output buffer overflows, and tells its host in a later turn', () => {
  const host = new RecordingHost()
  const { link, connection, world } = linkToSleeper(host)
  writeBytes(link, 500)
  writeBytes(link, WAITING_MAX)
  expect(link.isOpen).toBe(true)
  writeBytes(link, 1)
  expect(link.isOpen).toBe(false)
  expect(connection.isClosed).toBe(true)
  expect(host.reasons).toEqual([])
  world.settle()
  expect(host.reasons).toEqual(['it reads too slowly: more than 1001 bytes are waiting to be sent to it'])
  // A closed link discards its output.
  expect(connection.written).toHaveLength(1)
  expect(link.out.position).toBe(0)
})

test("the backlog of a learner is limited to twice the window's limit, plus twice a burst of proposals, also after their commit", () => {
  const { connection, world } = linkToSleeper(new RecordingHost())
  const link = new QuorumLink(connection, new RecordingHost(), world.time, 10)
  link.window = new CommittedWindow(10, 100)
  link.window.append(1, new Uint8Array(50), 0, 50)
  writeBytes(link, 500)
  writeBytes(link, 250)
  link.window.commit(1)
  writeBytes(link, 50)
  expect(link.isOpen).toBe(true)
  writeBytes(link, 1)
  expect(link.isOpen).toBe(false)
})

test('a host that closes an overflowed link itself is not notified', () => {
  const host = new RecordingHost()
  const { link, world } = linkToSleeper(host)
  writeBytes(link, 1)
  writeBytes(link, WAITING_MAX + 1)
  link.close()
  world.settle()
  expect(host.reasons).toEqual([])
})

test('a peer that reads from time to time is never disconnected, however much it is sent', () => {
  const host = new RecordingHost()
  const { link, connection } = linkToSleeper(host)
  for (let round = 0; round < 20; round++) {
    writeBytes(link, WAITING_MAX)
    connection.release()
    connection.hold()
  }
  expect(link.isOpen).toBe(true)
  connection.release()
  expect(connection.written.reduce((sum, bytes) => sum + bytes.length, 0)).toBe(20 * WAITING_MAX)
})

test('a stream is sent in chunks, skipping empty ones, and later packets follow it', () => {
  const host = new RecordingHost()
  const { link, connection, world } = linkToSleeper(host)
  connection.release()
  const chunks = [0, 3, 0, 0, 2, 0]
  let aborted = 0
  const pump = (out: ByteWriter): boolean => {
    out.writeBytes(new Uint8Array(chunks.shift() ?? 0).fill(7))
    return chunks.length === 0
  }
  link.out.writeBytes(new Uint8Array([1]))
  link.stream(pump, () => aborted++)
  link.out.writeBytes(new Uint8Array([9]))
  world.settle()
  // After an empty chunk the link waits briefly.
  expect(connection.written).toHaveLength(2)
  for (let count = 0; count < 2; count++) {
    world.time.advance(1)
    world.settle()
  }
  expect(connection.written.map((bytes) => [...bytes])).toEqual([[1], [7, 7, 7], [7, 7], [9]])
  expect(aborted).toBe(0)
})

test('a stream is aborted when too many packets queue behind it', () => {
  const host = new RecordingHost()
  const { link, world } = linkToSleeper(host)
  let aborted = 0
  link.stream(
    (out) => {
      out.writeBytes(new Uint8Array(10))
      return false
    },
    () => aborted++,
  )
  link.flush()
  writeBytes(link, WAITING_MAX + 11)
  expect(aborted).toBe(1)
  world.settle()
  expect(host.reasons).toHaveLength(1)
})

test('the queue metrics count packets when they are sent, and record a wait only under backpressure', () => {
  const { link, connection } = linkToSleeper(new RecordingHost())
  const clock = new ManualClock()
  const size = new Summary()
  const timeMs = new Summary()
  const queue = new LinkQueueMetrics(clock, size, timeMs)
  link.queue = queue
  queue.add(2)
  writeBytes(link, 40)
  expect([size.count, size.max, timeMs.count, timeMs.max]).toEqual([1, 2, 1, 0])
  // The connection buffers these two packets, and accepts no more.
  for (const count of [3, 1]) {
    queue.add(count)
    writeBytes(link, 20)
    clock.advance(50)
  }
  expect(size.count).toBe(1)
  connection.release()
  expect([size.count, size.max, timeMs.count, timeMs.max]).toEqual([2, 4, 2, 100])
  // Uncounted packets, such as PINGs, do not affect the queue metrics.
  writeBytes(link, 20)
  expect(size.count).toBe(2)
})

test('a link with a filter delivers packets up to the first that does not pass, and the rest after the release', () => {
  const { bytes, packets } = streamOf([3, 5000, 7])
  for (const cut of [1, 30, 60, 3000, bytes.length - 1]) {
    const host = new RecordingHost()
    const link = linkTo(host)
    link.holdAtFirstExcept(({ zxid }) => zxid !== 1)
    deliver(link, bytes.subarray(0, cut))
    deliver(link, bytes.subarray(cut))
    expect(host.packets).toEqual(packets.slice(0, 2))
    link.release()
    expect(host.packets).toEqual(packets)
  }
})
