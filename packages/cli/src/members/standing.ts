// Measures how the members stand: who leads, how far the others lag, and whether a quorum serves.

import { counterOf, epochOf } from '@tskeeper/protocol/basics'
import { makeQuorumVerifier, quorumStatus } from '@tskeeper/server/tools'
import type { Ensemble } from './ask-ensemble.ts'
import { askClientPort, examine } from './ask-member.ts'
import { isServing, isStranger, isUnlocated, type MemberFacts } from './facts.ts'

export interface MemberStanding {
  readonly facts: MemberFacts
  /** It follows a leader, leads, or serves alone. */
  readonly isUp: boolean
  /** See `isStranger`. */
  readonly isMember: boolean
  /** As `srvr` shows it. Null unless the member is up and says it. */
  readonly role: string | null
  readonly zxid: number | null
  /** The number of transactions by which it is behind the leader. Null if one of the two does not report its zxid. */
  readonly lag: number | null
  readonly connections: number | null
  /** Since the member's start, or since its counters were reset. */
  readonly latencyMs: { readonly average: number; readonly max: number } | null
}

export interface Standing {
  readonly members: readonly MemberStanding[]
  readonly leader: MemberStanding | null
  readonly hasQuorum: boolean
  /** Null for a standalone server, and if the membership is unknown. */
  readonly voters: {
    readonly count: number
    readonly upCount: number
    readonly unknownCount: number
    readonly spareCount: number
  } | null
}

type Reading = Omit<MemberStanding, 'lag' | 'isMember'>

export async function measure({ members, membership }: Ensemble): Promise<Standing> {
  // The leader is read before the others. Otherwise the writes between two answers would count as lag.
  const first = members.map(readingOf)
  const leaders = await Promise.all(first.map(async (each) => (each.role === 'leader' ? readAgain(each) : each)))
  const readings = await Promise.all(leaders.map(async (each) => (each.role === 'leader' ? each : readAgain(each))))
  // A deposed leader may not have noticed it yet.
  const [newest] = readings.filter(({ role }) => role === 'leader').toSorted((one, other) => (other.zxid ?? 0) - (one.zxid ?? 0))
  const standings = readings.map((each) => ({
    ...each,
    isMember: !isStranger(each.facts, membership),
    lag: lagOf(each.zxid, newest?.zxid ?? null),
  }))
  const leader = standings.find(({ facts }) => facts === newest?.facts) ?? null
  const up = standings.filter(({ isUp, isMember }) => isUp && isMember)
  // A member serves only while it has a leader, so without a membership it stands for a quorum.
  if (membership === null) return { members: standings, leader, hasQuorum: up.length > 0, voters: null }
  const verifier = makeQuorumVerifier(membership)
  const ids = up.flatMap(({ facts }) => facts.id ?? [])
  const unknownIds = members.flatMap((facts) => (isUnlocated(facts) ? (facts.id ?? []) : []))
  const { voterCount: count, upCount, unknownCount, spareCount } = quorumStatus(verifier, new Set(ids), new Set(unknownIds))
  // Followers keep serving for a while after their leader has stopped. But a leader that cannot be asked is taken on their word.
  const isLed = leader !== null || up.some(({ role }) => role === null || unknownCount > 0)
  const hasQuorum = isLed && verifier.containsQuorum(new Set([...ids, ...unknownIds]))
  return { members: standings, leader, hasQuorum, voters: { count, upCount, unknownCount, spareCount } }
}

/** The number of transactions from `zxid` to `leaderZxid`. A member that serves has all transactions of the earlier epochs. */
export function lagOf(zxid: number | null, leaderZxid: number | null): number | null {
  if (zxid === null || leaderZxid === null) return null
  if (zxid >= leaderZxid) return 0
  return epochOf(zxid) === epochOf(leaderZxid) ? leaderZxid - zxid : counterOf(leaderZxid)
}

async function readAgain(reading: Reading): Promise<Reading> {
  const { facts } = reading
  const { place, diagnosis } = facts
  if (reading.zxid === null) return reading
  if (diagnosis?.last_zxid === undefined)
    return place.client === null ? reading : readingOf({ ...facts, client: await askClientPort(place.client) })
  const examined = await examine(place.admin, ({ instance }) => instance === diagnosis.instance)
  return readingOf({ ...facts, ...examined, client: { kind: 'unasked' } })
}

function readingOf(facts: MemberFacts): Reading {
  const { diagnosis, client } = facts
  const nothing = { facts, role: null, zxid: null, connections: null, latencyMs: null }
  if (diagnosis?.last_zxid !== undefined) {
    const { phase = null, server_state: role, last_zxid: zxid, connections = 0, avg_latency = 0, max_latency = 0 } = diagnosis
    // A member keeps serving during an election, and a leader with `leaderServes=no` never does.
    const isUp = phase === null ? isServing(facts) : phase === 'broadcast' && (isServing(facts) || role === 'leader')
    if (!isUp) return { ...nothing, isUp }
    return { facts, isUp, role, zxid, connections, latencyMs: { average: avg_latency, max: max_latency } }
  }
  const isUp = isServing(facts) && client.kind !== 'not serving'
  if (!isUp || client.kind !== 'report') return { ...nothing, isUp, role: isUp ? (diagnosis?.server_state ?? null) : null }
  const { mode: role, zxid, connections, latencyMs } = client.report
  // `srvr` counts the connection that asks.
  return {
    facts,
    isUp,
    role,
    zxid,
    connections: Math.max(connections - 1, 0),
    latencyMs: { average: latencyMs.average, max: latencyMs.max },
  }
}
