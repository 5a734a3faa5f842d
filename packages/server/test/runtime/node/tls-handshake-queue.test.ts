import type { Socket } from 'node:net'
import { PassThrough } from 'node:stream'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { TlsHandshakeQueue } from '../../../src/runtime/node/tls-handshake-queue.ts'

test('one handshake starts per turn with its input intact, and silent or disconnected clients are skipped', async () => {
  const queue = new TlsHandshakeQueue()
  const begun: string[] = []
  const sockets = ['', 'first', 'gone', 'second', 'third'].map((hello) => {
    const socket = new PassThrough() as unknown as Socket
    queue.add(socket, 60_000, () => begun.push(String(socket.read())))
    socket.write(hello)
    return socket
  })
  while (begun.length === 0) await nextTurn()
  expect(begun).toEqual(['first'])
  sockets[2]?.destroy()
  await nextTurn()
  expect(begun).toEqual(['first', 'second'])
  await nextTurn()
  expect(begun).toEqual(['first', 'second', 'third'])
  for (const socket of sockets) socket.destroy()
})

test('accepts go before handshakes, and a long queue prefers its newest clients without starving the oldest', async () => {
  const queue = new TlsHandshakeQueue()
  const begun: number[] = []
  const sockets = Array.from({ length: 100 }, (_, index) => {
    const socket = new PassThrough() as unknown as Socket
    queue.add(socket, 60_000, () => begun.push(index))
    socket.write('hello')
    return socket
  })
  for (let turn = 0; turn < 36; turn++) {
    queue.accepted()
    await nextTurn()
  }
  expect(begun).toEqual([99, 98, 97, 0])
  for (const socket of sockets) socket.destroy()
})

test('when many handshakes end in one turn, the other sockets are suspended, and resume a few per turn or when their handshake ends', async () => {
  const queue = new TlsHandshakeQueue(true)
  const read = new Set<number>()
  const sockets = Array.from({ length: 10 }, (_, index) => {
    const handle = { readStart: () => read.add(index), readStop: () => read.delete(index) }
    const socket = Object.assign(new PassThrough(), { _handle: handle }) as unknown as Socket
    queue.add(socket, 60_000, handle.readStart)
    socket.write('hello')
    return socket
  })
  while (read.size < sockets.length) await nextTurn()
  for (const socket of sockets.slice(0, 4)) queue.ended(socket)
  expect([...read]).toEqual([0, 1, 2, 3])
  queue.ended(sockets.at(-1) as Socket)
  await nextTurn()
  expect([...read]).toEqual([0, 1, 2, 3, 9, 4, 5])
  while (read.size < sockets.length) await nextTurn()
})
