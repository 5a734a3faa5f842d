// Accepted connections that use Node's native TCP handles directly.
//
// A `net.Socket` is a duplex stream with much state, and by default allocates a buffer for each read. With short-lived clients,
// that was a third of the server's work, and most of an idle client's memory. These connections read into one shared buffer
// instead, and write straight to the handle.
//
// The handles are undocumented. `stream-binding.ts` decides when the server uses `net.Socket` instead.

import type { Server } from 'node:net'
import { type ConnectionHandler, type NetworkConnection, noopConnectionHandler, peerAddress } from '../network.ts'
import type { ActionQueue } from '../scheduler.ts'
import { writeDirectly } from './native-socket-write.ts'
import { sharedInputBytes, sharedInputView } from './shared-input-socket.ts'
import type { ShutdownRequest, StreamBinding, StreamHandle } from './stream-binding.ts'

/** The native handle of a TCP connection. */
export interface TcpHandle extends StreamHandle {
  readonly fd: number
  /** Called after a read, whose length, EOF or error is in `streamBaseState`. It must not return a value. */
  onread: () => void
  useUserBuffer(buffer: Uint8Array): void
  readStart(): number
  readStop(): number
  /** Returns 1 if the shutdown completed synchronously. */
  shutdown(request: ShutdownRequest): number
  close(closed: () => void): void
  getpeername(peer: { address?: string; port?: number }): number
  setNoDelay(isOn: boolean): number
  setKeepAlive(isOn: boolean, delayS: number): number
}

const CALLS = [
  'useUserBuffer',
  'readStart',
  'readStop',
  'writeBuffer',
  'shutdown',
  'close',
  'getpeername',
  'setNoDelay',
  'setKeepAlive',
] as const satisfies readonly (keyof TcpHandle)[]

/** libuv's status code for the end of input. */
const UV_EOF = -4095

export class AcceptedConnection implements NetworkConnection {
  get isNative(): boolean {
    return true
  }

  readonly remoteAddress: string
  readonly remotePort: number
  handler: ConnectionHandler = noopConnectionHandler
  /** Null after closing, so that remaining references to the connection do not keep the handle in memory. */
  private handle: TcpHandle | null
  private readonly binding: StreamBinding
  private readonly gone: () => void
  private readonly endings: ActionQueue
  private isWaitingForDrain = false
  private hasPeerEnded = false
  private isEnding = false
  private isShutDown = false
  private readonly completed = (isGood: boolean): void => this.writeCompleted(isGood)

  /**
   * `gone` is called after the handler's `onClose`. `endings` spreads the work of many simultaneous disconnects over several
   * turns.
   */
  constructor(handle: TcpHandle, binding: StreamBinding, hasKeepAlive: boolean, gone: () => void, endings: ActionQueue) {
    this.handle = handle
    this.binding = binding
    this.gone = gone
    this.endings = endings
    const peer: { address?: string; port?: number } = {}
    // Fails if the peer has already disconnected. The first read reports that.
    handle.getpeername(peer)
    this.remoteAddress = peerAddress(peer.address)
    this.remotePort = peer.port ?? 0
    handle.setNoDelay(true)
    // A delay of 0 keeps the system's default.
    if (hasKeepAlive) handle.setKeepAlive(true, 0)
    handle.useUserBuffer(sharedInputBytes)
    handle.onread = () => this.received()
    handle.readStart()
  }

  /** The file descriptor for direct writes; -1 if the connection is closed or a write is pending. */
  get descriptor(): number {
    const { handle } = this
    return handle === null || this.isWaitingForDrain ? -1 : handle.fd
  }

  private received(): void {
    const count = this.binding.streamBaseState[this.binding.kReadBytesOrError] as number
    if (count > 0) this.handler.onData(sharedInputBytes, sharedInputView, count)
    else if (count === UV_EOF) this.inputEnded()
    else if (count < 0) this.close(systemError('read', count))
  }

  private inputEnded(): void {
    this.hasPeerEnded = true
    this.endings.add(() => {
      if (this.handle !== null) this.handler.onEnd()
      this.closeIfBothEnded()
    })
  }

  write(bytes: Uint8Array, length: number): boolean {
    if (this.handle === null) return true
    const isTaken = writeDirectly(this.handle, bytes.subarray(0, length), this.completed, this.binding)
    this.isWaitingForDrain = !isTaken
    return isTaken
  }

  private writeCompleted(isGood: boolean): void {
    this.isWaitingForDrain = false
    if (!isGood) this.destroy()
    else if (this.handle !== null) this.handler.onDrain()
  }

  pause(): void {
    this.handle?.readStop()
  }

  resume(): void {
    if (!this.hasPeerEnded) this.handle?.readStart()
  }

  end(): void {
    if (this.handle === null || this.isEnding) return
    this.isEnding = true
    const request = new this.binding.ShutdownWrap()
    request.oncomplete = () => this.shutDown()
    // A result other than 0 means that `oncomplete` will not be called.
    if (this.handle.shutdown(request) !== 0) this.shutDown()
  }

  private shutDown(): void {
    this.isShutDown = true
    this.closeIfBothEnded()
  }

  private closeIfBothEnded(): void {
    if (this.hasPeerEnded && this.isShutDown) this.close(null)
  }

  destroy(): void {
    this.close(null)
  }

  private close(error: Error | null): void {
    const { handle } = this
    if (handle === null) return
    this.handle = null
    handle.readStop()
    this.endings.add(() => handle.close(() => this.closed(error)))
  }

  private closed(error: Error | null): void {
    const { handler } = this
    this.handler = noopConnectionHandler
    handler.onClose(error)
    this.gone()
  }
}

/** The undocumented part of a `net.Server`: its native handle, which calls `onconnection`. */
interface InsideServer {
  _handle?: { onconnection?: unknown } | null
}

/**
 * Passes the new connections of a listening `server` to `accept` instead of its `connection` event. If Node's internals do not
 * have the expected shape, the event keeps firing.
 */
export function interceptConnections(server: Server, accept: (handle: TcpHandle) => void): void {
  const { _handle: listening } = server as unknown as InsideServer
  if (typeof listening !== 'object' || listening === null) return
  const { onconnection: acceptSocket } = listening
  if (typeof acceptSocket !== 'function') return
  // All handles have the same shape, so one successful check is enough.
  let isKnown = false
  listening.onconnection = function (this: unknown, status: unknown, handle: unknown): void {
    isKnown ||= isTcpHandle(handle)
    if (status === 0 && isKnown) accept(handle as TcpHandle)
    else acceptSocket.call(this, status, handle)
  }
}

function isTcpHandle(handle: unknown): handle is TcpHandle {
  if (typeof handle !== 'object' || handle === null) return false
  const known = handle as Partial<TcpHandle>
  return typeof known.fd === 'number' && CALLS.every((name) => typeof known[name] === 'function')
}

function systemError(call: string, status: number): Error {
  // A static import would load all of `node:util` in every thread.
  const code = process.getBuiltinModule('node:util').getSystemErrorName(status)
  return Object.assign(new Error(`${call} ${code}`), { code })
}
