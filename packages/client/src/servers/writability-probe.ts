import type { HostPort } from '../connect-string.ts'
import type { AddressResolver } from '../hosts/address-resolver.ts'
import type { ClientRuntime, TimerHandle } from '../runtime/runtime.ts'
import type { TransportConnection } from '../transport/transport.ts'

const INTERVAL_MS_MIN = 100
const INTERVAL_MS_MAX = 60_000
const REPLY_TIMEOUT_MS = 1_000

const ISRO_REQUEST = encode('isro')

/**
 * Looks for a writable server while the client is connected to a read-only one. Sends `isro` to the other servers in turn, with
 * delays that double from 100 ms to a minute.
 */
export class WritabilityProbe {
  readonly #runtime: ClientRuntime
  readonly #dialer: AddressResolver
  readonly #servers: readonly HostPort[]
  readonly #found: (server: HostPort) => void
  #timer: TimerHandle | null = null
  #connection: TransportConnection | null = null
  #intervalMs = INTERVAL_MS_MIN
  #probeCount = 0
  #isStopped = false

  constructor(runtime: ClientRuntime, dialer: AddressResolver, servers: readonly HostPort[], found: (server: HostPort) => void) {
    this.#runtime = runtime
    this.#dialer = dialer
    this.#servers = servers
    this.#found = found
    this.#schedule()
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
    this.#connection?.destroy()
  }

  #schedule(): void {
    if (this.#servers.length === 0) return
    this.#timer = this.#runtime.timers.after(this.#intervalMs, () => this.#probeNext())
    this.#intervalMs = Math.min(this.#intervalMs * 2, INTERVAL_MS_MAX)
  }

  #probeNext(): void {
    const server = this.#servers[this.#probeCount % this.#servers.length]
    this.#probeCount += 1
    if (server === undefined) return
    this.#dialer.resolve(server, ([target]) => {
      if (this.#isStopped) return
      if (target === undefined) return this.#schedule()
      let reply = ''
      const limit = this.#runtime.timers.after(REPLY_TIMEOUT_MS, () => connection.destroy())
      const connection = this.#runtime.transport.connect(target, {
        onOpen: () => connection.write(ISRO_REQUEST, ISRO_REQUEST.length),
        onData: (bytes, _view, length) => {
          for (let i = 0; i < length && reply.length < 8; i++) reply += String.fromCharCode(bytes[i] ?? 0)
          if (reply.startsWith('rw')) connection.destroy()
        },
        onDrain: () => undefined,
        onClose: () => {
          limit.cancel()
          this.#connection = null
          this.#onReply(server, reply)
        },
      })
      this.#connection = connection
    })
  }

  #onReply(server: HostPort, reply: string): void {
    if (this.#isStopped) return
    if (reply.startsWith('rw')) this.#found(server)
    else this.#schedule()
  }
}

function encode(word: string): Uint8Array {
  return Uint8Array.from(word, (letter) => letter.charCodeAt(0))
}
