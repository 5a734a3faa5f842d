/** The environment of a protocol case: a server with an empty tree, clients that are closed at the end, and the notes. */
import { ByteReader, type ByteWriter } from '@tskeeper/protocol'
import {
  type ConnectRecord,
  connectRequest,
  RawClient,
  type RawClientOptions,
  type RawEvent,
  type RawReply,
  RawReplyError,
  type RawStat,
  readConnectResponse,
  requestPayload,
  SessionRefusedError,
} from '../../../support/raw-client.ts'
import { ConnectionClosedError, RawConnection, TimedOutError, withTimeout } from '../../../support/raw-connection.ts'
import { RawErrorName } from '../../../support/raw-records.ts'
import type { ServerProcess } from '../../../support/server-process.ts'
import { emptyTree } from '../../../support/tree.ts'
import { SUPER_AUTH } from '../../compat-server.ts'

const XID_PING = -2
/** After this time a request counts as unanswered. */
const ANSWER_TIMEOUT_MS = 6_000
/** A connection counts as open if it answers a ping and stays open for this time after it. */
const CLOSE_LAG_MS = 100
/**
 * The corresponding time after a refusal. Apache's server then closes the connection from another thread, and may answer the ping
 * first.
 */
const CLOSE_LAG_AFTER_REFUSAL_MS = 2_000
const OP_PING = 11
/** Protocol version, time-out, session id, and a password of 16 bytes with its length. */
const CONNECT_RESPONSE_BYTES_MIN = 36

/** The suite compares the notes of a case between the servers. */
export interface ProtocolCase {
  readonly name: string
  readonly play: (stage: Stage) => Promise<void>
}

export class Stage {
  readonly server: ServerProcess
  /** The notes of the case, in order. */
  readonly notes: unknown[] = []
  /** The last zxid before the case. The notes have other zxids relative to it. */
  #baseZxid = 0
  readonly #clients: RawClient[] = []
  readonly #connections: RawConnection[] = []

  constructor(server: ServerProcess) {
    this.server = server
  }

  /** Empties the tree and closes everything that an earlier case has left. */
  async prepare(): Promise<void> {
    const admin = await this.administrator()
    await emptyTree(admin)
    this.#baseZxid = (await admin.ping()).zxid
    await admin.close()
    // The end of the administrator's session took one more zxid.
    this.#baseZxid += 1
  }

  /** Closes all sessions, also those without a connection. Otherwise they would expire during a later case and take a zxid. */
  async cleanUp(): Promise<void> {
    for (const connection of this.#connections) connection.destroy()
    for (const client of this.#clients) {
      if (client.isClosed) await this.#endSession(client)
      else await client.close(ANSWER_TIMEOUT_MS).catch(() => client.destroy())
    }
    for (const { firstFrame } of this.#connections) {
      if (firstFrame !== null && firstFrame.length >= CONNECT_RESPONSE_BYTES_MIN)
        await this.#endSession(readConnectResponse(firstFrame))
    }
  }

  async #endSession({ sessionId, password, timeoutMs }: ConnectRecord): Promise<void> {
    if (timeoutMs <= 0) return
    try {
      const client = await RawClient.connect(this.server.host, this.server.port, { sessionId, password })
      await client.close(ANSWER_TIMEOUT_MS)
    } catch (error) {
      // The session has already ended.
      if (!(error instanceof SessionRefusedError || error instanceof ConnectionClosedError)) throw error
    }
  }

  async client(options: RawClientOptions = {}): Promise<RawClient> {
    const client = await RawClient.connect(this.server.host, this.server.port, options)
    this.#clients.push(client)
    return client
  }

  async administrator(): Promise<RawClient> {
    const client = await this.client()
    await client.auth('digest', SUPER_AUTH)
    return client
  }

  /** Opens a connection and sends nothing. */
  async connection(): Promise<RawConnection> {
    const connection = await RawConnection.open(this.server.host, this.server.port)
    this.#connections.push(connection)
    return connection
  }

  /** Opens a connection and a session, without a client. */
  async handshaken(options: RawClientOptions = {}): Promise<RawConnection> {
    const connection = await this.connection()
    connection.sendFrame(connectRequest(options))
    await connection.nextFrame()
    return connection
  }

  note(what: string, ...values: unknown[]): void {
    this.notes.push([what, ...values])
  }

