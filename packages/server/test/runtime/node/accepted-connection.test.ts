import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net'
import { afterEach, beforeEach, expect, test } from 'vitest'
import type { ConnectionHandler } from '../../../src/runtime/network.ts'
import { AcceptedConnection, interceptConnections } from '../../../src/runtime/node/accepted-connection.ts'
import { nodeScheduler } from '../../../src/runtime/node/node-timers.ts'
import { forwardDataEvents } from '../../../src/runtime/node/shared-input-socket.ts'
import { findStreamBinding } from '../../../src/runtime/node/stream-binding.ts'
import { ActionQueue, TaskPriority } from '../../../src/runtime/scheduler.ts'

let server: Server
let port = 0

beforeEach(async () => {
  server = createServer({ pauseOnConnect: true })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', () => resolve()))
  port = (server.address() as AddressInfo).port
})

afterEach(() => new Promise((resolve) => server.close(resolve)))

/** Records the events on the server's side of a connection. */
class Far implements ConnectionHandler {
  text = ''
  readonly buffers: Set<ArrayBufferLike> = new Set()
  readonly ended: Promise<void>
  readonly drained: Promise<void>
  readonly closed: Promise<Error | null>
  onEnd: () => void = () => {}
  onDrain: () => void = () => {}
  onClose: (error: Error | null) => void = () => {}

  constructor() {
    this.ended = new Promise((resolve) => {
      this.onEnd = resolve
    })
    this.drained = new Promise((resolve) => {
      this.onDrain = resolve
    })
    this.closed = new Promise((resolve) => {
      this.onClose = resolve
    })
  }

  onData(bytes: Uint8Array, view: DataView, length: number): void {
    this.buffers.add(bytes.buffer).add(view.buffer)
    this.text += String.fromCharCode(...bytes.subarray(0, length))
  }
}

interface Pair {
  readonly client: Socket
  readonly connection: AcceptedConnection
  readonly far: Far
}

/** Opens a connection whose server side uses the native handle. */
async function open(): Promise<Pair> {
  const binding = findStreamBinding() ?? expect.unreachable('this version of Node has no stream binding')
  const far = new Far()
  const accepted = new Promise<AcceptedConnection>((resolve) => {
    interceptConnections(server, (handle) => {
      const connection = new AcceptedConnection(
        handle,
        binding,
        true,
        () => {},
        new ActionQueue(nodeScheduler, TaskPriority.HIGH),
      )
      connection.handler = far
      resolve(connection)
    })
  })
  const client = connect({ port, host: '127.0.0.1', allowHalfOpen: true })
  client.on('error', () => {})
  return { client, connection: await accepted, far }
}

function read(client: Socket): Promise<number> {
  return new Promise((resolve) => {
    let count = 0
    client.on('data', (chunk: Buffer) => {
      count += chunk.length
    })
    client.on('end', () => resolve(count))
  })
}

test('the input of all clients is read into one shared buffer', async () => {
  const one = await open()
  const other = await open()
  one.client.end('one')
  other.client.end('other')
  await Promise.all([one.far.ended, other.far.ended])
  expect([one.far.text, other.far.text]).toEqual(['one', 'other'])
  expect(new Set([...one.far.buffers, ...other.far.buffers]).size).toBe(1)
  for (const { connection, far } of [one, other]) {
    connection.destroy()
    expect(await far.closed).toBeNull()
  }
})

test('a client that has half-closed still receives its replies before the connection closes', async () => {
  const { client, connection, far } = await open()
  client.end('question')
  await far.ended
  const received = read(client)
  expect(connection.write(new Uint8Array(6), 6)).toBe(true)
  connection.end()
  expect(await received).toBe(6)
  expect(await far.closed).toBeNull()
})

test('ending a connection waits for a slow client to read all output, and then for its half-close', async () => {
  const { client, connection, far } = await open()
  const length = 32 * 1024 * 1024
  expect(connection.write(new Uint8Array(length), length)).toBe(false)
  expect(connection.descriptor).toBe(-1)
  connection.end()
  connection.end()
  expect(await read(client)).toBe(length)
  await far.drained
  client.end()
  await far.ended
  expect(await far.closed).toBeNull()
})

test('a paused connection is not read until it is resumed', async () => {
  const { client, connection, far } = await open()
  connection.pause()
  client.end('late')
  // A connection that comes later is read and closed meanwhile.
  const other = await open()
  other.client.end('early')
  await other.far.ended
  other.connection.destroy()
  await other.far.closed
  expect(far.text).toBe('')
  connection.resume()
  await far.ended
  expect(far.text).toBe('late')
  connection.resume()
  connection.destroy()
  await far.closed
})

test('the handler receives the error that broke a connection', async () => {
  const { client, far } = await open()
  client.resetAndDestroy()
  expect(await far.closed).toMatchObject({ message: 'read ECONNRESET', code: 'ECONNRESET' })
})

test('a write to a disconnected client closes the connection', async () => {
  const { client, connection, far } = await open()
  // Otherwise a read would detect the disconnect first.
  connection.pause()
  const isGone = new Promise((resolve) => client.on('close', resolve))
  client.resetAndDestroy()
  await isGone
  expect(connection.write(new Uint8Array(6), 6)).toBe(true)
  expect(await far.closed).toBeNull()
  expect(connection.descriptor).toBe(-1)
})

test('a write that is pending when the connection is destroyed does not cause onDrain', async () => {
  const { client, connection, far } = await open()
  const length = 32 * 1024 * 1024
  expect(connection.write(new Uint8Array(length), length)).toBe(false)
  const events: string[] = []
  far.onDrain = () => events.push('drained')
  connection.destroy()
  expect(await far.closed).toBeNull()
  expect(events).toEqual([])
  client.destroy()
})

test('a pending write that fails closes the connection, and does not cause onDrain', async () => {
  const { client, connection, far } = await open()
  connection.pause()
  const length = 32 * 1024 * 1024
  expect(connection.write(new Uint8Array(length), length)).toBe(false)
  client.resetAndDestroy()
  const first = await Promise.race([far.drained.then(() => 'drained'), far.closed.then(() => 'closed')])
  connection.destroy()
  expect(first).toBe('closed')
})

test('without native handles, ordinary sockets are read through their data events', async () => {
  interceptConnections(createServer(), () => expect.unreachable('a server that does not listen has no handle'))
  const received = new Promise<string>((resolve) => {
    server.on('connection', (accepted) => {
      const socket = forwardDataEvents(accepted, (bytes, view, length) => {
        expect(view.getUint8(0)).toBe(bytes[0])
        socket.destroy()
        resolve(String.fromCharCode(...bytes.subarray(0, length)))
      })
    })
  })
  const client = connect(port, '127.0.0.1', () => client.write('by events'))
  expect(await received).toBe('by events')
  client.destroy()
})
