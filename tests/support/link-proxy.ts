// Proxies for the links between the members of an ensemble. A test can cut or stop each of them. Every ordered pair of members
// has one: server 1 reaches server 2 through another proxy than server 3 does.

import { type Readable, Transform } from 'node:stream'
import { ByteWriter } from '@tskeeper/protocol'
import type { MemberPorts } from './process-ensemble.ts'
import { type ProxyLink, TcpProxy } from './tcp-proxy.ts'

/** An election handshake is `long version | long server id | string address`. */
const HANDSHAKE_ADDRESS_OFFSET = 16

/** The state of a link: normal, reset and refused, or open without any data passing. */
export type LinkState = 'whole' | 'cut' | 'held'

/** Receives the bytes between a member and the one that it connected to. */
export type LinkTap = (from: number, to: number, way: 'there' | 'back', bytes: Buffer) => void

interface Link {
  readonly quorum: PortProxy
  readonly election: PortProxy
}

export class LinkProxies implements AsyncDisposable {
  readonly #links = new Map<string, Link>()
  /** Receives the data on the links of learners; null for none. */
  tap: LinkTap | null = null
  readonly #roundTripMs: number

  constructor(roundTripMs = 0) {
    this.#roundTripMs = roundTripMs
  }

  /** Opens a proxy from each member to each other one. */
  async open(members: ReadonlyMap<number, MemberPorts>): Promise<void> {
    for (const from of members.keys()) {
      for (const [to, ports] of members) if (from !== to) await this.#openLink(from, to, ports)
    }
  }

  async #openLink(from: number, to: number, ports: MemberPorts): Promise<void> {
    const distant = (source: Readable): Readable =>
      this.#roundTripMs === 0 ? source : source.pipe(delaying(this.#roundTripMs / 2))
    const quorum = new PortProxy(ports.quorum, ({ client, server }) => {
      client.on('data', (bytes) => this.tap?.(from, to, 'there', bytes))
      server.on('data', (bytes) => this.tap?.(from, to, 'back', bytes))
      distant(client).pipe(server)
      distant(server).pipe(client)
    })
    const election = new PortProxy(ports.election, ({ client, server }) => {
      distant(client.pipe(announcing(this.#linkOf(to, from).election.address))).pipe(server)
      distant(server).pipe(client)
    })
    this.#links.set(keyOf(from, to), { quorum: await quorum.listen(), election: await election.listen() })
  }

  #linkOf(from: number, to: number): Link {
    const link = this.#links.get(keyOf(from, to))
    if (link === undefined) throw new Error(`there is no link from ${from} to ${to}`)
    return link
  }

  /** The ports at which `from` reaches `to`. */
  addressOf(from: number, to: number): { readonly quorum: number; readonly election: number } {
    const { quorum, election } = this.#linkOf(from, to)
    return { quorum: quorum.port, election: election.port }
  }

  /** Changes the links between two members in both directions. */
  set(one: number, other: number, state: LinkState): void {
    for (const key of [keyOf(one, other), keyOf(other, one)]) {
      const link = this.#links.get(key)
      link?.quorum.set(state)
      link?.election.set(state)
    }
  }

  get #proxies(): PortProxy[] {
    return [...this.#links.values()].flatMap(({ quorum, election }) => [quorum, election])
  }

  healAll(): void {
    for (const proxy of this.#proxies) proxy.set('whole')
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const proxy of this.#proxies) await proxy.close()
  }
}

function keyOf(from: number, to: number): string {
  return `${from}-${to}`
}

/** The proxy for one port of a member. It has no queue: if one side does not read, the proxy does not read from the other. */
class PortProxy extends TcpProxy {
  readonly #pipe: (link: ProxyLink) => void
  #isHeld = false

  constructor(serverPort: number, pipe: (link: ProxyLink) => void) {
    super(serverPort, { allowHalfOpen: true })
    this.#pipe = pipe
  }

  set(state: LinkState): void {
    this.isClosed = state === 'cut'
    this.#isHeld = state === 'held'
    for (const socket of this.sockets) {
      if (state === 'cut') socket.resetAndDestroy()
      else if (state === 'held') socket.pause()
      else socket.resume()
    }
  }

  protected override relay(link: ProxyLink): void {
    const { client, server } = link
    this.#pipe(link)
    if (this.#isHeld) for (const socket of [client, server]) socket.pause()
  }
}

/** Passes on each piece after this time, without a limit on the bytes in flight. Timers of one length fire in order. */
function delaying(delayMs: number): Transform {
  return new Transform({
    transform(bytes: Buffer, _encoding, done) {
      setTimeout(() => this.push(bytes), delayMs)
      done()
    },
    flush: (done) => void setTimeout(done, delayMs),
  })
}

/**
 * Replaces the address in an election handshake, which arrives in one segment. A member with a larger id calls back at that address,
 * and would bypass the proxies if it were the real one.
 */
function announcing(proxyAddress: string): Transform {
  let isFirst = true
  return new Transform({
    transform(bytes: Buffer, _encoding, done) {
      if (!isFirst) return done(null, bytes)
      isFirst = false
      const end = HANDSHAKE_ADDRESS_OFFSET + 4 + bytes.readInt32BE(HANDSHAKE_ADDRESS_OFFSET)
      const address = new ByteWriter()
      address.writeString(proxyAddress)
      done(null, Buffer.concat([bytes.subarray(0, HANDSHAKE_ADDRESS_OFFSET), address.toBytes(), bytes.subarray(end)]))
    },
  })
}
