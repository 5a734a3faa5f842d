// The network between machines. Connections deliver bytes in order, but may delay them, split them or stall. As with TCP, a cut
// link holds data back until it is repaired or the connection times out. After a crash, a machine resets its old connections.

import type { SeededRandom } from '@tskeeper/core'
import type {
  ConnectionAttempt,
  ConnectionHandler,
  ConnectOptions,
  Listener,
  ListenOptions,
  Network,
  NetworkConnection,
} from '@tskeeper/server'
import type { Machine, ProcessIncarnation } from './machine.ts'
import type { World } from './world.ts'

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

/** Observes the bytes of one connection. The client is the end that connected. */
export interface ConnectionTap {
  readonly clientSent: (bytes: Uint8Array) => void
  readonly serverSent: (bytes: Uint8Array) => void
  readonly clientReceived: (length: number) => void
  readonly serverReceived?: (length: number) => void
  readonly clientClosed: () => void
  /** Called when the server closes a connection without having seen the client close it. */
  readonly serverCloses: () => void
  /** The server's end is gone, for whatever reason. */
  readonly serverClosed: () => void
}

/** A tap that ignores all events, as a base for taps that override only a few methods. */
export const NO_OP_TAP: ConnectionTap = {
  clientSent() {},
  serverSent() {},
  clientReceived() {},
  clientClosed() {},
  serverCloses() {},
  serverClosed() {},
}

/** How a blocked port treats a new connection: it refuses it, drops its packets, or accepts it and stays silent. */
export type PortBlockMode = 'refused' | 'dropped' | 'mute'

interface Binding {
  readonly machine: Machine
  readonly incarnation: ProcessIncarnation
  readonly accept: (connection: NetworkConnection) => void
  /** Other threads of the process listen on the same port. */
  readonly isShared: boolean
}

/** The time after which the system gives up a connection without progress, in milliseconds. */
const RETRANSMISSION_LIMIT_MS = 60_000
/** The first SYN retransmission timeout, which doubles with each retry. */
const FIRST_RETRANSMISSION_MS = 1000
/** The time after which a connection whose handshake is held back breaks. */
const HELD_HANDSHAKE_MS = 15
/** Connections stalled by `holdBack` deliver their bytes within this time of each other: about one round trip to the leader. */
const RELEASE_SPREAD_MS = 3
/** How long the server's end of a connection stalled by `holdBack` stays open after its last bytes. */
const LINGER_MS = 50
/** A bandwidth-limited link delivers a long write in segments, each of which takes this long. */
const SEGMENT_MS = 20

export class VirtualNetwork {
  readonly world: World
  readonly weather: NetworkProfile = {
    latencyMinMs: 0.1,
    latencyMaxMs: 1,
    bytesPerMs: 100_000,
    splitRate: 0.1,
    sendBufferBytes: 64 * 1024,
  }
  readonly random: SeededRandom
  /** Called for each new connection; null leaves it unobserved. */
  tap: (server: Machine, serverPort: number, clientPort: number, client: Machine) => ConnectionTap | null = () => null
  /** The start of the name server's outage; infinite while it works. */
  namelessSinceMs: number = Number.POSITIVE_INFINITY
  /** The listeners, by "address:port". */
  private readonly bindings = new Map<string, readonly Binding[]>()
  private readonly machines = new Map<string, Machine>()
  /** The partitioned links, one entry per direction, as "from>to" with addresses. */
  private readonly cuts = new Set<string>()
  /** The additional delay of messages from one address to another, in milliseconds, by "from>to". */
  private readonly delays = new Map<string, number>()
  /** Reduced bandwidths in bytes per millisecond, by "from>to". */
  private readonly narrows = new Map<string, number>()
  /** The ports that another program uses, as "address:port". A server that listens there already continues. */
  private readonly takenPorts = new Set<string>()
  /** The addresses whose names cannot be resolved. */
  private readonly unknownNames = new Set<string>()
  /** The addresses of the machines that are off. */
  private readonly unplugged = new Set<string>()
  /** The lookups that wait for a name server that hangs; null if it does not hang. */
  private hungLookups: (() => void)[] | null = null
  /** The blocked ports, by "address:port". */
  private readonly blocks = new Map<string, PortBlockMode>()
  /** By address: the bytes that its next connection receives before it breaks. */
  private readonly fragile = new Map<string, number>()
  /** By source address: a queue of callbacks. Each new outgoing connection consumes one and passes it the connecting socket. */
  private readonly interceptors = new Map<string, ((stream: VirtualSocket) => void)[]>()
  private readonly streams = new Set<VirtualSocket>()
  private nextPort = 40_000

  constructor(world: World) {
    this.world = world
    this.random = world.forkRandom()
  }

  addMachine(machine: Machine): void {
    this.machines.set(machine.address, machine)
  }

