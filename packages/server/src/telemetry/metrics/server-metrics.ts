// All counters of the server, as plain fields that the request path increments directly
// (`metrics.connections.packetsReceived++`). A field's name in `mntr` and its description are in the row of
// `counter-table.ts`, `gauge-table.ts` or `summary-table.ts` that reads it. Comments here add only what the row lacks.
//
// The fields are grouped by the part of the server that writes them, and no other part may. Times are in milliseconds, possibly
// fractional, and sizes are in bytes.

import { EventType } from '@tskeeper/protocol/server'
import { BackgroundTaskMonitor } from '../../runtime/background-task-monitor.ts'
import { OversizedChildListTracker } from '../oversized-child-lists.ts'
import type { ObservedRuntime, StateObserver } from '../state-observer.ts'
import type { PathSampler } from '../top/path-sampler.ts'
import type { SlowRequestCollector } from '../tracing/slow-requests.ts'
import { CounterSet, SummarySet } from './keyed-metrics.ts'
import { NamespaceTraffic } from './namespace-traffic.ts'
import { LatencyRange, SizeRange, Summary } from './summary.ts'
import { WritePipelineStats } from './write-pipeline-stats.ts'

/** Opcodes range from -11 to 107. */
const LOWEST = -16
const COUNT = 128

const SYNCS_PER_ROTATION = 10

/** The number of requests for each opcode. */
class OperationCounts {
  private readonly counts = new Float64Array(COUNT)

  /** Opcodes outside the range are ignored. */
  count(op: number): void {
    this.countMany(op, 1)
  }

  countMany(op: number, times: number): void {
    this.counts[op - LOWEST] = (this.counts[op - LOWEST] ?? 0) + times
  }

  /** The total count of these opcodes. */
  sum(ops: readonly number[]): number {
    return ops.reduce((sum, op) => sum + (this.counts[op - LOWEST] ?? 0), 0)
  }
}

/** Written by the listener of client connections. */
export class ConnectionMetrics {
  /** Packets received from clients, including four-letter words. */
  packetsReceived: number = 0
  /** Packets sent to clients, including watch notifications and replies to four-letter words. */
  packetsSent: number = 0
  bytesReceived: number = 0
  /** The number of connect requests, including those counted in `sessions.revalidated`. */
  connectRequests: number = 0
  dropped: number = 0
  rejected: number = 0
  /** Connections rejected for lack of file descriptors. Also counted in `rejected`. */
  rejectedForDescriptors: number = 0
  /** The number of client connections that the limit on open files allows. */
  descriptorsMax: number = Number.POSITIVE_INFINITY
  sessionlessExpired: number = 0
  closedWhileNotServing: number = 0
  kept: number = 0
  notKept: number = 0
  dropProbability: number = 0
  readonly tokenDeficit: Summary = new Summary()
  plainLocalOpen: number = 0
  plainRemoteOpen: number = 0
  readonly socketClosingTimeMs: Summary = new Summary()
}

/** Written by authentication and by TLS. */
export class SecurityMetrics {
  authFailures: number = 0
  tlsHandshakesOutstanding: number = 0
  tlsHandshakesFailed: number = 0
  tlsHandshakesExceeded: number = 0
  readonly certificateDaysLeft: Map<string, () => number> = new Map()
  insecureAdminRequests: number = 0
  ensembleAuthSuccess: number = 0
  ensembleAuthFailures: number = 0
  ensembleAuthSkipped: number = 0
}

/** Written when a request arrives and when it is answered. */
export class RequestMetrics {
  readonly operations: OperationCounts = new OperationCounts()
  ttlNodesCreated: number = 0
  ttlNodesDeleted: number = 0
  readonly latency: LatencyRange = new LatencyRange()
  readonly readLatencyMs: Summary = new Summary()
  readonly readWaitMs: Summary = new Summary()
  readonly updateLatencyMs: Summary = new Summary()
  readonly propagationLatencyMs: Summary = new Summary()
  /** Reply sizes, excluding the length prefix. */
  readonly responseSizes: SizeRange = new SizeRange()
  responseBytes: number = 0
  readonly writeFinalStageMs: Summary = new Summary()
  readonly readTraffic: NamespaceTraffic = new NamespaceTraffic()
  readonly writeTraffic: NamespaceTraffic = new NamespaceTraffic()
  readonly quotaExceeded: CounterSet = new CounterSet()
  queueIndexesRefused: number = 0
  readonly oversizedLists: OversizedChildListTracker = new OversizedChildListTracker()
}

