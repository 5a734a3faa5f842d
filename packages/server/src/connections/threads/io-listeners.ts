// The listening sockets of an I/O thread, with or without TLS.

import { assert } from '@tskeeper/core'
import type { Listener, Network, NetworkConnection } from '../../runtime/network.ts'
import type { HandshakeGate, SecureNetwork, TlsOptions, TlsRuntime } from '../../runtime/tls.ts'
import {
  encodeHandshakeResult,
  type FromIoThreadMessage,
  type ListenCommand,
  type MessageSender,
  ToMainRecordKind,
} from './thread-messages.ts'

export interface IoListenersDeps {
  readonly network: Network
  /** The TLS implementation. If it is missing, only plain listeners can be opened. */
  readonly tls?: TlsRuntime
  readonly toMain: MessageSender<FromIoThreadMessage>
  /** Adds a record for the main thread. */
  readonly notifyMain: (id: number, kind: number, bytes: Uint8Array) => void
  readonly accept: (listener: number, socket: NetworkConnection) => void
}

export class IoListeners {
  private readonly deps: IoListenersDeps
  /** By listener id. The value is null while the listener waits for TLS to be set up. */
  private readonly listeners: Map<number, Listener | null> = new Map()
  private secure: Promise<SecureNetwork | null> = Promise.resolve(null)
  private readonly pendingQueries: Map<number, (isAllowed: boolean) => void> = new Map()
  private lastQueryId = 0
  /** Asks the main thread for permission before each TLS handshake, because the handshake limits apply to the whole server. */
  private readonly gate: HandshakeGate = {
    begin: (address) =>
      new Promise((resolve) => {
        this.lastQueryId = (this.lastQueryId + 1) | 0
        this.pendingQueries.set(this.lastQueryId, resolve)
        this.deps.notifyMain(this.lastQueryId, ToMainRecordKind.REQUEST_HANDSHAKE, encodeHandshakeResult(address, null))
      }),
    end: (address, error) => this.deps.notifyMain(0, ToMainRecordKind.HANDSHAKE, encodeHandshakeResult(address, error)),
  }

  constructor(deps: IoListenersDeps) {
    this.deps = deps
  }

  /** Sets or renews the TLS options. The main thread has already validated them. */
  encrypt(options: TlsOptions): void {
    this.secure = this.secure.then((secure) => {
      if (secure === null) return this.deps.tls?.secure(options, this.gate) ?? null
      secure.renew(options)
      return secure
    })
  }

  handshakeDecided(queryId: number, isAllowed: boolean): void {
    this.pendingQueries.get(queryId)?.(isAllowed)
    this.pendingQueries.delete(queryId)
  }

  listen(order: ListenCommand): void {
    if (order.encryption === 'never') {
      this.open(order, this.deps.network)
      return
    }
    this.listeners.set(order.listener, null)
    void this.secure.then((secure) => {
      assert(secure !== null, 'an I/O thread must receive the keys before it listens for TLS')
      if (this.listeners.has(order.listener)) this.open(order, order.encryption === 'unified' ? secure.unified : secure)
    })
  }

  private open({ listener, ...options }: ListenCommand, network: Network): void {
    const opened = network.listen(
      { ...options, isShared: true },
      (socket) => this.deps.accept(listener, socket),
      (error, boundPort) => this.deps.toMain.post({ kind: 'listening', listener, port: boundPort, error }, []),
    )
    this.listeners.set(listener, opened)
  }

  close(listener: number): void {
    this.listeners.get(listener)?.close(() => {})
    this.listeners.delete(listener)
    this.deps.toMain.post({ kind: 'closed' }, [])
  }

  closeAll(): void {
    for (const listener of this.listeners.keys()) this.close(listener)
  }
}
