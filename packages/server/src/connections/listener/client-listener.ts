// Accepts client connections, enforces the limits on their number, and closes idle ones.

import type { Identity } from '@tskeeper/core'
import type { Logger } from '@tskeeper/protocol/basics'
import { listensOnIpv4Only } from '../../config/ipv4-settings.ts'
import type { ServerConfig } from '../../config/server-config.ts'
import {
  type DescriptorCeiling,
  type Listener,
  type Network,
  type NetworkConnection,
  PROBE_DESCRIPTOR_SHARE,
  PROBE_GRACE_MS,
} from '../../runtime/network.ts'
import type { RequestMemory } from '../../runtime/process-memory.ts'
import type { RateLimitedWarnings } from '../../runtime/rate-limited-warnings.ts'
import type { Runtime, TimerHandle } from '../../runtime/runtime.ts'
import type { Authentication } from '../../security/auth/authentication.ts'
import type { ServerMetrics } from '../../telemetry/metrics/server-metrics.ts'
import type { ConnectionService } from './client-connection.ts'
import { ClientConnection, ConnectionState } from './client-connection.ts'
import { ConnectionList } from './connection-list.ts'
import type { DescriptorBudget } from './descriptor-budget.ts'

export interface ClientListenerDeps {
  readonly config: ServerConfig
  readonly runtime: Runtime
  readonly logger: Logger
  readonly warnings: RateLimitedWarnings
  readonly metrics: ServerMetrics
  readonly authentication: Authentication
  readonly memory: RequestMemory
  /** The initial service for new connections. */
  readonly service: ConnectionService
  /** Serves the connections beyond `descriptors.clientsMax`. */
  readonly surplusService: ConnectionService
  readonly descriptors: DescriptorBudget
  /** Calls `done` when the I/O threads, if any, have reported the requests that they have answered. */
  readonly afterReports: (done: () => void) => void
}

const SHORTAGE_WARNING_INTERVAL_MS = 60_000

type PortKind = 'plain' | 'secure'

export class ClientListener {
  readonly connections: ConnectionList<ClientConnection> = new ConnectionList()
  /** The service for new connections. */
  service: ConnectionService
  /** Called for each closed connection while the `top` command is measuring; otherwise null. */
  onClosed: ((connection: ClientConnection) => void) | null = null
  /** Closing connections, and surplus ones that may only send a four-letter word. They do not count against the client limits. */
  private readonly ending: ConnectionList<ClientConnection> = new ConnectionList()
  /** The open connections whose clients have closed their side, oldest first. */
  private readonly left: Set<ClientConnection> = new Set()
  private readonly onLeft = (connection: ClientConnection): void => void this.left.add(connection)
  /** The members of `connections` that do not count against the limits yet, oldest first: see `PROBE_GRACE_MS`. */
  private readonly uncounted: Set<ClientConnection> = new Set()
  private graceTimer: TimerHandle | null = null
  private readonly deps: ClientListenerDeps
  private readonly countByAddress: Map<string, number> = new Map()
  private listener: Listener | null = null
  /** The listener of the TLS port. */
  private secureListener: Listener | null = null
  /** The network of the plain port. With port unification, it also accepts TLS. */
  private network: Network
  /** The last attempt to open each port. */
  private readonly attempts: Map<PortKind, { isOpen: boolean }> = new Map()
  private sweepTimer: TimerHandle | null = null
  private isSocketKindLogged = false
  private readonly ceiling: DescriptorCeiling
  private shortageWarnedMs = Number.NEGATIVE_INFINITY

  constructor(deps: ClientListenerDeps) {
    this.deps = deps
    this.service = deps.service
    this.network = deps.runtime.network
    this.ceiling = { descriptor: deps.descriptors.ceiling, refused: new Int32Array(new SharedArrayBuffer(4)) }
    deps.metrics.connections.descriptorsMax = deps.descriptors.clientsMax
  }

  get port(): number {
    return this.listener?.port ?? -1
  }

  get securePort(): number {
    return this.secureListener?.port ?? -1
  }

