// The main thread's view of the ports on which all I/O threads listen.

import type { Listener, ListenOptions, Network, NetworkConnection } from '../../runtime/network.ts'
import type { ListenCommand, ToIoThreadMessage } from './thread-messages.ts'

interface SharedListener {
  readonly accept: (connection: NetworkConnection) => void
  readonly ready: (error: Error | null, port: number) => void
  readonly options: Omit<ListenCommand, 'listener'>
  id: number
  port: number
  /** The number of threads that have not yet reported whether they are listening. */
  missingCount: number
}

export class SharedListeners {
  private readonly network: Network
  private readonly threadCount: number
  private readonly broadcast: (message: ToIoThreadMessage) => void
  private readonly listeners: Map<number, SharedListener> = new Map()
  private nextId = 1
  /** The number of listening sockets that the threads have yet to close. `afterClosing` runs when it reaches 0. */
  private closingCount = 0
  private readonly afterClosing: (() => void)[] = []

  constructor(network: Network, threadCount: number, broadcast: (message: ToIoThreadMessage) => void) {
    this.network = network
    this.threadCount = threadCount
    this.broadcast = broadcast
  }

  listen(
    options: ListenOptions,
    accept: SharedListener['accept'],
    ready: SharedListener['ready'],
    encryption: ListenCommand['encryption'],
  ): Listener {
    const listener = { accept, ready, options: { ...options, encryption }, id: 0, port: 0, missingCount: 0 }
    this.open(listener)
    return {
      get port(): number {
        return listener.port
      },
      close: (done) => this.close(listener.id, done),
    }
  }

  private open(listener: SharedListener): void {
    listener.id = this.nextId++
    listener.missingCount = this.threadCount
    this.listeners.set(listener.id, listener)
    const probe = (): void => this.probe({ ...listener.options, listener: listener.id })
    // A server that moves to another address may keep its port, so the old sockets must close first.
    if (this.closingCount > 0) this.afterClosing.push(probe)
    else probe()
  }

  /**
   * Checks that the port is free by binding it exclusively. The threads bind with SO_REUSEPORT, so they would get no error if
   * another server with I/O threads already used the port.
   */
  private probe(order: ListenCommand): void {
    const probe = this.network.listen(
      order,
      (connection) => connection.destroy(),
      (error, port) => {
        if (error !== null) this.fail(order.listener, error)
        else
          probe.close(() => {
            if (this.listeners.has(order.listener)) this.broadcast({ kind: 'listen', order: { ...order, port } })
          })
      },
    )
  }

  /** Handles a thread's report that it is listening, or has failed to. */
  answered(id: number, port: number, error: Error | null): void {
    const listener = this.listeners.get(id)
    if (listener === undefined) return
    listener.port = port
    // Retry if another program took the auto-assigned port after the probe. Match the message, as errors from threads lose their code.
    if (listener.options.port === 0 && error?.message.includes('EADDRINUSE') === true) {
      this.close(id, () => {})
      this.open(listener)
    } else if (error !== null) this.fail(id, error)
    else if (--listener.missingCount === 0) listener.ready(null, port)
  }

  private fail(id: number, error: Error): void {
    const listener = this.listeners.get(id)
    if (listener !== undefined) this.close(id, () => listener.ready(error, 0))
  }

  accept(id: number, connection: NetworkConnection): void {
    const listener = this.listeners.get(id)
    if (listener === undefined) connection.destroy()
    else listener.accept(connection)
  }

  private close(id: number, done: () => void): void {
    this.listeners.delete(id)
    this.closingCount += this.threadCount
    this.afterClosing.push(done)
    this.broadcast({ kind: 'close', listener: id })
  }

  /** Handles a thread's report that it has closed a listening socket. */
  closed(): void {
    if (--this.closingCount === 0) for (const action of this.afterClosing.splice(0)) action()
  }
}