/** Written by the request throttle. */
export class ThrottleMetrics {
  throttledOps: number = 0
  waits: number = 0
  writesHeld: number = 0
  staleRequests: number = 0
  staleRequestsDropped: number = 0
  staleReplies: number = 0
  largeRequestsRejected: number = 0
  readonly queueTimeMs: Summary = new Summary()
}

/** Written by the prepare stage, which validates writes and turns them into transactions. */
export class PrepMetrics {
  requestsQueued: number = 0
  /** Sampled, because timing every write would cost more than preparing it. */
  readonly processTimeMs: Summary = new Summary()
  readonly closeSessionTimeMs: Summary = new Summary()
  tooLong: number = 0
  outOfMemory: number = 0
  pendingChangesAdded: number = 0
  pendingChangesRemoved: number = 0
}

/** Written by the stage that appends to the transaction log and syncs it. */
export class LogMetrics {
  requestsQueued: number = 0
  readonly queueSize: Summary = new Summary()
  readonly batchSize: Summary = new Summary()
  readonly queueTimeMs: Summary = new Summary()
  readonly flushTimeMs: Summary = new Summary()
  readonly queueAndFlushTimeMs: Summary = new Summary()
  readonly processTimeMs: Summary = new Summary()
  readonly syncTimeMs: Summary = new Summary()
  slowSyncs: number = 0
  /** The durations of the last few syncs. A disk that turns slow completes too few syncs to move the ten-minute percentiles. */
  readonly lastSyncsMs: Summary = new Summary()

  recordSync(durationMs: number): void {
    this.syncTimeMs.record(durationMs)
    this.lastSyncsMs.record(durationMs)
    if (this.lastSyncsMs.count % SYNCS_PER_ROTATION === 0) this.lastSyncsMs.rotate()
  }
}

/** Written while taking snapshots and at startup. */
export class SnapshotMetrics {
  readonly writeTimeMs: Summary = new Summary()
  readonly startupSnapshotLoadTimeMs: Summary = new Summary()
  readonly startupTxnsLoadTimeMs: Summary = new Summary()
  readonly startupTxnsLoaded: Summary = new Summary()
  readonly databaseInitTimeMs: Summary = new Summary()
  readonly restoreTimeMs: Summary = new Summary()
  adminSnapshotErrors: number = 0
  adminSnapshotsRateLimited: number = 0
  adminRestoreErrors: number = 0
  adminRestoresRateLimited: number = 0
}

/** Written by the tracker of sessions. */
export class SessionMetrics {
  expired: number = 0
  revalidated: number = 0
}

/** Written when a watch event fires. Each summary records the number of notified watchers. */
export class WatchMetrics {
  readonly nodeCreated: Summary = new Summary()
  readonly nodeDeleted: Summary = new Summary()
  readonly nodeChanged: Summary = new Summary()
  readonly nodeChildren: Summary = new Summary()
  notificationBytes: number = 0

  /** Records that an event of `type` was sent to `watcherCount` watchers. */
  fired(type: number, watcherCount: number): void {
    if (type === EventType.nodeDataChanged) this.nodeChanged.record(watcherCount)
    else if (type === EventType.nodeChildrenChanged) this.nodeChildren.record(watcherCount)
    else if (type === EventType.nodeCreated) this.nodeCreated.record(watcherCount)
    else if (type === EventType.nodeDeleted) this.nodeDeleted.record(watcherCount)
  }
}

const RECENT_REPAIRS_MAX = 10
const DAY_MS = 24 * 60 * 60 * 1000

/** Errors and stalls, written wherever they are detected. */
export class FailureMetrics {
  unrecoverable: number = 0
  digestMismatches: number = 0
  readonly pauseTimeMs: Summary = new Summary()
  diskRepairs: number = 0
  private readonly recentDiskRepairs: { readonly text: string; readonly timeMs: number }[] = []

