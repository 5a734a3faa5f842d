import type { Session } from '@tskeeper/core'
import type { ClientConnection } from '../connections/listener/client-connection.ts'
import type { RequestCursor } from '../connections/listener/request-cursor.ts'
import type { OutstandingRequestView } from '../status/server-view.ts'

/** The fields needed to create a session. */
export interface NewSessionInfo {
  readonly id: bigint
  /** The timeout of the new session, in milliseconds. */
  readonly createdTimeoutMs: number
}

/**
 * A role's way to commit writes: through its own log, through a quorum, or by forwarding to the leader. The caller first adds a
 * mark for the write to the connection's queue. The reply is sent when this server has applied the write.
 */
export interface WritePath {
  /** The number of writes that are submitted but not yet applied. */
  readonly inProcess: number
  /** The total size of the large requests that are submitted but not yet applied. */
  readonly largeRequestBytes: number
  /** Counts the next submitted write as a large request of `length` bytes. */
  addLargeRequest(length: number): void
  submit(connection: ClientConnection, request: RequestCursor): void
  /**
   * Submits a sync request. Its reply follows all transactions that were proposed before the leader received it. Absent on a
   * standalone server, which answers a sync like a read.
   */
  submitSync?(connection: ClientConnection, request: RequestCursor): void
  /** `connection` is null if no client waits for the reply, as when a local session becomes global. */
  submitCreateSession(connection: ClientConnection | null, session: NewSessionInfo, timeMs: number, arrivedMs: number): void
  /** Called when a client resumes its session here. Only a leader acts on this. Returns false if it cannot, because its epoch is ending. */
  sessionResumed?(session: Session<ClientConnection>): boolean
  /** Called when a logged session resumption is applied. Only ensemble members log resumptions. */
  forgetWritesOf?(sessionId: bigint): void
  /** Ends a session; `connection` is null when the server ends it, not the client. */
  submitCloseSession(connection: ClientConnection | null, sessionId: bigint, xid: number, timeMs: number, arrivedMs: number): void
  /**
   * Calls `done` when this server has applied all writes submitted so far, synchronously if it already has. `done` is never
   * called if the role ends or the disk fails first.
   */
  whenApplied(done: () => void): void
  /** Lists the writes in process for the admin commands, oldest first. */
  outstanding(): Iterable<OutstandingRequestView>
}
