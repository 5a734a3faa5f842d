import { expect, test } from 'vitest'
import { ClientOutput } from '../../../src/connections/listener/client-output.ts'
import { ConnectionStatistics } from '../../../src/connections/listener/connection-statistics.ts'
import { ReplyFlusher } from '../../../src/connections/listener/reply-flusher.ts'
import type { NetworkConnection } from '../../../src/runtime/network.ts'

const MIB = 1024 * 1024
const EVENT_BYTES = 1000

/** An output whose socket holds each buffer until `taken`. */
function blockedOutput() {
  const writes: Uint8Array[] = []
  const socket = {
    write(bytes: Uint8Array, length: number) {
      writes.push(bytes.slice(0, length))
      return false
    },
  }
  const flusher = new ReplyFlusher(null as never, {} as never, null)
  const output = new ClientOutput(flusher, socket as NetworkConnection, new ConnectionStatistics(0))
  const addEvent = (number: number) => {
    output.extendBacklog(EVENT_BYTES)
    const frame = new Uint8Array(EVENT_BYTES).fill(number)
    return output.addEvent(output.gathered ?? output.begin(), frame, EVENT_BYTES) && output.oweEvent(EVENT_BYTES)
  }
  return { output, flusher, writes, addEvent }
}

test('a long backlog of events is sent in order, half a MiB at a time, and each sent part stops counting against the limit', () => {
  const { output, flusher, writes, addEvent } = blockedOutput()
  const count = 5000
  for (let number = 0; number < count; number++) addEvent(number)

  while (!output.sendAhead()) {
    expect(flusher.eventBytesOwed).toBe(count * EVENT_BYTES - Buffer.concat(writes).length)
    output.taken()
  }
  output.send(output.gathered ?? output.begin())

  expect(writes.map(({ length }) => Math.ceil((2 * length) / MIB))).toEqual(Array(10).fill(1))
  const expected = Array.from({ length: count }, (_, number) => Buffer.alloc(EVENT_BYTES, number))
  expect(Buffer.concat(writes).equals(Buffer.concat(expected))).toBe(true)
  expect(flusher.eventBytesOwed).toBe(0)
})

test('the limit for one client counts all parts of its backlog', () => {
  const { addEvent } = blockedOutput()
  let count = 0
  while (addEvent(count)) count++
  expect(count).toBe(Math.floor((16 * MIB) / EVENT_BYTES))
})

test('the events of a long transaction do not count towards the limit for one client', () => {
  const { output, addEvent } = blockedOutput()
  output.allowBurst(MIB)
  let count = 0
  while (addEvent(count)) count++
  expect(count).toBe(Math.floor((17 * MIB) / EVENT_BYTES))
})