  recordDiskRepair(text: string, timeMs: number): void {
    this.diskRepairs++
    if (this.recentDiskRepairs.push({ text, timeMs }) > RECENT_REPAIRS_MAX) this.recentDiskRepairs.shift()
  }

  diskRepairsOfDay(nowMs: number): string[] {
    return this.recentDiskRepairs.filter(({ timeMs }) => nowMs - timeMs < DAY_MS).map(({ text }) => text)
  }
}

/** Written by election and broadcast. All fields stay zero on a standalone server. */
export class QuorumMetrics {
  readonly proposalSizes: SizeRange = new SizeRange()
  proposals: number = 0
  commits: number = 0
  learnerProposalsReceived: number = 0
  learnerCommitsReceived: number = 0
  lookings: number = 0
  diffSyncs: number = 0
  snapshotSyncs: number = 0
  leadingQuitForDisloyalVoter: number = 0
  revalidationsForLearners: number = 0
  readonly proposalLatencyMs: Summary = new Summary()
  readonly commitPropagationLatencyMs: Summary = new Summary()
  readonly proposalAckCreationLatencyMs: Summary = new Summary()
  readonly quorumAckLatencyMs: Summary = new Summary()
  readonly ackLatencyMs: SummarySet = new SummarySet()
  readonly electionTimeMs: Summary = new Summary()
  readonly followerSyncTimeMs: Summary = new Summary()
  readonly observerSyncTimeMs: Summary = new Summary()
  readonly unavailableTimeMs: Summary = new Summary()
  readonly leaderUnavailableTimeMs: Summary = new Summary()
  readonly commitProcessTimeMs: Summary = new Summary()
  readonly writeCommitStageTimeMs: Summary = new Summary()
  readonly localWriteCommittedTimeMs: Summary = new Summary()
  readonly serverWriteCommittedTimeMs: Summary = new Summary()
  readonly observerMasterCommitTimeMs: Summary = new Summary()
  readonly learnerRequestQueueSize: Summary = new Summary()
  readonly snapshotSyncsInFlight: Summary = new Summary()
  readonly diffSyncsInFlight: Summary = new Summary()
  readonly learnerQueueSize: SummarySet = new SummarySet()
  readonly learnerQueueTimeMs: SummarySet = new SummarySet()
}

/** Each server creates one instance at startup and passes it to all its parts. */
export class ServerMetrics {
  readonly connections: ConnectionMetrics = new ConnectionMetrics()
  readonly security: SecurityMetrics = new SecurityMetrics()
  readonly requests: RequestMetrics = new RequestMetrics()
  readonly throttle: ThrottleMetrics = new ThrottleMetrics()
  readonly flow: WritePipelineStats = new WritePipelineStats()
  readonly prep: PrepMetrics = new PrepMetrics()
  readonly log: LogMetrics = new LogMetrics()
  readonly snapshots: SnapshotMetrics = new SnapshotMetrics()
  readonly sessions: SessionMetrics = new SessionMetrics()
  readonly watches: WatchMetrics = new WatchMetrics()
  readonly failures: FailureMetrics = new FailureMetrics()
  readonly quorum: QuorumMetrics = new QuorumMetrics()
  readonly backgroundTasks: BackgroundTaskMonitor = new BackgroundTaskMonitor()
  /** Null unless the server traces requests. */
  readonly slowRequests: SlowRequestCollector | null
  /** Null except in the simulator. */
  readonly stateObserver: StateObserver | null
  /** Null unless `top` is measuring. */
  pathSampler: PathSampler | null = null
  /** The containers and TTL nodes that were due at the last count, or 0 if their deletion keeps up. */
  containerBacklog = 0

  constructor(slowRequests: SlowRequestCollector | null = null, runtime: ObservedRuntime | null = null) {
    this.slowRequests = slowRequests
    this.backgroundTasks.monitor('tracing', slowRequests)
    this.stateObserver = runtime?.stateObserver ?? null
  }

  /** Clears the statistics that `srst` resets: request latency, packet counters, and the sizes of replies and proposals. */
  resetServerStats(): void {
    this.requests.latency.reset()
    this.connections.packetsReceived = 0
    this.connections.packetsSent = 0
    this.requests.responseSizes.reset()
    this.quorum.proposalSizes.reset()
  }
}
