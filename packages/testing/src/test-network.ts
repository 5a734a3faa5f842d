// The network of one run of a server. Clients connect through a real port, and other members through memory.

import { setImmediate } from 'node:timers'
import {
  type ConnectionAttempt,
  type ConnectionHandler,
  type ConnectOptions,
  type Listener,
  type ListenOptions,
  type Network,
  type NetworkConnection,
} from '@tskeeper/server'
import type { ClientPort } from './client-port.ts'
import { noOpConnectionHandler } from './member-link.ts'
import type { MemberNetwork } from './member-network.ts'
import { PausableConnection } from './pausable-connection.ts'
import type { ServerLifecycle } from './server-lifecycle.ts'

type Accept = (connection: NetworkConnection) => void
type Ready = (error: Error | null, port: number) => void

export class TestNetwork implements Network {
  readonly #life: ServerLifecycle
  readonly #host: string
  readonly #clientPort: ClientPort
  readonly #members: MemberNetwork

  /** `host` is the server's host name in the member list. */
  constructor(life: ServerLifecycle, host: string, clientPort: ClientPort, members: MemberNetwork) {
    this.#life = life
    this.#host = host
    this.#clientPort = clientPort
    this.#members = members
  }

  listen(options: ListenOptions, accept: Accept, ready: Ready): Listener {
    if (options.port === this.#clientPort.port) return this.#listenForClients(accept, ready)
    if (options.host === '' || options.host === this.#host) return this.#listenForMembers(options.port, accept, ready)
    return this.#listenElsewhere(options, accept, ready)
  }

  connect(
    options: ConnectOptions,
    handler: ConnectionHandler,
    ready: (error: Error | null, connection: NetworkConnection | null) => void,
  ): ConnectionAttempt {
    const life = this.#life
    if (this.#members.hosts.has(options.host)) return this.#members.connect({ host: this.#host, life }, options, handler, ready)
    return this.#clientPort.network.connect(options, noOpConnectionHandler, (error, connection) => {
      const socket = connection === null ? null : new PausableConnection(life, connection, handler)
      life.dispatch(() => ready(error, socket))
    })
  }

  #listenForClients(accept: Accept, ready: Ready): Listener {
    const { port } = this.#clientPort
    const life = this.#life
    this.#clientPort.give((connection) => this.#acceptClient(connection, accept))
    const close = (): void => this.#clientPort.give(null)
    const resource = { held: () => {}, lost: close }
    life.addResource(resource)
    setImmediate(() => life.dispatch(() => ready(null, port)))
    return {
      port,
      close: (done) => {
        life.removeResource(resource)
        close()
        setImmediate(() => life.dispatch(done))
      },
    }
  }

  #listenForMembers(port: number, accept: Accept, ready: Ready): Listener {
    const life = this.#life
    const endpoint = { host: this.#host, life }
    const isBound = this.#members.listen(endpoint, port, accept)
    const error = Object.assign(new Error(`listen EADDRINUSE ${this.#host}:${port}`), { code: 'EADDRINUSE' })
    setImmediate(() => life.dispatch(() => (isBound ? ready(null, port) : ready(error, 0))))
    return {
      port,
      close: (done) => {
        if (isBound) this.#members.close(endpoint, port)
        setImmediate(() => life.dispatch(done))
      },
    }
  }

  /** Listens on a real port, for an address that a reconfiguration has assigned to the server. */
  #listenElsewhere(options: ListenOptions, accept: Accept, ready: Ready): Listener {
    const life = this.#life
    const listener = this.#clientPort.network.listen(
      options,
      (connection) => this.#acceptClient(connection, accept),
      (error, port) => life.dispatch(() => ready(error, port)),
    )
    const resource = { held: () => {}, lost: () => listener.close(() => {}) }
    life.addResource(resource)
    return {
      get port(): number {
        return listener.port
      },
      close: (done) => {
        life.removeResource(resource)
        listener.close(() => life.dispatch(done))
      },
    }
  }

  #acceptClient(connection: NetworkConnection, accept: Accept): void {
    const socket = new PausableConnection(this.#life, connection, noOpConnectionHandler)
    this.#life.dispatch(() => accept(socket))
  }
}
