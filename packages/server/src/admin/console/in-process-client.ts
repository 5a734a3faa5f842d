// An in-process client for the console's edits and watches. The server treats it like any other client, so sessions, ACLs,
// quotas, replication and the audit log apply without special cases. It implements the connection itself instead of using a
// socket.

import type { Identity } from '@tskeeper/core'
import {
  ByteReader,
  ByteWriter,
  beginFrame,
  endFrame,
  FRAME_HEADER_SIZE,
  Op,
  readConnectResponse,
  readReplyHeader,
  readWatcherEvent,
  type WatcherEvent,
  writeConnectRequest,
  writeRequestHeader,
  Xid,
} from '@tskeeper/protocol/server'
import { type ConnectionHandler, type NetworkConnection, noopConnectionHandler } from '../../runtime/network.ts'
import type { Timers } from '../../runtime/runtime.ts'

/** Hands a connection to the part of the server that serves clients. */
export type AcceptClient = (connection: NetworkConnection, identities: readonly Identity[]) => void

export interface InProcessClientOwner {
  readonly identities: readonly Identity[]
  readonly remoteAddress: string
}

export interface InProcessReply {
  readonly code: number
  /** The reply after its header. */
  readonly body: ByteReader
}

/** The server closed the connection. The last request may or may not have been applied. */
export class InnerConnectionLost extends Error {
  constructor() {
    super('the server ended the connection of the console')
    this.name = 'InnerConnectionLost'
  }
}

const SESSION_TIMEOUT_MS = 30_000

export class InProcessClient implements NetworkConnection {
  readonly remoteAddress: string
  readonly remotePort: number = 0
  handler: ConnectionHandler = noopConnectionHandler
  /** Called for each watch event. */
  onEvent: (event: WatcherEvent) => void = () => {}
  /** Called when the connection closes. */
  onLost: () => void = () => {}
  /** The session timeout that the server has granted. */
  timeoutMs = 0
  private readonly timers: Timers
  private isClosed = false
  private isPaused = false
  /** Frames for the server that wait while it has paused reading. */
  private readonly unsent: ByteWriter[] = []
  /** Bytes from the server that do not form a complete frame yet. */
  private readonly received = new ByteWriter()
  private lastXid = 0
  private waiting: { readonly resolve: (frame: ByteReader) => void; readonly reject: (error: Error) => void } | null = null

  private constructor(remoteAddress: string, timers: Timers) {
    this.remoteAddress = remoteAddress
    this.timers = timers
  }

  /** Runs `act` with a new session for the given identities and address, and closes the session afterwards. */
  static async use<Result>(
    take: AcceptClient,
    who: InProcessClientOwner,
    timers: Timers,
    act: (client: InProcessClient) => Promise<Result>,
  ): Promise<Result> {
    const client = await InProcessClient.open(take, who, timers)
    try {
      return await act(client)
    } finally {
      await client.close()
    }
  }

  /** Opens a session, which the caller must close. Rejects with `InnerConnectionLost`. */
  static async open(take: AcceptClient, who: InProcessClientOwner, timers: Timers): Promise<InProcessClient> {
    const client = new InProcessClient(who.remoteAddress, timers)
    take(client, who.identities)
    try {
      await client.connect()
      return client
    } catch (error) {
      client.destroy()
      throw error
    }
  }

  /** Ends the session, if there is still one. */
  async close(): Promise<void> {
    try {
      if (!this.isClosed) await this.request(Op.closeSession, () => {})
    } catch (error) {
      if (!(error instanceof InnerConnectionLost)) throw error
    } finally {
      this.destroy()
    }
  }

  get isLost(): boolean {
    return this.isClosed
  }

  private async connect(): Promise<void> {
    const reply = await this.exchange((out) =>
      writeConnectRequest(out, {
        protocolVersion: 0,
        lastZxidSeen: 0,
        timeoutMs: SESSION_TIMEOUT_MS,
        sessionId: 0n,
        password: null,
        readOnly: false,
      }),
    )
    this.timeoutMs = readConnectResponse(reply).timeoutMs
    if (this.timeoutMs === 0) throw new InnerConnectionLost()
  }

  /** Sends a request. Only one may be outstanding. Rejects with `InnerConnectionLost`. */
  async request(op: number, writeRecord: (out: ByteWriter) => void): Promise<InProcessReply> {
    const body = await this.exchange((out) => {
      writeRequestHeader(out, { xid: ++this.lastXid, type: op })
      writeRecord(out)
    })
    return { code: readReplyHeader(body).err, body }
  }

  private exchange(write: (out: ByteWriter) => void): Promise<ByteReader> {
    return new Promise((resolve, reject) => {
      if (this.isClosed) {
        reject(new InnerConnectionLost())
        return
      }
      this.waiting = { resolve, reject }
      const out = new ByteWriter()
      const start = beginFrame(out)
      write(out)
      endFrame(out, start)
      this.unsent.push(out)
      this.send()
    })
  }

  private send(): void {
    while (!this.isPaused && !this.isClosed) {
      const next = this.unsent.shift()
      if (next === undefined) return
      this.handler.onData(next.bytes, next.view, next.position)
    }
  }

  // --- NetworkConnection: called by the server -------------------------------------------------

  write(bytes: Uint8Array, length: number): boolean {
    const { received } = this
    received.writeBytes(bytes.subarray(0, length))
    while (received.position >= FRAME_HEADER_SIZE) {
      const end = FRAME_HEADER_SIZE + received.view.getInt32(0)
      if (received.position < end) break
      const frame = received.bytes.slice(FRAME_HEADER_SIZE, end)
      received.bytes.copyWithin(0, end, received.position)
      received.position -= end
      const reader = new ByteReader(frame)
      // A connect response cannot be mistaken for an event: it starts with protocol version 0.
      if (reader.view.getInt32(0) === Xid.notification) {
        readReplyHeader(reader)
        this.onEvent(readWatcherEvent(reader))
        continue
      }
      // Only one request is outstanding, so any other frame is its reply.
      this.waiting?.resolve(reader)
      this.waiting = null
    }
    return true
  }

  pause(): void {
    this.isPaused = true
  }

  resume(): void {
    this.isPaused = false
    this.timers.soon(() => this.send())
  }

  end(): void {
    this.destroy()
  }

  destroy(): void {
    if (this.isClosed) return
    this.isClosed = true
    this.waiting?.reject(new InnerConnectionLost())
    this.waiting = null
    this.onLost()
    this.timers.soon(() => this.handler.onClose(null))
  }
}
