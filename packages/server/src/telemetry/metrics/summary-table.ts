// Summaries: count, sum, average, extremes, and percentiles for the advanced ones. The order is the order in `mntr`.

import type { MetricScope, SummaryDefinition, SummaryLevel, SummarySetDefinition } from './metric-definition.ts'
import type { ServerMetrics } from './server-metrics.ts'
import { Summary } from './summary.ts'

type ReadSummary = (metrics: ServerMetrics) => Summary

function basic(name: string, scope: MetricScope, meaning: string, read: ReadSummary): SummaryDefinition {
  return { kind: 'summary', level: 'basic', name, scope, meaning, read }
}

function advanced(name: string, scope: MetricScope, meaning: string, read: ReadSummary): SummaryDefinition {
  return { kind: 'summary', level: 'advanced', name, scope, meaning, read }
}

const NO_SESSION_QUEUES = 'one thread serves all sessions in order, without a queue for each'
const NO_READ_STAGES = 'the server answers reads at once; see `readlatency`'
const NO_PREP_QUEUE = 'the server prepares writes at once, without a queue'
const NO_COMMIT_THREADS = 'the server answers reads at once and has no commit threads'

/** Always empty. Used for metrics of parts that this server does not have. */
const emptySummary = new Summary()

function never(level: SummaryLevel, name: string, reason: string): SummaryDefinition {
  return { kind: 'summary', level, name, scope: 'never', meaning: reason, read: () => emptySummary }
}

/** Summaries without percentiles. */
export const BASIC_SUMMARIES: readonly SummaryDefinition[] = [
  basic('fsynctime', 'every server', 'transaction log fsync time, ms', (m) => m.log.syncTimeMs),
  basic(
    'snapshottime',
    'every server',
    'duration of writing a snapshot while the server serves requests, ms',
    (m) => m.snapshots.writeTimeMs,
  ),
  basic('restore_time', 'admin server', 'duration of a restore command, ms', (m) => m.snapshots.restoreTimeMs),
  basic(
    'dbinittime',
    'every server',
    'duration of loading snapshot and log at startup, ms',
    (m) => m.snapshots.databaseInitTimeMs,
  ),
  basic(
    'startup_snap_load_time',
    'every server',
    'duration of loading the snapshot at startup, ms',
    (m) => m.snapshots.startupSnapshotLoadTimeMs,
  ),
  basic(
    'startup_txns_load_time',
    'every server',
    'duration of replaying the log at startup, ms',
    (m) => m.snapshots.startupTxnsLoadTimeMs,
  ),
  basic('startup_txns_loaded', 'every server', 'transactions replayed at startup', (m) => m.snapshots.startupTxnsLoaded),
  basic(
    'prep_process_time',
    'every server',
    'duration of preparing a write, measured for the first one of each batch, ms',
    (m) => m.prep.processTimeMs,
  ),
  never('basic', 'prep_processor_queue_size', NO_PREP_QUEUE),
  never('basic', 'proposal_process_time', NO_PREP_QUEUE),
  basic(
    'sync_process_time',
    'every server',
    'duration of writing a batch to the log, without the sync, ms',
    (m) => m.log.processTimeMs,
  ),
  basic(
    'sync_processor_queue_size',
    'every server',
    'writes that wait when the log stage takes the next batch',
    (m) => m.log.queueSize,
  ),
  basic('sync_processor_batch_size', 'every server', 'transactions in one sync of the log', (m) => m.log.batchSize),
  basic(
    'socket_closing_time',
    'every server',
    'time from the decision to close a connection to its end, ms',
    (m) => m.connections.socketClosingTimeMs,
  ),
  basic(
    'connection_token_deficit',
    'every server',
    'used tokens of the connection throttle at each connect request',
    (m) => m.connections.tokenDeficit,
  ),
  basic('node_created_watch_count', 'every server', 'watchers notified of one node creation', (m) => m.watches.nodeCreated),
  basic('node_deleted_watch_count', 'every server', 'watchers notified of one node deletion', (m) => m.watches.nodeDeleted),
  basic('node_changed_watch_count', 'every server', 'watchers notified of one data change', (m) => m.watches.nodeChanged),
  basic(
    'node_children_watch_count',
    'every server',
    'watchers notified of one change of children',
    (m) => m.watches.nodeChildren,
  ),
  basic('election_time', 'ensemble', 'duration of an election, ms', (m) => m.quorum.electionTimeMs),
  basic(
    'unavailable_time',
    'ensemble',
    'time from the start of an election until this server serves clients, ms',
    (m) => m.quorum.unavailableTimeMs,
  ),
  basic(
    'leader_unavailable_time',
    'leader',
    'time from the start of an election until this server leads, ms',
    (m) => m.quorum.leaderUnavailableTimeMs,
  ),
  basic(
    'follower_sync_time',
    'learner',
    "duration of this follower's synchronisation with its leader, ms",
    (m) => m.quorum.followerSyncTimeMs,
  ),
  basic(
    'observer_sync_time',
    'learner',
    "duration of this observer's synchronisation with its leader, ms",
    (m) => m.quorum.observerSyncTimeMs,
  ),
  basic(
    'inflight_snap_count',
    'ensemble',
    'learners that receive a snapshot at the same time, measured when one starts and when one ends',
    (m) => m.quorum.snapshotSyncsInFlight,
  ),
  basic(
    'inflight_diff_count',
    'ensemble',
    'learners that receive missing transactions at the same time, measured when one starts and when one ends',
    (m) => m.quorum.diffSyncsInFlight,
  ),
  basic('commit_process_time', 'ensemble', 'duration of applying a batch of commits, ms', (m) => m.quorum.commitProcessTimeMs),
  basic(
    'learner_request_processor_queue_size',
    'learner',
    'requests that this learner sends to its leader in one batch',
    (m) => m.quorum.learnerRequestQueueSize,
  ),
  never('basic', 'pending_session_queue_size', NO_SESSION_QUEUES),
  never('basic', 'requests_in_session_queue', NO_SESSION_QUEUES),
  never('basic', 'reads_after_write_in_session_queue', NO_SESSION_QUEUES),
  never('basic', 'reads_issued_from_session_queue', NO_SESSION_QUEUES),
  never('basic', 'session_queues_drained', NO_SESSION_QUEUES),
  never('basic', 'read_commit_proc_req_queued', NO_COMMIT_THREADS),
  never('basic', 'write_commit_proc_req_queued', NO_COMMIT_THREADS),
  never('basic', 'commit_commit_proc_req_queued', NO_COMMIT_THREADS),
  never('basic', 'read_commit_proc_issued', NO_COMMIT_THREADS),
  never('basic', 'write_commit_proc_issued', NO_COMMIT_THREADS),
  never('basic', 'write_batch_time_in_commit_processor', NO_COMMIT_THREADS),
  never('basic', 'time_waiting_empty_pool_in_commit_processor_read_ms', NO_COMMIT_THREADS),
  never('basic', 'concurrent_request_processing_in_commit_processor', NO_COMMIT_THREADS),
  never('basic', 'netty_queued_buffer_capacity', 'the server has no Netty; each connection has a bounded output buffer'),
]

