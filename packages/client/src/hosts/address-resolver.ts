import type { HostPort } from '../connect-string.ts'
import type { ClientRuntime } from '../runtime/runtime.ts'
import type { TlsOptions } from '../transport/tls-options.ts'
import type { TransportTarget } from '../transport/transport.ts'
import { shuffled } from './shuffled.ts'

/** Finds the addresses of the servers in a connect string. */
export class AddressResolver {
  readonly #runtime: ClientRuntime
  readonly #tls: TlsOptions | null
  /** The result of each name's last successful lookup. */
  readonly #known = new Map<string, readonly string[]>()

  constructor(runtime: ClientRuntime, tls: TlsOptions | null) {
    this.#runtime = runtime
    this.#tls = tls
  }

  /** The last known addresses of a server. Until a lookup succeeds, its name stands for them. */
  addressesOf({ host, port }: HostPort): HostPort[] {
    return (this.#known.get(host) ?? [host]).map((address) => ({ host: address, port }))
  }

  /**
   * Resolves the host on every call, because addresses change. Yields all its addresses in random order, or none and an error.
   */
  resolve(server: HostPort, done: (targets: TransportTarget[], error: Error | null) => void): void {
    this.#runtime.resolver.resolve(server.host, (error, addresses) => {
      const targets = shuffled(addresses, this.#runtime.random).map((address) => ({
        address,
        port: server.port,
        host: server.host,
        tls: this.#tls,
      }))
      const problem = error ?? (targets.length === 0 ? new Error(`${server.host} has no address`) : null)
      if (problem === null) this.#known.set(server.host, addresses)
      done(problem === null ? targets : [], problem)
    })
  }
}
