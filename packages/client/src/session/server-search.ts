// Chooses the server and address for each connection attempt, the delay before it, and its timeout. The session (`session.ts`)
// gets the result of each attempt and decides whether to continue.

import { type ConnectString, formatHost, type HostPort } from '../connect-string.ts'
import { ZooKeeperError } from '../errors.ts'
import type { Random, Resolver, TimerHandle } from '../runtime/runtime.ts'
import type { TransportTarget } from '../transport/transport.ts'
import type { Connection } from './connection.ts'
import { Dialer } from './dialer.ts'
import { HostList } from './host-list.ts'
import { ReadOnlyProbe } from './read-only-probe.ts'
import type { SessionSettings } from './session-settings.ts'

/** The servers of a connect string. */
export type Servers = Pick<ConnectString, 'hosts' | 'service'>

/** The part of the session that the search uses. */
export interface ServerUser {
  /** The current connection or connection attempt. */
  readonly connection: Connection | null
  /** Creates a connection that replaces the current one. The search opens it. */
  newConnection(server: HostPort): Connection
}

/** The placeholder for a service in the server list, until its SRV records are resolved. */
function placeholderOf(service: string): HostPort {
  return { host: `dns-srv://${service}`, port: 0 }
}

export class ServerSearch {
  readonly #user: ServerUser
  readonly #settings: SessionSettings
  readonly #dialer: Dialer
  readonly #hosts: HostList
  /** The untried addresses of the current server. */
  #addresses: TransportTarget[] = []
  /** The number of addresses of the current server. */
  #addressCount = 1
  /** Set if the server list comes from SRV records. They are looked up before each round of attempts. */
  #service: ServiceLookup | null = null
  /** Whether the last attempt was an SRV lookup. If so, the next one tries a known server even if the lookup failed. */
  #wasLookup = false
  /** How long the application waits for the first connection, or null for no limit. */
  #deadlineMs: number | null = null
  /** The requested session timeout, or the granted one once there is a session. */
  #sessionTimeoutMs: number
  #pause: TimerHandle | null = null
  #probe: ReadOnlyProbe | null = null

  constructor({ hosts, service }: Servers, user: ServerUser, settings: SessionSettings) {
    const { runtime } = settings
    this.#user = user
    this.#settings = settings
    this.#sessionTimeoutMs = settings.sessionTimeoutMs
    this.#dialer = new Dialer(runtime, settings.tls)
    if (service !== null) this.#service = new ServiceLookup(service, runtime.resolver)
    this.#hosts = new HostList(service === null ? hosts : [placeholderOf(service)], runtime.random)
  }

  /** Whether every server has been tried without success since the last connection. */
  get isListTried(): boolean {
    return this.#hosts.roundsFailed > 0
  }

  /**
   * Whether to leave a working server for one that is not among `tried`, `waitedMs` after the loss of a connection. The search ends
   * after a third of the session timeout, so that a last round through hung servers still ends before the waiting calls are given up.
   */
  mayFindOther(tried: readonly HostPort[], waitedMs: number): boolean {
    return waitedMs < this.#sessionTimeoutMs / 3 && this.#hosts.hasOtherThan(tried)
  }

  /** Makes the first attempt. The application waits `deadlineMs` for a connection. */
  start(deadlineMs: number | null): void {
    this.#deadlineMs = deadlineMs
    this.#attempt()
  }

  /** Tries another address of a server that did not answer. Returns false if there is none. */
  tryNextAddress(failed: Connection): boolean {
    const address = failed.isUnanswered ? this.#addresses.shift() : undefined
    if (address === undefined) return false
    this.#newConnection(failed.server).open(address)
    return true
  }

