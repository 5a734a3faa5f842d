// The context that all members of a schedule share, and the interface between a role and its member.

import type { LeaderJoinAttempt, MemberLifecycle, MemberReplacements, Replacement } from '@tskeeper/core'
import type { Logger, SeededRandom } from '@tskeeper/protocol/basics'
import type { Runtime, ServerConfig } from '@tskeeper/server'
import type { ElectionService, EnsembleMembership, QuorumPortBindMonitor } from '@tskeeper/server/internals'
import type { Replica } from './replica.ts'
import type { SafetyChecker } from './safety-checker.ts'
import type { ScheduleSettings } from './settings.ts'
import type { Packet } from './simulated-link.ts'
import type { ModelDisk, Transaction, TransactionRegistry } from './storage-model.ts'

/** The steps of a failover. Faults are aimed at them, and strike before the server's next effect. */
export const FAILOVER_STEP_EVENTS = [
  'looks',
  'wins',
  'follows',
  'decides an epoch',
  'promises',
  'has promises',
  'begins to feed',
  'stores a history',
  'adopts',
  'establishes',
  'serves',
] as const

export type ConsensusEventName = (typeof FAILOVER_STEP_EVENTS)[number] | 'commits' | 'learns of a change' | 'activates a change'

/** Code paths that a series of schedules must reach. */
export type CoveragePoint = 'diff' | 'trunc' | 'snap' | 'plan from log' | 'piece from log' | 'old machine learns the list'

/** What a server does if it can store an epoch, but no history. After an exit, a service manager starts it again. */
export type LearnerSyncFailureMode = 'exits' | 'leaves' | 'hangs'

export interface ScheduleContext {
  readonly settings: ScheduleSettings
  readonly random: SeededRandom
  readonly ledger: SafetyChecker
  readonly transactions: TransactionRegistry
  readonly batches: Packet[][]
  readonly reached: Set<CoveragePoint | ConsensusEventName>
  /** The node that `tskeeper member replace` has left for a member in this history. */
  replacementIn(tree: Transaction, id: number): Replacement
}

export interface RoleHost {
  readonly id: number
  readonly shared: ScheduleContext
  readonly config: ServerConfig
  readonly runtime: Runtime
  readonly logger: Logger
  readonly disk: ModelDisk
  readonly replica: Replica
  readonly membership: EnsembleMembership
  readonly election: ElectionService
  readonly replacements: MemberReplacements
  readonly lifecycle: MemberLifecycle
  readonly port: QuorumPortBindMonitor
  readonly isFavouredByOracle: boolean
  /** The tree when the member last served. Clients can still be connected only if that tree is unchanged. */
  readonly visibleTree: Transaction | null
  refusedTruncation: LeaderJoinAttempt | null
  /** Reports an event that may trigger a fault. Throws if the fault kills the process. */
  recordEvent(event: ConsensusEventName): void
  /** Calls back after the time that the disk takes, unless the role has ended by then. */
  afterDisk(action: () => void): void
  /** Like `afterDisk`, or at once if storing an epoch blocks the process. */
  afterEpoch(action: () => void): void
  /** Like `afterDisk`, for the history of a synchronisation. A `LearnerSyncFailureMode` takes the place of the action. */
  afterHistory(action: () => void): void
  syncLog(): void
  /** Ends the role in a later turn. */
  end(reason: string): void
}
