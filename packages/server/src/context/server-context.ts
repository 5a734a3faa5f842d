import type { EventJournal } from '@tskeeper/history/event-journal'
import type { Logger } from '@tskeeper/protocol/basics'
import type { AuditLog } from '../audit/audit-log.ts'
import type { ServerConfig } from '../config/server-config.ts'
import type { Runtime } from '../runtime/runtime.ts'
import type { ServerMetrics } from '../telemetry/metrics/server-metrics.ts'

/** The objects that all parts of a server share, from its start to its stop. */
export interface ServerContext {
  /**
   * Never changes. Code that runs for each request copies its settings in the constructor, under the same names, because V8 may store
   * an object with this many fields as a hash table.
   */
  readonly config: ServerConfig
  readonly runtime: Runtime
  readonly logger: Logger
  readonly metrics: ServerMetrics
  /** Null if the journal is disabled. */
  readonly journal: EventJournal | null
  /** Null if the server keeps no audit log. */
  readonly auditLog: AuditLog | null
}
