// The server's state as the four-letter words and the admin server see it. They only format what they read through these
// interfaces, so their tests can use fixed values.
//
// Zxids and times are numbers, and session ids are bigints. Monotonic times are those of the runtime's monotonic clock.

import type { Membership } from '@tskeeper/core'
import { type DiskJob } from '@tskeeper/storage/disk/disk-job'
import type { FourLetterWordWhitelist } from '../config/four-letter-word-whitelist.ts'
import type { EnvironmentView } from '../runtime/node/system-info.ts'
import type { MetricReadings } from '../telemetry/metrics/metric-readings.ts'
import type { ServerMetrics } from '../telemetry/metrics/server-metrics.ts'

/** `not serving` means that the server is starting, stopping or looking for a leader. */
export type ServingState = 'serving' | 'read-only' | 'not serving'

/** The mode as `srvr` shows it. */
export type ServerMode = 'standalone' | 'leader' | 'follower' | 'observer' | 'read-only'

/**
 * A lazy list of possibly millions of items. The consumer may pause while the server changes: an item that exists throughout is
 * yielded exactly once. A null is a step without an item, at which the consumer can pause.
 */
export type LazyList<Item> = Iterable<Item | null>

export interface UnprotectedSystemNodes {
  /** Everyone has all permissions on the root, and may therefore grant themselves backups and restores. */
  readonly isRootAdministered: boolean
  /**
   * The nodes among `/`, `/zookeeper`, `/zookeeper/config` and `/zookeeper/quota` that everyone may change. `/zookeeper/quota`
   * stands for its subtree, and is also listed if everyone may read it.
   */
  readonly changeable: readonly string[]
}

/** How to reach the admin server's commands. */
export interface AdminPlace {
  readonly port: number
  /** `https` comes first if the port accepts both. */
  readonly schemes: readonly ('https' | 'http')[]
  readonly path: string
}

/** The server's state for admin commands. Cheap values are properties; expensive ones are methods, called only when needed. */
export interface ServerView {
  readonly whitelist: FourLetterWordWhitelist
  readonly servingState: ServingState
  readonly mode: ServerMode
  /** For example `leading - broadcast`; null for a standalone server. */
  readonly peerState: string | null
  /** The id of this observer's observer master; null if there is none. */
  readonly observerMasterId: string | null
  readonly metrics: ServerMetrics
  readonly readings: MetricReadings
  /** Last zxid that was applied. */
  readonly lastZxid: number
  /** The bound client port (-1 for none), and the same with its address, such as `127.0.0.1:2181` (empty for none). */
  readonly clientPort: number
  readonly clientAddress: string
  /** The bound TLS client port; -1 for none. */
  readonly secureClientPort: number
  /** The time since the server started, in whatever roles. */
  readonly runningMs: number
  /** Every client port accepts connections. The admin port opens before them, and a reconfiguration can move them. */
  readonly areClientPortsOpen: boolean
  /** The server has its role, but admits no client until it has been restored. */
  readonly awaitsRestore: boolean
  /** The server has its role, and its tree has been restored or has held clients' data. */
  readonly isTreeUsed: boolean
  /** A random name that differs for each start of each server. It shows that two ports belong to the same server. */
  readonly instanceId: string
  /** Null while the admin server is not listening. */
  readonly adminEndpoint: AdminPlace | null
  /** Null for a standalone server. */
  readonly ensemble: EnsembleView | null
  /** The signed 64-bit mask that `stmk` sets and `gtmk` returns. */
  traceMask: bigint
  /** Reports the built-in nodes whose ACLs are open to everyone. */
  openSystemNodes(): UnprotectedSystemNodes
  /** Clears the counters of each connection, for `crst`. */
  resetConnectionStats(): void
  /** Closes this percentage (0 to 100) of the client connections and returns their number. */
  shedConnections(percentage: number): number
  /** The reply to `conf`, including the sizes of the directories. */
  configurationText(): string
  dataDirectorySizeBytes(): number
  logDirectorySizeBytes(): number
  /** Refreshes the history metrics, and runs the disk job. Null if the disk is too slow. */
  inspectFiles<T>(job: DiskJob<T>): Promise<T | null>
  /** Resolves when the logs have all transactions so far, or their disk counts as hung. */
  awaitLogs(): Promise<void>
  /** The newest snapshot on disk. */
  lastSnapshot(): SnapshotView | null
  environment(): EnvironmentView
  connections(): LazyList<ConnectionView>
  sessionExpiry(): SessionExpiryView
  connectionExpiry(): readonly ExpiryBucket<ExpiringConnection>[]
  /** The number of sessions that own ephemeral nodes. */
  readonly ephemeralOwnerCount: number
  /** The paths of each session's ephemeral nodes. */
  ephemeralsBySession(): LazyList<readonly [bigint, LazyList<string>]>
  /** Counts data, exists and persistent watches, but not child watches. */
  watchTotals(): WatchTotals
  /** The watches that `watchTotals` counts, grouped by session and by path. */
  watchesBySession(): LazyList<readonly [bigint, LazyList<string>]>
  watchesByPath(): LazyList<readonly [string, LazyList<bigint>]>
  /** Digests of the tree that were kept, oldest first. */
  digestHistory(): Iterable<DigestRecord>
  /** `Database` documents this method and `isDigestDifferent`. */
  presentDigests(): readonly DigestRecord[]
  readonly isDigestDifferent: boolean
  outstandingRequests(): Iterable<OutstandingRequestView>
  /** The wall clock, milliseconds since 1970. */
  nowMs(): number
  /** The monotonic clock, on which expiry times are based. */
  monotonicMs(): number
}

