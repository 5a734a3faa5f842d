// The write path of a server in read-only mode, which has no quorum: every write is refused. Sessions are local in this mode, so
// they begin and end without a transaction.

import { NO_BYTES } from '@tskeeper/protocol/basics'
import { ErrorCode, Op } from '@tskeeper/protocol/server'
import type { ClientConnection } from '../connections/listener/client-connection.ts'
import type { RequestCursor } from '../connections/listener/request-cursor.ts'
import type { Clock } from '../runtime/runtime.ts'
import type { OutstandingRequestView } from '../telemetry/server-view.ts'
import type { CommitStage } from './commit-stage.ts'
import type { SyncPath, WritePath } from './write-path.ts'
import type { ReplyContext } from './write-replies.ts'

export class ReadOnlyPath implements WritePath, SyncPath {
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
