import { nodeRuntime, type Runtime } from '@tskeeper/server'
import { nodeThreads } from '../../packages/server/src/runtime/node/node-threads.ts'
import type { Threads } from '../../packages/server/src/runtime/threads.ts'
import type { TestServerEnvironment } from '../../packages/testing/src/server-environment.ts'
import { withBundledThreads } from '../support/io-threads.ts'

/** Each history query starts a thread, and the bundle loads much faster than the separate modules. */
const HISTORY_THREAD = new URL('../../dist/bundle/serve-history-thread.js', import.meta.url).href
const bundledHistory: Threads = {
  start: (module, command, ...rest) =>
    nodeThreads.start(command === 'history-thread' ? HISTORY_THREAD : module, command, ...rest),
}

/** Gives the server Node's real sockets, files and timers, as in production. As a result, a test cannot pause or kill it. */
export class DirectWorld implements TestServerEnvironment {
  readonly disk: Runtime['disk']
  readonly workingDirectory: string
  readonly #runtime: Runtime

  /** `replaced` has the parts that a test replaces, such as a disk that it can hold. */
  constructor(workingDirectory: string, replaced: Partial<Runtime>) {
    this.#runtime = { ...withBundledThreads(nodeRuntime()), threads: bundledHistory, ...replaced }
    this.disk = this.#runtime.disk
    this.workingDirectory = workingDirectory
  }

  runtimeOf(): Runtime {
    return this.#runtime
  }

  async dispose(): Promise<void> {}
}
