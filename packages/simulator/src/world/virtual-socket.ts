// One end of a connection in a `VirtualNetwork`: its buffers, its retransmissions and the ways in which it closes.

import type { SeededRandom } from '@tskeeper/core'
import type { ConnectionHandler, NetworkConnection } from '@tskeeper/server'
import type { Machine, ProcessIncarnation } from './machine.ts'
import type { World } from './world.ts'

/** The time after which the system gives up a connection without progress, in milliseconds. */
const RETRANSMISSION_LIMIT_MS = 60_000
/** How long the server's end of a connection stalled by `holdBack` stays open after its last bytes. */
const LINGER_MS = 50
/** A bandwidth-limited link delivers a long write in segments, each of which takes this long. */
const SEGMENT_MS = 20

/** The behaviour of the network without faults. */
export interface NetworkProfile {
  /** The shortest and longest delay of a message, in milliseconds. */
  latencyMinMs: number
  latencyMaxMs: number
  /** The speed from which a write's transmission delay is computed. Writes queue behind each other only on links limited by `narrow`. */
  bytesPerMs: number
  /** The probability that a write arrives in several chunks. */
  splitRate: number
  /** A writer must wait when more bytes than this are in flight. */
  sendBufferBytes: number
}

/** What a socket needs of its network. */
interface Links {
  readonly world: World
  readonly random: SeededRandom
  readonly weather: NetworkProfile
  isCut(from: string, to: string): boolean
  latencyMs(from: string, to: string): number
  bytesPerMs(from: string, to: string): number | null
  permanentAddressOf(owner: SocketOwner): string
  forget(socket: VirtualSocket): void
}

/** The process at one end of a connection. */
export interface SocketOwner {
  readonly network: Links
  readonly machine: Machine
  readonly incarnation: ProcessIncarnation
}

/** A chunk of bytes in flight, or the end of the stream. */
type StreamSegment = { readonly bytes: Uint8Array } | 'end'

const NO_HANDLER: ConnectionHandler = { onData() {}, onDrain() {}, onEnd() {}, onClose() {} }

export class VirtualSocket implements NetworkConnection {
  handler: ConnectionHandler = NO_HANDLER
  readonly remoteAddress: string
  readonly remotePort: number
  /** The peer's permanent address, which faults use. `remoteAddress` may be a leased one. */
  readonly remoteMachine: string
  readonly machine: Machine
  peer: VirtualSocket | null = null
  isForgotten = false
  bytesToBreak: number = Number.POSITIVE_INFINITY
  tap: { sent?(bytes: Uint8Array): void; received?: ((length: number) => void) | undefined; closes?(): void; closed?(): void } =
    {}
  private readonly network: Links
  private readonly incarnation: ProcessIncarnation
  /** Sent data that has not arrived yet. */
  private readonly outbox: StreamSegment[] = []
  private bytesUnderWay = 0
  /** The number of segments at the start of the outbox that are in flight. */
  private movingCount = 0
  /** Incremented on each retransmission, which invalidates the segments in flight. */
  private journey = 0
  /** The arrival time of the last segment; the next one cannot overtake it. */
  private arrivesMs = 0
  /** The time until which a bandwidth-limited link is busy with the segments in flight. */
  private busyUntilMs = 0
  private stuckSinceMs = -1
  /** Received data that the process has not read, because it has paused the connection or not accepted it yet. */
  private readonly inbox: StreamSegment[] = []
  private isOpen = false
  private isReading = true
  private owesDrain = false
  private hasEnded = false
  private hasPeerEnded = false
  private isClosed = false
  private closeError: Error | null = null

  constructor({ network, machine, incarnation }: SocketOwner, remote: SocketOwner, remoteAddress: string, remotePort: number) {
    this.network = network
    this.machine = machine
    this.incarnation = incarnation
    this.remoteAddress = remoteAddress
    this.remoteMachine = network.permanentAddressOf(remote)
    this.remotePort = remotePort
  }

  connects(one: string, other: string): boolean {
    const ends = [this.machine.address, this.remoteMachine]
    return ends.includes(one) && ends.includes(other)
  }

