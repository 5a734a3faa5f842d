// The information collected about an ensemble. It is the only input of `status` and of the checks of `doctor`.

import {
  type Membership,
  makeQuorumVerifier,
  type SecurityChecklist,
  type SrvrAnswer,
  softwareName,
} from '@tskeeper/server/internal/tools'
import { DNS_PROBLEM } from '../connect/four-letter-client.ts'
import type { ConfigFileInfo } from '../connect/local-config.ts'
import type { Endpoint } from '../connect/member-endpoints.ts'

export interface EnsembleInfo {
  /** The queried servers, sorted by id. */
  readonly members: readonly MemberInfo[]
  /** The queried archives. They are not in `members`, because they serve no clients. */
  readonly archives?: readonly MemberInfo[]
  /** Null for a standalone server, and if no member reports it. */
  readonly membership: Membership | null
  /** The number of synced followers, if the leader does not report their ids. */
  readonly followerCount?: number | null
  /** The local configuration file; null if none was read. */
  readonly file: ConfigFileInfo | null
}

export interface MemberInfo {
  /** `server 2`, or an address while the id is unknown. */
  readonly name: string
  readonly id: number | null
  /** The client address, such as `zk2:2181`. */
  readonly address: string
  /** The addresses at which the member was queried. The admin URL is only a guess unless there is a diagnosis. */
  readonly endpoint: Endpoint
  /** Whether the user gave this server's address. Otherwise the address comes from the member list. */
  readonly isNamed: boolean
  /** Whether the admin port was given by the user, or was verified to belong to the same server as the client port. */
  readonly isAdminVerified: boolean
  readonly client: ClientPortStatus
  /** Null unless the admin port answers and the server runs a supported release (see `isSupportedRelease`). */
  readonly diagnosis: ServerDiagnosis | null
  /** The software whose diagnosis was dropped, because it is not a supported release. */
  readonly unsupportedSoftware?: string
  /** Why there is no diagnosis. */
  readonly adminProblem: string | null
  /** Set if a server of another ensemble has answered in this member's place. */
  readonly isForeign?: boolean
  /** A lower bound for how far the member's clock is ahead of the local clock: the round-trip time is already subtracted. */
  readonly clockAheadMs: number | null
  /** Election ports that this machine cannot reach. They are probed only for members that are not serving. */
  readonly closedPorts: readonly UnreachableElectionPort[]
}

/** `silent`: the port does not answer. `unasked`: the member has no plain client port, or the port is unknown. */
export type ClientPortStatus = SrvrAnswer | { readonly kind: 'silent'; readonly problem: string } | { readonly kind: 'unasked' }

export interface UnreachableElectionPort {
  readonly address: string
  readonly problem: string
}

