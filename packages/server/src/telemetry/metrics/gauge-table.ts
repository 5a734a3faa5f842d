// The gauges, in the order in which `mntr` prints them.

import { metricKeyOrOverflow } from './keyed-metrics.ts'
import type { GaugeDefinition, GaugeSetDefinition, MetricScope } from './metric-definition.ts'
import type { MetricReadings, NamespaceQuota } from './metric-readings.ts'
import type { ServerMetrics } from './server-metrics.ts'

type ReadGauge = (metrics: ServerMetrics, readings: MetricReadings) => number | null

function gauge(name: string, scope: MetricScope, meaning: string, read: ReadGauge): GaugeDefinition {
  return { kind: 'gauge', name, scope, meaning, isDouble: false, read }
}

function doubleGauge(name: string, scope: MetricScope, meaning: string, read: ReadGauge): GaugeDefinition {
  return { kind: 'gauge', name, scope, meaning, isDouble: true, read }
}

/** A gauge with one value per namespace: the sum over all quotas in that namespace. */
function quotaGauge(name: string, meaning: string, read: (quota: NamespaceQuota) => number): GaugeSetDefinition {
  return {
    kind: 'gauge set',
    name,
    scope: 'every server',
    meaning,
    read: (_, readings) => sumByNamespace(readings.quotas(), read),
  }
}

export const GAUGES: readonly GaugeDefinition[] = [
  doubleGauge(
    'avg_latency',
    'every server',
    'average request latency since startup or `srst`, ms',
    (m) => m.requests.latency.averageMs,
  ),
  gauge('min_latency', 'every server', 'smallest request latency since startup or `srst`, ms', (m) =>
    Math.floor(m.requests.latency.minimumMs),
  ),
  gauge('max_latency', 'every server', 'largest request latency since startup or `srst`, ms', (m) =>
    Math.ceil(m.requests.latency.maxMs),
  ),
  gauge('packets_received', 'every server', 'packets received since startup or `srst`', (m) => m.connections.packetsReceived),
  gauge('packets_sent', 'every server', 'packets sent since startup or `srst`', (m) => m.connections.packetsSent),
  gauge('num_alive_connections', 'every server', 'open client connections', (_, r) => r.aliveConnectionCount),
  gauge('outstanding_requests', 'every server', 'requests admitted and not yet answered', (_, r) => r.outstandingRequestCount),
  gauge(
    'znode_count',
    'every server',
    'znodes, including `/`, `/zookeeper`, `/zookeeper/quota`, `/zookeeper/config` and an alias of the root: an empty tree has 5',
    (_, r) => r.znodeCount,
  ),
  gauge('watch_count', 'every server', 'watches on data and on children', (_, r) => r.watchCount),
  gauge('ephemerals_count', 'every server', 'ephemeral znodes', (_, r) => r.ephemeralCount),
  gauge('approximate_data_size', 'every server', 'bytes of all paths and data', (_, r) => r.approximateDataSizeBytes),
  gauge(
    'sequence_counter_max',
    'every server',
    'highest sequence counter of a znode; 0 while all are below half of their range, which ends at 2,147,483,647',
    (_, r) => r.highSequenceCounters()[0]?.counter ?? 0,
  ),
  gauge('global_sessions', 'every server', 'open global sessions', (_, r) => r.globalSessionCount),
  gauge('local_sessions', 'every server', 'open local sessions, which only this server knows', (_, r) => r.localSessionCount),
  gauge(
    'open_file_descriptor_count',
    'every server',
    'open files and sockets, if the system reports them',
    (_, r) => r.openFileDescriptorCount,
  ),
  gauge(
    'max_file_descriptor_count',
    'every server',
    'limit of open files and sockets, if the system reports it',
    (_, r) => r.maxFileDescriptorCount,
  ),
  gauge(
    'disk_pending_time',
    'machine',
    'age of the oldest unfinished sync, write or read, ms; 0 if there is none',
    (_, r) => r.diskPendingMs,
  ),
  gauge(
    'memory_used',
    'every server',
    'memory of the process without file-backed pages, bytes; this is compared with `memory_limit`',
    (_, r) => r.memory?.usedBytes ?? null,
  ),
  gauge(
    'memory_limit',
    'every server',
    'memory limit of the process, bytes; the server refuses new data when only its reserve is left: usually 15 %, at most 1 GiB',
    (_, r) => r.memory?.limitBytes ?? null,
  ),
  gauge('uptime', 'every server', 'time since this server started to serve in its current role, ms', (_, r) => r.uptimeMs),
  doubleGauge(
    'connection_drop_probability',
    'every server',
    'probability that the connection throttle refuses the next connection, 0 to 1',
    (m) => m.connections.dropProbability,
  ),
  gauge('auth_failed_count', 'every server', 'failed authentication attempts', (m) => m.security.authFailures),
  gauge(
    'last_client_response_size',
    'every server',
    'size of the last reply, bytes; -1 before the first',
    (m) => m.requests.responseSizes.lastBytes,
  ),
  gauge(
    'min_client_response_size',
    'every server',
    'size of the smallest reply since startup or `srst`, bytes',
    (m) => m.requests.responseSizes.minBytes,
  ),
  gauge(
    'max_client_response_size',
    'every server',
    'size of the largest reply since startup or `srst`, bytes',
    (m) => m.requests.responseSizes.maxBytes,
  ),
  gauge(
    'non_mtls_local_conn_count',
    'every server',
    'open connections without mutual TLS from this host',
    (m) => m.connections.plainLocalOpen,
  ),
  gauge(
    'non_mtls_remote_conn_count',
    'every server',
    'open connections without mutual TLS from other hosts',
    (m) => m.connections.plainRemoteOpen,
  ),
  gauge(
    'failed_side_jobs',
    'machine',
    'background tasks, such as snapshots, whose last run failed; `tskeeper doctor` names them',
    (m) => m.backgroundTasks.failures.size,
  ),
  gauge('outstanding_tls_handshake', 'TLS', 'TLS handshakes in progress', (m) => m.security.tlsHandshakesOutstanding),
  gauge('quorum_size', 'ensemble', 'number of voters (3 for three servers, not the majority)', (_, r) => r.quorumSize),
  gauge('archive', 'ensemble', '1 on an [archive](archive.md), and absent elsewhere', (_, r) =>
    r.isArchive === true ? 1 : null,
  ),
  gauge('leader_uptime', 'leader', 'time since this server became leader, ms', (_, r) => r.leader?.uptimeMs ?? null),
  gauge('learners', 'leader', 'connected followers and observers', (_, r) => r.leader?.learnerCount ?? null),
  gauge(
    'synced_followers',
    'leader',
    'synchronised followers with a vote, without the leader',
    (_, r) => r.leader?.syncedFollowerCount ?? null,
  ),
  gauge(
    'synced_non_voting_followers',
    'leader',
    'synchronised followers without a vote',
    (_, r) => r.leader?.syncedNonVotingFollowerCount ?? null,
  ),
  gauge('synced_observers', 'leader', 'synchronised observers', (_, r) => r.leader?.syncedObserverCount ?? null),
  gauge(
    'pending_syncs',
    'leader',
    '`sync` requests that wait for a commit or for the confirmation of a quorum',
    (_, r) => r.leader?.pendingSyncCount ?? null,
  ),
  gauge('last_proposal_size', 'leader', 'size of the last proposal, bytes; -1 before the first', (m, r) =>
    r.leader === null ? null : m.quorum.proposalSizes.lastBytes,
  ),
  gauge('min_proposal_size', 'leader', 'size of the smallest proposal since startup or `srst`, bytes', (m, r) =>
    r.leader === null ? null : m.quorum.proposalSizes.minBytes,
  ),
  gauge('max_proposal_size', 'leader', 'size of the largest proposal since startup or `srst`, bytes', (m, r) =>
    r.leader === null ? null : m.quorum.proposalSizes.maxBytes,
  ),
  gauge(
    'zxid_counter',
    'leader',
    'transactions in the current epoch; at 4,294,967,294 the leader finishes its writes, and a new epoch begins',
    (_, r) => r.leader?.zxidCounter ?? null,
  ),
  gauge(
    'followers',
    'leader',
    'connected followers, without observers (the name before 3.6, for old monitoring systems)',
    (_, r) => (r.leader === null ? null : r.leader.learnerCount - r.leader.observerCount),
  ),
]

