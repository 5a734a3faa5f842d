import type { ClusterIdentity, ElectionNotification, PeerState } from '@tskeeper/protocol/server'
import type { Membership } from '../membership/membership.ts'
import type { DiskStatus } from './disk-status.ts'
import type { ElectionConfiguration } from './electorate.ts'
import type { DecidedVote } from './vote.ts'

/**
 * What an election asks of its environment, in the order of the calls. Inside these calls, the environment may only stop or configure the
 * election.
 */
export interface ElectionEffects {
  /**
   * Sends a notification to a peer, never to the server itself. Only the newest notification to a peer counts, so it may replace one that
   * is still waiting.
   */
  send(serverId: number, notification: ElectionNotification): void
  /** Opens links to peers that have none, because no notification seems to arrive. */
  connectAll(): void
  /** The environment must call `timer` at `dueMs`. This replaces the last request; Infinity cancels it. */
  schedule(dueMs: number): void
  /**
   * The search is over. This server's state is now `state`, under the leader of `vote`; `supporters` are the servers whose votes decided
   * it.
   */
  decided(state: PeerState, vote: DecidedVote, supporters: ReadonlySet<number>): void
  /**
   * A peer has sent a newer configuration while this server looks for a leader. Returns true if the configuration is now in force and has
   * other members: then this election is over and a new one replaces it. Returns false if the server refused the configuration, or if only
   * its version is new; then the server has called `configure`.
   */
  adoptConfiguration(membership: Membership, sender: ClusterIdentity | undefined): boolean
  /** Reports a LOOKING voter while this server leads, or a LOOKING voter with a new disk during this server's election backoff. */
  voterLooking(serverId: number): void
  /**
   * Another voter leads in a later epoch, so this server's leader has been replaced. Called on observers and on servers that have
   * not joined their leader yet.
   */
  leaderReplaced(serverId: number): void
}

export interface ElectionOptions extends ElectionConfiguration {
  readonly serverId: number
  /** The last zxid and the epoch at startup. They form this server's vote before the first round. */
  readonly lastZxid: number
  readonly currentEpoch: number
  /**
   * The server resends its vote after hearing nothing new for one interval. The interval starts at the minimum and grows to the
   * maximum.
   */
  readonly minIntervalMs: number
  readonly maxIntervalMs: number
  readonly isMultiAddressEnabled: boolean
  /** Whether a quorum oracle may let one of two voters lead alone. The server calls `consultOracle` during leader election. */
  readonly hasOracle: boolean
  /** A leader steps down if it has not heard from a quorum for this many milliseconds. */
  readonly quorumProofMs: number
}

/** How a server takes part in a search for a leader. */
export interface ElectionParticipation {
  /** The server votes, but is no candidate. */
  readonly isElectorOnly: boolean
  readonly disk: DiskStatus
  /** An operator has allowed this server's disk to count towards a quorum. */
  readonly isApproved: boolean
}
