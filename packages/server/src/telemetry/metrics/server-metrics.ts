// All counters of the server, as plain fields that the request path increments directly
// (`metrics.connections.packetsReceived++`). `metric-table.ts` maps them to metric names and descriptions.
//
// The fields are grouped by the part of the server that writes them, and no other part may. Times are in milliseconds, possibly
// fractional, and sizes are in bytes.

import { EventType } from '@tskeeper/protocol/server'
import { SideJobs } from '../../runtime/side-jobs.ts'
import { OversizedLists } from '../oversized-lists.ts'
import type { ObservedRuntime, StateObserver } from '../state-observer.ts'
import type { PathSampler } from '../top/path-sampler.ts'
import type { SlowRequests } from '../tracing/slow-requests.ts'
import { CounterSet, SummarySet } from './keyed-set.ts'
import { NamespaceTraffic } from './namespace-traffic.ts'
import { LatencyRange, SizeRange, Summary } from './summary.ts'
import { WriteFlow } from './write-flow.ts'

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
  /** Frames and four-letter words received; `srst` clears it. */
  packetsReceived: number = 0
  /** Frames sent, notifications included, and answers to four-letter words; `srst` clears it. */
  packetsSent: number = 0
  bytesReceived: number = 0
  /** Connect requests, for new sessions and for resumed ones. */
  connectRequests: number = 0
  /** Connections that ended without a closeSession request. */
  dropped: number = 0
  /** Connections refused because of the per-address or the total connection limit. */
  rejected: number = 0
  /** Connections refused because of the limit on open files; also counted in `rejected`. */
  rejectedForDescriptors: number = 0
  /** The number of client connections that the limit on open files allows. */
  descriptorsMax: number = Number.POSITIVE_INFINITY
  /** Connections closed because no session was established on them in time. */
  sessionlessExpired: number = 0
  /** Connections that were closed because the server was not serving. */
  closedWhileNotServing: number = 0
  /** Connections that have outlived a change of leader. */
  kept: number = 0
  /** Connections that were closed because they could not outlive a change of leader. */
  notKept: number = 0
  /** Probability in [0, 1] with which the connection throttle refuses the next connect request. */
  dropProbability: number = 0
  /** Tokens that were missing from the connection throttle's full bucket, at each connect request. */
  readonly tokenDeficit: Summary = new Summary()
  /** Currently open connections without mutual TLS, from loopback and from other addresses. */
  plainLocalOpen: number = 0
  plainRemoteOpen: number = 0
  /** The time from deciding to close a connection until it is closed, including the flush of its output. */
  readonly socketClosingTimeMs: Summary = new Summary()
}

/** Written by authentication and by TLS. */
export class SecurityMetrics {
  /** Credentials that were refused, of any scheme. */
  authFailures: number = 0
  tlsHandshakesOutstanding: number = 0
  /** TLS handshakes that failed. */
  tlsHandshakesFailed: number = 0
  /** Connections refused because too many TLS handshakes were under way. */
  tlsHandshakesExceeded: number = 0
  /** For each use of a certificate, a function that returns its remaining days. */
  readonly certificateDaysLeft: Map<string, () => number> = new Map()
  /** Requests to the admin server that came without TLS while it also serves TLS. */
  insecureAdminRequests: number = 0
  /** Results of the `ensemble` authentication scheme, in which a client names the ensemble that it expects. */
  ensembleAuthSuccess: number = 0
  ensembleAuthFailures: number = 0
  ensembleAuthSkipped: number = 0
}

/** Written when a request arrives and when it is answered. */
export class RequestMetrics {
  /** Client requests by opcode, including failed ones. */
  readonly operations: OperationCounts = new OperationCounts()
  /** TTL nodes created and deleted by transactions. */
  ttlNodesCreated: number = 0
  ttlNodesDeleted: number = 0
  /** From the arrival of a request to its reply, all requests together; `srst` clears it. */
  readonly latency: LatencyRange = new LatencyRange()
  /** From the arrival of a read to its reply. */
  readonly readLatencyMs: Summary = new Summary()
  /** The time that a read waited for earlier writes of its connection. */
  readonly readWaitMs: Summary = new Summary()
  /** From the arrival of a write to its reply. */
  readonly updateLatencyMs: Summary = new Summary()
  /** From the arrival of a write to the moment when its transaction is applied here. */
  readonly propagationLatencyMs: Summary = new Summary()
  /** The sizes of replies, without the length prefix; `srst` clears it. */
  readonly responseSizes: SizeRange = new SizeRange()
  /** Bytes of all replies. */
  responseBytes: number = 0
  /** Final stage of a write: from the moment when it is durable to the last reply of its batch. */
  readonly writeFinalStageMs: Summary = new Summary()
  readonly readTraffic: NamespaceTraffic = new NamespaceTraffic()
  readonly writeTraffic: NamespaceTraffic = new NamespaceTraffic()
  /** Writes that exceeded a soft or hard quota, by namespace. */
  readonly quotaExceeded: CounterSet = new CounterSet()
  readonly oversizedLists: OversizedLists = new OversizedLists()
}

