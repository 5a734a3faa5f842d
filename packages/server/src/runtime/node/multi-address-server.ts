// Listens on all addresses of a host name, where Node would choose one. For example, `localhost` is usually both 127.0.0.1 and
// ::1, and clients differ in which they try.

import type { LookupAddress } from 'node:dns'
import { isIP, type Server } from 'node:net'
import { setImmediate } from 'node:timers'
import { isAnyAddress } from '@tskeeper/core'
import { asError } from '@tskeeper/protocol/basics'
import type { ListenOptions } from '../network.ts'

/** Error codes for an address that is not local: IPv6 may be disabled, or the name may cover several machines. */
const FOREIGN_ADDRESS_CODES: ReadonlySet<string> = new Set(['EADDRNOTAVAIL', 'EAFNOSUPPORT'])

/**
 * The default accept backlog; the kernel caps it. With Node's 511, most clients of a large burst would have to retry seconds
 * later.
 */
const BACKLOG_MAX = 65535

/** A `backlog` below 1 selects `BACKLOG_MAX`. */
export type MultiAddressListenOptions = Omit<ListenOptions, 'keepAlive' | 'ceiling'>

/** One `net.Server` for each address of a host name, all on the same port. */
export class MultiAddressServer {
  private readonly make: () => Server
  private readonly addressesOf: (name: string) => Promise<readonly LookupAddress[]>
  /** The servers that are listening. */
  readonly servers: Server[] = []
  private isClosed = false

  /** `make` creates a server that is not listening yet. */
  constructor(make: () => Server, addressesOf: (name: string) => Promise<readonly LookupAddress[]> = lookUp) {
    this.make = make
    this.addressesOf = addressesOf
  }

  /** 0 until a server is listening. */
  get port(): number {
    const address = this.servers[0]?.address() ?? null
    return address !== null && typeof address === 'object' ? address.port : 0
  }

  /** `ready` is called once, after this call has returned, and not after `close`. */
  listen(address: MultiAddressListenOptions, ready: (error: Error | null) => void): void {
    const { host, isIpv4Only = false } = address
    if (host === '' || isIP(host) !== 0) {
      this.bind(isIpv4Only && isAnyAddress(host) ? { ...address, host: '0.0.0.0' } : address, ready)
      return
    }
    const known = (address.addresses ?? []).map((one) => ({ address: one, family: isIP(one) }))
    const lookup = known.length > 0 ? Promise.resolve(known) : this.addressesOf(host)
    lookup.then(
      (found) => {
        const ipv4 = found.filter(({ family }) => family === 4)
        const wanted = isIpv4Only && ipv4.length > 0 ? ipv4 : found
        // IPv4 goes first: Java clients prefer that address, so it must get the port.
        const hosts = wanted.toSorted((one, other) => one.family - other.family).map((entry) => entry.address)
        if (!this.isClosed) this.bindNext([...new Set(hosts)], address, null, ready)
      },
      (error: unknown) => {
        if (!this.isClosed) ready(asError(error))
      },
    )
  }

  private bindNext(
    hosts: readonly string[],
    address: MultiAddressListenOptions,
    foreign: Error | null,
    ready: (error: Error | null) => void,
  ): void {
    const [host, ...others] = hosts
    if (host === undefined) {
      ready(this.servers.length > 0 ? null : foreign)
      return
    }
    // With port 0, the other addresses use the port that the first one got.
    const port = address.port === 0 ? this.port : address.port
    this.bind({ ...address, host, port }, (error) => {
      const code = error !== null && 'code' in error ? String(error.code) : ''
      const isChosenPort = address.port === 0 && this.servers.length > 0
      if (error === null || FOREIGN_ADDRESS_CODES.has(code) || isChosenPort)
        this.bindNext(others, address, error ?? foreign, ready)
      else this.close(() => ready(error))
    })
  }

  private bind({ host, port, backlog, isShared = false }: MultiAddressListenOptions, ready: (error: Error | null) => void): void {
    const server = this.make()
    const failed = (error: Error): void => {
      if (!this.isClosed) ready(error)
    }
    server.once('error', failed)
    const options = {
      port,
      ...(host === '' ? {} : { host }),
      backlog: backlog < 1 ? BACKLOG_MAX : backlog,
      ...(isShared ? { reusePort: true } : {}),
    }
    server.listen(options, () => {
      server.off('error', failed)
      // A failed accept, for example for lack of file descriptors, affects only that client.
      server.on('error', () => {})
      if (this.isClosed) {
        server.close()
        return
      }
      this.servers.push(server)
      ready(null)
    })
  }

  /** Stops accepting. `done` is called when all connections that the `net.Server`s track have closed. */
  close(done: () => void): void {
    this.isClosed = true
    let count = this.servers.length
    if (count === 0) {
      setImmediate(done)
      return
    }
    for (const server of this.servers) {
      server.close(() => {
        count--
        if (count === 0) done()
      })
    }
  }
}

/** Loads `node:dns` on demand, because most servers listen on all addresses and never need it. */
function lookUp(name: string): Promise<readonly LookupAddress[]> {
  return process.getBuiltinModule('node:dns/promises').lookup(name, { all: true })
}