/** The fields of `GET /commands/diagnosis` that the checks use. */
export interface ServerDiagnosis {
  readonly server_id: number | null
  readonly version: string
  /** Milliseconds since 1970. */
  readonly time: number
  readonly serving_state: 'serving' | 'read-only' | 'not serving'
  readonly server_state: string
  readonly reason: string | null
  readonly awaits_restore: boolean
  readonly leader_id: number | null
  readonly instance: string
  readonly phase: string | null
  readonly last_zxid: number
  readonly connections: number
  /** `maxCnxns`; 0 for no limit. */
  readonly connections_max: number
  readonly avg_latency: number
  readonly max_latency: number
  readonly purge_interval_hours: number
  /** Null until the member serves in it. */
  readonly epoch: number | null
  readonly snapshot_compression: string
  readonly master_id: number | null
  readonly learner_ids: readonly number[] | null
  /** Oldest first. */
  readonly digests: readonly { readonly zxid: number; readonly digest: number }[]
  readonly digest_differs: boolean
  /** 0 if the server has none. */
  readonly cluster_id: number
  readonly foreign_servers: readonly {
    readonly address: string
    readonly cluster_id: number
    readonly server_id: number
    readonly is_dialled: boolean
  }[]
  /** Only the leader lists archives. */
  readonly is_archive: boolean
  readonly archives: readonly ArchiveReport[]
  /** Null without `history.retain`, and until the server has read its files. */
  readonly history: HistoryReport | null
  /** Why other machines cannot reach its peer ports. */
  readonly loopback_only: string | null
  readonly client_port: number
  readonly secure_client_port: number
  readonly membership: string | null
  readonly limits: Readonly<Record<string, number | boolean>>
  /** The paths of `acl.inherit`, separated by commas. */
  readonly acl_inherit: string
  /** Empty while a disk hangs. */
  readonly disks: readonly DiskInfo[]
  /** An operation that has been pending for `duration` milliseconds. */
  readonly hung_disk: { readonly operation: string; readonly path: string; readonly duration: number } | null
  readonly log_sync: { readonly count: number; readonly slow: number; readonly max: number; readonly recent_p99: number | null }
  /** Days until each certificate expires, keyed by its use. */
  readonly certificates: Readonly<Record<string, number>>
  readonly set_aside: readonly string[]
  /** Whether `set_aside` was read without a timeout or disk error. */
  readonly is_set_aside_read: boolean
  /** The corrupt files of the last day and, below, the error of each failing background task. */
  readonly disk_repairs: readonly string[]
  readonly failed_side_jobs: Readonly<Record<string, string>>
  /** Missing while a disk hangs, and after a timeout. */
  readonly security?: Partial<SecurityChecklist>
  /** Counters that have used more than half of their range. */
  readonly sequence_counters: readonly { readonly path: string; readonly counter: number }[]
  readonly oversized_lists: readonly { readonly path: string; readonly children: number; readonly bytes: number }[]
  /** Recent refusals of clients that have seen a later zxid, and the latest such zxid. */
  readonly refused_zxid: { readonly zxid: number; readonly count: number } | null
  /** The number of containers and TTL nodes overdue for deletion, and the deletion rate limit. */
  readonly container_backlog: number
  readonly container_max_per_minute: number | null
  readonly data_bytes: number
  readonly memory_used_bytes: number
  readonly memory_max_bytes: number
  readonly open_files: number | null
  readonly open_files_max: number | null
  /**
   * The number of open client connections, the maximum that the open-file limit allows, and the number of connections refused at
   * that maximum.
   */
  readonly clients: { readonly count: number; readonly max: number; readonly refused: number } | null
}

/** Times are in milliseconds since 1970. The first two are missing until an archive has read its files and reported. */
interface HistoryReport {
  /** The oldest restorable moment; null if there is only the latest state. */
  readonly oldest_time?: number | null
  /** The time back to which an archive's history should reach. Set only if the archive has lost its oldest history. */
  readonly lost_from_time?: number | null
  readonly gaps: readonly {
    readonly after_zxid: number
    readonly last_zxid: number
    readonly from_time: number | null
    readonly until_time: number | null
  }[]
}

export interface ArchiveReport extends HistoryReport {
  readonly id: number
  /** The number of transactions that the archive's disk lacks; null if it has not reported to this leader. */
  readonly lag: number | null
  /** The age of the newest state that the archive has confirmed, in milliseconds. */
  readonly lag_time: number
}

export interface DiskInfo {
  readonly path: string
  readonly free_bytes: number | null
  /** The free bytes that snapshots leave to the log. This field and the next are missing if the disk could not be read in time. */
  readonly reserve_bytes?: number
  /** Null if the file system has no fixed number of inodes. */
  readonly inodes?: { readonly free: number; readonly total: number } | null
}

/** Whether the member accepts reads and writes. */
export function isServing({ diagnosis, client }: MemberInfo): boolean {
  if (diagnosis !== null) return diagnosis.serving_state === 'serving'
  return client.kind === 'refused' || (client.kind === 'report' && client.report.mode !== 'read-only')
}

/** Whether the member could not be queried because the membership lacks its client address. It may still be serving. */
export function hasUnknownAddress({ endpoint, diagnosis, adminProblem }: MemberInfo): boolean {
  return endpoint.client === null && diagnosis === null && adminProblem === null
}

