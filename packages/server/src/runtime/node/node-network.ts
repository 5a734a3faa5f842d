import { writeSync } from 'node:fs'
import { createServer, type Socket } from 'node:net'
import { clearTimeout, setTimeout } from 'node:timers'
import {
  type ConnectionAttempt,
  type ConnectionHandler,
  type ConnectOptions,
  type DescriptorCeiling,
  type FanOut,
  type Listener,
  type ListenOptions,
  type LookUp,
  type Network,
  type NetworkConnection,
  noopConnectionHandler,
  peerAddress,
} from '../network.ts'
import { ActionQueue, TaskPriority } from '../scheduler.ts'
import { AcceptedConnection, interceptConnections, type TcpHandle } from './accepted-connection.ts'
import { AddressRace } from './address-race.ts'
import { MultiAddressServer } from './multi-address-server.ts'
import { directHandle, writeDirectly } from './native-socket-write.ts'
import { nodeDnsLookup, preresolvedLookup } from './node-dns.ts'
import { nodeScheduler } from './node-timers.ts'
import { forwardDataEvents, sharedBufferReader } from './shared-input-socket.ts'
import { type StreamBinding, streamBinding } from './stream-binding.ts'

/** Implements `Network` with `node:net`. */
export class NodeNetwork implements Network {
  readonly lookUp: LookUp = nodeDnsLookup

  listen(
    options: ListenOptions,
    accept: (connection: NetworkConnection) => void,
    ready: (error: Error | null, port: number) => void,
  ): Listener {
    const { keepAlive, ceiling } = options
    // Half-open sockets stay open: a client may close its sending side and still read its replies.
    const group = new MultiAddressServer(() =>
      createServer({ allowHalfOpen: true, pauseOnConnect: true, noDelay: true, keepAlive }, (socket) => {
        if (!closeIfDescriptorReserved(ceiling, socket)) accept(wrapAcceptedSocket(socket))
      }),
    )
    const listener = new NodeListener(group)
    group.listen(options, (error) => {
      if (error !== null) {
        ready(error, 0)
        return
      }
      const binding = streamBinding
      if (binding !== null)
        for (const server of group.servers)
          interceptConnections(server, (handle) => {
            nodeScheduler.recordNewClient()
            if (isRefused(ceiling, handle.fd)) handle.close(() => {})
            else accept(listener.open(handle, binding, keepAlive))
          })
      ready(null, listener.port)
    })
    return listener
  }

  connect(
    options: ConnectOptions,
    handler: ConnectionHandler,
    ready: (error: Error | null, connection: NetworkConnection | null) => void,
  ): ConnectionAttempt {
    return new NodeAttempt(options, handler, ready)
  }
}

/** Closes a newly accepted socket whose descriptor is reserved, and returns whether it did. */
export function closeIfDescriptorReserved(ceiling: DescriptorCeiling | undefined, socket: Socket): boolean {
  if (!isRefused(ceiling, descriptorOf(socket))) return false
  socket.destroy()
  return true
}

/** -1 if unknown. This looks at the undocumented handle on every runtime, because it only reads a number. */
export function descriptorOf(socket: Socket): number {
  const { _handle: handle } = socket as unknown as { _handle?: Partial<TcpHandle> | null }
  return handle?.fd ?? -1
}

function isRefused(ceiling: DescriptorCeiling | undefined, descriptor: number): boolean {
  if (ceiling === undefined || descriptor < ceiling.descriptor) return false
  Atomics.add(ceiling.refused, 0, 1)
  return true
}

/** Wraps a paused socket that has just been accepted. */
export function wrapAcceptedSocket(socket: Socket): NetworkConnection {
  nodeScheduler.recordNewClient()
  const connection: NodeConnection = new NodeConnection(
    forwardDataEvents(socket, (bytes, view, length) => connection.handler.onData(bytes, view, length)),
  )
  return connection
}

/** The file descriptor for direct writes to the connection; -1 if it has none or must not be written to now. */
export function socketDescriptorOf(connection: NetworkConnection): number {
  return connection instanceof AcceptedConnection ? connection.descriptor : -1
}

class NodeAttempt implements ConnectionAttempt {
  private readonly race: AddressRace
  private readonly timer: NodeJS.Timeout
  private readonly handler: ConnectionHandler
  private readonly ready: (error: Error | null, connection: NetworkConnection | null) => void
  private connection: NodeConnection | null = null

  constructor(
    options: ConnectOptions,
    handler: ConnectionHandler,
    ready: (error: Error | null, connection: NetworkConnection | null) => void,
  ) {
    const { host, port, timeoutMs, noDelay, keepAlive } = options
    this.handler = handler
    this.ready = ready
    const onread = sharedBufferReader((bytes, view, length) => this.connection?.handler.onData(bytes, view, length))
    this.race = new AddressRace(
      { host, port, noDelay, keepAlive, allowHalfOpen: true, onread, lookUp: preresolvedLookup(options) },
      { connected: (socket) => this.succeed(socket), failed: (error) => this.fail(error) },
    )
    this.timer = setTimeout(() => this.fail(new Error(`no connection to ${host}:${port} within ${timeoutMs} ms`)), timeoutMs)
  }

