// The parts of a server that outlive its roles: the client and admin ports, the four-letter words and the metrics. While a role
// serves clients, new connections go to its `ServingStack`.

import { bracketedHost, type ClientAddress, formatClientEndpoint, isAnyAddress } from '@tskeeper/core'
import { DiskError } from '@tskeeper/storage/disk/disk'
import { type ConsoleServerDeps, consoleUrl, generateUrlSafeSecret } from '../admin/console/console-access.ts'
import { argumentByteCount, executeFourLetterWord, lookupFourLetterWord } from '../admin/four-letter-words.ts'
import { AdminPorts, httpPortCount } from '../admin/http/admin-ports.ts'
import type { MoveLeader } from '../admin/leader-control.ts'
import type { LoadMeter } from '../admin/load-meter.ts'
import { RecentLogBuffer } from '../admin/recent-log-buffer.ts'
import { hasClientTls } from '../config/server-config.ts'
import type { ClientTls } from '../connections/client-tls.ts'
import type { ClientConnection } from '../connections/listener/client-connection.ts'
import { ClientListener } from '../connections/listener/client-listener.ts'
import { descriptorBudget } from '../connections/listener/descriptor-budget.ts'
import { NotServingService } from '../connections/listener/not-serving-service.ts'
import { StreamedFourLetterWordReply } from '../connections/listener/streamed-four-letter-word-reply.ts'
import type { IoThreads } from '../connections/threads/io-threads.ts'
import { DiskStallMonitor } from '../persistence/disk-stall-monitor.ts'
import type { Replica } from '../persistence/replica.ts'
import { detectForeignProtocol, formatFirstBytes } from '../runtime/protocol-detection.ts'
import { RateLimitedWarnings } from '../runtime/rate-limited-warnings.ts'
import { Scheduler } from '../runtime/scheduler.ts'
import { SlicedText } from '../runtime/sliced-text.ts'
import { AccessControl } from '../security/auth/access-control.ts'
import { exposedBackupCommands, readAuthOptions, UNPROTECTED_BACKUPS_ADVICE } from '../security/auth/auth-options.ts'
import { Authentication } from '../security/auth/authentication.ts'
import type { ClientEndpoints } from '../sessions/serving-context.ts'
import type { ServingState } from '../status/server-view.ts'
import { MetricSeries } from '../telemetry/metrics/metric-series.ts'
import { PauseDetector } from '../telemetry/metrics/pause-detector.ts'
import { PercentileRotator } from '../telemetry/metrics/percentile-rotator.ts'
import { LiveBackupControl, type RestoreTarget } from './live-backup-control.ts'
import { LiveServerView } from './live-server-view.ts'
import type { ServerDeps } from './running-server.ts'
import type { ServingStack } from './serving-stack.ts'

/** The wildcard address in an ensemble's configuration. */
const ANY_ADDRESS = '0.0.0.0'

export interface ServerEndpointsDeps extends ServerDeps {
  readonly replica: Replica
  readonly restoreTarget: RestoreTarget
  /** Null for a standalone server. */
  readonly moveLeader: MoveLeader | null
}

export class ServerEndpoints implements ClientEndpoints {
  /** The I/O threads that own the client connections; null if there are none. */
  readonly threads: IoThreads | null
  readonly authentication: Authentication
  readonly listener: ClientListener
  readonly view: LiveServerView
  readonly data: LiveBackupControl
  private readonly deps: ServerEndpointsDeps
  private readonly accessControl: AccessControl
  private readonly idle: NotServingService
  readonly warnings: RateLimitedWarnings
  private readonly percentiles: PercentileRotator
  private readonly pauses: PauseDetector | null
  private readonly diskStallMonitor: DiskStallMonitor
  readonly ports: AdminPorts
  private readonly console: ConsoleServerDeps | null
  /** Null without client TLS, and until the server listens. */
  private tls: ClientTls | null = null
  /** The current TLS client address, in the format of the ensemble's configuration. */
  private secureAddress = ''
  private loadMeter: Promise<LoadMeter> | null = null
  private hasWarnedOfOpenRoot = false

