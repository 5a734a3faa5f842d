// The settings of a run's servers and clients that every scenario states.

/** A quorum consists of groups: more than half of the weight in more than half of the groups. */
export interface QuorumGroupsAndWeights {
  /** The ids of the voters in each group. Each voter is in one group. */
  readonly groups: readonly (readonly number[])[]
  /** The weights of the voters, starting with server 1. A voter with weight 0 does not count. */
  readonly weights: readonly number[]
}

/** The default `tickTime` of a simulation. Like the other timeouts it is short, so that much happens in a few seconds. */
export const TICK_MS = 100
export const SESSION_TIMEOUT_MS = 1500
export const INIT_LIMIT = 10
export const SYNC_LIMIT = 5

export interface BaseSettings {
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
  /** Servers write a watch event directly to many sockets through `FanOut`, instead of copying it into each connection's buffer. */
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
  /** The number of tiny pages (a few records each) in the buffer of recent changes; null for the production size. */
  readonly recentPageCount: number | null
  /** Null if a quorum is a majority of the voters. */
  readonly hierarchy: QuorumGroupsAndWeights | null
}

/** No unusual settings. */
export const DEFAULT_BASE_SETTINGS: BaseSettings = {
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