/** Whether the member could not be queried because DNS does not answer this machine. It may still be serving. */
export function isHiddenByDns({ client, diagnosis }: MemberInfo): boolean {
  return diagnosis === null && client.kind === 'silent' && client.problem === DNS_PROBLEM
}

export const DNS_ADVICE = 'Name all members by IP address, as in 10.0.0.1:2181,10.0.0.2:2181,10.0.0.3:2181, or repair DNS.'

/** Why it is unknown whether a quorum serves, and how to find out. */
export interface QuorumDoubt {
  readonly text: string
  readonly advice: string
}

export const DNS_DOUBT: QuorumDoubt = {
  text: 'It is unknown whether a quorum serves, because DNS does not answer.',
  advice: DNS_ADVICE,
}

const ADDRESS_DOUBT: QuorumDoubt = {
  text: 'It is unknown whether a quorum serves, because too few voters could be asked.',
  advice: 'Name the client ports of all members, as in zk1:2181,zk2:2181,zk3:2181, or their admin ports with --admin.',
}

/** Null unless a quorum may serve among members that could not be asked. Without DNS, members use their cached addresses. */
export function quorumDoubtOf(members: readonly MemberInfo[], membership: Membership | null): QuorumDoubt | null {
  const unasked = members.filter((member) => isHiddenByDns(member) || (membership !== null && hasUnknownAddress(member)))
  if (unasked.length === 0) return null
  const ids = [...members.filter(isServing), ...unasked].flatMap(({ id }) => id ?? [])
  if (membership !== null && !makeQuorumVerifier(membership).containsQuorum(new Set(ids))) return null
  return unasked.some(isHiddenByDns) ? DNS_DOUBT : ADDRESS_DOUBT
}

/** Whether a server whose address the user gave is missing from the member list, for example because it was removed. */
export function isNonMember({ id }: MemberInfo, membership: Membership | null): boolean {
  return membership !== null && (id === null || !membership.members.has(id))
}

export const NON_MEMBER_ADVICE = 'No member has this address. If the server was removed, take it out of TSKEEPER_SERVER.'

export const TLS_ADVICE = 'your TLS settings with --ca FILE or --client-configuration FILE, or the admin ports with --admin'

/** Explains why a member is not serving, using its own reason if it reports one. */
export function notServingReason(member: MemberInfo): string {
  const { endpoint, diagnosis, client, adminProblem } = member
  if (isHiddenByDns(member)) return `It could not be asked: ${DNS_PROBLEM}.`
  if (diagnosis?.reason != null) return diagnosis.reason
  if (diagnosis?.serving_state === 'read-only' || client.kind === 'report')
    return 'It has no leader and serves in read-only mode.'
  if (client.kind === 'not serving') return client.reason ?? 'It is looking for a leader, or still starting.'
  if (client.kind === 'foreign') return 'Something other than a ZooKeeper server answers on its client port.'
  if (client.kind === 'silent') return `Its client port does not answer: ${client.problem}.`
  if (adminProblem !== null) return `Its admin port gives no diagnosis: ${adminProblem}.`
  return endpoint.secure === undefined
    ? 'Its client port is unknown. Name all members, separated by commas, or add the port that it has to its server.N line.'
    : `It has only a TLS port, and its admin port was not found. Pass ${TLS_ADVICE}.`
}

/** The members that returned a diagnosis. */
export function membersWithDiagnosis(info: EnsembleInfo): readonly (MemberInfo & { readonly diagnosis: ServerDiagnosis })[] {
  return info.members.flatMap((member) => (member.diagnosis === null ? [] : [{ ...member, diagnosis: member.diagnosis }]))
}

export function softwareVersionOf({ diagnosis, client, unsupportedSoftware }: MemberInfo): string | null {
  if (diagnosis !== null) return softwareName(diagnosis.version)
  return client.kind === 'report' ? client.report.software : (unsupportedSoftware ?? null)
}

/** For a member's name at the start of a sentence. */
export function capitalize(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1)
}
