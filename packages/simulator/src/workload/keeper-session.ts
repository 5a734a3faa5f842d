// A session of a client that speaks ClickHouse Keeper's extensions, which our own client does not. Like ClickHouse, it reads the
// feature flags first, pipelines its requests, and ends with its connection.

import {
  type ByteReader,
  type ByteWriter,
  ErrorCode,
  KEEPER_FLAGS_PATH,
  KeeperOp,
  Op,
  Perm,
  readMultiHeader,
  readStat,
  writeCreateRequest,
  writeMultiHeader,
  writeStat,
} from '@tskeeper/protocol/server'
import {
  describeKeeperRequest,
  isMultiOp,
  type KeeperOperation,
  type KeeperOpResult,
  type KeeperRequest,
} from '../invariants/clickhouse-keeper-model.ts'
import { latin1Text } from '../invariants/transaction.ts'
import type { WorkloadClientDeps } from './client-deps.ts'
import { NO_SESSION, RawConnection, type RawReply } from './raw-connection.ts'

const OPEN_ACL = [{ perms: Perm.all, scheme: 'world', id: 'anyone' }]

export class KeeperSession {
  /** False once the session is closing or its connection is lost. */
  isUsable = true
  /** Settles when the server has announced the extensions, or the connection is lost. */
  readonly ready: Promise<void>
  private readonly deps: WorkloadClientDeps
  private readonly connection: RawConnection

  constructor(deps: WorkloadClientDeps, address: string) {
    this.deps = deps
    let becomeReady = (): void => {}
    this.ready = new Promise((resolve) => {
      becomeReady = resolve
    })
    this.connection = new RawConnection(deps, {
      address,
      session: NO_SESSION,
      lastZxidSeen: 0,
      onResponse: (session) => {
        if (session !== NO_SESSION) void this.connection.sendRequest(Op.getData, writeFlagsRequest, becomeReady)
      },
      onLost: () => {
        this.isUsable = false
        becomeReady()
      },
    })
  }

  get id(): bigint {
    return this.connection.sessionId
  }

  /** Settles when the reply has been checked, or the connection is lost. */
  sendRequest(request: KeeperRequest): Promise<void> {
    const { op, parts } = request
    const xid = this.connection.xid + 1
    this.deps.keeper.requested(this.id, xid, request)
    const writeRecord = (out: ByteWriter): void => {
      for (const part of parts) {
        if (isMultiOp(op)) writeMultiHeader(out, { type: part.type, done: false, err: -1 })
        writePart(out, part, !isMultiOp(op))
      }
      if (isMultiOp(op)) writeMultiHeader(out, { type: -1, done: true, err: -1 })
    }
    return this.connection.sendRequest(op, writeRecord, (reply) => this.check(xid, request, reply))
  }

  close(): void {
    this.isUsable = false
    this.connection.retire()
    void this.connection.sendRequest(Op.closeSession, () => {})
  }

  private check(xid: number, request: KeeperRequest, { zxid, code, body }: RawReply): void {
    const { keeper, recordEvent, machine } = this.deps
    const results = code === ErrorCode.OK ? readResults(body, request) : [{ code }]
    recordEvent(machine.name, `${describeKeeperRequest(request)}: ${results.map((result) => result.code).join(' ')}`)
    if (body.remaining() > 0)
      throw new Error(`the reply to ${describeKeeperRequest(request)} has ${body.remaining()} bytes too many`)
    keeper.answered(this.id, xid, request, zxid, results)
  }
}

function writeFlagsRequest(out: ByteWriter): void {
  out.writeString(KEEPER_FLAGS_PATH)
  out.writeBoolean(false)
}

function writePart(out: ByteWriter, part: KeeperOperation, mayWatch: boolean): void {
  const { type, path, data, version } = part
  if (type === Op.create || type === KeeperOp.createIfNotExists)
    return writeCreateRequest(out, { path, data: Buffer.from(data), acl: OPEN_ACL, flags: part.mode })
  out.writeString(path)
  const options = [mayWatch && part.isWatched, part.filter, part.wantsStats, part.wantsData]
  const optionCount = OPTION_BYTES_BY_READ_OP.get(type)
  if (optionCount !== undefined) return out.writeBytes(Uint8Array.from(options.slice(0, optionCount), Number))
  if (type === Op.setData) out.writeString(data)
  out.writeInt(version)
  if (type === KeeperOp.checkStat) writeStat(out, part.stat)
}

/** Maps each read opcode to the number of option bytes that follow the path. */
export const OPTION_BYTES_BY_READ_OP: ReadonlyMap<number, number> = new Map([
  [Op.exists, 1],
  [Op.getData, 1],
  [Op.getChildren, 1],
  [Op.getChildren2, 1],
  [KeeperOp.filteredList, 2],
  [KeeperOp.listWithData, 4],
])

function readResults(reply: ByteReader, { op, parts }: KeeperRequest): KeeperOpResult[] {
  if (!isMultiOp(op)) return [{ code: ErrorCode.OK, ...readBody(reply, op) }]
  const results = parts.map((part): KeeperOpResult => {
    const { type, err } = readMultiHeader(reply)
    if (type === Op.error) return { type, code: reply.readInt() }
    return { type, code: err, ...(err === ErrorCode.OK && readBody(reply, part.type)) }
  })
  if (!readMultiHeader(reply).done) throw new Error('a reply has more parts than its request')
  return results
}

function readBody(reply: ByteReader, type: number): Omit<KeeperOpResult, 'code'> {
  const vector = <T>(read: () => T): T[] => Array.from({ length: reply.readInt() }, read)
  const readText = (): string => latin1Text(reply.readBuffer())
  if (type === Op.create || type === KeeperOp.createIfNotExists) return { path: readText() }
  if (type === Op.setData || type === Op.exists) return { stat: readStat(reply) }
  if (type === Op.getData) return { data: readText(), stat: readStat(reply) }
  if (!OPTION_BYTES_BY_READ_OP.has(type)) return {}
  const sent = vector(readText)
  const names = sent.toSorted()
  if (type === Op.getChildren) return { names }
  const stat = readStat(reply)
  if (type !== KeeperOp.listWithData) return { names, stat }
  const byName = <T>(items: T[]): T[] => items.map((_, index) => items[sent.indexOf(names[index] as string)] as T)
  return { names, stat, stats: byName(vector(() => readStat(reply))), values: byName(vector(readText)) }
}
