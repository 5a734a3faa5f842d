// A program that holds a lock or leadership and is paused (SIGSTOP, during a computation) for longer than its session timeout.
// `stopHolder` starts it. In the first statement after the pause, before any timer or event, it must know that it is no longer
// the holder.

import { existsSync } from 'node:fs'
import { connect } from '@tskeeper/client'
import { LeaderLatch, Lock } from '@tskeeper/recipes'

const CONNECT_MS = 60_000

const [address = '', path = '', kind = '', sign = ''] = process.argv.slice(2)

function tell(message: unknown): Promise<void> {
  return new Promise((resolve, reject) => {
    process.send?.(message, (error: Error | null) => (error === null ? resolve() : reject(error)))
  })
}

/** After this time without a signal the parent process must have ended. */
const PATIENCE_MS = 60_000

/** Blocks the event loop until the file signals that other clients have taken over. */
function computeThroughPause(): void {
  const endMs = performance.now() + PATIENCE_MS
  while (!existsSync(sign))
    if (performance.now() > endMs) throw new Error("timed out waiting for the parent's signal to continue")
}

const zk = await connect(address, { sessionTimeoutMs: 1_500, renewSession: true, deadlineMs: CONNECT_MS })
if (kind === 'lock') {
  const lease = await new Lock(zk, path).acquire()
  const { signal } = lease
  await tell('holds')
  computeThroughPause()
  const isAlive = !signal.aborted
  await tell(isAlive ? 'believes that it holds' : 'knows')
  await lease.release()
} else {
  const latch = new LeaderLatch(zk, path)
  await latch.whenLeading()
  await tell('holds')
  computeThroughPause()
  const isAlive = latch.leadership !== null
  await tell(isAlive ? 'believes that it leads' : 'knows')
  await latch.close()
}
await zk.close()
process.disconnect?.()
