import { connect, type Socket } from 'node:net'
import { directHandle, writeDirectly } from '@tskeeper/server/internal/tools'
import { BufferWithDataView, type Channel, type ChannelReceiver, type Transport } from './transport.ts'

const INPUT_BYTES = 262144

/** A server's address. */
export interface ServerAddress {
  readonly host: string
  readonly port: number
}

/** The local endpoint of a connection. The operating system chooses any omitted field. */
export interface LocalAddress {
  readonly localAddress?: string
  readonly localPort?: number
}

/**
 * Connections over TCP. All of them read into one buffer. A read and its callback happen in one step, so no other read can
 * overwrite the data, and no chunk needs new memory.
 */
export class SocketTransport implements Transport {
  private readonly addresses: readonly ServerAddress[]
  private readonly nextSource: () => LocalAddress
  private readonly input = new BufferWithDataView(INPUT_BYTES)

  constructor(addresses: readonly ServerAddress[], nextSource: () => LocalAddress = () => ({})) {
    this.nextSource = nextSource
    this.addresses = addresses
  }

  get serverCount(): number {
    return this.addresses.length
  }

  connect(receiver: ChannelReceiver, server: number): Channel {
    const address = this.addresses[server % this.addresses.length] as ServerAddress
    return new SocketChannel({ ...address, ...this.nextSource() }, this.input, receiver)
  }
}

class SocketChannel implements Channel {
  private readonly socket: Socket

  constructor(address: ServerAddress & LocalAddress, input: BufferWithDataView, receiver: ChannelReceiver) {
    let failure: Error | null = null
    this.socket = connect({
      ...address,
      noDelay: true,
      onread: {
        buffer: input.bytes,
        callback: (length) => {
          receiver.onBytes(input, length)
          return true
        },
      },
    })
    this.socket.on('error', (error) => {
      failure = error
    })
    this.socket.on('close', () => receiver.onClosed(failure))
  }

  /**
   * Bypasses Node's streams where possible. In loads that wait for each reply, streams would use a large part of the generator's
   * CPU time, and leave less for the servers.
   */
  write(bytes: Uint8Array, onWritten: () => void): void {
    const handle = this.socket.connecting ? null : directHandle(this.socket)
    if (handle === null) this.socket.write(bytes, onWritten)
    else if (writeDirectly(handle, bytes, (isGood) => isGood && onWritten())) onWritten()
  }

  destroy(): void {
    this.socket.destroy()
  }
}
