// The HTTP ports: the admin server and the Prometheus endpoint. They open before the first election and stay open through all
// roles. Their code is loaded before they open.

import { StartupError } from '@tskeeper/storage/disk/startup-error'
import { listensOnIpv4Only } from '../../config/ipv4-settings.ts'
import { listeningPorts } from '../../config/listening-ports.ts'
import type { ServerConfig } from '../../config/server-config.ts'
import type { HttpTlsSettings } from '../../config/tls-settings.ts'
import type { HttpListener, HttpTls } from '../../runtime/http.ts'
import { explainListenError } from '../../runtime/node/listen-errors.ts'
import { RateLimitedWarnings } from '../../runtime/rate-limited-warnings.ts'
import type { HttpPortKind } from '../../security/tls/http-tls.ts'
import type { AdminContext } from './admin-context.ts'
import { Router, type RouteTable } from './router.ts'
import { adminRoutes, metricsRoutes, preloadRouteModules } from './routes.ts'

const EXIT_UNEXPECTED = 1
const EXIT_ADMIN_SERVER = 4

export class AdminPorts {
  private readonly context: AdminContext
  private admin: HttpListener | null = null
  private metrics: readonly HttpListener[] = []
  /** Timers that reload keys and check the expiry of certificates. */
  private readonly keyMonitors: { stop(): void }[] = []
  private readonly connectionsMax: number
  private isClosed = false

  /** `connectionsMax` applies to each port. */
  constructor(context: AdminContext, connectionsMax: number) {
    this.connectionsMax = connectionsMax
    this.context = context
  }

  /** The port of the admin server as bound; null when it is closed. */
  get adminPort(): number | null {
    return this.admin?.port ?? null
  }

  /** Opens the configured ports. Throws a `StartupError` if a required port cannot be opened. */
  async open(): Promise<void> {
    try {
      this.metrics = await this.openMetrics()
      this.admin = await this.openAdmin()
    } catch (error) {
      this.close()
      throw error
    }
    // Close the ports again if the server was stopped while they were opening.
    if (this.isClosed) this.close()
  }

  close(): void {
    this.isClosed = true
    for (const watch of this.keyMonitors.splice(0)) watch.stop()
    this.admin?.close()
    for (const listener of this.metrics) listener.close()
    this.admin = null
    this.metrics = []
  }

  private async openAdmin(): Promise<HttpListener | null> {
    const { config, logger } = this.context
    const { isEnabled, address, port, tls, commandUrl, isNeeded } = config.admin
    if (!isEnabled) return null
    const addressText = `AdminServer on address ${address}, port ${port} and command URL ${commandUrl}`
    try {
      const routes = adminRoutes(this.context)
      const listener = await (tls === null
        ? this.listen('admin', address, port, null, routes)
        : this.listenSecurely('admin', address, port, tls, routes))
      if (listener === null) return null
      logger.info(`Started ${addressText}`)
      return listener
    } catch (cause) {
      if (isNeeded) throw new StartupError(`Problem starting ${addressText}`, EXIT_ADMIN_SERVER, { cause })
      const reason = explainListenError(cause, listeningPorts(config))
      if (reason === null) logger.warn(`Problem starting ${addressText}: the server goes on without it`, { error: cause })
      else logger.warn(`Problem starting ${addressText}: the server goes on without it. ${reason}`)
      return null
    }
  }

  /** Opens the HTTP port, the HTTPS port, or both. */
  private async openMetrics(): Promise<readonly HttpListener[]> {
    const { config, logger } = this.context
    const { isEnabled, host, port, secure } = config.metricsEndpoint
    if (!isEnabled) return []
    const opened: HttpListener[] = []
    const keep = (listener: HttpListener | null, scheme: string): void => {
      if (listener === null) return
      opened.push(listener)
      logger.info(`Metrics for Prometheus on address ${host}, port ${listener.port}, path /metrics${scheme}`)
    }
    try {
      const routes = metricsRoutes(this.context)
      if (port !== null) keep(await this.listen('metrics', host, port, null, routes), '')
      if (secure !== null) keep(await this.listenSecurely('metrics', host, secure.port, secure.tls, routes), ', HTTPS')
      return opened
    } catch (cause) {
      for (const listener of opened) listener.close()
      const ports = [port, secure?.port].filter((number) => typeof number === 'number')
      throw new StartupError(
        `Cannot open the metrics endpoint on address ${host}, port ${ports.join(' and ')}`,
        EXIT_UNEXPECTED,
        {
          cause,
        },
      )
    }
  }

  private async listenSecurely(
    use: HttpPortKind,
    address: string,
    port: number,
    settings: HttpTlsSettings,
    routes: RouteTable,
  ): Promise<HttpListener | null> {
    const { runtime, logger, view } = this.context
    const [{ createHttpTls }, { CertificateExpiryMonitor }, { CertificateReloader }] = await Promise.all([
      import('../../security/tls/http-tls.ts'),
      import('../../security/tls/certificate-expiry-monitor.ts'),
      import('../../security/tls/certificate-reloader.ts'),
    ])
    const warnings = new RateLimitedWarnings(logger, runtime.timers)
    const https = createHttpTls(use, settings, runtime.disk, warnings)
    const network = await this.listen(use, address, port, https, routes)
    if (network === null) return null
    const watch = new CertificateExpiryMonitor({ use, settings, ...runtime, logger, metrics: view.metrics.security })
    watch.watch(https.options)
    const renewal = new CertificateReloader({ settings, ...runtime, logger, network, watch })
    renewal.start()
    view.metrics.backgroundTasks.monitor(`keys for ${use}`, renewal)
    this.keyMonitors.push(renewal, watch, warnings)
    return network
  }

  /** Returns null if the runtime has no HTTP support. */
  private async listen(
    use: 'admin' | 'metrics',
    address: string,
    port: number,
    tls: HttpTls | null,
    routes: RouteTable,
  ): Promise<HttpListener | null> {
    const { config, runtime, logger, memory } = this.context
    if (runtime.http === undefined) return null
    await preloadRouteModules(this.context.console !== null)
    const router = new Router(routes)
    const onError = ({ method, path }: { method: string; path: string }, error: unknown): void =>
      logger.error(`${method} ${path} failed`, { error })
    const options = {
      host: address === ANY_ADDRESS ? '' : address,
      isIpv4Only: listensOnIpv4Only(config, use),
      port,
      tls,
      idleTimeoutMs: config.admin.idleTimeoutMs,
      connectionsMax: this.connectionsMax,
      memory,
      probePaths: ['/health/live', '/health/ready', `${config.admin.commandUrl}/ruok`],
      onError,
    }
    return runtime.http.listen(options, (request) => router.handle(request))
  }
}

export function httpPortCount({ admin, metricsEndpoint: { isEnabled, port, secure } }: ServerConfig): number {
  return [admin.isEnabled, isEnabled && port !== null, isEnabled && secure !== null].filter(Boolean).length
}

const ANY_ADDRESS = '0.0.0.0'
