// Serves read-only clients while a member has no leader. The data may be stale. The service ends as soon as the member has a role
// again.

import { NO_BYTES } from '@tskeeper/protocol/basics'
import { ErrorCode, Op } from '@tskeeper/protocol/server'
import type { ClientConnection } from '../connections/listener/client-connection.ts'
import type { RequestCursor } from '../connections/listener/request-cursor.ts'
import type { Clock } from '../runtime/runtime.ts'
import { ServingStack } from '../serving/serving-stack.ts'
import type { OutstandingRequestView } from '../status/server-view.ts'
import type { CommitStage } from '../writes/commit-stage.ts'
import { applyLogTail } from '../writes/learner-pipeline.ts'
import type { WritePath } from '../writes/write-path.ts'
import type { ReplyContext } from '../writes/write-replies.ts'
import { sessionIdPrefixOf } from './member-deps.ts'
import type { RoleDeps } from './role.ts'

export class ReadOnlyService {
  private readonly deps: RoleDeps
  private readonly stack: ServingStack<ReadOnlyPath>

  constructor(deps: RoleDeps) {
    this.deps = deps
    const { runtime, logger, endpoints, clients } = deps
    clients.closeAll('readOnly')
    clients.drop()
    this.stack = new ServingStack(deps, {
      sessionIdPrefix: sessionIdPrefixOf(deps.serverId),
      member: null,
      isReadOnly: true,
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

/** Refuses every write, because there is no quorum. Sessions are local in this mode, so they begin and end without a transaction. */
class ReadOnlyPath implements WritePath {
  readonly inProcess = 0
  readonly largeRequestBytes = 0
  private readonly commits: CommitStage
  private readonly clock: Clock

  constructor(commits: CommitStage, clock: Clock) {
    this.commits = commits
    this.clock = clock
  }

  addLargeRequest(): void {}

  submit(connection: ClientConnection, request: RequestCursor): void {
    this.refuse(connection, request)
  }

  submitCreateSession(connection: ClientConnection | null): void {
    connection?.destroy()
  }

  submitCloseSession(
    connection: ClientConnection | null,
    _sessionId: bigint,
    xid: number,
    _timeMs: number,
    arrivedMs: number,
  ): void {
    if (connection !== null) this.refuse(connection, { op: Op.closeSession, xid, arrivedMs })
  }

  submitSync(connection: ClientConnection, request: RequestCursor): void {
    this.submit(connection, request)
  }

  whenApplied(done: () => void): void {
    done()
  }

  outstanding(): Iterable<OutstandingRequestView> {
    return []
  }

  private refuse(connection: ClientConnection, request: ReplyContext): void {
    this.commits.answer(connection, request, ErrorCode.NOT_READ_ONLY, NO_BYTES, this.clock.monotonicMs())
  }
}