/** Summaries with percentiles. */
export const ADVANCED_SUMMARIES: readonly SummaryDefinition[] = [
  advanced('readlatency', 'every server', 'latency of reads, from arrival to reply, ms', (m) => m.requests.readLatencyMs),
  advanced('updatelatency', 'every server', 'latency of writes, from arrival to reply, ms', (m) => m.requests.updateLatencyMs),
  advanced(
    'propagation_latency',
    'every server',
    'time from the arrival of a write until the server applies it, ms',
    (m) => m.requests.propagationLatencyMs,
  ),
  advanced(
    'request_throttle_queue_time_ms',
    'every server',
    'time that a request waits before the server starts to process it, ms',
    (m) => m.throttle.queueTimeMs,
  ),
  never('advanced', 'prep_processor_queue_time_ms', NO_PREP_QUEUE),
  advanced(
    'close_session_prep_time',
    'every server',
    'duration of preparing the end of a session, ms',
    (m) => m.prep.closeSessionTimeMs,
  ),
  advanced(
    'sync_processor_queue_time_ms',
    'every server',
    'time from the arrival of a write until the server starts to log its batch, ms',
    (m) => m.log.queueTimeMs,
  ),
  advanced(
    'sync_processor_queue_flush_time_ms',
    'every server',
    'duration of writing and syncing a batch, ms',
    (m) => m.log.flushTimeMs,
  ),
  advanced(
    'sync_processor_queue_and_flush_time_ms',
    'every server',
    'sum of `sync_processor_queue_time_ms` and `sync_processor_queue_flush_time_ms`, ms',
    (m) => m.log.queueAndFlushTimeMs,
  ),
  never('advanced', 'read_final_proc_time_ms', NO_READ_STAGES),
  advanced(
    'write_final_proc_time_ms',
    'every server',
    'time from the sync of a write to the last reply of its batch, ms',
    (m) => m.requests.writeFinalStageMs,
  ),
  advanced(
    'jvm_pause_time_ms',
    'every server',
    'pauses of the event loop that exceed the threshold, ms',
    (m) => m.failures.pauseTimeMs,
  ),
  advanced(
    'proposal_latency',
    'learner',
    "time from the creation of a transaction (leader's clock) to the arrival of its proposal at this follower, ms",
    (m) => m.quorum.proposalLatencyMs,
  ),
  advanced(
    'proposal_ack_creation_latency',
    'ensemble',
    "time from a proposal to this server's acknowledgement, ms; a learner counts from the creation of the transaction (leader's clock)",
    (m) => m.quorum.proposalAckCreationLatencyMs,
  ),
  advanced(
    'commit_propagation_latency',
    'learner',
    "time from the creation of a transaction (leader's clock) to the arrival of its commit at this learner, ms",
    (m) => m.quorum.commitPropagationLatencyMs,
  ),
  advanced(
    'quorum_ack_latency',
    'leader',
    'time from a proposal until a quorum has acknowledged it, ms',
    (m) => m.quorum.quorumAckLatencyMs,
  ),
  advanced(
    'read_commitproc_time_ms',
    'every server',
    'time that a read waits for earlier writes of its connection, ms',
    (m) => m.requests.readWaitMs,
  ),
  advanced(
    'write_commitproc_time_ms',
    'ensemble',
    "time from the proposal of a local client's write to its commit, ms; a learner counts from the arrival of the write",
    (m) => m.quorum.writeCommitStageTimeMs,
  ),
  advanced(
    'local_write_committed_time_ms',
    'ensemble',
    "time from the commit of a local client's write to the end of its batch, ms",
    (m) => m.quorum.localWriteCommittedTimeMs,
  ),
  advanced(
    'server_write_committed_time_ms',
    'ensemble',
    "time from the commit of another server's write to the end of its batch, ms",
    (m) => m.quorum.serverWriteCommittedTimeMs,
  ),
  never('advanced', 'om_proposal_process_time_ms', 'an observer master sends committed transactions only'),
  advanced(
    'om_commit_process_time_ms',
    'learner',
    'duration of sending a commit to the observers of this follower, measured for the first one of each batch, ms',
    (m) => m.quorum.observerMasterCommitTimeMs,
  ),
  never(
    'advanced',
    'dead_watchers_cleaner_latency',
    'the server removes the watches of a closed connection at once and needs no cleaner',
  ),
]