  /** Hands the connection to the process and delivers the data received so far. */
  open(): void {
    this.isOpen = true
    if (this.isClosed) this.notifyClosed()
    else this.deliverInbox()
  }

  write(bytes: Uint8Array, length: number): boolean {
    if (this.isClosed || this.hasEnded || !this.incarnation.isAlive) return true
    this.tap.sent?.(bytes.subarray(0, length))
    this.outbox.push(...this.parcels(bytes.slice(0, length)))
    this.bytesUnderWay += length
    this.pump()
    this.owesDrain = this.bytesUnderWay > this.network.weather.sendBufferBytes
    return !this.owesDrain
  }

  private parcels(bytes: Uint8Array): StreamSegment[] {
    const { random, weather } = this.network
    const size = SEGMENT_MS * (this.bytesPerMs() ?? Number.POSITIVE_INFINITY)
    if (bytes.length > size)
      return Array.from({ length: Math.ceil(bytes.length / size) }, (_, at) => ({
        bytes: bytes.subarray(at * size, (at + 1) * size),
      }))
    if (bytes.length < 2 || random.next() >= weather.splitRate) return [{ bytes }]
    const at = 1 + random.below(bytes.length - 1)
    return [{ bytes: bytes.subarray(0, at) }, { bytes: bytes.subarray(at) }]
  }

  pause(): void {
    this.isReading = false
  }

  resume(): void {
    if (this.isReading) return
    this.isReading = true
    this.network.world.after(0, () => this.deliver(() => this.deliverInbox()))
  }

  end(): void {
    if (this.isClosed || this.hasEnded) return
    if (!this.hasPeerEnded) this.tap.closes?.()
    this.hasEnded = true
    this.outbox.push('end')
    this.pump()
  }

  destroy(): void {
    if (this.isClosed) return
    if (!this.hasEnded && !this.hasPeerEnded) this.tap.closes?.()
    const { peer } = this
    this.close(null)
    if (peer !== null) this.network.world.after(this.latencyMs(), () => peer.peerIsGone())
  }

  /** Both ends learn that the connection has broken. */
  reset(error: Error): void {
    const { peer } = this
    this.close(error)
    peer?.close(error)
  }

  /** Holds back all bytes that have not arrived yet, and closes this end after `delayMs` without telling the peer. */
  strand(delayMs: number): void {
    this.isForgotten = true
    this.network.world.after(delayMs, () => this.close(systemError('ECONNRESET')))
  }

  /** Gives the peer the bytes that `strand` has held back, and then closes it. */
  deliverLate(): void {
    const { peer } = this
    this.close(systemError('ECONNRESET'))
    for (const parcel of this.outbox.splice(0)) peer?.receive(parcel)
    this.network.world.after(LINGER_MS, () => peer?.close(systemError('ECONNRESET')))
  }

  /** The process at this end has died. */
  vanish(): void {
    const { peer } = this
    this.isClosed = true
    if (this.tap.closes !== undefined) this.tap.closed?.()
    this.network.forget(this)
    if (peer !== null) this.network.world.after(this.latencyMs(), () => peer.peerIsGone())
  }

  /** Handles the peer's close. If a network partition blocks the TCP reset, this end notices only later. */
  private peerIsGone(): void {
    if (this.isClosed || this.isForgotten) return
    if (this.network.isCut(this.remoteMachine, this.machine.address)) {
      this.network.world.after(1000, () => this.peerIsGone())
      return
    }
    this.close(systemError('ECONNRESET'))
  }

  /** Transmits the unsent segments of the outbox in order, or waits if the link is down. */
  pump(): void {
    if (this.isClosed || this.movingCount === this.outbox.length) return
    if (this.isForgotten || this.isCut()) {
      this.wait()
      return
    }
    this.stuckSinceMs = -1
    for (; this.movingCount < this.outbox.length; this.movingCount++)
      this.dispatch(this.outbox[this.movingCount] as StreamSegment)
  }

