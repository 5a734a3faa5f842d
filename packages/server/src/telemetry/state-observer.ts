// The events that the simulator needs to check its invariants. A server in production has no observer, and then pays one comparison
// with null for each event.

import type { CommittedWindow, Database, DatabaseObserver } from '@tskeeper/core'
import type { Runtime } from '../runtime/runtime.ts'

/** Transactions with consecutive zxids. Transaction `i` is `entries.bytes[starts[i], ends[i])`, which is valid during the call only. */
export interface ProposedBatch {
  readonly firstZxid: number
  readonly count: number
  readonly entries: { readonly bytes: Uint8Array; readonly view: DataView }
  readonly starts: ArrayLike<number>
  readonly ends: ArrayLike<number>
}

/** A server's replica. Its database is replaced when the server loads a snapshot. */
export interface ObservedReplica {
  readonly database: Database
  readonly window: Pick<CommittedWindow, 'bytes' | 'countProposedBytes'>
  /** The end of the log, which may be ahead of the database. */
  readonly lastZxid: number
}

/** The server calls each method just before the step takes effect. An observer must not throw or change the server's state. */
export interface StateObserver extends DatabaseObserver {
  /** An assertion for the simulator only. Production does not evaluate the condition, because a faulty peer could make it false. */
  assume(holds: boolean, assumption: string): void
  /** A server has loaded its files up to `lastZxid`. `loss` says why they are incomplete, or is null. */
  judged(lastZxid: number, loss: string | null): void
  /** A server reports corruption in its files. */
  repairing(problem: string): void
  /** The log is durable up to `zxid`. */
  synced(zxid: number): void
  /** A standalone server has loaded its data and is about to serve. */
  standaloneStarted(replica: ObservedReplica): void
  /** A leader has a quorum for its epoch. */
  established(replica: ObservedReplica, epoch: number): void
  /** A leader proposes a batch. A standalone server reports epoch 0. */
  proposed(epoch: number, batch: ProposedBatch): void
  /** A leader or a standalone server commits all transactions up to `zxid`. */
  committed(zxid: number): void
  /** A leader replaces its data, which ends at `previousZxid`, with a backup that was taken at `backupZxid`. */
  restored(previousZxid: number, backupZxid: number, backup: Database): void
  /** A learner accepts an epoch (ACKEPOCH), and will not follow a leader of a lower one. */
  promised(epoch: number): void
  /** A learner stores its leader's epoch as its current epoch. Its log ends at `lastZxid`. */
  adopted(epoch: number, lastZxid: number): void
  /** A learner acknowledges that it has the leader's history up to `lastZxid`. */
  historyAcknowledged(epoch: number, lastZxid: number): void
  /** A learner acknowledges all proposals up to `zxid`. */
  acknowledged(zxid: number): void
  /** A learner begins to serve clients. */
  serving(replica: ObservedReplica, epoch: number): void
  /** The main thread answers a ping or a read. */
  answering(clientPort: number, xid: number): void
  /** A leader or a learner ends its role. */
  roleEnded(reason: string): void
  /** The server closes a connection. `reason` is a key of `FAILOVER_CLOSE_REASONS`, or `refused` for a limit or a lease, or `silent`. */
  closing(clientPort: number, reason: string): void
}

/** A `Runtime` with the simulator's `StateObserver`. It is a separate type to keep that hook out of the public API. */
export interface ObservedRuntime extends Runtime {
  readonly stateObserver?: StateObserver
}