  /** The comparable form of a zxid: the distance from the start of the case. -1 and 0 stay the same. */
  zxid(zxid: number): string {
    return zxid <= 0 ? `${zxid}` : `+${zxid - this.#baseZxid}`
  }

  stat(stat: RawStat, owner?: RawClient): unknown {
    return {
      czxid: this.zxid(stat.czxid),
      mzxid: this.zxid(stat.mzxid),
      pzxid: this.zxid(stat.pzxid),
      version: stat.version,
      cversion: stat.cversion,
      aversion: stat.aversion,
      owner: stat.ephemeralOwner === 0n ? 'none' : owner?.sessionId === stat.ephemeralOwner ? 'the client' : 'a session',
      dataLength: stat.dataLength,
      numChildren: stat.numChildren,
      hasTimes: stat.ctime > 0,
      isChanged: stat.mtime !== stat.ctime || stat.mzxid !== stat.czxid,
    }
  }

  /** Sends one request and notes its answer: error, zxid, and the number of bytes after them. */
  async ask(what: string, client: RawClient, op: number, writeBody?: (writer: ByteWriter) => void): Promise<RawReply | null> {
    try {
      const reply = await withTimeout(client.request(op, writeBody), ANSWER_TIMEOUT_MS, what)
      // Clients ignore the bytes after the header of an error, and some of Apache's error replies have such bytes.
      this.note(what, errorName(reply.err), this.zxid(reply.zxid), reply.err === 0 ? reply.body.remaining() : 'no body')
      return reply
    } catch (error) {
      if (error instanceof ConnectionClosedError) this.note(what, 'the connection was closed')
      else if (error instanceof TimedOutError) this.note(what, 'no answer')
      else throw error
      return null
    }
  }

  /** Notes the result of a typed call: the output of `read`, or the error. */
  async outcome<T>(what: string, call: Promise<T>, read: (value: T) => unknown = () => 'ok'): Promise<void> {
    try {
      this.note(what, read(await call))
    } catch (error) {
      if (error instanceof RawReplyError) this.note(what, errorName(error.code), this.zxid(error.zxid))
      else if (error instanceof ConnectionClosedError) this.note(what, 'the connection was closed')
      else throw error
    }
  }

  /** Waits until there are `count` events and notes them with their zxids. */
  async events(what: string, client: RawClient, count: number): Promise<void> {
    await client.waitForEvents(count)
    // A surplus event would come before the reply to this request.
    await client.ping()
    this.note(what, ...client.events.map((event) => describeEvent(event)))
  }

  /** Notes whether a connection still answers or has closed, and the frames before that. */
  async fate(what: string, connection: RawConnection): Promise<void> {
    const frames: unknown[] = []
    let isRefused = false
    if (!connection.isClosed) connection.sendFrame(requestPayload(XID_PING, OP_PING))
    for (;;) {
      try {
        const reader = new ByteReader(await connection.nextFrame())
        const xid = reader.readInt()
        const zxid = reader.readNumber()
        const err = reader.readInt()
        if (xid === XID_PING && err === 0) {
          const lag = new Promise<void>((resolve) => setTimeout(resolve, isRefused ? CLOSE_LAG_AFTER_REFUSAL_MS : CLOSE_LAG_MS))
          await Promise.race([connection.closed, lag])
          this.note(what, ...frames, connection.isClosed ? 'closed' : 'open')
          return
        }
        if (err !== 0) isRefused = true
        frames.push([xid, this.zxid(zxid), errorName(err), reader.remaining()])
      } catch (error) {
        if (!(error instanceof ConnectionClosedError)) throw error
        this.note(what, ...frames, 'closed')
        return
      }
    }
  }
}

export function errorName(code: number): string {
  return code === 0 ? 'OK' : (RawErrorName[code] ?? `error ${code}`)
}

const EVENT_NAMES: Readonly<Record<number, string>> = { 1: 'created', 2: 'deleted', 3: 'data', 4: 'children' }

export function describeEvent(event: RawEvent): string {
  return `${EVENT_NAMES[event.type] ?? event.type} ${event.path}${event.state === 3 ? '' : ` state ${event.state}`}`
}

export function text(data: Uint8Array | null): string {
  return data === null ? 'null' : `"${Buffer.from(data).toString('utf8')}"`
}
