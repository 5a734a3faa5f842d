// Computes the ensemble's status: who leads, how far the others lag, and whether a quorum serves.

import { makeQuorumVerifier, quorumStatus, SyncJudge, type SyncReport } from '@tskeeper/server/internal/tools'
import type { Connector } from '../connect/connector.ts'
import { type ArchiveStatus, archiveStatusesOf } from './archive-status.ts'
import { type DigestMismatch, digestMismatchText, digestWarningsOf, findDigestMismatch } from './digest-comparison.ts'
import { hasUnknownAddress, isNonMember, isServing, type MemberInfo, type QuorumDoubt, quorumDoubtOf } from './ensemble-info.ts'
import type { DiscoveredEnsemble } from './query-ensemble.ts'
import { queryClientPort, queryDiagnosis, queryFollowerCount } from './query-member.ts'

export interface EnsembleMemberStatus {
  readonly info: MemberInfo
  /** The member follows a leader, leads, or runs standalone. */
  readonly isUp: boolean
  /** False for a server that the user named but the membership lacks. */
  readonly isMember: boolean
  /** As `srvr` shows it. Null unless the member is up and reports its role. */
  readonly role: string | null
  readonly zxid: number | null
  /** The number of transactions by which it is behind the leader. Null if it is detached, or a zxid is unknown. */
  readonly lag: number | null
  /** Why the member is out of contact with the present leader, although it is up. */
  readonly whyDetached: string | null
  /** Whether the member's data at `zxid` is known to include every transaction that the leader had committed. */
  readonly isCompleteAt: (zxid: number) => boolean
  readonly connections: number | null
  /** Since the member's start, or since its counters were reset. */
  readonly latencyMs: { readonly average: number; readonly max: number } | null
}

export interface EnsembleStatus {
  readonly members: readonly EnsembleMemberStatus[]
  readonly archives: readonly ArchiveStatus[]
  readonly leader: EnsembleMemberStatus | null
  readonly hasQuorum: boolean
  /** Set if a quorum may serve even when `hasQuorum` is false. */
  readonly quorumDoubt: QuorumDoubt | null
  readonly difference: DigestMismatch | null
  /** Warnings about members whose data differs, or may differ. */
  readonly dataWarnings: readonly string[]
  /** Null for a standalone server, and if the membership is unknown. */
  readonly voters: {
    readonly count: number
    readonly upCount: number
    readonly unknownCount: number
    readonly spareCount: number
  } | null
}

type Reading = Omit<EnsembleMemberStatus, 'lag' | 'isMember' | 'whyDetached' | 'isCompleteAt'>

export async function measureEnsembleStatus(ensemble: DiscoveredEnsemble, connector: Connector): Promise<EnsembleStatus> {
  // The leader is read before the others. Otherwise the writes between two answers would count as lag.
  const first = ensemble.members.map(readingOf)
  const leaders = await Promise.all(first.map(async (each) => (each.role === 'leader' ? readAgain(each, connector) : each)))
  const readings = await Promise.all(leaders.map(async (each) => (each.role === 'leader' ? each : readAgain(each, connector))))
  const replies = readings.map(({ info }) => info)
  return ensembleStatusOf({ ...ensemble, members: replies }, await queryLeaderFollowerCount(replies, connector))
}

/** Queries the newest leader's follower count. Null if it has a diagnosis, which lists the learner ids, or it reports no count. */
export async function queryLeaderFollowerCount(members: readonly MemberInfo[], connector: Connector): Promise<number | null> {
  const leaders = members.map(readingOf).filter(({ role }) => role === 'leader')
  const [leader] = leaders.toSorted((one, other) => (other.zxid ?? 0) - (one.zxid ?? 0))
  return leader === undefined || leader.info.diagnosis !== null ? null : queryFollowerCount(leader.info, connector)
}

