// Serves read-only clients while a member has no leader. The data may be stale. The service ends as soon as the member has a role
// again.

import { ServingStack } from '../../serving/serving-stack.ts'
import { applyLogTail } from '../../writes/learner-pipeline.ts'
import { ReadOnlyPath } from '../../writes/read-only-path.ts'
import { localSessionsOf, stackDepsOf } from './member-deps.ts'
import type { RoleDeps } from './role.ts'

export class ReadOnlyService {
  private readonly deps: RoleDeps
  private readonly stack: ServingStack<ReadOnlyPath>

  constructor(deps: RoleDeps) {
    this.deps = deps
    const { config, runtime, logger, endpoints, clients } = deps
    clients.closeAll('readOnly')
    clients.drop()
    this.stack = new ServingStack({
      ...stackDepsOf(deps),
      // Clients cannot change anything, and the end of the log may never be committed.
      auditLog: null,
      local: localSessionsOf(deps, 'pass'),
      isReadOnly: true,
      outstandingLimit: () => config.globalOutstandingLimit,
      syncPathOf: (path) => path,
      makeWritePath: (commits) => new ReadOnlyPath(commits, runtime.clock),
    })
    // Clients of this mode accept data that may never be committed, and may already have seen the end of the log on another server.
    // These transactions have no outcome yet, so they answer no request and are not audited.
    applyLogTail(deps.replica.takeUnapplied(), this.stack.commits, null, runtime.clock.monotonicMs(), deps.onFailure)
    endpoints.serve(this.stack, 'read-only')
    // Tools wait for this line, which Apache's server logs.
    logger.info('Read-only server started')
  }

  stop(): void {
    const { endpoints } = this.deps
    endpoints.stopServing()
    this.stack.service.stop()
    this.stack.sessions.stop()
    endpoints.closeConnections()
  }
}
