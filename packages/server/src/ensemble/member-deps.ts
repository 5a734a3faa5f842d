import type { EventJournal } from '@tskeeper/history/event-journal'
import type { Logger } from '@tskeeper/protocol/basics'
import type { ServerConfig } from '../config/server-config.ts'
import type { Replica } from '../persistence/replica.ts'
import type { Runtime } from '../runtime/runtime.ts'
import type { ServerEndpoints } from '../serving/endpoints.ts'
import type { ServingStackDeps } from '../serving/serving-stack.ts'
import { type LocalEphemeralPolicy, LocalSessions } from '../sessions/local-sessions.ts'
import type { ServerMetrics } from '../telemetry/metrics/server-metrics.ts'
import type { AuditLog } from '../writes/audit/audit-log.ts'
import type { WritePath } from '../writes/write-path.ts'
import type { EnsembleMembership } from './ensemble-membership.ts'

/** The dependencies that a member's client side shares with its roles. */
export interface MemberDeps {
  readonly config: ServerConfig
  readonly runtime: Runtime
  readonly logger: Logger
  readonly metrics: ServerMetrics
  readonly replica: Replica
  readonly endpoints: ServerEndpoints
  readonly auditLog: AuditLog | null
  readonly journal: EventJournal | null
  readonly serverId: number
  readonly membership: EnsembleMembership
  /** Called on a fatal error. The server must stop. */
  readonly onFailure: (error: Error) => void
}

/** Creates the store for sessions that only this server knows. */
export function createLocalSessions(
  { config, runtime, logger, metrics }: MemberDeps,
  ephemerals: LocalEphemeralPolicy,
): LocalSessions {
  const { clock, timers } = runtime
  return new LocalSessions({
    tickMs: config.tickTimeMs,
    clock,
    timers,
    logger,
    ephemerals,
    onExpired: () => {
      metrics.sessions.expired++
    },
  })
}

/** Returns the dependencies of a `ServingStack` that are the same in read-only mode. */
export function servingStackDepsOf(
  deps: MemberDeps,
): Omit<ServingStackDeps<WritePath>, 'outstandingLimit' | 'local' | 'isReadOnly' | 'syncPathOf' | 'makeWritePath'> {
  const { config, runtime, logger, metrics, replica, endpoints, auditLog, journal, serverId } = deps
  const { authentication, listener } = endpoints
  return {
    config,
    runtime,
    logger,
    metrics,
    authentication,
    auditLog,
    journal,
    database: replica.database,
    serverId: sessionIdPrefixOf(serverId),
    writeCapacity: () => replica.memory.writeCapacity(),
    memberCount: () => deps.membership.committed.membership.members.size,
    warnings: endpoints.warnings,
    words: endpoints,
    threads: endpoints.threads,
    onEnding: (connection) => listener.ended(connection),
    onClosed: (connection) => listener.closed(connection),
  }
}

/** Returns this member's share of `globalOutstandingLimit`, so that the followers together cannot overload the leader. */
export function outstandingLimitOf({ config, membership }: MemberDeps): number {
  const voterCount = membership.committed.voters.size
  return voterCount > 2
    ? Math.max(1, Math.floor(config.globalOutstandingLimit / (voterCount - 1)))
    : config.globalOutstandingLimit
}

/** The first byte of a server's session ids. */
export function sessionIdPrefixOf(serverId: number): number {
  return ((serverId % 256) + 256) % 256
}
