import type { KeeperModel } from '../invariants/clickhouse-keeper-model.ts'
import type { ClientGuarantees } from '../invariants/client-guarantees.ts'
import type { LockMonitor } from '../invariants/lock-monitor.ts'
import type { NodeHistory } from '../invariants/node-history.ts'
import type { QueueMonitor } from '../invariants/queue-monitor.ts'
import type { ZabHistoryMonitor } from '../invariants/replicated-history.ts'
import type { Machine } from '../world/machine.ts'
import type { VirtualNetwork } from '../world/virtual-network.ts'
import type { CounterWorkloadDeps } from './counter-workload.ts'

export interface WorkloadClientDeps extends CounterWorkloadDeps {
  readonly machine: Machine
  readonly network: VirtualNetwork
  readonly connectString: string
  readonly sessionTimeoutMs: number
  readonly areWatchesSplit: boolean
  readonly areWritesRetried: boolean
  readonly hasLogins: boolean
  readonly promises: ClientGuarantees
  readonly locks: LockMonitor
  readonly queue: QueueMonitor
  readonly history: ZabHistoryMonitor
  readonly nodes: NodeHistory
  readonly keeper: KeeperModel
  /** The client watches the whole tree and compares its events with the committed changes. */
  readonly isFollowing: boolean
  /** Adds a line to the transcript. */
  readonly recordEvent: (who: string, what: string) => void
  /** Fails the run with this error. */
  readonly onViolation: (error: unknown) => void
}
