// Serves read-only clients while a member has no leader. The data may be stale. The service ends as soon as the member has a role
// again.

import { LocalSessions } from '../../requests/local-sessions.ts'
import { ServingStack } from '../../serving/serving-stack.ts'
import { ReadOnlyPath } from '../../writes/read-only-path.ts'
import { stackPartsOf } from './member-parts.ts'
import type { RoleParts } from './role-parts.ts'

export class ReadOnlyService {
  private readonly parts: RoleParts
  private readonly stack: ServingStack<ReadOnlyPath>

  constructor(parts: RoleParts) {
    this.parts = parts
    const { config, runtime, logger, metrics, endpoints, clients } = parts
    // Clients of this mode accept data that may never be committed, and may already have seen the end of the log on another server.
    clients.closeAll('readOnly')
    clients.applyUnapplied()
    clients.drop()
    this.stack = new ServingStack({
      ...stackPartsOf(parts),
      // There are no changes to log.
      auditLog: null,
      local: new LocalSessions({
        tickMs: config.tickTimeMs,
        clock: runtime.clock,
        timers: runtime.timers,
        logger,
        ephemerals: 'pass',
        onExpired: () => {
          metrics.sessions.expired++
        },
      }),
      isReadOnly: true,
      outstandingLimit: () => config.globalOutstandingLimit,
      syncsOf: (path) => path,
      makeWrites: (commits) => new ReadOnlyPath(commits, runtime.clock),
    })
    endpoints.serve(this.stack, 'read-only')
    // Tools wait for this line, which Apache's server logs.
    logger.info('Read-only server started')
  }

  stop(): void {
    const { endpoints } = this.parts
    endpoints.stopServing()
    this.stack.clients.stop()
    this.stack.sessions.stop()
    endpoints.closeConnections()
  }
}
