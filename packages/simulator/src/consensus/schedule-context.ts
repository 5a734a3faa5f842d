// The context that all members of a schedule share, and the interface between a role and its member.

import type { MemberLifecycle, MemberReplacements, Replacement, RoleContext } from '@tskeeper/core'
import type { Logger, SeededRandom } from '@tskeeper/protocol/basics'
import type { Runtime, ServerConfig } from '@tskeeper/server'
import type { ElectionService, EnsembleMembership, QuorumPortBindMonitor } from '@tskeeper/server/internals'
import type { Replica } from './replica.ts'
import type { SafetyChecker } from './safety-checker.ts'
import type { ScheduleSettings } from './settings.ts'
import type { Packet } from './simulated-link.ts'
import type { ModelDisk, Transaction, TransactionRegistry } from './storage-model.ts'

/** The steps of a failover. Each can trigger a fault, which is injected before the server's next side effect. */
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
export type CoveragePoint =
  | 'diff'
  | 'trunc'
  | 'snap'
  | 'plan from log'
  | 'piece from log'
  | 'old machine learns the list'
  | 'partitioned member leaves'
  | 'standalone writes'

/** How a learner fails if it can store the epoch but not the leader's snapshot or log. After `exits`, a service manager restarts it. */
export type LearnerSyncFailureMode = 'exits' | 'leaves' | 'hangs'

export interface ScheduleContext {
  readonly settings: ScheduleSettings
  readonly random: SeededRandom
  readonly ledger: SafetyChecker
  readonly transactions: TransactionRegistry
  readonly batches: Packet[][]
  readonly reached: Set<CoveragePoint | ConsensusEventName>
  /** The record that `tskeeper member replace` has written for member `id`, as of the transaction `tree`. */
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
  readonly roleContext: RoleContext
  readonly port: QuorumPortBindMonitor
  readonly isFavouredByOracle: boolean
  /** The tree when the member last served. Clients can still be connected only if that tree is unchanged. */
  readonly visibleTree: Transaction | null
  /** Reports an event that may trigger a fault. Throws if the fault kills the process. */
  recordEvent(event: ConsensusEventName): void
  /** Runs `action` after the simulated disk latency, unless the role has ended by then. */
  afterDisk(action: () => void): void
  /** Like `afterDisk`, for writing an epoch. Runs `action` at once if that write is blocking. */
  afterEpoch(action: () => void): void
  /** Like `afterDisk`, for storing the leader's snapshot or log. An injected `LearnerSyncFailureMode` happens instead of `action`. */
  afterHistory(action: () => void): void
  syncLog(): void
  /** Ends `role` at once, unless it is over. */
  endRole(role: object, reason: string): void
  reportViolation(invariant: string): void
}