/** Gauges with one value per key. */
export const GAUGE_SETS: readonly GaugeSetDefinition[] = [
  {
    kind: 'gauge set',
    name: 'disk_free_bytes',
    scope: 'machine',
    meaning: 'free bytes on a disk of this server; the key is `data`, and `log` if `dataLogDir` is another directory',
    read: (_, readings) => readings.freeDiskBytes(),
  },
  {
    kind: 'gauge set',
    name: 'archive_lag_time',
    scope: 'leader',
    meaning: 'age of the newest state that an [archive](archive.md) is known to have on its disk, ms; the key is its id',
    read: (_, { leader }) => (leader?.archives ?? []).map(({ id, lagMs }) => [String(id), lagMs]),
  },
  {
    kind: 'gauge set',
    name: 'archive_gaps',
    scope: 'ensemble',
    meaning: 'periods within its retention that an archive cannot restore, from itself and from the leader; the key is its id',
    read: (_, { histories = [] }) =>
      histories
        .filter(({ isArchive }) => isArchive)
        .map(({ id, gaps, lostFromMs }) => [String(id), gaps.length + (lostFromMs == null ? 0 : 1)]),
  },
  {
    kind: 'gauge set',
    name: 'oldest_restorable_time',
    scope: 'machine',
    meaning:
      "oldest moment that a server with `history.retain` can restore, ms since 1970; the key is its id. A leader adds the archives'",
    read: (_, { histories = [] }) =>
      histories.flatMap(({ id, oldestMs }) => (oldestMs == null ? [] : [[String(id), oldestMs] as const])),
  },
  {
    kind: 'gauge set',
    name: 'certificate_expires_in_days',
    scope: 'TLS',
    meaning:
      "days until this server's certificate expires, negative afterwards; the key is its use: `clients`, `servers`, `servers_outgoing`, `admin` or `metrics`",
    read: (m) => Array.from(m.security.certificateDaysLeft, ([use, daysLeft]) => [use, daysLeft()] as const),
  },
  quotaGauge('quota_count_limit_per_namespace', 'quota of znodes; -1 means no limit', (quota) => quota.countLimit),
  quotaGauge('quota_bytes_limit_per_namespace', 'quota of bytes; -1 means no limit', (quota) => quota.bytesLimit),
  quotaGauge('quota_count_usage_per_namespace', 'znodes that count towards the quota', (quota) => quota.countUsage),
  quotaGauge('quota_bytes_usage_per_namespace', 'bytes that count towards the quota', (quota) => quota.bytesUsage),
]

function sumByNamespace(quotas: Iterable<NamespaceQuota>, read: (quota: NamespaceQuota) => number): Map<string, number> {
  const values = new Map<string, number>()
  for (const quota of quotas) {
    const key = metricKeyOrOverflow(values, quota.namespace)
    const value = read(quota)
    const known = values.get(key)
    values.set(key, known === undefined || known < 0 ? value : value < 0 ? known : known + value)
  }
  return values
}
