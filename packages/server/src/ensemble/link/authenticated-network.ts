import type { Logger } from '@tskeeper/protocol/basics'
import type {
  ConnectionAttempt,
  ConnectionHandler,
  ConnectOptions,
  Listener,
  ListenOptions,
  Network,
  NetworkConnection,
} from '../../runtime/network.ts'
import type { PeerAuthentication, PeerAuthResult } from '../../security/sasl/peer-authentication.ts'

/** A network for the links between learners and their leader. It reports a connection only after both sides have authenticated. */
export class AuthenticatedNetwork implements Network {
  private readonly network: Network
  private readonly authentication: PeerAuthentication
  private readonly timeoutMs: number
  private readonly logger: Logger

  constructor(network: Network, authentication: PeerAuthentication, timeoutMs: number, logger: Logger) {
    this.network = network
    this.authentication = authentication
    this.timeoutMs = timeoutMs
    this.logger = logger
  }

  listen(
    options: ListenOptions,
    accept: (connection: NetworkConnection) => void,
    ready: (error: Error | null, port: number) => void,
  ): Listener {
    let isClosed = false
    const take = (connection: NetworkConnection, { failure, isRepeat, rest, isEnded }: PeerAuthResult): void => {
      if (failure !== null)
        this.logger[isRepeat === true ? 'debug' : 'warn'](`A server at ${connection.remoteAddress} was refused: ${failure}`)
      else if (isClosed || isEnded) connection.destroy()
      else {
        accept(connection)
        deliver(connection, rest)
      }
    }
    const begin = (connection: NetworkConnection): void =>
      this.authentication.accepted(connection, new Uint8Array(0), this.timeoutMs, (outcome) => take(connection, outcome))
    const listener = this.network.listen(options, begin, ready)
    return {
      get port() {
        return listener.port
      },
      close: (done) => {
        isClosed = true
        listener.close(done)
      },
    }
  }

  connect(
    options: ConnectOptions,
    handler: ConnectionHandler,
    ready: (error: Error | null, connection: NetworkConnection | null) => void,
  ): ConnectionAttempt {
    let isCancelled = false
    let opened: NetworkConnection | null = null
    const attempt = this.network.connect(options, handler, (error, connection) => {
      if (connection === null) {
        ready(error, null)
        return
      }
      opened = connection
      this.authentication.connected(connection, options.host, this.timeoutMs, ({ failure, rest }) => {
        if (isCancelled) return
        if (failure !== null) {
          ready(new Error(failure), null)
          return
        }
        connection.handler = handler
        ready(null, connection)
        deliver(connection, rest)
      })
    })
    return {
      cancel: () => {
        isCancelled = true
        attempt.cancel()
        opened?.destroy()
      },
    }
  }
}

function deliver(connection: NetworkConnection, rest: Uint8Array): void {
  if (rest.length > 0) connection.handler.onData(rest, new DataView(rest.buffer, rest.byteOffset, rest.length), rest.length)
}