  listen(host: string, port: number, network: Network = this.network): Promise<void> {
    this.network = network
    return this.open('plain', (ready) => {
      this.listener = this.bind('client', network, host, port, ready)
    })
  }

  /** Opens the TLS port, with or without a plain port. `network` must encrypt. */
  listenSecurely(host: string, port: number, network: Network): Promise<void> {
    return this.open('secure', (ready) => {
      this.secureListener = this.bind('secureClient', network, host, port, ready)
    })
  }

  /** Counts the port as closed until this attempt succeeds. A later attempt supersedes this one. */
  private open(kind: PortKind, bind: (ready: (error: Error | null) => void) => void): Promise<void> {
    const attempt = { isOpen: false }
    this.attempts.set(kind, attempt)
    return new Promise((resolve, reject) => {
      bind((error) => {
        attempt.isOpen = error === null
        if (error === null) resolve()
        else reject(error)
      })
    })
  }

  /** Whether all client ports are open. False before binding, during or after a failed address change, and after `stopAccepting`. */
  get isAccepting(): boolean {
    return this.attempts.size > 0 && [...this.attempts.values()].every(({ isOpen }) => isOpen)
  }

  /** Moves the plain port to another address. Existing connections stay open. */
  async move(host: string, port: number): Promise<void> {
    this.listener?.close(() => {})
    await this.listen(host, port)
  }

  async moveSecurely(host: string, port: number, network: Network): Promise<void> {
    this.secureListener?.close(() => {})
    await this.listenSecurely(host, port, network)
  }

  private bind(
    listener: 'client' | 'secureClient',
    network: Network,
    host: string,
    port: number,
    ready: (error: Error | null) => void,
  ): Listener {
    if (this.sweepTimer === null) this.scheduleSweep()
    const { clientTcpKeepAlive, clientPortListenBacklog } = this.deps.config
    const isIpv4Only = listensOnIpv4Only(this.deps.config, listener)
    return network.listen(
      { host, port, backlog: clientPortListenBacklog, isIpv4Only, keepAlive: clientTcpKeepAlive, ceiling: this.ceiling },
      (socket) => this.accept(socket),
      ready,
    )
  }

  /**
   * Whether the limits allow another client from this address, which has `comingCount` handshakes pending. A refusal is logged.
   */
  admits(address: string, comingCount: number): boolean {
    const { warnings, metrics } = this.deps
    const { maxClientCnxns, maxCnxns } = this.deps.config
    const count = (this.countByAddress.get(address) ?? 0) + comingCount
    if (maxClientCnxns > 0 && count >= maxClientCnxns && !this.closeAbandoned(address)) {
      metrics.connections.rejected++
      const message = `Too many connections from /${address} - max is ${maxClientCnxns} (maxClientCnxns)`
      warnings.warn('maxClientCnxns', address, message)
      return false
    }
    if (maxCnxns > 0 && this.connections.size - this.uncounted.size >= maxCnxns && !this.closeAbandoned(null)) {
      metrics.connections.rejected++
      warnings.warn('maxCnxns', address, `Too many connections - max is ${maxCnxns} (maxCnxns): refused /${address}`)
      return false
    }
    return true
  }

  /**
   * Closes one half-closed connection from `address`, or from any address if null. Returns false if there is none. During a server stall,
   * abandoned connections would otherwise fill the connection limits, so clients could not reconnect and their sessions would expire.
   */
  private closeAbandoned(address: string | null): boolean {
    for (const connection of this.left) {
      if (address !== null && connection.socket.remoteAddress !== address) continue
      this.release(connection)
      connection.destroy()
      return true
    }
    return false
  }

  /** Records that a client was refused for lack of file descriptors. */
  refusedSurplus(): void {
    this.reportShortage(1)
  }

