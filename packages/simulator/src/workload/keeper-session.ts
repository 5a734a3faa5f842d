// A session of a client that speaks ClickHouse Keeper's extensions, which our own client does not. Like ClickHouse, it reads the
// feature flags first, pipelines its requests, and ends with its connection.

import type { TransportConnection } from '@tskeeper/client'
import {
  type ByteReader,
  ByteWriter,
  ErrorCode,
  KEEPER_FLAGS_PATH,
  KeeperOp,
  Op,
  Perm,
  readConnectResponse,
  readMultiHeader,
  readStat,
  writeConnectRequest,
  writeCreateRequest,
  writeMultiHeader,
  writeStat,
  Xid,
} from '@tskeeper/protocol/server'
import { Frames, REFUSALS } from '../invariants/client-connections.ts'
import { hasParts, type KeeperRequest, nameOf, type Part, type Result } from '../invariants/keeper-model.ts'
import { text } from '../invariants/transaction.ts'
import { Violation } from '../invariants/violation.ts'
import { VirtualTransport } from '../world/machine-client-runtime.ts'
import { CLIENT_PORT } from '../world/server-node.ts'
import type { ClientParts } from './client-parts.ts'

const FLAGS_XID = 1
const OPEN_ACL = [{ perms: Perm.all, scheme: 'world', id: 'anyone' }]

export class KeeperSession {
  id = 0n
  /** False once the session is closing or its connection is lost. */
  isUsable = true
  /** Settles when the server has announced the extensions, or the connection is lost. */
  readonly ready: Promise<void>
  private readonly parts: ClientParts
  private readonly connection: TransportConnection
  /** The requests that wait for a reply, in their order. `request` is null for the flags and for the close. */
  private readonly waiting: { readonly xid: number; readonly request: KeeperRequest | null; readonly done: () => void }[] = []
  private xid = FLAGS_XID
  private silentBeats = 0
  private isLost = false

  constructor(parts: ClientParts, address: string) {
    this.parts = parts
    this.ready = new Promise((done) => this.waiting.push({ xid: FLAGS_XID, request: null, done }))
    const frames = new Frames()
    const handshake = { protocolVersion: 0, lastZxidSeen: 0, timeoutMs: parts.sessionTimeoutMs, sessionId: 0n, readOnly: false }
    this.connection = new VirtualTransport(parts.machine, parts.network).connect(
      { host: address, address, port: CLIENT_PORT, tls: null },
      {
        onOpen: () => this.write((out) => writeConnectRequest(out, { ...handshake, password: new Uint8Array(16) })),
        onData: (bytes, _view, length) => {
          try {
            for (const frame of frames.add(bytes.subarray(0, length))) if (!this.isLost) this.received(frame)
          } catch (error) {
            parts.onViolation(error)
          }
        },
        onDrain: () => {},
        onClose: () => this.lose(),
      },
    )
    this.beat()
  }

  /** Settles when the reply has been checked, or the connection is lost. */
  ask(request: KeeperRequest): Promise<void> {
    const { op, parts } = request
    this.parts.keeper.asked(this.id, ++this.xid, request)
    this.send(this.xid, op, (out) => {
      for (const part of parts) {
        if (hasParts(op)) writeMultiHeader(out, { type: part.type, done: false, err: -1 })
        writePart(out, part, !hasParts(op))
      }
      if (hasParts(op)) writeMultiHeader(out, { type: -1, done: true, err: -1 })
    })
    return new Promise((done) => this.waiting.push({ xid: this.xid, request, done }))
  }

  close(): void {
    this.isUsable = false
    this.send(++this.xid, Op.closeSession)
    this.waiting.push({ xid: this.xid, request: null, done: () => {} })
  }

  /** Pings, and gives up a server that has been silent for a session timeout. */
  private beat(): void {
    this.parts.machine.after(this.parts.sessionTimeoutMs / 4, () => {
      if (this.isLost || ++this.silentBeats > 4) return this.lose()
      if (this.id !== 0n && this.isUsable) this.send(Xid.ping, Op.ping)
      this.beat()
    })
  }

  private lose(): void {
    if (this.isLost) return
    this.isLost = true
    this.isUsable = false
    this.connection.destroy()
    for (const { done } of this.waiting.splice(0)) done()
  }

