// Resolves the members' host names. A name is looked up for each connection and listener, because a member may return with
// another address. But an election must not depend on DNS, which may have failed together with the leader. So the last good
// answer is used if a lookup fails or is slow. TLS uses the same answers to match a member's certificate to its address.
//
// A lookup cannot be cancelled, and occupies a thread of the pool that also syncs the disk. libuv gives lookups at most half of
// these threads and queues the rest. At most one lookup for each name is pending, so that this queue stays short while a name
// server hangs. Names that no connection needs yet are looked up one after the other, so that absent members cannot take all threads.

import type { Logger } from '@tskeeper/protocol/basics'
import { memberCeiling } from '../../connections/listener/descriptor-budget.ts'
import type {
  ConnectionAttempt,
  ConnectionHandler,
  ConnectOptions,
  DescriptorCeiling,
  Listener,
  ListenOptions,
  LookUp,
  MemberHost,
  MemberHosts,
  Network,
  NetworkConnection,
} from '../../runtime/network.ts'
import type { Runtime } from '../../runtime/runtime.ts'

/** After this time, the last good answer is used instead of waiting for the lookup. */
const LOOKUP_TIMEOUT_MS = 200
const RETRY_MS = 1000
/** Beyond this many names, only those of members are cached. Servers outside the configuration can announce arbitrary names. */
const NAMES_MAX = 1024

type LookupCallback = Parameters<LookUp>[1]

/** `lookUp` is passed separately, because `network` may be a wrapper around the network that provides it. */
type AddressRuntime = Pick<Runtime, 'network' | 'timers' | 'clock' | 'openFiles'> & {
  readonly lookUp: LookUp | undefined
  /** Applies to all listeners: see `ListenOptions`. */
  readonly isIpv4Only?: boolean
  /** Overrides `isIpv4Only` for a listener that opens while one of the followed members has only IPv6 addresses. */
  readonly keepsIpv6ForMembers?: boolean
}

interface Name {
  /** The last good answer; empty if there was none. */
  addresses: readonly string[]
  lookup: 'none' | 'pending' | 'overdue'
  /** Why the latest lookup gave no answer, or none in time; null after a good answer. */
  error: Error | null
  /** True once a failed lookup has been logged, until a lookup succeeds. */
  isFailing: boolean
  readonly waiting: Set<LookupCallback>
}

/** A network for the links between members. */
export class DnsCachingNetwork implements Network {
  /** Whether another ensemble has answered at this address. */
  private readonly isForeign: (address: string) => boolean
  private readonly runtime: AddressRuntime
  private readonly logger: Logger
  /** Applies to all listeners. */
  private readonly ceiling: DescriptorCeiling | undefined
  private readonly names = new Map<string, Name>()
  /** The names that wait for a background lookup, in order. */
  private readonly queued = new Map<string, Name>()
  /** The name whose background lookup is pending. */
  private background: Name | null = null
  private memberHostsOf: () => readonly string[] = () => []
  private readonly members: MemberHosts = {
    lookUp: (isWanted) => {
      const hosts = [...new Set(this.memberHostsOf())].filter(isWanted)
      // A certificate that members share also names the absent ones.
      return Promise.all(hosts.map((host) => this.lastAnswer(host, hosts.length > 1 && !this.hasAddress(host))))
    },
  }

  constructor(runtime: AddressRuntime, logger: Logger, isForeign: (address: string) => boolean = () => false) {
    this.isForeign = isForeign
    this.runtime = runtime
    this.logger = logger
    const files = runtime.openFiles?.() ?? null
    this.ceiling = files === null ? undefined : { descriptor: memberCeiling(files), refused: new Int32Array(1) }
  }

  /**
   * Sets the hosts whose certificates TLS accepts at their cached addresses. Looks them up in advance, because a member such as an
   * observer may first connect when DNS has already failed. Call it again when the hosts change.
   */
  followMembers(hostsOf: () => readonly string[]): void {
    this.memberHostsOf = hostsOf
    this.learnMembers()
  }

  /** Looks up a name in advance, to fill the cache. Also retries the members' names that have never resolved. */
  learn(host: string): void {
    this.resolve(host, () => {})()
    this.learnMembers()
  }

  /** Resolves when the name has an address. */
  known(host: string): Promise<void> {
    return new Promise((resolve) => {
      const attempt = (): void => {
        this.resolve(host, (error) => (error === null ? resolve() : this.runtime.timers.after(RETRY_MS, attempt)))
      }
      attempt()
    })
  }

  listen(
    options: ListenOptions,
    accept: (connection: NetworkConnection) => void,
    ready: (error: Error | null, port: number) => void,
  ): Listener {
    const { network, timers } = this.runtime
    const { members, ceiling } = this
    let listener: Listener | null = null
    let isClosed = false
    let cancel = (): void => {}
    const open = (isIpv4Only: boolean | undefined): void => {
      if (isClosed) return
      cancel = this.resolve(options.host, (error, addresses) => {
        if (error === null) listener = network.listen({ ...options, addresses, isIpv4Only, members, ceiling }, accept, ready)
        else ready(error, 0)
      })
    }
    if (this.runtime.keepsIpv6ForMembers) void this.hasIpv6OnlyMember().then((hasOne) => open(!hasOne))
    else open(this.runtime.isIpv4Only)
    return {
      get port() {
        return listener?.port ?? 0
      },
      close: (done) => {
        isClosed = true
        cancel()
        if (listener === null) timers.soon(done)
        else listener.close(done)
      },
    }
  }

