import type { ConnectionHandler, NetworkConnection } from '@tskeeper/server'
import type { PausableResource, ServerLifecycle } from './server-lifecycle.ts'

/** Wraps a server's real connection, so that it is suspended when the server is paused and closed when the server is killed. */
export class PausableConnection implements NetworkConnection, ConnectionHandler, PausableResource {
  readonly remoteAddress: string
  readonly remotePort: number
  handler: ConnectionHandler
  readonly #life: ServerLifecycle
  readonly #socket: NetworkConnection
  /** The server has paused the connection. */
  #isPaused = false

  constructor(life: ServerLifecycle, socket: NetworkConnection, handler: ConnectionHandler) {
    this.remoteAddress = socket.remoteAddress
    this.remotePort = socket.remotePort
    this.handler = handler
    this.#life = life
    this.#socket = socket
    socket.handler = this
    life.addResource(this)
    if (life.isPaused) socket.pause()
  }

  // ---- socket events

  onData(bytes: Uint8Array, view: DataView, length: number): void {
    if (!this.#life.isHeld) {
      this.#life.dispatch(() => this.handler.onData(bytes, view, length))
      return
    }
    // Copy the bytes. `slice` would not copy a Buffer.
    const copy = new Uint8Array(bytes.subarray(0, length))
    this.#life.dispatch(() => this.handler.onData(copy, new DataView(copy.buffer), length))
  }

  onDrain(): void {
    this.#life.dispatch(() => this.handler.onDrain())
  }

  onEnd(): void {
    this.#life.dispatch(() => this.handler.onEnd())
  }

  onClose(error: Error | null): void {
    this.#life.removeResource(this)
    this.#life.dispatch(() => this.handler.onClose(error))
  }

  // ---- calls from the server

  write(bytes: Uint8Array, length: number): boolean {
    return this.#life.isAlive ? this.#socket.write(bytes, length) : true
  }

  pause(): void {
    this.#isPaused = true
    this.#socket.pause()
  }

  resume(): void {
    this.#isPaused = false
    if (!this.#life.isPaused) this.#socket.resume()
  }

  end(): void {
    this.#socket.end()
  }

  destroy(): void {
    this.#socket.destroy()
  }

  // ---- pause and kill

  held(isHeld: boolean): void {
    if (isHeld) this.#socket.pause()
    else if (!this.#isPaused) this.#socket.resume()
  }

  lost(): void {
    this.#socket.destroy()
  }
}
