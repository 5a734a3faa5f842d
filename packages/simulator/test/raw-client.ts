// A client whose requests a test chooses one by one, and whose replies it reads.

import { ByteReader, ByteWriter, ErrorCode, Op } from '@tskeeper/protocol/server'
import type { ConnectionHandler, NetworkConnection } from '@tskeeper/server'
import {
  bareRequest,
  connectRequest,
  createRequest,
  existsRequest,
  syncRequest,
} from '../../server/test/requests/virtual-server.ts'
import type { Machine } from '../src/world/machine.ts'
import { CLIENT_PORT, serverAddress } from '../src/world/server-node.ts'
import type { VirtualNetwork } from '../src/world/virtual-network.ts'

/** The session timeout that a `RawClient` requests by default. */
export const TIMEOUT_MS = 2000

/** A reply. */
export interface Reply {
  readonly xid: number
  readonly err: number
  /** For a create: the path. */
  readonly path: string | null
}

/** A client's connection, on which the test chooses every byte. */
export class RawClient implements ConnectionHandler {
  /** The session id from the server: 0 after a refusal, null before the answer. */
  sessionId: bigint | null = null
  isClosed = false
  readonly replies: Reply[] = []
  private bytes: Uint8Array = new Uint8Array(0)
  private connection: NetworkConnection | null = null
  /** The numbers of all create requests. */
  private readonly creates = new Set<number>()

  constructor(
    network: VirtualNetwork,
    machine: Machine,
    serverId: number,
    sessionId: bigint,
    requests: readonly Request[],
    timeoutMs = TIMEOUT_MS,
  ) {
    const options = { host: serverAddress(serverId), port: CLIENT_PORT, timeoutMs: 1000, noDelay: true, keepAlive: false }
    network.of(machine).connect(options, this, (error, connection) => {
      if (error !== null) throw error
      this.connection = connection
      this.write(connectRequest(sessionId, timeoutMs))
      this.send(...requests)
    })
  }

  send(...requests: readonly Request[]): void {
    for (const request of requests) {
      if (request.op === Op.create) this.creates.add(request.xid)
      this.write(requestBytes(request))
    }
  }

  private write(payload: Uint8Array): void {
    const out = new ByteWriter(64)
    out.writeBuffer(payload)
    const frame = out.toBytes()
    this.connection?.write(frame, frame.length)
  }

  onData(bytes: Uint8Array, _view: DataView, length: number): void {
    this.bytes = Uint8Array.from([...this.bytes, ...bytes.subarray(0, length)])
    const reader = new ByteReader(this.bytes)
    while (reader.remaining() >= 4) {
      const frame = reader.readBuffer()
      if (frame !== null) this.receive(new ByteReader(frame))
    }
    this.bytes = new Uint8Array(0)
  }

  private receive(reader: ByteReader): void {
    const first = reader.readInt()
    if (this.sessionId === null) {
      reader.readInt()
      this.sessionId = reader.readLong()
      return
    }
    reader.readNumber()
    const err = reader.readInt()
    const path = err === ErrorCode.OK && this.creates.has(first) ? reader.readString() : null
    this.replies.push({ xid: first, err, path })
  }

  onDrain(): void {}

  onEnd(): void {
    this.isClosed = true
    this.connection?.end()
  }

  onClose(): void {
    this.isClosed = true
  }
}

/** The requests of a client. */
export interface Request {
  readonly xid: number
  readonly op: number
  readonly path: string
  readonly data?: Uint8Array
  readonly isEphemeral?: boolean
}

function requestBytes({ xid, op, path, data, isEphemeral }: Request): Uint8Array {
  if (op === Op.create) return createRequest(xid, path, data, isEphemeral ? 1 : 0)
  if (op === Op.exists) return existsRequest(xid, path)
  return op === Op.sync ? syncRequest(xid, path) : bareRequest(xid, op)
}

export const create = (xid: number, path: string): Request => ({ xid, op: Op.create, path })
export const exists = (xid: number, path: string): Request => ({ xid, op: Op.exists, path })
export const sync = (xid: number): Request => ({ xid, op: Op.sync, path: '/' })
export const closeSession = (xid: number): Request => ({ xid, op: Op.closeSession, path: '' })