  /** Returns the `Network` implementation for the machine's current process. */
  of(machine: Machine): Network {
    return {
      lookUp: (name, done) => this.lookUp(machine, name, done),
      listen: (options, accept, ready) => this.listen(machine, options, accept, ready),
      connect: (options, handler, ready) => this.connect(machine, options, handler, ready),
    }
  }

  // --- faults ----------------------------------------------------------------------------------

  /** Cuts the link from one address to the other. */
  cut(from: string, to: string): void {
    this.cuts.add(`${from}>${to}`)
  }

  mend(from: string, to: string): void {
    if (!this.cuts.delete(`${from}>${to}`)) return
    for (const stream of this.streams) stream.pump()
  }

  /** Drops all packets from and to this address, until `plugIn`. */
  unplug(address: string): void {
    this.unplugged.add(address)
  }

  plugIn(address: string): void {
    if (this.unplugged.delete(address)) for (const stream of this.streams) stream.pump()
  }

  mendAll(): void {
    this.cuts.clear()
    this.delays.clear()
    this.narrows.clear()
    this.fragile.clear()
    for (const stream of this.streams) stream.pump()
  }

  /** Simulates another program that binds the port as soon as it is free, or releases the port if `isTaken` is false. */
  setTaken(address: string, port: number, isTaken: boolean): void {
    if (isTaken) this.takenPorts.add(`${address}:${port}`)
    else this.takenPorts.delete(`${address}:${port}`)
  }

  /** Makes the name of the address unknown, or known again. */
  setUnknown(address: string, isUnknown: boolean): void {
    if (isUnknown) this.unknownNames.add(address)
    else this.unknownNames.delete(address)
  }

  /** Makes lookups fail or hang. Returns a function that ends the fault. */
  stopNameServer(isHanging: boolean): () => void {
    this.namelessSinceMs = Math.min(this.namelessSinceMs, this.world.nowMs)
    if (isHanging) this.hungLookups ??= []
    return () => {
      this.namelessSinceMs = Number.POSITIVE_INFINITY
      for (const answer of this.hungLookups ?? []) this.world.after(0, answer)
      this.hungLookups = null
    }
  }

  /** Blocks a port, including its existing connections. Returns a function that reopens it for new ones. */
  block(address: string, port: number, mode: PortBlockMode): () => void {
    this.blocks.set(`${address}:${port}`, mode)
    this.forgetConnections(port, address)
    return () => this.blocks.delete(`${address}:${port}`)
  }

  hasBlockedPort(address: string): boolean {
    return [...this.blocks.keys()].some((key) => key.startsWith(`${address}:`))
  }

  /** Whether the machine is plugged in, its name is known, and none of its ports is blocked or taken. */
  isAddressable(address: string): boolean {
    const isTaken = [...this.takenPorts].some((key) => key.startsWith(`${address}:`))
    return !isTaken && !this.hasBlockedPort(address) && !this.unknownNames.has(address) && !this.unplugged.has(address)
  }

  /** Silently drops all traffic of the existing connections to this port, at one address or at all. */
  forgetConnections(port: number, address?: string): void {
    for (const stream of this.streams) {
      if (stream.remotePort !== port || (address !== undefined && stream.remoteAddress !== address)) continue
      stream.isForgotten = true
      if (stream.peer !== null) stream.peer.isForgotten = true
    }
  }

  /** Delays all messages between the two addresses; 0 ends the delay. */
  delay(from: string, to: string, extraMs: number): void {
    if (extraMs > 0) this.delays.set(`${from}>${to}`, extraMs)
    else this.delays.delete(`${from}>${to}`)
  }

  /** Limits the bytes that each connection carries from one address to the other in a millisecond. */
  narrow(from: string, to: string, bytesPerMs: number): void {
    this.narrows.set(`${from}>${to}`, bytesPerMs)
  }

  narrowAmong(addresses: readonly string[], bytesPerMs: number): void {
    for (const from of addresses) for (const to of addresses) this.narrow(from, to, bytesPerMs)
  }

  /** The link's bandwidth limit; null if it has none. */
  bytesPerMs(from: string, to: string): number | null {
    return this.narrows.size > 0 ? (this.narrows.get(`${from}>${to}`) ?? null) : null
  }

  isCut(from: string, to: string): boolean {
    if (this.unplugged.size > 0 && (this.unplugged.has(from) || this.unplugged.has(to))) return true
    return this.cuts.size > 0 && this.cuts.has(`${from}>${to}`)
  }

  /** Resets the connections between two machines. Each end notices unless a network partition separates them. */
  reset(one: string, other: string): void {
    for (const stream of [...this.streams]) {
      if (stream.connects(one, other)) stream.reset(systemError('ECONNRESET'))
    }
  }

  /** Makes the next connection from this address break after it has received `bytes` bytes. */
  breakNext(address: string, bytes: number): void {
    this.fragile.set(address, bytes)
  }

