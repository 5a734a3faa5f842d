// The status of the members, and the metrics of the last minutes.

import type { ServerMode, ServingState } from '../../../status/server-view.ts'

export interface Overview {
  readonly server: OwnState
  /** Sorted by id. A standalone server is the only entry. */
  readonly members: readonly MemberStatus[]
  /** Null for a standalone server. */
  readonly quorum: QuorumStatus | null
}

/** The state of the server that serves the console. */
export interface OwnState {
  /** Null for a standalone server. */
  readonly id: number | null
  readonly mode: ServerMode
  readonly state: ServingState
  /** The time since the server started. Unlike the metric `uptime`, an election does not reset it. */
  readonly uptimeMs: number
  readonly nodeCount: number
  readonly dataBytes: number
  readonly ephemeralCount: number
  readonly watchCount: number
  readonly sessionCount: number
}

/**
 * - `up`: serves clients.
 * - `not serving`: responds, but has no leader or is still starting.
 * - `silent`: sends no valid response.
 * - `unknown`: cannot be queried, because the configuration does not name its client port.
 */
export type MemberState = 'up' | 'not serving' | 'silent' | 'unknown'

export interface MemberStatus {
  readonly id: number | null
  /** The member's client address, or its peer host if the client port is unknown. */
  readonly address: string
  readonly isVoter: boolean
  readonly isSelf: boolean
  readonly state: MemberState
  /** The query timed out instead of being refused: the process hangs, or the network drops packets. */
  readonly isHanging: boolean
  /** A human-readable reason why `report` is null; otherwise null. */
  readonly problem: string | null
  readonly report: MemberReport | null
}

/** A member's reply to `srvr`. */
export interface MemberReport {
  /** The product and version, such as `ZooKeeper 3.9.3`. */
  readonly software: string
  readonly mode: string
  readonly zxid: number
  /** The number of transactions by which the member trails the leader; null without a leader, or if their epochs differ. */
  readonly lag: number | null
  readonly latencyMs: { readonly min: number; readonly average: number; readonly max: number }
  readonly connections: number
  readonly outstanding: number
  readonly nodeCount: number
}

export interface QuorumStatus {
  readonly voterCount: number
  /** The number of voters that are serving. */
  readonly upCount: number
  /** The number of voters whose state is unknown. */
  readonly unknownCount: number
  readonly hasQuorum: boolean
  /** How many more voters, in any combination, can fail without stopping writes. */
  readonly spareCount: number
}

export interface MoveLeaderRequest {
  /** The id of the voter that should become the leader. */
  readonly id: number
}

/** One point of the metric series, indexed by `HistoryField`. A value is null if nothing was measured. */
export type Sample = readonly (number | null)[]

/** The events of the live feed. */
export interface LiveEvents {
  readonly history: { readonly samples: readonly Sample[]; readonly intervalMs: number }
  readonly sample: Sample
  readonly overview: Overview
}