  connect(
    options: ConnectOptions,
    handler: ConnectionHandler,
    ready: (error: Error | null, connection: NetworkConnection | null) => void,
  ): ConnectionAttempt {
    const { network, timers, clock } = this.runtime
    const beganMs = clock.monotonicMs()
    let attempt: ConnectionAttempt | null = null
    const timeout = timers.after(options.timeoutMs, () => {
      cancel()
      ready(new Error(`no address for ${options.host} within ${options.timeoutMs} ms`), null)
    })
    const cancel = this.resolve(options.host, (error, addresses) => {
      timeout.cancel()
      const timeoutMs = Math.max(options.timeoutMs - Math.floor(clock.monotonicMs() - beganMs), 1)
      if (error === null) attempt = network.connect({ ...options, timeoutMs, addresses, members: this.members }, handler, ready)
      else ready(error, null)
    })
    return {
      cancel: () => {
        timeout.cancel()
        cancel()
        attempt?.cancel()
      },
    }
  }

  private async hasIpv6OnlyMember(): Promise<boolean> {
    const isIpv6 = (address: string): boolean => address.includes(':')
    const members = await Promise.all(this.memberHostsOf().map((host) => this.lastAnswer(host, false)))
    return members.some(({ name, addresses }) => isIpv6(name) || (addresses.length > 0 && addresses.every(isIpv6)))
  }

  private learnMembers(): void {
    for (const host of this.memberHostsOf()) if (!this.hasAddress(host)) this.resolve(host, () => {}, true)()
  }

  private hasAddress(host: string): boolean {
    return (this.names.get(host)?.addresses.length ?? 0) > 0
  }

  /** Looks up the name again, so that an address stops counting once DNS has moved the name. Waits for `LOOKUP_TIMEOUT_MS` at most. */
  private lastAnswer(host: string, isBackground: boolean): Promise<MemberHost> {
    return new Promise((resolve) => {
      const conclude = (error: Error | null): void => {
        timeout.cancel()
        resolve({ name: host, addresses: this.names.get(host)?.addresses ?? [], error })
      }
      // `this.resolve` waits without limit for a name that has no address yet.
      const timeout = this.runtime.timers.after(LOOKUP_TIMEOUT_MS, () => {
        cancel()
        conclude(timeoutError())
      })
      const cancel = this.resolve(host, () => conclude(this.names.get(host)?.error ?? null), isBackground)
    })
  }

  /** Calls `callback` once. An error is always reported asynchronously. Returns a function that cancels the call. */
  private resolve(host: string, callback: LookupCallback, isBackground = false): () => void {
    const { lookUp } = this.runtime
    const name = this.names.get(host) ?? { addresses: [], lookup: 'none', error: null, isFailing: false, waiting: new Set() }
    const isFull = this.names.size >= NAMES_MAX && !this.names.has(host) && !this.memberHostsOf().includes(host)
    if (lookUp === undefined || host === '' || isFull || (name.lookup === 'overdue' && name.addresses.length > 0)) {
      callback(null, name.addresses)
      return () => {}
    }
    this.names.set(host, name)
    name.waiting.add(callback)
    if (name.lookup === 'none' && isBackground) {
      this.queued.set(host, name)
      this.startQueued(lookUp)
    } else if (name.lookup === 'none') this.startLookup(lookUp, host, name)
    return () => name.waiting.delete(callback)
  }

  private startQueued(lookUp: LookUp): void {
    const [next] = this.queued
    if (next === undefined || this.background !== null) return
    const [host, name] = next
    this.background = name
    this.startLookup(lookUp, host, name)
  }

  private startLookup(lookUp: LookUp, host: string, name: Name): void {
    this.queued.delete(host)
    name.lookup = 'pending'
    const timeoutTimer = this.runtime.timers.after(LOOKUP_TIMEOUT_MS, () => {
      name.lookup = 'overdue'
      name.error = timeoutError()
      if (name.addresses.length > 0) this.fallBack(host, name, name.error)
    })
    lookUp(host, (error, addresses) => {
      timeoutTimer.cancel()
      if (this.background === name) this.background = null
      name.lookup = 'none'
      name.error = error
      // Failing name servers may deny names too, so that answer alone does not discard an address.
      if (error !== null && 'code' in error && error.code === 'ENOTFOUND')
        name.addresses = name.addresses.filter((address) => !this.isForeign(address))
      if (error === null) {
        name.addresses = addresses
        name.isFailing = false
        notifyWaiters(name, null)
      } else if (name.addresses.length > 0) this.fallBack(host, name, error)
      else notifyWaiters(name, error)
      this.startQueued(lookUp)
    })
  }

  private fallBack(host: string, name: Name, error: Error): void {
    if (!name.isFailing)
      this.logger.warn(`Cannot look up ${host} (${error.message}): this server keeps using ${name.addresses.join(', ')}`)
    name.isFailing = true
    notifyWaiters(name, null)
  }
}

function timeoutError(): Error {
  return new Error(`no answer within ${LOOKUP_TIMEOUT_MS} ms`)
}

/** Iterates over a copy, because a callback may cancel other callbacks or begin the next lookup. */
function notifyWaiters({ waiting, addresses }: Name, error: Error | null): void {
  for (const callback of [...waiting]) if (waiting.delete(callback)) callback(error, addresses)
}
