import { expect, test, vi } from 'vitest'
import { ClientConnection } from '../../../src/connections/listener/client-connection.ts'
import { OutputBufferPool } from '../../../src/connections/listener/output-buffer-pool.ts'
import { PauseReason } from '../../../src/connections/listener/socket-pause-state.ts'

/** A connection whose socket holds each buffer until `onDrain`. */
function slowConnection() {
  const service = {
    flusher: { buffers: new OutputBufferPool(), add: vi.fn(), eventBytesOwed: 0 },
    blocked: vi.fn(),
    drained: vi.fn(),
  }
  const clock = { nowMs: () => 0, monotonicMs: () => 0 }
  const connection = new ClientConnection(service as never, { write: () => false } as never, [], clock, {} as never)
  const reasons = () => Object.entries(PauseReason).flatMap(([name, reason]) => (connection.pause.has(reason) ? [name] : []))
  return { connection, service, reasons }
}

test('a connection that waits for a slot is blocked, but its client does not count as slow', () => {
  const { connection, reasons } = slowConnection()
  const slot = connection.reserveSlot()
  expect([connection.isBlocked, reasons()]).toEqual([true, ['SLOT_OPEN']])
  slot.close()
  expect([connection.isBlocked, reasons()]).toEqual([false, []])
})

test('the reason follows the front of the output, and the connection is blocked only once', () => {
  const { connection, service, reasons } = slowConnection()
  connection.replies().writeBoolean(true)
  const slot = connection.reserveSlot()
  expect(reasons()).toEqual(['REPLIES_UNREAD'])
  connection.onDrain()
  expect(reasons()).toEqual(['SLOT_OPEN'])
  slot.chunks.push(new Uint8Array(4))
  slot.close()
  expect(reasons()).toEqual(['REPLIES_UNREAD'])
  expect(service.drained).not.toHaveBeenCalled()
  connection.onDrain()
  expect(reasons()).toEqual([])
  expect(service.blocked).toHaveBeenCalledOnce()
  expect(service.drained).toHaveBeenCalledOnce()
})

test('a client waits for the server behind a slot, as for a login, but not while its replies are unread', () => {
  const { connection } = slowConnection()
  connection.replies().writeBoolean(true)
  const slot = connection.reserveSlot()
  expect(connection.isWaitingForServer).toBe(false)
  connection.onDrain()
  expect(connection.isWaitingForServer).toBe(true)
  slot.close()
  expect(connection.isWaitingForServer).toBe(false)
})
