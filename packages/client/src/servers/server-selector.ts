// Chooses the server and address for each connection attempt, the delay before it, and its timeout. The session gets the result of
// each attempt and decides whether to continue. This folder finds and judges servers:
//
//   host-list -> address-resolver -> pending-connects -> attempt
//       ^                                                   |
//       +-- failed (connect-errors) <-----------------------+
//       +-- refused: why? <---------------------------------+   refusal-probe
//       |      +-> session-loss-detector -> expired         v
//       |                                               connected
//       +-- silent: is the host reachable? <----------------+   reachability-probe
//       +-- read-only: does another accept writes? <--------+   writability-probe
//
// Each regular attempt looks up and dials afresh, because an earlier lookup or handshake may be lost, or deep in SYN backoff. It
// may also be merely slow, so the oldest continues in the background, and the first result wins.
//
// There is one attempt at a time, and only it may send a connect request: a second request could move the session away from the
// connection that the client has chosen. A late lookup (`pending-connects.ts`) starts a handshake in the background. A socket that
// opens late gets an extra attempt, which interrupts the current one unless that has sent its request. The interrupted attempt
// resumes afterwards, so that late failures do not raise the rate of new handshakes.

import { type ConnectString, formatHost, type HostPort } from '../connect-string.ts'
import type { Connection } from '../connection/connection.ts'
import type { SessionSettings } from '../connection/session-settings.ts'
import { ZooKeeperError } from '../errors.ts'
import { AddressResolver } from '../hosts/address-resolver.ts'
import { HostList, isSameServer } from '../hosts/host-list.ts'
import type { ServerList } from '../hosts/reachability-probe.ts'
import type { ClientRuntime, Random, Resolver, TimerHandle } from '../runtime/runtime.ts'
import type { TransportTarget } from '../transport/transport.ts'
import { ATTEMPT_MS_MIN, type AttemptStage, attemptTimeoutMs } from './attempt-timeout.ts'
import { DnsLookupRace, type LookupCallback, ReattachableSocket } from './pending-connects.ts'
import { WritabilityProbe } from './writability-probe.ts'

/** The servers of a connect string. */
export type ConnectStringServers = Pick<ConnectString, 'hosts' | 'service'>

/** The part of the session that the selector uses. */
export interface ServerSelectorOwner {
  /** The current connection or connection attempt. */
  readonly connection: Connection | null
  /** See `SessionLiveness`. */
  readonly leaseLeftMs: number
  /** Creates a connection that replaces the current one. The selector opens it. */
  newConnection(server: HostPort): Connection
}

/** The placeholder for a service in the server list, until its SRV records are resolved. */
function placeholderOf(service: string): HostPort {
  return { host: `dns-srv://${service}`, port: 0 }
}

/** The progress of an attempt to reach one server. */
interface Attempt {
  readonly server: HostPort
  /** The attempt's socket, or null during the DNS lookup. */
  socket: ReattachableSocket | null
  /** The untried addresses. */
  addresses: TransportTarget[]
  addressCount: number
  /** The deadline for the DNS lookup, or for connecting to the current address. */
  endMs: number
}

function attemptAt(server: HostPort): Attempt {
  return { server, socket: null, addresses: [], addressCount: 1, endMs: Number.NEGATIVE_INFINITY }
}

/** Returns a follow-up attempt that tries these addresses of the same server. */
function restOf({ server, addressCount }: Attempt, addresses: TransportTarget[]): Attempt {
  return { ...attemptAt(server), addresses, addressCount }
}

/** An IPv4 and an IPv6 address of one name probably lead to the same server. */
function areDifferentServers(a: TransportTarget, b: TransportTarget): boolean {
  if (a.port !== b.port) return true
  return a.address !== b.address && (a.host !== b.host || a.address.includes(':') === b.address.includes(':'))
}

/** Finds out whether two different servers have done the same thing. */
class ServerPair {
  isComplete = false
  #first: TransportTarget | null = null