  constructor(deps: ServerEndpointsDeps) {
    this.deps = deps
    this.threads = deps.threads
    const { config, runtime, logger, metrics, replica } = deps
    this.authentication = new Authentication(readAuthOptions(config), logger, metrics.security, deps.sasl?.clients ?? null)
    this.percentiles = new PercentileRotator(metrics, runtime.timers)
    this.pauses = config.isPauseMonitorEnabled
      ? new PauseDetector(config, runtime.clock, runtime.timers, logger, metrics.failures.pauseTimeMs)
      : null
    this.diskStallMonitor = new DiskStallMonitor(runtime, logger)
    this.view = new LiveServerView({ ...deps, listener: () => this.listener, adminPort: () => this.ports.adminPort })
    const accessControl = new AccessControl(
      config,
      this.authentication,
      () => replica.database,
      () => replica.isUnloaded,
    )
    this.accessControl = accessControl
    const data = new LiveBackupControl({ ...deps, target: deps.restoreTarget })
    this.data = data
    this.console = logger instanceof RecentLogBuffer ? this.openConsole(logger) : null
    const descriptors = descriptorBudget(runtime.openFiles?.() ?? null, {
      memberCount: config.membership?.members.size ?? 0,
      httpPortCount: httpPortCount(config),
      threadCount: this.threads === null ? 0 : (config.ioThreads ?? 0),
    })
    this.ports = new AdminPorts(
      {
        accessControl,
        config,
        runtime,
        logger,
        view: this.view,
        data,
        moveLeader: deps.moveLeader,
        console: this.console,
        loadMeter: () => (this.loadMeter ??= this.openLoadMeter()),
        scheduler: Scheduler.of(runtime),
        memory: replica.memory,
      },
      descriptors.httpMax,
    )
    this.idle = this.wordsOnly(() => metrics.connections.closedWhileNotServing++)
    this.warnings = new RateLimitedWarnings(logger, runtime.timers)
    this.listener = new ClientListener({
      config,
      runtime,
      logger,
      warnings: this.warnings,
      metrics,
      authentication: this.authentication,
      memory: replica.memory,
      service: this.idle,
      surplusService: this.wordsOnly(() => this.listener.refusedSurplus()),
      descriptors,
      // Read pending input before checking timeouts: after a process pause, timers fire before the waiting pings are read.
      afterReports: (done) => (this.threads === null ? runtime.timers.soon(done) : this.threads.afterReports(done)),
    })
  }

  private wordsOnly(onRefused: () => void): NotServingService {
    const { metrics, runtime } = this.deps
    return new NotServingService({
      metrics,
      runtime,
      words: this,
      onRefused,
      onEnding: (connection) => this.listener.ended(connection),
      onClosed: (connection) => this.listener.closed(connection),
    })
  }

  private openConsole(log: RecentLogBuffer): ConsoleServerDeps {
    const { config, runtime, metrics, replica } = this.deps
    log.isPublic = (path) => this.accessControl.ofClient([]).mayKnow(path)
    return {
      password: config.consolePassword ?? generateUrlSafeSecret(runtime.random),
      authentication: this.authentication,
      series: new MetricSeries(metrics, this.view, runtime),
      log,
      database: () => replica.database,
      queues: () => replica.queues,
      connections: () => this.listener.connections,
      acceptClient: (connection, identities) => this.listener.take(connection, identities),
    }
  }

  private async openLoadMeter(): Promise<LoadMeter> {
    const { LoadMeter } = await import('../admin/load-meter.ts')
    const { view, accessControl, threads, listener } = this
    return new LoadMeter({ runtime: this.deps.runtime, view, accessControl, threads, listener })
  }

  get clientPort(): number {
    return this.deps.config.clientPort === null ? -1 : this.listener.port
  }

  get consoleUrl(): string | null {
    const { console, ports } = this
    return console === null || ports.adminPort === null ? null : consoleUrl(this.deps.config, ports.adminPort, console.password)
  }

  get secureClientPort(): number {
    return this.listener.securePort
  }

  /** Opens the admin ports, then the client ports. */
  async listen(): Promise<void> {
    await this.ports.open()
    // Bypass the console's log buffer, which must not contain the token.
    if (this.consoleUrl !== null) this.console?.log.target.info(`The console is at ${this.consoleUrl}`)
    try {
      await this.listenForClients()
    } catch (error) {
      this.ports.close()
      this.stopListening()
      throw error
    }
  }