/** Computes the status from the members' replies. `followerCount` is for a leader that reports a count instead of its followers' ids. */
export function ensembleStatusOf(ensemble: DiscoveredEnsemble, followerCount: number | null = null): EnsembleStatus {
  const { members, membership } = ensemble
  const readings = members.map(readingOf).map((each) => {
    const isMember = !isNonMember(each.info, membership)
    const isJudged = each.isUp && (isMember || each.role === 'leader')
    return { ...each, isMember, report: isJudged ? reportOf(each, followerCount) : null }
  })
  const judge = new SyncJudge(readings.flatMap(({ report }) => report ?? []))
  const standings = readings.map(({ report, ...each }) => ({
    ...each,
    lag: report === null ? null : judge.lagOf(report),
    whyDetached: report === null ? null : judge.whyDetached(report),
    isCompleteAt: (zxid: number) => judge.isComplete(report ?? reportOf(each, null), zxid),
  }))
  const leader = standings[readings.findIndex(({ report }) => report !== null && report === judge.leader)] ?? null
  const difference = findDigestMismatch({ members, membership })
  const dataWarnings = difference === null ? digestWarningsOf(members) : [digestMismatchText(difference)]
  const up = standings.filter(({ isUp, isMember }) => isUp && isMember)
  const found = {
    members: standings,
    archives: archiveStatusesOf(ensemble, leader?.info),
    difference,
    dataWarnings,
    leader,
    quorumDoubt: quorumDoubtOf(members, membership),
  }
  // A member serves only while it has a leader, so without a membership a serving member implies a quorum.
  if (membership === null) return { ...found, hasQuorum: up.length > 0, voters: null }
  const verifier = makeQuorumVerifier(membership)
  const ids = up.flatMap(({ info }) => info.id ?? [])
  const unknownIds = members.flatMap((info) => (hasUnknownAddress(info) ? (info.id ?? []) : []))
  const { voterCount: count, upCount, unknownCount } = quorumStatus(verifier, new Set(ids), new Set(unknownIds))
  const reliableIds = up.filter(countsTowardQuorum).flatMap(({ info }) => info.id ?? [])
  const { spareCount } = quorumStatus(verifier, new Set(reliableIds), new Set(unknownIds))
  // Serving followers do not prove a live leader, because they serve a while longer. Trust them only if the leader cannot be queried.
  const isLed = leader !== null || up.some(({ role }) => role === null || unknownCount > 0)
  const hasQuorum = isLed && verifier.containsQuorum(new Set([...ids, ...unknownIds]))
  return { ...found, hasQuorum, voters: { count, upCount, unknownCount, spareCount } }
}

/** A warning if the user named several distinct standalone servers, and otherwise null. */
export function multipleStandaloneServersWarning(members: readonly MemberInfo[]): string | null {
  const alone = members.filter(({ diagnosis }) => diagnosis?.server_state === 'standalone')
  if (new Set(alone.flatMap(({ diagnosis }) => diagnosis?.instance ?? [])).size < 2) return null
  return `The servers at ${alone.map(({ address }) => address).join(', ')} run standalone, and each has its own data.`
}

/** Whether the leader can count on the member's acknowledgements. */
export function countsTowardQuorum({ isUp, whyDetached, info }: EnsembleMemberStatus): boolean {
  return isUp && whyDetached === null && info.diagnosis?.hung_disk == null
}

function reportOf({ info: { id, diagnosis }, role, zxid }: Reading, followerCount: number | null): SyncReport {
  const { epoch = null, leader_id: leaderId = null, master_id: masterId = null, learner_ids: learnerIds = null } = diagnosis ?? {}
  return { id, role, zxid, epoch, leaderId, masterId, learnerIds, followerCount }
}

async function readAgain(reading: Reading, connector: Connector): Promise<Reading> {
  const { info } = reading
  const { endpoint, diagnosis } = info
  if (reading.zxid === null) return reading
  if (diagnosis === null)
    return endpoint.client === null ? reading : readingOf({ ...info, client: await queryClientPort(endpoint.client, connector) })
  const examined = await queryDiagnosis(endpoint.admin, connector, ({ instance }) => instance === diagnosis.instance)
  return readingOf({ ...info, ...examined, client: { kind: 'unasked' } })
}

function readingOf(info: MemberInfo): Reading {
  const { diagnosis, client } = info
  const nothing = { info, role: null, zxid: null, connections: null, latencyMs: null }
  if (diagnosis !== null) {
    const { phase, server_state: role, last_zxid: zxid, connections, avg_latency, max_latency } = diagnosis
    // A member keeps serving during an election, and a leader with `leaderServes=no` never does.
    const isUp = phase === null ? isServing(info) : phase === 'broadcast' && (isServing(info) || role === 'leader')
    if (!isUp) return { ...nothing, isUp }
    return { info, isUp, role, zxid, connections, latencyMs: { average: avg_latency, max: max_latency } }
  }
  const isUp = isServing(info) && client.kind !== 'not serving'
  if (!isUp || client.kind !== 'report') return { ...nothing, isUp }
  const { mode: role, zxid, connections, latencyMs } = client.report
  // The count of `srvr` includes our own connection.
  return {
    info,
    isUp,
    role,
    zxid,
    connections: Math.max(connections - 1, 0),
    latencyMs: { average: latencyMs.average, max: latencyMs.max },
  }
}
