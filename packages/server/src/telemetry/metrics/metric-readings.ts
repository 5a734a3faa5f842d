// Metrics that are not counted but read on demand from the server's state, such as table sizes and uptime.

import type { SequenceCounter } from '@tskeeper/core'
import type { HistoryGap } from '@tskeeper/history/restorable-range'
import type { MemoryReading } from '../../runtime/process-memory.ts'
import type { FutureZxidRefusal } from '../future-zxid-refusals.ts'
import type { OversizedChildList } from '../oversized-child-lists.ts'

/** Values that are read each time the metrics are requested. */
export interface MetricReadings {
  /** The server is serving clients, possibly in read-only mode. */
  readonly isServing: boolean
  /** Open client connections, including those without a session and those of four-letter words. */
  readonly aliveConnectionCount: number
  /** The connections that have a session. This leaves out probes, such as those of the console. */
  readonly sessionConnectionCount: number
  /** Requests that were admitted and are not yet answered. */
  readonly outstandingRequestCount: number
  /** Nodes of the tree, counted as Apache's server does: a fresh tree has 5. */
  readonly znodeCount: number
  /** Watches in the data table and in the child table. */
  readonly watchCount: number
  readonly ephemeralCount: number
  /** Bytes of all paths and all data. */
  readonly approximateDataSizeBytes: number
  /** Global sessions, which learners also know. */
  readonly globalSessionCount: number
  /** Sessions that only this server knows. */
  readonly localSessionCount: number
  /** The time since this server began to serve in its current role. */
  readonly uptimeMs: number
  /** Null if the system does not report it. */
  readonly openFileDescriptorCount: number | null
  readonly maxFileDescriptorCount: number | null
  /** Free disk space: `data` for the snapshot directory, and `log` if the logs have their own directory. */
  freeDiskBytes(): Iterable<readonly [string, number]>
  /** The age of the oldest disk operation in the background; 0 if there is none. */
  readonly diskPendingMs: number
  /** Null where memory has no limit. */
  readonly memory: MemoryReading | null
  /** One entry for each quota in the tree. */
  quotas(): Iterable<NamespaceQuota>
  /** The sequence counters that have used half of their range, the highest first. */
  highSequenceCounters(): readonly SequenceCounter[]
  /** The lists of children that clients have read, and that are too long for Apache's Java client. */
  oversizedLists(): readonly OversizedChildList[]
  /** Null unless clients were recently refused for their zxid. */
  refusedZxid(): FutureZxidRefusal | null
  /** The number of voters; null for a standalone server. */
  readonly quorumSize: number | null
  readonly isArchive?: boolean
  /** The restorable time range of this server if it has `history.retain`, and on a leader those of the archives. */
  readonly histories?: readonly ServerHistory[]
  /** Null unless this server leads. */
  readonly leader: LeaderReadings | null
}

/** The limits (-1 for none) and the usage of a quota. The namespace is the first component of its path. */
export interface NamespaceQuota {
  readonly namespace: string
  readonly countLimit: number
  readonly bytesLimit: number
  readonly countUsage: number
  readonly bytesUsage: number
}

/** The readings of a leader. */
export interface LeaderReadings {
  /** The time since this server became the leader. */
  readonly uptimeMs: number
  /** Connected learners, observers included. */
  readonly learnerCount: number
  /** Connected observers. */
  readonly observerCount: number
  /** Voting followers that are in sync; the leader itself does not count. */
  readonly syncedFollowerCount: number
  readonly syncedNonVotingFollowerCount: number
  readonly syncedObserverCount: number
  /** `sync` requests that wait for commits or for the confirmation of a quorum. */
  readonly pendingSyncCount: number
  /** The low 32 bits of the last proposed zxid. */
  readonly zxidCounter: number
  readonly archives?: readonly ArchiveReadings[]
}

/** The points in time that a server can restore. Times are in milliseconds since 1970. Only archives report losses and gaps. */
export interface RestorableTimeRange {
  /** The oldest restorable time: null if there is only the latest state, and missing if it is unknown. */
  readonly oldestMs?: number | null | undefined
  /** Set if the history from this time up to `oldestMs` is lost, although it is within the retention. */
  readonly lostFromMs?: number | null | undefined
  /** The gaps within the retention. */
  readonly gaps: readonly HistoryGap[]
}

export interface ServerHistory extends RestorableTimeRange {
  /** 0 for a standalone server. */
  readonly id: number
  readonly isArchive: boolean
}

/** An archive in the list of members, as the leader sees it. */
export interface ArchiveReadings extends RestorableTimeRange {
  readonly id: number
  /** How many transactions the archive's disk is behind, going by its last report. Null if it has not reported to this leader. */
  readonly lagCount: number | null
  /** The age of the newest state known to be on the archive's disk. Without a report, the time for which this server has led. */
  readonly lagMs: number
}
