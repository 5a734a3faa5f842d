import type { Disk, Runtime } from '@tskeeper/server'
import type { ServerLifecycle } from './server-lifecycle.ts'

/** The environment of a test server: its clock, network and disk. They persist across restarts of the server. */
export interface TestServerEnvironment {
  readonly disk: Disk
  /** Relative paths in the configuration start here. */
  readonly workingDirectory: string
  /** Creates the runtime for one run of the server. */
  runtimeOf(life: ServerLifecycle): Runtime
  /** Frees the port and removes the data, if they belong to this server alone. */
  dispose(): Promise<void>
}
