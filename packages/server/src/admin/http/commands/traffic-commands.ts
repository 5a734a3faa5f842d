// Counters of the server and of each connection.

import { remoteAddressText } from '@tskeeper/core'
import { VERSION_TEXT } from '../../../config/version.ts'
import type { ConnectionView, ServerView } from '../../../status/server-view.ts'
import { mntrEntries } from '../../../telemetry/metrics/mntr-entries.ts'
import type { SizeRange } from '../../../telemetry/metrics/summary.ts'
import { opcodeAbbreviation } from '../../opcode-abbreviations.ts'
import { type Command, type CommandFields, defineCommand, type LazyCommandFields } from '../command.ts'
import { JsonDouble, type JsonValue, LazyJsonArray } from '../json-format.ts'

export const serverStats: Command = defineCommand(
  'server_stats',
  ['srvr'],
  'version, latency, packets, sizes, number of znodes',
  ({ view }) => statistics(view),
)

export const stats: Command = defineCommand(
  'stats',
  ['stat'],
  'the answer to `server_stats`, and the connections',
  ({ view }) => ({
    ...statistics(view),
    ...connectionsOf(view, connectionStart),
  }),
)

export const connections: Command = defineCommand(
  'connections',
  ['cons'],
  'each connection: packets, session, last operation, latency',
  ({ view }) => connectionsOf(view, (connection) => ({ ...connectionStart(connection), ...sessionOf(connection) })),
)

export const connectionStatReset: Command = defineCommand(
  'connection_stat_reset',
  ['crst'],
  'clears the counters of all connections',
  ({ view }) => {
    view.resetConnectionStats()
    return {}
  },
)

export const statReset: Command = defineCommand(
  'stat_reset',
  ['srst'],
  'clears latency, packet counters and sizes of replies and proposals',
  ({ view }) => {
    view.metrics.resetServerStats()
    return {}
  },
)

export const monitor: Command = defineCommand(
  'monitor',
  ['mntr'],
  'all metrics, under the names of `mntr` without `zk_`',
  ({ view }) => {
    const { mode, peerState, observerMasterId, metrics, readings } = view
    const entries = mntrEntries({ version: VERSION_TEXT, mode, peerState, observerMasterId, metrics, readings })
    return Object.fromEntries(
      entries.map(({ name, value, isDouble }) => {
        if (typeof value === 'string') return [name, name === 'observer_master_id' ? Number(value) : value]
        return [name, isDouble ? new JsonDouble(value) : Math.round(value)]
      }),
    )
  },
)

function statistics(view: ServerView): CommandFields {
  const { metrics, readings } = view
  const { latency, responseSizes } = metrics.requests
  return {
    version: VERSION_TEXT,
    read_only: view.servingState === 'read-only',
    server_stats: {
      packets_sent: metrics.connections.packetsSent,
      packets_received: metrics.connections.packetsReceived,
      fsync_threshold_exceed_count: metrics.log.slowSyncs,
      client_response_stats: bufferSizes(responseSizes),
      data_dir_size: view.dataDirectorySizeBytes(),
      log_dir_size: view.logDirectorySizeBytes(),
      provider_null: false,
      last_processed_zxid: view.lastZxid,
      outstanding_requests: readings.outstandingRequestCount,
      server_state: view.mode,
      avg_latency: new JsonDouble(latency.averageMs),
      max_latency: Math.ceil(latency.maxMs),
      min_latency: Math.floor(latency.minimumMs),
      num_alive_client_connections: readings.aliveConnectionCount,
      uptime: Math.round(readings.uptimeMs),
      auth_failed_count: metrics.security.authFailures,
      non_mtlsremote_conn_count: metrics.connections.plainRemoteOpen,
      non_mtlslocal_conn_count: metrics.connections.plainLocalOpen,
    },
    client_response: bufferSizes(responseSizes),
    ...(view.mode === 'leader' ? { proposal_stats: bufferSizes(metrics.quorum.proposalSizes) } : {}),
    node_count: readings.znodeCount,
  }
}

function bufferSizes({ lastBytes, minBytes, maxBytes }: SizeRange): JsonValue {
  return { last_buffer_size: lastBytes, min_buffer_size: minBytes, max_buffer_size: maxBytes }
}

/** Lists plain and TLS connections separately. */
function connectionsOf(view: ServerView, describe: (connection: ConnectionView) => CommandFields): LazyCommandFields {
  return {
    connections: new LazyJsonArray(describeAll(view, false, describe)),
    secure_connections: new LazyJsonArray(describeAll(view, true, describe)),
  }
}

function* describeAll(
  view: ServerView,
  isEncrypted: boolean,
  describe: (connection: ConnectionView) => CommandFields,
): Generator<CommandFields | undefined> {
  for (const connection of view.connections()) yield connection?.isEncrypted === isEncrypted ? describe(connection) : undefined
}

function connectionStart(connection: ConnectionView): CommandFields {
  return {
    remote_socket_address: remoteAddressText(connection.remoteAddress, connection.remotePort).slice(1),
    interest_ops: connection.interestOps,
    outstanding_requests: connection.outstandingCount,
    packets_received: connection.packetsReceived,
    packets_sent: connection.packetsSent,
  }
}

function sessionOf({ session }: ConnectionView): CommandFields {
  if (session === null) return {}
  return {
    session_id: session.id,
    last_operation: opcodeAbbreviation(session.lastOpcode),
    established: session.establishedAtMs,
    session_timeout: session.timeoutMs,
    last_cxid: session.lastCxid,
    last_zxid: session.lastZxid,
    last_response_time: Math.floor(session.lastResponseMs),
    last_latency: Math.round(session.lastLatencyMs),
    min_latency: Math.floor(session.minLatencyMs),
    avg_latency: Math.round(session.averageLatencyMs),
    max_latency: Math.ceil(session.maxLatencyMs),
  }
}
