// The objects that serve clients from one database: reads, sessions and the write path. Before the database is replaced, the server
// closes the connections and drops the stack.

import {
  CHANGE_COST_IN_NODE_VISITS,
  type Database,
  isNeverUsedTree,
  isZxidLostByRestore,
  LOCAL_SESSION_OWNER,
  SessionIdleTimes,
  SessionTracker,
  type Steps,
  YIELD_TO_EVENT_LOOP,
} from '@tskeeper/core'
import type { EventJournal } from '@tskeeper/history/event-journal'
import type { Logger } from '@tskeeper/protocol/basics'
import type { ServerConfig } from '../config/server-config.ts'
import { IncrementalReplies } from '../connections/incremental-replies.ts'
import type { ClientConnection } from '../connections/listener/client-connection.ts'
import type { FourLetterWordService } from '../connections/listener/four-letter-word-service.ts'
import { RequestTimeBudget } from '../connections/request-time-budget.ts'
import type { IoThreads } from '../connections/threads/io-threads.ts'
import { ClickHouseReadHandler } from '../requests/clickhouse-keeper/clickhouse-read-handler.ts'
import { ClientService } from '../requests/client-service.ts'
import { LongTransactionGate } from '../requests/long-transaction-gate.ts'
import { ReadHandler } from '../requests/read-handler.ts'
import { WatchResumption } from '../requests/watch-resumption.ts'
import type { RateLimitedWarnings } from '../runtime/rate-limited-warnings.ts'
import type { Runtime } from '../runtime/runtime.ts'
import { Scheduler, type Task, TaskPriority, type TaskSliceHooks } from '../runtime/scheduler.ts'
import type { Authentication } from '../security/auth/authentication.ts'
import { ConnectionThrottle } from '../sessions/connection-throttle.ts'
import { SessionHandshakeHandler, type SessionHandshakeHandlerDeps } from '../sessions/handshake.ts'
import type { LocalSessions } from '../sessions/local-sessions.ts'
import { SessionJournal } from '../sessions/session-journal.ts'
import { LEADERLESS_LEASE_GRANTOR, SessionLeases } from '../sessions/session-leases.ts'
import { SessionService } from '../sessions/session-service.ts'
import type { ServerMetrics } from '../telemetry/metrics/server-metrics.ts'
import { type OversizedChildList, oversizedChildListWarning } from '../telemetry/oversized-child-lists.ts'
import type { AuditLog } from '../writes/audit/audit-log.ts'
import { CommitStage } from '../writes/commit-stage.ts'
import { SESSION_APPLY_COST } from '../writes/write-apply-cost.ts'
import type { SyncRequestHandler, WritePath } from '../writes/write-path.ts'

export interface ServingStackDeps<Writes extends WritePath> {
  readonly config: ServerConfig
  readonly runtime: Runtime
  readonly logger: Logger
  readonly metrics: ServerMetrics
  readonly authentication: Authentication
  /** Null if the server keeps no audit log. */
  readonly auditLog: AuditLog | null
  /** Null if the journal is disabled. */
  readonly journal: EventJournal | null
  readonly database: Database
  /** The server id, which becomes the top byte of its session ids. */
  readonly serverId: number
  /** The server stops reading from connections when this many requests are in process. */
  readonly outstandingLimit: () => number
  /** The bytes of writes that may be in flight: see `MemoryGuard.writeCapacity`. */
  readonly writeCapacity: () => number
  /** The number of servers that share the leader. */
  readonly memberCount: () => number
  readonly warnings: RateLimitedWarnings
  readonly words: FourLetterWordService
  /** Null without I/O threads. */
  readonly threads: IoThreads | null
  readonly onEnding: (connection: ClientConnection) => void
  readonly onClosed: (connection: ClientConnection) => void
  /**
   * Must close the given connection, whose session has moved. Set only on ensemble members, so its presence also means that sessions and
   * leases need a leader.
   */
  readonly onMoved?: (connection: ClientConnection) => void
  /** See `CommitStageDeps`. */
  readonly onReconfigured?: (connection: ClientConnection) => void
  /**
   * Returns the zxid of the newest proposal that a learner has received. If the disk is slow, this zxid is ahead of both the log
   * and the tree.
   */
  readonly receivedZxid?: () => number
  /** Caps the zxid in the journal's heartbeat file, because with `forceSync=no` startup requires the data files to reach that zxid. */
  readonly heartbeatZxidMax?: () => number
  /** The sessions that only this server knows; null if local sessions are disabled. */
  readonly local: LocalSessions | null
  readonly isReadOnly: boolean
  /**
   * Whether this server syncs from an observer master. The leader sees a master and its observers as one server, so with an
   * Apache master, nothing stops the old writes of a session that moves between them.
   */
  readonly isBehindObserverMaster?: () => boolean
  /** See `PartitionDetector`. */
  readonly isPartitioned?: () => boolean
  /** For a member of an ensemble: whether its leader has Keeper's extensions. */
  readonly hasKeeperLeader?: () => boolean
  /** Returns the handler of sync requests. Null if syncs are answered like reads. */
  readonly syncPathOf: ((writes: Writes) => SyncRequestHandler) | null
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

