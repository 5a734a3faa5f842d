// Reads the bytes of every client connection, as a packet capture would, and checks each reply when the server sends it. So the checks
// cover main thread and I/O threads alike, and also the requests of recipes.

import { hexText } from '@tskeeper/protocol/basics'
import {
  ByteReader,
  ErrorCode,
  KEEPER_FLAGS_PATH,
  KeeperOp,
  Op,
  readConnectRequest,
  readConnectResponse,
  readWatcherEvent,
  Xid,
} from '@tskeeper/protocol/server'
import type { ServerNode } from '../world/server-node.ts'
import type { ConnectionTap } from '../world/virtual-network.ts'
import type { AuditMonitor } from './audit-monitor.ts'
import type { ObservedConnection } from './close-reason-checker.ts'
import type { ConnectionRetentionChecker } from './connection-retention.ts'
import { ExpectedWatchEvents } from './expected-watch-events.ts'
import { checkReadAgainstModel, READ_OP_NAMES } from './model-comparison.ts'
import type { NodeHistory } from './node-history.ts'
import type { ZabHistoryMonitor } from './replicated-history.ts'
import type { SessionExpiryChecker } from './session-lifetimes.ts'
import { Violation } from './violation.ts'

const LENGTH_BYTES = 4
/** Errors that say nothing about the tree. */
export const TREE_INDEPENDENT_ERRORS: ReadonlySet<number> = new Set([
  ErrorCode.SESSION_EXPIRED,
  ErrorCode.SESSION_MOVED,
  ErrorCode.THROTTLED_OP,
])

interface Request {
  readonly xid: number
  readonly op: number
  readonly body: Uint8Array
  readonly askedMs: number
  /**
   * The transaction that had already expired the session when the main thread created the reply. 0 if the session had not
   * expired; null until the reply is created.
   */
  expiredBy: number | null
}

export class ClientTrafficChecker {
  /** Null if the servers keep no audit logs. */
  audit: AuditMonitor | null = null
  private readonly history: ZabHistoryMonitor
  private readonly nodes: NodeHistory
  private readonly retention: ConnectionRetentionChecker
  private readonly lifetimes: SessionExpiryChecker
  private readonly check: (action: () => void) => void
  /** The requests whose connections closed before the client had the reply, as "session xid". */
  private readonly lostRequests: string[] = []
  private readonly byClientPort = new Map<number, Connection>()

  /** `check` ends the run if its action throws. */
  constructor(
    history: ZabHistoryMonitor,
    nodes: NodeHistory,
    retention: ConnectionRetentionChecker,
    lifetimes: SessionExpiryChecker,
    check: (action: () => void) => void,
  ) {
    this.retention = retention
    this.lifetimes = lifetimes
    this.history = history
    this.nodes = nodes
    this.check = check
  }

  opened(node: ServerNode, clientPort: number): ConnectionTap {
    const { retention } = this
    const info = retention.opened(node, clientPort)
    const connection = new Connection(info, this.history, this.nodes, this.lifetimes, this.audit)
    connection.onResuming = (sessionId) => retention.asksToResume(info, sessionId)
    this.byClientPort.set(clientPort, connection)
    return {
      clientSent: (bytes) => this.check(() => connection.clientSent(bytes)),
      serverSent: (bytes) => this.check(() => connection.serverSent(bytes)),
      clientReceived: (length) => connection.clientReceived(length),
      clientClosed: () => this.lostRequests.push(...connection.outstanding()),
      serverCloses: () => retention.closes(info),
      serverClosed: () => retention.closed(info),
    }
  }

  /**
   * Records the moment at which a main thread creates a reply. The reply may be sent later, because of a pause, an I/O thread or
   * slicing.
   */
  answering(clientPort: number, xid: number): void {
    this.byClientPort.get(clientPort)?.answering(xid)
  }

  /** Checks that every proposed write got a reply. This holds only in runs without faults. */
  checkProposalsAnswered(): void {
    const lost = new Set(this.lostRequests)
    for (const { zxid, sessionId, cxid, proposer } of this.history.transactions.values()) {
      if (!lost.has(`${sessionId} ${cxid}`)) continue
      throw new Violation(
        'proposed writes are answered',
        `${proposer} has proposed ${hexText(zxid)}, and its client got no reply`,
      )
    }
  }
}

