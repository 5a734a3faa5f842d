// Limits the connections of one HTTP port. Health probes must always be answered, so a new connection is never refused. At the
// limit, the server closes a connection from the address that has the most. A client that floods the port thus loses only its own
// connections.

import type { Socket } from 'node:net'

/** Each HTTP connection takes a file descriptor away from ZooKeeper clients. */
export const HTTP_CONNECTIONS_MAX = 320
/** The share of connections that may have a request in progress. The rest is for clients that have not sent a request yet. */
const REQUESTS_SHARE = 0.8
/** The most requests of one connection that may wait behind the one in progress. */
const PIPELINED_MAX = 64

/** A request in progress. */
export interface ActiveHttpRequest {
  /** The server waits for the client to send or to read. */
  readonly isClientsTurn: boolean
  /** Closes the connection, and tells the client why unless the response has begun. */
  refuse(reason: string): void
}

interface Connection {
  readonly socket: Socket
  readonly address: string
  request: ActiveHttpRequest | null
  readonly pipelined: (() => ActiveHttpRequest)[]
}

export class HttpConnectionLimiter {
  /** Keyed by address and port, with the least recently active connection first. */
  private readonly connections = new Map<string, Connection>()
  private requestCount = 0
  private readonly connectionsMax: number
  private readonly requestsMax: number

  constructor(connectionsMax: number = HTTP_CONNECTIONS_MAX) {
    this.connectionsMax = connectionsMax
    this.requestsMax = Math.floor(connectionsMax * REQUESTS_SHARE)
  }

  add(socket: Socket): void {
    const name = peerName(socket)
    // Evict a connection with the same name. Names collide for sockets that were reset before being accepted, which have no address.
    const displaced = this.connections.has(name) ? name : this.connections.size >= this.connectionsMax ? this.choose(false) : null
    if (displaced !== null) this.remove(displaced)?.socket.destroy()
    this.connections.set(name, { socket, address: socket.remoteAddress ?? '', request: null, pipelined: [] })
    socket.on('close', () => {
      if (this.connections.get(name)?.socket === socket) this.remove(name)
    })
  }

  /**
   * Calls `begin` when the connection's earlier requests have ended. So a client that does not read holds at most one response in
   * memory.
   */
  enqueue(socket: Socket, begin: () => ActiveHttpRequest): void {
    const name = peerName(socket)
    const connection = this.connections.get(name)
    if (connection === undefined) return
    if (connection.request === null) this.begin(connection, begin)
    else if (connection.pipelined.push(begin) > PIPELINED_MAX)
      this.refuse(name, `More than ${PIPELINED_MAX} pipelined requests wait on this connection`)
  }

  /** The connection's request has ended. */
  ended(socket: Socket): void {
    const connection = this.connections.get(peerName(socket))
    if (connection === undefined || connection.request === null) return
    connection.request = null
    this.requestCount--
    this.progressed(socket)
    const next = connection.pipelined.shift()
    if (next !== undefined && !socket.destroyed) this.begin(connection, next)
  }

  /** The client has sent or read something. */
  progressed(socket: Socket): void {
    const name = peerName(socket)
    const connection = this.connections.get(name)
    if (connection === undefined) return
    this.connections.delete(name)
    this.connections.set(name, connection)
  }

  closeAll(): void {
    for (const { socket } of this.connections.values()) socket.destroy()
  }

  private begin(connection: Connection, begin: () => ActiveHttpRequest): void {
    const displaced = this.requestCount >= this.requestsMax ? this.choose(true) : null
    if (displaced !== null)
      this.refuse(
        displaced,
        `This port serves ${this.requestsMax} requests at a time, and this request was cancelled to make room for a newer one`,
      )
    this.progressed(connection.socket)
    this.requestCount++
    connection.request = begin()
  }

  /**
   * Chooses the connection to close, from those that have a request if `hasRequest`, and otherwise from those that have none.
   * Connections that wait for their client are closed before those that wait for the server.
   */
  private choose(hasRequest: boolean): string | null {
    const candidates = [...this.connections].filter(([, { request }]) => (request !== null) === hasRequest)
    const counts = new Map<string, number>()
    for (const [, { address }] of candidates) counts.set(address, (counts.get(address) ?? 0) + 1)
    const most = Math.max(...counts.values())
    const crowd = candidates.filter(([, { address }]) => counts.get(address) === most)
    return (crowd.find(([, { request }]) => request?.isClientsTurn) ?? crowd[0])?.[0] ?? null
  }

  private refuse(name: string, reason: string): void {
    this.remove(name)?.request?.refuse(reason)
  }

  private remove(name: string): Connection | undefined {
    const connection = this.connections.get(name)
    if (connection?.request) this.requestCount--
    this.connections.delete(name)
    return connection
  }
}

/** Identifies a connection. A TLS socket has the same name as its underlying socket. */
function peerName({ remoteAddress, remotePort }: Socket): string {
  return `${remoteAddress} ${remotePort}`
}
