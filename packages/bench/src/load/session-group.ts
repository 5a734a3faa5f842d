import { KEPT_XID_MIN } from '@tskeeper/protocol'
import type { LoadOptions } from './load-options.ts'
import type { ReplyFrame } from './reply-frame.ts'
import { Session, type SessionHandler } from './session.ts'
import type { Transport } from './transport.ts'

/** The number of simultaneous handshakes: below the listen backlog of every server. */
const OPENING_MAX = 64

/** The sessions of a load: the group opens them, keeps them alive and closes them together. */
export class SessionGroup implements SessionHandler {
  readonly sessions: Session[] = []
  private readonly transport: Transport
  private readonly sessionTimeoutMs: number
  private readonly firstXid: number
  private waiting = 0
  private resolve: () => void = () => {}
  private reject: (error: Error) => void = () => {}
  private opening = 0
  private openTarget = 0
  private keepAlive: NodeJS.Timeout | null = null
  private nextXidAtTick: number[] = []

  constructor(transport: Transport, { sessionTimeoutMs, retryWrites }: LoadOptions) {
    this.transport = transport
    this.sessionTimeoutMs = sessionTimeoutMs
    this.firstXid = retryWrites ? KEPT_XID_MIN : 1
  }

  /** Opens `count` sessions, some of them at a time. They are idle until they get another handler. */
  async open(count: number): Promise<void> {
    this.keepAlive = setInterval(() => this.pingIdle(), this.sessionTimeoutMs / 4)
    this.waiting = count
    this.openTarget = count
    await this.settle(() => this.openMore())
  }

  /** Closes every session and waits until the server has confirmed each. */
  async close(): Promise<void> {
    if (this.keepAlive !== null) clearInterval(this.keepAlive)
    this.waiting = this.sessions.length
    await this.settle(() => {
      for (const session of this.sessions) {
        session.handler = this
        session.close()
      }
    })
  }

  /** Closes all connections at once. */
  destroy(): void {
    if (this.keepAlive !== null) clearInterval(this.keepAlive)
    for (const session of this.sessions) session.destroy()
  }

  onReady(): void {
    this.opening -= 1
    this.finishOne()
    this.openMore()
  }

  onBatchBegin(): void {}

  onReply(_session: Session, reply: ReplyFrame): void {
    throw reply.violation('unexpected reply', 'got a reply on an idle session')
  }

  onEvent(_session: Session, reply: ReplyFrame): void {
    throw reply.violation('watch event', 'got an event, but no watch was set')
  }

  onBatchEnd(): void {}

  onClosed(_session: Session, error: Error | null): void {
    if (error !== null) this.reject(error)
    else this.finishOne()
  }

  private settle(start: () => void): Promise<void> {
    return new Promise((resolve, reject) => {
      this.resolve = resolve
      this.reject = reject
      if (this.waiting === 0) resolve()
      else start()
    })
  }

  private openMore(): void {
    while (this.opening < OPENING_MAX && this.sessions.length < this.openTarget) {
      this.opening += 1
      const index = this.sessions.length
      this.sessions.push(new Session(this.transport, index, this.sessionTimeoutMs, this, index, null, this.firstXid))
    }
  }

  private finishOne(): void {
    this.waiting -= 1
    if (this.waiting === 0) this.resolve()
  }

  /** Pings the sessions that have sent nothing since the last time. */
  private pingIdle(): void {
    for (const session of this.sessions) {
      if (session.sessionId !== 0n && this.nextXidAtTick[session.index] === session.nextXid) session.ping()
      this.nextXidAtTick[session.index] = session.nextXid
    }
  }
}
