// One real member of an ensemble of three, server 3. The test plays the other two: it decides their votes and their messages on
// the quorum links.

import {
  ByteReader,
  ByteWriter,
  type ElectionNotification,
  type NewNotification,
  QuorumPacketSpan,
  QuorumPacketType,
  readElectionHandshake,
  readElectionNotification,
  SNAPSHOT_SIGNATURE,
  writeBarePacket,
  writeDataPacket,
  writeElectionNotification,
} from '@tskeeper/protocol/server'
import type { ConnectionHandler, Logger, NetworkConnection } from '@tskeeper/server'
import { Machine } from '../../../packages/simulator/src/world/machine.ts'
import { ServerNode, serverAddress } from '../../../packages/simulator/src/world/server-node.ts'
import { VirtualNetwork } from '../../../packages/simulator/src/world/virtual-network.ts'
import { World } from '../../../packages/simulator/src/world/world.ts'

export const EPOCH = 4294967296
const SERVER_ID = 3
const PEER_IDS = [1, 2]
const QUORUM_PORT = 2888
const ELECTION_PORT = 3888
const DATA_MAX = 1 << 24

export interface Packet {
  readonly type: QuorumPacketType
  readonly zxid: number
  readonly data: Uint8Array
}

/** A connection's received bytes that have not been consumed yet. */
class Stream implements ConnectionHandler {
  isClosed = false
  private bytes: Uint8Array = new Uint8Array(0)
  private readonly connection: NetworkConnection
  /** Consumes as many leading bytes as it can, and returns their number. */
  private readonly use: (bytes: Uint8Array) => number

  constructor(connection: NetworkConnection, use: (bytes: Uint8Array) => number) {
    this.connection = connection
    this.use = use
    connection.handler = this
  }

  onData(bytes: Uint8Array, _view: DataView, length: number): void {
    this.bytes = Uint8Array.from([...this.bytes, ...bytes.subarray(0, length)])
    for (let used = this.use(this.bytes); used > 0; used = this.use(this.bytes)) this.bytes = this.bytes.slice(used)
  }

  write(out: ByteWriter): void {
    const bytes = out.toBytes()
    this.connection.write(bytes, bytes.length)
  }

  close(): void {
    this.connection.destroy()
  }

  onDrain(): void {}

  onEnd(): void {
    this.isClosed = true
    this.connection.end()
  }

  onClose(): void {
    this.isClosed = true
  }
}

/** A packet for a server; its data may be absent. */
export type SentPacket = readonly [type: QuorumPacketType, zxid: number, data?: Uint8Array]

/** A quorum link of a peer that the test plays. */
export class PeerLink {
  readonly received: Packet[] = []
  private readonly stream: Stream
  private readonly span = new QuorumPacketSpan()

  constructor(connection: NetworkConnection) {
    this.stream = new Stream(connection, (bytes) => this.take(bytes))
  }

  get isClosed(): boolean {
    return this.stream.isClosed
  }

  private take(bytes: Uint8Array): number {
    const { span } = this
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
    if (span.scan(view, 0, bytes.length, DATA_MAX) > 0) return 0
    const signatureAt = span.type === QuorumPacketType.snap ? Buffer.from(bytes).indexOf(SNAPSHOT_SIGNATURE) : null
    if (signatureAt === -1) return 0
    const data = bytes.slice(span.dataStart, span.dataStart + Math.max(span.dataLength, 0))
    this.received.push({ type: span.type as QuorumPacketType, zxid: span.zxid, data })
    return signatureAt === null ? span.end : signatureAt + SNAPSHOT_SIGNATURE.length
  }

  /** Sends all packets in one piece. */
  send(...packets: readonly SentPacket[]): void {
    const out = new ByteWriter(256)
    for (const [type, zxid, data] of packets) {
      if (data === undefined) writeBarePacket(out, type, zxid)
      else writeDataPacket(out, type, zxid, data, 0, data.length)
    }
    this.stream.write(out)
  }

  /** Sends bytes that are not a packet, as in a snapshot. */
  sendRaw(bytes: Uint8Array): void {
    const out = new ByteWriter(bytes.length)
    out.writeBytes(bytes)
    this.stream.write(out)
  }

  close(): void {
    this.stream.close()
  }

  has(type: QuorumPacketType): boolean {
    return this.received.some((packet) => packet.type === type)
  }
}