  /** Counts and logs refusals, including the sockets that the listeners have closed at the descriptor ceiling. */
  private reportShortage(refusedCount: number): void {
    const { runtime, logger, metrics, descriptors } = this.deps
    const count = refusedCount + Atomics.exchange(this.ceiling.refused, 0, 0)
    if (count === 0) return
    metrics.connections.rejected += count
    metrics.connections.rejectedForDescriptors += count
    const nowMs = runtime.clock.monotonicMs()
    if (nowMs - this.shortageWarnedMs < SHORTAGE_WARNING_INTERVAL_MS) return
    this.shortageWarnedMs = nowMs
    logger.warn(
      `Too many connections - the limit of open files allows ${descriptors.clientsMax} clients: refused ${metrics.connections.rejectedForDescriptors} since the start. ` +
        'Look for clients that leak connections, or raise the limit (LimitNOFILE= in a systemd unit, ulimit -n in a shell) and restart the server',
    )
  }

  private accept(socket: NetworkConnection): void {
    if (!this.isSocketKindLogged && socket.encryption === undefined) this.logSocketKind(socket.isNative === true)
    this.take(socket, null)
  }

  /** Adds a client. If `identities` is null, they are derived from its address and certificate. */
  take(socket: NetworkConnection, identities: readonly Identity[] | null): void {
    const { runtime, authentication, memory, descriptors, surplusService } = this.deps
    const address = socket.remoteAddress
    const hasRoom = this.connections.size < PROBE_DESCRIPTOR_SHARE * descriptors.clientsMax
    const mayBeProbe = identities === null && socket.encryption === undefined && hasRoom
    if (!mayBeProbe && !this.admits(address, 0)) {
      socket.destroy()
      return
    }
    const known = identities ?? authentication.identitiesAtStart(socket)
    // The console's internal clients, which come with identities, use no file descriptor.
    if (identities === null && this.connections.size >= descriptors.clientsMax && !this.closeAbandoned(null)) {
      this.keepBriefly(new ClientConnection(surplusService, socket, known, runtime.clock, memory))
      return
    }
    const connection = new ClientConnection(this.service, socket, known, runtime.clock, memory, this.onLeft)
    this.countOpen(socket, 1)
    this.connections.add(connection)
    if (mayBeProbe) this.deferAdmission(connection)
    else this.count(address)
  }

  private count(address: string): void {
    this.countByAddress.set(address, (this.countByAddress.get(address) ?? 0) + 1)
  }

  private deferAdmission(connection: ClientConnection): void {
    connection.admit = this.admitDeferred
    this.uncounted.add(connection)
    for (const oldest of this.uncounted) {
      // After a pause, every client may have a probe open.
      const clientCount = this.connections.size - this.uncounted.size
      if (this.uncounted.size <= clientCount + this.deps.descriptors.probesMax) break
      this.admitDeferred(oldest)
    }
    if (this.graceTimer === null) this.scheduleGraceEnd()
  }

  private readonly admitDeferred = (connection: ClientConnection): boolean => {
    const address = connection.socket.remoteAddress
    connection.admit = null
    if (this.admits(address, 0)) {
      this.uncounted.delete(connection)
      this.count(address)
      return true
    }
    this.release(connection)
    // It counts as rejected, so not as dropped, too.
    connection.isClosedByClient = true
    connection.destroy()
    return false
  }

  private scheduleGraceEnd(): void {
    const { runtime, afterReports } = this.deps
    this.graceTimer = runtime.timers.after(PROBE_GRACE_MS / 4, () => {
      const dueMs = runtime.clock.monotonicMs() - PROBE_GRACE_MS
      this.graceTimer = null
      if (this.uncounted.size === 0) return
      this.scheduleGraceEnd()
      afterReports(() => {
        for (const connection of this.uncounted) if (connection.lastHeardMs <= dueMs) this.admitDeferred(connection)
      })
    })
  }

  /** Logs whether native handles are in use. They are undocumented, so the server uses them only on tested versions of Node. */
  private logSocketKind(isNative: boolean): void {
    this.isSocketKindLogged = true
    this.deps.logger.debug(
      isNative
        ? 'Clients are served on native handles'
        : 'Clients are served on ordinary sockets, which takes more time and memory: this runtime has no native handles that this release was tested with',
    )
  }