  add(target: TransportTarget): void {
    this.#first ??= target
    this.isComplete ||= areDifferentServers(this.#first, target)
  }
}

export class ServerSelector {
  /** How long the TCP and TLS handshakes of the newest connection took. */
  handshakeMs = 0
  readonly #owner: ServerSelectorOwner
  readonly #settings: SessionSettings
  readonly #dialer: AddressResolver
  readonly #hosts: HostList
  #current: Attempt | null = null
  /** Attempts that were interrupted, or whose lookup or socket completed late. They run before the next server in the list. */
  #deferred: Attempt[] = []
  /** The dialled sockets, oldest first. Apart from the newest socket, at most one is pending per server address. */
  #sockets: ReattachableSocket[] = []
  #lookups: { readonly server: HostPort; readonly lookup: DnsLookupRace<TransportTarget> }[] = []
  /** Set if the server list comes from SRV records. They are looked up before each round of attempts. */
  #service: ServiceLookup | null = null
  /** Whether the last attempt was an SRV lookup. Lookups alternate with rounds, so that a DNS outage cannot stop the search. */
  #wasLookup = false
  /** How long the application waits for the first connection, or null for no limit. */
  #deadlineMs: number | null = null
  /** The requested session timeout, or the granted one once there is a session. */
  #sessionTimeoutMs: number
  /** Servers in this search that accepted a connection, but did not answer in time. */
  #silent = new ServerPair()
  /** Servers in this search that turned the client away. */
  #turningAway = new ServerPair()
  /** How many of the next attempts begin without a pause. */
  #hurriedCount = 0
  #pause: TimerHandle | null = null
  #probe: WritabilityProbe | null = null

  constructor({ hosts, service }: ConnectStringServers, user: ServerSelectorOwner, settings: SessionSettings) {
    const { runtime } = settings
    this.#owner = user
    this.#settings = settings
    this.#sessionTimeoutMs = settings.sessionTimeoutMs
    this.#dialer = new AddressResolver(runtime, settings.tls)
    if (service !== null) this.#service = new ServiceLookup(service, runtime)
    this.#hosts = new HostList(service === null ? hosts : [placeholderOf(service)], runtime.random)
  }

  get servers(): ServerList {
    return this.#hosts
  }

  /** Whether every server has been tried without success since the last connection. */
  get isListTried(): boolean {
    return this.#hosts.roundsFailed > 0
  }

  /** The last known addresses of each entry of the server list. */
  get addresses(): HostPort[][] {
    return this.#hosts.all.map((server) => this.#dialer.addressesOf(server))
  }

  /**
   * Whether to leave a working server and look for one outside `tried`. `waitedMs` is the time since the connection was lost. The search
   * stops at a third of the session timeout, which leaves time for a last round through hung servers before pending calls fail.
   */
  mayFindOther(tried: readonly HostPort[], waitedMs: number): boolean {
    return waitedMs < this.#sessionTimeoutMs / 3 && this.#hosts.hasOtherThan(tried)
  }

  /** Makes the first attempt. The application waits `deadlineMs` for a connection. */
  start(deadlineMs: number | null): void {
    this.#deadlineMs = deadlineMs
    this.#attempt()
  }

  /** Tries another address of a server that gave the client no session. Returns false if there is none. */
  tryNextAddress(failed: Connection): boolean {
    const attempt = this.#current
    const isTimedOut = attempt !== null && attempt.endMs - this.#nowMs < ATTEMPT_MS_MIN
    if (isTimedOut && attempt.socket?.wasUsed) {
      // After a connect request times out, drop the other pending socket to that address, to avoid a second timeout.
      this.#oldestTo(attempt.socket.target)?.discard()
      if (failed.isUnanswered) this.#silent.add(attempt.socket.target)
    }
    if (failed.wasTurnedAway && failed.target !== null) this.#turningAway.add(failed.target)
    if (attempt === null || attempt.addresses.length === 0) return false
    this.#deferred.unshift(restOf(attempt, attempt.addresses))
    this.#attempt()
    return true
  }