  /** Acts as a faulty proxy in front of the address: see the fault `late-bytes`. Returns a function that delivers the held bytes. */
  holdBack(address: string, silentMs: number, handshakeCount: number): () => void {
    const { world } = this
    const held = [...this.streams].filter(({ machine }) => machine.address === address)
    for (const stream of held) {
      if (stream.peer !== null) stream.peer.isForgotten = true
      world.after(silentMs / 2, () => stream.strand(silentMs / 2))
    }
    const holdHandshake = (stream: VirtualSocket): void => {
      held.push(stream)
      stream.strand(HELD_HANDSHAKE_MS)
    }
    const interceptors = Array.from({ length: handshakeCount }, () => holdHandshake)
    this.interceptors.set(address, interceptors)
    return () => {
      interceptors.length = 0
      for (const stream of held) world.after(this.random.next() * RELEASE_SPREAD_MS, () => stream.deliverLate())
    }
  }

  /** The number of open connections. */
  get connectionCount(): number {
    return this.streams.size / 2
  }

  /** The machine's process has ended. Its listeners disappear, and its peers learn it if they are reachable. */
  crashed(machine: Machine): void {
    for (const [key, [binding]] of [...this.bindings]) if (binding?.machine.address === machine.address) this.bindings.delete(key)
    for (const stream of [...this.streams]) if (stream.machine.address === machine.address) stream.vanish()
  }

  // --- listening and connecting ----------------------------------------------------------------

  /** Simulates a DNS lookup. A machine's name is the same as its address. */
  lookUp(machine: Machine, name: string, done: (error: Error | null, addresses: readonly string[]) => void): void {
    const { incarnation } = machine
    if (this.isResolved(name)) done(null, [name])
    else if (this.hungLookups !== null) this.hungLookups.push(() => machine.deliver(incarnation, () => done(null, [name])))
    else machine.after(0, () => done(systemError('ENOTFOUND'), []))
  }

  /** Whether the host can be addressed: either the caller has already resolved it, or its name is known. */
  private hasAddress({ host, addresses = [] }: ConnectOptions | ListenOptions): boolean {
    return addresses.length > 0 || !this.unknownNames.has(host)
  }

  private isResolved(name: string): boolean {
    return this.world.nowMs < this.namelessSinceMs && !this.unknownNames.has(name)
  }

  private listen(
    machine: Machine,
    options: ListenOptions,
    accept: (connection: NetworkConnection) => void,
    ready: (error: Error | null, port: number) => void,
  ): Listener {
    const port = options.port === 0 ? this.nextPort++ : options.port
    const key = `${machine.address}:${port}`
    const { incarnation } = machine
    if (!incarnation.isAlive) return { port, close() {} }
    const isNameUnknown = !this.hasAddress(options)
    const { isShared = false } = options
    const others = this.bindings.get(key) ?? []
    const isTaken = others.some((other) => !isShared || !other.isShared)
    if (isNameUnknown || isTaken || this.takenPorts.has(key)) {
      const error = systemError(isNameUnknown ? 'ENOTFOUND' : 'EADDRINUSE')
      this.world.after(0, () => machine.deliver(incarnation, () => ready(error, port)))
      return { port, close: (done) => this.world.after(0, () => machine.deliver(incarnation, done)) }
    }
    const binding: Binding = { machine, incarnation, accept, isShared }
    this.bindings.set(key, [...others, binding])
    this.world.after(0, () => machine.deliver(incarnation, () => ready(null, port)))
    return {
      port,
      close: (done) => {
        const left = (this.bindings.get(key) ?? []).filter((other) => other !== binding)
        if (left.length > 0) this.bindings.set(key, left)
        else this.bindings.delete(key)
        this.world.after(0, () => machine.deliver(incarnation, done))
      },
    }
  }