  cancel(): void {
    clearTimeout(this.timer)
    this.race.cancel()
  }

  private fail(error: Error): void {
    this.cancel()
    this.ready(error, null)
  }

  private succeed(socket: Socket): void {
    clearTimeout(this.timer)
    this.connection = new NodeConnection(socket)
    this.connection.handler = this.handler
    this.ready(null, this.connection)
  }
}

class NodeListener implements Listener {
  private readonly group: MultiAddressServer
  /** The number of open connections on native handles. `net.Server` does not count those. */
  private openCount = 0
  /** Each port has its own queue, so that ensemble members do not wait behind clients. */
  private readonly endings = new ActionQueue(nodeScheduler, TaskPriority.HIGH)
  private done: (() => void) | null = null
  /** Shared by all connections, to save a closure for each. */
  private readonly gone = (): void => {
    this.openCount--
    this.finishIfEmpty()
  }

  constructor(group: MultiAddressServer) {
    this.group = group
  }

  get port(): number {
    return this.group.port
  }

  open(handle: TcpHandle, binding: StreamBinding, hasKeepAlive: boolean): NetworkConnection {
    this.openCount++
    return new AcceptedConnection(handle, binding, hasKeepAlive, this.gone, this.endings)
  }

  close(done: () => void): void {
    this.group.close(() => {
      this.done = done
      this.finishIfEmpty()
    })
  }

  private finishIfEmpty(): void {
    const { done } = this
    if (this.openCount > 0 || done === null) return
    this.done = null
    done()
  }
}

/**
 * A connection over a `net.Socket`. It drops the socket when it closes: the socket is most of its memory, and stale references to
 * the connection may live on for a while.
 */
class NodeConnection implements NetworkConnection {
  readonly remoteAddress: string
  readonly remotePort: number
  handler: ConnectionHandler = noopConnectionHandler
  /** Null after closing. */
  private socket: Socket | null
  private isWaitingForDrain = false
  private error: Error | null = null
  /** Shared by all writes of the connection, to save a closure for each. */
  private readonly written = (): void => this.writeFinished()
  private readonly completed = (isGood: boolean): void => {
    if (!isGood) this.socket?.destroy(new Error('a write has failed'))
    else if (this.socket?.destroyed === false) this.handler.onDrain()
  }

  /** `socket` must be connected, and must pass its data to `handler.onData`. */
  constructor(socket: Socket) {
    this.socket = socket
    this.remoteAddress = peerAddress(socket.remoteAddress)
    this.remotePort = socket.remotePort ?? 0
    socket.on('end', () => this.handler.onEnd())
    socket.on('error', (error) => {
      this.error = error
    })
    socket.on('close', () => this.closed())
  }

  write(bytes: Uint8Array, length: number): boolean {
    const { socket } = this
    if (socket === null || socket.destroyed) return true
    const handle = directHandle(socket)
    if (handle !== null) return writeDirectly(handle, bytes.subarray(0, length), this.completed)
    socket.write(bytes.subarray(0, length), this.written)
    // If the kernel accepted everything synchronously, the stream no longer holds the array.
    if (socket.writableLength === 0) return true
    this.isWaitingForDrain = true
    return false
  }

  private writeFinished(): void {
    if (!this.isWaitingForDrain || this.socket === null || this.socket.writableLength > 0) return
    this.isWaitingForDrain = false
    this.handler.onDrain()
  }

  pause(): void {
    this.socket?.pause()
  }

  resume(): void {
    this.socket?.resume()
  }

  end(): void {
    this.socket?.end()
  }

  destroy(): void {
    this.socket?.destroy()
  }

  private closed(): void {
    const { handler, error } = this
    this.socket = null
    this.handler = noopConnectionHandler
    handler.onClose(error)
  }
}

/** Writes an event straight to the descriptors of many sockets, which saves a buffer and a write request for each of them. */
export class NodeFanOutWriter implements FanOut {
  readonly audienceMin: number = 256
  /** The maximum number of sockets per event loop turn. Writing to this many takes a few milliseconds. */
  readonly countMax: number = 384
  readonly lengthMax: number = 4096
  /** Returns a negative number if the connection must not be written to directly. */
  private readonly descriptorOf: (connection: NetworkConnection) => number

  constructor(descriptorOf: (connection: NetworkConnection) => number) {
    this.descriptorOf = descriptorOf
  }

  offer(connections: readonly NetworkConnection[], bytes: Uint8Array, length: number): Int32Array {
    return Int32Array.from(connections, (connection) => {
      const descriptor = this.descriptorOf(connection)
      try {
        return descriptor < 0 ? 0 : writeSync(descriptor, bytes, 0, length)
      } catch {
        // The socket is full or broken. The caller retries through the connection, which handles both cases.
        return 0
      }
    })
  }
}
