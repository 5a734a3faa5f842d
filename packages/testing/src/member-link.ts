import { setImmediate } from 'node:timers'
import type { ConnectionHandler, NetworkConnection } from '@tskeeper/server'
import type { PausableResource, ServerLifecycle } from './server-lifecycle.ts'

/** Backpressure: `write` returns false when more bytes than this are queued for the peer. */
const WAITING_BYTES_MAX = 1024 * 1024

/** A member's host name, and the lifecycle of its current server instance. */
export interface MemberEndpoint {
  readonly host: string
  readonly life: ServerLifecycle
}

/** The part of the network that a link uses. */
export interface LinkNetwork {
  isCut(one: string, other: string): boolean
  /** Called when this end has closed. */
  ended(end: LinkEnd): void
}

/** An event from the other side: bytes, the end of its sending side, or the end of the connection. */
type Item = Uint8Array | 'end' | 'gone'

/** Ignores all events, until the server sets its own handler. */
export const noOpConnectionHandler: ConnectionHandler = {
  onData(): void {},
  onDrain(): void {},
  onEnd(): void {},
  onClose(): void {},
}

/** Returns the two ends of a new link: first the end of the member that connects, then the end of the other member. */
export function createLinkPair(
  network: LinkNetwork,
  from: MemberEndpoint,
  to: MemberEndpoint,
  fromPort: number,
): readonly [LinkEnd, LinkEnd] {
  const near = new LinkEnd(network, from, to.host, fromPort)
  const far = new LinkEnd(network, to, from.host, fromPort)
  near.peer = far
  far.peer = near
  return [near, far]
}

/** One end of a link between two members. */
export class LinkEnd implements NetworkConnection, PausableResource {
  readonly remoteAddress = '127.0.0.1'
  readonly remotePort: number
  handler: ConnectionHandler = noOpConnectionHandler
  /** The other end of the link. Set before a server gets this end. */
  peer: LinkEnd | null = null
  readonly #network: LinkNetwork
  readonly #endpoint: MemberEndpoint
  readonly #peerHost: string
  /** The undelivered bytes and events for this end, and their size in bytes. */
  #inbox: Item[] = []
  #inboxBytes = 0
  #isOpen = true
  #isPaused = false
  #isDeliveryDue = false
  #hasEnded = false
  #hasPeerEnded = false
  #isWaitingForDrain = false

  constructor(network: LinkNetwork, endpoint: MemberEndpoint, peerHost: string, port: number) {
    this.#network = network
    this.#endpoint = endpoint
    this.#peerHost = peerHost
    this.remotePort = port
    endpoint.life.addResource(this)
  }

  // ---- calls from the server

  write(bytes: Uint8Array, length: number): boolean {
    const { peer } = this
    if (!this.#isOpen || this.#hasEnded || peer === null) return true
    // Copy the bytes. `slice` would not copy a Buffer.
    peer.#arrive(new Uint8Array(bytes.subarray(0, length)))
    if (peer.#inboxBytes <= WAITING_BYTES_MAX) return true
    this.#isWaitingForDrain = true
    return false
  }

  pause(): void {
    this.#isPaused = true
  }

  resume(): void {
    this.#isPaused = false
    this.deliverSoon()
  }

  end(): void {
    if (!this.#isOpen || this.#hasEnded) return
    this.#hasEnded = true
    if (this.peer !== null) this.peer.#arrive('end')
    if (this.#hasPeerEnded) this.#close()
  }

  destroy(): void {
    if (!this.#isOpen) return
    if (this.peer !== null) this.peer.#arrive('gone')
    this.#close()
  }

  // ---- input from the peer

  #arrive(item: Item): void {
    if (!this.#isOpen) return
    this.#inbox.push(item)
    if (typeof item !== 'string') this.#inboxBytes += item.length
    this.deliverSoon()
  }

  get #isReadable(): boolean {
    return this.#isOpen && !this.#isPaused && !this.#network.isCut(this.#endpoint.host, this.#peerHost)
  }

  /** Delivers the waiting items at the end of this turn, unless the link is paused or cut. */
  deliverSoon(): void {
    if (this.#isDeliveryDue || this.#inbox.length === 0 || !this.#isReadable) return
    this.#isDeliveryDue = true
    setImmediate(() => this.#endpoint.life.dispatch(() => this.#deliver()))
  }

  #deliver(): void {
    this.#isDeliveryDue = false
    const items = this.#inbox
    this.#inbox = []
    let count = 0
    while (count < items.length && this.#isReadable) this.#deliverOne(items[count++] as Item)
    // Items that arrived meanwhile follow the remaining ones.
    if (this.#isOpen) this.#inbox = [...items.slice(count), ...this.#inbox]
    this.deliverSoon()
    if (this.peer !== null && this.#inboxBytes <= WAITING_BYTES_MAX / 2) this.peer.#drained()
  }

  #deliverOne(item: Item): void {
    if (item === 'end' || item === 'gone') {
      this.#deliverEnd(item)
      return
    }
    this.#inboxBytes -= item.length
    this.handler.onData(item, new DataView(item.buffer, item.byteOffset, item.length), item.length)
  }

  #deliverEnd(item: 'end' | 'gone'): void {
    if (!this.#hasPeerEnded) {
      this.#hasPeerEnded = true
      this.handler.onEnd()
    }
    if (this.#isOpen && (item === 'gone' || this.#hasEnded)) this.#close()
  }

  #drained(): void {
    if (!this.#isWaitingForDrain) return
    this.#isWaitingForDrain = false
    setImmediate(() => {
      this.#endpoint.life.dispatch(() => {
        if (this.#isOpen) this.handler.onDrain()
      })
    })
  }

  #close(): void {
    const { life } = this.#endpoint
    this.#isOpen = false
    this.#inbox = []
    this.#inboxBytes = 0
    life.removeResource(this)
    this.#network.ended(this)
    setImmediate(() => life.dispatch(() => this.handler.onClose(null)))
  }

  // ---- pause and kill

  held(): void {}

  lost(): void {
    this.destroy()
  }
}
