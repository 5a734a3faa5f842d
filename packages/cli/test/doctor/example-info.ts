// A healthy ensemble of three. Each test overrides the facts that it is about.

import { parseMembershipText } from '@tskeeper/server/internal/tools'
import type { EnsembleInfo, MemberInfo, ServerDiagnosis } from '../../src/survey/ensemble-info.ts'

export const MEMBER_LINES =
  'server.1=zk1:2888:3888:participant;0.0.0.0:2181\nserver.2=zk2:2888:3888:participant;0.0.0.0:2181\nserver.3=zk3:2888:3888:participant;0.0.0.0:2181\nversion=0'

const GIB = 1024 ** 3

export function exampleDiagnosis(id: number, changed: Partial<ServerDiagnosis> = {}): ServerDiagnosis {
  return {
    server_id: id,
    version: '3.9.5-tskeeper.0.11.0, built on 2026-11-20 00:00 UTC',
    time: 0,
    serving_state: 'serving',
    server_state: id === 1 ? 'leader' : 'follower',
    reason: null,
    awaits_restore: false,
    leader_id: 1,
    instance: `instance ${id}`,
    phase: 'broadcast',
    last_zxid: 0,
    connections: 0,
    connections_max: 0,
    avg_latency: 0,
    max_latency: 0,
    purge_interval_hours: 1,
    epoch: null,
    snapshot_compression: 'none',
    master_id: null,
    learner_ids: null,
    digests: [],
    digest_differs: false,
    cluster_id: 0,
    foreign_servers: [],
    is_archive: false,
    archives: [],
    history: null,
    loopback_only: null,
    client_port: 2181,
    secure_client_port: -1,
    membership: MEMBER_LINES,
    limits: { tickTime: 2000, 'jute.maxbuffer': 1_048_575 },
    disks: [{ path: '/data', free_bytes: 50 * GIB }],
    log_sync: { count: 10, slow: 0, max: 12, recent_p99: 4 },
    certificates: { clients: 200 },
    acl_inherit: '',
    hung_disk: null,
    set_aside: [],
    is_set_aside_read: true,
    disk_repairs: [],
    failed_side_jobs: {},
    sequence_counters: [],
    oversized_lists: [],
    refused_zxid: null,
    container_backlog: 0,
    container_max_per_minute: null,
    clients: null,
    data_bytes: GIB,
    memory_used_bytes: GIB,
    memory_max_bytes: 4 * GIB,
    open_files: 100,
    open_files_max: 65_536,
    ...changed,
  }
}

export function exampleMember(
  id: number,
  changed: Partial<MemberInfo> = {},
  diagnosis: Partial<ServerDiagnosis> = {},
): MemberInfo {
  return {
    name: `server ${id}`,
    id,
    address: `zk${id}:2181`,
    endpoint: { id, client: { host: `zk${id}`, port: 2181 }, admin: new URL(`http://zk${id}:8080/commands`) },
    isNamed: id === 1,
    isAdminVerified: true,
    client: { kind: 'refused' },
    diagnosis: exampleDiagnosis(id, diagnosis),
    adminProblem: null,
    clockAheadMs: 0,
    closedPorts: [],
    ...changed,
  }
}

/** An unreachable member. */
export function unreachableMember(id: number): MemberInfo {
  return exampleMember(id, { diagnosis: null, client: { kind: 'silent', problem: 'connection refused' }, clockAheadMs: null })
}

export function exampleEnsembleInfo(members: readonly MemberInfo[] = [1, 2, 3].map((id) => exampleMember(id))): EnsembleInfo {
  return { members, membership: parseMembershipText(MEMBER_LINES, true), file: null }
}
