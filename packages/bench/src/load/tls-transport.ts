import { connect, createSecureContext, type SecureContext } from 'node:tls'
import type { ServerAddress } from './socket-transport.ts'
import { BufferWithDataView, type Channel, type ChannelReceiver, type Transport } from './transport.ts'

/** TLS delivers at most one record at a time. */
const RECORD_BYTES_MAX = 16_384

/** Connections over TLS. Like those of `SocketTransport`, they all read into one buffer. */
export class TlsTransport implements Transport {
  private readonly addresses: readonly ServerAddress[]
  private readonly secureContext: SecureContext
  private readonly input = new BufferWithDataView(RECORD_BYTES_MAX)

  /** `ca` has the trusted certificates, as PEM. */
  constructor(addresses: readonly ServerAddress[], ca: string) {
    this.addresses = addresses
    this.secureContext = createSecureContext({ ca })
  }

  get serverCount(): number {
    return this.addresses.length
  }

  connect(receiver: ChannelReceiver, server: number): Channel {
    const { input, secureContext } = this
    const address = this.addresses[server % this.addresses.length] as ServerAddress
    const callback = (length: number): boolean => {
      receiver.onBytes(input, length)
      return true
    }
    const options = { ...address, secureContext, onread: { buffer: input.bytes, callback } }
    const socket = connect(options).setNoDelay()
    let failure: Error | null = null
    socket.on('error', (error) => {
      failure = error
    })
    socket.on('close', () => receiver.onClosed(failure))
    return { write: (bytes, onWritten) => void socket.write(bytes, onWritten), destroy: () => void socket.destroy() }
  }
}