  private async listenForClients(): Promise<void> {
    const { config, runtime, logger, metrics } = this.deps
    const { clientPort, clientPortAddress, secureClientPort, secureClientPortAddress } = config
    const { listener, warnings } = this
    // Imported dynamically, so that servers without TLS do not load this code.
    if (hasClientTls(config)) {
      const { ClientTls } = await import('../connections/client-tls.ts')
      const tlsRuntime = this.threads === null ? runtime : { ...runtime, tls: this.threads }
      this.tls = await ClientTls.open({ settings: config.clientTls, runtime: tlsRuntime, logger, warnings, metrics, listener })
    }
    const { tls } = this
    if (clientPort !== null) {
      const isUnified = tls !== null && config.clientTls.isPortUnified
      await listener.listen(clientPortAddress, clientPort, isUnified ? tls.network.unified : (this.threads ?? runtime.network))
      logger.info(`binding to port ${boundAddress(clientPortAddress, this.clientPort)}`)
    }
    if (secureClientPort === null || tls === null) return
    await listener.listenSecurely(secureClientPortAddress, secureClientPort, tls.network)
    this.secureAddress = formatClientEndpoint({ host: secureClientPortAddress || ANY_ADDRESS, port: secureClientPort })
    logger.info(`TLS clients are served on port ${this.secureClientPort}`)
  }

  private stopListening(): void {
    this.listener.stopAccepting()
    this.tls?.stop()
    this.warnings.stop()
  }

  /** Moves the client port to the address that a reconfiguration has assigned. */
  moveListener(host: string, port: number): void {
    const { config, logger } = this.deps
    if (config.clientPort === null && port !== 0 && port !== this.secureClientPort) {
      const problem = `The new configuration has the client address ${host}:${port}: restart this server to listen there`
      this.deps.metrics.backgroundTasks.failed('client port', logger, problem)
      return
    }
    if (config.clientPort === null || (port === this.listener.port && host === config.clientPortAddress)) {
      this.deps.metrics.backgroundTasks.succeeded('client port', logger)
      return
    }
    this.listener.move(host === ANY_ADDRESS ? '' : host, port).then(
      () => {
        logger.info(`Clients are served on ${host}:${port} from now on`)
        this.deps.metrics.backgroundTasks.succeeded('client port', logger)
      },
      (error: unknown) =>
        this.deps.metrics.backgroundTasks.failed(
          'client port',
          logger,
          `Cannot listen for clients on ${host}:${port}: ${String(error)}`,
        ),
    )
  }

  /** Like `moveListener`, for the TLS port. A server that started without TLS needs a restart. */
  moveSecureListener({ host, port }: ClientAddress): void {
    const { logger } = this.deps
    const name = formatClientEndpoint({ host: isAnyAddress(host) ? ANY_ADDRESS : host, port })
    if (name === this.secureAddress) return
    this.secureAddress = name
    if (this.tls === null) {
      const problem = `The new configuration has the TLS client address ${name}: restart this server to listen there`
      this.deps.metrics.backgroundTasks.failed('TLS client port', logger, problem)
      return
    }
    this.listener.moveSecurely(isAnyAddress(host) ? '' : host, port, this.tls.network).then(
      () => {
        logger.info(`TLS clients are served on ${name} from now on`)
        this.deps.metrics.backgroundTasks.succeeded('TLS client port', logger)
      },
      (error: unknown) =>
        this.deps.metrics.backgroundTasks.failed(
          'TLS client port',
          logger,
          `Cannot listen for TLS clients on ${name}: ${String(error)}`,
        ),
    )
  }

  startMeasuring(): void {
    this.percentiles.start()
    if (this.ports.adminPort !== null) this.console?.series.start()
    this.pauses?.start()
    this.diskStallMonitor.start()
  }

  /** Routes new connections to the stack. */
  serve(stack: ServingStack, state: ServingState): void {
    this.listener.service = stack.service
    this.view.serve(stack, state)
    const { database } = this.deps.replica
    // If authentication is mandatory, I/O threads answer no reads, because the main thread must check each request.
    const isOpen = state === 'serving' && !this.authentication.mandatory.isEnforced
    if (isOpen) this.threads?.serve(database)
    if (!this.hasWarnedOfOpenRoot) this.warnOfOpenRoot()
  }

