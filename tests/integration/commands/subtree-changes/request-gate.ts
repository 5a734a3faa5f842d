import { Op } from '@tskeeper/protocol'
import { frameSplitter } from '../../../support/raw-connection.ts'
import { type ProxyLink, TcpProxy } from '../../../support/tcp-proxy.ts'

const WRITES: readonly number[] = [Op.create, Op.create2, Op.createContainer, Op.delete, Op.setData, Op.setACL, Op.multi]

/** A proxy that lets a test act before each request of a command, and after each of its writes. Writes pass one at a time. */
export class RequestGate extends TcpProxy {
  before: (op: number) => Promise<void> = async () => undefined
  afterWrite: () => Promise<void> = async () => undefined
  /** Resolves when all requests so far have passed. */
  idle: Promise<void> = Promise.resolve()

  protected override relay({ client, server }: ProxyLink): void {
    let awaited: { xid: number; resolve: (reply: Buffer | null) => void } | null = null
    let isFirst = true
    server.on('close', () => awaited?.resolve(null))
    server.on(
      'data',
      frameSplitter((frame) => (frame.readInt32BE(4) === awaited?.xid ? awaited.resolve(frame) : client.write(frame))),
    )
    const pass = async (frame: Buffer): Promise<void> => {
      const xid = frame.readInt32BE(4)
      const op = frame.readInt32BE(8)
      const isRequest = !isFirst && xid > 0 && op !== Op.closeSession
      isFirst = false
      if (isRequest) await this.before(op)
      server.write(frame)
      if (!isRequest || !WRITES.includes(op) || server.destroyed) return
      const reply = await new Promise<Buffer | null>((resolve) => (awaited = { xid, resolve }))
      await this.afterWrite()
      if (reply !== null) client.write(reply)
    }
    client.on(
      'data',
      frameSplitter((frame) => (this.idle = this.idle.then(() => pass(frame)))),
    )
  }
}
