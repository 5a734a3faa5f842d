// The network between machines. Connections deliver bytes in order, but may delay them, split them or stall. As with TCP, a cut
// link holds data back until it is repaired or the connection times out. After a crash, a machine resets its old connections.

import { SeededRandom } from '@tskeeper/core'
import type {
  ConnectionAttempt,
  ConnectionHandler,
  ConnectOptions,
  Listener,
  ListenOptions,
  Network,
  NetworkConnection,
} from '@tskeeper/server'
import { AddressPool } from './address-pool.ts'
import type { Machine } from './machine.ts'
import { type NetworkProfile, type SocketOwner, systemError, VirtualSocket } from './virtual-socket.ts'
import type { World } from './world.ts'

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

interface Binding extends SocketOwner {
  readonly network: VirtualNetwork
  readonly accept: (connection: NetworkConnection) => void
  /** Other threads of the process listen on the same port. */
  readonly isShared: boolean
}

/** The first SYN retransmission timeout, which doubles with each retry. */
const FIRST_RETRANSMISSION_MS = 1000
/** The time after which a connection whose handshake is held back breaks. */
const HELD_HANDSHAKE_MS = 15
/** Connections stalled by `holdBack` deliver their bytes within this time of each other: about one round trip to the leader. */
const RELEASE_SPREAD_MS = 3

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
  readonly pool: AddressPool<VirtualNetwork>
  /** Called for each new connection within this network; null leaves it unobserved. */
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
  /** When each machine last sent a SYN to an address that nobody has. */
  readonly freeAddressDialledMs: Map<Machine, number> = new Map()
  private readonly blocks = new Map<string, PortBlockMode>()
  /** By address: the bytes that its next connection receives before it breaks. */
  private readonly fragile = new Map<string, number>()
  /** By source address: a queue of callbacks. Each new outgoing connection consumes one and passes it the connecting socket. */
  private readonly interceptors = new Map<string, ((stream: VirtualSocket) => void)[]>()
  private readonly streams = new Set<VirtualSocket>()
  private nextPort = 40_000

  constructor(world: World, pool: AddressPool<VirtualNetwork> = new AddressPool(new SeededRandom(world.seed).fork('addresses'))) {
    this.pool = pool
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
    if (!this.unplugged.delete(address)) return
    for (const stream of this.streams) stream.pump()
    // The other end may be in another network.
    for (const stream of this.streams) stream.peer?.pump()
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
    const isNamed = !this.unknownNames.has(address) && !this.isNameStale(address)
    return !isTaken && !this.hasBlockedPort(address) && isNamed && !this.unplugged.has(address)
  }

  /** Whether the machine has moved, and DNS does not give its new address. */
  isNameStale(address: string): boolean {
    const host = this.pool.hostAt(this, address)
    if (host === undefined || host.relocation === null) return false
    return host.lease === null || host.record !== host.lease || this.isNameServerDown
  }

  /** Silently drops all traffic of the existing connections to this port, at one address or at all. */
  forgetConnections(port: number, address?: string): void {
    for (const stream of this.streams) {
      if (stream.remotePort !== port || (address !== undefined && stream.remoteMachine !== address)) continue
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

  /** Simulates a DNS lookup. The name of a machine outside the pool is its address. */
  lookUp(machine: Machine, name: string, done: (error: Error | null, addresses: readonly string[]) => void): void {
    const { incarnation } = machine
    const fail = (code: string): void => void machine.after(0, () => done(systemError(code), []))
    const answer = (): void => {
      const address = this.addressOf(machine, name)
      if (address === null) fail('ENOTFOUND')
      else done(null, [address])
    }
    if (!this.isNameServerDown && !this.isUnknown(name)) answer()
    else if (this.hungLookups !== null) this.hungLookups.push(() => machine.deliver(incarnation, answer))
    else fail(this.isNameServerDown ? 'EAI_AGAIN' : 'ENOTFOUND')
  }

  /** The answer of a working name server to `machine`; null if the name is gone. As in a pod, a machine's own name is never stale. */
  addressOf(machine: Machine, name: string): string | null {
    const host = this.pool.named(this, name)
    if (host === undefined) return name
    return host.machine === machine ? host.lease : host.record
  }

  /** Whether the host can be addressed: either the caller has already resolved it, or its name is known. */
  private hasAddress({ host, addresses = [] }: ConnectOptions | ListenOptions): boolean {
    return addresses.length > 0 || !this.isUnknown(host)
  }

  private isUnknown(name: string): boolean {
    return this.unknownNames.has(this.pool.named(this, name)?.machine.address ?? name)
  }

  private get isNameServerDown(): boolean {
    return this.world.nowMs >= this.namelessSinceMs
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
    const binding: Binding = { network: this, machine, incarnation, accept, isShared }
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
    const address = options.addresses?.[0] ?? this.addressOf(machine, options.host) ?? ''
    const arrive = (repeatMs: number): void => {
      if (isOver || !incarnation.isAlive) return
      const binding = this.hasAddress(options) ? this.route(machine, address, options.port) : systemError('ENOTFOUND')
      if (binding === 'dropped') return void this.world.after(repeatMs, () => arrive(2 * repeatMs))
      if (binding instanceof Error) return settle(binding, null)
      const block = binding.network.blocks.get(`${binding.machine.address}:${options.port}`)
      const [near, far] = this.join({ network: this, machine, incarnation }, binding, address, options.port)
      near.handler = handler
      binding.machine.deliver(binding.incarnation, () => {
        if (block === 'mute') return
        binding.accept(far)
        far.open()
      })
      this.world.after(this.latencyMs(near.remoteMachine, machine.address), () => {
        if (isOver) return near.destroy()
        settle(null, near)
        machine.deliver(incarnation, () => near.open())
      })
    }
    const holder = this.pool.holderOf(address)
    const target = holder === undefined ? address : this.permanentAddressOf(holder)
    this.world.after(this.latencyMs(machine.address, target), () => arrive(FIRST_RETRANSMISSION_MS))
    return {
      cancel: () => {
        isOver = true
        timeout.action = null
      },
    }
  }

  /** The address by which this network's faults know the machine. They know no machine of another network. */
  permanentAddressOf({ network, machine }: Pick<SocketOwner, 'network' | 'machine'>): string {
    return network === this ? machine.address : 'elsewhere'
  }

  /** What a SYN from `machine` meets. */
  private route(machine: Machine, address: string, port: number): Binding | Error | 'dropped' {
    const { pool } = this
    const { network, machine: target } = pool.holderOf(address) ?? { network: this, machine: this.machines.get(address) }
    if (target === undefined) {
      if (!pool.has(address)) return systemError('ENOTFOUND')
      this.freeAddressDialledMs.set(machine, this.world.nowMs)
      return pool.areFreeAddressesSilent ? 'dropped' : systemError('EHOSTUNREACH')
    }
    const block = network.blocks.get(`${target.address}:${port}`)
    const isCut =
      network === this
        ? this.isCut(machine.address, target.address) || this.isCut(target.address, machine.address)
        : this.unplugged.has(machine.address) || network.unplugged.has(target.address)
    if (block === 'dropped' || isCut) return 'dropped'
    const bindings = network.bindings.get(`${target.address}:${port}`) ?? []
    const binding = bindings[bindings.length > 1 ? this.random.below(bindings.length) : 0]
    return binding === undefined || block === 'refused' ? systemError('ECONNREFUSED') : binding
  }

  private join(client: SocketOwner, server: Binding, address: string, port: number): readonly [VirtualSocket, VirtualSocket] {
    const { machine } = client
    // The checks tell a server's connections apart by this port.
    const nearPort = server.network.nextPort++
    const from = this.pool.hostAt(this, machine.address)
    const to = this.pool.holderOf(address)
    if (from !== undefined && to !== undefined) this.pool.onConnection(from, to, port)
    const near = new VirtualSocket(client, server, address, port)
    const far = new VirtualSocket(server, client, from?.lease ?? machine.address, nearPort)
    const tap = server.network === this ? this.tap(server.machine, port, nearPort, machine) : null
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
    server.network.streams.add(far)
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