/** The ensemble from one member's point of view. */
export interface EnsembleView {
  readonly serverId: number
  readonly isArchive?: boolean
  /** The active configuration. */
  readonly membership: Membership
  /** The leader's id, which may be this server's own; null during an election. */
  readonly leaderId: number | null
  readonly phase: EnsemblePhase
  readonly contact?: SyncedLearners | null
  /** Why this member is not serving yet, with advice for the operator; null when it serves. */
  readonly waitingFor: string | null
  /** 0 if this member has none yet. */
  readonly clusterId?: number
  readonly foreignServers?: readonly ForeignServer[]
  /** The observers connected to this server. */
  observers(): Iterable<ObserverView>
  /** Clears the counters of all connected observers. */
  resetObserverStats(): void
}

/** A server of another ensemble that a member has met on the election port. */
export interface ForeignServer {
  readonly address: string
  readonly clusterId: number
  /** True if it answered at the address of the member `serverId`. Otherwise it has called, and `serverId` is its own id. */
  readonly isDialled: boolean
  readonly serverId: number
}

export function foreignServerText({ serverId, address, clusterId, isDialled }: ForeignServer): string {
  return isDialled
    ? `Another ensemble (cluster ID ${clusterId}) answers at ${address}, the address of server ${serverId}`
    : `Server ${serverId} of another ensemble (cluster ID ${clusterId}) calls from ${address}`
}

/** The way out if only empty members have the newest member list. Every member names it in its reason, and `doctor` looks for it there. */
export const NEWER_LIST_ADVICE =
  'Do not create the file initialize. Follow "Only empty members have the new member list" in docs/operating/recovery.md'

/** The epoch in which a member serves, and the learners that it has synchronised and is in contact with. */
export interface SyncedLearners {
  readonly epoch: number
  /** The leader or observer master that this member syncs from; null for the leader. */
  readonly masterId: number | null
  readonly learnerIds: readonly number[]
}

/** The phase of the Zab protocol that a member is in. */
export type EnsemblePhase = 'election' | 'discovery' | 'synchronization' | 'broadcast'

