// DNS lookups and TCP/TLS handshakes in progress. They outlive the connection attempt that began them, because a slow server looks like a
// dead one: the client quickly tries the next server, but can still use a late result.

import { afterDeadline } from '../runtime/deadline.ts'
import type { ClientRuntime, TimerHandle } from '../runtime/runtime.ts'
import type { TransportConnection, TransportHandler, TransportTarget } from '../transport/transport.ts'

export type LookupCallback<Item> = (error: Error | null, found: readonly Item[]) => void

/** Concurrent DNS lookups of one name by successive connection attempts. The first successful result goes to the newest attempt. */
export class DnsLookupRace<Item> {
  readonly #query: (done: LookupCallback<Item>) => void
  #pending: { done: LookupCallback<Item> } | null = null

  constructor(query: (done: LookupCallback<Item>) => void) {
    this.#query = query
  }

  get isPending(): boolean {
    return this.#pending !== null
  }

  /** Starts another lookup. If it fails, only this call's `done` gets the error. */
  query(done: LookupCallback<Item>): void {
    const pending = this.#pending ?? { done }
    this.#pending = pending
    pending.done = done
    this.#query((error, found) => {
      if (this.#pending !== pending) return
      if (error !== null) return done(error, found)
      this.#pending = null
      pending.done(null, found)
    })
  }

  cancel(): void {
    this.#pending = null
  }
}

/** The attempt that uses a socket. */
interface SocketUser {
  readonly handler: TransportHandler
  /** Called just before the handler gets the open socket. */
  onHandshake(durationMs: number): void
}

/** A socket whose handshake continues after `destroy`, until it is `lifetimeMs` old, so that a later connection attempt can reuse it. */
export class ReattachableSocket implements TransportConnection, TransportHandler {
  readonly target: TransportTarget
  /** Whether the socket has carried a connect request. */
  wasUsed = false
  handshakeMs = 0
  readonly #runtime: ClientRuntime
  readonly #lifetimeMs: number
  readonly #startedMs: number
  readonly #onLateOpen: () => void
  #state: 'opening' | 'open' | 'used' | 'closed' = 'opening'
  #transport: TransportConnection | null = null
  /** The connection attempt that uses this socket, or null between attempts. */
  #user: SocketUser | null = null
  #expiry: TimerHandle | null = null

  /** `onLateOpen` is called if the socket opens between attempts. */
  constructor(runtime: ClientRuntime, target: TransportTarget, lifetimeMs: number, onLateOpen: () => void) {
    this.#onLateOpen = onLateOpen
    this.target = target
    this.#runtime = runtime
    this.#lifetimeMs = lifetimeMs
    this.#startedMs = runtime.clock.monotonicMs()
  }

  /** Whether the socket can still carry a connect request. */
  get isPending(): boolean {
    return this.#state === 'opening' || this.isReady
  }

  /** Whether the socket is open and available to a connection attempt. */
  get isReady(): boolean {
    return this.#state === 'open'
  }

  leadsTo({ host, address, port }: TransportTarget): boolean {
    return this.target.host === host && this.target.address === address && this.target.port === port
  }

  attach(user: SocketUser): void {
    this.#user = user
    this.#expiry?.cancel()
    this.#transport ??= this.#runtime.transport.connect(this.target, this)
    if (this.isReady) this.#handOver()
  }

  openInBackground(): void {
    this.#transport = this.#runtime.transport.connect(this.target, this)
    this.destroy()
  }

  /** Closes the socket without telling the handler. */
  discard(): void {
    if (this.#state === 'closed') return
    this.#state = 'closed'
    this.#user = null
    this.#expiry?.cancel()
    this.#transport?.destroy()
  }

  write(bytes: Uint8Array, length: number): boolean {
    return this.#transport === null || this.#transport.write(bytes, length)
  }

  destroy(): void {
    const leftMs = this.#startedMs + this.#lifetimeMs - this.#runtime.clock.monotonicMs()
    if (this.#state !== 'opening' || leftMs <= 0) return this.discard()
    this.#user = null
    this.#expiry = afterDeadline(this.#runtime, leftMs, () => this.discard())
  }

  onOpen(): void {
    if (this.#state !== 'opening') return
    this.#state = 'open'
    this.handshakeMs = this.#runtime.clock.monotonicMs() - this.#startedMs
    this.#expiry?.cancel()
    this.#handOver()
  }

  #handOver(): void {
    if (this.#user === null) return this.#onLateOpen()
    this.#state = 'used'
    this.wasUsed = true
    this.#user.onHandshake(this.handshakeMs)
    this.#user.handler.onOpen()
  }

  onData(bytes: Uint8Array, view: DataView, length: number): void {
    // Discard an idle socket that receives data: no ZooKeeper server sends before the connect request.
    if (this.#user === null) this.discard()
    else this.#user.handler.onData(bytes, view, length)
  }

  onDrain(): void {
    this.#user?.handler.onDrain()
  }

  onClose(error: Error | null): void {
    const handler = this.#user?.handler
    this.discard()
    handler?.onClose(error)
  }
}