  /** Tries the next server, after a pause that grows with the number of failures. */
  goOn(wasEstablished: boolean): void {
    const { runtime, sessionTimeoutMs } = this.#settings
    this.goOnAfter(attemptPauseMs(this.#hosts.roundsFailed, wasEstablished, sessionTimeoutMs, runtime.random))
  }

  /** Tries the next server after a pause, which replaces a running one. */
  goOnAfter(pauseMs: number): void {
    this.#pause?.cancel()
    this.#pause = this.#settings.runtime.timers.after(pauseMs, () => this.#attempt())
  }

  /** Called when a server has granted a session. */
  granted(sessionTimeoutMs: number): void {
    this.#deadlineMs = null
    this.#sessionTimeoutMs = sessionTimeoutMs
  }

  /** Resets the backoff. Called after the login, so that failing logins are retried with pauses. */
  succeeded(): void {
    this.#hosts.connected()
  }

  /** Called when an established connection is lost. The backoff continues unless `succeeded` was called for it. */
  lost(hadSucceeded: boolean): void {
    if (hadSucceeded) this.#hosts.lost()
    this.#probe?.stop()
    this.#probe = null
  }

  /** Resets the backoff for a new session, after the old one expired. */
  startOver(): void {
    this.#hosts.connected()
    this.#sessionTimeoutMs = this.#settings.sessionTimeoutMs
  }

  /** Cancels all further attempts. */
  stop(): void {
    this.#pause?.cancel()
    this.#service = null
  }

  /** Looks for a writable server while the client is connected to a read-only one. */
  lookForWriter(connection: Connection): void {
    const others = this.#hosts.others(connection.server)
    this.#probe = new ReadOnlyProbe(this.#settings.runtime, this.#dialer, others, (server) => {
      this.#hosts.prefer(server)
      connection.close(new Error(`${formatHost(server)} accepts writes`))
    })
  }

  /** Replaces the server list, and leaves the current server if load balancing requires it. */
  update({ hosts, service }: Servers): void {
    const lookup = service === null ? null : new ServiceLookup(service, this.#settings.runtime.resolver)
    this.#service = lookup
    if (lookup === null) return this.#replaceServers(hosts)
    lookup.find((error, servers) => {
      if (this.#service !== lookup) return
      if (error === null) this.#replaceServers(servers)
      else this.#settings.logger.warn('the SRV lookup failed; keeping the current list of servers', { error })
    })
  }

  #replaceServers(hosts: readonly HostPort[]): void {
    const { connection } = this.#user
    const mustMove = this.#hosts.update(hosts, connection?.server ?? null)
    this.#addresses = []
    if (mustMove) connection?.close(new Error('the list of servers has changed'))
  }

  #attempt(): void {
    this.#pause = null
    this.#addresses = []
    this.#addressCount = 1
    const service = this.#service
    const isListKnown = service === null || !this.#hosts.holds([placeholderOf(service.name)])
    this.#wasLookup = service !== null && (!isListKnown || (this.#hosts.isRoundOver && !this.#wasLookup))
    if (service === null || !this.#wasLookup) return this.#dial(this.#hosts.next())
    // A connection that is never opened represents the lookup, so that the lookup times out and fails like any other attempt.
    const question = this.#newConnection(isListKnown ? placeholderOf(service.name) : this.#hosts.next())
    service.find((error, servers) => {
      if (!question.isOpen) return
      if (error !== null) return question.close(error)
      if (!this.#hosts.holds(servers)) this.#hosts.update(servers, null)
      this.#dial(this.#hosts.next())
      // The session ignores this close, because `#dial` has already replaced its connection.
      question.close(new Error('the SRV lookup has finished'))
    })
  }

  #dial(server: HostPort): void {
    this.#settings.logger.debug('connecting', { server: formatHost(server) })
    const connection = this.#newConnection(server)
    this.#dialer.resolve(server, ([first, ...others], error) => {
      if (!connection.isOpen) return
      this.#addresses = others
      this.#addressCount = others.length + 1
      if (others.length > 0) connection.limit(this.#limitMs())
      if (first === undefined) connection.fail(error?.message ?? 'the name has no address', error)
      else connection.open(first)
    })
  }

  #newConnection(server: HostPort): Connection {
    const connection = this.#user.newConnection(server)
    connection.limit(this.#limitMs())
    return connection
  }

