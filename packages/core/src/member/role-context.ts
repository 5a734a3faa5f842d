import type { Clock, Timers } from '@tskeeper/protocol/basics'
import type { NeighbourGuard } from '../election/neighbour-guard.ts'
import type { PartitionDetector } from '../zab/partition-detector.ts'
import type { MemberLifecycle } from './member-lifecycle.ts'

/** The settings that the roles' decisions depend on. */
export interface RoleSettings {
  readonly tickTimeMs: number
  readonly initLimit: number
  readonly syncLimit: number
  readonly minSessionTimeoutMs: number
  readonly reconfigEnabled: boolean
  readonly quorum: Readonly<Record<'leaderSilenceLimitMs' | 'epochWaitMs' | 'snapshotSyncsMax' | 'diffSyncsMax', number>>
}

/** The parts of a member that outlive its roles. */
export interface RoleContext {
  readonly serverId: number
  readonly config: RoleSettings
  readonly member: MemberLifecycle
  readonly neighbours: NeighbourGuard
  readonly clients: {
    readonly partition: PartitionDetector
    /** Passes a fast heartbeat to `partition` if the member serves clients. */
    fastHeartbeat(isFailoverAllowed: boolean, isLeaderPartitioned: boolean): void
  }
}

/** What each role's controller needs from its shell (the code that does the I/O). */
export interface RoleShell {
  readonly runtime: { readonly timers: Timers; readonly clock: Pick<Clock, 'monotonicMs'> }
  /** Ends the role at once, and calls the controller's `stop`. Does nothing if the role is over. */
  end(reason: string): void
  /** Logs a bug that was caught before it could harm stored data. The role ends next. */
  reportViolation(invariant: string): void
}