  /** Warns if an open root ACL lets anyone run the backup commands. Apache's 3.8 lacks them, so its users had no reason to restrict it. */
  private warnOfOpenRoot(): void {
    const { config, runtime, logger } = this.deps
    const commands = runtime.http === undefined ? [] : exposedBackupCommands(config)
    if (commands.length === 0 || !(config.skipAcl || this.view.openSystemNodes().isRootAdministered)) return
    this.hasWarnedOfOpenRoot = true
    logger.warn(
      `The root is open, so anybody can run ${commands.join(' and ')} at the admin port, unless a node is closed. ${UNPROTECTED_BACKUPS_ADVICE}`,
    )
  }

  /** Stops serving. Existing connections stay open until `closeConnections`. */
  stopServing(): void {
    this.threads?.stopServing()
    this.refuseNewClients()
  }

  /** Makes the server appear as not serving. Existing connections are served as before. */
  refuseNewClients(): void {
    this.view.stopServing()
    this.listener.service = this.idle
  }

  closeConnections(): void {
    this.listener.closeAll()
  }

  /** Closes the ports. */
  stop(): void {
    this.ports.close()
    this.stopListening()
    this.percentiles.stop()
    this.console?.series.stop()
    this.pauses?.stop()
    this.diskStallMonitor.stop()
    void this.loadMeter?.then((meter) => meter.stop())
  }

  // --- four-letter words -----------------------------------------------------------------------

  bytesOf(code: number): number {
    const word = lookupFourLetterWord(code)
    if (word !== null) return argumentByteCount(word, this.view)
    return code < 0 || code > this.deps.config.juteMaxBuffer || detectForeignProtocol(code) !== null ? 0 : -1
  }

  answer(connection: ClientConnection, code: number, rest: Uint8Array): string | SlicedText | null {
    const word = lookupFourLetterWord(code)
    if (word === null) {
      const message = `Closing ${connection.name}: ${this.whyUnknown(code)}`
      this.warnings.warn(detectForeignProtocol(code) ?? 'length', connection.socket.remoteAddress, message)
      return null
    }
    this.deps.logger.debug(`Processing ${word.name} command from ${connection.name}`)
    connection.statistics.isProbe = word.name === 'srvr' || word.name === 'admn'
    this.view.requester = connection
    try {
      const said = executeFourLetterWord(word, this.view, rest, this.accessControl.ofClient(connection.identities))
      if (typeof said === 'string') return said
      const text = new SlicedText(said)
      return text.textIfShort() ?? text
    } catch (error) {
      // Some four-letter words read directories or the system's files. Any other error is a bug.
      if (!(error instanceof DiskError || (error instanceof Error && 'syscall' in error))) throw error
      this.warnings.warn('word', connection.socket.remoteAddress, `${word.name} failed: ${error.message}`)
      return `${word.name} failed: see the server's log\n`
    } finally {
      this.view.requester = null
    }
  }

  /** Describes the problem if a connection's first four bytes are neither a four-letter word nor a valid connect request length. */
  private whyUnknown(code: number): string {
    const { secureClientPort, ports } = this
    const protocol = detectForeignProtocol(code)
    switch (protocol) {
      case null:
        return `a frame of ${code} bytes is not allowed; the limit (jute.maxbuffer) is ${this.deps.config.juteMaxBuffer}`
      case 'plain text':
        return `it sent plain text that begins with ${JSON.stringify(formatFirstBytes(code))}, which is not a known four-letter word`
      case 'TLS':
        return `it sent a TLS handshake, but this port is not encrypted. ${secureClientPort < 0 ? 'For TLS, set secureClientPort or client.portUnification' : `The TLS port is ${secureClientPort}`}`
      case 'HTTP':
        return `it sent an HTTP request, but this port is for ZooKeeper clients${ports.adminPort === null ? '' : `. The admin port is ${ports.adminPort}`}`
      default:
        return `it sent ${protocol}, which this server does not support. Turn off the PROXY protocol in the load balancer`
    }
  }

  send(connection: ClientConnection, text: SlicedText): void {
    new StreamedFourLetterWordReply(connection, text, Scheduler.of(this.deps.runtime)).start()
  }
}

/** Formats the address as Apache's server does, because many programs wait for that log line before they connect. */
function boundAddress(host: string, port: number): string {
  return host === ''
    ? `${ANY_ADDRESS}/${ANY_ADDRESS}:${port}`
    : `${host === 'localhost' ? host : ''}/${bracketedHost(host)}:${port}`
}