  /**
   * The server has sent its last reply on this connection, which no longer counts against the limits. So a client whose session
   * was closed can reconnect at once.
   */
  ended(connection: ClientConnection): void {
    if (this.release(connection)) this.keepBriefly(connection)
  }

  private keepBriefly(connection: ClientConnection): void {
    this.ending.add(connection)
    const { probesMax } = this.deps.descriptors
    const oldest = this.ending.size > probesMax ? this.ending.oldest() : null
    if (oldest === null) return
    this.ending.delete(oldest)
    // A connection in this list that is still open is a surplus connection that got no answer, so it counts as refused.
    if (oldest.isOpen) this.refusedSurplus()
    oldest.destroy()
  }

  /** Called when a connection has closed. */
  closed(connection: ClientConnection): void {
    this.onClosed?.(connection)
    if (!this.ending.delete(connection)) this.release(connection)
  }

  /** Stops counting the connection against the limits. False if it was not counted. */
  private release(connection: ClientConnection): boolean {
    if (!this.connections.delete(connection)) return false
    this.left.delete(connection)
    const address = connection.socket.remoteAddress
    this.countOpen(connection.socket, -1)
    connection.admit = null
    if (this.uncounted.delete(connection)) return true
    const count = (this.countByAddress.get(address) ?? 1) - 1
    if (count > 0) this.countByAddress.set(address, count)
    else this.countByAddress.delete(address)
    return true
  }

  private countOpen({ remoteAddress: address, encryption }: NetworkConnection, difference: number): void {
    const { connections } = this.deps.metrics
    if (encryption !== undefined && encryption.peerCertificate !== null) return
    if (address.startsWith('127.') || address === '::1') connections.plainLocalOpen += difference
    else connections.plainRemoteOpen += difference
  }

  // One periodic scan for idle connections replaces a timer per connection. Its precision equals that of the expiry buckets in
  // Apache's server.
  private scheduleSweep(): void {
    this.sweepTimer = this.deps.runtime.timers.after(this.deps.config.sessionlessConnectionTimeoutMs, () => {
      const firedMs = this.deps.runtime.clock.monotonicMs()
      this.deps.afterReports(() => this.sweep(firedMs))
      this.reportShortage(0)
      this.scheduleSweep()
    })
  }

  private sweep(nowMs: number): void {
    const { metrics, warnings } = this.deps
    const { sessionlessConnectionTimeoutMs } = this.deps.config
    for (const connection of this.connections) {
      const allowedMs = connection.session?.timeoutMs ?? sessionlessConnectionTimeoutMs
      if (nowMs - connection.silentFromMs < allowedMs) continue
      if (connection.state === ConnectionState.CLOSING) {
        // The connection is already closing for another reason, which may have cleared its session, so do not count it as expired.
        connection.destroy()
        continue
      }
      if (connection.session === null) metrics.connections.sessionlessExpired++
      const isOwed = connection.state === ConnectionState.CONNECTING || connection.queue.writeCount > 0
      const why = isOwed ? ', because the server has not answered its request' : ''
      warnings.closed(
        'info',
        connection,
        `Closing ${connection.name}: the client has been silent for ${Math.round(nowMs - connection.lastHeardMs)} ms${why}`,
      )
      metrics.stateObserver?.closing(connection.socket.remotePort, 'silent')
      connection.destroy()
    }
    for (const connection of this.ending) {
      if (nowMs - connection.lastHeardMs >= sessionlessConnectionTimeoutMs) connection.destroy()
    }
  }

  /** Stops accepting. Existing connections stay open. */
  stopAccepting(): void {
    this.attempts.clear()
    this.sweepTimer?.cancel()
    this.graceTimer?.cancel()
    this.listener?.close(() => {})
    this.secureListener?.close(() => {})
  }

  closeAll(): void {
    for (const connection of this.connections) connection.destroy()
    for (const connection of this.ending) connection.destroy()
  }
}
