// A distributed lock. One program holds it at a time, and programs get it in the order in which they asked.
//
//   node examples/first-lock.mjs alice
//
// Environment: SERVERS (127.0.0.1:2181), HOLD_MS (2000), how long the lock is held.

import { connect } from 'tskeeper/client'
import { Lock } from 'tskeeper/recipes'

const name = process.argv[2] ?? 'somebody'
const holdMs = Number(process.env.HOLD_MS ?? 2000)

// If the holder is killed, its session expires after six seconds and the next program gets the lock.
const zk = await connect(process.env.SERVERS ?? '127.0.0.1:2181', {
  sessionTimeoutMs: 6_000,
  deadlineMs: 10_000,
})
const lock = new Lock(zk, '/lock', { data: name })

console.log(`${name} asks for the lock`)
await lock.withLock(async ({ fencingToken }) => {
  // The token grows with every grant, so the guarded resource can use it to reject a stale holder.
  console.log(`${name} holds the lock, with token ${fencingToken}`)
  await new Promise((resolve) => setTimeout(resolve, holdMs))
  console.log(`${name} releases the lock`)
})
await zk.close()