/** The peer's answer to a notification; null for none. */
export type Answer = (peerId: number, heard: ElectionNotification) => NewNotification | null

export class FakePeers {
  readonly world: World = new World(1)
  readonly network: VirtualNetwork
  readonly node: ServerNode
  readonly lines: string[] = []
  /** The links that the server opened, as if to its leader. */
  readonly accepted: PeerLink[] = []
  answer: Answer = () => null
  private readonly machines: readonly Machine[]
  private readonly elections = new Map<number, Stream>()

  /**
   * `serverLine` is the part of the server's `server.N` line after the ports. With a configuration file it must include the
   * client port.
   */
  constructor(settings: Readonly<Record<string, string>> = {}, serverLine = '', hasConfigFile = false) {
    const { world } = this
    const network = new VirtualNetwork(world)
    Object.assign(network.weather, { latencyMinMs: 0.5, latencyMaxMs: 0.5, splitRate: 0 })
    this.network = network
    // Disable the journal, so that injected disk faults hit the data files.
    const own = { 'admin.enableServer': 'false', 'history.journal': 'false', preAllocSize: '16' }
    const all = { tickTime: '100', initLimit: '10', syncLimit: '5', ...own }
    const properties = new Map(Object.entries({ ...all, ...settings }))
    for (const id of [...PEER_IDS, SERVER_ID]) {
      properties.set(`server.${id}`, `${serverAddress(id)}:${QUORUM_PORT}:${ELECTION_PORT}${id === SERVER_ID ? serverLine : ''}`)
    }
    const options = {
      id: SERVER_ID,
      properties,
      systemProperties: new Map<string, string>(),
      hasId: true,
      hasConfigFile,
      logger: this.logger(),
    }
    this.node = new ServerNode(world, network, options)
    this.machines = PEER_IDS.map((id) => this.makePeer(id))
    world.after(0, () => this.node.start())
  }

  private logger(): Logger {
    const recordEvent = (message: string): void => {
      this.lines.push(message)
    }
    return { trace: recordEvent, debug: recordEvent, info: recordEvent, warn: recordEvent, error: recordEvent }
  }

  private makePeer(id: number): Machine {
    const machine = new Machine(this.world, `peer ${id}`, serverAddress(id))
    machine.boot()
    this.network.addMachine(machine)
    const listen = (port: number, accept: (connection: NetworkConnection) => void): void => {
      this.network.of(machine).listen({ host: serverAddress(id), port, backlog: -1, keepAlive: false }, accept, () => {})
    }
    listen(ELECTION_PORT, (connection) => this.acceptElection(id, connection))
    listen(QUORUM_PORT, (connection) => this.accepted.push(new PeerLink(connection)))
    return machine
  }

  // The server has the largest id, so it always opens the links.
  private acceptElection(id: number, connection: NetworkConnection): void {
    let isGreeted = false
    const stream = new Stream(connection, (bytes) => {
      if (isGreeted) return this.heard(id, bytes)
      const handshake = readElectionHandshake(new ByteReader(bytes))
      isGreeted = handshake !== null
      return handshake?.size ?? 0
    })
    this.elections.set(id, stream)
  }

  private heard(id: number, bytes: Uint8Array): number {
    if (bytes.length < 4) return 0
    const end = 4 + new DataView(bytes.buffer, bytes.byteOffset).getInt32(0)
    if (bytes.length < end) return 0
    const reader = new ByteReader(bytes)
    reader.position = 4
    reader.end = end
    const notification = readElectionNotification(reader)
    const answer = notification === null ? null : this.answer(id, notification)
    if (answer !== null) this.notify(id, answer)
    return end
  }

  /** Sends a notification of a peer. */
  notify(id: number, notification: NewNotification): void {
    const out = new ByteWriter(64)
    writeElectionNotification(out, notification)
    this.elections.get(id)?.write(out)
  }

  peer(id: number): Machine {
    const machine = this.machines.at(id - 1)
    if (machine === undefined) throw new Error(`there is no peer ${id}`)
    return machine
  }

