import { freePort } from '@tskeeper/harness/ports'
import type { MeasuredEnsemble } from '../compare/measured-ensemble.ts'
import type { MeasuredServer } from '../compare/measured-server.ts'
import { LOOPBACK_HOST } from '../compare/server-probes.ts'
import { ControlSession } from '../load/control-session.ts'
import { HANDSHAKE_TIMEOUT_MS, SESSION_TIMEOUT_MS } from '../load/failover-load.ts'
import type { ReplyFrame } from '../load/reply-frame.ts'
import { SET_DATA_FRAME_SUFFIX, type SessionResumeState, setDataFramePrefix } from '../load/request-frames.ts'
import { Session, type SessionHandler } from '../load/session.ts'
import { SocketTransport } from '../load/socket-transport.ts'
import type { Transport } from '../load/transport.ts'
import { Violation } from '../load/violation.ts'
import { FAILOVER_CLIENT_COUNT, type FailoverCluster, PAYLOAD_BYTES, type WriteClient } from './cluster.ts'

/** An ensemble of tskeeper or of Apache's servers. */
export class ZooKeeperCluster implements FailoverCluster {
  readonly name: string
  readonly moveLeader: FailoverCluster['moveLeader']
  private readonly ensemble: MeasuredEnsemble
  private readonly transport: Transport
  private readonly adminPorts: number[] = []

  constructor(ensemble: MeasuredEnsemble, canMoveLeader: boolean) {
    this.name = ensemble.name
    this.moveLeader = canMoveLeader ? (from, to) => this.move(from, to) : null
    this.ensemble = ensemble
    this.transport = new SocketTransport(ensemble.members.map(({ port }) => ({ host: LOOPBACK_HOST, port })))
  }

  async start(): Promise<void> {
    if (this.moveLeader !== null) for (const _ of this.ensemble.members) this.adminPorts.push(await freePort())
    await this.ensemble.startEmpty(
      this.adminPorts.map((port) => ({
        'admin.enableServer': 'true',
        'admin.serverAddress': LOOPBACK_HOST,
        'admin.serverPort': port,
      })),
    )
    await ControlSession.use(this.transport, { sessionTimeoutMs: SESSION_TIMEOUT_MS }, (control) =>
      control.all(FAILOVER_CLIENT_COUNT, (index) => control.create(`/k${index}`, Buffer.alloc(0))),
    )
  }

  async leader(): Promise<number> {
    return this.ensemble.members.indexOf(await this.ensemble.leader())
  }

  process(member: number): MeasuredServer {
    return this.ensemble.members[member] as MeasuredServer
  }

  revive(member: number): Promise<void> {
    return this.ensemble.revive(this.process(member))
  }

  kill(): Promise<void> {
    return this.ensemble.kill()
  }

  client(index: number): WriteClient {
    return new SessionClient(this.transport, index)
  }

  private async move(from: number, to: number): Promise<void> {
    const url = `http://${LOOPBACK_HOST}:${this.adminPorts[from]}/commands/move_leader?id=${to + 1}`
    const response = await fetch(url, { method: 'POST', headers: { authorization: 'ip' } })
    const text = await response.text()
    if (!response.ok) throw new Error(`move_leader failed: ${text}`)
  }
}

/** A write client that resumes its session after a reconnect. A wrong reply or an expired session fails the run. */
class SessionClient implements WriteClient {
  isConnected = false
  private readonly transport: Transport
  private readonly index: number
  private readonly request: Buffer
  private session: Session | null = null
  private ticket: SessionResumeState | null = null
  /** The node's version after the last write; null if that write had no result. */
  private version: number | null = null
  private pending: { resolve(isAnswered: boolean): void; reject(error: Error): void } | null = null
  private readonly handler: SessionHandler = {
    onReady: () => {
      this.isConnected = true
      this.pending?.resolve(true)
    },
    onReply: (_session, reply) => {
      reply.expectSuccess()
      if (reply.end > reply.body) this.checkVersion(reply)
      this.pending?.resolve(true)
    },
    onClosed: (session, error) => {
      if (this.isConnected) this.ticket = session.ticket
      this.isConnected = false
      this.version = null
      if (error instanceof Violation) this.pending?.reject(error)
      else this.pending?.resolve(false)
    },
    onEvent: () => {},
    onBatchBegin: () => {},
    onBatchEnd: () => {},
  }

  constructor(transport: Transport, index: number) {
    this.transport = transport
    this.index = index
    this.request = Buffer.concat([
      setDataFramePrefix(`/k${index}`, PAYLOAD_BYTES),
      Buffer.alloc(PAYLOAD_BYTES),
      SET_DATA_FRAME_SUFFIX,
    ])
  }

  async connect(member: number): Promise<void> {
    const session = new Session(this.transport, this.index, SESSION_TIMEOUT_MS, this.handler, member, this.ticket)
    this.session = session
    const timer = setTimeout(() => {
      session.destroy()
      this.pending?.resolve(false)
    }, HANDSHAKE_TIMEOUT_MS)
    await this.answer().finally(() => clearTimeout(timer))
  }

  write(): Promise<boolean> {
    this.session?.send(this.request, 0)
    this.session?.flush()
    return this.answer()
  }

  async close(): Promise<void> {
    if (!this.isConnected) return
    this.session?.close()
    await this.answer()
  }

  /** Checks that the node's version rose by exactly one, so that a lost or duplicated write fails the run. */
  private checkVersion(reply: ReplyFrame): void {
    const version = reply.statVersion(reply.body)
    if (this.version !== null && version !== this.version + 1)
      throw reply.violation('stat', `the version is ${version}, expected ${this.version + 1}`)
    this.version = version
  }

  private answer(): Promise<boolean> {
    return new Promise((resolve, reject) => {
      this.pending = { resolve, reject }
    })
  }
}