class Connection {
  onResuming: (sessionId: bigint) => void = () => {}
  private readonly info: ObservedConnection
  private readonly audit: AuditMonitor | null
  private readonly server: string
  private readonly history: ZabHistoryMonitor
  private readonly nodes: NodeHistory
  private readonly lifetimes: SessionExpiryChecker
  private readonly events: ExpectedWatchEvents
  private readonly fromClient = new TappedFrameSplitter()
  private readonly fromServer = new TappedFrameSplitter()
  private readonly unanswered: Request[] = []
  /** Sent replies that have not reached the client yet, each with its end offset in the stream. */
  private readonly underWay: { readonly xid: number; readonly end: number }[] = []
  private sentBytes = 0
  private receivedBytes = 0
  /** The transaction that had expired the session when the client asked to resume it; 0 for none, null before the request. */
  private expiredBefore: number | null = null
  /** Null until the server has answered the connect request. */
  private sessionId: bigint | null = null
  private isReadOnly = false
  /** The client has asked for Keeper's extensions. `KeeperModel` checks the content of its reads. */
  private isKeeper = false

  constructor(
    info: ObservedConnection,
    history: ZabHistoryMonitor,
    nodes: NodeHistory,
    lifetimes: SessionExpiryChecker,
    audit: AuditMonitor | null,
  ) {
    const server = info.node.machine.name
    this.info = info
    this.audit = audit
    this.lifetimes = lifetimes
    this.history = history
    this.events = new ExpectedWatchEvents(server, nodes.changes)
    this.server = server
    this.nodes = nodes
  }

  clientSent(bytes: Uint8Array): void {
    this.info.sentMs = this.lifetimes.world.nowMs
    for (const body of this.fromClient.add(bytes)) {
      this.info.longestRequestBytes = Math.max(this.info.longestRequestBytes, body.remaining())
      if (this.expiredBefore === null) this.connecting(readConnectRequest(body).sessionId)
      else
        this.unanswered.push({
          xid: body.readInt(),
          op: body.readInt(),
          body: body.bytes.subarray(body.position),
          askedMs: this.lifetimes.world.nowMs,
          expiredBy: null,
        })
    }
    this.info.longestRequestBytes = Math.max(this.info.longestRequestBytes, this.fromClient.announcedBytes)
  }

  private connecting(sessionId: bigint): void {
    this.expiredBefore = this.nodes.expiryOf(sessionId)
    if (sessionId !== 0n) this.onResuming(sessionId)
  }

  serverSent(bytes: Uint8Array): void {
    for (const frame of this.fromServer.add(bytes)) {
      this.sentBytes += LENGTH_BYTES + frame.remaining()
      if (this.sessionId === null) this.connected(frame)
      else this.replied(frame, this.sessionId)
    }
  }

  clientReceived(length: number): void {
    this.receivedBytes += length
    while (this.underWay[0] !== undefined && this.underWay[0].end <= this.receivedBytes) this.underWay.shift()
  }

  /** The requests for which the client has no reply, as "session xid". */
  outstanding(): string[] {
    return [...this.underWay, ...this.unanswered].map(({ xid }) => `${this.sessionId} ${xid}`)
  }

  answering(xid: number): void {
    const request = this.unanswered.find((one) => one.xid === xid && one.expiredBy === null)
    if (request !== undefined) request.expiredBy = this.nodes.expiryOf(this.sessionId ?? 0n)
  }

  private connected(frame: ByteReader): void {
    const { sessionId, timeoutMs, readOnly } = readConnectResponse(frame)
    this.sessionId = sessionId
    this.isReadOnly = readOnly === true
    if (timeoutMs <= 0 || this.isReadOnly) return
    this.info.sessionId = sessionId
    this.info.timeoutMs = timeoutMs
    this.lifetimes.accepted(this, sessionId, timeoutMs, this.info.openedMs)
    this.checkSession('connect request', sessionId, this.expiredBefore ?? 0)
  }

