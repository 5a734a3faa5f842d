// The rules of quorums for all checks: those of the simulator, of the consensus schedules and of the fault tests. They are
// deliberately independent of the server's code.

import type { Membership } from '@tskeeper/core'
import type { QuorumGroupsAndWeights } from '../scenario/base-settings.ts'

/** Whether these voters are a quorum of `voterCount` voters. */
export function isQuorum(ids: ReadonlySet<number>, voterCount: number, hierarchy: QuorumGroupsAndWeights | null): boolean {
  if (hierarchy === null) return ids.size * 2 > voterCount
  const weightOf = (members: readonly number[]): number => members.reduce((sum, id) => sum + (hierarchy.weights[id - 1] ?? 1), 0)
  const groups = hierarchy.groups.filter((group) => weightOf(group) > 0)
  const won = groups.filter((group) => weightOf(group.filter((id) => ids.has(id))) * 2 > weightOf(group))
  return won.length * 2 > groups.length
}

/** Whether the voters among these servers are a quorum of a server's configuration. */
export function isQuorumOf({ members, hierarchy }: Membership, ids: ReadonlySet<number>): boolean {
  const voters = [...members.values()].filter(({ role }) => role === 'participant').map(({ id }) => id)
  const listed = hierarchy && {
    groups: [...hierarchy.groups.values()],
    weights: Array.from({ length: Math.max(...members.keys()) }, (_, index) => hierarchy.weights.get(index + 1) ?? 1),
  }
  return isQuorum(new Set(voters.filter((id) => ids.has(id))), voters.length, listed)
}

/** The highest epoch or zxid that a quorum has reached. `values` has that of each voter, starting with server 1. */
export function highestReachedByQuorum(values: readonly number[], hierarchy: QuorumGroupsAndWeights | null): number {
  const idsFrom = (value: number): Set<number> => new Set(values.flatMap((own, index) => (own >= value ? [index + 1] : [])))
  return Math.max(0, ...values.filter((value) => isQuorum(idsFrom(value), values.length, hierarchy)))
}

/**
 * Whether data stored only on the `holders` survives any failure of voters: no quorum without a holder can elect a leader.
 *
 * The `newcomers` know that their disks are new. They vote only after they have heard from a member with data in every possible
 * quorum. Any other voter that lacks the data, such as one with an old copy of its disk, votes at once.
 */
export function isInEveryQuorum(
  voters: readonly number[],
  holders: ReadonlySet<number>,
  newcomers: ReadonlySet<number>,
  hierarchy: QuorumGroupsAndWeights | null,
): boolean {
  const isEnough = (ids: ReadonlySet<number>): boolean => isQuorum(ids, voters.length, hierarchy)
  return subsetsOf(voters.filter((id) => !holders.has(id))).every((quorum) => {
    if (!isEnough(quorum)) return true
    const old = [...quorum].filter((id) => !newcomers.has(id))
    // A quorum of only newcomers would start a new ensemble. In a mixed one, they wait if a quorum exists without its `old` members.
    return old.length > 0 && isEnough(new Set(voters.filter((id) => !old.includes(id))))
  })
}

export function subsetsOf(ids: readonly number[]): Set<number>[] {
  return Array.from({ length: 2 ** ids.length }, (_, bits) => new Set(ids.filter((_id, index) => ((bits >> index) & 1) === 1)))
}
