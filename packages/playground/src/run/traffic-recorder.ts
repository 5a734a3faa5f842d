// Records the messages on the virtual network. It only listens, so a run is the same with and without it.

import { ByteReader } from '@tskeeper/protocol/server'
import { CLIENT_PORT, type ConnectionTap, ELECTION_PORT, type Machine, type VirtualNetwork } from '@tskeeper/simulator'
import { clientDecoder, electionDecoder, type MessageContent, type MessageDecoder, quorumDecoder } from './message-decoders.ts'

/** The number of messages that stay in the history, without heartbeats. */
const HISTORY_MAX = 2000

export interface RecordedMessage extends MessageContent {
  readonly id: number
  readonly from: Machine
  readonly to: Machine
  readonly sentMs: number
  /** The time at which the receiver read the message, or at which its connection closed. */
  endedMs: number | null
  isLost: boolean
}

export class TrafficRecorder {
  readonly underWay: Set<RecordedMessage> = new Set()
  /** Oldest first, without heartbeats. */
  readonly history: RecordedMessage[] = []
  /** The server that has accepted each client's session, while their connection is open. */
  readonly connections: Map<Machine, { readonly server: Machine }> = new Map()
  /** The times at which messages arrived or were lost, without heartbeats. */
  readonly arrivalsMs: number[] = []
  private readonly network: VirtualNetwork
  private count = 0

  constructor(network: VirtualNetwork, servers: readonly { readonly machine: Machine }[]) {
    this.network = network
    const { tap } = network
    // Maps a view of a machine, with which I/O threads accept connections, back to the machine itself.
    const own = (view: Machine): Machine => servers.find(({ machine }) => machine.name === view.name)?.machine ?? view
    network.tap = (server, port, near, client) => this.opened(client, own(server), port, tap(server, port, near, client))
  }

  /** Returns the tap that records a new connection. It also forwards to `checks`, the simulator's own tap. */
  private opened(client: Machine, server: Machine, port: number, checks: ConnectionTap | null): ConnectionTap {
    const connection = { server }
    const up = this.direction(client, server, port, true)
    const down = this.direction(server, client, port, false)
    const close = (): void => {
      for (const { pending } of [up, down]) for (const { message } of pending.splice(0)) this.end(message, true)
      up.isClosed = down.isClosed = true
      if (this.connections.get(client) === connection) this.connections.delete(client)
    }
    const receive = (direction: Direction, length: number): void => {
      direction.receivedBytes += length
      for (
        let next = direction.pending[0];
        next !== undefined && next.end <= direction.receivedBytes;
        next = direction.pending[0]
      ) {
        direction.pending.shift()
        this.end(next.message, false)
        if (next.message.kind === 'connected') this.connections.set(client, connection)
      }
    }
    return {
      clientSent: both(checks?.clientSent, (bytes) => this.send(up, bytes)),
      serverSent: both(checks?.serverSent, (bytes) => this.send(down, bytes)),
      clientReceived: both(checks?.clientReceived, (length) => receive(down, length)),
      serverReceived: (length) => receive(up, length),
      clientClosed: both<void>(checks?.clientClosed, close),
      serverClosed: both<void>(checks?.serverClosed, close),
      serverCloses: () => checks?.serverCloses(),
    }
  }

  private direction(from: Machine, to: Machine, port: number, isUp: boolean): Direction {
    const decode = port === CLIENT_PORT ? clientDecoder(isUp) : port === ELECTION_PORT ? electionDecoder(isUp) : quorumDecoder()
    return { from, to, decode, pending: [], rest: new Uint8Array(0), decodedBytes: 0, receivedBytes: 0, isClosed: false }
  }

  private send(direction: Direction, bytes: Uint8Array): void {
    if (direction.isClosed) return
    const input = new ByteReader(new Uint8Array(Buffer.concat([direction.rest, bytes])))
    let start = 0
    for (let content = direction.decode(input); content !== null; content = direction.decode(input)) {
      start = input.position
      if (content !== 'skipped')
        direction.pending.push({ message: this.add(direction, content), end: direction.decodedBytes + start })
    }
    direction.decodedBytes += start
    direction.rest = input.bytes.subarray(start)
  }

  private end(message: RecordedMessage, isLost: boolean): void {
    Object.assign(message, { endedMs: this.network.world.nowMs, isLost })
    this.underWay.delete(message)
    if (message.family !== 'heartbeat') this.arrivalsMs.push(this.network.world.nowMs)
  }

  private add({ from, to }: Direction, content: MessageContent): RecordedMessage {
    const message = { ...content, id: this.count++, from, to, sentMs: this.network.world.nowMs, endedMs: null, isLost: false }
    this.underWay.add(message)
    if (content.family !== 'heartbeat' && this.history.push(message) > 2 * HISTORY_MAX) this.history.splice(0, HISTORY_MAX)
    return message
  }

  isCut({ from, to }: Pick<RecordedMessage, 'from' | 'to'>): boolean {
    return this.network.isCut(from.address, to.address)
  }

  /** The fraction of its trip that a message has covered, estimated from the link's mean delay. Above 1, it is overdue. */
  progressOf({ from, to, sentMs }: RecordedMessage, nowMs: number): number {
    const { weather } = this.network
    const delayMs = (weather.latencyMinMs + weather.latencyMaxMs) / 2 + this.network.extraMs(from.address, to.address)
    return (nowMs - sentMs) / delayMs
  }
}

/** One direction of a connection. */
interface Direction extends Pick<RecordedMessage, 'from' | 'to'> {
  readonly decode: MessageDecoder
  /** Each message with the offset of its end in the stream. */
  readonly pending: { readonly message: RecordedMessage; readonly end: number }[]
  rest: Uint8Array
  decodedBytes: number
  receivedBytes: number
  isClosed: boolean
}

function both<T>(first: ((value: T) => void) | undefined, second: (value: T) => void): (value: T) => void {
  return (value) => [first, second].forEach((listener) => listener?.(value))
}