  constructor(deps: ServingStackDeps<Writes>) {
    const { config, runtime, logger, metrics, authentication, database } = deps
    const { clock, timers } = runtime
    const scheduler = Scheduler.of(runtime)
    const audit = deps.auditLog?.follow(database, authentication.schemes) ?? null
    const sessionJournal = deps.journal === null ? null : new SessionJournal(deps.journal, authentication.schemes, clock)
    this.local = deps.local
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
      audit,
      scheduler,
      sliceHooks,
      onCleanupDue: () => this.cleanup.wake(),
      onReconfigured: deps.onReconfigured,
      onSessionCreated: (connection, arrivedMs) => this.handshake.created(connection, arrivedMs),
      onSessionResumed: (id, zxid) => {
        const left = this.handshake.resumptionApplied(id, zxid)
        if (left !== null) deps.onMoved?.(left)
        this.writes.forgetWritesOf?.(id)
      },
      onSessionClosed: (id, connection, reply) => {
        const ended = this.sessions.closed(id, connection, reply)
        if (ended !== null) this.handshake.dismiss(ended)
        this.cleanup.wake()
      },
    })
    this.writes = deps.makeWritePath(this.commits)
    const recordCurrent = (timeMs: number): void =>
      deps.journal?.recordCurrent({
        zxid: Math.max(database.lastZxid, deps.receivedZxid?.() ?? 0),
        timeMs,
        // Record the last real transaction. An epoch's start zxid would not show whether deleted logs had transactions.
        committedZxid: Math.min(database.lastTransactionZxid, deps.heartbeatZxidMax?.() ?? Number.POSITIVE_INFINITY),
      })
    const needsLeader = deps.onMoved !== undefined
    const leases = new SessionLeases({
      tracker: this.tracker,
      idleTimes: this.idleTimes,
      grantor: needsLeader ? LEADERLESS_LEASE_GRANTOR : null,
      loggedTimeouts: database.sessions,
      intervalMs: Math.min(config.tickTimeMs / 2, config.minSessionTimeoutMs / 8),
      onCurrent: deps.journal === null || deps.isReadOnly ? undefined : recordCurrent,
      clock,
      timers,
    })
    this.leases = leases
    const sessionDeps: SessionHandshakeHandlerDeps = {
      leases,
      tracker: this.tracker,
      idleTimes: needsLeader ? this.idleTimes : null,
      loggedTimeouts: database.sessions,
      limits: { minMs: config.minSessionTimeoutMs, maxMs: config.maxSessionTimeoutMs },
      serverId: deps.serverId,
      clock,
      timers,
      logger,
      metrics,
      writes: this.writes,
      journal: sessionJournal,
      throttle: connectionThrottleOf(config, runtime),
      needsLeader,
      sessionsPerCommit: this.commits.loadMax / SESSION_APPLY_COST,
      memberCount: deps.memberCount,
      connectCount: () => this.commits.connectCount,
      warnings: deps.warnings,
      idsInUse: { has: (id) => this.tracker.has(id) || database.sessions.has(id) || deps.local?.tracker.has(id) === true },
      local: deps.local,
      isReadOnly: deps.isReadOnly,
      lastZxid: () => database.lastZxid,
      isPartitioned: deps.isPartitioned,
      awaitsRestore: () => config.awaitsRestore === true && isNeverUsedTree(database),
      isFromLostRange: (zxid) => isZxidLostByRestore(database, zxid),
    }
    this.sessions = new SessionService(sessionDeps)
    this.handshake = new SessionHandshakeHandler(sessionDeps, this.sessions)
    const { threads } = deps
    if (threads !== null) this.sessions.afterReports = (done) => threads.afterReports(done)
    const { maxGetChildrenResponseCacheSize, skipAcl } = config
    const { readTraffic, oversizedLists } = metrics.requests
    const incrementalReplies = new IncrementalReplies(scheduler, logger)
    const readDeps = [
      database,
      authentication.schemes,
      skipAcl,
      maxGetChildrenResponseCacheSize,
      readTraffic,
      incrementalReplies,
      config,
      (list: OversizedChildList): void => {
        if (oversizedLists.record(list, clock.monotonicMs())) logger.warn(oversizedChildListWarning(list))
      },
    ] as const
    const isKeeperOffered = deps.hasKeeperLeader ?? (() => !deps.isReadOnly)
    this.service = new ClientService({
      clock,
      timers: runtime.timers,
      // I/O threads send the events of their own clients.
      fanOut: deps.threads === null ? (runtime.fanOut ?? null) : null,
      logger,
      metrics,
      authentication,
      audit,
      journal: sessionJournal,
      tracker: this.tracker,
      reads: config.hasKeeperExtensions ? new ClickHouseReadHandler(isKeeperOffered, ...readDeps) : new ReadHandler(...readDeps),
      writes: this.writes,
      sessions: this.sessions,
      handshake: this.handshake,
      resumption: new WatchResumption(database, authentication.schemes, skipAcl, () => deps.isBehindObserverMaster?.() !== true),
      local: deps.local,
      syncs: deps.syncPathOf === null ? null : deps.syncPathOf(this.writes),
      words: deps.words,
      warnings: deps.warnings,
      timeBudget: new RequestTimeBudget(scheduler),
      gate: new LongTransactionGate(database, scheduler),
      leases,
      lastZxid: () => database.lastZxid,
      removeWatcher: (connection) => {
        database.watches.removeWatcher(connection)
        this.cleanup.wake()
      },
      frameLengthMax: config.juteMaxBuffer,
      outstandingLimit: deps.outstandingLimit,
      writeCapacity: deps.writeCapacity,
      requestThrottleLimit: config.requestThrottleLimit,
      isLatencyStale: config.requestStaleLatencyCheck,
      isStaleDropped: config.requestThrottleDropStale,
      throttledOpWaitTimeMs: config.throttledOpWaitTimeMs,
      largeFrameThreshold: config.largeRequestThreshold,
      largeFrameBytesMax: config.largeRequestMaxBytes,
      threads: deps.threads,
      onEnding: deps.onEnding,
      onClosed: deps.onClosed,
    })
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

function connectionThrottleOf(config: ServerConfig, { clock, random }: Runtime): ConnectionThrottle | null {
  if (config.connectionMaxTokens <= 0) return null
  const options = {
    maxTokens: config.connectionMaxTokens,
    fillTimeMs: config.connectionTokenFillTimeMs,
    fillCount: config.connectionTokenFillCount,
    freezeTimeMs: config.connectionFreezeTimeMs,
    dropIncrease: config.connectionDropIncrease,
    dropDecrease: config.connectionDropDecrease,
    decreaseRatio: config.connectionDecreaseRatio,
    isWeighted: config.isConnectionWeightEnabled,
    globalSessionWeight: config.connectionGlobalSessionWeight,
    localSessionWeight: config.connectionLocalSessionWeight,
    renewedSessionWeight: config.connectionRenewSessionWeight,
  }
  return new ConnectionThrottle(options, clock.monotonicMs(), () => random.next())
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
