// The counters, in the order in which `mntr` prints them.

import { OP_INFO } from '@tskeeper/protocol/opcode-table'
import { opName } from '@tskeeper/protocol/server'
import type { CounterDefinition, CounterSetDefinition, MetricScope } from './metric-definition.ts'
import type { ServerMetrics } from './server-metrics.ts'

const NO_REPLY_CACHE = 'the server writes replies straight from the tree and has no reply cache'
const NO_SECOND_QUEUE = 'the server queues a forwarded request only once'
const NO_WATCH_CLEANER = 'the server removes the watches of a closed connection at once and needs no cleaner'

function counter(name: string, scope: MetricScope, meaning: string, read: (metrics: ServerMetrics) => number): CounterDefinition {
  return { kind: 'counter', name, scope, meaning, read }
}

/** A counter that is always 0, because its event cannot occur in this server. `reason` explains why. */
function neverCounted(name: string, reason: string): CounterDefinition {
  return { kind: 'counter', name, scope: 'never', meaning: reason, read: () => 0 }
}

/** The opcodes counted by each `op_count_*` metric, in alphabetical order of the metrics. */
function opcodesByMetric(): [name: string, ops: number[]][] {
  const groups = new Map<string, number[]>()
  for (const [op, { metric }] of OP_INFO) if (metric !== null) groups.set(metric, [...(groups.get(metric) ?? []), op])
  return [...groups].sort(([left], [right]) => (left < right ? -1 : 1))
}

function newSessions({ connections, sessions }: ServerMetrics): number {
  return connections.connectRequests - sessions.revalidated
}

function operationCounters(): CounterDefinition[] {
  const groups = opcodesByMetric()
  const allOps = groups.flatMap(([, ops]) => ops)
  return [
    counter(
      'op_count_total',
      'every server',
      'client requests, including failed ones: the sum of the following counters',
      (m) => m.requests.operations.sum(allOps) + newSessions(m),
    ),
    counter('op_count_create_session', 'every server', 'connect requests for new sessions', newSessions),
    ...groups.map(([name, ops]) =>
      counter(`op_count_${name}`, 'every server', `requests \`${ops.map(opName).join('`, `')}\``, (m) =>
        m.requests.operations.sum(ops),
      ),
    ),
  ]
}

