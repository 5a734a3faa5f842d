// Writers that send many large writes at once, and quiet clients that must hardly notice them.

import { type ByteWriter, ErrorCode, OPEN_ACL, Op, writeAcl } from '@tskeeper/protocol/server'
import { Violation } from '../invariants/violation.ts'
import type { WriteBurstPlan } from '../scenario/scenario.ts'
import { serverAddress } from '../world/server-node.ts'
import { NO_SESSION, RawConnection, type RawConnectionDeps } from './raw-connection.ts'

const INVARIANT = 'busy clients hurt nobody'
const READ_PAUSE_MS = 250
/** Clients disconnect from a server that is silent for this fraction of their session timeout. */
const SILENCE_SHARE = 2 / 3

/** A session on one server. It must keep its connection, and get replies without errors and without long gaps. */
export class LatencyCheckedSession {
  private readonly deps: RawConnectionDeps
  private readonly server: number
  private readonly connection: RawConnection
  private waitingCount = 0
  /** The time of the last reply, or of the request that ended an idle time. */
  private waitingSinceMs = 0

  constructor(deps: RawConnectionDeps, server: number, onOpen: (session: LatencyCheckedSession) => void) {
    this.deps = deps
    this.server = server
    this.connection = new RawConnection(deps, {
      address: serverAddress(server),
      session: NO_SESSION,
      lastZxidSeen: 0,
      onResponse: () => onOpen(this),
      onLost: () => this.fail('loses its connection'),
    })
  }

  keepReading(waitMsMax: number): void {
    const record = (out: ByteWriter): void => {
      out.writeString('/')
      out.writeBoolean(false)
    }
    this.ask(Op.exists, record, waitMsMax, () => this.deps.machine.after(READ_PAUSE_MS, () => this.keepReading(waitMsMax)))
  }

  create(path: string, bytes: number, onDone: () => void): void {
    const record = (out: ByteWriter): void => {
      out.writeString(path)
      // The invariants identify a write by its value.
      out.writeString(path.padEnd(bytes))
      out.writeInt(OPEN_ACL.length)
      for (const acl of OPEN_ACL) writeAcl(out, acl)
      out.writeInt(0)
    }
    this.ask(Op.create, record, SILENCE_SHARE * this.deps.sessionTimeoutMs, onDone)
  }

  private ask(op: number, record: (out: ByteWriter) => void, waitMsMax: number, onDone: () => void): void {
    const { world } = this.deps.network
    if (this.waitingCount++ === 0) this.waitingSinceMs = world.nowMs
    void this.connection.sendRequest(op, record, ({ code }) => {
      const waitMs = Math.round(world.nowMs - this.waitingSinceMs)
      if (code !== ErrorCode.OK) this.fail(`gets the error ${code}`)
      if (waitMs > waitMsMax) this.fail(`waits ${waitMs} ms for a ${op === Op.exists ? 'read' : 'write'}`)
      this.waitingCount--
      this.waitingSinceMs = world.nowMs
      onDone()
    })
  }

  private fail(what: string): void {
    this.deps.onViolation(new Violation(INVARIANT, `a client of server ${this.server} ${what}`))
  }
}

/** Connects a reader to each server, and the writers. Their writes must all have succeeded at `endMs`. */
export function scheduleWriteBurst(deps: RawConnectionDeps, burst: WriteBurstPlan, serverCount: number, endMs: number): void {
  const { machine, sessionTimeoutMs } = deps
  const open = (server: number, onOpen: (session: LatencyCheckedSession) => void): LatencyCheckedSession =>
    new LatencyCheckedSession(deps, server, onOpen)
  let leftCount = burst.servers.length * burst.writeCount
  const write = (session: LatencyCheckedSession, writer: number): void => {
    for (let index = 0; index < burst.writeCount; index++)
      session.create(`/burst-${writer}-${index}`, burst.writeBytes, () => leftCount--)
  }
  machine.after(burst.connectMs, () => {
    for (let server = 1; server <= serverCount; server++) open(server, (session) => session.keepReading(sessionTimeoutMs / 3))
    for (const [writer, server] of burst.servers.entries())
      open(server, (session) => machine.after(burst.waitMs, () => write(session, writer)))
  })
  machine.after(endMs, () => {
    if (leftCount > 0) deps.onViolation(new Violation(INVARIANT, `${leftCount} writes of the burst have no reply yet`))
  })
}
