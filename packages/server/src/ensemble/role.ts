import type { Epochs, LearnerSyncKind, MemberLifecycle, NeighbourGuard } from '@tskeeper/core'
import { asError } from '@tskeeper/protocol/basics'
import { DecodeError } from '@tskeeper/protocol/server'
import type { EnsemblePhase, SyncedLearners } from '../status/server-view.ts'
import type { LeaderReadings } from '../telemetry/metrics/metric-readings.ts'
import type { MemberPolicy } from './archive-member-policy.ts'
import type { ClientFrontend } from './client-frontend.ts'
import type { DiskProbe } from './disk-probe.ts'
import type { QuorumOracleFile } from './election/oracle.ts'
import type { EpochStore } from './epoch-store.ts'
import { LinkQueueMetrics } from './link/link-metrics.ts'
import type { LocalHistory } from './local-history.ts'
import type { MemberDeps } from './member-deps.ts'
import type { NewDiskPermission } from './new-disk-permission.ts'
import type { MemberPacketLimits } from './sync/member-packet-limits.ts'
import type { ObserverLink } from './sync/observer-link.ts'

/** The dependencies of a role. */
export interface RoleDeps extends MemberDeps {
  readonly member: MemberLifecycle
  readonly clients: ClientFrontend
  readonly policy: MemberPolicy
  /** Null unless an oracle may allow one server to lead without a majority. */
  readonly oracle: QuorumOracleFile | null
  /** The packet size limits of the other members. */
  readonly limits: MemberPacketLimits
  readonly epochs: EpochStore
  readonly diskProbe: DiskProbe
  /** The transactions of this server, for comparisons with those of others. */
  readonly localHistory: LocalHistory
  readonly neighbours: NeighbourGuard
  readonly newDiskPermission: NewDiskPermission
  /** See `ElectionService`. */
  readonly heardIds: ReadonlySet<number>
  /** Called when this server was elected but cannot listen for learners. */
  readonly onPortProblem: (problem: string) => void
  /** Called when the role stops serving clients, before `onEnded`. See `FastLeaderElection.beginLooking` for `stalledUntilMs`. */
  readonly onEnding: (stalledUntilMs: number) => void
  /** Called when the role has ended and all its pending work is complete. */
  readonly onEnded: () => void
}

/** The reason for the end of a role when its server stops. */
export const SHUTDOWN_REASON = 'the server stops'

/** The part of a role that only a leader has. */
export interface LeaderControls {
  /** Whether this server leads, and has just heard from a quorum. */
  readonly isAnswered: boolean
  /** Metrics; null unless the leader serves. */
  readonly leaderReadings: LeaderReadings | null
  /** Tells a leader that another voter is looking for a leader. */
  voterIsLooking(serverId: number): void
  /** See `RunningServer.expireSession`. */
  expireSession(sessionId: bigint, done: () => void): boolean
  /** See `WriteQueue.hold`. */
  holdWrites(isHeld: boolean): boolean
  /**
   * Ends the role of a serving leader, and calls `act` once no write is in progress. The links stay open until `act` returns, so
   * the learners start no election before that.
   */
  endAfter(reason: string, act: () => void): void
}

/** The role of a member in its ensemble. It ends by itself, or the member ends it. */
export interface Role {
  /** Null for a learner. */
  readonly leadership: LeaderControls | null
  /** The servers that this role is in sync with. Null unless the role serves. */
  readonly contact: SyncedLearners | null
  /** Why the role does not serve, for operators; null when it serves or has no explanation. */
  readonly obstacle: string | null
  readonly progress: Exclude<EnsemblePhase, 'election'>
  /** True once the role has adopted the new epoch. From then on, it stores and acknowledges history only through its log. */
  readonly hasAdoptedEpoch: boolean
  /** How a learner is synchronised; null for a leader. */
  readonly syncKind: LearnerSyncKind | null
  /** The id of the server that syncs this observer; null for other roles. */
  readonly observerMasterId: string | null
  /** The observers that this server syncs. */
  readonly observerLinks: readonly ObserverLink[]
  start(): void
  /** Reports that another voter has lost the leader of `epoch`. `epoch` is null if that voter has no leader at all. */
  leaderMissed(serverId: number, epoch: number | null): void
  /** Asks the leader to transfer leadership to `targetId`, or to any follower if that is null. The role then ends, or calls `refuse`. */
  moveLeader(targetId: number | null, refuse: (reason: string) => void): void
  /** Ends the role in an orderly way, because the server stops. That takes as long as the other members need to answer. */
  finish(): void
  /** Ends the role; `onEnded` follows. Does nothing if it is over. */
  end(reason: string): void
  /** Ends the role at once, without any further callback, because the server has failed. */
  abandon(): void
}

/**
 * Runs a disk operation. If it throws, the server fails and this function returns `otherwise`. A `DecodeError` is rethrown,
 * because malformed bytes are the fault of the peer that sent them.
 */
export function runOrFailServer<T>(deps: Pick<RoleDeps, 'onFailure'>, action: () => T, otherwise: T): T {
  try {
    return action()
  } catch (error) {
    if (error instanceof DecodeError) throw error
    deps.onFailure(asError(error))
    return otherwise
  }
}

/** Like `runOrFailServer`, for a disk write without a result. Returns false if the write failed; the role has then ended. */
export function storeOrFailServer(deps: Pick<RoleDeps, 'onFailure'>, write: () => void): boolean {
  return runOrFailServer(deps, write, null) !== null
}

/** Stores an epoch without blocking. Calls `stored` on success, even if the role has ended meanwhile. */
export function storeEpoch(
  deps: RoleDeps,
  name: keyof Epochs,
  epoch: number,
  stored: () => void,
  onProgress: () => void = () => {},
): void {
  storeOrFailServer(deps, () =>
    deps.epochs.storeLater(name, epoch, onProgress, (error) => (error === null ? stored() : deps.onFailure(error))),
  )
}

/** Reports a bug that was caught before it could harm stored data. The caller ends the role. */
export function reportInvariantViolation({ metrics, logger }: Pick<RoleDeps, 'metrics' | 'logger'>, invariant: string): void {
  metrics.stateObserver?.assume(false, invariant)
  logger.error(
    `An invariant does not hold: ${invariant}. This server leaves its role to protect its data. Please report this bug`,
  )
}

/** Creates the queue metrics for the link to the learner `sid`. */
export function learnerQueueMetricsOf({ metrics, runtime }: RoleDeps, sid: number | null): LinkQueueMetrics {
  const key = String(sid)
  return new LinkQueueMetrics(runtime.clock, metrics.quorum.learnerQueueSize.get(key), metrics.quorum.learnerQueueTimeMs.get(key))
}