export const COUNTERS: readonly CounterDefinition[] = [
  counter('connection_request_count', 'every server', 'connect requests of clients', (m) => m.connections.connectRequests),
  counter(
    'connection_drop_count',
    'every server',
    'client connections that ended without a closeSession request',
    (m) => m.connections.dropped,
  ),
  counter(
    'connection_rejected',
    'every server',
    'client connections refused by a connection limit or the connection throttle',
    (m) => m.connections.rejected,
  ),
  counter(
    'connection_rejected_open_files',
    'every server',
    'client connections refused because the remaining file descriptors are reserved',
    (m) => m.connections.rejectedForDescriptors,
  ),
  counter(
    'connection_revalidate_count',
    'every server',
    'connect requests that resume an existing session',
    (m) => m.sessions.revalidated,
  ),
  counter(
    'revalidate_count',
    'ensemble',
    'requests of learners to validate a session that has moved to them',
    (m) => m.quorum.revalidationsForLearners,
  ),
  counter(
    'sessionless_connections_expired',
    'every server',
    'connections closed because the client did not create a session in time',
    (m) => m.connections.sessionlessExpired,
  ),
  counter(
    'stale_sessions_expired',
    'every server',
    'sessions that expired because their client sent nothing',
    (m) => m.sessions.expired,
  ),
  counter(
    'cnxn_closed_without_zk_server_running',
    'ensemble',
    'client connections closed because the server had no leader',
    (m) => m.connections.closedWhileNotServing,
  ),
  counter('connections_kept', 'ensemble', 'client connections that survived a failover', (m) => m.connections.kept),
  counter(
    'connections_not_kept',
    'ensemble',
    'client connections closed during a failover; the log has the reasons',
    (m) => m.connections.notKept,
  ),
  counter('bytes_received_count', 'every server', 'bytes received from clients', (m) => m.connections.bytesReceived),
  counter('response_bytes', 'every server', 'bytes of replies sent to clients', (m) => m.requests.responseBytes),
  counter('watch_bytes', 'every server', 'bytes of watch events sent to clients', (m) => m.watches.notificationBytes),
  counter(
    'unrecoverable_error_count',
    'every server',
    'fatal errors; the server stops after one',
    (m) => m.failures.unrecoverable,
  ),
  counter(
    'digest_mismatches_count',
    'every server',
    'transactions after which the digest of the tree differed from the expected one',
    (m) => m.failures.digestMismatches,
  ),
  counter(
    'disk_repairs_count',
    'every server',
    'corrupt or missing files detected, which the server repairs from memory or its leader',
    (m) => m.failures.diskRepairs,
  ),
  counter(
    'fsync_threshold_exceed_count',
    'every server',
    'syncs of the transaction log that took longer than `fsync.warningthresholdms`',
    (m) => m.log.slowSyncs,
  ),
  counter(
    'throttled_ops',
    'every server',
    'requests refused because they had waited longer than `throttledOpWaitTime`',
    (m) => m.throttle.throttledOps,
  ),
  counter(
    'request_throttle_wait_count',
    'every server',
    'times that the request throttle paused a connection because too many requests were in progress',
    (m) => m.throttle.waits,
  ),
  counter(
    'writes_held_back',
    'every server',
    'times that a busy connection had to wait for its turn to write; `tskeeper top` names the clients',
    (m) => m.throttle.writesHeld,
  ),
  counter(
    'stale_requests',
    'every server',
    'throttled requests that became stale: their connection closed, or they waited longer than the session timeout',
    (m) => m.throttle.staleRequests,
  ),
  counter(
    'stale_requests_dropped',
    'every server',
    'stale requests that the server dropped',
    (m) => m.throttle.staleRequestsDropped,
  ),
  counter(
    'stale_replies',
    'every server',
    'completed writes whose client had disconnected before the reply',
    (m) => m.throttle.staleReplies,
  ),
  counter(
    'large_requests_rejected',
    'every server',
    'connections closed because large requests used too much memory',
    (m) => m.throttle.largeRequestsRejected,
  ),
  counter(
    'too_long_transactions_rejected',
    'every server',
    'writes refused because some member could not read a transaction of that length',
    (m) => m.prep.tooLong,
  ),
  counter(
    'memory_refused_writes',
    'every server',
    'writes refused because `memory_used` was too near to `memory_limit`',
    (m) => m.prep.outOfMemory,
  ),
  counter(
    'queue_indexes_refused',
    'every server',
    "requests and growing queues that got no index, usually for lack of memory; the queue's clients then list it, which is slower",
    (m) => m.requests.queueIndexesRefused,
  ),
  counter('prep_processor_request_queued', 'every server', 'writes that entered the prepare stage', (m) => m.prep.requestsQueued),
  counter('sync_processor_request_queued', 'every server', 'writes that entered the log stage', (m) => m.log.requestsQueued),
  counter(
    'request_commit_queued',
    'ensemble',
    'commits that this server applied, as leader or learner',
    (m) => m.quorum.commits + m.quorum.learnerCommitsReceived,
  ),
  counter(
    'outstanding_changes_queued',
    'every server',
    'node changes that the server prepared',
    (m) => m.prep.pendingChangesAdded,
  ),
  counter(
    'outstanding_changes_removed',
    'every server',
    'prepared node changes that the server applied or discarded',
    (m) => m.prep.pendingChangesRemoved,
  ),
  counter('proposal_count', 'leader', 'proposals that this server made as leader', (m) => m.quorum.proposals),
  counter('commit_count', 'leader', 'commits that this server made as leader', (m) => m.quorum.commits),
  counter(
    'learner_proposal_received_count',
    'learner',
    'proposals that this server received from its leader',
    (m) => m.quorum.learnerProposalsReceived,
  ),
  counter(
    'learner_commit_received_count',
    'learner',
    'commits that this server received from its leader',
    (m) => m.quorum.learnerCommitsReceived,
  ),
  counter('looking_count', 'ensemble', 'times that this server started to look for a leader', (m) => m.quorum.lookings),
  counter(
    'diff_count',
    'leader',
    'learners that this leader synchronised with missing transactions (DIFF)',
    (m) => m.quorum.diffSyncs,
  ),
  counter('snap_count', 'leader', 'learners that this leader synchronised with a snapshot (SNAP)', (m) => m.quorum.snapshotSyncs),
  counter(
    'quit_leading_due_to_disloyal_voter',
    'leader',
    'times that this server stopped waiting for a quorum because a voter had left it',
    (m) => m.quorum.leadingQuitForDisloyalVoter,
  ),
  neverCounted('requests_not_forwarded_to_commit_processor', NO_SECOND_QUEUE),
  neverCounted('skip_learner_request_to_next_processor_count', NO_SECOND_QUEUE),
  counter(
    'ensemble_auth_success',
    'every server',
    'clients that sent the name of this ensemble (scheme `ensemble`)',
    (m) => m.security.ensembleAuthSuccess,
  ),
  counter(
    'ensemble_auth_fail',
    'every server',
    'clients that sent the name of another ensemble',
    (m) => m.security.ensembleAuthFailures,
  ),
  counter(
    'ensemble_auth_skip',
    'every server',
    'clients whose ensemble name the server did not check: it was empty, or `ensembleAuthName` is not set',
    (m) => m.security.ensembleAuthSkipped,
  ),
  counter('unsuccessful_handshake', 'TLS', 'TLS handshakes that failed', (m) => m.security.tlsHandshakesFailed),
  counter(
    'tls_handshake_exceeded',
    'TLS',
    'connections refused because too many TLS handshakes were in progress',
    (m) => m.security.tlsHandshakesExceeded,
  ),
  counter(
    'insecure_admin_count',
    'admin server',
    'unencrypted admin requests on a port that also accepts TLS',
    (m) => m.security.insecureAdminRequests,
  ),
  counter('snapshot_error_count', 'admin server', 'snapshot commands that failed', (m) => m.snapshots.adminSnapshotErrors),
  counter(
    'snapshot_rate_limited_count',
    'admin server',
    'snapshot commands refused by the rate limit',
    (m) => m.snapshots.adminSnapshotsRateLimited,
  ),
  counter('restore_error_count', 'admin server', 'restore commands that failed', (m) => m.snapshots.adminRestoreErrors),
  counter(
    'restore_rate_limited_count',
    'admin server',
    'restore commands refused by the rate limit',
    (m) => m.snapshots.adminRestoresRateLimited,
  ),
  counter('ttl_node_created_count', 'every server', 'TTL nodes created', (m) => m.requests.ttlNodesCreated),
  counter(
    'ttl_node_deleted_count',
    'every server',
    'TTL nodes deleted, by clients or because they expired',
    (m) => m.requests.ttlNodesDeleted,
  ),
  ...operationCounters(),
  neverCounted('response_packet_cache_hits', NO_REPLY_CACHE),
  neverCounted('response_packet_cache_misses', NO_REPLY_CACHE),
  neverCounted('response_packet_get_children_cache_hits', NO_REPLY_CACHE),
  neverCounted('response_packet_get_children_cache_misses', NO_REPLY_CACHE),
  neverCounted('add_dead_watcher_stall_time', NO_WATCH_CLEANER),
  neverCounted('dead_watchers_queued', NO_WATCH_CLEANER),
  neverCounted('dead_watchers_cleared', NO_WATCH_CLEANER),
]

/** Counters with one value per key. */
export const COUNTER_SETS: readonly CounterSetDefinition[] = [
  {
    kind: 'counter set',
    name: 'quota_exceeded_error_per_namespace',
    scope: 'every server',
    meaning: 'writes that exceeded the quota of their namespace',
    read: (m) => m.requests.quotaExceeded.entries(),
  },
]
