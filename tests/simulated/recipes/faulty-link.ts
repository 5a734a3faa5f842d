// A client's way to the server, which a test can hold up, slow down and cut at any request.

import type { Transport, TransportConnection, TransportHandler, TransportTarget } from '@tskeeper/client'
import type { World } from '../../../packages/simulator/src/world/world.ts'

const PING = 11

export class FaultyLink implements Transport {
  /** Runs before a request leaves. Of several pings in a row only the first counts: it stands for the idle client. */
  onRequest: (opcode: number) => void = () => {}
  /** The traffic in both directions. */
  byteCount = 0
  replyDelayMs = 0
  dropsReplies = false
  dropsRequests = false
  private lastOpcode = 0
  private held: (() => void)[] | null = null
  private connection: TransportConnection | null = null
  private readonly world: World
  private readonly transport: Transport

  constructor(world: World, transport: Transport) {
    this.world = world
    this.transport = transport
  }

  /** Keeps requests back until `task` is done. */
  async holdDuring(task: () => Promise<unknown>): Promise<void> {
    const held: (() => void)[] = []
    this.held = held
    await task()
    this.held = null
    for (const send of held) send()
  }

  /** Ends all faults. The connection has lost bytes, so it is reset. */
  mend(): void {
    this.dropsReplies = this.dropsRequests = false
    this.replyDelayMs = 0
    this.connection?.destroy()
  }

  connect(target: TransportTarget, handler: TransportHandler): TransportConnection {
    let isOpen = true
    let hasGreeted = false
    const connection = this.transport.connect(target, {
      onOpen: () => handler.onOpen(),
      onDrain: () => handler.onDrain(),
      onClose: (error) => {
        isOpen = false
        // A link that drops requests also hides that the server has closed the connection.
        const tell = (): void => void (this.dropsRequests && !isDestroyed ? this.world.after(50, tell) : handler.onClose(error))
        tell()
      },
      onData: (bytes, view, length) => {
        this.byteCount += length
        if (this.dropsReplies) return
        if (this.replyDelayMs === 0) return handler.onData(bytes, view, length)
        const copy = new Uint8Array(bytes.subarray(0, length))
        this.world.after(this.replyDelayMs, () => isOpen && handler.onData(copy, new DataView(copy.buffer), length))
      },
    })
    let isDestroyed = false
    this.connection = connection
    return {
      destroy: () => {
        isDestroyed = true
        connection.destroy()
      },
      write: (bytes, length) => {
        this.byteCount += length
        const all = Buffer.from(bytes.subarray(0, length))
        for (let at = 0; at < length; hasGreeted = true) {
          const frame = all.subarray(at, at + 4 + all.readInt32BE(at))
          at += frame.length
          if (hasGreeted) this.announce(frame.readInt32BE(8))
          const send = (): void => void (this.dropsRequests || connection.write(frame, frame.length))
          if (this.held === null) send()
          else this.held.push(send)
        }
        return true
      },
    }
  }

  private announce(opcode: number): void {
    if (opcode !== PING || this.lastOpcode !== PING) this.onRequest(opcode)
    this.lastOpcode = opcode
  }
}
