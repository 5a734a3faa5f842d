// A deterministic in-memory network, timers and clock for several servers. Events happen only in `settle` and `advance`.

import { ManualTime } from '../../../../tests/support/manual-time.ts'
import type {
  ConnectionAttempt,
  ConnectionHandler,
  ConnectOptions,
  Listener,
  ListenOptions,
  Network,
  NetworkConnection,
} from '../../src/runtime/network.ts'
import type { Clock, Timers } from '../../src/runtime/runtime.ts'

const idle: ConnectionHandler = { onData() {}, onDrain() {}, onEnd() {}, onClose() {} }

/** One end of a connection. */
export class MemoryConnection implements NetworkConnection {
  readonly remoteAddress = '127.0.0.1'
  readonly remotePort: number
  handler: ConnectionHandler = idle
  isClosed = false
  /** While false, written data is buffered and the connection reports backpressure. */
  #isOpen = true
  #held: Uint8Array[] = []
  /** Everything that this end has written. */
  readonly written: Uint8Array[] = []
  peer: MemoryConnection | null = null
  readonly #world: InMemoryRuntime

  constructor(world: InMemoryRuntime, remotePort: number) {
    this.#world = world
    this.remotePort = remotePort
  }

  write(bytes: Uint8Array, length: number): boolean {
    const copy = bytes.slice(0, length)
    this.written.push(copy)
    if (this.#isOpen) this.#pass(copy)
    else this.#held.push(copy)
    return this.#isOpen
  }

  /** Buffers further writes, as if the peer had stopped reading. */
  hold(): void {
    this.#isOpen = false
  }

  release(): void {
    this.#isOpen = true
    for (const bytes of this.#held.splice(0)) this.#pass(bytes)
    this.handler.onDrain()
  }

  #pass(bytes: Uint8Array): void {
    const { peer } = this
    this.#world.time.soon(() => {
      if (peer === null || peer.isClosed) return
      peer.handler.onData(bytes, new DataView(bytes.buffer, bytes.byteOffset, bytes.length), bytes.length)
    })
  }

  pause(): void {}

  resume(): void {}

  end(): void {
    const { peer } = this
    this.#world.time.soon(() => {
      if (peer !== null && !peer.isClosed) peer.handler.onEnd()
    })
  }

  destroy(): void {
    if (this.isClosed) return
    this.isClosed = true
    this.#world.time.soon(() => this.handler.onClose(null))
    const { peer } = this
    this.#world.time.soon(() => {
      if (peer !== null && !peer.isClosed) {
        peer.isClosed = true
        peer.handler.onClose(null)
      }
    })
  }
}

export class InMemoryRuntime implements Network {
  readonly time: ManualTime = new ManualTime()
  readonly #listeners = new Map<string, (connection: NetworkConnection) => void>()
  /** Addresses that cannot be bound. */
  readonly taken = new Set<string>()
  /** The client ends of all opened connections, with their destinations. */
  readonly dialled: { readonly to: string; readonly connection: MemoryConnection }[] = []

  get runtime(): { network: Network; timers: Timers; clock: Clock } {
    return { network: this, timers: this.time, clock: this.time }
  }

  listen(
    { host, port }: ListenOptions,
    accept: (connection: NetworkConnection) => void,
    ready: (error: Error | null, port: number) => void,
  ): Listener {
    const address = `${host}:${port}`
    const isTaken = this.taken.has(address) || this.#listeners.has(address)
    if (!isTaken) this.#listeners.set(address, accept)
    this.time.soon(() => (isTaken ? ready(new Error(`${address} is in use`), 0) : ready(null, port)))
    return {
      port,
      close: (done) => {
        if (!isTaken) this.#listeners.delete(address)
        done()
      },
    }
  }

  connect(
    { host, port }: ConnectOptions,
    handler: ConnectionHandler,
    ready: (error: Error | null, connection: NetworkConnection | null) => void,
  ): ConnectionAttempt {
    let isCancelled = false
    const to = `${host}:${port}`
    this.time.soon(() => {
      if (isCancelled) return
      const accept = this.#listeners.get(to)
      if (accept === undefined) {
        ready(new Error(`nobody listens at ${to}`), null)
        return
      }
      const near = this.pair(accept, port)
      near.handler = handler
      this.dialled.push({ to, connection: near })
      ready(null, near)
    })
    return {
      cancel: () => {
        isCancelled = true
      },
    }
  }

  /** A new connection whose other end is given to `accept`. */
  pair(accept: (connection: NetworkConnection) => void, port: number): MemoryConnection {
    const near = new MemoryConnection(this, port)
    const far = new MemoryConnection(this, 40_000 + this.dialled.length)
    near.peer = far
    far.peer = near
    accept(far)
    return near
  }

  /** Runs all pending events without advancing the clock. */
  settle(): void {
    this.time.settle()
  }

  /** Lets time pass and fires the timers that are due in it, each at its time. */
  advance(durationMs: number): void {
    this.time.advance(durationMs)
  }
}