  /** Tries the next server, after a pause that grows with the number of failures. */
  tryNext(wasEstablished: boolean): void {
    if (this.#deferred.some((attempt) => this.#canResume(attempt))) return this.tryNextAfter(0)
    if (this.#hurriedCount > 0) {
      this.#hurriedCount--
      return this.tryNextAfter(0)
    }
    const { runtime, sessionTimeoutMs } = this.#settings
    this.tryNextAfter(attemptPauseMs(this.#hosts.roundsFailed, wasEstablished, sessionTimeoutMs, runtime.random))
  }

  /** Tries each of the other servers once without a pause. */
  hurry(): void {
    this.#hurriedCount = this.#hosts.size - 1
    if (this.#owner.connection === null) this.tryNext(false)
  }

  /** Schedules the next connection attempt after `pauseMs`, and cancels any that was scheduled before. */
  tryNextAfter(pauseMs: number): void {
    this.#pause?.cancel()
    this.#pause = this.#settings.runtime.timers.after(pauseMs, () => this.#attempt())
  }

  /** Called when a server has granted a session. */
  onSessionGranted(sessionTimeoutMs: number): void {
    this.#deadlineMs = null
    this.#hurriedCount = 0
    this.#silent = new ServerPair()
    this.#turningAway = new ServerPair()
    this.#sessionTimeoutMs = sessionTimeoutMs
    this.#service?.race.cancel()
    this.#keepDials([])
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
    this.#keepDials([])
  }

  /** Looks for a writable server while the client is connected to a read-only one. */
  probeForWritableServer(connection: Connection): void {
    const others = this.#hosts.others(connection.server)
    this.#probe = new WritabilityProbe(this.#settings.runtime, this.#dialer, others, (server) => {
      this.#hosts.prefer(server)
      connection.close(new Error(`${formatHost(server)} accepts writes`))
    })
  }

  /** Replaces the server list, and leaves the current server if load balancing requires it. */
  update({ hosts, service }: ConnectStringServers): void {
    const lookup = service === null ? null : new ServiceLookup(service, this.#settings.runtime)
    this.#service = lookup
    if (lookup === null) return this.#replaceServers(hosts)
    lookup.find((error, servers) => {
      if (this.#service !== lookup) return
      if (error === null) this.#replaceServers(servers)
      else this.#settings.logger.warn('the SRV lookup failed; keeping the current list of servers', { error })
    })
  }

  #replaceServers(hosts: readonly HostPort[]): void {
    const { connection } = this.#owner
    const mustMove = this.#hosts.update(hosts, connection?.server ?? null)
    if (this.#current !== null) this.#current.addresses = []
    this.#keepDials(hosts)
    if (mustMove) connection?.close(new Error('the list of servers has changed'))
  }

  /** Cancels the pending lookups and sockets of servers that are not in `hosts`. */
  #keepDials(hosts: readonly HostPort[]): void {
    const isRetained = (server: HostPort): boolean => hosts.some((host) => isSameServer(host, server))
    for (const socket of this.#sockets) if (socket.isPending && !isRetained(socket.target)) socket.discard()
    for (const { server, lookup } of this.#lookups) if (!isRetained(server)) lookup.cancel()
    this.#sockets = this.#sockets.filter(({ isPending }) => isPending)
    this.#lookups = this.#lookups.filter(({ server }) => isRetained(server))
    this.#deferred = this.#deferred.filter(({ server }) => isRetained(server))
  }

  #attempt(): void {
    this.#pause?.cancel()
    this.#pause = null
    if (this.#resume()) return
    const service = this.#service
    const isListKnown = service === null || !this.#hosts.includes([placeholderOf(service.name)])
    this.#wasLookup = service !== null && (!isListKnown || (this.#hosts.isRoundOver && !this.#wasLookup))
    if (service === null || !this.#wasLookup) return this.#dial(attemptAt(this.#hosts.next()))
    // A connection that is never opened represents the lookup, so that the lookup times out and fails like any other attempt.
    const lookupAttempt = this.#begin(attemptAt(isListKnown ? placeholderOf(service.name) : this.#hosts.next()))
    this.#runLookup(service.race, (error, servers) => {
      if (error !== null) return lookupAttempt.close(error)
      if (!lookupAttempt.isOpen) {
        if (!this.#usesLateResults || this.#service !== service || this.#hosts.includes(servers)) return
        this.#wasLookup = true
        return this.#replaceServers(servers)
      }
      if (!this.#hosts.includes(servers)) this.#hosts.update(servers, null)
      this.#keepDials(servers)
      this.#dial(attemptAt(this.#hosts.next()))
    })
  }

  /** Continues a deferred attempt, preferably one with an open socket. Returns false if there is none. */
  #resume(): boolean {
    const attempts = this.#deferred.filter((attempt) => this.#canResume(attempt))
    const attempt = attempts.find(({ socket }) => socket?.isReady) ?? attempts[0]
    this.#deferred = attempts.filter((other) => other !== attempt)
    if (attempt === undefined) return false
    const leftMs = this.#remainingMs(attempt)
    if (leftMs <= 0) this.#open(attempt, this.#begin(attempt), attempt.addresses.shift() as TransportTarget)
    else if (attempt.socket === null) this.#dial(attempt, leftMs)
    else this.#attach(attempt, this.#begin(attempt, leftMs), attempt.socket)
    return true
  }

  #canResume(attempt: Attempt): boolean {
    return attempt.addresses.length > 0 || this.#remainingMs(attempt) > 0
  }

  /** The time that a deferred attempt has left for its lookup or socket. */
  #remainingMs(attempt: Attempt): number {
    if (attempt.socket?.isReady === true)
      return this.#timeoutMs(attempt, { name: 'opened late', handshakeMs: attempt.socket.handshakeMs })
    const { isPending } = attempt.socket ?? this.#lookupOf(attempt.server)
    return isPending ? attempt.endMs - this.#nowMs : 0
  }

  #useLateResult(attempt: Attempt): void {
    const { connection } = this.#owner
    this.#deferred.unshift(attempt)
    if (connection?.isOpening === false) return
    if (connection !== null && this.#current !== null) this.#deferred.push(this.#current)
    this.#attempt()
  }

  #dial(attempt: Attempt, limitMs?: number): void {
    const { server } = attempt
    this.#settings.logger.debug('connecting', { server: formatHost(server) })
    const connection = this.#begin(attempt, limitMs)
    this.#runLookup(this.#lookupOf(server), (error, addresses) => {
      const [first, ...others] = addresses
      if (first === undefined) return connection.fail(error?.message ?? 'the name has no address', error)
      attempt.addressCount = addresses.length
      if (!connection.isOpen) {
        if (!this.#usesLateResults) return
        // Do not dial while another attempt awaits its connect reply, because that attempt will probably succeed.
        const waits = this.#owner.connection?.isOpening === false
        this.#deferred.push(restOf(attempt, waits ? [...addresses] : others))
        if (!waits && this.#oldestTo(first) === undefined) this.#newSocket(first, attempt).openInBackground()
        return
      }
      attempt.addresses = others
      if (others.length > 0) this.#limit(attempt, connection)
      this.#open(attempt, connection, first)
    })
  }

  #lookupOf(server: HostPort): DnsLookupRace<TransportTarget> {
    const known = this.#lookups.find((entry) => isSameServer(entry.server, server))
    if (known !== undefined) return known.lookup
    const lookup = new DnsLookupRace<TransportTarget>((done) =>
      this.#dialer.resolve(server, (found, error) => done(error, found)),
    )
    this.#lookups.push({ server, lookup })
    return lookup
  }

  #runLookup<Item>(lookup: DnsLookupRace<Item>, done: LookupCallback<Item>): void {
    if (!this.#usesLateResults) lookup.cancel()
    lookup.query(done)
  }

  #oldestTo(target: TransportTarget): ReattachableSocket | undefined {
    return this.#sockets.find((socket) => socket.isPending && socket.leadsTo(target))
  }

