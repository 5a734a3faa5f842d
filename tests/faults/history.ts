// Records the requests and answers of a run's clients, for a comparison with the server's files and tree. A write is acknowledged
// (its reply came) or unknown (the connection ended before a reply). The server must not have any other write.

import type { ByteReader, ByteWriter } from '@tskeeper/protocol'
import type { Outcome } from '../../packages/core/test/txn/model-server.ts'
import { connectRequest, parseReply, readConnectResponse, requestPayload, SessionRefusedError } from '../support/raw-client.ts'
import { RawConnection } from '../support/raw-connection.ts'
import {
  openAcl,
  type RawAcl,
  type RawMultiOp,
  RawOp,
  readMulti,
  readStat,
  readText,
  writeAcl,
  writeCreate,
  writeMulti,
} from '../support/raw-records.ts'

const XID_EVENT = -1
const XID_PING = -2
const REPLY_HEADER_BYTES = 16

/** A client's request. Paths are absolute; the version -1 matches every version. */
export type Operation = SingleOperation | { readonly kind: 'multi'; readonly parts: readonly SingleOperation[] }

export type SingleOperation =
  | { readonly kind: 'create'; readonly path: string; readonly data: Uint8Array | null; readonly flags: number }
  | { readonly kind: 'delete'; readonly path: string; readonly version: number }
  | { readonly kind: 'setData'; readonly path: string; readonly data: Uint8Array | null; readonly version: number }
  | { readonly kind: 'setAcl'; readonly path: string; readonly acl: readonly RawAcl[]; readonly version: number }
  | { readonly kind: 'check'; readonly path: string; readonly version: number }

export interface RecordedWrite {
  readonly sessionId: bigint
  readonly cxid: number
  readonly operation: Operation
  /** The number of the connection in this run. The requests of one connection reach the server in order. */
  readonly connection: number
  /** The result in the reply; null while it is unknown. */
  outcome: Outcome | null
  /** The zxid in the reply's header. */
  replyZxid: number
}

export interface RecordedClose {
  readonly sessionId: bigint
  readonly cxid: number
  isAcknowledged: boolean
}

/** A request that changes no node. `watch` sets a one-time watch. */
export type ReadRequest =
  | { readonly op: 'exists' | 'getData' | 'getChildren' | 'getChildren2'; readonly path: string; readonly watch?: boolean }
  | { readonly op: 'getAcl' | 'getAllChildrenNumber' | 'sync'; readonly path: string }
  | { readonly op: 'addWatch'; readonly path: string; readonly isRecursive: boolean }
  | { readonly op: 'multiRead'; readonly parts: readonly { readonly op: 'getData' | 'getChildren'; readonly path: string }[] }

export interface RecordedRead {
  readonly sessionId: bigint
  readonly request: ReadRequest
  /** The zxid in the reply's header: the reply shows this state of the tree. */
  readonly zxid: number
  readonly error: number
  /** Decoded only by the oracle, so that a long reply does not delay the client's next request. */
  readonly body: Uint8Array
}

export interface RecordedEvent {
  readonly sessionId: bigint
  readonly type: number
  readonly path: string
  /** The transaction that caused the event. */
  readonly zxid: number
}

export class History {
  /** By `writeKey`. */
  readonly writes = new Map<string, RecordedWrite>()
  readonly closes = new Map<string, RecordedClose>()
  readonly reads: RecordedRead[] = []
  readonly events: RecordedEvent[] = []
  /** The sessions that the server has opened, with their passwords. */
  readonly sessions = new Map<bigint, Uint8Array>()
  /** Sessions of clients that only read and record nothing. */
  readonly observers = new Set<bigint>()
  /** The number of connect requests for new sessions. Each may have opened a session whose answer was lost. */
  connectsSent = 0
  /** The highest zxid in any reply. A client has seen this transaction, so it must survive. */
  zxidSeen = 0
  connections = 0

  countAcknowledged(): number {
    let count = 0
    for (const write of this.writes.values()) if (write.outcome !== null) count++
    return count
  }
}

export function writeKey(sessionId: bigint, cxid: number): string {
  return `${sessionId}/${cxid}`
}

interface Pending {
  readonly xid: number
  /** The reply, or null if the connection ended first. */
  readonly settle: (reply: Reply | null) => void
}

interface Reply {
  readonly zxid: number
  readonly error: number
  readonly body: ByteReader
  /** Header and body. */
  readonly payload: Uint8Array
}

/** A session across successive connections. Its xids continue from one connection to the next, so each identifies one request. */
export class RecordedSession {
  readonly history: History
  readonly id: bigint
  readonly password: Uint8Array
  readonly timeoutMs: number
  #connection: RawConnection
  #connectionNumber: number
  #nextXid = 1
  #pending: Pending[] = []
  #pingTimer: NodeJS.Timeout
  /** The reason why this connection is wrong: an unexpected reply, a decreasing zxid, a late event or a stale read. */
  violation: string | null = null
  #lastZxid = 0

