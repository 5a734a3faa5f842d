// Serves read-only clients while a member has no leader. The data may be stale. The service ends as soon as the member has a role
// again.

import { ServingStack } from '../../serving/serving-stack.ts'
import { applyEndOfLog } from '../../writes/learner-pipeline.ts'
import { ReadOnlyPath } from '../../writes/read-only-path.ts'
import { localSessionsOf, stackPartsOf } from './member-parts.ts'
import type { RoleParts } from './role-parts.ts'

export class ReadOnlyService {
  private readonly parts: RoleParts
  private readonly stack: ServingStack<ReadOnlyPath>

  constructor(parts: RoleParts) {
    this.parts = parts
    const { config, runtime, logger, endpoints, clients } = parts
    clients.closeAll('readOnly')
    clients.drop()
    this.stack = new ServingStack({
      ...stackPartsOf(parts),
      // Clients cannot change anything, and the end of the log may never be committed.
      auditLog: null,
      local: localSessionsOf(parts, 'pass'),
      isReadOnly: true,
      outstandingLimit: () => config.globalOutstandingLimit,
      syncsOf: (path) => path,
      makeWrites: (commits) => new ReadOnlyPath(commits, runtime.clock),
    })
    // Clients of this mode accept data that may never be committed, and may already have seen the end of the log on another server.
    // These transactions have no outcome yet, so they answer no request and are not audited.
    applyEndOfLog(parts.replica.takeUnapplied(), this.stack.commits, null, runtime.clock.monotonicMs(), parts.onFailure)
    endpoints.serve(this.stack, 'read-only')
    // Tools wait for this line, which Apache's server logs.
    logger.info('Read-only server started')
  }

  stop(): void {
    const { endpoints } = this.parts
    endpoints.stopServing()
    this.stack.service.stop()
    this.stack.sessions.stop()
    endpoints.closeConnections()
  }
}
