import { once } from 'node:events'
import { type AddressInfo, createServer, Socket } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import type { ConnectionHandler, Listener, NetworkConnection } from '../../../src/runtime/network.ts'
import { NodeNetwork } from '../../../src/runtime/node/node-network.ts'

const LOOPBACK = '127.0.0.1'
const network = new NodeNetwork()

/** Records the received data as text, and signals when the connection closes. */
class Receiver implements ConnectionHandler {
  text = ''
  connection: NetworkConnection | null = null
  readonly closed: Promise<void>
  #close: () => void = () => {}
  onText: () => void = () => {}

  constructor() {
    this.closed = new Promise((resolve) => {
      this.#close = resolve
    })
  }

  onData(bytes: Uint8Array, _view: DataView, length: number): void {
    this.text += new TextDecoder().decode(bytes.subarray(0, length))
    this.onText()
  }

  onDrain(): void {}

  /** Connections stay open in the other direction until their owner closes them. */
  onEnd(): void {
    this.connection?.end()
  }

  onClose(): void {
    this.#close()
  }

  until(text: string): Promise<void> {
    return new Promise((resolve) => {
      this.onText = () => {
        if (this.text === text) resolve()
      }
      this.onText()
    })
  }
}

function listen(accept: (connection: NetworkConnection) => void): Promise<Listener> {
  return new Promise((resolve, reject) => {
    const options = { host: LOOPBACK, port: 0, backlog: -1, keepAlive: false }
    const listener = network.listen(options, accept, (error) => (error === null ? resolve(listener) : reject(error)))
  })
}

function connect(port: number, handler: ConnectionHandler): Promise<NetworkConnection> {
  return new Promise((resolve, reject) => {
    const options = { host: LOOPBACK, port, timeoutMs: 10_000, noDelay: true, keepAlive: false }
    network.connect(options, handler, (error, connection) => {
      if (connection === null) reject(error ?? new Error('neither a connection nor an error'))
      else resolve(connection)
    })
  })
}

function close(listener: Listener): Promise<void> {
  return new Promise((resolve) => listener.close(resolve))
}

/** Whether the value is a `net.Socket` or its native handle. */
const isSocket = (value: unknown): boolean => value instanceof Socket || value?.constructor.name === 'TCP'

const bytesOf = (text: string): Uint8Array => new TextEncoder().encode(text)

test('a connection carries data in both directions, and both ends are notified when it closes', async () => {
  const near = new Receiver()
  const far = new Receiver()
  const listener = await listen((connection) => {
    connection.handler = far
    far.connection = connection
    connection.write(bytesOf('from the listener'), 17)
  })
  const connection = await connect(listener.port, near)
  expect(connection.remoteAddress).toBe(LOOPBACK)
  expect(connection.remotePort).toBe(listener.port)
  connection.write(bytesOf('from the dialler'), 16)
  await Promise.all([near.until('from the listener'), far.until('from the dialler')])
  connection.destroy()
  await Promise.all([near.closed, far.closed])
  await close(listener)
})

test('connecting to a closed port reports one error and no connection', async () => {
  const listener = await listen(() => {})
  const { port } = listener
  await close(listener)
  await expect(connect(port, new Receiver())).rejects.toThrow('ECONNREFUSED')
})

test('a cancelled attempt never calls its callback', async () => {
  const accepted: NetworkConnection[] = []
  const listener = await listen((connection) => accepted.push(connection))
  const options = { host: LOOPBACK, port: listener.port, timeoutMs: 10_000, noDelay: true, keepAlive: false }
  const outcomes: unknown[] = []
  network.connect(options, new Receiver(), (error, connection) => outcomes.push(error ?? connection)).cancel()
  // By the time a later connection has opened and closed, the first attempt would have reported its result.
  const receiver = new Receiver()
  const connection = await connect(listener.port, receiver)
  connection.destroy()
  await receiver.closed
  expect(outcomes).toEqual([])
  for (const other of accepted) other.destroy()
  await close(listener)
})

