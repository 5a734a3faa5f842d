/** A buffer with a `DataView` of the same bytes, so that each read need not create one. */
export class BufferWithDataView {
  readonly bytes: Buffer
  readonly view: DataView

  constructor(sizeBytes: number) {
    this.bytes = Buffer.allocUnsafeSlow(sizeBytes)
    this.view = new DataView(this.bytes.buffer, this.bytes.byteOffset, this.bytes.length)
  }
}

/** The events of a connection. */
export interface ChannelReceiver {
  /** `input.bytes[0, length)` has arrived. All connections share the buffer, so it is valid during the call only. */
  onBytes(input: BufferWithDataView, length: number): void
  /** The connection has closed; null after a normal close by the other side. */
  onClosed(error: Error | null): void
}

/** One connection. It accepts bytes at once and sends them when it is established. */
export interface Channel {
  /** Sends the bytes; after `onWritten` the caller may overwrite them. */
  write(bytes: Uint8Array, onWritten: () => void): void
  /** Closes the connection; `onClosed` may still follow. */
  destroy(): void
}

/** Opens connections: sockets in a measurement, a server in memory in the tests. */
export interface Transport {
  /** The number of servers. */
  readonly serverCount: number
  /** Connects to the server with this number, modulo the number of servers. */
  connect(receiver: ChannelReceiver, server: number): Channel
}
