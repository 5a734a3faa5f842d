// The objects that serve clients from one database: reads, sessions and the write path. Before the database is replaced, the server
// closes the connections and drops the stack.

import {
  CHANGE_COST_IN_NODE_VISITS,
  type Database,
  LOCAL_SESSION_OWNER,
  SessionIdleTimes,
  SessionTracker,
  type Steps,
  YIELD_TO_EVENT_LOOP,
} from '@tskeeper/core'
import type { ClientConnection } from '../connections/listener/client-connection.ts'
import type { ServerContext } from '../context/server-context.ts'
import type { Replica } from '../persistence/replica.ts'
import { ClientService } from '../requests/client-service.ts'
import { Scheduler, type Task, TaskPriority, type TaskSliceHooks } from '../runtime/scheduler.ts'
import { SessionHandshakeHandler } from '../sessions/handshake.ts'
import { LocalSessions, localEphemeralPolicyOf } from '../sessions/local-sessions.ts'
import type { ClientEndpoints, ServingContext } from '../sessions/serving-context.ts'
import { SessionJournal } from '../sessions/session-journal.ts'
import { LEADERLESS_LEASE_GRANTOR, SessionLeases } from '../sessions/session-leases.ts'
import { SessionService } from '../sessions/session-service.ts'
import { CommitStage } from '../writes/commit-stage.ts'
import type { WritePath } from '../writes/write-path.ts'

export interface ServingStackDeps extends ServerContext {
  readonly replica: Replica
  readonly endpoints: ClientEndpoints
}

/** What differs between a standalone server, an ensemble member and read-only mode. */
export interface ServingMode<Writes extends WritePath> extends Pick<ServingContext, 'sessionIdPrefix' | 'member' | 'isReadOnly'> {
  /** Creates the write path, which applies committed transactions with the given stage. */
  readonly makeWritePath: (commits: CommitStage) => Writes
}

export class ServingStack<Writes extends WritePath = WritePath> {
  readonly tracker: SessionTracker<ClientConnection>
  readonly idleTimes: SessionIdleTimes = new SessionIdleTimes()
  readonly commits: CommitStage
  readonly writes: Writes
  readonly sessions: SessionService
  readonly handshake: SessionHandshakeHandler
  readonly leases: SessionLeases
  readonly service: ClientService
  readonly local: LocalSessions | null
  private readonly cleanup: Cleanup

