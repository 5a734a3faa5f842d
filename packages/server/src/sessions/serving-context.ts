// The objects that the handlers of sessions and requests share. Each `ServingStack` creates one context.

import type { Database, SessionIdleTimes, SessionTracker } from '@tskeeper/core'
import type { AuditTrail } from '../audit/audit-trail.ts'
import type { ClientConnection } from '../connections/listener/client-connection.ts'
import type { ClientListener } from '../connections/listener/client-listener.ts'
import type { FourLetterWordService } from '../connections/listener/four-letter-word-service.ts'
import type { IoThreads } from '../connections/threads/io-threads.ts'
import type { ServerContext } from '../context/server-context.ts'
import type { QueueIndexes } from '../queues/queue-indexes.ts'
import type { RateLimitedWarnings } from '../runtime/rate-limited-warnings.ts'
import type { Authentication } from '../security/auth/authentication.ts'
import type { CommitStage } from '../writes/commit-stage.ts'
import type { MemoryGuard } from '../writes/memory-guard.ts'
import type { WritePath } from '../writes/write-path.ts'
import type { LocalSessions } from './local-sessions.ts'
import type { SessionJournal } from './session-journal.ts'
import type { SessionLeases } from './session-leases.ts'

export interface ServingContext extends ServerContext {
  readonly database: Database
  readonly memory: MemoryGuard
  readonly queues: QueueIndexes
  readonly endpoints: ClientEndpoints
  /** The top byte of this server's session ids. */
  readonly sessionIdPrefix: number
  /** Null on a standalone server and in read-only mode, where sessions and leases need no leader. */
  readonly member: MemberApi | null
  /** The server accepts only clients that allow read-only mode. */
  readonly isReadOnly: boolean
  readonly tracker: SessionTracker<ClientConnection>
  /** If set, new sessions are local. Null if every session is global. */
  readonly local: LocalSessions | null
  /** The idle times of sessions, which are carried across a failover. Null if `member` is. */
  readonly idleTimes: SessionIdleTimes | null
  readonly leases: SessionLeases
  readonly commits: CommitStage
  readonly writes: WritePath
  /** Null if `journal` is. */
  readonly sessionJournal: SessionJournal | null
  /** Null if `auditLog` is, and in read-only mode. */
  readonly auditTrail: AuditTrail | null
}

/** The parts of `ServerEndpoints` that serve clients. */
export interface ClientEndpoints extends FourLetterWordService {
  readonly authentication: Authentication
  readonly listener: ClientListener
  readonly warnings: RateLimitedWarnings
  /** The I/O threads that own the client connections; null if there are none. */
  readonly threads: IoThreads | null
}

/** An ensemble member, as the code that serves its clients sees it. */
export interface MemberApi {
  /** The number of servers that share the leader. */
  readonly memberCount: number
  readonly voterCount: number
  /** See `PartitionDetector`. */
  readonly isPartitioned: boolean
  /**
   * Whether this server syncs from an observer master. The leader sees a master and its observers as one server, so with an
   * Apache master, nothing stops the old writes of a session that moves between them.
   */
  readonly isBehindObserverMaster: boolean
  /** Whether the leader has Keeper's extensions. */
  readonly hasKeeperLeader: boolean
  /**
   * The zxid of the newest proposal that a learner has received, otherwise 0. If the disk is slow, this zxid is ahead of both the log
   * and the tree.
   */
  readonly receivedZxid: number
  /** Caps the zxid in the journal's heartbeat file, because with `forceSync=no` startup requires the data files to reach that zxid. */
  readonly heartbeatZxidMax: number
  /** Must close the connection, whose session has moved. */
  sessionMoved(connection: ClientConnection): void
  /** Called before the reply to a successful reconfig is written. */
  holdReply(connection: ClientConnection): void
}
