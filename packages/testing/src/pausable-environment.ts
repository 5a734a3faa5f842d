import type { Disk, Runtime } from '@tskeeper/server'
import type { ClientPort } from './client-port.ts'
import type { MemberNetwork } from './member-network.ts'
import { pausableRuntime, type TestTime } from './pausable-runtime.ts'
import type { TestServerEnvironment } from './server-environment.ts'
import type { ServerLifecycle } from './server-lifecycle.ts'
import type { ServerStorage } from './storage.ts'
import { TestNetwork } from './test-network.ts'

export interface PausableEnvironmentDeps {
  /** The server's host name in the member list. */
  readonly host: string
  readonly clientPort: ClientPort
  readonly members: MemberNetwork
  readonly storage: ServerStorage
  readonly time?: TestTime | undefined
  /** Removes the data of a standalone server. */
  readonly onDisposed?: () => Promise<void>
}

/** The environment of the servers that `startServer` and `startEnsemble` create, which tests can pause and kill. */
export class PausableEnvironment implements TestServerEnvironment {
  readonly disk: Disk
  readonly workingDirectory: string
  readonly #deps: PausableEnvironmentDeps

  constructor(deps: PausableEnvironmentDeps) {
    this.disk = deps.storage.disk
    this.workingDirectory = deps.storage.dataDirectory
    this.#deps = deps
  }

  runtimeOf(life: ServerLifecycle): Runtime {
    const { host, clientPort, members, storage, time } = this.#deps
    return pausableRuntime(life, { network: new TestNetwork(life, host, clientPort, members), storage, time })
  }

  async dispose(): Promise<void> {
    await this.#deps.clientPort.close()
    await this.#deps.onDisposed?.()
  }
}
