// The unusual settings of a run's servers. They have their own random stream, so that they do not change a seed's faults and
// operations.

import type { SeededRandom } from '@tskeeper/core'

/** A quorum consists of groups: more than half of the weight in more than half of the groups. */
export interface Hierarchy {
  /** The ids of the voters in each group. Each voter is in one group. */
  readonly groups: readonly (readonly number[])[]
  /** The weights of the voters, starting with server 1. A voter with weight 0 does not count. */
  readonly weights: readonly number[]
}

/** The `tickTime` of most runs. Like the other timeouts it is short, so that much happens in a few seconds. */
export const TICK_MS = 100
export const SESSION_TIMEOUT_MS = 1500

export interface Traits {
  readonly tickMs: number
  readonly sessionTimeoutMs: number
  /** Only the client's server knows a session until the client creates an ephemeral node. */
  readonly areSessionsLocal: boolean
  /** A server without a leader still serves reads, for clients that accept this. */
  readonly isReadOnlyServed: boolean
  /** Observers get their data from followers. */
  readonly hasObserverMasters: boolean
  /** The servers check containers and TTL nodes often, and delete them slowly. */
  readonly isReaperQuick: boolean
  /** Reconfiguration requests list all members, instead of only the joining or leaving ones. */
  readonly areMembersListed: boolean
  /** Servers use the fan-out for watch events, instead of each connection's buffer. */
  readonly areEventsShared: boolean
  /** The number of I/O threads in each server. */
  readonly threadCount: number
  /** The transaction logs have a volume of their own. */
  readonly areLogsApart: boolean
  /** The limits of the servers for requests, starting with server 1, in bytes; null if all have the default. */
  readonly requestBytesMax: readonly number[] | null
  /** Server 1 is standalone until this time, when the others start with empty disks. Null if all servers start together. */
  readonly growsAtMs: number | null
  /** The shared nodes have paths so long that a client needs one setWatches request per watch. */
  readonly areWatchesSplit: boolean
  /** The zxid counter at which an epoch ends; null for the real limit. */
  readonly counterMax: number | null
  /** All clients use `retryWrites`. */
  readonly areWritesRetried: boolean
  /** The buffer of recent changes has this number of pages, each for a few records; null for the real buffer. */
  readonly recentPageCount: number | null
  /** Null if a quorum is a majority of the voters. */
  readonly hierarchy: Hierarchy | null
}

/** No unusual settings. */
export const PLAIN_TRAITS: Traits = {
  tickMs: TICK_MS,
  sessionTimeoutMs: SESSION_TIMEOUT_MS,
  areSessionsLocal: false,
  isReadOnlyServed: false,
  hasObserverMasters: false,
  isReaperQuick: false,
  areMembersListed: false,
  areEventsShared: false,
  threadCount: 0,
  areLogsApart: false,
  requestBytesMax: null,
  growsAtMs: null,
  areWatchesSplit: false,
  counterMax: null,
  areWritesRetried: false,
  recentPageCount: null,
  hierarchy: null,
}

export interface Shape {
  readonly voterCount: number
  readonly observerCount: number
  readonly isReconfigEnabled: boolean
}

export function makeTraits(random: SeededRandom, { voterCount, observerCount, isReconfigEnabled }: Shape): Traits {
  const isEnsemble = voterCount > 1
  // Always draw the same number of random values, so that enabling one trait does not change the others.
  const draws = Array.from({ length: 6 }, () => random.next())
  const chance = (index: number, share: number): boolean => (draws[index] as number) < share
  return {
    ...PLAIN_TRAITS,
    areSessionsLocal: isEnsemble && chance(0, 0.15),
    isReadOnlyServed: isEnsemble && chance(1, 0.2),
    hasObserverMasters: observerCount > 0 && !isReconfigEnabled && chance(2, 0.8),
    isReaperQuick: chance(3, 0.4),
    areMembersListed: chance(4, 0.4),
    // Reuses the low digits of an earlier draw, because a new draw would change all later traits.
    areEventsShared: ((draws[4] as number) * 1000) % 1 < 0.5,
    threadCount: ((draws[3] as number) * 1000) % 1 < 0.35 ? 2 : 0,
    hierarchy: isEnsemble && !isReconfigEnabled && chance(5, 0.2) ? makeHierarchy(random, voterCount) : null,
  }
}

function makeHierarchy(random: SeededRandom, voterCount: number): Hierarchy {
  const groupCount = 1 + random.below(3)
  const groups: number[][] = Array.from({ length: groupCount }, () => [])
  const weights: number[] = []
  for (let id = 1; id <= voterCount; id++) {
    ;(groups[random.below(groupCount)] as number[]).push(id)
    // Server 1 always has a weight, so that some server can lead.
    weights.push(id === 1 ? 1 + random.below(2) : random.below(3))
  }
  return { groups: groups.filter((group) => group.length > 0), weights }
}