test('closing a listener completes when its last accepted connection has closed', async () => {
  const near = new Receiver()
  const far = new Receiver()
  const events: string[] = []
  const listener = await listen((connection) => {
    connection.handler = far
    far.connection = connection
    connection.write(bytesOf('hello'), 5)
  })
  const connection = await connect(listener.port, near)
  await near.until('hello')
  const isClosed = close(listener).then(() => events.push('closed'))
  // A listener that did not count its connection would finish within the first of these turns.
  for (let turn = 0; turn < 5; turn++) await new Promise((resolve) => setImmediate(resolve))
  events.push('still open')
  connection.destroy()
  await isClosed
  expect(events).toEqual(['still open', 'closed'])
})

test('a closed connection drops its socket, and ignores further calls', async () => {
  const near = new Receiver()
  const far = new Receiver()
  let accepted: NetworkConnection | null = null
  const listener = await listen((connection) => {
    connection.handler = far
    far.connection = connection
    accepted = connection
    connection.write(bytesOf('hello'), 5)
  })
  const connection = await connect(listener.port, near)
  await near.until('hello')
  const ends = [connection, accepted as NetworkConnection | null]
  const haveSockets = (): boolean[] => ends.map((end) => Object.values(end ?? {}).some(isSocket))
  expect(haveSockets()).toEqual([true, true])
  connection.destroy()
  await Promise.all([near.closed, far.closed])
  expect(haveSockets()).toEqual([false, false])
  for (const end of ends) {
    expect(end).not.toBeNull()
    expect(end?.write(bytesOf('too late'), 8)).toBe(true)
    end?.pause()
    end?.resume()
    end?.end()
    end?.destroy()
  }
  await close(listener)
})

/** An outgoing connection, and the paused socket at its other end. */
async function connectToSocket(handler: ConnectionHandler): Promise<[NetworkConnection, Socket]> {
  const server = createServer({ pauseOnConnect: true }).listen(0, LOOPBACK)
  await once(server, 'listening')
  const accepted = once(server, 'connection') as Promise<[Socket]>
  const [connection, [socket]] = await Promise.all([connect((server.address() as AddressInfo).port, handler), accepted])
  onTestFinished(() => {
    connection.destroy()
    socket.destroy()
    server.close()
  })
  return [connection, socket]
}

/** Hides the socket's native handle from the connection, as in a runtime that has none. */
function hideHandle(connection: NetworkConnection): void {
  const owner = connection as unknown as { socket: Socket }
  owner.socket = new Proxy(owner.socket, {
    get(socket, key) {
      const value = key === '_handle' ? undefined : Reflect.get(socket, key)
      return typeof value === 'function' ? value.bind(socket) : value
    },
  })
}

test.each(['handle', 'stream'])('an array that a %s writes only in part stays in use until onDrain', async (way) => {
  const near = new Receiver()
  const [connection, socket] = await connectToSocket(near)
  if (way === 'stream') hideHandle(connection)
  const bytes = new Uint8Array(32 * 1024 * 1024)
  let drainCount = 0
  near.onDrain = () => {
    drainCount++
    bytes.fill(1, -1)
    connection.end()
  }
  expect([connection.write(bytes, bytes.length), drainCount]).toEqual([false, 0])
  let length = 0
  let isChanged = false
  for await (const chunk of socket as AsyncIterable<Buffer>) {
    length += chunk.length
    isChanged ||= chunk.includes(1)
  }
  expect([length, isChanged, drainCount]).toEqual([bytes.length, false, 1])
})

test('the handler receives the error that broke an outgoing connection', async () => {
  const near: ConnectionHandler = new Receiver()
  const closed = new Promise((resolve) => {
    near.onClose = resolve
  })
  const [, socket] = await connectToSocket(near)
  socket.resetAndDestroy()
  expect(await closed).toMatchObject({ code: 'ECONNRESET' })
})
