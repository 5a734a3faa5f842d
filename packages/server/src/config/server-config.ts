import type { Member, MemberRole, Membership } from '@tskeeper/core'
import type { LogFormat } from '../runtime/node/console-logger.ts'
import type { AdminSettings, MetricsEndpointSettings } from './admin-settings.ts'
import type { QuorumSettings } from './quorum-settings.ts'
import type { SaslSettings } from './sasl-settings.ts'
import type { SettingsReport } from './settings.ts'
import type { ClientTlsSettings, PeerTlsSettings } from './tls-settings.ts'
import type { TracingSettings } from './tracing-settings.ts'

/**
 * A server's validated configuration, with defaults applied. Times are in milliseconds and sizes in bytes unless the name says
 * otherwise. The fields are named after their settings; see docs/operating/configuration.md.
 */
export interface ServerConfig {
  // Where the configuration came from.
  /** The file, or null when there was none. */
  readonly configPath: string | null
  /** The full text of the file, for the admin interface. */
  readonly configText: string
  /** The system properties by full name, including those exported from the file. */
  readonly systemProperties: ReadonlyMap<string, string>
  /** Every key of the file as written, known or not. */
  readonly fileProperties: ReadonlyMap<string, string>
  readonly report: SettingsReport

  // Time.
  readonly tickTimeMs: number
  readonly minSessionTimeoutMs: number
  readonly maxSessionTimeoutMs: number

  // Client listener.
  /** The plain client port: 0 for any free port, null for no listener. */
  readonly clientPort: number | null
  /** The address to bind. An empty string means all IPv4 and IPv6 addresses. */
  readonly clientPortAddress: string
  /** The TLS client port; null for no listener. */
  readonly secureClientPort: number | null
  readonly secureClientPortAddress: string
  /** Applies to all ports: see `ListenOptions`. */
  readonly isIpv4Only: boolean
  /** The listeners that keep IPv6 despite `isIpv4Only`. `peers` keep it only while a member has no IPv4 address. */
  readonly ipv4Exemptions: readonly ('client' | 'secureClient' | 'admin' | 'metrics' | 'peers')[]
  /** -1 means the system's default. */
  readonly clientPortListenBacklog: number
  /** The connection limit per client address; 0 or less means no limit. */
  readonly maxClientCnxns: number
  /** The total connection limit; 0 means no limit. */
  readonly maxCnxns: number
  readonly sessionlessConnectionTimeoutMs: number
  readonly clientTcpKeepAlive: boolean
  /** The number of I/O threads. With 0 the main thread handles all connections. With null the launcher decides. */
  readonly ioThreads: number | null

  // Storage.
  /** The absolute path of the snapshot directory, without `version-2`. */
  readonly dataDir: string
  /** The absolute path of the transaction log directory, without `version-2`. */
  readonly dataLogDir: string
  readonly dataDirAutocreate: boolean
  readonly dbAutocreate: boolean
  readonly snapCount: number
  /** 0 or less means no limit. */
  readonly snapSizeLimitKb: number
  /** A negative value means no limit. */
  readonly txnLogSizeLimitKb: number
  readonly preAllocSizeKb: number
  readonly snapshotCompression: SnapshotCompression
  readonly snapshotTrustEmpty: boolean
  /** Whether to refuse clients while the tree has never been used (see `isNeverUsedTree`), so that a backup can be restored first. */
  readonly awaitsRestore: boolean
  /** The data losses that an operator has accepted with `acceptLoss`, by name. */
  readonly acceptedLosses: readonly string[]
  readonly serializeLastProcessedZxid: boolean
  readonly forceSync: boolean
  readonly fsyncWarningThresholdMs: number
  readonly autopurgeSnapRetainCount: number
  /** 0 or less turns purging off. */
  readonly autopurgePurgeIntervalHours: number
  /** Purging is turned off explicitly, so even a full disk deletes nothing. */
  readonly isPurgingForbidden: boolean
  readonly setAsideRetainDays: number
  /** Whether the server writes a journal of session and election events. */
  readonly isJournalKept: boolean
  /** A purge keeps files younger than this, up to `historyShareMax` of the disk. */
  readonly historyRetainHours: number
  readonly historyShareMax: number
  /** The size of the buffer of recent changes, from which persistent watches resume. */
  readonly historyResumeKb: number
  readonly isDigestEnabled: boolean
  readonly isCloseSessionTxnEnabled: boolean

