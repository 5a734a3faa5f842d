// `TSKEEPER_TEST_THREADS=2` gives I/O threads to the servers that tests start, which by default need TLS and three processors.

import type { Runtime } from '@tskeeper/server'
import { supportsReusePort } from '../../packages/server/src/runtime/node/engine-tuning.ts'

/** The value for `ioThreads`; null if the run does not ask for one. */
export const TEST_THREADS: number | null = readThreadCount(process.env['TSKEEPER_TEST_THREADS'] ?? '')

/** The program of an I/O thread as users get it. It starts in a third of the time that the separate modules take. */
const BUNDLED_THREAD = new URL('../../dist/bundle/io-thread-main.js', import.meta.url)

/** Lets a server in the test's own process start its I/O threads from the bundle. */
export function withBundledThreads(runtime: Runtime): Runtime {
  if (TEST_THREADS === null) return runtime
  const clientThreads: Runtime['clientThreads'] = async () => {
    const launcher = (await runtime.clientThreads?.(BUNDLED_THREAD)) ?? null
    return launcher && { ...launcher, launch: (_program, ...rest) => launcher.launch(BUNDLED_THREAD, ...rest) }
  }
  return { ...runtime, clientThreads }
}

function readThreadCount(text: string): number | null {
  if (text === '') return null
  if (!/^\d+$/.test(text)) throw new Error(`TSKEEPER_TEST_THREADS=${text}: a number of threads is expected, such as 2`)
  const count = Number(text)
  if (count > 0 && !supportsReusePort())
    throw new Error(`TSKEEPER_TEST_THREADS=${text}: I/O threads need Linux, not ${process.platform}`)
  return count
}

/** A server that cannot start threads only logs a warning. The run would then pass without having tested them. */
export function assertThreadsStarted(log: () => string): void {
  if (TEST_THREADS === null) return
  const warning = /ioThreads=\d+ has no effect.*/.exec(log())?.[0]
  if (warning !== undefined) throw new Error(`TSKEEPER_TEST_THREADS=${TEST_THREADS}, but a server has no threads: ${warning}`)
}
