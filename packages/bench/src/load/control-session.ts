import { asError } from '@tskeeper/protocol/basics'
import type { PayloadHeader, PayloadMaker } from './payload.ts'
import { type ReplyFrame, STAT_BYTES } from './reply-frame.ts'
import {
  CreateFlags,
  createRequestPrefix,
  createRequestSuffix,
  deleteRequestFrame,
  encodeReadRequestFrame,
  encodeStringField,
  pathRequestFrame,
  RequestType,
  SET_DATA_FRAME_SUFFIX,
  setDataFramePrefix,
} from './request-frames.ts'
import { Session, type SessionHandler } from './session.ts'
import type { Transport } from './transport.ts'
import { CONTROL_SESSION_INDEX } from './violation.ts'

/** The number of requests in flight during setup and cleanup: enough to be quick, too few for the server to throttle them. */
const WINDOW = 256

/** The result of a read. */
export interface NodeReadResult {
  readonly version: number
  readonly mzxid: number
  readonly childCount: number
  /** The label in the node's payload; null without data. */
  readonly label: PayloadHeader | null
}

interface Waiter {
  readonly take: (reply: ReplyFrame) => void
  readonly reject: (error: Error) => void
}

/**
 * The session that prepares a run, checks its result and removes its nodes. It is not measured, so it uses promises, which are
 * easier to read.
 */
export class ControlSession implements SessionHandler {
  private readonly session: Session
  private readonly waiters: Waiter[] = []
  private failure: Error | null = null
  private isClosed = false
  private readonly ready: Promise<void>
  private resolveReady: () => void = () => {}
  private rejectReady: (error: Error) => void = () => {}
  private resolveClosed: () => void = () => {}

  constructor(transport: Transport, sessionTimeoutMs: number, server = 0) {
    this.ready = new Promise((resolve, reject) => {
      this.resolveReady = resolve
      this.rejectReady = reject
    })
    this.session = new Session(transport, CONTROL_SESSION_INDEX, sessionTimeoutMs, this, server)
  }

  /** Opens a session for one task and closes it. */
  static async use(
    transport: Transport,
    { sessionTimeoutMs, server = 0 }: { readonly sessionTimeoutMs: number; readonly server?: number },
    task: (control: ControlSession) => Promise<void>,
  ): Promise<void> {
    const control = new ControlSession(transport, sessionTimeoutMs, server)
    try {
      await control.open()
      await task(control)
      await control.close()
    } finally {
      control.destroy()
    }
  }

  /** Resolves once the server has granted the session. */
  async open(): Promise<void> {
    await this.ready
  }

  async create(path: string, data: Buffer): Promise<void> {
    const field = encodeStringField(path)
    await this.request(
      Buffer.concat([createRequestPrefix(path, data.length), data, createRequestSuffix(CreateFlags.persistent)]),
      (reply) => {
        reply.expectSuccess()
        reply.expectBody(field.length)
        reply.expectField(reply.body, field)
      },
    )
  }

  /** Replaces a node's data, whatever its version. */
  async set(path: string, data: Buffer): Promise<void> {
    await this.request(Buffer.concat([setDataFramePrefix(path, data.length), data, SET_DATA_FRAME_SUFFIX]), (reply) => {
      reply.expectSuccess()
      reply.expectBody(STAT_BYTES)
    })
  }

  async delete(path: string): Promise<void> {
    await this.request(deleteRequestFrame(path), (reply) => {
      reply.expectSuccess()
      reply.expectBody(0)
    })
  }

  /** Waits until this server has caught up with every write acknowledged so far. */
  async sync(path: string): Promise<void> {
    const field = encodeStringField(path)
    await this.request(pathRequestFrame(RequestType.sync, path), (reply) => {
      reply.expectSuccess()
      reply.expectBody(field.length)
      reply.expectField(reply.body, field)
    })
  }

