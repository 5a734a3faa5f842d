import type { Session } from '@tskeeper/core'
import { ErrorCode } from '@tskeeper/protocol/server'
import type { ClientConnection } from '../connections/listener/client-connection.ts'
import type { RequestCursor } from '../connections/listener/request-cursor.ts'
import type { StateObserver } from '../telemetry/state-observer.ts'
import type { CommittedTransaction } from './commit-stage.ts'
import type { WriteBatch } from './write-batch.ts'

/** Connects a `ProposingPipeline` to its quorum. The owner calls `ProposingPipeline.commit` when the quorum has a proposal. */
export interface Replication {
  /**
   * True if the server's own disk is the whole quorum. A batch then grows until an fsync can begin, which saves system calls, and a single
   * write may block the thread. A leader does neither: it proposes at once, and must keep serving its learners.
   */
  readonly isAlone: boolean
  /** The last zxid that the pipeline may assign. */
  readonly zxidMax: number
  /** Returns `OK` if a client of this server may write in the session, or else the error code for its request. */
  checkSession(session: Session<ClientConnection> | null): number
  /** Sends the batch to the learners. */
  propose(batch: WriteBatch): void
  /** Counts the server's own acknowledgement: its log is synced up to `zxid`. */
  synced(zxid: number, nowMs: number): void
  /** Called just before this server answers the oldest pending write of its own clients. */
  answering(transaction: CommittedTransaction): void
  /** Called when a write needs a zxid above `zxidMax`. The pipeline drops it and all later ones. */
  exhausted(): void
  /** May pause the pipeline. Returns true if this reconfig must wait for a later epoch: the role has then closed the pipeline. */
  postponesReconfig?(request: RequestCursor): boolean
}

/** Replication for a standalone server: each log sync commits. Without epochs, the zxid counter overflows into the upper 32 bits. */
export function standaloneReplication(
  observer: StateObserver | null,
  commit: (zxid: number, nowMs: number) => void,
): Replication {
  return {
    isAlone: true,
    zxidMax: Number.POSITIVE_INFINITY,
    checkSession: () => ErrorCode.OK,
    propose: (batch) => observer?.proposed(0, batch),
    synced: (zxid, nowMs) => {
      observer?.committed(zxid)
      commit(zxid, nowMs)
    },
    answering: () => {},
    exhausted: () => {},
  }
}
