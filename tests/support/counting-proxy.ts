// A proxy that counts requests and round trips, without a clock. The clients must run in this process.
//
// It holds back all replies until the server has answered every request and the clients have nothing more to send. Then it
// delivers them together, which ends a round trip. So the counts are those of a very slow link, however busy the machine is.

import type { Socket } from 'node:net'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { frameSplitter } from './raw-connection.ts'
import { type ProxyLink, TcpProxy } from './tcp-proxy.ts'

const EVENT_XID = -1
const PING_XID = -2
/** After this many turns of the event loop without a frame, the clients wait for a reply. */
const QUIET_TURNS = 10

export interface Cost {
  /** Includes handshakes, but no pings. */
  readonly requests: number
  readonly trips: number
  /** The size of the replies and events. */
  readonly bytesBack: number
}

export class CountingProxy extends TcpProxy {
  private readonly total = { requests: 0, trips: 0, bytesBack: 0 }
  /** The number of unanswered requests of each open connection. */
  private readonly unanswered = new Map<Socket, number>()
  private readonly held: { readonly client: Socket; readonly frame: Buffer | null }[] = []
  private quietTurns = 0
  private isDelivering = false

  static override start(serverPort: number): Promise<CountingProxy> {
    return new CountingProxy(serverPort).listen()
  }

  /** What all clients of the proxy spend while `work` runs. */
  async cost(work: () => Promise<unknown>): Promise<Cost> {
    const before = { ...this.total }
    await work()
    const { requests, trips, bytesBack } = this.total
    return { requests: requests - before.requests, trips: trips - before.trips, bytesBack: bytesBack - before.bytesBack }
  }

  protected override relay(link: ProxyLink): void {
    const { client, server } = link
    const count = (change: number): void => void this.unanswered.set(client, (this.unanswered.get(client) ?? 0) + change)
    // A four-letter word has no frames. Its first byte would begin a length of over a gigabyte.
    client.once('data', (first: Buffer) => {
      if (first[0] !== 0) {
        super.relay(link)
        return void server.write(first)
      }
      let isConnected = false
      const onRequest = frameSplitter((frame) => {
        server.write(frame)
        if (isConnected && frame.readInt32BE(4) === PING_XID) return
        this.quietTurns = 0
        this.total.requests++
        count(1)
      })
      const onReply = frameSplitter((frame) => {
        const xid = isConnected ? frame.readInt32BE(4) : 0
        isConnected = true
        if (xid === PING_XID) return void client.write(frame)
        if (xid !== EVENT_XID) count(-1)
        this.total.bytesBack += frame.length
        this.hold(client, frame)
      })
      client.on('data', onRequest).on('close', () => {
        this.unanswered.delete(client)
        void this.deliver()
      })
      // The server closes the connection behind its last reply, which the client must still get.
      server.removeAllListeners('close').on('data', onReply)
      server.on('close', () => {
        this.unanswered.delete(client)
        this.hold(client, null)
      })
      onRequest(first)
    })
  }

  /** A null `frame` ends the connection. */
  private hold(client: Socket, frame: Buffer | null): void {
    this.held.push({ client, frame })
    this.quietTurns = 0
    void this.deliver()
  }

  private async deliver(): Promise<void> {
    if (this.isDelivering) return
    this.isDelivering = true
    while (this.quietTurns++ < QUIET_TURNS) await nextTurn()
    this.isDelivering = false
    if ([...this.unanswered.values()].some((count) => count > 0)) return
    const held = this.held.splice(0)
    if (held.some(({ frame }) => frame !== null)) this.total.trips++
    for (const { client } of held) client.cork()
    for (const { client, frame } of held) {
      if (frame === null) client.end()
      else client.write(frame)
    }
    for (const { client } of held) client.uncork()
  }
}