  #newSocket(target: TransportTarget, attempt: Attempt): ReattachableSocket {
    this.#sockets = this.#sockets.filter(({ isPending }) => isPending)
    const onLateOpen = (): void => this.#useLateResult({ ...restOf(attempt, []), socket })
    // A handshake may last for its server's share of the session timeout.
    const lifetimeMs = this.#usesLateResults ? this.#sessionTimeoutMs / this.#hosts.size : 0
    const socket = new ReattachableSocket(this.#settings.runtime, target, lifetimeMs, onLateOpen)
    this.#sockets.push(socket)
    return socket
  }

  #open(attempt: Attempt, connection: Connection, target: TransportTarget): void {
    for (const socket of this.#sockets) if (socket.isPending && socket !== this.#oldestTo(socket.target)) socket.discard()
    this.#attach(attempt, connection, this.#newSocket(target, attempt))
  }

  #attach(attempt: Attempt, connection: Connection, socket: ReattachableSocket): void {
    attempt.socket = socket
    connection.open(socket.target, socket)
    socket.attach({
      handler: connection,
      onHandshake: (handshakeMs) => {
        this.handshakeMs = handshakeMs
        const replyMs = this.#timeoutMs(attempt, { name: 'asking', handshakeMs, isTls: socket.target.tls !== null })
        const isShort = attempt.endMs - this.#nowMs < replyMs - ATTEMPT_MS_MIN
        if (isShort && this.#usesLateResults) this.#limit(attempt, connection, replyMs)
      },
    })
  }

