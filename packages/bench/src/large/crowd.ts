// A child process that runs one member's clients, which all watch the same node. Each member gets its own process, because all clients
// together would exceed many systems' open file limit. The parent sends steps, and the child replies when all its clients are done.

import type { ReplyFrame } from '../load/reply-frame.ts'
import { encodeReadRequestFrame, RequestType, setWatchFrame } from '../load/request-frames.ts'
import { Session, type SessionHandler } from '../load/session.ts'
import { type ServerAddress, SocketTransport } from '../load/socket-transport.ts'

export interface ClientProcessPlan {
  /** The clients connect to the first server, and fail over to the others. */
  readonly servers: readonly ServerAddress[]
  readonly count: number
  readonly path: string
  /** An address that only these clients use. */
  readonly localAddress: string
}

/** A step that the parent requests. `open` and `watch` send requests; `event` and `reconnect` wait, and report both start and end. */
export type ClientProcessStep = 'open' | 'watch' | 'event' | 'reconnect'

const SESSION_TIMEOUT_MS = 30_000
const PING_ROUND_MS = SESSION_TIMEOUT_MS / 3
const PING_TICK_MS = 50
/** The longest random delay before a reconnect attempt, as in Apache's Java client. */
const RECONNECT_MS_MAX = 1000
const OPENING_MAX = 16
/** The clients choose their own ports. With so many in use, the system's search for a free one would dominate the measurement. */
const PORT_MIN = 32_768
const PORT_COUNT = 32_768

class Crowd implements SessionHandler {
  private readonly plan: ClientProcessPlan
  private readonly transport: SocketTransport
  private readonly sessions: Session[] = []
  /** The credentials of the sessions that have lost their connection. */
  private readonly tickets = new Map<number, Session['ticket']>()
  private step: ClientProcessStep = 'open'
  private waiting = 0
  private pinged = 0

  constructor(plan: ClientProcessPlan) {
    this.plan = plan
    const { localAddress } = plan
    let count = 0
    this.transport = new SocketTransport(plan.servers, () => ({ localAddress, localPort: PORT_MIN + (count++ % PORT_COUNT) }))
    setInterval(() => this.pingSome(), PING_TICK_MS)
  }

  begin(step: ClientProcessStep): void {
    this.step = step
    this.waiting = this.plan.count
    if (step === 'open') for (let count = 0; count < OPENING_MAX; count++) this.openNext()
    else if (step === 'watch') {
      const frame = encodeReadRequestFrame(RequestType.exists, this.plan.path, true)
      for (const session of this.sessions) send(session, frame)
    } else replyToParent()
  }

  onReady(session: Session): void {
    const ticket = this.tickets.get(session.index)
    if (ticket !== undefined) send(session, setWatchFrame(this.plan.path, ticket.lastZxid))
    else {
      this.openNext()
      this.finishOne('open')
    }
  }

  onBatchBegin(): void {}

  onReply(session: Session, reply: ReplyFrame): void {
    reply.expectSuccess()
    this.finishOne(this.tickets.delete(session.index) ? 'reconnect' : 'watch')
  }

  onEvent(): void {
    this.finishOne('event')
  }

  onBatchEnd(): void {}

  onClosed(session: Session, error: Error | null): void {
    // Only a connection loss during `reconnect` is expected. An expired session fails the handshake with a `Violation`.
    if (this.step !== 'reconnect' || error?.name === 'Violation') throw error ?? new Error('a session was closed')
    const { index } = session
    const ticket = this.tickets.get(index) ?? session.ticket
    this.tickets.set(index, ticket)
    const server = 1 + (index % (this.plan.servers.length - 1))
    setTimeout(() => {
      this.sessions[index] = new Session(this.transport, index, SESSION_TIMEOUT_MS, this, server, ticket)
    }, Math.random() * RECONNECT_MS_MAX)
  }

  private openNext(): void {
    const { sessions } = this
    if (sessions.length < this.plan.count)
      sessions.push(new Session(this.transport, sessions.length, SESSION_TIMEOUT_MS, this, 0))
  }

  private finishOne(step: ClientProcessStep): void {
    if (step !== this.step) throw new Error(`a client finished the step "${step}" during "${this.step}"`)
    if (--this.waiting === 0) replyToParent()
  }

  /** Spreads the pings evenly, as independent clients would. */
  private pingSome(): void {
    const { count } = this.plan
    for (let left = Math.ceil((count * PING_TICK_MS) / PING_ROUND_MS); left > 0; left--) {
      const session = this.sessions[this.pinged++ % count]
      if (session !== undefined && session.sessionId !== 0n && !this.tickets.has(session.index)) session.ping()
    }
  }
}

function send(session: Session, frame: Buffer): void {
  session.send(frame, 0)
  session.flush()
}

function replyToParent(): void {
  process.send?.('done')
}

const crowd = new Crowd(JSON.parse(process.argv[2] as string) as ClientProcessPlan)
process.on('message', (step: ClientProcessStep) => crowd.begin(step))
process.on('disconnect', () => process.exit())
