import type { ByteWriter } from '@tskeeper/protocol/server'
import type { NetworkConnection } from '../../runtime/network.ts'
import type { OutputBufferPool } from '../listener/output-buffer-pool.ts'

/** The output of a connection in its I/O thread. While the socket holds one buffer, further output accumulates in the next. */
export class IoThreadOutputBuffer {
  private readonly socket: NetworkConnection
  private readonly pool: OutputBufferPool
  private gathered: ByteWriter | null = null
  private sent: ByteWriter | null = null
  private lastLength = 0

  constructor(socket: NetworkConnection, pool: OutputBufferPool) {
    this.socket = socket
    this.pool = pool
  }

  /** The socket still holds the previous buffer. */
  get isBlocked(): boolean {
    return this.sent !== null
  }

  get heldBytes(): number {
    return (this.sent?.bytes.length ?? 0) + (this.gathered?.bytes.length ?? 0)
  }

  /** The buffer to which replies and events are appended, until the next `flush`. */
  buffer(expectedBytes: number = this.lastLength): ByteWriter {
    this.gathered ??= this.pool.take(expectedBytes)
    return this.gathered
  }

  flush(): void {
    const { gathered } = this
    if (gathered === null || this.sent !== null) return
    this.gathered = null
    this.lastLength = gathered.position
    if (gathered.position === 0 || this.socket.write(gathered.bytes, gathered.position)) this.pool.give(gathered)
    else this.sent = gathered
  }

  drop(): void {
    this.gathered = null
    this.sent = null
  }

  /** The socket has sent the buffer that it held. */
  drained(): void {
    if (this.sent !== null) this.pool.give(this.sent)
    this.sent = null
  }
}
