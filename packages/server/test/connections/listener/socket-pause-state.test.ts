import { expect, test } from 'vitest'
import {
  PauseReason,
  READ_AHEAD_BYTES,
  READ_AHEAD_FRAMES,
  SocketPauseState,
} from '../../../src/connections/listener/socket-pause-state.ts'
import type { NetworkConnection } from '../../../src/runtime/network.ts'

const FRAME_LENGTH_MAX = 100_000
const inputOf = (size: number, frameCount = 1) => ({ size, countFrames: () => frameCount })

function recordingSocket(): { readonly calls: string[]; readonly socket: NetworkConnection } {
  const calls: string[] = []
  const socket = { pause: () => calls.push('pause'), resume: () => calls.push('resume') }
  return { calls, socket: socket as unknown as NetworkConnection }
}

test('a socket is paused by the first reason, and resumed when the last one is removed', () => {
  const { calls, socket } = recordingSocket()
  const pause = new SocketPauseState()
  pause.apply(socket, inputOf(0), FRAME_LENGTH_MAX)
  pause.add(PauseReason.REPLIES_UNREAD)
  pause.add(PauseReason.OUTSTANDING_LIMIT)
  pause.apply(socket, inputOf(0), FRAME_LENGTH_MAX)
  pause.remove(PauseReason.REPLIES_UNREAD)
  pause.apply(socket, inputOf(0), FRAME_LENGTH_MAX)
  expect(calls).toEqual(['pause'])
  pause.remove(PauseReason.OUTSTANDING_LIMIT)
  pause.apply(socket, inputOf(0), FRAME_LENGTH_MAX)
  expect(calls).toEqual(['pause', 'resume'])
})

test('a reason that is added and removed before apply does not affect the socket', () => {
  const { calls, socket } = recordingSocket()
  const pause = new SocketPauseState()
  pause.set(PauseReason.WRITE_WAITS, true)
  expect([pause.has(PauseReason.WRITE_WAITS), pause.holdsRequests]).toEqual([true, true])
  pause.set(PauseReason.WRITE_WAITS, false)
  pause.apply(socket, inputOf(0), FRAME_LENGTH_MAX)
  expect(calls).toEqual([])
})

test('the socket of a closing connection is resumed despite its pause reasons', () => {
  const { calls, socket } = recordingSocket()
  const pause = new SocketPauseState()
  pause.add(PauseReason.REQUEST_LIMIT)
  pause.apply(socket, inputOf(0), FRAME_LENGTH_MAX)
  pause.release(socket)
  pause.release(socket)
  expect(calls).toEqual(['pause', 'resume'])
})

test('blocked output has one reason at a time, and does not pause a socket whose pings are read', () => {
  const { calls, socket } = recordingSocket()
  const pause = new SocketPauseState()
  pause.setOutputReason(PauseReason.REPLIES_UNREAD)
  pause.setOutputReason(PauseReason.SLOT_OPEN)
  expect([pause.has(PauseReason.REPLIES_UNREAD), pause.blocksOutput, pause.holdsRequests]).toEqual([false, true, true])
  pause.apply(socket, inputOf(READ_AHEAD_BYTES - 1), FRAME_LENGTH_MAX)
  expect(calls).toEqual([])
  pause.add(PauseReason.REQUEST_LIMIT)
  pause.apply(socket, inputOf(READ_AHEAD_BYTES - 1), FRAME_LENGTH_MAX)
  expect(calls).toEqual(['pause'])
  pause.setOutputReason(0)
  expect([pause.blocksOutput, pause.has(PauseReason.REQUEST_LIMIT)]).toEqual([false, true])
})

test.each([
  ['the server', 1, READ_AHEAD_BYTES, PauseReason.SLOT_OPEN],
  ['the client', READ_AHEAD_FRAMES - 1, READ_AHEAD_BYTES + FRAME_LENGTH_MAX, PauseReason.REPLIES_UNREAD],
  ['the client', READ_AHEAD_FRAMES, READ_AHEAD_BYTES, PauseReason.REPLIES_UNREAD],
])('while output waits for %s, a socket with %i requests is read up to %i bytes', (_, frameCount, bytes, reason) => {
  const { calls, socket } = recordingSocket()
  const pause = new SocketPauseState()
  pause.setOutputReason(reason)
  pause.apply(socket, inputOf(bytes - 1, frameCount), FRAME_LENGTH_MAX)
  expect(calls).toEqual([])
  pause.apply(socket, inputOf(bytes, frameCount), FRAME_LENGTH_MAX)
  expect(calls).toEqual(['pause'])
})