/** Written by the request throttle. */
export class ThrottleMetrics {
  /** Requests refused with the error for throttled operations. */
  throttledOps: number = 0
  /** How often a connection was paused because too many requests were in progress. */
  waits: number = 0
  /** How often a write had to wait for its turn, because the `WriteBudget` was used up. */
  writesHeld: number = 0
  /** Waiting requests whose connection was closed or whose session timeout had passed. */
  staleRequests: number = 0
  staleRequestsDropped: number = 0
  /** Replies made for a connection that was closed. */
  staleReplies: number = 0
  /** Connections closed because large requests took more memory than the limit. */
  largeRequestsRejected: number = 0
  /** From the arrival of a request until processing starts; 0 unless its connection was paused. */
  readonly queueTimeMs: Summary = new Summary()
}

/** Written by the prepare stage, which validates writes and turns them into transactions. */
export class PrepMetrics {
  /** Writes handed to this stage. */
  requestsQueued: number = 0
  /** The time to prepare the first write of each batch. Timing every write would cost more than preparing it. */
  readonly processTimeMs: Summary = new Summary()
  /** The time to prepare the end of a session, including its ephemeral nodes. */
  readonly closeSessionTimeMs: Summary = new Summary()
  /** Requests refused because their transactions would have been too long. */
  tooLong: number = 0
  /** Requests refused because the memory was nearly used up. */
  outOfMemory: number = 0
  /** Node changes added to and removed from the pending view (prepared but not yet applied). */
  pendingChangesAdded: number = 0
  pendingChangesRemoved: number = 0
}

/** Written by the stage that appends to the transaction log and syncs it. */
export class LogMetrics {
  /** Writes handed to this stage. */
  requestsQueued: number = 0
  /** The number of waiting writes when this stage takes a batch. */
  readonly queueSize: Summary = new Summary()
  /** Transactions that one sync made durable together. */
  readonly batchSize: Summary = new Summary()
  /** From the arrival of a write to the start of its batch. */
  readonly queueTimeMs: Summary = new Summary()
  /** From the start of the write of a batch to the end of its sync. */
  readonly flushTimeMs: Summary = new Summary()
  /** The sum of the queue time and the flush time. */
  readonly queueAndFlushTimeMs: Summary = new Summary()
  /** The time to write a batch, without its sync. */
  readonly processTimeMs: Summary = new Summary()
  /** The duration of each log sync. */
  readonly syncTimeMs: Summary = new Summary()
  /** Syncs that took longer than the warning threshold. */
  slowSyncs: number = 0
  /** The last few syncs. A disk that turns slow completes so few that the percentiles of ten minutes hardly change. */
  readonly lastSyncsMs: Summary = new Summary()

  recordSync(durationMs: number): void {
    this.syncTimeMs.record(durationMs)
    this.lastSyncsMs.record(durationMs)
    if (this.lastSyncsMs.count % SYNCS_PER_ROTATION === 0) this.lastSyncsMs.rotate()
  }
}

/** Written while taking snapshots and at startup. */
export class SnapshotMetrics {
  /** Time from the beginning of a snapshot to its end; requests are served in between. */
  readonly writeTimeMs: Summary = new Summary()
  /**
   * At startup: the time to load the snapshot, the time to replay the log, the number of replayed transactions, and the total
   * time.
   */
  readonly startupSnapshotLoadTimeMs: Summary = new Summary()
  readonly startupTxnsLoadTimeMs: Summary = new Summary()
  readonly startupTxnsLoaded: Summary = new Summary()
  readonly databaseInitTimeMs: Summary = new Summary()
  /** The admin commands `snapshot` and `restore`. */
  readonly restoreTimeMs: Summary = new Summary()
  adminSnapshotErrors: number = 0
  adminSnapshotsRateLimited: number = 0
  adminRestoreErrors: number = 0
  adminRestoresRateLimited: number = 0
}

/** Written by the tracker of sessions. */
export class SessionMetrics {
  /** Sessions that expired because their client was silent. */
  expired: number = 0
  /** Connect requests that resume an existing session. */
  revalidated: number = 0
}

/** Written when a watch event fires. Each summary records the number of notified watchers. */
export class WatchMetrics {
  readonly nodeCreated: Summary = new Summary()
  readonly nodeDeleted: Summary = new Summary()
  readonly nodeChanged: Summary = new Summary()
  readonly nodeChildren: Summary = new Summary()
  /** Bytes of the notifications sent. */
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
  /** Errors after which the server stops. */
  unrecoverable: number = 0
  /** Transactions whose digest differed from that of the tree after applying them. */
  digestMismatches: number = 0
  /** Event loop stalls that reached the pause detector's threshold. */
  readonly pauseTimeMs: Summary = new Summary()
  /** Damaged or missing files that the server has found since its start. */
  diskRepairs: number = 0
  /** The last of them. */
  private readonly recentDiskRepairs: { readonly text: string; readonly timeMs: number }[] = []