  #begin(attempt: Attempt, limitMs?: number): Connection {
    const replaced = this.#owner.connection
    const connection = this.#owner.newConnection(attempt.server)
    this.#current = attempt
    this.#limit(attempt, connection, limitMs)
    // The session ignores this close, because it has a newer connection.
    replaced?.close(new Error('another attempt has begun'))
    return connection
  }

  #limit(attempt: Attempt, connection: Connection, limitMs = this.#timeoutMs(attempt, { name: 'dialling' })): void {
    attempt.endMs = this.#nowMs + limitMs
    connection.limit(limitMs)
  }

  get #nowMs(): number {
    return this.#settings.runtime.clock.monotonicMs()
  }

  /** Whether lookups and handshakes may outlive their attempt. An explicit `connectTimeoutMs` turns that off. */
  get #usesLateResults(): boolean {
    return this.#settings.connectTimeoutMs === null
  }

  #timeoutMs({ addressCount }: Attempt, stage: AttemptStage): number {
    const history = {
      sessionTimeoutMs: this.#sessionTimeoutMs,
      deadlineMs: this.#deadlineMs,
      leaseLeftMs: this.#owner.leaseLeftMs,
      serverCount: this.#hosts.size,
      addressCount,
      roundsFailed: this.#hosts.roundsBefore,
      areTwoSilent: this.#silent.isComplete,
      areTwoTurningAway: this.#turningAway.isComplete,
    }
    return this.#settings.connectTimeoutMs ?? attemptTimeoutMs(history, stage)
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

/** Resolves a `dns-srv://name` connect string to its servers. */
class ServiceLookup {
  readonly name: string
  readonly race = new DnsLookupRace<HostPort>((done) => this.find(done))
  readonly #resolver: Resolver

  /** Throws `BAD_ARGUMENTS` if the resolver does not support SRV records. */
  constructor(name: string, { resolver }: ClientRuntime) {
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