/** An observer's connection, as its leader or observer master sees it. */
export interface ObserverView {
  readonly serverId: number
  readonly remoteAddress: string
  readonly remotePort: number
  /** The observer is synchronised and receives every committed transaction. */
  readonly isSynced: boolean
  /** Milliseconds since 1970. */
  readonly establishedAtMs: number
  readonly packetsReceived: number
  /** The received packets that were forwarded client requests. */
  readonly requestCount: number
  readonly packetsSent: number
  /** The sent packets that are still in the output queue. */
  readonly packetsQueued: number
  readonly queuedBytes: number
  /** The zxid of the last sent packet that had one; -1 before the first. */
  readonly lastZxid: number
}

export interface SnapshotView {
  readonly zxid: number
  /** Milliseconds since 1970. */
  readonly writtenAtMs: number
}

/** One client connection. */
export interface ConnectionView {
  readonly remoteAddress: string
  readonly remotePort: number
  readonly isEncrypted: boolean
  /** 1: reading, 4: writing, 5: both; 0 for the connection whose four-letter word is being answered. */
  readonly interestOps: number
  /** Requests received and not yet answered. */
  readonly outstandingCount: number
  readonly packetsReceived: number
  readonly packetsSent: number
  /** Null until the connection has a session. */
  readonly session: ConnectionSessionView | null
}

/** The session of a connection, and its requests. Latencies are milliseconds, 0 when nothing was measured. */
export interface ConnectionSessionView {
  readonly id: bigint
  readonly timeoutMs: number
  /** When the connection was made, milliseconds since 1970. */
  readonly establishedAtMs: number
  /** The opcode of the last successful request; null before the first request and after `crst`. */
  readonly lastOpcode: number | null
  /** The xid of the last request, ignoring special xids such as a ping's; negative if there is none. */
  readonly lastCxid: number
  /** The zxid in the last reply; -1 before the first and after `crst`. */
  readonly lastZxid: number
  /** Monotonic time of the last reply, 0 before the first. */
  readonly lastResponseMs: number
  readonly lastLatencyMs: number
  readonly minLatencyMs: number
  readonly averageLatencyMs: number
  readonly maxLatencyMs: number
}

/** The sessions or connections that expire at one time. Lists of buckets are sorted by time and include empty buckets. */
export interface ExpiryBucket<Member> {
  /** Monotonic time. */
  readonly expiresAtMs: number
  readonly members: readonly Member[]
}

/** A connection that is closed if it stays silent until its bucket expires. `sessionId` is 0 without a session. */
export interface ExpiringConnection {
  readonly remoteAddress: string
  readonly remotePort: number
  readonly sessionId: bigint
}

/**
 * The expiry times of sessions. A leader or a standalone server tracks all global sessions, while a learner knows only their
 * timeouts. Each server tracks its own local sessions.
 */
export type SessionExpiryView =
  | {
      readonly kind: 'tracker'
      readonly global: readonly ExpiryBucket<bigint>[]
      readonly local: readonly ExpiryBucket<bigint>[] | null
    }
  | {
      readonly kind: 'learner'
      readonly global: readonly GlobalSession[]
      readonly local: readonly ExpiryBucket<bigint>[] | null
    }

/** A global session as a learner knows it. */
export interface GlobalSession {
  readonly id: bigint
  readonly timeoutMs: number
}

export interface WatchTotals {
  /** The number of connections with at least one watch. */
  readonly connectionCount: number
  /** The number of watched paths. */
  readonly pathCount: number
  /** The number of pairs of connection and path. */
  readonly watchCount: number
}

/** The digest of the tree after the transaction `zxid`, as a signed 64-bit number. */
export interface DigestRecord {
  readonly zxid: number
  readonly digest: bigint
}

/** A request that was admitted and is not yet answered. */
export interface OutstandingRequestView {
  readonly sessionId: bigint
  readonly opcode: number
  readonly cxid: number
  /** 0 until the request has been assigned a zxid. */
  readonly zxid: number
  /** Null if the request names no single path. */
  readonly path: string | null
  /** The time since the request arrived. */
  readonly ageMs: number
}