/** Summaries by key, without percentiles. */
export const BASIC_SUMMARY_SETS: readonly SummarySetDefinition[] = [
  {
    kind: 'summary set',
    level: 'basic',
    name: 'read_per_namespace',
    scope: 'every server',
    meaning: 'bytes of a read (path, and data or names and Stat in the reply); the key is the first component of the path',
    read: (m) => m.requests.readTraffic.summaries.entries(),
  },
  {
    kind: 'summary set',
    level: 'basic',
    name: 'write_per_namespace',
    scope: 'every server',
    meaning: 'bytes of a write (path and data); the key is the first component of the path',
    read: (m) => m.requests.writeTraffic.summaries.entries(),
  },
  {
    kind: 'summary set',
    level: 'basic',
    name: 'learner_handler_qp_size',
    scope: 'ensemble',
    meaning: "proposals and commits that the server sends to a learner in one batch; the key is the learner's id",
    read: (m) => m.quorum.learnerQueueSize.entries(),
  },
]

/** Summaries by key, with percentiles. */
export const ADVANCED_SUMMARY_SETS: readonly SummarySetDefinition[] = [
  {
    kind: 'summary set',
    level: 'advanced',
    name: 'ack_latency',
    scope: 'leader',
    meaning:
      "time from a proposal to a learner's acknowledgement, measured for one proposal at a time, ms; the key is the learner's id",
    read: (m) => m.quorum.ackLatencyMs.entries(),
  },
  {
    kind: 'summary set',
    level: 'advanced',
    name: 'learner_handler_qp_time_ms',
    scope: 'ensemble',
    meaning: "time that proposals and commits wait for a learner to read, ms; the key is the learner's id",
    read: (m) => m.quorum.learnerQueueTimeMs.entries(),
  },
]
