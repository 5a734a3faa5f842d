import type { PeerState } from '@tskeeper/protocol/server'
import type { RestoreMark } from '../database/stored-restore-mark.ts'
import type { DiskVerdict } from '../election/data-loss-check.ts'
import type { ElectionParticipation } from '../election/election-effects.ts'
import type { ElectionConfiguration } from '../election/electorate.ts'
import type { FastLeaderElection } from '../election/fast-leader-election.ts'

/** The ways in which this server's data can conflict with its ensemble. */
export type DataConflict =
  /**
   * A quorum serves in an earlier epoch than the one on this server's disk. The server cannot join until an operator intervenes.
   */
  | { readonly kind: 'outside'; readonly leaderEpoch: number }
  /** The elected server has a diverged history, and no quorum follows it yet. */
  | { readonly kind: 'contradicted' }
  /**
   * This server was elected, but the members `sids` have the ensemble's history and this server does not. It must let one of them
   * lead.
   */
  | { readonly kind: 'outvoted'; readonly sids: readonly number[] }
  /**
   * The leader has a different transaction under this server's last zxid. This server quarantines all its data before it joins
   * again.
   */
  | { readonly kind: 'replaced'; readonly reason: string }

/** The state that the lifecycle and the roles read from their shell (the server code that does the I/O). */
export interface MemberRuntimeState {
  readonly election: RunningElection
  readonly configuration: ElectionConfiguration
  readonly verdict: DiskVerdict
  readonly epochs: { readonly accepted: number; readonly current: number }
  /** `lastZxid` may be the start of an epoch. */
  readonly replica: { readonly lastZxid: number; readonly lastTransactionZxid: number }
  readonly restore: RestoreMark
  /** An operator has allowed this member's disk to count towards a quorum. */
  readonly isApproved: boolean
  /** The member votes but cannot lead, because it cannot listen for learners. */
  readonly isElectorOnly: boolean
  /** A backoff that the shell needs before the next election, in milliseconds. */
  readonly pauseMs: number
  /** The duration of the log's last sync. */
  readonly lastSyncMs: number
}

/** An election with its links and its clock. */
export interface RunningElection {
  readonly machine: FastLeaderElection
  lookForLeader(lastZxid: number, currentEpoch: number, part: ElectionParticipation): void
  standForElection(lastZxid: number, currentEpoch: number): void
  approveNewDisk(): void
  synchronised(epoch: number): void
  announceLeadership(formerLeaderIds: Iterable<number>, expectsReply?: boolean): void
  /** Tells the other voters that this server has lost its leader. */
  reportLeaderMissed(): void
  configure(configuration: ElectionConfiguration): void
  restart(configuration: ElectionConfiguration): void
}

/** A task to run when the member starts serving: write a snapshot to avoid a replay at the next start, or expire all sessions. */
export type ServingStartTask = 'snapshot' | 'end sessions' | null

/**
 * The I/O that the member state machine asks its shell to perform, in call order. "WAITS for `x`" means that the shell must respond by
 * calling `x`. Such an effect is the last one for the current input, so the shell may respond synchronously or later. If an effect fails,
 * the shell calls `stop`.
 */
export interface MemberEffects {
  /** Opens the ports. WAITS for `startElection`. */
  listen(): void
  /** Schedules an election, replacing an earlier timer. WAITS for `startElection`. */
  scheduleElection(delayMs: number): void
  /** Durably lowers the current epoch. WAITS for `epochStored`. */
  storeCurrentEpoch(epoch: number): void
  /** Reloads the tree from disk. WAITS for `reloaded`. */
  reload(): void
  /** Quarantines all data, including the current epoch and the cluster ID. WAITS for `reloaded`. */
  quarantine(reason: string): void
  /** Schedules a role for a later turn of the event loop. WAITS for `beginRole`. */
  beginRoleSoon(state: PeerState, leaderId: number): void
  /** Starts leading, following or observing. WAITS for `roleEnded`. */
  startRole(state: PeerState, leaderId: number): void
  /** Accepts the data loss: the disk counts as intact with the data that could be loaded. Durable on return. */
  acceptLoss(): void
  /** Records whether the disk may lack the history of its epoch. */
  setUnlogged(isUnlogged: boolean): void
  /** An election has begun. */
  looking(mayServeReadOnly: boolean): void
  /** The member serves. Consume the operator's approval, and record that the disk belongs to this member. */
  serve(epoch: number, duty: ServingStartTask): void
  /** Schedules `restartElection` for a later turn of the event loop, because the running role is still on the call stack. */
  restartElectionSoon(): void
  /** Tells the operator what to do. */
  reportConflict(data: DataConflict): void
  report(text: string): void
  /** Logs a violated invariant (a bug) that kept the member from starting a role. */
  reportViolation(invariant: string): void
}