  private constructor(history: History, connection: RawConnection, id: bigint, password: Uint8Array, timeoutMs: number) {
    this.history = history
    this.id = id
    this.password = password
    this.timeoutMs = timeoutMs
    this.#connection = connection
    this.#connectionNumber = history.connections++
    this.#pingTimer = this.#listen()
  }

  static async open(history: History, port: number, timeoutMs: number): Promise<RecordedSession> {
    const connection = await RawConnection.open('127.0.0.1', port)
    history.connectsSent++
    connection.sendFrame(connectRequest({ timeoutMs }))
    const response = readConnectResponse(await connection.nextFrame(30_000))
    if (response.timeoutMs <= 0 || response.password === null) throw new SessionRefusedError(0n)
    history.sessions.set(response.sessionId, response.password)
    return new RecordedSession(history, connection, response.sessionId, response.password, response.timeoutMs)
  }

  /** Resumes the session on a new connection, with its password and its highest zxid. */
  async resume(port: number): Promise<void> {
    this.#connection.destroy()
    clearInterval(this.#pingTimer)
    const connection = await RawConnection.open('127.0.0.1', port)
    const request = { timeoutMs: this.timeoutMs, sessionId: this.id, password: this.password, lastZxidSeen: this.#lastZxid }
    connection.sendFrame(connectRequest(request))
    const response = readConnectResponse(await connection.nextFrame(30_000))
    if (response.timeoutMs <= 0) {
      connection.destroy()
      throw new SessionRefusedError(this.id)
    }
    if (response.sessionId !== this.id) throw new Error(`session ${this.id} was resumed as ${response.sessionId}`)
    this.#connection = connection
    this.#connectionNumber = this.history.connections++
    this.#pending = []
    this.#pingTimer = this.#listen()
  }

  get outstanding(): number {
    return this.#pending.length
  }

  get isConnected(): boolean {
    return !this.#connection.isClosed
  }

  /** Sends a write. Resolves with its outcome, or null if the connection ended before the reply. */
  write(operation: Operation): Promise<Outcome | null> {
    const xid = this.#nextXid++
    const record: RecordedWrite = {
      sessionId: this.id,
      cxid: xid,
      operation,
      connection: this.#connectionNumber,
      outcome: null,
      replyZxid: 0,
    }
    this.history.writes.set(writeKey(this.id, xid), record)
    return this.#send(xid, opcodeOf(operation), (writer) => writeOperation(writer, operation)).then((reply) => {
      if (reply === null) return null
      record.outcome = readOutcome(operation, reply)
      record.replyZxid = reply.zxid
      return record.outcome
    })
  }

  /** Sends a read. Resolves with the zxid in the reply, or null if the connection ended before it. */
  async read(request: ReadRequest): Promise<number | null> {
    const reply = await this.#send(this.#nextXid++, RawOp[request.op], (writer) => writeRead(writer, request))
    if (reply === null) return null
    const { zxid, error } = reply
    // A copy, because the reply is a view of a much larger buffer.
    const body = new Uint8Array(reply.payload.subarray(REPLY_HEADER_BYTES))
    this.history.reads.push({ sessionId: this.id, request, zxid, error, body })
    return zxid
  }

  /** Sends a sync and a read together. The read must show every transaction that any client had seen by then. */
  async readAfterSync(request: ReadRequest): Promise<void> {
    const { zxidSeen } = this.history
    const [, zxid] = await Promise.all([this.read({ op: 'sync', path: '/' }), this.read(request)])
    if (zxid !== null && zxid < zxidSeen)
      this.violation ??= `session ${this.id}: a read after a sync has zxid ${zxid}, and a client had seen ${zxidSeen} before`
  }