  constructor(deps: ServingStackDeps, { sessionIdPrefix, member, isReadOnly, makeWritePath }: ServingMode<Writes>) {
    const { config, runtime, logger, metrics, journal, auditLog, endpoints } = deps
    const { database, memory, queues } = deps.replica
    const { clock, timers } = runtime
    const { schemes } = endpoints.authentication
    const scheduler = Scheduler.of(runtime)
    // Read-only mode is not audited: clients cannot change anything, and the end of the transaction log may never be committed.
    const auditTrail = auditLog === null || isReadOnly ? null : auditLog.follow(database, schemes)
    const ephemerals = localEphemeralPolicyOf(config, isReadOnly)
    this.local = ephemerals === null ? null : new LocalSessions(deps, ephemerals, endpoints.threads)
    const sliceHooks: TaskSliceHooks = {
      before: (nowMs) => this.service.committing(nowMs),
      after: () => this.service.committed(),
    }
    this.cleanup = new Cleanup(database, scheduler, sliceHooks)
    database.watches.deferred.onWaiting = () => this.cleanup.wake()
    database.tree.quotas.finishCounts()
    // Finish any cleanup that the previous `ServingStack` left.
    this.cleanup.wake()
    this.tracker = new SessionTracker<ClientConnection>(config.tickTimeMs)
    this.commits = new CommitStage({
      database,
      clock,
      metrics,
      audit: auditTrail,
      scheduler,
      sliceHooks,
      onCleanupDue: () => this.cleanup.wake(),
      onReconfigured: (connection) => member?.holdReply(connection),
      onSessionCreated: (connection, arrivedMs) => this.handshake.created(connection, arrivedMs),
      onSessionResumed: (id, zxid) => {
        const left = this.handshake.resumptionApplied(id, zxid)
        if (left !== null) member?.sessionMoved(left)
        this.writes.forgetWritesOf?.(id)
      },
      onSessionClosed: (id, connection, reply) => {
        const ended = this.sessions.closed(id, connection, reply)
        if (ended !== null) this.handshake.dismiss(ended)
        this.cleanup.wake()
      },
    })
    this.writes = makeWritePath(this.commits)
    const recordCurrent = (timeMs: number): void =>
      journal?.recordCurrent({
        zxid: Math.max(database.lastZxid, member?.receivedZxid ?? 0),
        timeMs,
        // Record the last real transaction. An epoch's start zxid would not show whether deleted logs had transactions.
        committedZxid: Math.min(database.lastTransactionZxid, member?.heartbeatZxidMax ?? Number.POSITIVE_INFINITY),
      })
    this.leases = new SessionLeases({
      config,
      clock,
      timers,
      tracker: this.tracker,
      idleTimes: this.idleTimes,
      grantor: member === null ? null : LEADERLESS_LEASE_GRANTOR,
      loggedTimeouts: database.sessions,
      onCurrent: journal === null || isReadOnly ? undefined : recordCurrent,
      onRequest: () => this.service.confirmationRequested(),
    })
    // Not a spread of `deps`, because the request path reads this object, which must have the same shape in every mode.
    const context: ServingContext = {
      config,
      runtime,
      logger,
      metrics,
      journal,
      auditLog,
      database,
      memory,
      queues,
      endpoints,
      sessionIdPrefix,
      member,
      isReadOnly,
      tracker: this.tracker,
      local: this.local,
      idleTimes: member === null ? null : this.idleTimes,
      leases: this.leases,
      commits: this.commits,
      writes: this.writes,
      sessionJournal: journal === null ? null : new SessionJournal(journal, schemes, clock),
      auditTrail,
    }
    this.sessions = new SessionService(context)
    this.handshake = new SessionHandshakeHandler(context, this.sessions)
    this.service = new ClientService(context, this.sessions, this.handshake, () => this.cleanup.wake())
  }

  /** Starts tracking the expiry of all sessions in the database, each with its full timeout. */
  adoptSessions(database: Database, nowMs: number): void {
    const { tracker } = this
    for (const [id, timeoutMs] of database.sessions) {
      const connected = tracker.get(id)
      if (connected === null) tracker.add(id, timeoutMs, nowMs)
      else {
        connected.createdTimeoutMs = timeoutMs
        connected.owner = LOCAL_SESSION_OWNER
        tracker.touch(connected, nowMs)
      }
    }
  }
}

/**
 * Runs `Database.cleanUp` in steps: sends deferred events, removes the watches of closed connections, counts quotas and compacts
 * memory. A client may have had a million watches, and other clients must not wait for their removal.
 */
class Cleanup {
  private readonly database: Database
  private readonly scheduler: Scheduler
  private readonly sliceHooks: TaskSliceHooks
  private task: Task | null = null

  constructor(database: Database, scheduler: Scheduler, sliceHooks: TaskSliceHooks) {
    this.database = database
    this.scheduler = scheduler
    this.sliceHooks = sliceHooks
  }

  /** Starts the cleanup if there is work and it is not running. */
  wake(): void {
    if (!this.task?.isActive && this.database.isCleanupDue)
      this.task = this.scheduler.run(this.steps(), TaskPriority.HIGH, this.sliceHooks)
  }

  private *steps(): Steps {
    const { database } = this
    while (database.cleanUp(Math.ceil(database.tree.sliceNodes / CHANGE_COST_IN_NODE_VISITS))) yield YIELD_TO_EVENT_LOOP
  }
}