  private send(xid: number, op: number, writeRecord?: (out: ByteWriter) => void): void {
    this.write((out) => {
      out.writeInt(xid)
      out.writeInt(op)
      writeRecord?.(out)
    })
  }

  private write(writeBody: (out: ByteWriter) => void): void {
    const [body, frame] = [new ByteWriter(), new ByteWriter()]
    writeBody(body)
    frame.writeBuffer(body.written())
    this.connection.write(frame.bytes, frame.position)
  }

  private connected(frame: ByteReader): void {
    this.id = readConnectResponse(frame).sessionId
    if (this.id === 0n) this.lose()
    else
      this.send(FLAGS_XID, Op.getData, (out) => {
        out.writeString(KEEPER_FLAGS_PATH)
        out.writeBoolean(false)
      })
  }

  private received(reply: ByteReader): void {
    const { keeper, note, machine } = this.parts
    this.silentBeats = 0
    if (this.id === 0n) return this.connected(reply)
    const [xid, zxid, code] = [reply.readInt(), reply.readNumber(), reply.readInt()]
    if (xid < 0) return
    const first = this.waiting.shift()
    if (first?.xid !== xid) throw new Violation('session order', `${machine.name} gets reply ${xid} instead of ${first?.xid}`)
    const { request, done } = first
    if (request !== null) {
      const results = code === ErrorCode.OK ? readResults(reply, request) : [{ code }]
      note(machine.name, `${nameOf(request)}: ${results.map((result) => result.code).join(' ')}`)
      if (reply.remaining() > 0) throw new Error(`the reply to ${nameOf(request)} has ${reply.remaining()} bytes too many`)
      keeper.answered(this.id, xid, request, zxid, results)
    }
    if (REFUSALS.has(code)) this.lose()
    done()
  }
}

function writePart(out: ByteWriter, part: Part, mayWatch: boolean): void {
  const { type, path, data, version } = part
  if (type === Op.create || type === KeeperOp.createIfNotExists)
    return writeCreateRequest(out, { path, data: Buffer.from(data), acl: OPEN_ACL, flags: part.mode })
  out.writeString(path)
  const options = [mayWatch && part.isWatched, part.filter, part.wantsStats, part.wantsData]
  const optionCount = READ_OPTION_COUNTS.get(type)
  if (optionCount !== undefined) return out.writeBytes(Uint8Array.from(options.slice(0, optionCount), Number))
  if (type === Op.setData) out.writeString(data)
  out.writeInt(version)
  if (type === KeeperOp.checkStat) writeStat(out, part.stat)
}

/** The reads, with the number of bytes that follow the path. */
export const READ_OPTION_COUNTS: ReadonlyMap<number, number> = new Map([
  [Op.exists, 1],
  [Op.getData, 1],
  [Op.getChildren, 1],
  [Op.getChildren2, 1],
  [KeeperOp.filteredList, 2],
  [KeeperOp.listWithData, 4],
])

function readResults(reply: ByteReader, { op, parts }: KeeperRequest): Result[] {
  if (!hasParts(op)) return [{ code: ErrorCode.OK, ...readBody(reply, op) }]
  const results = parts.map((part): Result => {
    const { type, err } = readMultiHeader(reply)
    if (type === Op.error) return { type, code: reply.readInt() }
    return { type, code: err, ...(err === ErrorCode.OK && readBody(reply, part.type)) }
  })
  if (!readMultiHeader(reply).done) throw new Error('a reply has more parts than its request')
  return results
}

function readBody(reply: ByteReader, type: number): Omit<Result, 'code'> {
  const vector = <T>(read: () => T): T[] => Array.from({ length: reply.readInt() }, read)
  const readText = (): string => text(reply.readBuffer())
  if (type === Op.create || type === KeeperOp.createIfNotExists) return { path: readText() }
  if (type === Op.setData || type === Op.exists) return { stat: readStat(reply) }
  if (type === Op.getData) return { data: readText(), stat: readStat(reply) }
  if (!READ_OPTION_COUNTS.has(type)) return {}
  const sent = vector(readText)
  const names = sent.toSorted()
  if (type === Op.getChildren) return { names }
  const stat = readStat(reply)
  if (type !== KeeperOp.listWithData) return { names, stat }
  const byName = <T>(items: T[]): T[] => items.map((_, index) => items[sent.indexOf(names[index] as string)] as T)
  return { names, stat, stats: byName(vector(() => readStat(reply))), values: byName(vector(readText)) }
}