  /** Closes the session; returns true if the server confirmed it. */
  async close(): Promise<boolean> {
    clearInterval(this.#pingTimer)
    const xid = this.#nextXid++
    const record: RecordedClose = { sessionId: this.id, cxid: xid, isAcknowledged: false }
    this.history.closes.set(writeKey(this.id, xid), record)
    const reply = await this.#send(xid, RawOp.closeSession)
    record.isAcknowledged = reply !== null && reply.error === 0
    this.#connection.destroy()
    return record.isAcknowledged
  }

  /** Breaks the connection without a message. The session continues until its time-out. */
  abandon(): void {
    clearInterval(this.#pingTimer)
    this.#connection.destroy()
  }

  /** Resolves when the connection has ended and all outstanding requests count as unknown. */
  async ended(): Promise<void> {
    await this.#connection.closed
  }

  #listen(): NodeJS.Timeout {
    const connection = this.#connection
    connection.listen(
      (payload) => this.#receive(payload),
      () => {
        clearInterval(this.#pingTimer)
        for (const pending of this.#pending.splice(0)) pending.settle(null)
      },
    )
    return setInterval(() => void this.#send(XID_PING, RawOp.ping), Math.max(100, this.timeoutMs / 3))
  }

  #send(xid: number, opcode: number, writeBody?: (writer: ByteWriter) => void): Promise<Reply | null> {
    return new Promise((settle) => {
      if (this.#connection.isClosed) {
        settle(null)
        return
      }
      this.#pending.push({ xid, settle })
      this.#connection.sendFrame(requestPayload(xid, opcode, writeBody))
    })
  }

  #receive(payload: Uint8Array): void {
    const { xid, zxid, err: error, body } = parseReply(payload)
    if (xid === XID_EVENT) {
      this.#receiveEvent(body, zxid)
      return
    }
    const next = this.#pending.shift()
    if (next === undefined || next.xid !== xid) {
      this.violation ??= `session ${this.id}: a reply to request ${xid} came where ${next?.xid ?? 'none'} was awaited`
      this.#connection.destroy()
      return
    }
    if (zxid < this.#lastZxid) this.violation ??= `session ${this.id}: zxid ${zxid} was seen after ${this.#lastZxid}`
    this.#lastZxid = Math.max(this.#lastZxid, zxid)
    this.history.zxidSeen = Math.max(this.history.zxidSeen, zxid)
    next.settle({ zxid, error, body, payload })
  }

  #receiveEvent(body: ByteReader, zxid: number): void {
    const type = body.readInt()
    // The state, which is always "connected".
    body.readInt()
    const path = readText(body)
    if (zxid <= this.#lastZxid)
      this.violation ??= `session ${this.id}: the event of ${path} at zxid ${zxid} came after a reply with zxid ${this.#lastZxid}`
    this.history.events.push({ sessionId: this.id, type, path, zxid })
  }
}

function writeRead(writer: ByteWriter, request: ReadRequest): void {
  if (request.op === 'multiRead') {
    writeMulti(writer, request.parts)
    return
  }
  writer.writeString(request.path)
  switch (request.op) {
    case 'exists':
    case 'getData':
    case 'getChildren':
    case 'getChildren2':
      writer.writeBoolean(request.watch ?? false)
      return
    case 'addWatch':
      writer.writeInt(request.isRecursive ? 1 : 0)
      return
    case 'getAcl':
    case 'getAllChildrenNumber':
    case 'sync':
      return
  }
}

function opcodeOf(operation: Operation): number {
  switch (operation.kind) {
    case 'create':
      return RawOp.create2
    case 'delete':
      return RawOp.delete
    case 'setData':
      return RawOp.setData
    case 'setAcl':
      return RawOp.setAcl
    case 'multi':
      return RawOp.multi
    case 'check':
      throw new Error('a check is only sent inside a multi')
  }
}

function writeOperation(writer: ByteWriter, operation: Operation): void {
  switch (operation.kind) {
    case 'create':
      writeCreate(writer, operation.path, operation.data, openAcl, operation.flags)
      return
    case 'delete':
      writer.writeString(operation.path)
      writer.writeInt(operation.version)
      return
    case 'setData':
      writer.writeString(operation.path)
      writer.writeBuffer(operation.data)
      writer.writeInt(operation.version)
      return
    case 'setAcl':
      writer.writeString(operation.path)
      writeAcl(writer, operation.acl)
      writer.writeInt(operation.version)
      return
    case 'multi':
      writeMulti(writer, operation.parts.map(multiPart))
      return
    case 'check':
      throw new Error('a check is only sent inside a multi')
  }
}

function multiPart(part: SingleOperation): RawMultiOp {
  switch (part.kind) {
    case 'create':
      return { op: 'create2', path: part.path, data: part.data, flags: part.flags }
    case 'delete':
      return { op: 'delete', path: part.path, version: part.version }
    case 'setData':
      return { op: 'setData', path: part.path, data: part.data, version: part.version }
    case 'check':
      return { op: 'check', path: part.path, version: part.version }
    case 'setAcl':
      throw new Error('a multi has no setACL')
  }
}

function readOutcome(operation: Operation, reply: Reply): Outcome {
  const nothing: Outcome = { error: reply.error, path: null, stat: null, parts: [] }
  if (reply.error !== 0) return nothing
  switch (operation.kind) {
    case 'create':
      return { ...nothing, path: readText(reply.body), stat: readStat(reply.body) }
    case 'setData':
    case 'setAcl':
      return { ...nothing, stat: readStat(reply.body) }
    case 'multi': {
      const parts = readMulti(reply.body).map((part) => ({ error: part.err, path: part.path, stat: part.stat, parts: [] }))
      return { ...nothing, error: parts.find((part) => part.error !== 0)?.error ?? 0, parts }
    }
    case 'delete':
    case 'check':
      return nothing
  }
}