  private replied(reply: ByteReader, sessionId: bigint): void {
    const { server, nodes, events } = this
    const xid = reply.readInt()
    const zxid = reply.readNumber()
    const code = reply.readInt()
    if (xid === Xid.notification) {
      const { type, path } = readWatcherEvent(reply)
      events.eventSent(type, path ?? '')
      return
    }
    const { op: asked, body, askedMs, expiredBy } = this.takeRequest(xid)
    // Treat ClickHouse Keeper's list requests as getChildren2: they begin with the same fields and set the same watch.
    const op = asked === KeeperOp.filteredList || asked === KeeperOp.listWithData ? Op.getChildren2 : asked
    this.isKeeper ||= op === Op.getData && new ByteReader(body).readString() === KEEPER_FLAGS_PATH
    // Skip the checks for a read-only server, because its clients accept stale data.
    if (this.isReadOnly) return
    if (op === Op.setWatches && reply.remaining() > 0) this.info.hasOutcomes = true
    if (!TREE_INDEPENDENT_ERRORS.has(code)) this.lifetimes.answered(this, sessionId, askedMs)
    if (code === ErrorCode.OK) this.succeeded(op, zxid, askedMs)
    const name = op === Op.ping ? 'ping' : READ_OP_NAMES.get(op)
    if (name !== undefined && (code === ErrorCode.OK || code === ErrorCode.NO_NODE)) {
      // `expiredBy` is null for an I/O thread's reply. Those are sent at once, so the session's current state applies.
      this.checkSession(name, sessionId, expiredBy ?? nodes.expiryOf(sessionId))
      if (!this.history.isCommitted(zxid))
        throw new Violation('reads are committed', `${server} answers a ${name} at ${hexText(zxid)}, which is not committed`)
    }
    if (READ_OP_NAMES.has(op) && !TREE_INDEPENDENT_ERRORS.has(code) && !this.isKeeper)
      checkReadAgainstModel(nodes.model, { server, sessionId, op, request: new ByteReader(body), zxid, code, reply })
    events.replySent(zxid)
    events.answered(op, new ByteReader(body), zxid, code)
  }

  private succeeded(op: number, zxid: number, askedMs: number): void {
    this.info.heardMs = askedMs
    if (op === Op.ping || READ_OP_NAMES.has(op)) this.info.leasedMs = askedMs
    this.audit?.succeeded(this.server, op, zxid)
  }

  private takeRequest(xid: number): Request {
    const index = this.unanswered.findIndex((request) => request.xid === xid)
    if (index < 0)
      throw new Violation(
        'session order',
        `${this.server} sends a reply with xid ${xid}, but no request with that xid is pending`,
      )
    this.underWay.push({ xid, end: this.sentBytes })
    return this.unanswered.splice(index, 1)[0] as Request
  }

  /** Throws if a server answers for an expired session. Local sessions always pass, because they expire without a transaction. */
  private checkSession(what: string, sessionId: bigint, expiredBy: number): void {
    if (expiredBy === 0) return
    const session = BigInt.asUintN(64, sessionId).toString(16)
    throw new Violation(
      'no two connected owners',
      `${this.server} answers a ${what} of the session ${session}, although transaction ${hexText(expiredBy)} has expired that session`,
    )
  }
}

/** Finds the frames in one direction of a connection. */
export class TappedFrameSplitter {
  private rest: Buffer = Buffer.alloc(0)

  /** The length of the incomplete frame; 0 for none. */
  get announcedBytes(): number {
    return this.rest.length < LENGTH_BYTES ? 0 : this.rest.readUInt32BE()
  }

  /** Returns the frames that these bytes complete. */
  add(bytes: Uint8Array): ByteReader[] {
    const frames: ByteReader[] = []
    let rest: Buffer = Buffer.concat([this.rest, bytes])
    while (rest.length >= LENGTH_BYTES && rest.length >= LENGTH_BYTES + rest.readUInt32BE()) {
      const end = LENGTH_BYTES + rest.readUInt32BE()
      frames.push(new ByteReader(rest.subarray(LENGTH_BYTES, end)))
      rest = rest.subarray(end)
    }
    this.rest = rest
    return frames
  }
}