  // Limits.
  readonly juteMaxBuffer: number
  readonly juteMaxBufferExtraSize: number
  /** The longest transaction in bytes that a member is assumed to accept if it does not announce its limit. */
  readonly silentReadableBytes: number
  readonly globalOutstandingLimit: number
  /** 0 or less turns the request throttle off. */
  readonly requestThrottleLimit: number
  readonly requestThrottleDropStale: boolean
  readonly requestStaleLatencyCheck: boolean
  /** 0 or less means no limit. */
  readonly throttledOpWaitTimeMs: number
  /** 0 or less turns the connection throttle off. */
  readonly connectionMaxTokens: number
  readonly connectionTokenFillTimeMs: number
  readonly connectionTokenFillCount: number
  /** A negative value turns random refusals off. */
  readonly connectionFreezeTimeMs: number
  readonly connectionDropIncrease: number
  readonly connectionDropDecrease: number
  readonly connectionDecreaseRatio: number
  readonly isConnectionWeightEnabled: boolean
  readonly connectionGlobalSessionWeight: number
  readonly connectionLocalSessionWeight: number
  readonly connectionRenewSessionWeight: number
  /** 0 or less means no limit. */
  readonly multiReadMaxOps: number
  /** 0 or less means no limit. */
  readonly multiReadMaxResponseBytes: number
  /** Whether the server offers ClickHouse Keeper's extra operations (`keeper.extensions`). */
  readonly hasKeeperExtensions: boolean
  readonly largeRequestMaxBytes: number
  /** The size in bytes from which a request counts as large; -1 turns the check off. */
  readonly largeRequestThreshold: number
  readonly enforceQuota: boolean
  /** 0 means the system's limit, a negative value no limit. */
  readonly memoryLimitBytes: number
  readonly maxGetChildrenResponseCacheSize: number

  // Znodes.
  readonly isExtendedTypesEnabled: boolean
  readonly emulate353TtlNodes: boolean
  readonly containerCheckIntervalMs: number
  /** The most containers and TTL nodes deleted per minute; `Infinity` unless it is set. */
  readonly containerMaxPerMinute: number
  /** 0 keeps containers that never had a child. */
  readonly containerMaxNeverUsedIntervalMs: number

  // Access.
  /** The allowed four-letter words, or `['*']`. */
  readonly fourLetterWordWhitelist: readonly string[]
  readonly skipAcl: boolean
  /** `acl.inherit`, sorted and without redundant paths. */
  readonly inheritingPaths: readonly string[]
  readonly isDigestAuthEnabled: boolean
  readonly digestAlgorithm: string
  readonly superDigest: string | null
  /** Class names by key (`authProvider.1`), in the order in which they were given. */
  readonly authProviders: ReadonlyMap<string, string>
  readonly isEnforceAuthEnabled: boolean
  readonly enforceAuthSchemes: readonly string[]
  readonly sessionRequireClientSaslAuth: boolean
  /** The names that the auth scheme `ensemble` accepts; null accepts any name. */
  readonly ensembleNames: readonly string[] | null
  readonly sasl: SaslSettings
  readonly isAuditEnabled: boolean
  /** Absolute path of the directory of the audit log. */
  readonly logDirectory: string
  /** The format of the log of a server process. An embedded server uses its program's logger. */
  readonly logFormat: LogFormat
  /** Null unless the server traces slow requests. */
  readonly tracing: TracingSettings | null

  /** Applies to `secureClientPort`, and to `clientPort` with port unification. */
  readonly clientTls: ClientTlsSettings

  // Web console.
  readonly isConsoleEnabled: boolean
  /** Whether operators may modify nodes in the console. */
  readonly isConsoleEditAllowed: boolean
  /** Whether editing needs a user whom an ACL names. Otherwise a sign-in may do what an anonymous client may. */
  readonly isConsoleUserRequired: boolean
  /** If null, the server generates a token at startup. */
  readonly consolePassword: string | null
  /** Additional host names under which browsers may reach the console. */
  readonly consoleHosts: readonly string[]

  // Ensemble.
  readonly standaloneEnabled: boolean
  readonly reconfigEnabled: boolean
  readonly isReadOnlyModeEnabled: boolean
  /** True for an ensemble member, false for a standalone server. */
  readonly isDistributed: boolean
  /** The lines `server.N`, `group.N`, `weight.N`; null when there are none. */
  readonly membership: Membership | null
  /** A newer membership from `<config>.dynamic.next`, which was proposed but is not known to be committed. */
  readonly lastSeenMembership: Membership | null
  readonly dynamicConfigFile: string | null
  /** The server id from the file `myid`; null if there is no such file. */
  readonly myId: number | null
  /** This server's entry in an older configuration, if it was removed from `membership`; otherwise null. */
  readonly formerMember: Member | null
  readonly peerRole: MemberRole
  /** Ticks; 0 when not set. */
  readonly initLimit: number
  /** Ticks; 0 when not set. */
  readonly syncLimit: number
  readonly quorum: QuorumSettings
  /** Null when connections between servers are plain. */
  readonly peerTls: PeerTlsSettings | null

  // Admin server and metrics.
  readonly admin: AdminSettings
  readonly metricsEndpoint: MetricsEndpointSettings

  // Pause monitor.
  readonly isPauseMonitorEnabled: boolean
  readonly pauseMonitorSleepTimeMs: number
  readonly pauseInfoThresholdMs: number
  readonly pauseWarnThresholdMs: number
}

/** Whether the server accepts TLS clients, on a separate port or through port unification. */
export function hasClientTls(config: Pick<ServerConfig, 'secureClientPort' | 'clientTls'>): boolean {
  return config.secureClientPort !== null || config.clientTls.isPortUnified
}

/** The compression of new snapshots. */
export type SnapshotCompression = 'none' | 'gz' | 'snappy'

export function hasSuperUser({ superDigest, clientTls, sasl }: ServerConfig): boolean {
  return (
    (superDigest ?? clientTls.superUser ?? sasl.superPassword) !== null || (sasl.loginFile !== null && sasl.superUsers.length > 0)
  )
}
