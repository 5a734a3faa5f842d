// The raw client of the virtual network, for workloads, races and directed tests. It pipelines its requests, never repeats one, and
// checks the order of the replies. It calls back in wire order, also while an event is interrupted (promises would not).

import type { TransportConnection } from '@tskeeper/client'
import { type ByteReader, ByteWriter, Op, readConnectResponse, writeConnectRequest, Xid } from '@tskeeper/protocol/server'
import { TappedFrameSplitter, TREE_INDEPENDENT_ERRORS } from '../invariants/client-traffic-checker.ts'
import { Violation } from '../invariants/violation.ts'
import { VirtualTransport } from '../world/machine-client-runtime.ts'
import { CLIENT_PORT } from '../world/server-node.ts'
import type { WorkloadClientDeps } from './client-deps.ts'

export type RawConnectionDeps = Pick<WorkloadClientDeps, 'machine' | 'network' | 'sessionTimeoutMs' | 'onViolation'>

export interface RawSessionCredentials {
  readonly sessionId: bigint
  readonly password: Uint8Array
}

export const NO_SESSION: RawSessionCredentials = { sessionId: 0n, password: new Uint8Array(16) }

export interface RawConnectionOptions {
  readonly address: string
  /** The session to resume, or `NO_SESSION`. */
  readonly session: RawSessionCredentials
  readonly lastZxidSeen: number
  /** Gets the granted session, or `NO_SESSION` if the requested one is over. */
  readonly onResponse?: (session: RawSessionCredentials) => void
  readonly onLost: () => void
  /** The connect request has been sent. */
  readonly onOpen?: () => void
  /** The client sends no pings, and leaves it to the server to close the connection, also after a refusal. */
  readonly isPassive?: boolean
}

export interface RawReply {
  readonly zxid: number
  readonly code: number
  readonly body: ByteReader
}

type WriteRecord = (out: ByteWriter) => void
type Check = (reply: RawReply) => void

export class RawConnection {
  /** 0 until the server has accepted the connection. */
  sessionId = 0n
  /** The xid of the last request. The next one gets the following number. */
  xid = 0
  eventCount = 0
  private readonly deps: RawConnectionDeps
  private readonly options: RawConnectionOptions
  private readonly transport: TransportConnection
  /** The requests that wait for a reply, in their order. */
  private readonly waiting: { readonly xid: number; readonly check: Check; readonly done: () => void }[] = []
  private readonly output = new ByteWriter()
  private hasResponse = false
  private silentBeats = 0
  private isRetired = false
  private isLost = false

  constructor(deps: RawConnectionDeps, options: RawConnectionOptions) {
    this.deps = deps
    this.options = options
    const { address, session, lastZxidSeen } = options
    const frames = new TappedFrameSplitter()
    const handshake = { ...session, protocolVersion: 0, lastZxidSeen, timeoutMs: deps.sessionTimeoutMs, readOnly: false }
    this.transport = new VirtualTransport(deps.machine, deps.network).connect(
      { host: address, address, port: CLIENT_PORT, tls: null },
      {
        onOpen: () => {
          this.addFrame((out) => writeConnectRequest(out, handshake))
          this.flush()
          options.onOpen?.()
        },
        onData: (bytes, _view, length) => {
          try {
            for (const frame of frames.add(bytes.subarray(0, length))) if (!this.isLost) this.received(frame)
          } catch (error) {
            deps.onViolation(error)
          }
        },
        onDrain: () => {},
        onEnd: () => options.isPassive && this.markLost(),
        onClose: () => this.lose(),
      },
    )
    if (!options.isPassive) this.beat()
  }

  /** Whether the server has accepted the connection, and it is not lost. */
  get isOpen(): boolean {
    return this.sessionId !== 0n && !this.isLost
  }

  get pendingCount(): number {
    return this.waiting.length
  }

  /** Sends a request. Settles when `check` has seen the reply, or the connection is lost. */
  sendRequest(op: number, writeRecord: WriteRecord, check: Check = () => {}): Promise<void> {
    return new Promise((done) => {
      this.queue(op, writeRecord, check, done)
      this.flush()
    })
  }

  /** Keeps a request until the next `flush`. */
  queue(op: number, writeRecord: WriteRecord, check: Check = () => {}, done: () => void = () => {}): void {
    this.addRequest(++this.xid, op, writeRecord)
    this.waiting.push({ xid: this.xid, check, done })
  }

  flush(): void {
    this.transport.write(this.output.bytes, this.output.position)
    this.output.reset()
  }

  /** Stops the pings. */
  retire(): void {
    this.isRetired = true
  }

  /** Sends a frame header whose length is too large for any server. */
  garble(): void {
    this.transport.write(Uint8Array.of(0x10, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0), 12)
  }

  lose(): void {
    if (this.isLost) return
    this.transport.destroy()
    this.markLost()
  }

  private markLost(): void {
    if (this.isLost) return
    this.isLost = true
    this.options.onLost()
    for (const { done } of this.waiting.splice(0)) done()
  }

  /** Sends pings, and drops the connection if the server has been silent for a session timeout. */
  private beat(): void {
    this.deps.machine.after(this.deps.sessionTimeoutMs / 4, () => {
      if (this.isLost || ++this.silentBeats > 4) return this.lose()
      if (this.isOpen && !this.isRetired) {
        this.addRequest(Xid.ping, Op.ping)
        this.flush()
      }
      this.beat()
    })
  }

  private addRequest(xid: number, op: number, writeRecord?: WriteRecord): void {
    this.addFrame((out) => {
      out.writeInt(xid)
      out.writeInt(op)
      writeRecord?.(out)
    })
  }

  private addFrame(writeBody: WriteRecord): void {
    const body = new ByteWriter()
    writeBody(body)
    this.output.writeBuffer(body.written())
  }

  private connected(frame: ByteReader): void {
    const { sessionId, password, timeoutMs } = readConnectResponse(frame)
    const session = timeoutMs > 0 && password !== null ? { sessionId, password } : NO_SESSION
    this.hasResponse = true
    this.sessionId = sessionId
    this.options.onResponse?.(session)
    if (session === NO_SESSION && !this.options.isPassive) this.lose()
  }

  private received(body: ByteReader): void {
    this.silentBeats = 0
    if (!this.hasResponse) return this.connected(body)
    const xid = body.readInt()
    const zxid = body.readNumber()
    const code = body.readInt()
    if (xid === Xid.notification) this.eventCount++
    if (xid === Xid.notification || (xid === Xid.ping && !this.options.isPassive)) return
    const first = this.waiting.shift()
    if (first?.xid !== xid)
      throw new Violation('session order', `${this.deps.machine.name} gets reply ${xid} instead of ${first?.xid}`)
    first.check({ zxid, code, body })
    if (TREE_INDEPENDENT_ERRORS.has(code) && !this.options.isPassive) this.lose()
    first.done()
  }
}