  private dispatch(parcel: StreamSegment): void {
    const { world } = this.network
    const { journey } = this
    const size = parcel === 'end' ? 1 : parcel.bytes.length
    const bytesPerMs = this.bytesPerMs()
    if (bytesPerMs !== null) this.busyUntilMs = Math.max(this.busyUntilMs, world.nowMs) + size / bytesPerMs
    const due =
      Math.max(this.busyUntilMs, this.machine.blockedUntilMs, world.nowMs) +
      this.latencyMs() +
      size / this.network.weather.bytesPerMs
    this.arrivesMs = Math.max(due, this.arrivesMs)
    world.after(this.arrivesMs - world.nowMs, () => {
      if (journey === this.journey) this.arrived()
    })
  }

  private wait(): void {
    const { world } = this.network
    if (this.stuckSinceMs >= 0) return
    this.stuckSinceMs = world.nowMs
    const since = world.nowMs
    world.after(RETRANSMISSION_LIMIT_MS, () => {
      if (this.stuckSinceMs === since) this.close(systemError('ETIMEDOUT'))
    })
  }

  /** Delivers the oldest segment, whichever timer fired, because rounding can swap two timers that are due at the same time. */
  private arrived(): void {
    const { world } = this.network
    if (this.isClosed) return
    // A network partition has dropped this segment, so it and all later segments must be retransmitted.
    if (this.isForgotten || this.isCut()) {
      this.journey++
      this.busyUntilMs = 0
      this.movingCount = 0
      this.wait()
      return
    }
    const parcel = this.outbox.shift() as StreamSegment
    this.movingCount--
    if (parcel !== 'end') this.bytesUnderWay -= parcel.bytes.length
    this.peer?.receive(parcel)
    if (this.owesDrain && this.bytesUnderWay === 0) {
      this.owesDrain = false
      world.after(0, () => this.deliver(() => this.drained()))
    }
    this.closeIfBothEnded()
    this.pump()
  }

  private drained(): void {
    if (!this.isClosed) this.handler.onDrain()
  }

  private isCut(): boolean {
    const { network, peer } = this
    if (network.isCut(this.machine.address, this.remoteMachine)) return true
    return peer !== null && peer.network !== network && peer.network.isCut(peer.remoteMachine, peer.machine.address)
  }

  private bytesPerMs(): number | null {
    return this.network.bytesPerMs(this.machine.address, this.remoteMachine)
  }

  private latencyMs(): number {
    return this.network.latencyMs(this.machine.address, this.remoteMachine)
  }

  private receive(parcel: StreamSegment): void {
    if (this.isClosed) return
    this.inbox.push(parcel)
    this.deliver(() => this.deliverInbox())
  }

  private deliverInbox(): void {
    while (this.isOpen && this.isReading && !this.isClosed) {
      const parcel = this.inbox.shift()
      if (parcel === undefined) return
      if (parcel === 'end') {
        this.hasPeerEnded = true
        this.handler.onEnd()
        this.closeIfBothEnded()
        return
      }
      const bytes = parcel.bytes.subarray(0, this.bytesToBreak)
      this.bytesToBreak -= bytes.length
      this.tap.received?.(bytes.length)
      this.handler.onData(bytes, new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength), bytes.length)
      if (this.bytesToBreak === 0) this.reset(systemError('ECONNRESET'))
    }
  }

  private closeIfBothEnded(): void {
    if (this.hasEnded && this.hasPeerEnded && this.outbox.length === 0) this.close(null)
  }

  private close(error: Error | null): void {
    if (this.isClosed) return
    this.isClosed = true
    this.closeError = error
    this.tap.closed?.()
    this.network.forget(this)
    // A process that has not accepted the connection yet is told in `open`.
    if (this.isOpen) this.notifyClosed()
  }

  /** Reports the close in a separate event, never in the middle of other work. */
  private notifyClosed(): void {
    this.network.world.after(0, () => this.deliver(() => this.handler.onClose(this.closeError)))
  }

  private deliver(action: () => void): void {
    this.machine.deliver(this.incarnation, action)
  }
}

export function systemError(code: string): Error {
  return Object.assign(new Error(`${code} (simulated)`), { code })
}
