// A proxy to a server on loopback. A test can cut its connections, stall them, refuse new ones, or drop the server's replies.

import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net'

const HOST = '127.0.0.1'

/** A client's connection to the proxy, and the proxy's connection to the server. If one closes, so does the other. */
export interface ProxyLink {
  readonly client: Socket
  readonly server: Socket
  cut(): void
}

export class TcpProxy implements AsyncDisposable {
  readonly #listener: Server
  readonly #allowHalfOpen: boolean
  readonly #serverPort: number
  readonly #links = new Set<ProxyLink>()
  /** If true, the proxy breaks new connections at once. */
  isClosed = false
  /** If true, the server gets the requests, but the client gets no reply. */
  swallowsReplies = false
  /** Sees what the server sends. */
  onReply: (chunk: Buffer) => void = () => undefined
  /** The number of connections that the proxy has passed on. */
  count = 0

  constructor(serverPort: number, { allowHalfOpen = false } = {}) {
    this.#listener = createServer({ allowHalfOpen }, (client) => this.#accept(client))
    this.#allowHalfOpen = allowHalfOpen
    this.#serverPort = serverPort
  }

  static start(serverPort: number): Promise<TcpProxy> {
    return new TcpProxy(serverPort).listen()
  }

  async listen(): Promise<this> {
    await once(this.#listener.listen(0, HOST), 'listening')
    return this
  }

  get port(): number {
    return (this.#listener.address() as AddressInfo | null)?.port ?? 0
  }

  get address(): string {
    return `${HOST}:${this.port}`
  }

  /** Breaks every connection. */
  cut(): void {
    for (const link of this.#links) link.cut()
  }

  /** Breaks every connection, and refuses new ones until `unblock`. */
  block(): void {
    this.isClosed = true
    this.cut()
  }

  unblock(): void {
    this.isClosed = false
  }

  /** Half-closes every connection towards the client. Data in flight still arrives. */
  halfClose(): void {
    for (const { client } of this.#links) client.end()
  }

  /** Stops all data on the existing connections in both directions; new connections work. */
  stall(): void {
    for (const socket of this.sockets) socket.pause()
  }

  protected get sockets(): Socket[] {
    return [...this.#links].flatMap(({ client, server }) => [client, server])
  }

  /** Passes on the data of a new link. A subclass overrides this to inspect, delay or drop them. */
  protected relay({ client, server }: ProxyLink): void {
    client.on('data', (chunk) => server.write(chunk))
    server.on('data', (chunk: Buffer) => {
      this.onReply(chunk)
      if (!this.swallowsReplies) client.write(chunk)
    })
  }

  #accept(client: Socket): void {
    if (this.isClosed) return void client.destroy()
    this.count += 1
    const server = connect({ host: HOST, port: this.#serverPort, allowHalfOpen: this.#allowHalfOpen })
    const cut = (): void => {
      this.#links.delete(link)
      client.destroy()
      server.destroy()
    }
    const link = { client, server, cut }
    this.#links.add(link)
    for (const socket of [client, server]) socket.setNoDelay(true).on('error', cut).on('close', cut)
    this.relay(link)
  }

  /** Breaks every connection and frees the port. */
  async close(): Promise<void> {
    this.cut()
    await new Promise((resolve) => this.#listener.close(resolve))
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}
