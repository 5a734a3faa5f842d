import type { Logger } from '@tskeeper/protocol/basics'
import type { ServerConfig } from '../../config/server-config.ts'
import type { RequestMemory } from '../../runtime/process-memory.ts'
import type { Runtime } from '../../runtime/runtime.ts'
import type { Scheduler } from '../../runtime/scheduler.ts'
import type { AccessControl } from '../../security/auth/access-control.ts'
import type { ServerView } from '../../status/server-view.ts'
import type { BackupControl } from '../backup-control.ts'
import type { ConsoleServerDeps } from '../console/console-access.ts'
import type { MoveLeader } from '../leader-control.ts'
import type { LoadMeter } from '../load-meter.ts'

/** The parts of the server that admin routes may use. The context stays the same when a member changes its role. */
export interface AdminContext {
  readonly config: ServerConfig
  readonly runtime: Runtime
  readonly logger: Logger
  readonly view: ServerView
  /** Null if the console is disabled. */
  readonly console: ConsoleServerDeps | null
  readonly data: BackupControl
  /** Null for a standalone server. */
  readonly moveLeader: MoveLeader | null
  readonly accessControl: AccessControl
  /** Returns the load meter of the `top` command, and imports its module at the first call. */
  readonly loadMeter: () => Promise<LoadMeter>
  readonly memory: RequestMemory
  /** Runs the work for long responses in slices. */
  readonly scheduler: Scheduler
}
