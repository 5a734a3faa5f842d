import { ConfigError } from '@tskeeper/core'
import type { Settings } from './settings.ts'
import { type HttpTlsSettings, readAdminTls, readMetricsTls } from './tls-settings.ts'

/** The HTTP admin server. */
export interface AdminSettings {
  readonly isEnabled: boolean
  /** The address to bind; `0.0.0.0` means all addresses. */
  readonly address: string
  /** 0 means any free port. */
  readonly port: number
  /** Null if the admin server has no HTTPS. */
  readonly tls: HttpTlsSettings | null
  readonly idleTimeoutMs: number
  /** The path prefix of the admin commands, with a leading slash and no trailing one. */
  readonly commandUrl: string
  /** True if the server must exit when it cannot bind the admin port. */
  readonly isNeeded: boolean
  /** The minimum time between two snapshots, and between two restores. */
  readonly rateLimitMs: number
  readonly isSnapshotAllowed: boolean
  readonly isRestoreAllowed: boolean
  readonly isHistoryAllowed: boolean
  /** Take the client's address from the last entry of `X-Forwarded-For`. */
  readonly isForwardedAddressTrusted: boolean
}

/** The Prometheus endpoint, which is separate from the admin server. */
export interface MetricsEndpointSettings {
  readonly isEnabled: boolean
  readonly host: string
  /** The HTTP port. 0 means any free port, null no port. */
  readonly port: number | null
  /** Null without HTTPS. If this port also accepts HTTP, `port` is null. */
  readonly secure: { readonly port: number; readonly tls: HttpTlsSettings } | null
  /** Also export process metrics: memory, CPU and garbage collection. */
  readonly hasProcess: boolean
}

/** Apache's class name that turns the Prometheus endpoint on. No Java class is loaded; only the name is compared. */
export const PROMETHEUS_PROVIDER = 'org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider'
const METRICS_PROVIDERS: readonly string[] = [
  'org.apache.zookeeper.metrics.impl.DefaultMetricsProvider',
  'org.apache.zookeeper.metrics.impl.NullMetricsProvider',
  PROMETHEUS_PROVIDER,
]

/** Throws `ConfigError` for invalid settings. */
export function readAdminSettings(settings: Settings, isDistributed: boolean): AdminSettings {
  const isEnabled = settings.boolean('admin.enableServer')
  return {
    isEnabled,
    tls: isEnabled ? readAdminTls(settings) : null,
    address: settings.address('admin.serverAddress'),
    port: isEnabled ? (settings.port('admin.serverPort') ?? 0) : 0,
    idleTimeoutMs: settings.integer('admin.idleTimeout'),
    commandUrl: readCommandUrl(settings),
    isNeeded: (settings.text('admin.bindFailure') ?? (isDistributed ? 'warn' : 'exit')).toLowerCase() === 'exit',
    rateLimitMs: settings.integer('admin.rateLimiterIntervalInMS'),
    isSnapshotAllowed: settings.boolean('admin.snapshot.enabled'),
    isRestoreAllowed: settings.boolean('admin.restore.enabled'),
    isHistoryAllowed: settings.boolean('admin.history.enabled'),
    isForwardedAddressTrusted: settings.boolean('IPAuthenticationProvider.usexforwardedfor'),
  }
}

function readCommandUrl(settings: Settings): string {
  const url = settings.textOrDefault('admin.commandURL').replace(/\/+$/, '')
  return url.startsWith('/') ? url : `/${url}`
}

/** Throws `ConfigError` for invalid settings. */
export function readMetricsEndpoint(settings: Settings): MetricsEndpointSettings {
  const className = settings.textOrDefault('metricsProvider.className')
  if (!METRICS_PROVIDERS.includes(className)) {
    throw new ConfigError(
      'metrics provider class was not found',
      `metricsProvider.className=${className} must be one of: ${METRICS_PROVIDERS.join(', ')}`,
    )
  }
  const isEnabled = className === PROMETHEUS_PROVIDER
  return {
    isEnabled,
    host: settings.address('metricsProvider.httpHost'),
    ...readMetricsPorts(settings, isEnabled),
    hasProcess: settings.boolean('metricsProvider.exportJvmInfo'),
  }
}

function readMetricsPorts(settings: Settings, isEnabled: boolean): Pick<MetricsEndpointSettings, 'port' | 'secure'> {
  const plain = settings.integer('metricsProvider.httpPort')
  const secure = settings.integer('metricsProvider.httpsPort')
  // With an HTTPS port, plain HTTP is off unless its port is set explicitly.
  const port = plain < 0 || (secure >= 0 && !settings.isSet('metricsProvider.httpPort')) ? null : plain
  if (!isEnabled || secure < 0) {
    if (isEnabled && port === null)
      throw new ConfigError('the metrics endpoint has no port', 'set metricsProvider.httpPort or metricsProvider.httpsPort')
    return { port, secure: null }
  }
  const isOnePort = port === secure && secure > 0
  return { port: isOnePort ? null : port, secure: { port: secure, tls: readMetricsTls(settings, isOnePort) } }
}