  /** Reads a node whose data, if it has any, is a payload for `key`. */
  read(path: string, payload: PayloadMaker, key: number): Promise<NodeReadResult> {
    return this.request(encodeReadRequestFrame(RequestType.getData, path, false), (reply) => {
      reply.expectSuccess()
      const length = reply.end - reply.body < 4 ? 0 : Math.max(0, reply.view.getInt32(reply.body))
      reply.expectBody(4 + length + STAT_BYTES)
      const stat = reply.body + 4 + length
      const label: PayloadHeader = { key, writer: 0, sequence: 0 }
      if (length > 0) {
        if (length !== payload.sizeBytes) throw reply.violation('payload', `got ${length} bytes, expected ${payload.sizeBytes}`)
        if (!payload.check(reply.bytes, reply.view, reply.body + 4, key, label)) {
          throw reply.violation('payload', `data of ${path} is not what any writer wrote`)
        }
      }
      return {
        version: reply.statVersion(stat),
        mzxid: reply.statMzxid(stat),
        childCount: reply.statChildCount(stat),
        label: length > 0 ? label : null,
      }
    })
  }

  /** Rejects unless the node exists. */
  async exists(path: string): Promise<void> {
    await this.request(encodeReadRequestFrame(RequestType.exists, path, false), (reply) => {
      reply.expectSuccess()
      reply.expectBody(STAT_BYTES)
    })
  }

  /** Names of a node's children. */
  children(path: string): Promise<string[]> {
    return this.request(encodeReadRequestFrame(RequestType.getChildren, path, false), (reply) => {
      reply.expectSuccess()
      const names: string[] = []
      const count = reply.view.getInt32(reply.body)
      let at = reply.body + 4
      for (let index = 0; index < count; index++) {
        const length = reply.view.getInt32(at)
        names.push(reply.bytes.toString('latin1', at + 4, at + 4 + length))
        at += 4 + length
      }
      if (at !== reply.end) throw reply.violation('frame length', `${reply.end - at} unexpected bytes after the last child`)
      return names
    })
  }

  /** The number of nodes below a node, at all depths. */
  descendantCount(path: string): Promise<number> {
    return this.request(pathRequestFrame(RequestType.getAllChildrenNumber, path), (reply) => {
      reply.expectSuccess()
      reply.expectBody(4)
      return reply.view.getInt32(reply.body)
    })
  }

  /** Deletes a node and all nodes below it, children first. */
  async deleteTree(path: string): Promise<void> {
    const names = await this.children(path)
    await this.all(names.length, (index) => this.deleteTree(`${path}/${names[index]}`))
    await this.delete(path)
  }

  /** Runs `count` tasks, at most `WINDOW` at a time. */
  async all(count: number, task: (index: number) => Promise<void>): Promise<void> {
    let next = 0
    const lane = async (): Promise<void> => {
      while (next < count) await task(next++)
    }
    const lanes: Promise<void>[] = []
    for (let index = 0; index < Math.min(count, WINDOW); index++) lanes.push(lane())
    await Promise.all(lanes)
  }

  /** Keeps the session alive while other sessions work. */
  ping(): void {
    if (!this.isClosed) this.session.ping()
  }

  /** Closes the session. */
  async close(): Promise<void> {
    if (this.isClosed) return
    const closed = new Promise<void>((resolve) => {
      this.resolveClosed = resolve
    })
    this.session.close()
    await closed
    if (this.failure !== null) throw this.failure
  }

  /** Drops the connection. */
  destroy(): void {
    this.isClosed = true
    this.session.destroy()
  }

  onReady(): void {
    this.resolveReady()
  }

  onBatchBegin(): void {}

  onReply(_session: Session, reply: ReplyFrame): void {
    const waiter = this.waiters.shift()
    if (waiter !== undefined) waiter.take(reply)
  }

  onEvent(_session: Session, reply: ReplyFrame): void {
    throw reply.violation('watch event', 'got an event, but no watch was set')
  }

  onBatchEnd(session: Session): void {
    session.flush()
  }

  onClosed(_session: Session, error: Error | null): void {
    this.isClosed = true
    this.failure = error
    if (error !== null) {
      this.rejectReady(error)
      for (const waiter of this.waiters.splice(0)) waiter.reject(error)
    }
    this.resolveClosed()
  }

  /** Sends a request. `read` gets the reply while it is valid; if it throws, the request rejects. */
  private request<T>(frame: Buffer, read: (reply: ReplyFrame) => T): Promise<T> {
    return new Promise((resolve, reject) => {
      if (this.isClosed) {
        reject(this.failure ?? new Error('the control session is closed'))
        return
      }
      const take = (reply: ReplyFrame): void => {
        try {
          resolve(read(reply))
        } catch (error) {
          const cause = asError(error)
          reject(cause)
          throw cause
        }
      }
      this.waiters.push({ take, reject })
      this.session.send(frame, 0)
      this.session.flush()
    })
  }
}