  /** Opens a link to the server, like a learner. */
  connect(id: number, port: number = QUORUM_PORT): Promise<PeerLink> {
    const machine = this.peer(id)
    const options = { host: serverAddress(SERVER_ID), port, timeoutMs: 1000, noDelay: true, keepAlive: false }
    const ignoring = { onData(): void {}, onDrain(): void {}, onEnd(): void {}, onClose(): void {} }
    return new Promise((resolve, reject) => {
      this.network.of(machine).connect(options, ignoring, (error, connection) => {
        if (connection === null) reject(error)
        else resolve(new PeerLink(connection))
      })
      void this.pass(5)
    })
  }

  async until(isDone: () => boolean): Promise<void> {
    if (await this.world.runUntil(this.world.nowMs + 20_000, isDone)) return
    throw new Error(`timed out waiting until the condition holds:\n${this.lines.slice(-20).join('\n')}`)
  }

  async pass(durationMs: number): Promise<void> {
    await this.world.runUntil(this.world.nowMs + durationMs)
  }

  says(text: string): boolean {
    return this.lines.some((line) => line.includes(text))
  }
}

export function isOf(type: QuorumPacketType): (packet: Packet) => boolean {
  return (packet) => packet.type === type
}

/** All peers look for a leader and copy the server's vote. */
export const agree: Answer = (_peerId, heard) => heard

/** Server 2 leads, and server 1 follows it. */
export const follow =
  (peerEpoch: number): Answer =>
  (peerId, { electionEpoch }) => ({ state: peerId === 2 ? 2 : 1, leader: 2, zxid: 0, electionEpoch, peerEpoch, config: null })

/** The data of FOLLOWERINFO. */
export function learnerInfo(serverId: number): Uint8Array {
  const out = new ByteWriter(20)
  out.writeNumber(serverId)
  out.writeInt(0x10000)
  out.writeNumber(0)
  return out.toBytes()
}

export function intBytes(value: number): Uint8Array {
  const out = new ByteWriter(4)
  out.writeInt(value)
  return out.toBytes()
}

/** A transaction: its header and its content. It answers request `cxid` of the session. */
export function transaction(zxid: number, type: number, record: (out: ByteWriter) => void, sessionId = 1n, cxid = 1): Uint8Array {
  const out = new ByteWriter(64)
  out.writeLong(sessionId)
  out.writeInt(cxid)
  out.writeNumber(zxid)
  out.writeNumber(1)
  out.writeInt(type)
  record(out)
  return out.toBytes()
}

/** Plays the leader of `epoch` until the server serves. */
export async function lead(peers: FakePeers, epoch: number, config: Uint8Array = new Uint8Array(0)): Promise<PeerLink> {
  const link = await sendEpoch(peers, epoch)
  await peers.until(() => link.has(QuorumPacketType.ackEpoch))
  link.send([QuorumPacketType.diff, 0], [QuorumPacketType.newLeader, epoch * EPOCH, config])
  return link
}

/** Plays the leader of `epoch` on the server's next connection until it has sent its epoch. */
export async function sendEpoch(peers: FakePeers, epoch: number): Promise<PeerLink> {
  peers.answer = follow(epoch)
  await peers.until(() => newestLink(peers) !== undefined)
  const link = newestLink(peers) as PeerLink
  link.send([QuorumPacketType.leaderInfo, epoch * EPOCH, intBytes(0x10000)])
  return link
}

/** The link on which the server has sent its first packet and is waiting for the leader's reply. */
function newestLink(peers: FakePeers): PeerLink | undefined {
  return peers.accepted.find((link) => !link.isClosed && link.received.length === 1)
}

/** Plays a follower of the server, whose history ends with `lastZxid`, until it is synchronised. */
export async function followServer(peers: FakePeers, id: number, lastZxid = 0): Promise<PeerLink> {
  peers.answer = agree
  await peers.until(() => peers.says('LEADING: waiting for learners'))
  const link = await peers.connect(id)
  link.send([QuorumPacketType.followerInfo, 0, learnerInfo(id)])
  await peers.until(() => link.has(QuorumPacketType.leaderInfo))
  link.send([QuorumPacketType.ackEpoch, lastZxid, intBytes(Math.floor(lastZxid / EPOCH))])
  await peers.until(() => link.has(QuorumPacketType.newLeader))
  const newLeader = link.received.find(isOf(QuorumPacketType.newLeader))
  link.send([QuorumPacketType.ack, newLeader?.zxid ?? 0])
  await peers.until(() => link.has(QuorumPacketType.upToDate))
  link.send([QuorumPacketType.ack, newLeader?.zxid ?? 0])
  return link
}
