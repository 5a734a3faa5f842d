// Computes whether an ensemble must serve, must refuse writes or may wait, as a pure function of the machine, disk and link conditions. The
// result does not depend on the kinds of faults, or on the servers' roles or state.

import { isQuorum, subsetsOf } from '../invariants/quorum.ts'
import type { QuorumGroupsAndWeights } from '../scenario/base-settings.ts'

export interface MemberConditions {
  readonly id: number
  /** False while the fault plan keeps the member's process down or paused. */
  readonly isRunning: boolean
  /**
   * How long a member that lacks disk space may stay away: until its supervisor restarts it, or between its attempts to join. Otherwise 0.
   */
  readonly absenceMs: number
  /** Whether the member knows the others' addresses, and they can reach its ports. */
  readonly isAddressable: boolean
  /** What the member's disk is certain to be able to store: all data, only an epoch, or nothing. */
  readonly stores: 'data' | 'epoch' | 'nothing'
  /** The maximum duration of an fsync, including its related file operations; infinite if the member cannot sync. */
  readonly syncMs: number
  /** `new`: empty, copied or corrupt, and no client has written through it since. `foreign`: from another cluster. */
  readonly disk: 'own' | 'new' | 'foreign'
}

export interface VoterList {
  readonly voters: readonly number[]
  /** The id of the member that has acknowledged a later voter list. A quorum with that member need not satisfy this list. */
  readonly supersededAt?: number
}

export interface EnsembleConditions {
  readonly members: readonly MemberConditions[]
  /** The round-trip delay that the fault plan adds between two members; infinite if either direction is partitioned. */
  readonly roundTripMs: (one: number, other: number) => number
  /** The possible voter lists. There are several while clients cannot know the outcome of a reconfiguration. */
  readonly lists: readonly VoterList[]
  readonly hierarchy: QuorumGroupsAndWeights | null
  /** The tick time, which is the documented limit for one disk sync and for one round trip. */
  readonly tickMs: number
  /** The documented number of disk syncs for the recovery steps that may be in progress. */
  readonly syncCount: number
  readonly transferMs: number
}

export type ServiceExpectation =
  | { readonly kind: 'serve'; readonly quorums: readonly (readonly number[])[]; readonly limitMs: number }
  /** `syncing` has the members that can sync, which are no quorum. */
  | { readonly kind: 'refuse'; readonly syncing: readonly number[] }
  | { readonly kind: 'wait' }

/** The guaranteed upper bound for a failover. */
const FAILOVER_MS = 5000
/** The round trips for an election, a synchronisation, a new session and a write, including connection setup. */
const ROUND_TRIPS = 12

export function serviceExpectationOf(conditions: EnsembleConditions): ServiceExpectation {
  const { members, lists } = conditions
  const syncing = members.filter(({ isRunning, syncMs }) => isRunning && Number.isFinite(syncMs))
  if (!containsQuorum(syncing, conditions)) return { kind: 'refuse', syncing: syncing.map(({ id }) => id) }
  const voters = members.filter(({ id }) => lists.some((list) => list.voters.includes(id)))
  const healthy = subsetsOf(voters.filter(({ stores }) => stores === 'data').map(({ id }) => id))
    .map((ids) => voters.filter(({ id }) => ids.has(id)))
    .filter((quorum) => lists.every((list) => isQuorumIn(list, quorum, conditions) || isSuperseded(list, quorum)))
    .map((quorum) => ({ quorum, limitMs: limitMsOf(quorum.every(({ disk }) => disk === 'own') ? quorum : voters, conditions) }))
    .filter(({ limitMs }) => Number.isFinite(limitMs))
  if (healthy.length === 0) return { kind: 'wait' }
  return {
    kind: 'serve',
    quorums: healthy.map(({ quorum }) => quorum.map(({ id }) => id)),
    limitMs: Math.min(...healthy.map(({ limitMs }) => limitMs)),
  }
}

/** Whether these members are a quorum of any possible voter list. */
export function containsQuorum(members: readonly MemberConditions[], conditions: EnsembleConditions): boolean {
  return conditions.lists.some((list) => isQuorumIn(list, members, conditions))
}

/**
 * The time limit for service if all `needed` members must take part (a quorum, or all voters if the quorum has a new disk). Infinite if one
 * of them cannot.
 */
function limitMsOf(needed: readonly MemberConditions[], conditions: EnsembleConditions): number {
  const syncMs = Math.max(...needed.map((member) => member.syncMs))
  const roundTripMs = Math.max(...needed.flatMap((one) => needed.map((other) => conditions.roundTripMs(one.id, other.id))))
  if (!needed.every(canTakePart) || Math.max(syncMs, roundTripMs) > conditions.tickMs) return Number.POSITIVE_INFINITY
  const absenceMs = Math.max(...needed.map((member) => member.absenceMs))
  return FAILOVER_MS + conditions.transferMs + conditions.syncCount * syncMs + ROUND_TRIPS * roundTripMs + absenceMs
}

function canTakePart({ isRunning, isAddressable, stores, disk }: MemberConditions): boolean {
  return isRunning && isAddressable && stores !== 'nothing' && disk !== 'foreign'
}

function isSuperseded({ supersededAt }: VoterList, quorum: readonly MemberConditions[]): boolean {
  return quorum.some(({ id, disk }) => id === supersededAt && disk === 'own')
}

function isQuorumIn({ voters }: VoterList, members: readonly MemberConditions[], { hierarchy }: EnsembleConditions): boolean {
  return isQuorum(new Set(voters.filter((voter) => members.some(({ id }) => id === voter))), voters.length, hierarchy)
}
