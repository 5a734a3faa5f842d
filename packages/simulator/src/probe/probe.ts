import type { Database } from '@tskeeper/core'

/** An encoded transaction: `bytes[start, end)` is valid during the call only. */
export interface TransactionBytes {
  readonly zxid: number
  readonly bytes: Uint8Array
  readonly view: DataView
  readonly start: number
  readonly end: number
}

/** The data that a restore brings back. */
export interface RestoredBackupState {
  /** The transaction at which the backup was taken. */
  readonly zxid: number
  /** The restored database, whose `lastZxid` is that of the restore. The server keeps changing it afterwards. */
  readonly database: Database
}

export interface AuditLine {
  /** The session id in hexadecimal; null for the start or stop of a server. */
  readonly session: string | null
  readonly operation: string
  readonly path: string | null
  readonly result: string
}

/** The events of the servers that the simulator checks. `server` is the name of the machine. */
export interface ServerEventProbe {
  /** A leader proposes a transaction. */
  proposed(server: string, epoch: number, transaction: TransactionBytes): void
  /** A leader has the quorum for its epoch; its log ends at `lastZxid`. */
  established(server: string, epoch: number, lastZxid: number): void
  /** A server has loaded its files up to `lastZxid`. `loss` says why they are incomplete, or is null. */
  judged(server: string, lastZxid: number, loss: string | null): void
  /** A server reports corrupt files. */
  repairing(server: string, problem: string): void
  /** A server's log is durable up to this zxid. */
  synced(server: string, zxid: number): void
  /** A standalone server has read its data up to `lastZxid`. */
  beganAlone(server: string, lastZxid: number): void
  /**
   * A leader has replaced its data with a backup. `before` is its last zxid before the restore. The other members receive the
   * backup only if this server becomes the leader again.
   */
  restored(server: string, before: number, backup: RestoredBackupState): void
  /** A leader commits everything up to this zxid. */
  committed(server: string, zxid: number): void
  /**
   * A server applies a transaction: a committed one, or one from its own log. `before` is the previous zxid of the tree.
   * `mismatches` counts all digests that were wrong so far.
   */
  applied(server: string, before: number, transaction: TransactionBytes, mismatches: number): void
  /** The session is closed in this tree; `leftOver` of its ephemeral nodes still exist. */
  sessionClosed(server: string, sessionId: bigint, leftOver: number): void
  /** A learner accepts the leader's epoch, and will follow no leader of a lower one. */
  promised(server: string, leaderEpoch: number): void
  /** A learner enters a leader's epoch. Its log has the leader's history up to `lastZxid`. */
  adopted(server: string, leaderEpoch: number, lastZxid: number): void
  /** A learner acknowledges that it has the leader's history. */
  historyAcknowledged(server: string, leaderEpoch: number, lastZxid: number): void
  /** A learner acknowledges all proposals up to this one. */
  acknowledged(server: string, zxid: number): void
  /** A learner serves clients. */
  serving(server: string, epoch: number): void
  /** A server's main thread builds the reply to a ping or a read. */
  answering(clientPort: number, xid: number): void
  /** A server closes a client's connection, and claims this reason. */
  closing(clientPort: number, reason: string): void
  /** A server writes a line to its audit log. */
  audited(server: string, line: AuditLine): void
  /** A server's role has ended. */
  roleEnded(server: string, reason: string): void
}