  noteDiskRepair(text: string, timeMs: number): void {
    this.diskRepairs++
    if (this.recentDiskRepairs.push({ text, timeMs }) > RECENT_REPAIRS_MAX) this.recentDiskRepairs.shift()
  }

  diskRepairsOfDay(nowMs: number): string[] {
    return this.recentDiskRepairs.filter(({ timeMs }) => nowMs - timeMs < DAY_MS).map(({ text }) => text)
  }
}

/** Written by election and broadcast. All fields stay zero on a standalone server. */
export class QuorumMetrics {
  /** The sizes of the leader's proposals; `srst` clears it. */
  readonly proposalSizes: SizeRange = new SizeRange()
  proposals: number = 0
  commits: number = 0
  learnerProposalsReceived: number = 0
  learnerCommitsReceived: number = 0
  /** How often this server began to look for a leader. */
  lookings: number = 0
  /** Learners synchronised with transactions (DIFF) and with a snapshot (SNAP). */
  diffSyncs: number = 0
  snapshotSyncs: number = 0
  /**
   * How often this server, as the elected leader, stopped waiting for a quorum because a server that had voted for it began
   * another election.
   */
  leadingQuitForDisloyalVoter: number = 0
  /** Requests from learners to revalidate the session of a reconnecting client. */
  revalidationsForLearners: number = 0
  /** Learner: from a transaction's timestamp (leader's clock) to the arrival of its proposal, and of its commit. */
  readonly proposalLatencyMs: Summary = new Summary()
  readonly commitPropagationLatencyMs: Summary = new Summary()
  /** From a proposal to the moment when this server has it on its disk, and acknowledges it. */
  readonly proposalAckCreationLatencyMs: Summary = new Summary()
  readonly quorumAckLatencyMs: Summary = new Summary()
  /** From a proposal to its acknowledgement by a learner, by the learner's server id. */
  readonly ackLatencyMs: SummarySet = new SummarySet()
  readonly electionTimeMs: Summary = new Summary()
  readonly followerSyncTimeMs: Summary = new Summary()
  readonly observerSyncTimeMs: Summary = new Summary()
  readonly unavailableTimeMs: Summary = new Summary()
  readonly leaderUnavailableTimeMs: Summary = new Summary()
  /** The time to apply a batch of commits. */
  readonly commitProcessTimeMs: Summary = new Summary()
  /** Writes of this server's clients: from their proposal, or their arrival in a learner, to their commit. */
  readonly writeCommitStageTimeMs: Summary = new Summary()
  /** From a commit to the end of its batch, for writes of this server's clients and for all other writes. */
  readonly localWriteCommittedTimeMs: Summary = new Summary()
  readonly serverWriteCommittedTimeMs: Summary = new Summary()
  /** The time that an observer master takes to send a commit to its observers. */
  readonly observerMasterCommitTimeMs: Summary = new Summary()
  /** Learner: the number of requests sent to the leader in one batch. */
  readonly learnerRequestQueueSize: Summary = new Summary()
  /** The number of concurrent learner synchronisations, sampled when one starts or ends. */
  readonly snapshotSyncsInFlight: Summary = new Summary()
  readonly diffSyncsInFlight: Summary = new Summary()
  /** By learner id: the number of proposals and commits sent in one batch, and the time that they waited for the connection. */
  readonly learnerQueueSize: SummarySet = new SummarySet()
  readonly learnerQueueTimeMs: SummarySet = new SummarySet()
}

/** Each server creates one instance at startup and passes it to all its parts. */
export class ServerMetrics {
  readonly connections: ConnectionMetrics = new ConnectionMetrics()
  readonly security: SecurityMetrics = new SecurityMetrics()
  readonly requests: RequestMetrics = new RequestMetrics()
  readonly throttle: ThrottleMetrics = new ThrottleMetrics()
  readonly flow: WriteFlow = new WriteFlow()
  readonly prep: PrepMetrics = new PrepMetrics()
  readonly log: LogMetrics = new LogMetrics()
  readonly snapshots: SnapshotMetrics = new SnapshotMetrics()
  readonly sessions: SessionMetrics = new SessionMetrics()
  readonly watches: WatchMetrics = new WatchMetrics()
  readonly failures: FailureMetrics = new FailureMetrics()
  readonly quorum: QuorumMetrics = new QuorumMetrics()
  readonly sideJobs: SideJobs = new SideJobs()
  /** Null unless the server traces requests. */
  readonly slowRequests: SlowRequests | null
  /** Null except in the simulator. */
  readonly stateObserver: StateObserver | null
  /** Null unless `top` is measuring. */
  pathSampler: PathSampler | null = null
  /** The containers and TTL nodes that were due at the last count, or 0 if their deletion keeps up. */
  containerBacklog = 0

  constructor(slowRequests: SlowRequests | null = null, runtime: ObservedRuntime | null = null) {
    this.slowRequests = slowRequests
    this.sideJobs.watch('tracing', slowRequests)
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
