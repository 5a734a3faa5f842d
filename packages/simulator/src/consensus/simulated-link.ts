// The link between a leader and a learner. The packets stay in a table, and the virtual network carries only their indexes.

import { type ClusterIdentity, QuorumPacketType, type TransactionMark } from '@tskeeper/protocol/server'
import type { ConnectionHandler, NetworkConnection, Timers } from '@tskeeper/server'
import { EMPTY_HISTORY, type Transaction } from './storage-model.ts'

/** The packet fields that the server's roles read directly, bypassing the state machines. */
export interface PacketExtras {
  readonly hasClients?: boolean
  readonly hasRunStandalone?: boolean
  readonly identity?: ClusterIdentity
  readonly historyId?: number
  readonly lastMark?: TransactionMark | undefined
  /** For SNAP: the tree at its zxid. For NEWLEADER: the history that the learner must have. */
  readonly history?: Transaction
  readonly fastHeartbeat?: { readonly isFailoverAllowed: boolean; readonly isUnheard: boolean; readonly isPartitioned: boolean }
  readonly successorId?: number
}

export interface Packet {
  readonly type: number
  readonly zxid: number
  readonly bytes: Uint8Array
  readonly enclosure: PacketExtras
}

export interface SimulatedLinkHost {
  /** While this is true, incoming packets are not read. */
  readonly isWaiting: boolean
  packet(wire: SimulatedLink, packet: Packet): void
  closed(wire: SimulatedLink): void
}

const NOTHING: PacketExtras = {}
const indexBytes = new Uint8Array(4)
const indexView = new DataView(indexBytes.buffer)

export class SimulatedLink implements ConnectionHandler {
  isOpen = true
  /** The first packet that has arrived. */
  greeting: Packet | null = null
  private readonly connection: NetworkConnection
  private readonly batches: Packet[][]
  private readonly timers: Timers
  private readonly host: SimulatedLinkHost
  private readonly inbox: Packet[] = []
  private outbox: Packet[] = []

  constructor(connection: NetworkConnection, batches: Packet[][], timers: Timers, host: SimulatedLinkHost) {
    this.connection = connection
    this.batches = batches
    this.timers = timers
    this.host = host
    connection.handler = this
  }

  /** The packets of one turn leave together, except for those that a server flushes at once. */
  send(type: number, zxid: number, bytes: Uint8Array = EMPTY_HISTORY.bytes, enclosure: PacketExtras = NOTHING): void {
    if (this.outbox.push({ type, zxid, bytes, enclosure }) > 1) return
    if (type === QuorumPacketType.ping || type === QuorumPacketType.ack) this.flush()
    else this.timers.soon(() => this.flush())
  }

  private flush(): void {
    indexView.setInt32(0, this.batches.push(this.outbox) - 1)
    this.outbox = []
    this.connection.write(indexBytes, indexBytes.length)
  }

  read(): void {
    while (this.isOpen && !this.host.isWaiting) {
      const packet = this.inbox.shift()
      if (packet === undefined) return
      if (packet.enclosure.fastHeartbeat === undefined) this.greeting ??= packet
      this.host.packet(this, packet)
    }
  }

  /** Closes the link. If `isOrderly`, the packets in flight still arrive. */
  close(isOrderly: boolean): void {
    this.isOpen = false
    if (isOrderly) this.connection.end()
    else this.connection.destroy()
  }

  onData(_bytes: Uint8Array, view: DataView): void {
    this.inbox.push(...(this.batches[view.getInt32(0)] ?? []))
    this.read()
  }

  onDrain(): void {}

  onEnd(): void {
    this.connection.destroy()
  }

  onClose(): void {
    if (!this.isOpen) return
    this.isOpen = false
    this.host.closed(this)
  }
}
