import { ConfigError } from '@tskeeper/core'
import { resolvePath } from '@tskeeper/storage/disk/file-names'
import type { Settings } from './settings.ts'

/** The settings that apply only to ensemble members. */
export interface QuorumSettings {
  // Listeners and connections of peers.
  /** Bind the quorum, election and observer ports on all addresses instead of the one in the `server.N` line. */
  readonly listensOnAllAddresses: boolean
  readonly isMultiAddressEnabled: boolean
  /** If a server has several addresses, how long to try each of them except the last. */
  readonly reachabilityCheckTimeoutMs: number
  readonly isPeerKeepAliveOn: boolean
  /** Attempts to bind the election port before the process exits; 0 means no limit. */
  readonly electionBindAttemptsMax: number
  readonly electionConnectTimeoutMs: number
  /** The timeout for the handshake of an election connection; 0 or less means `syncLimit` ticks. */
  readonly electionHandshakeTimeoutMs: number

  // Election.
  readonly notificationIntervalMinMs: number
  readonly notificationIntervalMaxMs: number

  /** Absolute path of the file that lets one of two servers lead without the other; null for none. */
  readonly oraclePath: string | null

  // Leader.
  readonly leaderServes: boolean
  /** Client connections stay open during a failover or a leader transfer. */
  readonly keepsConnections: boolean
  /**
   * How long a new leader waits for a quorum after a voter has started another election. See `leader.maxTimeToWaitForEpoch` for
   * negative values.
   */
  readonly epochWaitMs: number
  readonly snapshotSyncsMax: number
  readonly diffSyncsMax: number
  readonly isSnapshotSyncForced: boolean
  /** Committed transactions kept in memory, so that a learner can catch up from them. */
  readonly committedLogCount: number
  /** A learner catches up from the logs if it needs at most this share of the snapshot size. A negative value means never. */
  readonly snapshotSizeFactor: number

  // Learner.
  /** The timeout in ticks for connecting to the leader; 0 means `initLimit`. */
  readonly connectToLearnerMasterLimit: number
  readonly leaderConnectDelayMs: number
  /** A follower suspects a tskeeper leader after this long without a packet; 0 turns this off. */
  readonly leaderSilenceLimitMs: number
  /** The maximum random delay before an observer connects. */
  readonly observerReconnectDelayMs: number
  /** The maximum random delay before an observer looks for a leader again. */
  readonly observerElectionDelayMs: number
  readonly isArchive: boolean
  /** Whether an observer writes logs and snapshots. */
  readonly isObserverLogging: boolean
  /** The port on which followers serve observers; null if observers connect to the leader. */
  readonly observerMasterPort: number | null

  // Sessions.
  readonly areLocalSessionsEnabled: boolean
  readonly areLocalSessionsUpgraded: boolean
}

/** Throws `ConfigError` for invalid settings. */
export function readQuorumSettings(settings: Settings, workingDirectory: string): QuorumSettings {
  const oraclePath = settings.text('oraclePath') ?? ''
  return {
    listensOnAllAddresses: settings.boolean('quorumListenOnAllIPs'),
    isMultiAddressEnabled: settings.boolean('multiAddress.enabled'),
    reachabilityCheckTimeoutMs: settings.integer('multiAddress.reachabilityCheckTimeoutMs'),
    isPeerKeepAliveOn: settings.boolean('tcpKeepAlive'),
    electionBindAttemptsMax: readBindAttempts(settings),
    electionConnectTimeoutMs: settings.integer('cnxTimeout'),
    electionHandshakeTimeoutMs: settings.integer('quorumCnxnTimeoutMs'),
    ...readNotificationIntervals(settings),
    oraclePath: oraclePath === '' ? null : resolvePath(workingDirectory, oraclePath),
    leaderServes: settings.yesNo('leaderServes'),
    keepsConnections: settings.boolean('keepConnections'),
    epochWaitMs: settings.integer('leader.maxTimeToWaitForEpoch'),
    snapshotSyncsMax: settings.integer('maxConcurrentSnapSyncs'),
    diffSyncsMax: settings.integer('maxConcurrentDiffSyncs'),
    isSnapshotSyncForced: settings.boolean('forceSnapshotSync'),
    committedLogCount: settings.integer('commitLogCount'),
    snapshotSizeFactor: settings.ratio('snapshotSizeFactor'),
    connectToLearnerMasterLimit: Math.max(0, settings.optionalInteger('connectToLearnerMasterLimit') ?? 0),
    leaderSilenceLimitMs: readSilenceLimit(settings),
    leaderConnectDelayMs: settings.integer('leaderConnectDelayDuringRetryMs'),
    observerReconnectDelayMs: settings.integer('observer.reconnectDelayMs'),
    observerElectionDelayMs: settings.integer('observer.election.DelayMs'),
    isArchive: settings.boolean('archive'),
    isObserverLogging: settings.boolean('syncEnabled'),
    observerMasterPort: (settings.optionalInteger('observerMasterPort') ?? 0) <= 0 ? null : settings.port('observerMasterPort'),
    areLocalSessionsEnabled: settings.boolean('localSessionsEnabled'),
    areLocalSessionsUpgraded: settings.boolean('localSessionsUpgradingEnabled'),
  }
}

function readSilenceLimit(settings: Settings): number {
  const limitMs = settings.integer('leader.silenceLimitMs')
  if (limitMs === 0 || limitMs >= SILENCE_LIMIT_MIN_MS) return limitMs
  throw new ConfigError(
    'leader.silenceLimitMs is too small',
    `it is ${limitMs}; use 0 to switch it off, or at least ${SILENCE_LIMIT_MIN_MS}, as shorter pauses of a busy server are normal`,
  )
}

/** Three of the leader's heartbeat intervals. */
const SILENCE_LIMIT_MIN_MS = 300

const BIND_ATTEMPTS_MAX = 3

function readBindAttempts(settings: Settings): number {
  const attempts = settings.integer('electionPortBindRetry')
  return attempts < 0 ? BIND_ATTEMPTS_MAX : attempts
}

function readNotificationIntervals(
  settings: Settings,
): Pick<QuorumSettings, 'notificationIntervalMinMs' | 'notificationIntervalMaxMs'> {
  const notificationIntervalMinMs = settings.integer('fastleader.minNotificationInterval')
  const maxKey = 'fastleader.maxNotificationInterval'
  const notificationIntervalMaxMs = Math.max(settings.integer(maxKey), settings.isSet(maxKey) ? 0 : notificationIntervalMinMs)
  if (notificationIntervalMinMs > notificationIntervalMaxMs) {
    throw new ConfigError(
      'fastleader.minNotificationInterval must not be larger than fastleader.maxNotificationInterval',
      `they are ${notificationIntervalMinMs} and ${notificationIntervalMaxMs} ms`,
    )
  }
  return { notificationIntervalMinMs, notificationIntervalMaxMs }
}