  private connect(
    machine: Machine,
    options: ConnectOptions,
    handler: ConnectionHandler,
    ready: (error: Error | null, connection: NetworkConnection | null) => void,
  ): ConnectionAttempt {
    const { incarnation } = machine
    let isOver = false
    const settle = (error: Error | null, connection: NetworkConnection | null): void => {
      machine.deliver(incarnation, () => {
        if (isOver) return
        isOver = true
        timeout.action = null
        ready(error, connection)
      })
    }
    const timeout = this.world.after(options.timeoutMs, () => settle(systemError('ETIMEDOUT'), null))
    const arrive = (repeatMs: number): void => {
      if (isOver || !incarnation.isAlive) return
      const target = this.machines.get(options.host)
      if (target === undefined || !this.hasAddress(options)) return settle(systemError('ENOTFOUND'), null)
      const block = this.blocks.get(`${target.address}:${options.port}`)
      if (block === 'dropped' || this.isCut(machine.address, target.address) || this.isCut(target.address, machine.address)) {
        this.world.after(repeatMs, () => arrive(2 * repeatMs))
        return
      }
      const bindings = this.bindings.get(`${target.address}:${options.port}`) ?? []
      const binding = bindings[bindings.length > 1 ? this.random.below(bindings.length) : 0]
      if (binding === undefined || block === 'refused') return settle(systemError('ECONNREFUSED'), null)
      const [near, far] = this.join(machine, incarnation, binding, options.port)
      near.handler = handler
      binding.machine.deliver(binding.incarnation, () => {
        if (block === 'mute') return
        binding.accept(far)
        far.open()
      })
      this.world.after(this.latencyMs(options.host, machine.address), () => {
        if (isOver) return near.destroy()
        settle(null, near)
        machine.deliver(incarnation, () => near.open())
      })
    }
    this.world.after(this.latencyMs(machine.address, options.host), () => arrive(FIRST_RETRANSMISSION_MS))
    return {
      cancel: () => {
        isOver = true
        timeout.action = null
      },
    }
  }

  private join(
    machine: Machine,
    incarnation: ProcessIncarnation,
    binding: Binding,
    port: number,
  ): readonly [VirtualSocket, VirtualSocket] {
    const nearPort = this.nextPort++
    const near = new VirtualSocket(this, machine, incarnation, binding.machine.address, port)
    const far = new VirtualSocket(this, binding.machine, binding.incarnation, machine.address, nearPort)
    const tap = this.tap(binding.machine, port, nearPort, machine)
    if (tap !== null) {
      near.tap = { sent: tap.clientSent, received: tap.clientReceived, closed: tap.clientClosed }
      far.tap = { sent: tap.serverSent, received: tap.serverReceived, closes: tap.serverCloses, closed: tap.serverClosed }
    }
    near.bytesToBreak = this.fragile.get(machine.address) ?? Number.POSITIVE_INFINITY
    this.fragile.delete(machine.address)
    this.interceptors.get(machine.address)?.shift()?.(near)
    near.peer = far
    far.peer = near
    this.streams.add(near)
    this.streams.add(far)
    return [near, far]
  }

  forget(stream: VirtualSocket): void {
    this.streams.delete(stream)
  }

  latencyMs(from: string, to: string): number {
    const { latencyMinMs, latencyMaxMs } = this.weather
    return this.extraMs(from, to) + latencyMinMs + this.random.next() * (latencyMaxMs - latencyMinMs)
  }

  /** The extra latency that the `delay` method has injected on this link. */
  extraMs(from: string, to: string): number {
    return this.delays.size > 0 ? (this.delays.get(`${from}>${to}`) ?? 0) : 0
  }
}

/** A chunk of bytes in flight, or the end of the stream. */
type StreamSegment = { readonly bytes: Uint8Array } | 'end'

const NO_HANDLER: ConnectionHandler = { onData() {}, onDrain() {}, onEnd() {}, onClose() {} }

/** One end of a connection. */
export class VirtualSocket implements NetworkConnection {
  handler: ConnectionHandler = NO_HANDLER
  readonly remoteAddress: string
  readonly remotePort: number
  readonly machine: Machine
  peer: VirtualSocket | null = null
  isForgotten = false
  bytesToBreak: number = Number.POSITIVE_INFINITY
  tap: { sent?(bytes: Uint8Array): void; received?: ((length: number) => void) | undefined; closes?(): void; closed?(): void } =
    {}
  private readonly network: VirtualNetwork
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

  constructor(
    network: VirtualNetwork,
    machine: Machine,
    incarnation: ProcessIncarnation,
    remoteAddress: string,
    remotePort: number,
  ) {
    this.network = network
    this.machine = machine
    this.incarnation = incarnation
    this.remoteAddress = remoteAddress
    this.remotePort = remotePort
  }

  connects(one: string, other: string): boolean {
    const ends = [this.machine.address, this.remoteAddress]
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
    if (this.network.isCut(this.remoteAddress, this.machine.address)) {
      this.network.world.after(1000, () => this.peerIsGone())
      return
    }
    this.close(systemError('ECONNRESET'))
  }

  /** Transmits the unsent segments of the outbox in order, or waits if the link is down. */
  pump(): void {
    if (this.isClosed || this.movingCount === this.outbox.length) return
    if (this.isForgotten || this.network.isCut(this.machine.address, this.remoteAddress)) {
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
    if (this.isForgotten || this.network.isCut(this.machine.address, this.remoteAddress)) {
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

  private bytesPerMs(): number | null {
    return this.network.bytesPerMs(this.machine.address, this.remoteAddress)
  }

  private latencyMs(): number {
    return this.network.latencyMs(this.machine.address, this.remoteAddress)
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

function systemError(code: string): Error {
  return Object.assign(new Error(`${code} (simulated)`), { code })
}
