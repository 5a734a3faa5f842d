// A session that moves between servers and numbers its requests from 1 on each connection, as kazoo does. So a session id and an xid do
// not identify a request: a late write of an abandoned connection can share both with a write of the next one.

import { CreateMode, ErrorCode, OPEN_ACL, Op, readStat, writeCreateRequest } from '@tskeeper/protocol/server'
import { SessionView } from '../invariants/client-guarantees.ts'
import { latin1Text } from '../invariants/transaction.ts'
import type { WorkloadClientDeps } from './client-deps.ts'
import { NO_SESSION, RawConnection, type RawReply } from './raw-connection.ts'

const NO_CONNECTION = 'has no connection'

/** A connection with its own `SessionView`, because replies on an abandoned connection guarantee nothing about the next connection. */
interface Visit {
  readonly connection: RawConnection
  readonly view: SessionView
}

export class RoamingWorkload {
  private readonly deps: WorkloadClientDeps
  private readonly newValue: () => string
  private session = NO_SESSION
  private current: Visit | null = null
  private abandoned: Visit | null = null

  constructor(deps: WorkloadClientDeps, newValue: () => string) {
    this.deps = deps
    this.newValue = newValue
  }

  /** Abandons the connection without telling its server, and resumes the session at `server`. With `timeoutMs` it sends no pings. */
  connect(server: number, timeoutMs?: number): Promise<string> {
    const { deps, current } = this
    const address = (deps.connectString.split(',')[server - 1] as string).replace(/:.*/, '')
    const view = new SessionView(`${deps.machine.name} at server ${server}`)
    view.lastSeen = current?.view.lastSeen ?? 0
    if (current !== null) this.abandon(current)
    return new Promise((resolve) => {
      const connection = new RawConnection(
        { ...deps, sessionTimeoutMs: timeoutMs ?? deps.sessionTimeoutMs },
        {
          address,
          session: this.session,
          lastZxidSeen: view.lastSeen,
          onResponse: (session) => {
            this.session = session
            resolve(session === NO_SESSION ? 'finds its session ended' : `to server ${server}`)
          },
          onLost: () => resolve(NO_CONNECTION),
        },
      )
      if (timeoutMs !== undefined) connection.retire()
      this.current = { connection, view }
    })
  }

  private abandon(visit: Visit): void {
    const { connection } = visit
    if (!connection.isOpen) return connection.lose()
    this.abandoned = visit
    connection.retire()
    this.deps.machine.after(this.deps.sessionTimeoutMs / 2, () => connection.lose())
  }

  die(): Promise<string> {
    this.current?.connection.lose()
    return Promise.resolve('without closing its session')
  }

  garble(): Promise<string> {
    if (this.current?.connection.isOpen !== true) return Promise.resolve(NO_CONNECTION)
    this.current.connection.garble()
    return Promise.resolve('its stream')
  }

  async createEphemeral(): Promise<string> {
    if (this.current?.connection.isOpen !== true) return NO_CONNECTION
    const request = {
      path: `/e-${this.newValue().slice(1)}`,
      data: new Uint8Array(0),
      acl: [...OPEN_ACL],
      flags: CreateMode.ephemeral,
    }
    await this.current.connection.sendRequest(Op.create, (out) => writeCreateRequest(out, request))
    return request.path
  }

  set(path: string): Promise<string> {
    return this.write(this.current, path, this.newValue())
  }

  /** Writes on the abandoned connection. To the server, that is a write that the network has held back. */
  setLate(path: string): Promise<string> {
    const { abandoned, current } = this
    const data = this.newValue()
    if (abandoned !== null && abandoned.connection.sessionId === current?.connection.sessionId) this.deps.nodes.forbid(data)
    return this.write(abandoned, path, data)
  }

  private async write(visit: Visit | null, path: string, data: string): Promise<string> {
    if (visit?.connection.isOpen !== true) return NO_CONNECTION
    const { promises } = this.deps
    const baseline = promises.beginRequest(visit.view, true)
    let outcome = 'has no reply'
    const reply = visit.connection.sendRequest(
      Op.setData,
      (out) => {
        out.writeString(path)
        out.writeString(data)
        out.writeInt(-1)
      },
      ({ code, body }) => {
        outcome = `gives ${code}`
        if (code === ErrorCode.OK) promises.wrote(baseline, data, readStat(body).mzxid)
      },
    )
    const { xid } = visit.connection
    await reply
    return `${path} ${data} with xid ${xid} ${outcome}`
  }

  /** Reads a node. With `isSynced`, pipelines the read after a sync, so that the server answers it as soon as the sync completes. */
  async get(path: string, isSynced: boolean): Promise<string> {
    if (this.current?.connection.isOpen !== true) return NO_CONNECTION
    const { connection, view } = this.current
    const { promises } = this.deps
    const baseline = promises.beginRequest(view, false)
    let sinceSync = 0
    let outcome = 'has no reply'
    const synced = ({ code }: RawReply): void => {
      if (code === ErrorCode.OK) sinceSync = baseline.newestAcknowledged
    }
    if (isSynced) void connection.sendRequest(Op.sync, (out) => out.writeString(path), synced)
    await connection.sendRequest(
      Op.getData,
      (out) => {
        out.writeString(path)
        out.writeBoolean(false)
      },
      ({ zxid, code, body }) => {
        outcome = `gives ${code}`
        if (code === ErrorCode.NO_NODE) promises.read(baseline, path, null, zxid, sinceSync)
        if (code !== ErrorCode.OK) return
        outcome = latin1Text(body.readBuffer())
        promises.read(baseline, path, { data: outcome, ...readStat(body) }, zxid, sinceSync)
      },
    )
    return `${path} ${outcome}`
  }
}