  /** The timeout of one attempt. */
  #limitMs(): number {
    const { connectTimeoutMs } = this.#settings
    if (connectTimeoutMs !== null) return connectTimeoutMs
    return attemptTimeoutMs({
      addressCount: this.#hosts.size * this.#addressCount,
      sessionTimeoutMs: this.#sessionTimeoutMs,
      roundsFailed: this.#hosts.roundsBefore,
      deadlineMs: this.#deadlineMs,
    })
  }
}

/** Maximum random delay before the first reconnect attempt. It spreads out the clients of a failed server. */
const FIRST_PAUSE_MS = 50
/** Maximum delay after all servers have failed once. It doubles with each round. */
const ROUND_PAUSE_MS = 200

/**
 * Returns the delay before the next connection attempt. `roundsFailed` counts the failed passes through the server list.
 * `wasEstablished` says whether the last connection had a session.
 */
function attemptPauseMs(roundsFailed: number, wasEstablished: boolean, sessionTimeoutMs: number, random: Random): number {
  if (roundsFailed === 0) return wasEstablished ? random.next() * FIRST_PAUSE_MS : 0
  const longestMs = Math.max(100, Math.min(1_000, sessionTimeoutMs / 20))
  const pauseMs = Math.min(longestMs, ROUND_PAUSE_MS * 2 ** Math.min(roundsFailed - 1, 10))
  return pauseMs / 2 + (random.next() * pauseMs) / 2
}

/** The timeout of an attempt in the first round, if there are several servers. */
const FIRST_ATTEMPT_MS = 1_000
const ATTEMPT_MS_MIN = 50

/** The inputs of an attempt's timeout. */
interface AttemptConditions {
  /** The number of server addresses to try. */
  readonly addressCount: number
  readonly sessionTimeoutMs: number
  /** The number of failed passes through all addresses. */
  readonly roundsFailed: number
  /** How long the application waits for a connection, or null for no limit. */
  readonly deadlineMs: number | null
}

/**
 * Returns the timeout of one connection attempt. The first round uses short timeouts, so that a hung server cannot use up the
 * time needed to reach a healthy one. Each round doubles them, for servers that are merely slow. A whole round takes no longer
 * than the session timeout.
 */
function attemptTimeoutMs({ addressCount, sessionTimeoutMs, roundsFailed, deadlineMs }: AttemptConditions): number {
  const shareMs = Math.max(ATTEMPT_MS_MIN, sessionTimeoutMs / addressCount)
  if (addressCount === 1) return shareMs
  const firstMs = Math.max(ATTEMPT_MS_MIN, Math.min(FIRST_ATTEMPT_MS, (deadlineMs ?? Number.POSITIVE_INFINITY) / addressCount))
  return Math.min(shareMs, firstMs * 2 ** Math.min(roundsFailed, 20))
}

/** Resolves a `dns-srv://name` connect string to its servers. */
class ServiceLookup {
  readonly name: string
  readonly #resolver: Resolver

  /** Throws `BAD_ARGUMENTS` if the resolver does not support SRV records. */
  constructor(name: string, resolver: Resolver) {
    this.name = name
    this.#resolver = resolver
    if (resolver.resolveService !== undefined) return
    throw new ZooKeeperError('BAD_ARGUMENTS', `dns-srv://${name} cannot be looked up: the runtime has no resolver.resolveService`)
  }

  /** Calls `done` with at least one server, or with an error. Priorities and weights are ignored, as in Apache's client. */
  find(done: (error: Error | null, servers: readonly HostPort[]) => void): void {
    this.#resolver.resolveService?.(this.name, (error, records) => {
      // A single record with the name "." says that there is no such service.
      const servers = records.map(({ host, port }) => ({ host: host.replace(/\.$/, ''), port }))
      const usable = servers.filter(({ host, port }) => host !== '' && port > 0 && port < 65_536)
      if (error === null && usable.length > 0) return done(null, usable)
      const reason = error === null ? 'it has no SRV record with a host and a port' : error.message
      done(new Error(`dns-srv://${this.name} names no server: ${reason}`), [])
    })
  }
}
